//! Built-in nodes: correct Rust implementations of each workload.
//!
//! Each node has one file and one entry in [`NODES`]. The same code runs inside a World
//! ([`Embedded::host`]) and as a process that any Maelstrom harness can test ([`Embedded::serve`]).

pub mod abd;
pub mod abd_async;
pub mod broadcast;
pub mod chat;
pub mod clocks;
pub mod counter;
pub mod echo;
pub mod election;
pub mod kafka;
pub mod kafka_naive;
pub mod kv;
pub mod lin_kv;
pub mod local_txn;
pub mod lock;
mod placement;
pub mod presence;
pub mod queue;
pub mod raft;
pub mod raft_txn;
mod rules;
pub mod seq_counter;
mod single;
mod store;
pub mod tso;
pub mod txn;
pub mod unique_ids;

use std::sync::Arc;

use squall_node::task::{Async, AsyncNode};
use squall_node::{ActorId, Node, Roster, Rules, WireError};
use squall_replica::groups::Level;
use squall_world::{Factory, Host, InProcess, Plan};

pub use self::rules::{Rule, all as rules};

/// All built-in nodes. The first one listed for a workload is its default.
pub static NODES: &[Embedded] = &[
    Embedded {
        workload: "echo",
        name: "echo",
        help: "echoes every request",
        functions: None,
        model: None,
        promises: &[],
        rules: echo::RULES,
        host: |seat| plain(seat, echo::Echo::new),
        serve: |args| serve(args, echo::Echo::new),
    },
    Embedded {
        workload: "unique-ids",
        name: "unique-ids",
        help: "builds ids from the node name, incarnation and a counter",
        functions: None,
        model: None,
        promises: &[],
        rules: unique_ids::RULES,
        host: |seat| plain(seat, unique_ids::UniqueIds::new),
        serve: |args| serve(args, unique_ids::UniqueIds::new),
    },
    Embedded {
        workload: "unique-ids",
        name: "tso",
        help: "gets its ids from the lin-tso service",
        functions: None,
        model: None,
        promises: &[],
        rules: &[],
        host: |seat| plain(seat, tso::Tso::new),
        serve: |args| serve(args, tso::Tso::new),
    },
    Embedded {
        workload: "broadcast",
        name: "broadcast",
        help: "a star with durable logs, batching and retries; bypasses an unresponsive hub",
        functions: None,
        model: None,
        promises: &[],
        rules: broadcast::RULES,
        host: |seat| plain(seat, broadcast::Broadcast::new),
        serve: |args| serve(args, broadcast::Broadcast::new),
    },
    Embedded {
        workload: "g-set",
        name: "g-set",
        help: "the broadcast node, with its values read as a set",
        functions: None,
        model: None,
        promises: &[],
        rules: broadcast::RULES,
        host: |seat| plain(seat, broadcast::Broadcast::set),
        serve: |args| serve(args, broadcast::Broadcast::set),
    },
    Embedded {
        workload: "g-counter",
        name: "g-counter",
        help: "a CRDT that merges per-node totals",
        functions: None,
        model: None,
        promises: &[],
        rules: counter::RULES,
        host: |seat| plain(seat, counter::Counter::new),
        serve: |args| serve(args, counter::Counter::new),
    },
    Embedded {
        workload: "pn-counter",
        name: "pn-counter",
        help: "a CRDT that merges per-node totals",
        functions: None,
        model: None,
        promises: &[],
        rules: counter::RULES,
        host: |seat| plain(seat, counter::Counter::new),
        serve: |args| serve(args, counter::Counter::new),
    },
    Embedded {
        workload: "pn-counter",
        name: "seq-counter",
        help: "one sum in the seq-kv service, updated by compare-and-set",
        functions: None,
        model: None,
        promises: &[],
        rules: seq_counter::RULES,
        host: |seat| tasks(seat, seq_counter::SeqCounter::new),
        serve: |args| serve_tasks(args, seq_counter::SeqCounter::new),
    },
    Embedded {
        workload: "kafka",
        name: "kafka",
        help: "every key has one owner, which alone writes its log",
        functions: None,
        model: None,
        promises: &[],
        rules: kafka::RULES,
        host: |seat| plain(seat, kafka::Kafka::new),
        serve: |args| serve(args, kafka::Kafka::new),
    },
    Embedded {
        workload: "kafka",
        name: "kafka-naive",
        help: "stores logs and offsets in the lin-kv service, using compare-and-set",
        functions: None,
        model: None,
        promises: &[],
        rules: &[],
        host: |seat| tasks(seat, kafka_naive::KafkaNaive::new),
        serve: |args| serve_tasks(args, kafka_naive::KafkaNaive::new),
    },
    Embedded {
        workload: "lock",
        name: "lock",
        help: "stores the lock holder in the lin-kv service",
        functions: None,
        model: None,
        promises: &[],
        rules: lock::RULES,
        host: |seat| plain(seat, lock::Lock::new),
        serve: |args| serve(args, lock::Lock::new),
    },
    Embedded {
        workload: "txn-list-append",
        name: "txn-list-append",
        help: "a log of transactions in the lin-kv service",
        functions: None,
        model: None,
        promises: &[],
        rules: txn::RULES,
        host: |seat| tasks(seat, txn::Txn::new),
        serve: |args| serve_tasks(args, txn::Txn::new),
    },
    RAFT_TXN,
    QUEUE,
    CHAT,
    Embedded {
        workload: "clocks",
        name: "clocks",
        help: "Lamport clocks, in memory only: a kill erases the diary",
        functions: None,
        model: None,
        promises: &[],
        rules: clocks::RULES,
        host: |seat| plain(seat, clocks::Clocks::new),
        serve: |args| serve(args, clocks::Clocks::new),
    },
    Embedded {
        workload: "clocks",
        name: "vector-clocks",
        help: "vector clocks, which also show which events are concurrent",
        functions: None,
        model: None,
        promises: &[],
        rules: clocks::RULES_OF_VECTORS,
        host: |seat| plain(seat, clocks::Clocks::vectors),
        serve: |args| serve(args, clocks::Clocks::vectors),
    },
    Embedded {
        workload: "election",
        name: "election",
        help: "Raft's leader election: a majority of votes elects a term's leader",
        functions: None,
        model: None,
        promises: &["vote"],
        rules: election::RULES,
        host: |seat| plain(seat, election::Election::new),
        serve: |args| serve(args, election::Election::new),
    },
    Embedded {
        workload: "presence",
        name: "presence",
        help: "nodes gossip a heartbeat counter for each user",
        functions: None,
        model: None,
        promises: &[],
        rules: presence::RULES,
        host: |seat| plain(seat, presence::Presence::new),
        serve: |args| serve(args, presence::Presence::new),
    },
    Embedded {
        workload: "txn-rw-register",
        name: "txn-rw-register",
        help: "a log of transactions in the lin-kv service",
        functions: None,
        model: None,
        promises: &[],
        rules: txn::RULES,
        host: |seat| tasks(seat, txn::Txn::new),
        serve: |args| serve_tasks(args, txn::Txn::new),
    },
    Embedded { workload: "txn-rw-register", ..RAFT_TXN },
    Embedded {
        workload: "txn-rw-register",
        name: "local-txn",
        help: "every node has all registers and never waits: always available, read committed",
        functions: None,
        model: Some("read-committed"),
        promises: &[],
        rules: local_txn::RULES,
        host: |seat| plain(seat, local_txn::LocalTxn::new),
        serve: |args| serve(args, local_txn::LocalTxn::new),
    },
    Embedded {
        workload: "lin-kv",
        name: "lin-kv",
        help: "forwards every request to the lin-kv service, or to the one given as an argument",
        functions: None,
        model: None,
        promises: &[],
        rules: lin_kv::RULES,
        host: |seat| plain(seat, lin_kv::Proxy::new),
        serve: |args| serve(args, lin_kv::Proxy::new),
    },
    RAFT,
    STORE,
    Embedded {
        workload: "lin-kv",
        name: "abd",
        help: "a quorum register (Attiya, Bar-Noy, Dolev 1995) in handler style; read and write",
        functions: Some(&["read", "write"]),
        model: None,
        promises: &[],
        rules: &[],
        host: |seat| plain(seat, abd::Abd::new),
        serve: |args| serve(args, abd::Abd::new),
    },
    Embedded {
        workload: "lin-kv",
        name: "abd-async",
        help: "the same quorum register in async style",
        functions: Some(&["read", "write"]),
        model: None,
        promises: &[],
        rules: &[],
        host: |seat| tasks(seat, abd_async::Abd::new),
        serve: |args| serve_tasks(args, abd_async::Abd::new),
    },
    Embedded {
        workload: "store",
        name: "leader",
        help: "the store behind `squall run store`: a leader and a majority serve each key",
        rules: store::OF_LEADER,
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "stale",
        help: "the store, but any node serves reads from its own replica",
        model: Some("durable"),
        host: |seat| store::host(seat, Level::Stale),
        serve: |args| store::serve(args, Level::Stale),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "async",
        help: "the store, but the leader acknowledges writes before replicating them",
        model: Some("eventual"),
        host: |seat| store::host(seat, Level::Async),
        serve: |args| store::serve(args, Level::Async),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "r2w2",
        help: "the store without a leader: reads and writes each use two of three replicas",
        rules: store::OF_R2W2,
        host: |seat| store::host(seat, store::R2W2),
        serve: |args| store::serve(args, store::R2W2),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "r1w1",
        help: "the store with quorums of one replica: both sides of a partition respond",
        model: Some("durable"),
        rules: store::OF_R1W1,
        host: |seat| store::host(seat, store::R1W1),
        serve: |args| store::serve(args, store::R1W1),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "single",
        help: "the first node stores all keys, with a write-ahead log",
        functions: None,
        model: None,
        promises: &[],
        rules: single::RULES,
        host: |seat| plain(seat, single::Single::new),
        serve: |args| serve(args, single::Single::new),
    },
    Embedded {
        workload: "placement",
        name: "ring",
        help: "consistent hashing, with 128 points per server",
        functions: None,
        model: None,
        promises: &[],
        rules: placement::RULES,
        host: |seat| plain(seat, placement::Ring::new),
        serve: |args| serve(args, placement::Ring::new),
    },
];

