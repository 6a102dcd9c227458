//! Arguments of `squall clean`.

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall clean                      keep the ten newest runs of each workload
  squall clean --keep 0             remove all runs
  squall clean --older-than 30 --dry-run";

pub const AFTER: &str = "\
A run is kept whole if it is in progress, or has a file that you added or edited, or the backup of \
files that a test replaced. A manifest in each run lists the files that squall wrote.";

#[derive(Debug, Args)]
#[non_exhaustive]
pub struct CleanArgs {
    /// Keep the N newest runs of each workload [default: 10, or 0 with --older-than].
    #[arg(long, value_name = "N")]
    pub(crate) keep: Option<usize>,
    /// Remove only the runs that are older than this number of days.
    #[arg(long, value_name = "DAYS")]
    pub(crate) older_than: Option<u32>,
    /// Also remove runs without a complete manifest, going by file names.
    #[arg(long)]
    pub(crate) unverified: bool,
    /// List the runs instead of removing them.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
}
