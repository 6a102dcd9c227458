//! `squall replay`.

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall replay latest                    the newest run
  squall replay -2                        the run before it
  squall replay store/broadcast/latest
  squall replay plan.json                 a plan that you have edited
  squall replay latest --shrink           what of it was needed to break a promise";

#[derive(Debug, Args)]
pub(crate) struct ReplayArgs {
    /// Folder of a run, latest, a negative number (-1 is the newest run), or a plan file.
    #[arg(allow_negative_numbers = true)]
    pub(crate) run: String,
    /// Make the plan of a broken run smaller, until all that is left is needed to break the same
    /// promise, and write it to needed.json in the run's folder.
    #[arg(long)]
    pub(crate) shrink: bool,
    /// Run this program as every node [default: the plan's program, in the checkout that contains
    /// the plan].
    #[arg(long, value_name = "FILE")]
    pub(crate) bin: Option<String>,
    /// Folder in which runs are kept.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
    /// Print JSON lines, for programs.
    #[arg(long)]
    pub(crate) json: bool,
}
