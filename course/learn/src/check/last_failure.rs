//! Begins a check with the test that failed last time, and reports at once whether it still fails.
//!
//! That failure can end a service's check. Stars are only awarded in their usual order, so they
//! never depend on an earlier check.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_commands::hunt::find_unsaved_violation;
use squall_commands::test::DecidingRun;
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, escape_for_display, print_stdout, write_paragraph};
use squall_terminal::{stop, threads};
use squall_workbench::{CheckedRun, RunVerdict};
use squall_world::ClockKind;

use super::star_tests::{LONGER_SEARCH_FACTOR, StarOutcome, multiply_runs};
use super::summary::{describe_exception, summarize};
use super::{CheckEvent, Grader, SkippedTests, TestSubject};
use crate::exceptions::find_first_exception;
use crate::rules::{self, RulesOutcome, TestedProgram};
use crate::status_line::StatusTicker;

/// In the lesson's directory. It is only a cache, so an unreadable file is ignored.
const FILE: &str = "store/last-failure.json";

#[derive(Deserialize, Serialize)]
pub(super) struct LastFailure {
    lesson: String,
    /// The index of the star.
    pub(super) star: usize,
    pub(super) test: FailedTest,
}

/// One test of a star.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum FailedTest {
    Run { index: usize, seed: u64 },
    Rule { title: String },
    Search { index: usize, is_longer: bool },
}

enum RetryOutcome {
    Passed,
    /// The reason, and for a service the complete result.
    Failed(String, Option<Box<StarOutcome>>),
}

impl RetryOutcome {
    fn from_run(run: &CheckedRun) -> Self {
        Self::new(run, describe_exception(run))
    }

    fn from_saved_run(run: DecidingRun) -> Self {
        match Self::new(&run.judged, find_first_exception(&run).map(|(_, it)| it.to_string())) {
            // The usual order looks for a rule that explains a livelock.
            Self::Failed(why, _) if run.judged.livelock().is_none() => {
                Self::Failed(why, Some(StarOutcome::from_failure(run).into()))
            }
            other => other,
        }
    }

    fn new(run: &CheckedRun, exception: Option<String>) -> Self {
        if run.verdict == RunVerdict::Held {
            return Self::Passed;
        }
        let why = exception.or_else(|| summarize(run));
        Self::Failed(why.unwrap_or_else(|| run.verdict.as_str().to_owned()), None)
    }
}

