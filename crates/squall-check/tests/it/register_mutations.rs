//! The anomaly class and explanation reported for each invalid rw-register history.

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use squall_check::consistency::Model;
use squall_check::isolation::{Options, Registers, ThinAir, rw_register};
use squall_check::{Outcome, Verdict};
use squall_history::formats::plume;
use squall_history::{History, Kind, Value};

use crate::generate::MutationStats;
use crate::isolation_mutations::{
    Txn, anomaly_names, concurrent_history, parse_edn, result_keywords, serial_history,
};
use crate::transactions::{
    Family, generate_history, is_strictly_serializable, micro_ops, steps_strategy,
};

fn check_with_registers(history: &History, model: &str, registers: &Registers) -> Outcome {
    let model = Model::from_name(model).expect("a model");
    rw_register(history, &Options::models([model]), registers)
}

fn check_with_defaults(history: &History, model: &str) -> Outcome {
    check_with_registers(history, model, &Registers::standard())
}

fn linearizable_keys() -> Registers {
    Registers { linearizable_keys: true, ..Registers::standard() }
}

/// Concurrent transactions, their anomaly classes, and the weakest models that those classes rule
/// out.
type Case = (&'static [&'static str], &'static [&'static str], &'static [&'static str]);

const CASES: &[Case] = &[
    // Each transaction reads the other's write.
    (&["[[:w :x 1] [:r :y 1]]", "[[:w :y 1] [:r :x 1]]"], &["G1c"], &["read-committed"]),
    // Each transaction overwrites the other's write on one of two keys.
    (
        &[
            "[[:r :x nil] [:w :x 1] [:r :y 2] [:w :y 1]]",
            "[[:r :x 1] [:w :x 2] [:r :y nil] [:w :y 2]]",
        ],
        &["G0"],
        &["read-committed"],
    ),
    // Each transaction reads an empty key and writes the key that the other read.
    (&["[[:r :x nil] [:w :y 1]]", "[[:r :y nil] [:w :x 1]]"], &["G2-item"], &["repeatable-read"]),
    // A reader sees only one of a transaction's two writes.
    (
        &["[[:w :x 1] [:w :y 1]]", "[[:r :x 1] [:r :y nil]]"],
        &["G-single-item"],
        &["consistent-view", "repeatable-read"],
    ),
    // Two readers see two writes in opposite orders.
    (
        &["[[:w :x 1]]", "[[:w :y 1]]", "[[:r :x 1] [:r :y nil]]", "[[:r :x nil] [:r :y 1]]"],
        &["G-nonadjacent-item"],
        &["repeatable-read", "snapshot-isolation"],
    ),
    // Two transactions read the same version, and both overwrite it.
    (
        &["[[:r :x nil] [:w :x 1]]", "[[:r :x nil] [:w :x 2]]"],
        &["G2-item", "lost-update"],
        &["cursor-stability", "update-atomic"],
    ),
    (&["[[:r :x 1] [:w :x 1]]"], &["future-read"], &["read-committed"]),
    (&["[[:w :x 1] [:r :x nil]]"], &["internal"], &["read-atomic"]),
    // A reader sees two different versions of a key.
    (
        &["[[:w :x 1]]", "[[:r :x 1] [:r :x nil]]"],
        &["G-single-item", "internal"],
        &["consistent-view", "read-atomic", "repeatable-read"],
    ),
    (
        &["[[:w :x 7]]", "[[:r :x 7] [:w :x 8]]", "[[:r :x 7] [:r :x 8]]"],
        &["G-single-item", "internal"],
        &["consistent-view", "read-atomic", "repeatable-read"],
    ),
    // Whichever write came first, the reader both missed and saw the later one.
    (
        &["[[:w :x 7]]", "[[:w :x 8]]", "[[:r :x 7] [:r :x 8]]"],
        &["G-single-item", "internal"],
        &["consistent-view", "read-atomic", "repeatable-read"],
    ),
    // A transaction reads another's write instead of its own, but misses that transaction's second
    // write.
    (
        &["[[:w :x 1] [:w :y 1]]", "[[:w :x 2] [:r :x 1] [:r :y nil]]"],
        &["G-single-item", "internal"],
        &["consistent-view", "read-atomic", "repeatable-read"],
    ),
    (&["[[:r :x 7]]"], &["thin-air-read"], &["read-committed"]),
    (&["[[:w :x 1] [:w :x 2]]", "[[:r :x 1]]"], &["G1b"], &["read-committed"]),
    // Each transaction overwrites the other's value, so the version order is cyclic.
    (
        &["[[:r :x 1] [:w :x 2]]", "[[:r :x 2] [:w :x 1]]"],
        &["G1c", "cyclic-versions"],
        &["read-committed"],
    ),
];