const CHAT: Embedded = Embedded {
    workload: "chat",
    name: "chat",
    help: "the replicated chat behind `squall run chat`",
    rules: chat::RULES,
    host: |seat| plain(seat, chat::new),
    serve: |args| serve(args, chat::new),
    ..RAFT
};

const QUEUE: Embedded = Embedded {
    workload: "queue",
    name: "queue",
    help: "the replicated work queue behind `squall run queue`",
    rules: queue::RULES,
    host: |seat| plain(seat, queue::new),
    serve: |args| serve(args, queue::new),
    ..RAFT
};

const RAFT: Embedded = Embedded {
    workload: "lin-kv",
    name: "raft",
    help: "a replicated log (Raft); read, write and cas without a service",
    functions: None,
    model: None,
    promises: &["vote-reply", "append-reply"],
    rules: &[],
    host: |seat| plain(seat, raft::new),
    serve: |args| serve(args, raft::new),
};

const STORE: Embedded = Embedded {
    name: "store",
    help: "keys sharded over several `raft` groups, as in `squall run store`",
    host: |seat| store::host(seat, Level::Leader),
    serve: |args| store::serve(args, Level::Leader),
    ..RAFT
};

const RAFT_TXN: Embedded = Embedded {
    workload: "txn-list-append",
    name: "raft-txn",
    help: "transactions as commands in a replicated log (Raft); no service",
    host: |seat| plain(seat, raft_txn::new),
    serve: |args| serve(args, raft_txn::new),
    ..RAFT
};

