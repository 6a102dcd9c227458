//! Finds a key that a Redis server had before a restart, and lacks after it.
//!
//! Both facts come from the server's own responses, so no knowledge of its settings is needed.

use squall_collections::{SortedMap, SortedSet, sort};

use super::super::StepKind;
use super::conflicts::describe_data;
use super::reasons::Reason;
use super::{Story, format_ms};
use crate::accesses::AccessLog;
use crate::accesses::activity::{Access, Action, Activity, Kind, Outcome};

/// The commands after which their key exists.
const STORES: &str =
    "SET SETEX PSETEX SETNX MSET INCR INCRBY HSET HMSET HSETNX HINCRBY LPUSH RPUSH SADD ZADD XADD";
/// The commands that remove one element of a list.
const POPS: &str = "LPOP RPOP BLPOP BRPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH";
/// The other commands that find nothing only if their key, or their field, does not exist.
const LOOKUPS: &str = "GET EXISTS HGETALL SMEMBERS ZPOPMIN BZPOPMIN HGET HEXISTS SISMEMBER ZSCORE";
const COUNTS: &str = "LLEN HLEN SCARD ZCARD XLEN";
const SCRIPTS: &str = "EVAL EVALSHA FCALL";

/// Two calls around a restart.
#[derive(Clone, Copy)]
pub(super) struct LostData {
    /// The last call that stored the key.
    pub(super) write: usize,
    /// The first call that shows its absence.
    pub(super) witness: usize,
}

/// A key that must exist.
struct Stored<'a> {
    write: usize,
    access: &'a Access,
    stored_ms: i64,
    expires_ms: Option<i64>,
    /// The length of a list, and otherwise 1.
    length: u64,
}

fn is_one_of(call: &Activity, commands: &str) -> bool {
    let name = call.text.split(' ').next().unwrap_or_default();
    commands.split(' ').any(|command| name.eq_ignore_ascii_case(command))
}

fn result(call: &Activity) -> &str {
    call.response.as_ref().map_or("", |response| &response.text)
}

/// Returns all such keys, in the order in which they are missed.
fn find_lost_data(log: &AccessLog) -> Vec<LostData> {
    let lines = &log.lines;
    let crashes = Vec::from_iter(lines.iter().filter(|line| line.kind == Kind::Crash));
    let file_writes = lines.iter().filter(|line| line.action == Action::Write);
    let persistent = SortedSet::from_iter(file_writes.map(|line| line.node.as_str()));

    // A blocking call follows the write that ends its wait.
    let time = |call: &Activity| call.executed_ms().unwrap_or(call.ms);
    let has_crashed = |call: &Activity| crashes.iter().any(|crash| crash.node == call.to);
    let mut calls = Vec::from_iter((0..lines.len()).filter(|index| has_crashed(&lines[*index])));
    sort::by_key(&mut calls, |index| {
        let call = &lines[*index];
        (time(call), Some(time(call)) != call.arrived_ms, *index)
    });

    let mut lost = Vec::new();
    let mut keys: SortedMap<(&str, &str), Stored<'_>> = SortedMap::new();
    for index in calls {
        // A script may remove any key, but that matters only if a restart could have kept it.
        let call = &lines[index];
        let is_script = is_one_of(call, SCRIPTS);
        if is_one_of(call, "FLUSHALL FLUSHDB") || is_script && persistent.contains(&*call.to) {
            keys.retain(|(node, _), _| *node != call.to);
        }

        for (position, access) in call.accesses.iter().enumerate() {
            let Some((_, key)) = access.keys.first().filter(|key| key.0 == "key") else { continue };
            let name = (call.to.as_str(), key.as_str());
            let mut stored = keys.remove(&name);
            stored.take_if(|stored| {
                is_script || stored.expires_ms.is_some_and(|ms| ms <= time(call))
            });

            let is_missed = |stored: &mut Stored<'_>| {
                let period = stored.stored_ms..time(call);
                position == 0
                    && crashes
                        .iter()
                        .any(|crash| crash.node == call.to && period.contains(&crash.ms))
                    && shows_absence(call, access, stored, &lines[stored.write])
            };
            if let Some(stored) = stored.take_if(is_missed) {
                lost.push(LostData { write: stored.write, witness: index });
            }
            keys.extend(apply(log, index, access, stored).map(|stored| (name, stored)));
        }
    }
    lost
}

