//! Tests the lock checker: each rule against its definition, the rules against the specification,
//! and the detection of injected anomalies.

use std::collections::BTreeSet;

use squall_check::linear::{self, Options};
use squall_check::lock::{Kind as Lock, check};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Operation, Process, Value};

use crate::generate::{MutationStats, seeds};
use crate::simulated_objects::{self, SimulatedObject, SplitMix64};

fn anomaly_names(outcome: &Outcome) -> BTreeSet<&'static str> {
    outcome.anomalies.iter().map(|anomaly| anomaly.class.name).collect()
}

fn is_acquire(op: &Operation<'_>) -> bool {
    matches!(op.f(), "acquire" | "try-acquire") && *op.value() != Value::Bool(false)
}

fn operation_process<'h>(op: &Operation<'h>) -> &'h Process {
    &op.invocation.process
}

/// Evaluates the rules of a non-reentrant lock literally, and returns those that are violated.
fn violated_rules(history: &History, has_tokens: bool) -> BTreeSet<&'static str> {
    let operations = history.operations().list;
    let all = || operations.iter().filter(|op| op.outcome() != Kind::Fail);
    let ok = || all().filter(|op| op.outcome() == Kind::Ok);
    let acquires = || ok().filter(|op| is_acquire(op));
    // The position up to which the acquiring client definitely holds the lock.
    let end = |acquire: &Operation<'_>| {
        let mut own = all().filter(|op| {
            op.f() == "release" && operation_process(op) == operation_process(acquire)
        });
        own.find(|op| Some(op.start) > acquire.end).map_or(usize::MAX, |op| op.start)
    };
    let mut found = BTreeSet::new();
    for (number, b) in acquires().enumerate() {
        for a in acquires().take(number).chain(acquires().skip(number + 1)) {
            let is_inside = a.end <= b.end && b.end < Some(end(a));
            if is_inside && (operation_process(a) == operation_process(b) || a.end < Some(end(b))) {
                found.insert("mutual-exclusion");
            }
            if !has_tokens {
                continue;
            }
            let (one, other) = (a.value().as_int(), b.value().as_int());
            if a.end < Some(b.start) && one >= other {
                found.insert("token-not-increasing");
            }
            if one == other && operation_process(a) != operation_process(b) {
                found.insert("token-reused");
            }
        }
    }
    for release in ok().filter(|op| op.f() == "release") {
        let mut before = all().filter(|op| operation_process(op) == operation_process(release));
        let mut may_hold = false;
        before.by_ref().take_while(|op| op.start < release.start).for_each(|op| {
            may_hold = is_acquire(op) || may_hold && (op.f() != "release" || op.end.is_none());
        });
        if !may_hold {
            found.insert("foreign-release");
        }
    }
    found
}

/// Asserts that the rules, the specification and the checker agree on valid and invalid histories.
fn assert_checkers_agree<T: Default>(kind: Lock, name: &str, simulated: &SimulatedObject<T>) {
    let mut broken_count = 0;
    let mut named_count = 0;
    for seed in seeds(800) {
        let history = simulated.generate_history(&mut SplitMix64(seed), 10, seed % 2 == 1);
        let outcome = check(&history, kind, &Options::register());
        let searched = linear::find_spec(name).expect(name).check(&history, &Options::register());
        let text = || format!("{name}, seed {seed}: {outcome:#?}\n{}", edn::write(&history));
        assert_eq!(outcome.verdict, searched.verdict, "{}", text());
        let is_broken = outcome.verdict == Verdict::Broken;
        assert!(!is_broken || seed % 2 == 1, "a right lock: {}", text());
        broken_count += u64::from(is_broken);
        if matches!(kind, Lock::Owner | Lock::Fenced) {
            let expected = violated_rules(&history, kind == Lock::Fenced);
            let found = anomaly_names(&outcome);
            let left = BTreeSet::from(["not-linearizable"]);
            let is_same = found == expected || expected.is_empty() && found.is_subset(&left);
            assert!(is_same, "{expected:?}: {}", text());
            named_count += u64::from(!expected.is_empty());
        }
    }
    let share = broken_count * 100 / seeds(800).end;
    assert!((8..50).contains(&share), "{name}: {share} % are broken");
    let is_named = matches!(kind, Lock::Owner | Lock::Fenced);
    assert!(!is_named || named_count > 200, "{name}: {named_count} of {broken_count} are named");
}

#[test]
fn locks_agree_with_their_rules_and_their_specification() {
    assert_checkers_agree(Lock::Owner, "owner-mutex", &simulated_objects::owner_mutex(1));
    assert_checkers_agree(Lock::Reentrant, "reentrant", &simulated_objects::owner_mutex(2));
    assert_checkers_agree(Lock::Mutex, "mutex", &simulated_objects::mutex());
    assert_checkers_agree(Lock::Fenced, "fenced", &simulated_objects::fenced_lock());
}

/// Mutates 400 valid histories of a fenced lock. At most 30% may be discarded, and `class` must be
/// reported in 95% of the rest.
fn assert_mutation_detected(
    class: &str,
    change: impl Fn(&mut History, &mut SplitMix64) -> Option<()>,
) {
    let mut changed = MutationStats { tried: 400, ..MutationStats::default() };
    for seed in 0..400 {
        let chance = &mut SplitMix64(seed);
        // Regenerate histories that are too short for the mutation.
        let found = (0..40).find_map(|_| {
            let mut history = simulated_objects::fenced_lock().generate_history(chance, 40, false);
            assert_ne!(
                check(&history, Lock::Fenced, &Options::register()).verdict,
                Verdict::Broken
            );
            change(&mut history, chance).map(|()| history)
        });
        let Some(history) = found else {
            changed.discarded += 1;
            continue;
        };
        let outcome = check(&history, Lock::Fenced, &Options::register());
        changed.named += u64::from(anomaly_names(&outcome).contains(class));
    }
    changed.assert_detection_rate(class);
}

