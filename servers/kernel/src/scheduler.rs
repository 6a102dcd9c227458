//! Decides which thread runs, and attempts its call.

use alloc::vec::Vec;

use crate::abi::{EINTR, MICROSECOND, MILLISECOND};
use crate::calls::{Caller, Outcome, Stop};
use crate::descriptors::FileId;
use crate::disk::locks::LockOwner;
use crate::frames::NEVER;
use crate::kernel::Kernel;
use crate::probes::Probe;
use crate::processes::Thread;
use crate::processes::futex::{FutexKey, RobustLists};
use crate::processes::signals::Delivery;
use crate::{Args, Call, Host};

/// The time that a call takes. It lets a program that polls make progress.
const CALL_NS: u64 = MICROSECOND;
/// After this many consecutive free calls, one takes time after all.
const FREE_CALLS_MAX: u32 = 4_096;

/// What the real process must do next.
#[derive(Debug)]
#[non_exhaustive]
pub enum Next {
    /// Continue one of its threads.
    Resume(Resume),
    /// Let this process call [`Kernel::run`], and wait until it is this one's turn again.
    Switch(u32),
    /// Create the real process for this new one, which then waits for its turn.
    Fork(u32),
    /// Exchange turns with squall.
    EndTurn,
}

/// How a thread continues.
#[derive(Debug)]
#[non_exhaustive]
pub struct Resume {
    /// The thread.
    pub thread: u32,
    /// The result of its call, if it gets one.
    pub result: Option<i64>,
    /// Whether it must repeat its call, which a signal has interrupted.
    pub restarts: bool,
    /// The handler that it runs first.
    pub signal: Option<Delivery>,
}

/// Work that only one particular real process can do.
pub(crate) enum Chore {
    Fork { parent: u32, child: u32 },
    ReleaseFutexes(u32, RobustLists),
    Reap(u32),
    CopyStacks(u32),
}

/// What a thread waits for, besides its deadline and signals.
#[derive(Default, PartialEq, Eq)]
pub(crate) enum Wait {
    /// It can run.
    #[default]
    Nothing,
    Deadline,
    /// Like `Deadline`, but no signal interrupts it.
    Busy,
    Futex {
        key: FutexKey,
        bits: u32,
    },
    /// Any of these files has any of its events.
    Files(Vec<(FileId, u32)>),
    /// A child has exited.
    Child,
    /// This child has called `execve` or exited. No signal interrupts it.
    Vfork(u32),
    /// One of these signals is pending.
    Signals(u64),
    /// This owner has changed its record locks.
    Lock(LockOwner),
    /// A System V semaphore has changed.
    Semaphores,
    /// The other end of a named pipe has been opened.
    FifoPeer,
    /// An asynchronous request has completed.
    Completions,
    /// A Unix socket has room for another connection or datagram.
    Backlog,
}

/// A call that has not returned yet.
#[derive(Default)]
pub(crate) struct Attempt {
    pub(crate) call: Option<(Call, Args)>,
    pub(crate) is_retry: bool,
    /// Whether the thread has had its chance of a delay before the call.
    pub(crate) has_yielded: bool,
    /// Whether a signal handler with `SA_RESTART` repeats the call.
    pub(crate) is_restartable: bool,
    /// Whether every signal handler does.
    pub(crate) is_always_restarted: bool,
    /// Whether its deadline is a time on the wall clock, and moves when that clock is set.
    pub(crate) follows_wall_clock: bool,
    /// The time at which it began to wait with a timeout.
    pub(crate) waiting_since: u64,
    /// The call's own record of what it has done, such as the bytes that it has written.
    pub(crate) progress: u64,
    /// The result of a call that is complete, but whose thread has not continued yet.
    pub(crate) result: Option<i64>,
}

impl Kernel {
    /// Records a call of the thread that was resumed last.
    pub fn enter(&mut self, call: Call, args: Args) {
        if let Some(thread) = self.current.and_then(|id| self.threads.get_mut(&id)) {
            thread.attempt = Attempt { call: Some((call, args)), ..Attempt::default() };
            if let Some(end) = thread.deferred_stall.take_if(|_| call == Call::Faccessat) {
                thread.stalled_until = end;
                self.current = None;
            }
        }
        if self.delays_before(call) {
            self.current = None;
        }
    }

