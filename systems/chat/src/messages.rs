//! The chat's requests and responses. Members exchange them as JSON.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use squall_node::{Form, Wire, WireError};

/// A request that changes the chat state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A heartbeat, sent every few seconds, announcing that a member serves clients at an address.
    /// Returns [`ChatResponse::Done`] or [`ChatResponse::Forgotten`].
    Serve {
        /// The member's name.
        server: String,
        /// The client-facing address, such as `127.0.0.1:8081`.
        address: String,
        /// Whether the member has just restarted, so that its previous clients are gone.
        is_new: bool,
        /// The latest [`EDITION`](crate::EDITION) that the member supports.
        #[serde(default)]
        edition: u64,
    },
    /// Claims a name. The first secret presented with a name becomes that name's secret. Returns
    /// [`ChatResponse::Done`].
    Claim {
        /// The name to claim.
        user: String,
        /// A hash of the secret, or 0 for none. A name first claimed without a secret stays shared
        /// permanently.
        secret: u64,
        /// Whether to succeed only if the name already has this secret.
        #[serde(default)]
        is_return: bool,
    },
    /// Records that a client joined or left a room. Returns [`ChatResponse::Done`].
    Move {
        /// The room.
        room: String,
        /// The user's name.
        user: String,
        /// The member's name.
        server: String,
        /// Whether the user joined, rather than left.
        enters: bool,
        /// Milliseconds since the Unix epoch, by the member's clock.
        #[serde(default)]
        at_ms: u64,
    },
    /// Records that a user in a room started or stopped typing. Returns [`ChatResponse::Done`].
    Type {
        /// The room.
        room: String,
        /// The user's name.
        user: String,
        /// Whether the user is now typing.
        begins: bool,
    },
    /// Posts a message. Returns [`ChatResponse::Said`].
    Say(NewMessage),
    /// Deletes messages; see [`Command::clear`] and [`Command::delete`]. In the logs of earlier
    /// releases, `user` may also be the sender of the room's first message, who cleared it.
    Clear {
        /// The room.
        room: String,
        /// The user's name.
        user: String,
    },
}

/// A new message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMessage {
    /// The room.
    pub room: String,
    /// The user's name.
    pub user: String,
    /// The message text.
    pub content: String,
    /// Idempotency key: a retry with the same id refers to the same message. Empty if there is
    /// none.
    pub id: String,
    /// Milliseconds since the Unix epoch, by the clock of the member that received the message.
    pub at_ms: u64,
}

/// A stored message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The sequence number within the room. Numbers start at 1 and have no gaps.
    pub sequence: u64,
    /// The sender.
    pub user: Arc<str>,
    /// The message text.
    pub content: String,
    /// The id assigned by the sender.
    pub id: String,
    /// Milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// A read-only request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Query {
    /// Reads the updates to a room. Returns [`ChatResponse::Part`], or fails with `not_yet()` if
    /// there are none.
    Since {
        /// The room.
        room: String,
        /// Returns only messages with a higher sequence number, or the newest messages if `None`.
        after: Option<u64>,
        /// The [`RoomPage::changes`] that the client last saw. A different version counts as an
        /// update even without new messages. `u64::MAX` forces a response and omits the names.
        changes: u64,
        /// Maximum number of messages, capped at [`LISTED_MAX`](crate::LISTED_MAX).
        most: u64,
    },
    /// Reads the members' client-facing addresses. Returns [`ChatResponse::Servers`], or fails with
    /// `not_yet()` if they equal `known`.
    Servers {
        /// The addresses that the caller already has.
        known: Vec<String>,
    },
    /// Lists all rooms, each with its last sequence number. Returns [`ChatResponse::Rooms`].
    Rooms,
}

/// A response from the chat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChatResponse {
    /// The command succeeded.
    Done,
    /// The command succeeded, but the group has no record of this member's clients.
    Forgotten,
    /// The addresses at which members serve clients.
    Servers(Vec<String>),
    /// The message was stored.
    Said {
        /// The message's sequence number in the room.
        sequence: u64,
    },
    /// A range of a room's messages, with presence information.
    Part(RoomPage),
    /// All rooms.
    Rooms(Vec<(Arc<str>, u64)>),
}

/// A range of a room's messages, with presence information.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomPage {
    /// Sequence number of the oldest retained message.
    pub oldest: u64,
    /// Sequence number of the newest message.
    pub last: u64,
    /// The messages, in order.
    pub messages: Vec<Arc<Message>>,
    /// Up to [`PEOPLE_MAX`](crate::PEOPLE_MAX) of the users present. Empty if the client is already
    /// up to date.
    pub people: Vec<Arc<str>>,
    /// When each user last joined or posted, in milliseconds since the Unix epoch, or 0 if unknown.
    #[serde(default)]
    pub seen_ms: Vec<u64>,
    /// Number of users present.
    pub people_count: u64,
    /// The users who are typing. Empty if the client is already up to date.
    pub typing: Vec<Arc<str>>,
    /// Presence version, incremented whenever `people` or `typing` changes.
    pub changes: u64,
    /// The [`EDITION`](crate::EDITION) that all members support.
    #[serde(default)]
    pub edition: u64,
}

/// Implements `Wire` as JSON inside a binary frame. Only members use this encoding.
macro_rules! wire {
    ($type:ty, $name:literal) => {
        impl Wire for $type {
            fn name(&self) -> Cow<'static, str> {
                Cow::Borrowed($name)
            }

            fn form(&self) -> Form {
                Form::Binary
            }

            fn encode(&self, out: &mut Vec<u8>) {
                serde_json::to_writer(out, self)
                    .expect("strings and numbers always serialize to memory");
            }

            fn decode(_: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
                serde_json::from_slice(body)
                    .map_err(|error| WireError::Malformed(error.to_string()))
            }
        }
    };
}

wire!(Command, "command");
wire!(ChatResponse, "answer");
