//! Sorted sets. Each member is stored twice: once to look up its score, and once prefixed by its
//! score to keep the members in order.

pub(super) mod combine;
pub(super) mod ranges;

use std::ops::Range;
use std::sync::Arc;

use squall_collections::sort;
use squall_node::Refusal;

use self::ranges::RangeLimit;
use super::CollectionMeta;
use super::elements::{self, Row, Rows, name_after};
use super::random::SampleOptions;
use crate::commands::{Args, CommandSpec, parse_with_seed_and_protocol};
use crate::operations::{Reply, Score};
use crate::store::calls::{
    CallResult, NOT_A_FLOAT, SYNTAX_ERROR, bool_reply, count_reply, exactly, parse_float,
    parse_pop_count, split,
};
use crate::store::{Database, ValueType, command_error};

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("zadd", -4, Database::zadd).mark_plain_write(),
    CommandSpec::query("zcard", 2, Database::zcard),
    CommandSpec::update("zincrby", 4, Database::zincrby).mark_plain_write(),
    CommandSpec::query("zmscore", -3, Database::zmscore),
    CommandSpec::update("zpopmax", -2, Database::zpopmin).mark_frees_space(),
    CommandSpec::update("zpopmin", -2, Database::zpopmin).mark_frees_space(),
    CommandSpec::query("zrandmember", -2, Database::zrandmember)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::query("zrank", 3, Database::zrank),
    CommandSpec::update("zrem", -3, Database::zrem).mark_frees_space().mark_plain_write(),
    CommandSpec::query("zrevrank", 3, Database::zrank),
    CommandSpec::query("zscan", -3, Database::zscan),
    CommandSpec::query("zscore", 3, Database::zscore),
];

pub(super) const BY_MEMBER: u8 = 0;
const BY_SCORE: u8 = 1;

fn member_index_key(member: &[u8]) -> Vec<u8> {
    [&[BY_MEMBER], member].concat()
}

fn score_index_key(member: &[u8], score: Score) -> Vec<u8> {
    [&[BY_SCORE], &score.to_bytes()[..], member].concat()
}

/// A member with its score.
type ScoredMember = (Vec<u8>, Score);

/// Returns the member in the key of an element that is prefixed by its score.
fn member_from_key(key: &[u8]) -> &[u8] {
    &elements::element_name(key)[1 + size_of::<u64>()..]
}

/// Decodes the score at the start of `bytes`.
fn decode_score(bytes: &[u8]) -> Score {
    Score::from_bytes(*bytes.first_chunk().expect("this module wrote the score"))
}

/// Decodes an element that is prefixed by its score.
fn decode_scored_member((key, _): &Row) -> ScoredMember {
    (member_from_key(key).to_vec(), decode_score(&elements::element_name(key)[1..]))
}

/// The first and the last member of a range, unless it is empty.
type RangeEnds = Option<[ScoredMember; 2]>;

fn ends_of_rows(mut rows: Rows<'_>) -> RangeEnds {
    let first = rows.next()?;
    Some([first, rows.next_back().unwrap_or(first)].map(decode_scored_member))
}

/// The options of `ZADD`.
#[derive(Clone, Copy, Default)]
struct ZaddOptions {
    only_new: bool,
    only_existing: bool,
    only_greater: bool,
    only_less: bool,
    counts_changed: bool,
    is_increment: bool,
}

impl ZaddOptions {
    /// Parses the options, and returns them with the remaining arguments.
    fn parse(mut args: Args<'_>) -> Result<(Self, Args<'_>), Refusal> {
        let mut rules = Self::default();
        while let [option, rest @ ..] = args {
            let rule = match option.to_ascii_lowercase().as_slice() {
                b"nx" => &mut rules.only_new,
                b"xx" => &mut rules.only_existing,
                b"gt" => &mut rules.only_greater,
                b"lt" => &mut rules.only_less,
                b"ch" => &mut rules.counts_changed,
                b"incr" => &mut rules.is_increment,
                _ => break,
            };
            (*rule, args) = (true, rest);
        }
        if args.is_empty() || !args.len().is_multiple_of(2) {
            return Err(command_error(SYNTAX_ERROR));
        }
        if rules.only_new && rules.only_existing {
            return Err(command_error("XX and NX options at the same time are not compatible"));
        }
        let directions = [rules.only_new, rules.only_greater, rules.only_less];
        if directions.iter().filter(|is_set| **is_set).count() > 1 {
            let text = "GT, LT, and/or NX options at the same time are not compatible";
            return Err(command_error(text));
        }
        if rules.is_increment && args.len() > 2 {
            return Err(command_error("INCR option supports a single increment-element pair"));
        }
        Ok((rules, args))
    }

    fn allows_update(self, old: Option<Score>, new: Score) -> bool {
        let Some(old) = old else { return !self.only_existing };
        !self.only_new && (!self.only_greater || new > old) && (!self.only_less || new < old)
    }
}

