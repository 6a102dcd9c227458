//! Performs the tests of one star: its runs, its rules and its searches.

use std::sync::Arc;

use squall_commands::hunt::try_find_violation;
use squall_commands::test::DecidingRun;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_world::ClockKind;

use super::{Grader, SkippedTests, TestSubject};
use crate::exceptions::find_first_exception;
use crate::rules::{self, Rules, RulesOutcome, TestedProgram, Violation};
use crate::status_line::StatusTicker;
use crate::{debugging, from_scratch, machine_load};

/// The finding for an incomplete setup, whose time limit is in real time even in a simulation.
const SETUP_FINDING: &str = "SQ03";
/// The finding for an unexpected exit.
const EXIT_FINDING: &str = "SQ06";

/// The outcome of a star's tests.
pub(super) enum StarOutcome {
    /// The first run that did not hold, or else the main run.
    Run(Box<DecidingRun>),
    BrokenRule(Violation),
    /// The reason why the servers did not start.
    NotStarted(String),
    /// A test failed in real time, but the machine is busy, as described.
    Busy(String),
}

impl StarOutcome {
    /// Returns the outcome of a run that did not hold.
    fn from_failure(run: DecidingRun) -> Self {
        let findings = || run.judged.findings.iter().map(|(finding, _)| finding);
        // Load can make a request or the setup time out, and a node may exit because of that.
        let has_exited =
            findings().any(|it| it.code == EXIT_FINDING) || !run.judged.exits.is_empty();
        let has_own_error = find_first_exception(&run).map_or(has_exited, |(_, it)| {
            it.is_programming_error() || has_exited && !it.error.to_lowercase().contains("timeout")
        });
        let is_doubtful = !has_own_error
            && (run.plan.clock == ClockKind::Wall || findings().any(|it| it.code == SETUP_FINDING));
        let load = is_doubtful.then(machine_load::describe_if_busy).flatten();
        load.map_or_else(|| Self::Run(run.into()), Self::Busy)
    }
}

impl Grader<'_> {
    /// Tests the star at index `at`, starting with the seed `suspect`.
    pub(super) fn test_star(
        &self,
        subject: &TestSubject,
        (at, suspect): (usize, Option<u64>),
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        let star = &self.metadata.star[at];
        let (main, under_test) = match subject {
            TestSubject::Node(program) => {
                let main = star.evaluate(
                    self.metadata,
                    (program, suspect),
                    &self.invariants_flag(at),
                    ticker,
                )?;
                let plan = Arc::clone(&main.plan);
                (main, TestedProgram::Node(plan))
            }
            TestSubject::Service(service) => {
                match service.evaluate_star((at, &star.run), skipped, ticker)? {
                    Ok(main) => (main, service.for_rules()?),
                    Err(why) => return Ok(StarOutcome::NotStarted(why)),
                }
            }
        };
        if main.judged.word != RunVerdict::Held {
            return Ok(StarOutcome::from_failure(main));
        }
        // A broken rule would name the cause of the bug, so a debugging exercise searches first.
        let searches_first = debugging::is_exercise_dir(&self.location.dir);
        for is_search in [searches_first, !searches_first] {
            let failure = match is_search {
                true => self.search(subject, at, skipped, ticker)?,
                false => self.check_rules(&under_test, at, skipped, ticker)?,
            };
            if let Some(failure) = failure {
                return Ok(failure);
            }
        }
        Ok(StarOutcome::Run(main.into()))
    }

    /// Returns the rules of the star at index `at`.
    pub(super) fn star_rules(&self, at: usize) -> Option<Rules<'static>> {
        let is_strict = from_scratch::is_exercise_dir(&self.location.dir);
        Some(Rules {
            script: self.location.lesson.file(rules::RULES_FILE)?,
            star: at + 1,
            is_strict,
        })
    }

    fn invariants_flag(&self, at: usize) -> String {
        // An invariant would name the cause of the hidden bug.
        if debugging::is_exercise_dir(&self.location.dir) {
            return String::new();
        }
        rules::invariants_flag(self.location.lesson, at + 1)
    }

    fn check_rules(
        &self,
        program: &TestedProgram,
        at: usize,
        skipped_tests: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<Option<StarOutcome>, Failure> {
        let Some(rules) = self.star_rules(at) else { return Ok(None) };
        ticker.begin_step("rules");
        Ok(match rules.check(program)? {
            RulesOutcome::Broken(violation) => Some(StarOutcome::BrokenRule(violation)),
            RulesOutcome::Busy(why) => Some(StarOutcome::Busy(why)),
            RulesOutcome::Held { count, skipped, used_real_time } => {
                skipped_tests.has_real_time_rules = used_real_time;
                (skipped_tests.rules_count, skipped_tests.rules) = (count, skipped);
                None
            }
        })
    }

    fn search(
        &self,
        subject: &TestSubject,
        at: usize,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<Option<StarOutcome>, Failure> {
        let star = &self.metadata.star[at];
        let seed = self.parse_seed()?.map(|seed| format!("--seed {seed}")).unwrap_or_default();
        let further = format!("{seed} {}", self.invariants_flag(at));
        for (index, flags) in star.hunt.iter().enumerate().take_while(|_| !stop::is_requested()) {
            ticker.begin_step(&format!("search {} of {}", index + 1, star.hunt.len()));
            let result = match subject {
                TestSubject::Node(program) => {
                    let words = star.command_args((flags, &further), self.metadata, program);
                    try_find_violation(&words)?
                }
                TestSubject::Service(service) => service.search(&format!("{flags} {further}"))?,
            };
            match result {
                Ok(None) => {}
                Ok(Some(found)) => return Ok(Some(StarOutcome::from_failure(found))),
                Err(why) => {
                    skipped.search = why.lines().next().unwrap_or_default().to_owned().into();
                }
            }
        }
        Ok(None)
    }
}
