//! Mutates valid register histories. Injected anomalies must be reported, and harmless changes must
//! preserve the verdict.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use squall_check::linear::{NilRead, Options, check};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Operation, Process, Value, jsonl};

use crate::generate::{
    HistoryParams, MutationStats, arb_steps, config_with_cases, register_history,
};

fn default_options() -> Options {
    Options { nil_read: NilRead::Initial, ..Options::register() }
}

/// Generates a valid history of up to thirty operations by four clients, in which each value is
/// written once.
fn generate_valid_history(runner: &mut TestRunner) -> History {
    let steps = arb_steps(4, 70).new_tree(runner).expect("steps").current();
    register_history(&steps, HistoryParams { unique: true, keys: 1, ops_max: 30, lies: false })
}

/// Mutates 300 valid histories. `change` returns the index of the operation that must be reported,
/// or `None` if it does not apply, which is allowed for at most 30% of them.
fn assert_mutation_detected(class: &str, change: impl Fn(&mut History) -> Option<u64>) {
    let mut runner = TestRunner::deterministic();
    let mut changed = MutationStats::default();
    for _ in 0..300 {
        changed.tried += 1;
        // Regenerate histories that are too short for the mutation.
        let found = (0..20).find_map(|_| {
            let mut history = generate_valid_history(&mut runner);
            assert_ne!(check(&history, &default_options()).verdict, Verdict::Broken);
            change(&mut history).map(|index| (history, index))
        });
        let Some((history, index)) = found else {
            changed.discarded += 1;
            continue;
        };
        let outcome = check(&history, &default_options());
        assert_eq!(outcome.verdict, Verdict::Broken, "{}", edn::write(&history));
        assert_eq!(outcome.anomalies[0].class.name, class);
        assert_eq!(violating_op_index(&outcome), index, "{}", edn::write(&history));
        changed.named += 1;
    }
    changed.assert_detection_rate(class);
}

fn violating_op_index(outcome: &Outcome) -> u64 {
    let op = outcome.result.get("op").expect("the operation");
    let index = op.get("index").and_then(Value::as_int).expect("an index");
    u64::try_from(index).expect("a place")
}

fn ok_op_filter(f: &'static str) -> impl Fn(&&Operation<'_>) -> bool {
    move |op| op.f() == f && op.outcome() == Kind::Ok
}

/// Replaces the value of the event at position `place`, and returns the event's index.
fn set_event_value(history: &mut History, place: usize, value: Value) -> Option<u64> {
    history.events[place].value = value;
    Some(history.events[place].index)
}

#[test]
fn stale_reads() {
    assert_mutation_detected("not-linearizable", |history| {
        let ops = history.operations().list;
        let writes: Vec<_> = ops.iter().filter(ok_op_filter("write")).collect();
        let stale = ops.iter().filter(ok_op_filter("read")).rev().find_map(|read| {
            let newer = writes.iter().rev().find(|write| write.end < Some(read.start))?;
            let older = writes.iter().rev().find(|write| write.end < Some(newer.start))?;
            Some((read.end?, older.value().clone()))
        });
        let (place, value) = stale?;
        set_event_value(history, place, value)
    });
}

#[test]
fn future_reads() {
    assert_mutation_detected("future-read", |history| {
        let ops = history.operations().list;
        let early = ops.iter().filter(ok_op_filter("read")).find_map(|read| {
            let later = |op: &&Operation<'_>| op.f() == "write" && Some(op.start) > read.end;
            let later = ops.iter().filter(later).find(|write| write.outcome() != Kind::Fail)?;
            Some((read.end?, later.value().clone()))
        });
        let (place, value) = early?;
        set_event_value(history, place, value)
    });
}

#[test]
fn thin_air_and_aborted_reads() {
    assert_mutation_detected("thin-air-read", |history| {
        let place = history
            .operations()
            .list
            .iter()
            .find(ok_op_filter("read"))
            .and_then(|read| read.end)?;
        set_event_value(history, place, Value::Int(999))
    });
    assert_mutation_detected("aborted-read", |history| {
        let ops = history.operations().list;
        let refused = ops.iter().find(|op| op.f() == "cas" && op.outcome() == Kind::Fail)?;
        let value = refused.value().as_pair()?.1.clone();
        let place = ops.iter().find(ok_op_filter("read")).and_then(|read| read.end)?;
        set_event_value(history, place, value)
    });
}