#[test]
fn each_anomaly_class_is_reported() {
    for (txns, named, weakest) in CASES {
        let outcome = check_with_defaults(&concurrent_history(txns), "strict-serializable");
        assert_eq!(outcome.verdict, Verdict::Broken, "{txns:?}");
        assert_eq!(anomaly_names(&outcome), *named, "{txns:?}");
        assert_eq!(result_keywords(&outcome, "not"), *weakest, "{txns:?}");
    }
}

#[test]
fn cycle_explanations() {
    for (txns, title, why) in [
        (
            ["[[:w :x 1] [:w :y 1]]", "[[:r :x 1] [:r :y nil]]"].as_slice(),
            "T2 did not see T1's write of 1 to key :y, but saw another write by T1",
            ["T2 read 1 from key :x, which T1 wrote", "T2 read key :y without T1's 1"].as_slice(),
        ),
        (
            &["[[:w :x 1]]", "[[:r :x 1] [:w :x 2] [:w :y 1]]", "[[:r :y 1] [:r :x 1]]"],
            "T2 did not see T1's write of 2 to key :x, but saw another write by T1",
            &[
                "T2 read 1 from key :y, which T1 wrote",
                "T2 read 1 from key :x, as did T1, which then wrote 2",
            ],
        ),
        (
            &["[[:w :x 7]]", "[[:w :x 8]]", "[[:r :x 7] [:r :x 8]]"],
            "T2 read key :x both with and without T1's write of 8",
            &["T2 read 8 from key :x, which T1 wrote", "T2 read 7 from key :x, and then T1's 8"],
        ),
    ] {
        let outcome = check_with_defaults(&concurrent_history(txns), "consistent-view");
        assert_eq!(outcome.anomalies[0].title, title);
        let told: Vec<&str> =
            outcome.anomalies[0].edges.iter().map(|edge| edge.why.as_str()).collect();
        assert_eq!(told, why);
    }
}

#[test]
fn failed_writes_must_not_be_visible() {
    let history = serial_history(&[(0, Kind::Fail, "[[:w :x 1]]"), (1, Kind::Ok, "[[:r :x 1]]")]);
    let outcome = check_with_defaults(&history, "read-committed");
    assert_eq!(anomaly_names(&outcome), ["G1a"]);
    let title = "T2 read 1 from key :x, which T1 wrote, but T1 failed";
    assert_eq!(outcome.anomalies[0].title, title);
    // A write with an unknown outcome may have committed, so reading it is allowed.
    let history = serial_history(&[(0, Kind::Info, "[[:w :x 1]]"), (1, Kind::Ok, "[[:r :x 1]]")]);
    assert_eq!(check_with_defaults(&history, "strict-serializable").verdict, Verdict::Held);
}

#[test]
fn session_must_not_read_an_overwritten_version() {
    let writes = [(0, Kind::Ok, "[[:w :x 1]]"), (0, Kind::Ok, "[[:w :x 2]]")];
    let own = [(0, Kind::Ok, "[[:r :x 1]]")];
    let other = [(1, Kind::Ok, "[[:r :x 2]]"), (1, Kind::Ok, "[[:r :x 1]]")];
    for reads in [&own[..], &other] {
        let history = serial_history(&[&writes, reads].concat());
        for model in ["strong-session-serializable", "strong-session-snapshot-isolation"] {
            let outcome = check_with_defaults(&history, model);
            assert_eq!(anomaly_names(&outcome), ["cyclic-versions"], "{model}");
            assert_eq!(result_keywords(&outcome, "not"), ["strong-session-snapshot-isolation"]);
        }
        assert_eq!(check_with_defaults(&history, "serializable").verdict, Verdict::Held);
    }
    let late = serial_history(&[&writes, &other[1..]].concat());
    assert_eq!(check_with_defaults(&late, "strong-session-serializable").verdict, Verdict::Held);
}

