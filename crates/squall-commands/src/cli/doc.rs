//! Arguments of `squall doc`.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub struct DocArgs {
    /// Topic to print: protocol, errors, services, faults, workloads, or a workload name. Any other
    /// value is treated as a directory, and the full reference is written there as workloads.md and
    /// protocol.md.
    #[arg(default_value = "doc", value_name = "TOPIC|DIR")]
    pub(crate) folder: PathBuf,
}
