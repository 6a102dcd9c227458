//! Arguments of `squall node`.

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall test -w broadcast --bin squall -- node broadcast
  echo '{\"src\":\"c1\",\"dest\":\"n0\",\"body\":{\"type\":\"init\",\"msg_id\":1,\
\"node_id\":\"n0\",\"node_ids\":[\"n0\"]}}' | squall node echo";

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    /// Name of the built-in node.
    pub(crate) name: String,
    /// Arguments passed to the node.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) args: Vec<String>,
}
