//! One thread that polls the pipes of all process nodes.
//!
//! It is the only thread that this crate spawns, and it makes no decisions. It reads output, splits
//! and parses the lines, and rings the World's doorbell; the event loop collects the results when
//! it is ready.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use mio::event::Event;
use mio::{Events, Poll, Registry, Token, Waker};

use super::child::{Part, Process, ReadBuffers, Turn, lock};
use super::guard::{Guard, sweep};
use super::room::Budgets;
use crate::host::Output;
use rustix::process::Pid;

/// The size of one read, equal to the capacity of a pipe.
pub(super) const READ_BYTES: usize = 1 << 16;
/// The interval of the periodic checks that no pipe event triggers.
const LOOK: Duration = Duration::from_millis(50);
const WAKE: Token = Token(usize::MAX);

/// State shared between the World's thread and the poller's thread.
#[derive(Debug)]
pub(super) struct Shared {
    registry: Registry,
    waker: Waker,
    processes: Mutex<BTreeMap<usize, Arc<Process>>>,
    /// All process groups of the run, past and present.
    groups: Mutex<Vec<Pid>>,
    /// Processes whose inbox was full and has since been drained.
    resumed: Mutex<Vec<usize>>,
    next: AtomicUsize,
    is_over: AtomicBool,
    guard: Mutex<Option<Guard>>,
    pub(super) budgets: Budgets,
}

/// A handle to the poller thread.
#[derive(Debug)]
pub(super) struct Poller {
    pub(super) shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Poller {
    pub(super) fn start(guard: Option<Guard>) -> io::Result<Self> {
        let poll = Poll::new()?;
        let shared = Arc::new(Shared {
            registry: poll.registry().try_clone()?,
            waker: Waker::new(poll.registry(), WAKE)?,
            processes: Mutex::default(),
            groups: Mutex::default(),
            resumed: Mutex::default(),
            next: AtomicUsize::new(0),
            is_over: AtomicBool::new(false),
            guard: Mutex::new(guard),
            budgets: Budgets::new(),
        });
        let of_thread = Arc::clone(&shared);
        let thread = std::thread::Builder::new()
            .name("pipes".to_owned())
            .spawn(move || Loop::new(of_thread).run(poll))?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Stops the thread and waits for it.
    pub(super) fn stop(&mut self) {
        self.shared.is_over.store(true, Ordering::Release);
        // The thread checks the flag periodically even if this wake-up fails.
        self.shared.waker.wake().ok();
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the message has already been printed.
            thread.join().ok();
        }
    }
}

impl Shared {
    /// Registers a process and returns the number that identifies it here.
    pub(super) fn add(&self, process: &Arc<Process>) -> io::Result<usize> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let group = process.group();
        lock(&self.groups).push(group);
        if let Some(guard) = &mut *lock(&self.guard) {
            guard.begun(group);
        }
        lock(&self.processes).insert(number, Arc::clone(process));
        let registered = process.register(&self.registry, number * Part::ALL.len());
        if registered.is_err() {
            self.remove(number);
        }
        registered.map(|()| number)
    }

    /// Unregisters a dead process.
    pub(super) fn remove(&self, number: usize) {
        let removed = lock(&self.processes).remove(&number);
        if let (Some(process), Some(guard)) = (removed, &mut *lock(&self.guard)) {
            guard.gone(process.group());
        }
    }

    /// Kills the processes that have left their groups, and returns how many there were.
    pub(super) fn sweep(&self, run: &str) -> usize {
        sweep(run, &lock(&self.groups))
    }

    /// Takes the guard out of service.
    pub(super) fn take_guard(&self) -> Option<Guard> {
        lock(&self.guard).take()
    }

    /// Resumes reading from a process whose full inbox has been drained.
    pub(super) fn resume(&self, number: usize) {
        lock(&self.resumed).push(number);
        self.waker.wake().ok();
    }

