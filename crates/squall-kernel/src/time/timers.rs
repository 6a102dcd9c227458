//! Timers that send a signal or make a file readable.

use alloc::vec::Vec;

use crate::abi::{EINVAL, MICROSECOND, READABLE, SECOND, SIGALRM};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::{integers, words};
use crate::processes::signals::Signal;
use crate::{Args, NEVER};

const ITIMER_REAL: u64 = 0;
const ABSOLUTE: u64 = 1;
const SIGEV_NONE: u32 = 1;
const SIGEV_THREAD_ID: u32 = 4;
const SI_TIMER: i32 = -2;
const SI_KERNEL: i32 = 0x80;
/// The timer of `alarm` has this id plus that of its process.
const FIRST_ALARM_ID: u64 = 1 << 40;

#[derive(Clone, Copy)]
pub(crate) struct Timer {
    pub(crate) deadline: u64,
    pub(crate) interval: u64,
    pub(crate) action: Action,
}

#[derive(Clone, Copy)]
pub(crate) enum Action {
    /// Sends a signal to a process, or to one of its threads.
    Signal { process: u32, thread: Option<u32>, signal: Signal, clock: u64 },
    /// Counts an expiration in the `timerfd` that has the timer's id.
    Count,
    /// Times out the connection whose file has the timer's id.
    KeepAlive,
}

impl Kernel {
    pub(crate) fn fire_timers(&mut self) {
        let now = self.clock.now;
        let due = self.timers.iter_mut().filter(|(_, timer)| timer.deadline <= now);
        let fire = |(id, timer): (&u64, &mut Timer)| {
            let count = 1 + (now - timer.deadline).checked_div(timer.interval).unwrap_or(0);
            timer.deadline = match timer.interval {
                0 => NEVER,
                interval => timer.deadline.saturating_add(count.saturating_mul(interval)),
            };
            (*id, timer.action, count)
        };
        for (id, action, count) in due.map(fire).collect::<Vec<_>>() {
            match action {
                Action::Signal { process, thread, signal, .. } => {
                    self.send_signal(process, thread, signal);
                }
                Action::Count => {
                    if let Object::Timer { expirations, .. } = &mut self.file(id).object {
                        *expirations += count;
                    }
                    self.notify(id, READABLE);
                }
                Action::KeepAlive => self.time_out_connection(id),
            }
        }
    }

    /// Returns a timer's interval, and the time until it expires.
    fn timer_setting(&self, id: u64) -> [u64; 2] {
        let timer = self.timers.get(&id).filter(|timer| timer.deadline != NEVER);
        timer.map_or([0; 2], |it| [it.interval, it.deadline.saturating_sub(self.clock.now).max(1)])
    }

    fn set_timer(&mut self, id: u64, action: Action, [interval, delay]: [u64; 2]) {
        let deadline = if delay == 0 { NEVER } else { self.clock.now.saturating_add(delay) };
        self.timers.insert(id, Timer { deadline, interval, action });
    }
}