#[test]
fn stale_versions_violate_session_and_real_time_order() {
    let txns = |reader| -> [Txn<'static>; 2] {
        [(0, Kind::Ok, "[[:w :x 1]]"), (reader, Kind::Ok, "[[:r :x nil]]")]
    };
    for (reader, model, class) in [
        (0, "strong-session-serializable", "G-single-item-process"),
        (0, "strict-serializable", "G-single-item-realtime"),
        (1, "strong-snapshot-isolation", "G-single-item-realtime"),
    ] {
        let outcome = check_with_defaults(&serial_history(&txns(reader)), model);
        assert_eq!(anomaly_names(&outcome), [class]);
        assert_eq!(
            check_with_defaults(&serial_history(&txns(reader)), "serializable").verdict,
            Verdict::Held
        );
    }
    // A key reverts to an older value. This is detected only if keys are assumed to be
    // linearizable.
    let back = serial_history(&[
        (0, Kind::Ok, "[[:w :x 1]]"),
        (1, Kind::Ok, "[[:w :x 2]]"),
        (2, Kind::Ok, "[[:r :x 2]]"),
        (3, Kind::Ok, "[[:r :x 1]]"),
    ]);
    assert_eq!(check_with_defaults(&back, "serializable").verdict, Verdict::Held);
    let outcome = check_with_registers(&back, "serializable", &linearizable_keys());
    assert_eq!(anomaly_names(&outcome), ["cyclic-versions"]);
    let title = "versions 1, 2 of key :x have a cyclic order, assuming that each key is \
                 linearizable";
    assert_eq!(outcome.anomalies[0].title, title);
    assert_eq!(result_keywords(&outcome, "assumed"), ["linearizable-keys"]);
    // Process order alone shows no anomaly.
    let sequential = Registers { sequential_keys: true, ..Registers::standard() };
    assert_eq!(check_with_registers(&back, "serializable", &sequential).verdict, Verdict::Held);
    // The user supplies the version order.
    let order = vec![(parse_edn(":x"), vec![parse_edn("2"), parse_edn("1")])];
    let given = Registers { version_order: order, ..Registers::standard() };
    let outcome = check_with_registers(&back, "strict-serializable", &given);
    assert_eq!(anomaly_names(&outcome), ["G-single-item-realtime", "G0-realtime"]);
    let why = "T1 wrote 1 to key :x after T2's 2, according to the given version order";
    let mut edges = outcome.anomalies.iter().flat_map(|anomaly| &anomaly.edges);
    assert!(edges.any(|edge| edge.why == why), "{outcome:#?}");
}

/// If a value was written twice, a user-supplied version order does not identify which write it
/// refers to.
#[test]
fn given_version_order_with_duplicate_values() {
    let checked = |other: &str| {
        let history =
            concurrent_history(&["[[:r :y 1] [:w :x 5]]", "[[:w :x 6] [:w :y 1]]", other]);
        let order = vec![(parse_edn(":x"), vec![parse_edn("5"), parse_edn("6")])];
        let given = Registers { version_order: order, ..Registers::standard() };
        check_with_registers(&history, "serializable", &given).verdict
    };
    assert_eq!(checked("[[:w :x 7]]"), Verdict::Broken);
    assert_eq!(checked("[[:w :x 5]]"), Verdict::Unknown);
}

/// The inference that writes follow reads does not apply to models weaker than read committed.
#[test]
fn read_uncommitted_is_checked_only_for_its_own_guarantees() {
    let history = concurrent_history(CASES[1].0);
    let outcome = check_with_defaults(&history, "read-uncommitted");
    assert_eq!((outcome.verdict, anomaly_names(&outcome)), (Verdict::Held, vec![]));
    let outcome = check_with_defaults(&history, "read-committed");
    assert_eq!(outcome.verdict, Verdict::Broken);
    // Edges that need no assumption are explained without one.
    let told: Vec<&str> = outcome.anomalies[0].edges.iter().map(|edge| &*edge.why).collect();
    let [x, y] =
        [("T2", "T1's 1", ":x", 2), ("T1", "T2's 2", ":y", 1)].map(|(who, what, key, then)| {
            format!("{who} read {what} from key {key} and then wrote {then}")
        });
    assert_eq!(told, [x, y]);
}

#[test]
fn initial_values() {
    let history =
        serial_history(&[(0, Kind::Ok, "[[:r :x 3]]"), (1, Kind::Ok, "[[:w :x 4] [:r :x 4]]")]);
    assert_eq!(anomaly_names(&check_with_defaults(&history, "read-committed")), ["thin-air-read"]);
    let lenient = Registers { thin_air: ThinAir::Initial, ..Registers::standard() };
    assert_ne!(
        check_with_registers(&history, "strict-serializable", &lenient).verdict,
        Verdict::Broken
    );
    let initial = vec![(parse_edn(":x"), parse_edn("3"))];
    let known = Registers { initial, ..Registers::standard() };
    assert_eq!(
        check_with_registers(&history, "strict-serializable", &known).verdict,
        Verdict::Held
    );
    // The initial value must not reappear after a write.
    let back = serial_history(&[(1, Kind::Ok, "[[:w :x 4]]"), (0, Kind::Ok, "[[:r :x 3]]")]);
    let outcome = check_with_registers(&back, "strict-serializable", &known);
    assert_eq!(anomaly_names(&outcome), ["G-single-item-realtime"]);
}

