//! `squall test`.

use std::path::PathBuf;

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall test broadcast --nemesis partition,kill
  squall test broadcast --nemesis partition,kill --seeds 0..200
  squall test echo --bin ./node.py --node-count 1 --time-limit 10
  squall test lin-kv --bin python3 -- node.py --verbose
  squall test broadcast --bin ./node.py --latency 100 --assert 'msgs-per-op<30'";

pub(super) const AFTER: &str = "\
In virtual time a minute takes a moment, and a seed fixes everything. Embedded nodes run so, and
with --bin your programs, if they use squall's libraries; other programs run in real time. Arguments
after -- go to the nodes.

Durations take a unit: 500ms, 1.5s, 2m. Without one, each flag has its own, shown as S or MS.

Exit codes:
  0    held: every promise was kept
  1    broken: a promise was not kept
  2    unknown, or not exercised: too little happened for a verdict
  76   a node crashed, did not start, or violated the protocol
  69   a node cannot be started
  64   wrong usage
  65   damaged data; 66 no such file; 73 cannot create a file; 74 cannot write
  70   a defect of squall
  130  interrupted";

#[derive(Clone, Debug, Args)]
#[command(next_line_help = false)]
pub(crate) struct TestArgs {
    /// The workload, as with -w; any other words are passed to the nodes.
    #[arg(value_name = "WORKLOAD")]
    pub(crate) words: Vec<String>,
    /// What the nodes do: broadcast, chat, clocks, echo, election, g-counter, g-set, kafka, lin-kv,
    /// lock, placement, pn-counter, presence, queue, store, txn-list-append, txn-rw-register or
    /// unique-ids [default: lin-kv].
    #[arg(short = 'w', long, value_name = "NAME", help_heading = "Nodes")]
    pub(crate) workload: Option<String>,
    /// Your program, which every node runs; n2=FILE gives node n2 another one.
    #[arg(long, value_name = "[NODE=]FILE", help_heading = "Nodes")]
    pub(crate) bin: Vec<String>,
    /// Another embedded node; squall doc WORKLOAD lists them.
    #[arg(long = "impl", value_name = "NAME", help_heading = "Nodes")]
    pub(crate) implementation: Option<String>,
    /// Number of nodes, which are named n0, n1, … [default: 5 nodes, n1 to n5].
    #[arg(long, value_name = "NUM", help_heading = "Nodes")]
    pub(crate) node_count: Option<String>,
    /// Name of a node. Repeat it for more nodes.
    #[arg(short = 'n', long = "node", value_name = "NAME", help_heading = "Nodes")]
    pub(crate) node: Vec<String>,
    /// Number of replicas of the service lww-kv [default: 5].
    #[arg(long, value_name = "NUM", help_heading = "Nodes")]
    pub(crate) lww_replicas: Option<String>,
    /// Consistency models that are checked, separated by commas [default: strict-serializable]. For
    /// the workload store: linearizable, fresh, durable or eventual [default: linearizable].
    #[arg(
        long,
        visible_alias = "consistency",
        value_name = "MODELS",
        help_heading = "Transactions"
    )]
    pub(crate) consistency_models: Option<String>,
    /// Number of keys in use at a time [default: 10].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) key_count: Option<String>,
    /// Maximum operations per transaction [default: 4].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) max_txn_length: Option<String>,
    /// Maximum writes per key; then a new key replaces it [default: 16].
    #[arg(long, value_name = "NUM", help_heading = "Transactions")]
    pub(crate) max_writes_per_key: Option<String>,
    /// Names of the nodes, separated by commas.
    #[arg(long, value_name = "NAMES", help_heading = "Nodes")]
    pub(crate) nodes: Option<String>,
    /// File with the name of a node on each line.
    #[arg(long, value_name = "FILE", help_heading = "Nodes")]
    pub(crate) nodes_file: Option<String>,
    /// Arguments of the nodes.
    #[arg(last = true, value_name = "ARG")]
    pub(crate) args: Vec<String>,

    /// Requests per second, of all clients together.
    #[arg(long, default_value = "5", value_name = "RATE", help_heading = "Load")]
    pub(crate) rate: String,
    /// How long clients send requests, in seconds.
    #[arg(long, default_value = "60", value_name = "S", help_heading = "Load")]
    pub(crate) time_limit: String,
    /// Number of clients; 2n means two per node [default: 1n; lin-kv: 2n].
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub(crate) concurrency: Option<String>,
    /// Number of times that a client repeats a request after a time-out: with the same id, to the
    /// next node. The request must take effect only once.
    #[arg(long, default_value = "0", value_name = "N", help_heading = "Load")]
    pub(crate) retries: String,
    /// Neighbours that nodes are told to have: line grid tree tree2 tree3 tree4 total.
    #[arg(long, default_value = "grid", value_name = "SHAPE", help_heading = "Load")]
    pub(crate) topology: String,

    /// Mean latency of messages between nodes, in ms.
    #[arg(long, default_value = "0", value_name = "MS", help_heading = "Network and faults")]
    pub(crate) latency: String,
    /// Distribution of the latency: constant uniform exponential.
    #[arg(
        long,
        default_value = "constant",
        value_name = "TYPE",
        help_heading = "Network and faults"
    )]
    pub(crate) latency_dist: String,
    /// Faults, separated by commas: partition partition-one-way partition-ring partition-bridge
    /// kill pause clock-skew drop dup delay reorder disk disk-latent disk-rot disk-misdirect
    /// disk-meta torn-write.
    #[arg(long, alias = "faults", value_name = "FAULTS", help_heading = "Network and faults")]
    pub(crate) nemesis: Option<String>,
    /// Mean duration of a fault, and of the pause before the next, in seconds [default: several
    /// faults of many lengths in every run].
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
    /// Let clients take strict turns. By default, lin-kv picks the next client of a program at
    /// random.
    #[arg(long, help_heading = "Network and faults")]
    pub(crate) round_robin: bool,
    /// Add a defect on purpose, to see whether it is found: release-before-sync, lying-disk,
    /// no-checksums, or panic.
    #[arg(long, value_name = "NAME", help_heading = "Network and faults")]
    pub(crate) law_breaker: Option<String>,

    /// Seed of all random choices, decimal or 0x… [default: a new one].
    #[arg(long, value_name = "SEED", help_heading = "Seeds", conflicts_with = "seeds")]
    pub(crate) seed: Option<String>,
    /// Run every seed from A to B-1. In real time, one runs after another, until one breaks.
    #[arg(long, value_name = "A..B", help_heading = "Seeds")]
    pub(crate) seeds: Option<String>,
    /// Number of seeds that run at the same time [default: number of cores].
    #[arg(long, value_name = "J", help_heading = "Seeds")]
    pub(crate) jobs: Option<String>,
    /// Number of runs, each with a new seed; the first that does not hold ends the test.
    #[arg(long, default_value = "1", value_name = "N", help_heading = "Seeds")]
    pub(crate) test_count: String,
    /// Run every seed twice, and check only that both runs are identical; no promise is judged.
    #[arg(long, help_heading = "Seeds")]
    pub(crate) double: bool,

    /// Share of requests that must succeed: a number from 0 to 1, or total for all.
    #[arg(long, value_name = "X", help_heading = "Checks")]
    pub(crate) availability: Option<String>,
    /// Limit for a figure, such as msgs-per-op<30 or stable-p50<400ms. Repeat it for more.
    #[arg(long = "assert", value_name = "EXPR", help_heading = "Checks")]
    pub(crate) asserts: Vec<String>,
    /// Meaning of a read that returns null: initial (nothing was written yet), or any (it is
    /// ignored) [default: any with --bin, initial without].
    #[arg(long, value_name = "RULE", help_heading = "Checks")]
    pub(crate) nil_read: Option<String>,

    /// Time of programs: virtual, wall (the machine's), or auto, which is virtual for programs that
    /// use squall's libraries.
    #[arg(long, default_value = "auto", value_name = "CLOCK", help_heading = "Time-outs")]
    pub(crate) clock: String,
    /// How long a node may take to answer init, in seconds.
    #[arg(long, default_value = "10", value_name = "S", help_heading = "Time-outs")]
    pub(crate) init_timeout: String,
    /// How long a client waits for an answer, in seconds [default: 5; lin-kv: 10 times the
    /// latency, at least 1].
    #[arg(long, value_name = "S", help_heading = "Time-outs")]
    pub(crate) rpc_timeout: Option<String>,
    /// How long the nodes may recover from faults before the final reads, in seconds.
    #[arg(long, default_value = "10", value_name = "S", help_heading = "Time-outs")]
    pub(crate) recovery: String,

    /// Folder in which runs are kept.
    #[arg(long, default_value = "store", value_name = "DIR", help_heading = "Output")]
    pub(crate) store: String,
    /// Print JSON lines, for programs.
    #[arg(long, help_heading = "Output")]
    pub(crate) json: bool,
    /// Show what the nodes print to stderr.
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
    /// Working directory of all nodes [default: a new one for each node, also in SQUALL_DATA].
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    pub(crate) node_cwd: Option<String>,

    #[command(flatten)]
    pub(crate) upstream: UpstreamArgs,
}

