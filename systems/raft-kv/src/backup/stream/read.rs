//! Reads a stream in pages while its producers and consumers keep running.
//!
//! The order is: the groups, the last ID, the pending entries, and the entries up to that ID.
//!
//! - Nothing after the last ID is read, so reading ends however fast the stream grows.
//! - A group's position is read before its pending entries. An entry up to that position is
//!   therefore either saved as pending or was acknowledged, and a later one is delivered again.

use std::ops::RangeInclusive;

use super::{Group, Id, PendingEntry, Stream};
use crate::backup::save::TOO_LONG_ERROR;
use crate::backup::target::AttemptError;
use crate::client::{Client, RedisReply};

/// Maximum number of entries per reply. It is halved while replies are too long.
const PAGE_SIZE: usize = 1_024;
/// Prefixes of the errors that mean that the key or a group was deleted or replaced.
const CHANGED_ERRORS: [&str; 3] = ["WRONGTYPE", "NOGROUP", "ERR no such key"];

enum Error {
    /// The stream must be read again.
    Changed,
    TooLong,
    Failed(AttemptError),
}

type Result<T> = std::result::Result<T, Error>;

/// Returns `None` if the key or a group was deleted, replaced or rewound in the meantime.
pub(in crate::backup) fn fetch_stream(
    client: &mut Client,
    key: &[u8],
) -> std::result::Result<Option<Stream>, AttemptError> {
    match (Reader { client, key }).read_stream() {
        Ok(stream) => Ok(Some(stream)),
        Err(Error::Changed) => Ok(None),
        Err(Error::TooLong) => {
            let key = String::from_utf8_lossy(&key[..key.len().min(100)]);
            Err(AttemptError::fatal(format!(
                "a part of the stream {key:?} does not fit in a reply"
            )))
        }
        Err(Error::Failed(failed)) => Err(failed),
    }
}

struct Reader<'r> {
    client: &'r mut Client,
    key: &'r [u8],
}

impl Reader<'_> {
    fn read_stream(&mut self) -> Result<Stream> {
        let key = self.key;
        let mut groups = self.read_groups()?;
        let info = match self.request(&[b"XINFO", b"STREAM", key]) {
            // That reply has the first and the last entry, whereas this one has only the first.
            Err(Error::TooLong) => {
                self.request(&[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"1"])
            }
            info => info,
        }?;
        let last_id = parse_id(find_field(&info, "last-generated-id")?)?;
        for group in &mut groups {
            group.pending = self.read_pending(&group.name, last_id)?;
            let consumers = self.request(&[b"XINFO", b"CONSUMERS", key, &group.name])?;
            let names =
                parse_array(&consumers)?.iter().map(|it| parse_bytes(find_field(it, "name")?));
            group.consumers = names.collect::<Result<_>>()?;
        }
        let entries = self.read_entries(last_id)?;
        let entries_added = parse_integer(find_field(&info, "entries-added")?)?;
        let expiry_ms = parse_integer(&self.request(&[b"PEXPIRETIME", key])?)?;
        // The old position of a group that has moved back would skip entries.
        let later = self.read_groups()?;
        let is_rewound = |now: &Group| {
            groups
                .iter()
                .any(|it| it.name == now.name && it.last_delivered_id > now.last_delivered_id)
        };
        let is_replaced = usize::try_from(entries_added).is_ok_and(|added| added < entries.len());
        if expiry_ms == -2 || is_replaced || later.iter().any(is_rewound) {
            return Err(Error::Changed);
        }
        // Redis can lower the last ID below a deleted one, but refuses that pair in one `XSETID`.
        let max_deleted_id = parse_id(find_field(&info, "max-deleted-entry-id")?)?.min(last_id);
        Ok(Stream { entries, last_id, max_deleted_id, entries_added, groups, expiry_ms })
    }

    /// Returns the groups without their consumers and pending entries.
    fn read_groups(&mut self) -> Result<Vec<Group>> {
        let group = |info: &RedisReply| {
            let entries_read = match find_field(info, "entries-read")? {
                RedisReply::Value(None) => -1,
                count => parse_integer(count)?,
            };
            Ok(Group {
                name: parse_bytes(find_field(info, "name")?)?,
                last_delivered_id: parse_id(find_field(info, "last-delivered-id")?)?,
                entries_read,
                consumers: Vec::new(),
                pending: Vec::new(),
            })
        };
        parse_array(&self.request(&[b"XINFO", b"GROUPS", self.key])?)?.iter().map(group).collect()
    }

    fn read_pending(&mut self, group: &[u8], last_id: Id) -> Result<Vec<PendingEntry>> {
        let (mut all, mut pages) = (Vec::new(), PageCursor::up_to(last_id));
        let command: [&[u8]; 3] = [b"XPENDING", self.key, group];
        while let Some(page) = pages.next_page(self, &command, &[])? {
            // The reply has idle times, which are relative to the server's clock.
            let now_ms = self.now_ms()?;
            for row in &page {
                let [entry, consumer, idle_ms, deliveries] = parse_array(row)? else {
                    return Err(malformed_reply_error());
                };
                all.push(PendingEntry {
                    id: parse_id(entry)?,
                    consumer: parse_bytes(consumer)?,
                    delivered_ms: now_ms.saturating_sub(parse_integer(idle_ms)?).max(0),
                    deliveries: parse_integer(deliveries)?.max(0),
                });
            }
        }
        Ok(all)
    }

    fn read_entries(&mut self, last_id: Id) -> Result<Vec<(Id, Vec<Vec<u8>>)>> {
        let (mut all, mut pages) = (Vec::new(), PageCursor::up_to(last_id));
        let command: [&[u8]; 2] = [b"XRANGE", self.key];
        while let Some(page) = pages.next_page(self, &command, &[b"COUNT"])? {
            for row in &page {
                let [entry, fields] = parse_array(row)? else {
                    return Err(malformed_reply_error());
                };
                all.push((
                    parse_id(entry)?,
                    parse_array(fields)?.iter().map(parse_bytes).collect::<Result<_>>()?,
                ));
            }
        }
        Ok(all)
    }

    fn now_ms(&mut self) -> Result<i64> {
        let time = self.request(&[b"TIME"])?;
        let [seconds, microseconds] = parse_array(&time)? else {
            return Err(malformed_reply_error());
        };
        let parse =
            |part| crate::store::parse_i64(&parse_bytes(part)?).ok_or_else(malformed_reply_error);
        Ok(parse(seconds)?.saturating_mul(1_000).saturating_add(parse(microseconds)? / 1_000))
    }

    fn request(&mut self, command: &[&[u8]]) -> Result<RedisReply> {
        match self.client.call(command).map_err(|error| Error::Failed(error.into()))? {
            RedisReply::Error(text) if CHANGED_ERRORS.iter().any(|it| text.starts_with(it)) => {
                Err(Error::Changed)
            }
            RedisReply::Error(text) if text.contains(TOO_LONG_ERROR) => Err(Error::TooLong),
            error @ RedisReply::Error(_) => Err(Error::Failed(AttemptError::from_reply(&error))),
            answer => Ok(answer),
        }
    }
}

