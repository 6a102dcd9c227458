//! Sorted sets. Each member is stored twice: once to look up its score, and once prefixed by its
//! score to keep the members in order.

use std::ops::Bound;

use squall_node::Refusal;

use super::super::{Database, command_error, not_a_request_error};
use super::elements::{self, Row, Rows};
use super::{
    Args, CollectionMeta, NOT_A_FLOAT, SYNTAX_ERROR, bool_reply, count_reply, index_range,
    parse_float, parse_integer, parse_scan_options,
};
use crate::commands::CommandSpec;
use crate::operations::{Reply, Score};
use crate::store::ValueType;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("zadd", -4, Database::execute_sorted_set_write),
    CommandSpec::query("zcard", 2, Database::execute_sorted_set_read),
    CommandSpec::query("zcount", 4, Database::execute_sorted_set_read),
    CommandSpec::update("zincrby", 4, Database::execute_sorted_set_write),
    CommandSpec::query("zlexcount", 4, Database::execute_sorted_set_read),
    CommandSpec::query("zmscore", -3, Database::execute_sorted_set_read),
    CommandSpec::update("zpopmax", -2, Database::execute_sorted_set_write).mark_frees_space(),
    CommandSpec::update("zpopmin", -2, Database::execute_sorted_set_write).mark_frees_space(),
    CommandSpec::query("zrange", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrangebylex", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrangebyscore", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrank", 3, Database::execute_sorted_set_read),
    CommandSpec::update("zrem", -3, Database::execute_sorted_set_write).mark_frees_space(),
    CommandSpec::update("zremrangebylex", 4, Database::execute_sorted_set_write).mark_frees_space(),
    CommandSpec::update("zremrangebyrank", 4, Database::execute_sorted_set_write)
        .mark_frees_space(),
    CommandSpec::update("zremrangebyscore", 4, Database::execute_sorted_set_write)
        .mark_frees_space(),
    CommandSpec::query("zrevrange", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrevrangebylex", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrevrangebyscore", -4, Database::execute_sorted_set_read),
    CommandSpec::query("zrevrank", 3, Database::execute_sorted_set_read),
    CommandSpec::query("zscan", -3, Database::execute_sorted_set_read),
    CommandSpec::query("zscore", 3, Database::execute_sorted_set_read),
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
pub(super) type ScoredMember = (Vec<u8>, Score);

/// Returns the member in the key of an element that is prefixed by its score.
pub(super) fn member_from_key(key: &[u8]) -> &[u8] {
    &elements::element_name(key)[1 + size_of::<u64>()..]
}

/// Decodes an element that is prefixed by its score.
pub(super) fn decode_scored_member((key, _): &Row) -> ScoredMember {
    let score =
        elements::element_name(key)[1..].first_chunk().expect("the name starts with a score");
    (member_from_key(key).to_vec(), Score::from_bytes(*score))
}

/// Returns the first name after those with this score.
fn score_upper_bound(score: Score) -> Vec<u8> {
    [&[BY_SCORE], &(u64::from_be_bytes(score.to_bytes()) + 1).to_be_bytes()[..]].concat()
}

/// The part of a range that a command returns, counted from its low or its high end.
#[derive(Clone, Copy)]
struct RangeLimit {
    is_reversed: bool,
    offset: usize,
    count: usize,
}

impl RangeLimit {
    const ALL: Self = Self { is_reversed: false, offset: 0, count: usize::MAX };

    fn select<'r>(self, rows: impl DoubleEndedIterator<Item = &'r Row>) -> Vec<ScoredMember> {
        match self.is_reversed {
            true => {
                rows.rev().skip(self.offset).take(self.count).map(decode_scored_member).collect()
            }
            false => rows.skip(self.offset).take(self.count).map(decode_scored_member).collect(),
        }
    }
}

/// A range of members.
enum MemberRange {
    Ranks(i64, i64),
    Scores(Bound<Score>, Bound<Score>),
    /// A lexicographic range.
    Lex(Bound<Vec<u8>>, Bound<Vec<u8>>),
    Empty,
}

