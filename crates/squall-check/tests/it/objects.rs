//! Compares every specification with the definition of linearizability: some permutation of all
//! successful operations and a subset of the unknown ones must be legal for the object and respect
//! real time.
//!
//! Histories come from a simulated object (`simulated_objects.rs`). Every second history uses two
//! copies that each serve some of the operations, like replicas that never synchronize.

use std::collections::BTreeMap;

use squall_check::Verdict;
use squall_check::linear::{Call, NilRead, Options, Spec, check_spec, find_spec, specs};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::seeds;
use crate::isolation_mutations::serial_history;
use crate::simulated_objects::{self, SimulatedObject, SplitMix64};

/// An operation with its start position and, if it completed, its end position.
type TimedOp<O> = (O, usize, Option<usize>);

/// Returns whether every key has a valid linearization. Slow, but obviously correct.
pub(crate) fn has_linearization<S: Spec>(spec: &S, history: &History) -> bool {
    let operations = history.operations();
    let mut by_key: BTreeMap<Value, Vec<TimedOp<S::Op>>> = BTreeMap::new();
    for operation in &operations.list {
        if operation.outcome() == Kind::Fail {
            continue;
        }
        let split = |value: &'_ Value| match spec.is_keyed() {
            true => value.as_pair().map(|(k, v)| (k.clone(), v.clone())).expect("a pair"),
            false => (Value::Nil, value.clone()),
        };
        let (key, argument) = split(&operation.invocation.value);
        let result = match operation.outcome() {
            Kind::Ok => Some(split(operation.value()).1),
            Kind::Fail | Kind::Info | Kind::Invoke => None,
        };
        let call = Call {
            process: &operation.invocation.process,
            f: operation.f(),
            argument: &argument,
            result: result.as_ref(),
        };
        if let Some(op) = spec.read(&call).expect("readable") {
            by_key.entry(key).or_default().push((op, operation.start, operation.end));
        }
    }
    by_key
        .values()
        .all(|ops| search_permutations(spec, ops, &mut vec![false; ops.len()], &spec.initial()))
}

fn search_permutations<S: Spec>(
    spec: &S,
    ops: &[TimedOp<S::Op>],
    done: &mut [bool],
    state: &S::State,
) -> bool {
    if ops.iter().zip(&*done).all(|((.., end), done)| *done || end.is_none()) {
        return true;
    }
    for next in 0..ops.len() {
        let waits =
            |other: usize| !done[other] && ops[other].2.is_some_and(|end| end < ops[next].1);
        if done[next] || (0..ops.len()).any(waits) {
            continue;
        }
        if let Some(after) = spec.step(state, &ops[next].0) {
            done[next] = true;
            if search_permutations(spec, ops, done, &after) {
                return true;
            }
            done[next] = false;
        }
    }
    false
}

/// Number of histories compared per family, and their maximum length.
const HISTORIES: u64 = 2500;
const OPS_MAX: usize = 7;

fn assert_matches_oracle<S: Spec, T: Default>(
    name: &str,
    spec: &S,
    simulated: &SimulatedObject<T>,
) {
    let special = Options { nil_read: NilRead::Initial, ..Options::register() };
    let searched = Options { uses_special_cases: false, ..special.clone() };
    let mut broken_count = 0;
    for seed in seeds(HISTORIES) {
        let history = simulated.generate_history(&mut SplitMix64(seed), OPS_MAX, seed % 2 == 1);
        let expected = has_linearization(spec, &history);
        for options in [&special, &searched] {
            let outcome = check_spec(spec, &history, options);
            let text = || format!("{name} {seed} {outcome:?}\n{}", edn::write(&history));
            assert_ne!(outcome.verdict, Verdict::Unknown, "{}", text());
            assert_eq!(outcome.verdict != Verdict::Broken, expected, "{}", text());
            assert_eq!(outcome.verdict == Verdict::Broken, !outcome.anomalies.is_empty());
        }
        broken_count += u64::from(!expected && seed < HISTORIES);
        if seed % 2 == 0 {
            assert!(expected, "a right object: {name} {seed}\n{}", edn::write(&history));
        }
        // Looking up the specification by name must give the same outcome.
        let by_name = find_spec(name).expect("a name").check(&history, &special);
        assert_eq!(by_name, check_spec(spec, &history, &special));
    }
    let share = broken_count * 100 / seeds(HISTORIES).end.min(HISTORIES);
    assert!((8..50).contains(&share), "{name}: {share} % are broken");
}

#[test]
fn multi_registers() {
    let spec = specs::MultiRegister::new(NilRead::Initial);
    assert_matches_oracle("multi-register", &spec, &simulated_objects::multi_register());
}

#[test]
fn kv_stores() {
    assert_matches_oracle("kv", &specs::Kv::default(), &simulated_objects::kv());
}

