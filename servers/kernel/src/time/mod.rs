//! Clocks and sleeps.

pub(crate) mod cpu;
pub(crate) mod timers;

use crate::abi::{EINVAL, MICROSECOND, MILLISECOND, SECOND};
use crate::calls::{Caller, Outcome, Stop, unsupported};
use crate::kernel::Kernel;
use crate::memory::words;
use crate::scheduler::Wait;
use crate::{Args, Frame, NEVER};

pub(crate) const CLOCK_REALTIME: u64 = 0;
pub(crate) const CLOCK_MONOTONIC: u64 = 1;
const TIMER_ABSTIME: u64 = 1;
/// The monotonic clock at time 0. Programs subtract timeouts from it.
const UPTIME_NS: u64 = 1_000 * SECOND;
/// The time that reading a clock takes, so that no two readings are equal.
const READING_NS: u64 = 100;
/// Every so often a reading takes longer, as after an interrupt. A runtime that calibrates a loop
/// against the clock would otherwise lengthen that loop forever. The period is odd, so that the
/// delay also falls between the two readings of a measurement.
const SLOW_READING_PERIOD: u64 = 7;
const SLOW_READING_NS: u64 = 1_500;
/// In a test, all further readings are slow, which makes its busy loops cheaper to simulate.
const BUSY_READINGS: u64 = 128;
/// Recognizing a spin takes many real milliseconds. So a machine gets this many, and one more in
/// each interval, before it is given up on.
const SPINS_MAX: u64 = 200;
const SPIN_INTERVAL_MIN_NS: u64 = 8 * MILLISECOND;
/// How long a thread that yields or spins lets others run.
const YIELD_NS: u64 = 20 * MICROSECOND;
/// The unit of `times`.
pub(crate) const TICK_NS: u64 = 10 * MILLISECOND;

#[derive(Default)]
pub(crate) struct Clock {
    pub(crate) now: u64,
    pub(crate) turn_end: u64,
    wall_offset: u64,
    /// How far reboots have set the monotonic clock back.
    rewound: u64,
    /// How far the seed has set the monotonic clock ahead.
    pub(crate) extra_uptime: u64,
    /// Whether the wall clock has not been read since its offset changed.
    is_offset_new: bool,
    /// The time that threads have spent running, and the part that they have been charged for.
    busy: u64,
    charged: u64,
    /// The readings since a thread last blocked. The first few are never slow, because .NET takes
    /// them for the cost of a reading, and would then calibrate for too long.
    pub(crate) readings: u64,
}

impl Clock {
    pub(crate) fn begin_turn(&mut self, now: u64, end: u64, wall_offset: u64) {
        self.is_offset_new |= self.wall_offset != 0 && self.wall_offset != wall_offset;
        (self.now, self.turn_end, self.wall_offset) = (self.now.max(now), end, wall_offset);
    }

    pub(crate) const fn spend(&mut self, ns: u64) {
        self.now += ns;
        self.busy += ns;
    }

    pub(crate) const fn wall(&self) -> u64 {
        self.now + self.wall_offset
    }

    pub(crate) const fn uptime(&self) -> u64 {
        self.now + UPTIME_NS + self.extra_uptime - self.rewound
    }

    pub(crate) const fn set_uptime(&mut self, ns: u64) {
        self.rewound = self.now + UPTIME_NS + self.extra_uptime - ns;
    }

    /// Returns the reading of the clock with this id, unless it measures CPU time.
    pub(crate) const fn get(&self, id: u64) -> Option<u64> {
        match id as i32 {
            0 | 5 | 8 | 11 => Some(self.wall()),
            1 | 4 | 6 | 7 | 9 => Some(self.uptime()),
            _ => None,
        }
    }
}

impl Kernel {
    /// Reads the clock with this id, in ns. It needs no trap, and switches no thread.
    pub fn read_clock(&mut self, id: u64) -> Option<u64> {
        self.clock.readings += 1;
        let is_slow = self.clock.readings.is_multiple_of(SLOW_READING_PERIOD);
        let is_slow = is_slow || self.delays.is_some() && self.clock.readings > BUSY_READINGS;
        self.clock.spend(if is_slow { SLOW_READING_NS } else { READING_NS });
        let time = self.time_on(id).ok()?;
        if time == self.clock.wall() && core::mem::take(&mut self.clock.is_offset_new) {
            self.outbox.push(Frame::ClockRead);
        }
        Some(time)
    }

    /// Like [`Kernel::read_clock`], but takes no time.
    pub(crate) fn time_on(&mut self, id: u64) -> Outcome {
        let Some(clock) = self.cpu_clock(id) else { return Ok(self.clock.get(id).ok_or(EINVAL)?) };
        self.charge_cpu_time();
        Ok(self.cpu_time(clock).ok_or(EINVAL)?)
    }