    /// Returns all live processes.
    pub(super) fn all(&self) -> Vec<(usize, Arc<Process>)> {
        let processes = lock(&self.processes);
        processes.iter().map(|(&number, process)| (number, Arc::clone(process))).collect()
    }

    fn get(&self, number: usize) -> Option<Arc<Process>> {
        lock(&self.processes).get(&number).cloned()
    }
}

/// The poller thread's private state.
struct Loop {
    shared: Arc<Shared>,
    buffer: Vec<u8>,
    outputs: Vec<Output>,
    /// Pipes that may have more data to read without raising a new event.
    ready: BTreeSet<(usize, Part)>,
}

impl Loop {
    fn new(shared: Arc<Shared>) -> Self {
        let (outputs, ready) = (Vec::new(), BTreeSet::new());
        Self { shared, buffer: vec![0; READ_BYTES], outputs, ready }
    }

    fn run(mut self, mut poll: Poll) {
        let mut events = Events::with_capacity(256);
        let mut looked = now();
        while !self.shared.is_over.load(Ordering::Acquire) {
            let wait = if self.ready.is_empty() { LOOK } else { Duration::ZERO };
            if let Err(error) = poll.poll(&mut events, Some(wait))
                && error.kind() != io::ErrorKind::Interrupted
            {
                // This has no known cause. Fall back to reading all pipes periodically.
                std::thread::sleep(LOOK);
                self.ready.extend(self.everything());
            }
            for event in &events {
                self.note(event);
            }
            let now = now();
            for (number, part) in std::mem::take(&mut self.ready) {
                if self.turn(number, part, now) == Turn::More {
                    self.ready.insert((number, part));
                }
            }
            if now.duration_since(looked) >= LOOK {
                looked = now;
                self.look(now);
            }
        }
    }

    fn note(&mut self, event: &Event) {
        let token = event.token();
        if token == WAKE {
            let resumed = std::mem::take(&mut *lock(&self.shared.resumed));
            self.ready.extend(resumed.into_iter().map(|number| (number, Part::Stdout)));
            return;
        }
        let parts = Part::ALL.len();
        let (number, part) = (token.0 / parts, Part::ALL[token.0 % parts]);
        self.ready.insert((number, part));
        let is_hung_up = event.is_read_closed() || event.is_write_closed();
        if is_hung_up && let Some(process) = self.shared.get(number) {
            process.hang_up(part);
        }
    }

    /// Services one pipe once, so that no pipe can starve the others.
    fn turn(&mut self, number: usize, part: Part, now: Instant) -> Turn {
        let Some(process) = self.shared.get(number) else { return Turn::Dry };
        let mut buffers = self.buffers(now);
        match part {
            Part::Stdin => {
                lock(&process.stdin).drain();
                Turn::Dry
            }
            Part::Stdout => process.read_stdout(&mut buffers),
            Part::Stderr => process.read_stderr(&mut buffers),
            Part::End => {
                if process.has_died(&mut buffers) {
                    self.shared.remove(number);
                }
                Turn::Dry
            }
        }
    }

    fn look(&mut self, now: Instant) {
        for (number, process) in self.shared.all() {
            if !process.is_in_turns() {
                process.look(&mut self.buffers(now));
            }
            // Poll for the exit, for platforms where it raises no event.
            if process.has_died(&mut self.buffers(now)) {
                self.shared.remove(number);
            }
        }
    }

    fn buffers(&mut self, now: Instant) -> ReadBuffers<'_> {
        ReadBuffers { now, buffer: &mut self.buffer, outputs: &mut self.outputs }
    }

    fn everything(&self) -> Vec<(usize, Part)> {
        let all = self.shared.all();
        all.iter().flat_map(|&(number, _)| Part::ALL.map(|part| (number, part))).collect()
    }
}

/// Returns the wall time, for timeouts and rate limits on pipes. The World's time never comes from
/// here.
#[allow(clippy::disallowed_methods, reason = "pipe idle times are measured in wall time")]
pub(super) fn now() -> Instant {
    Instant::now()
}
