//! The form in which replicas compare their states. Unlike a snapshot, it omits what differs
//! between versions: the elements of deleted collections, and the positions of list elements.

use squall_node::binary::{put_bytes, put_u64};

use super::snapshot::{join_cursor, split_cursor};
use super::{Database, Store, pair};
use crate::store::ValueType;

/// A cursor has the number of its table above this bit, and that table's own cursor below.
const TABLE_SHIFT: u32 = 60;

/// Writes the entry at `cursor`, and returns the next cursor unless that was the last entry.
pub(super) fn write_store(
    view: &mut Store,
    cursor: u64,
    sink: &mut dyn FnMut(&[u8]),
) -> Option<u64> {
    let (number, cursor) = split_cursor(cursor);
    if let Some(next) = write_entry(view.database_mut(number), cursor, sink) {
        return Some(join_cursor(number, next));
    }
    let (&next, _) = view.others.range(number + 1..).next()?;
    sink(&[next]);
    Some(join_cursor(next, 0))
}

fn write_entry(view: &mut Database, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
    let (table, at) = (cursor >> TABLE_SHIFT, cursor & ((1 << TABLE_SHIFT) - 1));
    let mut row = |name: &[u8], numbers: &[u64]| {
        let mut out = Vec::new();
        put_bytes(&mut out, name);
        numbers.iter().for_each(|number| put_u64(&mut out, *number));
        sink(&out);
    };
    let next = match table {
        0 => view.pairs.entry_at(at).map(|(entry, next)| {
            pair::write_row(entry, sink);
            next
        }),
        1 => view.deadlines.entry_at(at).map(|((key, deadline), next)| {
            row(key, &[deadline.due_ms, deadline.unix_ms]);
            next
        }),
        2 => view.versions.entry_at(at).map(|((key, version), next)| {
            row(key, &[version.time_us, version.tie]);
            next
        }),
        3 => view.collections.metadata.entry_at(at).map(|((key, head), next)| {
            row(key, &[head.id, head.kind as u64, head.count]);
            view.compared_lists
                .extend((head.kind == ValueType::List).then(|| head.id.to_be_bytes()));
            next
        }),
        4 => view.collections.elements.entry_at(at).map(|((name, value), next)| {
            if !view.collections.is_dropped(name) {
                let list = name.first_chunk().filter(|id| view.compared_lists.contains(*id));
                sink(list.map_or(name, |id| id));
                sink(value);
            }
            next
        }),
        _ => return None,
    };
    Some(next.map_or((table + 1) << TABLE_SHIFT, |next| table << TABLE_SHIFT | next))
}
