//! The anomaly class and explanation reported for each invalid list-append history.

use std::collections::BTreeSet;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use squall_check::consistency::Model;
use squall_check::isolation::{Options, list_append};
use squall_check::{Outcome, Verdict};
use squall_history::{Event, History, Kind, Process, Value};

use crate::transactions::{
    Family, generate_history, is_strictly_serializable, micro_ops, steps_strategy,
};

/// A completed transaction: its process, its outcome and its value in EDN.
pub(crate) type Txn<'t> = (i64, Kind, &'t str);

pub(crate) fn parse_edn(text: &str) -> Value {
    Value::from_edn(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Returns the transaction as it was invoked, without read results.
pub(crate) fn strip_read_results(txn: &Value) -> Value {
    let mop = |mop: &Value| match mop.as_list() {
        Some([f, key, _]) if f.as_text() == Some("r") => {
            Value::list([f.clone(), key.clone(), Value::Nil])
        }
        _ => mop.clone(),
    };
    txn.as_list().expect("a transaction").iter().map(mop).collect()
}

/// Builds a history in which the transactions run sequentially.
pub(crate) fn serial_history(txns: &[Txn<'_>]) -> History {
    let events = txns.iter().flat_map(|&(process, kind, text)| {
        let txn = parse_edn(text);
        let invocation =
            Event::new(Kind::Invoke, Process::Client(process), "txn", strip_read_results(&txn));
        [invocation, Event::new(kind, Process::Client(process), "txn", txn)]
    });
    History::new(events)
}

/// Builds a history in which all transactions are concurrent.
pub(crate) fn concurrent_history(txns: &[&str]) -> History {
    let events = |kind: Kind| {
        (0_i64..).zip(txns).map(move |(process, text)| {
            let txn = parse_edn(text);
            let txn = if kind == Kind::Invoke { strip_read_results(&txn) } else { txn };
            Event::new(kind, Process::Client(process), "txn", txn)
        })
    };
    History::new(events(Kind::Invoke).chain(events(Kind::Ok)))
}

fn check_with_model(history: &History, model: &str) -> Outcome {
    list_append(history, &Options::models([Model::from_name(model).expect("a model")]))
}

pub(crate) fn anomaly_names(outcome: &Outcome) -> Vec<&'static str> {
    let names: BTreeSet<&str> =
        outcome.anomalies.iter().map(|anomaly| anomaly.class.name).collect();
    names.into_iter().collect()
}

pub(crate) fn result_keywords(outcome: &Outcome, key: &str) -> Vec<String> {
    let (Value::Set(items) | Value::List(items)) = outcome.result.get(key).expect(key) else {
        panic!("{key} is no list")
    };
    items.iter().map(|item| item.as_text().expect("a name").to_owned()).collect()
}

/// Concurrent transactions, the anomaly classes that they definitely exhibit, and the weakest
/// models that those classes rule out.
type Case = (&'static [&'static str], &'static [&'static str], &'static [&'static str]);

