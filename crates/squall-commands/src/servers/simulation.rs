//! Runs the servers of a cluster file in virtual time, and finds out whether that is possible.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use squall_servers::Servers;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::{CheckedRun, RunVerdict, WorkerPool, WorldBuilder, check_plan, check_run};
use squall_world::{Bounds, Guard, Plan, ProcessPool, Report};
use tempfile::TempDir;

use crate::test::spawn_cleanup_guard;

/// The length of the load in a trial run.
const TRIAL_MS: u64 = 500;
const DIVERGENCE_REASON: &str = "two runs of one seed differed, so a server depends on something \
    that is not simulated, such as a file outside {dir} that it changes";

/// The directory for the files of simulations, and the guard that removes it if squall is killed.
pub(crate) struct Scratch {
    dir: TempDir,
    _guard: Guard,
}

impl Scratch {
    /// Returns the directory that is in use, or else a new one.
    pub(crate) fn shared() -> Result<Arc<Self>, Failure> {
        static CURRENT: Mutex<Weak<Scratch>> = Mutex::new(Weak::new());
        let mut current = CURRENT.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(scratch) = current.upgrade() {
            return Ok(scratch);
        }
        let (dir, mut guard) = (TempDir::with_prefix("squall-")?, spawn_cleanup_guard()?);
        guard.register_dir(dir.path());
        let scratch = Arc::new(Self { dir, _guard: guard });
        *current = Arc::downgrade(&scratch);
        Ok(scratch)
    }
}

/// Runs a plan, and records in it what the run has determined. Without `logs`, the servers' output
/// is discarded.
///
/// # Errors
/// Fails if the servers do not start, or do something that cannot be simulated.
pub(crate) fn run(
    plan: &mut Arc<Plan>,
    trace: Option<Box<dyn Write>>,
    logs: Option<&Path>,
) -> Result<Report, Failure> {
    let (workload, scratch) = (check_plan(plan)?, Scratch::shared()?);
    let unsaved = TempDir::new_in(&scratch.dir)?;
    let logs = std::path::absolute(logs.unwrap_or(unsaved.path()))?;
    // The threads and processes of the run inherit the CPU, and never run at the same time.
    ProcessPool::pin_thread();
    let servers =
        Servers::simulate(Arc::make_mut(plan), workload, (logs, unsaved.path().to_owned()))?;
    let mut world = WorldBuilder::new(plan, Bounds::WORKBENCH)?.world;
    servers.attach_to_world(&mut world);
    if let Some(trace) = trace {
        world.record(trace, &squall_workbench::trace_header(plan));
    }
    let mut report = world.run();
    servers.record_fault_targets(Arc::make_mut(plan));
    let history = |report: &Report| squall_workbench::format_client_history(plan, report);
    servers.finish_simulation(&mut report, history).map(|()| report)
}

/// Runs a plan without saving it, and checks the run.
pub(crate) fn run_and_check(plan: Plan) -> Result<(Arc<Plan>, CheckedRun), Failure> {
    let mut plan = Arc::new(plan);
    let report = run(&mut plan, None, None)?;
    let checked = check_run(&plan, report);
    Ok((plan, checked))
}

/// Makes a short run without faults twice. Returns the reason if it shows that the servers cannot
/// be simulated. A crash counts as such a reason, because the simulation may have caused it.
pub(crate) fn find_obstacle(mut plan: Plan) -> Option<String> {
    plan.events.clear();
    plan.knobs.remove(squall_world::real::LEADER_FAULTS_KNOB);
    (plan.phases.main_ms, plan.phases.recovery_ms) = (plan.phases.main_ms.min(TRIAL_MS), 0);
    let mut runs = Vec::new();
    let pool = WorkerPool::new(0..2, 2, stop::flag());
    if let Err(failure) = pool.run(|_| run_and_check(plan.clone()), |(_, run)| runs.push(run)) {
        return (!stop::is_requested()).then(|| failure.into_text());
    }
    let [first, second] = &runs[..] else { return None };
    if first.word == RunVerdict::NodeError && first.findings.iter().any(|(it, _)| it.code == "SQ06")
    {
        let why = first.explain_verdict().unwrap_or_default();
        return Some(format!("a simulated run without faults failed: {why}"));
    }
    (first.hash != second.hash && !stop::is_requested()).then(|| DIVERGENCE_REASON.to_owned())
}

/// Returns the error for `--clock virtual`, given the reason why that is not possible.
pub(crate) fn impossible(why: &str) -> Failure {
    Failure::environment(format!("--clock virtual is not possible: {why}"))
}
