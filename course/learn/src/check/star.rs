//! Turns the flags of a simulated lesson's star into runs.

use clap::Parser;
use squall_commands::cli::{Cli, TestArgs, Verb};
use squall_commands::test::{DecidingRun, ScreenedTests};
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_world::ClockKind;

use super::SkippedTests;
use crate::course::{LessonMetadata, Star};
use crate::rules;
use crate::status_line::StatusTicker;

impl Star {
    /// Returns the main test, and then the further ones. The main test has no invariants, so that a
    /// learner first sees the effect of a mistake on the clients.
    pub(super) fn tests(
        &self,
        facts: &LessonMetadata,
        program: &[String],
        invariants_flag: &str,
    ) -> Result<Vec<TestArgs>, Failure> {
        let further = self.also.iter().map(|flags| format!("{invariants_flag} {flags}"));
        let all = [self.flags.clone()].into_iter().chain(further);
        all.map(|flags| self.test_args(&flags, facts, program)).collect()
    }

    /// Returns the first of the [tests](Self::tests) that does not hold, or else the main one, as
    /// its index and its deciding run.
    pub(super) fn evaluate(
        &self,
        tests: &[TestArgs],
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<(usize, DecidingRun), Failure> {
        ticker.begin_run(0, tests.len());
        let mut screened = ScreenedTests::run(tests)?;
        let main = screened.deciding_run(0)?;
        if main.has_skipped_seeds() {
            skipped.runs.clone_from(&main.why_real);
        }
        if main.judged.verdict != RunVerdict::Held {
            // Other threads may have begun the further tests.
            rules::take_skipped_invariants();
            return Ok((0, main));
        }

        for (flags, index) in self.also.iter().zip(1..).take_while(|_| !stop::is_requested()) {
            if screened.has_passed(index) {
                continue;
            }
            if main.plan.clock == ClockKind::Wall && lasts_minutes(flags) {
                skipped.runs.clone_from(&main.why_real);
                continue;
            }

            ticker.begin_run(index, tests.len());
            let further = screened.deciding_run(index)?;
            if further.judged.verdict != RunVerdict::Held {
                return Ok((index, further));
            } else if further.has_skipped_seeds() {
                skipped.runs = further.why_real;
            }
        }
        Ok((0, main))
    }

    /// Parses the flags of one run as if they had been typed.
    pub(super) fn test_args(
        &self,
        flags: &str,
        facts: &LessonMetadata,
        program: &[String],
    ) -> Result<TestArgs, Failure> {
        let words = self.command_args((flags, ""), facts, program);
        parse_test_args(&words.iter().map(String::as_str).collect::<Vec<_>>(), "")
    }

    /// Returns the arguments of a test or a hunt, from the star's flags and further ones. What
    /// follows `--` in the star's flags is for the nodes.
    pub(crate) fn command_args(
        &self,
        (flags, further): (&str, &str),
        facts: &LessonMetadata,
        program: &[String],
    ) -> Vec<String> {
        let workload = self.workload.as_deref().unwrap_or(&facts.workload);
        let (program, args) = program.split_at(1);
        let (flags, node_args) = flags.split_once(" -- ").unwrap_or((flags, ""));
        let args = args.iter().map(String::as_str).chain(node_args.split_whitespace());
        let flags = flags.split_whitespace().chain(further.split_whitespace());
        let head = ["-w", workload, "--bin", &program[0]].into_iter();
        head.chain(flags).chain(["--"]).chain(args).map(str::to_owned).collect()
    }
}

fn lasts_minutes(flags: &str) -> bool {
    let seconds = flags.split_whitespace().skip_while(|word| *word != "--time-limit").nth(1);
    seconds.and_then(|it| it.parse::<u32>().ok()).is_some_and(|seconds| seconds >= 120)
}

/// Parses the arguments of `squall test`: `words`, and then a line of flags.
pub(crate) fn parse_test_args(words: &[&str], flags: &str) -> Result<TestArgs, Failure> {
    let words = ["squall", "test"].into_iter().chain(words.iter().copied());
    match Cli::try_parse_from(words.chain(flags.split_whitespace())).map(|cli| cli.verb) {
        Ok(Some(Verb::Test(args))) => Ok(*args),
        other => Err(Failure::usage(format!("{flags}: {other:?}"))),
    }
}