const CASES: &[Case] = &[
    // The appends are in opposite orders on two shared keys.
    (
        &[
            "[[:append :x 1] [:append :y 1]]",
            "[[:append :x 2] [:append :y 2]]",
            "[[:r :x [1 2]] [:r :y [2 1]]]",
        ],
        &["G0"],
        &["read-uncommitted"],
    ),
    // Each transaction reads the other's append.
    (
        &["[[:append :x 1] [:r :y [1]]]", "[[:append :y 1] [:r :x [1]]]"],
        &["G1c"],
        &["read-committed"],
    ),
    // Each transaction reads an empty key and appends to the key that the other read.
    (
        &["[[:r :x nil] [:append :y 1]]", "[[:r :y nil] [:append :x 1]]"],
        &["G2-item"],
        &["repeatable-read"],
    ),
    // A reader sees only one of a transaction's two appends.
    (
        &["[[:append :x 1] [:append :y 1]]", "[[:r :x [1]] [:r :y []]]"],
        &["G-single-item"],
        &["consistent-view", "repeatable-read"],
    ),
    // Two readers see two appends in opposite orders.
    (
        &[
            "[[:append :x 1]]",
            "[[:append :y 1]]",
            "[[:r :x [1]] [:r :y nil]]",
            "[[:r :x nil] [:r :y [1]]]",
        ],
        &["G-nonadjacent-item"],
        &["repeatable-read", "snapshot-isolation"],
    ),
    // Two readers see the appends in opposite orders, and the writers form a shorter cycle with
    // adjacent rw edges.
    (
        &[
            "[[:append :x 1] [:r :p nil] [:append :q 1]]",
            "[[:append :y 1] [:r :q nil] [:append :p 1]]",
            "[[:r :x [1]] [:r :y nil]]",
            "[[:r :x nil] [:r :y [1]]]",
        ],
        &["G-nonadjacent-item"],
        &["repeatable-read", "snapshot-isolation"],
    ),
    // Two transactions read the same version, and both update it.
    (
        &["[[:r :x []] [:append :x 1]]", "[[:r :x nil] [:append :x 2]]", "[[:r :x [1 2]]]"],
        &["G-single-item", "lost-update"],
        &["cursor-stability", "update-atomic"],
    ),
    (&["[[:r :x [1]] [:append :x 1]]"], &["future-read"], &["read-committed"]),
    (
        &["[[:append :x 1] [:r :x [1 2]] [:append :x 2]]"],
        &["future-read", "internal"],
        &["read-committed"],
    ),
    (&["[[:append :x 1] [:r :x nil]]"], &["internal"], &["read-atomic"]),
    (
        &["[[:append :x 1]]", "[[:r :x [1]] [:r :x nil]]"],
        &["G-single-item", "internal"],
        &["consistent-view", "read-atomic", "repeatable-read"],
    ),
    (&["[[:r :x [7]]]"], &["thin-air-read"], &["read-committed"]),
    (
        &["[[:append :x 1] [:append :x 2]]", "[[:r :x [1]]]", "[[:r :x [1 2]]]"],
        &["G-single-item", "G1b"],
        &["read-committed"],
    ),
    (&["[[:append :x 1]]", "[[:r :x [1 1]]]"], &["duplicate-elements"], &["read-uncommitted"]),
    (
        &["[[:append :x 1]]", "[[:append :x 2]]", "[[:r :x [1 2]]]", "[[:r :x [2 1]]]"],
        &["incompatible-order"],
        &["read-committed"],
    ),
    (
        &["[[:append :x 1] [:append :x 2]]", "[[:append :x 3]]", "[[:r :x [2 1 3]]]"],
        &["incompatible-order"],
        &["read-committed"],
    ),
    (
        &["[[:append :x 1] [:append :x 2]]", "[[:r :x [2]]]"],
        &["G-single-item", "incompatible-order"],
        &["read-committed"],
    ),
];

/// Returns all permutations of `all`.
fn permutations<T: Copy>(all: &[T]) -> Vec<Vec<T>> {
    let Some((&first, rest)) = all.split_first() else { return vec![Vec::new()] };
    let insert = |order: Vec<T>| {
        (0..=order.len()).map(move |place| {
            let mut order = order.clone();
            order.insert(place, first);
            order
        })
    };
    permutations(rest).into_iter().flat_map(insert).collect()
}

#[test]
fn each_anomaly_class_is_reported() {
    let in_all_orders = |(txns, named, weakest): &Case| {
        permutations(txns).into_iter().map(move |txns| (txns, *named, *weakest)).collect::<Vec<_>>()
    };
    for (txns, named, weakest) in CASES.iter().flat_map(in_all_orders) {
        let outcome = check_with_model(&concurrent_history(&txns), "strict-serializable");
        assert_eq!(outcome.verdict, Verdict::Broken, "{txns:?}");
        let is_tainted = |name: &&str| {
            outcome.result.get("anomalies").is_some_and(|all| has_tainted_case(all, name))
        };
        let clean: Vec<&str> =
            anomaly_names(&outcome).into_iter().filter(|n| !is_tainted(n)).collect();
        assert_eq!(clean, named, "{txns:?}");
        let not = result_keywords(&outcome, "not");
        assert_eq!(not, weakest, "{txns:?}");
    }
}

fn has_tainted_case(anomalies: &Value, name: &str) -> bool {
    let cases = anomalies.get(name).and_then(Value::as_list).unwrap_or_default();
    cases.iter().any(|case| case.get("tainted").is_some())
}

