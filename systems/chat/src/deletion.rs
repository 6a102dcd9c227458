//! Deletion of messages by an administrator.
//!
//! A single deleted message keeps its sequence number and loses its content. Each such
//! deletion is also posted to a hidden room, from which the servers learn of it.

use crate::messages::Command;

/// The first edition that can delete a message.
pub(crate) const DELETION_EDITION: u64 = 4;
/// The hidden room. Each of its messages is `ROOM SEQUENCE`.
pub(crate) const DELETIONS_ROOM: &str = "@\0deletions";
/// Precedes the sequence number in place of a user's name, which cannot contain a zero byte.
const DELETE_PREFIX: &str = "\0delete ";
/// Takes the place of a user's name when an administrator clears a room.
pub(crate) const ADMINISTRATOR: &str = "\0administrator";
/// The feature level at which members let an administrator clear any room.
const CLEAR_LEVEL: u32 = 5;

impl Command {
    /// Returns the command that deletes a message, from edition 4 on. It returns
    /// [`ChatResponse::Done`](crate::ChatResponse::Done).
    #[must_use]
    pub fn delete(room: &str, sequence: u64) -> Self {
        Self::Clear { room: room.to_owned(), user: format!("{DELETE_PREFIX}{sequence}") }
    }

    /// Returns the command with which an administrator deletes all messages in a room. It returns
    /// [`ChatResponse::Done`](crate::ChatResponse::Done).
    #[must_use]
    pub fn clear(room: &str) -> Self {
        Self::Clear { room: room.to_owned(), user: ADMINISTRATOR.to_owned() }
    }

    /// Returns the feature level that members need to apply this command.
    pub(crate) fn feature_level(&self) -> u32 {
        match self {
            Self::Clear { user, .. } if user == ADMINISTRATOR => CLEAR_LEVEL,
            _ => 0,
        }
    }
}

/// Returns the sequence number if `user` is that of [`Command::delete`].
pub(crate) fn parse_deletion_sequence(user: &str) -> Option<u64> {
    user.strip_prefix(DELETE_PREFIX)?.parse().ok()
}