/// The registry entry of a built-in node.
#[derive(Clone, Copy, Debug)]
pub struct Embedded {
    /// The workload that the node implements.
    pub workload: &'static str,
    /// The node's name for `--impl` and `squall node`.
    pub name: &'static str,
    /// A one-line description for `--help`.
    pub help: &'static str,
    /// The workload functions that the node supports, or `None` for all. Clients call only these.
    pub functions: Option<&'static [&'static str]>,
    /// The node's consistency model, if it is weaker than the workload's default.
    pub model: Option<&'static str>,
    /// Message types that make a commitment to another node, such as votes. They are used to
    /// trigger kills.
    pub promises: &'static [&'static str],
    /// The rules that `--without` can disable.
    pub rules: &'static [Rule],
    /// Creates a host that runs the node inside a World.
    pub host: fn(Seat) -> Result<Box<dyn Host>, String>,
    /// Runs the node as a process on stdin and stdout until stdin is closed.
    pub serve: fn(&[String]) -> Result<(), ServeError>,
}

/// An error from running a built-in node as a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServeError {
    /// The node rejected its arguments (exit code 64).
    Arguments(String),
    /// An environment variable is invalid (exit code 78).
    Environment(String),
    /// An I/O error occurred on the disk, stdin or stdout (exit code 74).
    Failed(String),
}

/// Built-in nodes that deduplicate retried requests by client and `msg_id`.
const RECOGNISE_REPETITIONS: &[&str] =
    &["raft", "raft-txn", "queue", "chat", "store", "leader", "stale", "async"];

