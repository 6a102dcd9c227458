//! Checks a room: each acknowledged message appears exactly once under its sequence number, and all
//! members agree.

use std::ops::Bound::{Excluded, Included};

use crate::HISTORY_MAX;
use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_node::hash_text;

/// The checker's record of the newest messages.
///
/// - `messages` holds at most [`HISTORY_MAX`] messages, as many as a room retains.
/// - `sequence_by_key` maps each of those messages that has an id to its sequence number.
#[derive(Debug, Default)]
pub(super) struct RoomChecker {
    messages: SortedMap<u64, TrackedMessage>,
    sequence_by_key: SortedMap<String, u64>,
    /// The sequence number of the last message read.
    last_read: u64,
}

#[derive(Debug)]
struct TrackedMessage {
    key: String,
    /// A hash of the whole message, once it has been read from a member.
    hash: Option<u64>,
    is_acknowledged: bool,
    /// Whether a violation was already reported for this message.
    is_reported: bool,
}

/// One page of a room's history, as returned by a member.
#[derive(Debug)]
pub(super) struct Page {
    /// The sequence number of the room's last message.
    pub(super) last: u64,
    pub(super) messages: Vec<Message>,
}

#[derive(Debug)]
pub(super) struct Message {
    pub(super) sequence: u64,
    pub(super) key: String,
    pub(super) hash: u64,
}

/// Returns the key that identifies a message by sender and id, or an empty string if it has no id.
pub(super) fn message_key(sender: &str, id: &str) -> String {
    if id.is_empty() { String::new() } else { format!("{sender}/{id}") }
}

impl Page {
    /// Parses a response body. Returns `None` if it is malformed.
    pub(super) fn from_json(body: &Value) -> Option<Self> {
        let message = |it: &Value| {
            let key =
                message_key(it["user"].as_str()?, it["clientMsgId"].as_str().unwrap_or_default());
            Some(Message {
                sequence: it["sequence"].as_u64()?,
                key,
                hash: hash_text(&it.to_string()),
            })
        };
        let messages = body["messages"].as_array()?.iter().map(message).collect::<Option<_>>()?;
        Some(Self { last: body["last"].as_u64()?, messages })
    }

    /// Returns the last sequence number that this page covers.
    pub(super) fn end_sequence(&self) -> u64 {
        self.messages.last().map_or(self.last, |it| it.sequence)
    }
}

impl RoomChecker {
    /// Returns the number of the newest acknowledged message that is not known to be lost.
    pub(super) fn newest_acknowledged(&self) -> u64 {
        let is_intact =
            |(_, line): &(&u64, &TrackedMessage)| line.is_acknowledged && !line.is_reported;
        self.messages.iter().rev().find(is_intact).map_or(0, |(number, _)| *number)
    }

    /// Returns how many messages were acknowledged after the last one read.
    pub(super) fn unread_count(&self) -> u64 {
        self.newest_acknowledged().saturating_sub(self.last_read)
    }

    /// Records that a message was acknowledged with `number`. Returns a description of any
    /// violation.
    pub(super) fn record_ack(&mut self, number: u64, key: &str) -> Option<String> {
        if let Some(line) = self.messages.get_mut(&number).filter(|line| line.key == key) {
            line.is_acknowledged = true;
            return None;
        }
        let line = TrackedMessage {
            key: key.to_owned(),
            hash: None,
            is_acknowledged: true,
            is_reported: false,
        };
        let before = self.messages.insert(number, line).filter(|before| !before.is_reported);
        let fault = before.map(|_| format!("Two messages were assigned the number {number}."));
        let fault = fault.or_else(|| self.find_duplicate(number, key));
        self.evict_old();
        fault
    }

    /// Checks the page that a member returned for the messages `after` a number. `newest` is the
    /// value of [`RoomChecker::newest_acknowledged`] before the request. Returns one sentence per
    /// violation.
    pub(super) fn check_page(
        &mut self,
        member: &str,
        after: u64,
        newest: u64,
        page: &Page,
    ) -> Vec<String> {
        let mut faults = self.find_missing(member, after, newest, page);
        for Message { sequence, key, hash } in &page.messages {
            let line = self.messages.entry(*sequence).or_insert_with(|| TrackedMessage {
                key: key.clone(),
                hash: None,
                is_acknowledged: false,
                is_reported: false,
            });
            if line.is_reported {
                continue;
            }
            let is_same = line.key == *key && line.hash.is_none_or(|before| before == *hash);
            line.hash = Some(*hash);
            let fault = if is_same {
                self.find_duplicate(*sequence, key)
            } else {
                Some(format!("Message {sequence} on {member} differs from the expected message."))
            };
            if let (Some(line), true) = (self.messages.get_mut(sequence), fault.is_some()) {
                line.is_reported = true;
            }
            faults.extend(fault);
        }
        self.last_read = page.end_sequence();
        self.evict_old();
        faults
    }

    /// Finds acknowledged messages that are missing from this page. Messages older than the room
    /// retains do not count as lost. (A server over its total size limit evicts more, but only from
    /// its largest rooms, which excludes this one until a hundred others are as large.)
    fn find_missing(&mut self, member: &str, after: u64, newest: u64, page: &Page) -> Vec<String> {
        // If the room has shrunk, its last messages were lost.
        let from = after.min(page.last);
        let until = if page.end_sequence() < page.last {
            page.end_sequence()
        } else {
            page.last.max(newest)
        };
        let there: SortedSet<_> = page.messages.iter().map(|it| it.sequence).collect();
        let is_missing = |(number, line): &(&u64, &TrackedMessage)| {
            let is_retained = **number + HISTORY_MAX > page.last;
            line.is_acknowledged && !line.is_reported && is_retained && !there.contains(number)
        };
        let lines = self.messages.range((Excluded(from), Included(until.max(from))));
        let missing: Vec<_> = lines.filter(is_missing).map(|(number, _)| *number).collect();
        let fault = |number: u64| {
            self.messages.remove(&number);
            format!("Message {number} was acknowledged but is missing on {member}.")
        };
        missing.into_iter().map(fault).collect()
    }

