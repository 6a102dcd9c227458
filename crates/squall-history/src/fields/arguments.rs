//! Recognizes arguments under nonstandard field names.
//!
//! | input | interpretation |
//! |---|---|
//! | `write` with `"data":1`, `add` with `"element":1` | `"input":1` |
//! | `cas` with `"expected":1,"new":2`, or `"from":1,"to":2` | `"value":[1,2]` |
//! | `cas` with `"expected":1,"value":2` | `"value":[1,2]` |
//! | `dequeue` that got `"item":1` | `"output":1` |

use super::answers::{ANSWERS, ARGUMENTS};
use super::asked::ASKING;
use super::endings::{Objection, is_called};
use super::keys::{has_keys, inner, set_inner};
use crate::event::{Event, History, Kind};
use crate::value::Value;

/// Functions that take a value.
const TAKING: [&str; 10] =
    ["write", "w", "set", "put", "append", "add", "broadcast", "enqueue", "remove", "contains"];
/// Field names for a value. In a read, `message` is ignored because it may be a log message.
const VALUES: [&str; 12] = [
    "val", "v", "data", "amount", "delta", "newvalue", "new", "payload", "content", "body",
    "number", "message",
];
/// Field names that hold either the value or, if there is a separate value, the key, as in `set`
/// with `"item":"pears","val":1`.
const OBJECTS: [&str; 4] = ["item", "element", "elem", "member"];
/// Field names for the expected value of a compare-and-set.
const EXPECTED: [&str; 9] =
    ["expected", "expect", "old", "oldvalue", "from", "before", "previous", "prev", "compare"];
/// Field names for the new value of a compare-and-set.
const NEW: [&str; 7] = ["new", "newvalue", "to", "after", "desired", "swap", "next"];

/// A temporary field that marks a missing value until [`take`] removes it.
const MISSING: &str = "no value";

/// Marks a single-line operation that has no `value` field. The program may have omitted a zero or
/// empty value.
pub(crate) fn mark_missing(event: &mut Event) {
    event.other.insert(0, (MISSING.into(), Value::Nil));
}

/// Fills in missing values from fields with nonstandard names.
///
/// # Errors
/// Returns the position of the first operation that needs an argument but has none.
pub(super) fn take(history: &mut History) -> Result<(), usize> {
    let are_keyed = has_keys(history);
    let mut clients = history.events.iter().filter(|event| event.process.is_client());
    let are_whole = clients.next().is_some_and(|event| event.kind != Kind::Invoke);
    let is_value = value_field(&history.events, are_keyed);
    let clients = history.events.iter_mut().filter(|event| event.process.is_client());
    let is_asked = |event: &Event| event.kind == Kind::Invoke || are_whole;
    for event in clients.filter(|it| is_asked(it) || ASKING.contains(&&*it.f)) {
        if event.other.is_empty() {
            continue;
        }
        if ASKING.contains(&&*event.f) {
            name_answer(event, are_keyed, is_value);
        } else if event.f == "cas" {
            pair_compared(event, are_keyed);
        } else if TAKING.contains(&&*event.f) && inner(event, are_keyed).is_nil() {
            name_value(event, is_value);
        }
    }
    let mut first = None;
    for (place, event) in history.events.iter_mut().enumerate() {
        if event.other.first().is_none_or(|(name, _)| name != MISSING) {
            continue;
        }
        event.other.remove(0);
        let is_given = event.other.iter().any(|(name, _)| ARGUMENTS.contains(&&**name));
        if TAKING.contains(&&*event.f) && !is_given && Objection::of(event).is_none() {
            first.get_or_insert(place);
        }
    }
    first.map_or(Ok(()), Err)
}

fn place(event: &Event, names: &[&str]) -> Option<usize> {
    event.other.iter().position(|(name, _)| is_called(name, names))
}

/// Returns a predicate for the fields that hold values. If any operation has a separate value next
/// to a field such as `item`, that field is treated as a key throughout.
fn value_field(events: &[Event], are_keyed: bool) -> fn(&str) -> bool {
    let has_object = |event: &Event| {
        let is_other: fn(&str) -> bool = match &*event.f {
            "write" | "w" | "set" | "put" | "append" => is_plain_value,
            "add" => |name| is_called(name, &["amount", "delta"]),
            _ => return false,
        };
        let is_given = event.f != "add" && !inner(event, are_keyed).is_nil();
        place(event, &OBJECTS).is_some()
            && (is_given || event.other.iter().any(|(name, _)| is_other(name)))
    };
    let mut clients = events.iter().filter(|event| event.process.is_client());
    if clients.any(has_object) {
        is_plain_value
    } else {
        |name| is_plain_value(name) || is_called(name, &OBJECTS)
    }
}

/// Returns whether a field always holds a value, never a key.
fn is_plain_value(name: &str) -> bool {
    is_called(name, &VALUES)
}

fn name_value(event: &mut Event, is_value: fn(&str) -> bool) {
    let is_named = event.other.iter().any(|(name, _)| ARGUMENTS.contains(&&**name));
    let value = event.other.iter().position(|(name, _)| is_value(name));
    if let Some(at) = value.filter(|_| !is_named) {
        event.other[at].0 = "input".into();
    }
}

/// Recognizes a read's result under the field names that writes use for their arguments.
fn name_answer(event: &mut Event, are_keyed: bool, is_value: fn(&str) -> bool) {
    if event.kind != Kind::Ok || !inner(event, are_keyed).is_nil() {
        return;
    }
    let is_named = event.other.iter().any(|(name, _)| ANSWERS.contains(&&**name));
    let is_answer = |name: &str| is_value(name) && !is_called(name, &["message"]);
    let value = event.other.iter().position(|(name, _)| is_answer(name));
    if let Some(at) = value.filter(|_| !is_named) {
        event.other[at].0 = "output".into();
    }
}

fn pair_compared(event: &mut Event, are_keyed: bool) {
    let Some(at) = place(event, &EXPECTED) else { return };
    let given = inner(event, are_keyed).clone();
    let new = place(event, &NEW);
    let new = match new {
        Some(new) => event.other[new].1.clone(),
        None if given.is_nil() || given.as_pair().is_some() => return,
        None => given,
    };
    let both = Value::list([event.other[at].1.clone(), new]);
    set_inner(event, are_keyed, both);
    event.other.retain(|(name, _)| !is_compared(name));
}

/// Returns whether a field holds the expected or new value of a compare-and-set.
pub(super) fn is_compared(name: &str) -> bool {
    is_called(name, &EXPECTED) || is_called(name, &NEW)
}
