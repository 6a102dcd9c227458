//! Storage for the elements ("parts") of all collections.

use std::sync::Arc;

use squall_node::binary::{put_bytes, put_u64};
use squall_node::{WireError, hash_bytes, mix};
use squall_replica::{SnapshotSource, Span, Table};

use super::super::usage::{CollectionSizes, ENTRY_BYTES};
use super::scan::{ScanIndex, index_entry};
use crate::store::ValueType;

/// A search for one element costs about as much as visiting this many consecutive ones.
const VISITS_PER_SEARCH: usize = 24;

/// An element's name and value.
pub(super) type Element<'s> = (&'s [u8], &'s [u8]);
/// An element's key in [`Collections::elements`], and its value.
pub(super) type Row = (Arc<[u8]>, Arc<[u8]>);
pub(super) type Rows<'s> = Span<'s, Arc<[u8]>, Arc<[u8]>>;

/// The metadata of a collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) struct CollectionMeta {
    /// The collection's unique id, which is never reused.
    pub(in crate::store) id: u64,
    pub(in crate::store) kind: ValueType,
    pub(in crate::store) count: u64,
    /// The position of a list's first element. The others follow consecutively.
    pub(in crate::store) first: i64,
}

impl CollectionMeta {
    /// Returns whether one pass over the collection is cheaper than this many searches.
    pub(super) fn is_pass_cheaper(self, searches: usize) -> bool {
        searches > 1 && searches >= self.len() / VISITS_PER_SEARCH
    }

    fn stream_count(self) -> usize {
        usize::from(self.kind == ValueType::Stream)
    }
}

/// - `metadata` contains the keys that hold a collection.
/// - Each key in `elements` starts with the id of its collection. The rest of the key, and thus the
///   order of the elements, depends on the collection's type.
/// - Collections in `dropped` have been deleted, but some of their elements have not been freed
///   yet.
#[derive(Clone, Debug, Default)]
pub(in crate::store) struct Collections {
    pub(in crate::store) metadata: Table<Arc<[u8]>, CollectionMeta>,
    pub(in crate::store) elements: Table<Arc<[u8]>, Arc<[u8]>>,
    pub(in crate::store) dropped: Table<u64, ()>,
    /// The id of the most recently created collection.
    pub(in crate::store) last_id: u64,
    /// Memory used by the collections, excluding those in `dropped`.
    pub(in crate::store) sizes: CollectionSizes,
    /// Memory used by the remaining elements of the collections in `dropped`.
    pub(in crate::store) garbage_bytes: usize,
    pub(in crate::store) stream_count: usize,
    pub(super) scan_index: ScanIndex,
}

impl PartialEq for Collections {
    fn eq(&self, other: &Self) -> bool {
        self.last_id == other.last_id
            && self.metadata == other.metadata
            && self.sizes == other.sizes
            && self.live_elements().eq(other.live_elements())
    }
}

fn element_key(number: u64, name: &[u8]) -> Vec<u8> {
    [&number.to_be_bytes()[..], name].concat()
}

/// Returns the name in an element's key.
pub(super) fn element_name(key: &[u8]) -> &[u8] {
    &key[size_of::<u64>()..]
}

/// Returns the lowest name that is greater than `name`.
pub(super) fn name_after(name: &[u8]) -> Vec<u8> {
    [name, &[0]].concat()
}

/// Returns the memory used by one element.
pub(super) const fn element_size(name: &[u8], value: &[u8]) -> usize {
    name.len() + value.len() + ENTRY_BYTES
}

impl Collections {
    pub(in crate::store) fn is_unused(&self) -> bool {
        self.last_id == 0
    }

    pub(in crate::store) fn contains_key(&self, key: &[u8]) -> bool {
        self.metadata(key).is_some()
    }

    pub(in crate::store) fn metadata(&self, key: &[u8]) -> Option<CollectionMeta> {
        if self.metadata.is_empty() {
            return None;
        }
        self.metadata.get(key).map(|(_, head)| *head)
    }

    pub(super) fn create(&mut self, kind: ValueType) -> CollectionMeta {
        self.last_id += 1;
        CollectionMeta { id: self.last_id, kind, count: 0, first: 0 }
    }

    pub(in crate::store) fn put_metadata(&mut self, key: &[u8], head: CollectionMeta) {
        if let Some(old) = self.metadata.get_mut(key) {
            self.stream_count -= old.stream_count();
            *old = head;
        } else {
            self.metadata.insert(key.into(), head);
        }
        self.stream_count += head.stream_count();
    }

