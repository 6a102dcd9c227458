//! Deletion of single messages. A deleted message keeps its sequence number and loses its content.
//! Each deletion is also posted to a hidden room, from which the servers learn of it.

use crate::messages::Command;

/// The first edition that can delete a message.
pub(crate) const DELETION_EDITION: u64 = 4;
/// The hidden room. Each of its messages is `ROOM SEQUENCE`.
pub(crate) const DELETIONS_ROOM: &str = "@\0deletions";
/// Precedes the sequence number in place of a user's name, which cannot contain a zero byte.
const DELETE_PREFIX: &str = "\0delete ";

impl Command {
    /// Returns the command that deletes a message, from edition 4 on. It returns
    /// [`ChatResponse::Done`](crate::ChatResponse::Done).
    #[must_use]
    pub fn delete(room: &str, sequence: u64) -> Self {
        Self::Clear { room: room.to_owned(), user: format!("{DELETE_PREFIX}{sequence}") }
    }
}

/// Returns the sequence number if `user` is that of [`Command::delete`].
pub(crate) fn parse_deletion_sequence(user: &str) -> Option<u64> {
    user.strip_prefix(DELETE_PREFIX)?.parse().ok()
}
