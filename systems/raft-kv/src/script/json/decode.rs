//! `cjson.decode`. Its input is not standard JSON: strings may hold any bytes, and a number is
//! anything that C's `strtod` accepts, such as `Infinity` or `0x1f`.

use std::fmt;

use mlua::{Error, Lua, LuaString, Result, Value};
use serde::Deserializer;
use serde::de::Visitor;

use super::is_too_deep;

pub(super) fn decode(lua: &Lua, text: &[u8]) -> Result<Value> {
    let mut decoder = Decoder { lua, text, position: 0 };
    let value = decoder.parse_value(0)?;
    decoder.peek().map_or(Ok(value), |_| Err(decoder.syntax_error("the end")))
}

struct Decoder<'d> {
    lua: &'d Lua,
    text: &'d [u8],
    position: usize,
}

impl Decoder<'_> {
    fn syntax_error(&self, what: &str) -> Error {
        let position = self.position + 1;
        Error::runtime(format!("Expected {what} but found invalid token at character {position}"))
    }

    /// Skips white space, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.position = self.text.len() - self.text[self.position..].trim_ascii_start().len();
        self.text.get(self.position).copied()
    }

    fn consume_if(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.position += usize::from(is_next);
        is_next
    }

    fn parse_value(&mut self, depth: usize) -> Result<Value> {
        let end = match self.peek() {
            Some(b'"') => return self.parse_string().map(Value::String),
            Some(b'[') => b']',
            Some(b'{') => b'}',
            _ => return self.parse_literal(),
        };
        if is_too_deep(self.lua, depth + 1)? {
            return Err(Error::runtime("Found too many nested data structures"));
        }
        self.position += 1;
        let (table, mut count) = (self.lua.create_table()?, 0);
        while !self.consume_if(end) {
            if count > 0 && !self.consume_if(b',') {
                return Err(self.syntax_error("comma or the closing bracket"));
            }
            count += 1;
            let key = if end == b']' { Value::Integer(count) } else { self.parse_key()? };
            table.raw_set(key, self.parse_value(depth + 1)?)?;
        }
        Ok(Value::Table(table))
    }

    fn parse_key(&mut self) -> Result<Value> {
        if self.peek() != Some(b'"') {
            return Err(self.syntax_error("object key string"));
        }
        let key = self.parse_string()?;
        if self.consume_if(b':') { Ok(Value::String(key)) } else { Err(self.syntax_error("colon")) }
    }

    fn parse_string(&mut self) -> Result<LuaString> {
        let mut end = self.position + 1;
        while *self.text.get(end).ok_or_else(|| self.syntax_error("value"))? != b'"' {
            end += 1 + usize::from(self.text[end] == b'\\');
        }
        let mut quoted = serde_json::Deserializer::from_slice(&self.text[self.position..=end]);
        let bytes =
            quoted.deserialize_bytes(BytesVisitor).map_err(|_| self.syntax_error("value"))?;
        self.position = end + 1;
        self.lua.create_string(bytes)
    }

    fn parse_literal(&mut self) -> Result<Value> {
        let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
        let length = self.text[self.position..].iter().take_while(is_part).count();
        let value =
            match &*String::from_utf8_lossy(&self.text[self.position..self.position + length]) {
                "true" => Value::Boolean(true),
                "false" => Value::Boolean(false),
                "null" => Value::NULL,
                text => {
                    Value::Number(parse_number(text).ok_or_else(|| self.syntax_error("value"))?)
                }
            };
        self.position += length;
        Ok(value)
    }
}

fn parse_number(text: &str) -> Option<f64> {
    let (sign, digits) = text.strip_prefix('-').map_or((1.0, text), |digits| (-1.0, digits));
    match digits.strip_prefix("0x").or(digits.strip_prefix("0X")) {
        Some(digits) => u64::from_str_radix(digits, 16).ok().map(|number| sign * number as f64),
        None => text.parse().ok().filter(|_| !text.starts_with('.')),
    }
}

/// Receives a string's bytes, which need not be UTF-8.
struct BytesVisitor;

impl Visitor<'_> for BytesVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> std::result::Result<Vec<u8>, E> {
        Ok(bytes.to_vec())
    }
}
