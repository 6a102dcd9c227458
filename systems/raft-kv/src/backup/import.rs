//! The data in Redis that a store cannot hold. A backup fails and names it, since it could not be
//! restored.

use std::io::{self, ErrorKind};

use squall_wire::resp::{BULK_BYTES_MAX, REQUEST_BYTES_MAX};

use super::databases::DATABASE_MAX;
use super::target::AttemptError;
use crate::client::{Client, RedisReply};

/// The size that an argument adds to a request, apart from its bytes.
const ARGUMENT_OVERHEAD_BYTES: usize = 16;

/// Maximum number of keys that an error names.
const LISTED_MAX: usize = 20;

/// Maximum number of fields whose expiry times one command reads.
const FIELDS_PER_COMMAND: usize = 1_000;
/// The expiry time of a field that does not exist.
const MISSING_FIELD: i64 = -2;

/// The result of [`UnsupportedKeys::check_field_expiry`].
pub(super) enum FieldCheck {
    Done,
    /// A field has expired or was deleted since the hash was read.
    Changed,
    /// The server has no expiring fields.
    Unsupported,
}

/// Returns the start of a key, quoted for a message.
pub(super) fn quote_key(key: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(&key[..key.len().min(100)]))
}

/// Fails if the server has keys in a database that a store lacks.
pub(super) fn check_databases(client: &mut Client) -> Result<(), AttemptError> {
    let RedisReply::Value(Some(text)) = client.call(&[b"INFO", b"keyspace"])? else {
        return probe_databases(client);
    };
    let text = String::from_utf8_lossy(&text);
    let numbers =
        text.lines().filter_map(|it| it.strip_prefix("db")?.split_once(':')?.0.parse().ok());
    refuse_databases(numbers.filter(|number| *number > u32::from(DATABASE_MAX)).collect())
}

/// Like [`check_databases`], for a server on which `INFO` is disabled.
fn probe_databases(client: &mut Client) -> Result<(), AttemptError> {
    let mut used = Vec::new();
    for number in u32::from(DATABASE_MAX) + 1..=u32::from(u16::MAX) {
        if !matches!(client.call(&[b"SELECT", number.to_string().as_bytes()])?, RedisReply::Text(_))
        {
            break;
        }
        used.extend(
            matches!(client.call(&[b"DBSIZE"])?, RedisReply::Number(1..)).then_some(number),
        );
    }
    refuse_databases(used)
}

fn refuse_databases(numbers: Vec<u32>) -> Result<(), AttemptError> {
    if numbers.is_empty() {
        return Ok(());
    }
    let numbers: Vec<_> = numbers.into_iter().map(|number| number.to_string()).collect();
    let text = format!(
        "the server has keys in database {}, but a store has only databases 0 to {DATABASE_MAX}; \
         MOVE those keys or delete them",
        numbers.join(" and ")
    );
    Err(AttemptError::Fatal(io::Error::new(ErrorKind::Unsupported, text)))
}

/// The keys that a store cannot hold: their number, and the problems of the first ones.
#[derive(Default)]
pub(super) struct UnsupportedKeys {
    count: usize,
    problems: Vec<String>,
}

impl UnsupportedKeys {
    fn add(&mut self, key: &[u8], problem: &str) {
        let text = format!("\n  {} has {problem}", quote_key(key));
        if !self.problems.contains(&text) {
            self.count += 1;
            self.problems.extend((self.count <= LISTED_MAX).then_some(text));
        }
    }

    pub(super) fn add_type(&mut self, key: &[u8], name: &str) {
        self.add(key, &format!("the type {name:?}"));
    }

    /// Records a key if it, or the arguments that one command must hold with it, are too large.
    pub(super) fn check_sizes<'e>(
        &mut self,
        key: &[u8],
        mut elements: impl Iterator<Item = &'e [Vec<u8>]>,
    ) {
        let problem = elements.find_map(|arguments| {
            let sizes = || arguments.iter().map(Vec::len).chain([key.len()]);
            let largest = sizes().max().unwrap_or(0);
            let total = sizes().sum::<usize>() + (arguments.len() + 5) * ARGUMENT_OVERHEAD_BYTES;
            let (what, bytes, limit) = match () {
                () if key.len() > BULK_BYTES_MAX => ("a name", key.len(), BULK_BYTES_MAX),
                () if largest > BULK_BYTES_MAX => ("a value", largest, BULK_BYTES_MAX),
                () if total > REQUEST_BYTES_MAX => ("a name and element", total, REQUEST_BYTES_MAX),
                () => return None,
            };
            Some(format!("{what} of {bytes} bytes; the limit is {} MiB", limit >> 20))
        });
        problem.iter().for_each(|problem| self.add(key, problem));
    }

    /// Records a hash if any of its fields expires, which Redis 7.4 and later allow. `pairs` holds
    /// its fields and values.
    pub(super) fn check_field_expiry(
        &mut self,
        client: &mut Client,
        key: &[u8],
        pairs: &[Vec<u8>],
    ) -> Result<FieldCheck, AttemptError> {
        for pairs in pairs.chunks(2 * FIELDS_PER_COMMAND) {
            let count = (pairs.len() / 2).to_string();
            let mut command = vec![b"HPEXPIRETIME", key, b"FIELDS", count.as_bytes()];
            command.extend(pairs.iter().step_by(2).map(Vec::as_slice));

            match client.call(&command)? {
                RedisReply::List(times) => {
                    if times.iter().any(|time| matches!(time, RedisReply::Number(0..))) {
                        self.add(key, "fields that expire, unless you HPERSIST them");
                        break;
                    }
                    if times.contains(&RedisReply::Number(MISSING_FIELD)) {
                        return Ok(FieldCheck::Changed);
                    }
                }
                RedisReply::Error(text) if text.starts_with("ERR unknown command") => {
                    return Ok(FieldCheck::Unsupported);
                }
                // The key has been replaced or migrated since it was read.
                RedisReply::Error(text)
                    if text.starts_with("WRONGTYPE") || text.starts_with("ASK ") =>
                {
                    break;
                }
                reply => return Err(AttemptError::from_reply(&reply)),
            }
        }
        Ok(FieldCheck::Done)
    }

    /// Fails if any key was recorded.
    pub(super) fn into_result(self) -> io::Result<()> {
        if self.count == 0 {
            return Ok(());
        }
        let (count, problems) = (self.count, self.problems.concat());
        let text = format!(
            "a store cannot hold {count} of the keys:{problems}\nSplit, convert or delete them"
        );
        Err(io::Error::new(ErrorKind::Unsupported, text))
    }
}
