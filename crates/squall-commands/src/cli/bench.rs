//! Arguments of `squall bench`: the flags of `squall test`, plus the values to vary between runs.

use std::ffi::OsString;

use clap::{Arg, Args, CommandFactory, Parser};

use super::parse_error_line;
use super::{Cli, TestArgs, Verb};
use squall_terminal::exit::Failure;
use squall_terminal::suggestions::unknown_name_message;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall bench broadcast --bin ./node.py --vary topology=grid,tree4
  squall bench lin-kv --vary impl=lin-kv,abd,raft --latency 10
  squall bench broadcast --vary node-count=5,25 --vary latency=10,100
  squall bench lin-kv --vary nemesis=,partition,partition+kill";

pub(super) const AFTER_HELP: &str = "\
Every combination runs with the same seed and is saved like any other test run. Built-in nodes \
run in virtual time, so latencies include messages and disks but not CPU time. Programs run in \
real time, unless you pass --clock virtual or --service-time. The worst verdict determines the \
exit code.";

/// Help heading for `--vary`.
const VARY_HEADING: &str = "Combinations";

#[derive(Debug, Args)]
pub struct BenchArgs {
    /// Run the test with each of these values for a flag. Repeat the flag to run all combinations.
    /// Within a value, write + instead of a comma: nemesis=kill,partition+kill.
    #[arg(long, value_name = "FLAG=A,B,…", help_heading = VARY_HEADING)]
    pub(crate) vary: Vec<String>,
    #[command(flatten)]
    pub test: TestArgs,
}

/// A flag to vary, with its values as given on the command line.
#[derive(Clone, Debug)]
pub(crate) struct VariedFlag {
    pub(crate) flag: String,
    pub(crate) values: Vec<String>,
    /// Whether each value is itself a comma-separated list.
    is_list: bool,
}

/// Flags that take a comma-separated list.
const LIST_FLAGS: &[&str] = &["consistency-models", "nemesis", "nodes"];

impl VariedFlag {
    /// Parses `FLAG=A,B`.
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        let Some((name, values)) = text.split_once('=') else {
            let text = format!("--vary {text}: expected FLAG=A,B,… such as rate=10,100");
            return Err(Failure::usage(text));
        };
        let command = Cli::command();
        let bench = command.get_subcommands().find(|verb| verb.get_name() == "bench");
        let flags: Vec<_> = bench.into_iter().flat_map(clap::Command::get_arguments).collect();
        let is_meant = |arg: &&&Arg| {
            let others = arg.get_all_aliases().unwrap_or_default();
            can_vary(arg) && (arg.get_long() == Some(name) || others.contains(&name))
        };
        let Some(flag) = flags.iter().find(is_meant).and_then(|arg| arg.get_long()) else {
            let known = flags.iter().filter(|arg| can_vary(arg)).filter_map(|arg| arg.get_long());
            let text = unknown_name_message("--vary flag", name, &known.collect::<Vec<_>>());
            return Err(Failure::usage(text));
        };
        let values = values.split(',').map(str::to_owned).collect();
        Ok(Self { flag: flag.to_owned(), values, is_list: LIST_FLAGS.contains(&flag) })
    }
}

/// Returns whether a flag configures the run itself, rather than its output.
fn can_vary(arg: &Arg) -> bool {
    let of_run =
        ["Nodes", "Transactions", "Back ends", "Load", "Network and faults", "Checks", "Timeouts"];
    let is_of_run = arg.get_help_heading().is_some_and(|heading| of_run.contains(&heading));
    is_of_run || arg.get_long() == Some("seed")
}

/// Returns the test arguments that result from adding the `chosen` values to the command line.
pub(crate) fn test_args_with_values(
    typed: &[OsString],
    chosen: &[(&VariedFlag, &str)],
) -> Result<TestArgs, Failure> {
    let flag = |(varied, value): &(&VariedFlag, &str)| {
        let value = if varied.is_list { value.replace('+', ",") } else { (*value).to_owned() };
        OsString::from(format!("--{}={value}", varied.flag))
    };
    let mut words = typed.to_vec();
    let end = words.iter().position(|arg| arg == "--").unwrap_or(words.len());
    words.splice(end..end, chosen.iter().map(flag));
    match Cli::try_parse_from(words) {
        Ok(Cli { verb: Some(Verb::Bench(args)) }) => Ok(args.test),
        Ok(_) => unreachable!("the subcommand has not changed"),
        Err(error) => Err(Failure::usage(parse_error_line(&error, &Cli::command()))),
    }
}
