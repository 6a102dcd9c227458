//! Per-connection state for `SUBSCRIBE` and `PSUBSCRIBE`.

use std::collections::BTreeSet;

use squall_wire::resp::{Reply, write_reply};

use super::subscribers::count_subscriber;
use crate::commands::wrong_arity;
use crate::store::{PATTERN_BYTES_MAX, matches};

/// Maximum number of channels per connection. The limit for patterns is lower, because every event
/// is matched against each of them.
const CHANNELS_MAX: usize = 100_000;
const PATTERNS_MAX: usize = 1_000;

/// The channels and patterns that a connection subscribes to.
#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    channels: BTreeSet<Vec<u8>>,
    patterns: BTreeSet<Vec<u8>>,
}

impl Clone for Subscriptions {
    fn clone(&self) -> Self {
        self.count_all(1);
        Self { channels: self.channels.clone(), patterns: self.patterns.clone() }
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        self.count_all(-1);
    }
}

impl Subscriptions {
    fn count_all(&self, change: i64) {
        self.channels.iter().for_each(|channel| count_subscriber(false, channel, change));
        self.patterns.iter().for_each(|pattern| count_subscriber(true, pattern, change));
    }

    pub(super) fn count(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// Returns the reply to a subscription command, or to a command that is not allowed while
    /// subscribed. Returns `None` for any other command.
    pub(super) fn hear(&mut self, name: &str, args: &[&[u8]], is_third: bool) -> Option<Vec<u8>> {
        // RESP2 cannot distinguish pushed messages from replies.
        let only_listens = !is_third && self.count() > 0;
        let mut out = Vec::new();
        match (name, args) {
            ("subscribe" | "psubscribe", []) => {
                write_reply(&mut out, Reply::Error(&wrong_arity(name)), is_third);
            }
            ("subscribe" | "psubscribe" | "unsubscribe" | "punsubscribe", _) => {
                self.change(name, args, is_third, &mut out);
            }
            ("spublish" | "ssubscribe", _) => {
                write_reply(
                    &mut out,
                    Reply::Error("ERR sharded channels are not supported"),
                    is_third,
                );
            }
            ("ping", [] | [_]) if only_listens => {
                push(&mut out, &[b"pong", args.first().copied().unwrap_or_default()], 0, false);
            }
            ("quit" | "reset", _) => return None,
            _ if only_listens => {
                let name: String = name.chars().take(40).collect();
                let text = format!(
                    "ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / \
                     QUIT / RESET are allowed in this context"
                );
                write_reply(&mut out, Reply::Error(&text), is_third);
            }
            _ => return None,
        }
        Some(out)
    }

    fn change(&mut self, name: &str, args: &[&[u8]], is_third: bool, out: &mut Vec<u8>) {
        let (is_pattern, adds) = (name.starts_with('p'), !name.contains("un"));
        let (set, others, most) = match is_pattern {
            true => (&mut self.patterns, self.channels.len(), PATTERNS_MAX),
            false => (&mut self.channels, self.patterns.len(), CHANNELS_MAX),
        };
        let is_long = is_pattern && args.iter().any(|pattern| pattern.len() > PATTERN_BYTES_MAX);
        if adds && (set.len() + args.len() > most || is_long) {
            let text = format!(
                "ERR a connection can subscribe to at most {CHANNELS_MAX} channels and \
                 {PATTERNS_MAX} patterns of up to {PATTERN_BYTES_MAX} bytes"
            );
            return write_reply(out, Reply::Error(&text), is_third);
        }
        let mut named: Vec<_> = args.iter().map(|arg| Some(arg.to_vec())).collect();
        if named.is_empty() {
            named =
                if set.is_empty() { vec![None] } else { set.iter().cloned().map(Some).collect() };
        }
        for channel in named {
            push(out, &[name.as_bytes()], 2, is_third);
            write_reply(out, channel.as_deref().map_or(Reply::Null, Reply::Bulk), is_third);
            let channel = channel.unwrap_or_default();
            let is_new = if adds { set.insert(channel.clone()) } else { set.remove(&channel) };
            if is_new {
                count_subscriber(is_pattern, &channel, if adds { 1 } else { -1 });
            }
            let count = i64::try_from(set.len() + others).unwrap_or(i64::MAX);
            write_reply(out, Reply::Integer(count), is_third);
        }
    }

    /// Appends the messages that match this connection's subscriptions. `messages` alternates
    /// between channels and payloads.
    pub(super) fn tell(&self, messages: &[Option<Vec<u8>>], is_third: bool, out: &mut Vec<u8>) {
        if self.count() == 0 {
            return;
        }
        for pair in messages.as_chunks::<2>().0 {
            let [Some(channel), Some(message)] = pair else { continue };
            if self.channels.contains(channel) {
                push(out, &[b"message", channel, message], 0, is_third);
            }
            for pattern in self.patterns.iter().filter(|pattern| matches(pattern, channel)) {
                push(out, &[b"pmessage", pattern, channel, message], 0, is_third);
            }
        }
    }
}

/// Writes the first `parts` of a push message, which the caller completes with `more` elements.
fn push(out: &mut Vec<u8>, parts: &[&[u8]], more: usize, is_third: bool) {
    let kind = if is_third { '>' } else { '*' };
    out.extend(format!("{kind}{}\r\n", parts.len() + more).bytes());
    parts.iter().for_each(|part| write_reply(out, Reply::Bulk(part), is_third));
}
