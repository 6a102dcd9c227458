//! Keys that appear as a number in some events and as the equivalent string in others: `1` and
//! `"1"`.
//!
//! JSON object keys and command-line arguments are always strings, so the two are usually the same
//! key. They certainly are if a request for `1` gets a response about `"1"`.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Process, Value};

/// Maximum number of events to scan. A history that mixes key types does so from the start, and
/// scanning a million transactions would take longer than parsing them.
const EVENTS_MAX: usize = 100_000;

/// The position of keys within a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyPosition {
    /// In each step of a transaction, after the function name.
    InSteps,
    /// In the first element of a pair.
    InPairs,
}

impl KeyPosition {
    fn for_each_key<'v>(self, value: &'v Value, mut take: impl FnMut(&'v Value)) {
        match self {
            Self::InSteps => {
                let steps = value.as_list().unwrap_or_default().iter().filter_map(Value::as_list);
                steps.filter_map(|step| step.get(1)).for_each(take);
            }
            Self::InPairs => value.as_pair().into_iter().for_each(|(key, _)| take(key)),
        }
    }

    /// Returns `value` with each string key that spells one of `numbers` converted to that number.
    fn with_numeric_keys(self, value: &Value, numbers: &SortedSet<i64>) -> Value {
        let number = |key: &Value| match parse_canonical_int(key)
            .filter(|number| numbers.contains(number))
        {
            Some(number) => Value::Int(number),
            None => key.clone(),
        };
        match (self, value) {
            (Self::InSteps, Value::List(steps)) => {
                let step = |step: &Value| match step.as_list() {
                    Some([f, key, rest @ ..]) => {
                        let begin = [f.clone(), number(key)];
                        begin.into_iter().chain(rest.iter().cloned()).collect()
                    }
                    _ => step.clone(),
                };
                steps.iter().map(step).collect()
            }
            (Self::InSteps, _) => value.clone(),
            (Self::InPairs, _) => match value.as_pair() {
                Some((key, inner)) => Value::list([number(key), inner.clone()]),
                None => value.clone(),
            },
        }
    }
}

/// Parses a string that is the canonical spelling of an integer.
fn parse_canonical_int(value: &Value) -> Option<i64> {
    let text = value.as_text()?;
    text.parse().ok().filter(|number: &i64| number.to_string() == text)
}

/// Returns whether one value is an integer and the other is that integer as a string.
pub(crate) fn is_int_string_pair(one: &Value, other: &Value) -> bool {
    let is_it = |number: &Value, text: &Value| {
        number.as_int().is_some_and(|number| parse_canonical_int(text) == Some(number))
    };
    is_it(one, other) || is_it(other, one)
}

/// Returns the keys that appear both as numbers and as strings.
fn mixed_type_keys(history: &History, keys: KeyPosition) -> SortedSet<i64> {
    let events = || {
        let events = history.events.iter().take(EVENTS_MAX);
        events.filter(|event| event.process.is_client())
    };
    let mut texts = SortedSet::new();
    events().for_each(|event| {
        keys.for_each_key(&event.value, |key| texts.extend(parse_canonical_int(key)));
    });
    let mut both = SortedSet::new();
    if !texts.is_empty() {
        let is_text = |number: &i64| texts.contains(number);
        let mut take = |key: &Value| both.extend(key.as_int().filter(is_text));
        events().for_each(|event| keys.for_each_key(&event.value, &mut take));
    }
    both
}

/// Converts mixed-type keys to numbers if a response shows that both spellings mean the same key.
/// `are_there` returns whether the history has keys in this position at all.
pub(crate) fn unify_keys_from_responses(
    history: &mut History,
    keys: KeyPosition,
    are_there: impl Fn(&History) -> bool,
) {
    let numbers = mixed_type_keys(history, keys);
    if !numbers.is_empty() && has_response_with_other_key_type(history, keys) && are_there(history)
    {
        convert_keys_to_numbers(history, keys, &numbers);
    }
}

/// Returns whether any response spells a key with a different type than its request did.
fn has_response_with_other_key_type(history: &History, keys: KeyPosition) -> bool {
    let mut pending: SortedMap<&Process, &Event> = SortedMap::new();
    history.events.iter().take(EVENTS_MAX).filter(|event| event.process.is_client()).any(|event| {
        if event.kind == Kind::Invoke {
            pending.insert(&event.process, event);
            return false;
        }
        let keys_of = |event: &Event| {
            let mut all = Vec::new();
            keys.for_each_key(&event.value, |key| all.push(key.clone()));
            all
        };
        let pending =
            pending.get(&event.process).map(|pending| keys_of(pending)).unwrap_or_default();
        pending.iter().zip(&keys_of(event)).any(|(pending, got)| is_int_string_pair(pending, got))
    })
}

/// Returns the history with mixed-type keys converted to numbers, or `None` if there are none.
pub(crate) fn with_unified_keys(history: &History, keys: KeyPosition) -> Option<History> {
    let numbers = mixed_type_keys(history, keys);
    let mut history = (!numbers.is_empty()).then(|| history.clone())?;
    convert_keys_to_numbers(&mut history, keys, &numbers);
    Some(history)
}

fn convert_keys_to_numbers(history: &mut History, keys: KeyPosition, numbers: &SortedSet<i64>) {
    for event in history.events.iter_mut().filter(|event| event.process.is_client()) {
        event.value = keys.with_numeric_keys(&event.value, numbers);
    }
}