#[test]
fn failed_appends_must_not_be_visible() {
    let history = serial_history(&[
        (0, Kind::Fail, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:append :x 2]]"),
        (2, Kind::Ok, "[[:r :x [1 2]]]"),
    ]);
    let outcome = check_with_model(&history, "read-committed");
    assert_eq!(anomaly_names(&outcome), ["G1a", "dirty-update"]);
    let titles: Vec<&str> = outcome.anomalies.iter().map(|a| a.title.as_str()).collect();
    assert_eq!(titles[0], "T2 read 1 from key :x, which T1 appended, but T1 failed");
    assert_eq!(titles[1], "T2 appended 2 to key :x after T1's 1, but T1 failed");
    assert_eq!(check_with_model(&history, "read-uncommitted").verdict, Verdict::Held);
    // An intervening transaction with an unknown outcome neither hides the anomaly nor causes one
    // by taking effect.
    let history = serial_history(&[
        (0, Kind::Fail, "[[:append :x 1]]"),
        (1, Kind::Info, "[[:append :x 2]]"),
        (2, Kind::Ok, "[[:append :x 3]]"),
        (3, Kind::Ok, "[[:r :x [1 2 3]]]"),
    ]);
    assert_eq!(
        anomaly_names(&check_with_model(&history, "read-committed")),
        ["G1a", "dirty-update"]
    );
}

#[test]
fn stale_snapshots_violate_session_and_real_time_order() {
    for (reader, model, class, title) in [
        (
            0,
            "strong-session-serializable",
            "G-single-item-process",
            "T2 did not see T1's append of 1 to key :x, although the same client ran T1 before T2",
        ),
        (
            0,
            "strict-serializable",
            "G-single-item-realtime",
            "T2 did not see T1's append of 1 to key :x, although T1 finished before T2 began",
        ),
        (
            1,
            "strong-snapshot-isolation",
            "G-single-item-realtime",
            "T2 did not see T1's append of 1 to key :x, although T1 finished before T2 began",
        ),
    ] {
        let txns = [(0, Kind::Ok, "[[:append :x 1]]"), (reader, Kind::Ok, "[[:r :x nil]]")];
        let outcome = check_with_model(&serial_history(&txns), model);
        assert_eq!(anomaly_names(&outcome), [class]);
        assert_eq!(outcome.anomalies[0].title, title);
        let outcome = check_with_model(&serial_history(&txns), "serializable");
        assert_eq!((outcome.verdict, anomaly_names(&outcome)), (Verdict::Held, vec![]));
    }
    // A lost append.
    let history = serial_history(&[
        (0, Kind::Ok, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:append :x 2]]"),
        (2, Kind::Ok, "[[:append :x 3]]"),
        (3, Kind::Ok, "[[:r :x [1 3]]]"),
    ]);
    assert!(
        anomaly_names(&check_with_model(&history, "strict-serializable"))
            .contains(&"G-single-item-realtime")
    );
    let order = serial_history(&[
        (0, Kind::Ok, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:append :x 2]]"),
        (2, Kind::Ok, "[[:r :x [2 1]]]"),
    ]);
    assert_eq!(anomaly_names(&check_with_model(&order, "strict-serializable")), ["G0-realtime"]);
}

/// Each explanation must also be accurate for read-only transactions.
#[test]
fn cycle_explanations_are_accurate() {
    let one_by_one = |txns: &[&str]| {
        serial_history(
            &(0..).zip(txns).map(|(client, txn)| (client, Kind::Ok, *txn)).collect::<Vec<_>>(),
        )
    };
    for (history, title) in [
        (
            one_by_one(&["[[:append :x 1]]", "[[:append :x 2]]", "[[:r :x [2 1]]]"]),
            "T2 must come before T1, although T1 finished before T2 began",
        ),
        (
            one_by_one(&["[[:r :x [1]]]", "[[:append :x 1]]"]),
            "T2 must come before T1, although T1 finished before T2 began",
        ),
        (
            concurrent_history(&[
                "[[:append :x 1]]",
                "[[:r :x [1]] [:r :y nil]]",
                "[[:r :x nil] [:append :y 1]]",
            ]),
            "no serial order of T1, T2 and T3 explains their reads",
        ),
        (
            concurrent_history(&[
                "[[:append :x 1] [:append :x 3]]",
                "[[:append :x 2]]",
                "[[:r :x [1 2 3]]]",
            ]),
            "the appends of T1 and T2 have a cyclic order",
        ),
    ] {
        assert_eq!(check_with_model(&history, "strict-serializable").anomalies[0].title, title);
    }
}

