//! Reads a stream in pages while its producers and consumers keep running.
//!
//! The order is: the groups, the last ID, the pending entries, and the entries up to that ID.
//!
//! - Nothing after the last ID is read, so reading ends however fast the stream grows.
//! - A group's position is read before its pending entries. An entry up to that position is
//!   therefore either saved as pending or was acknowledged, and a later one is delivered again.

use std::ops::RangeInclusive;

use super::{Group, Id, Pending, Stream};
use crate::backup::save::TOO_LONG;
use crate::backup::target::AttemptError;
use crate::client::{Client, RedisReply};

/// Maximum number of entries per reply. It is halved while replies are too long.
const PAGE: usize = 1_024;
/// Prefixes of the errors that mean that the key or a group was deleted or replaced.
const CHANGED: [&str; 3] = ["WRONGTYPE", "NOGROUP", "ERR no such key"];

enum Error {
    /// The stream must be read again.
    Changed,
    TooLong,
    Failed(AttemptError),
}

type Result<T> = std::result::Result<T, Error>;

/// Returns `None` if the key or a group was deleted, replaced or rewound in the meantime.
pub(in crate::backup) fn read(
    client: &mut Client,
    key: &[u8],
) -> std::result::Result<Option<Stream>, AttemptError> {
    match (Reader { client, key }).stream() {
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
    fn stream(&mut self) -> Result<Stream> {
        let key = self.key;
        let mut groups = self.groups()?;
        let info = match self.request(&[b"XINFO", b"STREAM", key]) {
            // That reply has the first and the last entry, whereas this one has only the first.
            Err(Error::TooLong) => {
                self.request(&[b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"1"])
            }
            info => info,
        }?;
        let last_id = id(field(&info, "last-generated-id")?)?;
        for group in &mut groups {
            group.pending = self.pending(&group.name, last_id)?;
            let consumers = self.request(&[b"XINFO", b"CONSUMERS", key, &group.name])?;
            let names = handle_command_info(&consumers)?.iter().map(|it| bytes(field(it, "name")?));
            group.consumers = names.collect::<Result<_>>()?;
        }
        let entries = self.entries(last_id)?;
        let entries_added = parse_integer_arg(field(&info, "entries-added")?)?;
        let expiry_ms = parse_integer_arg(&self.request(&[b"PEXPIRETIME", key])?)?;
        // The old position of a group that has moved back would skip entries.
        let later = self.groups()?;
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
        let max_deleted_id = id(field(&info, "max-deleted-entry-id")?)?.min(last_id);
        Ok(Stream { entries, last_id, max_deleted_id, entries_added, groups, expiry_ms })
    }

    /// Returns the groups without their consumers and pending entries.
    fn groups(&mut self) -> Result<Vec<Group>> {
        let group = |info: &RedisReply| {
            let entries_read = match field(info, "entries-read")? {
                RedisReply::Value(None) => -1,
                count => parse_integer_arg(count)?,
            };
            Ok(Group {
                name: bytes(field(info, "name")?)?,
                last_delivered_id: id(field(info, "last-delivered-id")?)?,
                entries_read,
                consumers: Vec::new(),
                pending: Vec::new(),
            })
        };
        handle_command_info(&self.request(&[b"XINFO", b"GROUPS", self.key])?)?
            .iter()
            .map(group)
            .collect()
    }

    fn pending(&mut self, group: &[u8], last_id: Id) -> Result<Vec<Pending>> {
        let (mut all, mut pages) = (Vec::new(), Pages::up_to(last_id));
        let command: [&[u8]; 3] = [b"XPENDING", self.key, group];
        while let Some(page) = pages.next(self, &command, &[])? {
            // The reply has idle times, which are relative to the server's clock.
            let now_ms = self.now_ms()?;
            for row in &page {
                let [entry, consumer, idle_ms, deliveries] = handle_command_info(row)? else {
                    return Err(malformed());
                };
                all.push(Pending {
                    id: id(entry)?,
                    consumer: bytes(consumer)?,
                    delivered_ms: now_ms.saturating_sub(parse_integer_arg(idle_ms)?).max(0),
                    deliveries: parse_integer_arg(deliveries)?.max(0),
                });
            }
        }
        Ok(all)
    }

    fn entries(&mut self, last_id: Id) -> Result<Vec<(Id, Vec<Vec<u8>>)>> {
        let (mut all, mut pages) = (Vec::new(), Pages::up_to(last_id));
        let command: [&[u8]; 2] = [b"XRANGE", self.key];
        while let Some(page) = pages.next(self, &command, &[b"COUNT"])? {
            for row in &page {
                let [entry, fields] = handle_command_info(row)? else { return Err(malformed()) };
                all.push((
                    id(entry)?,
                    handle_command_info(fields)?.iter().map(bytes).collect::<Result<_>>()?,
                ));
            }
        }
        Ok(all)
    }

    fn now_ms(&mut self) -> Result<i64> {
        let time = self.request(&[b"TIME"])?;
        let [seconds, microseconds] = handle_command_info(&time)? else { return Err(malformed()) };
        let parse = |part| crate::store::parse_i64(&bytes(part)?).ok_or_else(malformed);
        Ok(parse(seconds)?.saturating_mul(1_000).saturating_add(parse(microseconds)? / 1_000))
    }

    fn request(&mut self, command: &[&[u8]]) -> Result<RedisReply> {
        match self.client.call(command).map_err(|error| Error::Failed(error.into()))? {
            RedisReply::Error(text) if CHANGED.iter().any(|it| text.starts_with(it)) => {
                Err(Error::Changed)
            }
            RedisReply::Error(text) if text.contains(TOO_LONG) => Err(Error::TooLong),
            error @ RedisReply::Error(_) => Err(Error::Failed(AttemptError::from_reply(&error))),
            answer => Ok(answer),
        }
    }
}

/// A cursor over rows that start with an ID.
struct Pages {
    /// The IDs that are left, or `None` at the end.
    left: Option<RangeInclusive<Id>>,
    count: usize,
}

impl Pages {
    fn up_to(last_id: Id) -> Self {
        Self { left: Some(Id::default()..=last_id), count: PAGE }
    }

    /// Sends `command START END option COUNT`, and returns the rows of the next page.
    fn next(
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
                other => return other.and_then(|_| Err(malformed())),
            }
        };
        if let Some(row) = rows.get(self.count - 1) {
            let Id(ms, sequence) = id(handle_command_info(row)?.first().ok_or_else(malformed)?)?;
            let next = sequence.checked_add(1).map(|sequence| Id(ms, sequence));
            let next = next.or_else(|| Some(Id(ms.checked_add(1)?, 0)));
            self.left = next.filter(|next| left.contains(next)).map(|next| next..=*left.end());
        }
        // One large entry must not slow down the rest of the stream.
        self.count = PAGE.min(2 * self.count);
        Ok(Some(rows))
    }
}