    /// Detaches the collection from `key`, so that it can be moved to another key.
    pub(in crate::store) fn take_metadata(&mut self, key: &[u8]) -> Option<CollectionMeta> {
        if self.metadata.is_empty() {
            return None;
        }
        let (_, head) = self.metadata.remove(key)?;
        self.stream_count -= head.stream_count();
        Some(head)
    }

    pub(in crate::store) fn clear(&mut self) {
        *self = Self { last_id: self.last_id, ..Self::default() };
    }

    /// Mixes a hash of all collections into `sum`.
    pub(in crate::store) fn digest(&self, sum: u64) -> u64 {
        let part = |sum: u64, (name, value): &(Arc<[u8]>, Arc<[u8]>)| {
            mix(sum ^ mix(hash_bytes(name)) ^ hash_bytes(value))
        };
        let head = |sum: u64, (key, head): &(Arc<[u8]>, CollectionMeta)| {
            let own = mix(head.id) ^ head.count ^ head.first.cast_unsigned();
            mix(sum ^ mix(hash_bytes(key)) ^ own)
        };
        self.metadata.iter().fold(self.live_elements().fold(sum, part), head)
    }

    pub(super) fn get(&self, head: CollectionMeta, name: &[u8]) -> Option<&[u8]> {
        self.elements.get(&element_key(head.id, name)[..]).map(|(_, value)| &**value)
    }

    /// Inserts or replaces an element, and returns whether it is new.
    pub(super) fn put(&mut self, head: CollectionMeta, name: &[u8], value: &[u8]) -> bool {
        let key: Arc<[u8]> = element_key(head.id, name).into();
        // The default value needs no allocation.
        let stored = if value.is_empty() { Arc::default() } else { value.into() };
        let old = self.elements.insert(Arc::clone(&key), stored);
        if old.is_none() {
            self.index_element(head, &key);
        }
        let removed = old.as_ref().map_or(0, |(_, old)| element_size(name, old));
        self.sizes.adjust(head.id, element_size(name, value), removed);
        old.is_none()
    }

    pub(super) fn remove(&mut self, head: CollectionMeta, name: &[u8]) -> Option<Arc<[u8]>> {
        let (key, value) = self.elements.remove(&element_key(head.id, name)[..])?;
        self.scan_index.remove(head, &key);
        self.sizes.adjust(head.id, 0, element_size(name, &value));
        Some(value)
    }

    /// Stores all elements of the newest collection, which must come in the order of their names.
    pub(super) fn fill(
        &mut self,
        head: CollectionMeta,
        elements: impl Iterator<Item = (impl AsRef<[u8]>, Arc<[u8]>)>,
    ) {
        assert_eq!(head.id, self.last_id, "only the newest collection is at the end of the table");

        let mut key = element_key(head.id, &[]);
        let mut total_size = 0;
        self.elements.append(elements.map(|(name, value)| {
            let size = element_size(name.as_ref(), &value);
            total_size += size;
            self.sizes.element_max = self.sizes.element_max.max(size);

            key.truncate(size_of::<u64>());
            key.extend_from_slice(name.as_ref());
            (key[..].into(), value)
        }));
        self.sizes.adjust_total(head.id, total_size, 0);
        self.index_if_large(head);
    }

    /// Visits the elements from the name `start` up to, but excluding, `end`, and removes those
    /// for which `should_remove` returns `true`. Returns their number.
    pub(super) fn remove_where(
        &mut self,
        head: CollectionMeta,
        start: &[u8],
        end: &[u8],
        should_remove: &mut dyn FnMut(Element<'_>) -> bool,
    ) -> usize {
        let start = element_key(head.id, start);
        let end = element_key(head.id, end);
        let is_indexed = self.scan_index.is_indexed(head);

        let old_len = self.elements.len();
        let mut total_size = 0;
        let mut index_entries = Vec::new();
        self.elements.remove_where(&start[..], &end[..], |(key, value)| {
            if !should_remove((element_name(key), value)) {
                return false;
            }
            total_size += element_size(element_name(key), value);
            if is_indexed {
                index_entries.extend(index_entry(head, key));
            }
            true
        });

        self.scan_index.remove_all(head, index_entries);
        self.sizes.adjust_total(head.id, 0, total_size);
        old_len - self.elements.len()
    }

    /// Returns the values from the name `start` up to, but excluding, `end`. The caller may only
    /// exchange them, which preserves the size of the collection.
    pub(super) fn values_to_reorder(
        &mut self,
        head: CollectionMeta,
        start: &[u8],
        end: &[u8],
    ) -> Vec<&mut Arc<[u8]>> {
        self.elements.values_mut(&element_key(head.id, start)[..], &element_key(head.id, end)[..])
    }

    /// Iterates over a collection's elements in order, starting at `name`.
    pub(super) fn iter_from<'s>(
        &'s self,
        head: CollectionMeta,
        name: &[u8],
    ) -> impl Iterator<Item = Element<'s>> + use<'s> {
        let begin = head.id.to_be_bytes();
        let parts = self.elements.range_from(&element_key(head.id, name)[..]);
        let parts = parts.take_while(move |(name, _)| name.starts_with(&begin));
        parts.map(|(name, value)| (&name[8..], &**value))
    }

