//! Numbered databases. A cluster has only database 0.

use super::target::AttemptError;
use crate::client::{Client, RedisReply};

/// The highest database that is saved, counted and restored.
pub(super) const DATABASE_MAX: u8 = 15;

/// Selects a database, and returns its number of keys, or `None` if the store does not have it.
pub(super) fn select_database(
    client: &mut Client,
    database: u8,
) -> Result<Option<i64>, AttemptError> {
    match client.call(&[b"SELECT", database.to_string().as_bytes()])? {
        RedisReply::Text(_) => {}
        RedisReply::Error(text) if database > 0 && text.starts_with("ERR") => {
            return Ok(None);
        }
        answer => return Err(AttemptError::from_reply(&answer)),
    }
    match client.call(&[b"DBSIZE"])? {
        RedisReply::Number(count) => Ok(Some(count)),
        answer => Err(AttemptError::from_reply(&answer)),
    }
}
