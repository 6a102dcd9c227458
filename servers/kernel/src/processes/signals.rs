//! Sends signals, and selects the handler that a thread runs next.

use alloc::vec::Vec;

use super::Thread;
use crate::abi::{
    READABLE, SIGCHLD, SIGCONT, SIGIO, SIGKILL, SIGRTMIN, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU,
    SIGURG, SIGWINCH,
};
use crate::calls::{Caller, Outcome, Stop};
use crate::descriptors::Object;
use crate::kernel::Kernel;
use crate::memory::{integers, padded, words};
use crate::scheduler::Wait;

pub(super) const SIG_DFL: u64 = 0;
pub(super) const SIG_IGN: u64 = 1;
const SA_NOCLDSTOP: u64 = 1;
const SA_NOCLDWAIT: u64 = 2;
const SA_RESTORER: u64 = 0x400_0000;
const SA_ONSTACK: u64 = 0x800_0000;
const SA_RESTART: u64 = 0x1000_0000;
const SA_NODEFER: u64 = 0x4000_0000;
const SA_RESETHAND: u64 = 0x8000_0000;
const CLD_EXITED: i32 = 1;
const CLD_KILLED: i32 = 2;
const CLD_STOPPED: i32 = 5;
const CLD_CONTINUED: i32 = 6;
pub(crate) const SI_KERNEL: i32 = 0x80;
/// The statuses of a process that has stopped or continued, as from `waitpid`.
const STOPPED: u32 = SIGSTOP << 8 | 0x7f;
pub(super) const CONTINUED: u32 = 0xffff;
/// The limit on the real-time signals in one queue. Further ones are dropped.
const QUEUED_MAX: usize = 1_024;
/// The signals that do nothing by default. No process has a terminal, so the last three are too.
const HARMLESS: [u32; 7] = [SIGCHLD, SIGCONT, SIGURG, SIGWINCH, SIGTSTP, SIGTTIN, SIGTTOU];
pub(super) const UNBLOCKABLE: u64 = bit(SIGKILL) | bit(SIGSTOP);

pub(super) const fn bit(number: u32) -> u64 {
    1 << (number - 1)
}

/// One occurrence of a signal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Signal {
    pub(crate) number: u32,
    pub(crate) code: i32,
    /// The start of the union in `siginfo_t`.
    pub(crate) fields: [u64; 2],
}

/// The fields of `struct sigaction`.
#[derive(Clone, Copy, Default)]
pub(super) struct Action {
    pub(super) handler: u64,
    pub(super) flags: u64,
    pub(super) restorer: u64,
    pub(super) mask: u64,
}

#[derive(Default)]
pub(crate) struct ThreadSignals {
    pub(super) mask: u64,
    /// The mask to return to after a call that has replaced it.
    pub(super) saved_mask: Option<u64>,
    pub(super) pending: Vec<Signal>,
    /// The start and the size of the alternate stack.
    pub(super) stack: Option<[u64; 2]>,
}

/// A signal handler that a thread must run.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Delivery {
    /// The handler's address.
    pub handler: u64,
    /// The address to which it returns, or 0 if the program leaves that to the vDSO.
    pub restorer: u64,
    /// The mask that `sigreturn` restores.
    pub mask: u64,
    /// The start and the size of the alternate stack, if the handler runs on it.
    pub stack: Option<[u64; 2]>,
    signal: Signal,
    pub(crate) restarts_calls: bool,
}

impl Delivery {
    /// Returns the signal's number and its `siginfo_t`.
    #[must_use]
    pub fn signal(&self) -> (u32, Vec<u8>) {
        (self.signal.number, self.signal.info())
    }
}

impl Signal {
    pub(super) fn for_exit(pid: u32, status: u32) -> Self {
        let (code, status) = match status {
            STOPPED => (CLD_STOPPED, SIGSTOP),
            CONTINUED => (CLD_CONTINUED, SIGCONT),
            _ if status & 0x7f == 0 => (CLD_EXITED, status >> 8),
            _ => (CLD_KILLED, status),
        };
        Self { number: SIGCHLD, code, fields: [pid.into(), status.into()] }
    }

    pub(super) fn info(&self) -> Vec<u8> {
        let head = integers(&[self.number, 0, self.code as u32, 0]);
        padded(&[head, words(&self.fields)].concat(), 128)
    }
}

impl Action {
    pub(super) const fn reaps_children(&self) -> bool {
        self.handler == SIG_IGN || self.flags & SA_NOCLDWAIT != 0
    }

    pub(super) const fn survives_exec(&self) -> bool {
        self.handler == SIG_IGN
    }

    pub(super) fn ignores(&self, number: u32) -> bool {
        self.handler == SIG_IGN || self.handler == SIG_DFL && HARMLESS.contains(&number)
    }
}

impl ThreadSignals {
    pub(crate) fn has_deliverable(&self) -> bool {
        self.pending.iter().any(|signal| bit(signal.number) & self.mask == 0)
    }

    pub(crate) fn restore_mask(&mut self) {
        self.mask = self.saved_mask.take().unwrap_or(self.mask);
    }

    pub(super) fn inherit(&self, keeps_stack: bool) -> Self {
        Self { mask: self.mask, stack: self.stack.filter(|_| keeps_stack), ..Self::default() }
    }
}

/// Removes the signal of a set that has the lowest number.
pub(super) fn take_from(pending: &mut Vec<Signal>, set: u64) -> Option<Signal> {
    let candidates = pending.iter().enumerate().filter(|(_, it)| bit(it.number) & set != 0);
    let (index, _) = candidates.min_by_key(|(_, signal)| signal.number)?;
    Some(pending.remove(index))
}

