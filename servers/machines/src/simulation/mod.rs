//! Machines in virtual time, on the system-call layer or on the shims.
//!
//! Time is that of the Tokio runtime, whose clock must be paused. One task gives each machine a
//! turn whenever it has input or a deadline. That task blocks while a machine runs, so the clock
//! stands still, and the order of all events depends only on the seed.

mod activity;
mod addresses;
mod changed_files;
mod clients;
mod commands;
mod containers;
mod engine;
mod environment;
mod faults;
mod interception;
mod journal;
mod live;
mod locks;
mod mirror;
mod network;
mod node_disk;
mod observations;
mod shims;
mod signals;
mod snapshots;
mod storms;
mod variations;
mod view_mirror;
mod view_owners;
mod volumes;

use std::cell::RefCell;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::net::SocketAddrV4;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use squall_collections::{SortedMap, SortedSet};
use squall_history::observations::Observation;
use squall_kernel::{Config, Frame, MISSING_SERVICES, NEVER, SDK_STREAMS, TURN_NS, Turn};
use squall_node::{Random, draw_key, hash_bytes};
use squall_world::variations::{Signal, SignalKind};
use tokio::sync::Notify;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::spawn_local;
use tokio::time::{Instant, timeout_at};

use self::activity::Recorder;
pub(crate) use self::activity::display as display_data_path;
pub use self::activity::{Activity, ActivityKind, FileAction};
pub(crate) use self::changed_files::PrivateDir;
pub use self::changed_files::{ChangeKind, ChangedFiles, FileChange};
use self::commands::Running;
pub(crate) use self::commands::decode_status;
use self::containers::ContainerState;
use self::engine::Engine;
pub use self::environment::Environment;
pub use self::faults::{CrashPoint, FileOperation};
pub use self::interception::{Interception, Interceptor};
use self::journal::Journal;
pub use self::journal::{JournalEntry, JournalEvent, WorkCounts};
pub(crate) use self::live::LiveMachine;
use self::live::{Reply, Request};
use self::locks::Locks;
use self::network::Network;
pub use self::node_disk::NodeDisk;
pub use self::shims::{ShimCommand, ShimLauncher};
use self::signals::Signals;
pub use self::snapshots::Snapshots;
pub(crate) use self::snapshots::image::Image;
use self::storms::StormDetector;
pub use self::storms::{Storm, StormLimit};
pub(crate) use self::variations::draw_settings;
use self::view_owners::ViewUse;
use crate::{Exit, Links, SdkChunk};

const DOMAIN: u64 = 0x6d61_6368_696e_6501;
/// The default wall clock at the start: 2026-01-01T00:00:00Z, as for all other simulated nodes.
pub(crate) const EPOCH_NS: u64 = 1_767_225_600_000_000_000;
/// The thread schedules, of which each run draws one: how rarely a call switches threads, and how
/// rarely a thread that wakes up is delayed.
const SCHEDULES: [(u64, u64); 4] = [(4, 0), (16, 0), (64, 0), (16, 64)];
const STALL_MS_MAX: u64 = 3;

/// What a simulation needs besides its machines.
#[derive(Debug)]
#[non_exhaustive]
pub struct SimulationConfig {
    seed: u64,
    scratch_dir: PathBuf,
    is_cancelled: fn() -> bool,
    environment: Option<Environment>,
}

impl SimulationConfig {
    /// The machines' files are kept below `scratch_dir`. `is_cancelled` is asked during long turns.
    #[must_use]
    pub const fn new(seed: u64, scratch_dir: PathBuf, is_cancelled: fn() -> bool) -> Self {
        Self { seed, scratch_dir, is_cancelled, environment: None }
    }

    /// Replaces the default, which is [`Environment::inherit`].
    #[must_use]
    pub fn with_environment(self, environment: Environment) -> Self {
        Self { environment: Some(environment), ..self }
    }
}

/// The simulated machines of a run: its nodes, followed by the guest.
pub struct Simulation {
    state: RefCell<State>,
    origin: Instant,
    /// Wakes the task that gives the turns.
    has_input: Rc<Notify>,
    /// It is removed after the machines have stopped.
    files: Arc<PrivateDir>,
}

