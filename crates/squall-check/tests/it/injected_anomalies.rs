//! Mutates valid random histories in one place and checks that the resulting anomaly is reported.
//!
//! The mutation tests for registers, locks, counters and logs are with their other tests.

use std::cell::RefCell;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use squall_check::checkers;
use squall_check::{Anomaly, Verdict};
use squall_history::{Event, History, Kind, Operation, Process, Value};

use crate::generate::Changed;
use crate::metamorphic::{bank, choices, reading};
use crate::sets;
use crate::simulated::{self, Chance};
use crate::transactions::{self, Family};

/// Number of histories per mutation. A history to which the mutation does not apply is regenerated
/// up to `DRAWS` times.
const HISTORIES: u64 = 100;
const DRAWS: u64 = 40;

type Change = fn(&mut History, &mut Chance) -> Option<()>;

/// Applies each mutation and checks that its anomaly class is reported.
fn each_is_named(
    name: &str,
    right: impl Fn(&mut Chance) -> History,
    changes: &[(&str, &str, Change)],
) {
    let checker = checkers::find(name).expect("a name");
    for (what, class, change) in changes {
        let mut changed = Changed::default();
        for seed in 0..HISTORIES {
            let chance = &mut Chance(seed);
            changed.tried += 1;
            let found = (0..DRAWS).find_map(|_| {
                let mut history = right(chance);
                let outcome = (checker.check)(&history, &reading());
                assert_ne!(outcome.verdict, Verdict::Broken, "{name}: {outcome:?}");
                change(&mut history, chance).map(|()| history)
            });
            let Some(history) = found else {
                changed.discarded += 1;
                continue;
            };
            let outcome = (checker.check)(&history, &reading());
            let is_it = |anomaly: &Anomaly| anomaly.class.name == *class;
            match outcome.verdict {
                Verdict::Broken => changed.named += u64::from(outcome.anomalies.iter().any(is_it)),
                // An operation with an unknown outcome may explain the mutated history. The tests
                // that compare verdicts with their definitions cover that case.
                Verdict::Held => changed.discarded += 1,
                Verdict::Unknown | Verdict::NotExercised => {}
            }
        }
        changed.judge(&format!("{name}: {what}, {class}"));
    }
}

fn any<T: Clone>(of: &[T], chance: &mut Chance) -> Option<T> {
    (!of.is_empty()).then(|| of[chance.below(of.len())].clone())
}

/// The start, end and result of a successful operation.
#[derive(Clone, Debug)]
struct Done {
    start: usize,
    end: usize,
    value: Value,
}

fn done(history: &History, f: &str) -> Vec<Done> {
    let done = |op: &Operation<'_>| {
        let (start, end) = (op.start, op.end?);
        Some(Done { start, end, value: op.value().clone() })
    };
    let operations = history.operations().list;
    let ok = operations.iter().filter(|op| op.f() == f && op.outcome() == Kind::Ok);
    ok.filter_map(done).collect()
}

/// Picks two elements that were in the queue at the same time and were dequeued in FIFO order.
fn in_order(history: &History, chance: &mut Chance) -> Option<[Done; 2]> {
    let (puts, takes) = (done(history, "enqueue"), done(history, "dequeue"));
    let put = |take: &Done| puts.iter().find(|put| put.value == take.value);
    let mut pairs = Vec::new();
    for first in &takes {
        for second in takes.iter().filter(|second| first.end < second.start) {
            if let (Some(a), Some(b)) = (put(first), put(second))
                && a.end < b.start
                && b.end < first.start
            {
                pairs.push([first.clone(), second.clone()]);
            }
        }
    }
    any(&pairs, chance)
}

