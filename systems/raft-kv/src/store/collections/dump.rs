//! Copies of keys, for `COPY` and `MOVE`.

use super::super::Database;
use super::super::deadlines::Deadline;
use super::CollectionMeta;
use super::elements::{Row, element_name};
use crate::operations::Expiry;

/// The contents of a key.
pub(in crate::store) struct KeyDump {
    value: Vec<u8>,
    collection: Option<(CollectionMeta, Vec<Row>)>,
    deadline: Option<Deadline>,
}

impl Database {
    pub(in crate::store) fn dump_key(&self, key: &[u8]) -> Option<KeyDump> {
        let value = self.value(key)?.to_vec();
        let collection = self
            .collections
            .metadata(key)
            .map(|head| (head, self.collections.rows(head).cloned().collect()));
        Some(KeyDump { value, collection, deadline: self.deadlines.get(key) })
    }

    /// Creates or replaces a key.
    pub(in crate::store) fn restore_key(&mut self, key: &[u8], dump: KeyDump) {
        self.set(key, &dump.value, Expiry::Never);
        if let Some((source, rows)) = dump.collection {
            let head = CollectionMeta { id: self.collections.create(source.kind).id, ..source };
            for (element, value) in rows {
                self.collections.put(head, element_name(&element), &value);
            }
            self.store_collection(key, head);
        }
        if let Some(deadline) = dump.deadline {
            self.deadlines.put(key.into(), deadline);
        }
    }
}
