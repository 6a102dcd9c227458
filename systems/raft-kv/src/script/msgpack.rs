//! The library `cmsgpack`, which converts between Lua values and MessagePack.
//!
//! As in Redis, strings may hold any bytes, and the types `bin` and `ext` are rejected.

use mlua::{Error, Lua, LuaString, MultiValue, Result, Table, Value};
use rmp::{Marker, decode, encode};

use super::arguments::{
    LibraryCall, RESULTS_MAX, TOO_MANY_VALUES, check_encoded_size, create_function, truncate_to_i64,
};
use super::lua::limit_error;

/// A table at this depth is packed as nil, as in Redis. That also ends a cycle.
const PACK_DEPTH_MAX: usize = 16;
/// Maximum nesting depth of an unpacked value. A deeper one is an error.
const UNPACK_DEPTH_MAX: usize = 128;

pub(super) fn create_library(lua: &Lua) -> Result<Table> {
    let unpack_one = |call: &LibraryCall<'_>| unpack(call, 1, call.integer_arg_or(2, 0)?);
    let unpack_limit = |call: &LibraryCall<'_>| {
        unpack(call, truncate_to_i64(call.number_arg(2)?), call.integer_arg_or(3, 0)?)
    };
    lua.create_table_from([
        ("pack", create_function(lua, pack)?),
        ("unpack", create_function(lua, |call| unpack(call, 0, 0))?),
        ("unpack_one", create_function(lua, unpack_one)?),
        ("unpack_limit", create_function(lua, unpack_limit)?),
    ])
}

fn pack(call: &LibraryCall<'_>) -> Result<LuaString> {
    if call.arguments.is_empty() {
        return Err(call.argument_error(0, "MessagePack pack needs input."));
    }
    let mut encoder = Encoder { call, out: Vec::new() };
    call.arguments.iter().try_for_each(|value| encoder.encode_value(value, 0))?;
    call.lua.create_string(encoder.out)
}

/// Returns the next offset (-1 at the end) and up to `limit` values. If `limit` and `offset` are
/// both 0, returns all values and no offset.
fn unpack(call: &LibraryCall<'_>, limit: i64, offset: i64) -> Result<MultiValue> {
    let input = call.string_arg(1)?.as_bytes();
    let length = input.len();
    let (Ok(limit), Ok(start)) = (usize::try_from(limit), usize::try_from(offset)) else {
        // Redis reports the length of the input as the limit.
        let request = format!("offset of {offset} and limit of {length}");
        return Err(call.error(&format!("Invalid request to unpack with {request}.")));
    };
    let rest = input.get(start..).ok_or_else(|| {
        call.error(&format!("Start offset {offset} greater than input length {length}."))
    })?;
    let unpacks_all = limit == 0 && start == 0;
    let (mut decoder, mut values) = (Decoder { call, rest }, MultiValue::new());
    while !decoder.rest.is_empty() && (unpacks_all || values.len() < limit) {
        if values.len() == RESULTS_MAX {
            return Err(limit_error(call.lua, TOO_MANY_VALUES));
        }
        values.push_back(decoder.decode_value(0)?);
    }
    if !unpacks_all {
        let left = decoder.rest.len();
        values.push_front(Value::Number(if left == 0 { -1.0 } else { (length - left) as f64 }));
    }
    Ok(values)
}

struct Encoder<'e> {
    call: &'e LibraryCall<'e>,
    out: Vec<u8>,
}