    /// Records a message's number, and reports a duplicate if the message also appears under
    /// another.
    fn find_duplicate(&mut self, number: u64, key: &str) -> Option<String> {
        if key.is_empty() {
            return None;
        }
        let other =
            self.sequence_by_key.insert(key.to_owned(), number).filter(|other| *other != number)?;
        // An evicted or lost message may legitimately be posted again.
        let is_there = other.abs_diff(number) < HISTORY_MAX
            && self.messages.get(&other).is_some_and(|line| line.key == key && !line.is_reported);
        is_there.then(|| format!("The same message appears twice, as {other} and {number}."))
    }

    fn evict_old(&mut self) {
        while self.messages.len() as u64 > HISTORY_MAX {
            let Some((number, line)) = self.messages.pop_first() else { return };
            if self.sequence_by_key.get(&line.key) == Some(&number) {
                self.sequence_by_key.remove(&line.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a page from pairs of sequence numbers and ids.
    fn build_page(last: u64, messages: &[(u64, &str)]) -> Page {
        let message = |(number, id): &(u64, &str)| Message {
            sequence: *number,
            key: message_key("ada", id),
            hash: hash_text(id),
        };
        Page { last, messages: messages.iter().map(message).collect() }
    }

    /// Returns a checker that has recorded the given acknowledgments.
    fn checker_with(acknowledged: &[(u64, &str)]) -> RoomChecker {
        let mut checker = RoomChecker::default();
        for (number, id) in acknowledged {
            assert_eq!(checker.record_ack(*number, &message_key("ada", id)), None);
        }
        checker
    }

    #[test]
    fn what_all_members_have_is_in_order() {
        let mut checker = checker_with(&[(1, "a"), (3, "c")]);
        assert_eq!((checker.newest_acknowledged(), checker.unread_count()), (3, 3));
        let whole = build_page(3, &[(1, "a"), (2, "b"), (3, "c")]);
        for member in ["n1", "n2", "n1"] {
            assert_eq!(checker.check_page(member, 0, 3, &whole), [""; 0]);
        }
        assert_eq!(checker.unread_count(), 0);
        assert_eq!(
            checker.record_ack(2, &message_key("ada", "b")),
            None,
            "the message was already read"
        );
        assert_eq!(checker.check_page("n3", 3, 3, &build_page(3, &[])), [""; 0]);
    }

    #[test]
    fn a_lost_message_counts_once() {
        let mut checker = checker_with(&[(1, "a"), (2, "b"), (3, "c")]);
        let lost = "Message 2 was acknowledged but is missing on n1.";
        assert_eq!(checker.check_page("n1", 0, 3, &build_page(3, &[(1, "a"), (3, "c")])), [lost]);
        assert_eq!(checker.check_page("n2", 0, 3, &build_page(3, &[(1, "a"), (3, "c")])), [""; 0]);
    }

    #[test]
    fn a_room_that_is_shorter_than_before_has_lost_its_end() {
        let mut checker = checker_with(&[(1, "a"), (2, "b"), (3, "c")]);
        checker.check_page("n1", 0, 3, &build_page(3, &[(1, "a"), (2, "b"), (3, "c")]));
        assert_eq!(checker.check_page("n1", 3, 3, &build_page(1, &[])).len(), 2);
        assert_eq!(checker.newest_acknowledged(), 1);
        // A new message reuses the number of one that has not been reported as lost yet.
        assert!(checker.record_ack(1, &message_key("ada", "d")).is_some());
    }

    #[test]
    fn a_repeated_message_is_found() {
        let mut checker = checker_with(&[(1, "a")]);
        let twice = build_page(2, &[(1, "a"), (2, "a")]);
        assert_eq!(
            checker.check_page("n1", 0, 1, &twice),
            ["The same message appears twice, as 1 and 2."]
        );
        assert_eq!(checker.check_page("n2", 0, 1, &twice), [""; 0]);
        assert_eq!(
            checker.check_page("n2", 2, 1, &build_page(4, &[(3, ""), (4, "")])),
            [""; 0],
            "without ids"
        );
    }

    #[test]
    fn members_that_differ_are_found() {
        let mut checker = checker_with(&[]);
        assert_eq!(checker.check_page("n1", 0, 0, &build_page(1, &[(1, "a")])), [""; 0]);
        let other = "Message 1 on n2 differs from the expected message.";
        assert_eq!(checker.check_page("n2", 0, 0, &build_page(1, &[(1, "b")])), [other]);
    }

    #[test]
    fn messages_that_are_too_old_are_not_lost() {
        let mut checker = checker_with(&[(1, "a"), (2, "b")]);
        let last = HISTORY_MAX + 1;
        let faults = checker.check_page("n1", 0, 2, &build_page(last, &[(last, "z")]));
        assert_eq!(faults, ["Message 2 was acknowledged but is missing on n1."]);
    }

    #[test]
    fn only_the_newest_messages_are_in_memory() {
        let mut checker = RoomChecker::default();
        for number in 1..=HISTORY_MAX + 9 {
            assert_eq!(checker.record_ack(number, &message_key("ada", &number.to_string())), None);
        }
        assert_eq!((checker.messages.len(), checker.sequence_by_key.len()), (10_000, 10_000));
    }
}