struct State {
    machines: Vec<Machine>,
    network: Network,
    exits: UnboundedSender<Exit>,
    engine: Engine,
    /// The times of the remaining snapshots in ms, once the load has begun.
    snapshot_times: Option<Vec<u64>>,
    signals: Signals,
    storms: StormDetector,
    sdk_output: Vec<SdkChunk>,
    /// The ports on which squall itself listens, each with the queue of its new ends.
    listeners: Vec<(SocketAddrV4, UnboundedSender<clients::Incoming>)>,
    /// Only a run that is saved or observed, or that has invariants or holds, has one.
    recorder: Option<Recorder>,
    journal: Journal,
    interceptor: Option<Box<dyn Interceptor>>,
    /// The name of the client that connects next, in a replay for a story or the debugger.
    next_client: Option<String>,
    turns: u64,
    /// The time of the current turns, in ms.
    now: u64,
    /// The last stream end that squall has used.
    last_end: u64,
    digest: u64,
    failure: Option<String>,
    /// Whether that failure is a limit on the files.
    is_over_quota: bool,
    /// The paths that the guest has changed, while [`Simulation::track_guest_changes`] is on.
    guest_changes: Option<SortedSet<PathBuf>>,
    /// The number of files that power losses have brought back into the view.
    restored_files: u64,
    missing_features: SortedSet<String>,
    environment: Environment,
    /// The installed files that have been read, each with whether it was executed.
    files_read: SortedMap<Vec<u8>, bool>,
    call_log: Option<BufWriter<File>>,
}

struct Machine {
    name: String,
    /// The frames for its next turn.
    inbox: Vec<Frame>,
    /// The latest change of another machine to each file. These alone cause no turn.
    view_changes: SortedMap<Vec<u8>, (u64, u64)>,
    /// The change times of those files, by inode number, unless they are modification times.
    change_times: SortedMap<u64, u64>,
    view: ViewUse,
    locks: Locks,
    container: ContainerState,
    /// When it needs a turn even without input, in ms.
    deadline: u64,
    wall_offset: u64,
    has_read_clock: bool,
    commands: SortedMap<u32, Running>,
    last_command: u32,
    /// The file operation at which it has stopped, as it was asked to.
    stopped_after: Option<String>,
    /// The first thread that the current stall has caught.
    stalled: Option<String>,
    power_losses: u64,
}

/// The name and the address of a machine, and whether its disk must be able to lose power.
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) ip: std::net::Ipv4Addr,
    pub(crate) can_lose_power: bool,
}

impl Machine {
    fn new(name: String, wall_offset: u64) -> Self {
        Self {
            name,
            inbox: Vec::new(),
            view_changes: SortedMap::new(),
            change_times: SortedMap::new(),
            view: ViewUse::default(),
            locks: Locks::default(),
            container: ContainerState::default(),
            deadline: 0,
            wall_offset,
            has_read_clock: false,
            commands: SortedMap::new(),
            last_command: 0,
            stalled: None,
            power_losses: 0,
            stopped_after: None,
        }
    }
}

impl std::fmt::Debug for Simulation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Simulation").finish_non_exhaustive()
    }
}

impl Simulation {
    /// Tries the system-call layer.
    ///
    /// # Errors
    /// Returns the reason why it does not work on this computer.
    pub fn check() -> Result<(), String> {
        squall_layer::executable().map(drop).map_err(|why| format!("the system-call layer {why}"))
    }

    /// Returns a sentence on the ways in which the simulation is weaker on this computer, if any.
    #[must_use]
    pub fn caveat() -> Option<String> {
        squall_layer::caveat().map(|text| format!("the system-call layer {text}"))
    }

    /// Returns the best parent for the files of simulations. Restoring them is several times faster
    /// in memory, unless that is scarce, forbids programs, or the user has set `TMPDIR`.
    #[must_use]
    pub fn temp_dir() -> PathBuf {
        #[cfg(target_os = "linux")]
        {
            use nix::sys::statvfs::{FsFlags, statvfs};
            const FREE_BYTES_MIN: u64 = 6 << 30;
            let dir = squall_world::ProcessPool::temp_dir();
            if let Ok(status) = statvfs(&dir)
                && status.blocks_available() * status.fragment_size() >= FREE_BYTES_MIN
                && !status.flags().contains(FsFlags::ST_NOEXEC)
            {
                return dir;
            }
        }
        std::env::temp_dir()
    }

