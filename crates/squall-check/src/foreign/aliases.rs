//! Support for other tools' histories: alternative function names, and results that checkers
//! normally ignore.

use squall_collections::SortedMap;
use squall_history::{Event, History, Kind, Process, Value, leftover_result_field, normalize_name};

use super::checker::Checker;
use super::registry::CHECKERS;
use crate::base::parallel;

/// Rewrites the history so that results that `checker` ignores can be checked: the totals returned
/// by a counter's adds, and whether a set element was present. Also returns the name of the checker
/// to use.
#[must_use]
pub fn with_checkable_results(
    checker: &Checker,
    history: &History,
) -> Option<(&'static str, History)> {
    let (name, is_counter) = (checker.traits.with_results?, checker.traits.is_sum);
    // The index of each process's latest invocation.
    let mut pending: SortedMap<&Process, usize> = SortedMap::new();
    let mut found = Vec::new();
    let mut differs = false;
    for (place, event) in history.events.iter().enumerate() {
        if event.kind == Kind::Invoke {
            pending.insert(&event.process, place);
            continue;
        }
        let begun = pending.get(&event.process).filter(|_| event.kind == Kind::Ok);
        let Some(&begun) = begun else { continue };
        let argument = &history.events[begun].value;
        let pair = |answer: &Value| Value::list([argument.clone(), answer.clone()]);
        let answer = leftover_result_field(event).unwrap_or(&event.value);
        match (&*event.f, answer) {
            ("add", Value::Int(_)) if is_counter => {
                differs |= answer != argument;
                found.push((begun, place, "add-and-get", pair(answer)));
            }
            // An update that changed nothing is a membership test.
            ("add" | "remove", Value::Bool(false)) if !is_counter => {
                differs = true;
                found.push((begun, place, "contains", pair(&(event.f == "add").into())));
            }
            _ => {}
        }
    }
    let mut other = differs.then(|| history.clone())?;
    for (begun, place, f, value) in found {
        other.events[begun].f = f.into();
        other.events[place].f = f.into();
        other.events[place].value = value;
    }
    Some((name, other))
}

/// Renames functions with unambiguous aliases to the names that checkers expect: `lock` becomes
/// `acquire`, and `increment` becomes `add` of 1.
pub fn rename_functions(history: &mut History) {
    const NAMES: [(&str, &str); 7] = [
        ("lock", "acquire"),
        ("unlock", "release"),
        ("trylock", "try-acquire"),
        ("tryacquire", "try-acquire"),
        ("increment", "add"),
        ("incr", "add"),
        ("inc", "add"),
    ];
    let is_known = |f: &str| CHECKERS.iter().any(|checker| checker.supports_function(f));
    let is_other = |event: &Event| event.process.is_client() && !is_known(&event.f);
    if !parallel::any_event(&history.events, is_other) {
        return;
    }
    let mut counts = false;
    for event in history.events.iter_mut().filter(|event| is_other(event)) {
        let own = normalize_name(&event.f);
        let Some((_, name)) = NAMES.iter().find(|(other, _)| *other == own) else { continue };
        event.f = (*name).into();
        if *name == "add" {
            counts = true;
            let key = event.value.as_pair().map(|(key, inner)| (key.clone(), inner.is_nil()));
            event.value = match key {
                _ if event.kind != Kind::Invoke => continue,
                Some((key, true)) => Value::list([key, 1.into()]),
                None if event.value.is_nil() => 1.into(),
                _ => continue,
            };
        }
    }
    if counts && history.events.iter().all(|event| matches!(&*event.f, "add" | "get")) {
        let reads = history.events.iter_mut().filter(|event| event.f == "get");
        reads.for_each(|event| event.f = "read".into());
    }
}
