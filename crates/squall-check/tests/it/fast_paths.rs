//! Compares the fast paths with the general search, and checks that each specification rejects
//! known bad histories.

use proptest::prelude::*;
use squall_check::linear::{NilRead, Options, SPECS, Spec, check, check_spec, find_spec, specs};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{History, Value};

use crate::generate::{HistoryParams, arb_steps, config_with_cases, register_history, seeds};
use crate::simulated_objects::{self, SimulatedObject, SplitMix64};

fn default_options() -> Options {
    Options { nil_read: NilRead::Initial, ..Options::register() }
}

fn options_without_fast_paths() -> Options {
    Options { uses_special_cases: false, ..default_options() }
}

fn anomaly_class(outcome: &Outcome) -> Option<&'static str> {
    outcome.anomalies.first().map(|anomaly| anomaly.class.name)
}

proptest! {
    #![proptest_config(config_with_cases(800))]

    /// Compares the location and full explanation of a violation as well as the verdict.
    #[test]
    fn registers_with_unique_values(steps in arb_steps(5, 120), lies in any::<bool>()) {
        let shape = HistoryParams { unique: true, keys: 1, ops_max: 40, lies };
        let history = register_history(&steps, shape);
        let special = check(&history, &default_options());
        let searched = check(&history, &options_without_fast_paths());
        prop_assert_ne!(special.verdict, Verdict::Unknown);
        prop_assert_eq!(&special.result, &searched.result);
        prop_assert_eq!(special, searched);
    }

    /// Many clients repeatedly write the same few values.
    #[test]
    fn registers_with_repeated_values(steps in arb_steps(8, 100), lies in any::<bool>()) {
        let shape = HistoryParams { unique: false, keys: 1, ops_max: 40, lies };
        let history = register_history(&steps, shape);
        let special = check(&history, &default_options());
        let searched = check(&history, &options_without_fast_paths());
        prop_assert_ne!(special.verdict, Verdict::Unknown);
        prop_assert_eq!(special.result, searched.result);
    }
}

/// Two clients write 1, and the first finishes last. Two earlier writes must be reordered, so the
/// search does not find an order immediately.
#[test]
fn value_with_a_pending_write_may_reappear() {
    let text = "{:process 0 :type :invoke :f :write :value 3}
         {:process 1 :type :invoke :f :write :value 4}
         {:process 0 :type :ok :f :write :value 3}
         {:process 1 :type :ok :f :write :value 4}
         {:process 0 :type :invoke :f :read}
         {:process 0 :type :ok :f :read :value 3}
         {:process 0 :type :invoke :f :write :value 1}
         {:process 1 :type :invoke :f :write :value 1}
         {:process 1 :type :ok :f :write :value 1}
         {:process 1 :type :invoke :f :write :value 2}
         {:process 1 :type :ok :f :write :value 2}
         {:process 1 :type :invoke :f :read}
         {:process 1 :type :ok :f :read :value 1}
         {:process 0 :type :ok :f :write :value 1}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    assert_eq!(check(&history, &default_options()).verdict, Verdict::Held);
}

/// Two registers that never synchronize produce stale reads and duplicate compare-and-set
/// successes, even if each is correct on its own.
#[test]
fn unsynchronized_registers() {
    let mut doubles = 0;
    let mut broken_count = 0;
    for seed in 0..3000 {
        let history =
            simulated_objects::register().generate_history(&mut SplitMix64(seed), 30, seed % 3 > 0);
        let (special, searched) =
            (check(&history, &default_options()), check(&history, &options_without_fast_paths()));
        assert_eq!(special.result, searched.result, "{seed}\n{}", edn::write(&history));
        broken_count += u32::from(special.verdict == Verdict::Broken);
        doubles += u32::from(anomaly_class(&special) == Some("double-cas"));
    }
    assert!((600..2000).contains(&broken_count), "{broken_count}");
    assert!(doubles > 20, "{doubles}");
}

/// Asserts that the fast path and the search agree on long histories. Returns the anomaly classes
/// found.
fn assert_same_verdict<S: Spec, T: Default>(
    spec: &S,
    simulated: &SimulatedObject<T>,
) -> Vec<&'static str> {
    let mut classes = Vec::new();
    for seed in seeds(800) {
        let history = simulated.generate_history(&mut SplitMix64(seed), 24, seed % 3 > 0);
        let special = check_spec(spec, &history, &default_options());
        let searched = check_spec(spec, &history, &options_without_fast_paths());
        let text = || format!("{seed} {special:?}\n{}", edn::write(&history));
        assert_ne!(searched.verdict, Verdict::Unknown, "{}", text());
        assert_eq!(special.verdict, searched.verdict, "{}", text());
        classes.extend(anomaly_class(&special).filter(|class| !classes.contains(class)));
    }
    classes.sort_unstable();
    classes
}

