//! Lists, hashes, sets and sorted sets.
//!
//! A key that holds one has an empty value among the texts, too: so it is found, renamed, and
//! expires as any other. An empty collection is none.

mod hashes;
mod lists;
mod sets;
mod sorted;
mod waiting;

mod commands;
mod parts;

use squall_node::Refusal;

use super::questions::{ANSWER_BYTES_MAX, too_long};
use super::{Store, refused};
use crate::words::{Expiry, Kind, Reply};
#[cfg(feature = "doors")]
pub(crate) use commands::changes;
pub(super) use parts::{Collections, Head};
pub(super) use waiting::topic;
pub(crate) use waiting::waits;

/// The arguments of a command, behind its name.
type Args<'a> = &'a [Vec<u8>];

/// The texts of errors, as clients know them from Redis.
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

/// As Redis reads them: `inf` and `1e3` are numbers, and blanks are not part of any.
fn float(text: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(text).ok()?;
    text.parse().ok().filter(|number: &f64| !number.is_nan())
}

/// Refuses a reply with these values before it is built, if it would be too long.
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

/// Places from `first` to `last` of so many; negative ones count from the end.
fn places(first: i64, last: i64, count: usize) -> std::ops::Range<usize> {
    let count = i64::try_from(count).unwrap_or(i64::MAX);
    let place = |at: i64| if at < 0 { at.saturating_add(count).max(0) } else { at };
    let first = place(first);
    let end = if last < 0 { last.saturating_add(count) } else { last }.saturating_add(1);
    let (first, end) = (first.min(count), end.clamp(0, count));
    let usize_of = |at: i64| usize::try_from(at).unwrap_or(0);
    usize_of(first)..usize_of(end.max(first))
}

impl Store {
    /// What changes a collection.
    pub(super) fn call(&mut self, words: &[Vec<u8>]) -> Result<Reply, Refusal> {
        let (name, args) = name_of(words)?;
        match name.as_bytes()[0] {
            b'b' => self.take_waiting(&name, args),
            b'h' => self.change_hash(&name, args),
            b's' => self.change_set(&name, args),
            b'z' => self.change_sorted(&name, args),
            _ => self.change_list(&name, args),
        }
    }

    /// What only looks at one.
    pub(super) fn look(&self, words: &[Vec<u8>]) -> Result<Reply, Refusal> {
        let (name, args) = name_of(words)?;
        match name.as_bytes()[0] {
            b'h' => self.look_at_hash(&name, args),
            b's' => self.look_at_set(&name, args),
            b'z' => self.look_at_sorted(&name, args),
            _ => self.look_at_list(&name, args),
        }
    }

    /// What a key holds.
    pub(super) fn kind(&self, key: &[u8]) -> Option<Kind> {
        self.value(key)?;
        Some(self.collections.head(key).map_or(Kind::Text, |head| head.kind))
    }

    /// The collection of a key, if there is one and it is of this kind.
    fn collection(&self, key: &[u8], kind: Kind) -> Result<Option<Head>, Refusal> {
        if self.value(key).is_none() {
            return Ok(None);
        }
        let head = self.collections.head(key).filter(|head| head.kind == kind);
        head.map(Some).ok_or_else(wrong_type)
    }

    /// The same, for a change. A new one is there only once it is [kept](Self::keep).
    fn opened(&mut self, key: &[u8], kind: Kind) -> Result<Head, Refusal> {
        if let Some(head) = self.collection(key, kind)? {
            return Ok(head);
        }
        // One whose time has passed may still be there.
        self.remove(key);
        Ok(self.collections.begin(kind))
    }

    /// Ends a change of a collection.
    fn keep(&mut self, key: &[u8], head: Head) {
        if head.count == 0 {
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

fn name_of(words: &[Vec<u8>]) -> Result<(String, Args<'_>), Refusal> {
    let (name, args) = words.split_first().ok_or_else(super::no_request)?;
    let name = String::from_utf8_lossy(name).to_lowercase();
    let is_known = commands::is_known(&name) && !args.is_empty();
    is_known.then_some((name, args)).ok_or_else(super::no_request)
}

/// The options of `HSCAN` and its like: a pattern, and how many parts are wanted.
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