    pub(crate) fn create(
        (identities, hosts): (Vec<Identity>, &str),
        SimulationConfig { seed, scratch_dir, is_cancelled, environment }: SimulationConfig,
        links: Links,
        exits: UnboundedSender<Exit>,
    ) -> io::Result<Rc<Self>> {
        let files = PrivateDir::create(&scratch_dir)?;
        let root = files.path().to_owned();
        let schedule = Random::new(draw_key(seed, DOMAIN, u64::MAX, 0)).pick(&SCHEDULES).copied();
        let environment = environment.unwrap_or_else(Environment::inherit);
        let mut machines = Vec::new();
        let mut configs = Vec::new();
        for (index, Identity { name, ip, can_lose_power }) in (0..).zip(&identities) {
            let mut config = Config::default();
            (config.index, config.seed) = (index, draw_key(seed, DOMAIN, index.into(), 0));
            (config.name, config.ip, config.hosts) = (name.clone(), ip.to_bits(), hosts.to_owned());
            (config.preempt_one_in, config.stall_one_in) = schedule.unwrap_or_default();
            (config.stall_max_ms, config.reports_disk) = (STALL_MS_MAX, *can_lose_power);
            config.shares_view = true;
            environment.configure(&mut config);
            configs.push(config);
            if let Some(log) = &environment.observations {
                log.add(0, Observation::Node((*ip).into(), name.clone()));
            }
            machines.push(Machine::new(name.clone(), environment.wall_offset()));
        }
        let network = Network::new(identities.iter().map(|it| it.ip).collect(), links);
        let call_log = environment.call_log.as_ref().map(|(_, path)| File::create(path));
        let readers = configs.iter().map(|config| environment.line_reader(config, &root));
        let recorder = (environment.reports_files || environment.records_activity)
            .then(|| Recorder::new(readers.collect()));
        let state = State {
            machines,
            network,
            exits,
            engine: Engine::create(root, configs, &environment, is_cancelled)?,
            snapshot_times: None,
            signals: Signals::default(),
            storms: StormDetector::default(),
            sdk_output: Vec::new(),
            recorder,
            journal: Journal::default(),
            interceptor: None,
            listeners: Vec::new(),
            next_client: None,
            turns: 0,
            now: 0,
            last_end: 0,
            digest: 0,
            failure: None,
            is_over_quota: false,
            guest_changes: None,
            restored_files: 0,
            missing_features: SortedSet::new(),
            environment,
            files_read: SortedMap::new(),
            call_log: call_log.transpose()?.map(BufWriter::new),
        };
        let (state, has_input) = (RefCell::new(state), Rc::new(Notify::new()));
        let simulation = Rc::new(Self {
            state,
            origin: Instant::now(),
            has_input: Rc::clone(&has_input),
            files,
        });
        spawn_local(Self::give_turns(Rc::downgrade(&simulation), has_input));
        Ok(simulation)
    }

    async fn give_turns(this: Weak<Self>, has_input: Rc<Notify>) {
        while let Some(simulation) = this.upgrade() {
            let (next, origin) = (simulation.state().run_due_turns(), simulation.origin);
            drop(simulation);
            match next {
                NEVER => has_input.notified().await,
                ms => {
                    drop(
                        timeout_at(origin + Duration::from_millis(ms), has_input.notified()).await,
                    );
                }
            }
        }
    }

