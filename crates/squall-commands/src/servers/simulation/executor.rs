//! Runs the plans of a hunt from snapshots, as far as the servers allow that.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use squall_servers::{ResultTally, Snapshots, check_mapping};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_terminal::stop;
use squall_workbench::check_run;
use squall_workbench::server_hunt::{Executor, ServerRun};
use squall_world::Plan;

use super::{
    Obstacle, Processes, RunOptions, Scratch, find_obstacle_with, run_trial_with, run_with,
    without_faults,
};
use crate::test::TestRequest;

/// If this variable is set, every run is repeated without snapshots, and the two are compared.
const VERIFY_VARIABLE: &str = "SQUALL_VERIFY_SNAPSHOTS";
/// Servers that take longer than this to boot make their second trial run only from a snapshot.
const SLOW_BOOT: Duration = Duration::from_secs(3);
/// The length of the load that shows whether servers save files. It covers a save every 5 s.
const VIEW_TRIAL_MS: u64 = 6_000;

pub(crate) struct Simulator<'r> {
    request: &'r TestRequest,
    pub(crate) snapshots: Snapshots,
    /// Whether a second boot tests that runs repeat. A finding is always run again in any case.
    pub(crate) compares_boots: bool,
    /// Whether faults leave the files outside `{dir}` alone, whatever the request says.
    pub(crate) spares_view: bool,
    /// Whether servers may run in processes that have run others.
    pub(crate) reuses_processes: bool,
    /// The results of the file's HTTP mapping in all runs so far, unless it is known to be right.
    pub(crate) results: Option<ResultTally>,
    has_no_success: AtomicBool,
    has_refused_write: AtomicBool,
    _scratch: Arc<Scratch>,
}

impl<'r> Simulator<'r> {
    pub(crate) fn new(request: &'r TestRequest) -> Result<Self, Failure> {
        let scratch = Scratch::shared()?;
        let snapshots = Snapshots::new(scratch.dir.path().to_owned());
        if request.cluster.as_ref().is_some_and(|cluster| cluster.shims.is_some()) {
            snapshots.disable("the shims have no snapshots".to_owned());
        }
        Ok(Self {
            request,
            snapshots,
            compares_boots: true,
            spares_view: false,
            reuses_processes: false,
            results: None,
            has_no_success: AtomicBool::new(false),
            has_refused_write: AtomicBool::new(false),
            _scratch: scratch,
        })
    }

    /// Like [`run_trial`](super::run_trial), but also tests the snapshots.
    pub(crate) fn run_trial(&self, plan: &Plan) -> Result<Option<Obstacle>, Failure> {
        let Some(cluster) = &self.request.cluster else { return Ok(None) };
        match &self.results {
            Some(results) => run_trial_with(cluster, plan, Some(self), results),
            None => Ok(find_obstacle_with(cluster, plan.clone(), Some(self), None)),
        }
    }

    /// Returns whether a node changes files of its own outside `{dir}` in a run without faults.
    pub(crate) fn finds_view_files(&self, plan: Plan) -> bool {
        let mut plan = without_faults(plan, VIEW_TRIAL_MS);
        let cluster = self.request.cluster.as_ref();
        plan.knobs.servers.warm_up_ms = cluster.and_then(|it| it.warm_up_ms.get().copied());
        let snapshots = plan.knobs.servers.boot.is_some().then(|| self.snapshots.clone());

        // Later runs report any failure.
        let options = RunOptions { snapshots, ..RunOptions::default() };
        run_with(&mut Arc::new(plan), options).is_ok_and(|ended| ended.has_own_view_files)
    }

    /// Fails if all runs together show a mistake in the mapping, as they may for a rare operation.
    pub(crate) fn check_mapping(&self) -> Result<(), Failure> {
        match self.results.as_ref().and_then(ResultTally::find_mistake) {
            None => Ok(()),
            mistake => check_mapping(&self.plan(0), mistake),
        }
    }

    /// Returns whether every request of the trial run has failed.
    pub(crate) fn has_failed_trial(&self) -> bool {
        self.has_no_success.load(Ordering::Relaxed)
    }

    /// Returns whether a final write of the trial run has failed.
    pub(crate) fn has_refused_write(&self) -> bool {
        self.has_refused_write.load(Ordering::Relaxed)
    }

