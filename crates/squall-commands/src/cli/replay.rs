//! Arguments of `squall replay`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};

/// The examples at the end of `--help`.
pub const EXAMPLES: &str = "\
Examples:
  squall replay                           the most recent run
  squall replay -2                        the run before it
  squall replay store/broadcast/latest
  squall replay plan.json                 a plan that you have edited
  squall replay latest --shrink           find a minimal plan that still fails
  squall replay latest --node n2          run only n2, on its recorded input
  squall replay latest --step 7           stop before step 7, for your debugger
  squall replay --at 0.3s --exec 'ls {dir}' --node db";

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("one_node").multiple(true)))]
pub struct ReplayArgs {
    /// Run to replay: its directory, latest, a negative index (-1 is the most recent run), or a
    /// plan file.
    #[arg(default_value = "latest", allow_negative_numbers = true)]
    pub(crate) run: String,
    /// Shrink a failing run to a minimal plan that violates the same guarantee, and write it to
    /// needed.json in the run's directory.
    #[arg(long)]
    pub(crate) shrink: bool,
    /// Run only this node's program, on its recorded input.
    ///
    /// Nothing times out, so you can use a debugger, such as breakpoint() in Python. With --exec,
    /// this is the node on which the command runs.
    #[arg(long, value_name = "NAME", group = "one_node", conflicts_with_all = ["shrink", "json"])]
    pub(crate) node: Option<String>,
    /// Stop a node before this step of the story, and print how to attach a debugger.
    ///
    /// It works with debugpy, Node's inspector, Delve, gdb and lldb. The default for --node is the
    /// node that takes the step.
    #[arg(long, value_name = "NUMBER", group = "one_node")]
    #[arg(conflicts_with_all = ["shrink", "json", "exec", "clock", "log_syscalls"])]
    pub(crate) step: Option<usize>,
    /// With --node or --step, also print the messages to and from the timer service.
    #[arg(long, requires = "one_node", conflicts_with = "exec", hide_short_help = true)]
    pub(crate) timers: bool,
    /// Replay simulated servers up to --at, and run this shell command inside the simulation.
    ///
    /// It may use the cluster file's placeholders, such as {db.ip}. The saved run is not changed.
    #[arg(long, value_name = "COMMAND", requires = "at")]
    #[arg(conflicts_with_all = ["shrink", "json", "log_syscalls"])]
    pub(crate) exec: Option<String>,
    /// Virtual time at which --exec runs, as printed in the report, such as 0.295s.
    #[arg(long, value_name = "TIME", requires = "exec")]
    pub(crate) at: Option<String>,
    /// Run this program on every node [default: the plan's program, in the checkout that contains
    /// the plan].
    #[arg(long, value_name = "FILE")]
    pub(crate) bin: Option<String>,
    /// Test the servers of this cluster file [default: the plan's file, in the checkout that
    /// contains the plan].
    #[arg(long, value_name = "FILE", conflicts_with = "bin", hide_short_help = true)]
    pub(crate) cluster: Option<String>,
    /// Repeat the requests and faults of a run on simulated servers in real time. A race may not
    /// recur.
    #[arg(long, value_name = "wall", value_parser = ["wall"], hide_possible_values = true)]
    #[arg(conflicts_with_all = ["shrink", "node", "exec", "log_syscalls"])]
    pub(crate) clock: Option<String>,
    /// Start simulated servers or a command at this time instead of the plan's. Use now if a
    /// certificate is newer than the plan.
    #[arg(long, value_name = "TIME", hide_short_help = true)]
    #[arg(conflicts_with_all = ["clock", "node", "step", "exec"])]
    pub(crate) start_time: Option<String>,
    /// Write this simulated server's system calls to NODE-syscalls.log in the --store directory.
    #[arg(long, value_name = "NODE", conflicts_with = "node", hide_short_help = true)]
    pub(crate) log_syscalls: Option<String>,
    /// Directory in which runs are saved.
    #[arg(long, default_value = "store", value_name = "DIR")]
    pub(crate) store: String,
    /// Print machine-readable JSON lines.
    #[arg(long)]
    pub json: bool,
    /// Write the verdict as JUnit XML, for continuous integration.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["node", "step", "exec"])]
    #[arg(hide_short_help = true)]
    pub(crate) junit: Option<PathBuf>,
}
