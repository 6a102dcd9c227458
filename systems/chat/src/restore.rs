//! Detects clients that return with sequence numbers from before a restore.
//!
//! A restored room reuses the numbers of the messages that the backup lacks. A client that names
//! one, and has not been in the room since the restore, must have received the lost message.
//!
//! These records affect no command, and older versions do not keep them, so replicas are not
//! compared on them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_collections::{SortedMap, SortedSet};
use squall_node::{hash_text, mix};

use crate::messages::{Query, RoomPage};

/// The records are dropped after this long, or once they hold this many visits.
const RETENTION_MS: u64 = 7 * 24 * 60 * 60 * 1_000;
const VISITS_MAX: usize = 100_000;
/// Starts the room name of a query for these records. No name contains a zero byte.
const QUERY_PREFIX: &str = "\0restored\0";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RestoreRecords {
    /// The last sequence number of each room in the backup.
    last_by_room: Arc<SortedMap<Arc<str>, u64>>,
    /// The hashes of the users and rooms that they have entered since.
    visits: Arc<SortedSet<u64>>,
    until_ms: u64,
}

fn visit_hash(room: &str, user: &str) -> u64 {
    mix(hash_text(room)) ^ hash_text(user)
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
        let (last_by_room, until_ms) = (Arc::new(last_by_room), time_ms + RETENTION_MS);
        Self { last_by_room, visits: Arc::default(), until_ms }
    }

    pub(crate) fn record_visit(&mut self, room: &str, user: &str) {
        let hash = visit_hash(room, user);
        if !self.visits.contains(&hash) {
            Arc::make_mut(&mut self.visits).insert(hash);
        }
    }

    pub(crate) fn has_expired(&self, time_ms: u64) -> bool {
        time_ms >= self.until_ms || self.visits.len() >= VISITS_MAX
    }
}

/// Returns the query for the last message of a room that a user may resume after. Its result has a
/// nonzero `oldest` if there is such a limit, which is then `last`.
#[cfg(feature = "doors")]
pub(crate) fn trusted_sequence_query(room: &str, user: &str) -> Query {
    let room = format!("{QUERY_PREFIX}{room}\0{user}");
    Query::Since { room, after: None, changes: 0, most: 0 }
}

/// Returns the result of a query for the last message that a user may resume after, if it is one.
pub(crate) fn answer_query(records: Option<&RestoreRecords>, query: &Query) -> Option<RoomPage> {
    let Query::Since { room, .. } = query else { return None };
    let (room, user) = room.strip_prefix(QUERY_PREFIX)?.split_once('\0')?;
    let records = records.filter(|it| !it.visits.contains(&visit_hash(room, user)));
    Some(records.map_or_else(RoomPage::default, |records| {
        let last = records.last_by_room.get(room).copied().unwrap_or(0);
        RoomPage { oldest: 1, last, ..RoomPage::default() }
    }))
}