#[test]
fn queues() {
    let classes = assert_same_verdict(&specs::Fifo, &simulated_objects::fifo_queue(true));
    for class in ["duplicate", "empty", "order", "thin-air-read"] {
        assert!(classes.contains(&class), "{class} of {classes:?}");
    }
}

#[test]
fn grow_only_sets() {
    let classes = assert_same_verdict(&specs::Set, &simulated_objects::grow_only_set());
    for class in ["incomparable-reads", "order"] {
        assert!(classes.contains(&class), "{class} of {classes:?}");
    }
}

#[test]
fn timestamp_oracles() {
    assert_eq!(
        assert_same_verdict(&specs::Tso, &simulated_objects::timestamp_oracle()),
        ["duplicate", "order"]
    );
}

/// Each specification has three invalid histories, labelled with the expected anomaly class.
#[test]
fn each_specification_rejects_its_bad_histories() {
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/linear");
    for spec in SPECS {
        let path = format!("{dir}/{}.edn", spec.name);
        let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
        let histories: Vec<&str> = text.split("\n\n").collect();
        assert_eq!(histories.len(), 3, "{path}");
        for text in histories {
            let (title, _) = text.split_once('\n').expect("a line that says what it is");
            let history = edn::read(text.as_bytes()).expect(title).history;
            let outcome = spec.check(&history, &default_options());
            assert_eq!(outcome.verdict, Verdict::Broken, "{} {title}", spec.name);
            let expected = title.trim_start_matches("; ").split(':').next();
            assert_eq!(anomaly_class(&outcome), expected, "{} {title}", spec.name);
            assert!(outcome.problems.is_empty(), "{} {title}", spec.name);
            // The first half of the history is valid on its own.
            let events = history.events[..history.events.len() / 2].to_vec();
            let half = spec.check(&History::new(events), &default_options());
            assert_ne!(half.verdict, Verdict::Broken, "{} {title}", spec.name);
        }
    }
}

#[test]
fn object_violation_is_explained() {
    let text = "{:process 0 :type :invoke :f :enqueue :value 1}
        {:process 0 :type :ok :f :enqueue :value 1}
        {:process 1 :type :invoke :f :peek} {:process 1 :type :ok :f :peek :value 2}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let outcome = check_spec(&specs::Fifo, &history, &default_options());
    let title = "no order of the operations explains peek 2 by client 1: after all other \
         operations the state is [1]";
    assert_eq!(outcome.anomalies[0].title, title);
    let op = outcome.result.get("op").expect("the operation");
    assert_eq!(op.get("index"), Some(&Value::Int(3)));
}

