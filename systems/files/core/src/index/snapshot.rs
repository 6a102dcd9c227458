//! Snapshots of the index: all rows, table by table, each with its length.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_node::WireError;
use squall_node::binary::put_bytes;
use squall_replica::{SnapshotSource, Table};

use super::commands::metadata_bytes;
use super::{Index, MultipartUpload, Object, Writer};
use crate::{ExtentId, Layout, decode, encode};

/// A cursor has the number of its table above this bit, and that table's own cursor below.
const TABLE_SHIFT: u32 = 60;

#[derive(Serialize, Deserialize)]
enum Row {
    Bucket(String, u64),
    Object(String, Object),
    Upload((String, u64), MultipartUpload),
    Part((u64, u16), Object),
    Extent(ExtentId, Layout),
    Writer(u8, Writer),
    End(u64),
    Setting(String, String),
}

fn row_at<K, V>(table: &Table<K, V>, at: u64, make: fn(&K, &V) -> Row) -> Option<(Row, u64)> {
    table.entry_at(at).map(|((key, value), next)| (make(key, value), next))
}

impl Index {
    /// Writes the row at `cursor`, and returns the next cursor unless that was the last row.
    pub(super) fn write_row(&self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        let (table, at) = (cursor >> TABLE_SHIFT, cursor & ((1 << TABLE_SHIFT) - 1));
        let found = match table {
            0 => row_at(&self.buckets, at, |name, time_ms| Row::Bucket(name.clone(), *time_ms)),
            1 => row_at(&self.objects, at, |path, it| {
                Row::Object(path.to_string(), Object::clone(it))
            }),
            2 => row_at(&self.uploads, at, |key, it| {
                Row::Upload(key.clone(), MultipartUpload::clone(it))
            }),
            3 => row_at(&self.parts, at, |key, part| Row::Part(*key, Object::clone(part))),
            4 => row_at(&self.extents, at, |id, layout| Row::Extent(*id, layout.clone())),
            5 => row_at(&self.writers, at, |member, writer| Row::Writer(*member, writer.clone())),
            6 => row_at(&self.settings, at, |path, it| Row::Setting(path.clone(), (**it).into())),
            _ => Some((Row::End(self.applied), 0)),
        };
        let Some((row, next)) = found else { return Some((table + 1) << TABLE_SHIFT) };
        let mut bytes = Vec::new();
        put_bytes(&mut bytes, &encode(&row));
        sink(&bytes);
        (!matches!(row, Row::End(_))).then_some(table << TABLE_SHIFT | next)
    }

    /// Reads one row, and returns whether more follow.
    pub(super) fn read_row(&mut self, from: &mut SnapshotSource<'_>) -> Result<bool, WireError> {
        match decode(&mut &from.bytes()?[..])? {
            Row::Bucket(name, time_ms) => drop(self.buckets.insert(name, time_ms)),
            Row::Object(path, object) => self.set_object(&path, Some(object)),
            Row::Upload(key, upload) => {
                self.text_bytes += metadata_bytes(&key.0, &upload.headers);
                self.uploads.insert(key, Arc::new(upload));
            }
            Row::Part(key, part) => drop(self.parts.insert(key, Arc::new(part))),
            Row::Extent(id, layout) => drop(self.extents.insert(id, layout)),
            Row::Writer(member, writer) => drop(self.writers.insert(member, writer)),
            Row::Setting(path, document) => self.set_setting_unchecked(&path, Some(&document)),
            Row::End(applied) => {
                self.applied = applied;
                return Ok(false);
            }
        }
        Ok(true)
    }
}
