//! Accumulates what the runs of a hunt, or its shards, have tried.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use squall_workbench::hunt::{DismissalReason, FunctionOutcomes, HuntRun};
use squall_workbench::server_hunt::{Coverage, SearchedRun};
use squall_world::Finding;
use squall_world::real::{SKIPPED_TESTS, UNLISTED_STATUS};
use squall_world::variations::Variation;

use super::thoroughness::Thoroughness;
use crate::test::Warnings;

/// The strategies for nodes that are listed even without a run. Older shards have no others.
const NODE_STRATEGIES: [&str; 3] = ["scheduled", "reactive", "branch"];
const TINY: &str = "tiny";

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct HuntTally {
    pub(crate) runs: u64,
    pub(crate) reactive_runs: u64,
    /// The tiny runs that preceded the others. Their operations and faults are not counted.
    #[serde(default)]
    pub(crate) tiny_runs: u64,
    /// The number of runs with each verdict.
    pub(crate) verdicts: BTreeMap<String, u64>,
    /// The cluster sizes.
    pub(crate) sizes: BTreeSet<usize>,
    pub(crate) operations: u64,
    pub(crate) faults: BTreeMap<String, u64>,
    /// The number of runs in which each `sometimes` assertion was true.
    pub(crate) goals: BTreeMap<String, u64>,
    pub(super) functions: BTreeMap<String, FunctionOutcomes>,
    /// Whether any read returned a written value, or `None` if no read succeeded.
    #[serde(default)]
    pub(crate) has_read_data: Option<bool>,
    /// Whether any replica sent a message, or `None` if no run had several.
    #[serde(default)]
    pub(crate) has_peer_messages: Option<bool>,
    pub(crate) warnings: Warnings,
    /// The number of runs that failed only with the default recovery time.
    pub(crate) slow_recoveries: u64,
    /// The number of runs that failed, but passed when they were repeated.
    pub(crate) not_reproduced: u64,
    #[serde(default)]
    pub(crate) thoroughness: Thoroughness,
    /// Only hunts on simulated servers have these, and they are never merged.
    #[serde(skip)]
    pub(crate) coverage: Coverage,
    #[serde(skip)]
    pub(crate) variations: BTreeSet<String>,
    /// The runs of each strategy of a hunt on servers.
    #[serde(skip)]
    server_strategies: BTreeMap<String, u64>,
    /// The runs and the events of each strategy of a hunt on nodes.
    #[serde(default)]
    node_strategies: BTreeMap<String, u64>,
    #[serde(default)]
    pub(crate) strategy_events: BTreeMap<String, u64>,
    /// For each entry of `accept` or `--accept`, the number of runs that passed because of it.
    #[serde(default)]
    pub(crate) accepted: BTreeMap<String, u64>,
    /// The description of each status that a mapping lacks, and that description with its remedy.
    #[serde(skip)]
    pub(crate) unlisted_statuses: BTreeMap<String, String>,
    /// The strategy of the first run that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) finding_strategy: Option<String>,
    /// The most tests that the drivers have skipped in one run.
    #[serde(skip)]
    pub(crate) skipped_tests: u64,
}

impl HuntTally {
    pub(crate) fn add(&mut self, run: &HuntRun) {
        let mut warnings = Warnings::default();
        warnings.add(run.number, &run.exceptions);
        if let Some((_, exceptions)) = &run.tiny_runs.exceptions
            && run.exceptions.is_empty()
        {
            warnings.add(run.number, exceptions);
        }
        let mut goals = BTreeMap::<String, u64>::new();
        for (name, count) in run.goals.iter().chain(&run.tiny_runs.goals) {
            *goals.entry(name.clone()).or_default() |= u64::from(*count > 0);
        }
        self.merge(Self {
            runs: 1,
            reactive_runs: run.is_reactive.into(),
            tiny_runs: run.tiny_runs.count,
            verdicts: [(run.verdict.as_str().to_owned(), 1)].into(),
            sizes: [run.nodes].into(),
            operations: run.operations,
            faults: run.faults.clone(),
            goals,
            functions: run.functions.clone(),
            has_read_data: run.has_read_data,
            has_peer_messages: run.has_peer_messages,
            warnings,
            node_strategies: [(run.strategy.to_owned(), 1)].into(),
            accepted: run.accepted.iter().map(|entry| (entry.clone(), 1)).collect(),
            thoroughness: Thoroughness::of_run(run),
            slow_recoveries: (run.dismissal == Some(DismissalReason::SlowRecovery)).into(),
            not_reproduced: (run.dismissal == Some(DismissalReason::NotReproduced)).into(),
            ..Self::default()
        });
        self.variations.extend(run.plan.variations().into_iter().map(Variation::name));
        for (strategy, events) in [(run.strategy, run.events), (TINY, run.tiny_runs.events)] {
            if events > 0 {
                *self.strategy_events.entry(strategy.to_owned()).or_default() += events;
            }
        }
        if run.finding.is_some() {
            self.finding_strategy.get_or_insert_with(|| run.strategy.to_owned());
        }
    }

