//! Plan minimization: shrinks a failing plan until every remaining fault, edit and operation is
//! needed to reproduce the violation.
//!
//! A smaller plan is accepted if it has the same violation ([`ViolationKind`]). Parts are removed
//! all at once, then in halves, and finally one by one, until none can be removed ([`passes`]).
//! Each candidate runs without a trace ([`minimizer`]). Budgets count runs and events rather than
//! time, so the result is the same on every machine.

mod advice;
mod causes;
mod explicit;
mod minimizer;
mod passes;
mod server_requests;
mod servers;
mod violation;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use squall_history::{History, Kind};
use squall_node::Launcher;
use squall_world::{ClockKind, EventPlan, Plan};

pub(crate) use self::causes::Involvement;
use self::minimizer::Minimizer;
pub(crate) use self::passes::HuntPasses;
pub(crate) use self::passes::minimize_list;
pub(crate) use self::servers::shrink_on_servers;
pub(crate) use self::violation::ViolationKind;
use crate::plan::RunError;
use crate::run::runner::Runner;
use crate::verdict::check::CheckedRun;
use crate::verdict::fault_spans;

/// The parts of a plan that are needed to reproduce a violation.
#[derive(Clone, Debug, PartialEq)]
pub struct MinimizedPlan {
    /// The smallest plan found. Its expected verdict is `broken`.
    pub plan: Plan,
    /// All faults of the original plan, in order.
    pub faults: Vec<MinimizedFault>,
    /// Whether each edit of the original plan is needed, in order.
    pub edits: Vec<bool>,
    /// The number of client operations needed.
    pub operations: OperationCounts,
    /// Whether removing any single remaining part makes the violation disappear. `false` if the
    /// search stopped at a limit of its [`MinimizeOptions`].
    pub is_minimal: bool,
    /// Number of plans that were run.
    pub runs: u32,
}

/// Operation counts before and after minimization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OperationCounts {
    /// Number of removable operations in the original run.
    pub all: usize,
    /// Number of operations that remain in the smallest plan.
    pub needed: usize,
    /// Whether the requests of the final phase are also needed. If so, `all` excludes them.
    pub has_final: bool,
}

/// A fault, and whether it was needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MinimizedFault {
    /// The fault's id in the plan.
    pub id: u64,
    /// The fault and its targets, such as `power loss n1 n2`. In the smallest plan it may have
    /// fewer targets.
    pub text: String,
    /// Whether the fault is in the smallest plan.
    pub is_needed: bool,
}

impl MinimizedPlan {
    /// Returns the faults that remain in the smallest plan.
    pub fn remaining_faults(&self) -> impl Iterator<Item = &MinimizedFault> {
        self.faults.iter().filter(|fault| fault.is_needed)
    }
}

/// The parts of a plan that minimization may remove or change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Only faults and edits.
    Faults,
    /// Faults, edits, operations, phase lengths and individual numbers.
    Everything,
}

/// The scope and budget of a search. When the budget runs out, the best plan so far is returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MinimizeOptions {
    /// The parts that may be removed.
    pub scope: Scope,
    /// Maximum number of plans to run.
    pub runs_max: u32,
    /// Maximum total number of events across all runs.
    pub events_max: u64,
}

impl MinimizeOptions {
    /// How many times slower an event is when an external program handles it.
    const PROGRAM_SLOWDOWN: u64 = 16;

    /// Returns the time limit for a search with external programs, some of which start slowly.
    const fn time_limit_for_programs(self) -> Duration {
        Duration::from_secs(2 + self.events_max / 60_000)
    }

    /// Scales the event budget down so that a search with external programs takes about as long.
    const fn scaled_for_programs(self) -> Self {
        Self { events_max: self.events_max / Self::PROGRAM_SLOWDOWN, ..self }
    }

    /// A small budget for interactive reports. Most searches take less than a second.
    pub const BRIEF: Self = Self { scope: Scope::Everything, runs_max: 500, events_max: 1_000_000 };
    /// A large budget, for when the user explicitly requests minimization.
    pub const THOROUGH: Self =
        Self { scope: Scope::Everything, runs_max: 5_000, events_max: 50_000_000 };
    /// A budget for minimizing only the faults of a plan, when they were chosen manually. There are
    /// few such faults, so fewer runs are needed and each may be longer.
    pub const FAULTS: Self = Self { scope: Scope::Faults, runs_max: 500, events_max: 5_000_000 };
}

/// An error that prevents a plan from being minimized.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MinimizeError {
    /// No guarantee was violated.
    NotBroken,
    /// A node is an external program, so runs are not deterministic.
    Program,
    /// Rerunning the plan did not reproduce the violation. The original run may have used different
    /// nodes.
    NotRepeated,
    /// Too few runs of this length fit into [`MinimizeOptions::events_max`].
    TooLong,
    /// The search was interrupted before it started.
    Stopped,
    /// The plan cannot be run.
    Run(RunError),
}

