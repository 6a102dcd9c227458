//! Thread switches between system calls, and the end of a runtime's start-up.
//!
//! A free lock makes no call, but every lock begins with an atomic instruction. Once a process has
//! threads, the loader therefore sets breakpoints at those. A Python thread would hold the
//! interpreter's lock there, so a test's interpreter instead loads hooks that report its lines.
//!
//! Neither kind of step takes time or draws from the scheduler's random numbers. Without a delay at
//! one of them, a run is the same as without [`Variations::switches_at_locks`](crate::Variations).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::Frame;
use crate::abi::{MILLISECOND, SIGQUIT, SIGURG};
use crate::calls::{Caller, Outcome, Stop};
use crate::delays::Step;
use crate::kernel::{Kernel, Random};
use crate::processes::Process;

/// The directory in which Python finds the hooks.
pub const PYTHON_HOOKS_DIR: &str = "/squall-python";
/// The hooks call `getpriority`, which keeps the interpreter's lock, with these as its selector.
const HOOKS_LOADED: u32 = 0x5371_0000;
const HOOKS_STARTED: u32 = HOOKS_LOADED + 1;
const HOOKS_LINE: u32 = HOOKS_LOADED + 2;
const HOOKS_ENABLED: u32 = HOOKS_LOADED + 3;
const HOOKS_LIMITED: u32 = HOOKS_LOADED + 4;
/// The result is 1 if runs with different seeds will share the state at [`HOOKS_STARTED`].
const HOOKS_SHARE_START_UP: u32 = HOOKS_LOADED + 0x10;
/// The C library subtracts the call's result from this.
const NICE_BASE: u64 = 20;

/// A breakpoint costs about 4 µs, so it is removed after this many hits.
const HITS_MAX: u64 = 2_000;
/// For this many new threads, the code is searched again.
const SEARCHES_MAX: u32 = 4;
/// A new thread restores the breakpoints, until they have had this many hits in total.
const TOTAL_HITS_MAX: u64 = 500_000;
const SERVER_TOTAL_HITS_MAX: u64 = 5_000;
/// On a server, the `n`th hit of a breakpoint is delayed once in `n` plus this many times.
const SERVER_DELAY_ONE_IN: u64 = 32;
/// It outlasts the 5 ms after which Python asks a thread to release the interpreter's lock.
const SERVER_DELAY_MS_MAX: u64 = 8;

/// The starts of the names of the JVM's own threads.
const JVM_THREADS: [&str; 20] = [
    "Attach Listener",
    "C1 ",
    "C2 ",
    "Common-Cleaner",
    "Finalizer",
    "G1 ",
    "GC Thread",
    "JFR ",
    "JVMCI",
    "Monitor Deflati",
    "Notification Th",
    "Reference Handl",
    "RuntimeWorker",
    "Service Thread",
    "Shenandoah",
    "Signal Dispatch",
    "StringDedup",
    "Sweeper thread",
    "VM ",
    "ZWorker",
];

/// The next action of a thread that has hit a breakpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BreakpointAction {
    /// It continues.
    Continue,
    /// It continues, and the breakpoint is removed.
    Remove,
    /// It has been delayed, so [`Kernel::run`] chooses another thread.
    Switch,
}

/// The breakpoints of a process.
#[derive(Clone, Default)]
pub(crate) struct Breakpoints {
    has_threads: bool,
    has_python_hooks: bool,
    /// Whether they must be set before the process continues.
    is_due: bool,
    rounds: u32,
    total_hits: u64,
    hits: BTreeMap<u64, u64>,
}

impl Breakpoints {
    /// Makes all of them work again.
    pub(crate) const fn renew(&mut self) {
        self.is_due = self.has_threads;
        self.rounds = 0;
        self.total_hits = 0;
    }
}

pub(crate) fn program_name(path: &[u8]) -> &[u8] {
    path.rsplit(|byte| *byte == b'/').next().unwrap_or_default()
}

pub(crate) fn is_python(path: &[u8]) -> bool {
    matches!(program_name(path).strip_prefix(b"python"), Some([] | [b'3', ..]))
}

impl Process {
    pub(crate) fn is_jvm(&self) -> bool {
        program_name(&self.executable) == b"java"
    }

    pub(crate) fn is_go(&self) -> bool {
        self.has_handler(SIGURG) && self.has_handler(SIGQUIT)
    }

    /// Notes a new thread that runs the program's own code.
    fn add_program_thread(&mut self) {
        // The threads of Node.js share no objects.
        let is_needed =
            !self.breakpoints.has_python_hooks && program_name(&self.executable) != b"node";
        self.breakpoints.has_threads = is_needed;
        self.breakpoints.is_due = is_needed;
    }
}

