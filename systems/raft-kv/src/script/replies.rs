//! Conversions between Redis replies and Lua values, by the rules of Redis 7.

use mlua::{Error, Lua, LuaString, Result, Value};
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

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
        let table = lua.create_table()?;
        table.raw_set(if kind == b'+' { "ok" } else { "err" }, lua.create_string(line)?)?;
        return Ok(Value::Table(table));
    }
    let number: i64 = String::from_utf8_lossy(line).parse().map_err(|_| invalid())?;
    Ok(match (kind, usize::try_from(number)) {
        (b':', _) => Value::Number(number as f64),
        (_, Err(_)) => Value::Boolean(false),
        (b'$', Ok(length)) => {
            let (value, rest) = bytes.split_at_checked(length + 2).ok_or_else(invalid)?;
            *bytes = rest;
            Value::String(lua.create_string(&value[..length])?)
        }
        (_, Ok(count)) => {
            let table = lua.create_table()?;
            (0..count).try_for_each(|_| table.raw_push(to_lua(lua, bytes)?))?;
            Value::Table(table)
        }
    })
}

/// Appends a script's result as a reply. `is_third` selects RESP3.
#[expect(clippy::cast_possible_truncation, reason = "Redis drops the fraction too")]
pub(super) fn from_lua(
    value: &Value,
    is_third: bool,
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    let mut write = |reply: Reply<'_>| write_reply(out, reply, is_third);
    match value {
        Value::Boolean(true) => write(Reply::Integer(1)),
        Value::Integer(number) => write(Reply::Integer(*number)),
        Value::Number(number) => write(Reply::Integer(*number as i64)),
        Value::String(text) => write(Reply::Bulk(&text.as_bytes())),
        Value::Table(_) if depth == DEPTH_MAX => {
            return Err(Error::runtime("reached lua stack limit"));
        }
        Value::Table(table) => {
            let text = |name| {
                table.raw_get::<Value>(name).ok()?.as_string().map(LuaString::to_string_lossy)
            };
            if let Some(text) = text("err") {
                write(Reply::Error(&text));
            } else if let Some(text) = text("ok") {
                write(Reply::Simple(&text));
            } else {
                // An array ends at its first nil.
                let elements = || table.sequence_values::<Value>();
                write(Reply::Array(elements().count()));
                elements().try_for_each(|element| from_lua(&element?, is_third, depth + 1, out))?;
            }
        }
        _ => write(Reply::Null),
    }
    if out.len() > REQUEST_BYTES_MAX {
        Err(Error::runtime("the reply is too long"))
    } else {
        Ok(())
    }
}
