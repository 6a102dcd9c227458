//! Histories of independent objects, one per key, whose values are `[key value]` pairs.
//!
//! Such a history is valid if the history of each object is valid.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, PROBLEMS_MAX, Process, Value};

use crate::base::anomaly::{Anomalies, Anomaly};
use crate::base::verdict::{Outcome, Verdict};
use crate::foreign::summary::is_keyed_by_header;

/// Checks the history of each key separately. Result: `:results` (a map from key to result) and
/// `:failures` (the keys with violations).
pub(crate) fn check_by_key(history: &History, check: &dyn Fn(&History) -> Outcome) -> Outcome {
    let mut events_by_key: SortedMap<&Value, Vec<Event>> = SortedMap::new();
    // A completion without a value belongs to the key of its invocation.
    let mut pending_keys: SortedMap<&Process, &Value> = SortedMap::new();
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        let pair = event.value.as_pair();
        let key = pair.map(|(key, _)| key).or_else(|| pending_keys.get(&event.process).copied());
        let key = key.unwrap_or(&Value::Nil);
        if event.kind == Kind::Invoke {
            pending_keys.insert(&event.process, key);
        }
        let value = pair.map_or(Value::Nil, |(_, value)| value.clone());
        events_by_key.entry(key).or_default().push(Event { value, ..event.clone() });
    }
    // With no keys at all, let the checker report the empty history itself.
    if events_by_key.is_empty() {
        return check(history);
    }
    let parts: Vec<(&Value, Outcome)> = events_by_key
        .into_iter()
        .map(|(key, events)| (key, check(&History { header: history.header.clone(), events })))
        .collect();
    // Unexercised keys do not affect the verdict as long as some key was exercised.
    let verdicts = || parts.iter().map(|(_, part)| part.verdict);
    let exercised = verdicts().filter(|verdict| *verdict != Verdict::NotExercised);
    let verdict = exercised.max().unwrap_or(Verdict::NotExercised);
    let is_broken = |part: &&(&Value, Outcome)| part.1.verdict == Verdict::Broken;
    let failures = parts.iter().filter(is_broken).map(|(key, _)| (*key).clone()).collect();
    let results = parts.iter().map(|(key, part)| ((*key).clone(), part.result.clone()));
    let pairs = [("results", Value::map(results)), ("failures", failures)];
    let mut all = Outcome::new(verdict, pairs);
    let mut least_certain = parts.iter().filter(|(_, part)| part.verdict == verdict);
    all.reason = least_certain.find_map(|(_, part)| part.reason.clone());
    let mut anomalies = Anomalies::default();
    for (key, part) in parts {
        let mut class_last = None;
        for anomaly in part.anomalies {
            // Take the count from the first anomaly of each class only.
            let class = anomaly.class;
            let is_next = class_last.replace(class) == Some(class);
            anomalies.add_with_count(if is_next { 0 } else { anomaly.count }, class, || {
                let title = format!("key {}: {}", key.to_edn(), anomaly.title);
                Anomaly { title, ..anomaly }
            });
        }
        all.problems.extend(part.problems);
    }
    all.problems.truncate(PROBLEMS_MAX);
    all.anomalies = anomalies.into_vec();
    all
}

/// Returns whether any lock is acquired by a bare name rather than a pair.
pub(crate) fn has_bare_lock_names(history: &History) -> bool {
    bare_lock_names(history).next().is_some()
}

fn bare_lock_names(history: &History) -> impl Iterator<Item = &Value> {
    let is_plain = |event: &&Event| !event.value.is_nil() && event.value.as_pair().is_none();
    let acquires = |event: &&Event| {
        event.kind == Kind::Invoke && ["acquire", "try-acquire"].contains(&&*event.f)
    };
    let invocations = history.events.iter().filter(acquires).filter(is_plain);
    invocations.map(|event| &event.value)
}

/// Returns whether values that look like lock names could be something else: TTLs, if they are
/// numbers, or client names, if each client uses its own.
pub(crate) fn has_ambiguous_lock_names(history: &History) -> bool {
    if is_keyed_by_header(history).is_some() {
        return false;
    }
    has_numeric_lock_names(history) || {
        let invocations = lock_invocations(history);
        let invocations =
            invocations.filter(|event| !event.value.is_nil() && event.value.as_pair().is_none());
        let named = invocations.map(|event| (&event.process, &event.value));
        let is_missing = |(process, _): &(&Process, &Value)| **process == Process::Missing;
        are_client_names(named.clone()) || {
            let names: SortedSet<&Value> = named.clone().map(|(_, name)| name).collect();
            names.len() > 1 && named.clone().all(|named| is_missing(&named))
        }
    }
}

/// Returns the clients' invocations of lock operations.
fn lock_invocations(history: &History) -> impl Iterator<Item = &Event> + Clone {
    let is_lock_call = |event: &&Event| {
        event.kind == Kind::Invoke && ["acquire", "try-acquire", "release"].contains(&&*event.f)
    };
    history.events.iter().filter(|event| event.process.is_client()).filter(is_lock_call)
}

