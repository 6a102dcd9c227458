//! Embedded nodes: one correct implementation of each workload, in Rust.
//!
//! A node is one file and one line in [`NODES`]. The same value runs inside a World
//! ([`Embedded::host`]) and as a process that any Maelstrom harness can test
//! ([`Embedded::serve`]).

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

/// Every embedded node. The first of a workload is its default.
pub static NODES: &[Embedded] = &[
    Embedded {
        workload: "echo",
        name: "echo",
        help: "sends back what it gets",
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
        help: "node, life and counter make an id",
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
        help: "the lin-tso service gives out the ids",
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
        help: "a star with durable logs, batches and retries; goes direct while its hub is silent",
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
        help: "the node of broadcast, whose values are a set",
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
        help: "totals of every node, which merge",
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
        help: "totals of every node, which merge",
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
        help: "one sum in the seq-kv service, changed by compare-and-set",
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
        help: "every key has an owner, and only that writes its log",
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
        help: "logs and offsets are values of the lin-kv service, changed by compare-and-set",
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
        help: "a value of the lin-kv service says who holds the lock",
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
        help: "numbers as stamps (Lamport clocks), in memory: a kill loses the diary",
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
        help: "vectors as stamps, which also tell what has nothing to do with each other",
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
        help: "who has the votes of a majority leads a term: the first part of Raft",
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
        help: "nodes tell each other how often everybody has said to be there",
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
        help: "every node has all registers and waits for nobody: always available, read committed",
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
        help: "hands every request to the lin-kv service, or to the one that its argument names",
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
        help: "the store that `squall run store` runs: a leader and a majority serve each key",
        rules: store::OF_LEADER,
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "stale",
        help: "the same, but any node answers reads from its own copy",
        model: Some("durable"),
        host: |seat| store::host(seat, Level::Stale),
        serve: |args| store::serve(args, Level::Stale),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "async",
        help: "the same, but the leader acknowledges writes before others have them",
        model: Some("eventual"),
        host: |seat| store::host(seat, Level::Async),
        serve: |args| store::serve(args, Level::Async),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "r2w2",
        help: "the same without a leader: two of three copies are read, and two are written",
        rules: store::OF_R2W2,
        host: |seat| store::host(seat, store::R2W2),
        serve: |args| store::serve(args, store::R2W2),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "r1w1",
        help: "the same with one copy each: both sides of a partition answer",
        model: Some("durable"),
        rules: store::OF_R1W1,
        host: |seat| store::host(seat, store::R1W1),
        serve: |args| store::serve(args, store::R1W1),
        ..STORE
    },
    Embedded {
        workload: "store",
        name: "single",
        help: "the first node has all keys, with a write-ahead log",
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
        help: "a ring of hashes, with 128 points for each server",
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
    help: "the replicated chat that `squall run chat` runs",
    rules: chat::RULES,
    host: |seat| plain(seat, chat::new),
    serve: |args| serve(args, chat::new),
    ..RAFT
};

const QUEUE: Embedded = Embedded {
    workload: "queue",
    name: "queue",
    help: "the replicated work queue that `squall run queue` runs",
    rules: queue::RULES,
    host: |seat| plain(seat, queue::new),
    serve: |args| serve(args, queue::new),
    ..RAFT
};

const RAFT: Embedded = Embedded {
    workload: "lin-kv",
    name: "raft",
    help: "a log that all members agree on (Raft); read, write and cas without a service",
    functions: None,
    model: None,
    promises: &["vote-reply", "append-reply"],
    rules: &[],
    host: |seat| plain(seat, raft::new),
    serve: |args| serve(args, raft::new),
};

const STORE: Embedded = Embedded {
    name: "store",
    help: "keys spread over several groups of `raft`, as `squall run store` has them",
    host: |seat| store::host(seat, Level::Leader),
    serve: |args| store::serve(args, Level::Leader),
    ..RAFT
};

const RAFT_TXN: Embedded = Embedded {
    workload: "txn-list-append",
    name: "raft-txn",
    help: "transactions as commands of a log that all members agree on (Raft); no service",
    host: |seat| plain(seat, raft_txn::new),
    serve: |args| serve(args, raft_txn::new),
    ..RAFT
};

/// An embedded node, as the registry knows it.
#[derive(Clone, Copy, Debug)]
pub struct Embedded {
    /// The workload it implements.
    pub workload: &'static str,
    /// Its name for `--impl` and `squall node`.
    pub name: &'static str,
    /// One line for the help.
    pub help: &'static str,
    /// The functions of the workload that it has; `None`: all. Only these are then called.
    pub functions: Option<&'static [&'static str]>,
    /// How consistent it is, where that is less than its workload asks for.
    pub model: Option<&'static str>,
    /// Names of messages by which a node promises another one something. Kills wait for them.
    pub promises: &'static [&'static str],
    /// What can be left away with `--without`.
    pub rules: &'static [Rule],
    /// Makes it live inside a World.
    pub host: fn(Seat) -> Result<Box<dyn Host>, String>,
    /// Runs it as a process on stdin and stdout until stdin ends.
    pub serve: fn(&[String]) -> Result<(), ServeError>,
}

