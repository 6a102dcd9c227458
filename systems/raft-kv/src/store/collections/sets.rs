//! Sets. Each member is stored as an element's name, with an empty value.

use std::collections::BTreeSet;

use squall_node::{Refusal, mix};

use super::super::{Database, command_error, not_a_request_error};
use super::elements::element_name;
use super::random::{REPEATS_MAX, sample};
use super::{Args, CollectionMeta, bool_reply, count_reply, parse_integer, parse_scan_options};
use crate::commands::{CommandSpec, KeyPositions, parse_with_seed};
use crate::operations::Reply;
use crate::store::ValueType;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("sadd", -3, Database::execute_set_write),
    CommandSpec::query("scard", 2, Database::execute_set_read),
    CommandSpec::query("sdiff", -2, Database::execute_set_read).with_keys(KeyPositions::ALL),
    CommandSpec::update("sdiffstore", -3, Database::execute_set_write)
        .with_keys(KeyPositions::ALL)
        .mark_copies_data(),
    CommandSpec::query("sinter", -2, Database::execute_set_read).with_keys(KeyPositions::ALL),
    CommandSpec::update("sinterstore", -3, Database::execute_set_write)
        .with_keys(KeyPositions::ALL)
        .mark_copies_data(),
    CommandSpec::query("sismember", 3, Database::execute_set_read),
    CommandSpec::query("smembers", 2, Database::execute_set_read),
    CommandSpec::query("smismember", -3, Database::execute_set_read),
    CommandSpec::update("smove", 4, Database::execute_set_write)
        .with_keys(KeyPositions::TWO)
        .mark_frees_space(),
    CommandSpec::update("spop", -2, Database::execute_set_write).mark_frees_space(),
    CommandSpec::query("srandmember", -2, Database::execute_set_read).with_parser(parse_with_seed),
    CommandSpec::update("srem", -3, Database::execute_set_write).mark_frees_space(),
    CommandSpec::query("sscan", -3, Database::execute_set_read),
    CommandSpec::query("sunion", -2, Database::execute_set_read).with_keys(KeyPositions::ALL),
    CommandSpec::update("sunionstore", -3, Database::execute_set_write)
        .with_keys(KeyPositions::ALL)
        .mark_copies_data(),
];

/// A set operation: intersection, union or difference.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SetOperation {
    Intersection,
    Union,
    Difference,
}

impl SetOperation {
    fn from_command(command: &str) -> Self {
        match command.trim_end_matches("store") {
            "sinter" => Self::Intersection,
            "sunion" => Self::Union,
            _ => Self::Difference,
        }
    }
}

impl Database {
    pub(super) fn execute_set_write(
        &mut self,
        command: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        Ok(match (command, args) {
            ("sadd", members) => {
                let mut head = self.collection_or_new(key, ValueType::Set)?;
                let before = head.count;
                for member in members {
                    head.count += u64::from(self.collections.put(head, member, &[]));
                }
                if head.count > before {
                    self.store_collection(key, head);
                }
                Reply::Number((head.count - before).cast_signed())
            }
            ("srem", members) => {
                let Some(mut head) = self.collection(key, ValueType::Set)? else {
                    return Ok(bool_reply(false));
                };
                let before = head.count;
                for member in members {
                    head.count -= u64::from(self.collections.remove(head, member).is_some());
                }
                if head.count < before {
                    self.store_collection(key, head);
                }
                Reply::Number((before - head.count).cast_signed())
            }
            ("spop", []) => {
                let mut members = self.pop_random(key, 1)?;
                members.pop().map_or(Reply::Nothing, Reply::Value)
            }
            ("spop", [count]) => {
                let count = parse_integer(count).ok().filter(|count| *count >= 0);
                let text = "value is out of range, must be positive";
                Reply::Set(self.pop_random(key, count.ok_or_else(|| command_error(text))?)?)
            }
            ("smove", [to, member]) => {
                let Some(mut from) = self.collection(key, ValueType::Set)? else {
                    return Ok(bool_reply(false));
                };
                self.collection(to, ValueType::Set)?;
                if key == to || self.collections.get(from, member).is_none() {
                    return Ok(bool_reply(self.collections.get(from, member).is_some()));
                }
                self.collections.remove(from, member);
                from.count -= 1;
                let mut head = self.collection_or_new(to, ValueType::Set)?;
                if self.collections.put(head, member, &[]) {
                    head.count += 1;
                    self.store_collection(to, head);
                }
                self.store_collection(key, from);
                bool_reply(true)
            }
            ("sinterstore" | "sunionstore" | "sdiffstore", keys) => {
                let members = self.combine_sets(SetOperation::from_command(command), keys)?;
                self.remove(key);
                if !members.is_empty() {
                    let mut head = self.collection_or_new(key, ValueType::Set)?;
                    for member in &members {
                        head.count += u64::from(self.collections.put(head, member, &[]));
                    }
                    self.store_collection(key, head);
                }
                count_reply(members.len())
            }
            _ => return Err(command_error(super::SYNTAX_ERROR)),
        })
    }

