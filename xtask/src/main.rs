//! `cargo xtask`: what is typed, and which exit code it ends with.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use xtask::fuzz::Budget;
use xtask::lessons::{self, Part};
use xtask::scorecard::{self, Effort, Order};
use xtask::{Error, cases, challenges, checks, control, fuzz, long, mutants, tell};

/// Automation of the workspace.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Formatting, lints, documentation and tests. Never writes.
    Verify,
    /// Formats, and applies what lints suggest.
    Fix,
    /// Compares the checkers with brute force on millions of histories. Takes half an hour.
    Oracles,
    /// Puts mistakes into the checkers, one at a time, and tells which of them no test notices.
    Mutants {
        /// Instead of the list that is kept, so many of those that `cargo mutants` would try.
        #[arg(long, value_name = "COUNT")]
        drawn: Option<usize>,
        /// Which ones.
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Only those of them that survive in this file, which holds what an earlier run printed.
        #[arg(long, value_name = "FILE", requires = "drawn")]
        again: Option<PathBuf>,
    },
    /// Looks for inputs at which readers or checkers fail. Ends with 1 if there is one.
    Fuzz {
        /// For how long in all, after the build.
        #[arg(default_value_t = 20)]
        seconds: u64,
        /// So many inputs for each target instead, and nearly the same ones each time.
        #[arg(long, value_name = "COUNT", conflicts_with = "seconds")]
        runs: Option<u64>,
    },
    /// Runs Raft under faults in virtual time, seed after seed. Ends with 1 if one breaks it.
    Soak {
        /// What to run.
        #[arg(value_parser = ["raft"])]
        system: String,
        /// How many seeds.
        #[arg(long, default_value_t = 100_000)]
        seeds: u64,
    },
    /// Runs every embedded node under every fault. Ends with 1 if a node does not hold.
    Matrix {
        /// How many seeds under each fault.
        #[arg(long, default_value_t = 200)]
        seeds: u64,
        /// How many under partition, kill and pause at a time.
        #[arg(long, default_value_t = 1_000)]
        mixed: u64,
    },
    /// Leaves out one rule of an embedded node after the other, and tells how soon a sweep finds
    /// out, and how little is needed to see it. Ends with 1 if that is too much.
    Bugs {
        /// How long it may look for each, in seconds.
        #[arg(default_value_t = 60)]
        seconds: u64,
    },
    /// Kills members of raft-kv and of the queue under load so many times, and lets as many syncs
    /// of raft-kv fail.
    Rounds {
        /// How many times.
        #[arg(default_value_t = 200)]
        count: u64,
    },
    /// Kills members of a store under pipelining clients, lets one join, and counts stale reads.
    Pipelines {
        /// How many kills.
        #[arg(default_value_t = 50)]
        kills: u64,
    },
    /// Sends every command of every system with extreme arguments.
    Extremes {
        /// How many times as many requests as in the test suite.
        #[arg(default_value_t = 20)]
        times: u64,
        /// Selects the arguments.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Kills, pauses and cuts off members of raft-kv, fills their disks and lets their syncs fail,
    /// in any order. Prints how often, and what was lost. Ends with 1 if anything was.
    Faults {
        /// How many faults.
        #[arg(default_value_t = 100)]
        count: u64,
        /// Decides which faults come, when, and whom they strike.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Looks for faults that hardly ever happen, in a program on somebody else's library. Takes
    /// four minutes; ends with 1 if they are not found.
    Control,
    /// Runs small inputs of other people, and compares the results with the right ones. Ends with 1
    /// if one differs.
    Cases {
        /// Only those of this topic.
        #[arg(value_parser = cases::NAMES.to_vec())]
        topic: Option<String>,
        /// With the debug build.
        #[arg(long)]
        quick: bool,
    },
    /// Proves the course: its texts, its programs and its hints. Ends with 1 if something is not
    /// true.
    Lessons {
        /// Only the lesson of this number.
        lesson: Option<u32>,
        /// Only this part of it.
        #[arg(long, value_parser = ["text", "programs", "mistakes"])]
        part: Option<String>,
        /// With the debug build.
        #[arg(long)]
        quick: bool,
        /// With this squall, which needs no build then.
        #[arg(long, value_name = "FILE", conflicts_with = "quick")]
        bin: Option<PathBuf>,
        /// Only a piece of each lesson, as CI does it.
        #[arg(long)]
        piece: bool,
    },
    /// Runs the published challenges of Gossip Glomers with our own nodes. Ends with 1 if one is
    /// not met.
    Challenges {
        /// Also with the nodes as processes, which takes seven minutes.
        #[arg(long)]
        real: bool,
        /// Puts the table into this file, usually docs/maelstrom.md.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Measures the figures that are claimed, beside their targets. Ends with 1 if one is short.
    Scorecard {
        /// Only the rows of this topic.
        topic: Option<String>,
        /// Only rows that have a quick form, in that form.
        #[arg(long)]
        quick: bool,
        /// Also writes the table to this file, usually docs/scorecard.md. Rows that are not
        /// run keep what an earlier commit measured, with that commit.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
}

const SHORT: u8 = 1;
const USAGE: u8 = 64;
const INTERNAL: u8 = 70;

fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => {
            drop(error.print());
            return ExitCode::from(if error.use_stderr() { USAGE } else { 0 });
        }
    };
    match run(cli.verb) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(SHORT),
        Err(error) => {
            tell(&format!("xtask: {error}"));
            ExitCode::from(if matches!(error, Error::Usage(_)) { USAGE } else { INTERNAL })
        }
    }
}

/// Whether all is well.
fn run(verb: Verb) -> Result<bool, Error> {
    match verb {
        Verb::Verify => checks::verify(),
        Verb::Fix => checks::fix(),
        Verb::Oracles => checks::oracles(),
        Verb::Mutants { drawn: Some(count), seed, again } => {
            mutants::run_drawn(count, seed, again.as_deref())
        }
        Verb::Mutants { drawn: None, .. } => mutants::run(),
        Verb::Soak { seeds, .. } => long::soak(seeds),
        Verb::Matrix { seeds, mixed } => long::matrix(seeds, mixed),
        Verb::Bugs { seconds } => long::bugs(seconds),
        Verb::Rounds { count } => long::rounds(count),
        Verb::Pipelines { kills } => long::members(kills, 1, "pipelines::"),
        Verb::Extremes { times, seed } => long::members(times, seed, "extremes::"),
        Verb::Faults { count, seed } => long::faults(count, seed),
        Verb::Fuzz { seconds, runs } => {
            fuzz::run(runs.map_or(Budget::Seconds(seconds), Budget::Runs))
        }
        Verb::Control => control::run(),
        Verb::Cases { topic, quick } => cases::run(topic.as_deref(), quick),
        Verb::Lessons { lesson, part, quick, bin, piece } => {
            let part = part.map(|part| match part.as_str() {
                "text" => Part::Text,
                "programs" => Part::Programs,
                _ => Part::Mistakes,
            });
            let squall = bin.and_then(|bin| std::path::absolute(bin).ok());
            let order = lessons::Order { lesson, part, is_quick: quick, squall, is_piece: piece };
            lessons::run(&order)
        }
        Verb::Challenges { real, out } => challenges::run(real, out.as_deref()),
        Verb::Scorecard { topic, quick, out } => {
            let effort = if quick { Effort::Quick } else { Effort::Full };
            scorecard::run(scorecard::ROWS, &Order { topic, effort, out })
        }
    }
}
