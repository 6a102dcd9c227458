//! Reads arguments and results from separate fields when `value` is missing.
//!
//! | input | interpretation |
//! |---|---|
//! | `invoke` with `"input":3` | `"value":3` |
//! | `ok` with `"output":5`, and no value or the argument again | `"value":5` |
//! | `ok` of a `write` with `"result":"stored"` | no value: a write returns none |

use squall_collections::SortedMap;

use crate::event::{Event, History, Kind, Process};
use crate::event_fields::is_transaction_step;
use crate::value::Value;

use super::keys::has_keys;
use super::outcomes::LoggedOutcome;

/// Field names for an operation's argument.
pub(super) const ARGUMENT_FIELDS: [&str; 4] = ["input", "argument", "args", "arg"];
/// Field names for an operation's result.
pub(super) const RESULT_FIELDS: [&str; 12] = [
    "result", "output", "response", "answer", "returned", "return", "ret", "res", "reply", "out",
    "resp", "data",
];
/// Functions without a result. A response of `false` means that nothing changed; any other is
/// ignored.
const VOID_FUNCTIONS: [&str; 8] =
    ["write", "w", "set", "put", "append", "add", "broadcast", "enqueue"];

/// Mutating functions whose results are significant.
const MUTATORS_WITH_RESULT: [&str; 6] =
    ["cas", "acquire", "release", "transfer", "remove", "delete"];

/// Mutating functions for which a refusal is a normal result.
const REFUSABLE_FUNCTIONS: [&str; 4] = ["cas", "acquire", "release", "transfer"];

/// Field names for a lock's fencing token.
pub(super) const TOKEN_FIELDS: [&str; 4] = ["token", "fence", "fencing_token", "fencingToken"];

/// Returns whether `name` is a known field for an argument or result.
#[must_use]
pub fn is_known_field(name: &str) -> bool {
    ARGUMENT_FIELDS.contains(&name) || RESULT_FIELDS.contains(&name)
}

/// Returns the value of a result field that was not moved into `value`, if any.
#[must_use]
pub fn leftover_result_field(event: &Event) -> Option<&Value> {
    find_field(event, &RESULT_FIELDS).map(|at| &event.other[at].1)
}

/// Returns whether the `ok` value of a function is the pair of its argument and result, as in
/// `contains [1,true]`.
#[must_use]
pub fn returns_argument_and_result(function: &str) -> bool {
    ["put-if-absent", "get-and-set", "add-and-get", "contains"].contains(&function)
}

/// Returns whether a result indicates failure, either by a known word or as an object with an
/// error. A refused lock or compare-and-set is a normal result, and is left in the value.
fn indicates_failure(function: &str, answer: &Value) -> bool {
    if let Value::Map(members) = answer {
        let is_no = |(name, value): &(Value, Value)| {
            let ending = name.as_text().and_then(|name| LoggedOutcome::from_field(name, value));
            ending.is_some_and(|ending| ending != LoggedOutcome::Done)
        };
        return members.iter().any(is_no);
    }
    let ending = match answer {
        Value::Bool(_) => None,
        answer => {
            let text = answer.as_text();
            text.and_then(LoggedOutcome::from_text)
                .or_else(|| text.and_then(|_| LoggedOutcome::from_status(answer)))
        }
    };
    match ending {
        None | Some(LoggedOutcome::Done) => false,
        Some(LoggedOutcome::Refused | LoggedOutcome::Failed) => {
            !REFUSABLE_FUNCTIONS.contains(&function)
        }
        Some(LoggedOutcome::Unknown) => true,
    }
}

/// Moves argument fields into the values of invocations.
pub(super) fn move_arguments_to_values(history: &mut History) {
    let has_keys = has_keys(history);
    let invocations = history.events.iter_mut().filter(|event| event.kind == Kind::Invoke);
    for event in invocations.filter(|event| event.process.is_client()) {
        let key = event.value.as_pair().filter(|_| has_keys);
        let is_free = key.map_or(&event.value, |(_, inner)| inner).is_nil();
        let Some(at) = find_field(event, &ARGUMENT_FIELDS).filter(|_| is_free) else { continue };
        let argument = &event.other[at].1;
        let argument = match argument.as_list() {
            // Unwrap an argument list with at most one element.
            Some(all @ ([] | [_])) if all.iter().all(|one| one.as_list().is_none()) => {
                all.first().cloned().unwrap_or_default()
            }
            _ => argument.clone(),
        };
        event.value = match key {
            Some((key, _)) => Value::list([key.clone(), argument]),
            None => argument,
        };
        event.other.remove(at);
    }
}

/// Moves result fields into the values of completions.
pub(super) fn move_results_to_values(history: &mut History) {
    if !history.events.iter().any(|event| find_result_field(event).is_some()) {
        return;
    }
    let has_keys = has_keys(history);
    // The argument of each process's last invocation.
    let mut invoked: SortedMap<Process, Value> = SortedMap::new();
    for event in history.events.iter_mut().filter(|event| event.process.is_client()) {
        if event.kind == Kind::Invoke {
            invoked.insert(event.process.clone(), event.value.clone());
        }
        let argument = invoked.get(&event.process).cloned().unwrap_or_default();
        let inner = event.value.as_pair().filter(|_| has_keys).map(|(_, inner)| inner);
        let is_free = event.value == argument || inner.unwrap_or(&event.value).is_nil();
        if event.kind == Kind::Ok
            && is_free
            && let Some(at) = find_result_field(event)
        {
            move_to_value(event, at, has_keys, &argument);
        }
    }
}

pub(super) fn find_result_field(event: &Event) -> Option<usize> {
    let is_lock = event.f.ends_with("acquire");
    find_field(event, &RESULT_FIELDS)
        .or_else(|| find_field(event, &TOKEN_FIELDS).filter(|_| is_lock))
}

fn find_field(event: &Event, names: &[&str]) -> Option<usize> {
    event.other.iter().position(|(name, _)| names.contains(&&**name))
}

/// Makes the field at index `at` the event's value, paired with the key if there is one.
fn move_to_value(event: &mut Event, at: usize, has_keys: bool, invoked: &Value) {
    let changes = VOID_FUNCTIONS.contains(&&*event.f) || MUTATORS_WITH_RESULT.contains(&&*event.f);
    if changes && indicates_failure(&event.f, &event.other[at].1) {
        event.error = Some(event.other.remove(at).1);
        return;
    }
    if VOID_FUNCTIONS.contains(&&*event.f) && event.other[at].1 != Value::Bool(false) {
        return;
    }
    let (_, mut told) = event.other.remove(at);
    // Unwrap an object that contains only the result.
    if let Some([(name, inner)]) = told.as_pairs().as_deref()
        && name.as_text().is_some_and(|name| ["value", "val", "v"].contains(&name))
    {
        told = (*inner).clone();
    }
    // An empty result gives no information about a transaction's reads.
    let is_void = told.is_nil() || told.as_list().is_some_and(<[Value]>::is_empty);
    if is_void && event.value.as_list().is_some_and(|steps| steps.iter().all(is_transaction_step)) {
        return;
    }
    // These functions always take a key.
    let is_of_key = ["put-if-absent", "get-and-set"].contains(&&*event.f);
    let key = invoked.as_pair().filter(|_| has_keys || is_of_key);
    if returns_argument_and_result(&event.f) {
        let argument = key.map_or(invoked, |(_, argument)| argument);
        told = Value::list([argument.clone(), told]);
    }
    event.value = match key {
        Some((key, _)) => Value::list([key.clone(), told]),
        None => told,
    };
}
