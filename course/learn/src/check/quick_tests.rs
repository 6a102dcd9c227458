//! Runs a service's quickest tests first, so that most failures are reported within seconds.
//!
//! The order is: the rule that failed last time, the short rules of all required stars, their other
//! rules, and the run or search that failed last time. The first failure ends the check. Stars are
//! never awarded here.

use std::io::{self, IsTerminal};
use std::ops::Range;

use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout};
use squall_terminal::stop;

use super::last_failure::FailedTest;
use super::star_tests::StarOutcome;
use super::{Grader, TestSubject};
use crate::progress::{Progress, STARS_TO_PASS};
use crate::project::Service;
use crate::rules::{RulesOutcome, Violation};
use crate::status_line::StatusTicker;

/// The results that a check has before it tests the stars in order.
#[derive(Default)]
pub(super) struct QuickResults {
    /// The index of a star, and its test that has failed.
    pub(super) failure: Option<(usize, StarOutcome)>,
    /// The results of the rules, by the index of their star.
    rules: Vec<(usize, RulesOutcome)>,
}

impl QuickResults {
    pub(super) fn take_rules(&mut self, at: usize) -> Option<RulesOutcome> {
        let position = self.rules.iter().position(|(star, _)| *star == at)?;
        Some(self.rules.swap_remove(position).1)
    }

    fn failed(at: usize, outcome: StarOutcome) -> Self {
        Self { failure: Some((at, outcome)), rules: Vec::new() }
    }
}

impl Grader<'_> {
    pub(super) fn run_quick_tests(&self, subject: &TestSubject) -> Result<QuickResults, Failure> {
        let end = self.find_end_of_quick_tests(subject)?;
        let last = self.last_failure();
        let (is_rule, is_required) = match &last {
            Some(last) => (matches!(last.test, FailedTest::Rule { .. }), last.star < end),
            None => (false, false),
        };

        let retry = |is_due: bool| match last.as_ref().filter(|_| is_due) {
            Some(last) => self.retry_last_failure(subject, last, is_required),
            None => Ok(None),
        };
        if let Some((at, outcome)) = retry(is_rule || !is_required)? {
            return Ok(QuickResults::failed(at, outcome));
        }

        let mut results = match subject {
            TestSubject::Service(service) => self.check_rules_before(service, end)?,
            TestSubject::Node(_) => QuickResults::default(),
        };
        if results.failure.is_none() && results.rules.iter().all(|(_, outcome)| is_held(outcome)) {
            results.failure = retry(is_required && !is_rule)?;
        }
        Ok(results)
    }

    /// Checks the rules of the stars before the one at index `end`, until some do not hold.
    fn check_rules_before(&self, service: &Service, end: usize) -> Result<QuickResults, Failure> {
        let begin = |at: usize| {
            let title = &self.metadata.star[at].title;
            let ticker = StatusTicker::for_star(at + 1, title, self.listener);
            ticker.begin_step("rules");
            ticker
        };

        let mut begun = Vec::new();
        for at in (self.selected_stars().start..end).take_while(|_| !stop::is_requested()) {
            let Some(rules) = self.star_rules(at) else { break };
            let _ticker = begin(at);
            match rules.check_short(&service.for_rules()?)? {
                RulesOutcome::Broken(violation) if !violation.is_at_start => {
                    return Ok(self.end_at_rule(at, violation));
                }
                outcome if is_held(&outcome) => begun.push((at, rules, outcome)),
                outcome => {
                    begun.push((at, rules, outcome));
                    break;
                }
            }
        }

        let mut results = QuickResults::default();
        for (at, rules, earlier) in begun.into_iter().take_while(|_| !stop::is_requested()) {
            let _ticker = begin(at);
            match rules.check_rest(&service.for_rules()?, earlier)? {
                RulesOutcome::Broken(violation) if !violation.is_at_start => {
                    return Ok(self.end_at_rule(at, violation));
                }
                outcome if is_held(&outcome) => results.rules.push((at, outcome)),
                outcome => {
                    results.rules.push((at, outcome));
                    break;
                }
            }
        }
        Ok(results)
    }

    fn end_at_rule(&self, at: usize, violation: Violation) -> QuickResults {
        self.remember_failure(at, FailedTest::Rule { title: violation.title.clone() });
        QuickResults::failed(at, StarOutcome::BrokenRule(violation, None))
    }

    /// Returns the index after the last star whose failure may end the check before the earlier
    /// stars have been tested.
    fn find_end_of_quick_tests(&self, subject: &TestSubject) -> Result<usize, Failure> {
        let stars = self.selected_stars();
        if !self.begins_with_rules(subject) {
            return Ok(stars.start);
        }
        // Scripts and the page get a result for each star.
        if self.args.star.is_some() || self.args.json || self.listener.is_some() {
            return Ok(stars.start + 1);
        }

        // A learner at a terminal sees each new star as soon as the program deserves it.
        let required = stars.end.min(STARS_TO_PASS.into());
        let next = self.count_saved_stars()? + 1;
        Ok(if io::stdout().is_terminal() { required.min(next) } else { required })
    }

    fn count_saved_stars(&self) -> Result<usize, Failure> {
        Ok(Progress::read(&self.location.course_dir)?.stars(self.location.lesson).into())
    }

    /// Returns the indices of the stars to test, and reports those that a quick failure precedes.
    pub(super) fn find_remaining_stars(
        &self,
        quick: &QuickResults,
    ) -> Result<Range<usize>, Failure> {
        let mut stars = self.selected_stars();
        if let Some((at, _)) = quick.failure.as_ref().filter(|_| !stop::is_requested()) {
            self.report_postponed_stars(*at)?;
            stars.start = *at;
        }
        Ok(stars)
    }

    /// Prints a row for each star before the one at index `at`, whose failure has ended the check.
    fn report_postponed_stars(&self, at: usize) -> Result<(), Failure> {
        let saved = self.count_saved_stars()?;
        let stars = self.metadata.star.iter().zip(1..).take(at).skip(self.selected_stars().start);
        for (star, number) in stars {
            let (marks, title) = ("★".repeat(number), &star.title);
            let note = match number <= saved {
                true => "earned before; not tested again".to_owned(),
                false => format!("not tested; use --star {number}"),
            };
            print_stdout(&format!("  {marks:<4} {title:<36} {}", Painter::stdout().faint(&note)))?;
        }
        Ok(())
    }
}

const fn is_held(outcome: &RulesOutcome) -> bool {
    matches!(outcome, RulesOutcome::Held { .. })
}
