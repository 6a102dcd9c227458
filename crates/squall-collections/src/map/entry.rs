//! Updates or inserts a value with a single search.

use super::{Position, SortedMap};

/// A key's place in a map, whether or not the key is present.
#[derive(Debug)]
pub struct Entry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    key: K,
    found: Result<Position, Position>,
}

impl<K: Ord, V> SortedMap<K, V> {
    /// Returns the entry of a key.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry { found: self.search(&key), map: self, key }
    }
}

impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the value, after inserting the result of `make` if the key is absent.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        self.or_insert_with_key(|_| make())
    }

    /// Like [`Entry::or_insert_with`], but passes the key to `make`.
    pub fn or_insert_with_key(self, make: impl FnOnce(&K) -> V) -> &'a mut V {
        let at = match self.found {
            Ok(at) => at,
            Err(at) => {
                let value = make(&self.key);
                self.map.insert_at(at, (self.key, value))
            }
        };
        &mut self.map.entry_at(at).1
    }

    /// Returns the value, after inserting `value` if the key is absent.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// Returns the value, after inserting the default if the key is absent.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Modifies the value if the key is present.
    pub fn and_modify(self, modify: impl FnOnce(&mut V)) -> Self {
        if let Ok(at) = self.found {
            modify(&mut self.map.entry_at(at).1);
        }
        self
    }
}
