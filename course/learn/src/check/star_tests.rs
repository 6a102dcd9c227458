//! Performs the tests of one star: its runs, its rules and its searches.

use std::fs;
use std::sync::Arc;

use squall_commands::hunt::try_find_violation;
use squall_commands::test::DecidingRun;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_world::ClockKind;

use super::last_failure::FailedTest;
use super::{Grader, SkippedTests, StartFailure, TestSubject};
use crate::exceptions::find_first_exception;
use crate::hints::broken_invariant;
use crate::project::Service;
use crate::rules::{self, Rules, RulesOutcome, TestedProgram, Violation};
use crate::status_line::StatusTicker;
use crate::{debugging, new, platform};

/// The finding for an incomplete setup, whose time limit is in real time even in a simulation.
const SETUP_FINDING: &str = "SQ03";
/// The finding for an unexpected exit.
const EXIT_FINDING: &str = "SQ06";
/// The factor by which a search is longer if it replaces rules that could not run.
pub(super) const LONGER_SEARCH_FACTOR: u64 = 10;

/// The outcome of a star's tests.
pub(super) enum StarOutcome {
    /// The first run that did not hold, or else the main run.
    Run(Box<DecidingRun>),
    /// A broken rule, and the run that had failed before, if one had.
    BrokenRule(Violation, Option<Box<DecidingRun>>),
    /// A run whose servers got nowhere, and a broken rule that may explain it.
    Livelock(Box<DecidingRun>, Violation),
    NotStarted(StartFailure),
    /// A test failed in real time, but the machine is busy, as described.
    Busy(String),
}

impl StarOutcome {
    /// Returns the outcome of a run that did not hold.
    pub(super) fn from_failure(run: DecidingRun) -> Self {
        let findings = || run.judged.findings.iter().map(|(finding, _)| finding);
        // Load can make a request or the setup time out, and a node may exit because of that.
        let has_exited =
            findings().any(|it| it.code == EXIT_FINDING) || !run.judged.exits.is_empty();
        let has_own_error = find_first_exception(&run).map_or(has_exited, |(_, it)| {
            it.is_programming_error() || has_exited && !it.error.to_lowercase().contains("timeout")
        });
        let is_doubtful = !has_own_error
            && (run.plan.clock == ClockKind::Wall || findings().any(|it| it.code == SETUP_FINDING));
        let load = is_doubtful.then(platform::describe_if_busy).flatten();
        load.map_or_else(|| Self::Run(run.into()), Self::Busy)
    }
}

