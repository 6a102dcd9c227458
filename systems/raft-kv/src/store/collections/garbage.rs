//! Frees the elements of deleted collections.
//!
//! A small collection is freed at once. A large one would stall the member, so its elements stay in
//! the table as garbage, which counts toward the memory limit. The member frees it between
//! requests, and each write frees as much as it adds. Replicas thus differ in their garbage, and no
//! result or digest may depend on it.

use super::elements::{Collections, Row, element_name, element_size};

/// A deletion frees this many elements itself, as Redis's `UNLINK` does.
const EAGER_ELEMENTS_MAX: usize = 64;

impl Collections {
    /// Deletes the collection at `key`, if there is one.
    pub(in crate::store) fn delete_collection(&mut self, key: &[u8]) {
        let Some(head) = self.take_metadata(key) else { return };
        let bytes = self.sizes.get(head.id);
        if bytes == 0 {
            return;
        }

        self.sizes.adjust_total(head.id, 0, bytes);
        self.garbage_bytes += bytes;
        if !self.free_elements(head.id, EAGER_ELEMENTS_MAX, usize::MAX) {
            self.dropped.insert(head.id, ());
        }
    }

    /// Frees at least `bytes` of garbage, or all of it. Returns the freed size.
    pub(in crate::store) fn free_garbage(&mut self, bytes: usize) -> usize {
        let before = self.garbage_bytes;
        let goal = before.saturating_sub(bytes);
        while self.garbage_bytes > goal {
            let &(id, ()) = self.dropped.iter().next().expect("garbage belongs to a collection");
            if self.free_elements(id, usize::MAX, self.garbage_bytes - goal) {
                self.dropped.remove(&id);
            }
        }
        before - self.garbage_bytes
    }

    /// Returns whether the element with this key belongs to a deleted collection.
    pub(in crate::store) fn is_dropped(&self, key: &[u8]) -> bool {
        key.first_chunk().is_none_or(|id| self.dropped.get(&u64::from_be_bytes(*id)).is_some())
    }

    pub(super) fn live_elements(&self) -> impl Iterator<Item = &Row> {
        self.elements.iter().filter(|(key, _)| !self.is_dropped(key))
    }

    /// Frees elements of a deleted collection until a limit is reached. Returns whether none is
    /// left.
    fn free_elements(&mut self, id: u64, count_max: usize, bytes_max: usize) -> bool {
        let start = id.to_be_bytes();
        let end = (id + 1).to_be_bytes();

        let mut count = 0;
        let mut bytes = 0;
        let mut first_kept = None;
        for (key, value) in self.elements.span(&start[..], &end[..]) {
            if count == count_max || bytes >= bytes_max {
                first_kept = Some(key.clone());
                break;
            }
            count += 1;
            bytes += element_size(element_name(key), value);
        }

        self.elements.remove_where(&start[..], first_kept.as_deref().unwrap_or(&end), |_| true);
        // The index has at most one entry for each element, so it is never left behind.
        self.scan_index.sweep(id, count);
        self.garbage_bytes -= bytes;
        first_kept.is_none()
    }
}
