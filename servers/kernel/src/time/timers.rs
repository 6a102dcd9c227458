//! Timers that send a signal or make a file readable.

use alloc::vec::Vec;

use super::CLOCK_REALTIME;
use super::cpu::CpuClock;
use crate::abi::{EINVAL, MICROSECOND, READABLE, SECOND, SIGALRM, SIGPROF, SIGVTALRM};
use crate::calls::{Caller, Outcome, fail, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::{integers, words};
use crate::processes::signals::{SI_KERNEL, Signal};
use crate::{Args, NEVER};

const ITIMER_REAL: u64 = 0;
/// The signals of `ITIMER_REAL`, `ITIMER_VIRTUAL` and `ITIMER_PROF`.
const ITIMER_SIGNALS: [u32; 3] = [SIGALRM, SIGVTALRM, SIGPROF];
const ABSOLUTE: u64 = 1;
const SIGEV_NONE: u32 = 1;
const SIGEV_THREAD_ID: u32 = 4;
const SI_TIMER: i32 = -2;
/// The id of an interval timer is a multiple of this, plus the id of its process.
const FIRST_ALARM_ID: u64 = 1 << 40;

#[derive(Clone, Copy)]
pub(crate) struct Timer {
    /// The machine's time, or the CPU time if the action has such a clock.
    pub(crate) deadline: u64,
    interval: u64,
    pub(crate) action: Action,
    pub(super) follows_wall_clock: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Action {
    /// Sends a signal to a process, or to one of its threads.
    Signal { process: u32, thread: Option<u32>, signal: Signal, clock: u64, cpu: Option<CpuClock> },
    /// Counts an expiration in the `timerfd` that has the timer's id.
    Count,
    /// Probes the connection whose file has the timer's id.
    KeepAlive,
    /// Times out the connection whose file has the timer's id.
    GiveUp,
}

impl Timer {
    pub(crate) const fn once(deadline: u64, action: Action) -> Self {
        Self { deadline, interval: 0, action, follows_wall_clock: false }
    }
}

impl Action {
    pub(crate) const fn cpu_clock(&self) -> Option<CpuClock> {
        if let Self::Signal { cpu, .. } = self { *cpu } else { None }
    }
}

impl Kernel {
    /// Returns the time on the clock of a timer's deadline.
    fn now_for(&self, action: &Action) -> u64 {
        action.cpu_clock().map_or(self.clock.now, |clock| self.cpu_time(clock).unwrap_or(0))
    }

    pub(crate) fn fire_timers(&mut self) {
        let lateness = |(id, timer): (&u64, &Timer)| {
            Some((*id, self.now_for(&timer.action).checked_sub(timer.deadline)?))
        };
        for (id, late) in self.timers.iter().filter_map(lateness).collect::<Vec<_>>() {
            // The signal of an earlier timer may have killed this one's process.
            let Some(timer) = self.timers.get_mut(&id) else { continue };
            let count = 1 + late.checked_div(timer.interval).unwrap_or(0);
            timer.deadline = match timer.interval {
                0 => NEVER,
                interval => timer.deadline.saturating_add(count.saturating_mul(interval)),
            };
            match timer.action {
                Action::Signal { process, thread, signal, .. } => {
                    self.send_signal(process, thread, signal);
                }
                Action::Count => {
                    if let Object::Timer { expirations, .. } = &mut self.file(id).object {
                        *expirations += count;
                    }
                    self.notify(id, READABLE);
                }
                Action::KeepAlive => self.send_keep_alive(id),
                Action::GiveUp => self.time_out_connection(id),
            }
        }
    }

    /// Returns a timer's interval, and the time until it expires.
    fn timer_setting(&self, id: u64) -> [u64; 2] {
        let timer = self.timers.get(&id).filter(|timer| timer.deadline != NEVER);
        timer.map_or([0; 2], |it| {
            [it.interval, it.deadline.saturating_sub(self.now_for(&it.action)).max(1)]
        })
    }

    fn set_timer(&mut self, id: u64, action: Action, [interval, delay]: [u64; 2]) {
        let deadline = if delay == 0 { NEVER } else { self.now_for(&action).saturating_add(delay) };
        self.timers.insert(id, Timer { interval, ..Timer::once(deadline, action) });
    }

    /// Deletes the timers from `timer_create`, which do not survive `execve`.
    pub(crate) fn delete_posix_timers(&mut self, pid: u32) {
        self.timers.retain(|id, timer| {
            *id >= FIRST_ALARM_ID
                || !matches!(timer.action, Action::Signal { process, .. } if process == pid)
        });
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
            delay = delay.saturating_sub(self.kernel.time_on(clock)?).max(1);
        }
        self.store_setting(old, id, 1)?;
        self.kernel.set_timer(id, action, [interval, delay]);
        if let Some(timer) = self.kernel.timers.get_mut(&id) {
            timer.follows_wall_clock = flags & ABSOLUTE != 0 && clock == CLOCK_REALTIME;
        }
        Ok(0)
    }

    fn interval_timer(&self, which: u64) -> Outcome<(u64, Action)> {
        let which = u64::from(which as u32);
        let number = *ITIMER_SIGNALS.get(which as usize).ok_or(EINVAL)?;
        let signal = Signal { number, code: SI_KERNEL, ..Signal::default() };
        let cpu = (which != ITIMER_REAL).then_some(CpuClock::Process(self.pid));
        let action = Action::Signal { process: self.pid, thread: None, signal, clock: 0, cpu };
        Ok(((which + 1) * FIRST_ALARM_ID + u64::from(self.pid), action))
    }

    pub(crate) fn alarm(&mut self, [seconds, ..]: Args) -> Outcome {
        let (id, action) = self.interval_timer(ITIMER_REAL)?;
        let [_, left] = self.kernel.timer_setting(id);
        self.kernel.set_timer(id, action, [0, u64::from(seconds as u32) * SECOND]);
        Ok(((left + SECOND / 2) / SECOND).max((left > 0).into()))
    }

    pub(crate) fn setitimer(&mut self, [which, new, old, ..]: Args) -> Outcome {
        let (id, action) = self.interval_timer(which)?;
        let setting = self.load_setting(new, MICROSECOND)?;
        self.store_setting(old, id, MICROSECOND)?;
        self.kernel.set_timer(id, action, setting);
        Ok(0)
    }

    pub(crate) fn getitimer(&mut self, [which, out, ..]: Args) -> Outcome {
        self.store_setting(out, self.interval_timer(which)?.0, MICROSECOND)
    }

    pub(crate) fn timer_create(&mut self, [clock, event, out, ..]: Args) -> Outcome {
        self.kernel.time_on(clock)?;
        let cpu = self.kernel.cpu_clock(clock);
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
            Action::Signal { process: self.pid, thread, signal, clock, cpu },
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

    pub(crate) fn timer_gettime(&mut self, [id, out, ..]: Args) -> Outcome {
        self.store_setting(out, self.own_timer(id)?.0, 1)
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
