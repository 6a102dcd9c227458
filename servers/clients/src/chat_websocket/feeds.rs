//! The messages that a server has pushed, in their order of arrival.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value, json};

use crate::{parse_stored_value, request_type};

/// Maximum number of unread messages per room. Later ones are dropped, and the room is entered
/// again, so a server that floods its clients cannot exhaust the memory.
const UNREAD_MAX: usize = 100_000;

/// The feeds of the rooms that a client has entered, by name.
#[derive(Default)]
pub(super) struct RoomFeeds(pub(super) BTreeMap<String, RoomFeed>);

/// One room's messages. They are neither sorted nor deduplicated, so the checker sees any defect.
#[derive(Default)]
pub(super) struct RoomFeed {
    /// Whether the current connection is subscribed to the room.
    pub(super) is_live: bool,
    /// The sequence number after which the unread messages should start.
    pub(super) last_read: u64,
    /// The highest sequence number pushed, or the one after which the subscription started. It is
    /// less than `last_read` while the pushes of skipped messages are still in flight.
    pub(super) last_pushed: u64,
    unread: VecDeque<Value>,
}

impl RoomFeeds {
    /// Records a frame if it is a message in one of the rooms.
    pub(super) fn record_frame(&mut self, frame: &Value) {
        let message = &frame["data"];
        let room = message["room"].as_str().filter(|_| request_type(frame) == "message");
        let Some(feed) = room.and_then(|room| self.0.get_mut(room)) else { return };
        let sequence = sequence_number(message);
        // Only the first push of a skipped message is dropped. A second one is the server's fault.
        let is_skipped = feed.last_pushed < sequence && sequence <= feed.last_read;
        feed.last_pushed = feed.last_pushed.max(sequence);
        if !is_skipped {
            feed.unread.push_back(message.clone());
        }
        if feed.unread.len() > UNREAD_MAX {
            *feed = RoomFeed::default();
        }
    }

    pub(super) fn feed_mut(&mut self, room: &str) -> &mut RoomFeed {
        self.0.entry(room.to_owned()).or_default()
    }
}

impl RoomFeed {
    /// Starts a subscription in which the server must push only the messages after `last`.
    pub(super) fn start_after(&mut self, last: u64) {
        self.skip_to(last);
        self.last_pushed = self.last_pushed.max(last);
    }

    /// Skips one push of each message up to `last`, whether or not it has arrived. The client has
    /// obtained these messages in another way.
    pub(super) fn skip_to(&mut self, last: u64) {
        while let Some(next) = self.unread.front().map(sequence_number)
            && self.last_read < next
            && next <= last
        {
            self.unread.pop_front();
            self.last_read = next;
        }
        self.last_read = self.last_read.max(last);
    }

    /// Removes and returns the next messages.
    pub(super) fn take_messages(&mut self, limit: usize) -> Vec<Value> {
        let page: Vec<_> = self.unread.drain(..limit.min(self.unread.len())).collect();
        // The workload continues after the last message of a page, even if it is out of order.
        self.last_read = self.last_read.max(page.last().map_or(0, sequence_number));
        page
    }
}

pub(super) fn sequence_number(message: &Value) -> u64 {
    message["sequence"].as_u64().unwrap_or(0)
}

/// Converts a message to the workload's form. The workload posts only numbers.
pub(super) fn to_workload_message(message: &Value) -> Value {
    let content = &message["content"];
    let text = content
        .as_str()
        .map_or_else(|| content.clone(), |text| parse_stored_value(text.as_bytes()));
    json!([message["sequence"], message["user"], text])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A client joins after message 2, and fetches the messages up to `fetched` from the history.
    /// Returns its next page, if only the first `early` pushes arrive before it skips them.
    fn page_after_catch_up(pushes: &[u64], early: usize, fetched: u64) -> Vec<u64> {
        let push = |feeds: &mut RoomFeeds, sequences: &[u64]| {
            for sequence in sequences {
                let data = json!({ "room": "garden", "sequence": sequence });
                feeds.record_frame(&json!({ "type": "message", "data": data }));
            }
        };
        let mut feeds = RoomFeeds::default();
        feeds.feed_mut("garden").start_after(2);
        push(&mut feeds, &pushes[..early]);
        feeds.feed_mut("garden").skip_to(fetched);
        push(&mut feeds, &pushes[early..]);
        feeds.feed_mut("garden").take_messages(usize::MAX).iter().map(sequence_number).collect()
    }

    #[test]
    fn a_fetched_message_is_not_delivered_again_when_its_push_is_late() {
        for fetched in 2..=6 {
            for early in 0..=4 {
                let expected: Vec<_> = (fetched + 1..=6).collect();
                assert_eq!(
                    page_after_catch_up(&[3, 4, 5, 6], early, fetched),
                    expected,
                    "{early} early"
                );
            }
        }
    }

    #[test]
    fn a_message_that_is_pushed_twice_reaches_the_checker() {
        for (position, repeated) in (0..=4).flat_map(|at| (2..=6).map(move |it| (at, it))) {
            let mut pushes = vec![3, 4, 5, 6];
            pushes.insert(position, repeated);
            for fetched in 2..=6 {
                for early in 0..=pushes.len() {
                    let page = page_after_catch_up(&pushes, early, fetched);
                    let count = page.iter().filter(|it| **it == repeated).count();
                    let allowed = usize::from(repeated > fetched);
                    assert!(count > allowed, "{pushes:?}, {early} early, {fetched}: {page:?}");
                }
            }
        }
    }
}