#[test]
fn kv_stores_with_unique_words() {
    assert_matches_oracle("kv", &specs::Kv::default(), &simulated_objects::kv_with_unique_values());
}

/// Equal strings are the same state, regardless of how they were built or hashed.
#[test]
fn equal_strings_are_the_same_state() {
    let kv = specs::Kv::default();
    let process = Process::Client(0);
    let after = |state: u32, f: &str, text: &str| {
        let result = (f == "get").then(|| Value::from(text));
        let argument = Value::from(text);
        let call = Call { process: &process, f, argument: &argument, result: result.as_ref() };
        kv.step(&state, &kv.read(&call).unwrap().unwrap())
    };
    let join = |pieces: &[&str]| {
        pieces.iter().fold(kv.initial(), |text, piece| after(text, "append", piece).unwrap())
    };
    let whole = join(&["abcde"]);
    for pieces in [&["a", "bcde"][..], &["ab", "", "cd", "e"], &["a", "b", "c", "d", "e"]] {
        assert_eq!(join(pieces), whole, "{pieces:?}");
    }
    assert_ne!(join(&["abcd"]), whole);
    assert_ne!(join(&["abc", "df"]), whole);
    assert_eq!(join(&["", ""]), kv.initial());
    assert_eq!(after(whole, "put", "abcde"), Some(whole));
    assert_eq!(after(whole, "get", "abcde"), Some(whole));
    assert_eq!(["abcdf", "bcde", "abcdef", ""].map(|text| after(whole, "get", text)), [None; 4]);
}

#[test]
fn kv_stores_with_deletes() {
    assert_matches_oracle("kv-delete", &specs::KvDelete, &simulated_objects::kv_delete());
}

#[test]
fn sets() {
    assert_matches_oracle("set", &specs::Set, &simulated_objects::set());
}

#[test]
fn grow_only_sets() {
    assert_matches_oracle("set", &specs::Set, &simulated_objects::grow_only_set());
}

#[test]
fn counters() {
    assert_matches_oracle("pn-counter", &specs::PnCounter, &simulated_objects::pn_counter());
}

#[test]
fn queues() {
    assert_matches_oracle("fifo", &specs::Fifo, &simulated_objects::fifo_queue(false));
}

#[test]
fn queues_with_unique_values() {
    assert_matches_oracle("fifo", &specs::Fifo, &simulated_objects::fifo_queue(true));
}

#[test]
fn mutexes() {
    assert_matches_oracle("mutex", &specs::Mutex, &simulated_objects::mutex());
}

#[test]
fn mutexes_with_an_owner() {
    assert_matches_oracle("owner-mutex", &specs::OwnerMutex, &simulated_objects::owner_mutex(1));
}

#[test]
fn reentrant_mutexes() {
    assert_matches_oracle(
        "reentrant",
        &specs::Reentrant { limit: 2 },
        &simulated_objects::owner_mutex(2),
    );
}

#[test]
fn fenced_mutexes() {
    assert_matches_oracle("fenced", &specs::Fenced, &simulated_objects::fenced_lock());
}

#[test]
fn id_generators() {
    assert_matches_oracle("id-gen", &specs::IdGen, &simulated_objects::id_generator());
}

#[test]
fn timestamp_oracles() {
    assert_matches_oracle("tso", &specs::Tso, &simulated_objects::timestamp_oracle());
}

#[test]
fn stores_with_revisions() {
    assert_matches_oracle("etcd-kv", &specs::EtcdKv, &simulated_objects::etcd_kv());
}

#[test]
fn transactions_on_a_map() {
    assert_matches_oracle("txn-map", &specs::TxnMap, &simulated_objects::txn_map());
}

/// For a key that was never written, nil and the empty list are equivalent.
#[test]
fn unwritten_key_reads_as_nil_or_empty() {
    for (txns, verdict) in [
        (["[[:r :x []] [:r :y nil]]", "[[:append :x 1] [:r :x [1]]]"], Verdict::Held),
        (["[[:w :x nil]]", "[[:r :x []]]"], Verdict::Held),
        (["[[:append :x 1]]", "[[:r :x []]]"], Verdict::Broken),
        (["[[:w :x []]]", "[[:r :x nil]]"], Verdict::Broken),
    ] {
        let history = serial_history(&[(0, Kind::Ok, txns[0]), (0, Kind::Ok, txns[1])]);
        let outcome = check_spec(&specs::TxnMap, &history, &Options::register());
        assert_eq!(outcome.verdict, verdict, "{txns:?}");
    }
}

