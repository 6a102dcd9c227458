//! Arguments of `squall view`.

use std::path::PathBuf;

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall view                   show the most recent run in a browser
  squall view -2                the run before it
  squall view --out run.html    export a run as a single file to share";

#[derive(Debug, Args)]
pub struct ViewArgs {
    /// Run to show: its directory, latest, or a negative index (-1 is the most recent run).
    #[arg(default_value = "latest", allow_negative_numbers = true)]
    pub(crate) run: String,
    /// Export the run to this file instead. The file opens in any browser without a server.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Port of the web page; 0 picks any free port [default: 7777, or the next free port].
    #[arg(long, value_name = "PORT")]
    pub(crate) page: Option<u16>,
    /// Do not open the page in a browser.
    #[arg(long)]
    pub(crate) no_open: bool,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
}
