//! The snapshot format: the number of pairs, followed by the pairs. Optional sections, such as
//! deadlines and watches, come first, each behind a marker that older versions read as a truncated
//! snapshot. Those versions then stop, rather than keep keys that the other members expire.
//!
//! Database 0 comes last. Each other one precedes it in the same format, behind its number.

use squall_node::WireError;
use squall_node::binary::{put_bytes, put_u64};
use squall_replica::SnapshotSource;
use squall_replica::groups::Version;

use super::deadlines::Deadline;
use super::pair;
use super::{Database, Store};
use crate::operations::EventClasses;
use crate::operations::databases::DATABASE_COUNT;

/// Marker in place of the pair count: a section of deadlines follows.
const WITH_DEADLINES: u64 = u64::MAX;
/// Marker in place of the pair count: the changes to watched keys follow, and then the rest of the
/// snapshot.
const WITH_WATCHES: u64 = u64::MAX - 1;
/// Marker in place of the pair count: the elements of collections follow, and then the keys that
/// hold them.
const WITH_COLLECTIONS: u64 = u64::MAX - 2;
/// Marker that precedes all others: the notification classes and key versions follow.
const WITH_VERSIONS: u64 = u64::MAX - 3;
/// Marker at the start of a database other than 0: its number follows.
const WITH_DATABASE: u64 = u64::MAX - 4;
/// A store's cursor has a database's number from this bit on, and that database's cursor around it.
const DATABASE_SHIFT: u32 = 52;
/// The cursor for the start of a database after the first.
const NEXT_DATABASE: u64 = 1 << 58;
/// One step reads this many pairs, but stops after a value that is not small.
const PAIRS_PER_READ: u64 = 64;
const SMALL_VALUE_BYTES: usize = 4 << 10;
/// Cursor flag for the section of deadlines.
const DEADLINES_FLAG: u64 = 1 << 63;
/// Cursor flags for the sections of collection elements and collection keys.
const ELEMENTS_FLAG: u64 = 1 << 62;
const COLLECTION_KEYS_FLAG: u64 = 1 << 61;
/// The cursor for the section after the collections.
const AFTER_COLLECTIONS: u64 = 1 << 60;
/// Cursor flag for the section of versions.
const VERSIONS_FLAG: u64 = 1 << 59;

pub(super) const fn split_cursor(cursor: u64) -> (u8, u64) {
    let mask = (DATABASE_COUNT as u64 - 1) << DATABASE_SHIFT;
    (((cursor & mask) >> DATABASE_SHIFT).to_le_bytes()[0], cursor & !mask)
}

pub(super) const fn join_cursor(database: u8, cursor: u64) -> u64 {
    (database as u64) << DATABASE_SHIFT | cursor
}

/// Writes one entry of a view to `sink`, and returns the next cursor.
pub(super) fn write_store(
    view: &mut Store,
    cursor: u64,
    sink: &mut dyn FnMut(&[u8]),
) -> Option<u64> {
    let cursor = cursor & !NEXT_DATABASE;
    let Some(mut other) = view.others.first_entry() else {
        return write_entry(&mut view.first, cursor, sink);
    };
    if cursor == 0 {
        sink(&[WITH_DATABASE, u64::from(*other.key())].map(u64::to_le_bytes).concat());
    }
    write_entry(other.get_mut(), cursor, sink).or_else(|| {
        other.remove();
        Some(NEXT_DATABASE)
    })
}

/// Reads one entry, and returns the next cursor.
pub(super) fn read_store(
    state: &mut Store,
    cursor: u64,
    from: &mut SnapshotSource<'_>,
) -> Result<Option<u64>, WireError> {
    let ((mut number, cursor), mut first) = (split_cursor(cursor & !NEXT_DATABASE), None);
    if cursor == 0 {
        first = Some(from.u64()?).filter(|first| *first != WITH_DATABASE);
        if first.is_none() {
            let valid =
                u8::try_from(from.u64()?).ok().filter(|it| (1..DATABASE_COUNT).contains(it));
            number =
                valid.ok_or_else(|| WireError::Malformed("invalid database number".to_owned()))?;
        }
    }
    Ok(match read_entry(state.database_mut(number), cursor, first, from)? {
        Some(next) => Some(join_cursor(number, next)),
        None => (number > 0).then_some(NEXT_DATABASE),
    })
}

fn write_entry(view: &mut Database, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
    let mut out = Vec::new();
    if cursor == 0 && (!view.versions.is_empty() || view.events.classes != EventClasses::default())
    {
        let begin = [WITH_VERSIONS, view.events.classes.0.into(), view.versions.len() as u64];
        begin.into_iter().for_each(|number| put_u64(&mut out, number));
        sink(&out);
        return Some(VERSIONS_FLAG);
    }
    if cursor & VERSIONS_FLAG == 0 {
        return write_keys(view, cursor, sink);
    }
    let Some(((key, version), next)) = view.versions.entry_at(cursor & !VERSIONS_FLAG) else {
        return write_keys(view, 0, sink);
    };
    put_bytes(&mut out, key);
    put_u64(&mut out, version.time_us);
    put_u64(&mut out, version.tie);
    sink(&out);
    Some(next | VERSIONS_FLAG)
}

