//! Lists, hashes, sets, sorted sets and streams.
//!
//! A key that holds a collection also has an empty entry in the string table, so it is looked up,
//! renamed and expired like any other key. Except for a stream, a collection is deleted when it
//! becomes empty.

mod added;
mod hashes;
mod lists;
mod sets;
mod sorted;
pub(super) mod streams;
mod waiting;

mod dump;
mod parts;
mod random;
mod scan;

use squall_node::Refusal;

use super::questions::{ANSWER_BYTES_MAX, too_long};
use super::{Database, refused};
use crate::commands::{Args, Command};
use crate::store::ValueType;
use crate::words::{Expiry, Reply};
pub(super) use dump::KeyDump;
pub(super) use parts::{Collections, Head};
pub(super) use waiting::topic;

pub(super) fn command_tables() -> impl Iterator<Item = &'static [Command]> {
    let tables = [
        hashes::COMMANDS,
        lists::COMMANDS,
        sets::COMMANDS,
        sorted::COMMANDS,
        waiting::COMMANDS,
        added::COMMANDS,
    ];
    tables.into_iter().chain(streams::COMMAND_TABLES)
}

/// Error messages, worded as in Redis.
const WRONG_TYPE: &str = "WRONGTYPE Operation against a key holding the wrong kind of value";
const NO_INTEGER: &str = "value is not an integer or out of range";
const NO_FLOAT: &str = "value is not a valid float";
const SYNTAX: &str = "syntax error";

pub(super) fn wrong_type() -> Refusal {
    refused(WRONG_TYPE)
}

fn integer(text: &[u8]) -> Result<i64, Refusal> {
    super::integer(text).ok_or_else(|| refused(NO_INTEGER))
}

/// Parses a float as Redis does: `inf` and `1e3` are valid, but whitespace is not.
fn float(text: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(text).ok()?;
    text.parse().ok().filter(|number: &f64| !number.is_nan())
}

/// Fails if a reply with these values would be too long, before the reply is built.
fn check_size<'v>(values: impl Iterator<Item = &'v [u8]>) -> Result<(), Refusal> {
    let bytes = values.fold(0_usize, |sum, value| sum.saturating_add(value.len()));
    if bytes > ANSWER_BYTES_MAX { Err(too_long()) } else { Ok(()) }
}

fn number(count: usize) -> Reply {
    Reply::Number(i64::try_from(count).unwrap_or(i64::MAX))
}

fn flag(is_so: bool) -> Reply {
    Reply::Number(i64::from(is_so))
}

/// Converts the inclusive indexes `first` and `last` to a range within `count` elements. Negative
/// indexes count from the end.
fn places(first: i64, last: i64, count: usize) -> std::ops::Range<usize> {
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
    pub(super) fn kind(&self, key: &[u8]) -> Option<ValueType> {
        self.value(key)?;
        Some(self.collections.head(key).map_or(ValueType::String, |head| head.kind))
    }

    /// Returns the collection at `key`, if any. Fails if the key holds another type.
    fn collection(&self, key: &[u8], kind: ValueType) -> Result<Option<Head>, Refusal> {
        if self.value(key).is_none() {
            return Ok(None);
        }
        let head = self.collections.head(key).filter(|head| head.kind == kind);
        head.map(Some).ok_or_else(wrong_type)
    }

    /// Returns the collection at `key` for modification, or a new one that exists only after
    /// [`keep`](Self::keep) is called.
    fn opened(&mut self, key: &[u8], kind: ValueType) -> Result<Head, Refusal> {
        if let Some(head) = self.collection(key, kind)? {
            return Ok(head);
        }
        // An expired key may not have been removed yet.
        self.remove(key);
        Ok(self.collections.begin(kind))
    }

    /// Stores a modified collection, or deletes its key if it is empty.
    fn keep(&mut self, key: &[u8], head: Head) {
        if head.count == 0 && head.kind != ValueType::Stream {
            self.remove(key);
            return;
        }
        if self.value(key).is_none() {
            self.set(key, &[], Expiry::Never);
        }
        self.changed(key);
        self.touch(key, head.kind);
        self.collections.put_head(key, head);
    }
}

/// Parses the cursor, pattern and count of `HSCAN`, `SSCAN` or `ZSCAN`.
fn scan_options(
    cursor: &[u8],
    options: Args<'_>,
) -> Result<(u64, Option<Vec<u8>>, usize), Refusal> {
    let cursor = std::str::from_utf8(cursor).ok().and_then(|it| it.parse().ok());
    let cursor = cursor.ok_or_else(|| refused("invalid cursor"))?;
    let (mut pattern, mut count) = (None, 10);
    let (pairs, rest) = options.as_chunks::<2>();
    for [option, value] in pairs {
        match option.to_ascii_lowercase().as_slice() {
            b"match" => pattern = Some(value.clone()),
            b"count" => {
                count = usize::try_from(integer(value)?).unwrap_or(0);
                if count == 0 {
                    return Err(refused(SYNTAX));
                }
            }
            _ => return Err(refused(SYNTAX)),
        }
    }
    if rest.is_empty() { Ok((cursor, pattern, count)) } else { Err(refused(SYNTAX)) }
}