    /// Returns all elements of a collection.
    pub(super) fn rows(&self, head: CollectionMeta) -> Rows<'_> {
        self.elements.span(&head.id.to_be_bytes()[..], &(head.id + 1).to_be_bytes()[..])
    }

    /// Returns the elements from the name `start` up to, but excluding, `end`.
    pub(super) fn rows_between(&self, head: CollectionMeta, start: &[u8], end: &[u8]) -> Rows<'_> {
        self.elements.span(&element_key(head.id, start)[..], &element_key(head.id, end)[..])
    }
}

/// Snapshot encoding: a header for all collections, the elements, the number of keys that hold a
/// collection, and those keys.
impl Collections {
    pub(in crate::store) fn write_header(&self, out: &mut Vec<u8>) {
        put_u64(out, self.last_id);
        put_u64(out, self.dropped.len() as u64);
        self.dropped.iter().for_each(|(number, ())| put_u64(out, *number));
        put_u64(out, self.elements.len() as u64);
    }

    /// Reads the header, and returns the number of elements that follow.
    pub(in crate::store) fn read_header(
        &mut self,
        from: &mut SnapshotSource<'_>,
    ) -> Result<u64, WireError> {
        self.last_id = from.u64()?;
        for _ in 0..from.u64()? {
            self.dropped.insert(from.u64()?, ());
        }
        from.u64()
    }

    /// Writes the element at `cursor` and returns the next cursor. After the last element, writes
    /// the number of keys.
    pub(in crate::store) fn write_element(
        &mut self,
        cursor: u64,
        out: &mut Vec<u8>,
    ) -> Option<u64> {
        let Some(((name, value), next)) = self.elements.entry_at(cursor) else {
            put_u64(out, self.metadata.len() as u64);
            return None;
        };
        put_bytes(out, name);
        put_bytes(out, value);
        self.elements.release(next);
        Some(next)
    }

    /// Reads one element, if any remain, and returns the remaining count.
    pub(in crate::store) fn read_element(
        &mut self,
        left: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        let Some(left) = left.checked_sub(1) else { return Ok(None) };
        let (name, value) = (from.bytes()?, from.bytes()?);
        if let Some((id, name)) = name.split_first_chunk() {
            let id = u64::from_be_bytes(*id);
            let size = element_size(name, &value);
            match self.dropped.get(&id) {
                Some(_) => self.garbage_bytes += size,
                None => self.sizes.adjust(id, size, 0),
            }
        }
        self.elements.insert(name.into(), value.into());
        Ok(Some(left))
    }

    pub(in crate::store) fn write_metadata(&self, cursor: u64, out: &mut Vec<u8>) -> Option<u64> {
        let ((key, head), next) = self.metadata.entry_at(cursor)?;
        put_bytes(out, key);
        put_u64(out, head.id);
        put_u64(out, head.kind as u64);
        put_u64(out, head.count);
        put_u64(out, head.first.cast_unsigned());
        Some(next)
    }

    pub(in crate::store) fn read_metadata(
        &mut self,
        left: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        let Some(left) = left.checked_sub(1) else { return Ok(None) };
        let (key, id) = (from.bytes()?, from.u64()?);
        let kind = ValueType::decode(from.u64()?)?;
        let (count, first) = (from.u64()?, from.u64()?.cast_signed());
        let head = CollectionMeta { id, kind, count, first };
        self.put_metadata(&key, head);
        self.index_if_large(head);
        Ok(Some(left))
    }
}
