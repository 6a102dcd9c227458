//! What the runs of a command have shown besides a failure. [`Observation`] says what each kind
//! means for the verdict, and the report of a command has no other warnings.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_terminal::out::{escape_for_display, pluralize};
use squall_terminal::stop;
use squall_workbench::{Consequence, Observation, RunVerdict};

use super::report::Report;
use super::runner::Details;
use crate::hunt::{Observed, write_row};
use crate::replay::list_names;

const HIDDEN_FAILURE: &str = "The output shows a failed test, but the command exited with 0. A \
    pipe has the status of its last program, so remove anything like | tee from the command. If \
    that output is expected, add --accept hidden-failure.";

#[derive(Default)]
pub(super) struct Observations {
    /// The observations that count for the verdict.
    unaccepted: Vec<Observed>,
    /// The other observations, each with its entry of `--accept`.
    accepted: Vec<(String, Observed)>,
}

impl Observations {
    pub(super) fn write_rows(&self, out: &mut String) {
        for (_, observed) in &self.accepted {
            write_row("accepted", &escape_for_display(&observed.describe()), out);
        }
        for observed in &self.unaccepted {
            observed.write_rows(out);
        }
    }

    pub(super) fn to_json(&self) -> Value {
        self.unaccepted.iter().map(Observed::to_json).collect()
    }

    /// Returns the texts of the rows that are labeled as warnings.
    pub(super) fn warnings(&self) -> Vec<String> {
        let is_warning = |observed: &&Observed| {
            observed.kind.consequence() == Consequence::Harmless
                && observed.kind != Observation::NeverTrue
        };
        self.unaccepted.iter().filter(is_warning).map(Observed::describe).collect()
    }

    /// Returns the number of observations for each entry of `--accept` that has matched.
    pub(super) fn accepted_counts(&self) -> BTreeMap<&str, u64> {
        let mut counts = BTreeMap::new();
        for (entry, _) in &self.accepted {
            *counts.entry(entry.as_str()).or_default() += 1;
        }
        counts
    }
}

impl Report {
    /// Records an observation for each text. One with an empty text cannot be accepted.
    pub(super) fn observe(&mut self, kind: Observation, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            let observed = Observed::new(kind, text);
            match observed.find_acceptance(&self.plan.accepted) {
                Some(entry) => self.observations.accepted.push((entry.to_owned(), observed)),
                None => self.observations.unaccepted.push(observed),
            }
        }
    }

    /// Adds the observations about all runs, and derives the verdict. Call it once, after the last
    /// run. Any later observation must be harmless.
    pub(super) fn decide(&mut self) {
        self.observe_outcome();
        self.observe_limits();
        if matches!(self.verdict, RunVerdict::Broken | RunVerdict::NodeError) {
            return;
        }

        let kinds = self.observations.unaccepted.iter().map(|observed| observed.kind);
        let decisive = kinds.max_by_key(|kind| kind.best_verdict());
        let verdict = decisive.map_or(RunVerdict::Held, Observation::best_verdict);
        assert!(verdict >= self.verdict, "every outcome except a pass has an observation");

        // The other outcomes have conclusions of their own.
        if let Some(kind) = decisive.filter(|_| verdict > self.verdict) {
            let is_hidden = kind == Observation::HiddenFailure;
            let text = if is_hidden { HIDDEN_FAILURE } else { kind.reason() };
            text.clone_into(&mut self.conclusion);
        }
        self.verdict = verdict;
    }

    /// Records why the runs neither pass nor fail, or why their pass is in doubt.
    fn observe_outcome(&mut self) {
        match self.verdict {
            RunVerdict::Broken | RunVerdict::NodeError => {}
            _ if stop::is_requested() => self.observe(Observation::Interrupted, [String::new()]),
            RunVerdict::NotExercised => self.observe(Observation::NoTests, [String::new()]),
            RunVerdict::Unknown => {
                self.observe(Observation::UndecidedCommand, [String::new()]);
                self.observe(Observation::SimulationGap, self.describe_gaps());
            }
            RunVerdict::Held => {
                if self.tally.has_hidden_failure {
                    let text = "a test failed in a run that exited with 0";
                    self.observe(Observation::HiddenFailure, [text.to_owned()]);
                }
                if self.tally.untested_runs > 0 {
                    let runs = pluralize(self.tally.untested_runs, "run");
                    let text = format!("{runs} skipped all tests, or found none");
                    self.observe(Observation::SkippedRuns, [text]);
                }
            }
        }
    }

    /// Records what the runs have lacked or have never reached, whatever their outcome.
    fn observe_limits(&mut self) {
        let unmet = self.tally.goals.iter().filter(|(_, runs)| **runs == 0);
        let unmet = Vec::from_iter(unmet.map(|(name, _)| format!("sometimes {name}")));
        self.observe(Observation::NeverTrue, unmet);

        let services = self.tally.missing_services.iter().map(String::as_str);
        let refusals = Vec::from_iter(services.map(describe_refusal));
        self.observe(Observation::MissingService, refusals);

        if !self.is_simulated {
            let text = "a run in real time cannot be replayed exactly, and changes the real files";
            self.observe(Observation::RealTime, [text.to_owned()]);
        }
    }

    /// Describes the features and servers that the deciding run has lacked, apart from services.
    fn describe_gaps(&self) -> Vec<String> {
        let Some(run) = &self.run else { return Vec::new() };
        let result = &Details::of(run).result;

        let features = result.missing_features.iter().map(String::as_str);
        let features = features.filter(|name| !self.tally.missing_services.contains(*name));
        let mut gaps = Vec::from_iter(features.map(describe_refusal));
        gaps.sort_unstable();
        gaps.dedup();

        let endpoints = Vec::from_iter(result.unserved_endpoints().map(str::to_owned));
        if !endpoints.is_empty() {
            gaps.push(format!("it found no server at {}", list_names(&endpoints)));
        }
        gaps
    }
}

fn describe_refusal(feature: &str) -> String {
    format!("the command was refused {feature}")
}
