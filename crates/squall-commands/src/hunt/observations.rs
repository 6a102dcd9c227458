//! What a hunt has observed besides its findings. [`Observation`] says what each kind means for the
//! verdict, and a hunt has no other warnings.

use std::path::Path;

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, pluralize, quote_path};
use squall_terminal::stop;
use squall_workbench::{Consequence, Observation, RunVerdict, describe_idle_faults};
use squall_world::real::{RESTARTS, is_reserved_mark};

use super::report::{HuntOutcome, write_command_row, write_row};

/// One observation of a hunt, or of the runs of a command.
pub(crate) struct Observed {
    pub(crate) kind: Observation,
    /// Empty if the kind's reason says it all.
    text: String,
    /// A path or a command, which follows the text on a line of its own.
    pointer: Option<String>,
}

impl Observed {
    pub(crate) fn new(kind: Observation, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), pointer: None }
    }

    /// Returns the entry of `accepted` that matches. An observation without a text has none.
    pub(crate) fn find_acceptance<'a>(&self, accepted: &'a [String]) -> Option<&'a str> {
        self.kind.find_acceptance(&self.text, accepted).filter(|_| !self.text.is_empty())
    }

    pub(crate) fn write_rows(&self, out: &mut String) {
        if self.text.is_empty() {
            return;
        }
        let label = match self.kind.consequence() {
            _ if self.kind == Observation::NeverTrue => "never true",
            Consequence::Harmless => "warning",
            Consequence::NotExercised => "untested",
            _ => "unknown",
        };
        write_row(label, &escape_for_display(&self.text), out);
        self.pointer.iter().for_each(|pointer| write_command_row("", pointer, out));
    }

    pub(crate) fn to_json(&self) -> Value {
        let consequence = self.kind.consequence().name();
        json!({ "kind": self.kind.name(), "consequence": consequence, "text": self.describe() })
    }

    pub(crate) fn describe(&self) -> String {
        let text = if self.text.is_empty() { self.kind.reason() } else { &self.text };
        text.replace('\u{a0}', " ")
    }
}

impl HuntOutcome {
    /// Returns the observation that decides the verdict of a hunt without a finding, unless all
    /// are harmless.
    pub(super) fn decisive_observation(&self) -> Option<Observed> {
        let mut all = self.observations();
        all.retain(|it| it.kind.consequence() != Consequence::Harmless && self.finding.is_none());
        all.into_iter().rev().max_by_key(|it| it.kind.best_verdict())
    }

    /// Returns the observations that the user has not accepted. A finding makes those about the
    /// extent of the search irrelevant.
    pub(super) fn observations(&self) -> Vec<Observed> {
        let mut all = self.doubtful_runs();
        if self.finding.is_none() && self.failed_trial.is_none() {
            all.extend(self.untested_parts());
            all.extend(self.design_warnings());
        }
        all.extend(self.logged_errors());
        all.retain(|observed| observed.find_acceptance(&self.scope.accepted).is_none());

        // A run with an unlisted status has tested everything else.
        let has_verdict = self.tally.verdicts.contains_key(RunVerdict::Held.as_str());
        if self.finding.is_none() && !has_verdict && self.tally.unlisted_statuses.is_empty() {
            let kind = match self.counts.accepted.values().any(|count| *count > 0) {
                true => Observation::OnlyAcceptedRuns,
                false if self.tally.skipped_tests > 0 => Observation::OnlySkippedTests,
                false => Observation::NoVerdict,
            };
            all.push(Observed::new(kind, ""));
        }
        all
    }

