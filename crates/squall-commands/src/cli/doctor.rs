//! Arguments of `squall doctor`.

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall doctor
  squall doctor --json";

pub const AFTER: &str = "Exit codes: 0 if squall can run here, 69 if a requirement is missing.";

#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Directory in which runs will be saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
    /// Print machine-readable JSON lines: one per check, then the verdict.
    #[arg(long)]
    pub json: bool,
}
