//! Lists. Each element is keyed by its position, which may be negative.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use squall_node::Refusal;

use super::super::{Database, command_error, not_a_request_error};
use super::{Args, CollectionMeta, SYNTAX_ERROR, index_range, parse_integer};
use crate::commands::{CommandSpec, KeyPositions};
use crate::operations::Reply;
use crate::store::ValueType;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::query("lindex", 3, Database::execute_list_read),
    CommandSpec::update("linsert", 5, Database::execute_list_write),
    CommandSpec::query("llen", 2, Database::execute_list_read),
    CommandSpec::update("lmove", 5, Database::execute_list_write)
        .with_keys(KeyPositions::TWO)
        .mark_frees_space(),
    CommandSpec::update("lpop", -2, Database::execute_list_write).mark_frees_space(),
    CommandSpec::query("lpos", -3, Database::execute_list_read),
    CommandSpec::update("lpush", -3, Database::execute_list_write),
    CommandSpec::update("lpushx", -3, Database::execute_list_write),
    CommandSpec::query("lrange", 4, Database::execute_list_read),
    CommandSpec::update("lrem", 4, Database::execute_list_write).mark_frees_space(),
    CommandSpec::update("lset", 4, Database::execute_list_write),
    CommandSpec::update("ltrim", 4, Database::execute_list_write).mark_frees_space(),
    CommandSpec::update("rpop", -2, Database::execute_list_write).mark_frees_space(),
    CommandSpec::update("rpoplpush", 3, Database::execute_list_write)
        .with_keys(KeyPositions::TWO)
        .mark_frees_space(),
    CommandSpec::update("rpush", -3, Database::execute_list_write),
    CommandSpec::update("rpushx", -3, Database::execute_list_write),
];

/// Encodes a position so that byte order matches numeric order.
fn encode_position(place: i64) -> [u8; 8] {
    (place.cast_unsigned() ^ 1 << 63).to_be_bytes()
}

impl CollectionMeta {
    fn len(self) -> usize {
        usize::try_from(self.count).unwrap_or(usize::MAX)
    }

    /// Returns the position of the element at index `at`. Negative indexes count from the end.
    fn position(self, at: i64) -> Option<i64> {
        let count = self.count.cast_signed();
        let at = if at < 0 { at.checked_add(count)? } else { at };
        (0..count).contains(&at).then(|| self.first + at)
    }
}

fn length_reply(head: Option<CollectionMeta>) -> Reply {
    Reply::Number(head.map_or(0, |head| head.count.cast_signed()))
}

pub(super) fn parse_is_left(side: &[u8]) -> Result<bool, Refusal> {
    match side.to_ascii_lowercase().as_slice() {
        b"left" => Ok(true),
        b"right" => Ok(false),
        _ => Err(command_error(SYNTAX_ERROR)),
    }
}

impl Database {
    pub(super) fn execute_list_write(
        &mut self,
        command: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        let at_left = command.starts_with('l');
        Ok(match (command, args) {
            ("lpush" | "rpush" | "lpushx" | "rpushx", values) => {
                if command.ends_with('x') && self.collection(key, ValueType::List)?.is_none() {
                    return Ok(Reply::Number(0));
                }
                let mut head = self.collection_or_new(key, ValueType::List)?;
                values.iter().for_each(|value| self.push(&mut head, at_left, value));
                self.store_collection(key, head);
                length_reply(Some(head))
            }
            ("lpop" | "rpop", []) => {
                let value = self.pop_many(key, at_left, 1)?.and_then(|mut values| values.pop());
                value.map_or(Reply::Nothing, Reply::Value)
            }
            (name @ ("lpop" | "rpop"), [_, _, ..]) => {
                return Err(command_error(&format!(
                    "wrong number of arguments for '{name}' command"
                )));
            }
            ("lpop" | "rpop", [count]) => {
                let count = parse_integer(count).ok().and_then(|count| usize::try_from(count).ok());
                let text = "value is out of range, must be positive";
                let count = count.ok_or_else(|| command_error(text))?;
                let values = self.pop_many(key, at_left, count)?;
                let list = |all: Vec<Vec<u8>>| all.into_iter().map(Reply::Value).collect();
                values.map_or(Reply::NoList, |values| Reply::List(list(values)))
            }
            ("rpoplpush", [to]) => self.move_element(key, to, false, true)?,
            ("lmove", [to, from_side, to_side]) => {
                let (from_left, to_left) = (parse_is_left(from_side)?, parse_is_left(to_side)?);
                self.move_element(key, to, from_left, to_left)?
            }
            ("lset", [at, value]) => {
                let head = self.collection(key, ValueType::List)?;
                let head = head.ok_or_else(|| command_error("no such key"))?;
                let place = head.position(parse_integer(at)?);
                let place = place.ok_or_else(|| command_error("index out of range"))?;
                self.collections.put(head, &encode_position(place), value);
                self.store_collection(key, head);
                Reply::Done
            }
            ("ltrim", [first, last]) => {
                let (first, last) = (parse_integer(first)?, parse_integer(last)?);
                if let Some(mut head) = self.collection(key, ValueType::List)? {
                    let retained = index_range(first, last, head.len());
                    for _ in retained.end..head.len() {
                        self.pop(&mut head, false);
                    }
                    for _ in 0..retained.start.min(head.len()) {
                        self.pop(&mut head, true);
                    }
                    self.store_collection(key, head);
                }
                Reply::Done
            }
            ("lrem", [count, value]) => {
                self.remove_occurrences(key, parse_integer(count)?, value)?
            }
            ("linsert", [side, pivot, value]) => self.insert_at_pivot(key, side, pivot, value)?,
            _ => return Err(not_a_request_error()),
        })
    }

