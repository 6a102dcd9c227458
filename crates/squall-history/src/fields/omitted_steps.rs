//! Completes transactions whose responses omit some of their steps.
//!
//! | request | response | interpretation |
//! |---|---|---|
//! | `[["w","x",1]]` | `[]`, or nothing | `[["w","x",1]]` |
//! | `[["r","x",null],["w","y",1]]` | `[["r","x",1]]` | `[["r","x",1],["w","y",1]]` |
//! | `[["r","x",null]]` | `[]` | no value: the read's result is unknown |

use std::collections::BTreeMap;

use crate::event::{Event, History, Kind, Process};
use crate::event_fields::is_transaction_step;
use crate::value::Value;

/// Number of invocations sampled to detect write transactions.
const EVENTS_LOOKED_AT: usize = 200;

/// Copies the steps that a response omits from its invocation.
pub(super) fn fill_omitted_steps(history: &mut History) {
    let has_steps =
        |event: &Event| event.value.as_list().is_some_and(|steps| steps.iter().any(is_write));
    let first = history.events.iter().filter(|event| event.kind == Kind::Invoke);
    // A sample is enough, since all transactions in a history have the same shape.
    if !first.take(EVENTS_LOOKED_AT).any(has_steps) {
        return;
    }
    // The position of each process's last invocation.
    let mut asked: BTreeMap<&Process, usize> = BTreeMap::new();
    let mut found = Vec::new();
    for (place, event) in history.events.iter().enumerate() {
        if event.kind == Kind::Invoke {
            asked.insert(&event.process, place);
        } else if event.kind == Kind::Ok
            && let Some(told) = event.value.as_list().or(event.value.is_nil().then_some(&[]))
            && let Some(asked) = asked.get(&event.process)
            && let Some(asked) = history.events[*asked].value.as_list()
            && told.len() < asked.len()
        {
            found.extend(merge_steps(asked, told).map(|value| (place, value)));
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

/// Merges the read results in `told` into the steps in `asked`. Returns `None` if they do not
/// match.
fn merge_steps(asked: &[Value], told: &[Value]) -> Option<Value> {
    // A response that echoes one write is expected to echo all of them.
    if !asked.iter().all(is_transaction_step) || told.iter().any(is_write) {
        return None;
    }
    if told.is_empty() && !asked.iter().all(is_write) {
        return Some(Value::Nil);
    }
    let mut told = told.iter().peekable();
    let key = |step: &Value| step.as_list().and_then(|parts| parts.get(1)).cloned();
    let all = asked.iter().map(|step| {
        let is_it =
            |other: &&Value| step_function(other) == step_function(step) && key(other) == key(step);
        told.next_if(is_it).unwrap_or(step).clone()
    });
    let all: Value = all.collect();
    told.next().is_none().then_some(all)
}
