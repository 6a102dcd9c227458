//! A node's clock, which equals the World's until a fault skews it.

use squall_node::{Duration, Effect, Instant, Moment};

use crate::faults::Skew;

const MILLION: i128 = 1_000_000;

/// The difference between a node's clocks and the World's. The monotonic clock runs at a different
/// rate, keeps its accumulated drift, and never goes backwards. The wall clock is corrected when
/// the fault ends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LocalClock {
    /// Whether the clock has ever been skewed.
    was_skewed: bool,
    skew: Skew,
    /// The World's time at which the current rate took effect.
    since: u64,
    /// The amount by which the monotonic clock was ahead at `since`, in ns.
    offset_ns: i128,
}

impl LocalClock {
    /// Adds `skew` to the clock's current skew.
    pub(super) fn add_skew(&mut self, now: Instant, skew: Skew) {
        self.was_skewed = true;
        (self.offset_ns, self.since) = (self.offset_at(now), now.0);
        self.skew.offset_us += skew.offset_us;
        self.skew.rate_ppm += skew.rate_ppm;
    }

    /// Returns `true` if the clock matches the World's.
    #[inline]
    pub(super) fn is_in_sync(&self) -> bool {
        !self.was_skewed || self.offset_ns == 0 && self.skew == Skew::default()
    }

    fn drift_ns(&self, now: Instant) -> i128 {
        i128::from(now.0 - self.since) * i128::from(self.skew.rate_ppm) / MILLION
    }

    fn offset_at(&self, now: Instant) -> i128 {
        self.offset_ns + self.drift_ns(now)
    }

    /// Converts a moment on the World's clocks to the node's clocks.
    #[inline]
    pub(super) fn local_time(&self, at: Moment) -> Moment {
        if self.is_in_sync() { at } else { self.skewed_local_time(at) }
    }

    fn skewed_local_time(&self, at: Moment) -> Moment {
        let now = Instant(apply_offset(at.now.0, self.offset_at(at.now)));
        let offset = i128::from(self.skew.offset_us) * 1_000 + self.drift_ns(at.now);
        Moment { now, wall: apply_offset(at.wall, offset), ..at }
    }

    /// Converts the times in a node's effects from its own clock to the World's.
    #[inline]
    pub(super) fn convert_effect_times(&self, now: Instant, effects: &mut [Effect]) {
        if !self.is_in_sync() {
            self.convert_effect_times_skewed(now, effects);
        }
    }

    fn convert_effect_times_skewed(&self, now: Instant, effects: &mut [Effect]) {
        for effect in effects {
            match effect {
                Effect::Arm { after, .. } => *after = self.world_duration(*after),
                Effect::Send(message) => {
                    let since =
                        |held: Instant| apply_offset(held.0, -self.offset_at(now)).min(now.0);
                    message.held_from = message.held_from.map(|held| Instant(since(held)));
                }
                _ => {}
            }
        }
    }

    /// Converts a duration on this clock to the World's time, rounding up.
    pub(super) fn world_duration(&self, local: Duration) -> Duration {
        let rate = MILLION + i128::from(self.skew.rate_ppm);
        let lasting = (i128::from(local.0) * MILLION + rate - 1) / rate;
        Duration(u64::try_from(lasting).unwrap_or(u64::MAX))
    }
}

fn apply_offset(time: u64, by: i128) -> u64 {
    u64::try_from((i128::from(time) + by).max(0)).unwrap_or(u64::MAX)
}