/// Returns whether there are several processes and they map one-to-one to the values.
fn are_client_names<'h>(named: impl Iterator<Item = (&'h Process, &'h Value)>) -> bool {
    let (mut by_process, mut by_value) = (SortedMap::new(), SortedMap::new());
    let mut is_own = true;
    for (process, value) in named {
        is_own &= *by_process.entry(process).or_insert(value) == value
            && *by_value.entry(value).or_insert(process) == process;
        if !is_own {
            return false;
        }
    }
    by_process.len() > 1
}

/// Removes the client name from pairs such as `["L","client-1"]`, and replaces values that only
/// repeat the process name with nil.
pub(crate) fn drop_client_names(history: &mut History) {
    let invoked = || lock_invocations(history);
    let is_process = |event: &Event| event.value == event.process.to_value();
    let has_names = invoked().all(|event| matches!(event.process, Process::Named(_)));
    let named = || invoked().map(|event| (&event.process, &event.value));
    if has_names && invoked().all(is_process) && are_client_names(named()) {
        return drop_lock_names(history);
    }
    let part = |event: &'_ Event, is_first: bool| {
        let (first, second) = event.value.as_pair()?;
        Some(if is_first { first.clone() } else { second.clone() })
    };
    if !invoked().all(|event| event.value.as_pair().is_some_and(|(_, other)| !other.is_nil())) {
        return;
    }
    let has_clients = |is_first: bool| {
        let parts: Vec<_> =
            invoked().filter_map(|e| Some((&e.process, part(e, is_first)?))).collect();
        are_client_names(parts.iter().map(|(process, value)| (*process, value)))
    };
    let is_first = match (has_clients(true), has_clients(false)) {
        (true, false) => false,
        (false, true) => true,
        _ => return,
    };
    let mut invoked: SortedMap<Process, Value> = SortedMap::new();
    for event in history.events.iter_mut().filter(|event| event.process.is_client()) {
        let is_invoke = event.kind == Kind::Invoke;
        if is_invoke {
            invoked.insert(event.process.clone(), event.value.clone());
        }
        if is_invoke || invoked.get(&event.process) == Some(&event.value) {
            event.value = part(event, is_first).unwrap_or_default();
        }
    }
}

fn has_numeric_lock_names(history: &History) -> bool {
    let mut names = bare_lock_names(history);
    let Some(first) = names.next() else { return false };
    let mut is_one = true;
    let is_number = |name: &Value| matches!(name, Value::Int(_) | Value::Number(_));
    is_number(first)
        && names.all(|name| {
            is_one &= name == first;
            is_number(name)
        })
        && !is_one
}

/// Clears the values of lock operations, so that all refer to a single lock. An event without a
/// process takes its value as the process.
pub(crate) fn drop_lock_names(history: &mut History) {
    let mut pending: SortedMap<Process, Value> = SortedMap::new();
    for event in history.events.iter_mut().filter(|event| event.f != "write") {
        if event.process == Process::Missing
            && let Some(client) = Process::from_value(&event.value)
        {
            event.process = client;
        }
        if event.kind == Kind::Invoke {
            pending.insert(event.process.clone(), std::mem::take(&mut event.value));
        } else if pending.get(&event.process) == Some(&event.value) {
            event.value = Value::Nil;
        }
    }
}

/// Converts bare lock names to `[name value]` pairs, or returns `None` if locks are not named that
/// way. A response may echo the name, unless it is a token. If there is only one lock, fenced
/// writes are attributed to it.
pub(crate) fn with_names_as_keys(history: &History, has_tokens: bool) -> Option<History> {
    let is_plain = |event: &&Event| !event.value.is_nil() && event.value.as_pair().is_none();
    let acquires = |event: &&Event| {
        event.kind == Kind::Invoke && ["acquire", "try-acquire"].contains(&&*event.f)
    };
    let acquisitions = || history.events.iter().filter(acquires);
    let first = &acquisitions().next()?.value;
    if !acquisitions().all(|event| is_plain(&event)) {
        return None;
    }
    let is_one = acquisitions().all(|event| event.value == *first);
    let is_token = |event: &Event| has_tokens && event.f == "acquire" && event.kind == Kind::Ok;
    let mut names: SortedMap<&Process, &Value> = SortedMap::new();
    let paired = |event: &'_ Event, names: &SortedMap<&Process, &Value>| {
        let name = names.get(&event.process).copied().unwrap_or(&Value::Nil);
        let is_repeated = event.value == *name && !is_token(event);
        let payload = if is_repeated { Value::Nil } else { event.value.clone() };
        Value::list([name.clone(), payload])
    };
    let mut events = Vec::with_capacity(history.events.len());
    for event in &history.events {
        if event.kind == Kind::Invoke && is_plain(&event) {
            names.insert(&event.process, &event.value);
        }
        let value = match event.value.as_pair() {
            None if event.process.is_client() => paired(event, &names),
            Some((token, _)) if event.f == "write" && is_one && token != first => {
                Value::list([first.clone(), event.value.clone()])
            }
            _ => event.value.clone(),
        };
        events.push(Event { value, ..event.clone() });
    }
    Some(History { header: history.header.clone(), events })
}
