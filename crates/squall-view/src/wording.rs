//! Helpers for describing operations in the page's sentences.

use squall_history::{Value, escape_for_display};

use crate::text::truncate;

/// Describes a successful operation, given its function and value, as the rest of a sentence about
/// its client: `took job 4`. `None` selects the generic wording.
pub type Wording = fn(&str, &Value) -> Option<String>;

/// Formats a value, truncated to 60 characters.
#[must_use]
pub fn format_truncated(value: &Value) -> String {
    let text = match value.as_text() {
        Some(text) => text.to_owned(),
        None if value.is_nil() => "nothing".to_owned(),
        None => value.to_json(),
    };
    escape_for_display(&truncate(&text, 60)).into_owned()
}

/// Like [`format_truncated`], but an empty text appears as `""`.
pub(crate) fn format_stored(value: &Value) -> String {
    if value.as_text() == Some("") { "\"\"".to_owned() } else { format_truncated(value) }
}

/// Formats a key. Names appear as they are, and numbers get the prefix `key`.
#[must_use]
pub fn key_name(key: &Value) -> String {
    match key.as_text() {
        Some(_) => format_stored(key),
        None => format!("key {}", format_truncated(key)),
    }
}

/// Formats a field of a map, unless it is missing or nil.
#[must_use]
pub fn format_field(value: &Value, name: &str) -> Option<String> {
    value.get(name).filter(|field| !field.is_nil()).map(format_truncated)
}

/// Formats values as a comma-separated list.
#[must_use]
pub fn format_list(values: &[Value]) -> String {
    values.iter().map(format_truncated).collect::<Vec<_>>().join(", ")
}
