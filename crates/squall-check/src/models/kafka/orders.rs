//! Orders each key's messages by offset, and ranks the offsets in use.

use super::columns::OpColumns;
use crate::engines::isolation::{NO_ID, to_u32};

/// An observation of a message at an offset, with the operation that made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub key: u32,
    pub offset: u64,
    pub message: u32,
    pub op: u32,
}

/// The logs of all keys.
///
/// Offsets may have arbitrary gaps. The **index** of an offset is its rank among the key's offsets
/// that are known to hold a message.
pub(super) struct OffsetOrders {
    /// One entry per distinct key, offset and message, sorted in that order. Each names the first
    /// operation that observed it.
    entries: Vec<Entry>,
    /// Position in `entries` of each offset's first entry, in key order, followed by the total
    /// count.
    offsets: Vec<u32>,
    /// Position in `offsets` of each key's first offset, followed by the total count.
    keys: Vec<u32>,
    /// The first and last index of each message, or [`NO_ID`] if it has no offset.
    spans: Vec<(u32, u32)>,
}

impl OffsetOrders {
    /// Builds the logs from the sends that definitely took effect and from all polls, regardless of
    /// their outcome.
    pub(super) fn from_columns(columns: &OpColumns<'_>) -> Self {
        let mut entries = Vec::new();
        let mut proven = (NO_ID, false);
        for (op, step) in columns.all_accesses() {
            if op != proven.0 {
                proven = (op, columns.has_taken_effect(op));
            }
            if let Some(offset) = step.offset.filter(|_| !step.is_send || proven.1) {
                let message = step.message;
                let key = columns.messages[message as usize].key;
                entries.push(Entry { key, offset, message, op });
            }
        }
        entries.sort_unstable();
        let what = |entry: &Entry| (entry.key, entry.offset, entry.message);
        entries.dedup_by(|later, first| what(later) == what(first));
        let mut orders = Self {
            offsets: Vec::new(),
            keys: Vec::with_capacity(columns.key_count() + 1),
            spans: vec![(NO_ID, NO_ID); columns.messages.len()],
            entries,
        };
        for at in 0..orders.entries.len() {
            orders.assign_index(at);
        }
        let end = to_u32(orders.offsets.len());
        orders.keys.resize(columns.key_count() + 1, end);
        orders.offsets.push(to_u32(orders.entries.len()));
        orders
    }

    /// Assigns an index to the entry at position `at`.
    fn assign_index(&mut self, at: usize) {
        let entry = self.entries[at];
        let before = at.checked_sub(1).map(|before| self.entries[before]);
        if before.is_none_or(|before| (before.key, before.offset) != (entry.key, entry.offset)) {
            let first = to_u32(self.offsets.len());
            self.keys.resize((entry.key as usize + 1).max(self.keys.len()), first);
            self.offsets.push(to_u32(at));
        }
        let index = to_u32(self.offsets.len() - 1) - self.keys[entry.key as usize];
        let span = &mut self.spans[entry.message as usize];
        *span = (span.0.min(index), index);
    }

    /// Returns the number of offsets in use for a key.
    pub(super) fn offset_count(&self, key: u32) -> u32 {
        self.keys[key as usize + 1] - self.keys[key as usize]
    }

    /// Returns the entries at an index of a key.
    pub(super) fn entries_at(&self, key: u32, index: u32) -> &[Entry] {
        let place = (self.keys[key as usize] + index) as usize;
        &self.entries[self.offsets[place] as usize..self.offsets[place + 1] as usize]
    }

    /// Returns the first index of a message.
    pub(super) fn first_index(&self, message: u32) -> Option<u32> {
        let index = self.spans[message as usize].0;
        (index != NO_ID).then_some(index)
    }

    /// Returns the last index of a message, which is the one used when a single position is needed.
    pub(super) fn last_index(&self, message: u32) -> Option<u32> {
        let index = self.spans[message as usize].1;
        (index != NO_ID).then_some(index)
    }

    /// Returns an entry for every offset at which a message was observed.
    pub(super) fn message_entries(&self, key: u32, message: u32) -> impl Iterator<Item = Entry> {
        let (first, last) = self.spans[message as usize];
        let indices = if first == NO_ID { 0..0 } else { first..last + 1 };
        let entries = indices.flat_map(move |index| self.entries_at(key, index));
        entries.filter(move |entry| entry.message == message).copied()
    }

    /// Returns the distance in indices from one message to another, or 1 if it is unknown.
    pub(super) fn distance(&self, from: u32, to: u32) -> i64 {
        match (self.last_index(from), self.last_index(to)) {
            (Some(from), Some(to)) => i64::from(to) - i64::from(from),
            _ => 1,
        }
    }
}
