//! The messages that a server has pushed, in their order of arrival.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value, json};

use crate::{kind, parsed};

/// Maximum number of unread messages per room. Later ones are dropped, and the room is entered
/// again, so a server that floods its clients cannot exhaust the memory.
const UNREAD_MAX: usize = 100_000;

/// The feeds of the rooms that a client has entered, by name.
#[derive(Default)]
pub(super) struct Feeds(pub(super) BTreeMap<String, Feed>);

/// One room's messages. They are neither sorted nor deduplicated, so the checker sees any defect.
#[derive(Default)]
pub(super) struct Feed {
    /// Whether the current connection is subscribed to the room.
    pub(super) is_live: bool,
    /// The sequence number after which the unread messages should start.
    pub(super) read: u64,
    /// The highest sequence number received.
    pub(super) newest: u64,
    unread: VecDeque<Value>,
}

impl Feeds {
    /// Records a frame if it is a message in one of the rooms.
    pub(super) fn record(&mut self, frame: &Value) {
        let message = &frame["data"];
        let room = message["room"].as_str().filter(|_| kind(frame) == "message");
        let Some(feed) = room.and_then(|room| self.0.get_mut(room)) else { return };
        feed.newest = feed.newest.max(sequence(message));
        feed.unread.push_back(message.clone());
        if feed.unread.len() > UNREAD_MAX {
            *feed = Feed::default();
        }
    }

    pub(super) fn of(&mut self, room: &str) -> &mut Feed {
        self.0.entry(room.to_owned()).or_default()
    }
}

impl Feed {
    /// Skips the messages up to `last`, which the client has obtained in another way.
    pub(super) fn skip_to(&mut self, last: u64) {
        while last > self.read && self.unread.front().is_some_and(|it| sequence(it) <= last) {
            self.unread.pop_front();
        }
        self.read = self.read.max(last);
        self.newest = self.newest.max(last);
    }

    /// Removes and returns the next messages.
    pub(super) fn take(&mut self, limit: usize) -> Vec<Value> {
        let page: Vec<_> = self.unread.drain(..limit.min(self.unread.len())).collect();
        // The workload continues after the last message of a page, even if it is out of order.
        self.read = self.read.max(page.last().map_or(0, sequence));
        page
    }
}

pub(super) fn sequence(message: &Value) -> u64 {
    message["sequence"].as_u64().unwrap_or(0)
}

/// Converts a message to the workload's form. The workload posts only numbers.
pub(super) fn row(message: &Value) -> Value {
    let content = &message["content"];
    let text = content.as_str().map_or_else(|| content.clone(), |text| parsed(text.as_bytes()));
    json!([message["sequence"], message["user"], text])
}