    fn insert_at_pivot(
        &mut self,
        key: &[u8],
        side: &[u8],
        pivot: &[u8],
        value: &[u8],
    ) -> Result<Reply, Refusal> {
        let is_before = match side.to_ascii_lowercase().as_slice() {
            b"before" => true,
            b"after" => false,
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let Some(at) = self.collections.rows(head).position(|(_, it)| **it == *pivot) else {
            return Ok(Reply::Number(-1));
        };
        let at = at + usize::from(!is_before);
        Ok(length_reply(Some(self.splice(key, head, at..at, vec![Arc::from(value)]))))
    }

    fn push(&mut self, head: &mut CollectionMeta, at_left: bool, value: &[u8]) {
        head.first -= i64::from(at_left);
        let place = if at_left { head.first } else { head.first + head.count.cast_signed() };
        self.collections.put(*head, &encode_position(place), value);
        head.count += 1;
    }

    fn pop(&mut self, head: &mut CollectionMeta, at_left: bool) -> Vec<u8> {
        head.count -= 1;
        let place = if at_left { head.first } else { head.first + head.count.cast_signed() };
        head.first += i64::from(at_left);
        self.collections
            .remove(*head, &encode_position(place))
            .map(|value| value.to_vec())
            .unwrap_or_default()
    }

    /// Pops up to `count` elements, or returns `None` if the list does not exist.
    fn pop_many(
        &mut self,
        key: &[u8],
        at_left: bool,
        count: usize,
    ) -> Result<Option<Vec<Vec<u8>>>, Refusal> {
        let Some(mut head) = self.collection(key, ValueType::List)? else { return Ok(None) };
        let count = count.min(head.len());
        let values = (0..count).map(|_| self.pop(&mut head, at_left)).collect();
        if count > 0 {
            self.store_collection(key, head);
        }
        Ok(Some(values))
    }

    fn move_element(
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
            self.store_collection(key, from);
            return Ok(Reply::Value(value));
        }
        let mut head = self.collection_or_new(to, ValueType::List)?;
        let value = self.pop(&mut from, from_left);
        self.push(&mut head, to_left, &value);
        self.store_collection(to, head);
        self.store_collection(key, from);
        Ok(Reply::Value(value))
    }

    /// Replaces a range of indexes. Only the elements on its shorter side are moved.
    fn splice(
        &mut self,
        key: &[u8],
        mut head: CollectionMeta,
        range: Range<usize>,
        mut values: Vec<Arc<[u8]>>,
    ) -> CollectionMeta {
        let at_left = range.start < head.len() - range.end;
        let outer = if at_left { range.start } else { head.len() - range.end };
        let moved: Vec<_> = (0..outer).map(|_| self.pop(&mut head, at_left)).collect();
        range.for_each(|_| drop(self.pop(&mut head, at_left)));
        if at_left {
            values.reverse();
        }
        values.iter().for_each(|value| self.push(&mut head, at_left, value));
        moved.iter().rev().for_each(|value| self.push(&mut head, at_left, value));
        self.store_collection(key, head);
        head
    }

