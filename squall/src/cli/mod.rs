//! What a user types: the verbs, and a file for what follows each of them.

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
    is_typo, mend_dashes, mend_lists, torn_list, unknown, wrong_usage,
};
pub(crate) use self::new::NewArgs;
pub(crate) use self::node::NodeArgs;
pub(crate) use self::play::PlayArgs;
pub(crate) use self::replay::ReplayArgs;
pub(crate) use self::run::RunArgs;
pub(crate) use self::serve::ServeArgs;
pub(crate) use self::test::TestArgs;
pub(crate) use self::view::ViewArgs;

/// What `squall` without arguments prints.
pub(crate) const WELCOME: &str = "\
squall tests distributed systems: it runs a cluster, breaks its network and its
nodes, and checks what the clients saw.

  squall demo                       see a service break, and why
  squall learn                      build such services, lesson by lesson
  squall new python echo            write a node to start from
  squall test echo --bin ./node.py  test your node, in any language
  squall test broadcast             test an embedded node, in virtual time
  squall replay latest              repeat the newest run
  squall play lin-kv --impl raft    watch a cluster, and break it by hand
  squall view latest                watch the newest run again, in a browser
  squall serve                      look at all runs in a browser
  squall check history.edn          check a history from another tool
  squall bench --vary rate=10,100   compare latencies and messages
  squall run raft-kv                start a replicated store for Redis clients

  squall test --help                all flags of a test
";

/// Where `squall serve` listens.
pub(crate) const SERVE_PORT: u16 = 8080;

/// Test distributed systems under faults that can be repeated.
#[derive(Debug, Parser)]
#[command(name = "squall", version, before_help = WELCOME)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) verb: Option<Verb>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// Run a cluster under faults, and check what its clients saw.
    #[command(
        before_help = test::EXAMPLES,
        after_help = test::AFTER,
        allow_negative_numbers = true
    )]
    Test(Box<TestArgs>),
    /// Run a test with several values of a flag, and compare latency and messages.
    #[command(
        before_help = bench::EXAMPLES,
        after_help = bench::AFTER,
        allow_negative_numbers = true,
        mut_args = bench::without_many
    )]
    Bench(Box<BenchArgs>),
    /// Watch a cluster in a browser, and break it by hand.
    #[command(
        before_help = play::EXAMPLES,
        after_help = play::AFTER,
        allow_negative_numbers = true,
        mut_args = play::for_people
    )]
    Play(Box<PlayArgs>),
    /// Show a service that breaks, and why.
    Demo(DemoArgs),
    /// Learn to build distributed systems, lesson by lesson.
    #[command(before_help = learn::EXAMPLES)]
    Learn(LearnArgs),
    /// Write a node to start from, with its library.
    #[command(before_help = new::EXAMPLES)]
    New(NewArgs),
    /// Repeat a run, or run a plan file.
    #[command(before_help = replay::EXAMPLES)]
    Replay(ReplayArgs),
    /// Check a run again, without running it.
    #[command(before_help = analyze::EXAMPLES)]
    Analyze(AnalyzeArgs),
    /// Check histories: of runs, of other tools, of your own tests.
    #[command(
        before_help = check::EXAMPLES,
        after_help = check::AFTER,
        after_long_help = check::long_after(),
        allow_negative_numbers = true
    )]
    Check(Box<CheckArgs>),
    /// Start a replicated system for real clients.
    #[command(before_help = run::EXAMPLES)]
    Run(Box<RunArgs>),
    /// Write all keys of a running store to a file.
    #[command(before_help = backup::EXAMPLES)]
    Backup(BackupArgs),
    /// Bring the keys of a backup back.
    #[command(before_help = backup::EXAMPLES)]
    Restore(RestoreArgs),
    /// Show a run in a browser, or write it to one file.
    #[command(before_help = view::EXAMPLES)]
    View(ViewArgs),
    /// Show all runs in a browser.
    #[command(before_help = serve::EXAMPLES)]
    Serve(ServeArgs),
    /// Print or write the reference for nodes: workloads, messages, errors, services.
    Doc(DocArgs),
    /// Check whether this machine has what squall and your nodes need.
    #[command(after_help = doctor::AFTER)]
    Doctor(DoctorArgs),
    /// Run an embedded node as a process on stdin and stdout.
    #[command(hide = true, before_help = node::EXAMPLES)]
    Node(NodeArgs),
    /// Outlive squall to end what it started.
    #[command(name = "__guard", hide = true)]
    Guard,
}
