//! Chat requests: posting a message to a room, and reading a room's history.

use std::net::SocketAddr;
use std::time::Duration;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use squall_cluster::Client;

use squall_cluster::{Request, RequestOutcome, WebRequest};

/// The room and the sender name that the background load uses.
pub(super) const LOAD_ROOM: &str = "squall-load";
/// The sender name for typed messages. No user can claim it.
const SENDER: &str = "Anonymous";
/// The number of messages that `history` shows.
const HISTORY_LIMIT: usize = 5;

/// A request to a chat server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RoomRequest {
    /// Posts a message. `id` deduplicates retries, unless it is empty.
    Post {
        room: String,
        sender: &'static str,
        text: String,
        id: String,
    },
    History {
        room: String,
    },
}

impl RoomRequest {
    /// Parses `say` or `history` and its arguments.
    pub(super) fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
        match (f, args) {
            ("say", [room, text @ ..]) if !text.is_empty() => Ok(Box::new(Self::Post {
                room: room.clone(),
                sender: SENDER,
                text: text.join(" "),
                id: String::new(),
            })),
            ("say", _) => {
                Err("expected a room, a message and a node, as in: say lobby hello at n1"
                    .to_owned())
            }
            (_, [room]) => Ok(Box::new(Self::History { room: room.clone() })),
            _ => Err("expected a room and a node, as in: history lobby at n2".to_owned()),
        }
    }
}

/// Returns the URL path of a room's messages.
fn messages_path(room: &str) -> String {
    format!("/rooms/{}/messages", utf8_percent_encode(room, NON_ALPHANUMERIC))
}

impl WebRequest for RoomRequest {
    /// Sends the request. The result is the new message's sequence number, or the history as JSON.
    fn ask_by(&self, client: &mut Client, timeout: Duration) -> RequestOutcome {
        match self {
            Self::Post { room, sender, text, id } => {
                let message = json!({ "sender": sender, "content": text, "clientMsgId": id });
                let reply = client.request(&messages_path(room), Some(&message), timeout);
                RequestOutcome::from_reply(reply, true, |body| Some(body["sequence"].to_string()))
            }
            Self::History { room } => {
                let reply = client.request(
                    &format!("{}?limit={HISTORY_LIMIT}", messages_path(room)),
                    None,
                    timeout,
                );
                let to_row = |it: &Value| json!([it["sequence"], it["user"], it["content"]]);
                RequestOutcome::from_reply(reply, false, |body| {
                    let messages = body["messages"].as_array()?.iter().map(to_row);
                    Some(messages.collect::<Value>().to_string())
                })
            }
        }
    }
}

impl Request for RoomRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        self.ask_by(&mut Client::new(vec![format!("http://{at}")]), timeout)
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        let found = found.and_then(|found| serde_json::from_str(found).ok()).unwrap_or(Value::Null);
        match self {
            Self::Post { room, text, .. } => {
                ("say", json!({ "room": room, "text": text, "sequence": found }))
            }
            Self::History { room } => ("history", json!({ "room": room, "messages": found })),
        }
    }
}