impl Caller<'_> {
    fn load_setting(&mut self, address: u64, unit: u64) -> Outcome<[u64; 2]> {
        let interval = self.load_duration(address, unit)?;
        let delay = interval.map(|_| self.load_duration(address + 16, unit)).transpose()?.flatten();
        Ok([interval.unwrap_or(0), delay.unwrap_or(0)])
    }

    fn store_setting(&mut self, address: u64, id: u64, unit: u64) -> Outcome {
        let fields = self.kernel.timer_setting(id).map(|ns| [ns / SECOND, ns % SECOND / unit]);
        self.store_optional(address, &words(fields.as_flattened()))
    }

    /// Does what `timer_settime` and `timerfd_settime` have in common.
    fn arm(
        &mut self,
        (id, action, clock): (u64, Action, u64),
        [_, flags, new, old, ..]: Args,
    ) -> Outcome {
        let [interval, mut delay] = self.load_setting(new, 1)?;
        if flags & ABSOLUTE != 0 && delay > 0 {
            delay = self.kernel.clock.until(clock, delay)?.max(1);
        }
        self.store_setting(old, id, 1)?;
        self.kernel.set_timer(id, action, [interval, delay]);
        Ok(0)
    }

    fn alarm_timer(&self) -> (u64, Action) {
        let signal = Signal { number: SIGALRM, code: SI_KERNEL, ..Signal::default() };
        let action = Action::Signal { process: self.pid, thread: None, signal, clock: 0 };
        (FIRST_ALARM_ID + u64::from(self.pid), action)
    }

    pub(crate) fn alarm(&mut self, [seconds, ..]: Args) -> Outcome {
        let (id, action) = self.alarm_timer();
        let [_, left] = self.kernel.timer_setting(id);
        self.kernel.set_timer(id, action, [0, u64::from(seconds as u32) * SECOND]);
        Ok(((left + SECOND / 2) / SECOND).max((left > 0).into()))
    }

    /// Timers of CPU time, which only profilers use, never expire.
    pub(crate) fn setitimer(&mut self, [which, new, old, ..]: Args) -> Outcome {
        let ((id, action), setting) = (self.alarm_timer(), self.load_setting(new, MICROSECOND)?);
        self.getitimer([which, old, 0, 0, 0, 0])?;
        if which == ITIMER_REAL {
            self.kernel.set_timer(id, action, setting);
        }
        Ok(0)
    }

    pub(crate) fn getitimer(&mut self, [which, out, ..]: Args) -> Outcome {
        let id = if which == ITIMER_REAL { self.alarm_timer().0 } else { 0 };
        self.store_setting(out, id, MICROSECOND)
    }

    pub(crate) fn timer_create(&mut self, [clock, event, out, ..]: Args) -> Outcome {
        if !matches!(clock as i32, 0 | 1 | 7) {
            return unsupported("created a timer of CPU time");
        }
        let id = self.kernel.new_id();
        let [value, how, thread] =
            if event == 0 { [id, SIGALRM.into(), 0] } else { self.load_words(event)? };
        let notify = (how >> 32) as u32;
        let number = if notify == SIGEV_NONE { 0 } else { how as u32 };
        require(number <= 64, EINVAL)?;
        let signal = Signal { number, code: SI_TIMER, fields: [id, value] };
        let thread = (notify == SIGEV_THREAD_ID).then_some(thread as u32);
        self.kernel.set_timer(
            id,
            Action::Signal { process: self.pid, thread, signal, clock },
            [0; 2],
        );
        self.store(out, &integers(&[id as u32]))
    }

    fn own_timer(&self, id: u64) -> Outcome<(u64, Action, u64)> {
        let id = u64::from(id as u32);
        match self.kernel.timers.get(&id).map(|timer| timer.action) {
            Some(action @ Action::Signal { process, clock, .. }) if process == self.pid => {
                Ok((id, action, clock))
            }
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn timer_settime(&mut self, args: Args) -> Outcome {
        self.arm(self.own_timer(args[0])?, args)
    }

    pub(crate) fn timer_delete(&mut self, [id, ..]: Args) -> Outcome {
        self.kernel.timers.remove(&self.own_timer(id)?.0);
        Ok(0)
    }

    pub(crate) fn timerfd_create(&mut self, [clock, flags, ..]: Args) -> Outcome {
        require(matches!(clock as i32, 0 | 1 | 7), EINVAL)?;
        self.open_object(Object::Timer { expirations: 0, clock }, flags)
    }

    fn timer_file(&mut self, fd: u64) -> Outcome<(FileId, u64)> {
        let id = self.lookup(fd)?;
        match self.kernel.file(id).object {
            Object::Timer { clock, .. } => Ok((id, clock)),
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn timerfd_settime(&mut self, args: Args) -> Outcome {
        let (id, clock) = self.timer_file(args[0])?;
        self.arm((id, Action::Count, clock), args)?;
        self.kernel.file(id).object = Object::Timer { expirations: 0, clock };
        Ok(0)
    }

    pub(crate) fn timerfd_gettime(&mut self, [fd, out, ..]: Args) -> Outcome {
        let (id, _) = self.timer_file(fd)?;
        self.store_setting(out, id, 1)
    }
}
