//! Change tracking for `WATCH`.

use squall_node::hash_bytes;
use squall_replica::Table;

/// Number of hash buckets for tracking keys. Keys in the same bucket are indistinguishable, so a
/// transaction may be aborted needlessly and then retried.
const BUCKETS: u64 = 1 << 14;

/// - This state is identical on all members, whether built from the log or from a snapshot, so a
///   transaction takes effect on all of them or on none.
/// - No changes are tracked until the first `WATCH`.
#[derive(Clone, Debug, Default)]
pub(super) struct Watches {
    pub(super) is_enabled: bool,
    /// The log index of the last change to a key in each bucket.
    pub(super) last_change: Table<u64, u64>,
    /// The index of the entry being applied.
    pub(super) current_index: u64,
    /// The index of the last flush, or 0. A flush counts as a change to every bucket, because
    /// existing logs must replay as they originally ran. A snapshot merges it into `last_change`.
    flushed: u64,
}

impl Watches {
    pub(super) fn record_change(&mut self, key: &[u8]) {
        if self.is_enabled {
            self.last_change.insert(hash_bytes(key) % BUCKETS, self.current_index);
        }
    }

    /// Records that a flush removed these keys.
    pub(super) fn record_flush<'k>(&mut self, keys: impl Iterator<Item = &'k [u8]>) {
        if self.is_enabled {
            self.flushed = self.current_index;
            keys.for_each(|key| self.record_change(key));
        }
    }

    /// Moves the start of a watch past any flush that did not affect its key.
    pub(super) fn skip_unrelated_flush(&self, key: &[u8], since: u64) -> u64 {
        if self.last_change_in(hash_bytes(key) % BUCKETS) <= since {
            self.flushed.max(since)
        } else {
            since
        }
    }

    fn last_change_in(&self, bucket: u64) -> u64 {
        self.last_change.get(&bucket).map_or(0, |&(_, last)| last)
    }

    pub(super) fn has_changed(&self, key: &[u8], since: u64) -> bool {
        self.last_change_in(hash_bytes(key) % BUCKETS).max(self.flushed) > since
    }

    /// Returns each bucket that has been changed or flushed, and the index at which it last was.
    pub(super) fn buckets(&self) -> Vec<(u64, u64)> {
        if self.flushed == 0 {
            return self.last_change.iter().copied().collect();
        }
        (0..BUCKETS).map(|bucket| (bucket, self.last_change_in(bucket).max(self.flushed))).collect()
    }
}
