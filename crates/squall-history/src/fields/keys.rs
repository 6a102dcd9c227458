//! Recognizes keys under field names other than `key`.

use squall_collections::{SortedMap, SortedSet};

use super::outcomes::{LoggedOutcome, normalize_name};
use crate::event::{Event, History, Kind, Name};
use crate::event_fields::is_transaction_step;
use crate::jsonl::pair_value_with_key;
use crate::value::Value;

/// Field names for the key of an operation.
pub(super) const KEY_FIELDS: [&str; 11] = [
    "k", "object", "obj", "register", "account", "topic", "queue", "lock", "resource", "bucket",
    "name",
];

/// Pairs each value with its key, taken from a nonstandard field or from the value itself.
pub(super) fn normalize_keys(history: &mut History) {
    if !history.header.check.is_nil() {
        return;
    }
    let is_taken = unpack_key_value_objects(&mut history.events)
        || find_key_field(&history.events).is_some_and(|name| {
            pair_values_with_keys(&mut history.events, name);
            true
        });
    if is_taken {
        history.header.check = Value::map([("independent".into(), true.into())]);
    }
}

/// Returns whether each value is a pair that starts with its key.
pub(super) fn has_keys(history: &History) -> bool {
    history.header.check.get("independent") == Some(&Value::Bool(true))
}

/// Returns an event's value without its key.
pub(super) fn unkeyed_value(event: &Event, are_keyed: bool) -> &Value {
    event.value.as_pair().filter(|_| are_keyed).map_or(&event.value, |(_, inner)| inner)
}

/// Replaces an event's value, keeping its key.
pub(super) fn set_unkeyed_value(event: &mut Event, are_keyed: bool, inner: Value) {
    event.value = match event.value.as_pair().filter(|_| are_keyed) {
        Some((key, _)) => Value::list([key.clone(), inner]),
        None => inner,
    };
}

/// Field names that often, but not always, hold a key.
const LIKELY_KEY_FIELDS: [&str; 27] = [
    "element",
    "elem",
    "member",
    "product",
    "target",
    "var",
    "variable",
    "reg",
    "table",
    "item",
    "row",
    "column",
    "field",
    "path",
    "file",
    "room",
    "partition",
    "shard",
    "slot",
    "cell",
    "record",
    "doc",
    "document",
    "entity",
    "id",
    "key_name",
    "keyName",
];

/// Field names that never hold a key.
const NON_KEY_FIELDS: [&str; 18] = [
    "host",
    "hostname",
    "server",
    "node",
    "addr",
    "address",
    "endpoint",
    "replica",
    "region",
    "zone",
    "level",
    "logger",
    "msg",
    "message",
    "thread",
    "connection",
    "trace_id",
    "input",
];

/// Finds a field that may hold keys. Returns its name and a copy of the history keyed by it, or
/// `None` if there is no such field.
#[must_use]
pub fn keyed_by_any_field(history: &History) -> Option<(Name, History)> {
    keyed_by_field(history, |_| true)
}

/// Like [`keyed_by_any_field`], but considers only field names that usually hold keys.
#[must_use]
pub fn keyed_by_common_field(history: &History) -> Option<(Name, History)> {
    keyed_by_field(history, |name| LIKELY_KEY_FIELDS.contains(&name))
}

fn keyed_by_field(history: &History, is_it: fn(&str) -> bool) -> Option<(Name, History)> {
    let is_request = |event: &&Event| event.kind == Kind::Invoke && event.process.is_client();
    let first = history.events.iter().find(is_request)?;
    let mut names = first.other.iter().map(|(name, _)| name).filter(|name| is_it(name));
    let name = names.find(|name| is_likely_key_field(&history.events, name))?.clone();
    let mut history = history.clone();
    pair_values_with_keys(&mut history.events, &name);
    history.header.check = Value::map([("independent".into(), true.into())]);
    Some((name, history))
}

fn is_likely_key_field(events: &[Event], name: &str) -> bool {
    let requests = || events.iter().filter(|it| it.kind == Kind::Invoke && it.process.is_client());
    let object = |event: &'_ Event| {
        event.other.iter().find(|(field, _)| field == name).map(|(_, value)| value.clone())
    };
    let Some(objects) = requests().map(object).collect::<Option<Vec<_>>>() else { return false };
    let different: SortedSet<_> = objects.iter().collect();
    if different.len() < 2 || different.len() == objects.len() {
        return false;
    }
    if LIKELY_KEY_FIELDS.contains(&name) {
        return true;
    }
    // Be stricter with unknown names: a field that is constant per client describes the client, and
    // a number may be a counter.
    let by_client: SortedSet<_> = requests().map(|event| &event.process).zip(&objects).collect();
    let clients: SortedSet<_> = requests().map(|event| &event.process).collect();
    let names = || different.iter().all(|object| object.as_text().is_some());
    let is_named_so = ["id", "key", "name"].iter().any(|end| normalize_name(name).ends_with(end));
    by_client.len() > clients.len()
        && (is_named_so || names())
        && !NON_KEY_FIELDS.contains(&name)
        && LoggedOutcome::from_field(name, &Value::Nil).is_none()
}

/// Returns the field that holds the keys. Some value must repeat, since a field with unique values
/// is a request ID.
fn find_key_field(events: &[Event]) -> Option<&'static str> {
    let invocations =
        events.iter().filter(|event| event.kind == Kind::Invoke && event.process.is_client());
    let mut fields = KEY_FIELDS.map(|name| (name, 0, SortedSet::new()));
    for event in invocations {
        let steps = event.value.as_list().unwrap_or_default();
        if event.f == "txn" || !steps.is_empty() && steps.iter().all(is_transaction_step) {
            return None;
        }
        for (name, count, different) in &mut fields {
            if let Some((_, value)) = event.other.iter().find(|(field, _)| field == name) {
                *count += 1;
                different.insert(value);
            }
        }
    }
    let mut fields = fields.into_iter();
    fields.find(|(_, count, different)| *count > different.len()).map(|(name, ..)| name)
}

fn pair_values_with_keys(events: &mut [Event], name: &str) {
    for event in events.iter_mut().filter(|event| event.process.is_client()) {
        if let Some(at) = event.other.iter().position(|(field, _)| *field == name) {
            let (_, key) = event.other.remove(at);
            pair_value_with_key(event, key);
        }
    }
}

/// Converts values such as `{"key":"x","value":1}` to pairs, if all invocations have that shape.
fn unpack_key_value_objects(events: &mut [Event]) -> bool {
    let parts = |value: &Value| -> Option<(Value, Value)> {
        let pairs: SortedMap<&str, &Value> = value
            .as_pairs()?
            .into_iter()
            .map(|(name, value)| Some((name.as_text()?, value)))
            .collect::<Option<_>>()?;
        let has_others = pairs.keys().any(|name| !["key", "k", "value", "v", "val"].contains(name));
        let key = pairs.get("key").or(pairs.get("k")).filter(|_| !has_others)?;
        let value = ["value", "v", "val"].iter().find_map(|name| pairs.get(name));
        Some(((*key).clone(), value.map_or(Value::Nil, |value| (*value).clone())))
    };
    let mut requests = events
        .iter()
        .filter(|event| event.kind == Kind::Invoke && event.process.is_client())
        .peekable();
    if requests.peek().is_none() || !requests.all(|event| parts(&event.value).is_some()) {
        return false;
    }
    for event in events.iter_mut().filter(|event| event.process.is_client()) {
        if let Some((key, value)) = parts(&event.value) {
            event.value = value;
            pair_value_with_key(event, key);
        }
    }
    true
}
