//! Lists, hashes, sets, sorted sets and streams.
//!
//! A key that holds a collection also has an empty entry in the string table, so it is looked up,
//! renamed and expired like any other key. Except for a stream, a collection is deleted when it
//! becomes empty.

mod blocking;
mod hashes;
mod lists;
mod multi_pop;
mod sets;
mod sorted;
pub(super) mod streams;

mod dump;
mod elements;
mod garbage;
mod random;
mod scan;

use squall_node::Refusal;

use super::calls::{CallResult, SYNTAX_ERROR, exactly, parse_integer, split};
use super::pair::new_row;
use super::{Database, command_error};
use crate::commands::{Args, CommandSpec};
use crate::operations::{Expiry, Reply};
use crate::store::ValueType;
pub(super) use blocking::key_topic;
pub(super) use dump::KeyDump;
pub(super) use elements::{CollectionMeta, Collections};

pub(super) fn command_tables() -> impl Iterator<Item = &'static [CommandSpec]> {
    let tables = [
        hashes::COMMANDS,
        lists::COMMANDS,
        sets::COMMANDS,
        sorted::COMMANDS,
        sorted::ranges::COMMANDS,
        sorted::combine::COMMANDS,
        blocking::COMMANDS,
        multi_pop::COMMANDS,
        dump::COMMANDS,
    ];
    tables.into_iter().chain(streams::COMMAND_TABLES)
}

const WRONG_TYPE: &str = "WRONGTYPE Operation against a key holding the wrong kind of value";

pub(super) fn wrong_type_error() -> Refusal {
    command_error(WRONG_TYPE)
}

/// Converts the inclusive indexes `first` and `last` to a range within `count` elements. Negative
/// indexes count from the end.
fn index_range(first: i64, last: i64, count: usize) -> std::ops::Range<usize> {
    let count = i64::try_from(count).unwrap_or(i64::MAX);
    let place = |at: i64| if at < 0 { at.saturating_add(count).max(0) } else { at };
    let first = place(first);
    let end = if last < 0 { last.saturating_add(count) } else { last }.saturating_add(1);
    let (first, end) = (first.min(count), end.clamp(0, count));
    let usize_of = |at: i64| usize::try_from(at).unwrap_or(0);
    usize_of(first)..usize_of(end.max(first))
}

impl Database {
    /// Returns the type of a key's value.
    pub(super) fn value_type(&self, key: &[u8]) -> Option<ValueType> {
        self.value(key)?;
        Some(self.collections.metadata(key).map_or(ValueType::String, |head| head.kind))
    }

    /// Returns the collection at `key`, if any. Fails if the key holds another type.
    fn collection(&self, key: &[u8], kind: ValueType) -> Result<Option<CollectionMeta>, Refusal> {
        if self.value(key).is_none() {
            return Ok(None);
        }
        let head = self.collections.metadata(key).filter(|head| head.kind == kind);
        head.map(Some).ok_or_else(wrong_type_error)
    }

    /// Returns the collection at `key` for modification, or a new one that exists only after
    /// [`store_collection`](Self::store_collection) is called.
    fn collection_or_new(
        &mut self,
        key: &[u8],
        kind: ValueType,
    ) -> Result<CollectionMeta, Refusal> {
        if let Some(head) = self.collection(key, kind)? {
            return Ok(head);
        }
        // An expired key may not have been removed yet.
        if self.deadlines.is_expired(key) {
            self.remove(key);
        }
        Ok(self.collections.create(kind))
    }

    /// Returns the size of the collection at the only argument.
    fn count_elements(&self, args: Args<'_>, kind: ValueType) -> CallResult {
        let [key] = exactly(args)?;
        Ok(Reply::Number(self.collection(key, kind)?.map_or(0, |head| head.count.cast_signed())))
    }

    /// Removes the named elements of a hash or a set, and returns how many existed.
    fn remove_elements(&mut self, args: Args<'_>, kind: ValueType) -> CallResult {
        let ([key], names) = split(args)?;
        let Some(head) = self.collection(key, kind)? else { return Ok(Reply::Number(0)) };
        let gone = names.iter().filter_map(|it| self.collections.remove(head, it)).count() as u64;
        if gone > 0 {
            self.store_collection(key, CollectionMeta { count: head.count - gone, ..head });
        }
        Ok(Reply::Number(gone.cast_signed()))
    }

    /// Returns a page of a scan, in which `words` encodes an element's name and value.
    fn scan_elements<const N: usize>(
        &self,
        args: Args<'_>,
        kind: ValueType,
        words: fn(&[u8], &[u8]) -> [Vec<u8>; N],
    ) -> CallResult {
        let ([key, cursor], options) = split(args)?;
        let (head, options) = (self.collection(key, kind)?, parse_scan_options(cursor, options)?);
        let page = head.map(|head| self.collections.scan_page(head, options)).transpose()?;
        let (next, found) = page.unwrap_or_default();
        Ok(Reply::Page(next, found.into_iter().flat_map(|it| words(it.0, it.1)).collect()))
    }

    /// Stores a modified collection, or deletes its key if it is empty.
    fn store_collection(&mut self, key: &[u8], head: CollectionMeta) {
        if head.count == 0 && head.kind != ValueType::Stream {
            self.remove(key);
            return;
        }
        if self.deadlines.is_expired(key) {
            self.set(key, &[], Expiry::Never);
        } else if self.value(key).is_none() {
            self.put_row(new_row(key, &[]));
        }
        self.notify_key_changed(key);
        self.mark_key_ready(key, head.kind);
        self.collections.put_metadata(key, head);
    }
}

/// Parses the cursor, pattern and count of `HSCAN`, `SSCAN` or `ZSCAN`.
fn parse_scan_options(
    cursor: &[u8],
    options: Args<'_>,
) -> Result<(u64, Option<Vec<u8>>, usize), Refusal> {
    let cursor = std::str::from_utf8(cursor).ok().and_then(|it| it.parse().ok());
    let cursor = cursor.ok_or_else(|| command_error("invalid cursor"))?;
    let (mut pattern, mut count) = (None, 10);
    let (pairs, rest) = options.as_chunks::<2>();
    for [option, value] in pairs {
        match option.to_ascii_lowercase().as_slice() {
            b"match" => pattern = Some(value.clone()),
            b"count" => {
                count = usize::try_from(parse_integer(value)?).unwrap_or(0);
                if count == 0 {
                    return Err(command_error(SYNTAX_ERROR));
                }
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        }
    }
    if rest.is_empty() { Ok((cursor, pattern, count)) } else { Err(command_error(SYNTAX_ERROR)) }
}
