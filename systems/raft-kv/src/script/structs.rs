//! The library `struct`, which converts between Lua values and C structures.
//!
//! Sizes, the default byte order and out-of-range conversions are those of Redis on x86-64, on
//! every machine.

use mlua::{Error, Lua, LuaString, MultiValue, Result, Table, Value};

use super::arguments::{
    I64_LIMIT, LibraryCall, RESULTS_MAX, TOO_MANY_VALUES, check_encoded_size, create_function,
    truncate_to_i64,
};

/// Maximum size of an integer field, as in Redis. Only its low eight bytes are significant.
const INTEGER_BYTES_MAX: usize = 32;
/// The alignment that `!` selects without a number.
const NATIVE_ALIGNMENT: usize = 8;

pub(super) fn create_library(lua: &Lua) -> Result<Table> {
    lua.create_table_from([
        ("pack", create_function(lua, pack)?),
        ("unpack", create_function(lua, unpack)?),
        ("size", create_function(lua, packed_size)?),
    ])
}

fn pack(call: &LibraryCall<'_>) -> Result<LuaString> {
    let text = call.string_arg(1)?.as_bytes();
    let (mut format, mut out, mut position) = (Format::new(call, &text), Vec::new(), 1);
    while let Some(Field { kind, size, padding }) = format.next_field(out.len())? {
        out.resize(out.len() + padding, 0);
        if !matches!(kind, FieldKind::Padding | FieldKind::Modifier | FieldKind::Unknown(_)) {
            position += 1;
        }
        // Redis reports the first missing argument as nil.
        let missing = |expected| {
            let why = format!("{expected} expected, got nil");
            if position > call.arguments.len() {
                Err(call.argument_error(position, &why))
            } else {
                Ok(())
            }
        };
        match kind {
            FieldKind::Number(number) => {
                missing("number")?;
                format.write_bits(&mut out, number.to_bits(call.number_arg(position)?), size);
            }
            FieldKind::FixedString | FieldKind::ZeroTerminated => {
                missing("string")?;
                let bytes = call.string_arg(position)?.as_bytes();
                let bytes = if size == 0 { Some(&bytes[..]) } else { bytes.get(..size) };
                // Redis names the following argument.
                let short = || call.argument_error(position + 1, "string too short");
                out.extend_from_slice(bytes.ok_or_else(short)?);
                out.extend((kind == FieldKind::ZeroTerminated).then_some(0));
            }
            FieldKind::Padding => out.push(0),
            FieldKind::Modifier => {}
            FieldKind::Unknown(option) => return Err(format.invalid_option_error(option)),
        }
        check_encoded_size(call.lua, out.len())?;
    }
    call.lua.create_string(out)
}

/// Returns the values, followed by the position of the first unread byte.
fn unpack(call: &LibraryCall<'_>) -> Result<MultiValue> {
    let (text, data) = (call.string_arg(1)?.as_bytes(), call.string_arg(2)?.as_bytes());
    let start = call.integer_arg_or(3, 1)?;
    if start == 0 {
        return Err(call.argument_error(3, "offset must be 1 or greater"));
    }
    let short = || call.argument_error(2, "data string too short");
    let mut at = usize::try_from(start).map_err(|_| short())? - 1;
    let (mut format, mut values) = (Format::new(call, &text), MultiValue::new());
    while let Some(Field { kind, mut size, padding }) = format.next_field(at)? {
        at += padding;
        let rest = data.get(at..).filter(|rest| rest.len() >= size).ok_or_else(short)?;
        match kind {
            FieldKind::Number(number) => {
                values.push_back(Value::Number(
                    number.decode_bits(format.read_bits(&rest[..size]), size),
                ));
            }
            FieldKind::FixedString => {
                if size == 0 {
                    let previous = call.lua.coerce_number(values.pop_back().unwrap_or_default())?;
                    let missing = || call.error("format 'c0' needs a previous size");
                    let length = to_unsigned(previous.ok_or_else(missing)?);
                    size = usize::try_from(length).map_err(|_| short())?;
                }
                let bytes = rest.get(..size).ok_or_else(short)?;
                values.push_back(Value::String(call.lua.create_string(bytes)?));
            }
            FieldKind::ZeroTerminated => {
                let end = rest.iter().position(|byte| *byte == 0);
                let end = end.ok_or_else(|| call.error("unfinished string in data"))?;
                values.push_back(Value::String(call.lua.create_string(&rest[..end])?));
                size = end + 1;
            }
            FieldKind::Padding | FieldKind::Modifier => {}
            FieldKind::Unknown(option) => return Err(format.invalid_option_error(option)),
        }
        if values.len() > RESULTS_MAX {
            return Err(super::lua::limit_error(call.lua, TOO_MANY_VALUES));
        }
        at += size;
    }
    values.push_back(Value::Number((at + 1) as f64));
    Ok(values)
}

fn packed_size(call: &LibraryCall<'_>) -> Result<usize> {
    let text = call.string_arg(1)?.as_bytes();
    let (mut format, mut total) = (Format::new(call, &text), 0);
    while let Some(Field { kind, size, padding }) = format.next_field(total)? {
        let variable = |name| call.argument_error(1, &format!("option '{name}' has no fixed size"));
        match kind {
            FieldKind::ZeroTerminated => return Err(variable("s")),
            FieldKind::FixedString if size == 0 => return Err(variable("c0")),
            // Redis ignores unknown letters and digits here.
            FieldKind::Unknown(option) if !option.is_ascii_alphanumeric() => {
                return Err(format.invalid_option_error(option));
            }
            _ => total += padding + size,
        }
    }
    Ok(total)
}

