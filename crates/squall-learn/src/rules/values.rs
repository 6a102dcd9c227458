//! Converts between JSON and Lua values.

use mlua::{BString, Lua, Result, Table, Value};
use serde_json::{Map, Number, Value as Json};

/// The name in the registry of the metatable that marks a table as a list, even if it is empty.
const LIST_METATABLE: &str = "list";
/// Maximum nesting depth, which a table that contains itself would exceed.
const DEPTH_MAX: usize = 128;

/// Defines `null`, `list`, `is_list`, `parse_json` and `show`.
pub(super) fn install_globals(lua: &Lua) -> Result<()> {
    lua.set_named_registry_value(LIST_METATABLE, lua.create_table()?)?;
    let globals = lua.globals();
    globals.set("null", Value::NULL)?;
    globals.set("list", lua.create_function(mark_as_list)?)?;
    let is_list = |_: &Lua, table: Table| Ok(table.metatable().is_some());
    globals.set("is_list", lua.create_function(is_list)?)?;
    let parse_json = |lua: &Lua, text: BString| {
        serde_json::from_slice(&text).ok().map(|json| to_lua(lua, &json)).transpose()
    };
    globals.set("parse_json", lua.create_function(parse_json)?)?;
    globals.set("show", lua.create_function(|_, value: Value| Ok(to_json(&value)?.to_string()))?)
}

fn mark_as_list(lua: &Lua, table: Table) -> Result<Table> {
    table.set_metatable(Some(lua.named_registry_value(LIST_METATABLE)?))?;
    Ok(table)
}

pub(super) fn to_lua(lua: &Lua, json: &Json) -> Result<Value> {
    Ok(match json {
        Json::Null => Value::NULL,
        Json::Bool(value) => Value::Boolean(*value),
        Json::Number(number) => Value::Number(number.as_f64().unwrap_or(f64::NAN)),
        Json::String(text) => Value::String(lua.create_string(text)?),
        Json::Array(items) => {
            // Rust can hold only 8,000 references to Lua values at once.
            let list = lua.create_table_with_capacity(items.len(), 0)?;
            items.iter().try_for_each(|item| list.raw_push(to_lua(lua, item)?))?;
            Value::Table(mark_as_list(lua, list)?)
        }
        Json::Object(fields) => {
            let table = lua.create_table()?;
            fields.iter().try_for_each(|(key, value)| table.set(&**key, to_lua(lua, value)?))?;
            Value::Table(table)
        }
    })
}

pub(super) fn to_json(value: &Value) -> Result<Json> {
    to_json_at_depth(value, DEPTH_MAX)
}

fn to_json_at_depth(value: &Value, depth: usize) -> Result<Json> {
    let inner = depth.checked_sub(1).ok_or_else(|| mlua::Error::runtime("nested too deeply"))?;
    Ok(match value {
        Value::Boolean(value) => (*value).into(),
        Value::Integer(number) => (*number).into(),
        // Lua has only floating-point numbers, which print without a fraction if they have none.
        Value::Number(number) => match number.to_string().parse::<i64>() {
            Ok(whole) => whole.into(),
            Err(_) => Number::from_f64(*number).into(),
        },
        Value::String(text) => text.to_string_lossy().into(),
        Value::Table(table) if table.raw_len() > 0 || table.metatable().is_some() => table
            .sequence_values()
            .map(|item| to_json_at_depth(&item?, inner))
            .collect::<Result<_>>()?,
        Value::Table(table) => {
            let field = |pair: Result<(String, Value)>| {
                pair.and_then(|(key, value)| Ok((key, to_json_at_depth(&value, inner)?)))
            };
            let mut fields = table.pairs().map(field).collect::<Result<Vec<_>>>()?;
            fields.sort_by(|a, b| a.0.cmp(&b.0));
            Map::from_iter(fields).into()
        }
        _ => Json::Null,
    })
}