/// Maelstrom flags that don't apply: its commands work unchanged.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Maelstrom flags that are accepted and ignored")]
pub(crate) struct UpstreamArgs {
    /// Runs are always kept as JSON lines, in trace.jsonl.
    #[arg(long, hide_short_help = true)]
    pub(crate) logging_json: bool,
    /// Nodes always end with their run.
    #[arg(long, hide_short_help = true)]
    pub(crate) leave_db_running: bool,
    /// Nodes run on this machine, without a login.
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    username: Option<String>,
    /// As --username.
    #[arg(long, value_name = "WORD", hide_short_help = true)]
    password: Option<String>,
    /// As --username.
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    ssh_private_key: Option<String>,
    /// As --username.
    #[arg(long, hide_short_help = true)]
    strict_host_key_checking: bool,
    /// As --username.
    #[arg(long, hide_short_help = true)]
    no_ssh: bool,
}

impl UpstreamArgs {
    /// What to say about flags whose effect somebody may expect.
    pub(crate) fn remarks(&self) -> Vec<&'static str> {
        let json = "--logging-json is ignored: trace.jsonl always has the run as JSON lines";
        let running = "--leave-db-running is ignored: nodes end with their run; their output \
                       is in trace.jsonl and node-logs";
        let given = [(self.logging_json, json), (self.leave_db_running, running)];
        given.into_iter().filter(|(is_given, _)| *is_given).map(|(_, text)| text).collect()
    }
}
