//! Interning: maps values to dense integer ids.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use squall_history::Value;

/// A hash map with a deterministic hasher. It is never iterated.
pub(crate) type DeterministicMap<K, V> = HashMap<K, V, BuildHasherDefault<DeterministicHasher>>;

/// A fast, unkeyed hasher. Histories come from the user's own runs, so crafted collisions would
/// only slow down the user's own check.
#[derive(Default)]
pub(crate) struct DeterministicHasher(u64);

impl DeterministicHasher {
    fn add(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

impl Hasher for DeterministicHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        words.iter().for_each(|word| self.add(u64::from_le_bytes(*word)));
        let rest = rest.iter().fold(0, |word, &byte| word << 8 | u64::from(byte));
        // At most seven bytes remain, so the eighth is free for the length.
        self.add(rest ^ (bytes.len() as u64).rotate_right(8));
    }

    fn write_u8(&mut self, byte: u8) {
        self.add(byte.into());
    }

    fn write_u32(&mut self, word: u32) {
        self.add(word.into());
    }

    fn write_u64(&mut self, word: u64) {
        self.add(word);
    }

    fn write_i64(&mut self, word: i64) {
        self.add(word.cast_unsigned());
    }

    fn write_usize(&mut self, word: usize) {
        self.add(word as u64);
    }

    fn finish(&self) -> u64 {
        self.0 ^ (self.0 >> 32)
    }
}

/// A lookup table from small integers to ids. Most values in a history are small integers, and
/// indexing is faster than hashing.
#[derive(Default)]
pub(crate) struct SmallIntTable {
    ids: Vec<u32>,
    /// Number of attempted insertions.
    insert_attempts: usize,
}

/// Maximum ratio of the table's length to the number of values.
const SPARSE_MAX: usize = 4;
/// Extra table length allowed on top of [`SPARSE_MAX`].
const SLACK: usize = 64;
/// The sentinel for a missing id.
pub(crate) const NO_ID: u32 = u32::MAX;

/// Converts a count or index to `u32`.
pub(crate) fn to_u32(count: usize) -> u32 {
    u32::try_from(count).expect("a history has fewer than 2^32 values")
}

impl SmallIntTable {
    fn slot_index(value: &Value) -> Option<usize> {
        value.as_int().and_then(|int| usize::try_from(int).ok())
    }

    /// Returns the id of `value`, if it is in the table.
    pub(crate) fn get(&self, value: &Value) -> Option<u32> {
        let id = *self.ids.get(Self::slot_index(value)?)?;
        (id != NO_ID).then_some(id)
    }

    /// Inserts a new value with its id, unless that would make the table too sparse. Returns
    /// whether it was inserted.
    pub(crate) fn insert(&mut self, value: &Value, id: u32) -> bool {
        self.insert_attempts += 1;
        let bound = self.insert_attempts * SPARSE_MAX + SLACK;
        let Some(place) = Self::slot_index(value).filter(|&place| place < bound) else {
            return false;
        };
        if self.ids.len() <= place {
            self.ids.resize(place + 1, NO_ID);
        }
        self.ids[place] = id;
        true
    }
}

/// Assigns ids to values, starting from 0 in order of first appearance.
#[derive(Default)]
pub(crate) struct Interner<'v> {
    small: SmallIntTable,
    /// The ids of all values that are not in `small`.
    ids: DeterministicMap<&'v Value, u32>,
    values: Vec<&'v Value>,
}

impl<'v> Interner<'v> {
    /// Returns the id of `value`, assigning a new one if necessary.
    #[inline]
    pub(crate) fn intern(&mut self, value: &'v Value) -> u32 {
        match self.get(value) {
            Some(id) => id,
            None => self.add(value),
        }
    }

    fn add(&mut self, value: &'v Value) -> u32 {
        let id = to_u32(self.values.len());
        if !self.small.insert(value, id) {
            self.ids.insert(value, id);
        }
        self.values.push(value);
        id
    }

    /// Returns the id of `value`, if it has one.
    #[inline]
    pub(crate) fn get(&self, value: &Value) -> Option<u32> {
        let small = self.small.get(value);
        if small.is_some() || self.ids.is_empty() {
            return small;
        }
        self.ids.get(value).copied()
    }

    /// Like [`Interner::intern`], but tries `guess` before hashing. Reads usually list elements in
    /// the order they were added, so the guess is often right.
    pub(crate) fn intern_with_hint(&mut self, guess: u32, value: &'v Value) -> u32 {
        // Try the table first, since comparing with the guessed value costs a cache miss.
        if let Some(id) = self.small.get(value) {
            return id;
        }
        match self.values.get(guess as usize) {
            Some(&known) if known == value => guess,
            _ => self.intern(value),
        }
    }

    pub(crate) fn value(&self, id: u32) -> &'v Value {
        self.values[id as usize]
    }

    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(text: &str) -> u64 {
        let mut hasher = DeterministicHasher::default();
        hasher.write(text.as_bytes());
        hasher.finish()
    }

    /// Strings in a history are often numbered, and so differ in only one byte.
    #[test]
    fn every_byte_counts_in_a_hash() {
        let texts = |len: usize| {
            let changed = (0..len).map(move |at| {
                let other = |(place, byte)| if place == at { 'b' } else { byte };
                "a".repeat(len).chars().enumerate().map(other).collect::<String>()
            });
            changed.chain(["a".repeat(len)])
        };
        let mut hashes: Vec<u64> = (0..20).flat_map(texts).map(|text| hash(&text)).collect();
        let count = hashes.len();
        hashes.sort_unstable();
        hashes.dedup();
        assert_eq!(hashes.len(), count);
    }

    #[test]
    fn small_integers_need_no_hash() {
        let mut interner = Interner::default();
        let values = [3, 0, 1_000_000, -1, 7].map(Value::Int);
        let ids = values.each_ref().map(|value| interner.intern(value));
        assert_eq!(ids, [0, 1, 2, 3, 4]);
        assert_eq!(values.each_ref().map(|value| interner.intern(value)), ids);
        let hashed: Vec<u32> = [2, 3].into();
        let mut others: Vec<u32> = interner.ids.values().copied().collect();
        others.sort_unstable();
        assert_eq!(others, hashed);
    }
}