    /// Returns the state at the current time.
    fn state(&self) -> std::cell::RefMut<'_, State> {
        let mut state = self.state.borrow_mut();
        state.now = u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(NEVER);
        state
    }

    /// Changes the state, and makes sure that the machines get any input that results.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        self.has_input.notify_one();
        change(&mut self.state())
    }

    /// Takes the snapshot from which runs with the same boot start.
    pub fn end_boot(&self) {
        if let Some(session) = self.state().engine.snapshots() {
            session.save();
        }
    }

    /// Sets the moment from which the times of snapshots and signals count.
    pub fn begin_load(&self) {
        let state = &mut *self.state();
        // A snapshot precedes everything that happens at its time.
        let to_ms = |us: &u64| (state.now + us / 1_000).saturating_sub(1);
        state.snapshot_times =
            Some(state.environment.snapshot_times_us.iter().map(to_ms).collect());
        state.signals.load_started_ms = state.now;
        if let Some(recorder) = &mut state.recorder {
            recorder.begin_load();
        }
    }

    /// Returns the time since the machines were created.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.state().now
    }

    /// Returns the milliseconds since 1970, on a wall clock that no fault has skewed.
    #[must_use]
    pub fn wall_clock_ms(&self) -> u64 {
        let state = self.state();
        state.now.saturating_add(state.environment.wall_offset() / 1_000_000)
    }

    /// Returns what [`Simulation::now_ms`] was when the load began.
    #[must_use]
    pub fn load_started_ms(&self) -> u64 {
        self.state.borrow().signals.load_started_ms
    }

    /// Ends the recording of the nodes' activity, and returns it. Needs
    /// [`Environment::reports_files`] or [`Environment::reports_calls`].
    #[must_use]
    pub fn take_activity(&self) -> Option<Vec<Activity>> {
        let mut state = self.state.borrow_mut();
        let mut list = state.recorder.take()?.finish();
        if state.environment.reports_files {
            return Some(list);
        }

        list.retain(|it| {
            !matches!(it.kind, ActivityKind::FileOperation(..) | ActivityKind::Logged(_))
        });
        state.environment.reports_calls.then_some(list)
    }

    /// Returns the nodes' activity so far. Needs [`Environment::records_activity`].
    #[must_use]
    pub fn activity(&self) -> Vec<Activity> {
        self.state.borrow().recorder.as_ref().map(|it| it.list.clone()).unwrap_or_default()
    }

    /// Returns the real directory with a node's data, in a simulation without snapshots.
    #[must_use]
    pub fn real_data_dir(&self, node: usize) -> PathBuf {
        live::data_dir(self.files.path(), node)
    }

    /// Returns the signals since the previous call. Only a run with a reseed has any.
    #[must_use]
    pub fn take_signals(&self) -> Vec<Signal> {
        std::mem::take(&mut self.state().signals.list)
    }

    /// Adds a signal for an assertion that has become true.
    pub fn signal_goal(&self, at_ms: u64, name: String) {
        self.state().signals.add(at_ms, 0, name, SignalKind::Goal, 0);
    }

    pub(crate) fn take_sdk_output(&self) -> Vec<SdkChunk> {
        std::mem::take(&mut self.state.borrow_mut().sdk_output)
    }

    /// Returns the number of turns since the last reseed, which is a repeatable measure of work.
    #[must_use]
    pub fn turns(&self) -> u64 {
        self.state.borrow().turns
    }

    /// Returns a hash of everything that the machines have sent, logged and waited for.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.state.borrow().digest
    }

    /// Returns why the simulation has stopped, if it has. The run then means nothing.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.state.borrow().failure.clone()
    }

    /// Returns whether [`Simulation::failure`] is a limit on the files, which real time would lack.
    #[must_use]
    pub fn is_over_quota(&self) -> bool {
        self.state.borrow().is_over_quota
    }

    /// Begins to note the files that the guest changes; see [`FileChange::is_tracked`].
    pub fn track_guest_changes(&self) {
        self.state.borrow_mut().guest_changes.get_or_insert_default();
    }

    /// Returns the machines' private view of the files, in a simulation without snapshots.
    #[must_use]
    pub fn changed_files(&self) -> ChangedFiles {
        let state = self.state.borrow();
        let files = ChangedFiles::new(Arc::clone(&self.files), &state.environment);
        files.with_tracked_paths(state.guest_changes.clone().unwrap_or_default())
    }

    /// Returns the features that programs have asked for in vain, such as IPv6.
    #[must_use]
    pub fn missing_features(&self) -> Vec<String> {
        self.state.borrow().missing_features.iter().cloned().collect()
    }

    /// Returns those of the missing features that are services outside the simulation.
    #[must_use]
    pub fn missing_services(&self) -> Vec<&'static str> {
        let missing = &self.state.borrow().missing_features;
        MISSING_SERVICES.into_iter().filter(|it| missing.contains(*it)).collect()
    }

    /// Returns the real paths of the installed files that programs have read, each with whether it
    /// was executed. Needs [`Environment::reports_files`].
    #[must_use]
    pub fn files_read(&self) -> Vec<(PathBuf, bool)> {
        let state = self.state.borrow();
        let real =
            |path: &[u8]| state.environment.real_path(OsString::from_vec(path.into()).into());
        state.files_read.iter().map(|(path, is_program)| (real(path), *is_program)).collect()
    }

    /// Returns each change to a connection between nodes since the previous call, with its node.
    #[must_use]
    pub fn take_connection_events(&self) -> Vec<(usize, String)> {
        let State { network, machines, .. } = &mut *self.state.borrow_mut();
        let describe = |it: network::Event| {
            (it.node, format!("{} {}:{}", it.what, machines[it.peer].name, it.port))
        };
        network.events.drain(..).map(describe).collect()
    }
}

