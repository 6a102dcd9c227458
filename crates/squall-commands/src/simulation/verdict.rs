//! The provisional verdict of a run in progress: either a violation, or none so far.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_workbench::{RunVerdict, check_run};
use squall_world::{Plan, Report};

use super::cause_search::CauseSearch;
use squall_terminal::out::escape_for_display;

/// Checking may use at most 1/`CHECK_TIME_DIVISOR` of the elapsed time.
const CHECK_TIME_DIVISOR: u32 = 20;
/// The verdict shown until a violation is found.
const NO_VIOLATION: &str = "nothing broken so far";

/// The verdict so far.
#[derive(Debug)]
pub(super) struct ProvisionalVerdict {
    verdict: Value,
    /// Whether the verdict can no longer change.
    is_final: bool,
    /// Whether other programs send requests too, so that there can be no verdict.
    is_unchecked: bool,
    /// Whether the terminal has reported the violation.
    is_reported: bool,
    /// The event count at the last check, when that check started, and how long it took.
    checked_event_count: u64,
    last_check: Option<(Instant, Duration)>,
    /// The search for the actions that caused the violation.
    pub(super) cause_search: Option<CauseSearch>,
}

impl Default for ProvisionalVerdict {
    fn default() -> Self {
        let verdict = json!({ "word": NO_VIOLATION, "promises": [] });
        Self {
            verdict,
            is_final: false,
            is_unchecked: false,
            is_reported: false,
            checked_event_count: 0,
            last_check: None,
            cause_search: None,
        }
    }
}

impl ProvisionalVerdict {
    pub(super) fn new(plan: &Plan) -> Self {
        if !crate::platform::keeps_ports(plan) {
            return Self::default();
        }
        let label = RunVerdict::Unknown.as_str();
        let finished = json!({ "word": label, "text": "Nothing is checked in this run" });
        let verdict = json!({ "word": label, "promises": [], "finished": finished });
        Self { verdict, is_final: true, is_unchecked: true, ..Self::default() }
    }

    pub(super) fn poll_json(&mut self) -> Value {
        if let Some(needed) = self.cause_search.as_ref().and_then(CauseSearch::try_take_result) {
            self.verdict["needed"] = needed;
        }
        self.verdict.clone()
    }

    /// Sets the final verdict of the whole run.
    pub(super) fn finalize(&mut self, verdict: Value) {
        if !self.is_unchecked {
            (self.verdict, self.is_final, self.cause_search) = (verdict, true, None);
        }
    }

    /// Returns whether there is a violation for which no search has been started.
    pub(super) fn needs_cause_search(&self) -> bool {
        self.cause_search.is_none() && self.is_broken()
    }

    pub(super) fn is_broken(&self) -> bool {
        self.verdict["word"] == RunVerdict::Broken.as_str()
    }

    /// Registers the search that will explain the violation.
    pub(super) fn set_cause_search(&mut self, needed: CauseSearch) {
        self.cause_search = Some(needed);
    }

    /// Returns the description of the violation, the first time only.
    pub(super) fn take_violation_message(&mut self) -> Option<String> {
        let is_new = self.is_final && !std::mem::replace(&mut self.is_reported, self.is_final);
        let text = self.verdict["text"].as_str().filter(|_| is_new)?;
        Some(escape_for_display(text).into_owned())
    }

    /// Returns whether another check fits the time budget and could change the verdict.
    pub(super) fn is_check_due(&self) -> bool {
        let is_early =
            self.last_check.is_some_and(|(at, took)| at.elapsed() < took * CHECK_TIME_DIVISOR);
        !is_early && !self.is_final
    }

    /// Checks the history so far. A violation is final, since later events cannot undo it.
    pub(super) fn check_history(&mut self, plan: &Plan, so_far: Report) {
        if self.is_final || self.checked_event_count == so_far.events {
            return;
        }
        let (begun, events) = (Instant::now(), so_far.events);
        let checked = check_run(plan, so_far);
        let results: Value = serde_json::from_str(&checked.results.to_json()).unwrap_or_default();
        self.verdict = crate::saved::page_verdict(&results, plan);
        if checked.verdict == RunVerdict::Broken {
            self.is_final = true;
        } else {
            self.verdict["word"] = NO_VIOLATION.into();
        }
        (self.checked_event_count, self.last_check) = (events, Some((begun, begun.elapsed())));
    }
}