impl Database {
    fn zadd(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], args) = split(args)?;
        let (rules, pairs) = ZaddOptions::parse(args)?;
        self.add_scores(key, rules, pairs)
    }

    fn zincrby(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], pair) = split(args)?;
        self.add_scores(key, ZaddOptions { is_increment: true, ..ZaddOptions::default() }, pair)
    }

    fn zrem(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], members) = split(args)?;
        let head = self.collection(key, ValueType::SortedSet)?;
        Ok(count_reply(head.map_or(0, |head| self.remove_members(key, head, members.iter()))))
    }

    fn zpopmin(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let ([key], count) = split(args)?;
        let (count, is_reversed) = (parse_pop_count(count)?, name == "zpopmax");
        let Some(head) = self.collection(key, ValueType::SortedSet)? else {
            return Ok(Reply::List(Vec::new()));
        };
        let window = RangeLimit { is_reversed, offset: 0, count: count.unwrap_or(1) };
        let found = window.select(self.rows_by_score(head));
        if let [(member, _)] = &found[..] {
            self.remove_members(key, head, std::iter::once(member));
        } else {
            let start = if is_reversed { head.len() - found.len() } else { 0 };
            let ends = self.ends_of_ranks(head, start..start + found.len());
            self.remove_member_range(key, head, ends);
        }
        Ok(match (count, found.first()) {
            (None, Some(it)) => Reply::List(vec![Reply::Value(it.0.clone()), Reply::Score(it.1)]),
            _ => Reply::Scores(found),
        })
    }

    fn zcard(&self, _: &str, args: Args<'_>) -> CallResult {
        self.count_elements(args, ValueType::SortedSet)
    }

    fn zscore(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, member] = exactly(args)?;
        let head = self.collection(key, ValueType::SortedSet)?;
        Ok(head.and_then(|head| self.score(head, member)).map_or(Reply::Nothing, Reply::Score))
    }

    fn zmscore(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], members) = split(args)?;
        let head = self.collection(key, ValueType::SortedSet)?;
        let scores = members.iter().map(|member| self.score(head?, member));
        Ok(Reply::List(scores.map(|it| it.map_or(Reply::Nothing, Reply::Score)).collect()))
    }

    fn zrank(&self, name: &str, args: Args<'_>) -> CallResult {
        let [key, member] = exactly(args)?;
        let rank = |head: CollectionMeta| {
            let own = score_index_key(member, self.score(head, member)?);
            let before = self.collections.rows_between(head, &[BY_SCORE], &own).count();
            Some(count_reply(if name == "zrank" { before } else { head.len() - 1 - before }))
        };
        Ok(self.collection(key, ValueType::SortedSet)?.and_then(rank).unwrap_or(Reply::Nothing))
    }

    fn zscan(&self, _: &str, args: Args<'_>) -> CallResult {
        self.scan_elements(args, ValueType::SortedSet, |member, score| {
            let score = score.try_into().map(Score::from_bytes).map(Score::to_decimal);
            [member.into(), score.unwrap_or_default().into()]
        })
    }

    fn zrandmember(&self, _: &str, args: Args<'_>) -> CallResult {
        let options = SampleOptions::parse(args, "withscores")?;
        let head = self.collection(options.key, ValueType::SortedSet)?;
        let rows = head.map(|head| (self.rows_by_score(head), head.count));
        options.reply(rows, member_from_key, |row| Reply::Score(decode_scored_member(row).1))
    }

    /// Replaces a key with a sorted set of distinct members, and returns their number.
    fn store_sorted_set(&mut self, key: &[u8], mut members: Vec<ScoredMember>) -> Reply {
        self.remove(key);
        if members.is_empty() {
            return count_reply(0);
        }

        // The second sort is stable, so members with equal scores remain in order.
        sort::ascending(&mut members);
        let mut by_score: Vec<_> = members.iter().map(|(member, score)| (member, *score)).collect();
        sort::by_key(&mut by_score, |(_, score)| *score);

        let member_rows = members
            .iter()
            .map(|(member, score)| (member_index_key(member), score.to_bytes().into()));
        let score_rows = by_score
            .iter()
            .map(|(member, score)| (score_index_key(member, *score), Arc::default()));
        let mut head = self.collections.create(ValueType::SortedSet);
        head.count = members.len() as u64;
        self.collections.fill(head, member_rows.chain(score_rows));
        self.store_collection(key, head);
        count_reply(members.len())
    }

    fn add_scores(&mut self, key: &[u8], rules: ZaddOptions, pairs: Args<'_>) -> CallResult {
        let (pairs, _) = pairs.as_chunks::<2>();
        let pairs = pairs.iter().map(|[score, member]| Some((parse_float(score)?, member)));
        let pairs: Option<Vec<(f64, &Vec<u8>)>> = pairs.collect();
        let pairs = pairs.ok_or_else(|| command_error(NOT_A_FLOAT))?;
        let found = self.collection(key, ValueType::SortedSet)?;
        if found.is_none() && rules.only_existing {
            return Ok(if rules.is_increment { Reply::Nothing } else { bool_reply(false) });
        }
        let mut head = self.collection_or_new(key, ValueType::SortedSet)?;
        let (before, mut changed, mut last) = (head.count, 0, None);
        for (given, member) in pairs {
            let old = self.score(head, member);
            let sum = old.filter(|_| rules.is_increment).map_or(given, |old| old.to_f64() + given);
            let text = "resulting score is not a number (NaN)";
            let new = Score::from_f64(sum).ok_or_else(|| command_error(text))?;
            let is_allowed = rules.allows_update(old, new);
            last = is_allowed.then_some(new);
            if !is_allowed || old == Some(new) {
                continue;
            }
            if let Some(old) = old {
                self.collections.remove(head, &score_index_key(member, old));
            }
            self.collections.put(head, &score_index_key(member, new), &[]);
            self.collections.put(head, &member_index_key(member), &new.to_bytes());
            head.count += u64::from(old.is_none());
            changed += 1;
        }
        if changed > 0 {
            self.store_collection(key, head);
        }
        Ok(match last {
            Some(score) if rules.is_increment => Reply::Score(score),
            None if rules.is_increment => Reply::Nothing,
            _ if rules.counts_changed => Reply::Number(changed),
            _ => Reply::Number((head.count - before).cast_signed()),
        })
    }

    fn score(&self, head: CollectionMeta, member: &[u8]) -> Option<Score> {
        let bytes = self.collections.get(head, &member_index_key(member))?;
        bytes.try_into().ok().map(Score::from_bytes)
    }

    /// Removes members, and returns how many of them existed.
    fn remove_members<'m>(
        &mut self,
        key: &[u8],
        mut head: CollectionMeta,
        members: impl Iterator<Item = &'m Vec<u8>>,
    ) -> usize {
        let mut gone = 0;
        for member in members {
            let removed = self.collections.remove(head, &member_index_key(member));
            let bytes = removed.and_then(|bytes| (*bytes).try_into().ok());
            let Some(score) = bytes.map(Score::from_bytes) else { continue };
            self.collections.remove(head, &score_index_key(member, score));
            gone += 1;
        }
        if gone > 0 {
            head.count -= gone as u64;
            self.store_collection(key, head);
        }
        gone
    }

    fn ends_of_ranks(&self, head: CollectionMeta, ranks: Range<usize>) -> RangeEnds {
        if ranks.is_empty() {
            return None;
        }

        // Count from the nearer end, so that the cost of a pop does not depend on the size.
        let rows = self.rows_by_score(head);
        let member_at = |rank: usize| {
            let mut rows = rows.clone();
            let reverse_rank = head.len() - 1 - rank;
            let row =
                if rank < reverse_rank { rows.nth(rank) } else { rows.nth_back(reverse_rank) };
            row.map(decode_scored_member)
        };
        Some([member_at(ranks.start)?, member_at(ranks.end - 1)?])
    }

    /// Removes consecutive members, and returns their number.
    fn remove_member_range(
        &mut self,
        key: &[u8],
        mut head: CollectionMeta,
        ends: RangeEnds,
    ) -> usize {
        let Some([(first, first_score), (last, last_score)]) = ends else { return 0 };
        if first == last {
            return self.remove_members(key, head, std::iter::once(&first));
        }

        let start = score_index_key(&first, first_score);
        let end = name_after(&score_index_key(&last, last_score));
        let rows = self.collections.rows_between(head, &start, &end);
        let count = rows.clone().count();

        // In the order of names, the members are scattered over the whole set.
        if head.is_pass_cheaper(count) {
            let range = (first_score, &first[..])..=(last_score, &last[..]);
            self.collections.remove_where(head, &[BY_MEMBER], &[BY_SCORE], &mut |(name, score)| {
                range.contains(&(decode_score(score), &name[1..]))
            });
        } else {
            let mut names: Vec<_> =
                rows.map(|(key, _)| member_index_key(member_from_key(key))).collect();
            // Searches in ascending order share more cache lines.
            sort::ascending(&mut names);
            for name in names {
                self.collections.remove(head, &name);
            }
        }

        self.collections.remove_where(head, &start, &end, &mut |_| true);
        head.count -= count as u64;
        self.store_collection(key, head);
        count
    }

    /// Returns the elements that are prefixed by their scores.
    fn rows_by_score(&self, head: CollectionMeta) -> Rows<'_> {
        self.collections.rows_between(head, &[BY_SCORE], &[BY_SCORE + 1])
    }
}