impl Encoder<'_> {
    fn encode_value(&mut self, value: &Value, depth: usize) -> Result<()> {
        match value {
            Value::Boolean(flag) => encode::write_bool(&mut self.out, *flag)?,
            Value::Integer(number) => self.encode_number(*number as f64)?,
            Value::Number(number) => self.encode_number(*number)?,
            Value::String(text) => {
                let bytes = text.as_bytes();
                let length = self.check_length(bytes.len())?;
                encode::write_str_len(&mut self.out, length).map_err(Error::external)?;
                self.out.extend_from_slice(&bytes);
            }
            Value::Table(table) if depth < PACK_DEPTH_MAX => self.encode_table(table, depth + 1)?,
            _ => encode::write_nil(&mut self.out)?,
        }
        self.check_length(self.out.len()).map(drop)
    }

    /// Writes the shortest type that holds the number exactly.
    #[expect(clippy::cast_possible_truncation, clippy::float_cmp, reason = "tests for exactness")]
    fn encode_number(&mut self, number: f64) -> Result<()> {
        let (integer, single) = (truncate_to_i64(number), number as f32);
        let written = if integer as f64 == number {
            encode::write_sint(&mut self.out, integer).map(drop)
        } else if f64::from(single) == number {
            encode::write_f32(&mut self.out, single)
        } else {
            encode::write_f64(&mut self.out, number)
        };
        written.map_err(Error::external)
    }

    /// Writes an array if the keys are exactly 1 to n, and otherwise a map.
    fn encode_table(&mut self, table: &Table, depth: usize) -> Result<()> {
        super::lua::check_time(self.call.lua)?;
        let (mut count, mut last) = (0, Some(0));
        table.for_each(|key: Value, _: Value| {
            count += 1;
            last = last.zip(key.as_usize().filter(|at| *at > 0)).map(|(a, b)| b.max(a));
            Ok(())
        })?;
        let length = self.check_length(count)?;
        if last == Some(count) {
            encode::write_array_len(&mut self.out, length).map_err(Error::external)?;
            return (1..=count).try_for_each(|at| self.encode_value(&table.raw_get(at)?, depth));
        }
        encode::write_map_len(&mut self.out, length).map_err(Error::external)?;
        table.for_each(|key: Value, value: Value| {
            self.encode_value(&key, depth)?;
            self.encode_value(&value, depth)
        })
    }

    /// Checks a number of bytes or elements against the size limit.
    fn check_length(&self, length: usize) -> Result<u32> {
        check_encoded_size(self.call.lua, length)?;
        u32::try_from(length).map_err(Error::external)
    }
}

/// Reads values. Nothing is allocated for a claimed length before its contents have been read.
struct Decoder<'d> {
    call: &'d LibraryCall<'d>,
    rest: &'d [u8],
}

impl<'d> Decoder<'d> {
    fn decode_value(&mut self, depth: usize) -> Result<Value> {
        let first = self.rest.first().ok_or_else(|| self.truncated_error())?;
        Ok(match Marker::from_u8(*first) {
            Marker::Null => self.read_item(decode::read_nil).map(|()| Value::Nil)?,
            Marker::True | Marker::False => Value::Boolean(self.read_item(decode::read_bool)?),
            Marker::F32 => Value::Number(self.read_item(decode::read_f32)?.into()),
            Marker::F64 => Value::Number(self.read_item(decode::read_f64)?),
            // Redis reads this type as signed.
            Marker::U64 => Value::Number(self.read_item(decode::read_u64)?.cast_signed() as f64),
            Marker::FixPos(_)
            | Marker::FixNeg(_)
            | Marker::U8
            | Marker::U16
            | Marker::U32
            | Marker::I8
            | Marker::I16
            | Marker::I32
            | Marker::I64 => Value::Number(self.read_item(decode::read_int::<i64, _>)? as f64),
            Marker::FixStr(_) | Marker::Str8 | Marker::Str16 | Marker::Str32 => {
                let length = self.read_item(decode::read_str_len)? as usize;
                let bytes = self.rest.split_off(..length).ok_or_else(|| self.truncated_error())?;
                Value::String(self.call.lua.create_string(bytes)?)
            }
            Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => {
                self.decode_array(depth + 1)?
            }
            Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => self.decode_map(depth + 1)?,
            _ => return Err(self.call.error("Bad data format in input.")),
        })
    }

    fn decode_array(&mut self, depth: usize) -> Result<Value> {
        let table = self.new_table(depth)?;
        for at in 1..=self.read_item(decode::read_array_len)? {
            table.raw_set(at, self.decode_value(depth)?)?;
        }
        Ok(Value::Table(table))
    }

    fn decode_map(&mut self, depth: usize) -> Result<Value> {
        let table = self.new_table(depth)?;
        for _ in 0..self.read_item(decode::read_map_len)? {
            match (self.decode_value(depth)?, self.decode_value(depth)?) {
                (Value::Nil, _) => return Err(Error::runtime("table index is nil")),
                (Value::Number(key), _) if key.is_nan() => {
                    return Err(Error::runtime("table index is NaN"));
                }
                (key, value) => table.raw_set(key, value)?,
            }
        }
        Ok(Value::Table(table))
    }

    fn new_table(&self, depth: usize) -> Result<Table> {
        if depth > UNPACK_DEPTH_MAX {
            return Err(limit_error(self.call.lua, "128 levels of nested MessagePack"));
        }
        self.call.lua.create_table()
    }

    /// Reads an item whose marker has been checked, so that only the end of the input can fail it.
    fn read_item<T, E>(
        &mut self,
        read: fn(&mut &'d [u8]) -> std::result::Result<T, E>,
    ) -> Result<T> {
        read(&mut self.rest).map_err(|_| self.truncated_error())
    }

    fn truncated_error(&self) -> Error {
        self.call.error("Missing bytes in input.")
    }
}
