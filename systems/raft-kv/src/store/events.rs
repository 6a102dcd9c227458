//! `PUBLISH`, and Redis keyspace notifications, which report changes to keys to subscribed clients.

use squall_node::Refusal;

use super::{Database, Store, not_a_request_error, parse_i64};
use crate::commands::{Args, CommandSpec, ParseResult, Request};
use crate::message::Command;
use crate::operations::level1::PUBLISH;
use crate::operations::{Change, EventClasses, Expiry, Reply};

pub(super) const COMMANDS: &[CommandSpec] =
    &[CommandSpec::global_update(PUBLISH, 3, Store::publish)
        .with_parser(parse_publish)
        .mark_frees_space()
        .with_feature_level(1)];

/// Appends the number of subscribers, which the state does not know.
fn parse_publish(request: &Request<'_>) -> ParseResult {
    #[cfg(feature = "doors")]
    let receivers = crate::redis::receiver_count(request.args[0]);
    #[cfg(not(feature = "doors"))]
    let receivers = 0;
    Ok(request.to_call([receivers.to_string()]))
}

impl Store {
    fn publish(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let [channel, message, count] = args else { return Err(not_a_request_error()) };
        self.messages.extend([Some(channel.clone()), Some(message.clone())]);
        Ok(Reply::Number(parse_i64(count).unwrap_or(0)))
    }
}

/// - `classes` is part of the replicated state. The other fields are empty between entries, once
///   the notifications have been published.
#[derive(Clone, Debug, Default)]
pub(super) struct Events {
    pub(super) classes: EventClasses,
    /// The number of the database, which is part of the channels' names.
    pub(super) database: u8,
    /// Keys that the current command has changed so far, in order.
    changed_keys: Vec<Vec<u8>>,
    /// Channels, each followed by its message.
    messages: Vec<Option<Vec<u8>>>,
}

impl Events {
    pub(super) fn record_change(&mut self, key: &[u8]) {
        if self.classes.has_channel_type() {
            self.changed_keys.push(key.to_vec());
        }
    }

    /// Queues a notification if its `class`, a letter from [`EventClasses`], is enabled.
    pub(super) fn notify(&mut self, class: u8, event: &str, key: &[u8]) {
        if !self.classes.contains(class) {
            return;
        }
        let event = event.as_bytes();
        if self.classes.contains(b'K') {
            self.messages.extend(
                [
                    [format!("__keyspace@{}__:", self.database).as_bytes(), key].concat(),
                    event.to_vec(),
                ]
                .map(Some),
            );
        }
        if self.classes.contains(b'E') {
            self.messages.extend(
                [
                    [format!("__keyevent@{}__:", self.database).as_bytes(), event].concat(),
                    key.to_vec(),
                ]
                .map(Some),
            );
        }
    }

    pub(super) fn take(&mut self) -> Vec<Option<Vec<u8>>> {
        std::mem::take(&mut self.messages)
    }

    /// Forgets the keys that the current command has changed, if it queues its own notifications.
    pub(super) fn forget_changes(&mut self) {
        self.changed_keys.clear();
    }

    /// Returns whether the current command has changed a key while notifications are enabled.
    pub(super) const fn has_changes(&self) -> bool {
        !self.changed_keys.is_empty()
    }
}

impl Database {
    /// Queues the notifications for the keys that a command has changed.
    pub(super) fn queue_events(&mut self, command: &Command) {
        let mut keys = std::mem::take(&mut self.events.changed_keys);
        // Each pair of an `MSET` is a separate event, even if a key is repeated.
        if !matches!(command, Command::Change(Change::MSet { .. })) {
            keys.dedup();
        }
        match command {
            Command::Change(Change::Call(words)) => self.queue_collection_events(words, &keys),
            Command::Change(Change::Rename { key, to, .. }) => {
                self.events.notify(b'g', "rename_from", key);
                self.events.notify(b'g', "rename_to", to);
            }
            _ => keys.iter().for_each(|key| self.queue_string_events(command, key)),
        }
        self.events.changed_keys.clear();
    }

