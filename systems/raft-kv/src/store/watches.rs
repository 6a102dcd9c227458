//! Change tracking for `WATCH`.

use std::collections::BTreeSet;

use squall_node::hash_bytes;
use squall_replica::Table;

/// Number of hash buckets for tracking keys. Keys in the same bucket are indistinguishable, so a
/// transaction may be aborted needlessly and then retried.
const GROUPS: u64 = 1 << 14;

/// - This state is identical on all members, whether built from the log or from a snapshot, so a
///   transaction takes effect on all of them or on none.
/// - No changes are tracked until the first `WATCH`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Watches {
    pub(super) are_on: bool,
    /// The log index of the last change to a key in each bucket.
    pub(super) last: Table<u64, u64>,
    /// The index of the entry being applied.
    pub(super) now: u64,
    /// For buckets that were empty at a `FLUSHALL`: the index of that entry, and of the last real
    /// change before it. This is only a hint for the leader, and is not stored in snapshots.
    spared: Table<u64, (u64, u64)>,
}

impl Watches {
    pub(super) fn changed(&mut self, key: &[u8]) {
        if self.are_on {
            let group = hash_bytes(key) % GROUPS;
            self.last.insert(group, self.now);
            if !self.spared.is_empty() {
                self.spared.remove(&group);
            }
        }
    }

    /// Records that `FLUSHALL` removed these keys. Every bucket is marked, because existing logs
    /// must replay as they originally ran.
    pub(super) fn all_changed<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        if !self.are_on {
            return;
        }
        let flushed: BTreeSet<u64> = keys.map(|key| hash_bytes(key) % GROUPS).collect();
        for group in 0..GROUPS {
            if flushed.contains(&group) {
                self.spared.remove(&group);
            } else {
                self.spared.insert(group, (self.now, self.last_real_change(group)));
            }
            self.last.insert(group, self.now);
        }
    }

    /// Moves the start of a watch past any `FLUSHALL` that did not affect its key.
    pub(super) fn past_harmless_flush(&self, key: &[u8], since: u64) -> u64 {
        let group = hash_bytes(key) % GROUPS;
        match self.last.get(&group) {
            Some(&(_, last)) if self.last_real_change(group) <= since => last.max(since),
            _ => since,
        }
    }

    fn last_real_change(&self, group: u64) -> u64 {
        let last = self.last.get(&group).map_or(0, |&(_, last)| last);
        match self.spared.get(&group) {
            Some(&(_, (flush, before))) if flush == last => before,
            _ => last,
        }
    }

    pub(super) fn has_changed(&self, key: &[u8], since: u64) -> bool {
        let last = self.last.get(&(hash_bytes(key) % GROUPS));
        last.is_some_and(|&(_, changed)| changed > since)
    }
}
