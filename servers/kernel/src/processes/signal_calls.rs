//! The system calls for signals.

use super::signals::{Action, Signal, UNBLOCKABLE, bit, take_from};
use crate::Args;
use crate::abi::{EAGAIN, EINVAL, EPIPE, ESRCH, MSG_NOSIGNAL, READABLE, SIGCHLD, SIGPIPE};
use crate::calls::{Caller, Outcome, Stop, fail, require};
use crate::descriptors::{FileId, Object};
use crate::memory::{Buffers, integers, padded, words};
use crate::scheduler::Wait;

const SI_USER: i32 = 0;
const SI_TKILL: i32 = -6;
const SS_DISABLE: u64 = 2;
const SIGNALFD_INFO_BYTES: u64 = 128;

impl Caller<'_> {
    pub(crate) fn sigaction(&mut self, [number, new, old, ..]: Args) -> Outcome {
        let number = number as u32;
        require(
            (1..=64).contains(&number) && (new == 0 || bit(number) & UNBLOCKABLE == 0),
            EINVAL,
        )?;
        let previous = self.process().actions.get(&number).copied().unwrap_or_default();
        if new != 0 {
            let [handler, flags, restorer, mask] = self.load_words(new)?;
            let action = Action { handler, flags, restorer, mask };
            self.process().actions.insert(number, action);
            while action.ignores(number) && self.take_pending(bit(number)).is_some() {}
        }
        let Action { handler, flags, restorer, mask } = previous;
        self.store_optional(old, &words(&[handler, flags, restorer, mask]))
    }

    pub(crate) fn sigprocmask(&mut self, [how, new, old, ..]: Args) -> Outcome {
        let previous = self.thread().signals.mask;
        if new != 0 {
            let [set] = self.load_words(new)?;
            let masks = [previous | set, previous & !set, set];
            self.set_mask(*masks.get(how as u32 as usize).ok_or(EINVAL)?);
        }
        self.store_optional(old, &words(&[previous]))
    }

    /// Uses the mask at `address`, if there is one, until the current call returns.
    pub(crate) fn replace_mask_during_call(&mut self, address: u64) -> Outcome<()> {
        if address != 0 && !self.thread().attempt.is_retry {
            let [mask] = self.load_words(address)?;
            self.thread().signals.saved_mask = Some(self.thread().signals.mask);
            self.set_mask(mask);
        }
        Ok(())
    }

    pub(crate) fn sigaltstack(&mut self, [new, old, ..]: Args) -> Outcome {
        let previous = self.thread().signals.stack;
        if new != 0 {
            let [start, flags, size] = self.load_words(new)?;
            self.thread().signals.stack = (flags & SS_DISABLE == 0).then_some([start, size]);
        }
        let fields = previous.map_or([0, SS_DISABLE, 0], |[start, size]| [start, 0, size]);
        self.store_optional(old, &words(&fields))
    }

    /// The host has restored the registers, and passes the mask that it found with them.
    pub(crate) fn sigreturn(&mut self, [mask, ..]: Args) -> Outcome {
        self.set_mask(mask);
        Err(Stop::NoReturn)
    }

    pub(crate) fn sigpending(&mut self, [out, ..]: Args) -> Outcome {
        let set = self.kernel.pending_signals(&self.kernel.threads[&self.tid]);
        self.store(out, &words(&[set]))
    }

    /// Without a mask, it serves as `pause`.
    pub(crate) fn sigsuspend(&mut self, [mask, ..]: Args) -> Outcome {
        self.replace_mask_during_call(mask)?;
        self.wait(Wait::Deadline, None).map(|()| 0)
    }

    fn take_pending(&mut self, set: u64) -> Option<Signal> {
        take_from(&mut self.thread().signals.pending, set)
            .or_else(|| take_from(&mut self.process().pending, set))
    }

    pub(crate) fn sigtimedwait(&mut self, [set, out, timeout, ..]: Args) -> Outcome {
        let ([set], timeout) = (self.load_words(set)?, self.load_duration(timeout, 1)?);
        match self.take_pending(set) {
            Some(signal) => self.store_optional(out, &signal.info()).map(|_| signal.number.into()),
            None => self.wait(Wait::Signals(set), timeout).and(fail(EAGAIN)),
        }
    }

    fn signal_from_self(&self, number: u64, code: i32) -> Outcome<Signal> {
        require(number as u32 <= 64, EINVAL)?;
        let sender = u64::from(self.credentials()[0]) << 32 | u64::from(self.pid);
        Ok(Signal { number: number as u32, code, fields: [sender, 0] })
    }

    pub(crate) fn kill(&mut self, [selector, number, ..]: Args) -> Outcome {
        let signal = self.signal_from_self(number, SI_USER)?;
        let targets = self.select_processes(selector as i32);
        // A process may check that its parent is alive.
        require(!targets.is_empty() || selector as u32 == crate::INIT, ESRCH)?;
        targets.into_iter().for_each(|pid| self.kernel.send_signal(pid, None, signal));
        Ok(0)
    }

    pub(crate) fn sigqueueinfo(&mut self, [pid, number, info, ..]: Args) -> Outcome {
        let [_, code, sender, value] = self.load_words(info)?;
        let signal = self.signal_from_self(number, code as i32)?;
        require(self.kernel.processes.contains_key(&(pid as u32)), ESRCH)?;
        self.kernel.send_signal(pid as u32, None, Signal { fields: [sender, value], ..signal });
        Ok(0)
    }

    /// With 0 as the process, it serves as `tkill`.
    pub(crate) fn tgkill(&mut self, [pid, tid, number, ..]: Args) -> Outcome {
        let signal = self.signal_from_self(number, SI_TKILL)?;
        let owner = self.kernel.threads.get(&(tid as u32)).ok_or(ESRCH)?.process;
        require([0, owner].contains(&(pid as u32)), ESRCH)?;
        self.kernel.send_signal(owner, Some(tid as u32), signal);
        Ok(0)
    }

    /// Fails a write to a stream. A broken pipe also raises `SIGPIPE`.
    pub(crate) fn fail_write<T>(&mut self, error: i32, flags: u64) -> Outcome<T> {
        if error == EPIPE && flags & MSG_NOSIGNAL == 0 {
            let signal = self.signal_from_self(SIGPIPE.into(), SI_USER)?;
            self.kernel.send_signal(self.pid, Some(self.tid), signal);
        }
        fail(error)
    }

    pub(crate) fn signalfd4(&mut self, [fd, set, _, flags, ..]: Args) -> Outcome {
        let [set] = self.load_words(set)?;
        if fd as i32 == -1 {
            return self.open_object(Object::Signals(set), flags);
        }
        let object = &mut self.file_of(fd)?.object;
        require(matches!(object, Object::Signals(_)), EINVAL)?;
        *object = Object::Signals(set);
        Ok(fd)
    }

    /// Reads from a `signalfd`.
    pub(crate) fn read_signal(&mut self, id: FileId, set: u64, buffers: &Buffers) -> Outcome {
        require(buffers.len() >= SIGNALFD_INFO_BYTES, EINVAL)?;
        let Some(Signal { number, code, fields }) = self.take_pending(set) else {
            return self.wait_for_file(id, READABLE, 0);
        };
        let status = if number == SIGCHLD { fields[1] as u32 } else { 0 };
        let info = integers(&[number, 0, code as u32, fields[0] as u32, 0, 0, 0, 0, 0, 0, status]);
        self.scatter(buffers, 0, &padded(&info, SIGNALFD_INFO_BYTES as usize))
    }
}