/// Keys and values of different types are distinct, and the checker handles them all.
#[test]
fn keys_and_values_of_any_type() {
    for [a, b] in [["1", "\"1\""], [":x", "\"x\""], ["9223372036854775807", "9223372036854775808"]]
    {
        let (of_keys, of_values) = (
            [format!("[[:w {a} 1] [:r {b} 2]]"), format!("[[:w {b} 2] [:r {a} 1]]")],
            [format!("[[:w :x {a}] [:r :y {b}]]"), format!("[[:w :y {b}] [:r :x {a}]]")],
        );
        for txns in [of_keys, of_values] {
            let outcome = check_with_defaults(
                &concurrent_history(&txns.each_ref().map(String::as_str)),
                "read-committed",
            );
            assert_eq!(anomaly_names(&outcome), ["G1c"], "{txns:?}");
        }
    }
}

/// A response that covers only part of the transaction is a mismatch.
#[test]
fn truncated_transaction_is_a_mismatch() {
    let mut history = serial_history(&[(0, Kind::Ok, "[[:w :x 1]]"), (1, Kind::Ok, "[[:r :x 1]]")]);
    for (kind, text) in [(Kind::Invoke, "[[:w :x 2] [:r :x nil]]"), (Kind::Ok, "[[:w :x 2]]")] {
        let process = squall_history::Process::Client(9);
        history.push(squall_history::Event::new(kind, process, "txn", parse_edn(text)));
    }
    assert_eq!(
        anomaly_names(&check_with_defaults(&history, "read-uncommitted")),
        ["request-mismatch"]
    );
}

#[test]
fn undecidable_histories() {
    // No real-time order explains the read, but the missing value has no unique writer.
    let twice = serial_history(&[
        (0, Kind::Ok, "[[:w :x 1]]"),
        (1, Kind::Ok, "[[:w :x 1]]"),
        (2, Kind::Ok, "[[:r :x nil]]"),
    ]);
    let outcome = check_with_defaults(&twice, "serializable");
    let reason = outcome.reason.expect("a reason");
    assert_eq!((outcome.verdict, reason.code.as_str()), (Verdict::Unknown, "values-not-unique"));
    assert_eq!(reason.numbers, [("first", 1), ("second", 3)]);
    // The rest of the history is still checked.
    let broken = serial_history(&[
        (0, Kind::Ok, "[[:w :x 1] [:w :y 1]]"),
        (1, Kind::Ok, "[[:w :x 1]]"),
        (2, Kind::Ok, "[[:r :x 1] [:r :y nil]]"),
    ]);
    assert_eq!(
        anomaly_names(&check_with_defaults(&broken, "strict-serializable")),
        ["G-single-item-realtime"]
    );
    // Two transactions overwrite the value that they read, but may have read different versions of
    // it.
    let replaced = serial_history(&[
        (0, Kind::Ok, "[[:w :x 1]]"),
        (1, Kind::Ok, "[[:w :x 1]]"),
        (2, Kind::Ok, "[[:r :x 1] [:w :x 2]]"),
        (3, Kind::Ok, "[[:r :x 1] [:w :x 3]]"),
    ]);
    assert_eq!(anomaly_names(&check_with_defaults(&replaced, "serializable")), [""; 0]);
    // Nil is also the initial value.
    let nil = serial_history(&[
        (0, Kind::Ok, "[[:w :x 1]]"),
        (1, Kind::Ok, "[[:w :x nil]]"),
        (2, Kind::Ok, "[[:r :x nil]]"),
    ]);
    assert_eq!(check_with_defaults(&nil, "strict-serializable").verdict, Verdict::Held);
    // A failed write and its retry do not count as two writers.
    let again = serial_history(&[
        (0, Kind::Fail, "[[:w :x 1]]"),
        (0, Kind::Ok, "[[:w :x 1]]"),
        (1, Kind::Ok, "[[:r :x 1]]"),
    ]);
    assert_eq!(check_with_defaults(&again, "strict-serializable").verdict, Verdict::Held);
    // Anomalies that need no graph are still found when the graph is too large.
    let small = Options { edges_max: 0, ..Options::strict_serializable() };
    let verdict = |history: &History| {
        let outcome = rw_register(history, &small, &Registers::standard());
        (outcome.verdict, outcome.reason.map(|reason| reason.code.as_str()))
    };
    assert_eq!(verdict(&again), (Verdict::Unknown, Some("budget-memory")));
    let air = serial_history(&[(0, Kind::Ok, "[[:w :x 1]]"), (1, Kind::Ok, "[[:r :x 2]]")]);
    assert_eq!(verdict(&air), (Verdict::Broken, None));
    for bad in ["7", "[[:append :x 1]]", "[[:w :x]]", "nil"] {
        let txns = [(0, Kind::Ok, "[[:w :x 1]]"), (1, Kind::Ok, "[[:r :x 1]]")];
        let mut history = serial_history(&txns);
        for kind in [Kind::Invoke, Kind::Ok] {
            let process = squall_history::Process::Client(9);
            history.push(squall_history::Event::new(kind, process, "txn", parse_edn(bad)));
        }
        assert_eq!(
            check_with_defaults(&history, "strict-serializable").verdict,
            Verdict::Unknown,
            "{bad}"
        );
    }
}