#[test]
fn impossible_cas_successes() {
    // The compare-and-set expects a value that was never written.
    assert_mutation_detected("thin-air-read", |history| {
        let ops = history.operations().list;
        let cas = ops.iter().find(ok_op_filter("cas"))?;
        let (start, end) = (cas.start, cas.end?);
        let value = Value::list([Value::Int(998), cas.value().as_pair()?.1.clone()]);
        set_event_value(history, start, value.clone());
        set_event_value(history, end, value)
    });
    // Two compare-and-sets succeed on a value that was written only once.
    let mut runner = TestRunner::deterministic();
    let mut changed_count = 0;
    for _ in 0..1000 {
        let mut history = generate_valid_history(&mut runner);
        let ops = history.operations().list;
        let wins: Vec<_> = ops.iter().filter(ok_op_filter("cas")).collect();
        let [first, second, ..] = wins[..] else { continue };
        let from = first.value().as_pair().expect("a pair").0.clone();
        let to = second.value().as_pair().expect("a pair").1.clone();
        let (start, end) = (second.start, second.end.expect("ok"));
        let value = Value::list([from, to]);
        set_event_value(&mut history, start, value.clone());
        set_event_value(&mut history, end, value);
        assert_eq!(check(&history, &default_options()).verdict, Verdict::Broken);
        changed_count += 1;
    }
    assert!(changed_count > 300, "{changed_count}");
}

#[test]
fn first_impossible_read_is_reported() {
    let text = "{:type :invoke :process 0 :f :read} {:type :invoke :process 1 :f :read}
                {:type :ok :process 1 :f :read :value 8} {:type :ok :process 0 :f :read :value 9}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = check(&history, &default_options());
    assert_eq!(outcome.anomalies[0].title, "client 1 read 8, but no client wrote it");
}

#[test]
fn failed_write_explains_only_reads_of_its_key() {
    let text = "{:type :invoke :process 0 :f :write :value [nil 8]}
        {:type :fail :process 0 :f :write :value [nil 8]}
        {:type :invoke :process 1 :f :read :value [nil nil]}
        {:type :ok :process 1 :f :read :value [nil 8]}
        {:type :invoke :process 1 :f :read :value [7 nil]}
        {:type :ok :process 1 :f :read :value [7 8]}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let titles = check(&history, &Options::lin_kv()).anomalies.into_iter().map(|one| one.title);
    let expected = [
        "client 1 read 8, but the write by client 0 failed",
        "client 1 read 8 from key 7, but no client wrote it",
    ];
    assert_eq!(titles.collect::<Vec<_>>(), expected);
}

#[test]
fn mismatched_response_is_a_violation() {
    let text =
        "{:type :invoke :process 0 :f :write :value 1} {:type :ok :process 0 :f :write :value 2}
                {:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value 2}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = check(&history, &default_options());
    assert_eq!(outcome.verdict, Verdict::Broken);
    assert_eq!(outcome.anomalies[0].class.name, "request-mismatch");
}

/// Returns the history with every integer mapped through `rename` and with different process IDs.
fn rename_values(history: &History, rename: impl Fn(i64) -> Value + Copy) -> History {
    fn map_integers(of: &Value, rename: impl Fn(i64) -> Value + Copy) -> Value {
        match of {
            Value::Int(int) => rename(*int),
            Value::List(items) => items.iter().map(|item| map_integers(item, rename)).collect(),
            other => other.clone(),
        }
    }
    let mut history = history.clone();
    for event in &mut history.events {
        event.value = map_integers(&event.value, rename);
        if let Process::Client(client) = event.process {
            event.process = Process::Named(format!("client {client}").into());
        }
        event.index = event.index * 3 + 5;
        event.time += 1_000_000;
    }
    history
}

/// Adds seventy writes that span the whole history, all of one value that is never read.
fn add_concurrent_writes(history: &History) -> History {
    let crowd = |kind| {
        let client = (1000..1070).map(Process::Client);
        client.map(move |process| Event::new(kind, process, "write", Value::Int(777)))
    };
    let events = history.events.iter().cloned();
    History::new(crowd(Kind::Invoke).chain(events).chain(crowd(Kind::Ok)))
}

/// Adds failed and pending operations, which must not affect the verdict.
fn add_irrelevant_ops(history: &History) -> History {
    let mut all = Vec::new();
    for (number, event) in (2000..).step_by(2).zip(&history.events) {
        let process = Process::Client(number);
        all.push(Event::new(Kind::Invoke, process.clone(), "write", Value::Int(number)));
        all.push(Event::new(Kind::Fail, process, "write", Value::Int(number)));
        all.push(Event::new(Kind::Invoke, Process::Client(number + 1), "read", Value::Nil));
        all.push(event.clone());
    }
    History::new(all)
}