    fn doubtful_runs(&self) -> Vec<Observed> {
        let tally = &self.tally;
        let is_interrupted = stop::is_requested() && self.finding.is_none();
        let mut all =
            Vec::from_iter(is_interrupted.then(|| Observed::new(Observation::Interrupted, "")));

        for (dir, why) in &self.undecided {
            let pointer = Some(quote_path(dir));
            all.push(Observed { pointer, ..Observed::new(Observation::UndecidedRun, why) });
        }
        if tally.not_reproduced > 0 {
            let text = format!(
                "{} failed, but passed when repeated: the node is not deterministic; try squall \
                 test",
                pluralize(tally.not_reproduced, "run")
            );
            all.push(Observed::new(Observation::NotReproduced, text));
        }
        for text in tally.unlisted_statuses.values().filter(|_| self.finding.is_none()) {
            all.push(Observed::new(Observation::UnlistedStatus, text));
        }
        if tally.slow_recoveries > 0 {
            let text = format!(
                "in {}, recovery took more than 10 s, as it does when a cache keeps a wrong value; \
                 to report that as a violation, add --recovery\u{a0}10",
                pluralize(tally.slow_recoveries, "run")
            );
            all.push(Observed::new(Observation::SlowRecovery, text));
        }
        all
    }

    fn untested_parts(&self) -> Vec<Observed> {
        let (scope, tally) = (&self.scope, &self.tally);
        let mut all = Vec::new();
        for (f, error) in tally.always_failing_functions() {
            let text = format!("every {f} request failed, the first with {error}");
            all.push(Observed::new(Observation::NeverServed, text));
        }

        // Another shard may have the runs that this one lacks.
        if scope.shard.is_some() {
            return all;
        }
        let more = if scope.asked.is_some() { "more\u{a0}--runs" } else { "a longer --budget" };
        if let Some(text) =
            describe_idle_faults(&scope.requested_faults, &tally.faults, &scope.accepted)
        {
            let text = format!("{text}; try {more}, or shorten the list in --nemesis");
            all.push(Observed::new(Observation::IdleFault, text));
        }
        if tally.has_read_data == Some(false) {
            let text = format!(
                "no read ever returned a written value; does the node store its writes? If so, \
                 try {more}, or add --accept\u{a0}{}",
                Observation::NoReadData.name()
            );
            all.push(Observed::new(Observation::NoReadData, text));
        }
        all
    }

    /// Returns the observations about behavior that is wrong in most designs, but not in all.
    fn design_warnings(&self) -> Vec<Observed> {
        let (scope, tally) = (&self.scope, &self.tally);
        let mut all = Vec::new();

        // The goals of built-in nodes include features that a workload never uses.
        let is_own = |name: &str| scope.has_program || scope.has_servers && !is_reserved_mark(name);
        for (name, _) in tally.goals.iter().filter(|(name, runs)| is_own(name) && **runs == 0) {
            all.push(Observed::new(Observation::NeverTrue, format!("sometimes {name}")));
        }
        // The report's counts show these two.
        if tally.skipped_tests > 0 {
            all.push(Observed::new(Observation::SkippedTests, ""));
        }
        if tally.goals.contains_key(RESTARTS) {
            all.push(Observed::new(Observation::PolicyRestart, ""));
        }
        if tally.has_peer_messages == Some(false) {
            let text = "the nodes never sent each other a message, so no write was replicated";
            all.push(Observed::new(Observation::NoPeerMessages, text));
        }
        if let Some(file) = &scope.unsynced_file {
            let text = format!(
                "the node wrote {file} and synced nothing in a trial run, so a power loss could \
                 undo its writes; to test that, use --nemesis\u{a0}power"
            );
            all.push(Observed::new(Observation::UnsyncedFile, text));
        }
        all
    }

    fn logged_errors(&self) -> Vec<Observed> {
        let kind = match self.scope.has_servers {
            true => Observation::ToleratedError,
            false => Observation::NodeException,
        };
        let lines = self.tally.warnings.to_lines("run");
        let mut all = Vec::from_iter(lines.into_iter().map(|line| Observed::new(kind, line)));

        let logs = |dir: &Path| format!("see {}/node-logs/", quote_path(dir));
        if let Some(last) = all.last_mut() {
            last.pointer = self.exception_run.as_deref().map(logs);
        }
        all
    }
}
