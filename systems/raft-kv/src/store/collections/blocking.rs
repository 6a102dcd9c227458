//! Blocking commands, which wait until a list or sorted set has an element. Until then they fail
//! with `not_yet()`, and are retried whenever one of their keys changes.

use std::iter::repeat_n;

use squall_node::{Refusal, hash_bytes};
use squall_replica::not_yet;

use super::super::{Database, command_error, not_a_request_error};
use super::level1::MultiPop;
use super::lists::parse_is_left;
use super::{Args, parse_float};
use crate::commands::{BlockCondition, CommandSpec, KeyPositions, split_call};
use crate::message::Command;
use crate::operations::Reply;
use crate::store::{Store, ValueType, topic_in_database};

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("blmove", 6, Database::try_blocking_command)
        .with_keys(KeyPositions::TWO)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
    CommandSpec::update("blpop", -3, Database::try_blocking_command)
        .with_keys(KeyPositions::ALL_BUT_LAST)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
    CommandSpec::update("brpop", -3, Database::try_blocking_command)
        .with_keys(KeyPositions::ALL_BUT_LAST)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
    CommandSpec::update("brpoplpush", 4, Database::try_blocking_command)
        .with_keys(KeyPositions::TWO)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
    CommandSpec::update("bzpopmax", -3, Database::try_blocking_command)
        .with_keys(KeyPositions::ALL_BUT_LAST)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
    CommandSpec::update("bzpopmin", -3, Database::try_blocking_command)
        .with_keys(KeyPositions::ALL_BUT_LAST)
        .mark_frees_space()
        .with_blocking(pop_wait_condition),
];

/// Longer timeouts are clamped to this value. The group limits any wait to an hour anyway.
const WAIT_MS_MAX: f64 = 1e9;

/// Returns the condition that a blocking pop waits for. Fails if its timeout is invalid.
pub(super) fn pop_wait_condition(
    name: &str,
    args: Args<'_>,
) -> Result<Option<BlockCondition>, Refusal> {
    let (keys, seconds, kind) = match args {
        [seconds, rest @ ..] if name.ends_with("mpop") => {
            let pop = MultiPop::parse(name == "bzmpop", rest)?;
            (pop.keys, seconds, pop.kind)
        }
        [keys @ .., seconds] if has_only_key_args(name) => (keys, seconds, awaited_kind(name)),
        [key, .., seconds] => (std::slice::from_ref(key), seconds, awaited_kind(name)),
        _ => return Err(not_a_request_error()),
    };
    let seconds = parse_float(seconds).filter(|seconds| seconds.is_finite());
    let seconds = seconds.ok_or_else(|| command_error("timeout is not a float or out of range"))?;
    if seconds < 0.0 {
        return Err(command_error("timeout is negative"));
    }
    let wait_ms = if seconds == 0.0 { WAIT_MS_MAX } else { (seconds * 1e3).ceil() };
    let wait_ms = std::time::Duration::from_secs_f64(wait_ms.min(WAIT_MS_MAX) / 1e3);
    let timeout_ms = u64::try_from(wait_ms.as_millis()).unwrap_or(u64::MAX);
    Ok(Some(BlockCondition {
        topics: keys.iter().map(|key| key_topic(key, kind)).collect(),
        timeout_ms,
    }))
}

/// Returns the topic for clients that wait for `key` to hold this type.
pub(in crate::store) fn key_topic(key: &[u8], kind: ValueType) -> u64 {
    hash_bytes(key) ^ hash_bytes(kind.name().as_bytes())
}

fn awaited_kind(command: &str) -> ValueType {
    if command.starts_with("bz") { ValueType::SortedSet } else { ValueType::List }
}

/// Returns whether all arguments before the timeout are keys.
fn has_only_key_args(name: &str) -> bool {
    name.ends_with("pop") || name.starts_with("bz")
}

impl Database {
    /// Attempts a blocking command once. The last element of `args` is the timeout.
    pub(super) fn try_blocking_command(
        &mut self,
        name: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (_, args) = args.split_last().ok_or_else(not_a_request_error)?;
        let own = &name[1..];
        if !has_only_key_args(name) {
            let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
            args.iter().skip(1).try_for_each(|side| parse_is_left(side).map(drop))?;
            if self.collection(key, ValueType::List)?.is_none() {
                return Err(not_yet());
            }
            let words = [std::slice::from_ref(key), args].concat();
            return self.execute_list_write(own, &words);
        }
        let kind = awaited_kind(name);
        for key in args {
            if self.collection(key, kind)?.is_none() {
                continue;
            }
            let key = std::slice::from_ref(key);
            let mut found = vec![Reply::Value(key[0].clone())];
            match kind {
                ValueType::List => found.push(self.execute_list_write(own, key)?),
                _ => match self.execute_sorted_set_write(own, key)? {
                    Reply::List(scored) => found.extend(scored),
                    _ => return Err(not_a_request_error()),
                },
            }
            return Ok(Reply::List(found));
        }
        Err(not_yet())
    }
}

impl Store {
    /// Appends the topics of the commands that a request may unblock, once for each new element.
    pub(crate) fn expected_topics(&self, request: &Command, topics: &mut Vec<u64>) {
        let (number, command) = request.split_database();
        let Some((command, args @ [key, rest @ ..])) = command.call_args().and_then(split_call)
        else {
            return;
        };
        let awaited = |key: &[u8], kind, count| repeat_n(key_topic(key, kind), count).collect();
        let found: Vec<u64> = match command.name {
            "lpush" | "rpush" => awaited(key, ValueType::List, rest.len()),
            "lmove" | "rpoplpush" if args.len() > 1 => awaited(&args[1], ValueType::List, 1),
            "zadd" => awaited(key, ValueType::SortedSet, rest.len() / 2),
            "xadd" => self.database(number).map(|it| it.group_topics(key)).unwrap_or_default(),
            _ => return,
        };
        topics.extend(found.into_iter().map(|topic| topic_in_database(number, topic)));
    }
}
