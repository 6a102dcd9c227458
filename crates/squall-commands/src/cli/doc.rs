//! Arguments of `squall doc`.

use std::path::PathBuf;

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall doc held           the meaning of a verdict
  squall doc SQ09           the causes of a finding
  squall doc broadcast      a workload's requests and guarantee
  squall doc partition      a fault
  squall doc ./reference    write the node reference to a directory";

#[derive(Debug, Args)]
pub struct DocArgs {
    /// A verdict, finding code, anomaly, workload or fault to explain, or a topic: verdicts,
    /// workloads, faults, protocol, errors or services. Any other value names a directory, to which
    /// the node reference is written as workloads.md and protocol.md.
    #[arg(default_value = "doc", value_name = "TOPIC|DIR")]
    pub(crate) folder: PathBuf,
    /// The second word of a verdict such as `node error`.
    #[arg(hide = true)]
    pub(crate) second_word: Option<String>,
}
