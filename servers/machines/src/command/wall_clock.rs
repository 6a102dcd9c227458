//! Chooses the time at which a simulated run of a command starts.

use squall_node::mix;
use squall_world::variations::Variation;

use super::{Schedule, TestCommand};
use crate::simulation::EPOCH_NS;

const MINUTE_NS: u64 = 60_000_000_000;
const HOUR_NS: u64 = 60 * MINUTE_NS;
const DAY_NS: u64 = 24 * HOUR_NS;
/// The wall clock advances by less than this at the end of a shared start-up.
const STEP_NS_MAX: u64 = 1_000_000;

impl TestCommand {
    /// Returns the wall clock at the start of a simulated run, in ns since 1970.
    #[must_use]
    pub fn wall_clock_at_start(&self, schedule: &Schedule) -> u64 {
        let has = |variation| schedule.variations.contains(&variation);
        let before_midnight = DAY_NS - schedule.midnight_ns % DAY_NS;
        let random = mix(!schedule.boot_seed.unwrap_or(schedule.seed));

        // The seed chooses the position within the minute or the day, instead of a distance from
        // the present. Most commands then behave the same whenever that seed is used.
        let time = match self.environment.start_time_ns {
            Some(start) if has(Variation::Midnight) => next_time(start, DAY_NS, before_midnight),
            Some(start) if has(Variation::TimeOfDay) => next_time(start, DAY_NS, random),
            Some(start) => next_time(start, MINUTE_NS, random),
            None if has(Variation::Midnight) => EPOCH_NS + before_midnight,
            None => EPOCH_NS + random % (DAY_NS / 2),
        };
        time + u64::from(schedule.shift_hours) * HOUR_NS
    }
}

/// Returns how far the wall clock advances after a shared start-up, because many tests seed their
/// random numbers from it. Midnight must stay right after its clock reading.
pub(super) fn step_after_start_up(schedule: &Schedule) -> u64 {
    let advances = !schedule.variations.contains(&Variation::Midnight);
    if advances { mix(schedule.seed) % STEP_NS_MAX } else { 0 }
}

/// Returns the first time from `start` on that equals `position` modulo `period`.
const fn next_time(start: u64, period: u64, position: u64) -> u64 {
    start + (position % period + period - start % period) % period
}
