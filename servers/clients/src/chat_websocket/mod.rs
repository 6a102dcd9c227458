//! Chat servers that use the WebSocket protocol in docs/chat.md.

mod connection;
mod feeds;
mod messages;
mod presence;

use squall_config::Entry;

use self::messages::Subscriber;
use self::presence::PresenceSession;
use crate::{Client, Protocol, Session, Target};

pub(crate) static CHAT_WEBSOCKET: Client = Client {
    name: "chat-websocket",
    port: 8080,
    workloads: &["chat", "presence"],
    options: &["resume"],
    configure: |options| {
        let resumes = options.get("resume").map(Entry::flag).transpose()?.unwrap_or(true);
        Ok(Box::new(ChatProtocol { supports_resume: resumes }))
    },
};

struct ChatProtocol {
    supports_resume: bool,
}

impl Protocol for ChatProtocol {
    fn new_session(&self, target: Target) -> Box<dyn Session> {
        match target.workload {
            "presence" => Box::new(PresenceSession::new(target)),
            _ => Box::new(Subscriber::new(target, self.supports_resume)),
        }
    }
}
