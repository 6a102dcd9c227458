//! The thread delays of a machine that runs a test on its own.
//!
//! A *site* is a pair of consecutive calls or clock readings of a thread. The `n`th visit to a site
//! within a second is `n` times less likely to be delayed than the first, so that a rare step gets
//! about as many delays as a hot loop. Each delay is reported, and can be given back explicitly.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;

use crate::abi::{MILLISECOND, SECOND};
use crate::expiries::Expiries;
use crate::kernel::{Kernel, Random};
use crate::probes::Probe;
use crate::processes::Thread;
use crate::switches::program_name;
use crate::time::CLOCK_REALTIME;
use crate::{Call, DelayPlan, Frame, PinnedDelay, TURN_NS};

/// Sites whose hashes collide share their counters.
const SITES: u64 = 1 << 13;
/// The sites of atomic instructions. Those of calls and clock readings precede them.
pub const ATOMIC_SITES: Range<u64> = SITES..2 * SITES;
/// The sites of the lines of a Python project.
pub const LINE_SITES: Range<u64> = 2 * SITES..3 * SITES;
/// The total of the delays that begin within one second. A slower machine would not be healthy.
const MS_PER_SECOND_MAX: u64 = 400;
/// The number of visits to each site that are reported even without a delay. At locks and
/// lines, so is a thinning sample of the later ones.
const REPORTED_VISITS: u64 = 2;
/// The machine exchanges a turn at least this often, so that squall can stop it.
const EXCHANGE_INTERVAL_NS: u64 = 100 * MILLISECOND;

pub(crate) struct Delays {
    pub(crate) plan: DelayPlan,
    sites: Vec<Site>,
    pub(crate) steps: u64,
    spent_ms: PerSecond,
    pub(crate) expiries: Expiries,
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
    /// For these two, see `switches.rs`.
    Atomic {
        place: u32,
    },
    Line {
        place: u32,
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
            sites: vec![Site::default(); LINE_SITES.end as usize],
            steps: 0,
            spent_ms: PerSecond::default(),
            expiries: Expiries::default(),
        }
    }

    /// Counts a visit to a site, and returns its delay, which is usually 0.
    fn visit(&mut self, site: u64, now: u64) -> PinnedDelay {
        let DelayPlan { seed, one_in, ms_max, counts_steps, pinned, .. } = &self.plan;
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
        if self.plan.spares_calls && site < SITES {
            return PinnedDelay { site, visit, step: self.steps, ms };
        } else if let Ok(index) = found {
            ms = pinned[index].ms;
        } else if *one_in > 0 && random.below(one_in * counters.recent_visits.add(now, 1)) == 0 {
            ms = 1 + random.below(*ms_max);
        }
        let budget_ms = MS_PER_SECOND_MAX.max(self.plan.ms_per_second_max);
        ms = ms.min(budget_ms - self.spent_ms.add(now, 0));
        self.spent_ms.add(now, ms);
        PinnedDelay { site, visit, step: self.steps, ms }
    }
}

impl Thread {
    /// Returns the site of the thread's next step, and two parts of its description.
    fn enter_site(&mut self, step: Step) -> Option<(u64, &'static str, &'static str)> {
        let hash =
            |previous: u32, id: u32| Random::new(u64::from(previous) << 32 | u64::from(id)).next();
        let (id, moment, call) = match step {
            Step::Before(call) => ((call as u32) << 16, "before", call),
            Step::After(Call::Start) => (0, "at its", Call::Start),
            Step::After(call) if is_interaction(call) => (call as u32, "after", call),
            Step::After(_) => return None,
            Step::Reading { clock, frames } => (
                frames ^ !(clock as u32),
                "some steps after",
                self.last_call.unwrap_or(Call::Start),
            ),
            Step::Atomic { place } => {
                let site = hash(core::mem::replace(&mut self.last_atomic, place), place) % SITES;
                return Some((
                    ATOMIC_SITES.start + site,
                    "before",
                    "a lock or an atomic operation",
                ));
            }
            Step::Line { place } => {
                return Some((LINE_SITES.start + hash(0, place) % SITES, "before", "a line"));
            }
        };
        self.last_call = Some(call);
        let previous = core::mem::replace(&mut self.last_step, id);
        Some(((hash(previous, id) ^ u64::from(self.process)) % SITES, moment, call.name()))
    }
}

impl Kernel {
    /// Returns the thread with the highest priority, if the plan has priorities, as in PCT
    /// (Burckhardt et al., ASPLOS 2010). A delay acts as a change point, because time passes only
    /// once all other threads wait. Priorities are redrawn in each turn, so no busy thread starves
    /// another.
    pub(crate) fn pick_by_priority(&self, runnable: &[u32]) -> Option<u32> {
        let seed = match self.fixed_order() {
            Some(0 | 1) => return runnable.last().copied(),
            Some(2 | 3) => return runnable.first().copied(),
            Some(order) => order,
            None if self.delays.as_ref()?.plan.has_priorities => {
                self.variations.settings.seed ^ self.variations.turn_time
            }
            None => return None,
        };
        let seed = Random::new(seed).next();
        runnable.iter().copied().max_by_key(|id| Random::new(seed ^ u64::from(*id)).next())
    }

    /// Returns [`DelayPlan::fixed_order`], once that applies.
    pub(crate) fn fixed_order(&self) -> Option<u64> {
        let Delays { plan, steps, .. } = self.delays.as_ref()?;
        (*steps >= plan.fixed_order_step?).then_some(plan.fixed_order)
    }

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
        if self.probe != Probe::Off || thread.is_internal {
            return false;
        }
        let Some((site, moment, action)) = thread.enter_site(step) else { return false };

        let at = self.clock.now;
        let delay = delays.visit(site, at);
        if delay.step == delays.plan.probed_step {
            self.probe = Probe::Due(tid);
            return true;
        }

        let is_wall_clock = matches!(step, Step::Reading { clock: CLOCK_REALTIME, .. });
        if is_wall_clock && delay.visit <= REPORTED_VISITS {
            self.observations.push(Frame::WallClockRead { at });
        }
        let is_delayed = delay.ms > 0;
        if is_delayed {
            thread.stalled_until = at - at % MILLISECOND + delay.ms * MILLISECOND;
            delays.expiries.delayed_until = delays.expiries.delayed_until.max(thread.stalled_until);
        } else if delay.visit > REPORTED_VISITS && (site < SITES || delay.visit.count_ones() > 2) {
            return false;
        }
        let name =
            String::from_utf8_lossy(program_name(&self.processes[&thread.process].executable));
        let kind = if tid == thread.process { "process" } else { "thread" };
        let what = format!("{kind} {tid} of {name}, {moment} {action}");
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
