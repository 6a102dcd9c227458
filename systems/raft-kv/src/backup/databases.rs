//! Numbered databases. Clusters, and stores with members of older versions, have only database 0.

use super::target::Failed;
use crate::client::{Answer, Client};

/// The highest database that is saved, counted and restored.
pub(super) const DATABASE_MAX: u8 = 15;
/// Part of a member's error for a request that older members do not support.
const NEEDS_UPGRADE: &str = "available once all members run the current version";

/// Selects a database, and returns its number of keys, or `None` if the store does not have it.
pub(super) fn select(client: &mut Client, database: u8) -> Result<Option<i64>, Failed> {
    let is_absent = |text: &str| database > 0 && text.contains(NEEDS_UPGRADE);
    match client.ask(&[b"SELECT", database.to_string().as_bytes()])? {
        Answer::Text(_) => {}
        Answer::Error(text) if is_absent(&text) || database > 0 && text.starts_with("ERR") => {
            return Ok(None);
        }
        answer => return Err(Failed::by(&answer)),
    }
    match client.ask(&[b"DBSIZE"])? {
        Answer::Number(count) => Ok(Some(count)),
        Answer::Error(text) if is_absent(&text) => Ok(None),
        answer => Err(Failed::by(&answer)),
    }
}
