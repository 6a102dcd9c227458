//! Completes transactions whose responses omit some of their steps.
//!
//! | request | response | interpretation |
//! |---|---|---|
//! | `[["w","x",1]]` | `[]`, or nothing | `[["w","x",1]]` |
//! | `[["r","x",null],["w","y",1]]` | `[["r","x",1]]` | `[["r","x",1],["w","y",1]]` |
//! | `[["r","x",null]]` | `[]` | no value: the read's result is unknown |

use squall_collections::SortedMap;

use crate::event::{Event, History, Kind, Process};
use crate::event_fields::is_transaction_step;
use crate::value::Value;

/// Number of invocations sampled to detect write transactions.
const SAMPLE_EVENTS: usize = 200;

/// Copies the steps that a response omits from its invocation.
pub(super) fn fill_omitted_steps(history: &mut History) {
    let has_steps =
        |event: &Event| event.value.as_list().is_some_and(|steps| steps.iter().any(is_write));
    let first = history.events.iter().filter(|event| event.kind == Kind::Invoke);
    // A sample is enough, since all transactions in a history have the same shape.
    if !first.take(SAMPLE_EVENTS).any(has_steps) {
        return;
    }
    // The position of each process's last invocation.
    let mut invoked: SortedMap<&Process, usize> = SortedMap::new();
    let mut found = Vec::new();
    for (place, event) in history.events.iter().enumerate() {
        if event.kind == Kind::Invoke {
            invoked.insert(&event.process, place);
        } else if event.kind == Kind::Ok
            && let Some(returned) = event.value.as_list().or(event.value.is_nil().then_some(&[]))
            && let Some(invoked) = invoked.get(&event.process)
            && let Some(invoked) = history.events[*invoked].value.as_list()
            && returned.len() < invoked.len()
        {
            found.extend(merge_steps(invoked, returned).map(|value| (place, value)));
        }
    }
    for (place, value) in found {
        history.events[place].value = value;
    }
}

fn step_function(step: &Value) -> Option<&str> {
    step.as_list()?.first()?.as_text()
}

fn is_write(step: &Value) -> bool {
    is_transaction_step(step) && matches!(step_function(step), Some("w" | "write" | "append"))
}

/// Merges the read results in `returned` into the steps in `invoked`. Returns `None` if they do not
/// match.
fn merge_steps(invoked: &[Value], returned: &[Value]) -> Option<Value> {
    // A response that echoes one write is expected to echo all of them.
    if !invoked.iter().all(is_transaction_step) || returned.iter().any(is_write) {
        return None;
    }
    if returned.is_empty() && !invoked.iter().all(is_write) {
        return Some(Value::Nil);
    }
    let mut returned = returned.iter().peekable();
    let key = |step: &Value| step.as_list().and_then(|parts| parts.get(1)).cloned();
    let all = invoked.iter().map(|step| {
        let is_it =
            |other: &&Value| step_function(other) == step_function(step) && key(other) == key(step);
        returned.next_if(is_it).unwrap_or(step).clone()
    });
    let all: Value = all.collect();
    returned.next().is_none().then_some(all)
}
