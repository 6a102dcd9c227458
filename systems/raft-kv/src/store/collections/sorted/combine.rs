//! Unions, intersections and differences of sorted sets. A plain set counts as one whose scores are
//! all 1.

use squall_collections::{SortedMap, sort};
use squall_node::Refusal;

use super::ranges::members_reply;
use super::{ScoredMember, decode_scored_member, member_from_key};
use crate::commands::{Args, CommandSpec, KeyPositions};
use crate::operations::Score;
use crate::store::calls::{
    CallResult, SYNTAX_ERROR, count_reply, is_option, parse_at_least, parse_float, parse_integer,
    split,
};
use crate::store::collections::{CollectionMeta, elements, wrong_type_error};
use crate::store::limits::Limit;
use crate::store::{Database, ValueType, command_error};

pub(in crate::store) const COMMANDS: &[CommandSpec] = &[
    on_counted_keys(CommandSpec::query("sintercard", -3, Database::zintercard)),
    on_counted_keys(CommandSpec::query("zdiff", -3, Database::zunion)),
    on_counted_keys(CommandSpec::query("zinter", -3, Database::zunion)),
    on_counted_keys(CommandSpec::query("zintercard", -3, Database::zintercard)),
    on_counted_keys(CommandSpec::query("zunion", -3, Database::zunion)),
    store_command("zdiffstore"),
    store_command("zinterstore"),
    store_command("zunionstore"),
];

const fn on_counted_keys(command: CommandSpec) -> CommandSpec {
    command.with_keys(KeyPositions::NONE).with_counted_keys(1).with_feature_level(1)
}

const fn store_command(name: &'static str) -> CommandSpec {
    let command = CommandSpec::update(name, -4, Database::zunionstore);
    command.with_counted_keys(2).mark_copies_data().with_feature_level(1)
}

/// Maximum total number of members in the operands. More would stall the other clients.
const MEMBERS_MAX: u64 = 10_000_000;

/// Redis replaces the result of `inf - inf` or `0 * inf` with 0.
const fn nan_to_zero(number: f64) -> f64 {
    if number.is_nan() { 0.0 } else { number }
}

struct CombineOptions {
    weights: Vec<f64>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
}

impl CombineOptions {
    fn parse(name: &str, count: usize, mut args: Args<'_>) -> Result<Self, Refusal> {
        let sum = |a: f64, b: f64| nan_to_zero(a + b);
        let mut options = Self { weights: vec![1.0; count], aggregate: sum, with_scores: false };
        let has_weights = !name.starts_with("zdiff");
        while !args.is_empty() {
            args = match args {
                [option, rest @ ..]
                    if has_weights && is_option(option, "weights") && rest.len() >= count =>
                {
                    let weights: Option<_> =
                        rest[..count].iter().map(|it| parse_float(it)).collect();
                    options.weights =
                        weights.ok_or_else(|| command_error("weight value is not a float"))?;
                    &rest[count..]
                }
                [option, how, rest @ ..] if has_weights && is_option(option, "aggregate") => {
                    options.aggregate = match &*how.to_ascii_lowercase() {
                        b"sum" => sum,
                        b"min" => f64::min,
                        b"max" => f64::max,
                        _ => return Err(command_error(SYNTAX_ERROR)),
                    };
                    rest
                }
                [option, rest @ ..]
                    if !name.ends_with("store") && is_option(option, "withscores") =>
                {
                    options.with_scores = true;
                    rest
                }
                _ => return Err(command_error(SYNTAX_ERROR)),
            };
        }
        Ok(options)
    }
}

/// Parses `numkeys key…`, and returns the keys and the remaining arguments.
fn split_operands<'a>(name: &str, args: Args<'a>) -> Result<(Args<'a>, Args<'a>), Refusal> {
    let ([count], rest) = split(args)?;
    let (too_few, too_many) = match name == "sintercard" {
        true => (
            "numkeys should be greater than 0".to_owned(),
            "Number of keys can't be greater than number of args",
        ),
        false => (
            parse_integer(count)
                .map(|_| format!("at least 1 input key is needed for '{name}' command"))?,
            SYNTAX_ERROR,
        ),
    };
    let split = rest.split_at_checked(parse_at_least(1, count, &too_few)?);
    split.ok_or_else(|| command_error(too_many))
}

impl Database {
    fn zunion(&self, name: &str, args: Args<'_>) -> CallResult {
        self.combine_sorted_sets(name, args).map(members_reply)
    }

    fn zunionstore(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let ([key], operands) = split(args)?;
        let (members, _) = self.combine_sorted_sets(name, operands)?;
        Ok(self.store_sorted_set(key, &members))
    }

