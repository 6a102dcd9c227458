//! Unions, intersections and differences of sorted sets. A plain set counts as one whose scores are
//! all 1.

use std::collections::BTreeMap;

use squall_node::Refusal;

use super::super::super::{Database, no_request, refused};
use super::super::sorted::{Scored, member_of};
use super::super::{Args, Head, SYNTAX, float, integer, number, parts, wrong_type};
use super::{at_least, is};
use crate::store::ValueType;
use crate::words::{Reply, Score};

/// Maximum total number of members in the operands. More would stall the other clients.
const MEMBERS_MAX: u64 = 10_000_000;

/// Redis replaces the result of `inf - inf` or `0 * inf` with 0.
const fn or_zero(number: f64) -> f64 {
    if number.is_nan() { 0.0 } else { number }
}

struct Options {
    weights: Vec<f64>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
}

impl Options {
    fn parse(name: &str, count: usize, mut args: Args<'_>) -> Result<Self, Refusal> {
        let sum = |a: f64, b: f64| or_zero(a + b);
        let mut options = Self { weights: vec![1.0; count], aggregate: sum, with_scores: false };
        let has_weights = !name.starts_with("zdiff");
        while !args.is_empty() {
            args = match args {
                [option, rest @ ..]
                    if has_weights && is(option, "weights") && rest.len() >= count =>
                {
                    let weights: Option<_> = rest[..count].iter().map(|it| float(it)).collect();
                    options.weights =
                        weights.ok_or_else(|| refused("weight value is not a float"))?;
                    &rest[count..]
                }
                [option, how, rest @ ..] if has_weights && is(option, "aggregate") => {
                    options.aggregate = match &*how.to_ascii_lowercase() {
                        b"sum" => sum,
                        b"min" => f64::min,
                        b"max" => f64::max,
                        _ => return Err(refused(SYNTAX)),
                    };
                    rest
                }
                [option, rest @ ..] if !name.ends_with("store") && is(option, "withscores") => {
                    options.with_scores = true;
                    rest
                }
                _ => return Err(refused(SYNTAX)),
            };
        }
        Ok(options)
    }
}

