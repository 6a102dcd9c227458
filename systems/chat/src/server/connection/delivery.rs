//! Sends a client the messages and presence changes of its rooms.

use std::sync::Arc;

use axum::extract::ws::Message;
use futures_util::SinkExt;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{BATCH_MESSAGES, Client, ConnectionResult, Disconnected, RETRY_DELAY, WRITE_TIMEOUT};
use crate::LISTED_MAX;
use crate::server::frames::{self, Dialect, PRIVATE_PREFIX};
use crate::server::hub::{PendingMessages, now_ms};

impl Client {
    /// Sends the messages after each cursor, and any presence changes.
    pub(super) async fn send_updates(&mut self) -> ConnectionResult {
        for at in 0..self.subscriptions.len() {
            self.send_messages(at).await?;
            let sub = &mut self.subscriptions[at];
            let (room, deleted) =
                (Arc::clone(&sub.feed.room), sub.feed.deletions_since(&mut sub.deletions));
            for sequence in if self.dialect == Dialect::Full { deleted } else { Vec::new() } {
                let data = json!({ "room": &*room, "sequence": sequence });
                self.send_json(&json!({ "type": "deleted", "data": data })).await?;
            }
            if self.subscriptions[at].feed.presence().version
                != self.subscriptions[at].presence.version
            {
                self.send_presence(at).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn send_presence(&mut self, at: usize) -> ConnectionResult {
        let sub = &mut self.subscriptions[at];
        let people = sub.feed.presence();
        if sub.feed.room.starts_with(PRIVATE_PREFIX) {
            sub.presence = people;
            return Ok(());
        }
        let before = std::mem::replace(&mut sub.presence, Arc::clone(&people));
        for text in people.update_frames(&sub.feed.room, &before, now_ms(), self.dialect) {
            self.send(Message::Text(text)).await?;
        }
        Ok(())
    }

    pub(super) async fn send_messages(&mut self, at: usize) -> ConnectionResult {
        loop {
            let sub = &mut self.subscriptions[at];
            match sub.feed.messages_after(sub.cursor, BATCH_MESSAGES) {
                PendingMessages::None => return Ok(()),
                PendingMessages::Frames(frames) => {
                    let last = frames.last().map_or(sub.cursor, |frame| frame.message.sequence);
                    sub.cursor = last;
                    let dialect = self.dialect;
                    let write = async {
                        for frame in frames {
                            self.socket.feed(Message::Text(frame.text(dialect))).await?;
                        }
                        self.socket.flush().await
                    };
                    if !matches!(timeout(WRITE_TIMEOUT, write).await, Ok(Ok(()))) {
                        return Err(Disconnected);
                    }
                }
                PendingMessages::Uncached => self.catch_up(at).await?,
            }
        }
    }

    /// Sends messages that are no longer cached. Notifies the client if it lagged so far that some
    /// were evicted.
    pub(super) async fn catch_up(&mut self, at: usize) -> ConnectionResult {
        let (room, cursor) =
            (Arc::clone(&self.subscriptions[at].feed.room), self.subscriptions[at].cursor);
        let Ok(part) = self.hub.read_page(&room, Some(cursor), LISTED_MAX).await else {
            sleep(RETRY_DELAY).await;
            return Ok(());
        };
        if cursor + 1 < part.oldest && self.dialect == Dialect::Full {
            let lagged = json!({ "type": "lagged", "data": {
                "room": &*room, "from": cursor + 1, "oldest": part.oldest,
            }});
            self.send_json(&lagged).await?;
        }
        let last = part.messages.last().map_or(part.last, |message| message.sequence);
        for message in part.messages {
            let text = frames::Frame::new(&room, message).text(self.dialect);
            self.send(Message::Text(text)).await?;
        }
        self.subscriptions[at].cursor = last;
        Ok(())
    }
}
