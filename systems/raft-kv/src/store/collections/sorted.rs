//! Sorted sets. Each member is stored twice: once to look up its score, and once prefixed by its
//! score to keep the members in order.

use std::ops::Bound;

use squall_node::Refusal;

use super::super::{Database, no_request, refused};
use super::parts::{self, Row, Rows};
use super::{Args, Head, NO_FLOAT, SYNTAX, flag, float, integer, number, places, scan_options};
use crate::commands::Command;
use crate::store::ValueType;
use crate::words::{Reply, Score};

pub(super) const COMMANDS: &[Command] = &[
    Command::update("zadd", -4, Database::change_sorted),
    Command::query("zcard", 2, Database::look_at_sorted),
    Command::query("zcount", 4, Database::look_at_sorted),
    Command::update("zincrby", 4, Database::change_sorted),
    Command::query("zlexcount", 4, Database::look_at_sorted),
    Command::query("zmscore", -3, Database::look_at_sorted),
    Command::update("zpopmax", -2, Database::change_sorted).frees_space(),
    Command::update("zpopmin", -2, Database::change_sorted).frees_space(),
    Command::query("zrange", -4, Database::look_at_sorted),
    Command::query("zrangebylex", -4, Database::look_at_sorted),
    Command::query("zrangebyscore", -4, Database::look_at_sorted),
    Command::query("zrank", 3, Database::look_at_sorted),
    Command::update("zrem", -3, Database::change_sorted).frees_space(),
    Command::update("zremrangebylex", 4, Database::change_sorted).frees_space(),
    Command::update("zremrangebyrank", 4, Database::change_sorted).frees_space(),
    Command::update("zremrangebyscore", 4, Database::change_sorted).frees_space(),
    Command::query("zrevrange", -4, Database::look_at_sorted),
    Command::query("zrevrangebylex", -4, Database::look_at_sorted),
    Command::query("zrevrangebyscore", -4, Database::look_at_sorted),
    Command::query("zrevrank", 3, Database::look_at_sorted),
    Command::query("zscan", -3, Database::look_at_sorted),
    Command::query("zscore", 3, Database::look_at_sorted),
];

pub(super) const BY_MEMBER: u8 = 0;
const BY_SCORE: u8 = 1;

fn by_member(member: &[u8]) -> Vec<u8> {
    [&[BY_MEMBER], member].concat()
}

fn by_score(member: &[u8], score: Score) -> Vec<u8> {
    [&[BY_SCORE], &score.bytes()[..], member].concat()
}

/// A member with its score.
pub(super) type Scored = (Vec<u8>, Score);

/// Returns the member in the key of an element that is prefixed by its score.
pub(super) fn member_of(key: &[u8]) -> &[u8] {
    &parts::name(key)[1 + size_of::<u64>()..]
}

/// Decodes an element that is prefixed by its score.
pub(super) fn scored((key, _): &Row) -> Scored {
    let score = parts::name(key)[1..].first_chunk().expect("the name starts with a score");
    (member_of(key).to_vec(), Score::of_bytes(*score))
}

/// Returns the first name after those with this score.
fn after_score(score: Score) -> Vec<u8> {
    [&[BY_SCORE], &(u64::from_be_bytes(score.bytes()) + 1).to_be_bytes()[..]].concat()
}

/// The part of a range that a command returns, counted from its low or its high end.
#[derive(Clone, Copy)]
struct Window {
    is_reversed: bool,
    skipped: usize,
    count: usize,
}

impl Window {
    const ALL: Self = Self { is_reversed: false, skipped: 0, count: usize::MAX };

    fn of<'r>(self, rows: impl DoubleEndedIterator<Item = &'r Row>) -> Vec<Scored> {
        match self.is_reversed {
            true => rows.rev().skip(self.skipped).take(self.count).map(scored).collect(),
            false => rows.skip(self.skipped).take(self.count).map(scored).collect(),
        }
    }
}

/// A range of members.
enum Span {
    Places(i64, i64),
    Scores(Bound<Score>, Bound<Score>),
    /// A lexicographic range.
    Texts(Bound<Vec<u8>>, Bound<Vec<u8>>),
    Nothing,
}

