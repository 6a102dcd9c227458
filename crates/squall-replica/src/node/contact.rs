//! Detects when a member is cut off from its group, and may therefore serve stale reads.

use squall_collections::SortedMap;
use squall_node::{ActorId, Duration, Instant};

/// A member is cut off after this long without contact with a majority. This exceeds both the
/// duration of an election and the time that a restarted member needs to connect.
pub(crate) const CUT_OFF_AFTER: Duration = Duration::from_secs(2);

/// When this member started, and when it last heard from each of the others.
#[derive(Clone, Debug)]
pub(crate) struct ContactTracker {
    started: Instant,
    last_seen: SortedMap<ActorId, Instant>,
}

impl ContactTracker {
    pub(crate) const fn new(started: Instant) -> Self {
        Self { started, last_seen: SortedMap::new() }
    }

    pub(crate) fn record_contact(&mut self, member: ActorId, now: Instant) {
        self.last_seen.insert(member, now);
    }

    /// Returns whether `me` can reach at most half of the voters.
    pub(crate) fn is_cut_off<'v>(
        &self,
        me: ActorId,
        voters: impl IntoIterator<Item = &'v ActorId>,
        now: Instant,
    ) -> bool {
        let (mut count, mut reached) = (0, 0);
        for voter in voters {
            let seen_at = *self.last_seen.get(voter).unwrap_or(&self.started);
            count += 1;
            reached += usize::from(*voter == me || now.since(seen_at) < CUT_OFF_AFTER);
        }
        2 * reached <= count
    }
}
