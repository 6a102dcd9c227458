//! The launchers that all runs of one check or sweep share.
//!
//! Most of a short run is spent on starting interpreters. While [`SharedLaunchers`] exists, every
//! run in virtual time therefore takes its nodes from one [`ProcessPool`]. If a program misbehaves
//! there, the run is repeated with ordinary processes, which give the diagnosis and the logs.
//!
//! Launchers keep the programs' compiled code, so they must not outlive an edit.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use squall_world::monitor::BROKEN_RULE;
use squall_world::{Bounds, ClockKind, Plan, ProbeResult, ProcessPool, Report, World};

use super::builder::WorldBuilder;
use super::programs::{NodeRecords, add_pooled_nodes};
use super::sandbox::{self, TempDir};

/// With the value 0, every incarnation is a new process.
const LAUNCHERS_VARIABLE: &str = "SQUALL_LAUNCHERS";
/// The pool is no longer tried once this many more runs had to be repeated than not.
const EXCESS_RERUNS_MAX: i64 = 3;

static CURRENT: Mutex<Weak<Shared>> = Mutex::new(Weak::new());

/// Makes the runs of this process share their launchers, until it is dropped.
#[derive(Debug)]
#[must_use]
#[non_exhaustive]
pub struct SharedLaunchers {
    _shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    /// It is created for the first program. `None` if that has failed.
    pool: OnceLock<Option<(ProcessPool, TempDir)>>,
    is_disabled: AtomicBool,
    excess_reruns: AtomicI64,
    probes: Mutex<Vec<Probe>>,
}

/// The reaction of a program to `init`.
#[derive(Debug)]
struct Probe {
    command: String,
    nodes: Vec<String>,
    result: ProbeResult,
}

impl SharedLaunchers {
    /// Begins with a new, empty set.
    pub fn start() -> Self {
        let shared = Arc::default();
        if ProcessPool::IS_FASTER && are_allowed() {
            *lock(&CURRENT) = Arc::downgrade(&shared);
        }
        Self { _shared: shared }
    }

    /// Makes later runs use ordinary processes, because a program differs under a launcher. Returns
    /// whether earlier ones may have used launchers.
    pub fn disable() -> bool {
        current().is_some_and(|shared| !shared.is_disabled.swap(true, Relaxed))
    }

    /// Gives later servers new processes, because one may have failed only in a reused one. Returns
    /// whether any process has been reused.
    #[must_use]
    pub fn stop_reusing() -> bool {
        Self::pool().is_some_and(|pool| pool.stop_reusing())
    }

    /// Returns a share of the current pool, if there is one.
    #[must_use]
    pub fn pool() -> Option<ProcessPool> {
        Some(current()?.pool()?.0.share())
    }

    /// Returns the pool's directory, which is removed even if this process is killed.
    #[must_use]
    pub fn dir() -> Option<PathBuf> {
        Some(current()?.pool()?.1.path().to_owned())
    }

    /// Runs a plan. Returns `None` if it needs ordinary processes.
    #[must_use]
    pub fn try_run(plan: &Arc<Plan>) -> Option<Report> {
        try_drive(plan, None, |world| (world.run(), ())).map(|(report, ())| report)
    }

    /// Like [`Self::try_run`], but writes the trace, and a file for each node in both directories.
    #[must_use]
    pub fn try_record(
        plan: &Arc<Plan>,
        trace: Box<dyn Write>,
        logs: &Path,
        inputs: &Path,
    ) -> Option<Report> {
        let record = |mut world: World| {
            world.record(trace, &super::trace_header(plan));
            (world.run(), ())
        };
        try_drive(plan, Some(NodeRecords { logs, inputs }), record).map(|(report, ())| report)
    }
}

impl Shared {
    fn pool(&self) -> Option<&(ProcessPool, TempDir)> {
        if self.is_disabled.load(Relaxed) {
            return None;
        }
        self.pool.get_or_init(|| sandbox::create_pool(true).ok()).as_ref()
    }
}

pub(super) fn are_allowed() -> bool {
    std::env::var_os(LAUNCHERS_VARIABLE).is_none_or(|value| value != "0")
}

/// Returns a share of the current pool, and a directory for the data of its nodes.
pub(super) fn share_pool() -> Option<(ProcessPool, TempDir)> {
    Some((SharedLaunchers::pool()?, TempDir::new(&SharedLaunchers::dir()?).ok()?))
}

/// Passes a plan's World to `drive`. Returns `None` if the plan needs ordinary processes.
pub(super) fn try_drive<T>(
    plan: &Arc<Plan>,
    records: Option<NodeRecords<'_>>,
    drive: impl FnOnce(World) -> (Report, T),
) -> Option<(Report, T)> {
    let shared = current()?;
    let is_suitable = plan.clock == ClockKind::Virtual && plan.has_program() && !plan.has_servers();
    if !is_suitable || shared.excess_reruns.load(Relaxed) >= EXCESS_RERUNS_MAX {
        return None;
    }

    let (pool, dir) = share_pool()?;
    let build = WorldBuilder::new(plan, Bounds::WORKBENCH).ok()?;
    let (report, extra) = drive(add_pooled_nodes(build, plan, &pool, dir.path(), records).ok()?);

    // An invariant concerns only messages. Any other finding may depend on how a node was started.
    let has_finding = report.findings.iter().any(|(_, finding)| finding.code != BROKEN_RULE);
    let needs_rerun = pool.take_abandoned_flag() || has_finding;
    shared.excess_reruns.fetch_add(if needs_rerun { 1 } else { -1 }, Relaxed);
    (!needs_rerun).then_some((report, extra))
}

/// Calls `probe`, unless the current check or sweep has already probed this command.
pub(super) fn probe_once(
    command: String,
    nodes: &[String],
    probe: impl FnOnce() -> ProbeResult,
) -> ProbeResult {
    let Some(shared) = current() else { return probe() };
    let mut probes = lock(&shared.probes);

    // A program that supports turns does so among any nodes. Otherwise, a run would show that.
    let applies = |it: &&Probe| {
        it.command == command && (it.result == ProbeResult::Turns || it.nodes == nodes)
    };
    if let Some(known) = probes.iter().find(applies) {
        return known.result;
    }

    let result = probe();
    probes.push(Probe { command, nodes: nodes.to_vec(), result });
    result
}

fn current() -> Option<Arc<Shared>> {
    lock(&CURRENT).upgrade()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