/// Writes one entry of the sections after the versions, and returns the next cursor.
fn write_keys(view: &mut Database, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
    let mut out = Vec::new();
    if cursor == 0 && view.watches.is_enabled {
        put_u64(&mut out, WITH_WATCHES);
        let buckets = view.watches.buckets();
        put_u64(&mut out, buckets.len() as u64);
        for (group, changed) in buckets {
            put_u64(&mut out, group);
            put_u64(&mut out, changed);
        }
    }
    if cursor == 0 && !view.collections.is_unused() {
        put_u64(&mut out, WITH_COLLECTIONS);
        view.collections.write_header(&mut out);
        sink(&out);
        return Some(ELEMENTS_FLAG);
    }
    if cursor & ELEMENTS_FLAG != 0 {
        let next = view.collections.write_element(cursor & !ELEMENTS_FLAG, &mut out);
        sink(&out);
        return Some(next.map_or(COLLECTION_KEYS_FLAG, |next| next | ELEMENTS_FLAG));
    }
    if cursor & COLLECTION_KEYS_FLAG != 0 {
        let next = view.collections.write_metadata(cursor & !COLLECTION_KEYS_FLAG, &mut out);
        sink(&out);
        return Some(next.map_or(AFTER_COLLECTIONS, |next| next | COLLECTION_KEYS_FLAG));
    }
    let cursor = if cursor == AFTER_COLLECTIONS { 0 } else { cursor };
    if cursor == 0 && view.deadlines.len() > 0 {
        put_u64(&mut out, WITH_DEADLINES);
        put_u64(&mut out, view.deadlines.now_ms);
        put_u64(&mut out, view.deadlines.len() as u64);
        sink(&out);
        return Some(DEADLINES_FLAG);
    }
    let mut cursor = cursor;
    if cursor & DEADLINES_FLAG != 0 {
        if let Some(((key, deadline), next)) = view.deadlines.entry_at(cursor & !DEADLINES_FLAG) {
            put_bytes(&mut out, key);
            put_u64(&mut out, deadline.due_ms);
            put_u64(&mut out, deadline.unix_ms);
            sink(&out);
            return Some(next | DEADLINES_FLAG);
        }
        cursor = 0;
    }
    if cursor == 0 {
        put_u64(&mut out, view.pairs.len() as u64);
        sink(&out);
    }
    let (row, next) = view.pairs.entry_at(cursor)?;
    pair::write_row(row, sink);
    view.pairs.release(next);
    Some(next)
}

/// Reads one entry. The cursor holds the number of entries remaining in the current section.
/// `first` is the database's first number, if the caller has already read it.
fn read_entry(
    state: &mut Database,
    cursor: u64,
    first: Option<u64>,
    from: &mut SnapshotSource<'_>,
) -> Result<Option<u64>, WireError> {
    if cursor & ELEMENTS_FLAG != 0 {
        let left = state.collections.read_element(cursor & !ELEMENTS_FLAG, from)?;
        return Ok(Some(match left {
            Some(left) => left | ELEMENTS_FLAG,
            None => from.u64()? | COLLECTION_KEYS_FLAG,
        }));
    }
    if cursor & COLLECTION_KEYS_FLAG != 0 {
        let left = state.collections.read_metadata(cursor & !COLLECTION_KEYS_FLAG, from)?;
        return Ok(Some(left.map_or(AFTER_COLLECTIONS, |left| left | COLLECTION_KEYS_FLAG)));
    }
    if cursor & VERSIONS_FLAG != 0 && cursor != VERSIONS_FLAG {
        let (key, version) = (from.bytes()?, Version { time_us: from.u64()?, tie: from.u64()? });
        state.versions.insert(key.into(), version);
        return Ok(Some(cursor - 1));
    }
    let cursor = cursor & !VERSIONS_FLAG;
    if cursor == 0 || cursor == DEADLINES_FLAG || cursor == AFTER_COLLECTIONS {
        let mut count = first.map_or_else(|| from.u64(), Ok)?;
        if cursor == 0 && count == WITH_VERSIONS {
            state.events.classes = EventClasses(u16::try_from(from.u64()?).unwrap_or(0));
            return Ok(Some(from.u64()? | VERSIONS_FLAG));
        }
        if cursor == 0 && count == WITH_WATCHES {
            state.watches.is_enabled = true;
            for _ in 0..from.u64()? {
                state.watches.last_change.insert(from.u64()?, from.u64()?);
            }
            count = from.u64()?;
        }
        if cursor == 0 && count == WITH_COLLECTIONS {
            return Ok(Some(state.collections.read_header(from)? | ELEMENTS_FLAG));
        }
        if cursor != DEADLINES_FLAG && count == WITH_DEADLINES {
            state.deadlines.now_ms = from.u64()?;
            return Ok(Some(from.u64()? | DEADLINES_FLAG));
        }
        return Ok(Some(count).filter(|&count| count > 0));
    }
    let key = from.bytes()?;
    if cursor & DEADLINES_FLAG != 0 {
        let deadline = Deadline { due_ms: from.u64()?, unix_ms: from.u64()? };
        state.deadlines.put(key.into(), deadline);
        return Ok(Some(cursor - 1));
    }
    let (mut key, mut value) = (key, from.bytes()?);
    state.put_row(pair::new_row(&key, &value));
    let (count, mut left) = (cursor.min(PAIRS_PER_READ), cursor - 1);
    for _ in 1..count {
        if key.len() + value.len() > SMALL_VALUE_BYTES {
            break;
        }
        from.read_bytes_into(&mut key)?;
        from.read_bytes_into(&mut value)?;
        state.put_row(pair::new_row(&key, &value));
        left -= 1;
    }
    Ok(Some(left).filter(|&left| left > 0))
}