fn score_bound(text: &[u8]) -> Result<Bound<Score>, Refusal> {
    let wrong = || refused("min or max is not a float");
    let (text, is_open) = text.strip_prefix(b"(").map_or((text, false), |rest| (rest, true));
    let score = float(text).and_then(Score::of).ok_or_else(wrong)?;
    Ok(if is_open { Bound::Excluded(score) } else { Bound::Included(score) })
}

/// Parses a lexicographic range. `-` sorts before all strings, and `+` after all strings.
fn text_span(first: &[u8], last: &[u8]) -> Result<Span, Refusal> {
    let (first_bound, last_bound) = (text_bound(first)?, text_bound(last)?);
    Ok(if first == b"+" || last == b"-" {
        Span::Nothing
    } else {
        Span::Texts(first_bound, last_bound)
    })
}

fn text_bound(text: &[u8]) -> Result<Bound<Vec<u8>>, Refusal> {
    match text {
        b"-" | b"+" => Ok(Bound::Unbounded),
        [b'[', text @ ..] => Ok(Bound::Included(text.to_vec())),
        [b'(', text @ ..] => Ok(Bound::Excluded(text.to_vec())),
        _ => Err(refused("min or max not valid string range item")),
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
struct Rules {
    only_new: bool,
    only_old: bool,
    only_greater: bool,
    only_less: bool,
    counts_changed: bool,
    adds: bool,
}

impl Rules {
    /// Parses the options, and returns them with the remaining arguments.
    fn read(mut args: Args<'_>) -> Result<(Self, Args<'_>), Refusal> {
        let mut rules = Self::default();
        while let [option, rest @ ..] = args {
            let rule = match option.to_ascii_lowercase().as_slice() {
                b"nx" => &mut rules.only_new,
                b"xx" => &mut rules.only_old,
                b"gt" => &mut rules.only_greater,
                b"lt" => &mut rules.only_less,
                b"ch" => &mut rules.counts_changed,
                b"incr" => &mut rules.adds,
                _ => break,
            };
            (*rule, args) = (true, rest);
        }
        if args.is_empty() || !args.len().is_multiple_of(2) {
            return Err(refused(SYNTAX));
        }
        if rules.only_new && rules.only_old {
            return Err(refused("XX and NX options at the same time are not compatible"));
        }
        let directions = [rules.only_new, rules.only_greater, rules.only_less];
        if directions.iter().filter(|is_set| **is_set).count() > 1 {
            let text = "GT, LT, and/or NX options at the same time are not compatible";
            return Err(refused(text));
        }
        if rules.adds && args.len() > 2 {
            return Err(refused("INCR option supports a single increment-element pair"));
        }
        Ok((rules, args))
    }

    fn allow(self, old: Option<Score>, new: Score) -> bool {
        let Some(old) = old else { return !self.only_old };
        !self.only_new && (!self.only_greater || new > old) && (!self.only_less || new < old)
    }
}

impl Database {
    pub(super) fn change_sorted(&mut self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        Ok(match (name, args) {
            ("zadd", args) => {
                let (rules, pairs) = Rules::read(args)?;
                self.add_scores(key, rules, pairs)?
            }
            ("zincrby", pair) => {
                self.add_scores(key, Rules { adds: true, ..Rules::default() }, pair)?
            }
            ("zrem", members) => {
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(flag(false));
                };
                number(self.remove_members(key, head, members.iter()))
            }
            ("zpopmin" | "zpopmax", [] | [_]) => {
                let count = args.first().map_or(Ok(1), |count| integer(count));
                let count = count.ok().and_then(|count| usize::try_from(count).ok());
                let text = "value is out of range, must be positive";
                let count = count.ok_or_else(|| refused(text))?;
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(Reply::List(Vec::new()));
                };
                let window = Window { is_reversed: name == "zpopmax", skipped: 0, count };
                let found = window.of(self.by_rank(head));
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
                    "zremrangebyrank" => Span::Places(integer(first)?, integer(last)?),
                    "zremrangebyscore" => Span::Scores(score_bound(first)?, score_bound(last)?),
                    _ => text_span(first, last)?,
                };
                let Some(head) = self.collection(key, ValueType::SortedSet)? else {
                    return Ok(flag(false));
                };
                let found = self.between(head, &span, Window::ALL);
                number(self.remove_members(key, head, found.iter().map(|(member, _)| member)))
            }
            _ => return Err(refused(SYNTAX)),
        })
    }

    /// Replaces a key with a sorted set of distinct members, and returns their number.
    pub(super) fn store_sorted(&mut self, key: &[u8], members: &[Scored]) -> Reply {
        self.remove(key);
        if !members.is_empty() {
            let head = Head {
                count: members.len() as u64,
                ..self.collections.begin(ValueType::SortedSet)
            };
            for (member, score) in members {
                self.collections.put(head, &by_score(member, *score), &[]);
                self.collections.put(head, &by_member(member), &score.bytes());
            }
            self.keep(key, head);
        }
        number(members.len())
    }

    fn add_scores(&mut self, key: &[u8], rules: Rules, pairs: Args<'_>) -> Result<Reply, Refusal> {
        let (pairs, _) = pairs.as_chunks::<2>();
        let pairs = pairs.iter().map(|[score, member]| Some((float(score)?, member)));
        let pairs: Option<Vec<(f64, &Vec<u8>)>> = pairs.collect();
        let pairs = pairs.ok_or_else(|| refused(NO_FLOAT))?;
        let found = self.collection(key, ValueType::SortedSet)?;
        if found.is_none() && rules.only_old {
            return Ok(if rules.adds { Reply::Nothing } else { flag(false) });
        }
        let mut head = self.opened(key, ValueType::SortedSet)?;
        let (before, mut changed, mut last) = (head.count, 0, None);
        for (given, member) in pairs {
            let old = self.score(head, member);
            let sum = old.filter(|_| rules.adds).map_or(given, |old| old.number() + given);
            let text = "resulting score is not a number (NaN)";
            let new = Score::of(sum).ok_or_else(|| refused(text))?;
            let is_allowed = rules.allow(old, new);
            last = Some(new).filter(|_| is_allowed);
            if !is_allowed || old == Some(new) {
                continue;
            }
            if let Some(old) = old {
                self.collections.remove(head, &by_score(member, old));
            }
            self.collections.put(head, &by_score(member, new), &[]);
            self.collections.put(head, &by_member(member), &new.bytes());
            head.count += u64::from(old.is_none());
            changed += 1;
        }
        if changed > 0 {
            self.keep(key, head);
        }
        Ok(match last {
            Some(score) if rules.adds => Reply::Score(score),
            None if rules.adds => Reply::Nothing,
            _ if rules.counts_changed => Reply::Number(changed),
            _ => Reply::Number((head.count - before).cast_signed()),
        })
    }

    pub(super) fn score(&self, head: Head, member: &[u8]) -> Option<Score> {
        let bytes = self.collections.get(head, &by_member(member))?;
        bytes.try_into().ok().map(Score::of_bytes)
    }

    /// Removes members, and returns how many of them existed.
    fn remove_members<'m>(
        &mut self,
        key: &[u8],
        mut head: Head,
        members: impl Iterator<Item = &'m Vec<u8>>,
    ) -> usize {
        let mut gone = 0;
        for member in members {
            let Some(score) = self.score(head, member) else { continue };
            self.collections.remove(head, &by_member(member));
            self.collections.remove(head, &by_score(member, score));
            gone += 1;
        }
        if gone > 0 {
            head.count -= gone as u64;
            self.keep(key, head);
        }
        gone
    }

    /// Returns all members, ordered by score.
    pub(super) fn scored(&self, head: Head) -> Vec<Scored> {
        self.by_rank(head).map(scored).collect()
    }

    /// Returns the elements that are prefixed by their scores.
    pub(super) fn by_rank(&self, head: Head) -> Rows<'_> {
        self.collections.rows_between(head, &[BY_SCORE], &[BY_SCORE + 1])
    }

    /// Returns the elements in a range of scores or of texts. There is no such span if a range of
    /// texts meets different scores.
    fn rows_in(&self, head: Head, span: &Span) -> Option<Rows<'_>> {
        let (start, end) = match span {
            Span::Scores(first, last) => (
                match *first {
                    Bound::Included(score) => by_score(&[], score),
                    Bound::Excluded(score) => after_score(score),
                    Bound::Unbounded => vec![BY_SCORE],
                },
                match *last {
                    Bound::Included(score) => after_score(score),
                    Bound::Excluded(score) => by_score(&[], score),
                    Bound::Unbounded => vec![BY_SCORE + 1],
                },
            ),
            Span::Texts(first, last) => {
                let (_, score) = scored(self.by_rank(head).next()?);
                self.by_rank(head).next_back().filter(|row| scored(row).1 == score)?;
                let after = |member: &[u8]| by_score(&[member, &[0]].concat(), score);
                let start = match first {
                    Bound::Included(member) => by_score(member, score),
                    Bound::Excluded(member) => after(member),
                    Bound::Unbounded => vec![BY_SCORE],
                };
                let end = match last {
                    Bound::Included(member) => after(member),
                    Bound::Excluded(member) => by_score(member, score),
                    Bound::Unbounded => vec![BY_SCORE + 1],
                };
                (start, end)
            }
            Span::Places(..) | Span::Nothing => return None,
        };
        Some(self.collections.rows_between(head, &start, &end))
    }

    /// Returns a window of the members within a range. Ranks count in the window's direction.
    fn between(&self, head: Head, span: &Span, window: Window) -> Vec<Scored> {
        match (self.rows_in(head, span), span) {
            (Some(rows), _) => window.of(rows),
            (None, Span::Places(first, last)) => {
                let wanted = places(*first, *last, usize::try_from(head.count).unwrap_or(0));
                Window { skipped: wanted.start, count: wanted.len(), ..window }
                    .of(self.by_rank(head))
            }
            (None, Span::Texts(first, last)) => {
                let is_wanted = |row: &&Row| is_within(&scored(row).0, first, last);
                window.of(self.by_rank(head).filter(is_wanted))
            }
            (None, _) => Vec::new(),
        }
    }

    pub(super) fn look_at_sorted(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        if name.contains("range") {
            return self.range(name, key, args);
        }
        if let ("zcount" | "zlexcount", [first, last]) = (name, args) {
            let span = match name {
                "zcount" => Span::Scores(score_bound(first)?, score_bound(last)?),
                _ => text_span(first, last)?,
            };
            let head = self.collection(key, ValueType::SortedSet)?;
            let count = |head| match self.rows_in(head, &span) {
                Some(rows) => rows.count(),
                None => self.between(head, &span, Window::ALL).len(),
            };
            return Ok(number(head.map_or(0, count)));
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
                let own = by_score(member, own);
                let before = self.collections.rows_between(head, &[BY_SCORE], &own).count();
                let count = usize::try_from(head.count).unwrap_or(usize::MAX);
                number(if name == "zrank" { before } else { count - 1 - before })
            }
            ("zscan", [cursor, options @ ..]) => {
                let options = scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.page(head, options)?;
                let found = found.into_iter().flat_map(|(member, score)| {
                    let score = score.try_into().map(Score::of_bytes);
                    [member.to_vec(), score.map(Score::text).unwrap_or_default().into_bytes()]
                });
                Reply::Page(next, found.collect())
            }
            _ => return Err(refused(SYNTAX)),
        })
    }

    /// Executes `ZRANGE` or one of its older variants.
    pub(super) fn range(&self, name: &str, key: &[u8], args: Args<'_>) -> Result<Reply, Refusal> {
        let [first, last, options @ ..] = args else { return Err(no_request()) };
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
                    limit = Some((integer(&rest[0])?, integer(&rest[1])?));
                    options = &rest[2..];
                }
                _ => return Err(refused(SYNTAX)),
            }
        }
        if limit.is_some() && !by_score && !by_text {
            let text = "syntax error, LIMIT is only supported in combination with either BYSCORE \
                        or BYLEX";
            return Err(refused(text));
        }
        if with_scores && by_text {
            let text = "syntax error, WITHSCORES not supported in combination with BYLEX";
            return Err(refused(text));
        }
        let (low, high) = if is_reversed { (last, first) } else { (first, last) };
        let span = if by_score {
            Span::Scores(score_bound(low)?, score_bound(high)?)
        } else if by_text {
            text_span(low, high)?
        } else {
            Span::Places(integer(first)?, integer(last)?)
        };
        let head = self.collection(key, ValueType::SortedSet)?;
        // A negative offset selects nothing, and a negative count everything.
        let [skipped, count] = <[i64; 2]>::from(limit.unwrap_or((0, -1)))
            .map(|number| usize::try_from(number).unwrap_or(usize::MAX));
        let window = Window { is_reversed, skipped, count };
        let found = head.map_or_else(Vec::new, |head| self.between(head, &span, window));
        Ok(if with_scores {
            Reply::Scores(found)
        } else {
            Reply::List(found.into_iter().map(|(member, _)| Reply::Value(member)).collect())
        })
    }
}