fn malformed() -> Error {
    Error::Failed(AttemptError::fatal("unexpected reply to a stream command"))
}

fn handle_command_info(answer: &RedisReply) -> Result<&[RedisReply]> {
    if let RedisReply::List(items) = answer { Ok(items) } else { Err(malformed()) }
}

fn parse_integer_arg(answer: &RedisReply) -> Result<i64> {
    if let RedisReply::Number(number) = answer { Ok(*number) } else { Err(malformed()) }
}

fn string_value(answer: &RedisReply) -> Result<&[u8]> {
    match answer {
        RedisReply::Value(Some(bytes)) => Ok(bytes),
        RedisReply::Text(text) => Ok(text.as_bytes()),
        _ => Err(malformed()),
    }
}

fn bytes(answer: &RedisReply) -> Result<Vec<u8>> {
    string_value(answer).map(<[u8]>::to_vec)
}

fn id(answer: &RedisReply) -> Result<Id> {
    Id::parse(string_value(answer)?).ok_or_else(malformed)
}

/// Looks up a name in a list of alternating names and values.
fn field<'a>(answer: &'a RedisReply, name: &str) -> Result<&'a RedisReply> {
    let mut pairs = handle_command_info(answer)?.as_chunks::<2>().0.iter();
    let pair = pairs.find(|[it, _]| string_value(it).is_ok_and(|it| it == name.as_bytes()));
    pair.map(|[_, value]| value).ok_or_else(malformed)
}