    pub(crate) fn add_server_run(&mut self, result: &SearchedRun) {
        self.add(&result.summary);
        self.coverage = result.coverage;

        let strategy = result.strategy.name();
        *self.server_strategies.entry(strategy.to_owned()).or_default() += 1;
        if result.run.has_failed() {
            self.finding_strategy.get_or_insert_with(|| strategy.to_owned());
        }

        let skipped = result.run.checked.goals.get(SKIPPED_TESTS).copied().unwrap_or(0);
        self.skipped_tests = self.skipped_tests.max(skipped);

        let findings = result.run.checked.findings.iter().map(|(finding, _)| finding);
        let is_strict = result.run.plan.knobs.checks.fail_on_errors;
        for Finding { what, help, .. } in
            findings.filter(|it| is_strict && it.code == UNLISTED_STATUS)
        {
            self.unlisted_statuses.entry(what.clone()).or_insert_with(|| format!("{what}; {help}"));
        }
    }

    /// Returns the number of runs of each strategy.
    pub(crate) fn strategies(&self) -> BTreeMap<String, u64> {
        if !self.server_strategies.is_empty() {
            return self.server_strategies.clone();
        }
        if !self.node_strategies.is_empty() {
            let unused = NODE_STRATEGIES.map(|name| (name.to_owned(), 0));
            let mut strategies = BTreeMap::from(unused);
            strategies.extend(self.node_strategies.clone());
            return strategies;
        }

        let branches = self.thoroughness.branches;
        let scheduled = self.runs.saturating_sub(self.reactive_runs);
        let counts = [scheduled, self.reactive_runs.saturating_sub(branches), branches];
        NODE_STRATEGIES.map(str::to_owned).into_iter().zip(counts).collect()
    }

    /// Returns the functions that failed whenever they were called, each with its first error.
    pub(crate) fn always_failing_functions(&self) -> impl Iterator<Item = (&str, &str)> {
        let unserved = self.functions.iter().filter(|(_, it)| it.is_never_served());
        unserved.map(|(f, outcomes)| (f.as_str(), outcomes.error.as_deref().unwrap_or("")))
    }

    /// Adds the runs that follow this tally's.
    pub(crate) fn merge(&mut self, later: Self) {
        self.runs += later.runs;
        self.finding_strategy = self.finding_strategy.take().or(later.finding_strategy);
        self.reactive_runs += later.reactive_runs;
        self.tiny_runs += later.tiny_runs;
        self.sizes.extend(later.sizes);
        self.operations += later.operations;
        self.has_read_data = self.has_read_data.max(later.has_read_data);
        self.has_peer_messages = self.has_peer_messages.max(later.has_peer_messages);
        self.thoroughness.merge(later.thoroughness);
        self.warnings.merge(later.warnings);
        self.slow_recoveries += later.slow_recoveries;
        self.not_reproduced += later.not_reproduced;
        for (f, outcomes) in later.functions {
            self.functions.entry(f).or_default().merge(outcomes);
        }
        for (sums, counts) in [
            (&mut self.verdicts, later.verdicts),
            (&mut self.faults, later.faults),
            (&mut self.goals, later.goals),
            (&mut self.node_strategies, later.node_strategies),
            (&mut self.strategy_events, later.strategy_events),
            (&mut self.accepted, later.accepted),
        ] {
            counts.into_iter().for_each(|(name, count)| *sums.entry(name).or_default() += count);
        }
    }
}
