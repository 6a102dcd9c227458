//! Summarizes a run, and rules out false alarms before a violation becomes a finding.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_check::Verdict;
use squall_collections::SortedSet;
use squall_history::{Kind, Value};
use squall_workload::CRASH;
use squall_workloads::profiles::find_profile;
use squall_world::real::RESPONSES_PREFIX;
use squall_world::{Bounds, End, Plan, World};

use super::strategy::Strategy;
use super::{Hunt, HuntRun, TinyRuns};
use crate::plan::RunError;
use crate::plan::settings::Setting;
use crate::plan::workloads::{self, has_final_phase};
use crate::run::clients::GENEROUS_RECOVERY_MS;
use crate::run::errors::NET_TIMEOUT;
use crate::run::runner::Runner;
use crate::search::sweep::distinct_exceptions;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};
use crate::verdict::results::RunVerdict;
use crate::verdict::servers::{LISTED_OPERATIONS_SUCCEED, is_regular_result};

/// Maximum number of attempts to reproduce a violation in a nondeterministic program.
const ATTEMPTS_MAX: usize = 5;
/// The number of failures without a success from which a function counts as never served.
const FAILURES_MIN: u64 = 10;

/// The reason why an apparent violation was not reported.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DismissalReason {
    /// The violation disappeared when the nodes had more time to recover.
    SlowRecovery,
    /// The plan passed when it was run again.
    NotReproduced,
    /// A program keeps its own time, so the run says nothing about it. Holds the evidence.
    OwnTime(String),
}

/// How the operations of one function have ended.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct FunctionOutcomes {
    /// The number that returned a result, which may be an error such as `precondition-failed`.
    pub served: u64,
    /// The number that did not.
    pub failed: u64,
    /// The error of the first one that failed.
    pub error: Option<String>,
    /// The number of responses with each HTTP status, or else with each result, such as `ok`.
    #[serde(default)]
    pub responses: BTreeMap<String, u64>,
}

impl FunctionOutcomes {
    /// Returns whether the function failed whenever it was called. A node that refuses all writes
    /// violates nothing, but has not been tested.
    #[must_use]
    pub const fn is_never_served(&self) -> bool {
        self.served == 0 && self.failed >= FAILURES_MIN
    }

    /// Adds the outcomes of later operations.
    pub fn merge(&mut self, later: Self) {
        self.served += later.served;
        self.failed += later.failed;
        self.error = self.error.take().or(later.error);
        for (response, count) in later.responses {
            *self.responses.entry(response).or_default() += count;
        }
    }
}

/// Returns how the operations of a run have ended, by function.
#[must_use]
pub fn outcomes_by_function(
    plan: &Plan,
    checked: &CheckedRun,
) -> BTreeMap<String, FunctionOutcomes> {
    let machine = workloads::find(&plan.workload).map(|workload| (workload.machine)(plan));
    let mut all: BTreeMap<String, FunctionOutcomes> = BTreeMap::new();
    let events = checked.history.events.iter();
    for event in
        events.filter(|it| it.process.is_client() && it.kind != Kind::Invoke && it.f != CRASH)
    {
        let parts =
            event.error.iter().flat_map(|it| it.as_list().unwrap_or(std::slice::from_ref(it)));
        let parts: Vec<&str> = parts.filter_map(Value::as_text).collect();
        let is_result = machine
            .as_ref()
            .zip(parts.first())
            .is_some_and(|(it, error)| is_regular_result(plan, &**it, (&event.f, error)));
        let outcomes = all.entry(event.f.to_string()).or_default();
        let result = match (event.kind, parts.first().copied()) {
            (Kind::Ok, _) => "ok",
            (_, Some(NET_TIMEOUT)) => "timeout",
            (_, Some(error)) => error,
            (Kind::Fail, None) => "failed",
            (_, None) => "unknown",
        };
        match outcomes.responses.get_mut(result) {
            Some(count) => *count += 1,
            None => drop(outcomes.responses.insert(result.to_owned(), 1)),
        }
        if event.kind == Kind::Ok || is_result {
            outcomes.served += 1;
        } else {
            outcomes.failed += 1;
            outcomes.error.get_or_insert_with(|| parts.join(": "));
        }
    }

    for (f, outcomes) in &mut all {
        let prefix = format!("{RESPONSES_PREFIX}{f} ");
        let statuses = checked.goals.iter();
        let statuses =
            statuses.filter_map(|(name, count)| Some((name.strip_prefix(&prefix)?.into(), *count)));
        let statuses = BTreeMap::from_iter(statuses);
        if !statuses.is_empty() {
            outcomes.responses = statuses;
        }
    }
    all
}

