//! The list of a table's leaves.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

/// The number of items in every group but the last.
const GROUP: usize = 64;

/// A copy-on-write vector in two levels. The first change after a clone copies the list of groups
/// and one group, so that a transaction or a script does not pay for the size of the whole table.
#[derive(Debug)]
pub(super) struct Spine<T>(Arc<Vec<Arc<Vec<T>>>>);

impl<T> Spine<T> {
    pub(super) fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * GROUP + last.len())
    }

    pub(super) fn get(&self, at: usize) -> Option<&T> {
        self.0.get(at / GROUP)?.get(at % GROUP)
    }

    pub(super) fn iter_from(&self, at: usize) -> impl Iterator<Item = &T> {
        self.0[at / GROUP..].iter().flat_map(|group| group.iter()).skip(at % GROUP)
    }

    pub(super) fn partition_point(&self, is_before: impl Fn(&T) -> bool) -> usize {
        let group = self.0.partition_point(|group| is_before(&group[0])).saturating_sub(1);
        group * GROUP + self.0.get(group).map_or(0, |items| items.partition_point(is_before))
    }
}

impl<T: Clone> Spine<T> {
    pub(super) fn insert(&mut self, at: usize, item: T) {
        let groups = Arc::make_mut(&mut self.0);
        let (mut place, mut carried) = (at % GROUP, item);
        for group in &mut groups[at / GROUP..] {
            let group = Arc::make_mut(group);
            let overflow = if group.len() == GROUP { group.pop() } else { None };
            group.insert(place, carried);
            let Some(overflow) = overflow else { return };
            (place, carried) = (0, overflow);
        }
        groups.push(Arc::new([carried].into()));
    }

    pub(super) fn remove(&mut self, at: usize) -> T {
        let groups = Arc::make_mut(&mut self.0);
        let item = Arc::make_mut(&mut groups[at / GROUP]).remove(at % GROUP);
        for next in at / GROUP + 1..groups.len() {
            let moved = Arc::make_mut(&mut groups[next]).remove(0);
            Arc::make_mut(&mut groups[next - 1]).push(moved);
        }
        groups.pop_if(|last| last.is_empty());
        item
    }
}

impl<T> Index<usize> for Spine<T> {
    type Output = T;

    fn index(&self, at: usize) -> &T {
        &self.0[at / GROUP][at % GROUP]
    }
}

impl<T: Clone> IndexMut<usize> for Spine<T> {
    fn index_mut(&mut self, at: usize) -> &mut T {
        &mut Arc::make_mut(&mut Arc::make_mut(&mut self.0)[at / GROUP])[at % GROUP]
    }
}

impl<T> Clone for Spine<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Default for Spine<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}
