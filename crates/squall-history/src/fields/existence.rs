//! Interprets fields that report whether a key or element exists.
//!
//! | input | interpretation |
//! |---|---|
//! | `get` with `"value":"","found":false`, as in Go | refused: `key-does-not-exist` |
//! | `dequeue` with `"found":false` | nil |
//! | `delete` with `"deleted":true` | `true` |
//! | `delete` with `"value":""` | no result |

use super::keys::{has_keys, set_unkeyed_value, unkeyed_value};
use super::outcomes::matches_name;
use crate::event::{Event, History, Kind, Name};
use crate::value::Value;

/// Fields that report whether a key or element existed.
const EXISTENCE_FLAGS: [&str; 8] =
    ["found", "isfound", "exists", "existed", "present", "hit", "deleted", "removed"];
/// Fields that report whether a key or element was created.
const CREATION_FLAGS: [&str; 4] = ["created", "inserted", "added", "stored"];

/// Returns whether a field reports existence or creation.
pub(super) fn is_existence_flag(field: &str) -> bool {
    matches_name(field, &EXISTENCE_FLAGS) || matches_name(field, &CREATION_FLAGS)
}

/// Converts existence and creation flags into results.
pub(super) fn normalize_existence_flags(history: &mut History) {
    let are_keyed = has_keys(history);
    let is_answer = |event: &&mut Event| event.kind == Kind::Ok && event.process.is_client();
    for event in history.events.iter_mut().filter(is_answer) {
        normalize_event(event, are_keyed);
    }
}

fn normalize_event(event: &mut Event, are_keyed: bool) {
    let names: &[&str] = match &*event.f {
        "read" | "r" | "get" | "peek" | "dequeue" | "delete" | "remove" | "contains" => {
            &EXISTENCE_FLAGS
        }
        "put-if-absent" => &CREATION_FLAGS,
        _ => return,
    };
    if event.f == "delete" && unkeyed_value(event, are_keyed).as_text() == Some("") {
        set_unkeyed_value(event, are_keyed, Value::Nil);
    }
    let is_it = |(name, value): &(Name, Value)| {
        matches!(value, Value::Bool(_)) && matches_name(name, names)
    };
    let Some(at) = event.other.iter().position(is_it) else { return };
    match &*event.f {
        "read" | "r" | "get" | "peek" | "dequeue" => {
            // A non-empty value with `"hit":false` may be the result of a cache miss.
            let is_empty = match unkeyed_value(event, are_keyed) {
                Value::Nil | Value::Int(0) | Value::Bool(false) => true,
                value => value.as_text() == Some(""),
            };
            let was_there = event.other[at].1 == Value::Bool(true);
            if was_there || is_empty {
                event.other.remove(at);
            }
            if was_there || !is_empty {
                return;
            }
            set_unkeyed_value(event, are_keyed, Value::Nil);
            if !matches!(&*event.f, "peek" | "dequeue") {
                event.kind = Kind::Fail;
                event.error = Some("key-does-not-exist".into());
            }
        }
        _ => event.other[at].0 = "output".into(),
    }
}