fn parse_score_bound(text: &[u8]) -> Result<Bound<Score>, Refusal> {
    let wrong = || command_error("min or max is not a float");
    let (text, is_open) = text.strip_prefix(b"(").map_or((text, false), |rest| (rest, true));
    let score = parse_float(text).and_then(Score::from_f64).ok_or_else(wrong)?;
    Ok(if is_open { Bound::Excluded(score) } else { Bound::Included(score) })
}

/// Parses a lexicographic range. `-` sorts before all strings, and `+` after all strings.
fn parse_lex_range(first: &[u8], last: &[u8]) -> Result<MemberRange, Refusal> {
    let (first_bound, last_bound) = (parse_lex_bound(first)?, parse_lex_bound(last)?);
    Ok(if first == b"+" || last == b"-" {
        MemberRange::Empty
    } else {
        MemberRange::Lex(first_bound, last_bound)
    })
}

fn parse_lex_bound(text: &[u8]) -> Result<Bound<Vec<u8>>, Refusal> {
    match text {
        b"-" | b"+" => Ok(Bound::Unbounded),
        [b'[', text @ ..] => Ok(Bound::Included(text.to_vec())),
        [b'(', text @ ..] => Ok(Bound::Excluded(text.to_vec())),
        _ => Err(command_error("min or max not valid string range item")),
    }
}

