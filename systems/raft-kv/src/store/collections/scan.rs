//! `HSCAN`, `SSCAN` and `ZSCAN`. The cursor is a prefix of a name's hash, so an element that exists
//! throughout a scan is always returned.

use std::sync::Arc;

use squall_node::{Refusal, hash_bytes};
use squall_replica::Table;

use super::super::glob::Pattern;
use super::elements::{CollectionMeta, Collections, Element, element_name};
use super::sorted::BY_MEMBER;
use crate::store::ValueType;

/// A collection is indexed from this size on. Each page of a smaller one visits all its elements.
const INDEX_THRESHOLD: u64 = 256;
/// Maximum size of a page in bytes, unless it has only one element.
const PAGE_BYTES_MAX: usize = 8 << 20;
/// Bounds the work for a page whose pattern matches few elements.
const VISITS_PER_RESULT_MAX: usize = 10;
/// Number of hash bits in a cursor, limited because some clients store cursors as floats.
const CURSOR_BITS: u32 = 53;

/// A collection's id, an element's cursor, and that element's key in [`Collections::elements`].
type Entry = (u64, u64, Arc<[u8]>);

/// The elements of large collections in the order of their cursors. It is derived from the data,
/// and is not stored in snapshots.
#[derive(Clone, Debug, Default)]
pub(in crate::store) struct ScanIndex(Table<Entry, ()>);

/// Returns the name under which a scan returns the element with this key, if it does.
fn name_in_scan(head: CollectionMeta, key: &[u8]) -> Option<&[u8]> {
    match head.kind {
        ValueType::SortedSet => element_name(key).strip_prefix(&[BY_MEMBER]),
        ValueType::List | ValueType::Stream => None,
        _ => Some(element_name(key)),
    }
}

pub(super) fn index_entry(head: CollectionMeta, key: &Arc<[u8]>) -> Option<Entry> {
    let cursor = hash_bytes(name_in_scan(head, key)?) >> (u64::BITS - CURSOR_BITS);
    Some((head.id, cursor, Arc::clone(key)))
}

/// Returns a lower bound for the entries of a collection.
fn lower_bound(id: u64) -> Entry {
    (id, 0, Arc::default())
}

impl ScanIndex {
    fn iter_from(&self, number: u64, cursor: u64) -> impl Iterator<Item = &Entry> {
        let entries = self.0.range_from(&(number, cursor, Arc::default())).map(|(entry, ())| entry);
        entries.take_while(move |entry| entry.0 == number)
    }

    pub(super) fn is_indexed(&self, head: CollectionMeta) -> bool {
        !matches!(head.kind, ValueType::List | ValueType::Stream)
            && !self.0.is_empty()
            && self.iter_from(head.id, 0).next().is_some()
    }

    pub(super) fn remove(&mut self, head: CollectionMeta, key: &Arc<[u8]>) {
        if !self.0.is_empty() {
            index_entry(head, key).inspect(|entry| drop(self.0.remove(entry)));
        }
    }

    /// Removes entries, all of which must be in the index.
    pub(super) fn remove_all(&mut self, head: CollectionMeta, mut entries: Vec<Entry>) {
        entries.sort_unstable();
        if !head.is_pass_cheaper(entries.len()) {
            for entry in entries {
                self.0.remove(&entry);
            }
            return;
        }

        let mut entries = entries.into_iter().peekable();
        self.0.remove_where(&lower_bound(head.id), &lower_bound(head.id + 1), |(entry, ())| {
            entries.next_if_eq(entry).is_some()
        });
        assert!(entries.next().is_none(), "an index has every element of its collection");
    }

    /// Frees up to `count` entries of a deleted collection.
    pub(super) fn sweep(&mut self, number: u64, count: usize) {
        let next_batch = self.iter_from(number, 0).nth(count).cloned();
        let end = next_batch.unwrap_or_else(|| lower_bound(number + 1));
        self.0.remove_where(&lower_bound(number), &end, |_| true);
    }
}

impl Collections {
    /// Records a new element.
    pub(super) fn index_element(&mut self, head: CollectionMeta, key: &Arc<[u8]>) {
        match index_entry(head, key) {
            Some(entry) if self.scan_index.is_indexed(head) => {
                self.scan_index.0.insert(entry, ());
            }
            Some(_) => self.index_if_large(head),
            None => {}
        }
    }

    pub(super) fn index_if_large(&mut self, head: CollectionMeta) {
        if head.count < INDEX_THRESHOLD || matches!(head.kind, ValueType::List | ValueType::Stream)
        {
            return;
        }

        let entries = self.sorted_entries(head);
        let index = &mut self.scan_index.0;
        if index.range_from(&lower_bound(head.id)).next().is_none() {
            index.append(entries.into_iter().map(|entry| (entry, ())));
        } else {
            for entry in entries {
                index.insert(entry, ());
            }
        }
    }

    fn sorted_entries(&self, head: CollectionMeta) -> Vec<Entry> {
        let mut entries: Vec<_> =
            self.rows(head).filter_map(|(key, _)| index_entry(head, key)).collect();
        entries.sort_unstable();
        entries
    }

    /// Returns the next cursor and a page of the elements that match a pattern.
    pub(super) fn scan_page(
        &self,
        head: CollectionMeta,
        (cursor, pattern, count): (u64, Option<Vec<u8>>, usize),
    ) -> Result<(u64, Vec<Element<'_>>), Refusal> {
        let pattern = Pattern::new(pattern.as_deref())?;
        let small =
            if self.scan_index.is_indexed(head) { Vec::new() } else { self.sorted_entries(head) };
        let small = small.iter().filter(|entry| entry.1 >= cursor);
        let (mut parts, mut bytes, mut last, mut next) = (Vec::new(), 0, None, 0);
        let entries = self.scan_index.iter_from(head.id, cursor).chain(small);
        for (visited, (_, at, key)) in entries.enumerate() {
            let Some((key, value)) = self.elements.get(key) else { continue };
            bytes += key.len() + value.len();
            let is_full = parts.len() >= count
                || visited / VISITS_PER_RESULT_MAX >= count
                || bytes > PAGE_BYTES_MAX;
            // Elements with the same cursor value must be on the same page.
            if is_full && last.is_some_and(|it| it < *at) {
                next = *at;
                break;
            }
            last = Some(*at);
            let name = name_in_scan(head, key).filter(|name| pattern.matches(name));
            parts.extend(name.map(|name| (name, &**value)));
        }
        pattern.check_budget((next, parts))
    }
}