/// A cursor over rows that start with an ID.
struct PageCursor {
    /// The IDs that are left, or `None` at the end.
    left: Option<RangeInclusive<Id>>,
    count: usize,
}

impl PageCursor {
    fn up_to(last_id: Id) -> Self {
        Self { left: Some(Id::default()..=last_id), count: PAGE_SIZE }
    }

    /// Sends `command START END option COUNT`, and returns the rows of the next page.
    fn next_page(
        &mut self,
        reader: &mut Reader<'_>,
        command: &[&[u8]],
        option: &[&[u8]],
    ) -> Result<Option<Vec<RedisReply>>> {
        let Some(left) = self.left.take() else { return Ok(None) };
        let [start, end] = [left.start(), left.end()].map(Id::to_string);
        let rows = loop {
            let (range, count) = ([start.as_bytes(), end.as_bytes()], self.count.to_string());
            match reader.request(&[command, &range, option, &[count.as_bytes()]].concat()) {
                Err(Error::TooLong) if self.count > 1 => self.count /= 2,
                Ok(RedisReply::List(rows)) => break rows,
                other => return other.and_then(|_| Err(malformed_reply_error())),
            }
        };
        if let Some(row) = rows.get(self.count - 1) {
            let Id(ms, sequence) =
                parse_id(parse_array(row)?.first().ok_or_else(malformed_reply_error)?)?;
            let next = sequence.checked_add(1).map(|sequence| Id(ms, sequence));
            let next = next.or_else(|| Some(Id(ms.checked_add(1)?, 0)));
            self.left = next.filter(|next| left.contains(next)).map(|next| next..=*left.end());
        }
        // One large entry must not slow down the rest of the stream.
        self.count = PAGE_SIZE.min(2 * self.count);
        Ok(Some(rows))
    }
}

fn malformed_reply_error() -> Error {
    Error::Failed(AttemptError::fatal("unexpected reply to a stream command"))
}

fn parse_array(answer: &RedisReply) -> Result<&[RedisReply]> {
    if let RedisReply::List(items) = answer { Ok(items) } else { Err(malformed_reply_error()) }
}

fn parse_integer(answer: &RedisReply) -> Result<i64> {
    if let RedisReply::Number(number) = answer { Ok(*number) } else { Err(malformed_reply_error()) }
}

fn parse_string(answer: &RedisReply) -> Result<&[u8]> {
    match answer {
        RedisReply::Value(Some(bytes)) => Ok(bytes),
        RedisReply::Text(text) => Ok(text.as_bytes()),
        _ => Err(malformed_reply_error()),
    }
}

fn parse_bytes(answer: &RedisReply) -> Result<Vec<u8>> {
    parse_string(answer).map(<[u8]>::to_vec)
}

fn parse_id(answer: &RedisReply) -> Result<Id> {
    Id::parse(parse_string(answer)?).ok_or_else(malformed_reply_error)
}

/// Looks up a name in a list of alternating names and values.
fn find_field<'a>(answer: &'a RedisReply, name: &str) -> Result<&'a RedisReply> {
    let mut pairs = parse_array(answer)?.as_chunks::<2>().0.iter();
    let pair = pairs.find(|[it, _]| parse_string(it).is_ok_and(|it| it == name.as_bytes()));
    pair.map(|[_, value]| value).ok_or_else(malformed_reply_error)
}