/// Returns whether the response to any read had more data than its request. A node that ignores all
/// writes violates few guarantees.
fn has_read_data(plan: &Plan, checked: &CheckedRun) -> Option<bool> {
    fn size(value: &Value) -> usize {
        let pairs = || value.as_pairs().map(|it| it.iter().map(|(_, value)| size(value)).sum());
        let items = value.as_list().map(|items| items.iter().map(size).sum()).or_else(pairs);
        items.unwrap_or_else(|| usize::from(!value.is_nil() && value.as_int() != Some(0)))
    }
    if !plan.knobs.workload.operations.is_empty() {
        return None;
    }
    let (f, operations) = (find_profile(&plan.workload, None).read, checked.history.operations());
    let reads = operations.list.iter().filter(|it| it.f() == f && it.outcome() == Kind::Ok);
    reads.map(|read| size(read.value()) > size(&read.invocation.value)).max()
}

pub(super) fn is_failure(verdict: RunVerdict) -> bool {
    matches!(verdict, RunVerdict::Broken | RunVerdict::NodeError)
}

impl HuntRun {
    /// Summarizes a judged run, without a finding.
    #[must_use]
    pub fn from_checked(number: u64, plan: &Arc<Plan>, checked: &CheckedRun) -> Self {
        let events = checked.history.events.iter();
        let operations = events.filter(|it| it.kind == Kind::Invoke && it.process.is_client());
        // A run that stops after its last request has still tested the workload's guarantee.
        let own = checked.promises.first().map(|(_, outcome)| outcome.verdict);
        let is_cut = checked.verdict == RunVerdict::Unknown && checked.end == End::Interrupted;
        // A run that omits an operation is not enough for a hunt to hold.
        let is_partial =
            checked.promises.iter().any(|(name, _)| *name == LISTED_OPERATIONS_SUCCEED);
        let mut faults = checked.faults.clone();
        faults.remove("edit");
        for kind in super::plans::message_fault_kinds(plan) {
            *faults.entry(kind.to_owned()).or_default() += 1;
        }
        let has_read_data = has_read_data(plan, checked);
        let accepted = SortedSet::from_iter(checked.accepted.iter().map(|it| it.entry.clone()));
        let findings = checked.findings.iter().map(|(finding, _)| finding);
        let warnings = findings.filter(|_| !plan.knobs.checks.fail_on_errors);
        Self {
            number,
            plan: Arc::clone(plan),
            verdict: match own.filter(|_| is_cut) {
                _ if is_partial && (is_cut || checked.verdict == RunVerdict::Held) => {
                    RunVerdict::NotExercised
                }
                Some(Verdict::Held) => RunVerdict::Held,
                Some(Verdict::NotExercised) => RunVerdict::NotExercised,
                _ => checked.verdict,
            },
            is_reactive: false,
            is_branch: false,
            strategy: Strategy::Scheduled.name(),
            events: 0,
            tiny_runs: TinyRuns::default(),
            accepted: accepted.into_iter().collect(),
            new_behaviors: Vec::new(),
            nodes: plan.nodes.len(),
            operations: operations.count() as u64,
            faults,
            functions: outcomes_by_function(plan, checked),
            has_read_data,
            // Without reads, as for echo or unique IDs, there is nothing to replicate.
            has_peer_messages: has_read_data.and_then(|_| checked.has_peer_messages()),
            goals: checked.goals.clone(),
            exceptions: distinct_exceptions(warnings),
            finding: None,
            dismissal: None,
        }
    }
}

impl Hunt {
    /// Runs a failing plan as `squall replay` would, and then with more time to recover. Returns
    /// the verdict if it fails both times.
    pub(super) fn confirm_violation(
        &self,
        runner: &Runner,
        plan: &Arc<Plan>,
    ) -> Result<Result<RunVerdict, DismissalReason>, RunError> {
        for _ in 0..self.attempts_max() {
            let report = runner.build(plan, Bounds::WORKBENCH)?.run();
            let verdict = check_run_without_minimizing(plan, report).verdict;
            if is_failure(verdict) {
                let is_lasting = self.fails_despite_recovery(runner, plan)?;
                return Ok(if is_lasting {
                    Ok(verdict)
                } else {
                    Err(DismissalReason::SlowRecovery)
                });
            }
        }
        Ok(Err(DismissalReason::NotReproduced))
    }

    /// Returns whether a failing plan also fails with a generous recovery time.
    pub(super) fn fails_despite_recovery(
        &self,
        runner: &Runner,
        plan: &Plan,
    ) -> Result<bool, RunError> {
        if self.settings.is_fixed(Setting::Recovery) || !has_final_phase(plan) {
            return Ok(true);
        }
        let mut generous = plan.clone();
        generous.phases.recovery_ms = GENEROUS_RECOVERY_MS;
        let generous = Arc::new(generous);
        for _ in 0..self.attempts_max() {
            let report = runner.run(&generous, Bounds::WORKBENCH, World::run)?;
            if is_failure(check_run_without_minimizing(&generous, report).verdict) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    const fn attempts_max(&self) -> usize {
        if self.is_deterministic { 1 } else { ATTEMPTS_MAX }
    }
}
