//! A range of a table that can be counted, skipped and reversed without visiting its entries.

use core::borrow::Borrow;
use core::ops::Range;

use super::Table;
use super::tree::{Node, Path};

/// Consecutive entries of a [`Table`]. [`Iterator::count`], [`Iterator::nth`] and
/// [`DoubleEndedIterator::nth_back`] take logarithmic time.
#[derive(Debug)]
pub struct Span<'t, K, V> {
    root: &'t Node<K, V>,
    front: &'t [(K, V)],
    /// The ranks of the entries between `front` and `back`, which fill whole leaves.
    middle: Range<usize>,
    back: &'t [(K, V)],
}

impl<K: Ord + Clone, V: Clone> Table<K, V> {
    /// Returns the entries from `start` up to, but excluding, `end`.
    pub fn span<Q: Ord + ?Sized>(&self, start: &Q, end: &Q) -> Span<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let root = &self.root;
        if start >= end {
            return Span { root, front: &[], middle: 0..0, back: &[] };
        }

        let start = self.lower_bound(start);
        let end = self.lower_bound(end);
        let first = root.leaf(start.path);
        if start.path == end.path {
            return Span { root, front: &first[start.index..end.index], middle: 0..0, back: &[] };
        }
        Span {
            root,
            front: &first[start.index..],
            middle: root.entries_before(start.path) + first.len()..root.entries_before(end.path),
            back: &root.leaf(end.path)[..end.index],
        }
    }
}

impl<K, V> Node<K, V> {
    fn entries_before(&self, mut leaf: Path) -> usize {
        let mut count = 0;
        self.descend(|children| {
            let index = leaf.pop();
            count += children[..index].iter().map(|child| child.len).sum::<usize>();
            index
        });
        count
    }

    /// Returns the leaf that contains the entry with this rank, and the entry's index in it.
    fn select(&self, mut rank: usize) -> (&[(K, V)], usize) {
        let (_, leaf) = self.descend(|children| {
            let mut index = 0;
            while rank >= children[index].len {
                rank -= children[index].len;
                index += 1;
            }
            index
        });
        (leaf, rank)
    }
}

impl<'t, K, V> Iterator for Span<'t, K, V> {
    type Item = &'t (K, V);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.front.split_off_first().or_else(|| self.nth(0))
    }

    fn nth(&mut self, mut skipped: usize) -> Option<Self::Item> {
        if skipped >= self.front.len() {
            skipped -= self.front.len();
            if skipped < self.middle.len() {
                let rank = self.middle.start + skipped;
                (self.front, skipped) = self.root.select(rank);
                self.middle.start = rank - skipped + self.front.len();
            } else {
                skipped -= core::mem::take(&mut self.middle).len();
                self.front = core::mem::take(&mut self.back);
            }
        }
        self.front = self.front.get(skipped..).unwrap_or_default();
        self.front.split_off_first()
    }

    fn count(self) -> usize {
        self.front.len() + self.middle.len() + self.back.len()
    }
}

impl<K, V> DoubleEndedIterator for Span<'_, K, V> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        self.back.split_off_last().or_else(|| self.nth_back(0))
    }

    fn nth_back(&mut self, mut skipped: usize) -> Option<Self::Item> {
        if skipped >= self.back.len() {
            skipped -= self.back.len();
            if skipped < self.middle.len() {
                let rank = self.middle.end - 1 - skipped;
                let (leaf, index) = self.root.select(rank);
                self.back = &leaf[..index];
                self.middle.end = rank - index;
                return leaf.get(index);
            }
            skipped -= core::mem::take(&mut self.middle).len();
            self.back = core::mem::take(&mut self.front);
        }
        self.back = &self.back[..self.back.len().saturating_sub(skipped)];
        self.back.split_off_last()
    }
}

impl<K, V> Clone for Span<'_, K, V> {
    fn clone(&self) -> Self {
        Self { middle: self.middle.clone(), ..*self }
    }
}
