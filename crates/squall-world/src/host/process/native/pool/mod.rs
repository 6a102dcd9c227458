//! Cheap processes for the many short runs of a check or a search, in virtual time.
//!
//! A [`ProcessHost`](super::ProcessHost) diagnoses everything that a program can get wrong, and
//! pays for that in every run: a guard, a poller thread, and an interpreter for each incarnation.
//! A pool has one guard and no thread, and starts incarnations from [launchers](launcher) that
//! outlive runs. It handles only programs that behave. When one exits, hangs or keeps its own time,
//! the run is abandoned, and the caller must repeat it with ordinary hosts.

mod channel;
mod launcher;
mod servers;
mod template;
mod transport;
mod worker;

use std::fmt;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use rustix::process::Pid;

pub(super) use self::channel::PooledChannel;
use self::launcher::LaunchCommand;
pub use self::servers::{Invocation, LaunchCall, ReuseKey, ServerProcess, ServerStart};
use self::template::Template;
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

/// The processes for consecutive runs. Dropping the pool, its shares and its hosts kills them.
pub struct ProcessPool {
    state: Arc<PoolState>,
    is_abandoned: Arc<AtomicBool>,
    /// Whether a server may run in a process that has run another.
    reuses: bool,
}

struct PoolState {
    /// The directory for the launchers' source files.
    dir: PathBuf,
    uses_launchers: bool,
    /// The launcher of each program that has been started, if it has one.
    commands: Mutex<Vec<(ProcessSpec, Option<Arc<LaunchCommand>>)>>,
    /// Each template lives as long as one of its launchers, whose identity is the key.
    templates: Mutex<Vec<(String, Weak<Template>)>>,
    idle: Mutex<Vec<Worker>>,
    /// The templates of servers, by their identity.
    server_templates: Mutex<Vec<(String, Arc<Template>)>>,
    idle_servers: Mutex<Vec<ServerProcess>>,
    allows_reuse: AtomicBool,
    reuse_count: AtomicU64,
    cleanup: Arc<Cleanup>,
}

/// Kills the processes that are left when the pool is dropped, or when squall dies.
#[derive(Debug)]
struct Cleanup {
    /// The mark of all processes.
    run_id: String,
    guard: Mutex<Option<Guard>>,
}

impl ProcessPool {
    /// Whether a pool starts programs faster than ordinary hosts do on this platform.
    pub const IS_FASTER: bool = true;

    /// Creates a pool that may write files to `dir`. Unless `uses_launchers` is set, every
    /// incarnation is a new process, even if it is interpreted.
    #[must_use]
    pub fn new(mut guard: Option<Guard>, dir: &Path, uses_launchers: bool) -> Self {
        raise_open_file_limit();
        let run_id = mark::new_run_id();
        guard.iter_mut().for_each(|guard| guard.register_run(&run_id));
        let state = PoolState {
            dir: dir.to_owned(),
            uses_launchers,
            commands: Mutex::default(),
            templates: Mutex::default(),
            idle: Mutex::default(),
            server_templates: Mutex::default(),
            idle_servers: Mutex::default(),
            allows_reuse: true.into(),
            reuse_count: AtomicU64::default(),
            cleanup: Arc::new(Cleanup { run_id, guard: Mutex::new(guard) }),
        };
        Self { state: Arc::new(state), is_abandoned: Arc::default(), reuses: false }
    }

    /// Returns a pool with the same launchers, for runs that are abandoned independently.
    #[must_use]
    pub fn share(&self) -> Self {
        Self { state: Arc::clone(&self.state), is_abandoned: Arc::default(), reuses: self.reuses }
    }

    /// Lets servers run in processes that have run others. The caller must confirm each failure
    /// without that.
    #[must_use]
    pub const fn with_reuse(mut self) -> Self {
        self.reuses = true;
        self
    }

    /// Returns the number of servers that have run in a reused process, in any share of this pool.
    #[must_use]
    pub fn reuse_count(&self) -> u64 {
        self.state.reuse_count.load(Ordering::Relaxed)
    }

    /// Ends the reuse in all shares of this pool. Returns whether that makes a difference.
    #[must_use]
    pub fn stop_reusing(&self) -> bool {
        self.state.allows_reuse.swap(false, Ordering::Relaxed) && self.reuse_count() > 0
    }