#[test]
fn overlapping_holds_and_decreasing_tokens_are_detected() {
    assert_mutation_detected("mutual-exclusion", |history, _| {
        // Make the release between two acquisitions fail.
        let ops = history.operations().list;
        let acquires: Vec<_> =
            ops.iter().filter(|op| is_acquire(op) && op.outcome() == Kind::Ok).collect();
        let release = acquires.iter().find_map(|first| {
            let own = |op: &&Operation<'_>| operation_process(op) == operation_process(first);
            let mut later = ops.iter().filter(own).filter(|op| Some(op.start) > first.end);
            let release = later.find(|op| op.f() == "release" && op.outcome() == Kind::Ok)?;
            let is_next = |op: &&&Operation<'_>| operation_process(op) != operation_process(first);
            let next = acquires.iter().filter(is_next).find(|op| op.end > release.end);
            let is_last = later.next().is_none();
            (next.is_some() && is_last).then_some(release.end)?
        })?;
        history.events[release].kind = Kind::Fail;
        Some(())
    });
    assert_mutation_detected("token-not-increasing", |history, chance| {
        let ops = history.operations().list;
        let is_given = |op: &&Operation<'_>| op.f() == "acquire" && op.outcome() == Kind::Ok;
        let given: Vec<_> = ops.iter().filter(is_given).collect();
        let mut pairs = given.windows(2).rev();
        let pair = pairs.find(|pair| pair[0].end < Some(pair[1].start))?;
        let (lower, place) = (pair[0].value().as_int()?, pair[1].end?);
        let by = i64::try_from(chance.random_below(3)).expect("small");
        history.events[place].value = Value::Int(lower - by);
        Some(())
    });
}

/// Builds a history in which the operations run sequentially.
fn serial_history(rows: &[(i64, Kind, &'static str, Value)]) -> History {
    let events = rows.iter().flat_map(|(process, kind, f, value)| {
        let process = Process::Client(*process);
        let asked = if *f == "write" { value.clone() } else { Value::Nil };
        let invocation = Event::new(Kind::Invoke, process.clone(), *f, asked);
        [invocation, Event::new(*kind, process, *f, value.clone())]
    });
    History::new(events)
}

#[test]
fn each_violation_has_the_expected_class_and_title() {
    let (ok, info) = (Kind::Ok, Kind::Info);
    let acquire = |client, token: i64| (client, ok, "acquire", Value::Int(token));
    let release = |client, kind| (client, kind, "release", Value::Nil);
    let write = |client, token: i64| (client, ok, "write", Value::from(vec![token, 7]));
    for (rows, class, title) in [
        (
            vec![acquire(1, 1), acquire(2, 2)],
            "mutual-exclusion",
            "client 2 acquired the lock while client 1 held it",
        ),
        (
            vec![acquire(1, 1), acquire(1, 2)],
            "mutual-exclusion",
            "client 1 acquired the lock while already holding it",
        ),
        (
            vec![acquire(1, 1), release(2, ok)],
            "foreign-release",
            "client 2 released the lock without having acquired it",
        ),
        (
            vec![acquire(1, 1), release(1, ok), release(1, ok)],
            "foreign-release",
            "client 1 released the lock again without reacquiring it",
        ),
        (
            vec![acquire(1, 5), release(1, ok), acquire(2, 4)],
            "token-not-increasing",
            "client 2 received token 4 after client 1 had received token 5",
        ),
        (
            vec![acquire(1, 5), release(1, info), acquire(2, 5)],
            "token-reused",
            "client 1 and client 2 both received token 5",
        ),
        (
            vec![acquire(1, 1), release(1, ok), acquire(2, 2), write(2, 2), write(1, 1)],
            "stale-write-accepted",
            "client 1 wrote with token 1 after client 2 had written with token 2",
        ),
    ] {
        let history = serial_history(&rows);
        let outcome = check(&history, Lock::Fenced, &Options::register());
        assert_eq!(outcome.verdict, Verdict::Broken, "{class}");
        let anomaly = outcome.anomalies.iter().find(|anomaly| anomaly.class.name == class);
        assert_eq!(anomaly.map(|anomaly| &anomaly.title[..]), Some(title), "{outcome:?}");
        let named = squall_check::checkers::guess(&history).map(|checker| checker.name);
        assert_eq!(named, Some("fenced"));
    }
    // The lock holder may write any number of times.
    let writes = [write(1, 1), write(1, 1)];
    let right = [acquire(1, 1), release(1, ok), acquire(2, 2), write(2, 2)];
    let right = [&right[..1], &writes, &right[1..]].concat();
    let outcome = check(&serial_history(&right), Lock::Fenced, &Options::register());
    assert_eq!(outcome.verdict, Verdict::Held, "{outcome:?}");
    assert_eq!(outcome.result.get("acquire-count"), Some(&Value::Int(2)));
    // Different keys are different locks.
    let mut history = serial_history(&[acquire(1, 1), acquire(2, 2)]);
    for (event, key) in history.events.iter_mut().zip([1, 1, 2, 2]) {
        event.value = Value::list([Value::Int(key), event.value.clone()]);
    }
    let keyed = Options { is_keyed: true, ..Options::register() };
    assert_eq!(check(&history, Lock::Fenced, &keyed).verdict, Verdict::Held);
    assert_eq!(check(&history, Lock::Owner, &Options::register()).verdict, Verdict::Broken);
}