impl State {
    /// Delivers what has arrived, and runs the machines. Returns when that is next needed.
    fn run_due_turns(&mut self) -> u64 {
        while let Some((machine, frame)) = self.network.take_arrival(self.now) {
            self.record_arrival(machine, &frame);
            self.machines[machine].inbox.push(frame);
        }
        for index in 0..self.machines.len() {
            let machine = &self.machines[index];
            if !machine.inbox.is_empty() || machine.deadline <= self.now {
                self.run_turn(index);
            }
        }
        let deadlines = self.machines.iter().map(|machine| machine.deadline);
        let next = deadlines.fold(self.network.next_arrival(), u64::min);
        if self.failure.is_some() { NEVER } else { next }
    }

    fn run_turn(&mut self, index: usize) {
        if self.failure.is_some() {
            return self.machines[index].inbox.clear();
        }
        self.refresh_names(index);
        self.refresh_locks(index);
        let (machine, mut turn) = (&mut self.machines[index], Turn::default());
        (turn.time, turn.wall_offset) = (self.now * TURN_NS, machine.wall_offset);
        turn.frames = std::mem::take(&mut machine.inbox);
        turn.frames.extend(machine.view.pending.take());
        for (path, (inode, modified)) in std::mem::take(&mut machine.view_changes) {
            turn.frames.push(Frame::ViewChanged { path, inode, modified });
        }
        for (inode, changed) in std::mem::take(&mut machine.change_times) {
            turn.frames.push(Frame::ChangeTime { inode, changed });
        }
        let Some(Reply::Turn(reply)) = self.execute(index, Request::Turn(turn)) else { return };
        let machine = &mut self.machines[index];
        machine.deadline = if reply.time == NEVER { NEVER } else { reply.time.div_ceil(TURN_NS) };
        self.add_to_digest(index, &reply.time.to_le_bytes());
        self.network.variations.seed_for(self.now, index);
        reply.frames.into_iter().for_each(|frame| self.handle_frame(index, frame));
        self.record_reads(index);
    }

    /// Returns `None` if the simulation has failed.
    fn execute(&mut self, index: usize, request: Request) -> Option<Reply> {
        if self.failure.is_some() {
            return None;
        }
        if let (Some(times), Some(session)) = (&mut self.snapshot_times, self.engine.snapshots()) {
            if times.extract_if(.., |time| *time <= self.now).count() > 0 {
                session.save();
            }
            if times.is_empty() {
                session.stop_recording();
            }
        }
        self.turns += 1;
        let lines = self.recorder.as_mut().map(|it| it.line_readers[index].begin_turn());
        self.engine.execute(index, request, lines).map_err(|what| self.fail(index, &what)).ok()
    }

