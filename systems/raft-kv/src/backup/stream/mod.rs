//! Streams and their consumer groups, and the commands that recreate them.

mod read;
mod validate;

use std::fmt;
use std::io::{self, Write};

pub(super) use self::read::fetch_stream;
pub(super) use self::validate::Validator;
use crate::client::write_request;

/// The arguments of an `XADD` that creates an empty stream, by adding an entry and trimming it.
const CREATE_EMPTY: [&[u8]; 5] = [b"MAXLEN", b"0", b"0-1", b"x", b"y"];

/// The ID of an entry: a time in milliseconds, and a sequence number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Id(u64, u64);

impl Id {
    /// Accepts only the form in which servers print IDs.
    fn parse(text: &[u8]) -> Option<Self> {
        let (ms, sequence) = std::str::from_utf8(text).ok()?.split_once('-')?;
        Some(Self(ms.parse().ok()?, sequence.parse().ok()?))
            .filter(|id| id.to_string().as_bytes() == text)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

pub(super) struct Stream {
    /// The entries in order, each with its fields and values.
    entries: Vec<(Id, Vec<Vec<u8>>)>,
    last_id: Id,
    max_deleted_id: Id,
    entries_added: i64,
    groups: Vec<Group>,
    /// Negative if the key does not expire.
    expiry_ms: i64,
}

struct Group {
    name: Vec<u8>,
    last_delivered_id: Id,
    /// -1 if the server does not know it.
    entries_read: i64,
    consumers: Vec<Vec<u8>>,
    pending: Vec<PendingEntry>,
}

/// An entry that was delivered, and has not been acknowledged.
struct PendingEntry {
    id: Id,
    consumer: Vec<u8>,
    delivered_ms: i64,
    deliveries: i64,
}

impl Stream {
    /// Returns the fields and values of each entry.
    pub(super) fn entry_fields(&self) -> impl Iterator<Item = &[Vec<u8>]> {
        self.entries.iter().map(|(_, fields)| &fields[..])
    }

    pub(super) fn write(&self, out: &mut impl Write, key: &[u8]) -> io::Result<()> {
        write_request(out, &[b"DEL", key])?;
        if self.entries.is_empty() {
            write_request(out, &[&[b"XADD", key][..], &CREATE_EMPTY].concat())?;
        }
        for (id, fields) in &self.entries {
            let id = id.to_string();
            let mut command = vec![b"XADD", key, id.as_bytes()];
            command.extend(fields.iter().map(Vec::as_slice));
            write_request(out, &command)?;
        }
        let Self { last_id, entries_added, max_deleted_id, expiry_ms, .. } = self;
        let counters =
            format!("{last_id} ENTRIESADDED {entries_added} MAXDELETEDID {max_deleted_id}");
        write_command(out, &[b"XSETID", key], &counters)?;
        for group in &self.groups {
            self.write_group(out, key, group)?;
        }
        if *expiry_ms < 0 {
            return Ok(());
        }
        write_command(out, &[b"PEXPIREAT", key], &expiry_ms.to_string())
    }

    fn write_group(&self, out: &mut impl Write, key: &[u8], group: &Group) -> io::Result<()> {
        let position = format!("{} ENTRIESREAD {}", group.last_delivered_id, group.entries_read);
        write_command(out, &[b"XGROUP", b"CREATE", key, &group.name], &position)?;
        for consumer in &group.consumers {
            write_request(out, &[b"XGROUP", b"CREATECONSUMER", key, &group.name, consumer])?;
        }
        for PendingEntry { id, consumer, delivered_ms, deliveries } in &group.pending {
            // `XCLAIM` ignores an entry that has been deleted from the stream.
            if self.entries.binary_search_by_key(id, |(id, _)| *id).is_ok() {
                let claim =
                    format!("0 {id} TIME {delivered_ms} RETRYCOUNT {deliveries} FORCE JUSTID");
                write_command(out, &[b"XCLAIM", key, &group.name, consumer], &claim)?;
            }
        }
        Ok(())
    }
}

/// Writes a command that starts with `head`, and continues with the words of `tail`.
fn write_command(out: &mut impl Write, head: &[&[u8]], tail: &str) -> io::Result<()> {
    let words: Vec<_> = head.iter().copied().chain(tail.split(' ').map(str::as_bytes)).collect();
    write_request(out, &words)
}