impl Database {
    /// Parses `numkeys key…`, and returns those sets and the remaining arguments.
    fn operands<'a>(
        &self,
        name: &str,
        args: Args<'a>,
    ) -> Result<(Vec<Option<Head>>, Args<'a>), Refusal> {
        let (count, rest) = args.split_first().ok_or_else(no_request)?;
        let is_plain = name == "sintercard";
        let (too_few, too_many) = match is_plain {
            true => (
                "numkeys should be greater than 0".to_owned(),
                "Number of keys can't be greater than number of args",
            ),
            false => (
                integer(count)
                    .map(|_| format!("at least 1 input key is needed for '{name}' command"))?,
                SYNTAX,
            ),
        };
        let split = rest.split_at_checked(at_least(1, count, &too_few)?);
        let (keys, rest) = split.ok_or_else(|| refused(too_many))?;
        let head = |key: &Vec<u8>| match self.kind(key) {
            None => Ok(None),
            Some(ValueType::Set) => Ok(self.collections.head(key)),
            Some(ValueType::SortedSet) if !is_plain => Ok(self.collections.head(key)),
            Some(_) => Err(wrong_type()),
        };
        let heads = keys.iter().map(head).collect::<Result<Vec<_>, _>>()?;
        if heads.iter().flatten().map(|head| head.count).sum::<u64>() > MEMBERS_MAX {
            return Err(refused("the sets have too many members for one command"));
        }
        Ok((heads, rest))
    }

    fn scores(&self, head: Option<Head>) -> Vec<(Vec<u8>, f64)> {
        match head {
            None => Vec::new(),
            Some(head) if head.kind == ValueType::Set => {
                self.collections.from(head, &[]).map(|(member, _)| (member.to_vec(), 1.0)).collect()
            }
            Some(head) => {
                self.scored(head).into_iter().map(|(it, score)| (it, score.number())).collect()
            }
        }
    }

    fn score_in(&self, head: Option<Head>, member: &[u8]) -> Option<f64> {
        match head? {
            head if head.kind == ValueType::Set => self.collections.get(head, member).map(|_| 1.0),
            head => self.score(head, member).map(Score::number),
        }
    }

    /// Returns the sorted result of `ZUNION`, `ZINTER` or `ZDIFF`, and whether it has `WITHSCORES`.
    pub(super) fn combined(
        &self,
        name: &str,
        args: Args<'_>,
    ) -> Result<(Vec<Scored>, bool), Refusal> {
        let (heads, rest) = self.operands(name, args)?;
        let Options { weights, aggregate, with_scores } = Options::parse(name, heads.len(), rest)?;
        let mut operands: Vec<_> = heads.into_iter().zip(weights).collect();
        if !name.starts_with("zdiff") {
            // Sums depend on their order, and Redis starts with the smallest set.
            operands.sort_by_key(|(head, _)| head.map_or(0, |head| head.count));
        }
        let weighted = |(head, weight): (Option<Head>, f64)| {
            self.scores(head)
                .into_iter()
                .map(move |(member, score)| (member, or_zero(score * weight)))
        };
        let mut result: BTreeMap<_, _> = weighted(operands[0]).collect();
        for &(head, weight) in &operands[1..] {
            if name.starts_with("zunion") {
                for (member, score) in weighted((head, weight)) {
                    result
                        .entry(member)
                        .and_modify(|it| *it = aggregate(*it, score))
                        .or_insert(score);
                }
            } else if name.starts_with("zdiff") {
                if head.is_some_and(|head| head.count < result.len() as u64) {
                    self.scores(head).iter().for_each(|(member, _)| _ = result.remove(member));
                } else {
                    result.retain(|member, _| self.score_in(head, member).is_none());
                }
            } else {
                result.retain(|member, score| {
                    let other = self.score_in(head, member);
                    other.map(|other| *score = aggregate(*score, other * weight)).is_some()
                });
            }
        }
        let scored = |(member, score)| Some((member, Score::of(score)?));
        let mut members: Vec<Scored> = result.into_iter().filter_map(scored).collect();
        members.sort_by_key(|(_, score)| *score);
        Ok((members, with_scores))
    }

    /// Executes `SINTERCARD` or `ZINTERCARD`.
    pub(super) fn count_common(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (mut heads, rest) = self.operands(name, args)?;
        let limit = match rest {
            [] => 0,
            [option, limit] if is(option, "limit") => {
                at_least(0, limit, "LIMIT can't be negative")?
            }
            _ => return Err(refused(SYNTAX)),
        };
        heads.sort_by_key(|head| head.map_or(0, |head| head.count));
        let is_common =
            |member: &&[u8]| heads[1..].iter().all(|head| self.score_in(*head, member).is_some());
        let members = heads[0].into_iter().flat_map(|head| {
            let is_plain = head.kind == ValueType::Set;
            let rows = if is_plain { self.collections.rows(head) } else { self.by_rank(head) };
            rows.map(move |(key, _)| if is_plain { parts::name(key) } else { member_of(key) })
        });
        let common = members.filter(is_common);
        Ok(number(common.take(if limit == 0 { usize::MAX } else { limit }).count()))
    }

    /// Returns the members that `ZRANGE` selects with these arguments, which lack `WITHSCORES`.
    pub(super) fn range_with_scores(
        &self,
        key: &[u8],
        args: Args<'_>,
    ) -> Result<Vec<Scored>, Refusal> {
        if args.iter().skip(2).any(|option| is(option, "withscores")) {
            return Err(refused(SYNTAX));
        }
        let Reply::List(members) = self.range("zrange", key, args)? else {
            return Err(no_request());
        };
        let head = self.collections.head(key);
        let scored = |member| match member {
            Reply::Value(member) => self.score(head?, &member).map(|score| (member, score)),
            _ => None,
        };
        Ok(members.into_iter().filter_map(scored).collect())
    }
}
