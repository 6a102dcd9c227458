//! One numbered database: its keys, values and expiry times.
//!
//! An expired key is treated as absent, whether or not it has been removed yet.

use std::sync::Arc;

use squall_collections::SortedSet;
use squall_node::{Refusal, hash_bytes, mix};
use squall_replica::groups::Version;
use squall_replica::{ApplyContext, Table};

use super::collections::{self, Collections, wrong_type_error};
use super::deadlines::Deadlines;
use super::events::Events;
use super::pair::{self, KeyValuePair, LongValue, Row};
use super::usage::ENTRY_BYTES;
use super::watches::Watches;
use super::{StringRef, ValueType};
use crate::operations::Expiry;

/// Clones are cheap, both to create and to keep.
#[derive(Clone, Debug, Default)]
pub(crate) struct Database {
    pub(super) number: u8,
    pub(super) pairs: Table<KeyValuePair, LongValue>,
    /// Memory used by `pairs`, in bytes.
    pub(super) text_bytes: usize,
    pub(super) collections: Collections,
    pub(super) deadlines: Deadlines,
    pub(super) watches: Watches,
    /// The version of every key that has ever had a leaderless write, including deleted keys.
    pub(super) versions: Table<Arc<[u8]>, Version>,
    pub(super) events: Events,
    /// The keys that blocked clients may be waiting for, and that have changed since the last call
    /// of [`Database::take_topics`]. `woken` holds the topics of stream groups.
    pub(super) touched: Vec<Box<[u8]>>,
    pub(super) woken: Vec<u64>,
    /// Only in a view that is being compared: the ids of the lists that it has visited.
    pub(super) compared_lists: SortedSet<[u8; 8]>,
}

/// Returns the topic in the database `number` that corresponds to one in database 0.
pub(crate) const fn topic_in_database(number: u8, topic: u64) -> u64 {
    topic.wrapping_add(number as u64)
}

impl Database {
    /// Returns an empty database with the same clock and settings.
    pub(super) fn empty_like(&self, number: u8) -> Self {
        let mut new = Self { number, ..Self::default() };
        (new.deadlines.now_ms, new.watches.current_index) =
            (self.deadlines.now_ms, self.watches.current_index);
        (new.events.classes, new.events.database) = (self.events.classes, number);
        new
    }

    /// Returns the version of a key's last leaderless write.
    pub(super) fn version(&self, key: &[u8]) -> Version {
        self.versions.get(key).map_or_else(Version::default, |(_, version)| *version)
    }

    /// Appends the topics that have changed since the last call.
    pub(super) fn take_topics(&mut self, topics: &mut Vec<u64>) {
        for key in std::mem::take(&mut self.touched) {
            // A blocked client keeps waiting if its key has since been deleted or changed type.
            self.woken.extend(self.value_type(&key).map(|kind| collections::key_topic(&key, kind)));
            self.wake_stream_groups(&key);
        }
        topics.extend(self.woken.drain(..).map(|topic| topic_in_database(self.number, topic)));
    }

    /// Removes all keys.
    pub(super) fn flush(&mut self) {
        let heads = self.collections.metadata.clone();
        heads
            .iter()
            .filter(|(_, head)| head.kind == ValueType::Stream)
            .for_each(|(key, _)| self.wake_stream_groups(key));
        let pairs = std::mem::take(&mut self.pairs);
        self.text_bytes = 0;
        self.collections.clear();
        self.deadlines.clear();
        self.watches.record_flush(pairs.iter().map(|(pair, _)| pair.key_and_value().0));
    }

    /// Updates the clock and log index before an entry is applied.
    pub(super) fn begin_entry(&mut self, at: ApplyContext) {
        self.deadlines.advance_clock(at.time_ms);
        self.watches.current_index = at.index.0;
    }

