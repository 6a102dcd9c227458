//! Lists. Each element is keyed by its position, which may be negative.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use squall_node::Refusal;

use super::super::{Database, no_request, refused};
use super::{Args, Head, SYNTAX, integer, places};
use crate::commands::{Command, Keys};
use crate::store::ValueType;
use crate::words::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::query("lindex", 3, Database::look_at_list),
    Command::update("linsert", 5, Database::change_list),
    Command::query("llen", 2, Database::look_at_list),
    Command::update("lmove", 5, Database::change_list).keys(Keys::TWO).frees_space(),
    Command::update("lpop", -2, Database::change_list).frees_space(),
    Command::query("lpos", -3, Database::look_at_list),
    Command::update("lpush", -3, Database::change_list),
    Command::update("lpushx", -3, Database::change_list),
    Command::query("lrange", 4, Database::look_at_list),
    Command::update("lrem", 4, Database::change_list).frees_space(),
    Command::update("lset", 4, Database::change_list),
    Command::update("ltrim", 4, Database::change_list).frees_space(),
    Command::update("rpop", -2, Database::change_list).frees_space(),
    Command::update("rpoplpush", 3, Database::change_list).keys(Keys::TWO).frees_space(),
    Command::update("rpush", -3, Database::change_list),
    Command::update("rpushx", -3, Database::change_list),
];

/// Encodes a position so that byte order matches numeric order.
fn name(place: i64) -> [u8; 8] {
    (place.cast_unsigned() ^ 1 << 63).to_be_bytes()
}

impl Head {
    fn len(self) -> usize {
        usize::try_from(self.count).unwrap_or(usize::MAX)
    }

    /// Returns the position of the element at index `at`. Negative indexes count from the end.
    fn place(self, at: i64) -> Option<i64> {
        let count = self.count.cast_signed();
        let at = if at < 0 { at.checked_add(count)? } else { at };
        (0..count).contains(&at).then(|| self.first + at)
    }
}

fn length(head: Option<Head>) -> Reply {
    Reply::Number(head.map_or(0, |head| head.count.cast_signed()))
}

pub(super) fn is_left(side: &[u8]) -> Result<bool, Refusal> {
    match side.to_ascii_lowercase().as_slice() {
        b"left" => Ok(true),
        b"right" => Ok(false),
        _ => Err(refused(SYNTAX)),
    }
}

impl Database {
    pub(super) fn change_list(&mut self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        let at_left = command.starts_with('l');
        Ok(match (command, args) {
            ("lpush" | "rpush" | "lpushx" | "rpushx", values) => {
                if command.ends_with('x') && self.collection(key, ValueType::List)?.is_none() {
                    return Ok(Reply::Number(0));
                }
                let mut head = self.opened(key, ValueType::List)?;
                values.iter().for_each(|value| self.push(&mut head, at_left, value));
                self.keep(key, head);
                length(Some(head))
            }
            ("lpop" | "rpop", []) => {
                let value = self.popped(key, at_left, 1)?.and_then(|mut values| values.pop());
                value.map_or(Reply::Nothing, Reply::Value)
            }
            (name @ ("lpop" | "rpop"), [_, _, ..]) => {
                return Err(refused(&format!("wrong number of arguments for '{name}' command")));
            }
            ("lpop" | "rpop", [count]) => {
                let count = integer(count).ok().and_then(|count| usize::try_from(count).ok());
                let text = "value is out of range, must be positive";
                let count = count.ok_or_else(|| refused(text))?;
                let values = self.popped(key, at_left, count)?;
                let list = |all: Vec<Vec<u8>>| all.into_iter().map(Reply::Value).collect();
                values.map_or(Reply::NoList, |values| Reply::List(list(values)))
            }
            ("rpoplpush", [to]) => self.moved(key, to, false, true)?,
            ("lmove", [to, from_side, to_side]) => {
                let (from_left, to_left) = (is_left(from_side)?, is_left(to_side)?);
                self.moved(key, to, from_left, to_left)?
            }
            ("lset", [at, value]) => {
                let head = self.collection(key, ValueType::List)?;
                let head = head.ok_or_else(|| refused("no such key"))?;
                let place = head.place(integer(at)?);
                let place = place.ok_or_else(|| refused("index out of range"))?;
                self.collections.put(head, &name(place), value);
                self.keep(key, head);
                Reply::Done
            }
            ("ltrim", [first, last]) => {
                let (first, last) = (integer(first)?, integer(last)?);
                if let Some(mut head) = self.collection(key, ValueType::List)? {
                    let kept = places(first, last, head.len());
                    for _ in kept.end..head.len() {
                        self.pop(&mut head, false);
                    }
                    for _ in 0..kept.start.min(head.len()) {
                        self.pop(&mut head, true);
                    }
                    self.keep(key, head);
                }
                Reply::Done
            }
            ("lrem", [count, value]) => self.remove_equal(key, integer(count)?, value)?,
            ("linsert", [side, pivot, value]) => self.insert_beside(key, side, pivot, value)?,
            _ => return Err(no_request()),
        })
    }

