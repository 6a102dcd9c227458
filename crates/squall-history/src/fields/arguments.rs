//! Recognizes arguments under nonstandard field names.
//!
//! | input | interpretation |
//! |---|---|
//! | `write` with `"data":1`, `add` with `"element":1` | `"input":1` |
//! | `cas` with `"expected":1,"new":2`, or `"from":1,"to":2` | `"value":[1,2]` |
//! | `cas` with `"expected":1,"value":2` | `"value":[1,2]` |
//! | `dequeue` that got `"item":1` | `"output":1` |

use super::invocations::QUERY_FUNCTIONS;
use super::keys::{has_keys, set_unkeyed_value, unkeyed_value};
use super::outcomes::{FailureField, matches_name};
use super::results::{ARGUMENT_FIELDS, RESULT_FIELDS};
use crate::event::{Event, History, Kind};
use crate::value::Value;

/// Functions that take a value.
const VALUE_FUNCTIONS: [&str; 10] =
    ["write", "w", "set", "put", "append", "add", "broadcast", "enqueue", "remove", "contains"];
/// Field names for a value. In a read, `message` is ignored because it may be a log message.
const VALUE_FIELDS: [&str; 12] = [
    "val", "v", "data", "amount", "delta", "newvalue", "new", "payload", "content", "body",
    "number", "message",
];
/// Field names that hold either the value or, if there is a separate value, the key, as in `set`
/// with `"item":"pears","val":1`.
const VALUE_OR_KEY_FIELDS: [&str; 4] = ["item", "element", "elem", "member"];
/// Field names for the expected value of a compare-and-set.
const CAS_EXPECTED_FIELDS: [&str; 9] =
    ["expected", "expect", "old", "oldvalue", "from", "before", "previous", "prev", "compare"];
/// Field names for the new value of a compare-and-set.
const CAS_NEW_FIELDS: [&str; 7] = ["new", "newvalue", "to", "after", "desired", "swap", "next"];

/// A temporary field that marks a missing value until [`normalize_arguments`] removes it.
const MISSING_MARKER: &str = "no value";

/// Marks a single-line operation that has no `value` field. The program may have omitted a zero or
/// empty value.
pub(crate) fn mark_missing_value(event: &mut Event) {
    event.other.insert(0, (MISSING_MARKER.into(), Value::Nil));
}

/// Fills in missing values from fields with nonstandard names.
///
/// # Errors
/// Returns the position of the first operation that needs an argument but has none.
pub(super) fn normalize_arguments(history: &mut History) -> Result<(), usize> {
    let are_keyed = has_keys(history);
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    let are_whole = clients.next().is_some_and(|event| event.kind != Kind::Invoke);
    let is_value = value_field_predicate(&history.events, are_keyed);
    let clients = history.events.iter_mut().filter(|event| event.process.is_client());
    let is_request = |event: &Event| event.kind == Kind::Invoke || are_whole;
    for event in clients.filter(|it| is_request(it) || QUERY_FUNCTIONS.contains(&&*it.f)) {
        if event.other.is_empty() {
            continue;
        }
        if QUERY_FUNCTIONS.contains(&&*event.f) {
            rename_result_field(event, are_keyed, is_value);
        } else if event.f == "cas" {
            pair_cas_arguments(event, are_keyed);
        } else if VALUE_FUNCTIONS.contains(&&*event.f) && unkeyed_value(event, are_keyed).is_nil() {
            rename_argument_field(event, is_value);
        }
    }
    let mut first = None;
    for (place, event) in history.events.iter_mut().enumerate() {
        if event.other.first().is_none_or(|(name, _)| name != MISSING_MARKER) {
            continue;
        }
        event.other.remove(0);
        let is_given = event.other.iter().any(|(name, _)| ARGUMENT_FIELDS.contains(&&**name));
        if VALUE_FUNCTIONS.contains(&&*event.f) && !is_given && FailureField::find(event).is_none()
        {
            first.get_or_insert(place);
        }
    }
    first.map_or(Ok(()), Err)
}

fn find_field(event: &Event, names: &[&str]) -> Option<usize> {
    event.other.iter().position(|(name, _)| matches_name(name, names))
}

/// Returns a predicate for the fields that hold values. If any operation has a separate value next
/// to a field such as `item`, that field is treated as a key throughout.
fn value_field_predicate(events: &[Event], are_keyed: bool) -> fn(&str) -> bool {
    let has_object = |event: &Event| {
        let is_other: fn(&str) -> bool = match &*event.f {
            "write" | "w" | "set" | "put" | "append" => is_value_only_field,
            "add" => |name| matches_name(name, &["amount", "delta"]),
            _ => return false,
        };
        let is_given = event.f != "add" && !unkeyed_value(event, are_keyed).is_nil();
        find_field(event, &VALUE_OR_KEY_FIELDS).is_some()
            && (is_given || event.other.iter().any(|(name, _)| is_other(name)))
    };
    let mut clients = events.iter().filter(|event| event.process.is_client());
    if clients.any(has_object) {
        is_value_only_field
    } else {
        |name| is_value_only_field(name) || matches_name(name, &VALUE_OR_KEY_FIELDS)
    }
}

/// Returns whether a field always holds a value, never a key.
fn is_value_only_field(name: &str) -> bool {
    matches_name(name, &VALUE_FIELDS)
}

fn rename_argument_field(event: &mut Event, is_value: fn(&str) -> bool) {
    let is_named = event.other.iter().any(|(name, _)| ARGUMENT_FIELDS.contains(&&**name));
    let value = event.other.iter().position(|(name, _)| is_value(name));
    if let Some(at) = value.filter(|_| !is_named) {
        event.other[at].0 = "input".into();
    }
}

/// Recognizes a read's result under the field names that writes use for their arguments.
fn rename_result_field(event: &mut Event, are_keyed: bool, is_value: fn(&str) -> bool) {
    if event.kind != Kind::Ok || !unkeyed_value(event, are_keyed).is_nil() {
        return;
    }
    let is_named = event.other.iter().any(|(name, _)| RESULT_FIELDS.contains(&&**name));
    let is_answer = |name: &str| is_value(name) && !matches_name(name, &["message"]);
    let value = event.other.iter().position(|(name, _)| is_answer(name));
    if let Some(at) = value.filter(|_| !is_named) {
        event.other[at].0 = "output".into();
    }
}

fn pair_cas_arguments(event: &mut Event, are_keyed: bool) {
    let Some(at) = find_field(event, &CAS_EXPECTED_FIELDS) else { return };
    let given = unkeyed_value(event, are_keyed).clone();
    let new = find_field(event, &CAS_NEW_FIELDS);
    let new = match new {
        Some(new) => event.other[new].1.clone(),
        None if given.is_nil() || given.as_pair().is_some() => return,
        None => given,
    };
    let both = Value::list([event.other[at].1.clone(), new]);
    set_unkeyed_value(event, are_keyed, both);
    event.other.retain(|(name, _)| !is_cas_field(name));
}

/// Returns whether a field holds the expected or new value of a compare-and-set.
pub(super) fn is_cas_field(name: &str) -> bool {
    matches_name(name, &CAS_EXPECTED_FIELDS) || matches_name(name, &CAS_NEW_FIELDS)
}
