//! Arguments of `squall node`.

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall test -w broadcast --bin squall -- node broadcast
  squall node echo < requests.jsonl";

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// Name of the built-in node.
    pub(crate) name: String,
    /// Arguments passed to the node.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) args: Vec<String>,
}
