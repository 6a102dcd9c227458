//! Mutates valid random histories in one place and checks that the resulting anomaly is reported.
//!
//! The mutation tests for registers, locks, counters and logs are with their other tests.

use std::cell::RefCell;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use squall_check::checkers;
use squall_check::{Anomaly, Verdict};
use squall_history::{Event, History, Kind, Operation, Process, Value};

use crate::generate::MutationStats;
use crate::metamorphic::{bank_history, default_settings, random_steps};
use crate::sets;
use crate::simulated_objects::{self, SplitMix64};
use crate::transactions::{self, Family};

/// Number of histories per mutation. A history to which the mutation does not apply is regenerated
/// up to `ATTEMPTS_MAX` times.
const HISTORIES: u64 = 100;
const ATTEMPTS_MAX: u64 = 40;

type Mutation = fn(&mut History, &mut SplitMix64) -> Option<()>;

/// Applies each mutation and checks that its anomaly class is reported.
fn assert_mutations_detected(
    name: &str,
    right: impl Fn(&mut SplitMix64) -> History,
    changes: &[(&str, &str, Mutation)],
) {
    let checker = checkers::find(name).expect("a name");
    for (what, class, change) in changes {
        let mut changed = MutationStats::default();
        for seed in 0..HISTORIES {
            let chance = &mut SplitMix64(seed);
            changed.tried += 1;
            let found = (0..ATTEMPTS_MAX).find_map(|_| {
                let mut history = right(chance);
                let outcome = (checker.check)(&history, &default_settings());
                assert_ne!(outcome.verdict, Verdict::Broken, "{name}: {outcome:?}");
                change(&mut history, chance).map(|()| history)
            });
            let Some(history) = found else {
                changed.discarded += 1;
                continue;
            };
            let outcome = (checker.check)(&history, &default_settings());
            let is_it = |anomaly: &Anomaly| anomaly.class.name == *class;
            match outcome.verdict {
                Verdict::Broken => changed.named += u64::from(outcome.anomalies.iter().any(is_it)),
                // An operation with an unknown outcome may explain the mutated history. The tests
                // that compare verdicts with their definitions cover that case.
                Verdict::Held => changed.discarded += 1,
                Verdict::Unknown | Verdict::NotExercised => {}
            }
        }
        changed.assert_detection_rate(&format!("{name}: {what}, {class}"));
    }
}

fn choose_random<T: Clone>(of: &[T], chance: &mut SplitMix64) -> Option<T> {
    (!of.is_empty()).then(|| of[chance.random_below(of.len())].clone())
}

/// The start, end and result of a successful operation.
#[derive(Clone, Debug)]
struct CompletedOp {
    start: usize,
    end: usize,
    value: Value,
}

fn completed_ops(history: &History, f: &str) -> Vec<CompletedOp> {
    let done = |op: &Operation<'_>| {
        let (start, end) = (op.start, op.end?);
        Some(CompletedOp { start, end, value: op.value().clone() })
    };
    let operations = history.operations().list;
    let ok = operations.iter().filter(|op| op.f() == f && op.outcome() == Kind::Ok);
    ok.filter_map(done).collect()
}

/// Picks two elements that were in the queue at the same time and were dequeued in FIFO order.
fn pick_fifo_pair(history: &History, chance: &mut SplitMix64) -> Option<[CompletedOp; 2]> {
    let (puts, takes) = (completed_ops(history, "enqueue"), completed_ops(history, "dequeue"));
    let put = |take: &CompletedOp| puts.iter().find(|put| put.value == take.value);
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
    choose_random(&pairs, chance)
}