impl Kernel {
    /// Sends a signal to a thread, or to the first thread of a process that does not block it.
    pub(crate) fn send_signal(&mut self, pid: u32, tid: Option<u32>, signal: Signal) {
        let number = signal.number;
        let Some(pid) = self.signal_recipient(pid, number) else { return };
        let action = self.signal_action(pid, number);
        match number {
            SIGKILL => return self.terminate(pid, number),
            SIGSTOP => return self.set_stopped(pid, true),
            SIGCONT => self.set_stopped(pid, false),
            _ => {}
        }
        let Some(process) = self.processes.get_mut(&pid).filter(|_| number > 0) else { return };
        let accepts = |thread: &Thread| thread.signals.mask & bit(number) == 0;
        let mut own = self.threads.iter_mut().filter(|(_, thread)| thread.process == pid);
        let target = own.find(|(id, it)| tid.map_or(accepts(it), |tid| tid == **id));
        let queue = match target {
            Some((_, thread)) if accepts(thread) && action.ignores(number) => return,
            Some((_, thread)) => &mut thread.signals.pending,
            None => &mut process.pending,
        };
        let is_merged = number < SIGRTMIN && queue.iter().any(|it| it.number == number);
        queue.extend((!is_merged && queue.len() < QUEUED_MAX).then_some(signal));
        let files = process.descriptors.values().map(|descriptor| descriptor.file);
        let is_signalfd = |id: &u64| matches!(self.files.open[id].object, Object::Signals(_));
        for id in files.filter(is_signalfd).collect::<Vec<_>>() {
            self.notify(id, READABLE);
        }
    }

    fn set_stopped(&mut self, pid: u32, is_stopped: bool) {
        let Some(process) = self.processes.get_mut(&pid) else { return };
        if core::mem::replace(&mut process.is_stopped, is_stopped) == is_stopped {
            return;
        }
        let status = if is_stopped { STOPPED } else { CONTINUED };
        process.unreported_change = Some(status);
        let parent = process.parent;
        self.wake(parent, |wait| *wait == Wait::Child);
        let action = self.processes.get(&parent).and_then(|it| it.actions.get(&SIGCHLD));
        if action.is_none_or(|action| action.flags & SA_NOCLDSTOP == 0) {
            self.send_signal(parent, None, Signal::for_exit(pid, status));
        }
    }

    /// Sends `SIGIO` to a file's owner, which is a process, or a group if it is negative.
    pub(crate) fn signal_owner(&mut self, owner: i32) {
        let owns = |(pid, process): (&u32, &super::Process)| {
            (owner.unsigned_abs() == if owner < 0 { process.group } else { *pid }).then_some(*pid)
        };
        for pid in self.processes.iter().filter_map(owns).collect::<Vec<_>>() {
            self.send_signal(pid, None, Signal { number: SIGIO, code: SI_KERNEL, fields: [0; 2] });
        }
    }

    /// Returns the set of signals that wait for a thread or for its process.
    pub(crate) fn pending_signals(&self, thread: &Thread) -> u64 {
        let all = thread.signals.pending.iter().chain(&self.processes[&thread.process].pending);
        all.fold(0, |set, signal| set | bit(signal.number))
    }

    /// Records that the running thread has caused a fault. The signal cannot be blocked or ignored.
    pub fn fault(&mut self, number: u32, code: i32, address: u64) {
        let Some(thread) = self.current.and_then(|id| self.threads.get_mut(&id)) else { return };
        let (pid, is_blocked) = (thread.process, thread.signals.mask & bit(number) != 0);
        thread.signals.pending.push(Signal { number, code, fields: [address, 0] });
        if is_blocked || self.processes[&pid].actions.get(&number).is_none_or(|it| it.handler < 2) {
            self.terminate(pid, number);
        }
    }

    /// Kills the running thread's process, because a handler's frame does not fit on its stack.
    pub fn overflow_stack(&mut self) {
        if let Some(pid) = self.current.map(|id| self.threads[&id].process) {
            self.terminate(pid, crate::abi::SIGSEGV);
        }
    }
}

impl Caller<'_> {
    /// Sets the thread's mask, and gives it the process's signals that it now accepts.
    pub(super) fn set_mask(&mut self, mask: u64) {
        self.thread().signals.mask = mask & !UNBLOCKABLE;
        while let Some(signal) = take_from(&mut self.process().pending, !mask) {
            self.thread().signals.pending.push(signal);
        }
    }

    /// Returns the handler that the thread must run. Fails if a signal has killed its process.
    pub(crate) fn take_signal(&mut self) -> Outcome<Option<Delivery>> {
        loop {
            let signals = &mut self.thread().signals;
            let Some(signal) = take_from(&mut signals.pending, !signals.mask) else {
                signals.restore_mask();
                return Ok(None);
            };
            let number = signal.number;
            let action = self.kernel.signal_action(self.pid, number);
            if action.ignores(number) {
                continue;
            } else if action.handler == SIG_DFL {
                self.kernel.terminate(self.pid, number);
                return Err(Stop::NoReturn);
            } else if action.flags & SA_RESETHAND != 0 {
                self.process().actions.remove(&number);
            }
            let signals = &mut self.thread().signals;
            let mask = signals.saved_mask.take().unwrap_or(signals.mask);
            let own = if action.flags & SA_NODEFER == 0 { bit(number) } else { 0 };
            signals.mask |= (action.mask | own) & !UNBLOCKABLE;
            return Ok(Some(Delivery {
                handler: action.handler,
                restorer: if action.flags & SA_RESTORER == 0 { 0 } else { action.restorer },
                mask,
                stack: signals.stack.filter(|_| action.flags & SA_ONSTACK != 0),
                signal,
                restarts_calls: action.flags & SA_RESTART != 0,
            }));
        }
    }
}
