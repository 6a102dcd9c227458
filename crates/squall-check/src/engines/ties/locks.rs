//! Dependencies in lock histories: an acquisition and its release are removed together.

use std::collections::{BTreeMap, BTreeSet};

use squall_history::{Kind, Operation, Process, Value};

use super::{Rules, Traffic, split};

/// The effect that an operation may have had on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Act {
    Take,
    GiveBack,
    /// The lock was already held.
    Refused,
}

/// A lock operation that did not fail.
struct Step<'h> {
    /// Index in the list of all operations.
    op: usize,
    key: &'h Value,
    act: Act,
    process: &'h Process,
    start: usize,
    /// The position of the completion, or `None` if the outcome is unknown.
    end: Option<usize>,
}

fn steps<'h>(operations: &'h [Operation<'h>], is_keyed: bool) -> Vec<Step<'h>> {
    let step = |(op, operation): (usize, &'h Operation<'h>)| {
        let act = match (operation.f(), operation.outcome()) {
            (_, Kind::Fail) => return None,
            ("release", _) => Act::GiveBack,
            ("try-acquire", Kind::Ok) if is_refused(operation.value()) => Act::Refused,
            ("acquire" | "try-acquire", _) => Act::Take,
            _ => return None,
        };
        let (key, _) = split(&operation.invocation.value, is_keyed);
        let end = operation.end.filter(|_| operation.outcome() == Kind::Ok);
        let process = &operation.invocation.process;
        Some(Step { op, key, act, process, start: operation.start, end })
    };
    operations.iter().enumerate().filter_map(step).collect()
}

fn is_refused(value: &Value) -> bool {
    matches!(value, Value::Bool(false)) || value.as_pair().is_some_and(|(_, got)| is_refused(got))
}

/// Dependencies for locks with an owner. Acquisitions and releases are matched like parentheses,
/// and a refusal depends on every acquisition. Releases after the last acquisition can be removed
/// on their own.
pub(crate) fn owned(operations: &[Operation<'_>], rules: Rules) -> Vec<Traffic> {
    let mut all: Vec<Traffic> = operations.iter().map(|_| Traffic::default()).collect();
    let steps = steps(operations, rules.is_keyed);
    tie_owners(&steps.iter().collect::<Vec<_>>(), &mut all);
    all
}

/// Dependencies for locks that any client may release. If every client releases only what it
/// acquired, the lock behaves like one with an owner. Otherwise, releases cannot be matched to
/// acquisitions, so only a suffix of the history can be removed.
pub(crate) fn anybody(operations: &[Operation<'_>], rules: Rules) -> Vec<Traffic> {
    let mut all: Vec<Traffic> = operations.iter().map(|_| Traffic::default()).collect();
    let steps = steps(operations, rules.is_keyed);
    let foreign_released = released_by_others(&steps);
    let (others, owned): (Vec<_>, Vec<_>) =
        steps.iter().partition(|step| foreign_released.contains(step.key));
    tie_owners(&owned, &mut all);
    for key in foreign_released {
        let own: Vec<_> = others.iter().copied().filter(|step| step.key == key).collect();
        tie_ends(&own, &mut all);
    }
    all
}

fn tie_owners(steps: &[&Step<'_>], all: &mut [Traffic]) {
    // For each key, the position at which its last acquisition completed.
    let mut last: BTreeMap<&Value, usize> = BTreeMap::new();
    for step in steps.iter().filter(|step| step.act == Act::Take) {
        let last = last.entry(step.key).or_default();
        *last = step.end.unwrap_or_default().max(*last);
    }
    let mut held: BTreeMap<(&Value, &Process), Vec<usize>> = BTreeMap::new();
    for step in steps {
        let held = held.entry((step.key, step.process)).or_default();
        let traffic = &mut all[step.op];
        if step.act == Act::Refused {
            traffic.observe(step.key, &Value::Nil);
            continue;
        }
        traffic.put(step.key, &Value::Nil);
        if step.act == Act::Take {
            held.push(step.op);
            traffic.share(step.key, &number(step.op));
            continue;
        }
        let hold = number(held.pop().unwrap_or(step.op));
        traffic.observe(step.key, &hold);
        if last.get(step.key).is_some_and(|&last| step.start < last) {
            traffic.put(step.key, &hold);
        }
    }
}

/// Returns the locks that a client released without definitely holding them, or acquired while
/// already holding them.
fn released_by_others<'h>(steps: &[Step<'h>]) -> BTreeSet<&'h Value> {
    let mut holders: BTreeSet<(&Value, &Process)> = BTreeSet::new();
    let mut foreign_released = BTreeSet::new();
    for step in steps {
        let holder = (step.key, step.process);
        let is_strange = match step.act {
            Act::Take => step.end.is_some() && !holders.insert(holder),
            Act::GiveBack => !holders.remove(&holder),
            Act::Refused => false,
        };
        if is_strange {
            foreign_released.insert(step.key);
        }
    }
    foreign_released
}

/// Removing an operation also removes all those that had not completed when it began, so the
/// remainder is a prefix of every possible order.
fn tie_ends(steps: &[&Step<'_>], all: &mut [Traffic]) {
    let changes = || steps.iter().filter(|step| step.act != Act::Refused);
    let mut ends: Vec<(usize, usize)> =
        changes().filter_map(|step| Some((step.end?, step.op))).collect();
    ends.sort_unstable();
    for step in steps {
        match step.act {
            Act::Refused => all[step.op].observe(step.key, &Value::Nil),
            Act::Take | Act::GiveBack => {
                let next = ends.partition_point(|&(end, _)| end < step.start);
                all[step.op].put(step.key, &Value::Nil);
                all[step.op].put(step.key, &number(next));
            }
        }
    }
    for (place, &(_, op)) in ends.iter().enumerate() {
        let key = steps[0].key;
        all[op].observe(key, &number(place));
        all[op].put(key, &number(place + 1));
    }
}

fn number(place: usize) -> Value {
    Value::uint(place as u64)
}
