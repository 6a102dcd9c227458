//! Lists. Each element is keyed by its position, which may be negative.

use std::ops::Range;
use std::sync::Arc;

use squall_collections::SortedSet;
use squall_node::Refusal;

use super::{CollectionMeta, index_range};
use crate::commands::{Args, CommandSpec};
use crate::operations::Reply;
use crate::store::calls::{
    CallResult, SYNTAX_ERROR, count_reply, exactly, list_reply, parse_at_least, parse_integer,
    parse_pop_count, split, value_reply,
};
use crate::store::{Database, ValueType, command_error};

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::query("lindex", 3, Database::lindex),
    CommandSpec::update("linsert", 5, Database::linsert),
    CommandSpec::query("llen", 2, Database::llen),
    CommandSpec::update("lmove", 5, Database::lmove).mark_moves_element(),
    CommandSpec::update("lpop", -2, Database::lpop).mark_frees_space(),
    CommandSpec::query("lpos", -3, Database::lpos),
    CommandSpec::update("lpush", -3, Database::lpush).mark_plain_write(),
    CommandSpec::update("lpushx", -3, Database::lpush).mark_plain_write(),
    CommandSpec::query("lrange", 4, Database::lrange),
    CommandSpec::update("lrem", 4, Database::lrem).mark_frees_space().mark_plain_write(),
    CommandSpec::update("lset", 4, Database::lset).mark_plain_write(),
    CommandSpec::update("ltrim", 4, Database::ltrim).mark_frees_space().mark_plain_write(),
    CommandSpec::update("rpop", -2, Database::lpop).mark_frees_space(),
    CommandSpec::update("rpoplpush", 3, Database::rpoplpush).mark_moves_element(),
    CommandSpec::update("rpush", -3, Database::lpush).mark_plain_write(),
    CommandSpec::update("rpushx", -3, Database::lpush).mark_plain_write(),
];

/// Encodes a position so that byte order matches numeric order.
fn encode_position(place: i64) -> [u8; 8] {
    (place.cast_unsigned() ^ 1 << 63).to_be_bytes()
}

impl CollectionMeta {
    pub(super) fn len(self) -> usize {
        usize::try_from(self.count).unwrap_or(usize::MAX)
    }

    /// Returns the position of the element at index `at`. Negative indexes count from the end.
    fn position(self, at: i64) -> Option<i64> {
        let count = self.count.cast_signed();
        let at = if at < 0 { at.checked_add(count)? } else { at };
        (0..count).contains(&at).then(|| self.first + at)
    }
}

pub(super) fn parse_is_left(side: &[u8]) -> Result<bool, Refusal> {
    match side.to_ascii_lowercase().as_slice() {
        b"left" => Ok(true),
        b"right" => Ok(false),
        _ => Err(command_error(SYNTAX_ERROR)),
    }
}

impl Database {
    fn lpush(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let ([key], values) = split(args)?;
        if name.ends_with('x') && self.collection(key, ValueType::List)?.is_none() {
            return Ok(Reply::Number(0));
        }
        let mut head = self.collection_or_new(key, ValueType::List)?;
        values.iter().for_each(|value| self.push(&mut head, name.starts_with('l'), value));
        self.store_collection(key, head);
        Ok(count_reply(head.len()))
    }

    fn lpop(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let ([key], count @ ([] | [_])) = split(args)? else {
            return Err(command_error(&format!("wrong number of arguments for '{name}' command")));
        };
        let count = parse_pop_count(count)?;
        let Some(mut head) = self.collection(key, ValueType::List)? else {
            return Ok(if count.is_some() { Reply::NoList } else { Reply::Nothing });
        };
        let taken = 0..count.unwrap_or(1).min(head.len());
        let mut values: Vec<_> = taken.map(|_| self.pop(&mut head, name == "lpop")).collect();
        if !values.is_empty() {
            self.store_collection(key, head);
        }
        Ok(if count.is_some() { list_reply(values) } else { value_reply(values.pop()) })
    }

