//! The nodes of a table, which form a B+ tree with path copying.
//!
//! A search only reads, and returns a [`Position`]. A change then copies the shared nodes on the
//! way to that position, so its cost is logarithmic in the size of the table.
//!
//! - Keys are in ascending order, and all leaves have the same depth.
//! - Only the root can be empty, apart from the nodes that [`Node::release_before`] has freed.
//! - A branch stores the first key and the number of entries of each child.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

/// A leaf with more entries is split.
pub(super) const LEAF_ENTRIES_MAX: usize = 128;
/// A branch with more children is split.
const CHILDREN_MAX: usize = 64;
const CHILD_BITS: u32 = CHILDREN_MAX.ilog2();

#[derive(Debug)]
pub(super) enum Node<K, V> {
    Leaf(Leaf<K, V>),
    Branch(Arc<Vec<Child<K, V>>>),
}

pub(super) type Leaf<K, V> = Arc<Vec<(K, V)>>;

#[derive(Clone, Debug)]
pub(super) struct Child<K, V> {
    pub(super) first: K,
    pub(super) len: usize,
    pub(super) node: Node<K, V>,
}

/// The index of a child at each level, with the top level in the lowest bits. The default path
/// leads to the first leaf.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Path(u64);

/// A leaf, and an index in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) path: Path,
    pub(super) index: usize,
}

impl Path {
    /// Removes and returns the index at the top level.
    #[inline]
    pub(super) const fn pop(&mut self) -> usize {
        let index = self.0.to_le_bytes()[0] as usize % CHILDREN_MAX;
        self.0 >>= CHILD_BITS;
        index
    }

    /// Returns the path to the first leaf below the child `index` at `depth`.
    #[inline]
    const fn with_child(self, depth: u32, index: usize) -> Self {
        let shift = depth * CHILD_BITS;
        Self(self.0 & ((1 << shift) - 1) | (index as u64) << shift)
    }
}

impl Position {
    #[inline]
    pub(super) const fn from_cursor(cursor: u64) -> Self {
        Self { path: Path(cursor >> u8::BITS), index: cursor.to_le_bytes()[0] as usize }
    }

    #[inline]
    pub(super) const fn to_cursor(self) -> u64 {
        self.path.0 << u8::BITS | self.index as u64
    }
}

impl<K, V> Node<K, V> {
    /// Finds a leaf, by following the child that `choose` selects in each branch.
    #[inline]
    pub(super) fn descend(
        &self,
        mut choose: impl FnMut(&[Child<K, V>]) -> usize,
    ) -> (Path, &Leaf<K, V>) {
        let mut node = self;
        let mut path = Path::default();
        let mut depth = 0;
        loop {
            match node {
                Self::Leaf(entries) => return (path, entries),
                Self::Branch(children) => {
                    let index = choose(children);
                    node = &children[index].node;
                    path = path.with_child(depth, index);
                    depth += 1;
                }
            }
        }
    }

    /// Returns the entries of a leaf, or none if the path is invalid.
    pub(super) fn leaf(&self, mut path: Path) -> &[(K, V)] {
        match self {
            Self::Leaf(entries) if path == Path::default() => entries,
            Self::Leaf(_) => &[],
            Self::Branch(children) => match children.get(path.pop()) {
                Some(child) => child.node.leaf(path),
                None => &[],
            },
        }
    }

    pub(super) fn next_leaf(&self, path: Path) -> Option<Path> {
        let mut rest = path;
        let mut depth = 0;
        let mut next = None;
        self.descend(|children| {
            let index = rest.pop();
            if index + 1 < children.len() {
                next = Some(path.with_child(depth, index + 1));
            }
            depth += 1;
            index
        });
        next
    }

    /// Returns the number of entries in a leaf, or of children in a branch.
    fn width(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(children) => children.len(),
        }
    }

    const fn width_max(&self) -> usize {
        match self {
            Self::Leaf(_) => LEAF_ENTRIES_MAX,
            Self::Branch(_) => CHILDREN_MAX,
        }
    }

    fn first_key(&self) -> Option<&K> {
        match self {
            Self::Leaf(entries) => entries.first().map(|(key, _)| key),
            Self::Branch(children) => children.first().map(|child| &child.first),
        }
    }
}

impl<K: Clone, V: Clone> Node<K, V> {
    /// Returns a leaf to which the caller adds `added` entries. If that changes its first key or
    /// makes it too large or too small, [`Node::repair`] must follow.
    pub(super) fn leaf_mut(&mut self, mut path: Path, added: isize) -> &mut Vec<(K, V)> {
        match self {
            Self::Leaf(entries) => Arc::make_mut(entries),
            Self::Branch(children) => {
                let child = &mut Arc::make_mut(children)[path.pop()];
                child.len = child.len.wrapping_add_signed(added);
                child.node.leaf_mut(path, added)
            }
        }
    }

