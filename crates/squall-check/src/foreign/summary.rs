//! Infers the type of object from the events of a history.

use std::collections::BTreeSet;

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Process, Value};

use crate::engines::linear::reports_missing_key;
use crate::foreign::normalize::{canonical_register_function, has_no_keys};

/// A summary of a history, used to choose a checker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistorySummary<'h> {
    /// The functions that clients call.
    pub functions: BTreeSet<&'h str>,
    /// Whether a read returned a list or a set.
    pub reads_lists: bool,
    /// Whether a transaction appends to a list.
    pub appends: bool,
    /// Whether a transaction writes to a register.
    pub writes: bool,
    /// Whether a `put` stored a non-string value, or a `get` found no value.
    pub puts_others: bool,
    /// Whether an `acquire` returned a token.
    pub acquires_tokens: bool,
    /// Whether a transaction sends to a log, or polls one.
    pub polls: bool,
}

/// Further properties of a history's values. Unlike [`HistorySummary`], this struct may gain
/// fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ValueDetails {
    /// Whether reads return only lists, sets or maps although none was written, which suggests that
    /// they return all written values rather than the last.
    pub collects: bool,
    /// Whether a `put` returned a revision, as in etcd.
    pub has_revisions: bool,
    /// Whether reads request several keys at once: `[[x nil] [y nil]]`.
    pub reads_names: bool,
    /// Whether `get` and `put` have no keys, so that all of them access a single value.
    pub names_no_key: bool,
    /// Whether a `get` found nothing.
    pub finds_nothing: bool,
    /// Whether the values are strings and a `get` returned an empty string that was never written,
    /// which must be the initial value.
    pub finds_empty: bool,
    /// Whether a string was added.
    pub adds_texts: bool,
}

impl<'h> HistorySummary<'h> {
    /// Summarizes a history.
    #[must_use]
    pub fn from_history(history: &'h History) -> Self {
        Self::with_details(history).0
    }

    /// Summarizes a history, and also returns its [`ValueDetails`].
    #[must_use]
    pub fn with_details(history: &'h History) -> (Self, ValueDetails) {
        let (mut sight, mut details) = (Self::default(), ValueDetails::default());
        let is_keyed = is_likely_keyed(history);
        let (mut writes_lists, mut reads_others) = (false, false);
        let mut puts_empty = false;
        // The argument of each process's latest invocation.
        let mut pending: SortedMap<&Process, &Value> = SortedMap::new();
        for event in history.events.iter().filter(|event| event.process.is_client()) {
            sight.functions.insert(&event.f);
            let put = match event.value.as_pair() {
                Some((_, put)) => put,
                None if event.kind == Kind::Invoke => &event.value,
                None => &Value::Nil,
            };
            let found = event.value.as_pair().map_or(&event.value, |(_, found)| found);
            let finds_nothing =
                event.kind == Kind::Ok && found.is_nil() || reports_missing_key(event);
            let is_missing = event.f == "get" && finds_nothing;
            details.finds_nothing |= is_missing;
            details.finds_empty |=
                event.f == "get" && event.kind == Kind::Ok && found.as_text() == Some("");
            puts_empty |= event.f == "put" && put.as_text() == Some("");
            details.adds_texts |= event.f == "add"
                && event.kind == Kind::Invoke
                && matches!(put, Value::Str(text) if text.parse::<i64>().is_err());
            sight.puts_others |=
                event.f == "put" && put.as_text().is_none() && !put.is_nil() || is_missing;
            let steps = event.value.as_list().unwrap_or_default();
            for step in steps.iter().filter_map(|step| step.as_list()?.first()?.as_text()) {
                sight.appends |= step == "append";
                sight.writes |= step == "w";
                sight.polls |= matches!(step, "send" | "poll");
            }
            if matches!(&*event.f, "acquire" | "put") && event.kind == Kind::Invoke {
                pending.insert(&event.process, &event.value);
            } else if event.f == "put" && event.kind == Kind::Ok {
                let answer = event.value.as_pair().filter(|(_, answer)| answer.as_int().is_some());
                let repeated = answer.map(|(repeated, _)| repeated);
                details.has_revisions |=
                    repeated.is_some() && pending.get(&event.process).copied() == repeated;
            } else if event.f == "acquire" && event.kind == Kind::Ok {
                let token = event.value.as_pair().map_or(&event.value, |(_, token)| token);
                let is_repeated = pending.get(&event.process) == Some(&&event.value);
                sight.acquires_tokens |= token.as_int().is_some() && !is_repeated;
            }
            let asks_name = |step: &Value| step.as_pair().is_some_and(|(_, value)| value.is_nil());
            details.reads_names |= event.f == "read"
                && event.kind == Kind::Invoke
                && !steps.is_empty()
                && steps.iter().all(asks_name);
            let inner = event.value.as_pair().filter(|_| is_keyed).map(|(_, inner)| inner);
            let inner = inner.unwrap_or(&event.value);
            let is_list = matches!(inner, Value::List(_) | Value::Set(_));
            let of_register = canonical_register_function(&event.f);
            if of_register == Some("read") && event.kind == Kind::Ok {
                sight.reads_lists |= is_list;
                reads_others |= !is_list && !inner.is_nil();
            }
            writes_lists |= match inner.as_pair() {
                Some((_, new)) if event.f == "cas" => new.as_list().is_some(),
                _ => of_register == Some("write") && is_list,
            };
        }
        details.finds_empty &= !puts_empty && !sight.puts_others;
        details.collects = sight.reads_lists && !reads_others && !writes_lists;
        details.names_no_key = sight.uses_any(&["get", "put"]) && has_no_keys(history);
        (sight, details)
    }

