//! An ordered map in sorted vectors.

mod entry;
mod iter;
mod traits;

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::mem;
use core::ops::{Bound, RangeBounds};

pub use self::entry::Entry;
pub use self::iter::{IntoIter, Iter, IterMut, Keys, Values};

/// An ordered map, stored as a list of short sorted chunks.
///
/// A lookup is two binary searches. An insertion or removal also shifts part of one chunk, and
/// occasionally the list of chunks. The latter takes linear time, but is negligible below several
/// million entries. Use `BTreeMap` for a server's data, which can be larger.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// Keys ascend within and across chunks. No chunk is empty, except that an empty map may keep
    /// one, so that it can be refilled without allocating.
    chunks: Vec<Vec<(K, V)>>,
    len: usize,
}

/// The position of an entry, or the end of the last chunk. It is never the end of another chunk,
/// so positions compare like the entries that they refer to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    chunk: usize,
    offset: usize,
}

/// Returns the number of entries at which a chunk is split: about 4 KiB of them.
const fn chunk_len_max(entry_bytes: usize) -> usize {
    match entry_bytes {
        0..=16 => 256,
        17..=32 => 128,
        33..=128 => 64,
        _ => 32,
    }
}

impl<K, V> SortedMap<K, V> {
    const CHUNK_LEN_MAX: usize = chunk_len_max(size_of::<(K, V)>());

