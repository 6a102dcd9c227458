//! Converts between JSON and Lua values.

use mlua::{BString, Lua, Result, Table, Value};
use serde::ser::{Error as _, Serialize, Serializer};
use serde_json::Value as Json;

/// The name in the registry of the metatable that marks a table as a list, even if it is empty.
const LIST_METATABLE: &str = "list";
/// The field of a metatable that marks an object whose fields are encoded in descending order.
const REORDERED: &str = "is_reordered";
/// Maximum nesting depth, which a table that contains itself would exceed.
const DEPTH_MAX: usize = 128;

/// Defines `null`, `list`, `is_list`, `equal`, `parse_json` and `show`.
pub(super) fn install_globals(lua: &Lua) -> Result<()> {
    lua.set_named_registry_value(LIST_METATABLE, lua.create_table()?)?;
    let globals = lua.globals();
    globals.set("null", Value::NULL)?;
    globals.set("list", lua.create_function(mark_as_list)?)?;
    globals.set("is_list", lua.create_function(|_, table: Table| Ok(is_list(&table)))?)?;
    let equal = |_: &Lua, (a, b): (Value, Value)| Ok(to_json(&a)? == to_json(&b)?);
    globals.set("equal", lua.create_function(equal)?)?;
    let parse_json = |lua: &Lua, text: BString| {
        serde_json::from_slice(&text).ok().map(|json| to_lua(lua, &json)).transpose()
    };
    globals.set("parse_json", lua.create_function(parse_json)?)?;
    globals.set("show", lua.create_function(|_, value: Value| to_text(&value))?)
}

fn mark_as_list(lua: &Lua, table: Table) -> Result<Table> {
    table.set_metatable(Some(lua.named_registry_value(LIST_METATABLE)?))?;
    Ok(table)
}

fn is_list(table: &Table) -> bool {
    table.metatable().is_some() && !is_reordered(table)
}

fn is_reordered(table: &Table) -> bool {
    table.metatable().is_some_and(|it| it.raw_get(REORDERED).unwrap_or(false))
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
    serde_json::to_value(Encoded { value: value.clone(), depth: 0 }).map_err(mlua::Error::runtime)
}

/// Encodes a value. Unlike [`to_json`], this keeps the order of a reordered object's fields.
pub(super) fn to_text(value: &Value) -> Result<String> {
    serde_json::to_string(&Encoded { value: value.clone(), depth: 0 }).map_err(mlua::Error::runtime)
}

/// A Lua value inside `depth` tables.
struct Encoded {
    value: Value,
    depth: usize,
}

impl Serialize for Encoded {
    fn serialize<S: Serializer>(&self, out: S) -> std::result::Result<S::Ok, S::Error> {
        if self.depth >= DEPTH_MAX {
            return Err(S::Error::custom("nested too deeply"));
        }

        let inner = |value| Self { value, depth: self.depth + 1 };
        match &self.value {
            Value::Boolean(value) => value.serialize(out),
            Value::Integer(number) => number.serialize(out),
            // Lua has only floating-point numbers, but whole ones must print as integers.
            Value::Number(number) => match number.to_string().parse::<i64>() {
                Ok(whole) => whole.serialize(out),
                Err(_) => number.serialize(out),
            },
            Value::String(text) => text.to_string_lossy().serialize(out),
            Value::Table(table) if table.raw_len() > 0 || is_list(table) => {
                out.collect_seq(table.sequence_values().flatten().map(inner))
            }
            Value::Table(table) => {
                let mut keys = sorted_keys(table).map_err(S::Error::custom)?;
                if is_reordered(table) {
                    keys.reverse();
                }
                let field = |(name, number): (String, Option<Value>)| {
                    let value =
                        number.map_or_else(|| table.raw_get(&*name), |it| table.raw_get(it));
                    (name, inner(value.unwrap_or_default()))
                };
                out.collect_map(keys.into_iter().map(field))
            }
            _ => out.serialize_unit(),
        }
    }
}

/// Returns each key as text, and also as a value unless it is a string. Rust can hold only 8,000
/// references to Lua's strings and tables at once.
fn sorted_keys(table: &Table) -> Result<Vec<(String, Option<Value>)>> {
    let mut keys = Vec::new();
    for pair in table.pairs::<Value, Value>() {
        let (key, _) = pair?;
        keys.push((key.to_string()?, Some(key).filter(|key| !key.is_string())));
    }
    keys.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(keys)
}