    /// Runs the model until the real process `process` has something to do.
    pub fn run(&mut self, host: &mut dyn Host, process: u32) -> Next {
        // A container needs the ID of the loader's init, so the loader's IDs are higher by one.
        let offset = crate::INIT - self.outside_pid();
        let process = process - offset;

        Caller::without_thread(self, host, process).apply_view_changes();
        loop {
            Caller::without_thread(self, host, process).close_real_files();
            if let Some(chore) = self.chores.pop_front() {
                let owner = match chore {
                    Chore::Fork { parent: owner, .. }
                    | Chore::ReleaseFutexes(owner, _)
                    | Chore::CopyStacks(owner) => owner,
                    Chore::Reap(_) => self.outside_pid(),
                };
                if owner != process {
                    self.chores.push_front(chore);
                    return Next::Switch(owner + offset);
                }
                match chore {
                    Chore::Fork { child, .. } => return Next::Fork(child + offset),
                    Chore::ReleaseFutexes(_, lists) => {
                        Caller::without_thread(self, host, process).release_robust_futexes(&lists);
                    }
                    Chore::Reap(dead) => host.reap(dead + offset),
                    Chore::CopyStacks(_) => {
                        Caller::without_thread(self, host, process).copy_stacks();
                    }
                }
                continue;
            }
            if let (Probe::Due(thread), None) = (self.probe, self.current) {
                self.begin_probe(thread);
                continue;
            }
            let Some(tid) = self.current.or_else(|| self.pick()) else {
                if self.continue_alone() {
                    continue;
                }
                return Next::EndTurn;
            };
            self.current = Some(tid);
            let pid = self.threads[&tid].process;
            if pid != process {
                return Next::Switch(pid + offset);
            }
            match (Caller { kernel: self, host, tid, pid, is_free: false }).step() {
                Some(resume) => return Next::Resume(resume),
                None => self.current = None,
            }
        }
    }

    /// Chooses a thread that can run, unless the turn is over.
    pub(crate) fn pick(&mut self) -> Option<u32> {
        while self.clock.now < self.clock.turn_end && !self.is_halted {
            self.fire_timers();
            let runnable = self.threads.iter().filter(|(_, thread)| self.is_runnable(thread));
            let runnable: Vec<u32> = runnable.map(|(id, _)| *id).collect();
            if let Some(first) = self.pick_by_priority(&runnable) {
                return Some(first);
            } else if !runnable.is_empty() {
                return Some(runnable[self.schedule.below(runnable.len() as u64) as usize]);
            }
            let deadline = self.earliest_deadline();
            if deadline >= self.clock.turn_end {
                break;
            }
            assert!(deadline > self.clock.now, "everything that was due has run");
            self.clock.now = deadline;
        }
        None
    }

    /// Makes all threads with this wait attempt their calls again.
    pub(crate) fn wake_all(&mut self, wait: &Wait) {
        for thread in self.threads.values_mut().filter(|thread| thread.wait == *wait) {
            thread.wait = Wait::Nothing;
        }
    }

    fn is_stopped(&self, thread: &Thread) -> bool {
        self.is_paused || self.processes[&thread.process].is_stopped
    }

    pub(crate) fn is_runnable(&self, thread: &Thread) -> bool {
        let is_due = match &thread.wait {
            Wait::Nothing => true,
            _ if thread.deadline <= self.clock.now => true,
            Wait::Busy | Wait::Vfork(_) => false,
            _ if thread.signals.has_deliverable() => true,
            Wait::Files(_) if thread.seen_changes.get() == self.files.changes => false,
            Wait::Files(files) => {
                let is_ready = |(id, events): &(FileId, u32)| {
                    self.readiness(*id, thread.process) & events != 0
                };
                let is_any_ready = files.iter().any(is_ready);
                thread.seen_changes.set(if is_any_ready { 0 } else { self.files.changes });
                is_any_ready
            }
            Wait::Signals(set) => self.pending_signals(thread) & set != 0,
            // The other waits end when another call wakes the thread.
            _ => false,
        };
        is_due && thread.stalled_until <= self.clock.now && !self.is_stopped(thread)
    }

    fn earliest_deadline(&self) -> u64 {
        let due = |thread: &Thread| match thread.stalled_until > self.clock.now {
            true => thread.stalled_until,
            false => thread.deadline,
        };
        let waiting = self.threads.values().filter(|thread| due(thread) != NEVER);
        let threads = waiting.filter(|it| !self.is_stopped(it)).map(due);
        // CPU time does not pass while all threads wait.
        let timers = self.timers.values().filter(|timer| timer.action.cpu_clock().is_none());
        threads.chain(timers.map(|timer| timer.deadline)).min().unwrap_or(NEVER)
    }

    pub(crate) fn next_deadline(&self) -> u64 {
        let is_cut_short = self.clock.now >= self.clock.turn_end;
        if self.is_halted {
            NEVER
        } else if is_cut_short && self.threads.values().any(|it| self.is_runnable(it)) {
            self.clock.turn_end
        } else {
            self.earliest_deadline().max(self.clock.turn_end)
        }
    }
}

