//! Changes to many consecutive entries of a table, without a search for each entry.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::ops::Range;

use super::Table;
use super::tree::{LEAF_ENTRIES_MAX, Node, Position, merge_children};

/// The part of a node that a range of keys covers.
#[derive(Clone, Copy)]
struct Extent {
    start: Position,
    /// The position after the last entry, or `None` if the range continues in the next node.
    end: Option<Position>,
}

impl Extent {
    /// Returns the covered indexes of a leaf with `len` entries.
    fn entries(self, len: usize) -> Range<usize> {
        self.start.index..self.end.map_or(len, |end| end.index)
    }

    /// Returns the covered indexes of a branch with `len` children.
    fn children(mut self, len: usize) -> Range<usize> {
        self.start.path.pop()..self.end.map_or(len, |mut end| end.path.pop() + 1)
    }

    /// Returns the covered part of a child.
    fn in_child(mut self, index: usize) -> Self {
        if self.start.path.pop() != index {
            self.start = Position::default();
        }
        if let Some(end) = &mut self.end
            && end.path.pop() != index
        {
            self.end = None;
        }
        self
    }
}

impl<K: Ord + Clone, V: Clone> Table<K, V> {
    /// Adds entries at the end of the table.
    ///
    /// # Panics
    /// Panics unless each key is greater than all keys before it.
    pub fn append(&mut self, entries: impl IntoIterator<Item = (K, V)>) {
        let mut entries = entries.into_iter();
        while let Some(entry) = entries.next() {
            // The first entry starts a new leaf if the last one is full.
            let end = self.end();
            let last = self.root.leaf(end.path).last();
            assert!(last.is_none_or(|last| last.0 < entry.0), "keys must ascend");
            self.insert_at(end, entry);

            // The following entries fill that leaf.
            let Position { path, index: old_len } = self.end();
            let leaf = self.root.leaf_mut(path, 0);
            leaf.reserve_exact(LEAF_ENTRIES_MAX + 1 - old_len);
            leaf.extend(entries.by_ref().take(LEAF_ENTRIES_MAX - old_len));
            assert!(leaf[old_len - 1..].is_sorted_by(|a, b| a.0 < b.0), "keys must ascend");

            // Their number is known only now.
            let added = leaf.len() - old_len;
            self.root.leaf_mut(path, added.cast_signed());
            self.len += added;
        }
    }

    /// Returns the values from the key `start` up to, but excluding, `end`, for modification.
    pub fn values_mut<Q: Ord + ?Sized>(&mut self, start: &Q, end: &Q) -> Vec<&mut V>
    where
        K: Borrow<Q>,
    {
        let mut values = Vec::with_capacity(self.span(start, end).count());
        if let Some(extent) = self.extent(start, end) {
            self.root.collect_values(extent, &mut values);
        }
        values
    }

    /// Visits the entries from `start` up to, but excluding, `end` in ascending order, and removes
    /// those for which `should_remove` returns `true`.
    pub fn remove_where<Q: Ord + ?Sized>(
        &mut self,
        start: &Q,
        end: &Q,
        mut should_remove: impl FnMut(&(K, V)) -> bool,
    ) where
        K: Borrow<Q>,
    {
        let Some(extent) = self.extent(start, end) else { return };
        self.len -= self.root.remove_where(extent, &mut should_remove);
        self.root.collapse_root();
    }

    /// Returns the position after the last entry.
    fn end(&self) -> Position {
        let (path, leaf) = self.root.descend(|children| children.len() - 1);
        Position { path, index: leaf.len() }
    }

    /// Locates a range of keys. Returns `None` for most empty ranges, so that they copy no leaf.
    fn extent<Q: Ord + ?Sized>(&self, start: &Q, end: &Q) -> Option<Extent>
    where
        K: Borrow<Q>,
    {
        if start >= end {
            return None;
        }

        let start = self.lower_bound(start);
        let end = self.lower_bound(end);
        (start != end).then_some(Extent { start, end: Some(end) })
    }
}

impl<K: Clone, V: Clone> Node<K, V> {
    fn collect_values<'t>(&'t mut self, extent: Extent, values: &mut Vec<&'t mut V>) {
        match self {
            Self::Leaf(entries) => {
                let covered = extent.entries(entries.len());
                values.extend(Arc::make_mut(entries)[covered].iter_mut().map(|(_, value)| value));
            }
            Self::Branch(children) => {
                let covered = extent.children(children.len());
                for (index, child) in covered.clone().zip(&mut Arc::make_mut(children)[covered]) {
                    child.node.collect_values(extent.in_child(index), values);
                }
            }
        }
    }

    /// Returns the number of removed entries.
    fn remove_where(
        &mut self,
        extent: Extent,
        should_remove: &mut dyn FnMut(&(K, V)) -> bool,
    ) -> usize {
        let children = match self {
            Self::Branch(children) => Arc::make_mut(children),
            Self::Leaf(entries) => {
                let covered = extent.entries(entries.len());
                return Arc::make_mut(entries).extract_if(covered, |it| should_remove(it)).count();
            }
        };

        let covered = extent.children(children.len());
        let mut total = 0;
        for index in covered.clone() {
            let child = &mut children[index];
            let removed = child.node.remove_where(extent.in_child(index), should_remove);
            child.len -= removed;
            child.update_first_key();
            total += removed;
        }
        merge_children(children, covered);
        total
    }
}
