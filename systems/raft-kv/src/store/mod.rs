//! The key-value state machine: keys, values and expiry times.
//!
//! An expired key is treated as absent, whether or not it has been removed yet.

mod pair;

mod deadlines;
mod events;
mod usage;
mod watches;

mod changes;
mod collections;
mod float;
mod glob;
mod questions;
#[cfg(feature = "doors")]
mod scripts;

mod canonical;
mod snapshot;

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_node::{Refusal, WireError, code, hash_bytes, mix};
use squall_replica::groups::{Version, Versioned};
use squall_replica::{Applied, Source, State, Table};

use crate::message::Word;
use crate::words::added::SCRIPT;
use crate::words::{Expiry, Kind, Question};
pub(crate) use changes::integer;
#[cfg(feature = "doors")]
pub(crate) use collections::changes as collection_changes;
pub(crate) use collections::waits;
use collections::{Collections, wrong_type};
use deadlines::Deadlines;
use events::Events;
#[cfg(feature = "doors")]
pub(crate) use glob::{PATTERN_BYTES_MAX, matches};
use pair::{LongValue, Pair, Row};
use usage::ENTRY_BYTES;
pub(crate) use usage::only_removes;
use watches::Watches;

/// Maximum size of a value, in bytes.
pub const VALUE_BYTES_MAX: usize = 8 << 20;

/// Keys and their values. Clones are cheap, both to create and to keep.
#[derive(Clone, Debug, Default)]
pub struct Store {
    pairs: Table<Pair, LongValue>,
    /// Memory used by `pairs`, in bytes.
    text_bytes: usize,
    collections: Collections,
    deadlines: Deadlines,
    watches: Watches,
    /// The version of every key that has ever had a leaderless write, including deleted keys.
    versions: Table<Arc<[u8]>, Version>,
    events: Events,
    /// Keys of lists and sorted sets that have changed since this list was last drained.
    pub(crate) touched: Vec<Box<[u8]>>,
    /// Only in a view that is being compared: the ids of the lists that it has visited.
    compared_lists: BTreeSet<[u8; 8]>,
}

pub(crate) fn no_request() -> Refusal {
    Refusal {
        code: code::NOT_SUPPORTED,
        text: "expected a request, but received a response".to_owned(),
    }
}

/// Builds the error for a command that the current state does not allow. `text` follows Redis's
/// wording.
fn refused(text: &str) -> Refusal {
    Refusal { code: code::PRECONDITION_FAILED, text: text.to_owned() }
}

impl Store {
    /// Returns the number of keys, including expired ones that have not been removed yet.
    #[must_use]
    pub const fn keys_count(&self) -> usize {
        self.pairs.len()
    }

    /// Returns a key's string value, with the version of its last leaderless write.
    #[must_use]
    pub fn versioned(&self, key: &[u8]) -> Versioned {
        let value = self.text(key).unwrap_or_default().map(<[u8]>::to_vec);
        Versioned { version: self.version(key), value }
    }

    /// Returns the version of a key's last leaderless write.
    #[must_use]
    pub fn version(&self, key: &[u8]) -> Version {
        self.versions.get(key).map_or_else(Version::default, |(_, version)| *version)
    }

    /// Updates the clock and log index before an entry is applied.
    fn hear(&mut self, at: Applied) {
        self.deadlines.hear(at.time_ms);
        self.watches.now = at.index.0;
        self.collections.sweep();
    }

    /// Returns the value of a key, unless it is missing or expired.
    fn value(&self, key: &[u8]) -> Option<&[u8]> {
        self.row(key).map(pair::value_of)
    }

    fn row(&self, key: &[u8]) -> Option<&Row> {
        if self.deadlines.has_passed(key) {
            return None;
        }
        self.pairs.find(hash_bytes(key), |pair| pair.parts().0.cmp(key))
    }

    /// Returns the value of a string key, if it exists. Fails if the key holds another type.
    fn text(&self, key: &[u8]) -> Result<Option<&[u8]>, Refusal> {
        match self.value(key) {
            Some(_) if self.collections.has(key) => Err(wrong_type()),
            value => Ok(value),
        }
    }

    fn set(&mut self, key: &[u8], value: &[u8], expiry: Expiry) {
        self.set_row(key, pair::row(key, value), expiry);
    }

    fn set_row(&mut self, key: &[u8], row: Row, expiry: Expiry) {
        if self.deadlines.has_passed(key) {
            self.events.add(b'x', "expired", key);
        }
        self.collections.drop_head(key);
        self.changed(key);
        self.deadlines.change(key, expiry);
        self.put_row(row);
    }

    fn put_row(&mut self, row: Row) {
        self.text_bytes += pair::size_of(&row) + ENTRY_BYTES;
        if let Some(old) = self.pairs.insert_hashed(row.0, row.1) {
            self.text_bytes -= pair::size_of(&old) + ENTRY_BYTES;
        }
    }

    /// Pads a string with zeros to at least `length`, and lets `change` modify it. A long one is
    /// not copied. Returns its new length.
    fn edit(&mut self, key: &[u8], length: usize, change: impl FnOnce(&mut [u8])) -> usize {
        let is_long = self.row(key).is_some_and(|(_, long)| long.is_some());
        let long = is_long.then(|| self.pairs.get_mut(&Pair::new(key, &[]))?.as_mut()).flatten();
        let Some(value) = long.map(Arc::make_mut) else {
            let mut value = self.value(key).unwrap_or_default().to_vec();
            value.resize(length.max(value.len()), 0);
            change(&mut value);
            self.set(key, &value, Expiry::Unchanged);
            return value.len();
        };
        let (old, length) = (value.len(), length.max(value.len()));
        if length > value.capacity() {
            // Spare room makes appending cheap. It is small, since the memory limit ignores it.
            value.reserve_exact(length - old + old / 16);
        }
        value.resize(length, 0);
        change(value);
        self.text_bytes += length - old;
        self.changed(key);
        length
    }

