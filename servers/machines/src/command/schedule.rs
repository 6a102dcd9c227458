//! Converts between a [`Schedule`] and the frames of a machine.

use squall_kernel::{ATOMIC_SITES, DelayPlan, Frame, LINE_SITES, PinnedDelay, TURN_NS};
use squall_node::{Random, mix};
use squall_world::variations::Variation;

use super::{Delay, Schedule, StepKind};
use crate::simulation::draw_settings;

/// Each run draws how rarely the first visit to a site is delayed, and for at most how many ms.
const INTENSITIES: [(u64, u64); 8] =
    [(4, 1), (16, 2), (16, 8), (64, 8), (32, 30), (128, 30), (48, 100), (200, 100)];
/// This many of the longest delays may begin within one second.
const LONGEST_DELAYS_PER_SECOND: u64 = 3;

pub(super) fn variations_frame(schedule: &Schedule) -> Frame {
    let mut variations = draw_settings(&schedule.variations, &mut Random::new(schedule.seed)).0;
    variations.seed = schedule.seed;
    if schedule.has_priorities {
        variations.preempt_one_in = 1;
    }
    Frame::Vary { variations }
}

/// Returns the schedule of the start-up, if that has its own.
pub(super) fn boot_schedule(schedule: &Schedule) -> Option<Schedule> {
    let mut boot = Schedule::default();
    boot.seed = schedule.boot_seed?;
    // Without an end of the start-up, this is the whole run, which must list its steps.
    boot.variations.push(Variation::LockSwitches);
    boot.delays = Some(Vec::new());
    Some(boot)
}

pub(super) fn delay_plan(schedule: &Schedule) -> DelayPlan {
    let mut plan = DelayPlan::default();
    plan.spares_calls = !schedule.variations.contains(&Variation::ThreadDelays);
    plan.fixed_order_step = schedule.fixed_order.map(|(step, _)| step);
    plan.fixed_order = schedule.fixed_order.map_or(0, |(_, order)| order);
    plan.has_priorities = schedule.has_priorities;
    plan.ms_per_second_max = LONGEST_DELAYS_PER_SECOND * schedule.delay_ms_max.map_or(0, u64::from);

    let Some(delays) = &schedule.delays else {
        plan.seed = mix(schedule.seed);
        let intensity = Random::new(plan.seed).pick(&INTENSITIES);
        (plan.one_in, plan.ms_max) = intensity.copied().unwrap_or_default();
        plan.ms_max = plan.ms_max.min(schedule.delay_ms_max.map_or(u64::MAX, u64::from));
        return plan;
    };

    for delay in delays {
        let mut pinned = PinnedDelay::default();
        pinned.site = delay.site;
        pinned.visit = delay.visit;
        pinned.step = delay.step;
        pinned.ms = delay.ms.into();
        plan.pinned.push(pinned);
    }
    plan.counts_steps = schedule.counts_steps;
    plan.pinned.sort_unstable_by_key(|it| {
        if schedule.counts_steps { (it.step, 0) } else { (it.site, it.visit) }
    });
    plan
}

pub(super) fn to_delay(pinned: &PinnedDelay, at_ns: u64, what: String) -> Delay {
    let mut delay = Delay::default();
    delay.site = pinned.site;
    delay.visit = pinned.visit;
    delay.step = pinned.step;
    delay.ms = u16::try_from(pinned.ms).unwrap_or(u16::MAX);
    delay.at_ms = at_ns / TURN_NS;
    delay.what = what;
    if ATOMIC_SITES.contains(&pinned.site) {
        delay.kind = StepKind::Atomic;
    } else if LINE_SITES.contains(&pinned.site) {
        delay.kind = StepKind::Line;
    }
    delay
}
