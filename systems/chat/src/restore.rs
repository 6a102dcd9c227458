//! Detects clients that may return with sequence numbers from before a restore.
//!
//! A restored room reuses the numbers of the messages that the backup lacks. A client that names
//! one may have received the lost message, unless it also names the timestamp of the new one.
//!
//! These records affect no command, and older versions do not keep them, so replicas are not
//! compared on them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;

use crate::messages::{Query, RoomPage};

/// The records are dropped after this long.
const RETENTION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
/// Starts the room name of a query for these records. No name contains a zero byte.
const QUERY_PREFIX: &str = "\0restored\0";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RestoreRecords {
    /// The last sequence number of each room in the backup.
    last_by_room: Arc<SortedMap<Arc<str>, u64>>,
    /// Members below feature level 5 reject a snapshot without this list.
    #[serde(skip_deserializing)]
    visits: [u64; 0],
    until_ms: u64,
}

impl RestoreRecords {
    /// Starts the records of a restore. A user may also have missed an `earlier` one.
    pub(crate) fn new(
        mut last_by_room: SortedMap<Arc<str>, u64>,
        time_ms: u64,
        earlier: Option<&Self>,
    ) -> Self {
        if let Some(earlier) = earlier {
            last_by_room.retain(|room, _| earlier.last_by_room.contains_key(room));
            last_by_room
                .iter_mut()
                .for_each(|(room, last)| *last = earlier.last_by_room[room].min(*last));
        }
        Self { last_by_room: Arc::new(last_by_room), visits: [], until_ms: time_ms + RETENTION_MS }
    }

    pub(crate) const fn has_expired(&self, time_ms: u64) -> bool {
        time_ms >= self.until_ms
    }
}

/// Returns the query for the last message of a room that no restore has replaced. Its result has a
/// nonzero `oldest` if there is such a limit, which is then `last`.
#[cfg(feature = "doors")]
pub(crate) fn trusted_sequence_query(room: &str) -> Query {
    Query::Since { room: format!("{QUERY_PREFIX}{room}\0"), after: None, changes: 0, most: 0 }
}

/// Returns the result of a query for the last message that no restore has replaced, if it is one.
pub(crate) fn answer_query(records: Option<&RestoreRecords>, query: &Query) -> Option<RoomPage> {
    let Query::Since { room, .. } = query else { return None };
    let (room, _) = room.strip_prefix(QUERY_PREFIX)?.split_once('\0')?;
    Some(records.map_or_else(RoomPage::default, |records| {
        let last = records.last_by_room.get(room).copied().unwrap_or(0);
        RoomPage { oldest: 1, last, ..RoomPage::default() }
    }))
}
