//! Metamorphic tests for every registered checker: transformations that must preserve the verdict,
//! and transformations that must not break a valid history.
//!
//! Each family generates histories, half of them invalid, and declares which transformations apply:
//! how to build a failed or pending operation, whether keys and values can be renamed, and whether
//! an outcome can safely be made unknown. The last is unsafe for checkers that require final reads.

use std::collections::BTreeMap;

use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::test_runner::TestRunner;
use squall_check::checkers::{self, CHECKERS, CheckSettings};
use squall_check::linear::NilRead;
use squall_check::sessions::Guarantee;
use squall_check::store::StoreGuarantee;
use squall_check::{Outcome, Verdict};
use squall_harness::quick_or_thorough;
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value, jsonl};

use crate::generate::Step;
use crate::logs;
use crate::sets;
use crate::simulated_objects::{self, SimulatedObject, SplitMix64};
use crate::transactions;
use crate::{chats, clocks, elections, placements, presences, queues, stores, weak_consistency};

/// Number of histories per family.
fn history_count() -> u64 {
    quick_or_thorough(125, 500)
}

/// A function and its argument.
type FunctionCall = (&'static str, Value);

pub(crate) struct CheckerFixture {
    /// The name of the checker.
    pub(crate) name: &'static str,
    /// Generates a history from a seed. An odd seed may give an invalid history.
    pub(crate) generate_history: fn(u64) -> History,
    /// Builds an operation from an unused number. Its failure must not affect the verdict.
    failed_op: Option<fn(i64) -> FunctionCall>,
    /// An operation that can be left pending without affecting the verdict.
    pending_op: Option<FunctionCall>,
    /// Renames the integers in a value. `None` if they are amounts or positions.
    rename: Option<fn(i64) -> i64>,
    /// Whether a history stays valid when a success is changed to an unknown outcome.
    allows_unknown_outcome: bool,
    /// Whether adjacent invocations can be swapped without affecting the verdict.
    allows_swap: bool,
    /// Whether a history stays valid when an operation takes longer.
    allows_delay: bool,
}

fn object_history<T: Default>(simulated: &SimulatedObject<T>, seed: u64) -> History {
    simulated.generate_history(&mut SplitMix64(seed), 8, seed % 2 == 1)
}

pub(crate) fn random_steps(seed: u64) -> Vec<Step> {
    let chance = &mut SplitMix64(seed);
    let small =
        |chance: &mut SplitMix64, bound| i64::try_from(chance.random_below(bound)).expect("small");
    let byte =
        |chance: &mut SplitMix64, bound| u8::try_from(chance.random_below(bound)).expect("small");
    let step = |_| Step {
        process: chance.random_below(4),
        f: chance.random_below(3),
        a: small(chance, 3),
        b: small(chance, 3),
        outcome: byte(chance, 10),
        luck: byte(chance, 8),
    };
    (0..30).map(step).collect()
}

fn list_append_history(seed: u64) -> History {
    transaction_history(transactions::Family::ListAppend, seed)
}

fn rw_register_history(seed: u64) -> History {
    transaction_history(transactions::Family::RwRegister, seed)
}

fn transaction_history(family: transactions::Family, seed: u64) -> History {
    thread_local! {
        static RUNNER: std::cell::RefCell<TestRunner> = TestRunner::deterministic().into();
    }
    let steps = RUNNER.with_borrow_mut(|runner| transactions::steps_strategy(14).new_tree(runner));
    transactions::generate_history(
        family,
        &steps.expect("steps").current(),
        6,
        seed.is_multiple_of(2),
    )
}

fn kafka_history(seed: u64) -> History {
    let chance = &mut SplitMix64(seed);
    let shape = logs::HistoryParams { keys: 2, ops: 8, has_faults: true, has_end: seed % 4 < 2 };
    let mut calls = logs::generate_valid_calls(chance, shape);
    if seed % 2 == 1 {
        let at = chance.random_below(calls.len());
        let offset = i64::try_from(chance.random_below(6)).expect("small");
        calls[at].message_ops_mut().into_iter().take(1).for_each(|step| step.offset = Some(offset));
    }
    logs::build_history(&calls)
}

/// Generates sequential operations of two clients. Each response depends on the number of earlier
/// operations and on whether wrong results are allowed.
pub(crate) fn serial_history(
    seed: u64,
    call: impl Fn(&mut SplitMix64, i64, bool) -> (&'static str, Value, Value),
) -> History {
    let chance = &mut SplitMix64(seed);
    let mut history = History::default();
    for number in 0..8 {
        let process = Process::Client(i64::try_from(chance.random_below(2)).expect("small"));
        let (f, asked, answered) = call(chance, number, seed % 2 == 1);
        for (kind, value) in [(Kind::Invoke, asked), (Kind::Ok, answered)] {
            let mut event = Event::new(kind, process.clone(), f, value);
            event.is_final = number > 5;
            history.push(event);
        }
    }
    history
}

fn counter_history(seed: u64) -> History {
    serial_history(seed, |chance, number, lies| {
        let is_wrong = lies && chance.random_below(6) == 0;
        if number < 4 {
            return ("add", Value::Int(number), Value::Int(number));
        }
        ("read", Value::Nil, Value::Int(if is_wrong { 7 } else { 6 }))
    })
}

pub(crate) fn bank_history(seed: u64) -> History {
    serial_history(seed, |chance, number, lies| {
        let debt = if lies && chance.random_below(6) == 0 { 1 } else { 0 };
        let balances = [(1, 50 - number), (2, 50 + number + debt)];
        let balances = balances.map(|(account, balance)| (account.into(), balance.into()));
        ("read", Value::Nil, Value::map(balances))
    })
}

fn unique_ids_history(seed: u64) -> History {
    serial_history(seed, |chance, number, lies| {
        let id = if lies && chance.random_below(6) == 0 { 3 } else { number };
        ("generate", Value::Nil, Value::Int(id))
    })
}

fn echo_history(seed: u64) -> History {
    serial_history(seed, |chance, number, lies| {
        let got = if lies && chance.random_below(6) == 0 { -1 } else { number };
        let reply = Value::map([("echo".into(), Value::Int(got))]);
        ("echo", Value::Int(number), reply)
    })
}

const BASE_FIXTURE: CheckerFixture = CheckerFixture {
    name: "",
    generate_history: |_| History::default(),
    failed_op: None,
    pending_op: None,
    rename: None,
    allows_unknown_outcome: true,
    allows_swap: true,
    allows_delay: true,
};

/// Maps each number to another, reversing their order.
const fn map_reversing_order(int: i64) -> i64 {
    1_000 - 3 * int
}

/// Maps each number to another, preserving their order.
const fn map_preserving_order(int: i64) -> i64 {
    3 * int + 7
}

fn pair(a: impl Into<Value>, b: impl Into<Value>) -> Value {
    Value::list([a.into(), b.into()])
}

pub(crate) fn all_fixtures() -> Vec<CheckerFixture> {
    [
        object_fixtures(),
        search_only_fixtures(),
        txn_and_log_fixtures(),
        membership_fixtures(),
        lock_fixtures(),
        counter_and_set_fixtures(),
    ]
    .into_iter()
    .flatten()
    .chain(key_value_fixtures())
    .collect()
}

/// Returns the families that are checked only by search, never by a sweep.
fn search_only_fixtures() -> Vec<CheckerFixture> {
    let mop = |f: &str, value: Value| Value::list([Value::list([f.into(), 0.into(), value])]);
    vec![
        CheckerFixture {
            name: "kv-delete",
            generate_history: |seed| object_history(&simulated_objects::kv_delete(), seed),
            failed_op: Some(|fresh| ("put", pair(0, fresh))),
            pending_op: Some(("get", pair(0, Value::Nil))),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "etcd-kv",
            generate_history: |seed| object_history(&simulated_objects::etcd_kv(), seed),
            failed_op: Some(|fresh| ("put", pair(0, fresh))),
            pending_op: Some(("get", 0.into())),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "set",
            generate_history: |seed| object_history(&simulated_objects::set(), seed),
            failed_op: Some(|fresh| ("add", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "pn-counter",
            generate_history: |seed| object_history(&simulated_objects::pn_counter(), seed),
            failed_op: Some(|fresh| ("add", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "id-gen",
            generate_history: |seed| object_history(&simulated_objects::id_generator(), seed),
            failed_op: Some(|_| ("next", Value::Nil)),
            pending_op: Some(("next", Value::Nil)),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "tso",
            generate_history: |seed| object_history(&simulated_objects::timestamp_oracle(), seed),
            failed_op: Some(|_| ("ts", Value::Nil)),
            pending_op: Some(("ts", Value::Nil)),
            rename: Some(map_preserving_order),
            // If there are two anomalies, the checker reports only the first.
            allows_swap: false,
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "multi-register",
            generate_history: |seed| object_history(&simulated_objects::multi_register(), seed),
            failed_op: Some(|fresh| ("write", Value::list([pair(0, fresh)]))),
            pending_op: Some(("read", Value::list([pair(0, Value::Nil)]))),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "txn-map",
            generate_history: |seed| object_history(&simulated_objects::txn_map(), seed),
            failed_op: Some(|fresh| {
                let write = Value::list(["w".into(), 0.into(), fresh.into()]);
                ("txn", Value::list([write]))
            }),
            pending_op: Some(("txn", mop("r", Value::Nil))),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
    ]
}

fn object_fixtures() -> Vec<CheckerFixture> {
    vec![
        CheckerFixture {
            name: "register",
            generate_history: |seed| object_history(&simulated_objects::register(), seed),
            failed_op: Some(|fresh| ("write", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "kv",
            generate_history: |seed| object_history(&simulated_objects::kv(), seed),
            failed_op: Some(|fresh| ("put", pair("x", fresh.to_string()))),
            pending_op: Some(("get", pair("x", Value::Nil))),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "fifo",
            generate_history: |seed| object_history(&simulated_objects::fifo_queue(true), seed),
            failed_op: Some(|fresh| ("enqueue", fresh.into())),
            pending_op: Some(("peek", Value::Nil)),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
    ]
}

fn txn_and_log_fixtures() -> Vec<CheckerFixture> {
    let mop = |f: &str, rest: &[Value]| {
        let mop = [Value::from(f)].into_iter().chain(rest.iter().cloned());
        Value::list([Value::list(mop)])
    };
    vec![
        CheckerFixture {
            name: "list-append",
            generate_history: list_append_history,
            failed_op: Some(|fresh| {
                let append = Value::list(["append".into(), 0.into(), fresh.into()]);
                ("txn", Value::list([append]))
            }),
            pending_op: Some(("txn", mop("r", &[0.into(), Value::Nil]))),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "rw-register",
            generate_history: rw_register_history,
            failed_op: Some(|fresh| {
                let write = Value::list(["w".into(), 0.into(), fresh.into()]);
                ("txn", Value::list([write]))
            }),
            pending_op: Some(("txn", mop("r", &[0.into(), Value::Nil]))),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "kafka",
            generate_history: kafka_history,
            failed_op: Some(|fresh| {
                let send = Value::list(["send".into(), 0.into(), fresh.into()]);
                ("send", Value::list([send]))
            }),
            pending_op: Some(("poll", mop("poll", &[]))),
            rename: Some(map_preserving_order),
            allows_unknown_outcome: false,
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "chat",
            generate_history: chats::random_history,
            failed_op: Some(|fresh| {
                let said = [("room", 0.into()), ("user", "u9".into()), ("text", fresh.into())];
                ("say", Value::record(said))
            }),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "queue",
            generate_history: queues::random_history,
            failed_op: Some(|fresh| ("enqueue", Value::record([("job", fresh.into())]))),
            ..BASE_FIXTURE
        },
    ]
}

/// Returns the families that check what nodes know about each other and about the leader.
fn membership_fixtures() -> Vec<CheckerFixture> {
    vec![
        CheckerFixture {
            name: "clocks",
            generate_history: clocks::random_history,
            failed_op: Some(|fresh| {
                ("post", Value::record([("to", "n1".into()), ("letter", fresh.into())]))
            }),
            pending_op: Some(("diary", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "election",
            generate_history: elections::random_history,
            failed_op: Some(|_| ("leader", Value::Nil)),
            pending_op: Some(("leader", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "presence",
            generate_history: presences::random_history,
            failed_op: Some(|_| ("alive", Value::record([("user", "bob".into())]))),
            pending_op: Some(("online", Value::Nil)),
            ..BASE_FIXTURE
        },
    ]
}

/// Returns the families that check a store's contents and key placement.
fn key_value_fixtures() -> Vec<CheckerFixture> {
    let store = |promise: StoreGuarantee| CheckerFixture {
        name: promise.checker(),
        generate_history: stores::random_history,
        failed_op: Some(|fresh| ("write", pair(0, fresh))),
        pending_op: Some(("read", pair(0, Value::Nil))),
        rename: Some(map_reversing_order),
        ..BASE_FIXTURE
    };
    let placement = CheckerFixture {
        name: "placement",
        generate_history: placements::random_history,
        failed_op: Some(|fresh| ("place", Value::record([("key", fresh.into())]))),
        rename: Some(map_reversing_order),
        ..BASE_FIXTURE
    };
    let weak = |guarantee: &Guarantee| CheckerFixture {
        name: guarantee.name(),
        generate_history: weak_consistency::random_history,
        ..store(StoreGuarantee::Eventual)
    };
    let families =
        StoreGuarantee::ALL.into_iter().map(store).chain(Guarantee::ALL.iter().map(weak));
    families.chain([placement]).collect()
}

fn lock_fixtures() -> Vec<CheckerFixture> {
    let lock = |name, generate_history| CheckerFixture {
        name,
        generate_history,
        // A pending acquire may have taken the lock forever.
        failed_op: Some(|_| ("acquire", Value::Nil)),
        allows_unknown_outcome: false,
        ..BASE_FIXTURE
    };
    vec![
        lock("owner-mutex", |seed| object_history(&simulated_objects::owner_mutex(1), seed)),
        lock("reentrant", |seed| object_history(&simulated_objects::owner_mutex(2), seed)),
        lock("mutex", |seed| object_history(&simulated_objects::mutex(), seed)),
        CheckerFixture {
            rename: Some(map_preserving_order),
            ..lock("fenced", |seed| object_history(&simulated_objects::fenced_lock(), seed))
        },
    ]
}

fn counter_and_set_fixtures() -> Vec<CheckerFixture> {
    vec![
        CheckerFixture {
            name: "set-full",
            generate_history: |seed| {
                sets::generate_history(&random_steps(seed), seed % 2 == 1, seed % 4 < 2)
            },
            failed_op: Some(|fresh| ("broadcast", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            rename: Some(map_reversing_order),
            allows_unknown_outcome: false,
            // Concurrent reads are ordered by their invocations.
            allows_swap: false,
            allows_delay: false,
        },
        CheckerFixture {
            name: "counter",
            generate_history: counter_history,
            failed_op: Some(|fresh| ("add", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "g-counter",
            generate_history: counter_history,
            failed_op: Some(|fresh| ("add", fresh.into())),
            pending_op: Some(("read", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "bank",
            generate_history: bank_history,
            failed_op: Some(|fresh| {
                (
                    "transfer",
                    Value::map([("from".into(), 1.into()), ("amount".into(), fresh.into())]),
                )
            }),
            pending_op: Some(("read", Value::Nil)),
            ..BASE_FIXTURE
        },
        CheckerFixture {
            name: "unique-ids",
            generate_history: unique_ids_history,
            failed_op: Some(|_| ("generate", Value::Nil)),
            pending_op: Some(("generate", Value::Nil)),
            rename: Some(map_reversing_order),
            ..BASE_FIXTURE
        },
        // A failed or unanswered echo is a violation when no fault is in force.
        CheckerFixture {
            name: "echo",
            generate_history: echo_history,
            rename: Some(map_reversing_order),
            allows_unknown_outcome: false,
            ..BASE_FIXTURE
        },
    ]
}

pub(crate) fn default_settings() -> CheckSettings {
    CheckSettings { nil_read: NilRead::Initial, ..CheckSettings::standard() }
}

/// Returns the parts of an outcome that must not change: the verdict and the count of each anomaly
/// class.
fn summarize_outcome(outcome: &Outcome) -> (Verdict, BTreeMap<&'static str, u64>) {
    let counts = outcome.anomalies.iter().map(|anomaly| (anomaly.class.name, anomaly.count));
    (outcome.verdict, counts.collect())
}

fn map_events(history: &History, change: impl Fn(&mut Event)) -> History {
    let mut history = history.clone();
    history.events.iter_mut().for_each(change);
    history
}

fn map_integers(value: &Value, rename: fn(i64) -> i64) -> Value {
    match value {
        Value::Int(int) => Value::Int(rename(*int)),
        Value::List(items) => items.iter().map(|item| map_integers(item, rename)).collect(),
        Value::Map(pairs) => {
            let pair = |(k, v): &(Value, Value)| (map_integers(k, rename), map_integers(v, rename));
            Value::map(pairs.iter().map(pair))
        }
        other => other.clone(),
    }
}

/// Returns the history with all clients renamed, and with timestamps and indices shifted.
fn relabel_history(history: &History) -> History {
    map_events(history, |event| {
        if let Process::Client(client) = event.process {
            event.process = Process::Named(format!("client {client}").into());
        }
        event.index = event.index * 3 + 5;
        event.time += 1_000_000;
    })
}

/// Returns the history with adjacent invocations swapped.
fn swap_adjacent_invocations(history: &History) -> History {
    let mut history = history.clone();
    let mut at = 0;
    while at + 1 < history.events.len() {
        let pair = &mut history.events[at..at + 2];
        let are_open = pair.iter().all(|event| event.kind == Kind::Invoke);
        if are_open && pair[0].process != pair[1].process {
            pair.swap(0, 1);
            at += 1;
        }
        at += 1;
    }
    History::new(history.events)
}

/// Returns the history with a failed operation and a pending one inserted before each event.
fn add_irrelevant_ops(history: &History, family: &CheckerFixture) -> History {
    let mut all = Vec::new();
    for (number, event) in (2_000..).zip(&history.events) {
        let client = Process::Client(number);
        let time = event.time;
        let mut push = |kind, f, value| {
            let mut event = Event::new(kind, client.clone(), f, value);
            event.time = time;
            all.push(event);
        };
        if let Some(failed) = family.failed_op
            && number % 2 == 0
        {
            let (f, value) = failed(number);
            push(Kind::Invoke, f, value.clone());
            push(Kind::Fail, f, value);
        } else if let Some((f, value)) = &family.pending_op {
            push(Kind::Invoke, *f, value.clone());
        }
        all.push(event.clone());
    }
    History::new(all)
}

/// Returns the history with one completion delayed until just before its process's next event.
fn delay_completion(history: &History, which: usize) -> History {
    let mut events = history.events.clone();
    if !events.is_empty() {
        let at = which % events.len();
        let is_end = events[at].kind != Kind::Invoke;
        let mut later = events[at + 1..].iter();
        let next = later.position(|event| event.process == events[at].process);
        let to = next.map_or(events.len(), |next| at + 1 + next);
        if is_end {
            events[at..to].rotate_left(1);
        }
    }
    History::new(events)
}

/// Returns the history with one success changed to an unknown outcome.
fn make_outcome_unknown(history: &History, which: usize) -> History {
    let mut history = history.clone();
    let count = history.events.len().max(1);
    if let Some(event) = history.events.get_mut(which % count)
        && event.kind == Kind::Ok
    {
        event.kind = Kind::Info;
        let process = event.process.clone();
        // The process continues under a new name.
        for later in &mut history.events[which % count + 1..] {
            if later.process == process {
                later.process = Process::Named("another".into());
            }
        }
    }
    history
}

fn assert_verdict_preserved(family: &CheckerFixture) {
    let checker = checkers::find(family.name).expect(family.name);
    let reading = default_settings();
    let check = |history: &History| (checker.check)(history, &reading);
    let mut broken_count = 0;
    for seed in 0..history_count() {
        let history = (family.generate_history)(seed);
        let expected = summarize_outcome(&check(&history));
        broken_count += u64::from(expected.0 == Verdict::Broken);
        let same = |what: &str, changed: &History| {
            let found = summarize_outcome(&check(changed));
            let text = || format!("{}\n\n{}", edn::write(&history), edn::write(changed));
            assert_eq!(found, expected, "{} {what}, seed {seed}:\n{}", family.name, text());
        };
        same("relabelled", &relabel_history(&history));
        if family.allows_swap {
            same("swapped", &swap_adjacent_invocations(&history));
        }
        same("littered", &add_irrelevant_ops(&history, family));
        let text = jsonl::write(&history);
        same("JSON", &jsonl::read(text.as_bytes()).expect("our own form").history);
        let text = edn::write(&history);
        same("EDN", &edn::read(text.as_bytes()).expect("our own form").history);
        if let Some(rename) = family.rename {
            same("renamed", &map_events(&history, |e| e.value = map_integers(&e.value, rename)));
        }
        if expected.0 == Verdict::Broken {
            continue;
        }
        let which = SplitMix64(seed).random_below(64);
        let mut helped = Vec::new();
        if family.allows_unknown_outcome {
            helped.push(("vaguer", make_outcome_unknown(&history, which)));
        }
        if family.allows_delay {
            helped.push(("longer", delay_completion(&history, which)));
        }
        for (what, changed) in helped {
            let outcome = check(&changed);
            let text = || format!("{}\n\n{}", edn::write(&history), edn::write(&changed));
            let is_broken = outcome.verdict == Verdict::Broken;
            assert!(!is_broken, "{} {what}, seed {seed}: {outcome:?}\n{}", family.name, text());
        }
    }
    let share = broken_count * 100 / history_count();
    assert!((4..70).contains(&share), "{}: {share} % are broken", family.name);
}

#[test]
#[ignore = "slow: several seconds"]
fn every_checker_satisfies_the_metamorphic_relations() {
    let families = all_fixtures();
    for checker in CHECKERS {
        let family = families.iter().find(|family| family.name == checker.name);
        assert_verdict_preserved(
            family.unwrap_or_else(|| panic!("no family for {}", checker.name)),
        );
    }
}
