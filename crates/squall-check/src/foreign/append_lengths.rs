//! Handles appends that return the list's new length, as Redis's RPUSH does.
//!
//! In such a history, `["append","x",7]` may complete as `["append","x",3]`, which looks like the
//! response to a different request. Reads resolve the ambiguity: a length equals the element's
//! position in the list.

use std::sync::Arc;

use squall_collections::SortedMap;
use squall_history::{History, Kind, Process, Value};

use crate::base::micro_operation::{MicroOpKind, MicroOperation};

/// An append and its response.
struct CompletedAppend<'h> {
    key: &'h Value,
    element: &'h Value,
    response: &'h Value,
}

/// Replaces such lengths with the arguments of their appends, and returns whether it did. At least
/// one element must have been read at the position given by its length, and none at another.
pub(crate) fn restore_arguments(history: &mut History) -> bool {
    let restored = restored_values(history);
    for (place, value) in restored.iter().flatten() {
        history.events[*place].value = value.clone();
    }
    restored.is_some()
}

/// Returns the index and restored value of each event that contains a length.
fn restored_values(history: &History) -> Option<Vec<(usize, Value)>> {
    let has_other_answer = |(request, response): (&Value, &Value)| {
        !is_same_allocation(request, response)
            && parse_append(request, response)
                .is_some_and(|append| append.response != append.element)
    };
    let restore = |(request, response): (&Value, &Value)| match parse_append(request, response) {
        Some(_) => request.clone(),
        None => response.clone(),
    };
    let restored: Vec<(usize, Value)> = completed_transactions(history)
        .filter(|(_, question, steps)| question.iter().zip(*steps).any(has_other_answer))
        .map(|(place, question, steps)| (place, question.iter().zip(steps).map(restore).collect()))
        .collect();
    if restored.is_empty() {
        return None;
    }
    let pairs =
        completed_transactions(history).flat_map(|(_, question, steps)| question.iter().zip(steps));
    let appends: Vec<_> =
        pairs.filter_map(|(request, response)| parse_append(request, response)).collect();
    are_responses_lengths(&appends, &element_positions(history)).then_some(restored)
}

/// Returns the index of each `ok` completion, with the requested and the returned steps.
fn completed_transactions(history: &History) -> impl Iterator<Item = (usize, &[Value], &[Value])> {
    let mut pending: SortedMap<&Process, &[Value]> = SortedMap::new();
    history.events.iter().enumerate().filter_map(move |(place, event)| {
        let steps = event.value.as_list().unwrap_or_default();
        if event.kind == Kind::Invoke {
            pending.insert(&event.process, steps);
        }
        let question = pending.get(&event.process).filter(|_| event.kind == Kind::Ok)?;
        Some((place, *question, steps))
    })
}

/// Returns whether both values are the same allocation, and therefore equal. Parsers share repeated
/// lists.
fn is_same_allocation(request: &Value, response: &Value) -> bool {
    matches!(
        (request, response),
        (Value::List(request), Value::List(response)) if Arc::ptr_eq(request, response)
    )
}

fn parse_append<'h>(request: &'h Value, response: &'h Value) -> Option<CompletedAppend<'h>> {
    let (request, response) = (MicroOperation::parse(request)?, MicroOperation::parse(response)?);
    let is_append = [&request, &response].iter().all(|step| step.function == MicroOpKind::Append);
    (is_append && request.key == response.key).then_some(CompletedAppend {
        key: request.key,
        element: request.value,
        response: response.value,
    })
}

/// Maps each key and element to the element's 1-based position in the first read that contains it.
fn element_positions(history: &History) -> SortedMap<(&Value, &Value), i64> {
    let mut places = SortedMap::new();
    for event in history.events.iter().filter(|event| event.kind == Kind::Ok) {
        let steps =
            event.value.as_list().unwrap_or_default().iter().filter_map(MicroOperation::parse);
        for read in steps.filter(|step| step.function == MicroOpKind::Read) {
            for (element, place) in read.value.as_list().unwrap_or_default().iter().zip(1..) {
                places.entry((read.key, element)).or_insert(place);
            }
        }
    }
    places
}

fn are_responses_lengths(
    appends: &[CompletedAppend<'_>],
    places: &SortedMap<(&Value, &Value), i64>,
) -> bool {
    let mut is_confirmed = false;
    for CompletedAppend { key, element, response } in appends {
        let Some(length) = response.as_int() else { return false };
        match places.get(&(*key, *element)) {
            Some(place) if *place != length => return false,
            Some(_) => is_confirmed |= response != element,
            None => {}
        }
    }
    is_confirmed
}
