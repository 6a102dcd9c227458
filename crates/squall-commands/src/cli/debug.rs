//! The arguments of `squall debug`.

use clap::Args;

pub const EXAMPLES: &str = "\
Examples:
  squall debug                                 the steps that led to the failure
  squall debug --step 4                        the lines that ran in one of them
  squall debug --step 4 --why me.role          where a value came from
  squall debug --print node.py:73 'len(log)'   add a print to the same run";

#[derive(Debug, Args)]
pub struct DebugArgs {
    /// Failed run: a directory, latest (the default), or a negative index.
    #[arg(allow_negative_numbers = true)]
    pub(crate) run: Option<String>,
    /// Step to examine: its number in the story, or @ID.
    #[arg(long, value_name = "STEP")]
    pub(crate) step: Option<String>,
    /// Show the call stack and values at this line.
    #[arg(long, value_name = "FILE:LINE")]
    pub(crate) line: Option<String>,
    /// Look up values in this node, not in the step's own.
    #[arg(long, value_name = "NODE")]
    pub(crate) node: Option<String>,
    /// Print the answer as JSON.
    #[arg(long)]
    pub(crate) json: bool,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,

    /// List all steps, not only those of the story.
    #[arg(long, group = "question", help_heading = "Questions")]
    pub(crate) all: bool,
    /// Show each node's variables after the step.
    #[arg(long, alias = "vars", group = "question", help_heading = "Questions")]
    pub(crate) variables: bool,
    /// Show all entries of a value.
    #[arg(long, value_name = "NAME", group = "question", help_heading = "Questions")]
    pub(crate) show: Option<String>,
    /// Follow a value back through assignments, messages and restarts.
    #[arg(long, value_name = "NAME", group = "question", help_heading = "Questions")]
    pub(crate) why: Option<String>,
    /// Show the conditions and lost messages that kept a value from changing.
    #[arg(long, value_name = "NAME[=VALUE]", group = "question", help_heading = "Questions")]
    pub(crate) why_not: Option<String>,
    /// Show the conditions, calls and message that led to a line of the step.
    #[arg(long, value_name = "FILE:LINE", group = "question", help_heading = "Questions")]
    pub(crate) why_ran: Option<String>,
    /// List the times that a line ran, or show why it never did.
    #[arg(long, value_name = "FILE:LINE", group = "question", help_heading = "Questions")]
    pub(crate) when: Option<String>,
    /// Show changes of one line that make the run pass.
    #[arg(long, group = "question", help_heading = "Questions")]
    pub(crate) experiments: bool,
    /// Replay the run, and print an expression whenever a line runs.
    #[arg(long, num_args = 2, value_names = ["FILE:LINE", "EXPR"])]
    #[arg(group = "question", help_heading = "Questions")]
    pub(crate) print: Vec<String>,
}