/// Returns whether the plan's nodes deduplicate retried requests. For other than built-in nodes,
/// passing `--retries` implies that they do.
pub(crate) fn recognise_repetitions(plan: &Plan) -> bool {
    let named = plan.text_knob("impl");
    named.is_none_or(|name| RECOGNISE_REPETITIONS.contains(&name))
}

/// Creates a host that runs a built-in node inside a World.
pub(crate) type MakeHost = fn(Seat) -> Result<Box<dyn Host>, String>;

/// Nodes that behaved differently under generator 1, by name. Runs saved with that generator must
/// still be reproducible.
const OF_GENERATOR_1: &[(&str, MakeHost)] = &[
    ("txn-list-append", |seat| tasks(seat, txn::Txn::of_generator_1)),
    ("txn-rw-register", |seat| tasks(seat, txn::Txn::of_generator_1)),
];

/// Returns the host constructor of `node` for plans from the given generator.
pub(crate) fn host(node: &Embedded, generator: u32) -> MakeHost {
    let mut earlier = OF_GENERATOR_1.iter().filter(|_| generator == 1);
    earlier.find(|(name, _)| *name == node.name).map_or(node.host, |(_, host)| *host)
}

/// Returns the built-in nodes of a workload. The first is the default.
pub fn of_workload(workload: &str) -> impl Iterator<Item = &'static Embedded> {
    NODES.iter().filter(move |node| node.workload == workload)
}

/// The identity and configuration with which a node is created.
#[derive(Clone, Debug)]
pub struct Seat {
    /// The node's id.
    pub me: ActorId,
    /// The names of nodes and services.
    pub roster: Arc<Roster>,
    /// All server nodes.
    pub members: Arc<[ActorId]>,
    /// The runtime rules, some of which a law-breaker may disable.
    pub rules: Rules,
    /// The arguments after `--` on the command line.
    pub args: Vec<String>,
}

impl Seat {
    pub(crate) fn in_process<N: Node + 'static>(self, factory: Factory<N>) -> InProcess<N> {
        InProcess::new(self.me, self.roster, self.members, factory, self.rules)
    }
}

/// A function that creates a node from its arguments.
type Make<N> = fn(&[String]) -> Result<N, String>;

/// Hosts a handler-style node. Its World can be cloned.
fn plain<N>(seat: Seat, make: Make<N>) -> Result<Box<dyn Host>, String>
where
    N: Node + Clone + Send + Sync + 'static,
    N::Message: Clone,
{
    let node = make(&seat.args)?;
    Ok(Box::new(seat.in_process(Arc::new(move || node.clone())).cloneable()))
}

/// Hosts an async-style node. Its World can be replayed but not cloned.
fn tasks<A>(seat: Seat, make: Make<A>) -> Result<Box<dyn Host>, String>
where
    A: AsyncNode + Clone + Send + Sync + 'static,
{
    let node = make(&seat.args)?;
    Ok(Box::new(seat.in_process(Arc::new(move || Async::new(node.clone())))))
}

fn serve_tasks<A>(args: &[String], make: Make<A>) -> Result<(), ServeError>
where
    A: AsyncNode + Clone + 'static,
{
    let node = make(args).map_err(ServeError::Arguments)?;
    serve_node(move || Async::new(node.clone()))
}

fn serve<N>(args: &[String], make: Make<N>) -> Result<(), ServeError>
where
    N: Node + Clone + 'static,
{
    let node = make(args).map_err(ServeError::Arguments)?;
    serve_node(move || node.clone())
}

fn serve_node<N: Node>(factory: impl Fn() -> N) -> Result<(), ServeError> {
    squall_stdio::Options::from_environment()
        .and_then(|options| squall_stdio::serve(factory, &options))
        .map_err(|error| match error {
            squall_stdio::ServeError::Environment { .. } => {
                ServeError::Environment(error.to_string())
            }
            _ => ServeError::Failed(error.to_string()),
        })
}

/// Rejects all arguments, for nodes that take none.
pub(crate) fn no_args(args: &[String]) -> Result<(), String> {
    match args.first() {
        None => Ok(()),
        Some(arg) => Err(format!("this built-in node takes no arguments, got {arg:?}")),
    }
}

/// Deserializes a JSON message body.
pub(crate) fn decode<'b, T: serde::Deserialize<'b>>(body: &'b [u8]) -> Result<T, WireError> {
    serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
}