    /// Moves the deadlines that are times on the wall clock, before that clock gets a new offset.
    pub(crate) fn follow_wall_clock(&mut self, offset: u64) {
        let shift = self.clock.wall_offset.wrapping_sub(offset).cast_signed();
        if shift == 0 {
            return;
        }
        let threads = self
            .threads
            .values_mut()
            .filter(|it| it.attempt.follows_wall_clock && it.attempt.call.is_some());
        let timers = self.timers.values_mut().filter(|it| it.follows_wall_clock);
        let deadlines = threads.map(|it| &mut it.deadline).chain(timers.map(|it| &mut it.deadline));
        for deadline in deadlines.filter(|deadline| **deadline != NEVER) {
            *deadline = deadline.saturating_add_signed(shift);
        }
    }

    /// Returns whether the running thread must make a call soon, so that the turn can end.
    #[must_use]
    pub const fn is_turn_over(&self) -> bool {
        self.clock.now >= self.clock.turn_end
    }
}

impl Caller<'_> {
    pub(crate) fn clock_gettime(&mut self, [id, out, ..]: Args) -> Outcome {
        let time = self.kernel.read_clock(id).ok_or(EINVAL)?;
        self.store(out, &words(&[time / SECOND, time % SECOND]))
    }

    pub(crate) fn clock_getres(&mut self, [id, out, ..]: Args) -> Outcome {
        self.kernel.time_on(id)?;
        self.store_duration(out, 1, 1)
    }

    pub(crate) fn gettimeofday(&mut self, [out, zone, ..]: Args) -> Outcome {
        let time = self.kernel.read_clock(CLOCK_REALTIME).ok_or(EINVAL)?;
        self.store_optional(zone, &[0; 8])?;
        self.store_duration(out, time, MICROSECOND)
    }

    pub(crate) fn time(&mut self, [out, ..]: Args) -> Outcome {
        let seconds = self.kernel.read_clock(CLOCK_REALTIME).ok_or(EINVAL)? / SECOND;
        self.store_optional(out, &words(&[seconds])).map(|_| seconds)
    }

    pub(crate) fn times(&mut self, [out, ..]: Args) -> Outcome {
        let busy = self.kernel.time_on(cpu::CLOCK_PROCESS_CPUTIME)?;
        self.store_optional(out, &words(&[busy / TICK_NS, 0, 0, 0]))?;
        Ok(self.kernel.clock.uptime() / TICK_NS)
    }

    /// Returns the timeout for a call that waits until a clock shows `time`.
    pub(crate) fn timeout_until(&mut self, id: u64, time: u64) -> Outcome {
        self.thread().attempt.follows_wall_clock = id == CLOCK_REALTIME;
        Ok(time.saturating_sub(self.kernel.time_on(id)?))
    }

    pub(crate) fn nanosleep(&mut self, [time, left, ..]: Args) -> Outcome {
        self.clock_nanosleep([CLOCK_MONOTONIC, 0, time, left, 0, 0])
    }

    pub(crate) fn clock_nanosleep(&mut self, [id, flags, time, left, ..]: Args) -> Outcome {
        let time = self.load_duration(time, 1)?.ok_or(crate::abi::EFAULT)?;
        let is_absolute = flags & TIMER_ABSTIME != 0;
        let duration = if is_absolute { self.timeout_until(id, time)? } else { time };
        let waited = self.wait(Wait::Deadline, Some(duration));
        if waited.is_err() && !is_absolute && self.thread().signals.has_deliverable() {
            let remaining = self.thread().deadline - self.kernel.clock.now;
            self.store_duration(left, remaining.min(duration), 1)?;
        }
        waited.map(|()| 0)
    }

    pub(crate) fn sched_yield(&mut self, _: Args) -> Outcome {
        // A thread that polls for a stalled one would otherwise cost more than the rest of the run.
        let is_futile = self.kernel.variations.has_stalled_thread;
        self.stay_busy(if is_futile { MILLISECOND } else { YIELD_NS }).map(|()| 0)
    }

    pub(crate) fn spin(&mut self, _: Args) -> Outcome {
        self.kernel.spins += u64::from(!self.thread().attempt.is_retry);
        let mut pause_ns = YIELD_NS;
        if self.kernel.delays.is_some() {
            // Real time is no substitute for a test's busy loops, so they pause ever longer.
            pause_ns = (self.kernel.spins * 10 * YIELD_NS).min(TICK_NS);
        } else if self.kernel.spins > SPINS_MAX + self.kernel.clock.now / SPIN_INTERVAL_MIN_NS {
            return unsupported("keeps spinning without a system call");
        } else {
            // The thread may be waiting for a stalled one, and each spin takes long to recognize.
            self.kernel.release_stalled_threads();
        }
        self.wait(Wait::Deadline, Some(pause_ns)).ok();
        if self.thread().attempt.is_retry || self.thread().signals.has_deliverable() {
            return Err(Stop::NoReturn);
        }
        Err(Stop::Block)
    }

    /// Lets exactly this much time pass before the call's second attempt.
    pub(crate) fn stay_busy(&mut self, ns: u64) -> Outcome<()> {
        let deadline = self.kernel.clock.now + ns;
        let thread = self.thread();
        if thread.attempt.is_retry {
            return Ok(());
        }
        (thread.wait, thread.deadline) = (Wait::Busy, deadline);
        Err(Stop::Block)
    }
}
