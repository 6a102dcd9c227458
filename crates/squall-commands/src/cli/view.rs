//! Arguments of `squall view`.

use std::path::PathBuf;

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall view latest                      show the most recent run in a browser
  squall view latest --out run.html       export it as a single file to share";

#[derive(Debug, Args)]
pub struct ViewArgs {
    /// Run to show: its directory, latest, or a negative index (-1 is the most recent run).
    #[arg(allow_negative_numbers = true)]
    pub(crate) run: String,
    /// Export the run to this file instead. The file opens in any browser without a server.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Port of the web page; 0 picks any free port [default: 7777, or the next free port].
    #[arg(long, value_name = "PORT")]
    pub(crate) page: Option<u16>,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
}