    /// Parses `numkeys key…`, and returns those sets and the remaining arguments.
    fn parse_operands<'a>(
        &self,
        name: &str,
        args: Args<'a>,
    ) -> Result<(Vec<Option<CollectionMeta>>, Args<'a>), Refusal> {
        let (keys, rest) = split_operands(name, args)?;
        let is_plain = name == "sintercard";
        let head = |key: &Vec<u8>| match self.value_type(key) {
            None => Ok(None),
            Some(ValueType::Set) => Ok(self.collections.metadata(key)),
            Some(ValueType::SortedSet) if !is_plain => Ok(self.collections.metadata(key)),
            Some(_) => Err(wrong_type_error()),
        };
        let heads = keys.iter().map(head).collect::<Result<Vec<_>, _>>()?;
        if heads.iter().flatten().map(|head| head.count).sum::<u64>() > MEMBERS_MAX {
            return Err(Limit::SetOperands.error());
        }
        Ok((heads, rest))
    }

    fn scores(&self, head: Option<CollectionMeta>) -> Vec<(Vec<u8>, f64)> {
        let Some(head) = head else { return Vec::new() };
        if head.kind == ValueType::Set {
            return self.collections.iter_from(head, &[]).map(|it| (it.0.to_vec(), 1.0)).collect();
        }
        self.rows_by_score(head).map(decode_scored_member).map(|it| (it.0, it.1.to_f64())).collect()
    }

    fn member_score(&self, head: Option<CollectionMeta>, member: &[u8]) -> Option<f64> {
        match head? {
            head if head.kind == ValueType::Set => self.collections.get(head, member).map(|_| 1.0),
            head => self.score(head, member).map(Score::to_f64),
        }
    }

    /// Returns the sorted result of `ZUNION`, `ZINTER` or `ZDIFF`, and whether it has `WITHSCORES`.
    fn combine_sorted_sets(
        &self,
        name: &str,
        args: Args<'_>,
    ) -> Result<(Vec<ScoredMember>, bool), Refusal> {
        let (heads, rest) = self.parse_operands(name, args)?;
        let CombineOptions { weights, aggregate, with_scores } =
            CombineOptions::parse(name, heads.len(), rest)?;
        let mut operands: Vec<_> = heads.into_iter().zip(weights).collect();
        if !name.starts_with("zdiff") {
            // Sums depend on their order, and Redis starts with the smallest set.
            sort::by_key(&mut operands, |(head, _)| head.map_or(0, |head| head.count));
        }
        let weighted = |(head, weight): (Option<CollectionMeta>, f64)| {
            self.scores(head)
                .into_iter()
                .map(move |(member, score)| (member, nan_to_zero(score * weight)))
        };
        let mut result: SortedMap<_, _> = weighted(operands[0]).collect();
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
                    result.retain(|member, _| self.member_score(head, member).is_none());
                }
            } else {
                result.retain(|member, score| {
                    let other = self.member_score(head, member);
                    other.map(|other| *score = aggregate(*score, other * weight)).is_some()
                });
            }
        }
        let scored = |(member, score)| Some((member, Score::from_f64(score)?));
        let mut members: Vec<ScoredMember> = result.into_iter().filter_map(scored).collect();
        sort::by_key(&mut members, |(_, score)| *score);
        Ok((members, with_scores))
    }

    fn zintercard(&self, name: &str, args: Args<'_>) -> CallResult {
        let parse_limit = |rest: Args<'_>| match rest {
            [] => Ok(0),
            [option, limit] if is_option(option, "limit") => {
                parse_at_least(0, limit, "LIMIT can't be negative")
            }
            _ => Err(command_error(SYNTAX_ERROR)),
        };
        // Redis checks the options of `SINTERCARD` before the types of its keys.
        if name == "sintercard" {
            parse_limit(split_operands(name, args)?.1)?;
        }
        let (mut heads, rest) = self.parse_operands(name, args)?;
        let limit = parse_limit(rest)?;
        sort::by_key(&mut heads, |head| head.map_or(0, |head| head.count));
        let is_common = |member: &&[u8]| {
            heads[1..].iter().all(|head| self.member_score(*head, member).is_some())
        };
        let members = heads[0].into_iter().flat_map(|head| {
            let is_plain = head.kind == ValueType::Set;
            let name = if is_plain { elements::element_name } else { member_from_key };
            let rows =
                if is_plain { self.collections.rows(head) } else { self.rows_by_score(head) };
            rows.map(move |(key, _)| name(key))
        });
        let common = members.filter(is_common);
        Ok(count_reply(common.take(if limit == 0 { usize::MAX } else { limit }).count()))
    }
}
