//! Helpers for describing operations in the page's sentences.

use squall_history::{Value, plain};

use crate::text::cut;

/// Describes a successful operation, given its function and value, as the rest of a sentence about
/// its client: `took job 4`. `None` selects the generic wording.
pub type Wording = fn(&str, &Value) -> Option<String>;

/// Formats a value, truncated to 60 characters.
#[must_use]
pub fn short(value: &Value) -> String {
    let text = match value.as_text() {
        Some(text) => text.to_owned(),
        None if value.is_nil() => "nothing".to_owned(),
        None => value.to_json(),
    };
    plain(&cut(&text, 60)).into_owned()
}

/// Formats a key. Names appear as they are, and numbers get the prefix `key`.
#[must_use]
pub fn key_name(key: &Value) -> String {
    match key.as_text() {
        Some(_) => short(key),
        None => format!("key {}", short(key)),
    }
}

/// Formats a field of a map, unless it is missing or nil.
#[must_use]
pub fn field(value: &Value, name: &str) -> Option<String> {
    value.get(name).filter(|field| !field.is_nil()).map(short)
}

/// Formats values as a comma-separated list.
#[must_use]
pub fn list(values: &[Value]) -> String {
    values.iter().map(short).collect::<Vec<_>>().join(", ")
}