/// Why an embedded node did not run as a process until stdin ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServeError {
    /// It refuses its arguments: exit 64.
    Arguments(String),
    /// A variable of its environment is wrong: exit 78.
    Environment(String),
    /// Disk, stdin or stdout failed: exit 74.
    Failed(String),
}

/// Embedded nodes that recognise a request which a client repeats, by its client and its `msg_id`.
const RECOGNISE_REPETITIONS: &[&str] =
    &["raft", "raft-txn", "queue", "chat", "store", "leader", "stale", "async"];

/// Whether the nodes of a plan recognise a request that a client repeats. Who asks for `--retries`
/// with other nodes than ours says so.
pub(crate) fn recognise_repetitions(plan: &Plan) -> bool {
    let named = plan.text_knob("impl");
    named.is_none_or(|name| RECOGNISE_REPETITIONS.contains(&name))
}

/// Makes an embedded node live inside a World.
pub(crate) type MakeHost = fn(Seat) -> Result<Box<dyn Host>, String>;

/// Nodes that behaved differently when generator 1 made plans, by name. Runs that were kept then
/// must repeat.
const OF_GENERATOR_1: &[(&str, MakeHost)] = &[
    ("txn-list-append", |seat| tasks(seat, txn::Txn::of_generator_1)),
    ("txn-rw-register", |seat| tasks(seat, txn::Txn::of_generator_1)),
];

/// What makes this node for plans of this generator.
pub(crate) fn host(node: &Embedded, generator: u32) -> MakeHost {
    let mut earlier = OF_GENERATOR_1.iter().filter(|_| generator == 1);
    earlier.find(|(name, _)| *name == node.name).map_or(node.host, |(_, host)| *host)
}

/// The nodes of a workload; the first is the default.
pub fn of_workload(workload: &str) -> impl Iterator<Item = &'static Embedded> {
    NODES.iter().filter(move |node| node.workload == workload)
}

/// Where a node will live, and with which arguments.
#[derive(Clone, Debug)]
pub struct Seat {
    /// Its id.
    pub me: ActorId,
    /// The names of nodes and services.
    pub roster: Arc<Roster>,
    /// All server nodes.
    pub members: Arc<[ActorId]>,
    /// Laws that are switched off.
    pub rules: Rules,
    /// What followed `--` on the command line.
    pub args: Vec<String>,
}

impl Seat {
    pub(crate) fn in_process<N: Node + 'static>(self, factory: Factory<N>) -> InProcess<N> {
        InProcess::new(self.me, self.roster, self.members, factory, self.rules)
    }
}

/// A constructor of a node's value from its arguments.
type Make<N> = fn(&[String]) -> Result<N, String>;

/// A node in handler style: its World can be cloned.
fn plain<N>(seat: Seat, make: Make<N>) -> Result<Box<dyn Host>, String>
where
    N: Node + Clone + Send + Sync + 'static,
    N::Message: Clone,
{
    let node = make(&seat.args)?;
    Ok(Box::new(seat.in_process(Arc::new(move || node.clone())).cloneable()))
}

/// A node in async style: its World can be replayed, but not cloned.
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

/// Refuses arguments that a node does not know.
pub(crate) fn no_args(args: &[String]) -> Result<(), String> {
    match args.first() {
        None => Ok(()),
        Some(arg) => Err(format!("this embedded node takes no arguments, got {arg:?}")),
    }
}

/// Reads the body of a message into its struct.
pub(crate) fn decode<'b, T: serde::Deserialize<'b>>(body: &'b [u8]) -> Result<T, WireError> {
    serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
}