impl Kernel {
    /// Counts a hit of the running thread. `place` is a hash that survives most recompilations.
    pub fn hit_breakpoint(&mut self, address: u64, place: u32) -> BreakpointAction {
        let Some(thread) = self.current.and_then(|id| self.threads.get_mut(&id)) else {
            return BreakpointAction::Continue;
        };
        let process = self.processes.get_mut(&thread.process).expect("a thread has a process");
        let hits = process.breakpoints.hits.entry(address).or_default();
        *hits += 1;
        process.breakpoints.total_hits += 1;
        if *hits > HITS_MAX || !self.variations.settings.switches_at_locks {
            return BreakpointAction::Remove;
        }

        let is_delayed = if self.delays.is_some() {
            self.observations.extend((*hits == 1).then_some(Frame::BreakpointHit { address }));
            self.delays_at(Step::Atomic { place })
        } else {
            let now = self.clock.now;
            let mut random =
                Random::new(self.variations.settings.seed ^ now ^ address.wrapping_mul(*hits));
            let is_delayed = random.below(SERVER_DELAY_ONE_IN + *hits) == 0;
            if is_delayed {
                let ms = now / MILLISECOND + 1 + random.below(SERVER_DELAY_MS_MAX);
                thread.stalled_until = ms * MILLISECOND;
            }
            is_delayed
        };
        if !is_delayed {
            return BreakpointAction::Continue;
        }
        self.current = None;
        BreakpointAction::Switch
    }

    /// Makes a Python interpreter load the hooks, which remove these variables again.
    pub(crate) fn add_python_hooks(&self, program: &[u8], env: &mut Vec<Vec<u8>>) {
        const PATH: &[u8] = b"PYTHONPATH=";

        if !is_python(program) || self.delays.is_none() {
            return;
        }
        let own =
            env.extract_if(.., |entry| entry.starts_with(PATH)).last().filter(|it| it != PATH);
        let rest = own.map(|entry| [b":", &entry[PATH.len()..]].concat()).unwrap_or_default();
        env.push([PATH, PYTHON_HOOKS_DIR.as_bytes(), &rest].concat());
        if !env.iter().any(|entry| entry.starts_with(b"PYTHONFAULTHANDLER=")) {
            env.push(b"PYTHONFAULTHANDLER=squall".into());
        }
    }

    /// Ends the turn if squall waits for the end of the start-up. The call is then repeated.
    fn end_start_up(&mut self) -> Outcome<()> {
        if !self.delays.as_mut().is_some_and(|it| core::mem::take(&mut it.plan.awaits_start_up)) {
            return Ok(());
        }
        self.outbox.push(Frame::Started);
        self.clock.turn_end = self.clock.now;
        Err(Stop::Yield)
    }
}

impl Caller<'_> {
    pub(crate) fn set_due_breakpoints(&mut self) {
        let Some(Process { breakpoints, .. }) = self.kernel.processes.get_mut(&self.pid) else {
            return;
        };
        let hits_max =
            if self.kernel.delays.is_some() { TOTAL_HITS_MAX } else { SERVER_TOTAL_HITS_MAX };
        if !core::mem::take(&mut breakpoints.is_due) || breakpoints.total_hits >= hits_max {
            return;
        }
        breakpoints.rounds += 1;

        for address in core::mem::take(&mut breakpoints.hits).into_keys() {
            self.host.restore_breakpoint(address);
        }
        let allowed = self.kernel.delays.as_ref().and_then(|it| it.plan.breakpoints.as_deref());
        if breakpoints.rounds <= SEARCHES_MAX && allowed != Some(&[]) {
            self.host.set_breakpoints(allowed);
        }
    }

    pub(crate) fn note_new_thread(&mut self) {
        if self.process().is_jvm() {
            return;
        }
        self.process().add_program_thread();

        // The threads of an earlier program are not part of a later one's start-up.
        if !self.process().breakpoints.has_python_hooks
            && let Some(delays) = &mut self.kernel.delays
        {
            delays.plan.awaits_start_up = false;
        }
    }

    /// The JVM has started up when its first other thread gives itself a name.
    pub(crate) fn name_thread(&mut self, address: u64) -> Outcome {
        if !self.process().is_jvm() {
            return Ok(0);
        }
        let name = self.load_string(address).unwrap_or_default();
        if JVM_THREADS.iter().any(|start| name.starts_with(start.as_bytes())) {
            self.thread().is_internal = true;
        } else {
            self.kernel.end_start_up()?;
            self.process().add_program_thread();
        }
        Ok(0)
    }

    /// Answers a call of `getpriority`, if Python's hooks have made it.
    pub(crate) fn handle_python_hook(&mut self, selector: u32, place: u32) -> Outcome<Option<u64>> {
        let mut is_delayed = false;
        match selector {
            HOOKS_LOADED => self.process().breakpoints.has_python_hooks = true,
            HOOKS_SHARE_START_UP => {
                let is_shared =
                    self.kernel.delays.as_ref().is_some_and(|it| it.plan.awaits_start_up);
                return Ok(Some(NICE_BASE - u64::from(is_shared)));
            }
            HOOKS_STARTED => self.kernel.end_start_up()?,
            HOOKS_LINE => {
                is_delayed = self.kernel.variations.settings.switches_at_locks
                    && self.kernel.delays_at(Step::Line { place });
            }
            HOOKS_ENABLED => {
                let is_enabled = self.kernel.variations.settings.switches_at_locks;
                return Ok(Some(NICE_BASE - u64::from(is_enabled)));
            }
            HOOKS_LIMITED => self.kernel.observations.push(Frame::HooksLimited { reasons: place }),
            _ => return Ok(None),
        }

        if is_delayed {
            if self.kernel.probe.is_due() {
                return Err(Stop::Yield);
            }
            // The delay begins in the hooks' next call, which releases the interpreter's lock.
            let thread = self.thread();
            thread.deferred_stall = Some(core::mem::take(&mut thread.stalled_until));
        }
        Ok(Some(NICE_BASE - u64::from(is_delayed)))
    }
}
