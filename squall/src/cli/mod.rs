//! Command-line definitions: the subcommands, with one file for the arguments of each.

mod backup;
pub(crate) mod generate;
pub(crate) mod help;
mod node;
mod short_help;
mod usage_errors;

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use squall_commands::cli::{
    analyze, check, clean, debug, demo, doc, doctor, hunt, merge, replay, serve, view,
};
use squall_learn::cli::{learn, new};

pub(crate) use self::backup::{BackupArgs, RestoreArgs, StoreArgs};
pub(crate) use self::node::NodeArgs;
pub(crate) use self::usage_errors::{
    check_command_quotes, check_fault_separators, normalize_dashes, normalize_lists,
    report_usage_error,
};

/// The text printed when `squall` is run without arguments.
pub(crate) const WELCOME: &str = "\
squall teaches, tests and runs distributed systems. A test starts a cluster,
injects network and node faults, and checks the results that clients observe.

  squall demo                           see how and why a service fails
  squall learn                          build such services, lesson by lesson

  squall demo double-count              watch a hunt find a bug in Python code
  squall new python echo                generate a starter node
  squall test echo --bin echo/node.py   test your node, in any language
  squall hunt echo --bin echo/node.py   search for its bugs, and explain them
  squall view                           watch the most recent run in a browser
  squall new cluster etcd               test real servers, from an example

  squall play lin-kv --impl raft        break a simulated cluster yourself
  squall run raft-kv                    start a Redis-compatible cluster

  squall --help                         list all commands
  squall help manual                    read the manual
";

/// Learn, test and run distributed systems.
#[derive(Debug, Parser)]
#[command(name = "squall", version = env!("FULL_VERSION"), after_help = help::EXAMPLES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Option<CliCommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    #[command(flatten)]
    Simulate(squall_commands::cli::Verb),
    /// Search many short runs for a bug, then shrink and explain it.
    #[command(
        after_help = hunt::EXAMPLES,
        after_long_help = hunt::after_long_help(),
        allow_negative_numbers = true,
        mut_args = hunt::adapt_for_hunt
    )]
    Hunt(Box<hunt::HuntArgs>),
    /// Demonstrate a buggy service and explain why it fails.
    #[command(after_help = demo::EXAMPLES)]
    Demo(demo::DemoArgs),
    /// Learn to build distributed systems, lesson by lesson.
    #[command(after_help = learn::EXAMPLES)]
    Learn(learn::LearnArgs),
    /// Generate a starter node and its library.
    #[command(after_help = new::EXAMPLES)]
    New(new::NewArgs),
    /// Replay a saved run, or run a plan file.
    #[command(after_help = replay::EXAMPLES)]
    Replay(replay::ReplayArgs),
    /// Recheck a saved run without replaying it.
    #[command(after_help = analyze::EXAMPLES)]
    Analyze(analyze::AnalyzeArgs),
    /// Combine the shards of a sweep or hunt into one report.
    #[command(after_help = merge::EXAMPLES)]
    Merge(merge::MergeArgs),
    /// Check histories recorded by squall, other tools or your own tests.
    #[command(
        after_help = check::EXAMPLES,
        after_long_help = [&check::after_long_help(), check::EXAMPLES].join("\n\n"),
        allow_negative_numbers = true
    )]
    Check(Box<check::CheckArgs>),
    /// Start a system that serves real clients.
    #[command(
        after_help = squall_cluster::EXAMPLES,
        after_long_help = [crate::systems::ENVIRONMENT_HELP, squall_cluster::EXAMPLES].join("\n\n"),
        mut_arg("system", crate::systems::add_systems_to_help)
    )]
    Run(Box<crate::systems::RunCommand>),
    /// List, add or remove the members of a running system.
    #[command(after_help = squall_cluster::operations::MEMBER_EXAMPLES)]
    Member(squall_cluster::operations::MemberArgs),
    /// Back up a system to a file, or verify a backup.
    #[command(after_help = backup::EXAMPLES)]
    Backup(BackupArgs),
    /// Restore a system from a backup.
    #[command(after_help = backup::EXAMPLES)]
    Restore(RestoreArgs),
    /// Follow a failure back to the line of your code that caused it.
    #[command(after_help = debug::EXAMPLES)]
    Debug(debug::DebugArgs),
    /// Show a run in a browser, or export it as a single file.
    #[command(after_help = view::EXAMPLES)]
    View(view::ViewArgs),
    /// Browse all saved runs in a web browser.
    #[command(after_help = serve::EXAMPLES)]
    Serve(serve::ServeArgs),
    /// Remove old saved runs.
    #[command(
        after_help = clean::EXAMPLES,
        after_long_help = [clean::AFTER, clean::EXAMPLES].join("\n\n")
    )]
    Clean(clean::CleanArgs),
    /// Explain a verdict, a finding code, a workload or a fault.
    #[command(after_help = doc::EXAMPLES)]
    Doc(doc::DocArgs),
    /// Check that this machine can run squall and your nodes.
    #[command(
        after_help = doctor::EXAMPLES,
        after_long_help = [doctor::AFTER, doctor::EXAMPLES].join("\n\n")
    )]
    Doctor(doctor::DoctorArgs),
    /// Print the completion script for a shell.
    #[command(after_help = generate::COMPLETIONS_EXAMPLES)]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Write the man pages to a directory.
    #[command(after_help = generate::MAN_EXAMPLES)]
    Man {
        /// Output directory.
        dir: PathBuf,
    },
    /// Run a built-in node as a process that uses stdin and stdout.
    #[command(hide = true, after_help = node::EXAMPLES)]
    Node(NodeArgs),
    /// Run one service of squall run --bin on stdin and stdout.
    #[command(name = "__service", hide = true)]
    Service {
        /// The service's name.
        name: String,
    },
    /// Clean up the remaining child processes after squall exits.
    #[command(name = "__guard", hide = true)]
    Guard,
    /// Handle the requests of a lesson's page.
    #[command(name = "__engine", hide = true)]
    Engine,
    /// Discard the unsynced writes of a learner's server.
    #[command(name = "__lose-power", hide = true)]
    LosePower { data: PathBuf },
    /// Compile the standard library for a learner's project in Go.
    #[command(name = "__fill-go-cache", hide = true)]
    FillGoCache { dir: PathBuf },
    /// Run the Lua scripts of a member.
    #[command(name = "__scripts", hide = true)]
    Scripts,
    /// Print a Compose project as a simulation reads it.
    #[command(name = "__compose", hide = true)]
    Compose { file: PathBuf },
    /// Test a feature with a runtime, and print the reason if it cannot be used.
    #[command(name = "__self-test", hide = true)]
    SelfTest { runtime: String, feature: String, executable: PathBuf },
    /// Hold one machine of a cluster of real servers.
    #[command(name = "__holder", hide = true)]
    Holder { role: String },
}