    fn handle_frame(&mut self, index: usize, frame: Frame) {
        self.record_frame(index, &frame);
        self.add_frame_to_journal(index, &frame);
        self.count_message(index, &frame);
        let machine = &mut self.machines[index];
        match frame {
            Frame::Segment { end, segment } => {
                if self.accept_connection(index, end, &segment) {
                    return;
                }
                // A client may send random bytes, such as a WebSocket key, which the reply repeats.
                if let squall_kernel::Segment::Data { bytes } = &segment
                    && !self.network.is_client(end)
                {
                    self.add_to_digest(index, bytes);
                    self.intercept(index, end);
                }
                self.note_stale_address(index, &segment);
                self.network.send(self.now + 1, index, end, segment);
            }
            Frame::Datagram { src, dest, bytes } => {
                self.add_to_digest(index, &bytes);
                self.network.send_datagram(self.now + 1, index, (src, dest), bytes);
            }
            Frame::Log { command: stream @ SDK_STREAMS.., bytes } => {
                self.add_to_digest(index, &bytes);
                let stream = (index as u64) << 32 | u64::from(stream);
                self.sdk_output.push(SdkChunk { machine: index, stream, at_ms: self.now, bytes });
            }
            Frame::Log { command, bytes } => {
                machine.commands.get_mut(&command).into_iter().for_each(|it| it.log(&bytes));
                self.signals.add_log(self.now, index, &bytes);
                if self.engine.has_repeatable_logs() {
                    self.add_to_digest(index, &bytes);
                }
            }
            Frame::Exited { command, status } => self.report_exit(index, command, status),
            Frame::CrashPoint { point, exposure } => {
                self.signals.add(self.now, index, point, SignalKind::CrashPoint, exposure);
            }
            Frame::RepeatedOperation => self.signals.mark_repetition(),
            Frame::ClockSite { site } => {
                self.signals.add(self.now, index, format!("{site:08x}"), SignalKind::ClockSite, 0);
            }
            Frame::Stalled { what } => drop(machine.stalled.get_or_insert(what)),
            Frame::Stopped { operation } => machine.stopped_after = Some(operation),
            Frame::ClockRead => machine.has_read_clock = true,
            Frame::Missing { feature } => drop(self.missing_features.insert(feature)),
            Frame::Unsupported { what } => self.fail(index, &what),
            Frame::OverQuota { what } => self.fail_at_quota(index, &what),
            Frame::ViewChanged { path, inode, modified } => {
                self.share_view_change(index, path, (inode, modified));
            }
            Frame::ChangeTime { inode, changed } => {
                for machine in self.view_peers(index) {
                    machine.change_times.insert(inode, changed);
                }
            }
            Frame::ViewUsed { path, is_change } => machine.view.add(path, is_change),
            Frame::SharedLocks { locks } => self.share_locks(index, locks),
            Frame::FileRead { path, is_program } => {
                if let Some(path) = self.environment.path_for_guest(index, path) {
                    *self.files_read.entry(path).or_default() |= is_program;
                }
            }
            Frame::CallLog { line } => {
                self.call_log.as_mut().and_then(|log| log.write_all(line.as_bytes()).ok());
            }
            _ => {}
        }
    }

    fn add_to_digest(&mut self, index: usize, bytes: &[u8]) {
        self.digest = draw_key(self.digest, DOMAIN, index as u64, hash_bytes(bytes));
    }

    /// Returns the other machines that may see a machine's files.
    fn view_peers(&mut self, author: usize) -> impl Iterator<Item = &mut Machine> {
        // The services of a Compose file share no files with the guest.
        let services = self.environment.services.len();
        let is_peer = move |index| index != author && (index < services) == (author < services);
        let machines = self.machines.iter_mut().enumerate();
        machines.filter_map(move |(index, machine)| is_peer(index).then_some(machine))
    }

    /// Passes the new inode number and time of a file on to the other machines.
    fn share_view_change(&mut self, author: usize, path: Vec<u8>, inode: (u64, u64)) {
        for machine in self.view_peers(author) {
            machine.view_changes.insert(path.clone(), inode);
            machine.change_times.remove(&inode.0);
        }
        let is_guest = author + 1 == self.machines.len();
        if let Some(paths) = self.guest_changes.as_mut().filter(|_| is_guest) {
            paths.insert(OsString::from_vec(path).into());
        }
    }

    fn fail(&mut self, index: usize, what: &str) {
        let name = self.name_in_errors(index);
        let text = match self.engine {
            Engine::Layer(_) => format!("{name} {what}, which cannot be simulated"),
            Engine::Shims(_) => format!("the shims cannot run {name}: it {what}"),
        };
        self.failure.get_or_insert(text);
    }

    fn fail_at_quota(&mut self, index: usize, what: &str) {
        if self.failure.is_none() {
            let name = self.name_in_errors(index);
            self.failure = Some(format!("{name} {what}, which is the limit of a simulated run"));
            self.is_over_quota = true;
        }
    }

    fn name_in_errors(&self, index: usize) -> String {
        match index + 1 == self.machines.len() {
            true => "an adapter or a command".to_owned(),
            false => self.machines[index].name.clone(),
        }
    }
}