#[test]
fn queues() {
    let right = |chance: &mut Chance| simulated::fifo(true).history(chance, 30, false);
    each_is_named(
        "fifo",
        right,
        &[
            ("two change places", "order", |history, chance| {
                let [first, second] = in_order(history, chance)?;
                history.events[first.end].value = second.value;
                history.events[second.end].value = first.value;
                Some(())
            }),
            ("the earlier one is never dequeued", "order", |history, chance| {
                let [first, _] = in_order(history, chance)?;
                history.events.remove(first.end);
                history.events.remove(first.start);
                Some(())
            }),
            ("one is dequeued again", "duplicate", |history, chance| {
                let [first, second] = in_order(history, chance)?;
                history.events[second.end].value = first.value;
                Some(())
            }),
            ("it is empty and has one", "empty", |history, chance| {
                let puts = done(history, "enqueue");
                let is_full = |take: &Done| {
                    puts.iter().any(|put| put.value == take.value && put.end < take.start)
                };
                let takes = done(history, "dequeue").into_iter().filter(is_full);
                let place = any(&takes.collect::<Vec<_>>(), chance)?.start;
                for kind in [Kind::Ok, Kind::Invoke] {
                    let event = Event::new(kind, Process::Client(1_000), "dequeue", Value::Nil);
                    history.events.insert(place, event);
                }
                Some(())
            }),
        ],
    );
}

/// Applies `change` to the elements that a read returned.
fn change(history: &mut History, read: &Done, change: impl FnOnce(&mut Vec<Value>)) {
    let mut elements = read.value.as_list().unwrap_or_default().to_vec();
    change(&mut elements);
    history.events[read.end].value = elements.into();
}

/// Picks a random read that returned at least one element.
fn full_read(history: &History, chance: &mut Chance) -> Option<Done> {
    let mut reads = done(history, "read");
    reads.retain(|read| read.value.as_list().is_some_and(|list| !list.is_empty()));
    any(&reads, chance)
}

#[test]
fn set_full_mutations_are_detected() {
    let right = |chance: &mut Chance| {
        sets::history(&choices(u64::try_from(chance.below(1 << 30)).expect("small")), false, true)
    };
    each_is_named(
        "set-full",
        right,
        &[
            ("an element is in no later read", "lost", |history, chance| {
                let added = any(&done(history, "broadcast"), chance)?;
                for read in done(history, "read").iter().filter(|read| read.end > added.end) {
                    change(history, read, |elements| elements.retain(|e| *e != added.value));
                }
                Some(())
            }),
            ("one node lacks an element at the end", "not-converged", |history, chance| {
                let finals = done(history, "read").into_iter();
                let finals: Vec<_> = finals.filter(|r| history.events[r.end].is_final).collect();
                let read = any(&finals, chance).filter(|read| read.value != Value::list([]))?;
                change(history, &read, |elements| drop(elements.pop()));
                Some(())
            }),
            ("an element is read twice", "duplicated", |history, chance| {
                let read = full_read(history, chance)?;
                change(history, &read, |elements| elements.push(elements[0].clone()));
                Some(())
            }),
            ("an element that nobody added", "phantom", |history, chance| {
                let read = any(&done(history, "read"), chance)?;
                change(history, &read, |elements| elements.push("what".into()));
                Some(())
            }),
        ],
    );
}

#[test]
fn balances() {
    let right =
        |chance: &mut Chance| bank(2 * u64::try_from(chance.below(1 << 30)).expect("small"));
    let change: Change = |history, chance| {
        let read = any(&done(history, "read"), chance)?;
        let balances = read.value.as_pairs()?;
        let account = chance.below(balances.len());
        let more = |at: usize| i64::from(at == account);
        let balances = balances.iter().enumerate().map(|(at, (account, balance))| {
            Some(((*account).clone(), Value::Int(balance.as_int()? + more(at))))
        });
        history.events[read.end].value = Value::map(balances.collect::<Option<Vec<_>>>()?);
        Some(())
    };
    each_is_named("bank", right, &[("a balance", "wrong-total", change)]);
}

/// A list read in a successful transaction: the position of the transaction's completion, the index
/// of the micro-operation, the key and the elements read.
type Found = (usize, usize, Value, Vec<Value>);

fn found(history: &History) -> Vec<Found> {
    let mut all = Vec::new();
    for txn in done(history, "txn") {
        for (at, mop) in txn.value.as_list().unwrap_or_default().iter().enumerate() {
            if let Some([f, key, value]) = mop.as_list()
                && f.as_text() == Some("r")
            {
                let items = value.as_list().unwrap_or_default().to_vec();
                all.push((txn.end, at, key.clone(), items));
            }
        }
    }
    all
}

