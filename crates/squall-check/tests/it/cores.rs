//! History minimization: which operations can be removed, and the smallest subhistory with the same
//! anomaly.

use squall_check::checkers::{self, CheckSettings, Checker};
use squall_check::linear::FailedCas;
use squall_check::{Anomaly, Verdict};
use squall_harness::quick_or_thorough;
use squall_history::formats::edn;
use squall_history::{History, Kind, Value};

use crate::diagnostics::sequential_history;
use crate::generate::{HistoryParams, register_history};
use crate::logs;
use crate::metamorphic::{all_fixtures, default_settings, random_steps, serial_history};
use crate::simulated_objects::{SplitMix64, owner_mutex};

/// Number of histories per family.
fn history_count() -> u64 {
    quick_or_thorough(300, 1_000)
}

/// A checker name and a function that generates a history from a seed.
type Case = (&'static str, fn(u64) -> History);

fn cases() -> Vec<Case> {
    let more: [Case; 4] = [
        ("kafka", offset_commit_history),
        ("kafka", embedded_commit_history),
        // Clients release only locks that they acquired.
        ("mutex", |seed| owner_mutex(1).generate_history(&mut SplitMix64(seed), 8, seed % 2 == 1)),
        ("kafka", subscriber_history),
    ];
    all_fixtures().iter().map(|family| (family.name, family.generate_history)).chain(more).collect()
}

/// Generates a history in which clients commit offsets and list the committed offsets.
fn offset_commit_history(seed: u64) -> History {
    serial_history(seed, |chance, _, _| {
        let offset = i64::try_from(chance.random_below(4)).expect("small");
        let offsets = Value::map([("x".into(), offset.into())]);
        match chance.random_below(3) {
            0 => ("list_committed_offsets", Value::list(["x".into()]), offsets),
            _ => ("commit_offsets", offsets.clone(), offsets),
        }
    })
}

/// Like `offset_commit_history`, but embeds the offsets in other operations, as the workload's
/// clients do.
fn embedded_commit_history(seed: u64) -> History {
    let mut history = offset_commit_history(seed);
    for event in &mut history.events {
        let (is_commit, is_end) = (event.f == "commit_offsets", event.kind != Kind::Invoke);
        let offsets = std::mem::take(&mut event.value);
        if is_end {
            event.other.push(("committed".into(), offsets));
        }
        event.f = if is_commit { "poll" } else { "assign" }.into();
        let poll = Value::list([Value::list(["poll".into(), Value::map([])])]);
        event.value = if is_commit { poll } else { Value::list(["x".into()]) };
    }
    history
}

/// Generates a history of subscribed consumers, whose polls may skip messages.
fn subscriber_history(seed: u64) -> History {
    let chance = &mut SplitMix64(seed);
    let shape = logs::HistoryParams { keys: 1, ops: 12, has_faults: true, has_end: false };
    let mut calls = logs::generate_valid_calls(chance, shape);
    if seed % 2 == 1 {
        let at = chance.random_below(calls.len());
        calls[at].message_ops_mut().into_iter().take(1).for_each(|step| step.offset = Some(1));
    }
    calls.retain(|call| call.polls().next().is_none() || chance.random_below(4) > 0);
    let mut history = logs::build_history(&calls);
    for event in history.events.iter_mut().filter(|event| event.f == "assign") {
        event.f = "subscribe".into();
    }
    history
}

fn invocation_indices(history: &History) -> Vec<u64> {
    history.operations().list.iter().map(|op| op.invocation.index).collect()
}

fn find_violations(checker: &Checker, history: &History) -> Vec<Anomaly> {
    let outcome = (checker.check)(history, &default_settings());
    if outcome.verdict == Verdict::Broken { outcome.anomalies } else { Vec::new() }
}

#[test]
fn removing_dependent_groups_keeps_a_history_valid() {
    for (name, history_of) in cases() {
        let checker = checkers::find(name).expect(name);
        let mut left_count = 0;
        for seed in 0..history_count() {
            let history = history_of(seed);
            if !find_violations(checker, &history).is_empty() {
                continue;
            }
            let chance = &mut SplitMix64(seed);
            let all = invocation_indices(&history);
            let share = 2 + chance.random_below(6);
            let gone: Vec<u64> =
                all.iter().copied().filter(|_| chance.random_below(share) == 0).collect();
            let left = checker.remove_operations(&history, &default_settings(), &gone);
            left_count += left.events.len();
            let found = find_violations(checker, &left);
            let text = || format!("{}\n\n{}", edn::write(&history), edn::write(&left));
            assert!(found.is_empty(), "{name}, seed {seed}: {found:?}\n{}", text());
        }
        assert!(left_count as u64 > history_count(), "{name}: {left_count} events left");
    }
}

#[test]
#[ignore = "slow: rechecks every core without each of its operations"]
fn core_is_minimal_and_shows_the_same_anomaly() {
    for (name, history_of) in cases() {
        let checker = checkers::find(name).expect(name);
        let mut cores_count = 0;
        for seed in 0..1_000 {
            let history = history_of(seed);
            let mut outcome = (checker.check)(&history, &default_settings());
            checker.find_cores(&history, &default_settings(), &mut outcome);
            for anomaly in &outcome.anomalies {
                let Some(core) = &anomaly.core else { continue };
                assert!(!anomaly.is_allowed, "{name}, seed {seed}: {}", anomaly.title);
                cores_count += 1;
                let is_same =
                    |found: &[Anomaly]| found.iter().any(|other| other.class == anomaly.class);
                let part = core.extract_from(&history);
                let text = || format!("{}\n\n{}", edn::write(&history), edn::write(&part));
                let what = format!("{name}, seed {seed}, {}", anomaly.class.name);
                assert!(is_same(&find_violations(checker, &part)), "{what}:\n{}", text());
                assert!(core.is_minimal, "{what}: not finished");
                for op in invocation_indices(&part) {
                    let less = checker.remove_operations(&part, &default_settings(), &[op]);
                    assert!(!is_same(&find_violations(checker, &less)), "{what}: {op}\n{}", text());
                }
            }
        }
        assert!(cores_count > 40, "{name}: {cores_count} cores");
    }
}

/// The core is minimal, regardless of the operations before and after it.
#[test]
fn a_stale_read_needs_three_operations() {
    let op = |f: &str, asked: &str, value: i64| {
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {asked}}}
             {{:process 0 :type :ok :f :{f} :value {value}}}"
        )
    };
    let (write, read) =
        (|value: i64| op("write", &value.to_string(), value), |v| op("read", "nil", v));
    let text =
        [write(4), read(4), write(2), read(2), write(4), write(0), read(4), write(4), read(4)];
    let history = edn::read(text.concat().as_bytes()).expect("a history").history;
    let checker = checkers::find("register").expect("a name");
    let mut outcome = (checker.check)(&history, &default_settings());
    checker.find_cores(&history, &default_settings(), &mut outcome);
    let core = outcome.anomalies[0].core.as_ref().expect("a core");
    assert_eq!(core.ops.iter().map(|op| op.invoke).collect::<Vec<_>>(), [8, 10, 12]);
}