    /// Removes random elements. The choice is seeded by the log index, so all replicas remove the
    /// same ones.
    fn pop_random(&mut self, key: &[u8], count: i64) -> Result<Vec<Vec<u8>>, Refusal> {
        let Some(mut head) = self.collection(key, ValueType::Set)? else { return Ok(Vec::new()) };
        let seed = self.watches.current_index ^ mix(head.count);
        let gone = sample(self.collections.rows(head), head.count, count, seed);
        let gone: Vec<Vec<u8>> =
            gone.into_iter().map(|(key, _)| element_name(key).to_vec()).collect();
        for member in &gone {
            self.collections.remove(head, member);
            head.count -= 1;
        }
        if !gone.is_empty() {
            self.store_collection(key, head);
        }
        Ok(gone)
    }

    fn members(&self, head: CollectionMeta) -> Vec<Vec<u8>> {
        self.collections.iter_from(head, &[]).map(|(member, _)| member.to_vec()).collect()
    }

    fn combine_sets(
        &self,
        how: SetOperation,
        keys: &[Vec<u8>],
    ) -> Result<BTreeSet<Vec<u8>>, Refusal> {
        let heads = keys.iter().map(|key| self.collection(key, ValueType::Set));
        let mut heads: Vec<Option<CollectionMeta>> = heads.collect::<Result<_, _>>()?;
        // Skip repeated sets, which would add cost without changing the result.
        let (mut seen, mut is_first) = (BTreeSet::new(), true);
        heads.retain(|head| std::mem::take(&mut is_first) || seen.insert(head.map(|it| it.id)));
        if how == SetOperation::Intersection {
            heads.sort_by_key(|head| head.map_or(0, |head| head.count));
        }
        let all =
            |head: &Option<CollectionMeta>| head.map_or_else(Vec::new, |head| self.members(head));
        let has = |head: &Option<CollectionMeta>, member: &[u8]| {
            head.is_some_and(|head| self.collections.get(head, member).is_some())
        };
        let (first, others) = heads.split_first().ok_or_else(not_a_request_error)?;
        let mut members: BTreeSet<Vec<u8>> = all(first).into_iter().collect();
        match how {
            SetOperation::Union => others.iter().for_each(|other| members.extend(all(other))),
            SetOperation::Intersection => {
                members.retain(|member| others.iter().all(|other| has(other, member)));
            }
            SetOperation::Difference => {
                members.retain(|member| !others.iter().any(|other| has(other, member)));
            }
        }
        Ok(members)
    }

    pub(super) fn execute_set_read(&self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        if let "sinter" | "sunion" | "sdiff" = command {
            return Ok(Reply::Set(
                self.combine_sets(SetOperation::from_command(command), args)?.into_iter().collect(),
            ));
        }
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        let head = self.collection(key, ValueType::Set)?;
        let has = |member: &Vec<u8>| {
            bool_reply(head.is_some_and(|head| self.collections.get(head, member).is_some()))
        };
        let all = || head.map_or_else(Vec::new, |head| self.members(head));
        Ok(match (command, args) {
            ("scard", []) => Reply::Number(head.map_or(0, |head| head.count.cast_signed())),
            ("sismember", [member]) => has(member),
            ("smismember", members) => Reply::List(members.iter().map(has).collect()),
            ("smembers", []) => Reply::Set(all()),
            // The last argument is a random seed that the caller appended.
            ("srandmember", [count @ .., seed]) if count.len() <= 1 => {
                let seed = parse_integer(seed)?.cast_unsigned();
                let wanted = count.first().map_or(Ok(1), |count| parse_integer(count))?;
                // A negative count allows repetitions, so the set does not bound the reply.
                if wanted < -REPEATS_MAX && head.is_some() {
                    return Err(command_error("value is out of range"));
                }
                let found = head.map_or_else(Vec::new, |head| {
                    sample(self.collections.rows(head), head.count, wanted, seed)
                });
                super::check_size(found.iter().map(|(key, _)| element_name(key)))?;
                let mut found =
                    found.into_iter().map(|(key, _)| Reply::Value(element_name(key).to_vec()));
                match count {
                    [] => found.next().unwrap_or(Reply::Nothing),
                    _ => Reply::List(found.collect()),
                }
            }
            ("sscan", [cursor, options @ ..]) => {
                let options = parse_scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.scan_page(head, options)?;
                Reply::Page(next, found.into_iter().map(|(member, _)| member.into()).collect())
            }
            _ => return Err(command_error(super::SYNTAX_ERROR)),
        })
    }
}