/// Each of ten transactions sees the previous one's append, but the last misses the first one's
/// append.
#[test]
fn a_long_cycle_is_shown_by_the_transactions_that_matter() {
    let first = "[[:append 0 5]]".to_owned();
    let next = |key: i64| format!("[[:r {} [5]] [:append {key} 5]]", key - 1);
    let last = "[[:r 8 [5]] [:r 0 nil]]".to_owned();
    let txns: Vec<String> = [first].into_iter().chain((1..9).map(next)).chain([last]).collect();
    let txns: Vec<Txn<'_>> = (0..).zip(&txns).map(|(at, txn)| (at, Kind::Ok, &**txn)).collect();

    // With real-time edges, the first and last transactions are enough.
    let outcome = check_with_model(&serial_history(&txns), "strict-serializable");
    let told = &outcome.anomalies[0];
    assert_eq!(told.class.name, "G-single-item-realtime");
    assert_eq!(told.ops.iter().map(|op| op.index).collect::<Vec<_>>(), [1, 19]);
    assert!(anomaly_names(&outcome).contains(&"G-single-item"));

    // Without real-time edges, all ten are needed. The diagram shows those that the summary
    // mentions.
    let outcome = check_with_model(&serial_history(&txns), "serializable");
    assert_eq!(outcome.anomalies[0].ops.len(), 10);
    let text = outcome.explain();
    for drawn in ["G-single-item: T10 did not see T1's append", "T1  client 0", "T10 client 9"] {
        assert!(text.contains(drawn), "{text}");
    }
}

/// A client reads an element that it appends later, in a transaction with an unknown outcome.
#[test]
fn session_reading_its_own_future_is_detected() {
    let history = serial_history(&[
        (0, Kind::Ok, "[[:r :x [1]]]"),
        (0, Kind::Info, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:r :x [1]]]"),
    ]);
    let outcome = check_with_model(&history, "strong-session-serializable");
    assert_eq!((outcome.verdict, anomaly_names(&outcome)), (Verdict::Broken, vec!["G1c-process"]));
    assert_eq!(check_with_model(&history, "serializable").verdict, Verdict::Held);
}

#[test]
fn undecidable_histories() {
    // No real-time order explains the read, but the missing element has no unique writer.
    let twice = serial_history(&[
        (0, Kind::Ok, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:append :x 1]]"),
        (2, Kind::Ok, "[[:r :x []]]"),
    ]);
    let outcome = check_with_model(&twice, "serializable");
    assert_eq!(outcome.verdict, Verdict::Unknown);
    let reason = outcome.reason.expect("a reason");
    assert_eq!(reason.code.as_str(), "values-not-unique");
    assert_eq!(reason.numbers, [("first", 1), ("second", 3)]);
    // A failed write and its retry do not count as two writers.
    let again = serial_history(&[
        (0, Kind::Fail, "[[:append :x 1]]"),
        (0, Kind::Ok, "[[:append :x 1]]"),
        (1, Kind::Ok, "[[:r :x [1]]]"),
    ]);
    assert_eq!(check_with_model(&again, "strict-serializable").verdict, Verdict::Held);

    let failed = serial_history(&[(0, Kind::Fail, "[[:append :x 1]]")]);
    let lonely = concurrent_history(&["[[:append :x 1]]", "[[:r :y nil]]"]);
    let unread = concurrent_history(&["[[:append :x 1]]", "[[:append :x 1]]"]);
    for (history, text) in [
        (unread, "no transaction depends on another"),
        (History::default(), "no transaction succeeded"),
        (failed, "no transaction succeeded"),
        (lonely, "no transaction depends on another"),
    ] {
        let outcome = check_with_model(&history, "strict-serializable");
        assert_eq!(outcome.verdict, Verdict::NotExercised);
        assert_eq!(outcome.reason.as_ref().map(|reason| reason.text.as_str()), Some(text));
        assert_eq!(result_keywords(&outcome, "anomaly-types"), ["empty-transaction-graph"]);
    }

    let small = Options { edges_max: 1, ..Options::strict_serializable() };
    let outcome = list_append(&again, &small);
    assert_eq!(outcome.reason.map(|reason| reason.code.as_str()), Some("budget-memory"));
}