    /// Returns the value of a key, unless it is missing or expired.
    pub(super) fn value(&self, key: &[u8]) -> Option<StringRef<'_>> {
        self.row(key).map(pair::row_value)
    }

    /// Returns whether a key exists, or has expired but has not been removed yet.
    #[cfg(feature = "doors")]
    pub(super) fn is_stored(&self, key: &[u8]) -> bool {
        self.deadlines.is_expired(key) || self.row(key).is_some()
    }

    pub(super) fn row(&self, key: &[u8]) -> Option<&Row> {
        if self.deadlines.is_expired(key) {
            return None;
        }
        self.pairs.find(hash_bytes(key), |pair| pair.key_and_value().0.cmp(key))
    }

    /// Returns the value of a string key, if it exists. Fails if the key holds another type.
    pub(super) fn string_value(&self, key: &[u8]) -> Result<Option<StringRef<'_>>, Refusal> {
        match self.value(key) {
            // The key of a collection has an empty value.
            Some(value) if value.is_empty() && self.collections.contains_key(key) => {
                Err(wrong_type_error())
            }
            value => Ok(value),
        }
    }

    pub(super) fn set(&mut self, key: &[u8], value: &[u8], expiry: Expiry) {
        self.prepare_to_set(key, expiry);
        let overwrite = |pair: &mut KeyValuePair, long: &mut LongValue| {
            if long.is_none() { pair.overwrite(value) } else { None }
        };
        if self
            .pairs
            .find_mut(hash_bytes(key), |pair| pair.key_and_value().0.cmp(key), overwrite)
            .is_none()
        {
            self.put_row(pair::new_row(key, value));
        }
    }

    pub(super) fn set_row(&mut self, key: &[u8], row: Row, expiry: Expiry) {
        self.prepare_to_set(key, expiry);
        self.put_row(row);
    }

    fn prepare_to_set(&mut self, key: &[u8], expiry: Expiry) {
        if self.deadlines.is_expired(key) {
            self.events.notify(b'x', "expired", key);
        }
        self.drop_collection(key);
        self.notify_key_changed(key);
        self.deadlines.apply_expiry(key, expiry);
    }

    pub(super) fn put_row(&mut self, row: Row) {
        self.text_bytes += pair::encoded_size(&row) + ENTRY_BYTES;
        if let Some(old) = self.pairs.insert_hashed(row.0, row.1) {
            self.text_bytes -= pair::encoded_size(&old) + ENTRY_BYTES;
        }
    }

    /// Pads a string with zeros to at least `length`, and overwrites the bytes at the offset of
    /// each patch. Returns its new length.
    pub(super) fn edit_string(
        &mut self,
        key: &[u8],
        length: usize,
        patches: &[(usize, &[u8])],
    ) -> usize {
        let is_long = self.row(key).is_some_and(|(_, long)| long.is_some());
        let long =
            is_long.then(|| self.pairs.get_mut(&KeyValuePair::new(key, &[]))?.as_mut()).flatten();
        let Some(value) = long.map(Arc::make_mut) else {
            let mut value = self.value(key).unwrap_or_default().to_vec();
            value.resize(length.max(value.len()), 0);
            for (offset, bytes) in patches {
                value[*offset..][..bytes.len()].copy_from_slice(bytes);
            }
            self.set(key, &value, Expiry::Unchanged);
            return value.len();
        };

        let old_length = value.contents().len();
        let length = length.max(old_length);
        value.pad_to(length);
        for (offset, bytes) in patches {
            value.write(*offset, bytes);
        }
        self.text_bytes += length - old_length;
        self.notify_key_changed(key);
        length
    }

    /// Records a change to a collection that blocked clients may be waiting for.
    pub(super) fn mark_key_ready(&mut self, key: &[u8], kind: ValueType) {
        if matches!(kind, ValueType::List | ValueType::SortedSet | ValueType::Stream)
            && self.touched.last().is_none_or(|last| **last != *key)
        {
            self.touched.push(key.into());
        }
    }

    /// Removes a key, and returns whether it existed.
    pub(super) fn remove(&mut self, key: &[u8]) -> bool {
        let was_there = !self.deadlines.is_expired(key);
        if !self.remove_without_notifying(key) {
            return false;
        }
        if was_there {
            self.notify_key_changed(key);
        } else {
            self.watches.record_change(key);
            self.events.notify(b'x', "expired", key);
        }
        was_there
    }

    /// Removes a key without notifying watchers or subscribers. Returns whether it was stored.
    pub(super) fn remove_without_notifying(&mut self, key: &[u8]) -> bool {
        self.deadlines.apply_expiry(key, Expiry::Never);
        let Some(old) = self.pairs.remove(&KeyValuePair::new(key, &[])) else { return false };
        // The key of a collection has an empty value.
        if pair::row_value(&old).is_empty() {
            self.drop_collection(key);
        }
        self.text_bytes -= pair::encoded_size(&old) + ENTRY_BYTES;
        true
    }

    fn drop_collection(&mut self, key: &[u8]) {
        if self.collections.stream_count > 0 {
            self.wake_stream_groups(key);
        }
        self.collections.delete_collection(key);
    }

    /// Notifies the watchers and subscribers of a key.
    pub(super) fn notify_key_changed(&mut self, key: &[u8]) {
        self.watches.record_change(key);
        self.events.record_change(key);
    }

    pub(super) fn digest(&self) -> u64 {
        let pair = |row: &Row| mix(row.0.hash) ^ hash_bytes(&pair::row_value(row).contiguous());
        let pairs = self.pairs.iter().map(pair).fold(0, |sum, pair| mix(sum ^ pair));
        let version = |sum: u64, (key, it): &(Arc<[u8]>, Version)| {
            mix(sum ^ mix(hash_bytes(key)) ^ it.time_us ^ it.tie)
        };
        let pairs = self.versions.iter().fold(self.collections.digest(pairs), version);
        self.deadlines
            .iter()
            .fold(pairs, |sum, (key, deadline)| mix(sum ^ mix(hash_bytes(key)) ^ deadline.due_ms))
    }
}

impl PartialEq for Database {
    fn eq(&self, other: &Self) -> bool {
        let mut pairs = self.pairs.iter().zip(other.pairs.iter());
        self.pairs.len() == other.pairs.len()
            && pairs.all(|(ours, theirs)| ours.0.bytes == theirs.0.bytes && ours.1 == theirs.1)
            && self.collections == other.collections
            && self.deadlines.iter().eq(other.deadlines.iter())
            && self.watches.buckets() == other.watches.buckets()
            && self.versions == other.versions
            && self.events.classes == other.events.classes
    }
}

impl Eq for Database {}
