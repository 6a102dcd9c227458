//! The command-line interface and exit codes of `cargo xtask`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use xtask::fuzz::Budget;
use xtask::lessons::{self, Part};
use xtask::scorecard::{self, Effort, Options};
use xtask::{Error, challenges, checks, control, dist, fuzz, print_progress, servers, soak};

/// Development tasks for the squall workspace.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    verb: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Test the ten sessions: their texts, starters, solutions and typical mistakes.
    Sessions(lessons::sessions::Options),
    /// Checks formatting, lints, documentation and tests without modifying any files.
    Verify,
    /// Formats the code and applies Clippy's suggestions.
    Fix,
    /// Builds a Python wheel, an npm package and an archive of the binary. Needs maturin and npm.
    Dist {
        /// Build portable packages for this target. Linux targets need ziglang [default: this
        /// machine's ordinary release build].
        #[arg(long, value_name = "TRIPLE", value_parser = dist::TARGETS.map(|(triple, ..)| triple))]
        target: Option<String>,
        /// Pack this binary for this machine instead of building one. Writes only the archive.
        #[arg(long, value_name = "FILE", conflicts_with = "target")]
        bin: Option<PathBuf>,
        /// Directory for the packages.
        #[arg(long, value_name = "DIR", default_value = "target/dist")]
        out: PathBuf,
    },
    /// Builds the course as a static site that checks programs in the browser. Needs micromamba.
    Site(xtask::site::Options),
    /// Compares the checkers with brute force on millions of histories. Takes half an hour.
    Oracles,
    /// Runs `cargo mutants` on the checkers, to find bugs that no test would catch.
    Mutants {
        /// Arguments for `cargo mutants`, such as `--shard 0/20`.
        #[arg(allow_hyphen_values = true)]
        args: Vec<String>,
    },
    /// Fuzzes the parsers and checkers. Exits with 1 if an input makes one fail.
    Fuzz {
        /// Total fuzzing time in seconds, excluding the build.
        #[arg(default_value_t = 20)]
        seconds: u64,
        /// Run this many inputs per target instead; they are nearly the same each time.
        #[arg(long, value_name = "COUNT", conflicts_with = "seconds")]
        runs: Option<u64>,
    },
    /// Runs Raft under faults in virtual time with many seeds. Exits with 1 if any seed fails.
    Soak {
        /// The system to test.
        #[arg(value_parser = ["raft"])]
        system: String,
        /// Number of seeds.
        #[arg(long, default_value_t = 100_000)]
        seeds: u64,
    },
    /// Runs every built-in node under every fault. Exits with 1 if a node fails.
    Matrix {
        /// Number of seeds per fault.
        #[arg(long, default_value_t = 200)]
        seeds: u64,
        /// Number of seeds with partitions, kills and pauses combined.
        #[arg(long, default_value_t = 1_000)]
        mixed: u64,
    },
    /// Disables each rule of the built-in nodes in turn, and reports how quickly a sweep finds the
    /// bug and how far its plan shrinks. Exits with 1 if either exceeds its limit.
    Bugs {
        /// Search time per rule, in seconds.
        #[arg(default_value_t = 60)]
        seconds: u64,
    },
    /// Repeatedly kills raft-kv and queue members under load, and injects the same number of sync
    /// failures into raft-kv. Needs strace.
    Rounds {
        /// Number of rounds.
        #[arg(default_value_t = 200)]
        count: u64,
    },
    /// Kills store members while clients pipeline requests, adds a member, and counts stale reads.
    Pipelines {
        /// Number of kills.
        #[arg(default_value_t = 50)]
        kills: u64,
    },
    /// Runs the examples of `squall new cluster` on real servers. Exits with 1 if a verdict is not
    /// the expected one.
    Servers {
        /// Number of runs of each file.
        #[arg(default_value_t = 3)]
        runs: u64,
        /// Use this squall binary instead of building one.
        #[arg(long, value_name = "FILE")]
        bin: Option<PathBuf>,
        /// Leave out squall's own systems.
        #[arg(long)]
        third_party: bool,
    },
    /// Sends every command of every system with extreme arguments.
    Extremes {
        /// Number of requests, as a multiple of the number in the test suite.
        #[arg(default_value_t = 100)]
        times: u64,
        /// Seed for choosing the arguments.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Kills, pauses and partitions raft-kv members, fills their disks and makes their syncs fail,
    /// in random order. Prints the fault counts, and exits with 1 if any data was lost.
    Faults {
        /// Number of faults.
        #[arg(default_value_t = 100)]
        count: u64,
        /// Seed for the kind, timing and target of each fault.
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// Checks that squall finds rare bugs planted in a program that uses a third-party library.
    /// Takes four minutes, and exits with 1 if they are missed.
    Control,
    /// Tests the course's transcripts, programs and hints. Exits with 1 if a check fails.
    Lessons {
        /// Test only the lesson with this number.
        lesson: Option<u32>,
        /// Test only this part of each lesson.
        #[arg(long, value_parser = ["text", "programs", "mistakes"])]
        part: Option<String>,
        /// Use the debug build.
        #[arg(long)]
        quick: bool,
        /// Use this squall binary instead of building one.
        #[arg(long, value_name = "FILE", conflicts_with = "quick")]
        bin: Option<PathBuf>,
        /// Run only the subset of checks that CI runs.
        #[arg(long)]
        piece: bool,
        /// Test only the starters and solutions in this language.
        #[arg(long, value_parser = ["python", "typescript", "go", "rust"], conflicts_with = "part")]
        lang: Option<String>,
    },
    /// Runs the published Gossip Glomers challenges with the built-in nodes. Exits with 1 if one
    /// fails.
    Challenges {
        /// Also run the nodes as processes, which takes seven minutes.
        #[arg(long)]
        real: bool,
        /// Write the table to this file, usually benches/README.md.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Runs the benchmarks and compares the results with their targets. Exits with 1 if a target is
    /// missed.
    Scorecard {
        /// Measure only the rows of this topic.
        topic: Option<String>,
        /// Run scaled-down benchmarks, and skip rows that have none.
        #[arg(long)]
        quick: bool,
        /// Also write the results to this file, usually docs/scorecard.md. Rows that are not
        /// measured keep their previous result and commit.
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
}

const EXIT_FAILURE: u8 = 1;
const EXIT_USAGE: u8 = 64;
const EXIT_INTERNAL: u8 = 70;

fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => {
            drop(error.print());
            return ExitCode::from(if error.use_stderr() { EXIT_USAGE } else { 0 });
        }
    };
    match run(cli.verb) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(EXIT_FAILURE),
        Err(error) => {
            print_progress(&format!("xtask: {error}"));
            ExitCode::from(if matches!(error, Error::Usage(_)) {
                EXIT_USAGE
            } else {
                EXIT_INTERNAL
            })
        }
    }
}

