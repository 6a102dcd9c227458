//! Faster lookups in a table whose keys are ordered by their hashes.

use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hint::black_box;
use core::ops::Range;

use super::tree::{Leaf, Path, Position};
use super::{SearchResult, Table, in_leaf};

/// The usual distances between the position that a hash predicts and the actual one.
const PROBE_OFFSETS: [isize; 7] = [-6, -4, -2, 0, 2, 4, 6];

/// A key that is ordered by its hash first. The hash predicts the key's position, so a search
/// touches a few cache lines instead of a dozen.
pub trait Hashed: Ord {
    /// Returns the hash. Searches are fastest if hashes are uniformly distributed.
    fn number(&self) -> u64;
}

impl<K: Hashed + Clone, V: Clone> Table<K, V> {
    /// Returns the entry with the hash `number` for which `order` returns `Equal`. `order` compares
    /// a key that has this hash with the key being sought.
    pub fn find(&self, number: u64, order: impl Fn(&K) -> Ordering) -> Option<&(K, V)> {
        let Position { path, index } = self.search_hashed(number, order).ok()?;
        self.root.leaf(path).get(index)
    }

    /// Like [`Table::insert`], but uses the hash to find the position faster.
    pub fn insert_hashed(&mut self, key: K, value: V) -> Option<(K, V)> {
        let found = self.search_hashed(key.number(), |other| other.cmp(&key));
        self.put(found, (key, value))
    }

    /// Like [`Table::find`], but returns the entry for modification. `change` must not alter the
    /// order of its key. Returns `None` if there is no such entry or `change` declines.
    pub fn find_mut<T>(
        &mut self,
        number: u64,
        order: impl Fn(&K) -> Ordering,
        change: impl FnOnce(&mut K, &mut V) -> Option<T>,
    ) -> Option<T> {
        let Position { path, index } = self.search_hashed(number, order).ok()?;
        let (key, value) = &mut self.root.leaf_mut(path, 0)[index];
        change(key, value)
    }

    /// Loads the entries with these hashes into the CPU cache, and passes their keys to `load`.
    ///
    /// A lookup waits for several cache misses in a row. Here each level is loaded for all hashes
    /// before the next, so that the misses overlap.
    pub fn prefetch(&self, numbers: &[u64], load: impl Fn(&K)) {
        if self.is_empty() {
            return;
        }

        let locate = |&number: &u64| {
            let (_, leaf, hashes) = self.leaf_for(number, |key| key.number().cmp(&number));
            (number, hashes, leaf)
        };
        let leaves: Vec<_> = numbers.iter().map(locate).collect();
        let guess = |(number, hashes, leaf): &(u64, Range<u64>, &Leaf<K, V>)| {
            interpolate(*number, hashes, leaf.len())
        };
        let guesses: Vec<usize> = leaves.iter().map(guess).collect();
        for ((.., leaf), guess) in leaves.iter().zip(&guesses) {
            for place in
                PROBE_OFFSETS.map(|error| guess.saturating_add_signed(error).min(leaf.len() - 1))
            {
                black_box(leaf[place].0.number());
            }
        }
        let places = leaves.iter().zip(guesses).map(|((number, .., leaf), guess)| {
            gallop_search(guess, |at| leaf.get(at).is_some_and(|(key, _)| key.number() < *number))
        });
        let places: Vec<usize> = places.collect();
        for ((.., leaf), place) in leaves.iter().zip(places) {
            load(&leaf[place.min(leaf.len() - 1)].0);
        }
    }

    /// Returns the leaf for a key with this hash, and the hashes between it and the next leaf.
    fn leaf_for(
        &self,
        number: u64,
        order: impl Fn(&K) -> Ordering,
    ) -> (Path, &Leaf<K, V>, Range<u64>) {
        let mut hashes = 0..u64::MAX;
        let (path, leaf) = self.root.descend(|children| {
            let guess = interpolate(number, &hashes, children.len());
            let is_before =
                |at: usize| children.get(at + 1).is_some_and(|it| order(&it.first).is_le());
            let index = gallop_search(guess, is_before);

            hashes.start = children[index].first.number();
            if let Some(next) = children.get(index + 1) {
                hashes.end = next.first.number();
            }
            index
        });
        (path, leaf, hashes)
    }

    fn search_hashed(&self, number: u64, order: impl Fn(&K) -> Ordering) -> SearchResult {
        let order = |key: &K| key.number().cmp(&number).then_with(|| order(key));
        let (path, leaf, hashes) = self.leaf_for(number, order);

        let guess = interpolate(number, &hashes, leaf.len());
        let index =
            gallop_search(guess, |at| leaf.get(at).is_some_and(|(key, _)| order(key).is_lt()));
        let is_there = leaf.get(index).is_some_and(|(key, _)| order(key).is_eq());
        in_leaf(path, if is_there { Ok(index) } else { Err(index) })
    }
}

/// Scales `number` from the range `hashes` to `0..=count`.
#[inline]
fn interpolate(number: u64, hashes: &Range<u64>, count: usize) -> usize {
    let whole = hashes.end - hashes.start;
    let part = number.saturating_sub(hashes.start).min(whole);

    // The highest 16 bits are exact enough for a guess, and a short division is much faster.
    let shift = (u64::BITS - whole.leading_zeros()).saturating_sub(16);
    let short = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    (short((part >> shift) * count as u64) / short(whole >> shift).max(1)) as usize
}

/// Returns the first position that is not `is_before`, in time logarithmic in its distance from
/// `guess`.
fn gallop_search(guess: usize, is_before: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high, mut step) = (guess, guess, 1);
    while is_before(high) {
        (low, high, step) = (high + 1, high + step, 2 * step);
    }
    if high == guess {
        while low > 0 && !is_before(low - 1) {
            (high, low, step) = (low - 1, low.saturating_sub(step), 2 * step);
        }
    }
    while low < high {
        let middle = low.midpoint(high);
        (low, high) = if is_before(middle) { (middle + 1, high) } else { (low, middle) };
    }
    low
}
