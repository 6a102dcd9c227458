//! Hunts from `cargo test`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use squall_terminal::out::pluralize;

use super::{Trial, TrialFinding, expect};
use crate::plan::RunError;
use crate::plan::generate::Clock;
use crate::plan::settings::{Setting, Settings};
use crate::search::hunt::{Depth, DismissalReason, FunctionOutcomes, Hunt, HuntRun, Limits};
use crate::verdict::observations::{Observation, describe_idle_faults};
use crate::verdict::results::RunVerdict;

/// The result of [`Trial::hunt`]. It is displayed as its report.
#[derive(Debug, Default)]
#[must_use = "a hunt fails its test only through `assert_held`"]
#[non_exhaustive]
pub struct HuntReport {
    /// The number of runs, up to and including a failing one.
    pub runs: u64,
    /// The number of faults that took effect, by kind.
    pub faults: BTreeMap<String, u64>,
    /// The first failing run.
    pub finding: Option<TrialFinding>,
    has_held: bool,
    has_read_data: Option<bool>,
    /// The faults that the test has chosen.
    requested: Vec<String>,
    functions: BTreeMap<String, FunctionOutcomes>,
    /// Whether restarts were left out because the node stores nothing.
    lacks_restarts: bool,
    /// The evidence that the node is not deterministic.
    divergence: Option<String>,
}

impl Trial {
    /// Sets the seed from which a hunt derives its runs. The default is 0.
    #[must_use]
    pub fn hunt_seed(self, hunt_seed: u64) -> Self {
        Self { hunt_seed, ..self }
    }

    /// Searches `runs` short runs for a violation, as `squall hunt --runs` does, and shrinks and
    /// saves the first one. The runs differ in size, load and faults, apart from the settings that
    /// you have chosen. The result does not depend on the machine.
    ///
    /// # Panics
    /// If the settings contradict each other.
    #[track_caller]
    pub fn hunt(&self, runs: u64) -> HuntReport {
        expect(self.try_hunt(runs))
    }

    fn try_hunt(&self, runs: u64) -> Result<HuntReport, RunError> {
        let mut settings = self.settings.clone();
        if !self.settings.is_fixed(Setting::FaultInterval) {
            settings.fault_interval_ms = Settings::NO_FAULT_INTERVAL;
        }
        let (node, never) = (Some(self.node.clone()), AtomicBool::new(false));
        let hunt =
            Hunt::with_own_node(settings, node, Depth::Full, Clock::Virtual, self.hunt_seed)?;
        let mut report = HuntReport {
            lacks_restarts: !hunt.stores_data() && !self.settings.is_fixed(Setting::Faults),
            requested: self.requested_faults(),
            ..HuntReport::default()
        };
        if let Some(divergence) = self.find_divergence(&Arc::new(hunt.ordinary_plan(0)))? {
            return Ok(HuntReport { divergence: Some(divergence.to_string()), ..report });
        }
        let (jobs, mut found) = (std::thread::available_parallelism().map_or(1, Into::into), None);
        hunt.search(&Limits::new(0..runs, None, jobs), &never, |mut run| {
            found = run.finding.take().map(|finding| (run.number, finding));
            report.add(run);
        })?;
        if let Some((number, finding)) = found {
            let plan = Arc::new(hunt.shrink(&finding, None, &never)?.plan);
            let (origin, checked) = (format!("in run {number} of the hunt"), self.run_plan(&plan)?);
            report.finding = Some(self.describe_failure(origin, plan, checked));
        }
        Ok(report)
    }
}

impl HuntReport {
    /// Passes if the hunt tested the guarantee and found no violation.
    ///
    /// # Panics
    /// If there is a finding, the node is not deterministic, or something was not tested.
    #[track_caller]
    pub fn assert_held(&self) {
        assert!(self.finding.is_none() && self.obstacle().is_none(), "{self}");
    }

    fn add(&mut self, run: HuntRun) {
        self.runs += 1;
        self.has_held |= run.verdict == RunVerdict::Held;
        self.has_read_data = self.has_read_data.max(run.has_read_data);
        for (kind, count) in run.faults {
            *self.faults.entry(kind).or_default() += count;
        }
        for (f, outcomes) in run.functions {
            self.functions.entry(f).or_default().merge(outcomes);
        }
        if run.dismissal == Some(DismissalReason::NotReproduced) {
            let why = format!("not deterministic: run {} failed, but passed again", run.number);
            self.divergence.get_or_insert(why);
        }
    }

    /// Returns why the absence of a finding means nothing.
    fn obstacle(&self) -> Option<String> {
        let unserved = self.functions.iter().find(|(_, outcomes)| outcomes.is_never_served());
        let unserved = unserved.map(|(f, outcomes)| {
            let error = outcomes.error.as_deref().unwrap_or_default();
            format!("every {f} request failed, the first with {error}")
        });
        let is_empty = self.has_read_data == Some(false);
        let observed = [
            (Observation::NeverServed, unserved),
            (Observation::NoVerdict, (!self.has_held).then(|| "no run gave a verdict".to_owned())),
            (Observation::IdleFault, describe_idle_faults(&self.requested, &self.faults, &[])),
            (Observation::NoReadData, is_empty.then(|| "no read returned data".to_owned())),
        ];
        self.divergence.clone().or_else(|| {
            let mut decisive = observed.into_iter().map(|(kind, text)| (kind.best_verdict(), text));
            decisive.find_map(|(verdict, text)| {
                let text = text.filter(|_| verdict != RunVerdict::Held)?;
                Some(format!("{}: {text}", verdict.as_str()))
            })
        })
    }
}

impl fmt::Display for HuntReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(finding) = &self.finding {
            return finding.fmt(f);
        } else if let Some(obstacle) = self.obstacle() {
            return f.write_str(&obstacle);
        }
        let faults = pluralize(self.faults.values().sum(), "fault");
        write!(f, "no violation found in {}, with {faults}", pluralize(self.runs, "run"))?;
        if self.lacks_restarts {
            f.write_str("; no restarts, because the node writes nothing to its disk")?;
        }
        Ok(())
    }
}
