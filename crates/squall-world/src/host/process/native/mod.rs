//! The host for a node that is a child process, written in any language, that speaks Maelstrom's
//! JSON lines on stdin and stdout. In virtual time, the process must report when it has finished
//! handling each line ([`turns`]).
//!
//! ```text
//! World's thread                                    the poller's thread
//! ProcessHost::flush ─── write, if the pipe takes it ───▶ stdin   ◀── the rest of the queue
//! ProcessHost::collect ◀── inbox ◀── speech ◀── lines ◀── stdout
//!        ▲                   │                    log ◀── stderr
//!        └──── doorbell ◀────┘                    end ◀── exit
//! ```
//!
//! Nothing that a node prints or does can break the run, block another node or leak a process:
//!
//! - Every buffer is bounded, and reaching the bound is reported as a finding.
//! - Each node has a guaranteed share of the common memory budget.
//! - Every process leads its own process group, which is killed as a whole.
//! - A process that leaves its group lives until the run ends, and is then found by an inherited
//!   mark.
//! - A [`Guard`] does the same cleanup if squall itself dies.
//!
//! # Limitations
//!
//! - It does not validate messages: the World and the workload check names, recipients and bodies.
//! - It cannot be cloned.

mod affinity;
mod channel;
mod child;
mod cpu;
mod guard;
mod interpreter;
mod linux;
mod mark;
mod orphans;
mod pipes;
mod poller;
mod pool;
mod probe;
mod sleep;
mod spawn;
mod stdin;
mod termination;
mod turns;

