//! Compares the linearizability search with the definition: some permutation of all successful
//! operations and a subset of the unknown ones must be legal for a register and respect real time.

use proptest::prelude::*;
use squall_check::linear::{FailedCas, NilRead, Options, check};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Operation, Process, Value};

use crate::generate::{HistoryParams, arb_steps, config_with_cases, register_history, seeds};
use crate::simulated_objects::{self, SplitMix64};

/// Returns whether a valid linearization exists. Slow, but obviously correct.
fn has_linearization(history: &History, options: &Options) -> bool {
    let operations = history.operations();
    let mut keys: Vec<Value> = vec![Value::Nil];
    if options.is_keyed {
        keys = operations.list.iter().map(|op| operation_key(op).clone()).collect();
        keys.sort();
        keys.dedup();
    }
    keys.iter().all(|key| {
        let mine = |op: &&Operation<'_>| !options.is_keyed || operation_key(op) == key;
        let ops: Vec<Operation<'_>> = operations
            .list
            .iter()
            .filter(mine)
            .filter(|op| affects_verdict(op, options))
            .copied()
            .collect();
        search_permutations(&ops, &mut vec![false; ops.len()], &Value::Nil, options)
    })
}

fn operation_key<'h>(op: &Operation<'h>) -> &'h Value {
    op.invocation.value.as_pair().expect("keyed").0
}

fn affects_verdict(op: &Operation<'_>, options: &Options) -> bool {
    op.outcome() != Kind::Fail
        || is_missing_key_failure(op)
        || (op.f() == "cas" && options.failed_cas == FailedCas::Observe)
}

fn is_missing_key_failure(op: &Operation<'_>) -> bool {
    op.outcome() == Kind::Fail && op.error() == Some(&missing_key_error())
}

/// Returns error 20 in the form that Maelstrom's clients record.
fn missing_key_error() -> Value {
    Value::list([Value::keyword("key-does-not-exist"), "there is none".into()])
}

/// Rewrites the history for a store that reports a missing key as an error instead of nil. The
/// error goes to all such reads and to every second failed compare-and-set.
fn replace_nil_with_errors(history: &History) -> History {
    let mut events = history.events.clone();
    for event in &mut events {
        let value = event.value.as_pair().map_or(&event.value, |pair| pair.1);
        let is_read = event.kind == Kind::Ok && event.f == "read" && value.is_nil();
        let is_cas = event.kind == Kind::Fail && event.f == "cas" && event.index % 2 == 0;
        if is_read || is_cas {
            (event.kind, event.error) = (Kind::Fail, Some(missing_key_error()));
        }
    }
    History::new(events)
}

