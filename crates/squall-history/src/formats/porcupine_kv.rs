//! The key-value logs in Porcupine's tests: one EDN map per line, with a `:key` field.
//!
//! ```edn
//! {:process 0, :type :invoke, :f :append, :key "1", :value "x 0 0 y"}
//! {:process 0, :type :ok, :f :append, :key "1", :value "x 0 0 y"}
//! ```
//!
//! They are parsed as ordinary EDN, and each value is paired with its key. A missing key reads as
//! the empty string, which is every key's initial value.

use crate::value::Value;

/// Returns whether `text` appears to be in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    let text = text.trim_ascii_start();
    let line = text.split(|&b| b == b'\n').next().unwrap_or_default();
    // Avoid parsing a vector, which may hold an entire large history on one line.
    if !line.starts_with(b"{") && !line.starts_with(b"#") {
        return false;
    }
    let Ok(Value::Map(pairs)) = Value::from_edn(line) else { return false };
    let get = |key: &str| pairs.iter().find(|(known, _)| known.as_text() == Some(key));
    let function = get("f").and_then(|(_, f)| f.as_text());
    // Other tools' register histories may also have a key field, but their nil reads mean an
    // unknown result.
    let is_store = function.is_some_and(|f| ["get", "put", "append"].contains(&f));
    get("type").is_some() && get("key").is_some() && is_store
}