use std::any::Any;
use std::fmt;
use std::io::{self, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::Signal;
use squall_node::{ActorId, Instant, Moment};

use self::child::{Process, ReadBuffers};
use self::poller::{Poller, PollerState, READ_BYTES};
use self::stdin::{DropReason, EnqueueResult};
use self::termination::{FAULT_KILL_TIMEOUT, KILL_TIMEOUT};
use self::turns::TurnProtocol;
use super::budget::ByteSize;
use super::language::Language;
use super::log::Log;
use super::program_clock::ProgramClock;
use super::protocol::{encode_input, start_record};
use super::spawn_lock::{LockedSpawn, with_spawn_lock};
use super::stdout_parser::NodeInfo;
use super::step_watcher::StepWatcher;
use super::{HostIdentity, ProcessSpec, SpawnError, SpawnMode, interrupt, now};
use crate::clock::LoopWaker;
use crate::faults::Skew;
use crate::host::interruption::{Interruption, WriteFaults};
use crate::host::{Host, HostInput, LifecycleChange, Output, Outputs, Progress};

pub(super) use self::channel::LineChannel;
pub use self::cpu::process_cpu_time;
pub use self::guard::{Guard, guard_main, remove_tree};
pub use self::orphans::Reaper;
pub use self::pool::{Invocation, LaunchCall, ProcessPool, ReuseKey, ServerProcess, ServerStart};
pub(super) use self::probe::probe;

/// All processes of one run, with the thread that reads from them and the guard that cleans them
/// up.
///
/// Dropping this value kills all remaining processes.
#[derive(Debug)]
pub struct Processes {
    poller: Poller,
    run_id: Arc<str>,
    spawn_mode: SpawnMode,
    is_shut_down: bool,
}

/// A host for one node that runs as a child process.
pub struct ProcessHost {
    shared: Arc<PollerState>,
    run_id: Arc<str>,
    spawn_mode: SpawnMode,
    spec: ProcessSpec,
    identity: HostIdentity,
    node_info: NodeInfo,
    log: Arc<Mutex<Log>>,
    incarnation: Option<(usize, Arc<Process>)>,
    /// An incarnation that was killed by a fault but has not died yet.
    dying: Option<(usize, Arc<Process>)>,
    clock: ProgramClock,
    /// The state of the turn protocol, in virtual time only.
    turns: Option<TurnProtocol>,
    watcher: StepWatcher,
    line: Vec<u8>,
    /// The record of the node's input, if one is kept.
    input_log: Option<Log>,
    /// A value that must live as long as this host.
    _keep_alive: Option<Arc<dyn Any + Send + Sync>>,
}

impl Processes {
    /// Starts the poller thread. Without a guard, child processes are leaked if this process is
    /// killed.
    ///
    /// # Errors
    /// Fails if the thread or the poller cannot be created.
    pub fn new(mut guard: Option<Guard>, spawn_mode: SpawnMode) -> io::Result<Self> {
        raise_open_file_limit();
        let run = mark::new_run_id();
        if let Some(guard) = &mut guard {
            guard.register_run(&run);
        }
        Ok(Self {
            poller: Poller::start(guard)?,
            run_id: run.into(),
            spawn_mode,
            is_shut_down: false,
        })
    }

    /// Creates the host for one node, which the World starts later. `log` receives the node's
    /// stderr, up to [`super::LOG_BYTES_MAX`].
    #[must_use]
    pub fn create_host(
        &self,
        spec: ProcessSpec,
        identity: HostIdentity,
        log: Box<dyn Write + Send>,
    ) -> ProcessHost {
        self.poller.shared.budgets.add_node();
        let language = Language::guess(&spec.program, &spec.args);
        let clock = ProgramClock::new(spec.has_shim());
        let watcher = StepWatcher::for_program(&spec);
        let node_info =
            NodeInfo { actor: identity.actor, name: Arc::clone(&identity.name), language };
        ProcessHost {
            shared: Arc::clone(&self.poller.shared),
            run_id: Arc::clone(&self.run_id),
            spawn_mode: self.spawn_mode,
            spec,
            identity,
            node_info,
            log: Arc::new(Mutex::new(Log::new(log))),
            incarnation: None,
            dying: None,
            clock,
            turns: None,
            watcher,
            line: Vec::new(),
            input_log: None,
            _keep_alive: None,
        }
    }

    /// Returns the value of `SQUALL_RUN` in the environment of every process of this run.
    #[must_use]
    pub fn run_mark(&self) -> &str {
        &self.run_id
    }

    /// Kills all remaining processes, and returns how many had left their process groups.
    pub fn shutdown(mut self) -> usize {
        self.kill_all()
    }

    fn kill_all(&mut self) -> usize {
        if std::mem::replace(&mut self.is_shut_down, true) {
            return 0;
        }
        let shared = Arc::clone(&self.poller.shared);
        self.poller.stop();
        kill_groups(&shared);
        for (number, process) in shared.live_processes() {
            with_buffers(|buffers| process.kill_and_wait(KILL_TIMEOUT, buffers));
            shared.unregister(number);
        }
        let left = shared.kill_escaped_processes(&self.run_id);
        if let Some(guard) = shared.take_guard() {
            guard.shutdown();
        }
        left
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        self.kill_all();
    }
}

/// The desired limit on open files: four for each of a thousand nodes, plus headroom.
const OPEN_FILES_TARGET: u64 = 8_192;

/// Raises the soft limit on open files, as far as the hard limit allows.
fn raise_open_file_limit() {
    // If this fails, any node that runs into the limit is reported as not started.
    rlimit::increase_nofile_limit(OPEN_FILES_TARGET).ok();
}

/// Kills all processes at once, so that the waits for them overlap.
fn kill_groups(shared: &PollerState) {
    for (_, process) in shared.live_processes() {
        process.kill_group();
    }
}

/// Calls `with` with temporary buffers for reading a process's remaining output.
fn with_buffers<T>(with: impl FnOnce(&mut ReadBuffers<'_>) -> T) -> T {
    let (mut buffer, mut outputs) = (vec![0; READ_BYTES], Vec::new());
    with(&mut ReadBuffers { now: now(), buffer: &mut buffer, outputs: &mut outputs })
}

impl ProcessHost {
    /// Runs the process in virtual time: after each line, the World waits until the process reports
    /// that it has finished. If `is_strict` is set, a process that uses its own clock ends the run.
    #[must_use]
    pub fn with_turn_protocol(mut self, is_strict: bool) -> Self {
        self.turns = Some(TurnProtocol::new(is_strict, &self.spec));
        child::lock(&self.log).is_rate_limited = false;
        self
    }

    /// Copies the node's input to `sink`, up to [`super::LOG_BYTES_MAX`]. Each incarnation begins
    /// with a line that holds its environment, such as `{"start":{"SQUALL_LIFE":"0",…}}`.
    #[must_use]
    pub fn with_input_log(mut self, sink: Box<dyn Write + Send>) -> Self {
        self.input_log = Some(Log::new(sink));
        self
    }

    /// Keeps `what` alive for as long as the host.
    #[must_use]
    pub fn with_keep_alive(mut self, what: Arc<dyn Any + Send + Sync>) -> Self {
        self._keep_alive = Some(what);
        self
    }

    /// Returns the finished host, for a World.
    #[must_use]
    pub fn boxed(self) -> Box<dyn Host> {
        Box::new(self)
    }

    fn start(&mut self, at: Moment, incarnation: u32, out: &mut Vec<Output>) {
        self.kill_and_wait(KILL_TIMEOUT, out);
        self.clock.start_incarnation();
        if incarnation == 0
            && let Err(error) = self.spec.clear_data_dir()
        {
            let dir = self.spec.data.display();
            let what = format!("cannot create the node's directory {dir}: {error}");
            self.report_start_failure(&SpawnError { what, help: format!("mkdir -p {dir}") }, out);
            return;
        }
        let further = if self.turns.is_some() {
            self.spec.turn_protocol_env(incarnation, self.clock.local_time(at))
        } else {
            Vec::new()
        };
        if let Some(input) = &mut self.input_log {
            input.write(start_record(&self.spec, &further).as_bytes());
        }
        let child = match self.spec.spawn((&self.run_id, self.spawn_mode), &further) {
            Ok(child) => child,
            Err(why) => return self.report_start_failure(&why, out),
        };
        let doorbell = match &mut self.turns {
            Some(turns) => {
                turns.reset();
                LoopWaker::disconnected()
            }
            None => self.identity.doorbell.clone(),
        };
        let bell = (doorbell, self.identity.place);
        let (node_info, log) = (self.node_info.clone(), Arc::clone(&self.log));
        let with = (&self.shared.budgets, self.turns.is_some());
        let begun = Process::new(child, node_info, bell, log, with);
        let added = begun.and_then(|process| {
            let process = Arc::new(process);
            self.shared.register(&process).map(|number| (number, process))
        });
        match added {
            Ok(started) => self.incarnation = Some(started),
            Err(error) => {
                let what = format!("cannot poll the node's pipes: {error}");
                let help = "raise the limit on open files: ulimit -n 8192".to_owned();
                self.report_start_failure(&SpawnError { what, help }, out);
            }
        }
    }

    fn report_start_failure(&self, why: &SpawnError, out: &mut Vec<Output>) {
        out.push(self.node_info.finding("SQ09", String::new(), why.what.clone(), &why.help));
        out.push(Output::Exit { actor: self.identity.actor, status: "not started".to_owned() });
    }

    /// Kills the current incarnation, if any, and waits up to `timeout` for it and the previous
    /// one to die. Output that they printed earlier is kept.
    fn kill_and_wait(&mut self, timeout: Duration, out: &mut Vec<Output>) {
        let incarnations = [self.dying.take(), self.incarnation.take()];
        for (number, process) in incarnations.into_iter().flatten() {
            let is_dead = with_buffers(|buffers| process.kill_and_wait(timeout, buffers));
            process.collect_outputs(out);
            if is_dead {
                self.shared.unregister(number);
            } else {
                self.dying = Some((number, process));
            }
        }
    }

    fn send_line(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) {
        let HostInput::Message { name, .. } = input else { return };
        let Some((_, process)) = &self.incarnation else {
            out.stale = true;
            return;
        };
        encode_input(&mut self.line, (at, &mut self.clock), input, &self.identity.name);
        self.input_log.iter_mut().for_each(|input| input.write(&self.line));
        if let EnqueueResult::FirstDropped(full, waiting) =
            process.send_line(&self.line, name == "init")
        {
            let (waiting, size) = (ByteSize(waiting), ByteSize(self.line.len()));
            let what = match full {
                DropReason::QueueFull => format!(
                    "the process is not reading its stdin: {waiting} of input is queued, and new \
                     messages are dropped"
                ),
                DropReason::OverBudget => format!(
                    "a message of {size} was dropped: {waiting} of input is queued for this \
                     process, and the memory for all nodes' queues is full"
                ),
            };
            let help = "keep reading stdin while requests are being handled";
            out.list.push(self.node_info.finding("SQ07", String::new(), what, help));
        }
        stdin::clear_and_shrink(&mut self.line);
        self.collect_turn(at, out);
    }

    /// In virtual time, collects the process's output for the line that it was just sent.
    fn collect_turn(&mut self, at: Moment, out: &mut Outputs) {
        let (Some(turns), Some((number, process))) = (&mut self.turns, &self.incarnation) else {
            return;
        };
        turns.count_sent_line();
        // Messages before `init` are held back, so there is nothing to wait for yet.
        if !process.is_initialised() {
            return;
        }
        process.flush();
        let first = out.list.len();
        if !turns.collect_turn_output(process, &self.node_info, &mut out.list) {
            self.shared.unregister(*number);
        }
        if interrupt::is_interrupted() {
            self.identity.doorbell.stop();
        }
        out.list.extend(self.clock.wake_up_request(at, turns.wake.take(), &self.node_info));
        self.convert_timer_requests(&mut out.list[first..]);
    }

    /// Converts the process's requests to the `timer` service from its own clock to the
    /// World's.
    fn convert_timer_requests(&mut self, outputs: &mut [Output]) {
        for output in outputs {
            if let Output::Spoken(message) = output {
                self.clock.convert_sleep_request(message);
            }
        }
    }

    fn progress(&self) -> Progress {
        let is_busy = self.incarnation.is_some() && self.turns.is_none();
        if is_busy { Progress::Busy } else { Progress::Quiescent }
    }
}

impl Host for ProcessHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        self.send_line(at, input, out);
        self.progress()
    }

    fn flush(&mut self) {
        if let Some((_, process)) = &self.incarnation {
            process.flush();
        }
    }

    fn collect(&mut self, _at: Moment, out: &mut Outputs) -> Progress {
        let first = out.list.len();
        if let Some((number, process)) = &self.incarnation
            && process.collect_outputs(&mut out.list)
        {
            self.shared.resume_reading(*number);
        }
        self.convert_timer_requests(&mut out.list[first..]);
        self.progress()
    }

    fn watch_files(&mut self) {
        // In real time the end of a step is unknown, so the fault is a plain kill.
        if self.turns.is_some() {
            self.watcher.watch_files(&self.spec.data);
        }
    }

    fn tear_write(&mut self, key: u64) -> bool {
        self.watcher.tear_write(key)
    }

    fn start_checkpoints(&mut self) {
        if self.turns.is_some() {
            self.watcher.start_checkpoints(&self.spec.data);
        }
    }

    fn restore_checkpoint(&mut self, choices: &[usize]) -> Option<usize> {
        self.watcher.restore_checkpoint(&self.spec.data, choices)
    }

    fn interrupt_step(
        &mut self,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        self.watcher.interrupt(&self.spec.data, faults, outputs)
    }

    fn has_unread_input(&self) -> bool {
        self.incarnation.as_ref().is_some_and(|(_, process)| process.has_unread_input())
    }

    fn has_clock(&self) -> bool {
        self.clock.is_in_use()
    }

    fn skew(&mut self, now: Instant, skew: Skew) {
        self.clock.add_skew(now, skew);
    }

    fn life(
        &mut self,
        at: Moment,
        _: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        match (change, &self.incarnation) {
            (LifecycleChange::Start { incarnation, key: _ }, _) => {
                self.start(at, incarnation, &mut out.list);
            }
            (LifecycleChange::Kill { power: _ }, _) => {
                self.kill_and_wait(FAULT_KILL_TIMEOUT, &mut out.list);
                // A killed process is not reported as exiting on its own, even if it was about to.
                out.list.retain(|output| !matches!(output, Output::Exit { .. }));
            }
            // A process in turns acts only on input, and the World sends it none during a pause.
            (LifecycleChange::Pause | LifecycleChange::Resume, _) if self.turns.is_some() => {}
            (LifecycleChange::Pause, Some((_, process))) => process.signal_group(Signal::STOP),
            (LifecycleChange::Resume, Some((_, process))) => process.signal_group(Signal::CONT),
            (LifecycleChange::CloseInput, Some((_, process))) => {
                process.close_input();
                if let Some(turns) = &mut self.turns {
                    turns.await_exit(process, &mut out.list);
                }
            }
            (
                LifecycleChange::Pause | LifecycleChange::Resume | LifecycleChange::CloseInput,
                None,
            ) => {}
            (LifecycleChange::End, _) => {
                kill_groups(&self.shared);
                self.kill_and_wait(KILL_TIMEOUT, &mut out.list);
                // Messages can no longer be delivered, but findings still count.
                out.list.retain(|output| matches!(output, Output::Line(_)));
            }
        }
        self.progress()
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

impl Drop for ProcessHost {
    fn drop(&mut self) {
        if self.turns.is_some() {
            affinity::unpin_thread();
        }
        self.kill_and_wait(KILL_TIMEOUT, &mut Vec::new());
    }
}

impl fmt::Debug for ProcessHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProcessHost").field("spec", &self.spec).finish_non_exhaustive()
    }
}
