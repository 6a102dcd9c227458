//! The integers, strings and column values in a packet.

use crate::text::describe_payload;

const OLD_DECIMAL: u8 = 0;
const TINY: u8 = 1;
const SHORT: u8 = 2;
const LONG: u8 = 3;
const FLOAT: u8 = 4;
const DOUBLE: u8 = 5;
const NULL: u8 = 6;
const TIMESTAMP: u8 = 7;
const LONGLONG: u8 = 8;
const INT24: u8 = 9;
const DATE: u8 = 10;
const TIME: u8 = 11;
const DATETIME: u8 = 12;
const YEAR: u8 = 13;
const BIT: u8 = 16;
const DECIMAL: u8 = 246;
/// It takes the place of a length in a text row.
const NULL_MARKER: u8 = 0xfb;

#[derive(Clone, Copy)]
pub(super) struct Type {
    pub(super) code: u8,
    pub(super) is_unsigned: bool,
}

/// The unread part of a packet.
pub(super) struct Packet<'a>(pub(super) &'a [u8]);

impl<'a> Packet<'a> {
    pub(super) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    pub(super) fn integer(&mut self, size: usize) -> Option<u64> {
        Some(self.take(size)?.iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte)))
    }

    /// Reads a length-encoded integer.
    pub(super) fn long_length(&mut self) -> Option<u64> {
        match self.integer(1)? {
            0xfc => self.integer(2),
            0xfd => self.integer(3),
            0xfe => self.integer(8),
            small => Some(small),
        }
    }

    pub(super) fn length(&mut self) -> Option<usize> {
        self.long_length()?.try_into().ok()
    }

    pub(super) fn string(&mut self) -> Option<&'a [u8]> {
        let length = self.length()?;
        self.take(length)
    }

    pub(super) fn text_value(&mut self, kind: Type) -> Option<String> {
        if self.0.first() == Some(&NULL_MARKER) {
            return self.take(1).map(|_| "NULL".to_owned());
        }
        let bytes = self.string()?;
        if kind.code == BIT {
            return Some(
                bytes.iter().fold(0, |bits, byte| bits << 8 | u64::from(*byte)).to_string(),
            );
        }

        let is_number =
            matches!(kind.code, OLD_DECIMAL..=DOUBLE | LONGLONG | INT24 | YEAR | DECIMAL);
        Some(match describe_payload(bytes) {
            Some(text) if is_number => text,
            Some(text) => format!("'{}'", text.replace('\'', "''")),
            None => format!("({} bytes)", bytes.len()),
        })
    }

    /// Reads a binary value, unless its `bit` is set in the bitmap `nulls`.
    pub(super) fn nullable_value(
        &mut self,
        kind: Type,
        nulls: &[u8],
        bit: usize,
    ) -> Option<String> {
        let is_null = nulls.get(bit / 8)? & 1 << (bit % 8) != 0 || kind.code == NULL;
        if is_null { Some("NULL".to_owned()) } else { self.binary_value(kind) }
    }

    pub(super) fn binary_value(&mut self, kind: Type) -> Option<String> {
        let size = match kind.code {
            TINY => 1,
            SHORT | YEAR => 2,
            LONG | INT24 => 4,
            LONGLONG => 8,
            FLOAT => return Some(f32::from_le_bytes(*self.take(4)?.first_chunk()?).to_string()),
            DOUBLE => return Some(f64::from_bits(self.integer(8)?).to_string()),
            TIMESTAMP | DATE | DATETIME | TIME => {
                return Some(Packet(self.string()?).temporal(kind));
            }
            _ => return self.text_value(kind),
        };
        let value = self.integer(size)?;
        let unused_bits = 64 - 8 * size;
        let signed = (value << unused_bits).cast_signed() >> unused_bits;
        Some(if kind.is_unsigned { value.to_string() } else { signed.to_string() })
    }

    /// Trailing fields that are zero are not sent.
    fn temporal(mut self, kind: Type) -> String {
        let mut field = |size| self.integer(size).unwrap_or(0);
        let up_to_hour = if kind.code == TIME {
            let sign = if field(1) == 0 { "" } else { "-" };
            let [days, hours] = [4, 1].map(&mut field);
            format!("{sign}{:02}", days * 24 + hours)
        } else {
            let [year, month, day, hour] = [2, 1, 1, 1].map(&mut field);
            let date = format!("{year:04}-{month:02}-{day:02}");
            if kind.code == DATE {
                return format!("'{date}'");
            }
            format!("{date} {hour:02}")
        };

        let [minute, second, micros] = [1, 1, 4].map(field);
        let fraction = if micros == 0 { String::new() } else { format!(".{micros:06}") };
        format!("'{up_to_hour}:{minute:02}:{second:02}{fraction}'")
    }
}
