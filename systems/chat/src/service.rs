//! The chat service used by client-facing servers.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use squall_node::{Form, Launcher, Refusal, Wire, WireError, code};
use squall_replica::{Options, Replicated, Service, StateOperation, needs_upgrade};

use crate::{Chat, ChatResponse, Command, Query, SERVERS_TOPIC, room_topic};

/// The chat service for client-facing servers.
#[derive(Clone, Copy, Debug)]
pub struct ChatService;

/// A request from a server to its member, or the response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceMessage {
    /// A request to change the state.
    Command(Command),
    /// A read-only request.
    Query(Query),
    /// A long poll: blocks until the query has a new result or the timeout expires.
    Follow {
        /// [`Query::Since`] or [`Query::Servers`].
        query: Query,
        /// Timeout, in milliseconds.
        wait_ms: u64,
    },
    /// A response.
    Answer(ChatResponse),
}

impl Wire for ServiceMessage {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Command(Command::Say(_)) => "say",
            Self::Command(_) => "command",
            Self::Query(_) => "query",
            Self::Follow { .. } => "follow",
            Self::Answer(_) => "answer",
        })
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("strings and numbers always serialize to memory");
    }

    fn decode(name: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
        if !["say", "command", "query", "follow", "answer"].contains(&name) {
            return Err(WireError::UnknownName);
        }
        serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
    }
}

impl Service for ChatService {
    type Message = ServiceMessage;
    type State = Chat;

    fn initial() -> Chat {
        Chat::default()
    }

    fn ask(request: &ServiceMessage) -> Result<StateOperation<Chat>, Refusal> {
        match request {
            ServiceMessage::Command(command) => Ok(StateOperation::Change(command.clone())),
            ServiceMessage::Query(query) => Ok(StateOperation::Read(query.clone())),
            ServiceMessage::Follow { query, wait_ms } => {
                let topic = match query {
                    Query::Since { room, .. } => room_topic(room),
                    Query::Servers { .. } | Query::Rooms => SERVERS_TOPIC,
                };
                Ok(StateOperation::Follow {
                    topics: vec![topic],
                    wait_ms: *wait_ms,
                    query: query.clone(),
                })
            }
            ServiceMessage::Answer(_) => {
                let text = "expected a request, but received a response".to_owned();
                Err(Refusal { code: code::NOT_SUPPORTED, text })
            }
        }
    }

    fn may_free_space(request: &ServiceMessage) -> bool {
        !matches!(request, ServiceMessage::Command(Command::Say(_)))
    }

    /// An older leader would log a command without checking its level.
    fn adapt_to_feature_level(request: &mut ServiceMessage, level: u32) -> Result<(), Refusal> {
        match request {
            ServiceMessage::Command(command) if command.feature_level() > level => {
                Err(needs_upgrade())
            }
            _ => Ok(()),
        }
    }

    fn answer(answer: ChatResponse) -> ServiceMessage {
        ServiceMessage::Answer(answer)
    }
}

/// Returns the production node for the simulator, starting from the state that `initial` creates.
#[must_use]
pub fn launcher(options: Options, initial: fn() -> Chat) -> Launcher {
    Launcher::cloneable(move || {
        Replicated::<ChatService>::new(options.clone()).with_initial_state(initial)
    })
}