fn search_permutations(
    ops: &[Operation<'_>],
    done: &mut [bool],
    state: &Value,
    options: &Options,
) -> bool {
    let must = |op: &Operation<'_>| op.end.is_some();
    if ops.iter().zip(&*done).all(|(op, done)| *done || !must(op)) {
        return true;
    }
    for next in 0..ops.len() {
        let waits =
            |other: usize| !done[other] && ops[other].end.is_some_and(|end| end < ops[next].start);
        if done[next] || (0..ops.len()).any(waits) {
            continue;
        }
        if let Some(after) = apply_operation(&ops[next], state, options) {
            done[next] = true;
            if search_permutations(ops, done, &after, options) {
                return true;
            }
            done[next] = false;
        }
    }
    false
}

fn apply_operation(op: &Operation<'_>, state: &Value, options: &Options) -> Option<Value> {
    let value = op.value();
    let value = if options.is_keyed { value.as_pair().expect("keyed").1 } else { value };
    match (op.f(), op.outcome()) {
        _ if is_missing_key_failure(op) => state.is_nil().then(|| state.clone()),
        ("read", Kind::Ok) => {
            let is_unknown = value.is_nil() && options.nil_read == NilRead::Any;
            (is_unknown || value == state).then(|| state.clone())
        }
        ("read", _) => Some(state.clone()),
        ("write", _) => Some(value.clone()),
        ("cas", Kind::Fail) => (value.as_pair()?.0 != state).then(|| state.clone()),
        ("cas", _) => {
            let (from, to) = value.as_pair()?;
            (from == state).then(|| to.clone())
        }
        _ => None,
    }
}

fn is_broken(outcome: &Outcome) -> bool {
    assert_ne!(outcome.verdict, Verdict::Unknown, "{:?} {:?}", outcome.reason, outcome.problems);
    outcome.verdict == Verdict::Broken
}

fn all_options(is_keyed: bool) -> impl Iterator<Item = Options> {
    [NilRead::Any, NilRead::Initial].into_iter().flat_map(move |nil_read| {
        let failed =
            [(FailedCas::Drop, true), (FailedCas::Drop, false), (FailedCas::Observe, true)];
        failed.into_iter().map(move |(failed_cas, uses_special_cases)| Options {
            is_keyed,
            nil_read,
            failed_cas,
            uses_special_cases,
            ..Options::register()
        })
    })
}

pub(crate) fn assert_matches_oracle(
    history: &History,
    is_keyed: bool,
) -> Result<(), TestCaseError> {
    for options in all_options(is_keyed) {
        let outcome = check(history, &options);
        let broken = is_broken(&outcome);
        prop_assert_eq!(
            !broken,
            has_linearization(history, &options),
            "{:?} {:?}",
            options,
            outcome
        );
        prop_assert_eq!(broken, !outcome.anomalies.is_empty());
        let briefly = Options { explains: false, ..options.clone() };
        prop_assert_eq!(check(history, &briefly).verdict, outcome.verdict);
        // The history must be broken once the blamed operation completes, and not before.
        if let (false, Some(end)) = (is_keyed, first_violation_position(history, &outcome)) {
            // Failed operations count as failed in every prefix, even before they complete.
            let failed = history.operations().list;
            let failed = failed.iter().filter(|op| op.outcome() == Kind::Fail);
            let failed: Vec<(usize, Option<usize>)> = failed.map(|op| (op.start, op.end)).collect();
            let until = |until: usize| {
                let is_left =
                    |at: &usize| !failed.iter().any(|op| op.0 == *at && op.1 >= Some(until));
                History::new((0..until).filter(is_left).map(|at| history.events[at].clone()))
            };
            prop_assert!(
                !has_linearization(&until(end + 1), &options),
                "{:?} {}",
                options,
                edn::write(history)
            );
            prop_assert!(
                has_linearization(&until(end), &options),
                "{:?} {}",
                options,
                edn::write(history)
            );
        }
    }
    Ok(())
}

/// Returns the position at which the first operation that cannot be linearized completes.
fn first_violation_position(history: &History, outcome: &Outcome) -> Option<usize> {
    let index = outcome.anomalies.iter().find_map(|anomaly| anomaly.details.get("blocked"))?;
    history.events.iter().position(|event| event.index.to_string() == index.as_text().unwrap_or(""))
}

proptest! {
    #![proptest_config(config_with_cases(800))]

    #[test]
    fn agrees_with_brute_force(steps in arb_steps(4, 24), lies in any::<bool>()) {
        let shape = HistoryParams { unique: false, keys: 1, ops_max: 9, lies };
        let history = register_history(&steps, shape);
        assert_matches_oracle(&history, false)?;
        assert_matches_oracle(&replace_nil_with_errors(&history), false)?;
    }

    #[test]
    fn agrees_with_brute_force_on_unique_values(steps in arb_steps(4, 24), lies in any::<bool>()) {
        let shape = HistoryParams { unique: true, keys: 1, ops_max: 9, lies };
        assert_matches_oracle(&register_history(&steps, shape), false)?;
    }

    #[test]
    fn agrees_with_brute_force_by_key(steps in arb_steps(4, 30), lies in any::<bool>()) {
        let shape = HistoryParams { unique: false, keys: 3, ops_max: 12, lies };
        let history = register_history(&steps, shape);
        assert_matches_oracle(&history, true)?;
        assert_matches_oracle(&replace_nil_with_errors(&history), true)?;
    }

    /// Uses only two processes, with more operations each.
    #[test]
    fn agrees_with_brute_force_on_longer_histories(
        steps in arb_steps(2, 40), lies in any::<bool>(),
    ) {
        let shape = HistoryParams { unique: false, keys: 1, ops_max: 14, lies };
        assert_matches_oracle(&register_history(&steps, shape), false)?;
    }
}

/// Uses seeds instead of a proptest strategy, which would take longer than the checker.
#[test]
fn two_registers_agree_with_brute_force() {
    for seed in seeds(800) {
        let history =
            simulated_objects::register().generate_history(&mut SplitMix64(seed), 8, seed % 3 > 0);
        assert_matches_oracle(&history, false)
            .unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    }
}

/// The generated histories must be a useful mix: neither nearly all broken nor nearly all valid.
#[test]
fn both_verdicts_are_common() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let shape = HistoryParams { unique: false, keys: 1, ops_max: 9, lies: true };
    let broken_count = (0..1000)
        .filter(|_| {
            let tree = arb_steps(4, 24).new_tree(&mut runner).expect("steps");
            let history = register_history(&proptest::strategy::ValueTree::current(&tree), shape);
            is_broken(&check(&history, &Options::register()))
        })
        .count();
    assert!((200..800).contains(&broken_count), "{broken_count}");
}

