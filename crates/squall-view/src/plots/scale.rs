//! The scale for durations, which is logarithmic because they span several orders of magnitude.

use crate::text::format_thousandths;

/// A scale that spans whole powers of ten. Durations below 1 µs are drawn separately, at 0.
pub(crate) struct LogScale {
    /// The base-10 exponents of the lower and upper bounds, in ns.
    low: u32,
    high: u32,
    has_zero: bool,
}

/// The exponent of the shortest duration shown, in ns. Anything below 1 µs counts as zero.
const EXPONENT_MIN: u32 = 3;
/// The positions of 0 and of the start of the logarithmic range, if any duration is zero.
const ZERO_POSITIONS: (f32, f32) = (0.05, 0.14);

impl LogScale {
    /// Returns a scale for these durations in ns that spans at least `decades_min` powers of ten.
    pub(crate) fn from_durations(all: impl Iterator<Item = u64> + Clone, decades_min: u32) -> Self {
        let min_ns = 10_u64.pow(EXPONENT_MIN);
        let low = all.clone().filter(|ns| *ns >= min_ns).min().map_or(6, u64::ilog10);
        let high = all.clone().max().unwrap_or(0).max(1);
        let high = (high - 1).checked_ilog10().map_or(0, |digits| digits + 1);
        let high = high.max(EXPONENT_MIN + decades_min);
        let has_zero = all.into_iter().any(|ns| ns < min_ns);
        Self { low: low.min(high - decades_min), high, has_zero }
    }

    /// Returns the position of a duration, as a fraction of the axis length.
    pub(crate) fn fraction(&self, ns: u64) -> f32 {
        if ns < 10_u64.pow(EXPONENT_MIN) {
            return ZERO_POSITIONS.0;
        }
        let zero = if self.has_zero { ZERO_POSITIONS.1 } else { 0.0 };
        let decades = (self.high - self.low) as f32;
        zero + (1.0 - zero) * (libm::log10f(ns as f32) - self.low as f32) / decades
    }

    /// Returns ticks in ms at each power of ten, and at 0 if any duration is zero. Narrow scales
    /// also get intermediate ticks.
    pub(crate) fn ticks(&self) -> Vec<(f32, String)> {
        let zero = self.has_zero.then(|| (ZERO_POSITIONS.0, "0".to_owned()));
        let firsts: &[u64] = if self.high - self.low < 3 { &[1, 2, 5] } else { &[1] };
        let times = (self.low..=self.high)
            .flat_map(|digits| firsts.iter().map(move |first| first * 10_u64.pow(digits)))
            .filter(|ns| *ns <= 10_u64.pow(self.high));
        let ticks = times.map(|ns| (self.fraction(ns), format_thousandths(ns / 1_000)));
        zero.into_iter().chain(ticks).collect()
    }
}
