//! Strings as bitmaps. Bit 0 is the most significant bit of the first byte.

use std::ops::Range;

use squall_node::Refusal;

use crate::commands::{Args, CommandSpec, KeyPositions};
use crate::message::Command;
use crate::operations::{Expiry, Reply};
use crate::store::calls::{
    CallResult, SYNTAX_ERROR, bool_reply, count_reply, exactly, is_option, parse_integer, split,
};
use crate::store::limits::Limit;
use crate::store::{Database, StringRef, VALUE_BYTES_MAX, command_error};

pub(in crate::store) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::query("bitcount", -2, Database::bitcount).with_feature_level(1),
    CommandSpec::update("bitfield", -2, Database::bitfield).with_feature_level(1),
    CommandSpec::query("bitfield_ro", -2, Database::bitfield_ro).with_feature_level(1),
    CommandSpec::update("bitop", -4, Database::bitop)
        .with_keys(KeyPositions::FROM_SECOND)
        .mark_copies_data()
        .with_feature_level(1),
    CommandSpec::query("bitpos", -3, Database::bitpos).with_feature_level(1),
    CommandSpec::query("getbit", 3, Database::getbit).with_feature_level(1),
    CommandSpec::update("setbit", 4, Database::setbit).with_feature_level(1),
];

/// Maximum work of one `BITOP`. More would stall the other clients, and is refused.
const OPERAND_BYTES_MAX: usize = 128 << 20;

/// The unit in which long ranges are counted and searched.
type Word = [u8; size_of::<u64>()];
const WORD_BITS: usize = u64::BITS as usize;

