//! Metamorphic tests for both transaction families: transformations that must preserve the verdict,
//! or may change it in only one direction.

use std::collections::BTreeSet;

use proptest::prelude::*;
use squall_check::consistency::Model;
use squall_check::isolation::{Options, Registers, list_append, rw_register};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value, jsonl};

use crate::generate::config_with_cases;
use crate::transactions::{Family, generate_history, steps_strategy};

pub(crate) fn check_history(family: Family, history: &History, options: &Options) -> Outcome {
    match family {
        Family::ListAppend => list_append(history, options),
        Family::RwRegister => rw_register(history, options, &Registers::standard()),
    }
}

fn check_strict(family: Family, history: &History) -> Outcome {
    check_history(family, history, &Options::strict_serializable())
}

/// Anomaly classes with their counts.
type AnomalyCounts = BTreeSet<(&'static str, u64)>;

/// Returns the comparable parts of an outcome: the verdict, anomaly classes and models.
fn summarize_outcome(outcome: &Outcome) -> (Verdict, AnomalyCounts, [Option<&Value>; 2]) {
    let classes = outcome.anomalies.iter().map(|found| (found.class.name, found.count)).collect();
    (outcome.verdict, classes, ["not", "also-not"].map(|key| outcome.result.get(key)))
}

/// Returns the history with everything renamed and the event order unchanged.
fn rename_all(history: &History) -> History {
    let mop = |mop: &Value| {
        let parts = mop.as_list().expect("a micro-operation");
        let key = Value::str(format!("key {}", parts[1].to_edn()));
        let rename = |value: &Value| match value.as_int() {
            Some(int) => Value::Int(int * 1_000_003 + 7),
            None => value.clone(),
        };
        let value = match parts[2].as_list() {
            Some(items) => items.iter().map(rename).collect(),
            None => rename(&parts[2]),
        };
        Value::list([Value::str(parts[0].as_text().expect("a name")), key, value])
    };
    let event = |event: &Event| {
        let process = match &event.process {
            Process::Client(id) => Process::Named(format!("client {id}").into()),
            other => other.clone(),
        };
        let value = event.value.as_list().expect("a transaction").iter().map(mop).collect();
        Event { process, value, ..event.clone() }
    };
    History::new(history.events.iter().map(event))
}

/// Returns the events of a transaction on a key that no other transaction uses.
fn unrelated_txn_events(family: Family, key: i64, client: i64) -> [Event; 2] {
    let write = if family == Family::ListAppend { "append" } else { "w" };
    [Kind::Invoke, Kind::Ok].map(|kind| {
        let seen = if kind == Kind::Ok { family.read_result(&[key.into()]) } else { Value::Nil };
        let write = Value::list([write.into(), key.into(), key.into()]);
        let read = Value::list(["r".into(), key.into(), seen]);
        Event::new(kind, Process::Client(client), "txn", Value::list([write, read]))
    })
}

/// Returns the history with an unrelated transaction inserted before each event.
fn interleave_unrelated_txns(family: Family, history: &History) -> History {
    let between = |(at, event): (i64, &Event)| {
        unrelated_txn_events(family, 99 + at, 50 + at).into_iter().chain([event.clone()])
    };
    History::new((0..).zip(&history.events).flat_map(between))
}

/// Returns the history with irrelevant events added: failed writes and pending reads.
fn add_irrelevant_events(family: Family, history: &History) -> History {
    let write = if family == Family::ListAppend { "append" } else { "w" };
    let mut events = Vec::new();
    for (at, event) in (0..).zip(&history.events) {
        let failed = Value::list([Value::list([write.into(), 0.into(), (900 + at).into()])]);
        for kind in [Kind::Invoke, Kind::Fail] {
            events.push(Event::new(kind, Process::Client(500 + at), "txn", failed.clone()));
        }
        let read = Value::list([Value::list(["r".into(), 0.into(), Value::Nil])]);
        events.push(Event::new(Kind::Invoke, Process::Client(700 + at), "txn", read));
        events.push(event.clone());
    }
    History::new(events)
}

/// Returns the history with each run of adjacent invocations reversed.
fn reverse_adjacent_invocations(history: &History) -> History {
    let mut events = history.events.clone();
    for run in events.chunk_by_mut(|a, b| a.kind == b.kind) {
        if run[0].kind == Kind::Invoke {
            run.reverse();
        }
    }
    History::new(events.into_iter().map(|event| Event { index: 0, ..event }))
}

/// Returns the history with its timestamps and indices shifted.
fn shift_times_and_indices(history: &History) -> History {
    let mut moved = history.clone();
    for event in &mut moved.events {
        (event.index, event.time) = (event.index + 1000, event.time + 77);
    }
    moved
}

/// Returns the history with the outcome of one successful transaction changed to unknown.
fn make_outcome_unknown(history: &History, which: usize) -> Option<History> {
    let ok = history.events.iter().enumerate().filter(|(_, event)| event.kind == Kind::Ok);
    let places: Vec<usize> = ok.map(|(place, _)| place).collect();
    let place = *places.get(which % places.len().max(1))?;
    let mut changed = history.clone();
    changed.events.remove(place);
    let process = history.events[place].process.clone();
    // The client continues under a new process ID.
    for event in changed.events[place..].iter_mut().filter(|event| event.process == process) {
        event.process = Process::Client(800);
    }
    Some(changed)
}

/// Returns the history with the completion of one transaction delayed.
fn delay_completion(history: &History, which: usize) -> Option<History> {
    let place = which % history.events.len().max(1);
    let event = history.events.get(place).filter(|event| event.kind != Kind::Invoke)?;
    let mut events = history.events.clone();
    let moved = events.remove(place);
    let next = events[place..].iter().position(|other| other.process == event.process);
    events.insert(next.map_or(events.len(), |next| place + next), moved);
    Some(History::new(events.into_iter().map(|event| Event { index: 0, ..event })))
}

proptest! {
    #![proptest_config(config_with_cases(100))]

    #[test]
    fn equivalent_histories_get_the_same_verdict(steps in steps_strategy(18)) {
        for family in Family::BOTH {
            let history = generate_history(family, &steps, 8, false);
            let outcome = check_strict(family, &history);
            let expected = summarize_outcome(&outcome);
            prop_assert_eq!(&outcome, &check_strict(family, &history));
            let told = jsonl::read(jsonl::write(&history).as_bytes()).expect("JSON").history;
            let spoken = edn::read(edn::write(&history).as_bytes()).expect("EDN").history;
            for other in [
                rename_all(&history),
                add_irrelevant_events(family, &history),
                reverse_adjacent_invocations(&history),
                shift_times_and_indices(&history),
                told,
                spoken,
            ] {
                let changed = check_strict(family, &other);
                prop_assert_eq!(&expected, &summarize_outcome(&changed), "{:?}", other.events);
            }
            // The inserted transactions add dependencies, so compare only the anomaly classes and
            // whether the history is broken.
            let among_others = check_strict(family, &interleave_unrelated_txns(family, &history));
            let (verdict, classes, _) = summarize_outcome(&among_others);
            prop_assert_eq!(expected.0 == Verdict::Broken, verdict == Verdict::Broken);
            let names = |all: &AnomalyCounts| -> BTreeSet<&str> {
                all.iter().map(|class| class.0).collect()
            };
            prop_assert_eq!(names(&expected.1), names(&classes));
        }
    }

    #[test]
    fn removing_information_never_causes_a_violation(
        steps in steps_strategy(18), which in 0..40_usize,
    ) {
        for family in Family::BOTH {
            for is_right in [true, false] {
                let history = generate_history(family, &steps, 8, is_right);
                let is_broken = |history: &History| {
                    check_strict(family, history).verdict == Verdict::Broken
                };
                if is_broken(&history) {
                    continue;
                }
                let weakened =
                    [make_outcome_unknown(&history, which), delay_completion(&history, which)];
                for other in weakened {
                    let Some(other) = other else { continue };
                    prop_assert!(!is_broken(&other), "{:?}\n{:?}", history.events, other.events);
                }
            }
        }
    }

    #[test]
    #[ignore = "slow: checks 400 histories against every model"]
    fn weaker_models_allow_what_stronger_ones_allow(steps in steps_strategy(18)) {
        for family in Family::BOTH {
            for has_real_time in [true, false] {
                let history = generate_history(family, &steps, 8, false);
                let judge = |model: Model| {
                    let options = Options { has_real_time, ..Options::models([model]) };
                    check_history(family, &history, &options).verdict
                };
                let verdicts: Vec<(Model, Verdict)> = Model::all().map(|m| (m, judge(m))).collect();
                for (strong, _) in verdicts.iter().filter(|(_, v)| *v == Verdict::Held) {
                    let weaker = verdicts.iter().filter(|(weak, _)| strong.implies(*weak));
                    for (weak, weaker) in weaker {
                        prop_assert_eq!(*weaker, Verdict::Held, "{:?} {:?}", strong, weak);
                    }
                }
                for (model, verdict) in &verdicts {
                    let needs_more = !has_real_time && model.needs_real_time();
                    prop_assert!(!needs_more || *verdict != Verdict::Held, "{:?}", model);
                }
            }
        }
    }
}