/// An unknown name has no specification, and a history with only nemesis events exercises none.
#[test]
fn unknown_spec_name_and_nemesis_only_history() {
    assert!(find_spec("stack of pancakes").is_none());
    let nemesis = Event::new(Kind::Info, Process::NEMESIS, "start", Value::Nil);
    let history = History::new([nemesis]);
    for spec in specs::SPECS {
        let outcome = spec.check(&history, &Options::register());
        assert_eq!(outcome.verdict, Verdict::NotExercised, "{}", spec.name);
    }
}

/// Returns the n-th request.
type RequestGenerator<'a> = dyn Fn(i64) -> (&'static str, Value) + 'a;

/// Each state of a grow-only object is larger than the last. Their total size must stay within the
/// memory limit.
#[test]
fn large_states_exhaust_the_memory_budget() {
    const CALLS: i64 = 700;
    let pair = |a: i64, b: i64| Value::list([a.into(), b.into()]);
    let both = |at: i64, f: Option<&str>| {
        let one = |key: i64| match f {
            Some(f) => Value::list([f.into(), key.into(), 0.into()]),
            None => pair(key, 0),
        };
        // An operation on two keys prevents them from being checked separately.
        Value::list([one(at), one(at + 1)])
    };
    let calls: [(&str, &RequestGenerator<'_>); 6] = [
        // Strings share storage, and each segment counts toward the limit.
        ("kv", &|at| ("append", Value::list([0.into(), format!("{at:>5000}").into()]))),
        ("fifo", &|at| ("enqueue", at.into())),
        ("set", &|at| ("add", at.into())),
        ("multi-register", &|at| ("write", both(at, None))),
        ("txn-map", &|at| ("txn", both(at, Some("w")))),
        ("etcd-kv", &|at| ("put", pair(at, 0))),
    ];
    for (name, call) in calls {
        let mut history = History::default();
        for at in 0..CALLS {
            let (f, value) = call(at);
            history.push(Event::new(Kind::Invoke, Process::Client(0), f, value.clone()));
            history.push(Event::new(Kind::Ok, Process::Client(0), f, value));
        }
        // A read of the whole set prevents its elements from being checked separately.
        if name == "set" {
            let all: Value = (0..CALLS).map(Value::Int).collect();
            history.push(Event::new(Kind::Invoke, Process::Client(0), "read", Value::Nil));
            history.push(Event::new(Kind::Ok, Process::Client(0), "read", all));
        }
        for (memo_bytes_max, verdict) in [(2 << 20, Verdict::Unknown), (1 << 30, Verdict::Held)] {
            let usual = Options::register();
            let options = Options { memo_bytes_max, uses_special_cases: false, ..usual };
            let outcome = find_spec(name).expect("a name").check(&history, &options);
            assert_eq!(outcome.verdict, verdict, "{name}: {:?}", outcome.reason);
        }
    }
}

#[test]
fn mismatched_transaction_response() {
    let answered = |answer: &str| {
        let text = format!(
            "{{:type :invoke :process 0 :f :txn :value [[:w 0 1] [:r 1 nil]]}}
             {{:type :ok :process 0 :f :txn :value {answer}}}"
        );
        let history = edn::read(text.as_bytes()).expect("a history").history;
        let outcome = find_spec("txn-map").expect("a name").check(&history, &Options::register());
        outcome.anomalies.first().map(|anomaly| anomaly.class.name)
    };
    assert_eq!(answered("[[:w 0 1] [:r 1 nil]]"), None);
    for other in ["[[:w 0 1]]", "[[:w 0 2] [:r 1 nil]]", "[[:w 0 1] [:r 2 nil]]"] {
        assert_eq!(answered(other), Some("request-mismatch"), "{other}");
    }
}

/// An operation with a mismatched response may not have taken effect.
#[test]
fn mismatched_response_leaves_the_operation_pending() {
    let text = "{:process 0 :type :invoke :f :put :value [x 1]}
        {:process 0 :type :ok :f :put :value [x 2]}
        {:process 0 :type :invoke :f :get :value [x nil]}
        {:process 0 :type :ok :f :get :value [x nil]}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = find_spec("kv-delete").expect("a name").check(&history, &Options::register());
    let classes: Vec<&str> = outcome.anomalies.iter().map(|found| found.class.name).collect();
    assert_eq!(classes, ["request-mismatch"]);
}

#[test]
fn duplicate_id_report_names_both_clients() {
    let id = |process, id| {
        format!(
            "{{:process {process} :type :invoke :f :next}}
             {{:process {process} :type :ok :f :next :value {id}}}"
        )
    };
    let text = id(0, 7) + &id(1, 8) + &id(2, 8);
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = find_spec("id-gen").expect("a name").check(&history, &Options::register());
    let who: Vec<u64> = outcome.anomalies[0].ops.iter().map(|op| op.invoke).collect();
    assert_eq!(who, [4, 2]);
}
