//! The data in Redis that a store cannot hold. A backup fails and names it, since it could not be
//! restored.

use squall_wire::resp::{BULK_BYTES_MAX, REQUEST_BYTES_MAX};

use super::databases::DATABASE_MAX;
use super::target::AttemptError;
use crate::client::{Client, RedisReply};

/// The size that an argument adds to a request, apart from its bytes.
const ARGUMENT_OVERHEAD_BYTES: usize = 16;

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
    Err(AttemptError::fatal(format!(
        "the server has keys in database {}, but a store has only databases 0 to {DATABASE_MAX}; \
         MOVE those keys or delete them",
        numbers.join(" and ")
    )))
}

/// Fails if a key, or the arguments that one command must hold with it, exceed a store's limits.
pub(super) fn check_size(key: &[u8], arguments: &[Vec<u8>]) -> Result<(), AttemptError> {
    let sizes = || arguments.iter().map(Vec::len).chain([key.len()]);
    let (largest, total) =
        (sizes().max().unwrap_or(0), sizes().map(|it| it + ARGUMENT_OVERHEAD_BYTES));
    let (what, bytes, limit) = match total.sum::<usize>() + 4 * ARGUMENT_OVERHEAD_BYTES {
        _ if key.len() > BULK_BYTES_MAX => ("a name", key.len(), BULK_BYTES_MAX),
        _ if largest > BULK_BYTES_MAX => ("a value", largest, BULK_BYTES_MAX),
        total if total > REQUEST_BYTES_MAX => ("an element", total, REQUEST_BYTES_MAX),
        _ => return Ok(()),
    };
    Err(AttemptError::fatal(format!(
        "the key {} has {what} of {bytes} bytes, but a store holds at most {} MiB; split it or \
         delete it",
        quote_key(key),
        limit >> 20
    )))
}

pub(super) fn unsupported_type_error(key: &[u8], name: &str) -> AttemptError {
    AttemptError::fatal(format!(
        "the key {} has the type {name:?}, which a store cannot hold; convert it or delete it",
        quote_key(key)
    ))
}
