//! Values to dense numbers.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use squall_history::Value;

/// A hash map whose hash is the same in every run. It is never iterated.
pub(crate) type FixedMap<K, V> = HashMap<K, V, BuildHasherDefault<FixedHasher>>;

/// A quick hash without a secret. Histories come from the user's own runs; somebody who makes one
/// that collides everywhere only waits longer.
#[derive(Default)]
pub(crate) struct FixedHasher(u64);

impl FixedHasher {
    fn add(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

impl Hasher for FixedHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        words.iter().for_each(|word| self.add(u64::from_le_bytes(*word)));
        let rest = rest.iter().fold(0, |word, &byte| word << 8 | u64::from(byte));
        // There are at most seven of them, so the eighth byte is free for the length.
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

/// A table from small integers to numbers. Most values of a history are small integers, and no hash
/// is as quick.
#[derive(Default)]
pub(crate) struct SmallInts {
    ids: Vec<u32>,
    /// How many values it was asked to take.
    asked_count: usize,
}

/// The table may be this many times as long as the number of values.
const SPARSE_MAX: usize = 4;
/// Length up to which it may be sparser than that.
const FREE: usize = 64;
/// No number.
pub(crate) const NONE: u32 = u32::MAX;

/// A count or place as a number.
pub(crate) fn number(count: usize) -> u32 {
    u32::try_from(count).expect("a history has fewer than 2^32 values")
}

impl SmallInts {
    fn place(value: &Value) -> Option<usize> {
        value.as_int().and_then(|int| usize::try_from(int).ok())
    }

    /// The number of a value, if it is here.
    pub(crate) fn get(&self, value: &Value) -> Option<u32> {
        let id = *self.ids.get(Self::place(value)?)?;
        (id != NONE).then_some(id)
    }

    /// Takes a new value and its number, unless that would make the table too sparse. Whether it
    /// did.
    pub(crate) fn insert(&mut self, value: &Value, id: u32) -> bool {
        self.asked_count += 1;
        let bound = self.asked_count * SPARSE_MAX + FREE;
        let Some(place) = Self::place(value).filter(|&place| place < bound) else { return false };
        if self.ids.len() <= place {
            self.ids.resize(place + 1, NONE);
        }
        self.ids[place] = id;
        true
    }
}

/// Gives every value a number from 0, in the order of first appearance.
#[derive(Default)]
pub(crate) struct Interner<'v> {
    small: SmallInts,
    /// The numbers of all others.
    ids: FixedMap<&'v Value, u32>,
    values: Vec<&'v Value>,
}

impl<'v> Interner<'v> {
    /// The number of a value, a new one if it has none.
    #[inline]
    pub(crate) fn id(&mut self, value: &'v Value) -> u32 {
        match self.known(value) {
            Some(id) => id,
            None => self.add(value),
        }
    }

    fn add(&mut self, value: &'v Value) -> u32 {
        let id = number(self.values.len());
        if !self.small.insert(value, id) {
            self.ids.insert(value, id);
        }
        self.values.push(value);
        id
    }

    /// The number of a value, if it has one.
    #[inline]
    pub(crate) fn known(&self, value: &Value) -> Option<u32> {
        let small = self.small.get(value);
        if small.is_some() || self.ids.is_empty() {
            return small;
        }
        self.ids.get(value).copied()
    }

    /// As [`Interner::id`], for a value that is likely to be the one with this number: lists of
    /// reads come in the order of the adds more often than not, and then no table is asked.
    pub(crate) fn id_guessed(&mut self, guess: u32, value: &'v Value) -> u32 {
        // The guessed value lies somewhere in the history, and costs a cache miss.
        if let Some(id) = self.small.get(value) {
            return id;
        }
        match self.values.get(guess as usize) {
            Some(&known) if known == value => guess,
            _ => self.id(value),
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
        let mut hasher = FixedHasher::default();
        hasher.write(text.as_bytes());
        hasher.finish()
    }

    /// Texts of a history are often numbered.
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
        let ids = values.each_ref().map(|value| interner.id(value));
        assert_eq!(ids, [0, 1, 2, 3, 4]);
        assert_eq!(values.each_ref().map(|value| interner.id(value)), ids);
        let hashed: Vec<u32> = [2, 3].into();
        let mut others: Vec<u32> = interner.ids.values().copied().collect();
        others.sort_unstable();
        assert_eq!(others, hashed);
    }
}
