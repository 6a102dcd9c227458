//! Looks for nodes that never respond again.
//!
//! Most runs end without waiting for the nodes to recover. If one ends with unserved requests, it
//! may be repeated with final requests, which show whether the stall outlasts the faults.

use std::sync::Arc;

use squall_history::{Kind, Operation};
use squall_workload::CRASH;
use squall_world::{End, Plan};

use super::guide::SEED_RUNS;
use super::strategy::Strategy;
use super::verdict::is_failure;
use super::{Hunt, ShouldStop};
use crate::plan::RunError;
use crate::plan::settings::Setting;
use crate::plan::workloads::has_final_phase;
use crate::run::clients::GENEROUS_RECOVERY_MS;
use crate::run::runner::Runner;
use crate::search::hunt::Depth;
use crate::verdict::check::{CheckedRun, check_run_without_minimizing};
use crate::verdict::requests::is_unanswered;

/// Short runs often end during a fault, so only one in this many is examined: among the first
/// runs, and later. Both are odd, because the reactive schedulers alternate.
const EARLY_INTERVAL: u64 = 7;
const LATER_INTERVAL: u64 = 101;
/// A run is suspect if this many of its last requests have not succeeded.
const FAILURES_MIN: usize = 8;

/// A node that responded to no final request, even after a generous recovery time.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SilentNode {
    /// The node's name.
    pub node: String,
    /// The plan in which it does not respond.
    pub plan: Arc<Plan>,
}

/// The outcome of the final requests after a stall.
pub(super) enum Stall {
    Silent(SilentNode),
    /// This plan has a violation, usually because no node serves clients.
    Violation(Arc<Plan>),
}

impl Hunt {
    /// Returns the lasting stall of a run that has passed, if it has one.
    pub(super) fn examine_stall(
        &self,
        runner: &Runner,
        plan: &Plan,
        checked: &CheckedRun,
        should_stop: ShouldStop<'_>,
    ) -> Result<Option<Stall>, RunError> {
        let usual_ms = self.settings.recovery_ms;
        let longest_ms =
            if self.settings.is_fixed(Setting::Recovery) { usual_ms } else { GENEROUS_RECOVERY_MS };
        let mut plan = plan.clone();
        let recoveries_ms = if has_final_phase(&plan) {
            if find_silent_node(&plan, checked).is_none() {
                return Ok(None);
            }
            vec![longest_ms]
        } else if self.settings.workload.shows_progress && ends_unserved(&plan, checked) {
            plan.knobs.clients.progress = true;
            vec![usual_ms.min(super::runs::SHORT_RECOVERY_MS), longest_ms]
        } else {
            return Ok(None);
        };

        let mut stall = None;
        for recovery_ms in recoveries_ms {
            plan.phases.recovery_ms = recovery_ms;
            let plan = Arc::new(plan.clone());
            let report = self.run_plan(runner, &plan, should_stop)?;
            let checked = check_run_without_minimizing(&plan, report);
            stall = Some(match find_silent_node(&plan, &checked) {
                _ if is_failure(checked.verdict) => Stall::Violation(plan),
                Some(node) => Stall::Silent(SilentNode { node, plan }),
                None => return Ok(None),
            });
        }
        Ok(stall)
    }

    /// Returns whether a run is worth examining. Every built-in node must answer its final
    /// requests anyway.
    pub(super) fn looks_for_stall(&self, number: u64, strategy: Strategy, plan: &Plan) -> bool {
        let interval = if number < SEED_RUNS { EARLY_INTERVAL } else { LATER_INTERVAL };
        let has_healed = strategy.has_episodes() || has_final_phase(plan);
        (has_healed || number.is_multiple_of(interval))
            && strategy != Strategy::Tiny
            && self.depth == Depth::Full
            && !self.settings.is_built_in()
            && !self.settings.knobs.checks.maelstrom_checks
    }
}

fn client_requests(checked: &CheckedRun) -> Vec<Operation<'_>> {
    let mut requests = checked.history.operations().list;
    requests.retain(|it| it.invocation.process.is_client() && it.f() != CRASH);
    requests
}

/// Returns whether the last requests have failed, or the last one to some node has no response.
fn ends_unserved(plan: &Plan, checked: &CheckedRun) -> bool {
    let requests = client_requests(checked);
    let is_waiting = |node: &String| {
        let last = requests.iter().rfind(|it| it.invocation.node.as_deref() == Some(node));
        last.is_some_and(|it| it.completion.is_none() || is_unanswered(it))
    };
    let failures = requests.iter().rev().take_while(|it| it.outcome() != Kind::Ok);
    plan.nodes.iter().any(is_waiting) || failures.count() >= FAILURES_MIN
}

/// Returns a node that received final requests, and responded to none.
fn find_silent_node(plan: &Plan, checked: &CheckedRun) -> Option<String> {
    if checked.end != End::Done {
        return None;
    }

    let requests = client_requests(checked);
    let is_silent = |node: &&String| {
        let own = requests.iter().filter(|it| it.invocation.node.as_deref() == Some(*node));
        let mut last = own.filter(|it| it.is_final()).peekable();
        last.peek().is_some() && last.all(is_unanswered)
    };
    plan.nodes.iter().find(is_silent).cloned()
}
