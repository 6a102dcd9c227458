//! The failure that the page's debugging view shows, and a fix's attempt at the same run.

use std::fs;
use std::path::PathBuf;

use serde::Deserialize;
use squall_commands::debug::{DebugSession, can_debug};
use squall_commands::test::DecidingRun;
use squall_debugger::Recording;
use squall_terminal::exit::Failure;
use squall_workbench::RunVerdict;

use crate::check::{rule_story, summarize};
use crate::exceptions::find_first_exception;
use crate::rules::{RuleRun, RulesOutcome, record_rule};

#[derive(Debug)]
pub(super) struct DebuggedFailure {
    /// The directory of a run, or `None` for the lesson's broken rule.
    pub(super) run: Option<PathBuf>,
    session: Option<DebugSession>,
}

/// The result of running changed code on the same failure.
pub(super) enum RetryResult {
    Passed,
    /// The reason, and the new failure if it can be debugged.
    Failed(String, Option<Box<DebuggedFailure>>),
}

impl DebuggedFailure {
    /// Returns the rule that the last check has found broken, or else `run` if it has failed.
    pub(super) fn find(run: Option<PathBuf>) -> Option<Self> {
        if rule_story::recording_path().is_file() {
            return Some(Self { run: None, session: None });
        }
        Self::from_run(run?)
    }

    fn from_run(dir: PathBuf) -> Option<Self> {
        can_debug(&dir).then_some(Self { run: Some(dir), session: None })
    }

    pub(super) fn ask(&mut self, question: &str) -> Result<String, Failure> {
        let session = match (self.session.take(), &self.run) {
            (Some(session), _) => session,
            (None, Some(dir)) => DebugSession::open_run(dir)?,
            (None, None) => DebugSession::open_rule(&rule_story::recording_path(), record_rule)?,
        };
        self.session.insert(session).ask(question)
    }

    /// Runs the same plan or rule. The caller has built the program.
    pub(super) fn retry(&self) -> Result<RetryResult, Failure> {
        let Some(dir) = &self.run else { return retry_rule() };
        let run = DecidingRun::replay(dir)?;
        if run.judged.verdict == RunVerdict::Held {
            return Ok(RetryResult::Passed);
        }

        let exception = find_first_exception(&run).map(|(_, it)| it.to_string());
        let why = exception.or_else(|| summarize(&run.judged));
        let why =
            why.unwrap_or_else(|| format!("The verdict is now: {}.", run.judged.verdict.as_str()));
        // A run that a syntax error has cut short must not replace the one that shows the bug.
        let has_started = !run.judged.history.events.is_empty();
        let failure = Self::from_run(run.dir().canonicalize()?).filter(|_| has_started);
        Ok(RetryResult::Failed(why, failure.map(Box::new)))
    }
}

fn retry_rule() -> Result<RetryResult, Failure> {
    let missing = || Failure::no_input("the failure is no longer saved; check again");
    let bytes = fs::read(rule_story::recording_path()).map_err(|_| missing())?;
    let origin = Recording::parse(&bytes).map_err(|_| missing())?.origin;

    Ok(match RuleRun::deserialize(origin).map_err(|_| missing())?.check()? {
        RulesOutcome::Held { skipped, .. } => match skipped.first() {
            Some(rule) => {
                RetryResult::Failed(format!("The rule could not run. {}", rule.why), None)
            }
            None => RetryResult::Passed,
        },
        RulesOutcome::Busy(why) => {
            RetryResult::Failed(format!("The rule did not pass, but {why}."), None)
        }
        RulesOutcome::Broken(violation) => {
            let failure =
                rule_story::record(&violation).ok().and_then(|_| DebuggedFailure::find(None));
            RetryResult::Failed(violation.summary(), failure.map(Box::new))
        }
    })
}
