//! One thread that polls the pipes of all process nodes.
//!
//! It is the only thread that this crate spawns, and it makes no decisions. It reads output, splits
//! and parses the lines, and rings the World's doorbell; the event loop collects the results when
//! it is ready.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mio::event::Event;
use mio::{Events, Poll, Registry, Token, Waker};
use squall_collections::{SortedMap, SortedSet};

use super::child::{EventSource, Process, ReadBuffers, ReadStatus, lock};
use super::guard::{Guard, kill_marked_processes};
use super::now;
use crate::host::Output;
use crate::host::process::budget::MemoryBudgets;
use rustix::process::Pid;

/// The size of one read, equal to the capacity of a pipe.
pub(super) const READ_BYTES: usize = 1 << 16;
/// The interval of the periodic checks that no pipe event triggers.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
const WAKE_TOKEN: Token = Token(usize::MAX);

/// State shared between the World's thread and the poller's thread.
#[derive(Debug)]
pub(super) struct PollerState {
    registry: Registry,
    waker: Waker,
    processes: Mutex<SortedMap<usize, Arc<Process>>>,
    /// All process groups of the run, past and present.
    groups: Mutex<Vec<Pid>>,
    /// Processes whose inbox was full and has since been drained.
    resumed: Mutex<Vec<usize>>,
    next_id: AtomicUsize,
    is_stopped: AtomicBool,
    guard: Mutex<Option<Guard>>,
    pub(super) budgets: MemoryBudgets,
}

/// A handle to the poller thread.
#[derive(Debug)]
pub(super) struct Poller {
    pub(super) shared: Arc<PollerState>,
    thread: Option<JoinHandle<()>>,
}

impl Poller {
    pub(super) fn start(guard: Option<Guard>) -> io::Result<Self> {
        let poll = Poll::new()?;
        let shared = Arc::new(PollerState {
            registry: poll.registry().try_clone()?,
            waker: Waker::new(poll.registry(), WAKE_TOKEN)?,
            processes: Mutex::default(),
            groups: Mutex::default(),
            resumed: Mutex::default(),
            next_id: AtomicUsize::new(0),
            is_stopped: AtomicBool::new(false),
            guard: Mutex::new(guard),
            budgets: MemoryBudgets::new(),
        });
        let of_thread = Arc::clone(&shared);
        let thread = std::thread::Builder::new()
            .name("pipes".to_owned())
            .spawn(move || PollLoop::new(of_thread).run(poll))?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Stops the thread and waits for it.
    pub(super) fn stop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Release);
        // The thread checks the flag periodically even if this wake-up fails.
        self.shared.waker.wake().ok();
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the message has already been printed.
            thread.join().ok();
        }
    }
}

impl PollerState {
    /// Registers a process and returns the number that identifies it here.
    pub(super) fn register(&self, process: &Arc<Process>) -> io::Result<usize> {
        let number = self.next_id.fetch_add(1, Ordering::Relaxed);
        let group = process.group_id();
        lock(&self.groups).push(group);
        if let Some(guard) = &mut *lock(&self.guard) {
            guard.register_group(group);
        }
        lock(&self.processes).insert(number, Arc::clone(process));
        let registered = process.register(&self.registry, number * EventSource::ALL.len());
        if registered.is_err() {
            self.unregister(number);
        }
        registered.map(|()| number)
    }

    /// Unregisters a dead process.
    pub(super) fn unregister(&self, number: usize) {
        let removed = lock(&self.processes).remove(&number);
        if let (Some(process), Some(guard)) = (removed, &mut *lock(&self.guard)) {
            guard.unregister_group(process.group_id());
        }
    }

    /// Kills the processes that have left their groups, and returns how many there were.
    pub(super) fn kill_escaped_processes(&self, run: &str) -> usize {
        kill_marked_processes(run, &lock(&self.groups))
    }

    /// Takes the guard out of service.
    pub(super) fn take_guard(&self) -> Option<Guard> {
        lock(&self.guard).take()
    }

    /// Resumes reading from a process whose full inbox has been drained.
    pub(super) fn resume_reading(&self, number: usize) {
        lock(&self.resumed).push(number);
        self.waker.wake().ok();
    }