    /// Returns the indexes of the elements that equal `value`, among the first `length_max` from
    /// the head or from the tail.
    fn matching_indexes<'s>(
        &'s self,
        head: CollectionMeta,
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
    fn remove_occurrences(
        &mut self,
        key: &[u8],
        count: i64,
        value: &[u8],
    ) -> Result<Reply, Refusal> {
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let count_max = usize::try_from(count.unsigned_abs()).ok().filter(|count| *count > 0);
        let found = self.matching_indexes(head, value, count < 0, usize::MAX);
        let gone: BTreeSet<usize> = found.take(count_max.unwrap_or(usize::MAX)).collect();
        if let Some((&first, &last)) = gone.first().zip(gone.last()) {
            let between = (first..last).zip(self.collections.rows(head).skip(first));
            let retained =
                between.filter(|(at, _)| !gone.contains(at)).map(|(_, row)| Arc::clone(&row.1));
            self.splice(key, head, first..last + 1, retained.collect());
        }
        Ok(super::count_reply(gone.len()))
    }

    pub(super) fn execute_list_read(
        &self,
        command: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        if command == "lpos" {
            return self.find_positions(key, args);
        }
        let value = |value: &[u8]| Reply::Value(value.into());
        if let ("lrange", [first, last]) = (command, args) {
            let (first, last) = (parse_integer(first)?, parse_integer(last)?);
            let Some(head) = self.collection(key, ValueType::List)? else {
                return Ok(Reply::List(Vec::new()));
            };
            let wanted = index_range(first, last, head.len());
            let begin =
                encode_position(head.first + i64::try_from(wanted.start).unwrap_or(i64::MAX));
            let all = self.collections.iter_from(head, &begin).take(wanted.len());
            return Ok(Reply::List(all.map(|(_, it)| value(it)).collect()));
        }
        let head = self.collection(key, ValueType::List)?;
        Ok(match (command, args) {
            ("llen", []) => length_reply(head),
            ("lindex", [at]) => {
                let Some(head) = head else { return Ok(Reply::Nothing) };
                let place = head.position(parse_integer(at)?);
                let found = place.and_then(|at| self.collections.get(head, &encode_position(at)));
                found.map_or(Reply::Nothing, value)
            }
            _ => return Err(not_a_request_error()),
        })
    }

    /// Executes `LPOS key value [RANK rank] [COUNT count] [MAXLEN length]`.
    fn find_positions(&self, key: &[u8], args: Args<'_>) -> Result<Reply, Refusal> {
        let (value, options) = args.split_first().ok_or_else(not_a_request_error)?;
        let (mut rank, mut count, mut length_max) = (1, None, 0);
        let (pairs, rest) = options.as_chunks::<2>();
        for [option, given] in pairs {
            match option.to_ascii_lowercase().as_slice() {
                b"rank" => {
                    rank = parse_integer(given)?;
                    if rank == 0 {
                        return Err(command_error(
                            "RANK can't be zero: use 1 to start from the first match, 2 from the \
                             second ... or use negative to start from the end of the list",
                        ));
                    }
                }
                b"count" => {
                    let given = parse_integer(given).ok().and_then(|it| usize::try_from(it).ok());
                    count = Some(given.ok_or_else(|| command_error("COUNT can't be negative"))?);
                }
                b"maxlen" => {
                    let given = parse_integer(given).ok().and_then(|it| usize::try_from(it).ok());
                    length_max = given.ok_or_else(|| command_error("MAXLEN can't be negative"))?;
                }
                _ => return Err(command_error(SYNTAX_ERROR)),
            }
        }
        if !rest.is_empty() {
            return Err(command_error(SYNTAX_ERROR));
        }
        let head = self.collection(key, ValueType::List)?;
        let length_max = if length_max == 0 { usize::MAX } else { length_max };
        let found =
            head.into_iter().flat_map(|it| self.matching_indexes(it, value, rank < 0, length_max));
        let skipped = usize::try_from(rank.unsigned_abs()).unwrap_or(usize::MAX) - 1;
        let mut found = found.skip(skipped).map(super::count_reply);
        Ok(match count {
            None => found.next().unwrap_or(Reply::Nothing),
            Some(0) => Reply::List(found.collect()),
            Some(count) => Reply::List(found.take(count).collect()),
        })
    }
}
