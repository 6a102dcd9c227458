//! The clocks of real members' machines, which keep running while a member is down.

use alloc::vec::Vec;

use crate::Instant;

/// One machine's clocks, as they would have read at this node's [`Instant::ZERO`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MachineClocks {
    /// Changes when the machine reboots. Uptimes are comparable only if they have the same ID.
    pub boot_id: u64,
    /// The time since the boot, including sleep. It never jumps.
    pub uptime_ms: i64,
    /// The wall clock, which may be wrong by any amount.
    pub unix_ms: i64,
}

impl MachineClocks {
    /// Returns the readings at `now`.
    #[must_use]
    pub const fn at(self, now: Instant) -> Self {
        self.advanced_by(now.since(Instant::ZERO).as_millis().cast_signed())
    }

    /// Returns the readings `ms` later, or earlier if `ms` is negative.
    #[must_use]
    pub const fn advanced_by(self, ms: i64) -> Self {
        Self {
            boot_id: self.boot_id,
            uptime_ms: self.uptime_ms.saturating_add(ms),
            unix_ms: self.unix_ms.saturating_add(ms),
        }
    }
}

/// The bounds on the Unix time that a majority's wall clocks agree on.
///
/// The true time lies between them if the clocks of a majority are right, whichever members' clocks
/// are unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AgreedTime {
    /// A majority's clocks show this time or a later one.
    pub earliest_ms: i64,
    /// A majority's clocks show this time or an earlier one.
    pub latest_ms: i64,
}

impl AgreedTime {
    /// Combines one reading for each member, which is `None` if it is unknown. Returns `None`
    /// unless a majority is known.
    pub fn from_readings(readings: impl IntoIterator<Item = Option<i64>>) -> Option<Self> {
        let mut member_count = 0;
        let mut sorted = Vec::new();
        for reading in readings {
            member_count += 1;
            if let Some(unix_ms) = reading {
                sorted.insert(sorted.partition_point(|&earlier| earlier < unix_ms), unix_ms);
            }
        }

        let majority = member_count / 2 + 1;
        let from_end = sorted[sorted.len().checked_sub(majority)?];
        let from_start = sorted[majority - 1];
        assert!(from_end <= from_start, "two majorities share a member");
        Some(Self { earliest_ms: from_end, latest_ms: from_start })
    }
}