/// Converts a number to 64 bits, in two's complement if it is negative.
fn to_unsigned(number: f64) -> u64 {
    if number >= I64_LIMIT {
        truncate_to_i64(number - I64_LIMIT).cast_unsigned() ^ (1 << 63)
    } else {
        truncate_to_i64(number).cast_unsigned()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum NumberType {
    Signed,
    Unsigned,
    Float,
    Double,
}

impl NumberType {
    #[expect(clippy::cast_possible_truncation, reason = "the format asks for single precision")]
    fn to_bits(self, number: f64) -> u64 {
        match self {
            Self::Signed | Self::Unsigned => to_unsigned(number),
            Self::Float => (number as f32).to_bits().into(),
            Self::Double => number.to_bits(),
        }
    }

    #[expect(clippy::cast_possible_truncation, reason = "a float field has four bytes")]
    fn decode_bits(self, bits: u64, size: usize) -> f64 {
        match self {
            Self::Signed => {
                // As in Redis, the position of the sign bit wraps around beyond eight bytes.
                let sign = u64::MAX << ((8 * size + 63) % 64);
                (if bits & sign == 0 { bits } else { bits | sign }).cast_signed() as f64
            }
            Self::Unsigned => bits as f64,
            Self::Float => f32::from_bits(bits as u32).into(),
            Self::Double => f64::from_bits(bits),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldKind {
    Number(NumberType),
    /// A string of a fixed size. With size 0, it is the whole argument, or the previous value is
    /// its size.
    FixedString,
    /// A string that ends with a zero byte.
    ZeroTerminated,
    Padding,
    /// An option that takes no space, such as a byte order.
    Modifier,
    Unknown(u8),
}

struct Field {
    kind: FieldKind,
    size: usize,
    /// The number of bytes before the field that align it.
    padding: usize,
}

/// The unread part of a format string, and the options in force.
struct Format<'f> {
    call: &'f LibraryCall<'f>,
    rest: &'f [u8],
    is_big_endian: bool,
    alignment: usize,
}

impl<'f> Format<'f> {
    const fn new(call: &'f LibraryCall<'f>, text: &'f [u8]) -> Self {
        Self { call, rest: text, is_big_endian: false, alignment: 1 }
    }

    /// Returns the next field, which follows `offset` bytes. A zero byte ends the format.
    fn next_field(&mut self, offset: usize) -> Result<Option<Field>> {
        let Some(&option @ 1..) = self.rest.split_off_first() else { return Ok(None) };
        let sign =
            if option.is_ascii_lowercase() { NumberType::Signed } else { NumberType::Unsigned };
        let (kind, size) = match option {
            b'b' | b'B' => (FieldKind::Number(sign), 1),
            b'h' | b'H' => (FieldKind::Number(sign), 2),
            b'l' | b'L' | b'T' => (FieldKind::Number(sign), 8),
            b'i' | b'I' => (FieldKind::Number(sign), self.parse_integer_size()?),
            b'f' => (FieldKind::Number(NumberType::Float), 4),
            b'd' => (FieldKind::Number(NumberType::Double), 8),
            b'c' => (FieldKind::FixedString, self.parse_count(1)?),
            b's' => (FieldKind::ZeroTerminated, 0),
            b'x' => (FieldKind::Padding, 1),
            _ => (self.apply_modifier(option)?, 0),
        };
        let mask =
            if kind == FieldKind::FixedString { 0 } else { size.clamp(1, self.alignment) - 1 };
        Ok(Some(Field { kind, size, padding: (mask + 1 - (offset & mask)) & mask }))
    }

    fn apply_modifier(&mut self, option: u8) -> Result<FieldKind> {
        match option {
            b' ' => {}
            b'<' | b'>' => self.is_big_endian = option == b'>',
            b'!' => {
                let alignment = self.parse_count(NATIVE_ALIGNMENT)?;
                if !alignment.is_power_of_two() {
                    let text = format!("alignment {alignment} is not a power of 2");
                    return Err(self.call.error(&text));
                }
                self.alignment = alignment;
            }
            _ => return Ok(FieldKind::Unknown(option)),
        }
        Ok(FieldKind::Modifier)
    }

    fn parse_integer_size(&mut self) -> Result<usize> {
        let size = self.parse_count(4)?;
        if size > INTEGER_BYTES_MAX {
            let text = format!("integral size {size} is larger than limit of {INTEGER_BYTES_MAX}");
            return Err(self.call.error(&text));
        }
        Ok(size)
    }

    /// Reads the number after an option, which must fit in a C `int`.
    fn parse_count(&mut self, default: usize) -> Result<usize> {
        let length = self.rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let Some(digits @ [_, ..]) = self.rest.split_off(..length) else { return Ok(default) };
        let count = String::from_utf8_lossy(digits).parse::<i32>().ok();
        let count = count.and_then(|count| usize::try_from(count).ok());
        count.ok_or_else(|| self.call.error("integral size overflow"))
    }

    fn invalid_option_error(&self, option: u8) -> Error {
        self.call.argument_error(1, &format!("invalid format option '{}'", char::from(option)))
    }

    /// Appends `bits` as a field of `size` bytes, padded with zeros if it is longer than eight.
    fn write_bits(&self, out: &mut Vec<u8>, bits: u64, size: usize) {
        let start = out.len();
        out.extend(bits.to_le_bytes());
        out.resize(start + size, 0);
        if self.is_big_endian {
            out[start..].reverse();
        }
    }

    /// Returns the low 64 bits of a field.
    fn read_bits(&self, field: &[u8]) -> u64 {
        let append = |bits: u64, byte: &u8| (bits << 8) | u64::from(*byte);
        if self.is_big_endian {
            field.iter().fold(0, append)
        } else {
            field.iter().rfold(0, append)
        }
    }
}
