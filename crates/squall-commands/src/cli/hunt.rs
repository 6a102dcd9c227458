//! Arguments of `squall hunt`.

use clap::builder::Resettable;
use clap::{Arg, Args, Command, Parser};
use squall_terminal::exit::Failure;

use super::TestArgs;
use super::modes::{ExplicitArgs, Verb, hunt_heading};
use super::test::IGNORED_HEADING;

pub const EXAMPLES: &str = "\
Examples:
  squall hunt lin-kv --bin ./node.py                 search for up to a minute
  squall hunt lin-kv --bin ./node.py --budget 10m
  squall hunt lin-kv --bin ./node.py --runs 2000     the same runs every time
  squall hunt g-set --bin ./node.js --nemesis partition,drop
  squall hunt lin-kv --impl paxos -- --without adopt
  squall hunt --cluster etcd.toml                    real servers
  squall hunt --command 'go test -run 3A'            a flaky test";

pub const AFTER: &str = "\
A hunt on nodes varies the cluster size, load, latency and faults. A flag that sets one of them \
fixes it for all runs. With --rate, --time-limit, --latency, --latency-dist, --nemesis-interval, \
--pipeline or --byzantine, faults no longer react to messages, so the hunt may find fewer bugs.

Exit codes:
  0    no violation was found, which is not a proof
  1    broken: a guarantee or an assertion was violated, or the command failed
  2    inconclusive: something was not tested, or could not be judged
  76   a node crashed, did not start, or violated the protocol
  69   a node or the command cannot be started
  64   usage error
  65   malformed input, such as a cluster file or an Antithesis assertion
  66   a file is missing
  73   a file cannot be created
  74   an I/O error
  70   a bug in squall
  130  interrupted";

/// Returns the text at the end of `--help`.
#[must_use]
pub fn after_long_help() -> String {
    [AFTER, EXAMPLES].join("\n\n")
}

/// Groups the flags by the subjects to which they apply, starting with those of all hunts.
#[must_use]
pub fn group_by_subject(mut hunt: Command) -> Command {
    let mut flags = Vec::new();
    for arg in hunt.get_arguments() {
        if let Some(section) = arg.get_long().and_then(hunt_heading) {
            flags.push((section, arg.get_id().clone()));
        }
    }
    flags.sort_by_key(|(section, _)| *section);

    // clap orders sections by their first arguments, and `mut_arg` moves an argument to the end.
    for ((_, heading), id) in flags {
        hunt = hunt.mut_arg(&id, |arg| match id.as_str() {
            "bin" | "cluster" | "command" => arg.help_heading(heading).display_order(0),
            _ if arg.get_help_heading() == Some(IGNORED_HEADING) => arg,
            _ => arg.help_heading(heading),
        });
    }
    hunt
}

/// Adapts the help of the flags that a hunt shares with `squall test`.
pub fn adapt_for_hunt(arg: Arg) -> Arg {
    let varied = |arg: Arg, help: &'static str| arg.help(help).hide_default_value(true);
    match arg.get_id().as_str() {
        "node_count" => varied(arg, "Number of nodes [default: 3 to 5]"),
        "rate" => varied(arg, "Total requests per second [default: varies]"),
        "time_limit" => varied(arg, "Length of each run, in seconds [default: varies]"),
        "concurrency" => varied(arg, "Number of clients; 2n means two per node [default: varies]"),
        "latency" => varied(arg, "Mean latency between nodes, in ms [default: varies]"),
        "nemesis" => varied(
            arg,
            "Inject only these faults, as in squall test; an empty list means none [default: all \
             network faults and pause; also kills and torn writes if the nodes store data]",
        ),
        "nil_read" => varied(arg, "Meaning of a null read: initial or any [default: initial]"),
        "seed" => varied(arg, "Seed of the hunt [default: random, or 0 with --runs or --seeds]")
            .conflicts_with(Resettable::Reset),
        "seeds" => varied(arg, "Like --runs, but perform the runs numbered A to B-1"),
        "shard" => varied(arg, "Perform only shard I (from 0) of N of the runs; see squall merge")
            .requires(Resettable::Reset),
        "jobs" => {
            varied(arg, "Number of runs in parallel [default: number of cores; 1 in real time]")
        }
        "cluster" => arg.help(
            "Hunt on the real servers that this TOML or Docker Compose file describes. The hunt \
             generates its own load and fault schedules",
        ),
        "clock" => arg.help(
            "Clock for programs and servers: virtual, wall (real time), or auto, which uses \
             virtual time where possible",
        ),
        "no_shrink" => arg.help("Report a finding without shrinking it"),
        _ => Verb::Hunt.adapt_help(arg),
    }
}