    /// Returns whether the history uses only these functions.
    pub(crate) fn uses_only(&self, known: &[&str]) -> bool {
        self.functions.iter().all(|function| known.contains(function))
    }

    /// Returns whether the history uses at least one of these functions.
    pub(crate) fn uses_any(&self, wanted: &[&str]) -> bool {
        wanted.iter().any(|function| self.functions.contains(function))
    }
}

/// Returns whether the history's values are `[key value]` pairs. The parser knows this if keys had
/// their own field. Otherwise every value must be a pair, including the arguments of reads, and a
/// compare-and-set must have a nested pair. Only completions and unsuccessful operations may lack a
/// value.
pub(crate) fn is_likely_keyed(history: &History) -> bool {
    if let Some(is_keyed) = is_keyed_by_header(history) {
        return is_keyed;
    }
    let mut has_pair = false;
    // Processes with a pending invocation that has no value.
    let mut asked_nothing: SortedSet<&Process> = SortedSet::new();
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        let is_answered = event.kind == Kind::Ok && !asked_nothing.is_empty();
        let is_pair = is_pair_with_key(event);
        if !is_pair && !event.value.is_nil()
            || is_answered && asked_nothing.contains(&event.process)
        {
            return false;
        }
        has_pair |= is_pair;
        if event.kind == Kind::Invoke && !is_pair {
            asked_nothing.insert(&event.process);
        } else if !asked_nothing.is_empty() {
            asked_nothing.remove(&event.process);
        }
    }
    has_pair
}

/// Returns whether values have keys, if the parser recorded this in the header.
pub(crate) fn is_keyed_by_header(history: &History) -> Option<bool> {
    history.header.check.get("independent").map(|is_keyed| *is_keyed == Value::Bool(true))
}

fn is_pair_with_key(event: &Event) -> bool {
    let is_complete = |inner: &Value| event.f != "cas" || inner.as_pair().is_some();
    let is_answer = event.kind != Kind::Invoke;
    event
        .value
        .as_pair()
        .is_some_and(|(_, inner)| is_complete(inner) || is_answer && inner.is_nil())
}

/// Returns whether values could be either `[key value]` pairs or two-element lists: no read has the
/// argument `[KEY nil]`, and every read's result could be a key with its value or with nil.
pub(crate) fn has_ambiguous_keys(history: &History) -> bool {
    if is_keyed_by_header(history).is_some() {
        return false;
    }
    let is_read = |event: &Event| matches!(&*event.f, "read" | "get" | "dequeue" | "peek");
    let events = || history.events.iter().filter(|event| event.process.is_client());
    let mut keys = SortedSet::new();
    for event in events().filter(|event| event.kind == Kind::Invoke) {
        match event.value.as_pair() {
            None if event.value.is_nil() && is_read(event) => {}
            Some((_, inner)) if !inner.is_nil() && is_pair_with_key(event) => {
                keys.extend(event.value.as_pair().map(|(key, _)| key));
            }
            _ => return false,
        }
    }
    let mut answers = events().filter(|event| event.kind == Kind::Ok && is_read(event));
    !keys.is_empty()
        && answers.all(|event| {
            let is_of_key = |(key, inner): (&Value, &Value)| keys.contains(key) || inner.is_nil();
            event.value.is_nil() || event.value.as_pair().is_some_and(is_of_key)
        })
}
