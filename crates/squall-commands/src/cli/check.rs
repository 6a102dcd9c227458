//! Arguments of `squall check`.

use clap::Args;
use squall_check::checkers::{CHECKERS, Checker};

use squall_terminal::out::shell_quote;

pub const EXAMPLES: &str = "\
Examples:
  squall check history.edn        detect the format and model, then check
  squall check store/latest/history.edn --json
  squall check etcd/*.log --failed-cas drop
  squall check txns.edn --consistency-models snapshot-isolation
  squall check counters.jsonl --model register --initial 0
  zcat history.edn.gz | squall check - --model register --independent";

pub const AFTER: &str = "\
These formats are detected automatically: squall's JSON lines, EDN (Jepsen, Knossos, Elle), \
Porcupine's logs, the text formats of Plume, AWDIT and dbcop, and history.txt.

Exit codes: 1 if any history is broken; otherwise 65 if a file cannot be checked, or 66 if it \
cannot be read; otherwise 2 if any verdict is unknown or not exercised; 0 if all held. 64 \
indicates a usage error, and 73 means that the --core file cannot be created.";

/// Returns the closing section of the long help: the list of models, followed by [`AFTER`].
pub fn after_long_help() -> String {
    let mut text = "Models and the functions that they support:\n".to_owned();
    for checker in CHECKERS {
        let Checker { name, promise, calls, .. } = checker;
        text.push_str(&format!("  {name:<18}{promise}\n  {:<18}{calls}\n", ""));
    }
    let keys = "If each key is a separate object, every event needs either a \"key\" field or a \
         value of the form [KEY VALUE] ([KEY nil] for a read).";
    format!("{text}{keys}\n\n{AFTER}")
}

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// History files, one history per file; - reads standard input.
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<String>,
    /// Model to check against; --help lists the models [default: inferred from the functions].
    #[arg(long, value_name = "NAME")]
    pub(crate) model: Option<String>,
    /// File format [default: detected].
    #[arg(long, value_name = "NAME")]
    pub(crate) format: Option<String>,
    /// How to interpret a read that returned nil: any (ignore the read) or initial (nothing had
    /// been written yet) [default: depends on the format].
    #[arg(long, value_name = "RULE")]
    pub(crate) nil_read: Option<String>,
    /// How to interpret a failed cas: drop (ignore it) or observe (the value did not match)
    /// [default: depends on its error, or on the format].
    #[arg(long, value_name = "RULE")]
    pub(crate) failed_cas: Option<String>,
    /// Treat values as [KEY VALUE] pairs, with one object per key [default: inferred from the
    /// values].
    #[arg(long, conflicts_with = "no_independent")]
    pub(crate) independent: bool,
    /// Treat two-element lists as plain values, not as [KEY VALUE] pairs.
    #[arg(long)]
    pub(crate) no_independent: bool,
    /// Initial value of all registers or of one key, in JSON or EDN. May be repeated [default:
    /// nil].
    #[arg(long, value_name = "[KEY=]VALUE")]
    pub(crate) initial: Vec<String>,
    /// Treat a process that continues after `info`, or without a response, as a new client.
    #[arg(long)]
    pub(crate) reuse_processes: bool,
    /// How to order events: lines (file order) or time (for concatenated logs from several clients)
    /// [default: lines].
    #[arg(long, value_name = "RULE")]
    pub(crate) order: Option<String>,
    /// Names for functions that the history records as numbers, starting at 0: get,put,append.
    #[arg(long, value_name = "NAMES")]
    pub(crate) op_names: Option<String>,
    /// Skip lines that cannot be parsed. If the rest of the history passes, the verdict is unknown.
    #[arg(long)]
    pub(crate) skip_bad_lines: bool,
    /// Maximum search steps per key [default: 4000000].
    #[arg(long, value_name = "NUM")]
    pub(crate) steps: Option<String>,
    /// Maximum search memory per key, in MB [default: 512].
    #[arg(long, value_name = "MB")]
    pub(crate) memory: Option<String>,
    /// Write a minimal counterexample with the same anomaly to this file, as JSON lines.
    #[arg(long, value_name = "OUT")]
    pub(crate) core: Option<String>,
    /// Comma-separated consistency models that transactions must satisfy [default:
    /// strict-serializable, or strong-session-serializable if the history has no real-time order].
    /// For plain reads and writes: sequential, causal, read-your-writes or monotonic-reads.
    #[arg(
        long,
        visible_alias = "consistency",
        value_name = "MODELS",
        help_heading = "Transactions"
    )]
    pub(crate) consistency_models: Option<String>,
    /// Assume that each register is linearizable, which helps to infer the order of its values.
    #[arg(long, help_heading = "Transactions")]
    pub(crate) assume_linearizable_keys: bool,
    /// Assume that each register is sequentially consistent.
    #[arg(long, help_heading = "Transactions")]
    pub(crate) assume_sequential_keys: bool,
    /// How to interpret a read of a value that was never written: broken (a violation) or initial
    /// (the initial value) [default: broken].
    #[arg(long, value_name = "RULE", help_heading = "Transactions")]
    pub(crate) thin_air: Option<String>,
    /// File with the known order of register values, in JSON or EDN: [[KEY, [OLDEST, …]], …].
    #[arg(long, value_name = "FILE", help_heading = "Transactions")]
    pub(crate) version_order: Option<String>,
    /// Number of files to check in parallel [default: number of cores].
    #[arg(long, value_name = "NUM")]
    pub(crate) jobs: Option<String>,
    /// Print JSON lines only: one per file, then the verdict.
    #[arg(long)]
    pub json: bool,
}

impl CheckArgs {
    /// Returns the flags that affect the verdict, each with a leading space, using `nil_read` as
    /// the value of `--nil-read`. Search limits are not included.
    pub(crate) fn verdict_flags(&self, nil_read: Option<&str>) -> String {
        let nil_read = nil_read.map(str::to_owned);
        let with_value = [
            ("--model", &self.model),
            ("--format", &self.format),
            ("--op-names", &self.op_names),
            ("--nil-read", &nil_read),
            ("--failed-cas", &self.failed_cas),
            ("--order", &self.order),
            ("--consistency-models", &self.consistency_models),
            ("--thin-air", &self.thin_air),
            ("--version-order", &self.version_order),
        ];
        let alone = [
            ("--independent", self.independent),
            ("--no-independent", self.no_independent),
            ("--reuse-processes", self.reuse_processes),
            ("--skip-bad-lines", self.skip_bad_lines),
            ("--assume-linearizable-keys", self.assume_linearizable_keys),
            ("--assume-sequential-keys", self.assume_sequential_keys),
        ];
        let with_value =
            with_value.into_iter().filter_map(|(flag, value)| Some((flag, value.as_ref()?)));
        let initial = self.initial.iter().map(|pair| ("--initial", pair));
        let with_value = with_value
            .chain(initial)
            .map(|(flag, value)| format!(" {flag} {}", shell_quote(value)));
        let alone =
            alone.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| format!(" {flag}"));
        with_value.chain(alone).collect()
    }
}