    fn insert_beside(
        &mut self,
        key: &[u8],
        side: &[u8],
        pivot: &[u8],
        value: &[u8],
    ) -> Result<Reply, Refusal> {
        let is_before = match side.to_ascii_lowercase().as_slice() {
            b"before" => true,
            b"after" => false,
            _ => return Err(refused(SYNTAX)),
        };
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let Some(at) = self.collections.rows(head).position(|(_, it)| **it == *pivot) else {
            return Ok(Reply::Number(-1));
        };
        let at = at + usize::from(!is_before);
        Ok(length(Some(self.splice(key, head, at..at, vec![Arc::from(value)]))))
    }

    fn push(&mut self, head: &mut Head, at_left: bool, value: &[u8]) {
        head.first -= i64::from(at_left);
        let place = if at_left { head.first } else { head.first + head.count.cast_signed() };
        self.collections.put(*head, &name(place), value);
        head.count += 1;
    }

    fn pop(&mut self, head: &mut Head, at_left: bool) -> Vec<u8> {
        head.count -= 1;
        let place = if at_left { head.first } else { head.first + head.count.cast_signed() };
        head.first += i64::from(at_left);
        self.collections.remove(*head, &name(place)).map(|value| value.to_vec()).unwrap_or_default()
    }

    /// Pops up to `count` elements, or returns `None` if the list does not exist.
    fn popped(
        &mut self,
        key: &[u8],
        at_left: bool,
        count: usize,
    ) -> Result<Option<Vec<Vec<u8>>>, Refusal> {
        let Some(mut head) = self.collection(key, ValueType::List)? else { return Ok(None) };
        let count = count.min(head.len());
        let values = (0..count).map(|_| self.pop(&mut head, at_left)).collect();
        if count > 0 {
            self.keep(key, head);
        }
        Ok(Some(values))
    }