#[derive(Clone, Debug, Args)]
#[non_exhaustive]
pub struct HuntArgs {
    #[command(flatten)]
    pub(crate) given: ExplicitArgs,
    /// How long to search, in seconds or with a unit, such as 10m [default: 60, or 180 with
    /// --cluster].
    ///
    /// Shrinking a finding gets extra time: a quarter of the budget, but at least 15 s (90 s for
    /// servers in real time). With --command, counting the failures and shrinking together get a
    /// third of the budget, but at least 20 s. Without this flag, a finding on nodes is shrunk for
    /// a fixed number of runs, however long they take.
    #[arg(long, value_name = "S", help_heading = "Search", conflicts_with_all = ["runs", "seeds"])]
    pub(crate) budget: Option<String>,
    /// Search this many runs, however long they take. Confirming and shrinking a finding take
    /// further runs.
    ///
    /// In virtual time, this makes the hunt repeatable, within the limits described in
    /// `squall help testing replay-guarantees`.
    #[arg(long, value_name = "N", help_heading = "Search", conflicts_with = "seeds")]
    pub(crate) runs: Option<String>,
    /// Continue after a finding, and list the distinct findings with their counts. Requires
    /// --cluster or --command.
    #[arg(long, help_heading = "Search")]
    pub(crate) keep_going: bool,
    /// Disable most checks that Maelstrom lacks, such as those of committed offsets and progress.
    #[arg(long, help_heading = "Checks")]
    pub(crate) maelstrom_checks: bool,
    /// Comma-separated changes to the variations, the optional behaviors of simulated Linux: NAME
    /// enables one, no-NAME disables one, all enables every variation, and none disables them all
    /// [default: all except split-small-reads].
    ///
    /// With --cluster or --command: thread-delays, lock-switches, split-reads, split-small-reads,
    /// short-writes, time-wait, slow-syncs and directory-order. Only with --cluster: jitter,
    /// slow-calls, resume-order, clock-restart, partial-writeback and unordered-metadata. Only with
    /// --command: midnight and time-of-day.
    #[arg(long, value_name = "LIST", help_heading = "Search")]
    pub(crate) variations: Option<String>,
    /// With --command, the longest that a thread is delayed, from 1ms to 60s [default: 120ms].
    #[arg(long, value_name = "S", help_heading = "Search")]
    pub(crate) max_delay: Option<String>,
    #[command(flatten)]
    pub test: TestArgs,
}

#[derive(Parser)]
#[command(mut_args = adapt_for_hunt, args_override_self = true)]
struct HuntCommand {
    #[command(flatten)]
    args: HuntArgs,
}

impl HuntArgs {
    /// Returns the flags of `squall test`, which then know about those of the hunt too.
    pub(crate) fn test_args(&self) -> TestArgs {
        let (given, variations) = (self.given.clone(), self.variations.clone());
        TestArgs { given, variations, is_hunt: true, ..self.test.clone() }
    }

    /// Parses the words that follow `squall hunt`.
    pub(crate) fn from_words(words: &[String]) -> Result<Self, Failure> {
        HuntCommand::try_parse_from(["hunt".to_owned()].iter().chain(words))
            .map(|command| command.args)
            .map_err(|error| Failure::usage(format!("{}: {error}", words.join(" "))))
    }
}
