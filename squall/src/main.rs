//! `squall` tests distributed systems under reproducible faults.
//!
//! All subcommands are in one binary. `squall test` runs a cluster under faults and checks its
//! client history, `squall demo` does so for deliberately buggy services, and `squall bench`
//! compares performance. `squall learn` is a course on building such services. `squall replay`
//! reproduces a saved run, `squall analyze` rechecks it, and `squall serve` shows it in a browser.
//! `squall check` checks a history from any tool, and `squall run` starts real systems. `squall
//! new` generates a starter node, and `squall node` runs a built-in node as a process that any
//! Maelstrom harness can test. `squall doctor` checks the machine's setup, and `squall doc` prints
//! the reference for node authors.

mod cli;
mod exit;
mod needed;
mod out;
mod page;
mod runs;
mod stop;

mod analyze;
mod backup;
mod bench;
mod check;
mod demo;
mod doc;
mod doctor;
mod learn;
mod new;
mod play;
mod replay;
mod run;
mod serve;
mod test;
mod view;

use std::panic;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

use crate::cli::{Cli, Verb};
use crate::exit::Failure;

fn main() -> ExitCode {
    panic::set_hook(Box::new(exit::panicked));
    stop::respect_nohup();
    squall_workbench::guard_programs_with(test::guard);
    let typed = cli::normalize_lists(cli::normalize_dashes(std::env::args_os().collect()));
    if let Some(why) = cli::space_separated_faults(&typed) {
        return Failure::usage(why).tell();
    }
    let cli = match Cli::try_parse_from(&typed) {
        Ok(cli) => cli,
        Err(error) => return cli::report_usage_error(&error),
    };
    let is_json = match &cli.verb {
        Some(Verb::Test(args)) => args.json,
        Some(Verb::Bench(args)) => args.test.json,
        Some(Verb::Replay(args)) => args.json,
        Some(Verb::Analyze(args)) => args.json,
        Some(Verb::Check(args)) => args.json,
        Some(Verb::Doctor(args)) => args.json,
        _ => false,
    };
    let done = match cli.verb {
        None => out::say(cli::WELCOME).map(|()| 0),
        Some(Verb::Test(args)) => test::run(&args),
        Some(Verb::Bench(args)) => bench::run(&args, &typed),
        Some(Verb::Play(args)) => play::run(*args),
        Some(Verb::Demo(args)) => demo::run(&args),
        Some(Verb::Learn(args)) => learn::run(&args),
        Some(Verb::New(args)) => new::run(&args),
        Some(Verb::Replay(args)) => replay::run(&args),
        Some(Verb::Analyze(args)) => analyze::run(&args),
        Some(Verb::Check(args)) => check::run(&args),
        Some(Verb::Run(args)) => run::run(&args),
        Some(Verb::Backup(args)) => backup::save(&args),
        Some(Verb::Restore(args)) => backup::restore(&args),
        Some(Verb::Serve(args)) => serve::run(&args),
        Some(Verb::View(args)) => view::run(&args),
        Some(Verb::Doc(args)) => doc::run(&args),
        Some(Verb::Doctor(args)) => doctor::run(&args),
        Some(Verb::Node(args)) => node(&args),
        Some(Verb::Guard) => guard(),
    };
    match done {
        Ok(code) => ExitCode::from(code),
        Err(failure) => {
            if is_json {
                // If writing to stdout is what failed, the error is still reported on stderr.
                out::say(&failure.json_line()).ok();
            }
            failure.tell()
        }
    }
}

/// Runs a built-in node on stdin and stdout.
fn node(args: &cli::NodeArgs) -> Result<u8, Failure> {
    let nodes = squall_workbench::nodes::NODES;
    let Some(node) = nodes.iter().find(|node| node.name == args.name) else {
        let names: Vec<_> = nodes.iter().map(|node| node.name).collect();
        return Err(Failure::usage(cli::unknown("built-in node", &args.name, &names)));
    };
    (node.serve)(&args.args).map_err(Failure::from).map(|()| 0)
}

/// Runs the guard process, which outlives squall to clean up its processes and files.
fn guard() -> Result<u8, Failure> {
    squall_world::guard_main(std::io::stdin().lock());
    Ok(0)
}

/// Returns the command-line definition, for tools that generate output from it.
#[must_use]
pub fn command() -> clap::Command {
    Cli::command()
}