/// A malformed value is reported as a problem, but does not hide violations in other operations.
#[test]
fn values_of_the_wrong_shape() {
    let read = |text: &str| edn::read(text.as_bytes()).expect("a history").history;
    let strange = "{:process 0 :type :invoke :f :add :value 1}
        {:process 0 :type :ok :f :add :value 1}
        {:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read :value \"x\"}";
    let outcome = check_spec(&specs::PnCounter, &read(strange), &default_options());
    assert_eq!((outcome.verdict, outcome.problems.len()), (Verdict::Unknown, 1));
    let and_broken = format!(
        "{strange} {{:process 2 :type :invoke :f :read}}
         {{:process 2 :type :ok :f :read :value 0}}"
    );
    let outcome = check_spec(&specs::PnCounter, &read(&and_broken), &default_options());
    assert_eq!((outcome.verdict, outcome.problems.len()), (Verdict::Broken, 1));
    // The verdict is unknown if the malformed operation may have affected the others.
    let and_unclear = and_broken.replace(":f :add :value 1", ":f :add :value x");
    let outcome = check_spec(&specs::PnCounter, &read(&and_unclear), &default_options());
    assert_eq!(outcome.verdict, Verdict::Unknown);
}

/// Adds of powers of two have unknown outcomes, and a read returns a sum that no subset of them
/// produces.
#[test]
fn exhausted_budget_gives_unknown() {
    let mut text = String::new();
    for client in 0..40 {
        let add = 2_i64 << client;
        text += &format!("{{:process {client} :type :invoke :f :add :value {add}}}");
    }
    text += "{:process 99 :type :invoke :f :read} {:process 99 :type :ok :f :read :value 33333}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    for (steps_max, memo_bytes_max, code) in
        [(1000, 512 << 20, "budget-steps"), (u64::MAX, 1 << 20, "budget-memory")]
    {
        let tight = Options { steps_max, memo_bytes_max, ..default_options() };
        let outcome = check_spec(&specs::PnCounter, &history, &tight);
        let reason = outcome.reason.expect("a reason");
        assert_eq!((outcome.verdict, reason.code.as_str()), (Verdict::Unknown, code));
        assert!(reason.numbers.contains(&("open_ops", 40)), "{:?}", reason.numbers);
    }
}

/// Checks an intractable history. The search must stop within its budget, with either a verdict or
/// a reason and a suggested remedy.
fn check_with_budget(text: &str, open: usize) -> Verdict {
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let bounded = Options { steps_max: 200_000, memo_bytes_max: 64 << 20, ..default_options() };
    let outcome = check(&history, &bounded);
    if outcome.verdict == Verdict::Unknown {
        let reason = outcome.reason.as_ref().expect("a reason");
        assert!(["budget-steps", "budget-memory"].contains(&reason.code.as_str()), "{reason:?}");
        assert!(reason.how_to_decide.contains("operations with unknown outcomes"), "{reason:?}");
        assert!(reason.numbers.contains(&("open_ops", open as u64)), "{:?}", reason.numbers);
    }
    outcome.verdict
}

#[test]
fn thirty_concurrent_writes_with_unknown_outcomes() {
    let write =
        |client, value| format!("{{:process {client} :type :invoke :f :write :value {value}}}");
    let read = |value| {
        let event = "{:process 99 :f :read";
        format!("{event} :type :invoke}} {event} :type :ok :value {value}}}")
    };
    // Each value is written by two clients and read twice, with other values read in between.
    let writes: String = (0..30).map(|client| write(client, client / 2)).collect();
    let reads: String = (0..15).chain(0..15).map(read).collect();
    assert_eq!(check_with_budget(&format!("{writes}{reads}"), 30), Verdict::Held);
    // Two writes cannot explain a third read of the same value.
    let verdict = check_with_budget(&format!("{writes}{reads}{}{}", read(3), read(4)), 30);
    assert!([Verdict::Broken, Verdict::Unknown].contains(&verdict), "{verdict:?}");
}

#[test]
#[ignore = "slow: 10,000 concurrent operations"]
fn ten_thousand_concurrent_writes_to_one_key() {
    let event = |client: i64, kind, value| {
        format!("{{:process {client} :type {kind} :f :write :value {value}}}")
    };
    for values in [10_000, 7] {
        let mut text: String = (0..10_000).map(|c| event(c, ":invoke", c % values)).collect();
        for client in 0..10_000 {
            text += &event(client, ":ok", client % values);
            if client % 100 == 0 {
                text += &format!(
                    "{{:process 10001 :type :invoke :f :read}}
                     {{:process 10001 :type :ok :f :read :value {}}}",
                    (client + 3) % values
                );
            }
        }
        assert_ne!(check_with_budget(&text, 0), Verdict::Broken, "{values} values");
    }
}

/// Asserts that valid histories of up to 3,000 operations, one in eight with an unknown outcome,
/// are decided and never broken.
fn assert_decided<S: Spec, T: Default>(name: &str, spec: &S, simulated: &SimulatedObject<T>) {
    let few_steps = Options { steps_max: 200_000, ..default_options() };
    for seed in 0..3 {
        let history = simulated.generate_history(&mut SplitMix64(seed), 3000, false);
        let verdict = check_spec(spec, &history, &few_steps).verdict;
        assert!(
            ![Verdict::Broken, Verdict::Unknown].contains(&verdict),
            "{name} {seed}: {verdict:?}"
        );
    }
}

#[test]
fn long_histories_are_decided() {
    assert_decided("kv", &specs::Kv::default(), &simulated_objects::kv());
    assert_decided("kv", &specs::Kv::default(), &simulated_objects::kv_with_unique_values());
    assert_decided("kv-delete", &specs::KvDelete, &simulated_objects::kv_delete());
    assert_decided("set", &specs::Set, &simulated_objects::set());
    assert_decided("set", &specs::Set, &simulated_objects::grow_only_set());
    assert_decided("pn-counter", &specs::PnCounter, &simulated_objects::pn_counter());
    assert_decided("mutex", &specs::Mutex, &simulated_objects::mutex());
    assert_decided("owner-mutex", &specs::OwnerMutex, &simulated_objects::owner_mutex(1));
    assert_decided("reentrant", &specs::Reentrant { limit: 2 }, &simulated_objects::owner_mutex(2));
    assert_decided("fenced", &specs::Fenced, &simulated_objects::fenced_lock());
    assert_decided("id-gen", &specs::IdGen, &simulated_objects::id_generator());
    assert_decided("tso", &specs::Tso, &simulated_objects::timestamp_oracle());
    assert_decided("txn-map", &specs::TxnMap, &simulated_objects::txn_map());
}

#[test]
fn added_element_must_be_present() {
    for (answer, verdict) in [("true", Verdict::Held), ("false", Verdict::Broken)] {
        let text = format!(
            "{{:type :invoke :process 0 :f :add :value 1}} {{:type :ok :process 0 :f :add :value 1}}
             {{:type :invoke :process 0 :f :contains :value 1}}
             {{:type :ok :process 0 :f :contains :value [1 {answer}]}}"
        );
        let history = edn::read(text.as_bytes()).expect("a history").history;
        let outcome = find_spec("set").expect("a name").check(&history, &default_options());
        assert_eq!(outcome.verdict, verdict, "{answer} {outcome:?}");
    }
}
