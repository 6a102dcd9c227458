//! The library `cjson`, with the defaults that it has in Redis.

mod decode;

use std::io::Write;

use mlua::{Error, Function, Lua, LuaString, Result, Table, Value};

use super::arguments::check_encoded_size;
use super::lua::{check_time, limit_error};
use super::{inline, is_script_thread};

/// Maximum nesting depth of a value. As in Redis, a deeper one is an error.
const DEPTH_MAX: usize = 1_000;
/// Only a script thread has the stack for more levels.
const SHALLOW_DEPTH_MAX: usize = 128;
/// `%.14g` writes the integers below this in full.
const PLAIN_INTEGER_LIMIT: u64 = 10_u64.pow(14);
/// An array may have holes if it is at most this long, or at least half full.
const SPARSE_LEN_MAX: i64 = 10;

pub(super) fn create_library(lua: &Lua) -> Result<Table> {
    let format: Function = lua.globals().get::<Table>("string")?.get("format")?;
    let encode = move |lua: &Lua, value: Value| {
        check_time(lua)?;
        let mut encoder = Encoder { lua, format: &format, out: Vec::new() };
        encoder.encode_value(&value, 0)?;
        lua.create_string(encoder.out)
    };
    let decode = |lua: &Lua, text: LuaString| {
        check_time(lua).and_then(|()| decode::decode(lua, &text.as_bytes()))
    };
    let library = lua.create_table()?;
    library.raw_set("encode", lua.create_function(encode)?)?;
    library.raw_set("decode", lua.create_function(decode)?)?;
    library.raw_set("null", Value::NULL)?;
    Ok(library)
}

/// Returns whether a table at this depth is an error. Fails if this thread's stack is too small.
fn is_too_deep(lua: &Lua, depth: usize) -> Result<bool> {
    if depth > SHALLOW_DEPTH_MAX && (inline::is_active() || !is_script_thread()) {
        return Err(limit_error(lua, "128 levels of nested JSON"));
    }
    Ok(depth > DEPTH_MAX)
}

/// Writes JSON. Unlike `serde_json`, it passes on strings that are not UTF-8.
struct Encoder<'e> {
    lua: &'e Lua,
    /// Lua's `string.format`.
    format: &'e Function,
    out: Vec<u8>,
}

fn serialization_error(what: &str) -> Error {
    Error::runtime(format!("Cannot serialise {what}"))
}

impl Encoder<'_> {
    fn encode_value(&mut self, value: &Value, depth: usize) -> Result<()> {
        check_encoded_size(self.lua, self.out.len())?;
        match value {
            _ if value.is_nil() || value.is_null() => self.out.extend(b"null"),
            Value::Boolean(flag) => self.out.extend(flag.to_string().bytes()),
            Value::Number(number) if !number.is_finite() => {
                return Err(serialization_error("number: must not be NaN or Inf"));
            }
            Value::Integer(number) if number.unsigned_abs() < PLAIN_INTEGER_LIMIT => {
                write!(self.out, "{number}")?;
            }
            Value::Integer(_) | Value::Number(_) => {
                self.out.extend(&*self.format.call::<LuaString>(("%.14g", value))?.as_bytes());
            }
            Value::String(text) => self.encode_string(&text.as_bytes()),
            Value::Table(table) => self.encode_table(table, depth + 1)?,
            other => {
                return Err(serialization_error(&format!(
                    "{}: type not supported",
                    other.type_name()
                )));
            }
        }
        Ok(())
    }

    fn encode_string(&mut self, bytes: &[u8]) {
        self.out.push(b'"');
        for &byte in bytes {
            match b"\"\\/\x08\x0c\n\r\t".iter().position(|it| *it == byte) {
                Some(at) => self.out.extend([b'\\', b"\"\\/bfnrt"[at]]),
                None if byte.is_ascii_control() => {
                    self.out.extend(format!("\\u{byte:04x}").bytes());
                }
                None => self.out.push(byte),
            }
        }
        self.out.push(b'"');
    }

    /// Writes an array if all keys are positive integers, and otherwise an object.
    fn encode_table(&mut self, table: &Table, depth: usize) -> Result<()> {
        check_time(self.lua)?;
        if is_too_deep(self.lua, depth)? {
            return Err(Error::runtime(format!("Cannot serialise, excessive nesting ({depth})")));
        }

        let (mut count, mut length) = (0, Some(0));
        table.for_each(|key: Value, _: Value| {
            count += 1;
            length = length.zip(key.as_integer().filter(|at| *at > 0)).map(|(a, b)| b.max(a));
            Ok(())
        })?;
        let start = self.out.len();
        let brackets = match length {
            Some(length) if length > SPARSE_LEN_MAX.max(2 * count) => {
                return Err(serialization_error("table: excessively sparse array"));
            }
            Some(length @ 1..) => {
                for at in 1..=length {
                    self.out.push(b',');
                    self.encode_value(&table.raw_get(at)?, depth)?;
                }
                b"[]"
            }
            _ => {
                table
                    .for_each(|key: Value, value: Value| self.encode_field(&key, &value, depth))?;
                b"{}"
            }
        };
        // The opening bracket replaces the first comma.
        self.out.resize(self.out.len().max(start + 1), 0);
        self.out[start] = brackets[0];
        self.out.push(brackets[1]);
        Ok(())
    }

    fn encode_field(&mut self, key: &Value, value: &Value, depth: usize) -> Result<()> {
        let quote: &[u8] = match key {
            Value::String(_) => b"",
            Value::Integer(_) | Value::Number(_) => b"\"",
            _ => return Err(serialization_error("table key must be a number or string")),
        };
        self.out.push(b',');
        self.out.extend_from_slice(quote);
        self.encode_value(key, depth)?;
        self.out.extend_from_slice(quote);
        self.out.push(b':');
        self.encode_value(value, depth)
    }
}
