//! Converts a YAML document to the values that Compose sees, and merges such values.

use serde_json::{Map, Value};
use squall_config::Entry;

use crate::scalars::resolve_plain_scalar;
use crate::warn_once;

/// The keys whose values replace those of an earlier file, instead of extending them.
const REPLACED_LISTS: [&str; 3] = ["command", "entrypoint", "test"];
pub(crate) const VARIABLE_TABLES: [&str; 2] = ["/environment", "/build/args"];
/// Marks a table of variables that Compose holds as a list: one that was written as such, or that
/// results from a merge. No variable can have this name.
pub(crate) const LIST_MARKER: &str = "=";
const RESET_TAG: &str = "!reset";
const OVERRIDE_TAG: &str = "!override";

/// Converts an entry, without its parts that are tagged `!reset`.
pub(crate) fn to_value(entry: &Entry) -> Value {
    let is_kept = |it: &&Entry| it.tag() != Some(RESET_TAG);
    if let Ok(table) = entry.table() {
        return table.iter().filter(is_kept).map(|it| (it.key.clone(), to_value(it))).collect();
    } else if entry.is_list() {
        return entry.list().iter().filter(is_kept).map(to_value).collect();
    }

    // Any tag but those of YAML's own types makes a scalar a string.
    let types = [":bool", ":float", ":int", ":null"];
    let is_typed = entry.tag().is_none_or(|tag| types.iter().any(|it| tag.ends_with(it)));
    match entry.unquoted_text() {
        Some(text) if is_typed => resolve_plain_scalar(text),
        Some(text) => text.into(),
        None => entry.json(),
    }
}

/// Removes the parts of `base` that `entry` tags with `!reset` or `!override`.
pub(crate) fn apply_tags(base: &mut Value, entry: &Entry) {
    let Some(base) = base.as_object_mut() else { return };
    for field in entry.table().unwrap_or_default() {
        if matches!(field.tag(), Some(RESET_TAG | OVERRIDE_TAG)) {
            if !base.contains_key(LIST_MARKER) {
                base.remove(&field.key);
            } else if field.tag() == Some(RESET_TAG) {
                let name = &field.key;
                warn_once(format!("as in Compose, !reset cannot remove {name} from a list"));
            }
        } else if let Some(value) = base.get_mut(&field.key) {
            apply_tags(value, field);
        }
    }
}

/// Merges the services and all other sections of two projects.
pub(crate) fn merge_projects(base: &mut Value, mut other: Value) {
    for (name, service) in fields_mut(&mut other, "services") {
        mark_merged_variables(&base["services"][name], service);
    }
    merge(base, other);
}

pub(crate) fn merge_services(base: &mut Value, mut other: Value) {
    mark_merged_variables(base, &mut other);
    merge(base, other);
}

fn mark_merged_variables(base: &Value, other: &mut Value) {
    for pointer in VARIABLE_TABLES.into_iter().filter(|it| base.pointer(it).is_some()) {
        if let Some(Value::Object(variables)) = other.pointer_mut(pointer) {
            variables.insert(LIST_MARKER.to_owned(), Value::Null);
        }
    }
}

/// Settings must be in their long forms.
fn merge(base: &mut Value, other: Value) {
    match (base, other) {
        (Value::Object(base), Value::Object(other)) => merge_tables(base, other),
        (Value::Array(base), Value::Array(other)) => base.extend(other),
        (Value::Object(_), Value::Null) => {}
        (base, other) => *base = other,
    }
}

fn merge_tables(base: &mut Map<String, Value>, other: Map<String, Value>) {
    for (key, value) in other {
        // A service may be named `test`.
        let is_replaced = REPLACED_LISTS.contains(&&*key) && !value.is_object();
        match base.get_mut(&key) {
            Some(field) if !is_replaced => merge(field, value),
            _ => drop(base.insert(key, value)),
        }
    }
}

/// Removes the settings that have no value, and thus leave those of an earlier file in place.
pub(crate) fn remove_empty_settings(settings: &mut Map<String, Value>) {
    settings.retain(|key, value| !value.is_null() || REPLACED_LISTS.contains(&key.as_str()));
    for key in ["build", "deploy", "healthcheck"] {
        if let Some(Value::Object(inner)) = settings.get_mut(key) {
            remove_empty_settings(inner);
        }
    }
}

pub(crate) fn fields_mut<'v>(
    value: &'v mut Value,
    key: &str,
) -> impl Iterator<Item = (&'v String, &'v mut Value)> {
    value.get_mut(key).and_then(Value::as_object_mut).into_iter().flatten()
}
