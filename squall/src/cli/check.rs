//! `squall check`.

use clap::Args;
use squall_check::checkers::{CHECKERS, Checker};

use crate::out::shell_word;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall check history.edn                find out what it is, and judge it
  squall check store/latest/history.edn --json
  squall check etcd/*.log --failed-cas drop
  squall check txns.edn --consistency-models snapshot-isolation
  squall check counters.jsonl --model register --initial 0
  zcat history.edn.gz | squall check - --model register --independent";

pub(super) const AFTER: &str = "\
The file format is detected: squall's JSON lines, EDN (Jepsen, Knossos, Elle), Porcupine's logs,
the text formats of Plume, AWDIT and dbcop, and history.txt.

Exit codes: 1 if any history is broken; otherwise 65 if a file cannot be judged, or 66 if it cannot
be read; otherwise 2 if any verdict is unknown or not exercised; 0 if all held. 64 means wrong
usage, and 73 that the file of --core cannot be created.";

/// The models, then the rest.
pub(super) fn long_after() -> String {
    let mut text = "Models, and the functions in their histories:\n".to_owned();
    for checker in CHECKERS {
        let Checker { name, promise, calls, .. } = checker;
        text.push_str(&format!("  {name:<16}{promise}\n  {:<16}{calls}\n", ""));
    }
    let keys = "With one object per key, every event has a field \"key\", or its value is \
                [KEY VALUE], and for\na read [KEY nil].";
    format!("{text}{keys}\n\n{AFTER}")
}

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Files with one history each; - is the standard input.
    #[arg(value_name = "FILE", required = true)]
    pub(crate) files: Vec<String>,
    /// What the history is of; --help lists the models [default: derived from the functions].
    #[arg(long, value_name = "NAME")]
    pub(crate) model: Option<String>,
    /// File format [default: detected].
    #[arg(long, value_name = "NAME")]
    pub(crate) format: Option<String>,
    /// Meaning of a read that returned nil: any (no result) or initial (nothing was written yet)
    /// [default: depends on the format].
    #[arg(long, value_name = "RULE")]
    pub(crate) nil_read: Option<String>,
    /// Meaning of a failed cas: drop (ignored) or observe (the value was another one) [default:
    /// what its error says, or the format].
    #[arg(long, value_name = "RULE")]
    pub(crate) failed_cas: Option<String>,
    /// Values are pairs [KEY VALUE], with one object per key [default: derived from the values].
    #[arg(long, conflicts_with = "no_independent")]
    pub(crate) independent: bool,
    /// Values have no keys: lists of two are plain values.
    #[arg(long)]
    pub(crate) no_independent: bool,
    /// Value before the first write, for all registers or for one key; JSON or EDN, repeatable
    /// [default: nil].
    #[arg(long, value_name = "[KEY=]VALUE")]
    pub(crate) initial: Vec<String>,
    /// Treat a process that goes on after `info`, or without an answer, as a new client.
    #[arg(long)]
    pub(crate) reuse_processes: bool,
    /// Order of the events: lines, or time (for joined logs of several clients) [default: lines].
    #[arg(long, value_name = "RULE")]
    pub(crate) order: Option<String>,
    /// Names of functions that the history gives as numbers, from 0 on: get,put,append.
    #[arg(long, value_name = "NAMES")]
    pub(crate) op_names: Option<String>,
    /// Skip lines that cannot be read; a history that then holds is unknown.
    #[arg(long)]
    pub(crate) skip_bad_lines: bool,
    /// Maximum search steps per key [default: 4000000].
    #[arg(long, value_name = "NUM")]
    pub(crate) steps: Option<String>,
    /// Maximum search memory per key, in MB [default: 512].
    #[arg(long, value_name = "MB")]
    pub(crate) memory: Option<String>,
    /// Write the smallest part that is broken in the same way to this file, as JSON lines.
    #[arg(long, value_name = "OUT")]
    pub(crate) core: Option<String>,
    /// Consistency models that transactions must satisfy, separated by commas [default:
    /// strict-serializable, or strong-session-serializable without real time].
    #[arg(
        long,
        visible_alias = "consistency",
        value_name = "MODELS",
        help_heading = "Transactions"
    )]
    pub(crate) consistency_models: Option<String>,
    /// Assume that each register is linearizable, which tells more about the order of its values.
    #[arg(long, help_heading = "Transactions")]
    pub(crate) assume_linearizable_keys: bool,
    /// Assume that each register is sequentially consistent.
    #[arg(long, help_heading = "Transactions")]
    pub(crate) assume_sequential_keys: bool,
    /// Meaning of a read value that nobody wrote: broken, or initial (it was there at first)
    /// [default: broken].
    #[arg(long, value_name = "RULE", help_heading = "Transactions")]
    pub(crate) thin_air: Option<String>,
    /// File with the known order of register values, in JSON or EDN: [[KEY, [OLDEST, …]], …].
    #[arg(long, value_name = "FILE", help_heading = "Transactions")]
    pub(crate) version_order: Option<String>,
    /// Number of files judged in parallel [default: number of cores].
    #[arg(long, value_name = "NUM")]
    pub(crate) jobs: Option<String>,
    /// Print JSON lines only: one per file, then the verdict.
    #[arg(long)]
    pub(crate) json: bool,
}

impl CheckArgs {
    /// The flags that affect the verdict, as typed, each with a leading blank, and with this rule
    /// for reads of nil. Limits are not among them.
    pub(crate) fn flags(&self, nil_read: Option<&str>) -> String {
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
            with_value.into_iter().filter_map(|(flag, word)| Some((flag, word.as_ref()?)));
        let initial = self.initial.iter().map(|pair| ("--initial", pair));
        let with_value =
            with_value.chain(initial).map(|(flag, word)| format!(" {flag} {}", shell_word(word)));
        let alone =
            alone.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| format!(" {flag}"));
        with_value.chain(alone).collect()
    }
}
