//! Interprets lock operations whose value is an object.
//!
//! | input | interpretation |
//! |---|---|
//! | `acquire {"lock":"L","client":"a"}` | `acquire ["L",null]` |
//! | `acquire {"client":"a"}` | `acquire` of the only lock |
//! | `ok` with `{"lock":"L","token":7}` | `acquire ["L",7]` |
//!
//! The client is taken from `process`, or from the object if `process` is missing.

use super::keys::KEY_FIELDS;
use super::results::TOKEN_FIELDS;
use crate::event::{Event, History, Kind, Process};
use crate::event_fields::{self, PROCESS_FIELDS};
use crate::jsonl::pair_value_with_key;
use crate::value::Value;

/// Field names for the duration of a lease.
const LEASE_FIELDS: [&str; 6] = ["ttl", "ttl_ms", "lease", "lease_ms", "timeout", "timeout_ms"];

/// The fields of a lock operation's object.
#[derive(Default)]
struct LockFields {
    lock: Option<Value>,
    client: Option<Value>,
    token: Option<Value>,
}

impl LockFields {
    /// Parses the object. Returns `None` if it has any other field.
    fn from_value(value: &Value) -> Option<Self> {
        let Value::Map(members) = value else { return None };
        let mut given = Self::default();
        for (name, value) in members.iter() {
            let name = name.as_text()?;
            let place = if KEY_FIELDS.contains(&name) || name == "key" {
                &mut given.lock
            } else if PROCESS_FIELDS.contains(&name) || name == "holder" {
                &mut given.client
            } else if TOKEN_FIELDS.contains(&name) {
                &mut given.token
            } else if LEASE_FIELDS.contains(&name) {
                continue;
            } else {
                return None;
            };
            if place.replace(value.clone()).is_some() {
                return None;
            }
        }
        Some(given)
    }
}

/// Replaces each object with the lock's name and token.
pub(super) fn normalize_locks(history: &mut History) {
    let is_lock = |event: &Event| {
        event.process.is_client() && matches!(&*event.f, "acquire" | "release" | "try-acquire")
    };
    let has_object = |event: &Event| matches!(event.value, Value::Map(_));
    let first = history.events.iter().find(|event| event.process.is_client());
    if !first.is_some_and(|event| is_lock(event) && has_object(event)) {
        return;
    }
    let all = history.events.iter().filter(|event| is_lock(event) && has_object(event));
    let Some(all) =
        all.map(|event| LockFields::from_value(&event.value)).collect::<Option<Vec<_>>>()
    else {
        return;
    };
    let has_names = all.iter().any(|given| given.lock.is_some());
    for event in history.events.iter_mut().filter(|event| is_lock(event)) {
        let Some(LockFields { lock, client, token }) = LockFields::from_value(&event.value) else {
            continue;
        };
        if event.process == Process::Missing
            && let Some(client) = client.as_ref().and_then(event_fields::parse_process)
        {
            event.process = client;
        }
        event.value = token.filter(|_| event.kind == Kind::Ok).unwrap_or_default();
        if has_names {
            pair_value_with_key(event, lock.unwrap_or_default());
        }
    }
    if has_names {
        history.header.check = Value::map([("independent".into(), true.into())]);
    }
}