impl Grader<'_> {
    pub(super) fn remember_failure(&self, star: usize, test: FailedTest) {
        // Another seed makes other tests, and an interrupted test has not failed.
        if self.args.seed.is_some() || stop::is_requested() {
            return;
        }

        let failure = LastFailure { lesson: self.location.lesson.name.to_owned(), star, test };
        let text = serde_json::to_string(&failure).expect("its keys are strings");
        fs::write(self.last_failure_path(), text).ok();
    }

    /// Records that the star at this index has been earned.
    pub(super) fn forget_failure(&self, star: usize) {
        if self.read_last_failure().is_some_and(|it| it.star == star) {
            fs::remove_file(self.last_failure_path()).ok();
        }
    }

    /// Returns the last failure, if it is worth repeating before the other tests.
    pub(super) fn last_failure(&self) -> Option<LastFailure> {
        let (last, stars) = (self.read_last_failure()?, self.selected_stars());
        let is_first =
            last.star == stars.start && matches!(last.test, FailedTest::Run { index: 0, .. });
        let is_wanted = !self.args.json && self.args.seed.is_none();
        (is_wanted && !is_first && stars.contains(&last.star)).then_some(last)
    }

    /// Repeats a test, and prints whether it still fails. If its failure `ends_check`, returns that
    /// instead, with the index of its star.
    pub(super) fn retry_last_failure(
        &self,
        subject: &TestSubject,
        &LastFailure { star, ref test, .. }: &LastFailure,
        ends_check: bool,
    ) -> Result<Option<(usize, StarOutcome)>, Failure> {
        // A simulation pins its thread to one CPU, which later threads must not inherit.
        let retry = || {
            let ticker = StatusTicker::for_star(star + 1, "Last failure", self.listener);
            match test {
                FailedTest::Run { index, seed } => {
                    self.retry_run(subject, star, *index, *seed, &ticker)
                }
                FailedTest::Rule { title } => self.retry_rule(subject, star, title),
                FailedTest::Search { index, is_longer } => {
                    self.retry_search(subject, star, *index, *is_longer)
                }
            }
        };
        let outcome = threads::join(retry, || ()).0;
        rules::take_skipped_invariants();

        // If the test could not be run, the check itself will explain why.
        match outcome {
            _ if stop::is_requested() => Ok(None),
            Some(RetryOutcome::Failed(_, Some(outcome))) if ends_check => {
                Ok(Some((star, *outcome)))
            }
            Some(outcome) => self.report_retry(star, outcome).map(|()| None),
            None => Ok(None),
        }
    }

    fn retry_run(
        &self,
        subject: &TestSubject,
        at: usize,
        index: usize,
        seed: u64,
        ticker: &StatusTicker,
    ) -> Option<RetryOutcome> {
        let star = &self.metadata.star[at];
        let run = match subject {
            TestSubject::Node(program) => {
                let tests = star.tests(self.metadata, program, &self.invariants_flag(at)).ok()?;
                DecidingRun::check_seed(tests.get(index)?, seed).ok()?
            }
            TestSubject::Service(service) => {
                let skipped = &mut SkippedTests::default();
                let run = service.evaluate_star((at, &star.run), skipped, ticker).ok()?.ok()?;
                return Some(RetryOutcome::from_saved_run(run));
            }
        };
        Some(RetryOutcome::from_run(&run))
    }

    fn retry_rule(&self, subject: &TestSubject, at: usize, title: &str) -> Option<RetryOutcome> {
        let star = &self.metadata.star[at];
        let program = match subject {
            TestSubject::Node(program) => {
                let main = star.test_args(&star.flags, self.metadata, program).ok()?;
                TestedProgram::Node(DecidingRun::last_plan(&main).ok()?.into())
            }
            TestSubject::Service(service) => service.for_rules().ok()?,
        };

        match self.star_rules(at)?.only(title).check(&program).ok()? {
            RulesOutcome::Broken(violation) => {
                let exception = violation.exception.as_ref().map(ToString::to_string);
                let exception = exception.or_else(|| self.exception_in_main_run(subject, at));
                let why = exception.unwrap_or_else(|| violation.text.clone());
                let outcome =
                    (!violation.is_at_start).then(|| StarOutcome::BrokenRule(violation, None));
                Some(RetryOutcome::Failed(why, outcome.map(Box::new)))
            }
            RulesOutcome::Held { count: 1.., skipped, .. } if skipped.is_empty() => {
                Some(RetryOutcome::Passed)
            }
            RulesOutcome::Held { .. } | RulesOutcome::Busy(_) => None,
        }
    }

    /// Describes the exception that the check itself will show with a rule that has none.
    fn exception_in_main_run(&self, subject: &TestSubject, at: usize) -> Option<String> {
        let TestSubject::Node(program) = subject else { return None };
        let star = &self.metadata.star[at];
        let main = star.test_args(&star.flags, self.metadata, program).ok()?;

        // A run in real time would delay the result by its whole length.
        let plan =
            DecidingRun::last_plan(&main).ok().filter(|it| it.clock == ClockKind::Virtual)?;
        describe_exception(&DecidingRun::check_seed(&main, plan.seed).ok()?)
    }

    fn retry_search(
        &self,
        subject: &TestSubject,
        at: usize,
        index: usize,
        is_longer: bool,
    ) -> Option<RetryOutcome> {
        let star = &self.metadata.star[at];
        let factor = if is_longer { LONGER_SEARCH_FACTOR } else { 1 };
        let (flags, _) = multiply_runs(star.hunt.get(index)?, factor);
        let invariants = self.invariants_flag(at);

        let finding = match subject {
            TestSubject::Node(program) => {
                let words = star.command_args((&flags, &invariants), self.metadata, program);
                find_unsaved_violation(&words).ok()?
            }
            TestSubject::Service(service) => {
                let run = service.search(&format!("{flags} {invariants}")).ok()?.ok()?;
                return Some(run.map_or(RetryOutcome::Passed, RetryOutcome::from_saved_run));
            }
        };
        Some(finding.as_ref().map_or(RetryOutcome::Passed, RetryOutcome::from_run))
    }

    fn report_retry(&self, at: usize, outcome: RetryOutcome) -> Result<(), Failure> {
        let paint = Painter::stdout();
        let (label, why) = match outcome {
            RetryOutcome::Passed => (paint.success("✓ passes now"), None),
            RetryOutcome::Failed(why, _) => (paint.failure("✗ still fails"), Some(why)),
        };

        let title = format!("The last failed test (star {})", at + 1);
        let mut text = format!("  {title:<41} {label}\n");
        if let Some(why) = &why {
            write_paragraph(2, &escape_for_display(why), &mut text);
        }
        if let Some(listener) = self.listener {
            listener(&CheckEvent::Retry { star: at + 1, why });
        }
        print_stdout(&(text + "\n"))
    }

    fn read_last_failure(&self) -> Option<LastFailure> {
        let bytes = fs::read(self.last_failure_path()).ok()?;
        let failure: LastFailure = serde_json::from_slice(&bytes).ok()?;
        // A project's directory serves several lessons.
        (failure.lesson == self.location.lesson.name).then_some(failure)
    }

    fn last_failure_path(&self) -> PathBuf {
        self.location.dir.join(FILE)
    }
}
