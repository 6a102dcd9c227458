//! Reads that returned nil although the register must have had a value.
//!
//! Unless [`NilRead::Initial`] is set, such a read counts as having no result, and the history
//! passes. Since a store that has lost its data also returns nil, the outcome notes how many there
//! are.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Value};

use crate::base::verdict::{Outcome, Verdict};
use crate::engines::linear::NilRead;
use crate::foreign::settings::CheckSettings;

/// Divisor of the step budget for the second check, which can only add a note.
const BUDGET_DIVISOR: u64 = 100;

/// Adds a note with the number of reads that returned nil although the register had a value.
pub(crate) fn annotate_register_outcome(
    mut outcome: Outcome,
    history: &History,
    reading: &CheckSettings,
) -> Outcome {
    let is_void = |event: &Event| {
        let found = event.value.as_pair().map_or(&event.value, |(_, found)| found);
        event.kind == Kind::Ok && event.f == "read" && found.is_nil()
    };
    if reading.nil_read != NilRead::Any
        || outcome.verdict != Verdict::Held
        || !history.events.iter().any(is_void)
    {
        return outcome;
    }
    let is_keyed = reading.has_keys(history);
    let parts = |event: &'_ Event| match event.value.as_pair().filter(|_| is_keyed) {
        Some((key, value)) => (Some(key.clone()), value.clone()),
        None => (None, event.value.clone()),
    };
    let mut has_value = SortedSet::new();
    // For each process, whether the key had a value when its read began, and the key itself.
    let mut begun = SortedMap::new();
    let mut count = 0_usize;
    for event in history.events.iter().filter(|event| event.process.is_client()) {
        match (&*event.f, event.kind) {
            ("read", Kind::Invoke) => {
                let (key, _) = parts(event);
                begun.insert(&event.process, (has_value.contains(&key), key));
            }
            ("read", _) if is_void(event) => {
                count += usize::from(begun.get(&event.process).is_some_and(|(had, _)| *had));
            }
            ("read", Kind::Ok) => {
                has_value.extend(begun.get(&event.process).map(|(_, key)| key.clone()));
            }
            // The value may be gone as soon as the write begins.
            ("write" | "cas", Kind::Invoke) if writes_nil(event, &parts(event).1) => {
                has_value.remove(&parts(event).0);
            }
            ("write" | "cas", Kind::Ok) if !writes_nil(event, &parts(event).1) => {
                has_value.insert(parts(event).0);
            }
            _ => {}
        }
    }
    if count > 0 {
        let reads = if count == 1 { "1 read" } else { &format!("{count} reads") };
        outcome.add_note(format!(
            "{reads} returned nil although the register had a value; such reads are ignored. With \
             --nil-read initial, nil means that the register is empty"
        ));
    }
    outcome
}

fn writes_nil(event: &Event, value: &Value) -> bool {
    match value.as_pair() {
        Some((_, new)) if event.f == "cas" => new.is_nil(),
        _ => value.is_nil(),
    }
}

/// Adds a note if a multi-register history passes only because nil reads are ignored: a read
/// returned some of the values that were written together, and nil for the rest.
pub(crate) fn annotate_multi_register_outcome(
    mut outcome: Outcome,
    history: &History,
    reading: &CheckSettings,
    check: impl Fn(&CheckSettings) -> Outcome,
) -> Outcome {
    let finds_nil = |event: &Event| {
        let mut found = event.value.as_list().unwrap_or_default().iter().filter_map(Value::as_pair);
        event.kind == Kind::Ok && event.f == "read" && found.any(|(_, value)| value.is_nil())
    };
    if reading.nil_read != NilRead::Any
        || outcome.verdict == Verdict::Broken
        || !history.events.iter().any(finds_nil)
    {
        return outcome;
    }
    let steps_max = reading.steps_max / BUDGET_DIVISOR;
    let strictly = CheckSettings { nil_read: NilRead::Initial, steps_max, ..reading.clone() };
    if check(&strictly).verdict == Verdict::Broken {
        outcome.add_note(
            "some reads returned nil although the register must have had a value; such reads are \
             ignored. With --nil-read initial, nil means that the register is empty, and the \
             history is broken"
                .to_owned(),
        );
    }
    outcome
}