/// Returns the elements appended to `key`, as one list for each transaction with outcome `kind`.
fn appended(history: &History, kind: Kind, key: &Value) -> Vec<Vec<Value>> {
    let operations = history.operations().list;
    let of = |op: &Operation<'_>| -> Vec<Value> {
        let mops = transactions::mops(op).into_iter();
        mops.filter(|(writes, of, _)| *writes && *of == key).map(|(.., v)| v.clone()).collect()
    };
    operations.iter().filter(|op| op.outcome() == kind).map(of).collect()
}

fn set(history: &mut History, (end, at, key, items): Found) {
    let mut mops = history.events[end].value.as_list().expect("a transaction").to_vec();
    mops[at] = Value::list([Value::keyword("r"), key, items.into()]);
    history.events[end].value = mops.into();
}

/// Mutates a read to which `change` applies.
fn in_a_read(
    history: &mut History,
    chance: &mut Chance,
    change: impl Fn(&History, &mut Found) -> Option<()>,
) -> Option<()> {
    let all = found(history).into_iter();
    let places = all.filter_map(|mut read| change(history, &mut read).map(|()| read));
    let read = any(&places.collect::<Vec<_>>(), chance)?;
    set(history, read);
    Some(())
}

#[test]
fn list_append_mutations_are_detected() {
    let runner = RefCell::new(TestRunner::deterministic());
    let right = |_: &mut Chance| {
        let steps = transactions::steps(24).new_tree(&mut runner.borrow_mut()).expect("steps");
        transactions::history(Family::ListAppend, &steps.current(), 10, true)
    };
    each_is_named(
        "list-append",
        right,
        &[
            ("what failed is read", "G1a", |history, chance| {
                in_a_read(history, chance, |history, (_, _, key, items)| {
                    let failed = appended(history, Kind::Fail, key).concat();
                    items.push(failed.first()?.clone());
                    Some(())
                })
            }),
            ("a read in the middle of a transaction", "G1b", |history, chance| {
                in_a_read(history, chance, |history, (end, _, key, items)| {
                    let own = transactions_at(history, *end);
                    let others = appended(history, Kind::Ok, key).into_iter();
                    let mut halves = others.filter(|txn| txn.len() > 1 && !own.contains(&txn[0]));
                    let first =
                        halves.find_map(|txn| items.iter().position(|item| *item == txn[0]))?;
                    items.truncate(first + 1);
                    Some(())
                })
            }),
            ("an element twice", "duplicate-elements", |history, chance| {
                in_a_read(history, chance, |_, (.., items)| {
                    items.push(items.first()?.clone());
                    Some(())
                })
            }),
            (
                "two elements change places in one of two reads",
                "incompatible-order",
                |history, chance| {
                    let all = found(history);
                    in_a_read(history, chance, |_, (end, at, key, items)| {
                        let sees = |other: &&Found| other.2 == *key && other.3.len() > 1;
                        let others = all.iter().filter(|other| (other.0, other.1) != (*end, *at));
                        if items.len() < 2 || others.filter(sees).count() == 0 {
                            return None;
                        }
                        items.swap(0, 1);
                        Some(())
                    })
                },
            ),
            ("what the same transaction appends later", "future-read", |history, chance| {
                in_a_read(history, chance, |history, (end, at, key, items)| {
                    let mops = history.events[*end].value.as_list()?[*at + 1..].iter();
                    let mut later = mops
                        .filter_map(Value::as_list)
                        .filter(|mop| mop[0].as_text() == Some("append") && mop[1] == *key);
                    items.push(later.next()?[2].clone());
                    Some(())
                })
            }),
            ("what nobody appended", "thin-air-read", |history, chance| {
                in_a_read(history, chance, |_, (.., items)| {
                    items.push(1_000.into());
                    Some(())
                })
            }),
        ],
    );
}

/// Returns all elements appended by the transaction that completes at position `end`.
fn transactions_at(history: &History, end: usize) -> Vec<Value> {
    let mops = history.events[end].value.as_list().unwrap_or_default().iter();
    let mops = mops.filter_map(Value::as_list).filter(|mop| mop[0].as_text() == Some("append"));
    mops.map(|mop| mop[2].clone()).collect()
}