    fn queue_string_events(&mut self, command: &Command, key: &[u8]) {
        let (written, expiry) = match command {
            Command::Change(Change::Set { expiry, .. }) => {
                (Some("set"), Some(*expiry).filter(|it| *it != Expiry::Never))
            }
            Command::Change(Change::GetEx { expiry, .. } | Change::Expire { expiry, .. }) => {
                (None, Some(*expiry))
            }
            Command::Change(Change::Extend { ms, unix_ms, .. }) => {
                (None, Some(Expiry::After { ms: *ms, unix_ms: *unix_ms }))
            }
            Command::Change(Change::IncrBy { .. }) => (Some("incrby"), None),
            Command::Change(Change::IncrByFloat { .. }) => (Some("incrbyfloat"), None),
            Command::Change(Change::Append { .. }) => (Some("append"), None),
            Command::Change(Change::SetRange { .. }) => (Some("setrange"), None),
            _ => (self.value(key).map(|_| "set"), None),
        };
        written.into_iter().for_each(|event| self.events.notify(b'$', event, key));
        match expiry {
            _ if written.is_none() && self.value(key).is_none() => {
                // An expiry in the past deletes the key, which must not also be reported as
                // expired.
                self.remove_without_notifying(key);
                self.events.notify(b'g', "del", key);
            }
            Some(Expiry::After { .. }) => self.events.notify(b'g', "expire", key),
            Some(Expiry::Never) => self.events.notify(b'g', "persist", key),
            Some(Expiry::Unchanged) | None => {}
        }
    }

    /// Queues the notifications for a collection command.
    fn queue_collection_events(&mut self, words: &[Vec<u8>], keys: &[Vec<u8>]) {
        let name = String::from_utf8_lossy(&words[0]).to_lowercase();
        let has = |option: &str| {
            words.iter().rev().take(3).any(|it| it.eq_ignore_ascii_case(option.as_bytes()))
        };
        let name = match name.as_str() {
            "copy" => return self.events.notify(b'g', "copy_to", &words[2]),
            "setbit" | "bitfield" => return self.events.notify(b'$', "setbit", &words[1]),
            "bitop" if self.value(&words[2]).is_some() => {
                return self.events.notify(b'$', "set", &words[2]);
            }
            "bitop" => return self.events.notify(b'g', "del", &words[2]),
            "lmpop" | "blmpop" if has("left") => "lpop",
            "lmpop" | "blmpop" => "rpop",
            "zmpop" | "bzmpop" if has("min") => "zpopmin",
            "zmpop" | "bzmpop" => "zpopmax",
            name => name.strip_prefix('b').unwrap_or(name),
        };
        let side = |at: usize| words[at].eq_ignore_ascii_case(b"left");
        let [pop, push] = match name {
            "lmove" => [side(3), side(4)],
            _ => [false, true],
        };
        let events = match name {
            "lmove" | "rpoplpush" => vec![
                (if push { "lpush" } else { "rpush" }, &words[2]),
                (if pop { "lpop" } else { "rpop" }, &words[1]),
            ],
            "zadd" if has_incr_option(&words[2..]) => vec![("zincr", &words[1])],
            // The destination set is unchanged if it already contains the member.
            "smove" if keys.len() == 1 => vec![("srem", &words[1])],
            "smove" => vec![("srem", &words[1]), ("sadd", &words[2])],
            _ => keys.iter().map(|key| (event_name(name), key)).collect(),
        };
        let class = if name.starts_with('r') { b'l' } else { name.as_bytes()[0] };
        for (event, key) in events {
            let is_gone = self.value(key).is_none();
            if !(is_gone && event.ends_with("store")) {
                self.events.notify(class, event, key);
            }
            if is_gone {
                self.events.notify(b'g', "del", key);
            }
        }
    }
}

/// Returns the Redis event name for a collection command.
fn event_name(command: &str) -> &str {
    match command {
        "hmset" | "hsetnx" => "hset",
        "lpushx" => "lpush",
        "rpushx" => "rpush",
        "zincrby" => "zincr",
        same => same,
    }
}

/// Returns whether `INCR` is among the options of a `ZADD`, which end at the first score.
fn has_incr_option(words: &[Vec<u8>]) -> bool {
    let is = |arg: &[u8], option: &str| arg.eq_ignore_ascii_case(option.as_bytes());
    let is_other = |arg: &&Vec<u8>| ["nx", "xx", "gt", "lt", "ch"].iter().any(|it| is(arg, it));
    words.iter().find(|arg| !is_other(arg)).is_some_and(|arg| is(arg, "incr"))
}
