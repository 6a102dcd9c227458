//! Arguments of `squall analyze`.

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall analyze                          the most recent run
  squall analyze -t -2                    the run before it
  squall analyze -t store/lin-kv/latest --write";

#[derive(Debug, Args)]
pub struct AnalyzeArgs {
    /// Run to check; equivalent to --test.
    #[arg(value_name = "RUN", conflicts_with = "run", allow_negative_numbers = true)]
    pub(crate) named: Option<String>,
    /// Run to check: its directory, latest, or a negative index (-1 is the most recent run).
    #[arg(
        short = 't',
        long = "test",
        value_name = "RUN",
        default_value = "latest",
        allow_negative_numbers = true
    )]
    pub(crate) run: String,
    /// Overwrite the saved results with the new ones.
    #[arg(long)]
    pub(crate) write: bool,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
    /// Print machine-readable JSON lines.
    #[arg(long)]
    pub json: bool,
}