/// A history without real time can show violations that do not depend on it, but cannot confirm a
/// model that requires it.
#[test]
fn histories_without_real_time() {
    let good = plume::read(b"w(1,7,0,0)\nr(1,7,1,3)\n").expect("a history").history;
    let fractured = plume::read(b"w(1,7,0,0)\nw(2,7,0,0)\nr(1,7,1,3)\nr(2,0,1,3)\n");
    let fractured = fractured.expect("a history").history;
    // Session 1 reads the old version, although the read follows the write in the file.
    let late = plume::read(b"w(1,7,0,0)\nr(1,0,1,3)\nr(1,7,1,4)\n").expect("a history").history;
    for (history, model, verdict) in [
        (&good, "strict-serializable", Verdict::NotExercised),
        (&good, "linearizable", Verdict::NotExercised),
        (&good, "strong-read-committed", Verdict::NotExercised),
        (&good, "strong-session-serializable", Verdict::Held),
        (&good, "serializable", Verdict::Held),
        (&late, "strong-session-serializable", Verdict::Held),
        (&late, "strict-serializable", Verdict::NotExercised),
        (&fractured, "strict-serializable", Verdict::Broken),
        (&fractured, "read-committed", Verdict::Held),
        (&good, "sequential", Verdict::Unknown),
    ] {
        let model = Model::from_name(model).expect("a model");
        let options = Options { has_real_time: false, ..Options::models([model]) };
        let outcome = rw_register(history, &options, &Registers::standard());
        assert_eq!(outcome.verdict, verdict, "{model:?} {outcome:#?}");
        let code = outcome.reason.map(|reason| reason.code.as_str());
        assert_eq!(code == Some("no-real-time"), verdict == Verdict::NotExercised);
    }
    // Every suggested alternative model can be confirmed without real time.
    for model in Model::all().filter(|model| model.needs_real_time()) {
        let judge = |model| {
            let options = Options { has_real_time: false, ..Options::models([model]) };
            rw_register(&good, &options, &Registers::standard())
        };
        let advice = judge(model).reason.expect("a reason").how_to_decide;
        for other in advice.split([' ', ',']).filter_map(Model::from_name) {
            assert_eq!(judge(other).verdict, Verdict::Held, "{model:?}: {advice}");
        }
    }
}

/// The write of 2 is blind: its transaction did not read the previous value. With few transactions,
/// all orders are tried; with many, a note reports what remains undecided.
#[test]
fn blind_writes_are_ordered_or_noted() {
    let judge = |txns: &[&str]| {
        let outcome = check_with_defaults(&concurrent_history(txns), "strict-serializable");
        let note = outcome.result.get("note").and_then(Value::as_text).map(str::to_owned);
        (outcome.verdict, note)
    };
    let first = ["[[:r :x nil] [:w :x 1]]", "[[:r :x 1] [:w :y 1]]"];
    let contradiction = [&first[..], &["[[:r :y nil] [:w :x 2]]"]].concat();
    assert_eq!(judge(&first), (Verdict::Held, None));
    assert_eq!(judge(&contradiction), (Verdict::Broken, None));
    assert_eq!(judge(&[&first[..], &["[[:r :x 1] [:w :x 2]]"]].concat()), (Verdict::Held, None));
    assert_eq!(judge(&[&first[..], &["[[:w :x 2]]"]].concat()), (Verdict::Held, None));
    let others: Vec<String> = (0..300).map(|key| format!("[[:r {key} nil]]")).collect();
    let others: Vec<&str> = others.iter().map(String::as_str).collect();
    let (verdict, said) = judge(&[&contradiction[..], &others].concat());
    assert_eq!(verdict, Verdict::Held);
    let said = said.expect("a note");
    assert!(said.starts_with("the order of one write is only partly known"), "{said}");
}