/// Either of two unknown operations can explain the first read, but only the write can explain the
/// second. A search that does not track which one it used would confuse the two states.
#[test]
fn an_unknown_write_is_kept_for_later() {
    let text = "{:type :invoke :process 8 :f :write :value 1}
        {:type :invoke :process 9 :f :cas :value [nil 1]}
        {:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value 1}
        {:type :invoke :process 0 :f :write :value 2} {:type :ok :process 0 :f :write :value 2}
        {:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value 1}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    assert_matches_oracle(&history, false).expect("they agree");
    assert_eq!(check(&history, &Options::register()).verdict, Verdict::Held);
}

/// Read-only operations are linearized immediately, so a hundred concurrent reads need no search.
#[test]
fn reads_cost_no_steps() {
    let mut history = History::default();
    let mut push = |kind, process, f: &'static str, value: Value| {
        history.push(Event::new(kind, Process::Client(process), f, value));
    };
    for value in 0..5 {
        push(Kind::Invoke, 0, "write", value.into());
        (1..100).for_each(|reader| push(Kind::Invoke, reader, "read", Value::Nil));
        push(Kind::Ok, 0, "write", value.into());
        (1..100).for_each(|reader| push(Kind::Ok, reader, "read", value.into()));
    }
    let options = Options { steps_max: 20, uses_special_cases: false, ..Options::register() };
    assert_eq!(check(&history, &options).verdict, Verdict::Held);
}

fn check_text(text: &str, options: &Options) -> Outcome {
    check(&edn::read(text.as_bytes()).expect("a history").history, options)
}

/// Thirty writes have unknown outcomes. Each value is read later, so its write must precede that
/// read.
#[test]
fn observed_unknown_writes_are_cheap() {
    let mut text = String::new();
    for value in 0..30 {
        text.push_str(&format!("{{:process {value} :type :invoke :f :write :value {value}}}"));
    }
    for value in 0..30 {
        text.push_str(&format!(
            "{{:process 99 :type :invoke :f :read}}
             {{:process 99 :type :ok :f :read :value {value}}}
             {{:process 99 :type :invoke :f :cas :value [{value} 77]}}
             {{:process 99 :type :ok :f :cas :value [{value} 77]}}"
        ));
    }
    let options = Options { steps_max: 100, uses_special_cases: false, ..Options::register() };
    assert_eq!(check_text(&text, &options).verdict, Verdict::Held);
}

/// A write without a key may have affected any key, unless it failed.
#[test]
fn write_without_a_key_may_affect_any_key() {
    let with = |last: &str| {
        let text = format!(
            "{{:process 0 :type :invoke :f :write :value [1 5]}}
             {{:process 0 :type :ok :f :write :value [1 5]}}
             {{:process 1 :type :invoke :f :read :value [1 nil]}}
             {{:process 1 :type :ok :f :read :value [1 6]}}
             {{:process 2 :type :invoke :f :write :value 6}} {{:process 2 :type :{last} :f :write}}"
        );
        check_text(&text, &Options::lin_kv()).verdict
    };
    assert_eq!(with("fail"), Verdict::Broken);
    assert_eq!(with("info"), Verdict::Unknown);
    assert_eq!(with("ok"), Verdict::Unknown);
}