/// Adds a key to every value, and valid operations on a second key.
fn add_keys(history: &History) -> History {
    let mut all = Vec::new();
    for event in &history.events {
        let mut event = event.clone();
        event.value = Value::list(["x".into(), event.value]);
        all.push(event);
    }
    for kind in [Kind::Invoke, Kind::Ok] {
        let value = Value::list(["y".into(), Value::Int(1)]);
        all.push(Event::new(kind, Process::Client(-1), "write", value));
    }
    History::new(all)
}

proptest! {
    #![proptest_config(config_with_cases(100))]

    #[test]
    fn equivalent_histories_get_the_same_verdict(
        steps in arb_steps(4, 40), unique in any::<bool>(),
    ) {
        let shape = HistoryParams { unique, keys: 1, ops_max: 16, lies: true };
        let history = register_history(&steps, shape);
        let verdict = check(&history, &default_options()).verdict;
        let same = |name: &str, other: &History, options: &Options| {
            let outcome = check(other, options);
            prop_assert_eq!(outcome.verdict, verdict, "{} {:?}", name, outcome);
            Ok(())
        };
        let with_strings = rename_values(&history, |int| format!("v{int}").into());
        same("renamed", &with_strings, &default_options())?;
        same("renamed", &rename_values(&history, |int| Value::Int(1 - int)), &default_options())?;
        same("littered", &add_irrelevant_ops(&history), &default_options())?;
        same("crowded", &add_concurrent_writes(&history), &default_options())?;
        same("keyed", &add_keys(&history), &Options { is_keyed: true, ..default_options() })?;
        let json = jsonl::read(jsonl::write(&history).as_bytes()).expect("our own form").history;
        same("json", &json, &default_options())?;
        let edn = edn::read(edn::write(&history).as_bytes()).expect("our own form").history;
        same("edn", &edn, &default_options())?;
        prop_assert_eq!(check(&edn, &default_options()), check(&history, &default_options()));
    }

    /// Making an outcome unknown never breaks a valid history.
    #[test]
    fn unknown_outcomes_never_break_a_history(
        steps in arb_steps(4, 40),
        which in any::<prop::sample::Index>(),
    ) {
        let shape = HistoryParams { unique: false, keys: 1, ops_max: 16, lies: true };
        let history = register_history(&steps, shape);
        prop_assume!(!history.events.is_empty());
        prop_assume!(check(&history, &default_options()).verdict != Verdict::Broken);
        let mut less = history.clone();
        let at = which.index(history.events.len());
        less.events[at].kind = match history.events[at].kind {
            Kind::Ok => Kind::Info,
            kind => kind,
        };
        prop_assert_ne!(check(&less, &default_options()).verdict, Verdict::Broken);
    }
}

/// Builds a history with many concurrent writes, and a read whose value was written but which no
/// order explains.
fn intractable_history(writes: i64) -> History {
    let event =
        |kind, client, f: &'static str, value| Event::new(kind, Process::Client(client), f, value);
    let mut events = Vec::new();
    for kind in [Kind::Invoke, Kind::Ok] {
        events.push(event(kind, 0, "write", Value::Int(-1)));
    }
    events.extend((1..writes).map(|n| event(Kind::Invoke, n, "write", Value::Int(n))));
    events.push(event(Kind::Invoke, 0, "write", Value::Int(-2)));
    events.push(event(Kind::Ok, 0, "write", Value::Int(-2)));
    events.push(event(Kind::Invoke, 0, "read", Value::Nil));
    events.push(event(Kind::Ok, 0, "read", Value::Int(-1)));
    // This write starts too late to explain the read, but a quick scan of the remaining operations
    // cannot detect that.
    events.push(event(Kind::Invoke, 0, "write", Value::Int(-1)));
    events.extend((1..writes).map(|n| event(Kind::Ok, n, "write", Value::Int(n))));
    History::new(events)
}

#[test]
fn exhausted_budget_gives_unknown() {
    for (steps_max, memo_bytes_max, code) in
        [(1000, 512 << 20, "budget-steps"), (u64::MAX, 1 << 20, "budget-memory")]
    {
        let tight =
            Options { steps_max, memo_bytes_max, uses_special_cases: false, ..default_options() };
        let outcome = check(&intractable_history(30), &tight);
        assert_eq!(outcome.verdict, Verdict::Unknown);
        let reason = outcome.reason.expect("a reason");
        assert_eq!(reason.code.as_str(), code);
        assert!(!reason.how_to_decide.is_empty());
        assert_eq!(outcome.result.get("valid?"), Some(&Value::keyword("unknown")));
    }
    let searched = Options { uses_special_cases: false, ..default_options() };
    assert_eq!(check(&intractable_history(8), &searched).verdict, Verdict::Broken);
    // The value had been overwritten before it was read, which is detected without a search.
    assert_eq!(
        check(&intractable_history(30), &Options { steps_max: 1, ..default_options() }).verdict,
        Verdict::Broken
    );
}

