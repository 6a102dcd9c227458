//! Commands on strings.

use squall_node::Refusal;

use super::float::{self, FloatError};
use super::{Database, VALUE_BYTES_MAX, integer, refused};
use crate::commands::{Command, Keys, Parsed, Request, wrong_arity};
use crate::message::Word;
use crate::words::{Change, Expiry, Question};

pub(super) const COMMANDS: &[Command] = &[
    Command::write("append", 3, |it| {
        Ok(Word::Change(Change::Append { key: it.bytes(0), tail: it.bytes(1) }))
    }),
    Command::write("cas", 4, |it| {
        Ok(Word::Cas { key: it.bytes(0), expected: it.bytes(1), new: it.bytes(2) })
    }),
    Command::write("decr", 2, |it| increment(it, -1)),
    Command::write("decrby", 3, |it| {
        increment(it, it.integer(1)?.checked_neg().ok_or("ERR decrement would overflow")?)
    }),
    Command::write("delifeq", 3, |it| {
        Ok(Word::DelIfEq { key: it.bytes(0), expected: it.bytes(1) })
    }),
    Command::read("get", 2, |it| Ok(Word::Get(it.bytes(0)))),
    Command::write("getdel", 2, |it| Ok(Word::Change(Change::GetDel(it.bytes(0))))),
    Command::read("getrange", 4, parse_getrange),
    Command::write("getset", 3, parse_getset),
    Command::write("incr", 2, |it| increment(it, 1)),
    Command::write("incrby", 3, |it| increment(it, it.integer(1)?)),
    Command::write("incrbyfloat", 3, |it| {
        Ok(Word::Change(Change::IncrByFloat { key: it.bytes(0), by: it.bytes(1) }))
    }),
    Command::read("mget", -2, |it| Ok(Word::Ask(Question::MGet(it.all()))))
        .keys(Keys::ALL)
        .tips(&["request_policy:multi_shard"]),
    Command::write("mset", -3, |it| parse_pairs(it, false))
        .keys(Keys::PAIRS)
        .tips(&["request_policy:multi_shard", "response_policy:all_succeeded"]),
    Command::write("msetnx", -3, |it| parse_pairs(it, true))
        .keys(Keys::PAIRS)
        .tips(&["request_policy:multi_shard", "response_policy:agg_min"]),
    Command::write("setnx", 3, |it| parse_pairs(it, true)),
    Command::write("setrange", 4, parse_setrange),
    Command::read("strlen", 2, |it| Ok(Word::Ask(Question::StrLen(it.bytes(0))))),
    Command::read("substr", 4, parse_getrange),
];

fn increment(request: &Request<'_>, by: i64) -> Parsed {
    Ok(Word::Change(Change::IncrBy { key: request.bytes(0), by }))
}

fn parse_getrange(request: &Request<'_>) -> Parsed {
    let (first, last) = (request.integer(1)?, request.integer(2)?);
    Ok(Word::Ask(Question::GetRange { key: request.bytes(0), first, last }))
}

fn parse_getset(request: &Request<'_>) -> Parsed {
    let (key, value, expiry) = (request.bytes(0), request.bytes(1), Expiry::Never);
    Ok(Word::Change(Change::Set { key, value, only_if: None, expiry, gives_old: true }))
}

fn parse_pairs(request: &Request<'_>, only_new: bool) -> Parsed {
    if !request.args.len().is_multiple_of(2) {
        return Err(wrong_arity(request.command.name));
    }
    Ok(Word::Change(Change::MSet { pairs: request.all(), only_new }))
}

fn parse_setrange(request: &Request<'_>) -> Parsed {
    let offset = u64::try_from(request.integer(1)?).map_err(|_| "ERR offset is out of range")?;
    Ok(Word::Change(Change::SetRange { key: request.bytes(0), offset, part: request.bytes(2) }))
}

impl Database {
    /// Sets a key if it has the expected value. Otherwise, returns its current value as the error.
    pub(super) fn swap(
        &mut self,
        key: &[u8],
        expected: &[u8],
        new: &[u8],
    ) -> Result<(), Option<&[u8]>> {
        if self.value(key) == Some(expected) {
            self.set(key, new, Expiry::Unchanged);
            return Ok(());
        }
        Err(self.value(key))
    }

    pub(super) fn set_all(&mut self, pairs: &[Vec<u8>], only_new: bool) -> Word {
        let (pairs, _) = pairs.as_chunks::<2>();
        if only_new && pairs.iter().any(|[key, _]| self.value(key).is_some()) {
            return Word::Changed(0);
        }
        for [key, value] in pairs {
            self.set(key, value, Expiry::Never);
        }
        if only_new { Word::Changed(1) } else { Word::Done(true) }
    }

    pub(super) fn add(&mut self, key: &[u8], by: i64) -> Result<Word, Refusal> {
        let old = self.text(key)?.map_or(Some(0), integer);
        let old = old.ok_or_else(|| refused("value is not an integer or out of range"))?;
        let new = old.checked_add(by);
        let new = new.ok_or_else(|| refused("increment or decrement would overflow"))?;
        self.set(key, new.to_string().as_bytes(), Expiry::Unchanged);
        Ok(Word::Number(new))
    }

    pub(super) fn add_float(&mut self, key: &[u8], by: &[u8]) -> Result<Word, Refusal> {
        let old = self.text(key)?.unwrap_or(b"0");
        let is_number = |text| float::is_infinite(text) || float::add(b"0", text).is_ok();
        if (float::is_infinite(old) || float::is_infinite(by)) && is_number(old) && is_number(by) {
            return Err(refused(float::INFINITE));
        }
        let sum = float::add(old, by);
        let sum = sum.map_err(|wrong| match wrong {
            FloatError::NoNumber => refused("value is not a valid float"),
            FloatError::TooLong => refused("value has more digits than INCRBYFLOAT supports"),
        })?;
        self.set(key, sum.as_bytes(), Expiry::Unchanged);
        Ok(Word::Value(Some(sum.into_bytes())))
    }

    /// Overwrites part of a value, padding it with zeros if it is too short. Returns the new
    /// length.
    pub(super) fn write(
        &mut self,
        key: &[u8],
        offset: usize,
        part: &[u8],
    ) -> Result<Word, Refusal> {
        self.text(key)?;
        let end = offset.saturating_add(part.len());
        if end > VALUE_BYTES_MAX {
            return Err(refused("string exceeds maximum allowed size (proto-max-bulk-len)"));
        }
        let length = self.edit(key, end, |value| value[offset..end].copy_from_slice(part));
        Ok(Word::Changed(length as u64))
    }
}