impl Grader<'_> {
    /// Returns whether the rules precede the runs, which take far longer for a service. A broken
    /// rule would name the cause of a debugging exercise's bug.
    pub(super) fn begins_with_rules(&self, subject: &TestSubject) -> bool {
        matches!(subject, TestSubject::Service(_))
            && !debugging::is_exercise_dir(&self.location.dir)
    }

    /// Tests the star at index `at`. `rules` is the result of its rules, if that is known.
    pub(super) fn test_star(
        &self,
        subject: &TestSubject,
        at: usize,
        rules: Option<RulesOutcome>,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        match subject {
            TestSubject::Service(service) if self.begins_with_rules(subject) => {
                let rules = match rules {
                    Some(outcome) => self.record_rules(outcome, at, skipped),
                    None => self.check_rules(&service.for_rules()?, at, skipped, ticker)?,
                };
                self.test_after_rules((subject, service), at, rules, skipped, ticker)
            }
            _ => self.test_runs_first(subject, at, skipped, ticker),
        }
    }

    /// `failure` is that of the rules.
    fn test_after_rules(
        &self,
        (subject, service): (&TestSubject, &Service),
        at: usize,
        failure: Option<StarOutcome>,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        // A run explains a failed start better, and may find a failure on a busy machine too.
        let failure = match failure {
            Some(StarOutcome::BrokenRule(violation, run)) if !violation.is_at_start => {
                return Ok(StarOutcome::BrokenRule(violation, run));
            }
            other => other,
        };

        let main =
            match service.evaluate_star((at, &self.metadata.star[at].run), skipped, ticker)? {
                Ok(main) => main,
                Err(failure) => return Ok(StarOutcome::NotStarted(failure)),
            };
        if main.judged.verdict != RunVerdict::Held {
            self.remember_failure(at, FailedTest::Run { index: 0, seed: main.plan.seed });
            return self.diagnose_after_rules(main, service, at, ticker);
        } else if let Some(failure) = failure {
            return Ok(failure);
        }
        Ok(self.search(subject, at, skipped, ticker)?.unwrap_or(StarOutcome::Run(main.into())))
    }

    /// Like [`Self::diagnose`], if the rules of this star have been checked.
    fn diagnose_after_rules(
        &self,
        run: DecidingRun,
        service: &Service,
        at: usize,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        match run.judged.livelock() {
            Some(_) => self.diagnose(run, &service.for_rules()?, at, ticker),
            None => Ok(StarOutcome::from_failure(run)),
        }
    }

    fn test_runs_first(
        &self,
        subject: &TestSubject,
        at: usize,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        let star = &self.metadata.star[at];
        let (index, main, under_test) = match subject {
            TestSubject::Node(program) => {
                let tests = star.tests(self.metadata, program, &self.invariants_flag(at))?;
                let (index, main) = star.evaluate(&tests, skipped, ticker)?;
                let plan = Arc::clone(&main.plan);
                (index, main, TestedProgram::Node(plan))
            }
            TestSubject::Service(service) => {
                match service.evaluate_star((at, &star.run), skipped, ticker)? {
                    Ok(main) => (0, main, service.for_rules()?),
                    Err(failure) => return Ok(StarOutcome::NotStarted(failure)),
                }
            }
        };
        if main.judged.verdict != RunVerdict::Held {
            self.remember_failure(at, FailedTest::Run { index, seed: main.plan.seed });
            return self.diagnose(main, &under_test, at, ticker);
        }

        // A broken rule would name the cause of the bug, so a debugging exercise searches first.
        let searches_first = debugging::is_exercise_dir(&self.location.dir);
        for is_search in [searches_first, !searches_first] {
            let failure = match is_search {
                true => self.search(subject, at, skipped, ticker)?,
                false => self.check_rules(&under_test, at, skipped, ticker)?,
            };
            if let Some(mut failure) = failure {
                // A rule may end before the faulty code raises its exception, whereas the main run
                // may hold in spite of it. Servers also log exceptions for the run's faults.
                if let StarOutcome::BrokenRule(violation, _) = &mut failure
                    && violation.exception.is_none()
                    && !main.plan.has_servers()
                {
                    violation.exception = find_first_exception(&main).map(|(_, it)| it);
                }
                return Ok(failure);
            }
        }
        Ok(StarOutcome::Run(main.into()))
    }

    /// Returns the most precise account of a failed run: a broken rule names its mistake, whereas
    /// the hint for a run can only list likely causes.
    fn diagnose(
        &self,
        run: DecidingRun,
        program: &TestedProgram,
        at: usize,
        ticker: &StatusTicker,
    ) -> Result<StarOutcome, Failure> {
        let is_livelock = run.judged.livelock().is_some();
        let is_precise = run.judged.verdict == RunVerdict::NodeError && !is_livelock
            || find_first_exception(&run).is_some()
            || broken_invariant(&run.judged).is_some();
        // The lesson's text explains the starter's run, and a hidden bug must stay hidden.
        let is_wanted = !self.args.json
            && !self.is_unchanged_starter()
            && !debugging::is_exercise_dir(&self.location.dir);

        if !is_wanted || is_precise {
            return Ok(StarOutcome::from_failure(run));
        }

        if is_livelock {
            if let Some(violation) = self.find_rule_behind_livelock(program, at, ticker)? {
                return Ok(StarOutcome::Livelock(run.into(), violation));
            }
        } else if let Some(StarOutcome::BrokenRule(violation, _)) =
            self.check_rules(program, at, &mut SkippedTests::default(), ticker)?
        {
            return Ok(StarOutcome::BrokenRule(violation, Some(run.into())));
        }
        Ok(StarOutcome::from_failure(run))
    }

    pub(super) fn is_unchanged_starter(&self) -> bool {
        let main = new::find_main_file(&self.location.dir).filter(|_| self.args.bin.is_none());
        let source = main.and_then(|path| fs::read_to_string(path).ok()).unwrap_or_default();

        // The first line names a computer's interpreter.
        let is_same = |starter: &str| starter.lines().skip(1).eq(source.lines().skip(1));
        let mut starters = self.location.lesson.programs.iter().filter_map(platform::read_starter);
        source.lines().count() > 1 && starters.any(is_same)
    }

    /// Returns the rules of the star at index `at`.
    pub(super) fn star_rules(&self, at: usize) -> Option<Rules<'static>> {
        let is_strict = self.location.has_specification();
        Some(Rules::new(self.location.lesson.file(rules::RULES_FILE)?, at + 1, is_strict))
    }

    pub(super) fn invariants_flag(&self, at: usize) -> String {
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
        Ok(self.record_rules(rules.check(program)?, at, skipped_tests))
    }

    /// Returns the failure of a star's rules, or notes which of them were skipped.
    fn record_rules(
        &self,
        outcome: RulesOutcome,
        at: usize,
        skipped_tests: &mut SkippedTests,
    ) -> Option<StarOutcome> {
        match outcome {
            RulesOutcome::Broken(violation) => {
                self.remember_failure(at, FailedTest::Rule { title: violation.title.clone() });
                Some(StarOutcome::BrokenRule(violation, None))
            }
            RulesOutcome::Busy(why) => Some(StarOutcome::Busy(why)),
            RulesOutcome::Held { count, skipped, used_real_time } => {
                skipped_tests.has_real_time_rules = used_real_time;
                skipped_tests.rules_count += count;
                skipped_tests.rules.extend(skipped);
                None
            }
        }
    }

    /// Performs the star's searches, with more runs if a rule or an invariant was skipped.
    fn search(
        &self,
        subject: &TestSubject,
        at: usize,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<Option<StarOutcome>, Failure> {
        if !skipped.needs_longer_search() {
            let failure = self.hunt(subject, at, 1, skipped, ticker)?;

            // Only a search shows whether the invariants can read the program's messages.
            skipped.add_invariants(rules::take_skipped_invariants());
            if failure.is_some() || !skipped.needs_longer_search() {
                return Ok(failure);
            }
        }
        self.hunt(subject, at, LONGER_SEARCH_FACTOR, skipped, ticker)
    }

    /// Performs each of the star's hunts with `factor` times its runs.
    fn hunt(
        &self,
        subject: &TestSubject,
        at: usize,
        factor: u64,
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<Option<StarOutcome>, Failure> {
        let star = &self.metadata.star[at];
        let seed = self.parse_seed()?.map(|seed| format!("--seed {seed}")).unwrap_or_default();
        let further = format!("{seed} {}", self.invariants_flag(at));
        for (index, flags) in star.hunt.iter().enumerate().take_while(|_| !stop::is_requested()) {
            let kind = if factor > 1 { "longer search" } else { "search" };
            ticker.begin_step(&format!("{kind} {} of {}", index + 1, star.hunt.len()));

            let (flags, runs) = multiply_runs(flags, factor);
            let result = match subject {
                TestSubject::Node(program) => {
                    let words = star.command_args((&flags, &further), self.metadata, program);
                    try_find_violation(&words)?
                }
                TestSubject::Service(service) => service.search(&format!("{flags} {further}"))?,
            };
            match result {
                Ok(None) if factor > 1 => skipped.substitute_runs += runs,
                Ok(None) => {}
                Ok(Some(found)) => {
                    self.remember_failure(at, FailedTest::Search { index, is_longer: factor > 1 });
                    return Ok(Some(StarOutcome::from_failure(found)));
                }
                Err(why) => {
                    skipped.search = why.lines().next().unwrap_or_default().to_owned().into();
                }
            }
        }
        Ok(None)
    }
}

/// Returns a hunt's flags with `factor` times its `--runs`, and that number of runs.
pub(super) fn multiply_runs(flags: &str, factor: u64) -> (String, u64) {
    let mut words: Vec<_> = flags.split_whitespace().map(str::to_owned).collect();
    let mut runs = 0;
    if let Some(value) = words.iter_mut().skip_while(|word| *word != "--runs").nth(1)
        && let Ok(usual) = value.parse::<u64>()
    {
        runs = usual.saturating_mul(factor);
        *value = runs.to_string();
    }
    (words.join(" "), runs)
}
