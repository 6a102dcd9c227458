//! Arguments of `squall test`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::ArgPredicate::IsPresent;
use squall_world::faults::{self, FAULTS, Family, Fault, Property};

use super::modes::ExplicitArgs;

/// The value of a flag that was not given, and that the cluster file may therefore set.
pub(crate) const FROM_FILE: &str = "from the file";

pub(super) const EXAMPLES: &str = "\
Examples:
  squall test broadcast --nemesis partition,kill
  squall test broadcast --nemesis partition,kill --seeds 0..200
  squall test echo --bin ./node.py --node-count 1 --time-limit 10
  squall test lin-kv --bin python3 -- node.py --verbose
  squall test broadcast --bin ./node.py --latency 100 --assert 'msgs-per-op<30'
  squall test --cluster compose.yaml --client etcd --nemesis partition,kill";

pub(super) const AFTER_HELP: &str = "\
Built-in nodes, Go source and programs that use squall's libraries run in virtual time, which \
skips idle periods and makes runs repeatable (see squall help testing). Other \
nodes and servers run in real time, unless you pass --clock virtual. Arguments after -- are \
passed to the nodes.

Durations accept a unit: 500ms, 1.5s, 2m. A plain number means seconds for a flag shown with \
S, and milliseconds for one shown with MS.

Exit codes:
  0    held: no guarantee was violated
  1    broken: a guarantee was violated, or the command failed
  2    unknown, or not exercised: not enough data for a verdict
  76   a node crashed, did not start, or violated the protocol
  69   a node or the command cannot be started
  64   usage error
  65   malformed input, such as a cluster file or an Antithesis assertion
  66   a file is missing
  73   a file cannot be created
  74   an I/O error
  70   a bug in squall
  130  interrupted";

pub(super) const IGNORED_HEADING: &str = "Maelstrom flags that are accepted and ignored";