impl Caller<'_> {
    /// Makes the thread wait, unless its timeout has expired. Timers fire on a grid of 1 ms, which
    /// bounds the number of turns.
    pub(crate) fn wait(&mut self, wait: Wait, timeout: Option<u64>) -> Outcome<()> {
        let now = self.kernel.clock.now;
        let thread = self.thread();
        if !thread.attempt.is_retry {
            let on_grid = |ns: u64| now.checked_add(ns)?.checked_next_multiple_of(MILLISECOND);
            thread.attempt.waiting_since = now;
            thread.deadline = match timeout {
                Some(0) => now,
                _ => timeout.and_then(on_grid).unwrap_or(NEVER),
            };
        }
        if thread.deadline <= now {
            if thread.attempt.is_retry {
                self.note_expiry(&wait);
            }
            return Ok(());
        }
        thread.wait = wait;
        thread.seen_changes.set(0);
        Err(Stop::Block)
    }

    /// Like [`Caller::wait`] without a timeout, for a call that `SA_RESTART` repeats.
    pub(crate) fn wait_restartably<T>(&mut self, wait: Wait) -> Outcome<T> {
        let thread = self.thread();
        (thread.wait, thread.deadline, thread.attempt.is_restartable) = (wait, NEVER, true);
        thread.seen_changes.set(0);
        Err(Stop::Block)
    }

    /// Attempts the thread's call. Returns how it continues, or `None` if it yields the CPU.
    fn step(&mut self) -> Option<Resume> {
        self.thread().wait = Wait::Nothing;
        let mut is_interrupted = false;
        if let Some((call, args)) = self.thread().attempt.call {
            let outcome = self.dispatch_and_report(call, args);
            self.close_real_files();
            if self.kernel.config.logs_calls {
                self.log_call(call, args, &outcome);
            }
            let is_charged = !call.is_instant() && self.charge_for_call();
            let thread = self.kernel.threads.get_mut(&self.tid)?;
            let is_interruptible = !matches!(thread.wait, Wait::Busy | Wait::Vfork(_));
            thread.attempt.result = match outcome {
                Ok(result) => Some(result.cast_signed()),
                Err(Stop::Error(error)) => Some(-i64::from(error)),
                Err(Stop::NoReturn) => None,
                Err(Stop::Yield) => return None,
                Err(Stop::Block) if is_interruptible && thread.signals.has_deliverable() => {
                    is_interrupted = true;
                    Some(-i64::from(EINTR))
                }
                Err(Stop::Block) => {
                    assert!(
                        thread.wait != Wait::Nothing,
                        "a blocked call records what it waits for"
                    );
                    thread.attempt.is_retry = true;
                    self.kernel.clock.readings = 0;
                    return None;
                }
                Err(Stop::Unsupported(what)) => {
                    self.kernel.halt(what);
                    return None;
                }
            };
            (thread.attempt.call, thread.wait, thread.deadline) = (None, Wait::Nothing, NEVER);
            if !is_interrupted {
                thread.signals.restore_mask();
                // A new process must get its copy of the memory before its parent continues.
                let must_yield = self.kernel.is_paused
                    || self.process().is_stopped
                    || !self.kernel.chores.is_empty();
                if must_yield
                    || is_charged && (self.kernel.stalls_after_call(call) || self.is_preempted())
                {
                    return None;
                }
            }
        }
        self.thread().deadline = NEVER;
        if self.kernel.variations.settings.switches_at_locks {
            self.set_due_breakpoints();
        }
        let signal = self.take_signal().ok()?;
        let attempt = core::mem::take(&mut self.thread().attempt);
        let may_restart = signal.is_none_or(|it| it.restarts_calls && attempt.is_restartable);
        let restarts = is_interrupted && (may_restart || attempt.is_always_restarted);
        Some(Resume {
            thread: self.tid,
            result: attempt.result.filter(|_| !restarts),
            restarts,
            signal,
        })
    }

    /// Lets the time of a call pass, unless it is free. Returns whether any has passed.
    fn charge_for_call(&mut self) -> bool {
        self.kernel.free_calls = if self.is_free { self.kernel.free_calls + 1 } else { 0 };
        let is_charged = self.kernel.free_calls.is_multiple_of(FREE_CALLS_MAX);
        self.kernel.clock.spend(if is_charged { CALL_NS } else { 0 });
        self.kernel.charge_cpu_time();
        is_charged
    }

    /// Decides whether a thread whose call is complete lets others run first.
    fn is_preempted(&mut self) -> bool {
        if let Some(order) = self.kernel.fixed_order() {
            return self.kernel.is_turn_over() || order % 2 == 1;
        }
        let has_waited = self.thread().attempt.is_retry;
        let can_stall = has_waited && self.process().thread_count > 1;
        let Kernel { config, schedule, clock, .. } = &mut *self.kernel;
        if can_stall && config.stall_one_in > 0 && schedule.below(config.stall_one_in) == 0 {
            let delay = (1 + schedule.below(config.stall_max_ms)) * MILLISECOND;
            let deadline = clock.now - clock.now % MILLISECOND + delay;
            (self.thread().wait, self.thread().deadline) = (Wait::Busy, deadline);
            return true;
        }
        clock.now >= clock.turn_end || !has_waited && schedule.below(config.preempt_one_in) == 0
    }
}