/// If the anomaly identifies enough operations, the rest of a long history is not searched.
#[test]
fn a_long_history_takes_few_trials() {
    let written = (0..2000).map(|value| {
        format!(
            "{{:process 0 :type :invoke :f :write :value {value}}}
             {{:process 0 :type :ok :f :write :value {value}}}"
        )
    });
    let stale = "{:process 1 :type :invoke :f :read :value nil}
         {:process 1 :type :ok :f :read :value 1990}";
    let text: String = written.chain([stale.to_owned()]).collect();
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let checker = checkers::find("register").expect("a name");
    let mut outcome = (checker.check)(&history, &default_settings());
    checker.find_cores(&history, &default_settings(), &mut outcome);
    let core = outcome.anomalies[0].core.as_ref().expect("a core");
    assert!(core.is_minimal && core.ops.len() == 3, "{core:?}");
    assert!(core.trials < 9, "{}", core.trials);
}

/// No read is needed to prove that a compare-and-set failed although its expected value was
/// present.
#[test]
fn wrongly_failed_cas_needs_two_operations() {
    let text = "{:process 0 :type :invoke :f :write :value 1}
         {:process 0 :type :ok :f :write :value 1}
         {:process 1 :type :invoke :f :read :value nil}
         {:process 1 :type :ok :f :read :value 1}
         {:process 0 :type :invoke :f :cas :value [1 2]}
         {:process 0 :type :fail :f :cas :value [1 2]}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let checker = checkers::find("register").expect("a name");
    let reading = CheckSettings { failed_cas: FailedCas::Observe, ..default_settings() };
    let mut outcome = (checker.check)(&history, &reading);
    checker.find_cores(&history, &reading, &mut outcome);
    let core = outcome.anomalies[0].core.as_ref().expect("a core");
    assert_eq!(core.ops.iter().map(|op| op.invoke).collect::<Vec<_>>(), [0, 4]);
}