fn is_within<T: Ord>(value: &T, first: &Bound<T>, last: &Bound<T>) -> bool {
    let is_behind = match first {
        Bound::Included(first) => value >= first,
        Bound::Excluded(first) => value > first,
        Bound::Unbounded => true,
    };
    is_behind
        && match last {
            Bound::Included(last) => value <= last,
            Bound::Excluded(last) => value < last,
            Bound::Unbounded => true,
        }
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
    pub(super) fn execute_sorted_set_write(
        &mut self,
        name: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        Ok(match (name, args) {
            ("zadd", args) => {
                let (rules, pairs) = ZaddOptions::parse(args)?;
                self.add_scores(key, rules, pairs)?
            }
            ("zincrby", pair) => self.add_scores(
                key,
                ZaddOptions { is_increment: true, ..ZaddOptions::default() },
                pair,
            )?,
            ("zrem", members) => {
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(bool_reply(false));
                };
                count_reply(self.remove_members(key, head, members.iter()))
            }
            ("zpopmin" | "zpopmax", [] | [_]) => {
                let count = args.first().map_or(Ok(1), |count| parse_integer(count));
                let count = count.ok().and_then(|count| usize::try_from(count).ok());
                let text = "value is out of range, must be positive";
                let count = count.ok_or_else(|| command_error(text))?;
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(Reply::List(Vec::new()));
                };
                let window = RangeLimit { is_reversed: name == "zpopmax", offset: 0, count };
                let found = window.select(self.rows_by_score(head));
                self.remove_members(key, head, found.iter().map(|(member, _)| member));
                match found.first() {
                    Some((member, score)) if args.is_empty() => {
                        Reply::List(vec![Reply::Value(member.clone()), Reply::Score(*score)])
                    }
                    _ => Reply::Scores(found),
                }
            }
            ("zremrangebyrank" | "zremrangebyscore" | "zremrangebylex", [first, last]) => {
                let span = match name {
                    "zremrangebyrank" => {
                        MemberRange::Ranks(parse_integer(first)?, parse_integer(last)?)
                    }
                    "zremrangebyscore" => {
                        MemberRange::Scores(parse_score_bound(first)?, parse_score_bound(last)?)
                    }
                    _ => parse_lex_range(first, last)?,
                };
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(bool_reply(false));
                };
                let found = self.members_in_range(head, &span, RangeLimit::ALL);
                count_reply(self.remove_members(key, head, found.iter().map(|(member, _)| member)))
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        })
    }

    /// Replaces a key with a sorted set of distinct members, and returns their number.
    pub(super) fn store_sorted_set(&mut self, key: &[u8], members: &[ScoredMember]) -> Reply {
        self.remove(key);
        if !members.is_empty() {
            let head = CollectionMeta {
                count: members.len() as u64,
                ..self.collections.create(ValueType::SortedSet)
            };
            for (member, score) in members {
                self.collections.put(head, &score_index_key(member, *score), &[]);
                self.collections.put(head, &member_index_key(member), &score.to_bytes());
            }
            self.store_collection(key, head);
        }
        count_reply(members.len())
    }

    fn add_scores(
        &mut self,
        key: &[u8],
        rules: ZaddOptions,
        pairs: Args<'_>,
    ) -> Result<Reply, Refusal> {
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
            last = Some(new).filter(|_| is_allowed);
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

    pub(super) fn score(&self, head: CollectionMeta, member: &[u8]) -> Option<Score> {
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
            let Some(score) = self.score(head, member) else { continue };
            self.collections.remove(head, &member_index_key(member));
            self.collections.remove(head, &score_index_key(member, score));
            gone += 1;
        }
        if gone > 0 {
            head.count -= gone as u64;
            self.store_collection(key, head);
        }
        gone
    }

    /// Returns all members, ordered by score.
    pub(super) fn members_by_score(&self, head: CollectionMeta) -> Vec<ScoredMember> {
        self.rows_by_score(head).map(decode_scored_member).collect()
    }

    /// Returns the elements that are prefixed by their scores.
    pub(super) fn rows_by_score(&self, head: CollectionMeta) -> Rows<'_> {
        self.collections.rows_between(head, &[BY_SCORE], &[BY_SCORE + 1])
    }

    /// Returns the elements in a range of scores or of texts. There is no such span if a range of
    /// texts meets different scores.
    fn rows_in_range(&self, head: CollectionMeta, span: &MemberRange) -> Option<Rows<'_>> {
        let (start, end) = match span {
            MemberRange::Scores(first, last) => (
                match *first {
                    Bound::Included(score) => score_index_key(&[], score),
                    Bound::Excluded(score) => score_upper_bound(score),
                    Bound::Unbounded => vec![BY_SCORE],
                },
                match *last {
                    Bound::Included(score) => score_upper_bound(score),
                    Bound::Excluded(score) => score_index_key(&[], score),
                    Bound::Unbounded => vec![BY_SCORE + 1],
                },
            ),
            MemberRange::Lex(first, last) => {
                let (_, score) = decode_scored_member(self.rows_by_score(head).next()?);
                self.rows_by_score(head)
                    .next_back()
                    .filter(|row| decode_scored_member(row).1 == score)?;
                let after = |member: &[u8]| score_index_key(&[member, &[0]].concat(), score);
                let start = match first {
                    Bound::Included(member) => score_index_key(member, score),
                    Bound::Excluded(member) => after(member),
                    Bound::Unbounded => vec![BY_SCORE],
                };
                let end = match last {
                    Bound::Included(member) => after(member),
                    Bound::Excluded(member) => score_index_key(member, score),
                    Bound::Unbounded => vec![BY_SCORE + 1],
                };
                (start, end)
            }
            MemberRange::Ranks(..) | MemberRange::Empty => return None,
        };
        Some(self.collections.rows_between(head, &start, &end))
    }

    /// Returns a window of the members within a range. Ranks count in the window's direction.
    fn members_in_range(
        &self,
        head: CollectionMeta,
        span: &MemberRange,
        window: RangeLimit,
    ) -> Vec<ScoredMember> {
        match (self.rows_in_range(head, span), span) {
            (Some(rows), _) => window.select(rows),
            (None, MemberRange::Ranks(first, last)) => {
                let wanted = index_range(*first, *last, usize::try_from(head.count).unwrap_or(0));
                RangeLimit { offset: wanted.start, count: wanted.len(), ..window }
                    .select(self.rows_by_score(head))
            }
            (None, MemberRange::Lex(first, last)) => {
                let is_wanted = |row: &&Row| is_within(&decode_scored_member(row).0, first, last);
                window.select(self.rows_by_score(head).filter(is_wanted))
            }
            (None, _) => Vec::new(),
        }
    }

    pub(super) fn execute_sorted_set_read(
        &self,
        name: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        if name.contains("range") {
            return self.execute_range(name, key, args);
        }
        if let ("zcount" | "zlexcount", [first, last]) = (name, args) {
            let span = match name {
                "zcount" => {
                    MemberRange::Scores(parse_score_bound(first)?, parse_score_bound(last)?)
                }
                _ => parse_lex_range(first, last)?,
            };
            let head = self.collection(key, ValueType::SortedSet)?;
            let count = |head| match self.rows_in_range(head, &span) {
                Some(rows) => rows.count(),
                None => self.members_in_range(head, &span, RangeLimit::ALL).len(),
            };
            return Ok(count_reply(head.map_or(0, count)));
        }
        let head = self.collection(key, ValueType::SortedSet)?;
        let score = |member: &Vec<u8>| {
            let score = head.and_then(|head| self.score(head, member));
            score.map_or(Reply::Nothing, Reply::Score)
        };
        Ok(match (name, args) {
            ("zcard", []) => Reply::Number(head.map_or(0, |head| head.count.cast_signed())),
            ("zscore", [member]) => score(member),
            ("zmscore", members) => Reply::List(members.iter().map(score).collect()),
            ("zrank" | "zrevrank", [member]) => {
                let Some((head, own)) =
                    head.and_then(|head| Some((head, self.score(head, member)?)))
                else {
                    return Ok(Reply::Nothing);
                };
                let own = score_index_key(member, own);
                let before = self.collections.rows_between(head, &[BY_SCORE], &own).count();
                let count = usize::try_from(head.count).unwrap_or(usize::MAX);
                count_reply(if name == "zrank" { before } else { count - 1 - before })
            }
            ("zscan", [cursor, options @ ..]) => {
                let options = parse_scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.scan_page(head, options)?;
                let found = found.into_iter().flat_map(|(member, score)| {
                    let score = score.try_into().map(Score::from_bytes);
                    [member.to_vec(), score.map(Score::to_decimal).unwrap_or_default().into_bytes()]
                });
                Reply::Page(next, found.collect())
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        })
    }

    /// Executes `ZRANGE` or one of its older variants.
    pub(super) fn execute_range(
        &self,
        name: &str,
        key: &[u8],
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let [first, last, options @ ..] = args else { return Err(not_a_request_error()) };
        let mut by_score = name.ends_with("byscore");
        let mut by_text = name.ends_with("bylex");
        let mut is_reversed = name.starts_with("zrev");
        let is_general = name == "zrange";
        let (mut with_scores, mut limit) = (false, None);
        let mut options = options;
        while let [option, rest @ ..] = options {
            options = rest;
            match option.to_ascii_lowercase().as_slice() {
                b"withscores" if !name.ends_with("bylex") => with_scores = true,
                b"byscore" if is_general => by_score = true,
                b"bylex" if is_general => by_text = true,
                b"rev" if is_general => is_reversed = true,
                b"limit" if rest.len() > 1 => {
                    limit = Some((parse_integer(&rest[0])?, parse_integer(&rest[1])?));
                    options = &rest[2..];
                }
                _ => return Err(command_error(SYNTAX_ERROR)),
            }
        }
        if limit.is_some() && !by_score && !by_text {
            let text = "syntax error, LIMIT is only supported in combination with either BYSCORE \
                        or BYLEX";
            return Err(command_error(text));
        }
        if with_scores && by_text {
            let text = "syntax error, WITHSCORES not supported in combination with BYLEX";
            return Err(command_error(text));
        }
        let (low, high) = if is_reversed { (last, first) } else { (first, last) };
        let span = if by_score {
            MemberRange::Scores(parse_score_bound(low)?, parse_score_bound(high)?)
        } else if by_text {
            parse_lex_range(low, high)?
        } else {
            MemberRange::Ranks(parse_integer(first)?, parse_integer(last)?)
        };
        let head = self.collection(key, ValueType::SortedSet)?;
        // A negative offset selects nothing, and a negative count everything.
        let [offset, count] = <[i64; 2]>::from(limit.unwrap_or((0, -1)))
            .map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        let window = RangeLimit { is_reversed, offset, count };
        let found = head.map_or_else(Vec::new, |head| self.members_in_range(head, &span, window));
        Ok(if with_scores {
            Reply::Scores(found)
        } else {
            Reply::List(found.into_iter().map(|(member, _)| Reply::Value(member)).collect())
        })
    }
}
