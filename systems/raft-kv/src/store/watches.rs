//! Which keys have changed since somebody began to watch them.

use std::collections::BTreeSet;

use squall_node::hash_bytes;
use squall_replica::Table;

/// Keys are told apart by so many numbers. Two that share one are taken for the same: then a
/// transaction is given up for nothing, and tried again.
const GROUPS: u64 = 1 << 14;

/// - All members know the same, whether by the log or from a snapshot: a transaction has its effect
///   at all of them or at none.
/// - Nothing is remembered before somebody has watched a key for the first time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Watches {
    pub(super) are_on: bool,
    /// The entry by which a key of each group has changed last.
    pub(super) last: Table<u64, u64>,
    /// The entry that is being applied.
    pub(super) now: u64,
    /// For groups that had no key at a `FLUSHALL`: that entry, and the last real change before it.
    /// This is only a hint for the leader, and is in no snapshot.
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

    /// `FLUSHALL` removes these keys. It marks every group, since existing logs must replay the
    /// way they ran.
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