/// Runs a subcommand and returns whether it succeeded.
fn run(verb: Task) -> Result<bool, Error> {
    match verb {
        Task::Verify => checks::verify(),
        Task::Fix => checks::fix(),
        Task::Dist { bin: Some(binary), out, .. } => dist::archive_binary(&binary, &out),
        Task::Dist { target, bin: None, out } => dist::run(target.as_deref(), &out),
        Task::Site(options) => xtask::site::run(&options),
        Task::Oracles => checks::run_oracles(),
        Task::Mutants { args } => soak::run_mutants(&args),
        Task::Soak { seeds, .. } => soak::run_soak(seeds),
        Task::Matrix { seeds, mixed } => soak::run_fault_matrix(seeds, mixed),
        Task::Bugs { seconds } => soak::hunt_planted_bugs(seconds),
        Task::Rounds { count } => soak::run_crash_rounds(count),
        Task::Pipelines { kills } => soak::run_member_tests(kills, 1, "pipelines::"),
        Task::Servers { runs, bin, third_party } => {
            servers::run(runs, bin.and_then(|bin| std::path::absolute(bin).ok()), third_party)
        }
        Task::Extremes { times, seed } => soak::run_member_tests(times, seed, "extremes::"),
        Task::Faults { count, seed } => soak::run_fault_injection(count, seed),
        Task::Fuzz { seconds, runs } => {
            fuzz::run(runs.map_or(Budget::Seconds(seconds), Budget::Runs))
        }
        Task::Control => control::run(),
        Task::Lessons { lesson, part, quick, bin, piece, lang } => {
            let part = part.map(|part| match part.as_str() {
                "text" => Part::Text,
                "programs" => Part::Programs,
                _ => Part::Mistakes,
            });
            let squall = bin.and_then(|bin| std::path::absolute(bin).ok());
            let order = lessons::Options { lesson, part, is_quick: quick, squall, is_piece: piece };
            match lang {
                Some(language) => lessons::run_language(&order, &language),
                None => lessons::run(&order),
            }
        }
        Task::Sessions(options) => lessons::sessions::run(&options),
        Task::Challenges { real, out } => challenges::run(real, out.as_deref()),
        Task::Scorecard { topic, quick, out } => {
            let effort = if quick { Effort::Quick } else { Effort::Full };
            scorecard::run(&scorecard::ROWS, &Options { topic, effort, out })
        }
    }
}