impl fmt::Display for MinimizeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotBroken => "no guarantee was violated, so there is nothing to minimize",
            Self::Program => {
                "cannot minimize the plan: a node is an external program, so runs are not \
                 repeatable"
            }
            Self::NotRepeated => "rerunning the plan did not reproduce the violation",
            Self::TooLong => "the run has too many events to be repeated many times",
            Self::Stopped => "interrupted",
            Self::Run(error) => return error.fmt(f),
        })
    }
}

impl std::error::Error for MinimizeError {}

/// Minimizes a plan with built-in nodes while preserving the violation in `checked`. Prefers the
/// violation that the plan expects, or else the first one. Setting `stop` ends the search early.
///
/// # Errors
/// If the run violated no guarantee, or cannot be reproduced.
pub fn minimize(
    plan: &Arc<Plan>,
    checked: &CheckedRun,
    effort: MinimizeOptions,
    stop: &AtomicBool,
) -> Result<MinimizedPlan, MinimizeError> {
    minimize_with(None, (plan, checked), effort, stop)
}

/// Like [`minimize`], but with the caller's node if there is one.
pub(crate) fn minimize_with(
    own_node: Option<&Launcher>,
    (plan, checked): (&Arc<Plan>, &CheckedRun),
    effort: MinimizeOptions,
    stop: &AtomicBool,
) -> Result<MinimizedPlan, MinimizeError> {
    if plan.clock == ClockKind::Wall || plan.has_servers() {
        return Err(MinimizeError::Program);
    }
    let effort = if plan.has_program() { effort.scaled_for_programs() } else { effort };
    let breach = ViolationKind::from_run(plan, checked).ok_or(MinimizeError::NotBroken)?;
    if stop.load(Ordering::Relaxed) {
        return Err(MinimizeError::Stopped);
    }
    let time_limit = plan.has_program().then(|| effort.time_limit_for_programs());
    // Launchers are used only if they reproduce the run exactly.
    let runners =
        [true, false].map(|uses_launchers| Runner::new(uses_launchers, own_node.cloned()));
    let begin =
        |runner| Minimizer::start((plan, runner), breach.clone(), (effort, time_limit), stop);
    let mut trials = match begin(&runners[0]) {
        Ok(trials) if trials.best_run().hash == checked.hash => trials,
        Ok(_) | Err(MinimizeError::NotRepeated) => begin(&runners[1])?,
        Err(error) => return Err(error),
    };
    passes::run_passes(&mut trials, effort.scope);
    Ok(trials.finish(plan, checked))
}

/// Minimizes the plan of a hunt. Returns the smallest plan and the number of runs.
pub(crate) fn shrink_for_hunt(
    (plan, passes): (&Arc<Plan>, HuntPasses),
    breach: &ViolationKind,
    (runner, effort, time_limit): (&Runner, MinimizeOptions, Option<Duration>),
    stop: &AtomicBool,
) -> (Arc<Plan>, u32) {
    let Ok(mut trials) =
        Minimizer::start((plan, runner), breach.clone(), (effort, time_limit), stop)
    else {
        return (Arc::clone(plan), 1);
    };
    if effort.scope == Scope::Everything {
        trials.forbid_more_operations();
    }
    passes::run_hunt_passes(&mut trials, passes, effort.scope);
    trials.into_best()
}

/// Returns the number of client operations before the final requests.
pub(crate) fn count_operations(history: &History) -> u64 {
    causes::requests(history).count() as u64
}

impl OperationCounts {
    /// Counts the operations in the original and the minimized history.
    fn from_histories(original: &History, smallest: &History) -> Self {
        let count = |history: &History, is_final: bool| {
            let begun = history.events.iter().filter(|event| event.kind == Kind::Invoke);
            begun.filter(|event| event.process.is_client() && event.is_final == is_final).count()
        };
        let has_final = count(smallest, true) > 0;
        let last = if has_final { 0 } else { count(original, true) };
        Self { all: count(original, false) + last, needed: count(smallest, false), has_final }
    }
}

/// Returns all faults of `original` in order, noting whether each remains in `smallest`.
#[must_use]
pub fn needed_faults(original: &Plan, smallest: &Plan) -> Vec<MinimizedFault> {
    let fault = |(at, event): (usize, &EventPlan)| {
        let left = smallest.events.iter().position(|left| left.id == event.id);
        let text = match left {
            Some(left) => fault_spans::describe_fault(smallest, left),
            None => fault_spans::describe_fault(original, at),
        };
        MinimizedFault { id: event.id, text, is_needed: left.is_some() }
    };
    original.events.iter().enumerate().map(fault).collect()
}

impl MinimizedPlan {
    /// Builds the result by comparing the minimized plan with the original.
    fn from_plans(
        original: &Plan,
        mut plan: Plan,
        operations: OperationCounts,
        (runs, is_minimal): (u32, bool),
    ) -> Self {
        // The plan must pass after a fix, although it lacks some of the faults.
        plan.knobs.checks.requested_faults.clear();
        let faults = needed_faults(original, &plan);
        // Edits have no ids, but their order is preserved.
        let mut left = plan.edits.iter().peekable();
        let edits = original.edits.iter().map(|edit| left.next_if_eq(&edit).is_some()).collect();
        Self { plan, faults, edits, operations, is_minimal, runs }
    }
}
