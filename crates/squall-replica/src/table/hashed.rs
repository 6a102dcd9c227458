//! Faster lookups in a table whose keys are ordered by their hashes.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hint::black_box;

use super::{Leaf, LeafPosition, Table};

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
        let (at, found) = self.locate_hashed(number, order);
        self.leaves.get(at)?.1.get(found.ok()?)
    }

    /// Like [`Table::insert`], but uses the hash to find the position faster.
    pub fn insert_hashed(&mut self, key: K, value: V) -> Option<(K, V)> {
        let spot = self.locate_hashed(key.number(), |other| other.cmp(&key));
        self.insert_at(spot, key, value)
    }

    /// Like [`Table::find`], but returns the entry for modification. `change` must not alter the
    /// order of its key. Returns `None` if there is no such entry or `change` declines.
    pub fn find_mut<T>(
        &mut self,
        number: u64,
        order: impl Fn(&K) -> Ordering,
        change: impl FnOnce(&mut K, &mut V) -> Option<T>,
    ) -> Option<T> {
        let (at, found) = self.locate_hashed(number, order);
        let place = found.ok()?;
        let (key, value) = &mut Arc::make_mut(&mut self.leaves[at].1)[place];
        change(key, value)
    }

    /// Loads the entries with these hashes into the CPU cache, and passes their keys to `load`.
    ///
    /// A lookup waits for several cache misses in a row. Here each level is loaded for all hashes
    /// before the next, so that the misses overlap.
    pub fn prefetch(&self, numbers: &[u64], load: impl Fn(&K)) {
        let locate = |&number: &u64| {
            let (at, end) = self.leaf_for(number, |key| key.number().cmp(&number));
            self.leaves.get(at).map(|(first, leaf)| (number, first.number(), end, leaf))
        };
        let leaves: Vec<_> = numbers.iter().filter_map(locate).collect();
        let guess = |(number, start, end, leaf): &(u64, u64, u64, &Leaf<K, V>)| {
            interpolate(number.saturating_sub(*start), end - start, leaf.len())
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

    /// Returns the leaf for a key with this hash, and the first hash of the next leaf.
    fn leaf_for(&self, number: u64, order: impl Fn(&K) -> Ordering) -> (usize, u64) {
        let guess = interpolate(number, u64::MAX, self.leaves.len());
        let is_before = |at| self.leaves.get(at).is_some_and(|(first, _)| order(first).is_le());
        let at = gallop_search(guess, is_before).saturating_sub(1);
        (at, self.leaves.get(at + 1).map_or(u64::MAX, |(next, _)| next.number()))
    }

    fn locate_hashed(&self, number: u64, order: impl Fn(&K) -> Ordering) -> LeafPosition {
        let order = |key: &K| key.number().cmp(&number).then_with(|| order(key));
        let (at, end) = self.leaf_for(number, order);
        let Some((first, leaf)) = self.leaves.get(at) else { return (0, Err(0)) };
        let guess =
            interpolate(number.saturating_sub(first.number()), end - first.number(), leaf.len());
        let place =
            gallop_search(guess, |at| leaf.get(at).is_some_and(|(key, _)| order(key).is_lt()));
        let is_there = leaf.get(place).is_some_and(|(key, _)| order(key).is_eq());
        (at, if is_there { Ok(place) } else { Err(place) })
    }
}

/// Scales `part` from the range `0..=whole` to `0..=count`.
fn interpolate(part: u64, whole: u64, count: usize) -> usize {
    let scaled = if whole == u64::MAX {
        (u128::from(part) * count as u128) >> u64::BITS
    } else {
        // The highest 16 bits are exact enough for a guess, and a short division is much faster.
        let shift = (u64::BITS - whole.leading_zeros()).saturating_sub(16);
        let short = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        let product = (part.min(whole) >> shift).saturating_mul(count as u64);
        u128::from(short(product) / short(whole >> shift).max(1))
    };
    usize::try_from(scaled).unwrap_or(count).min(count)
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