    /// Records a change to a collection that blocked clients may be waiting for.
    fn touch(&mut self, key: &[u8], kind: Kind) {
        if matches!(kind, Kind::List | Kind::SortedSet) {
            self.touched.push(key.into());
        }
    }

    /// Removes a key, and returns whether it existed.
    fn remove(&mut self, key: &[u8]) -> bool {
        let was_there = !self.deadlines.has_passed(key);
        if !self.discard(key) {
            return false;
        }
        if was_there {
            self.changed(key);
        } else {
            self.watches.changed(key);
            self.events.add(b'x', "expired", key);
        }
        was_there
    }

    /// Removes a key without notifying watchers or subscribers. Returns whether it was stored.
    fn discard(&mut self, key: &[u8]) -> bool {
        self.deadlines.change(key, Expiry::Never);
        self.collections.drop_head(key);
        let Some(old) = self.pairs.remove(&Pair::new(key, &[])) else { return false };
        self.text_bytes -= pair::size_of(&old) + ENTRY_BYTES;
        true
    }

    /// Notifies the watchers and subscribers of a key.
    fn changed(&mut self, key: &[u8]) {
        self.watches.changed(key);
        self.events.changed(key);
    }
}

impl PartialEq for Store {
    fn eq(&self, other: &Self) -> bool {
        let mut pairs = self.pairs.iter().zip(other.pairs.iter());
        self.pairs.len() == other.pairs.len()
            && pairs.all(|(ours, theirs)| ours.0.bytes == theirs.0.bytes && ours.1 == theirs.1)
            && self.collections == other.collections
            && self.deadlines.iter().eq(other.deadlines.iter())
            && self.watches.last == other.watches.last
            && self.versions == other.versions
            && self.events.classes == other.events.classes
    }
}

impl Eq for Store {}

impl State for Store {
    type Command = Word;
    type Answer = Word;
    type Query = Question;
    type View = Self;

    const HAS_DEADLINES: bool = true;
    const READS_ON_TIME: bool = true;
    const IS_COMPARABLE: bool = true;

    fn apply(&mut self, at: Applied, command: &Word) -> Result<Word, Refusal> {
        self.hear(at);
        self.execute(command)
    }

    fn deadline(&self) -> Option<u64> {
        self.deadlines.next()
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        // A blocked client keeps waiting if its key has since been deleted or changed type.
        let keys = std::mem::take(&mut self.touched);
        topics.extend(keys.iter().filter_map(|key| Some(collections::topic(key, self.kind(key)?))));
    }

    fn bytes(&self) -> usize {
        self.data_bytes()
    }

    fn growth(&self, command: &Word) -> usize {
        self.growth_by(command)
    }

    fn prepare(&self, command: &mut Word) {
        if let Word::Exec(transaction) = command {
            for (key, since) in &mut transaction.watched {
                *since = self.watches.past_harmless_flush(key, *since);
            }
        }
    }

    fn needs_evaluation(command: &Word) -> bool {
        command.any(&|word| word.call(SCRIPT).is_some())
    }

    #[cfg(feature = "doors")]
    fn evaluate(&self, at: Applied, command: &mut Word) -> squall_replica::Evaluation {
        self.evaluate_scripts(at, command)
    }

    #[cfg(feature = "doors")]
    fn begin_evaluation(&self, at: Applied, command: &mut Word) -> squall_replica::Progress<Word> {
        self.begin_scripts(at, command)
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn is_unknown_to_older_members(command: &Word) -> bool {
        command.is_added()
    }

    fn answer_bytes(answer: &Word) -> usize {
        changes::answer_bytes(answer)
    }

    fn announcement(&mut self) -> Option<Word> {
        self.events.take()
    }

    fn tick(&mut self, at: Applied) {
        self.hear(at);
        for key in self.deadlines.passed() {
            self.remove(&key);
        }
    }

    fn resume(&mut self, at: Applied, unix_us: u64) {
        self.hear(at);
        self.deadlines.catch_up(unix_us / 1_000);
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, question: &Question) -> Result<Word, Refusal> {
        view.answer(question)
    }

    fn query_now(&self, question: &Question) -> Result<Word, Refusal> {
        self.answer(question)
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let (mut view, mut cursor) = (view.clone(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::snapshot_from(&mut view, at, sink);
        }
    }

    fn restore(from: &mut Source<'_>) -> Result<Self, WireError> {
        let (mut state, mut cursor) = (Self::default(), Some(0));
        while let Some(at) = cursor {
            cursor = Self::restore_from(&mut state, at, from)?;
        }
        Ok(state)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        snapshot::write(view, cursor, sink)
    }

    fn canonical_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        canonical::write(view, cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut Source<'_>,
    ) -> Result<Option<u64>, WireError> {
        snapshot::read(state, cursor, from)
    }

    fn digest(&self) -> u64 {
        let pair = |row: &Row| mix(row.0.number) ^ hash_bytes(pair::value_of(row));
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
