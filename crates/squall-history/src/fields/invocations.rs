//! Reconstructs the invocation of a single-line operation whose value contains its result.
//!
//! | input | argument |
//! |---|---|
//! | `read 1`, `dequeue 1` | nothing |
//! | `acquire true`, `acquire 7` of the lock in a field `key` | nothing, or the lock |
//! | `contains [1,true]` | `1` |
//! | `[["r","x",1]]` | `[["r","x",null]]` |
//! | `[["send","k",[0,7]]]` | `[["send","k",7]]` |
//! | `[["poll",{"k":[[0,7]]}]]` | `[["poll"]]` |

use squall_collections::SortedMap;

use super::keys::{KEY_FIELDS, unkeyed_value};
use super::results::{find_result_field, returns_argument_and_result};
use crate::event::{Event, Kind, Process};
use crate::event_fields::is_transaction_step;
use crate::value::Value;

/// Functions that return a result and take no argument other than a key.
pub(super) const QUERY_FUNCTIONS: [&str; 11] = [
    "read",
    "get",
    "r",
    "peek",
    "dequeue",
    "next",
    "ts",
    "generate",
    "leader",
    "online",
    "dead_letters",
];

/// The conventions for interpreting the values in one file.
pub(super) struct ValueConventions {
    has_keys: bool,
    /// Whether the number in an `acquire` is a fencing token rather than a name.
    has_tokens: bool,
}

impl ValueConventions {
    /// # Errors
    /// Returns the position of the first operation whose value could be either its argument or its
    /// result, with a hint.
    pub(super) fn infer(events: &[Event], has_keys: bool) -> Result<Self, (usize, String)> {
        let conventions = Self { has_keys, has_tokens: has_fencing_tokens(events, has_keys)? };
        let has_one_value = |event: &Event| {
            event.kind == Kind::Ok
                && returns_argument_and_result(&event.f)
                && find_result_field(event).is_none()
                && !event.value.is_nil()
                && unkeyed_value(event, conventions.has_keys).as_pair().is_none()
        };
        match events.iter().position(has_one_value) {
            Some(place) => Err((place, ambiguous_value_hint(&events[place]))),
            None => Ok(conventions),
        }
    }

    /// Reconstructs an invocation from its completion, as far as possible.
    pub(super) fn reconstruct_invocation(&self, event: &Event) -> Event {
        let inner = unkeyed_value(event, self.has_keys);
        let steps = event.value.as_list().filter(|steps| steps.iter().all(is_transaction_step));
        let given = match steps {
            Some(steps) if !steps.is_empty() => None,
            // If the result has its own field, the value is the argument.
            _ if find_result_field(event).is_some() => Some(inner.clone()),
            _ if QUERY_FUNCTIONS.contains(&&*event.f) || self.is_result(&event.f, inner) => {
                Some(Value::Nil)
            }
            _ if returns_argument_and_result(&event.f) => {
                Some(inner.as_pair().map_or(inner, |(argument, _)| argument).clone())
            }
            _ => Some(inner.clone()),
        };
        let value = match (given, event.value.as_pair()) {
            (None, _) => steps.unwrap_or_default().iter().map(without_result).collect(),
            (Some(given), Some((key, _))) if self.has_keys => Value::list([key.clone(), given]),
            (Some(given), _) => given,
        };
        let (error, exception) = (None, None);
        Event { kind: Kind::Invoke, value, error, exception, ..event.clone() }
    }

    /// Returns whether a value can only be a result, such as the success of a delete or an acquire.
    fn is_result(&self, f: &str, value: &Value) -> bool {
        match value {
            Value::Bool(_) => ["acquire", "try-acquire", "delete"].contains(&f),
            Value::Int(_) => self.has_tokens && f == "acquire",
            _ => false,
        }
    }
}

fn ambiguous_value_hint(event: &Event) -> String {
    let f = &event.f;
    format!(
        "the value of `{f}` could be its argument or its result; write both, as `input` and \
         `output`"
    )
}

/// Returns whether the numbers in `acquire` events are fencing tokens. A number that stays constant
/// for each client is the client's name instead.
fn has_fencing_tokens(events: &[Event], has_keys: bool) -> Result<bool, (usize, String)> {
    let inner = |event: &'_ Event| unkeyed_value(event, has_keys).as_int();
    let acquired = events.iter().enumerate().filter(|(_, event)| {
        event.f == "acquire" && event.kind == Kind::Ok && find_result_field(event).is_none()
    });
    let mut acquired = acquired.filter_map(|(at, event)| Some((at, event, inner(event)?)));
    let Some((place, first, number)) = acquired.next() else { return Ok(false) };
    let mut own: SortedMap<&Process, i64> = SortedMap::from([(&first.process, number)]);
    let (mut keeps, mut changes, mut differs) = (false, false, false);
    let mut is_own = first.process == Process::Client(number);
    for (_, event, other) in acquired {
        differs |= other != number;
        is_own &= event.process == Process::Client(other);
        match own.insert(&event.process, other) {
            Some(before) if before == other => keeps = true,
            Some(_) => changes = true,
            None => {}
        }
    }
    if is_own || keeps && !changes {
        return Ok(false);
    }
    // The lock's name may be in a separate field, which is read later.
    let has_name = has_keys || first.other.iter().any(|(name, _)| KEY_FIELDS.contains(&&**name));
    let is_released = events.iter().any(|event| event.f == "release" && !event.value.is_nil());
    if has_name || is_released || !differs {
        return Ok(has_name);
    }
    let hint = format!(
        "{number} could be the lock's name or its token; write \"lock\":{number} or \
         \"token\":{number}"
    );
    Err((place, hint))
}

/// Returns a transaction step without its result.
fn without_result(step: &Value) -> Value {
    let parts = step.as_list().unwrap_or_default();
    match (parts.first().and_then(Value::as_text), parts) {
        (Some("r" | "read"), [f, key, _]) => Value::list([f.clone(), key.clone(), Value::Nil]),
        (Some("poll"), [f, Value::Map(_)]) => Value::list([f.clone()]),
        (Some("send"), [f, key, sent]) => match sent.as_pair() {
            Some((Value::Int(_), message)) => {
                Value::list([f.clone(), key.clone(), message.clone()])
            }
            _ => step.clone(),
        },
        _ => step.clone(),
    }
}