#[derive(Clone, Debug, Args)]
#[command(next_line_help = false)]
pub struct TestArgs {
    #[command(flatten)]
    pub(crate) given: ExplicitArgs,
    /// Workload to run, as with -w; any further arguments are passed to the nodes.
    #[arg(value_name = "WORKLOAD")]
    pub(crate) words: Vec<String>,
    #[arg(short = 'w', long, value_name = "NAME", help_heading = "Nodes", help = workload_help())]
    pub(crate) workload: Option<String>,
    /// Program to run on every node, or a directory with Go source, node.py or node.ts. Use n2=FILE
    /// to run a different program on node n2.
    #[arg(long, value_name = "[NODE=]FILE", help_heading = "Nodes")]
    pub(crate) bin: Vec<String>,
    /// Built-in node to test instead of the default; see squall doc WORKLOAD for a list.
    #[arg(long = "impl", value_name = "NAME", help_heading = "Nodes")]
    pub(crate) implementation: Option<String>,
    /// Number of nodes, which are named n0, n1, … [default: 5 nodes, n1 to n5].
    #[arg(long, value_name = "NUM", help_heading = "Nodes")]
    pub(crate) node_count: Option<String>,
    /// Name of a node. Repeat the flag to add more nodes.
    #[arg(short = 'n', long = "node", value_name = "NAME", help_heading = "Nodes")]
    pub(crate) node: Vec<String>,
    /// Number of replicas in the lww-kv service [default: 5].
    #[arg(long, value_name = "NUM", help_heading = "Nodes")]
    pub(crate) lww_replicas: Option<String>,
    /// Comma-separated consistency models to check [default: strict-serializable]. For the store
    /// workload: linearizable, fresh, durable, sequential, causal, read-your-writes,
    /// monotonic-reads, siblings or eventual [default: linearizable].
    #[arg(
        long,
        visible_alias = "consistency",
        value_name = "MODELS",
        help_heading = "Transactions"
    )]
    pub(crate) consistency_models: Option<String>,
    /// Number of keys in use at a time [default: depends on the workload; 10 for transactions].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) key_count: Option<String>,
    /// Maximum operations per transaction [default: 4].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) max_txn_length: Option<String>,
    /// Maximum number of writes to a key before it is replaced by a new key [default: 16].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) max_writes_per_key: Option<String>,
    /// Number of servers that the nodes call [default: 4 for balance, 2 for rpc].
    #[arg(long, value_name = "NUM", help_heading = "Back ends")]
    pub(crate) servers: Option<String>,
    /// Make this many of the servers ten times slower (balance only).
    #[arg(long, value_name = "NUM", help_heading = "Back ends")]
    pub(crate) slow_servers: Option<String>,
    /// Duration of a stall, in whole seconds. In balance, all servers stall 5 s into the run. In
    /// mapreduce, one read in 20 stalls.
    #[arg(long, value_name = "S", help_heading = "Back ends")]
    pub(crate) stall: Option<String>,
    /// Comma-separated node names.
    #[arg(long, value_name = "NAMES", help_heading = "Nodes")]
    pub(crate) nodes: Option<String>,
    /// File that lists one node name per line.
    #[arg(long, value_name = "FILE", help_heading = "Nodes")]
    pub(crate) nodes_file: Option<String>,
    /// Arguments passed to the nodes.
    #[arg(last = true, value_name = "ARG")]
    pub(crate) args: Vec<String>,

    /// Test the real servers that this TOML or Docker Compose file describes. Unless the file sets
    /// them, --time-limit and --init-timeout then default to 30, and --rate to 50. Servers support
    /// more faults, such as power and kill-leader. For examples, see squall new cluster.
    #[arg(long, value_name = "FILE", help_heading = "Real servers")]
    pub(crate) cluster: Option<PathBuf>,
    /// Run this shell command, such as 'go test' or 'pytest', under simulated thread schedules and
    /// delays. A run fails if the exit code is not 0, or if it exceeds --time-limit, which then
    /// defaults to 660 s.
    #[arg(long, value_name = "COMMAND", help_heading = "Existing tests")]
    pub(crate) command: Option<String>,
    /// Do not report the Antithesis assertion with this message. Repeat the flag for several.
    #[arg(long, value_name = "MESSAGE", help_heading = "Existing tests")]
    pub(crate) ignore_assertion: Vec<String>,
    /// Built-in client to use instead of the file's, such as etcd, postgres or redis.
    #[arg(long, value_name = "NAME", help_heading = "Real servers")]
    pub(crate) client: Option<String>,
    /// Network back end: auto, namespaces, compose or proxies [default: auto].
    #[arg(long, value_name = "KIND", help_heading = "Real servers")]
    pub(crate) network: Option<String>,
    /// How servers run in virtual time: auto, layer or shims [default: auto]. The system-call layer
    /// runs any program, but only on Linux. The shims run Python, Node.js and Go anywhere.
    #[arg(long, value_name = "KIND", help_heading = "Real servers")]
    pub(crate) engine: Option<String>,
    /// In squall play with --network proxies, let other programs connect to the servers. Each group
    /// of nodes gets consecutive ports, starting at its port in the cluster file, if they are free.
    /// The run then has no verdict.
    #[arg(long, help_heading = "Real servers")]
    pub(crate) keep_ports: bool,
    /// With --clock virtual, write this server's system calls to NODE-syscalls.log in the --store
    /// directory.
    #[arg(long, value_name = "NODE", help_heading = "Real servers")]
    pub(crate) log_syscalls: Option<String>,
    /// The value of `--variations`, which only a hunt has.
    #[arg(skip)]
    pub(crate) variations: Option<String>,
    /// Whether the flags are those of `squall play`.
    #[arg(skip)]
    pub(crate) is_interactive: bool,
    /// Whether the flags are those of `squall hunt`.
    #[arg(skip)]
    pub(crate) is_hunt: bool,
    /// Also check the invariants of a lesson's star, such as 24:2.
    #[arg(long, value_name = "LESSON:STAR", hide = true)]
    pub(crate) invariants: Option<String>,

    /// Total requests per second across all clients.
    #[arg(long, default_value = "5", value_name = "RATE", help_heading = "Load")]
    #[arg(default_value_if("cluster", IsPresent, FROM_FILE))]
    pub(crate) rate: String,
    /// How long clients send requests, in seconds.
    #[arg(long, default_value = "60", value_name = "S", help_heading = "Load")]
    // Go's tests print their stacks when they time out, after 600 s.
    #[arg(default_value_ifs = [("cluster", IsPresent, FROM_FILE), ("command", IsPresent, "660")])]
    pub(crate) time_limit: String,
    /// Number of clients; 2n means two per node [default: depends on the workload; 1n for most, 2n
    /// for lin-kv].
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub(crate) concurrency: Option<String>,
    /// Number of times a client retries a request after a timeout. Each retry has the same id and
    /// goes to the next node; the request must take effect only once.
    #[arg(long, default_value = "0", value_name = "N", help_heading = "Load")]
    #[arg(default_value_if("cluster", IsPresent, FROM_FILE))]
    pub(crate) retries: String,
    /// Number of requests that each client may have in flight. They must take effect in the order
    /// sent (store only) [default: 1].
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub(crate) pipeline: Option<String>,
    /// Time that each request occupies a node, in ms. Other messages queue up meanwhile, and
    /// responses take no time [default: 0].
    #[arg(long, value_name = "MS", help_heading = "Load")]
    pub(crate) service_time: Option<String>,
    /// Topology that assigns each node its neighbors: line grid tree tree2 tree3 tree4 total.
    #[arg(long, default_value = "grid", value_name = "SHAPE", help_heading = "Load")]
    pub(crate) topology: String,

    /// Mean latency of messages between nodes, in ms.
    #[arg(long, default_value = "0", value_name = "MS", help_heading = "Network and faults")]
    pub(crate) latency: String,
    /// Latency distribution: constant uniform exponential.
    #[arg(
        long,
        default_value = "constant",
        value_name = "TYPE",
        help_heading = "Network and faults"
    )]
    pub(crate) latency_dist: String,
    #[arg(long, alias = "faults", value_name = "FAULTS", help_heading = "Network and faults")]
    #[arg(help = nemesis_help())]
    pub(crate) nemesis: Option<String>,
    /// Mean duration of each fault and of the gap between faults, in seconds [default: several
    /// faults of varying length in every run].
    #[arg(long, value_name = "S", help_heading = "Network and faults")]
    pub(crate) nemesis_interval: Option<String>,
    /// Isolate (partition) or kill each node in turn, and require the others to keep serving.
    #[arg(
        long,
        value_name = "KIND",
        help_heading = "Network and faults",
        conflicts_with_all = ["nemesis", "nemesis_interval"]
    )]
    pub(crate) outage: Option<String>,
    /// Make the first N nodes Byzantine: each runs as two copies with one identity, and partitions
    /// connect the copies to different peers. Only the honest nodes are checked.
    #[arg(long, value_name = "N", help_heading = "Network and faults", conflicts_with = "outage")]
    pub(crate) byzantine: Option<String>,
    /// Send each request to all nodes, and wait for this many matching replies [default for pbft:
    /// f + 1].
    #[arg(long, value_name = "N", help_heading = "Network and faults")]
    pub(crate) matching_replies: Option<String>,
    /// Pick clients in round-robin order. By default, lin-kv picks the next client at random with
    /// --bin or --cluster.
    #[arg(long, help_heading = "Network and faults")]
    pub(crate) round_robin: bool,
    /// Inject a deliberate defect to verify that it is detected: release-before-sync, lying-disk,
    /// no-checksums or panic.
    #[arg(long, value_name = "NAME", help_heading = "Network and faults")]
    pub(crate) law_breaker: Option<String>,

    /// Seed for all random choices, in decimal or as 0x… [default: a random seed].
    #[arg(long, value_name = "SEED", help_heading = "Seeds", conflicts_with = "seeds")]
    pub(crate) seed: Option<String>,
    /// Run every seed from A to B-1. In real time, seeds run sequentially until one fails.
    #[arg(long, value_name = "A..B", help_heading = "Seeds")]
    pub(crate) seeds: Option<String>,
    /// Split the seeds into N equal shards, and run only shard I, counting from 0. Combine the
    /// results with squall merge.
    #[arg(long, value_name = "I/N", help_heading = "Seeds", requires = "seeds")]
    #[arg(conflicts_with = "double")]
    pub(crate) shard: Option<String>,
    /// Number of seeds to run in parallel [default: number of cores].
    #[arg(long, value_name = "J", help_heading = "Seeds")]
    pub(crate) jobs: Option<String>,
    /// Number of runs, each with a new seed. The test stops at the first run that does not pass.
    #[arg(long, default_value = "1", value_name = "N", help_heading = "Seeds")]
    pub(crate) test_count: String,
    /// Run each of the --seeds twice, and check that both runs are identical. Guarantees are not
    /// checked.
    #[arg(long, help_heading = "Seeds")]
    pub(crate) double: bool,
    /// Do not search for a minimal plan when a guarantee is violated.
    #[arg(long, help_heading = "Seeds")]
    pub(crate) no_shrink: bool,

    /// Fraction of requests that must succeed: a number from 0 to 1, or total to require all of
    /// them.
    #[arg(long, value_name = "X", help_heading = "Checks")]
    pub(crate) availability: Option<String>,
    /// Bound on a metric, such as msgs-per-op<30 or stable-p50<400ms. May be repeated.
    #[arg(long = "assert", value_name = "EXPR", help_heading = "Checks")]
    pub(crate) asserts: Vec<String>,
    /// How to interpret a read that returns null: initial (nothing has been written yet) or any
    /// (ignore the read) [default: initial].
    #[arg(long, value_name = "RULE", help_heading = "Checks")]
    pub(crate) nil_read: Option<String>,
    /// Accept the findings that contain this text, or the kind of observation with this name (see
    /// squall help verdicts observations). Repeat the flag for several. A failed test of a
    /// --command cannot be accepted.
    #[arg(long, value_name = "TEXT", help_heading = "Checks")]
    pub(crate) accept: Vec<String>,

    /// Clock for programs and servers: virtual, wall (real time), or auto. Virtual time supports Go
    /// source, Python, Node.js and squall's libraries, and on Linux also other programs and servers
    /// (see squall help simulation). In squall test, auto selects it for Go source, squall's
    /// libraries and --command.
    #[arg(long, default_value = "auto", value_name = "CLOCK", help_heading = "Timeouts")]
    pub(crate) clock: String,
    /// Wall clock at the start of a simulation: now, or a time in UTC such as 2028-02-29 or
    /// 2028-02-29T13:30 [default: now for --command, and the next midnight for --cluster].
    #[arg(long, value_name = "TIME", help_heading = "Timeouts", hide_short_help = true)]
    pub(crate) start_time: Option<String>,
    /// How long a node may take to respond to init, in seconds.
    #[arg(long, default_value = "10", value_name = "S", help_heading = "Timeouts")]
    #[arg(default_value_if("cluster", IsPresent, FROM_FILE))]
    pub(crate) init_timeout: String,
    /// How long a client waits for a response, in seconds [default: 5 for most workloads; for
    /// lin-kv, 10 times the latency but at least 1; with --cluster, 2].
    #[arg(long, value_name = "S", help_heading = "Timeouts")]
    pub(crate) rpc_timeout: Option<String>,
    /// Time allowed for the nodes to recover from faults before the final reads, in seconds.
    #[arg(long, default_value = "10", value_name = "S", help_heading = "Timeouts")]
    #[arg(default_value_if("cluster", IsPresent, FROM_FILE))]
    pub(crate) recovery: String,

    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR", help_heading = "Output")]
    pub(crate) store: String,
    /// Print machine-readable JSON lines.
    #[arg(long, help_heading = "Output")]
    pub json: bool,
    /// Show the nodes' stderr output.
    #[arg(long, help_heading = "Output")]
    pub(crate) log_stderr: bool,
    /// Show every message that is sent.
    #[arg(long, help_heading = "Output")]
    pub(crate) log_net_send: bool,
    /// Show every message that is received.
    #[arg(long, help_heading = "Output")]
    pub(crate) log_net_recv: bool,
    /// Write the verdicts as JUnit XML, for continuous integration.
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub(crate) junit: Option<PathBuf>,
    /// Working directory of all nodes [default: each node's own new directory, $SQUALL_DATA].
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) node_cwd: Option<String>,

    #[command(flatten)]
    pub(crate) upstream: IgnoredMaelstromArgs,
}