#[test]
fn queues() {
    let right = |chance: &mut SplitMix64| {
        simulated_objects::fifo_queue(true).generate_history(chance, 30, false)
    };
    assert_mutations_detected(
        "fifo",
        right,
        &[
            ("two change places", "order", |history, chance| {
                let [first, second] = pick_fifo_pair(history, chance)?;
                history.events[first.end].value = second.value;
                history.events[second.end].value = first.value;
                Some(())
            }),
            ("the earlier one is never dequeued", "order", |history, chance| {
                let [first, _] = pick_fifo_pair(history, chance)?;
                history.events.remove(first.end);
                history.events.remove(first.start);
                Some(())
            }),
            ("one is dequeued again", "duplicate", |history, chance| {
                let [first, second] = pick_fifo_pair(history, chance)?;
                history.events[second.end].value = first.value;
                Some(())
            }),
            ("it is empty and has one", "empty", |history, chance| {
                let puts = completed_ops(history, "enqueue");
                let is_full = |take: &CompletedOp| {
                    puts.iter().any(|put| put.value == take.value && put.end < take.start)
                };
                let takes = completed_ops(history, "dequeue").into_iter().filter(is_full);
                let place = choose_random(&takes.collect::<Vec<_>>(), chance)?.start;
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
fn mutate_read_result(
    history: &mut History,
    read: &CompletedOp,
    change: impl FnOnce(&mut Vec<Value>),
) {
    let mut elements = read.value.as_list().unwrap_or_default().to_vec();
    change(&mut elements);
    history.events[read.end].value = elements.into();
}

/// Picks a random read that returned at least one element.
fn pick_nonempty_read(history: &History, chance: &mut SplitMix64) -> Option<CompletedOp> {
    let mut reads = completed_ops(history, "read");
    reads.retain(|read| read.value.as_list().is_some_and(|list| !list.is_empty()));
    choose_random(&reads, chance)
}

#[test]
fn set_full_mutations_are_detected() {
    let right = |chance: &mut SplitMix64| {
        sets::generate_history(
            &random_steps(u64::try_from(chance.random_below(1 << 30)).expect("small")),
            false,
            true,
        )
    };
    assert_mutations_detected(
        "set-full",
        right,
        &[
            ("an element is in no later read", "lost", |history, chance| {
                let added = choose_random(&completed_ops(history, "broadcast"), chance)?;
                for read in
                    completed_ops(history, "read").iter().filter(|read| read.end > added.end)
                {
                    mutate_read_result(history, read, |elements| {
                        elements.retain(|e| *e != added.value);
                    });
                }
                Some(())
            }),
            ("one node lacks an element at the end", "not-converged", |history, chance| {
                let finals = completed_ops(history, "read").into_iter();
                let finals: Vec<_> = finals.filter(|r| history.events[r.end].is_final).collect();
                let read =
                    choose_random(&finals, chance).filter(|read| read.value != Value::list([]))?;
                mutate_read_result(history, &read, |elements| drop(elements.pop()));
                Some(())
            }),
            ("an element is read twice", "duplicated", |history, chance| {
                let read = pick_nonempty_read(history, chance)?;
                mutate_read_result(history, &read, |elements| elements.push(elements[0].clone()));
                Some(())
            }),
            ("an element that nobody added", "phantom", |history, chance| {
                let read = choose_random(&completed_ops(history, "read"), chance)?;
                mutate_read_result(history, &read, |elements| elements.push("what".into()));
                Some(())
            }),
        ],
    );
}

#[test]
fn balances() {
    let right = |chance: &mut SplitMix64| {
        bank_history(2 * u64::try_from(chance.random_below(1 << 30)).expect("small"))
    };
    let change: Mutation = |history, chance| {
        let read = choose_random(&completed_ops(history, "read"), chance)?;
        let balances = read.value.as_pairs()?;
        let account = chance.random_below(balances.len());
        let more = |at: usize| i64::from(at == account);
        let balances = balances.iter().enumerate().map(|(at, (account, balance))| {
            Some(((*account).clone(), Value::Int(balance.as_int()? + more(at))))
        });
        history.events[read.end].value = Value::map(balances.collect::<Option<Vec<_>>>()?);
        Some(())
    };
    assert_mutations_detected("bank", right, &[("a balance", "wrong-total", change)]);
}

/// A list read in a successful transaction: the position of the transaction's completion, the index
/// of the micro-operation, the key and the elements read.
type ListRead = (usize, usize, Value, Vec<Value>);

fn list_reads(history: &History) -> Vec<ListRead> {
    let mut all = Vec::new();
    for txn in completed_ops(history, "txn") {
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
fn appended_elements(history: &History, kind: Kind, key: &Value) -> Vec<Vec<Value>> {
    let operations = history.operations().list;
    let of = |op: &Operation<'_>| -> Vec<Value> {
        let mops = transactions::micro_ops(op).into_iter();
        mops.filter(|(writes, of, _)| *writes && *of == key).map(|(.., v)| v.clone()).collect()
    };
    operations.iter().filter(|op| op.outcome() == kind).map(of).collect()
}

fn replace_read(history: &mut History, (end, at, key, items): ListRead) {
    let mut mops = history.events[end].value.as_list().expect("a transaction").to_vec();
    mops[at] = Value::list([Value::keyword("r"), key, items.into()]);
    history.events[end].value = mops.into();
}

/// Mutates a read to which `change` applies.
fn mutate_random_read(
    history: &mut History,
    chance: &mut SplitMix64,
    change: impl Fn(&History, &mut ListRead) -> Option<()>,
) -> Option<()> {
    let all = list_reads(history).into_iter();
    let places = all.filter_map(|mut read| change(history, &mut read).map(|()| read));
    let read = choose_random(&places.collect::<Vec<_>>(), chance)?;
    replace_read(history, read);
    Some(())
}

#[test]
fn list_append_mutations_are_detected() {
    let runner = RefCell::new(TestRunner::deterministic());
    let right = |_: &mut SplitMix64| {
        let steps =
            transactions::steps_strategy(24).new_tree(&mut runner.borrow_mut()).expect("steps");
        transactions::generate_history(Family::ListAppend, &steps.current(), 10, true)
    };
    assert_mutations_detected(
        "list-append",
        right,
        &[
            ("what failed is read", "G1a", |history, chance| {
                mutate_random_read(history, chance, |history, (_, _, key, items)| {
                    let failed = appended_elements(history, Kind::Fail, key).concat();
                    items.push(failed.first()?.clone());
                    Some(())
                })
            }),
            ("a read in the middle of a transaction", "G1b", |history, chance| {
                mutate_random_read(history, chance, |history, (end, _, key, items)| {
                    let own = elements_appended_at(history, *end);
                    let others = appended_elements(history, Kind::Ok, key).into_iter();
                    let mut halves = others.filter(|txn| txn.len() > 1 && !own.contains(&txn[0]));
                    let first =
                        halves.find_map(|txn| items.iter().position(|item| *item == txn[0]))?;
                    items.truncate(first + 1);
                    Some(())
                })
            }),
            ("an element twice", "duplicate-elements", |history, chance| {
                mutate_random_read(history, chance, |_, (.., items)| {
                    items.push(items.first()?.clone());
                    Some(())
                })
            }),
            (
                "two elements change places in one of two reads",
                "incompatible-order",
                |history, chance| {
                    let all = list_reads(history);
                    mutate_random_read(history, chance, |_, (end, at, key, items)| {
                        let sees = |other: &&ListRead| other.2 == *key && other.3.len() > 1;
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
                mutate_random_read(history, chance, |history, (end, at, key, items)| {
                    let mops = history.events[*end].value.as_list()?[*at + 1..].iter();
                    let mut later = mops
                        .filter_map(Value::as_list)
                        .filter(|mop| mop[0].as_text() == Some("append") && mop[1] == *key);
                    items.push(later.next()?[2].clone());
                    Some(())
                })
            }),
            ("what nobody appended", "thin-air-read", |history, chance| {
                mutate_random_read(history, chance, |_, (.., items)| {
                    items.push(1_000.into());
                    Some(())
                })
            }),
        ],
    );
}

/// Returns all elements appended by the transaction that completes at position `end`.
fn elements_appended_at(history: &History, end: usize) -> Vec<Value> {
    let mops = history.events[end].value.as_list().unwrap_or_default().iter();
    let mops = mops.filter_map(Value::as_list).filter(|mop| mop[0].as_text() == Some("append"));
    mops.map(|mop| mop[2].clone()).collect()
}
