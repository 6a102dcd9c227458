//! Finds the request that each call belongs to, from the IDs that it carries.

use squall_collections::SortedMap;

use super::super::events::Events;
use super::to_ms;
use crate::accesses::activity::{self, Activity, Kind, has_digit, is_generated_id, is_id, words};
use crate::accesses::{AccessLog, Attempt};

/// Whether a value belongs to one request, or to several.
type Owner = Option<u64>;

fn add_owner(known: Option<Owner>, request: u64) -> Owner {
    known.is_none_or(|owner| owner == Some(request)).then_some(request)
}

/// Returns two history indexes for each line of an `activity.jsonl`: that of the request which a
/// story gives it, and that of the likeliest request.
#[doc(hidden)]
#[must_use]
pub fn find_requests(mut trace: &[u8], mut activity: &[u8]) -> Vec<[Option<u64>; 2]> {
    let events = Events::read(&mut trace, None, &[]);
    let mut lines = activity::read_all(&mut activity);
    attribute(&mut lines, &events);

    let log = AccessLog::new(lines, &attempts(&events));
    let likely = |index: usize| log.tasks[log.task_of(index)?].request;
    log.lines.iter().enumerate().map(|(index, line)| [line.request, likely(index)]).collect()
}

/// Attributes each call that carries the ID of just one request, and the rest of its transaction.
/// An ID that a server generates counts too, if it only ever occurs together with that request.
pub(super) fn attribute(all: &mut [Activity], events: &Events) {
    let mut owners: SortedMap<&str, Owner> = SortedMap::new();
    for (index, operation) in &events.operations {
        for word in words(&operation.request).filter(|word| is_id(word)) {
            owners.insert(word, add_owner(owners.get(word).copied(), *index));
        }
    }
    let owner_in = |owners: &SortedMap<&str, Owner>, call: &Activity| {
        let requests = call.own_words().filter_map(|word| *owners.get(word)?);
        requests.fold(None, |known, request| Some(add_owner(known, request))).flatten()
    };
    let calls = || all.iter().filter(|it| it.kind == Kind::Call);
    let mut generated: SortedMap<&str, Owner> = SortedMap::new();
    for call in calls() {
        let request = owner_in(&owners, call);
        for word in call.words().filter(|word| is_generated_id(word) && !owners.contains_key(word))
        {
            let owner = generated.entry(word).or_insert(request);
            owner.take_if(|owner| request.is_some_and(|request| request != *owner));
        }
    }
    let mut transactions: SortedMap<u64, Owner> = SortedMap::new();
    for call in calls() {
        if let Some(request) = owner_in(&owners, call).or_else(|| owner_in(&generated, call)) {
            let known = transactions.get(&call.transaction).copied();
            transactions.insert(call.transaction, add_owner(known, request));
        }
    }
    let assigned = assigned_ids(events);
    for call in all.iter_mut().filter(|it| it.kind == Kind::Call) {
        let requests = pairs(&call.text).filter_map(|pair| assigned.get(&pair).copied());
        let by_response = requests.fold(None, |known, request| Some(add_owner(known, request)));
        call.request = transactions.get(&call.transaction).copied().or(by_response).flatten();
    }
}

/// Returns each name that a number follows, as in `order=8` or `/order/8`, with that number.
pub(super) fn pairs(text: &str) -> impl Iterator<Item = (&str, &str)> {
    words(text)
        .zip(words(text).skip(1))
        .filter(|(name, value)| !has_digit(name) && has_digit(value))
}

/// Returns the request for each ID that a server has assigned in its response: a field that is
/// named after the operation or as an ID, and whose values all differ.
fn assigned_ids(events: &Events) -> SortedMap<(&str, &str), u64> {
    let mut assigned = SortedMap::new();
    let mut repeated = Vec::new();
    for (index, operation) in &events.operations {
        let result = operation.completion.as_ref().and_then(|it| it.2.split_once("result:{"));
        let fields = result.and_then(|(_, rest)| rest.split('}').next()).unwrap_or_default();
        let function = operation.request.split(' ').next().unwrap_or_default();
        for pair in
            pairs(fields).filter(|(name, _)| function.ends_with(name) || name.ends_with("_id"))
        {
            if assigned.insert(pair, *index).is_some() && !repeated.contains(&pair.0) {
                repeated.push(pair.0);
            }
        }
    }
    // An ID that another request passes as an argument names an entity that they share.
    for pair in events.operations.values().flat_map(|it| pairs(&it.request)) {
        assigned.remove(&pair);
    }
    assigned.retain(|(name, _), _| !repeated.contains(name));
    assigned
}

/// Returns each time that a client has sent a request, including its retries.
pub(super) fn attempts(events: &Events) -> Vec<Attempt> {
    let mut attempts: Vec<Attempt> = Vec::new();
    let mut latest: SortedMap<&str, usize> = SortedMap::new();
    let invocations: SortedMap<u64, u64> =
        events.operations.iter().map(|(index, it)| (it.invoked.e, *index)).collect();

    let mut previous_line = 0;
    for message in events.messages.values() {
        let invoked = invocations.range(previous_line..message.sent.e).next_back();
        previous_line = message.sent.e;

        if let Some(index) = latest.get(message.key.to.as_str()) {
            // After an error such as a timeout, the server may still be at work.
            attempts[*index].end_ms = Some(to_ms(message.sent));
            attempts[*index].may_continue = message.key.name == "error";
            continue;
        }

        let retried = latest.get(message.key.from.as_str()).map(|it| attempts[*it].request);
        let Some(request) = invoked.map(|(_, index)| *index).or(retried) else { continue };
        latest.insert(&message.key.from, attempts.len());
        attempts.push(Attempt {
            request,
            client: message.key.from.clone(),
            node: message.key.to.clone(),
            arguments: message.fields.clone(),
            start_ms: to_ms(message.sent),
            is_retry: invoked.is_none(),
            ..Attempt::default()
        });
    }
    attempts
}