/// Maelstrom flags that have no effect here. They are accepted so that Maelstrom commands work
/// unchanged.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = IGNORED_HEADING)]
pub(crate) struct IgnoredMaelstromArgs {
    /// Runs are always saved as JSON lines, in trace.jsonl.
    #[arg(long, hide_short_help = true)]
    pub(crate) logging_json: bool,
    /// Nodes are always stopped at the end of a run.
    #[arg(long, hide_short_help = true)]
    pub(crate) leave_db_running: bool,
    /// Nodes run locally, so no login is needed.
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    username: Option<String>,
    /// Ignored, like --username.
    #[arg(long, value_name = "WORD", hide_short_help = true)]
    password: Option<String>,
    /// Ignored, like --username.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    ssh_private_key: Option<String>,
    /// Ignored, like --username.
    #[arg(long, hide_short_help = true)]
    strict_host_key_checking: bool,
    /// Ignored, like --username.
    #[arg(long, hide_short_help = true)]
    no_ssh: bool,
}

impl IgnoredMaelstromArgs {
    /// Returns warnings for the ignored flags that a user might expect to have an effect.
    pub(crate) fn warnings(&self) -> Vec<&'static str> {
        let json =
            "--logging-json is ignored: the run is always saved as JSON lines in trace.jsonl";
        let running = "--leave-db-running is ignored: nodes are stopped at the end of the run; \
             their output is in trace.jsonl and node-logs";
        let given = [(self.logging_json, json), (self.leave_db_running, running)];
        given.into_iter().filter(|(is_given, _)| *is_given).map(|(_, text)| text).collect()
    }
}

fn workload_help() -> String {
    let names: Vec<_> = squall_workbench::workloads::WORKLOADS.iter().map(|it| it.name).collect();
    format!("Workload to run: {} [default: lin-kv]", names.join(", "))
}

fn nemesis_help() -> String {
    let mut for_nodes = Vec::from_iter(FAULTS);
    for_nodes.sort_by_key(|fault| fault.family);
    let for_nodes = Vec::from_iter(for_nodes.iter().map(|fault| fault.name)).join(" ");

    let requirement = |fault: &Fault| {
        [Property::NeedsVirtualTime, Property::ReplacesContainer]
            .into_iter()
            .find(|property| fault.has(*property))
    };
    let for_servers = |wanted: Option<Property>| {
        let others = faults::all().skip(FAULTS.len());
        let others =
            others.filter(|fault| fault.family != Family::Command && requirement(fault) == wanted);
        Vec::from_iter(others.map(|fault| fault.name)).join(" ")
    };
    format!(
        "Comma-separated faults to inject: {for_nodes}. For real servers, also: power {}. For \
         simulated ones: {}. For Compose files: {}",
        for_servers(None),
        for_servers(Some(Property::NeedsVirtualTime)),
        for_servers(Some(Property::ReplacesContainer))
    )
}