/// A malformed transaction never causes others to be blamed, and never yields the verdict `held`.
#[test]
fn malformed_transactions() {
    let good = [(0, Kind::Ok, "[[:append :x 1]]"), (1, Kind::Ok, "[[:r :x [1]]]")];
    for bad in ["7", "[[:r :x 3]]", "[[:cas :x 1]]", "[[:append :x]]", "[7]", "nil"] {
        let mut history = serial_history(&good);
        for kind in [Kind::Invoke, Kind::Ok] {
            history.push(Event::new(kind, Process::Client(9), "txn", parse_edn(bad)));
        }
        let outcome = check_with_model(&history, "strict-serializable");
        assert_eq!(outcome.verdict, Verdict::Unknown, "{bad}");
        assert_eq!(outcome.problems.len(), 1, "{bad}");
    }
    // The malformed transaction may have appended the element.
    let mut history = serial_history(&[(1, Kind::Ok, "[[:r :x [1]]]")]);
    history.push(Event::new(Kind::Invoke, Process::Client(9), "txn", parse_edn("[[:what :x 1]]")));
    assert_eq!(check_with_model(&history, "strict-serializable").verdict, Verdict::Unknown);
    // The response does not match the request.
    let mut history = serial_history(&good);
    for (kind, text) in [(Kind::Invoke, "[[:append :x 2]]"), (Kind::Ok, "[[:append :x 3]]")] {
        history.push(Event::new(kind, Process::Client(9), "txn", parse_edn(text)));
    }
    let outcome = check_with_model(&history, "read-uncommitted");
    assert_eq!(
        (outcome.verdict, anomaly_names(&outcome)),
        (Verdict::Broken, vec!["request-mismatch"])
    );
}

/// A cycle that depends on a key with contradictory reads is reported, but is not a violation on
/// its own.
#[test]
fn tainted_cycles_are_not_violations() {
    let history = concurrent_history(&[
        "[[:append :x 1] [:append :y 1]]",
        "[[:append :x 2] [:append :y 2]]",
        "[[:r :x [1 2]] [:r :y [2 1]]]",
        "[[:r :x [2]]]",
    ]);
    let outcome = check_with_model(&history, "read-uncommitted");
    assert_eq!((outcome.verdict, anomaly_names(&outcome)), (Verdict::Unknown, vec!["G0"]));
    assert!(has_tainted_case(outcome.result.get("anomalies").expect("a map"), "G0"));
    assert_eq!(check_with_model(&history, "read-committed").verdict, Verdict::Broken);
}

/// Mutates one read in an otherwise valid history.
#[test]
fn dropping_the_last_element_of_a_read_is_detected() {
    let mut runner = TestRunner::deterministic();
    let (mut changed_count, mut lucky_count) = (0, 0);
    for _ in 0..600 {
        let tree = steps_strategy(16).new_tree(&mut runner).expect("steps");
        let mut history = generate_history(Family::ListAppend, &tree.current(), 6, true);
        let ops = history.operations().list;
        let is_long = |mop: &(bool, &Value, &Value)| {
            !mop.0 && mop.2.as_list().is_some_and(|list| !list.is_empty())
        };
        let mut reads = ops.iter().filter(|op| op.outcome() == Kind::Ok).filter_map(|op| {
            let step = micro_ops(op).iter().position(is_long)?;
            Some((op.end?, step))
        });
        let Some((place, step)) = reads.next_back() else { continue };
        let txn = history.events[place].value.as_list().expect("a transaction").iter();
        let txn = txn.enumerate().map(|(at, mop)| match mop.as_list() {
            Some([f, key, Value::List(items)]) if at == step => {
                let shorter = Value::list(items[..items.len() - 1].iter().cloned());
                Value::list([f.clone(), key.clone(), shorter])
            }
            _ => mop.clone(),
        });
        history.events[place].value = txn.collect();
        changed_count += 1;
        let is_explained = is_strictly_serializable(Family::ListAppend, &history);
        lucky_count += usize::from(is_explained);
        let outcome = check_with_model(&history, "strict-serializable");
        assert_eq!(outcome.verdict == Verdict::Broken, !is_explained, "{:?}", history.events);
    }
    assert!(changed_count > 150, "{changed_count}");
    assert!(lucky_count * 10 < changed_count * 3, "{lucky_count} of {changed_count}");
}

