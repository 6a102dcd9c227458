//! Numbered databases. Clusters, and stores with members of older versions, have only database 0.

use super::target::AttemptError;
use crate::client::{Client, RedisReply};

/// The highest database that is saved, counted and restored.
pub(super) const DATABASE_MAX: u8 = 15;
/// Part of a member's error for a request that older members do not support.
const NEEDS_UPGRADE: &str = "available once all members run the current version";

/// Selects a database, and returns its number of keys, or `None` if the store does not have it.
pub(super) fn select_database(
    client: &mut Client,
    database: u8,
) -> Result<Option<i64>, AttemptError> {
    let is_absent = |text: &str| database > 0 && text.contains(NEEDS_UPGRADE);
    match client.call(&[b"SELECT", database.to_string().as_bytes()])? {
        RedisReply::Text(_) => {}
        RedisReply::Error(text) if is_absent(&text) || database > 0 && text.starts_with("ERR") => {
            return Ok(None);
        }
        answer => return Err(AttemptError::from_reply(&answer)),
    }
    match client.call(&[b"DBSIZE"])? {
        RedisReply::Number(count) => Ok(Some(count)),
        RedisReply::Error(text) if is_absent(&text) => Ok(None),
        answer => Err(AttemptError::from_reply(&answer)),
    }
}
