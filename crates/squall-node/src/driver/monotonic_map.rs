//! A map whose keys are inserted in increasing order, such as tokens and call ids.
//!
//! A [`BTreeMap`](alloc::collections::BTreeMap) would work, but it is instantiated for each node
//! type, which accounted for a sixteenth of the code generated for the built-in nodes.

use alloc::vec::Vec;

/// Rows sorted by key. Removal leaves an empty row behind, and the vector is compacted once half of
/// the rows are empty, so each operation takes amortized `log n` time.
#[derive(Clone)]
pub(super) struct MonotonicMap<K, V> {
    rows: Vec<(K, Option<V>)>,
    empty_count: usize,
}

impl<K: Ord, V> MonotonicMap<K, V> {
    pub(super) const fn new() -> Self {
        Self { rows: Vec::new(), empty_count: 0 }
    }

    /// Returns the number of entries.
    pub(super) const fn len(&self) -> usize {
        self.rows.len() - self.empty_count
    }

    /// Returns the number of rows, including empty ones.
    pub(super) const fn slot_count(&self) -> usize {
        self.rows.len()
    }

    fn find_index(&self, key: &K) -> Option<usize> {
        self.rows.binary_search_by(|(other, _)| other.cmp(key)).ok()
    }

    /// Adds a row. `key` must be greater than all previous keys.
    pub(super) fn push(&mut self, key: K, value: V) {
        assert!(self.rows.last().is_none_or(|(last, _)| *last < key), "keys must increase");
        self.rows.push((key, Some(value)));
    }

    pub(super) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let place = self.find_index(key)?;
        self.rows[place].1.as_mut()
    }

    pub(super) fn remove(&mut self, key: &K) -> Option<V> {
        let place = self.find_index(key)?;
        let value = self.rows[place].1.take()?;
        self.empty_count += 1;
        if self.empty_count == self.rows.len() {
            self.rows.clear();
            self.empty_count = 0;
        } else if self.empty_count > self.rows.len() / 2 {
            self.rows.retain(|(_, value)| value.is_some());
            self.empty_count = 0;
        }
        Some(value)
    }
}
