//! Arguments of `squall merge`.

use std::path::PathBuf;

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall test lin-kv --seeds 0..1000 --shard 0/2 --store a    on one machine
  squall test lin-kv --seeds 0..1000 --shard 1/2 --store b    on another
  squall merge a b                                            one report";

#[derive(Debug, Args)]
pub struct MergeArgs {
    /// Directories that contain the shards' run directories, at any depth.
    #[arg(required = true, value_name = "DIR")]
    pub(crate) dirs: Vec<PathBuf>,
    /// Directory in which to save the merged sweep or hunt.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: PathBuf,
    /// Write a JUnit XML report. A sweep has one test case for each seed.
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Print machine-readable JSON lines.
    #[arg(long)]
    pub json: bool,
}