    fn rpoplpush(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, to] = exactly(args)?;
        self.move_element(key, to, false, true)
    }

    fn lmove(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, to, from_side, to_side] = exactly(args)?;
        self.move_element(key, to, parse_is_left(from_side)?, parse_is_left(to_side)?)
    }

    fn lset(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, at, value] = exactly(args)?;
        let head = self.collection(key, ValueType::List)?;
        let head = head.ok_or_else(|| command_error("no such key"))?;
        let place = head.position(parse_integer(at)?);
        let place = place.ok_or_else(|| command_error("index out of range"))?;
        self.collections.put(head, &encode_position(place), value);
        self.store_collection(key, head);
        Ok(Reply::Done)
    }

    fn ltrim(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, first, last] = exactly(args)?;
        let (first, last) = (parse_integer(first)?, parse_integer(last)?);
        if let Some(mut head) = self.collection(key, ValueType::List)? {
            let retained = index_range(first, last, head.len());
            (retained.end..head.len()).for_each(|_| drop(self.pop(&mut head, false)));
            (0..retained.start.min(head.len())).for_each(|_| drop(self.pop(&mut head, true)));
            self.store_collection(key, head);
        }
        Ok(Reply::Done)
    }

    fn linsert(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, side, pivot, value] = exactly(args)?;
        let is_before = match side.to_ascii_lowercase().as_slice() {
            b"before" => true,
            b"after" => false,
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let Some(at) = self.collections.rows(head).position(|(_, it)| **it == **pivot) else {
            return Ok(Reply::Number(-1));
        };
        let at = at + usize::from(!is_before);
        Ok(count_reply(self.splice(key, head, at..at, vec![Arc::from(&**value)]).len()))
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

    fn move_element(
        &mut self,
        key: &[u8],
        to: &[u8],
        from_left: bool,
        to_left: bool,
    ) -> CallResult {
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
    fn lrem(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, count, value] = exactly(args)?;
        let count = parse_integer(count)?;
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::Number(0));
        };
        let count_max = usize::try_from(count.unsigned_abs()).ok().filter(|count| *count > 0);
        let found = self.matching_indexes(head, value, count < 0, usize::MAX);
        let gone: SortedSet<usize> = found.take(count_max.unwrap_or(usize::MAX)).collect();
        if let Some((&first, &last)) = gone.first().zip(gone.last()) {
            let between = (first..last).zip(self.collections.rows(head).skip(first));
            let retained =
                between.filter(|(at, _)| !gone.contains(at)).map(|(_, row)| Arc::clone(&row.1));
            self.splice(key, head, first..last + 1, retained.collect());
        }
        Ok(count_reply(gone.len()))
    }

    fn lrange(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, first, last] = exactly(args)?;
        let (first, last) = (parse_integer(first)?, parse_integer(last)?);
        let Some(head) = self.collection(key, ValueType::List)? else {
            return Ok(Reply::List(Vec::new()));
        };
        let wanted = index_range(first, last, head.len());
        let begin = encode_position(head.first + i64::try_from(wanted.start).unwrap_or(i64::MAX));
        Ok(list_reply(self.collections.iter_from(head, &begin).take(wanted.len()).map(|it| it.1)))
    }

    fn llen(&self, _: &str, args: Args<'_>) -> CallResult {
        self.count_elements(args, ValueType::List)
    }

    fn lindex(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, at] = exactly(args)?;
        let Some(head) = self.collection(key, ValueType::List)? else { return Ok(Reply::Nothing) };
        let place = head.position(parse_integer(at)?);
        Ok(value_reply(place.and_then(|at| self.collections.get(head, &encode_position(at)))))
    }

    fn lpos(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key, value], options) = split(args)?;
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
                b"count" => count = Some(parse_at_least(0, given, "COUNT can't be negative")?),
                b"maxlen" => length_max = parse_at_least(0, given, "MAXLEN can't be negative")?,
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
        let mut found = found.skip(skipped).map(count_reply);
        Ok(match count {
            None => found.next().unwrap_or(Reply::Nothing),
            Some(0) => Reply::List(found.collect()),
            Some(count) => Reply::List(found.take(count).collect()),
        })
    }
}
