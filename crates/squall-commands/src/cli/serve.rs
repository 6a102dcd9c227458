//! Arguments of `squall serve`.

use clap::Args;

use super::SERVE_PORT;

pub const EXAMPLES: &str = "\
Examples:
  squall serve                            http://127.0.0.1:8080
  squall serve -p 0 --store elsewhere     any free port";

#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Address to listen on. Anyone who can connect to it can read all runs.
    #[arg(short = 'b', long, default_value = "127.0.0.1", value_name = "HOST")]
    pub(crate) host: String,
    /// Port to listen on; 0 picks any free port.
    #[arg(short, long, default_value_t = SERVE_PORT, value_name = "PORT")]
    pub(crate) port: u16,
    /// Do not open the page in a browser.
    #[arg(long)]
    pub(crate) no_open: bool,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
}