    /// Returns all live processes.
    pub(super) fn live_processes(&self) -> Vec<(usize, Arc<Process>)> {
        let processes = lock(&self.processes);
        processes.iter().map(|(&number, process)| (number, Arc::clone(process))).collect()
    }

    fn get(&self, number: usize) -> Option<Arc<Process>> {
        lock(&self.processes).get(&number).cloned()
    }
}

/// The poller thread's private state.
struct PollLoop {
    shared: Arc<PollerState>,
    buffer: Vec<u8>,
    outputs: Vec<Output>,
    /// Pipes that may have more data to read without raising a new event.
    ready: SortedSet<(usize, EventSource)>,
}

impl PollLoop {
    fn new(shared: Arc<PollerState>) -> Self {
        let (outputs, ready) = (Vec::new(), SortedSet::new());
        Self { shared, buffer: vec![0; READ_BYTES], outputs, ready }
    }

    fn run(mut self, mut poll: Poll) {
        let mut events = Events::with_capacity(256);
        let mut checked_at = now();
        while !self.shared.is_stopped.load(Ordering::Acquire) {
            let wait = if self.ready.is_empty() { CHECK_INTERVAL } else { Duration::ZERO };
            if let Err(error) = poll.poll(&mut events, Some(wait))
                && error.kind() != io::ErrorKind::Interrupted
            {
                // This has no known cause. Fall back to reading all pipes periodically.
                std::thread::sleep(CHECK_INTERVAL);
                self.ready.extend(self.all_sources());
            }
            for event in &events {
                self.handle_event(event);
            }
            let now = now();
            for (number, part) in std::mem::take(&mut self.ready) {
                if self.service_pipe(number, part, now) == ReadStatus::More {
                    self.ready.insert((number, part));
                }
            }
            if now.duration_since(checked_at) >= CHECK_INTERVAL {
                checked_at = now;
                self.run_periodic_checks(now);
            }
        }
    }

    fn handle_event(&mut self, event: &Event) {
        let token = event.token();
        if token == WAKE_TOKEN {
            let resumed = std::mem::take(&mut *lock(&self.shared.resumed));
            self.ready.extend(resumed.into_iter().map(|number| (number, EventSource::Stdout)));
            return;
        }
        let parts = EventSource::ALL.len();
        let (number, part) = (token.0 / parts, EventSource::ALL[token.0 % parts]);
        self.ready.insert((number, part));
        let is_hung_up = event.is_read_closed() || event.is_write_closed();
        if is_hung_up && let Some(process) = self.shared.get(number) {
            process.mark_hung_up(part);
        }
    }

    /// Services one pipe once, so that no pipe can starve the others.
    fn service_pipe(&mut self, number: usize, part: EventSource, now: Instant) -> ReadStatus {
        let Some(process) = self.shared.get(number) else { return ReadStatus::Exhausted };
        let mut buffers = self.buffers(now);
        match part {
            EventSource::Stdin => {
                lock(&process.stdin).write_queued();
                ReadStatus::Exhausted
            }
            EventSource::Stdout => process.read_stdout(&mut buffers),
            EventSource::Stderr => process.read_stderr(&mut buffers),
            EventSource::Exit => {
                if process.poll_exit_from_poller(&mut buffers) {
                    self.shared.unregister(number);
                }
                ReadStatus::Exhausted
            }
        }
    }

    fn run_periodic_checks(&mut self, now: Instant) {
        for (number, process) in self.shared.live_processes() {
            if !process.is_turn_based() {
                process.run_periodic_checks(&mut self.buffers(now));
            }
            // Poll for the exit, for platforms where it raises no event.
            if process.poll_exit_from_poller(&mut self.buffers(now)) {
                self.shared.unregister(number);
            }
        }
    }

    fn buffers(&mut self, now: Instant) -> ReadBuffers<'_> {
        ReadBuffers { now, buffer: &mut self.buffer, outputs: &mut self.outputs }
    }

    fn all_sources(&self) -> Vec<(usize, EventSource)> {
        let all = self.shared.live_processes();
        all.iter().flat_map(|&(number, _)| EventSource::ALL.map(|part| (number, part))).collect()
    }
}