    fn moved(
        &mut self,
        key: &[u8],
        to: &[u8],
        from_left: bool,
        to_left: bool,
    ) -> Result<Reply, Refusal> {
        let Some(mut from) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Nothing);
        };
        if key == to {
            let value = self.pop(&mut from, from_left);
            self.push(&mut from, to_left, &value);
            self.keep(key, from);
            return Ok(Reply::Value(value));
        }
        let mut head = self.opened(to, ValueType::List)?;
        let value = self.pop(&mut from, from_left);
        self.push(&mut head, to_left, &value);
        self.keep(to, head);
        self.keep(key, from);
        Ok(Reply::Value(value))
    }

    /// Replaces a range of indexes. Only the elements on its shorter side are moved.
    fn splice(
        &mut self,
        key: &[u8],
        mut head: Head,
        range: Range<usize>,
        mut values: Vec<Arc<[u8]>>,
    ) -> Head {
        let at_left = range.start < head.len() - range.end;
        let outer = if at_left { range.start } else { head.len() - range.end };
        let moved: Vec<_> = (0..outer).map(|_| self.pop(&mut head, at_left)).collect();
        range.for_each(|_| drop(self.pop(&mut head, at_left)));
        if at_left {
            values.reverse();
        }
        values.iter().for_each(|value| self.push(&mut head, at_left, value));
        moved.iter().rev().for_each(|value| self.push(&mut head, at_left, value));
        self.keep(key, head);
        head
    }

    /// Returns the indexes of the elements that equal `value`, among the first `length_max` from
    /// the head or from the tail.
    fn matches<'s>(
        &'s self,
        head: Head,
        value: &'s [u8],
        from_tail: bool,
        length_max: usize,
    ) -> impl Iterator<Item = usize> {
        let mut rows = self.collections.rows(head);
        let rows =
            std::iter::from_fn(move || if from_tail { rows.next_back() } else { rows.next() });
        let found = rows.take(length_max).enumerate().filter(move |(_, (_, it))| **it == *value);
        found.map(move |(at, _)| if from_tail { head.len() - 1 - at } else { at })
    }

    /// Removes the first `count` elements that equal `value`, or the last ones if `count` is
    /// negative.
    fn remove_equal(&mut self, key: &[u8], count: i64, value: &[u8]) -> Result<Reply, Refusal> {
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let count_max = usize::try_from(count.unsigned_abs()).ok().filter(|count| *count > 0);
        let found = self.matches(head, value, count < 0, usize::MAX);
        let gone: BTreeSet<usize> = found.take(count_max.unwrap_or(usize::MAX)).collect();
        if let Some((&first, &last)) = gone.first().zip(gone.last()) {
            let between = (first..last).zip(self.collections.rows(head).skip(first));
            let kept =
                between.filter(|(at, _)| !gone.contains(at)).map(|(_, row)| Arc::clone(&row.1));
            self.splice(key, head, first..last + 1, kept.collect());
        }
        Ok(super::number(gone.len()))
    }

    pub(super) fn look_at_list(&self, command: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        if command == "lpos" {
            return self.positions(key, args);
        }
        let value = |value: &[u8]| Reply::Value(value.into());
        if let ("lrange", [first, last]) = (command, args) {
            let (first, last) = (integer(first)?, integer(last)?);
            let Some(head) = self.collection(key, ValueType::List)? else {
                return Ok(Reply::List(Vec::new()));
            };
            let wanted = places(first, last, head.len());
            let begin = name(head.first + i64::try_from(wanted.start).unwrap_or(i64::MAX));
            let all = self.collections.from(head, &begin).take(wanted.len());
            return Ok(Reply::List(all.map(|(_, it)| value(it)).collect()));
        }
        let head = self.collection(key, ValueType::List)?;
        Ok(match (command, args) {
            ("llen", []) => length(head),
            ("lindex", [at]) => {
                let Some(head) = head else { return Ok(Reply::Nothing) };
                let place = head.place(integer(at)?);
                let found = place.and_then(|at| self.collections.get(head, &name(at)));
                found.map_or(Reply::Nothing, value)
            }
            _ => return Err(no_request()),
        })
    }

    /// Executes `LPOS key value [RANK rank] [COUNT count] [MAXLEN length]`.
    fn positions(&self, key: &[u8], args: Args<'_>) -> Result<Reply, Refusal> {
        let (value, options) = args.split_first().ok_or_else(no_request)?;
        let (mut rank, mut count, mut length_max) = (1, None, 0);
        let (pairs, rest) = options.as_chunks::<2>();
        for [option, given] in pairs {
            match option.to_ascii_lowercase().as_slice() {
                b"rank" => {
                    rank = integer(given)?;
                    if rank == 0 {
                        return Err(refused(
                            "RANK can't be zero: use 1 to start from the first match, 2 from the \
                             second ... or use negative to start from the end of the list",
                        ));
                    }
                }
                b"count" => {
                    let given = integer(given).ok().and_then(|it| usize::try_from(it).ok());
                    count = Some(given.ok_or_else(|| refused("COUNT can't be negative"))?);
                }
                b"maxlen" => {
                    let given = integer(given).ok().and_then(|it| usize::try_from(it).ok());
                    length_max = given.ok_or_else(|| refused("MAXLEN can't be negative"))?;
                }
                _ => return Err(refused(SYNTAX)),
            }
        }
        if !rest.is_empty() {
            return Err(refused(SYNTAX));
        }
        let head = self.collection(key, ValueType::List)?;
        let length_max = if length_max == 0 { usize::MAX } else { length_max };
        let found = head.into_iter().flat_map(|it| self.matches(it, value, rank < 0, length_max));
        let skipped = usize::try_from(rank.unsigned_abs()).unwrap_or(usize::MAX) - 1;
        let mut found = found.skip(skipped).map(super::number);
        Ok(match count {
            None => found.next().unwrap_or(Reply::Nothing),
            Some(0) => Reply::List(found.collect()),
            Some(count) => Reply::List(found.take(count).collect()),
        })
    }
}