/// Elle's examples record each transaction's completion, but not its invocation.
#[test]
fn histories_without_invocations() {
    let good = [(0, Kind::Ok, "[[:append :x 1]]"), (1, Kind::Ok, "[[:r :x [1]]]")];
    let failed = [(0, Kind::Fail, "[[:append :x 1]]"), (1, Kind::Ok, "[[:r :x [1]]]")];
    let circle = [
        (0, Kind::Ok, "[[:append :x 1] [:r :y [1]]]"),
        (1, Kind::Ok, "[[:append :y 1] [:r :x [1]]]"),
    ];
    // The empty read may have preceded the append, unless both come from the same client.
    let late = |reader| [(0, Kind::Ok, "[[:append :x 1]]"), (reader, Kind::Ok, "[[:r :x nil]]")];
    let session = "strong-session-serializable";
    for (txns, model, verdict) in [
        (good, session, Verdict::Held),
        (good, "strict-serializable", Verdict::NotExercised),
        (failed, "read-committed", Verdict::Broken),
        (circle, "strict-serializable", Verdict::Broken),
        (late(1), session, Verdict::Held),
        (late(1), "strict-serializable", Verdict::NotExercised),
        (late(0), session, Verdict::Broken),
    ] {
        let mut history = serial_history(&txns);
        history.events.retain(|event| event.kind != Kind::Invoke);
        let outcome = check_with_model(&history, model);
        assert_eq!(outcome.verdict, verdict, "{model} {txns:?} {outcome:#?}");
        assert!(outcome.problems.is_empty(), "{outcome:#?}");
    }
}

/// Concurrent transactions, the models for which the verdict is uncertain, and some models that
/// hold.
type UncertainCase = (&'static [&'static str], &'static str, &'static str);

const UNCERTAIN_CASES: &[UncertainCase] = &[
    // A fractured read.
    (
        &["[[:append :x 1] [:append :y 1]]", "[[:r :x [1]] [:r :y nil]]"],
        "cursor-stability monotonic-view monotonic-snapshot-read monotonic-atomic-view read-atomic \
         causal-cerone update-atomic prefix parallel-snapshot-isolation causal",
        "read-committed read-uncommitted",
    ),
    // A read sees a write but misses that write's causal dependency.
    (
        &["[[:append :x 1]]", "[[:r :x [1]] [:append :y 1]]", "[[:r :y [1]] [:r :x nil]]"],
        "causal-cerone parallel-snapshot-isolation read-atomic prefix",
        "read-committed",
    ),
    // A long fork.
    (
        &[
            "[[:append :x 1]]",
            "[[:append :y 1]]",
            "[[:r :x [1]] [:r :y nil]]",
            "[[:r :x nil] [:r :y [1]]]",
        ],
        "prefix monotonic-snapshot-read forward-consistent-view update-serializable",
        "parallel-snapshot-isolation causal-cerone read-atomic consistent-view monotonic-view \
         cursor-stability",
    ),
    // Write skew.
    (
        &["[[:r :x nil] [:append :y 1]]", "[[:r :y nil] [:append :x 1]]"],
        "update-serializable view-serializable",
        "snapshot-isolation strong-snapshot-isolation prefix forward-consistent-view",
    ),
];

/// If a model prohibits more than the checker detects, a possible violation is never reported as
/// `held`. The models suggested instead must be decidable.
#[test]
fn unchecked_anomalies_prevent_a_held_verdict() {
    for (txns, doubtful, held) in UNCERTAIN_CASES {
        let history = concurrent_history(txns);
        for model in held.split_whitespace() {
            assert_eq!(
                check_with_model(&history, model).verdict,
                Verdict::Held,
                "{model} {txns:?}"
            );
        }
        for model in doubtful.split_whitespace() {
            let outcome = check_with_model(&history, model);
            assert_eq!(outcome.verdict, Verdict::Unknown, "{model} {txns:?}");
            let advice = outcome.reason.expect("a reason").how_to_decide;
            let words = advice.split([' ', ',']);
            let named: Vec<&str> = words.filter(|word| Model::from_name(word).is_some()).collect();
            let verdicts = named.iter().map(|model| check_with_model(&history, model).verdict);
            let verdicts: BTreeSet<Verdict> = verdicts.collect();
            assert_eq!(verdicts, [Verdict::Held, Verdict::Broken].into(), "{model}: {advice}");
        }
    }
    let outcome = check_with_model(&concurrent_history(UNCERTAIN_CASES[0].0), "read-atomic");
    let reason = outcome.reason.expect("a reason");
    assert_eq!(
        (reason.text.as_str(), reason.how_to_decide.as_str()),
        (
            "read-atomic forbids fractured reads, which the checker does not detect directly, and \
             the G-single-item that it found may be one of them",
            "check against snapshot-isolation, which is stronger, or against read-committed, \
             which is weaker"
        )
    );
}