    /// Frees the subtree that ends just before a leaf.
    pub(super) fn release_before(&mut self, mut path: Path) {
        let Self::Branch(children) = self else { return };
        let index = path.pop();
        if index >= children.len() {
            return;
        }

        if path != Path::default() {
            Arc::make_mut(children)[index].node.release_before(path);
        } else if index > 0 {
            Arc::make_mut(children)[index - 1].node = Self::default();
        }
    }

    /// Restores the invariants of a root after a change at one position.
    pub(super) fn repair(&mut self, at: Position) {
        if let Some(upper) = self.repair_subtree(at) {
            let lower = Child::new(core::mem::take(self));
            *self = Self::Branch(Arc::new([lower, upper].into()));
        }
        self.collapse_root();
    }

    /// Removes the top levels that have fewer than two children.
    pub(super) fn collapse_root(&mut self) {
        while let Self::Branch(children) = self
            && children.len() < 2
        {
            *self = children.first().map(|child| child.node.clone()).unwrap_or_default();
        }
    }

    /// Returns the upper part of this node if it had to be split.
    fn repair_subtree(&mut self, mut at: Position) -> Option<Child<K, V>> {
        let children = match self {
            Self::Branch(children) => Arc::make_mut(children),
            Self::Leaf(entries) if entries.len() <= LEAF_ENTRIES_MAX => return None,
            Self::Leaf(entries) => {
                // Split at the end when appending, so that ascending inserts fill each leaf.
                let is_append = at.index == LEAF_ENTRIES_MAX;
                let middle = if is_append { LEAF_ENTRIES_MAX } else { LEAF_ENTRIES_MAX / 2 };
                let upper = Arc::make_mut(entries).split_off(middle);
                return Some(Child::new(Self::Leaf(Arc::new(upper))));
            }
        };

        let index = at.path.pop();
        let child = &mut children[index];
        let upper = child.node.repair_subtree(at);
        if at == Position::default() {
            child.update_first_key();
        }
        if let Some(upper) = upper {
            child.len -= upper.len;
            children.insert(index + 1, upper);
        } else if child.node.width() < child.node.width_max() / 4 {
            merge_children(children, index..index + 1);
        }

        if children.len() <= CHILDREN_MAX {
            return None;
        }
        Some(Child::new(Self::Branch(Arc::new(children.split_off(CHILDREN_MAX / 2)))))
    }
}

/// Removes the empty children in a range, and merges the small ones with their neighbors.
pub(super) fn merge_children<K: Clone, V: Clone>(
    children: &mut Vec<Child<K, V>>,
    changed: Range<usize>,
) {
    let removed = children.extract_if(changed.clone(), |child| child.len == 0).count();
    let end = children.len().min(changed.end - removed + 1);

    for index in (changed.start.max(1)..end).rev() {
        let lower = &children[index - 1].node;
        // A merged node has room for insertions, so that it is not split again at once.
        if lower.width() + children[index].node.width() <= lower.width_max() * 3 / 4 {
            let upper = children.remove(index);
            children[index - 1].append(upper);
        }
    }
}

impl<K: Clone, V: Clone> Child<K, V> {
    fn new(node: Node<K, V>) -> Self {
        let first = node.first_key().expect("only the root can be empty").clone();
        let len = match &node {
            Node::Leaf(entries) => entries.len(),
            Node::Branch(children) => children.iter().map(|child| child.len).sum(),
        };
        Self { first, len, node }
    }

    pub(super) fn update_first_key(&mut self) {
        if let Some(first) = self.node.first_key() {
            self.first.clone_from(first);
        }
    }

    fn append(&mut self, upper: Self) {
        self.len += upper.len;
        match (&mut self.node, upper.node) {
            (Node::Leaf(lower), Node::Leaf(mut upper)) => {
                Arc::make_mut(lower).append(Arc::make_mut(&mut upper));
            }
            (Node::Branch(lower), Node::Branch(mut upper)) => {
                Arc::make_mut(lower).append(Arc::make_mut(&mut upper));
            }
            _ => unreachable!("all leaves have the same depth"),
        }
    }
}

impl<K, V> Clone for Node<K, V> {
    fn clone(&self) -> Self {
        match self {
            Self::Leaf(entries) => Self::Leaf(Arc::clone(entries)),
            Self::Branch(children) => Self::Branch(Arc::clone(children)),
        }
    }
}

impl<K, V> Default for Node<K, V> {
    fn default() -> Self {
        Self::Leaf(Arc::default())
    }
}