    /// Creates an empty map, without allocating.
    #[must_use]
    pub const fn new() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }

    /// Returns the number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the map has no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// Returns the value of a key.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    /// Returns the stored key and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let at = self.search(key).ok()?;
        let (key, value) = &self.chunks[at.chunk][at.offset];
        Some((key, value))
    }

    /// Returns the value of a key, mutably.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let at = self.search(key).ok()?;
        Some(&mut self.entry_at(at).1)
    }

    /// Returns whether a key is present.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }

    /// Returns the entry with the smallest key.
    #[must_use]
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks.first()?.first()?;
        Some((key, value))
    }

    /// Returns the entry with the largest key.
    #[must_use]
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.chunks.last()?.last()?;
        Some((key, value))
    }

    /// Sets the value of a key, and returns its previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V>
    where
        K: Ord,
    {
        match self.search(&key) {
            Ok(at) => Some(mem::replace(&mut self.entry_at(at).1, value)),
            Err(at) => {
                self.insert_at(at, (key, value));
                None
            }
        }
    }

    /// Removes a key, and returns its value.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        Some(self.remove_entry(key)?.1)
    }

    /// Removes a key, and returns it with its value.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let at = self.search(key).ok()?;
        Some(self.remove_at(at))
    }

    /// Removes and returns the entry with the smallest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.remove_at(Position::default())) }
    }

    /// Removes and returns the entry with the smallest key, if it satisfies the predicate.
    pub fn pop_first_if(&mut self, predicate: impl FnOnce(&K, &V) -> bool) -> Option<(K, V)> {
        let (key, value) = self.first_key_value()?;
        if predicate(key, value) { self.pop_first() } else { None }
    }

    /// Removes and returns the entry with the largest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let end = self.end();
        Some(self.remove_at(Position { offset: end.offset.checked_sub(1)?, ..end }))
    }

    /// Keeps only the entries that satisfy the predicate, which is called in key order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.retain_entries(&mut |(key, value)| keep(key, value));
    }

    /// Removes and returns the entries from `key` onward.
    #[must_use]
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let at = self.lower_bound(key);
        if at == self.end() {
            return Self::new();
        }
        let mut chunks = self.chunks.split_off(at.chunk);
        if at.offset > 0 {
            let tail = chunks[0].split_off(at.offset);
            self.chunks.push(mem::replace(&mut chunks[0], tail));
        }
        let len = chunks.iter().map(Vec::len).sum();
        self.len -= len;
        Self { chunks, len }
    }

    /// Returns the entries whose keys are in a range. An inverted range is empty.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let start = match range.start_bound() {
            Bound::Included(key) => self.lower_bound(key),
            Bound::Excluded(key) => self.upper_bound(key),
            Bound::Unbounded => Position::default(),
        };
        let end = match range.end_bound() {
            Bound::Included(key) => self.upper_bound(key),
            Bound::Excluded(key) => self.lower_bound(key),
            Bound::Unbounded => self.end(),
        };
        self.iter_between(start, end)
    }

    /// Returns the position of a key, or else the position at which it would be inserted.
    #[inline(never)]
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let Some((_, earlier)) = self.chunks.split_last() else { return Err(Position::default()) };
        let chunk =
            earlier.partition_point(|chunk| chunk[chunk.len() - 1].0.borrow().cmp(key).is_lt());
        match self.chunks[chunk].binary_search_by(|entry| entry.0.borrow().cmp(key)) {
            Ok(offset) => Ok(Position { chunk, offset }),
            Err(offset) => Err(Position { chunk, offset }),
        }
    }

    /// Returns the position of the first key that is at least `key`.
    fn lower_bound<Q: Ord + ?Sized>(&self, key: &Q) -> Position
    where
        K: Borrow<Q>,
    {
        let (Ok(at) | Err(at)) = self.search(key);
        at
    }

    /// Returns the position of the first key that is greater than `key`.
    fn upper_bound<Q: Ord + ?Sized>(&self, key: &Q) -> Position
    where
        K: Borrow<Q>,
    {
        match self.search(key) {
            Ok(at) => successor(&self.chunks, at),
            Err(at) => at,
        }
    }

    fn end(&self) -> Position {
        match self.chunks.last() {
            Some(last) => Position { chunk: self.chunks.len() - 1, offset: last.len() },
            None => Position::default(),
        }
    }

    fn entry_at(&mut self, at: Position) -> &mut (K, V) {
        &mut self.chunks[at.chunk][at.offset]
    }

    /// Inserts an entry, and returns its position, which differs from `at` after a split.
    #[inline(never)]
    fn insert_at(&mut self, mut at: Position, entry: (K, V)) -> Position {
        if self.chunks.is_empty() {
            self.chunks.insert(0, Vec::new());
        } else if self.chunks[at.chunk].len() == Self::CHUNK_LEN_MAX {
            // Keys often arrive in ascending order. Splitting at the end then leaves full chunks.
            let is_append = at.offset == Self::CHUNK_LEN_MAX;
            let kept = if is_append { at.offset } else { Self::CHUNK_LEN_MAX / 2 };
            let tail = self.chunks[at.chunk].split_off(kept);
            self.chunks.insert(at.chunk + 1, tail);
            if at.offset >= kept {
                at = Position { chunk: at.chunk + 1, offset: at.offset - kept };
            }
        }
        self.chunks[at.chunk].insert(at.offset, entry);
        self.len += 1;
        at
    }

    #[inline(never)]
    fn remove_at(&mut self, at: Position) -> (K, V) {
        let entry = self.chunks[at.chunk].remove(at.offset);
        self.len -= 1;
        self.merge_if_sparse(at.chunk);
        entry
    }

    fn retain_entries(&mut self, keep: &mut dyn FnMut(&mut (K, V)) -> bool) {
        for chunk in &mut self.chunks {
            self.len -= chunk.len();
            chunk.retain_mut(&mut *keep);
            self.len += chunk.len();
        }
        // One pass merges all sparse neighbors, so that the list is shifted only once.
        self.chunks.dedup_by(|right, left| Self::try_merge(left, right));
    }

    /// Merges a chunk that has shrunk with a neighbor, so that memory use follows the length.
    fn merge_if_sparse(&mut self, chunk: usize) {
        for right in [chunk + 1, chunk] {
            if let Some(([.., left], [next, ..])) = self.chunks.split_at_mut_checked(right)
                && Self::try_merge(left, next)
            {
                self.chunks.remove(right);
            }
        }
    }

    /// Moves all of `right` into `left` if either is empty, or if they fill at most half a chunk.
    fn try_merge(left: &mut Vec<(K, V)>, right: &mut Vec<(K, V)>) -> bool {
        if left.is_empty() || left.len() + right.len() <= Self::CHUNK_LEN_MAX / 2 {
            left.append(right);
        }
        right.is_empty()
    }
}

/// Returns the position after the entry at `at`.
fn successor<T>(chunks: &[Vec<T>], at: Position) -> Position {
    if at.offset + 1 == chunks[at.chunk].len() && at.chunk + 1 < chunks.len() {
        Position { chunk: at.chunk + 1, offset: 0 }
    } else {
        Position { offset: at.offset + 1, ..at }
    }
}
