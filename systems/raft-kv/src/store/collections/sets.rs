//! Sets. Each member is stored as an element's name, with an empty value.

use std::collections::BTreeSet;

use squall_node::{Refusal, mix};

use super::super::{Store, no_request, refused};
use super::{Args, Head, flag, integer, number, scan_options};
use crate::words::{Kind, Reply};

/// Maximum magnitude of a negative count in `SRANDMEMBER`. A longer reply would exceed the size
/// limit.
pub(super) const REPEATS_MAX: i64 = 2_600_000;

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

/// Picks up to `count` distinct indexes below `all`, pseudorandomly from `seed`. If `count` is
/// negative, indexes may repeat.
pub(super) fn chosen(seed: u64, count: i64, all: usize) -> Vec<usize> {
    let draw = |turn: usize, below: usize| {
        let number = mix(seed ^ mix(turn as u64)) % (below.max(1) as u64);
        usize::try_from(number).unwrap_or(0)
    };
    let wanted = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    if all == 0 {
        return Vec::new();
    }
    if count < 0 {
        return (0..wanted).map(|turn| draw(turn, all)).collect();
    }
    let mut places: Vec<usize> = (0..all).collect();
    for at in 0..wanted.min(all) {
        places.swap(at, at + draw(at, all - at));
    }
    places.truncate(wanted);
    places
}

impl Store {
    pub(super) fn change_set(&mut self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        Ok(match (command, args) {
            ("sadd", members) => {
                let mut head = self.opened(key, Kind::Set)?;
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
                let Some(mut head) = self.collection(key, Kind::Set)? else {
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
                let Some(mut from) = self.collection(key, Kind::Set)? else {
                    return Ok(flag(false));
                };
                self.collection(to, Kind::Set)?;
                if key == to || self.collections.get(from, member).is_none() {
                    return Ok(flag(self.collections.get(from, member).is_some()));
                }
                self.collections.remove(from, member);
                from.count -= 1;
                let mut head = self.opened(to, Kind::Set)?;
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
                    let mut head = self.opened(key, Kind::Set)?;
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
        let Some(mut head) = self.collection(key, Kind::Set)? else { return Ok(Vec::new()) };
        let all = self.members(head);
        let places = chosen(self.watches.now ^ mix(head.count), count, all.len());
        let gone: Vec<Vec<u8>> = places.into_iter().map(|at| all[at].clone()).collect();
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
        let heads = keys.iter().map(|key| self.collection(key, Kind::Set));
        let mut heads: Vec<Option<Head>> = heads.collect::<Result<_, _>>()?;
        // Skip repeated sets, which would add cost without changing the result.
        let (mut seen, mut is_first) = (BTreeSet::new(), true);
        heads.retain(|head| std::mem::take(&mut is_first) || seen.insert(head.map(|it| it.number)));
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
        let head = self.collection(key, Kind::Set)?;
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
                let all = head.into_iter().flat_map(|head| self.collections.from(head, &[]));
                let all: Vec<&[u8]> = all.map(|(member, _)| member).collect();
                // A negative count allows repetitions, so the set does not bound the reply.
                if wanted < -REPEATS_MAX && !all.is_empty() {
                    return Err(refused("value is out of range"));
                }
                let found = chosen(seed, wanted, all.len());
                super::check_size(found.iter().map(|at| all[*at]))?;
                let mut found = found.into_iter().map(|at| Reply::Value(all[at].to_vec()));
                match count {
                    [] => found.next().unwrap_or(Reply::Nothing),
                    _ => Reply::List(found.collect()),
                }
            }
            ("sscan", [cursor, options @ ..]) => {
                let options = scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.page(head, &[], options)?;
                Reply::Page(next, found.into_iter().map(|(member, _)| member.into()).collect())
            }
            _ => return Err(refused(super::SYNTAX)),
        })
    }
}
