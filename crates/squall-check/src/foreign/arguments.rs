//! Normalizes arguments that a history records in a different position or shape than the checkers
//! expect.
//!
//! | as recorded | interpreted as |
//! |---|---|
//! | `add nil` → `1`, in every `add` | `add 1` |
//! | `cas ["a" 1 2]` | `cas ["a" [1 2]]` |
//! | `delete ["x" ""]`, `get` → `""`, if no `""` is ever written (Go) | nil |

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Process, Value};

/// Functions that take a value and return none.
const WRITE_FUNCTIONS: [&str; 5] = ["add", "append", "broadcast", "enqueue", "write"];

/// Copies values from completions to their invocations if no invocation of the function has one.
/// Jepsen's clients may choose the value while they run the operation.
pub(crate) fn copy_from_completions(history: &mut History) {
    for f in WRITE_FUNCTIONS {
        let is_meant = |event: &&Event| event.f == f && event.process.is_client();
        let of_kind =
            |kind| history.events.iter().filter(is_meant).filter(move |it| it.kind == kind);
        if !of_kind(Kind::Invoke).all(|event| event.value.is_nil()) {
            continue;
        }
        // A constant is an acknowledgement, such as "OK".
        let values: SortedSet<_> = of_kind(Kind::Ok).map(|event| &event.value).collect();
        let is_number = values.iter().all(|value| value.as_int().is_some());
        let is_flag = |value: &&Value| value.is_nil() || matches!(value, Value::Bool(_));
        if values.iter().any(is_flag) || values.len() < 2 && !is_number {
            continue;
        }
        let mut invocations: SortedMap<Process, usize> = SortedMap::new();
        for at in 0..history.events.len() {
            let event = &history.events[at];
            if !is_meant(&event) {
                continue;
            }
            if event.kind == Kind::Invoke {
                invocations.insert(event.process.clone(), at);
            } else if let Some(invocation) = invocations.remove(&event.process) {
                history.events[invocation].value = event.value.clone();
            }
        }
    }
}

/// Nests the expected and the new value of each `cas` under its key.
pub(crate) fn nest_cas_arguments(history: &mut History) {
    let is_triple = |event: &Event| event.value.as_list().is_some_and(|list| list.len() == 3);
    let mut invocations =
        history.events.iter().filter(|it| it.f == "cas" && it.kind == Kind::Invoke);
    if !invocations.all(is_triple) {
        return;
    }
    for event in history.events.iter_mut().filter(|event| event.f == "cas") {
        if let Some([key, expected, new]) = event.value.as_list() {
            event.value = Value::list([key.clone(), Value::list([expected.clone(), new.clone()])]);
        }
    }
}

/// Treats the empty string, Go's zero value, as a missing value.
pub(crate) fn treat_empty_as_missing(history: &mut History) {
    let is_empty =
        |event: &Event| event.value.as_pair().is_some_and(|(_, value)| value.as_text() == Some(""));
    let takes_nothing = |event: &Event| matches!(&*event.f, "get" | "delete");
    let is_written = history
        .events
        .iter()
        .any(|event| !takes_nothing(event) && event.kind == Kind::Invoke && is_empty(event));
    // An unused argument that is "" shows that the program writes zero values.
    let has_zero_values = history
        .events
        .iter()
        .any(|event| takes_nothing(event) && event.kind == Kind::Invoke && is_empty(event));
    if !has_zero_values {
        return;
    }
    for event in history.events.iter_mut().filter(|event| takes_nothing(event) && is_empty(event)) {
        let is_unused = event.f == "delete" || event.kind == Kind::Invoke;
        if let Some((key, _)) = event.value.as_pair().filter(|_| is_unused || !is_written) {
            event.value = Value::list([key.clone(), Value::Nil]);
        }
    }
}
