//! Sets. Each member is stored as an element's name, with an empty value.

use std::collections::BTreeSet;

use squall_node::{Refusal, mix};

use super::super::{Database, no_request, refused};
use super::parts::name;
use super::random::{REPEATS_MAX, sample};
use super::{Args, Head, flag, integer, number, scan_options};
use crate::commands::{Command, Keys, with_seed};
use crate::store::ValueType;
use crate::words::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::update("sadd", -3, Database::change_set),
    Command::query("scard", 2, Database::look_at_set),
    Command::query("sdiff", -2, Database::look_at_set).keys(Keys::ALL),
    Command::update("sdiffstore", -3, Database::change_set).keys(Keys::ALL).copies(),
    Command::query("sinter", -2, Database::look_at_set).keys(Keys::ALL),
    Command::update("sinterstore", -3, Database::change_set).keys(Keys::ALL).copies(),
    Command::query("sismember", 3, Database::look_at_set),
    Command::query("smembers", 2, Database::look_at_set),
    Command::query("smismember", -3, Database::look_at_set),
    Command::update("smove", 4, Database::change_set).keys(Keys::TWO).frees_space(),
    Command::update("spop", -2, Database::change_set).frees_space(),
    Command::query("srandmember", -2, Database::look_at_set).parsed_by(with_seed),
    Command::update("srem", -3, Database::change_set).frees_space(),
    Command::query("sscan", -3, Database::look_at_set),
    Command::query("sunion", -2, Database::look_at_set).keys(Keys::ALL),
    Command::update("sunionstore", -3, Database::change_set).keys(Keys::ALL).copies(),
];

/// A set operation: intersection, union or difference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SetOperation {
    Common,
    All,
    OnlyOfFirst,
}

impl SetOperation {
    fn of(command: &str) -> Self {
        match command.trim_end_matches("store") {
            "sinter" => Self::Common,
            "sunion" => Self::All,
            _ => Self::OnlyOfFirst,
        }
    }
}

impl Database {
    pub(super) fn change_set(&mut self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        Ok(match (command, args) {
            ("sadd", members) => {
                let mut head = self.opened(key, ValueType::Set)?;
                let before = head.count;
                for member in members {
                    head.count += u64::from(self.collections.put(head, member, &[]));
                }
                if head.count > before {
                    self.keep(key, head);
                }
                Reply::Number((head.count - before).cast_signed())
            }
            ("srem", members) => {
                let Some(mut head) = self.collection(key, ValueType::Set)? else {
                    return Ok(flag(false));
                };
                let before = head.count;
                for member in members {
                    head.count -= u64::from(self.collections.remove(head, member).is_some());
                }
                if head.count < before {
                    self.keep(key, head);
                }
                Reply::Number((before - head.count).cast_signed())
            }
            ("spop", []) => {
                let mut members = self.drawn(key, 1)?;
                members.pop().map_or(Reply::Nothing, Reply::Value)
            }
            ("spop", [count]) => {
                let count = integer(count).ok().filter(|count| *count >= 0);
                let text = "value is out of range, must be positive";
                Reply::Set(self.drawn(key, count.ok_or_else(|| refused(text))?)?)
            }
            ("smove", [to, member]) => {
                let Some(mut from) = self.collection(key, ValueType::Set)? else {
                    return Ok(flag(false));
                };
                self.collection(to, ValueType::Set)?;
                if key == to || self.collections.get(from, member).is_none() {
                    return Ok(flag(self.collections.get(from, member).is_some()));
                }
                self.collections.remove(from, member);
                from.count -= 1;
                let mut head = self.opened(to, ValueType::Set)?;
                if self.collections.put(head, member, &[]) {
                    head.count += 1;
                    self.keep(to, head);
                }
                self.keep(key, from);
                flag(true)
            }
            ("sinterstore" | "sunionstore" | "sdiffstore", keys) => {
                let members = self.joined(SetOperation::of(command), keys)?;
                self.remove(key);
                if !members.is_empty() {
                    let mut head = self.opened(key, ValueType::Set)?;
                    for member in &members {
                        head.count += u64::from(self.collections.put(head, member, &[]));
                    }
                    self.keep(key, head);
                }
                number(members.len())
            }
            _ => return Err(refused(super::SYNTAX)),
        })
    }

