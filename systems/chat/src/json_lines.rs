//! The JSON-lines interface to the chat, as used by the `chat` workload.
//!
//! | request | response |
//! |---|---|
//! | `say {room, user, text, id}` | `say_ok {sequence}` |
//! | `history {room, since, limit}` | `history_ok {messages}`, each `[sequence, user, text]` |

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_node::{Form, Refusal, Wire, WireError, code};
use squall_replica::{Service, StateOperation};

use crate::service::{ChatService, ServiceMessage};
use crate::{Chat, ChatResponse, Command, LISTED_MAX, NewMessage, Query};

/// The chat service for JSON-lines clients.
#[derive(Clone, Copy, Debug)]
pub struct JsonLinesService;

/// A JSON-lines request or response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum JsonMessage {
    /// Posts a message.
    Say {
        /// The room.
        room: String,
        /// The sender.
        user: String,
        /// The message body.
        text: Value,
        /// Idempotency key: a retry with the same id refers to the same message.
        #[serde(default)]
        id: String,
    },
    /// Acknowledges that the message is committed.
    SayOk {
        /// The message's sequence number in the room.
        sequence: u64,
    },
    /// Requests the messages after a given sequence number.
    History {
        /// The room.
        room: String,
        /// The sequence number to read after, or 0 to read from the beginning.
        since: u64,
        /// Maximum number of messages to return.
        #[serde(default = "default_limit")]
        limit: u64,
    },
    /// The response to a history request.
    HistoryOk {
        /// The sequence number, sender and body of each message.
        messages: Vec<(u64, String, Value)>,
    },
}

const fn default_limit() -> u64 {
    LISTED_MAX
}

impl Wire for JsonMessage {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Say { .. } => "say",
            Self::SayOk { .. } => "say_ok",
            Self::History { .. } => "history",
            Self::HistoryOk { .. } => "history_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("strings and numbers always serialize to memory");
    }

    fn decode(name: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
        if !["say", "say_ok", "history", "history_ok"].contains(&name) {
            return Err(WireError::UnknownName);
        }
        serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
    }
}

impl JsonMessage {
    /// Translates a request into the one that a chat server would send. Returns `None` for a
    /// response.
    #[must_use]
    pub fn to_service_message(&self) -> Option<ServiceMessage> {
        match self.clone() {
            Self::Say { room, user, text, id } => {
                let content = text.to_string();
                Some(ServiceMessage::Command(Command::Say(NewMessage {
                    room,
                    user,
                    content,
                    id,
                    at_ms: 0,
                })))
            }
            Self::History { room, since, limit } => {
                let (after, changes) = (Some(since), u64::MAX);
                Some(ServiceMessage::Query(Query::Since { room, after, changes, most: limit }))
            }
            Self::SayOk { .. } | Self::HistoryOk { .. } => None,
        }
    }
}

impl Service for JsonLinesService {
    type Message = JsonMessage;
    type State = Chat;

    fn initial() -> Chat {
        Chat::newest()
    }

    fn ask(request: &JsonMessage) -> Result<StateOperation<Chat>, Refusal> {
        let text = "an answer, but nothing was asked".to_owned();
        ChatService::ask(
            &request.to_service_message().ok_or(Refusal { code: code::NOT_SUPPORTED, text })?,
        )
    }

    fn may_free_space(request: &JsonMessage) -> bool {
        request.to_service_message().is_none_or(|it| ChatService::may_free_space(&it))
    }

    fn answer(answer: ChatResponse) -> JsonMessage {
        match answer {
            ChatResponse::Said { sequence } => JsonMessage::SayOk { sequence },
            ChatResponse::Part(part) => {
                let message = |it: &std::sync::Arc<crate::Message>| {
                    let text = serde_json::from_str(&it.content).unwrap_or_default();
                    (it.sequence, it.user.to_string(), text)
                };
                JsonMessage::HistoryOk { messages: part.messages.iter().map(message).collect() }
            }
            // No request of this service produces these responses.
            ChatResponse::Done
            | ChatResponse::Forgotten
            | ChatResponse::Servers(_)
            | ChatResponse::Rooms(_) => JsonMessage::HistoryOk { messages: Vec::new() },
        }
    }
}
