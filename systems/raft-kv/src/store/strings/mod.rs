//! Commands on strings.

mod bitfield;
pub(super) mod bitmaps;
mod lcs;
pub(super) mod value;

use squall_node::Refusal;

use super::float::{self, FloatError};
use super::{Database, StringRef, VALUE_BYTES_MAX, command_error, parse_i64};
use crate::commands::{
    CommandSpec, KeyPositions, ParseResult, Request, arity_error, parse_with_seed_and_protocol,
};
use crate::message::Command;
use crate::operations::{Change, Expiry, Query};
use crate::store::limits::Limit;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::typed_write("append", 3, |it| {
        Ok(Command::Change(Change::Append { key: it.bytes_arg(0), tail: it.bytes_arg(1) }))
    }),
    CommandSpec::typed_write("cas", 4, |it| {
        Ok(Command::Cas { key: it.bytes_arg(0), expected: it.bytes_arg(1), new: it.bytes_arg(2) })
    }),
    CommandSpec::typed_write("decr", 2, |it| parse_increment(it, -1)),
    CommandSpec::typed_write("decrby", 3, |it| {
        parse_increment(it, it.integer_arg(1)?.checked_neg().ok_or("ERR decrement would overflow")?)
    }),
    CommandSpec::typed_write("delifeq", 3, |it| {
        Ok(Command::DelIfEq { key: it.bytes_arg(0), expected: it.bytes_arg(1) })
    }),
    CommandSpec::typed_read("get", 2, |it| Ok(Command::Get(it.bytes_arg(0)))),
    CommandSpec::typed_write("getdel", 2, |it| {
        Ok(Command::Change(Change::GetDel(it.bytes_arg(0))))
    }),
    CommandSpec::typed_read("getrange", 4, parse_getrange),
    CommandSpec::typed_write("getset", 3, parse_getset),
    CommandSpec::typed_write("incr", 2, |it| parse_increment(it, 1)),
    CommandSpec::typed_write("incrby", 3, |it| parse_increment(it, it.integer_arg(1)?)),
    CommandSpec::typed_write("incrbyfloat", 3, |it| {
        Ok(Command::Change(Change::IncrByFloat { key: it.bytes_arg(0), by: it.bytes_arg(1) }))
    }),
    CommandSpec::query("lcs", -3, Database::lcs)
        .with_keys(KeyPositions::TWO)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::typed_read("mget", -2, |it| Ok(Command::Ask(Query::MGet(it.owned_args()))))
        .with_keys(KeyPositions::ALL)
        .with_tips(&["request_policy:multi_shard"]),
    CommandSpec::typed_write("mset", -3, |it| parse_mset(it, false))
        .with_keys(KeyPositions::PAIRS)
        .with_tips(&["request_policy:multi_shard", "response_policy:all_succeeded"]),
    CommandSpec::typed_write("msetnx", -3, |it| parse_mset(it, true))
        .with_keys(KeyPositions::PAIRS)
        .with_tips(&["request_policy:multi_shard", "response_policy:agg_min"]),
    CommandSpec::typed_write("setnx", 3, |it| parse_mset(it, true)),
    CommandSpec::typed_write("setrange", 4, parse_setrange),
    CommandSpec::typed_read("strlen", 2, |it| Ok(Command::Ask(Query::StrLen(it.bytes_arg(0))))),
    CommandSpec::typed_read("substr", 4, parse_getrange),
];

fn parse_increment(request: &Request<'_>, by: i64) -> ParseResult {
    Ok(Command::Change(Change::IncrBy { key: request.bytes_arg(0), by }))
}

fn parse_getrange(request: &Request<'_>) -> ParseResult {
    let (first, last) = (request.integer_arg(1)?, request.integer_arg(2)?);
    Ok(Command::Ask(Query::GetRange { key: request.bytes_arg(0), first, last }))
}

fn parse_getset(request: &Request<'_>) -> ParseResult {
    let (key, value, expiry) = (request.bytes_arg(0), request.bytes_arg(1), Expiry::Never);
    Ok(Command::Change(Change::Set { key, value, only_if: None, expiry, gives_old: true }))
}

fn parse_mset(request: &Request<'_>, only_new: bool) -> ParseResult {
    if !request.args.len().is_multiple_of(2) {
        return Err(arity_error(request.command.name));
    }
    Ok(Command::Change(Change::MSet { pairs: request.owned_args(), only_new }))
}

fn parse_setrange(request: &Request<'_>) -> ParseResult {
    let offset =
        u64::try_from(request.integer_arg(1)?).map_err(|_| "ERR offset is out of range")?;
    Ok(Command::Change(Change::SetRange {
        key: request.bytes_arg(0),
        offset,
        part: request.bytes_arg(2),
    }))
}

impl Database {
    /// Sets a key if it has the expected value. Otherwise, returns its current value as the error.
    pub(super) fn compare_and_swap(
        &mut self,
        key: &[u8],
        expected: &[u8],
        new: &[u8],
    ) -> Result<(), Option<StringRef<'_>>> {
        if self.value(key).is_some_and(|it| it.equals(expected)) {
            self.set(key, new, Expiry::Unchanged);
            return Ok(());
        }
        Err(self.value(key))
    }

    pub(super) fn set_all(&mut self, pairs: &[Vec<u8>], only_new: bool) -> Command {
        let (pairs, _) = pairs.as_chunks::<2>();
        if only_new && pairs.iter().any(|[key, _]| self.value(key).is_some()) {
            return Command::Changed(0);
        }
        for [key, value] in pairs {
            self.set(key, value, Expiry::Never);
        }
        if only_new { Command::Changed(1) } else { Command::Done(true) }
    }

    pub(super) fn increment_by(&mut self, key: &[u8], by: i64) -> Result<Command, Refusal> {
        let old = self.string_value(key)?.map_or(Some(0), |it| parse_i64(&it.contiguous()));
        let old = old.ok_or_else(|| command_error("value is not an integer or out of range"))?;
        let new = old.checked_add(by);
        let new = new.ok_or_else(|| command_error("increment or decrement would overflow"))?;
        self.set(key, new.to_string().as_bytes(), Expiry::Unchanged);
        Ok(Command::Number(new))
    }

    pub(super) fn increment_float(&mut self, key: &[u8], by: &[u8]) -> Result<Command, Refusal> {
        let old = &*self.string_value(key)?.unwrap_or(StringRef::short(b"0")).to_vec();
        let is_number = |text| float::is_infinite(text) || float::add_decimals(b"0", text).is_ok();
        if (float::is_infinite(old) || float::is_infinite(by)) && is_number(old) && is_number(by) {
            return Err(command_error(float::INFINITY_ERROR));
        }
        let sum = float::add_decimals(old, by);
        let sum = sum.map_err(|wrong| match wrong {
            FloatError::NotANumber => command_error("value is not a valid float"),
            FloatError::TooManyDigits => Limit::FloatDigits.error(),
        })?;
        self.set(key, sum.as_bytes(), Expiry::Unchanged);
        Ok(Command::Value(Some(sum.into_bytes())))
    }

    /// Overwrites part of a value, padding it with zeros if it is too short. Returns the new
    /// length.
    pub(super) fn set_range(
        &mut self,
        key: &[u8],
        offset: usize,
        part: &[u8],
    ) -> Result<Command, Refusal> {
        self.string_value(key)?;
        let end = offset.saturating_add(part.len());
        if end > VALUE_BYTES_MAX {
            return Err(Limit::StringSize.error());
        }
        let length = self.edit_string(key, end, &[(offset, part)]);
        Ok(Command::Changed(length as u64))
    }
}
