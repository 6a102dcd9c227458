//! The relation between the group clock and the clocks that keep running while it is stopped.
//!
//! A leader logs the readings of those clocks. Comparing them with the previous readings shows how
//! much time the group clock has missed, and every replica computes the same amount.

use alloc::vec::Vec;

use squall_node::WireError;
use squall_node::binary::{Reader, put_u64};

use crate::state::SnapshotSource;

/// The ID of the wall clock that a majority agrees on. All other clocks are machines' uptimes.
pub(crate) const WALL_CLOCK: u64 = 0;
/// A leader logs new readings once a clock has drifted this far from the group clock.
pub(crate) const DRIFT_MS_MAX: u64 = 100;
/// Downtime is shortened by this much, which covers that drift and the delay of a peer's reading.
/// A deadline therefore never passes early.
const MARGIN_MS: i64 = 250;

/// The bounds on one clock's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockReading {
    pub(crate) clock: u64,
    pub(crate) earliest_ms: i64,
    pub(crate) latest_ms: i64,
}

impl ClockReading {
    pub(crate) const fn exact(clock: u64, time_ms: i64) -> Self {
        Self { clock, earliest_ms: time_ms, latest_ms: time_ms }
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.clock);
        put_u64(out, self.earliest_ms.cast_unsigned());
        put_u64(out, self.latest_ms.cast_unsigned());
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        Ok(Self {
            clock: from.u64()?,
            earliest_ms: from.u64()?.cast_signed(),
            latest_ms: from.u64()?.cast_signed(),
        })
    }

    /// Returns how far this clock is ahead of the group clock, at most.
    const fn offset_from(&self, time_ms: u64) -> i64 {
        self.latest_ms.saturating_sub_unsigned(time_ms)
    }
}

/// The ID of each clock that was last logged, and how far it was ahead of the group clock.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClockOffsets(Vec<(u64, i64)>);

impl ClockOffsets {
    /// Returns the time that the group clock, now at `time_ms`, has missed. Adopts the readings.
    ///
    /// Uptimes take precedence over the wall clock. The lowest result among them decides, because a
    /// delayed reading of another machine's uptime has made that clock's offset too low.
    pub(crate) fn count_downtime(&mut self, readings: &[ClockReading], time_ms: u64) -> u64 {
        let estimate = |reading: &ClockReading| {
            let offset_ms = self.offset_of(reading.clock)?;
            Some(reading.earliest_ms.saturating_sub(offset_ms).saturating_sub(MARGIN_MS))
        };
        let uptimes = readings.iter().filter(|reading| reading.clock != WALL_CLOCK);
        let true_time_ms =
            uptimes.filter_map(estimate).min().or_else(|| readings.iter().find_map(estimate));
        let resumed_ms = true_time_ms.unwrap_or(0).max(0).cast_unsigned().max(time_ms);

        let offset = |reading: &ClockReading| (reading.clock, reading.offset_from(resumed_ms));
        self.0 = readings.iter().map(offset).collect();
        resumed_ms - time_ms
    }

    /// Returns whether a clock is new, or has drifted from the group clock, which is at `time_ms`.
    pub(crate) fn are_outdated_by(&self, readings: &[ClockReading], time_ms: u64) -> bool {
        readings.iter().any(|reading| {
            self.offset_of(reading.clock).is_none_or(|offset_ms| {
                offset_ms.abs_diff(reading.offset_from(time_ms)) > DRIFT_MS_MAX
            })
        })
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        put_u64(out, self.0.len() as u64);
        for &(clock, offset_ms) in &self.0 {
            put_u64(out, clock);
            put_u64(out, offset_ms.cast_unsigned());
        }
    }

    pub(crate) fn decode(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let offsets = (0..from.u64()?).map(|_| Ok((from.u64()?, from.u64()?.cast_signed())));
        offsets.collect::<Result<_, _>>().map(Self)
    }

    fn offset_of(&self, clock: u64) -> Option<i64> {
        self.0.iter().find(|(known, _)| *known == clock).map(|(_, offset_ms)| *offset_ms)
    }
}
