//! `BITFIELD`: integers of any width at any bit offset in a string.

use squall_collections::SortedMap;
use squall_node::Refusal;

use super::bitmaps::{bit_at, parse_offset};
use crate::commands::Args;
use crate::operations::Reply;
use crate::store::calls::{CallResult, SYNTAX_ERROR, is_option, parse_integer, split};
use crate::store::{Database, StringRef, command_error};

#[derive(Clone, Copy)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

#[derive(Clone, Copy)]
enum FieldAction {
    Get,
    Set(i64),
    Add(i64),
}

struct Field {
    is_signed: bool,
    width: usize,
    offset: usize,
    action: FieldAction,
    overflow: Overflow,
}

impl Field {
    fn parse(kind: &[u8], at: &[u8], overflow: Overflow) -> Result<Self, Refusal> {
        let is_signed = matches!(kind.first(), Some(b'i' | b'I'));
        let width = kind.split_first().filter(|(sign, _)| b"iuIU".contains(sign));
        let width = width.and_then(|(_, width)| usize::try_from(parse_integer(width).ok()?).ok());
        let width = width.filter(|width| (1..64 + usize::from(is_signed)).contains(width));
        let width = width.ok_or_else(|| {
            command_error(
                "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported \
                 but i64 is.",
            )
        })?;
        let offset = at
            .strip_prefix(b"#")
            .map_or_else(|| parse_offset(at, 1), |it| parse_offset(it, width))?;
        Ok(Self { is_signed, width, offset, action: FieldAction::Get, overflow })
    }

    /// Returns the lowest value and the number of values.
    const fn value_range(&self) -> (i128, i128) {
        (if self.is_signed { -(1 << (self.width - 1)) } else { 0 }, 1 << self.width)
    }

    const fn wrap(&self, number: i128) -> i128 {
        let (min, count) = self.value_range();
        (number - min).rem_euclid(count) + min
    }

    fn read(&self, value: StringRef<'_>) -> i128 {
        let bits = (self.offset..self.offset + self.width).map(|at| i128::from(bit_at(value, at)));
        self.wrap(bits.fold(0, |number, bit| number << 1 | bit))
    }

    /// Executes the action on a value that contains the field, and returns its reply.
    fn apply(&self, value: &mut [u8]) -> Option<i128> {
        let (old, (min, count)) = (self.read(StringRef::short(value)), self.value_range());
        let wanted = match self.action {
            FieldAction::Get => return Some(old),
            FieldAction::Set(new) if self.is_signed => new.into(),
            FieldAction::Set(new) => new.cast_unsigned().into(),
            FieldAction::Add(more) => old + i128::from(more),
        };
        let new = match self.overflow {
            Overflow::Wrap => self.wrap(wanted),
            Overflow::Saturate => wanted.clamp(min, min + count - 1),
            Overflow::Fail => Some(wanted).filter(|it| (min..min + count).contains(it))?,
        };
        for (shift, at) in (self.offset..self.offset + self.width).rev().enumerate() {
            let mask = 0x80 >> (at % 8);
            value[at / 8] = value[at / 8] & !mask | if new >> shift & 1 == 1 { mask } else { 0 };
        }
        Some(if matches!(self.action, FieldAction::Set(_)) { old } else { new })
    }
}

fn parse_fields(mut args: Args<'_>) -> Result<Vec<Field>, Refusal> {
    let (mut fields, mut overflow) = (Vec::new(), Overflow::Wrap);
    while !args.is_empty() {
        args = match args {
            [verb, kind, at, rest @ ..] if is_option(verb, "get") => {
                fields.push(Field::parse(kind, at, overflow)?);
                rest
            }
            [verb, kind, at, number, rest @ ..]
                if is_option(verb, "set") || is_option(verb, "incrby") =>
            {
                let (field, number) = (Field::parse(kind, at, overflow)?, parse_integer(number)?);
                let action = if is_option(verb, "set") {
                    FieldAction::Set(number)
                } else {
                    FieldAction::Add(number)
                };
                fields.push(Field { action, ..field });
                rest
            }
            [verb, mode, rest @ ..] if is_option(verb, "overflow") => {
                overflow = match &*mode.to_ascii_lowercase() {
                    b"wrap" => Overflow::Wrap,
                    b"sat" => Overflow::Saturate,
                    b"fail" => Overflow::Fail,
                    _ => return Err(command_error("Invalid OVERFLOW type specified")),
                };
                rest
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
    }
    Ok(fields)
}

/// Returns the number of bytes up to the end of the last field that is written, if any is.
fn written_length(fields: &[Field]) -> Option<usize> {
    let written = fields.iter().filter(|field| !matches!(field.action, FieldAction::Get));
    written.map(|field| (field.offset + field.width).div_ceil(8)).max()
}

/// Returns the length to which valid subcommands pad their string.
pub(super) fn padded_length(args: Args<'_>) -> Option<usize> {
    written_length(&parse_fields(args).ok()?)
}

fn integer_or_null(number: Option<i128>) -> Reply {
    number.and_then(|number| number.try_into().ok()).map_or(Reply::Nothing, Reply::Number)
}

impl Database {
    pub(super) fn bitfield_ro(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], args) = split(args)?;
        let fields = parse_fields(args)?;
        if !fields.iter().all(|field| matches!(field.action, FieldAction::Get)) {
            return Err(command_error("BITFIELD_RO only supports the GET subcommand"));
        }
        let value = self.string_value(key)?.unwrap_or_default();
        Ok(Reply::List(
            fields.iter().map(|field| integer_or_null(Some(field.read(value)))).collect(),
        ))
    }

    pub(super) fn bitfield(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], args) = split(args)?;
        let (fields, old) = (parse_fields(args)?, self.string_value(key)?.unwrap_or_default());
        let length = written_length(&fields);
        // The fields are applied to a copy of only the bytes that they cover.
        let (mut bytes, mut replies) = (SortedMap::new(), Vec::new());
        let original = |at: usize| old.get(at).unwrap_or(0);
        for field in fields {
            let covered = field.offset / 8..(field.offset + field.width).div_ceil(8);
            let current = |at| bytes.get(&at).copied().unwrap_or_else(|| original(at));
            let mut window: Vec<u8> = covered.clone().map(current).collect();
            replies.push(integer_or_null(
                Field { offset: field.offset % 8, ..field }.apply(&mut window),
            ));
            bytes.extend(covered.zip(window));
        }
        bytes.retain(|at, byte| *byte != original(*at));
        if let Some(length) = length.filter(|length| *length > old.len() || !bytes.is_empty()) {
            let patches: Vec<_> =
                bytes.iter().map(|(at, byte)| (*at, std::slice::from_ref(byte))).collect();
            self.edit_string(key, length, &patches);
        }
        Ok(Reply::List(replies))
    }
}