#[test]
fn inconsistent_events_give_unknown() {
    let read = |text: &str| edn::read(text.as_bytes()).expect("a history").history;
    let open_twice = read(
        "{:type :invoke :process 0 :f :write :value 1} {:type :invoke :process 0 :f :read}
         {:type :ok :process 0 :f :read :value 1}",
    );
    let outcome = check(&open_twice, &default_options());
    assert_eq!((outcome.verdict, outcome.problems.len()), (Verdict::Unknown, 1));
    // A malformed operation may have written anything, so the other operations cannot be blamed.
    let unreadable = read(
        "{:type :invoke :process 0 :f :cas :value 7} {:type :ok :process 0 :f :cas :value 7}
         {:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value 3}",
    );
    assert_eq!(check(&unreadable, &default_options()).verdict, Verdict::Unknown);
    let nothing = check(&History::default(), &Options::lin_kv());
    assert_eq!(nothing.verdict, Verdict::NotExercised);
    let nil =
        read("{:type :invoke :process 0 :f :read} {:type :ok :process 0 :f :read :value nil}");
    assert_eq!(check(&nil, &Options::register()).verdict, Verdict::NotExercised);
    assert_eq!(check(&nil, &default_options()).verdict, Verdict::Held);
}

#[test]
fn the_result_of_a_broken_key() {
    let text = "{:type :invoke :process 0 :f :write :value [3 1]}
        {:type :ok :process 0 :f :write :value [3 1]}
        {:type :invoke :process 0 :f :write :value [3 2]}
        {:type :ok :process 0 :f :write :value [3 2]}
        {:type :invoke :process 1 :f :read :value [3 nil]}
        {:type :ok :process 1 :f :read :value [3 1]}
        {:type :invoke :process 1 :f :read :value [4 nil]}
        {:type :ok :process 1 :f :read :value [4 nil]}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = check(&history, &Options::lin_kv());
    let expected = "{:valid? false,
 :results
  {3
    {:linearizable
      {:valid? false,
       :op {:index 5, :time 0, :type :ok, :process 1, :f :read, :value [3 1]},
       :previous-ok
        {:index 3, :time 0, :type :ok, :process 0, :f :write, :value [3 2]},
       :last-op
        {:index 3,";
    let pretty = outcome.result.to_edn_pretty();
    assert!(pretty.starts_with(expected), "{pretty}");
    assert!(pretty.ends_with(" :failures [3]}"), "{pretty}");
    let anomaly = &outcome.anomalies[0];
    let title = "client 1 read 1 from key 3, but the value was 2";
    assert_eq!(anomaly.title, title);
    assert_eq!(anomaly.ops.iter().map(|op| op.index).collect::<Vec<_>>(), [5, 3]);
}

/// Checks which clients are reported when too many compare-and-sets replace the same value.
#[test]
fn clients_replacing_the_same_value_are_reported() {
    let write =
        "{:process 0 :type :invoke :f :write :value 2} {:process 0 :type :ok :f :write :value 2}";
    let cas = |process: i64, new: i64, end: &str| {
        ["invoke", end]
            .map(|kind| format!("{{:process {process} :type :{kind} :f :cas :value [2 {new}]}}"))
    };
    let [[begin, end], [other_begin, other_end]] = [cas(1, 1, "ok"), cas(2, 3, "ok")];
    let [_, unknown] = cas(1, 1, "info");
    let read =
        "{:process 0 :type :invoke :f :read :value nil} {:process 0 :type :ok :f :read :value 1}";
    let once = "client 1 and client 2 both replaced 2, which was set only once";
    let each = "client 1 and client 2 both replaced 2, which was not set that many times";
    let cases: [(&[&str], &str); 5] = [
        (&[write, &begin, &end, &other_begin, &other_end], once),
        (&[write, &begin, &other_begin, &end, &other_end], once),
        (&[write, &begin, &other_begin, &other_end, &end], once),
        (&[write, write, &begin, &other_begin, &end, &other_end], each),
        // The first compare-and-set has an unknown outcome, but a read observed its value.
        (&[write, &begin, &unknown, &other_begin, read, &other_end], once),
    ];
    for (history, title) in cases {
        let history = edn::read(history.concat().as_bytes()).expect("a history").history;
        let outcome = check(&history, &default_options());
        let found: Vec<_> =
            outcome.anomalies.iter().map(|one| (one.class.name, &*one.title)).collect();
        assert_eq!(found, [("double-cas", title)], "{}", edn::write(&history));
    }
}
