//! Reads that returned nil although the register must have had a value.
//!
//! Unless [`NilRead::Initial`] is set, such a read counts as having no result, and the history
//! passes. Since a store that has lost its data also returns nil, the outcome notes how many there
//! are. [`Checker::has_suspicious_nil_reads`] tells a caller whether the other rule could give
//! another verdict.

use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Value};

use crate::base::verdict::{Outcome, Verdict};
use crate::engines::linear::NilRead;
use crate::foreign::checker::Checker;
use crate::foreign::settings::CheckSettings;

/// Divisor of the step budget for the second check, which can only add a note.
const BUDGET_DIVISOR: u64 = 100;
/// The key of the only register in a history without keys.
const NIL: &Value = &Value::Nil;

impl Checker {
    /// Returns whether a history that passes with `reading` might not pass with
    /// [`NilRead::Initial`]. If not, a second check is unnecessary. This performs no search.
    #[must_use]
    pub fn has_suspicious_nil_reads(&self, history: &History, reading: &CheckSettings) -> bool {
        reading.nil_read == NilRead::Any && (self.traits.has_suspicious_nil_reads)(history, reading)
    }
}

/// Returns whether a read of nil began after its register may have been seen with a value. Any
/// other read of nil can be linearized before all operations that need a value.
pub(super) fn is_register_suspicious(history: &History, reading: &CheckSettings) -> bool {
    if !history.events.iter().any(is_nil_read) {
        return false;
    }
    if !reading.registers.initial.is_empty() {
        return true;
    }

    let is_keyed = reading.has_keys(history);
    let mut invocations = SortedMap::new();
    // For each key, the position of the first completion that an empty register may not explain.
    let mut first_uses = SortedMap::<&Value, usize>::new();
    for (position, event) in history.events.iter().enumerate() {
        if event.kind == Kind::Invoke {
            invocations.insert(&event.process, (position, event));
            continue;
        }

        // Either event of an operation may lack its key.
        let (start, invocation) = invocations.remove(&event.process).unwrap_or((position, event));
        let pair = invocation.value.as_pair().or_else(|| event.value.as_pair());
        let (key, argument) = pair.filter(|_| is_keyed).unwrap_or((NIL, &invocation.value));
        let result = event.value.as_pair().filter(|_| is_keyed).map_or(&event.value, |pair| pair.1);

        // A compare-and-set that expects nil fails only if the register has a value.
        let expects_nil = argument.as_pair().is_some_and(|(expected, _)| expected.is_nil());
        let is_refused_nil = event.f == "cas" && event.kind == Kind::Fail && expects_nil;
        if event.f == "read" && event.kind == Kind::Ok && result.is_nil() {
            if first_uses.get(&key).is_some_and(|first_use| *first_use < start) {
                return true;
            }
        } else if event.kind == Kind::Ok || is_refused_nil {
            first_uses.entry(key).or_insert(position);
        }
    }
    false
}

/// Returns whether a read found nil in one of several registers after a write to it had begun.
pub(super) fn is_multi_register_suspicious(history: &History, _: &CheckSettings) -> bool {
    let mut written = SortedSet::<&Value>::new();
    for event in &history.events {
        let mut pairs = event.value.as_list().unwrap_or_default().iter().filter_map(Value::as_pair);
        if event.f == "write" {
            written.extend(pairs.map(|(key, _)| key));
        } else if event.kind == Kind::Ok
            && pairs.any(|(key, value)| value.is_nil() && written.contains(&key))
        {
            return true;
        }
    }
    false
}

/// Returns whether an event completes a read with nil, with or without a key.
fn is_nil_read(event: &Event) -> bool {
    let found = event.value.as_pair().map_or(&event.value, |(_, found)| found);
    event.kind == Kind::Ok && event.f == "read" && found.is_nil()
}

/// Adds a note with the number of reads that returned nil although the register had a value.
pub(crate) fn annotate_register_outcome(
    mut outcome: Outcome,
    history: &History,
    reading: &CheckSettings,
) -> Outcome {
    if reading.nil_read != NilRead::Any
        || outcome.verdict != Verdict::Held
        || !history.events.iter().any(is_nil_read)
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
            ("read", _) if is_nil_read(event) => {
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
    if reading.nil_read != NilRead::Any
        || outcome.verdict == Verdict::Broken
        || !is_multi_register_suspicious(history, reading)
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
