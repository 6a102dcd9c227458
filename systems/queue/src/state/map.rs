//! A copy-on-write ordered map whose clones share their nodes.
//!
//! Cloning copies one pointer. While a clone exists, an update copies only the nodes on its path
//! from the root; otherwise it happens in place. This lets a snapshot be written while the queue
//! keeps serving requests.

use std::borrow::Borrow;
use std::sync::Arc;

/// Maximum number of entries or children per node.
const WIDTH: usize = 64;
/// A node with fewer items than this is merged with a neighbor if both fit into one node.
const NARROW: usize = WIDTH / 4;

/// An ordered map, implemented as a B+ tree.
///
/// - Every node but the root has at least one entry or child, and at most [`WIDTH`].
/// - All leaves are at the same depth.
/// - A child's separator key is at most its smallest key, and greater than every key in the
///   previous child. The first child's separator is ignored.
#[derive(Debug)]
pub(crate) struct Map<K, V> {
    root: Arc<Node<K, V>>,
    len: usize,
}

#[derive(Clone, Debug)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// A child node and its separator key.
type Child<K, V> = (K, Arc<Node<K, V>>);

impl<K, V> Clone for Map<K, V> {
    fn clone(&self) -> Self {
        Self { root: Arc::clone(&self.root), len: self.len }
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let mut node = &*self.root;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries.binary_search_by(|(it, _)| it.borrow().cmp(key)).ok()?;
                    return Some(&entries[at].1);
                }
                Node::Branch(children) => node = &children[child(children, key)].1,
            }
        }
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let mut node = Arc::make_mut(&mut self.root);
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at = entries.binary_search_by(|(it, _)| it.borrow().cmp(key)).ok()?;
                    return Some(&mut entries[at].1);
                }
                Node::Branch(children) => {
                    let at = child(children, key);
                    node = Arc::make_mut(&mut children[at].1);
                }
            }
        }
    }

    /// Inserts a value, and returns the key's previous value.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let (before, split) = Arc::make_mut(&mut self.root).insert(key, value);
        if let Some((key, right)) = split {
            let left = Arc::clone(&self.root);
            self.root = Arc::new(Node::Branch(vec![(key.clone(), left), (key, right)]));
        }
        self.len += usize::from(before.is_none());
        before
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let value = Arc::make_mut(&mut self.root).remove(key)?;
        while let Node::Branch(children) = &*self.root
            && let [(_, only)] = &children[..]
        {
            self.root = Arc::clone(only);
        }
        self.len -= 1;
        Some(value)
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V> {
        Iter { above: Vec::new(), leaf: [].iter() }.down::<K>(&self.root, None)
    }

    /// Returns an iterator over the entries, starting at `key`.
    pub(crate) fn from<Q: Ord + ?Sized>(&self, key: &Q) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        Iter { above: Vec::new(), leaf: [].iter() }.down(&self.root, Some(key))
    }

    /// Returns the entry with the smallest key.
    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }
}

/// Returns the index of the child that would contain `key`.
fn child<K: Borrow<Q>, Q: Ord + ?Sized, C>(children: &[(K, C)], key: &Q) -> usize {
    children.partition_point(|(lowest, _)| lowest.borrow() <= key).saturating_sub(1)
}

/// The result of an insertion: the previous value and, if the node was split, its new right
/// sibling.
type Inserted<K, V> = (Option<V>, Option<Child<K, V>>);

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(children) => children.len(),
        }
    }

    fn insert(&mut self, key: K, value: V) -> Inserted<K, V> {
        match self {
            Self::Leaf(entries) => match entries.binary_search_by(|(it, _)| it.cmp(&key)) {
                Ok(at) => (Some(core::mem::replace(&mut entries[at].1, value)), None),
                Err(at) => {
                    let right = insert_at(entries, at, (key, value));
                    (None, right.map(|right| (right[0].0.clone(), Arc::new(Self::Leaf(right)))))
                }
            },
            Self::Branch(children) => {
                let at = child(children, &key);
                let (before, split) = Arc::make_mut(&mut children[at].1).insert(key, value);
                let right = split.and_then(|split| insert_at(children, at + 1, split));
                (before, right.map(|right| (right[0].0.clone(), Arc::new(Self::Branch(right)))))
            }
        }
    }

    fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => {
                let at = entries.binary_search_by(|(it, _)| it.borrow().cmp(key)).ok()?;
                Some(entries.remove(at).1)
            }
            Self::Branch(children) => {
                let at = child(children, key);
                let below = Arc::make_mut(&mut children[at].1);
                let value = below.remove(key)?;
                if below.len() == 0 {
                    children.remove(at);
                } else if below.len() < NARROW {
                    join(children, at);
                }
                Some(value)
            }
        }
    }
}

/// Inserts an item into a node. If the node is full, splits it and returns the items of the new
/// right sibling. Inserting keys in ascending order leaves every node full.
fn insert_at<T>(items: &mut Vec<T>, at: usize, item: T) -> Option<Vec<T>> {
    if items.len() < WIDTH {
        items.insert(at, item);
        return None;
    }
    if at == items.len() {
        return Some(vec![item]);
    }
    let mut right = items.split_off(WIDTH / 2);
    if at <= items.len() {
        items.insert(at, item);
    } else {
        right.insert(at - items.len(), item);
    }
    Some(right)
}

/// Merges a child with its neighbor if both fit into one node.
fn join<K: Ord + Clone, V: Clone>(children: &mut Vec<Child<K, V>>, at: usize) {
    let left = at.saturating_sub(1);
    if left + 1 >= children.len() || children[left].1.len() + children[left + 1].1.len() > WIDTH {
        return;
    }
    let (lowest, right) = children.remove(left + 1);
    match (Arc::make_mut(&mut children[left].1), Arc::unwrap_or_clone(right)) {
        (Node::Leaf(into), Node::Leaf(right)) => into.extend(right),
        (Node::Branch(into), Node::Branch(mut right)) => {
            // As a first child, its separator was unused and may be stale.
            right[0].0 = lowest;
            into.extend(right);
        }
        _ => unreachable!("all leaves are at the same depth"),
    }
}

/// An iterator over the entries in key order.
#[derive(Clone, Debug)]
pub(crate) struct Iter<'m, K, V> {
    above: Vec<std::slice::Iter<'m, Child<K, V>>>,
    leaf: std::slice::Iter<'m, (K, V)>,
}

impl<'m, K: Ord, V> Iter<'m, K, V> {
    /// Descends to the leaf that would contain `from`, or to the first leaf if `from` is `None`.
    fn down<Q: Ord + ?Sized>(mut self, mut node: &'m Node<K, V>, from: Option<&Q>) -> Self
    where
        K: Borrow<Q>,
    {
        loop {
            match node {
                Node::Leaf(entries) => {
                    let at =
                        from.map_or(0, |key| entries.partition_point(|(it, _)| it.borrow() < key));
                    self.leaf = entries[at..].iter();
                    return self;
                }
                Node::Branch(children) => {
                    let at = from.map_or(0, |key| child(children, key));
                    self.above.push(children[at + 1..].iter());
                    node = &children[at].1;
                }
            }
        }
    }
}

impl<'m, K: Ord, V> Iterator for Iter<'m, K, V> {
    type Item = (&'m K, &'m V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.leaf.next() {
                return Some((key, value));
            }
            let (_, node) = loop {
                match self.above.last_mut()?.next() {
                    Some(child) => break child,
                    None => self.above.pop(),
                };
            };
            let above = core::mem::take(&mut self.above);
            *self = Iter { above, leaf: [].iter() }.down::<K>(node, None);
        }
    }
}
