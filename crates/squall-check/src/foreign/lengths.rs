//! Handles appends that return the list's new length, as Redis's RPUSH does.
//!
//! In such a history, `["append","x",7]` may complete as `["append","x",3]`, which looks like the
//! response to a different request. Reads resolve the ambiguity: a length equals the element's
//! position in the list.

use std::collections::BTreeMap;
use std::sync::Arc;

use squall_history::{History, Kind, Process, Value};

use crate::base::micro_operation::{Function, MicroOperation};

/// An append and its response.
struct Answered<'h> {
    key: &'h Value,
    element: &'h Value,
    answer: &'h Value,
}

/// Replaces such lengths with the arguments of their appends, and returns whether it did. At least
/// one element must have been read at the position given by its length, and none at another.
pub(crate) fn restore_arguments(history: &mut History) -> bool {
    let restored = restored(history);
    for (place, value) in restored.iter().flatten() {
        history.events[*place].value = value.clone();
    }
    restored.is_some()
}

/// Returns the index and restored value of each event that contains a length.
fn restored(history: &History) -> Option<Vec<(usize, Value)>> {
    let has_other_answer = |(asked, said): (&Value, &Value)| {
        !is_shared(asked, said)
            && answered(asked, said).is_some_and(|append| append.answer != append.element)
    };
    let restore = |(asked, said): (&Value, &Value)| match answered(asked, said) {
        Some(_) => asked.clone(),
        None => said.clone(),
    };
    let restored: Vec<(usize, Value)> = answers(history)
        .filter(|(_, question, steps)| question.iter().zip(*steps).any(has_other_answer))
        .map(|(place, question, steps)| (place, question.iter().zip(steps).map(restore).collect()))
        .collect();
    if restored.is_empty() {
        return None;
    }
    let pairs = answers(history).flat_map(|(_, question, steps)| question.iter().zip(steps));
    let appends: Vec<_> = pairs.filter_map(|(asked, said)| answered(asked, said)).collect();
    are_lengths(&appends, &places(history)).then_some(restored)
}

/// Returns the index of each `ok` completion, with the requested and the returned steps.
fn answers(history: &History) -> impl Iterator<Item = (usize, &[Value], &[Value])> {
    let mut asked: BTreeMap<&Process, &[Value]> = BTreeMap::new();
    history.events.iter().enumerate().filter_map(move |(place, event)| {
        let steps = event.value.as_list().unwrap_or_default();
        if event.kind == Kind::Invoke {
            asked.insert(&event.process, steps);
        }
        let question = asked.get(&event.process).filter(|_| event.kind == Kind::Ok)?;
        Some((place, *question, steps))
    })
}

/// Returns whether both values are the same allocation, and therefore equal. Parsers share repeated
/// lists.
fn is_shared(asked: &Value, said: &Value) -> bool {
    matches!((asked, said), (Value::List(asked), Value::List(said)) if Arc::ptr_eq(asked, said))
}

fn answered<'h>(asked: &'h Value, said: &'h Value) -> Option<Answered<'h>> {
    let (asked, said) = (MicroOperation::of(asked)?, MicroOperation::of(said)?);
    let is_append = [&asked, &said].iter().all(|step| step.function == Function::Append);
    (is_append && asked.key == said.key).then_some(Answered {
        key: asked.key,
        element: asked.value,
        answer: said.value,
    })
}

/// Maps each key and element to the element's 1-based position in the first read that contains it.
fn places(history: &History) -> BTreeMap<(&Value, &Value), i64> {
    let mut places = BTreeMap::new();
    for event in history.events.iter().filter(|event| event.kind == Kind::Ok) {
        let steps = event.value.as_list().unwrap_or_default().iter().filter_map(MicroOperation::of);
        for read in steps.filter(|step| step.function == Function::Read) {
            for (element, place) in read.value.as_list().unwrap_or_default().iter().zip(1..) {
                places.entry((read.key, element)).or_insert(place);
            }
        }
    }
    places
}

fn are_lengths(appends: &[Answered<'_>], places: &BTreeMap<(&Value, &Value), i64>) -> bool {
    let mut is_confirmed = false;
    for Answered { key, element, answer } in appends {
        let Some(length) = answer.as_int() else { return false };
        match places.get(&(*key, *element)) {
            Some(place) if *place != length => return false,
            Some(_) => is_confirmed |= answer != element,
            None => {}
        }
    }
    is_confirmed
}