/// Without a model, there is no guarantee to violate or to uphold.
#[test]
fn verdict_is_never_held_without_a_model() {
    let history =
        serial_history(&[(0, Kind::Ok, "[[:append :x 1]]"), (1, Kind::Ok, "[[:r :x [1]]]")]);
    let outcome = list_append(&history, &Options::models([]));
    assert_eq!(outcome.verdict, Verdict::NotExercised);
    let text = outcome.reason.expect("a reason").text;
    assert_eq!(text, "no consistency model was specified");
    // A thin-air read is a violation even without a model.
    let air = serial_history(&[(0, Kind::Ok, "[[:r :x [1]]]")]);
    assert_eq!(list_append(&air, &Options::models([])).verdict, Verdict::Broken);
}

#[test]
fn result_has_the_expected_fields() {
    let keys = |txns: &[Txn<'_>]| {
        let outcome = check_with_model(&serial_history(txns), "strict-serializable");
        assert_eq!(outcome.verdict, Verdict::Held);
        let pairs = outcome.result.as_pairs().expect("a map").into_iter();
        pairs.map(|(key, _)| key.to_edn()).collect::<Vec<_>>().join(" ")
    };
    let writes = [(0, Kind::Ok, "[[:append :x 1]]"), (0, Kind::Ok, "[[:append :x 2]]")];
    let more = (0, Kind::Ok, "[[:append :x 3]]");
    let all_read = [writes[0], writes[1], (1, Kind::Ok, "[[:r :x [1 2]]]")];
    assert_eq!(keys(&all_read), ":valid? :models :coverage");
    // A transaction that reads an unrelated key has no edges.
    let alone = [&all_read[..], &[(2, Kind::Ok, "[[:r :y nil]]")]].concat();
    let outcome = check_with_model(&serial_history(&alone), "serializable");
    let coverage = outcome.result.get("coverage").expect("coverage");
    let count = |key| coverage.get(key).and_then(Value::as_int);
    assert_eq!((count("committed-count"), count("in-graph-count")), (Some(4), Some(3)));
    // Most of the writes were never read.
    let few_read = [writes[0], (1, Kind::Ok, "[[:r :x [1]]]"), writes[1], more];
    assert_eq!(keys(&few_read), ":valid? :models :note :coverage");
}

/// A cycle of three transactions comes first, but one of them forms a shorter cycle with a fourth.
#[test]
fn shortest_cycle_is_reported() {
    let outcome = check_with_model(
        &concurrent_history(&[
            "[[:append :x 1] [:r :z [1]]]",
            "[[:r :x [1]] [:append :y 1]]",
            "[[:r :y [1]] [:append :z 1] [:r :w [1]]]",
            "[[:append :w 1] [:r :z [1]]]",
        ]),
        "serializable",
    );
    let circle = outcome.anomalies.iter().find(|found| found.class.name == "G1c");
    assert_eq!(circle.expect("a circle").edges.len(), 2);
}

/// Reading a failed transaction's appends is an anomaly, whatever their order.
#[test]
fn order_of_failed_appends_is_ignored() {
    let history = serial_history(&[
        (0, Kind::Fail, "[[:append :x 1] [:append :x 2]]"),
        (1, Kind::Ok, "[[:r :x [2 1]]]"),
    ]);
    let outcome = check_with_model(&history, "serializable");
    assert_eq!(anomaly_names(&outcome), ["G1a"]);
    assert_eq!(outcome.anomalies[0].details.get("key"), Some(&parse_edn(":x")));
}