/// Combines an operand of `BITOP` into the result.
type BitOperation = fn(&mut [u8], StringRef<'_>);

/// Parses an offset that is counted in units of `width` bits, and returns it in bits.
pub(super) fn parse_offset(text: &[u8], width: usize) -> Result<usize, Refusal> {
    let offset =
        parse_integer(text).ok().and_then(|it| usize::try_from(it).ok()?.checked_mul(width));
    let offset = offset.filter(|offset| offset / 8 < VALUE_BYTES_MAX);
    offset.ok_or_else(|| Limit::BitOffset.error())
}

/// Returns the key of a valid `SETBIT` or `BITFIELD`, and the length to which it pads that string.
pub(in crate::store) fn padded_length(command: &Command) -> Option<(&[u8], usize)> {
    if let Some([key, offset, _]) = command.as_call("setbit") {
        return Some((key, parse_offset(offset, 1).ok()? / 8 + 1));
    }
    let (key, args) = command.as_call("bitfield")?.split_first()?;
    Some((key, super::bitfield::padded_length(args)?))
}

pub(super) fn bit_at(value: StringRef<'_>, at: usize) -> bool {
    value.get(at / 8).is_some_and(|byte| byte & 0x80 >> (at % 8) != 0)
}

/// Converts `[first [last [BYTE|BIT]]]` to a range of bits. Negative positions count from the end.
fn parse_bit_range(value: StringRef<'_>, range: Args<'_>) -> Result<Range<usize>, Refusal> {
    let first = range.first().map_or(Ok(0), |it| parse_integer(it))?;
    let last = range.get(1).map_or(Ok(-1), |it| parse_integer(it))?;
    let unit = match range.get(2..).unwrap_or_default() {
        [] => 8,
        [unit] if is_option(unit, "byte") => 8,
        [unit] if is_option(unit, "bit") => 1,
        _ => return Err(command_error(SYNTAX_ERROR)),
    };
    let count = value.len() * 8 / unit;
    let place = |at: i64| {
        let distance = usize::try_from(at.unsigned_abs()).unwrap_or(usize::MAX);
        if at < 0 { count.saturating_sub(distance) } else { distance }
    };
    Ok(place(first).min(count) * unit..place(last).saturating_add(1).min(count) * unit)
}

/// Returns the position of each byte that overlaps `bits`, with the mask of the overlap.
fn byte_masks(bits: Range<usize>) -> impl Iterator<Item = (usize, u8)> {
    let bytes = if bits.is_empty() { 0..0 } else { bits.start / 8..bits.end.div_ceil(8) };
    bytes.map(move |at| {
        let (before, after) =
            (bits.start.saturating_sub(8 * at), (8 * at + 8).saturating_sub(bits.end));
        (at, (0xff >> before) & (0xff << after))
    })
}

/// Splits a range of bits into its whole words, and the bits before and after them.
fn split_words(value: &[u8], bits: Range<usize>) -> (Range<usize>, &[Word], Range<usize>) {
    let start = bits.start.next_multiple_of(8).min(bits.end);
    let (words, _) = value[start / 8..bits.end / 8].as_chunks();
    (bits.start..start, words, start + words.len() * WORD_BITS..bits.end)
}

/// Returns each contiguous slice that overlaps `bits`, after the position of its first bit, and the
/// overlap within that slice.
fn bit_slices(
    value: StringRef<'_>,
    bits: Range<usize>,
) -> impl Iterator<Item = (usize, &[u8], Range<usize>)> {
    let bytes = if bits.is_empty() { 0..0 } else { bits.start / 8..bits.end.div_ceil(8) };
    value.slices(bytes).map(move |(offset, slice)| {
        let first = 8 * offset;
        (first, slice, bits.start.saturating_sub(first)..(bits.end - first).min(8 * slice.len()))
    })
}

/// Returns the position of the first bit that differs from those of `flip`, which are all equal.
fn find_bit(value: &[u8], bits: Range<usize>, flip: u8) -> Option<usize> {
    // Skip the whole words that lack the wanted bit.
    let (before, words, _) = split_words(value, bits.clone());
    let skipped = words.iter().take_while(|word| **word == [flip; size_of::<Word>()]).count();
    let rest = before.end + skipped * WORD_BITS..bits.end;

    let masks = byte_masks(before).chain(byte_masks(rest));
    let mut bytes = masks.map(|(at, mask)| (at, (value[at] ^ flip) & mask));
    bytes.find(|(_, byte)| *byte != 0).map(|(at, byte)| 8 * at + byte.leading_zeros() as usize)
}

fn count_ones(value: &[u8], bits: Range<usize>) -> usize {
    let (before, words, after) = split_words(value, bits);
    let edges = byte_masks(before).chain(byte_masks(after));
    let in_edges: u32 = edges.map(|(at, mask)| (value[at] & mask).count_ones()).sum();
    let in_words: u32 = words.iter().map(|word| u64::from_ne_bytes(*word).count_ones()).sum();
    (in_edges + in_words) as usize
}

/// Combines `operand`, padded with zeros, into `result`. It is generic so that it is vectorized.
fn combine_bytes(result: &mut [u8], operand: StringRef<'_>, operation: impl Fn(u8, u8) -> u8) {
    for (offset, slice) in operand.slices(0..operand.len()) {
        for (byte, other) in result[offset..].iter_mut().zip(slice) {
            *byte = operation(*byte, *other);
        }
    }
    for byte in &mut result[operand.len()..] {
        *byte = operation(*byte, 0);
    }
}

impl Database {
    fn getbit(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, at] = exactly(args)?;
        let at = parse_offset(at, 1)?;
        Ok(bool_reply(bit_at(self.string_value(key)?.unwrap_or_default(), at)))
    }

    fn setbit(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, at, new] = exactly(args)?;
        let at = parse_offset(at, 1)?;
        let new = parse_integer(new).ok().filter(|new| matches!(new, 0 | 1));
        let new = new.ok_or_else(|| command_error("bit is not an integer or out of range"))? == 1;
        let (old, mask) =
            (self.string_value(key)?.unwrap_or_default().get(at / 8), 0x80 >> (at % 8));
        let byte = old.unwrap_or(0) & !mask | if new { mask } else { 0 };
        if old != Some(byte) {
            self.set_range(key, at / 8, &[byte])?;
        }
        Ok(bool_reply(old.unwrap_or(0) & mask != 0))
    }

    fn bitcount(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], range) = split(args)?;
        let Some(value) = self.string_value(key)? else { return Ok(bool_reply(false)) };
        if range.len() == 1 {
            return Err(command_error(SYNTAX_ERROR));
        }
        let bits = parse_bit_range(value, range)?;
        if let [first, last, ..] = range
            && (parse_integer(last)?.saturating_add(1)..0).contains(&parse_integer(first)?)
        {
            return Ok(bool_reply(false));
        }
        Ok(count_reply(
            bit_slices(value, bits).map(|(_, slice, bits)| count_ones(slice, bits)).sum(),
        ))
    }

    fn bitpos(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key, wanted], range) = split(args)?;
        let flip = match parse_integer(wanted)? {
            0 => 0xff,
            1 => 0,
            _ => return Err(command_error("The bit argument must be 1 or 0.")),
        };
        let Some(value) = self.string_value(key)? else {
            return Ok(Reply::Number(-i64::from(flip == 0)));
        };
        let bits = parse_bit_range(value, range)?;

        let found = bit_slices(value, bits.clone())
            .find_map(|(first, slice, bits)| Some(first + find_bit(slice, bits, flip)?));
        Ok(match found {
            Some(position) => count_reply(position),
            // Without an explicit end, the value counts as padded with zeros.
            None if flip != 0 && range.len() < 2 && !bits.is_empty() => count_reply(bits.end),
            None => Reply::Number(-1),
        })
    }

    fn bitop(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let ([name, key], sources) = split(args)?;
        let (start, operation): (u8, BitOperation) = match &*name.to_ascii_lowercase() {
            b"and" => (0xff, |result, value| combine_bytes(result, value, |a, b| a & b)),
            b"or" => (0, |result, value| combine_bytes(result, value, |a, b| a | b)),
            b"xor" => (0, |result, value| combine_bytes(result, value, |a, b| a ^ b)),
            b"not" if sources.len() == 1 => {
                (0, |result, value| combine_bytes(result, value, |_, b| !b))
            }
            b"not" => {
                return Err(command_error("BITOP NOT must be called with a single source key."));
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
        let values =
            sources.iter().map(|source| self.string_value(source).map(Option::unwrap_or_default));
        let values = values.collect::<Result<Vec<_>, _>>()?;
        let length = values.iter().map(|value| value.len()).max().unwrap_or(0);
        if length.saturating_mul(values.len()) > OPERAND_BYTES_MAX {
            return Err(Limit::BitOperands.error());
        }
        let mut result = vec![start; length];
        for value in values {
            operation(&mut result, value);
        }
        if result.is_empty() {
            self.remove(key);
        } else {
            self.set(key, &result, Expiry::Never);
        }
        Ok(count_reply(length))
    }
}
