//! An ordered copy-on-write map.

mod bulk;
mod hashed;
mod span;
mod tree;

use core::borrow::Borrow;

pub use self::hashed::Hashed;
pub use self::span::Span;
use self::tree::{LEAF_ENTRIES_MAX, Node, Path, Position};

/// An ordered copy-on-write map for states. A clone shares all entries with the original, and a
/// change copies only the path to the affected leaf, once. A state can thus provide a view at any
/// time, and be snapshotted while commands continue, with little extra memory.
#[derive(Debug)]
pub struct Table<K, V> {
    root: Node<K, V>,
    len: usize,
}

/// The position of a key, or else the position at which it would be inserted.
type SearchResult = Result<Position, Position>;

impl<K, V> Table<K, V> {
    /// Returns the number of entries.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Returns whether the table has no entries.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Iterates over the entries in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.iter_from(Position::default())
    }

    /// Returns the entry at `cursor` and the cursor of the next one. The first cursor is 0. A
    /// cursor is valid only for the table that returned it, and only until that table changes.
    #[must_use]
    pub fn entry_at(&self, cursor: u64) -> Option<(&(K, V), u64)> {
        let Position { path, index } = Position::from_cursor(cursor);
        let leaf = self.root.leaf(path);
        let entry = leaf.get(index)?;

        if index + 1 == leaf.len()
            && let Some(path) = self.root.next_leaf(path)
        {
            return Some((entry, Position { path, index: 0 }.to_cursor()));
        }
        Some((entry, cursor + 1))
    }

    fn iter_from(&self, Position { mut path, index }: Position) -> impl Iterator<Item = &(K, V)> {
        let mut entries = &self.root.leaf(path)[index..];
        core::iter::from_fn(move || {
            if entries.is_empty() {
                path = self.root.next_leaf(path)?;
                entries = self.root.leaf(path);
            }
            entries.split_off_first()
        })
    }
}

impl<K: Ord + Clone, V: Clone> Table<K, V> {
    /// Frees the whole leaves before `cursor`, so that a sequential reader retains only the entries
    /// it still needs. Afterwards, only [`Table::entry_at`] may be used on this table.
    pub fn release(&mut self, cursor: u64) {
        let Position { path, index } = Position::from_cursor(cursor);
        if index == 0 {
            self.root.release_before(path);
        }
    }

    /// Returns the entry for `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        let Position { path, index } = self.search(key).ok()?;
        self.root.leaf(path).get(index)
    }

    /// Returns the value of a key for modification.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Position { path, index } = self.search(key).ok()?;
        Some(&mut self.root.leaf_mut(path, 0)[index].1)
    }

    /// Iterates over the entries in ascending order, starting at `key`.
    pub fn range_from<'t, Q: Ord + ?Sized>(
        &'t self,
        key: &Q,
    ) -> impl Iterator<Item = &'t (K, V)> + use<'t, K, V, Q>
    where
        K: Borrow<Q>,
    {
        self.iter_from(self.lower_bound(key))
    }

    /// Inserts an entry, and returns the entry that it replaces, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<(K, V)> {
        self.put(self.search(&key), (key, value))
    }

    /// Removes and returns the entry for `key`.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let at = self.search(key).ok()?;
        let leaf = self.root.leaf_mut(at.path, -1);
        let entry = leaf.remove(at.index);
        self.len -= 1;

        if at.index == 0 || leaf.len() < LEAF_ENTRIES_MAX / 4 {
            self.root.repair(at);
        }
        Some(entry)
    }

    fn put(&mut self, found: SearchResult, entry: (K, V)) -> Option<(K, V)> {
        let at = match found {
            Ok(at) => at,
            Err(at) => {
                self.insert_at(at, entry);
                return None;
            }
        };

        let old = core::mem::replace(&mut self.root.leaf_mut(at.path, 0)[at.index], entry);
        // An equal key may own other data, which the branches must not keep alive.
        if at.index == 0 {
            self.root.repair(at);
        }
        Some(old)
    }

    fn insert_at(&mut self, mut at: Position, entry: (K, V)) {
        // Descending keys that follow a full leaf would otherwise get one leaf each.
        if at.index == LEAF_ENTRIES_MAX
            && let Some(path) = self.root.next_leaf(at.path)
        {
            at = Position { path, index: 0 };
        }

        let leaf = self.root.leaf_mut(at.path, 1);
        // A copied leaf can have any capacity, so doubling could waste half of it.
        if leaf.len() == leaf.capacity() && leaf.len() >= LEAF_ENTRIES_MAX / 2 {
            leaf.reserve_exact(LEAF_ENTRIES_MAX + 1 - leaf.len());
        }
        leaf.insert(at.index, entry);
        self.len += 1;

        if at.index == 0 || leaf.len() > LEAF_ENTRIES_MAX {
            self.root.repair(at);
        }
    }

    /// Returns the position that follows all keys less than `key`.
    fn lower_bound<Q: Ord + ?Sized>(&self, key: &Q) -> Position
    where
        K: Borrow<Q>,
    {
        let (Ok(at) | Err(at)) = self.search(key);
        at
    }

    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> SearchResult
    where
        K: Borrow<Q>,
    {
        let (path, leaf) = self
            .root
            .descend(|children| children[1..].partition_point(|it| it.first.borrow() <= key));
        in_leaf(path, leaf.binary_search_by(|(it, _)| it.borrow().cmp(key)))
    }
}

const fn in_leaf(path: Path, found: Result<usize, usize>) -> SearchResult {
    match found {
        Ok(index) => Ok(Position { path, index }),
        Err(index) => Err(Position { path, index }),
    }
}

impl<K, V> Clone for Table<K, V> {
    fn clone(&self) -> Self {
        Self { root: self.root.clone(), len: self.len }
    }
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self { root: Node::default(), len: 0 }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for Table<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Eq, V: Eq> Eq for Table<K, V> {}
