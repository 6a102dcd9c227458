//! Conversions between Redis replies and Lua values, by the rules of Redis 7.

use mlua::{Error, Lua, LuaString, Result, Table, Value};
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use crate::operations::Score;

/// Maximum nesting depth of a reply. A deeper one is an error.
const DEPTH_MAX: usize = 100;

/// Converts the RESP2 reply at the start of `bytes`, which this member has encoded.
pub(super) fn to_lua(lua: &Lua, bytes: &mut &[u8]) -> Result<Value> {
    let invalid = || Error::runtime("invalid reply");
    let end =
        bytes.iter().position(|byte| *byte == b'\n').filter(|end| *end > 1).ok_or_else(invalid)?;
    let (kind, line) = (bytes[0], &bytes[1..end - 1]);
    *bytes = &bytes[end + 1..];
    if let b'+' | b'-' = kind {
        let table = lua.create_table_with_capacity(0, 1)?;
        table.raw_set(if kind == b'+' { "ok" } else { "err" }, lua.create_string(line)?)?;
        return Ok(Value::Table(table));
    }
    let number: i64 = crate::store::parse_i64(line).ok_or_else(invalid)?;
    Ok(match (kind, usize::try_from(number)) {
        (b':', _) => Value::Number(number as f64),
        (_, Err(_)) => Value::Boolean(false),
        (b'$', Ok(length)) => {
            let (value, rest) = bytes.split_at_checked(length + 2).ok_or_else(invalid)?;
            *bytes = rest;
            Value::String(lua.create_string(&value[..length])?)
        }
        (_, Ok(count)) => {
            let table = lua.create_table_with_capacity(count, 0)?;
            (1..=count).try_for_each(|at| table.raw_seti(at, to_lua(lua, bytes)?))?;
            Value::Table(table)
        }
    })
}

/// Appends a script's result as a reply. `is_resp3` selects RESP3.
#[expect(clippy::cast_possible_truncation, reason = "Redis drops the fraction too")]
pub(super) fn write_lua_value(
    lua: &Lua,
    value: &Value,
    is_resp3: bool,
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    let mut write = |reply: Reply<'_>| write_reply(out, reply, is_resp3);
    match value {
        Value::Boolean(true) => write(Reply::Integer(1)),
        Value::Integer(number) => write(Reply::Integer(*number)),
        Value::Number(number) => write(Reply::Integer(*number as i64)),
        Value::String(text) => write(Reply::Bulk(&text.as_bytes())),
        Value::Table(_) if depth == DEPTH_MAX => {
            return Err(Error::runtime("reached lua stack limit"));
        }
        Value::Table(table) => write_lua_table(lua, table, is_resp3, depth + 1, out)?,
        _ => write(Reply::Null),
    }
    if out.len() > REQUEST_BYTES_MAX {
        Err(Error::runtime("the reply is too long"))
    } else {
        Ok(())
    }
}

/// Appends a table, which is an array unless it has a field that names another type of reply.
fn write_lua_table(
    lua: &Lua,
    table: &Table,
    is_resp3: bool,
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    super::lua::check_time(lua)?;
    let field = |name| table.raw_get::<Value>(name).unwrap_or(Value::Nil);
    let text = |name| field(name).as_string().map(LuaString::to_string_lossy);
    let double = field("double");
    if let Some(text) = text("err") {
        write_reply(out, Reply::Error(&text), is_resp3);
    } else if let Some(text) = text("ok") {
        write_reply(out, Reply::Simple(&text), is_resp3);
    } else if let Some(number) = double.as_number().or(double.as_integer().map(|it| it as f64)) {
        let text = Score::from_f64(number).map_or_else(|| "nan".to_owned(), Score::to_decimal);
        write_line(out, ',', &text, is_resp3);
    } else if let Some(digits) = text("big_number") {
        write_line(out, '(', &digits.replace(['\r', '\n'], " "), is_resp3);
    } else if let Some((format, text)) = as_verbatim_string(&field("verbatim_string")) {
        let start = out.len();
        let prefix = if is_resp3 { format!("{format:3.3}:") } else { String::new() };
        write_reply(out, Reply::Bulk(&[prefix.as_bytes(), &text.as_bytes()].concat()), is_resp3);
        out[start] = if is_resp3 { b'=' } else { b'$' };
    } else if let Value::Table(map) = field("map") {
        write_reply(out, Reply::Map(map.pairs::<Value, Value>().count()), is_resp3);
        map.for_each(|key: Value, value: Value| {
            [key, value].iter().try_for_each(|it| write_lua_value(lua, it, is_resp3, depth, out))
        })?;
    } else if let Value::Table(set) = field("set") {
        let kind = if is_resp3 { '~' } else { '*' };
        out.extend(format!("{kind}{}\r\n", set.pairs::<Value, Value>().count()).bytes());
        set.for_each(|member: Value, _: Value| {
            write_lua_value(lua, &member, is_resp3, depth, out)
        })?;
    } else {
        // An array ends at its first nil.
        let elements = || table.sequence_values::<Value>();
        write_reply(out, Reply::Array(elements().count()), is_resp3);
        elements().try_for_each(|element| write_lua_value(lua, &element?, is_resp3, depth, out))?;
    }
    Ok(())
}

/// Returns the format and the text of a verbatim string.
fn as_verbatim_string(value: &Value) -> Option<(String, LuaString)> {
    let table = value.as_table()?;
    table.raw_get("format").ok().zip(table.raw_get("string").ok())
}

/// Appends a RESP3 reply of one line, which is a bulk string in RESP2.
fn write_line(out: &mut Vec<u8>, kind: char, text: &str, is_resp3: bool) {
    match is_resp3 {
        true => out.extend(format!("{kind}{text}\r\n").bytes()),
        false => write_reply(out, Reply::Bulk(text.as_bytes()), false),
    }
}
