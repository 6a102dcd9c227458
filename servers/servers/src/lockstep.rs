//! Keeps the runtime's virtual clock in step with the World's.
//!
//! The runtime runs only while the World calls it. Before each of its events, the World lets the
//! runtime advance to that event's time, or to the first moment at which there is output.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use squall_machines::Simulation;
use squall_terminal::exit::Failure;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, LocalSet};
use tokio::time::{Instant, timeout_at};

use crate::livelock::Livelock;
use crate::runtime::{Launch, Observations, StartupInfo};
use crate::sessions::Connector;
use crate::waits::show_simulated_time;

const NS_PER_MS: u64 = 1_000_000;

/// How far the runtime has advanced.
pub(crate) struct Progress {
    pub(crate) now_ms: u64,
    pub(crate) has_output: bool,
    digest: u64,
    has_failed: bool,
    livelock: Option<Livelock>,
}

/// The World's side.
pub(crate) struct Pacer {
    /// Calls [`PausedRuntime::advance`].
    step: Box<dyn FnMut(u64) -> Option<Progress>>,
    now_ms: u64,
    pub(crate) digest: u64,
    pub(crate) has_failed: bool,
    pub(crate) livelock: Option<Livelock>,
}

impl Pacer {
    pub(crate) fn new(step: impl FnMut(u64) -> Option<Progress> + 'static) -> Self {
        Self { step: Box::new(step), now_ms: 0, digest: 0, has_failed: false, livelock: None }
    }

    pub(crate) const fn now_ns(&self) -> u64 {
        self.now_ms * NS_PER_MS
    }

    /// Advances to `until_ns`. Returns the time instead at which there is output, if that is first.
    pub(crate) fn advance(&mut self, until_ns: u64) -> Option<u64> {
        let limit = Some(until_ns / NS_PER_MS).filter(|limit| *limit > self.now_ms)?;
        let progress = (self.step)(limit);
        self.has_failed = progress.as_ref().is_none_or(|it| it.has_failed);
        let Progress { now_ms, has_output, digest, livelock, .. } = progress?;
        self.livelock = livelock;
        (self.now_ms, self.digest) = (now_ms, digest);
        has_output.then_some(now_ms * NS_PER_MS)
    }
}

/// The clients and the simulated machines of a run, whose time stands still between calls.
pub(crate) struct PausedRuntime {
    pub(crate) connector: Connector,
    /// The simulation's time when the World's is 0.
    pub(crate) origin_ms: u64,
    pub(crate) simulation: Rc<Simulation>,
    /// The runtime's time when the World's is 0.
    origin: Instant,
    /// It is notified whenever a mailbox gets output.
    has_output: Arc<Notify>,
    cluster: JoinHandle<Observations>,
    tasks: LocalSet,
    runtime: Runtime,
}

impl std::fmt::Debug for PausedRuntime {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PausedRuntime").finish_non_exhaustive()
    }
}

impl Drop for PausedRuntime {
    fn drop(&mut self) {
        show_simulated_time(0);
    }
}

impl PausedRuntime {
    /// Runs until the servers are ready for the load.
    pub(crate) fn start(launch: Launch) -> Result<(Self, StartupInfo), Failure> {
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let tasks = LocalSet::new();
        let has_output = launch.has_output.clone().expect("the plan is in virtual time");
        let (started, info) = tasks.block_on(&runtime, launch.start())?;
        let connector = started.connector();
        let simulation =
            connector.machines.simulation().cloned().expect("the machines are simulated");

        // A start-up that never ends is the whole run, so the World's time begins with it.
        let (now, now_ms) = runtime.block_on(async { (Instant::now(), simulation.now_ms()) });
        let origin_ms = if connector.livelock.get().is_some() { 0 } else { now_ms };
        let origin = now - Duration::from_millis(now_ms - origin_ms);
        simulation.begin_trace(origin_ms);
        let cluster = tasks.spawn_local(started.serve());
        Ok((
            Self { connector, origin_ms, simulation, origin, has_output, cluster, tasks, runtime },
            info,
        ))
    }

    /// Runs until there is output, but not beyond the World's time `limit_ms`.
    pub(crate) fn advance(&self, limit_ms: u64) -> Progress {
        self.tasks.block_on(&self.runtime, async {
            let deadline = self.origin + Duration::from_millis(limit_ms);
            let has_output = timeout_at(deadline, self.has_output.notified()).await.is_ok();
            Progress {
                now_ms: u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(limit_ms),
                has_output,
                digest: self.simulation.digest(),
                has_failed: self.simulation.failure().is_some() || self.cluster.is_finished(),
                livelock: self.connector.livelock.get(),
            }
        })
    }

    pub(crate) fn block_on<T>(&self, task: impl Future<Output = T>) -> T {
        self.tasks.block_on(&self.runtime, task)
    }

    /// Runs the final checks. The cluster must have been told to stop.
    pub(crate) fn finish(&mut self) -> Option<Observations> {
        self.tasks.block_on(&self.runtime, &mut self.cluster).ok()
    }
}