    /// Removes random elements. The choice is seeded by the log index, so all replicas remove the
    /// same ones.
    fn drawn(&mut self, key: &[u8], count: i64) -> Result<Vec<Vec<u8>>, Refusal> {
        let Some(mut head) = self.collection(key, ValueType::Set)? else { return Ok(Vec::new()) };
        let seed = self.watches.now ^ mix(head.count);
        let gone = sample(self.collections.rows(head), head.count, count, seed);
        let gone: Vec<Vec<u8>> = gone.into_iter().map(|(key, _)| name(key).to_vec()).collect();
        for member in &gone {
            self.collections.remove(head, member);
            head.count -= 1;
        }
        if !gone.is_empty() {
            self.keep(key, head);
        }
        Ok(gone)
    }

    fn members(&self, head: Head) -> Vec<Vec<u8>> {
        self.collections.from(head, &[]).map(|(member, _)| member.to_vec()).collect()
    }

    fn joined(&self, how: SetOperation, keys: &[Vec<u8>]) -> Result<BTreeSet<Vec<u8>>, Refusal> {
        let heads = keys.iter().map(|key| self.collection(key, ValueType::Set));
        let mut heads: Vec<Option<Head>> = heads.collect::<Result<_, _>>()?;
        // Skip repeated sets, which would add cost without changing the result.
        let (mut seen, mut is_first) = (BTreeSet::new(), true);
        heads.retain(|head| std::mem::take(&mut is_first) || seen.insert(head.map(|it| it.number)));
        if how == SetOperation::Common {
            heads.sort_by_key(|head| head.map_or(0, |head| head.count));
        }
        let all = |head: &Option<Head>| head.map_or_else(Vec::new, |head| self.members(head));
        let has = |head: &Option<Head>, member: &[u8]| {
            head.is_some_and(|head| self.collections.get(head, member).is_some())
        };
        let (first, others) = heads.split_first().ok_or_else(no_request)?;
        let mut members: BTreeSet<Vec<u8>> = all(first).into_iter().collect();
        match how {
            SetOperation::All => others.iter().for_each(|other| members.extend(all(other))),
            SetOperation::Common => {
                members.retain(|member| others.iter().all(|other| has(other, member)));
            }
            SetOperation::OnlyOfFirst => {
                members.retain(|member| !others.iter().any(|other| has(other, member)));
            }
        }
        Ok(members)
    }

    pub(super) fn look_at_set(&self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        if let "sinter" | "sunion" | "sdiff" = command {
            return Ok(Reply::Set(
                self.joined(SetOperation::of(command), args)?.into_iter().collect(),
            ));
        }
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        let head = self.collection(key, ValueType::Set)?;
        let has = |member: &Vec<u8>| {
            flag(head.is_some_and(|head| self.collections.get(head, member).is_some()))
        };
        let all = || head.map_or_else(Vec::new, |head| self.members(head));
        Ok(match (command, args) {
            ("scard", []) => Reply::Number(head.map_or(0, |head| head.count.cast_signed())),
            ("sismember", [member]) => has(member),
            ("smismember", members) => Reply::List(members.iter().map(has).collect()),
            ("smembers", []) => Reply::Set(all()),
            // The last argument is a random seed that the caller appended.
            ("srandmember", [count @ .., seed]) if count.len() <= 1 => {
                let seed = integer(seed)?.cast_unsigned();
                let wanted = count.first().map_or(Ok(1), |count| integer(count))?;
                // A negative count allows repetitions, so the set does not bound the reply.
                if wanted < -REPEATS_MAX && head.is_some() {
                    return Err(refused("value is out of range"));
                }
                let found = head.map_or_else(Vec::new, |head| {
                    sample(self.collections.rows(head), head.count, wanted, seed)
                });
                super::check_size(found.iter().map(|(key, _)| name(key)))?;
                let mut found = found.into_iter().map(|(key, _)| Reply::Value(name(key).to_vec()));
                match count {
                    [] => found.next().unwrap_or(Reply::Nothing),
                    _ => Reply::List(found.collect()),
                }
            }
            ("sscan", [cursor, options @ ..]) => {
                let options = scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.page(head, options)?;
                Reply::Page(next, found.into_iter().map(|(member, _)| member.into()).collect())
            }
            _ => return Err(refused(super::SYNTAX)),
        })
    }
}
