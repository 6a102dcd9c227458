//! Per-connection state for `SUBSCRIBE` and `PSUBSCRIBE`.

use squall_collections::SortedSet;
use squall_wire::resp::{Reply, write_reply};

use super::subscribers::adjust_subscriber_count;
use crate::commands::arity_error;
use crate::store::{PATTERN_BYTES_MAX, matches};

/// Maximum number of channels per connection. The limit for patterns is lower, because every event
/// is matched against each of them.
const CHANNELS_MAX: usize = 100_000;
const PATTERNS_MAX: usize = 1_000;
/// The start of the channels of keyspace notifications.
const NOTIFICATION_PREFIX: &[u8] = b"__key";

/// The channels and patterns that a connection subscribes to.
#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    channels: SortedSet<Vec<u8>>,
    patterns: SortedSet<Vec<u8>>,
}

impl Clone for Subscriptions {
    fn clone(&self) -> Self {
        self.adjust_subscriber_counts(1);
        Self { channels: self.channels.clone(), patterns: self.patterns.clone() }
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        self.adjust_subscriber_counts(-1);
    }
}

impl Subscriptions {
    fn adjust_subscriber_counts(&self, change: i64) {
        self.channels.iter().for_each(|channel| adjust_subscriber_count(false, channel, change));
        self.patterns.iter().for_each(|pattern| adjust_subscriber_count(true, pattern, change));
    }

    pub(super) fn count(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// Returns whether any subscription may match a keyspace notification.
    pub(super) fn has_notifications(&self) -> bool {
        let is_notification = |name: &Vec<u8>| name.starts_with(NOTIFICATION_PREFIX);
        self.channels.iter().chain(&self.patterns).any(is_notification)
            || self.patterns.iter().any(|pattern| pattern.starts_with(b"*"))
    }

    /// Returns the reply to a subscription command, or to a command that is not allowed while
    /// subscribed. Returns `None` for any other command.
    pub(super) fn handle_command(
        &mut self,
        name: &str,
        args: &[&[u8]],
        is_resp3: bool,
    ) -> Option<Vec<u8>> {
        // RESP2 cannot distinguish pushed messages from replies.
        let only_listens = !is_resp3 && self.count() > 0;
        let mut out = Vec::new();
        match (name, args) {
            ("subscribe" | "psubscribe", []) => {
                write_reply(&mut out, Reply::Error(&arity_error(name)), is_resp3);
            }
            ("subscribe" | "psubscribe" | "unsubscribe" | "punsubscribe", _) => {
                self.update_subscriptions(name, args, is_resp3, &mut out);
            }
            ("spublish" | "ssubscribe", _) => {
                write_reply(
                    &mut out,
                    Reply::Error("ERR sharded channels are not supported"),
                    is_resp3,
                );
            }
            ("ping", [] | [_]) if only_listens => {
                write_push_header(
                    &mut out,
                    &[b"pong", args.first().copied().unwrap_or_default()],
                    0,
                    false,
                );
            }
            ("quit" | "reset", _) => return None,
            _ if only_listens => {
                let name: String = name.chars().take(40).collect();
                let text = format!(
                    "ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / \
                     QUIT / RESET are allowed in this context"
                );
                write_reply(&mut out, Reply::Error(&text), is_resp3);
            }
            _ => return None,
        }
        Some(out)
    }

    fn update_subscriptions(
        &mut self,
        name: &str,
        args: &[&[u8]],
        is_resp3: bool,
        out: &mut Vec<u8>,
    ) {
        let (is_pattern, adds) = (name.starts_with('p'), !name.contains("un"));
        let (set, others, limit) = match is_pattern {
            true => (&mut self.patterns, self.channels.len(), PATTERNS_MAX),
            false => (&mut self.channels, self.patterns.len(), CHANNELS_MAX),
        };
        let is_long = is_pattern && args.iter().any(|pattern| pattern.len() > PATTERN_BYTES_MAX);
        if adds && (set.len() + args.len() > limit || is_long) {
            let text = format!(
                "ERR a connection can subscribe to at most {CHANNELS_MAX} channels and \
                 {PATTERNS_MAX} patterns of up to {PATTERN_BYTES_MAX} bytes"
            );
            return write_reply(out, Reply::Error(&text), is_resp3);
        }
        let mut named: Vec<_> = args.iter().map(|arg| Some(arg.to_vec())).collect();
        if named.is_empty() {
            named =
                if set.is_empty() { vec![None] } else { set.iter().cloned().map(Some).collect() };
        }
        for channel in named {
            write_push_header(out, &[name.as_bytes()], 2, is_resp3);
            write_reply(out, channel.as_deref().map_or(Reply::Null, Reply::Bulk), is_resp3);
            let channel = channel.unwrap_or_default();
            let is_new = if adds { set.insert(channel.clone()) } else { set.remove(&channel) };
            if is_new {
                adjust_subscriber_count(is_pattern, &channel, if adds { 1 } else { -1 });
            }
            let count = i64::try_from(set.len() + others).unwrap_or(i64::MAX);
            write_reply(out, Reply::Integer(count), is_resp3);
        }
    }

    /// Appends the messages that match this connection's subscriptions. `messages` alternates
    /// between channels and payloads.
    pub(super) fn write_matching_messages(
        &self,
        messages: &[Option<Vec<u8>>],
        is_resp3: bool,
        out: &mut Vec<u8>,
    ) {
        if self.count() == 0 {
            return;
        }
        for pair in messages.as_chunks::<2>().0 {
            let [Some(channel), Some(message)] = pair else { continue };
            if self.channels.contains(channel) {
                write_push_header(out, &[b"message", channel, message], 0, is_resp3);
            }
            for pattern in self.patterns.iter().filter(|pattern| matches(pattern, channel)) {
                write_push_header(out, &[b"pmessage", pattern, channel, message], 0, is_resp3);
            }
        }
    }
}

/// Returns whether a command subscribes to a channel or pattern for keyspace notifications.
pub(super) fn subscribes_to_notifications(name: &str, args: &[&[u8]]) -> bool {
    matches!(name, "subscribe" | "psubscribe")
        && args.iter().any(|channel| channel.starts_with(NOTIFICATION_PREFIX))
}

/// Writes the first `parts` of a push message, which the caller completes with `more` elements.
fn write_push_header(out: &mut Vec<u8>, parts: &[&[u8]], more: usize, is_resp3: bool) {
    let kind = if is_resp3 { '>' } else { '*' };
    out.extend(format!("{kind}{}\r\n", parts.len() + more).bytes());
    parts.iter().for_each(|part| write_reply(out, Reply::Bulk(part), is_resp3));
}