    /// Creates the host for one node. Its stderr is scanned for exceptions, but not saved.
    #[must_use]
    pub fn create_host(&self, spec: ProcessSpec, place: &HostIdentity) -> Box<dyn Host> {
        Box::new(self.new_host(spec, place, Box::new(io::sink())))
    }

    /// Creates a host that records the node's stderr and input, as a
    /// [`ProcessHost`](super::ProcessHost) does.
    #[must_use]
    pub fn create_recorded_host(
        &self,
        spec: ProcessSpec,
        identity: &HostIdentity,
        log: Box<dyn Write + Send>,
        input_log: Box<dyn Write + Send>,
    ) -> Box<dyn Host> {
        let mut host = self.new_host(spec, identity, log);
        host.input_log = Some(Log::new(input_log));
        Box::new(host)
    }

    fn new_host(
        &self,
        spec: ProcessSpec,
        identity: &HostIdentity,
        log: Box<dyn Write + Send>,
    ) -> TurnHost<PooledTransport> {
        let node = NodeInfo {
            actor: identity.actor,
            name: identity.name.clone(),
            language: Language::Unknown,
        };
        let mut log = Log::new(log);
        log.is_rate_limited = false;
        TurnHost::new(PooledTransport::new(self), spec, node, log)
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
        self.is_abandoned.swap(false, Ordering::Relaxed)
    }
}

impl PoolState {
    fn launch_command(&self, spec: &ProcessSpec) -> Option<Arc<LaunchCommand>> {
        if !self.uses_launchers {
            return None;
        }

        let is_same = |it: &ProcessSpec| {
            it.program == spec.program && it.args == spec.args && it.directory == spec.directory
        };
        let mut commands = lock(&self.commands);
        if let Some((_, command)) = commands.iter().find(|(known, _)| is_same(known)) {
            return command.clone();
        }
        let command = LaunchCommand::for_spec(spec, &self.dir).map(Arc::new);
        commands.push((spec.clone(), command.clone()));
        command
    }

    fn template(
        &self,
        identity: &str,
        spawn: impl FnOnce() -> Option<Template>,
    ) -> Option<Arc<Template>> {
        let mut templates = lock(&self.templates);
        templates.retain(|(_, template)| template.strong_count() > 0);
        let known = templates.iter().find(|(key, _)| key == identity);
        if let Some(template) = known.and_then(|(_, template)| template.upgrade()) {
            return Some(template);
        }

        let template = Arc::new(spawn()?);
        templates.push((identity.to_owned(), Arc::downgrade(&template)));
        Some(template)
    }

    /// Takes the most recently used launcher that matches.
    fn take_idle(&self, matches: impl Fn(&Worker) -> bool) -> Option<Worker> {
        let mut idle = lock(&self.idle);
        idle.iter().rposition(matches).map(|index| idle.remove(index))
    }

    /// Keeps a launcher for the next incarnation, or kills a worker that cannot be reused.
    fn release(&self, mut worker: Worker) {
        if !worker.stop() {
            return;
        }

        let mut idle = lock(&self.idle);
        idle.push(worker);
        if idle.len() > IDLE_MAX {
            // Other threads need not wait while it dies.
            let oldest = idle.remove(0);
            drop(idle);
            drop(oldest);
        }
    }
}

impl Drop for ProcessPool {
    fn drop(&mut self) {
        affinity::unpin_thread();
    }
}

impl Cleanup {
    fn register(&self, group: Pid) {
        if let Some(guard) = &mut *lock(&self.guard) {
            guard.register_group(group);
        }
    }

    fn unregister(&self, group: Pid) {
        if let Some(guard) = &mut *lock(&self.guard) {
            guard.unregister_group(group);
        }
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        kill_marked_processes(&self.run_id, &[]);
        if let Some(guard) = lock(&self.guard).take() {
            guard.shutdown();
        }
        affinity::unpin_thread();
    }
}

impl fmt::Debug for ProcessPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessPool")
            .field("run", &self.state.cleanup.run_id)
            .finish_non_exhaustive()
    }
}