/// Returns what is known about a key after a call.
fn apply<'a>(
    log: &AccessLog,
    index: usize,
    access: &'a Access,
    known: Option<Stored<'a>>,
) -> Option<Stored<'a>> {
    let call = &log.lines[index];
    if !access.writes {
        return known;
    }
    let stored_ms = log.visible_at(index)?.0;
    let expires_ms = access.expires_ms.map(|ms| stored_ms.saturating_add_unsigned(ms));

    if is_one_of(call, STORES) {
        // A lifetime that is given as a date is not among the accesses.
        let has_deadline = call.text.split(' ').any(|word| ["EXAT", "PXAT"].contains(&word));
        let expires_ms = expires_ms.or(known.and_then(|known| known.expires_ms));
        let length = result(call).parse().ok().filter(|_| is_one_of(call, "LPUSH RPUSH"));
        let stored =
            Stored { write: index, access, stored_ms, expires_ms, length: length.unwrap_or(1) };
        (!has_deadline).then_some(stored)
    } else if is_one_of(call, "EXPIRE PEXPIRE") {
        Some(Stored { expires_ms: Some(expires_ms?), ..known? })
    } else if is_one_of(call, POPS) && !result(call).contains(' ') || is_one_of(call, "BLPOP BRPOP")
    {
        let known = known.filter(|known| known.length > 1)?;
        Some(Stored { length: known.length - 1, ..known })
    } else {
        None
    }
}

/// Returns whether a call's result would be impossible if the key still existed.
fn shows_absence(call: &Activity, access: &Access, stored: &Stored<'_>, write: &Activity) -> bool {
    let is_same_field = access.keys.len() == 1 || access.keys == stored.access.keys;
    if !is_same_field || !matches!(call.outcome(), Some(Outcome::Done | Outcome::Null)) {
        return false;
    }

    let lists_all = is_one_of(call, "LRANGE ZRANGE") && call.text.ends_with(" 0 -1");
    let is_first =
        is_one_of(call, "LPUSH RPUSH") || is_one_of(call, "INCR") && is_one_of(write, "INCR");
    (is_one_of(call, LOOKUPS) || is_one_of(call, POPS) || lists_all) && call.is_empty()
        || is_one_of(call, COUNTS) && result(call) == "0"
        || is_first && result(call) == "1" && !result(write).starts_with(['-', '0'])
        // It has taken a lock that was still held.
        || is_one_of(call, "SET SETNX") && access.reads && access.writes
}

impl Story<'_> {
    /// Returns the lost key that is most likely to explain the violation.
    pub(super) fn choose_lost_data(&self) -> Option<LostData> {
        let relevance = |lost: &LostData| {
            let write = &self.activity[lost.write];
            (self.subjects.occur_in_call(write), self.evidence.is_changed_by(write))
        };
        let lost = find_lost_data(self.log).into_iter().rev().max_by_key(relevance)?;

        // A cache may lose its keys, so a conflict is the better explanation.
        (self.conflicts.is_empty() || relevance(&lost).0).then_some(lost)
    }

    /// Adds a remark after the call that misses a key.
    pub(super) fn add_lost_data(&mut self, LostData { write, witness }: LostData) {
        let call = &self.activity[witness];
        let text = format!(
            "its data is gone after the restart: it no longer has {}, which was stored at {}",
            describe_data(&call.accesses[0]),
            format_ms(self.activity[write].ms),
        );
        let at = (call.executed_ms().unwrap_or(call.ms), witness + 1);
        self.add(Reason::Essential, at, StepKind::Finding, call.to.clone(), &text);
    }
}
