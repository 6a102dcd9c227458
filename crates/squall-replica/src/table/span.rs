//! A range of a table that can be counted, skipped and reversed one leaf at a time.

use core::borrow::Borrow;
use core::ops::Range;

use super::{Leaf, Spine, Table, search};

/// Consecutive entries of a [`Table`]. [`Iterator::count`], [`Iterator::nth`] and
/// [`DoubleEndedIterator::nth_back`] take one step per leaf instead of one per entry.
#[derive(Debug)]
pub struct Span<'t, K, V> {
    leaves: &'t Spine<(K, Leaf<K, V>)>,
    /// The entries before and after those of the whole leaves in `middle`.
    front: &'t [(K, V)],
    middle: Range<usize>,
    back: &'t [(K, V)],
}

impl<K: Ord + Clone, V: Clone> Table<K, V> {
    /// Returns the entries from `start` up to, but excluding, `end`.
    pub fn span<Q: Ord + ?Sized>(&self, start: &Q, end: &Q) -> Span<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let leaves = &self.leaves;
        let Some(last) = self.leaf_of(end).filter(|_| start < end) else {
            return Span { leaves, front: &[], middle: 0..0, back: &[] };
        };
        let first = self.leaf_of(start).unwrap_or(0);
        let (front, back) = (&self.leaves[first].1, &self.leaves[last].1);
        let (Ok(from) | Err(from)) = search(front, start);
        let (Ok(upto) | Err(upto)) = search(back, end);
        if first == last {
            return Span { leaves, front: &front[from..upto], middle: 0..0, back: &[] };
        }
        Span { leaves, front: &front[from..], middle: first + 1..last, back: &back[..upto] }
    }
}

impl<'t, K, V> Iterator for Span<'t, K, V> {
    type Item = &'t (K, V);

    fn next(&mut self) -> Option<Self::Item> {
        self.nth(0)
    }

    fn nth(&mut self, mut skipped: usize) -> Option<Self::Item> {
        while skipped >= self.front.len() {
            skipped -= core::mem::take(&mut self.front).len();
            self.front = match self.middle.next() {
                Some(at) => &self.leaves[at].1,
                None if self.back.is_empty() => return None,
                None => core::mem::take(&mut self.back),
            };
        }
        self.front = &self.front[skipped..];
        self.front.split_off_first()
    }

    fn count(self) -> usize {
        let middle: usize = self.middle.map(|at| self.leaves[at].1.len()).sum();
        self.front.len() + middle + self.back.len()
    }
}

impl<K, V> DoubleEndedIterator for Span<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.nth_back(0)
    }

    fn nth_back(&mut self, mut skipped: usize) -> Option<Self::Item> {
        while skipped >= self.back.len() {
            skipped -= core::mem::take(&mut self.back).len();
            self.back = match self.middle.next_back() {
                Some(at) => &self.leaves[at].1,
                None if self.front.is_empty() => return None,
                None => core::mem::take(&mut self.front),
            };
        }
        self.back = &self.back[..self.back.len() - skipped];
        self.back.split_off_last()
    }
}

impl<K, V> Clone for Span<'_, K, V> {
    fn clone(&self) -> Self {
        Self { middle: self.middle.clone(), ..*self }
    }
}