/// Changes one read in a valid history to a wrong value.
#[test]
fn mutated_reads_are_detected() {
    let mut runner = TestRunner::deterministic();
    let mut counts = [(); 5].map(|()| MutationStats::default());
    for _ in 0..2000 {
        let tree = steps_strategy(16).new_tree(&mut runner).expect("steps");
        let right = generate_history(Family::RwRegister, &tree.current(), 6, true);
        for (how, count) in counts.iter_mut().enumerate() {
            let Some((changed, class)) = mutate_last_read(&right, how) else { continue };
            let outcome =
                check_with_registers(&changed, "strict-serializable", &Registers::standard());
            count.tried += 1;
            if is_strictly_serializable(Family::RwRegister, &changed) {
                assert_ne!(outcome.verdict, Verdict::Broken);
                count.discarded += 1;
                continue;
            }
            count.named +=
                u64::from(anomaly_names(&outcome).iter().any(|name| class.contains(name)));
        }
    }
    for (how, changed) in counts.into_iter().enumerate() {
        assert!(changed.tried - changed.discarded > 100, "{how}: {}", changed.tried);
        changed.assert_detection_rate(&format!("a read of a register, in way {how}"));
    }
}

/// Applies mutation `how` to the last suitable read. Returns the history and the expected anomaly
/// classes.
fn mutate_last_read(right: &History, how: usize) -> Option<(History, &'static [&'static str])> {
    let ops = right.operations().list;
    let ok = || ops.iter().filter(|op| op.outcome() == Kind::Ok);
    let written = |kind: Kind, key: &Value, final_only: bool| -> Vec<Value> {
        let of_kind = ops.iter().filter(move |op| op.outcome() == kind);
        let all = of_kind.flat_map(|op| {
            let mops = micro_ops(op);
            let writes: Vec<(usize, Value)> = mops
                .iter()
                .enumerate()
                .filter(|(_, mop)| mop.0 && mop.1 == key)
                .map(|(at, mop)| (at, mop.2.clone()))
                .collect();
            let last = writes.last().map(|last| last.0);
            writes.into_iter().filter(move |write| final_only == (Some(write.0) == last))
        });
        all.map(|write| write.1).collect()
    };
    let mut found = None;
    for op in ok() {
        let mops = micro_ops(op);
        for (step, &(writes, key, old)) in mops.iter().enumerate() {
            let is_first = !mops[..step].iter().any(|mop| mop.1 == key);
            if writes || (is_first == (how == 3)) {
                continue;
            }
            let new = match how {
                0 => written(Kind::Fail, key, true).pop(),
                1 => written(Kind::Ok, key, false)
                    .pop()
                    .filter(|value| !mops.iter().any(|mop| mop.2 == value)),
                2 => Some(Value::Int(999)),
                3 => Some(Value::Int(998)),
                // Return nil, although the version that was read existed before this transaction
                // began.
                _ => (!old.is_nil()
                    && ok().any(|other| {
                        other.end.is_some_and(|end| end < op.start)
                            && micro_ops(other).iter().any(|mop| mop.1 == key && (mop.2 == old))
                    }))
                .then_some(Value::Nil),
            };
            found = new.map(|new| (op.end, step, new)).or(found);
        }
    }
    let (place, step, new) = found?;
    let mut history = right.clone();
    let event = &mut history.events[place?];
    let txn = event.value.as_list()?.iter().enumerate().map(|(at, mop)| match mop.as_list() {
        Some([f, key, _]) if at == step => Value::list([f.clone(), key.clone(), new.clone()]),
        _ => mop.clone(),
    });
    event.value = txn.collect();
    let classes: [&[&str]; 5] = [
        &["G1a"],
        &["G1b"],
        &["thin-air-read"],
        &["internal"],
        &["G-single-item-realtime", "G-single-item", "lost-update", "G1c", "cyclic-versions"],
    ];
    Some((history, classes[how]))
}