/// An operation with an unknown outcome may have found the value that it expected, even if the only
/// recorded attempt to write that value failed.
#[test]
fn failed_cas_does_not_constrain_unknown_operations() {
    let text = "{:process 0 :type :invoke :f :cas :value [2 0]}
         {:process 0 :type :fail :f :cas :value [2 0]}
         {:process 1 :type :invoke :f :cas :value [0 1]}
         {:process 2 :type :invoke :f :read :value nil}
         {:process 2 :type :ok :f :read :value 1}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let checker = checkers::find("register").expect("a name");
    let mut outcome = (checker.check)(&history, &default_settings());
    checker.find_cores(&history, &default_settings(), &mut outcome);
    let core = outcome.anomalies[0].core.as_ref().expect("a core");
    assert_eq!(core.ops.iter().map(|op| op.invoke).collect::<Vec<_>>(), [2, 3]);
}

/// A poll may skip messages only in a history with a subscription.
#[test]
fn polls_are_removed_with_the_last_subscription() {
    let history = sequential_history(&[
        "0 send [[:send :k 1]] -> [[:send :k [0 1]]]",
        "0 send [[:send :k 2]] -> [[:send :k [1 2]]]",
        "0 send [[:send :k 3]] -> [[:send :k [2 3]]]",
        "1 subscribe [:k]",
        "1 poll [[:poll]] -> [[:poll {:k [[0 1]]}]]",
        "1 poll [[:poll]] -> [[:poll {:k [[2 3]]}]]",
        "2 poll [[:poll]] -> [[:poll {:k [[1 2]]}]]",
    ]);
    let checker = checkers::find("kafka").expect("a name");
    let found = find_violations(checker, &history);
    assert!(found.is_empty(), "{found:?}");
    let left = checker.remove_operations(&history, &default_settings(), &[6]);
    assert!(find_violations(checker, &left).is_empty(), "{}", edn::write(&left));
    let unsubscribed = History::new(history.events.into_iter().filter(|e| e.f != "subscribe"));
    assert_eq!(find_violations(checker, &unsubscribed)[0].class.name, "poll-skip");
}

/// The core of a read of a value that was never written needs at most two operations.
#[test]
fn core_of_an_impossible_read_is_minimal() {
    let checker = checkers::find("register").expect("a name");
    let mut counts = [0, 0];
    for (seed, failed_cas) in (0..10_000).zip([FailedCas::Drop, FailedCas::Observe].iter().cycle())
    {
        let reading = CheckSettings { failed_cas: *failed_cas, ..default_settings() };
        let shape = HistoryParams { unique: false, keys: 1, ops_max: 6, lies: true };
        let history = register_history(&random_steps(seed), shape);
        let mut outcome = (checker.check)(&history, &reading);
        checker.find_cores(&history, &reading, &mut outcome);
        let Some(anomaly) = outcome.anomalies.first() else { continue };
        let class =
            ["thin-air-read", "aborted-read"].iter().position(|name| *name == anomaly.class.name);
        let Some(class) = class else { continue };
        let core = anomaly.core.as_ref().expect("a core");
        assert_eq!(core.ops.len(), class + 1, "{seed}: {core:?}");
        counts[class] += 1;
    }
    assert!(counts.iter().all(|&count| count > 500), "{counts:?}");
}
