//! Cheap processes for the many short runs of a search, in virtual time.
//!
//! A [`ProcessHost`](super::ProcessHost) diagnoses everything that a program can get wrong, and
//! pays for that in every run: a guard, a poller thread, and an interpreter for each incarnation.
//! A pool has one guard and no thread, and starts incarnations from [launchers](launcher) that
//! outlive runs. It handles only programs that behave. When one exits, hangs or keeps its own time,
//! the run is abandoned, and the caller must repeat it with ordinary hosts.

mod launcher;
mod transport;
mod worker;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use self::transport::PooledTransport;
use self::worker::Worker;
use super::child::lock;
use super::guard::{Guard, kill_marked_processes};
use super::{
    HostIdentity, Language, Log, NodeInfo, ProcessSpec, affinity, mark, raise_open_file_limit,
};
use crate::host::Host;
use crate::host::process::turn_host::TurnHost;

/// Maximum number of idle launchers. The oldest is stopped when there are more.
const IDLE_MAX: usize = 64;
const MEMORY_DIR: &str = "/dev/shm";
const MEMORY_DIR_BYTES_MIN: u64 = 1 << 30;

/// The processes for consecutive runs. Dropping the pool and its hosts kills them.
pub struct ProcessPool(Arc<PoolState>);

struct PoolState {
    /// The mark of all processes.
    run_id: String,
    guard: Mutex<Option<Guard>>,
    /// The directory for the launchers' source files.
    dir: PathBuf,
    idle: Mutex<Vec<Worker>>,
    uses_launchers: bool,
    is_abandoned: AtomicBool,
}

impl ProcessPool {
    /// Creates a pool that may write files to `dir`. Unless `uses_launchers` is set, every
    /// incarnation is a new process, even if it is interpreted.
    #[must_use]
    pub fn new(mut guard: Option<Guard>, dir: &Path, uses_launchers: bool) -> Self {
        raise_open_file_limit();
        let run_id = mark::new_run_id();
        guard.iter_mut().for_each(|guard| guard.register_run(&run_id));
        Self(Arc::new(PoolState {
            run_id,
            guard: Mutex::new(guard),
            dir: dir.to_owned(),
            idle: Mutex::default(),
            uses_launchers,
            is_abandoned: AtomicBool::new(false),
        }))
    }

    /// Creates the host for one node. Its stderr is scanned for exceptions, but not saved.
    #[must_use]
    pub fn create_host(&self, spec: ProcessSpec, place: &HostIdentity) -> Box<dyn Host> {
        let transport = PooledTransport::new(Arc::clone(&self.0));
        let node =
            NodeInfo { actor: place.actor, name: place.name.clone(), language: Language::Unknown };
        Box::new(TurnHost::new(transport, spec, node, Log::new(Box::new(std::io::sink()))))
    }

    /// Frees the calling thread, which running a pooled World has pinned to one CPU.
    pub fn unpin_thread() {
        affinity::unpin_thread();
    }

    /// Pins this thread, and the threads and processes that it starts later, to one CPU.
    pub fn pin_thread() {
        affinity::pin_thread();
    }

    /// Returns the best parent for a pool's directory. Creating and removing files on a disk takes
    /// a quarter of a start, so memory is preferred unless it is scarce or the user has set
    /// `TMPDIR`.
    #[must_use]
    pub fn temp_dir() -> PathBuf {
        let free = rustix::fs::statvfs(MEMORY_DIR).map_or(0, |it| it.f_bavail * it.f_frsize);
        let is_usable = free >= MEMORY_DIR_BYTES_MIN
            && std::env::var_os("TMPDIR").is_none()
            && rustix::fs::access(MEMORY_DIR, rustix::fs::Access::WRITE_OK).is_ok();
        if is_usable { MEMORY_DIR.into() } else { std::env::temp_dir() }
    }

    /// Returns whether a run was abandoned since the last call. Its report is then meaningless.
    #[must_use]
    pub fn take_abandoned_flag(&self) -> bool {
        self.0.is_abandoned.swap(false, Ordering::Relaxed)
    }
}

impl PoolState {
    /// Takes the most recently used launcher that matches.
    fn take_idle(&self, matches: impl Fn(&Worker) -> bool) -> Option<Worker> {
        let mut idle = lock(&self.idle);
        idle.iter().rposition(matches).map(|index| idle.remove(index))
    }

    /// Keeps a launcher for the next incarnation, or kills a worker that cannot be reused.
    fn release(&self, mut worker: Worker) {
        if !worker.stop() {
            return self.discard(worker);
        }
        let mut idle = lock(&self.idle);
        idle.push(worker);
        if idle.len() > IDLE_MAX {
            self.discard(idle.remove(0));
        }
    }

    fn discard(&self, worker: Worker) {
        let group = worker.process_group();
        drop(worker);
        lock(&self.guard).iter_mut().for_each(|guard| guard.unregister_group(group));
    }
}

impl Drop for PoolState {
    fn drop(&mut self) {
        std::mem::take(&mut *lock(&self.idle)).into_iter().for_each(|worker| self.discard(worker));
        kill_marked_processes(&self.run_id, &[]);
        lock(&self.guard).take().into_iter().for_each(Guard::shutdown);
        affinity::unpin_thread();
    }
}

impl fmt::Debug for ProcessPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessPool").field("run", &self.0.run_id).finish_non_exhaustive()
    }
}
