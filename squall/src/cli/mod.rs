//! Command-line definitions: the subcommands, with one file for the arguments of each.

mod analyze;
mod backup;
mod bench;
mod check;
mod demo;
mod doc;
mod doctor;
mod learn;
mod new;
mod node;
mod play;
mod replay;
mod run;
mod serve;
mod test;
mod view;

mod mistakes;

use clap::{Parser, Subcommand};

pub(crate) use self::analyze::AnalyzeArgs;
pub(crate) use self::backup::{BackupArgs, RestoreArgs, StoreArgs};
pub(crate) use self::bench::{BenchArgs, Varied, with_values};
pub(crate) use self::check::CheckArgs;
pub(crate) use self::demo::DemoArgs;
pub(crate) use self::doc::DocArgs;
pub(crate) use self::doctor::DoctorArgs;
pub(crate) use self::learn::{
    LearnArgs, LearnVerb, LessonArgs, SolutionArgs, StartArgs, StormArgs,
};
pub(crate) use self::mistakes::{
    is_typo, normalize_dashes, normalize_lists, space_separated_faults, unknown, report_usage_error,
};
pub(crate) use self::new::NewArgs;
pub(crate) use self::node::NodeArgs;
pub(crate) use self::play::PlayArgs;
pub(crate) use self::replay::ReplayArgs;
pub(crate) use self::run::RunArgs;
pub(crate) use self::serve::ServeArgs;
pub(crate) use self::test::TestArgs;
pub(crate) use self::view::ViewArgs;

/// The text printed when `squall` is run without arguments.
pub(crate) const WELCOME: &str = "\
squall tests distributed systems: it runs a cluster, injects network and node
faults, and checks the results that clients observe.

  squall demo                       see how and why a service fails
  squall learn                      build such services, lesson by lesson
  squall new python echo            generate a starter node
  squall test echo --bin ./node.py  test your node, in any language
  squall test broadcast             test a built-in node in virtual time
  squall replay latest              replay the most recent run
  squall play lin-kv --impl raft    watch a cluster and inject faults yourself
  squall view latest                watch the most recent run in a browser
  squall serve                      browse all saved runs
  squall check history.edn          check a history from another tool
  squall bench --vary rate=10,100   compare latencies and message counts
  squall run raft-kv                start a replicated store for Redis clients

  squall test --help                list all test flags
";

/// Default port of `squall serve`.
pub(crate) const SERVE_PORT: u16 = 8080;

/// Test distributed systems under reproducible faults.
#[derive(Debug, Parser)]
#[command(name = "squall", version, before_help = WELCOME)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run a cluster under faults and check the results that its clients observed.
    #[command(
        before_help = test::EXAMPLES,
        after_help = test::AFTER,
        allow_negative_numbers = true
    )]
    Test(Box<TestArgs>),
    /// Run a test with several values of a flag, and compare latencies and message counts.
    #[command(
        before_help = bench::EXAMPLES,
        after_help = bench::AFTER,
        allow_negative_numbers = true,
        mut_args = bench::hide_multi_run
    )]
    Bench(Box<BenchArgs>),
    /// Watch a cluster in a browser and inject faults interactively.
    #[command(
        before_help = play::EXAMPLES,
        after_help = play::AFTER,
        allow_negative_numbers = true,
        mut_args = play::for_interactive
    )]
    Play(Box<PlayArgs>),
    /// Demonstrate a buggy service and explain why it fails.
    Demo(DemoArgs),
    /// Learn to build distributed systems, lesson by lesson.
    #[command(before_help = learn::EXAMPLES)]
    Learn(LearnArgs),
    /// Generate a starter node and its library.
    #[command(before_help = new::EXAMPLES)]
    New(NewArgs),
    /// Replay a saved run, or run a plan file.
    #[command(before_help = replay::EXAMPLES)]
    Replay(ReplayArgs),
    /// Recheck a saved run without replaying it.
    #[command(before_help = analyze::EXAMPLES)]
    Analyze(AnalyzeArgs),
    /// Check histories recorded by squall, other tools or your own tests.
    #[command(
        before_help = check::EXAMPLES,
        after_help = check::AFTER,
        after_long_help = check::long_after(),
        allow_negative_numbers = true
    )]
    Check(Box<CheckArgs>),
    /// Start a replicated system that serves real clients.
    #[command(before_help = run::EXAMPLES)]
    Run(Box<RunArgs>),
    /// Back up all keys of a running store to a file.
    #[command(before_help = backup::EXAMPLES)]
    Backup(BackupArgs),
    /// Restore keys from a backup.
    #[command(before_help = backup::EXAMPLES)]
    Restore(RestoreArgs),
    /// Show a run in a browser, or export it as a single file.
    #[command(before_help = view::EXAMPLES)]
    View(ViewArgs),
    /// Browse all saved runs in a web browser.
    #[command(before_help = serve::EXAMPLES)]
    Serve(ServeArgs),
    /// Print or save the node reference: workloads, messages, errors and services.
    Doc(DocArgs),
    /// Check that this machine meets the requirements of squall and your nodes.
    #[command(after_help = doctor::AFTER)]
    Doctor(DoctorArgs),
    /// Run a built-in node as a process that uses stdin and stdout.
    #[command(hide = true, before_help = node::EXAMPLES)]
    Node(NodeArgs),
    /// Clean up the remaining child processes after squall exits.
    #[command(name = "__guard", hide = true)]
    Guard,
}
