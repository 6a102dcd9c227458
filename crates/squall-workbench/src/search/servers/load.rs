//! Spends an episode's requests where they matter: just before and after each fault begins or ends.
//!
//! Requests are most of a run's cost, while idle virtual time is cheap. So the number of requests
//! depends on the number of faults, and not on their length.

use std::ops::Range;

use squall_world::knobs::LoadChange;

/// The number of requests at the full rate before a fault begins or ends, and after that.
pub(super) const LEADING_REQUESTS: u64 = 10;
pub(super) const TRAILING_REQUESTS: u64 = 8;
/// The number of requests that are spread over the time between two such periods.
const QUIET_REQUESTS: u64 = 16;

/// The intensity of an episode's load.
#[derive(Clone, Copy)]
pub(super) struct Load {
    /// The mean time between two requests at the full rate.
    pub(super) gap_us: u64,
    /// Multiplies all numbers of requests.
    pub(super) volume: u64,
}

impl Load {
    /// Returns the time that this many requests take at the full rate, in whole ms.
    pub(super) const fn time_for(self, requests: u64) -> u64 {
        (requests * self.volume * self.gap_us).next_multiple_of(1_000)
    }

    /// Returns the rates within `period`, given the sorted times at which faults begin or end.
    pub(super) fn changes(self, period: &Range<u64>, moments: &[u64]) -> Vec<LoadChange> {
        let change = |at_us, gap_us: u64| LoadChange { at_us, gap_max_ns: 2_000 * gap_us };
        let mut changes = vec![change(period.start, self.gap_us)];
        let ends = moments.iter().map(|at| at.saturating_sub(self.time_for(LEADING_REQUESTS)));
        for (moment, end) in moments.iter().zip(ends.skip(1).chain([period.end])) {
            let start = moment + self.time_for(TRAILING_REQUESTS);
            let gap_us = end.saturating_sub(start) / (QUIET_REQUESTS * self.volume);
            if gap_us > self.gap_us {
                changes.push(change(start, gap_us));
                changes.extend((end < period.end).then(|| change(end, self.gap_us)));
            }
        }
        changes
    }
}

/// Returns the expected number of requests before a time.
pub(super) fn requests_before(changes: &[LoadChange], time_us: u64) -> u64 {
    let ends = changes.iter().skip(1).map(|next| next.at_us).chain([time_us]);
    let count = |(change, end): (&LoadChange, u64)| {
        (end.min(time_us).saturating_sub(change.at_us) * 2_000).checked_div(change.gap_max_ns)
    };
    changes.iter().zip(ends).filter_map(count).sum()
}
