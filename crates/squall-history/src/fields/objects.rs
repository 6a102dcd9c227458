//! Flattens requests and responses that are nested objects.
//!
//! | input | interpretation |
//! |---|---|
//! | `"params":{"key":"x","value":1}` | `"key":"x","input":1` |
//! | `"result":{"ok":true,"value":5}` | `"ok":true,"output":5` |
//! | `"response":{"acquired":false}` | `"acquired":false` |
//!
//! An object with any other field is left unchanged, since it may be the value itself.

use super::arguments::is_cas_field;
use super::existence::is_existence_flag;
use super::invocations::QUERY_FUNCTIONS;
use super::keys::{KEY_FIELDS, has_keys, unkeyed_value};
use super::outcomes::LoggedOutcome;
use super::results::{ARGUMENT_FIELDS, RESULT_FIELDS, TOKEN_FIELDS};
use crate::event::{self, Event, History, Name};
use crate::jsonl::pair_value_with_key;
use crate::value::Value;

/// Field names for a request object. A number in such a field is a request ID instead.
const REQUEST_FIELDS: [&str; 5] = ["request", "req", "params", "parameters", "payload"];
/// Field names for the value inside an object.
const VALUE_FIELDS: [&str; 5] = ["value", "val", "v", "data", "result"];

/// Field names for a generated ID inside an object.
const ID_FIELDS: [&str; 3] = ["id", "uuid", "uid"];

/// The fields of an object, sorted by role.
#[derive(Default)]
struct ObjectFields {
    key: Option<Value>,
    value: Option<Value>,
    others: Vec<(Name, Value)>,
}

impl ObjectFields {
    /// Classifies an object's fields, or returns `None` if one is unrecognized. A response may have
    /// unrecognized fields next to its value, unless the history's values are themselves objects.
    fn classify(object: &Value, (f, is_answer, are_maps): (&str, bool, bool)) -> Option<Self> {
        let Value::Map(pairs) = object else { return None };
        let gives_id = is_answer && ["generate", "next"].contains(&f);
        let is_value =
            |name: &str| VALUE_FIELDS.contains(&name) || gives_id && ID_FIELDS.contains(&name);
        let is_named = |name: &str| is_value(name) || TOKEN_FIELDS.contains(&name);
        let named = pairs.iter().filter(|(name, _)| name.as_text().is_some_and(is_named));
        let is_open = is_answer && !are_maps && named.count() == 1;
        let mut members = Self::default();
        for (name, value) in pairs.iter() {
            let name = name.as_text()?;
            let place = if name == "key" || KEY_FIELDS.contains(&name) {
                &mut members.key
            } else if is_value(name) {
                &mut members.value
            } else if is_open
                || !is_answer && is_cas_field(name)
                || is_answer
                    && (LoggedOutcome::from_field(name, value).is_some()
                        || TOKEN_FIELDS.contains(&name)
                        || is_existence_flag(name))
            {
                members.others.push((event::to_name(name), value.clone()));
                continue;
            } else {
                return None;
            };
            if place.replace(value.clone()).is_some() {
                return None;
            }
        }
        Some(members)
    }
}

/// Flattens the request and response objects of all events.
pub(super) fn flatten_objects(history: &mut History) {
    let mut are_keyed = has_keys(history);
    let writes_map = |event: &Event| {
        let is_map = |value: &Value| matches!(value, Value::Map(_));
        !QUERY_FUNCTIONS.contains(&&*event.f) && is_map(unkeyed_value(event, are_keyed))
    };
    let are_maps = history.events.iter().any(writes_map);
    for event in history.events.iter_mut().filter(|event| event.process.is_client()) {
        are_keyed |= flatten_event(event, are_keyed, are_maps);
    }
    if are_keyed && history.header.check.is_nil() {
        history.header.check = Value::map([("independent".into(), true.into())]);
    }
}

/// Flattens the objects of one event. Returns whether one of them contained the key.
fn flatten_event(event: &mut Event, are_keyed: bool, are_maps: bool) -> bool {
    let mut has_key = false;
    for at in (0..event.other.len()).rev() {
        let (name, object) = &event.other[at];
        let is_answer = RESULT_FIELDS.contains(&&**name);
        if !is_answer && !REQUEST_FIELDS.contains(&&**name) && !ARGUMENT_FIELDS.contains(&&**name) {
            continue;
        }
        let members = ObjectFields::classify(object, (&event.f, is_answer, are_maps));
        let Some(ObjectFields { key, value, others }) = members else { continue };
        let name = if is_answer { "output" } else { "input" };
        let value = value.map(|value| (Name::from(name), value));
        // Splice in place, since the last field may be a marker; see `spans::mark_untyped`.
        event.other.splice(at..=at, others.into_iter().chain(value));
        let is_paired = are_keyed && event.value.as_pair().is_some();
        if let Some(key) = key.filter(|_| !is_answer && !is_paired && !has_key) {
            has_key = pair_value_with_key(event, key);
        }
    }
    has_key
}
