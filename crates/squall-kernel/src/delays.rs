//! The thread delays of a machine that runs a test on its own.
//!
//! A *site* is a pair of consecutive calls or clock readings of a thread. The `n`th visit to a site
//! within a second is `n` times less likely to be delayed than the first, so that a rare step gets
//! about as many delays as a hot loop. Each delay is reported, and can be given back explicitly.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use crate::abi::{MILLISECOND, SECOND};
use crate::kernel::{Kernel, Random};
use crate::time::CLOCK_REALTIME;
use crate::{Call, DelayPlan, Frame, PinnedDelay, TURN_NS};

/// Sites whose hashes collide share their counters.
const SITES: u64 = 1 << 13;
/// The total of the delays that begin within one second. A slower machine would not be healthy.
const MS_PER_SECOND_MAX: u64 = 400;
/// The number of visits to each site that are reported even without a delay.
const REPORTED_VISITS: u64 = 2;
/// The machine exchanges a turn at least this often, so that squall can stop it.
const EXCHANGE_INTERVAL_NS: u64 = 100 * MILLISECOND;

pub(crate) struct Delays {
    plan: DelayPlan,
    sites: Vec<Site>,
    steps: u64,
    spent_ms: PerSecond,
}

#[derive(Clone, Copy)]
pub(crate) enum Step {
    Before(Call),
    After(Call),
    /// `frames` is a hash of the sizes of the innermost stack frames. Unlike addresses, most of
    /// those survive a change to the program.
    Reading {
        clock: u64,
        frames: u32,
    },
}

#[derive(Clone, Copy, Default)]
struct Site {
    visits: u64,
    recent_visits: PerSecond,
}

/// A counter that starts again every second.
#[derive(Clone, Copy, Default)]
struct PerSecond {
    second: u64,
    count: u64,
}

/// Returns whether a call can affect another thread, observe one, or wait.
const fn is_interaction(call: Call) -> bool {
    call.transfers_data()
        || matches!(call, Call::Clone | Call::Futex | Call::Kill | Call::Wait4 | Call::Waitid)
        || matches!(call, Call::Nanosleep | Call::ClockNanosleep | Call::EpollPwait)
        || matches!(call, Call::Poll | Call::Ppoll | Call::Select | Call::Pselect)
        || matches!(call, Call::Bind | Call::Listen | Call::Accept4 | Call::Connect)
        || matches!(call, Call::Shutdown | Call::Close | Call::Openat | Call::Ftruncate)
        || matches!(call, Call::Statat | Call::Faccessat | Call::Getdents | Call::Flock)
        || matches!(call, Call::Mkdirat | Call::Unlinkat | Call::Renameat2 | Call::Linkat)
}

impl PerSecond {
    const fn add(&mut self, now: u64, amount: u64) -> u64 {
        self.count = if self.second == now / SECOND { self.count + amount } else { amount };
        self.second = now / SECOND;
        self.count
    }
}

impl Delays {
    pub(crate) fn new(plan: DelayPlan) -> Self {
        Self {
            plan,
            sites: vec![Site::default(); SITES as usize],
            steps: 0,
            spent_ms: PerSecond::default(),
        }
    }

    /// Counts a visit to a site, and returns its delay, which is usually 0.
    fn visit(&mut self, site: u64, now: u64) -> PinnedDelay {
        let DelayPlan { seed, one_in, ms_max, counts_steps, pinned } = &self.plan;
        let counters = &mut self.sites[site as usize];
        counters.visits += 1;
        let visit = counters.visits;
        let mut random = Random::new(seed ^ Random::new(visit * SITES + site).next());
        let mut ms = 0;
        self.steps += 1;
        let found = match counts_steps {
            true => pinned.binary_search_by_key(&self.steps, |it| it.step),
            false => pinned.binary_search_by_key(&(site, visit), |it| (it.site, it.visit)),
        };
        if let Ok(index) = found {
            ms = pinned[index].ms;
        } else if *one_in > 0 && random.below(one_in * counters.recent_visits.add(now, 1)) == 0 {
            ms = 1 + random.below(*ms_max);
        }
        ms = ms.min(MS_PER_SECOND_MAX - self.spent_ms.add(now, 0));
        self.spent_ms.add(now, ms);
        PinnedDelay { site, visit, step: self.steps, ms }
    }
}

impl Kernel {
    /// Decides whether the running thread is delayed before its call. Only there has Python's
    /// thread released the interpreter's lock, without yet having had an effect.
    pub(crate) fn delays_before(&mut self, call: Call) -> bool {
        let has_effect = matches!(call, Call::Bind | Call::Listen | Call::Connect | Call::Shutdown)
            || matches!(call, Call::Sendto | Call::Recvfrom | Call::Renameat2 | Call::Unlinkat);
        has_effect && self.delays_at(Step::Before(call))
    }

    /// Decides whether the running thread is delayed at a step.
    pub(crate) fn delays_at(&mut self, step: Step) -> bool {
        let Some((delays, tid)) = self.delays.as_mut().zip(self.current) else { return false };
        let Some(thread) = self.threads.get_mut(&tid) else { return false };
        let at = self.clock.now;
        let (id, moment, call) = match step {
            Step::Before(call) => ((call as u32) << 16, "before", call),
            Step::After(Call::Start) => (0, "at its", Call::Start),
            Step::After(call) if is_interaction(call) => (call as u32, "after", call),
            Step::After(_) => return false,
            Step::Reading { clock, frames } => (
                frames ^ !(clock as u32),
                "some steps after",
                thread.last_call.unwrap_or(Call::Start),
            ),
        };
        thread.last_call = Some(call);
        let previous = core::mem::replace(&mut thread.last_step, id);
        let is_wall_clock = matches!(step, Step::Reading { clock: CLOCK_REALTIME, .. });
        let mut hash = Random::new(u64::from(previous) << 32 | u64::from(id));
        let delay = delays.visit((hash.next() ^ u64::from(thread.process)) % SITES, at);
        if is_wall_clock && delay.visit <= REPORTED_VISITS {
            self.observations.push(Frame::WallClockRead { at });
        }
        let is_delayed = delay.ms > 0;
        if is_delayed {
            thread.stalled_until = at - at % MILLISECOND + delay.ms * MILLISECOND;
        } else if delay.visit > REPORTED_VISITS {
            return false;
        }
        let name = self.processes[&thread.process].executable.rsplit(|byte| *byte == b'/').next();
        let name = String::from_utf8_lossy(name.unwrap_or_default());
        let kind = if tid == thread.process { "process" } else { "thread" };
        let what = format!("{kind} {tid} of {name}, {moment} {}", call.name());
        self.observations.push(Frame::Delayed { delay, at, what });
        is_delayed
    }

    /// Begins the next turn without an exchange, if no other machine could have input for it.
    pub(crate) fn continue_alone(&mut self) -> bool {
        if self.delays.is_none() || !self.outbox.is_empty() {
            return false;
        }
        let time = self.next_deadline().div_ceil(TURN_NS).saturating_mul(TURN_NS);
        if time / EXCHANGE_INTERVAL_NS != self.variations.turn_time / EXCHANGE_INTERVAL_NS {
            return false;
        }
        self.restart_random_streams(time);
        self.clock.now = self.clock.now.max(time);
        self.clock.turn_end = time + TURN_NS;
        true
    }
}