    /// Takes and tests the first snapshot. Returns the runs that have booted the servers.
    pub(super) fn make_trial_runs(&self, plan: &Plan) -> Result<Vec<ServerRun>, Failure> {
        let begun = Instant::now();
        let mut runs = vec![self.run(plan.clone(), &[])?];
        let is_slow = begun.elapsed() > SLOW_BOOT;
        self.has_no_success.store(runs[0].has_no_success(), Ordering::Relaxed);
        self.has_refused_write.store(runs[0].has_refused_final_write(), Ordering::Relaxed);
        self.verify_branch(plan.clone(), runs[0].checked.hash);
        let has_snapshots = self.snapshots.branches() > 0 && self.snapshots.obstacle().is_none();
        if self.compares_boots && !(is_slow && has_snapshots) {
            let options = RunOptions { processes: Processes::Cold, ..RunOptions::default() };
            runs.push(run_and_check(plan.clone(), options)?);
        }
        Ok(runs)
    }

    fn execute(
        &self,
        plan: Plan,
        branch_times_us: &[u64],
        is_observed: bool,
    ) -> Result<ServerRun, Failure> {
        let options = || RunOptions {
            processes: if self.reuses_processes { Processes::Reused } else { Processes::New },
            is_observed,
            results: self.results.clone(),
            ..RunOptions::default()
        };
        if plan.knobs.servers.boot.is_some() && self.snapshots.obstacle().is_none() {
            let snapshots = Some(self.snapshots.clone());
            let result =
                run_and_check(plan.clone(), RunOptions { snapshots, branch_times_us, ..options() });
            // A snapshot that cannot be restored disables the others, and costs only this attempt.
            if result.is_ok() || self.snapshots.obstacle().is_none() {
                return result.inspect(|run| self.compare_with_boot(plan, run));
            }
        }
        run_and_check(plan, options())
    }

    fn compare_with_boot(&self, plan: Plan, branch: &ServerRun) {
        if std::env::var_os(VERIFY_VARIABLE).is_some() && self.snapshots.branches() > 0 {
            let hash = branch.checked.hash;
            let booted = run_and_check(plan, RunOptions::default());
            let is_same = booted.is_ok_and(|run| run.checked.hash == hash);
            let result = if is_same { "is the same" } else { "DIFFERS" };
            print_stderr(&format!("squall: run {hash:016x} {result} without snapshots"));
        }
    }

    /// Disables the snapshots unless a plan that has run before has the same hash from one.
    fn verify_branch(&self, plan: Plan, hash: u64) {
        if plan.knobs.servers.boot.is_none() || self.snapshots.obstacle().is_some() {
            return;
        }
        let is_same = self.run(plan, &[]).is_ok_and(|run| run.checked.hash == hash);
        let reason = match (is_same, self.snapshots.branches()) {
            _ if stop::is_requested() => return,
            (false, _) => "a run from a snapshot differed from the same run without one",
            (true, 0) => "the client sends different bytes in each run",
            (true, _) => return,
        };
        self.snapshots.disable(reason.to_owned());
    }
}

/// Runs a plan without saving it, and checks the run.
pub(super) fn run_and_check(plan: Plan, options: RunOptions<'_>) -> Result<ServerRun, Failure> {
    let mut plan = Arc::new(plan);
    let ended = run_with(&mut plan, options)?;
    let checked = check_run(&plan, ended.report);
    let mut run = ServerRun::new(plan, checked);
    run.signals = ended.signals;
    run.activity = ended.activity;
    run.cost = ended.cost;
    run.load_started_ns = ended.load_started_ns;
    run.boot_ms = ended.boot_ms;
    Ok(run)
}

impl Executor for Simulator<'_> {
    fn plan(&self, seed: u64) -> Plan {
        let mut plan = self.request.generate_plan(seed);
        if let Some(knob) = &mut plan.knobs.servers.cluster {
            knob.view_power &= !self.spares_view;
        }
        plan
    }

    fn run(&self, plan: Plan, branch_times_us: &[u64]) -> Result<ServerRun, Failure> {
        self.execute(plan, branch_times_us, false)
    }

    fn observe(&self, plan: Plan, branch_times_us: &[u64]) -> Result<ServerRun, Failure> {
        self.execute(plan, branch_times_us, true)
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
