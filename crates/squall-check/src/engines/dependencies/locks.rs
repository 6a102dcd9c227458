//! Dependencies in lock histories: an acquisition and its release are removed together.

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{Kind, Operation, Process, Value};

use super::{DataFlow, DependencyOptions, split_key};

/// The effect that an operation may have had on a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LockAction {
    Acquire,
    Release,
    /// The lock was already held.
    Refused,
}

/// A lock operation that did not fail.
struct LockOp<'h> {
    /// Index in the list of all operations.
    op: usize,
    key: &'h Value,
    action: LockAction,
    process: &'h Process,
    start: usize,
    /// The position of the completion, or `None` if the outcome is unknown.
    end: Option<usize>,
}

fn parse_lock_ops<'h>(operations: &'h [Operation<'h>], is_keyed: bool) -> Vec<LockOp<'h>> {
    let step = |(op, operation): (usize, &'h Operation<'h>)| {
        let action = match (operation.f(), operation.outcome()) {
            (_, Kind::Fail) => return None,
            ("release", _) => LockAction::Release,
            ("try-acquire", Kind::Ok) if is_refused(operation.value()) => LockAction::Refused,
            ("acquire" | "try-acquire", _) => LockAction::Acquire,
            _ => return None,
        };
        let (key, _) = split_key(&operation.invocation.value, is_keyed);
        let end = operation.end.filter(|_| operation.outcome() == Kind::Ok);
        let process = &operation.invocation.process;
        Some(LockOp { op, key, action, process, start: operation.start, end })
    };
    operations.iter().enumerate().filter_map(step).collect()
}

fn is_refused(value: &Value) -> bool {
    matches!(value, Value::Bool(false)) || value.as_pair().is_some_and(|(_, got)| is_refused(got))
}

/// Dependencies for locks with an owner. Acquisitions and releases are matched like parentheses,
/// and a refusal depends on every acquisition. Releases after the last acquisition can be removed
/// on their own.
pub(crate) fn owned_lock_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let mut all: Vec<DataFlow> = operations.iter().map(|_| DataFlow::default()).collect();
    let steps = parse_lock_ops(operations, rules.is_keyed);
    link_by_owner(&steps.iter().collect::<Vec<_>>(), &mut all);
    all
}

/// Dependencies for locks that any client may release. If every client releases only what it
/// acquired, the lock behaves like one with an owner. Otherwise, releases cannot be matched to
/// acquisitions, so only a suffix of the history can be removed.
pub(crate) fn unowned_lock_data_flow(
    operations: &[Operation<'_>],
    rules: DependencyOptions,
) -> Vec<DataFlow> {
    let mut all: Vec<DataFlow> = operations.iter().map(|_| DataFlow::default()).collect();
    let steps = parse_lock_ops(operations, rules.is_keyed);
    let foreign_released = locks_released_by_others(&steps);
    let (others, owned): (Vec<_>, Vec<_>) =
        steps.iter().partition(|step| foreign_released.contains(step.key));
    link_by_owner(&owned, &mut all);
    for key in foreign_released {
        let own: Vec<_> = others.iter().copied().filter(|step| step.key == key).collect();
        link_by_completion(&own, &mut all);
    }
    all
}

fn link_by_owner(steps: &[&LockOp<'_>], all: &mut [DataFlow]) {
    // For each key, the position at which its last acquisition completed.
    let mut last: SortedMap<&Value, usize> = SortedMap::new();
    for step in steps.iter().filter(|step| step.action == LockAction::Acquire) {
        let last = last.entry(step.key).or_default();
        *last = step.end.unwrap_or_default().max(*last);
    }
    let mut held: SortedMap<(&Value, &Process), Vec<usize>> = SortedMap::new();
    for step in steps {
        let held = held.entry((step.key, step.process)).or_default();
        let traffic = &mut all[step.op];
        if step.action == LockAction::Refused {
            traffic.add_observed_value(step.key, &Value::Nil);
            continue;
        }
        traffic.add_produced_value(step.key, &Value::Nil);
        if step.action == LockAction::Acquire {
            held.push(step.op);
            traffic.link_by_value(step.key, &position_to_value(step.op));
            continue;
        }
        let hold = position_to_value(held.pop().unwrap_or(step.op));
        traffic.add_observed_value(step.key, &hold);
        if last.get(step.key).is_some_and(|&last| step.start < last) {
            traffic.add_produced_value(step.key, &hold);
        }
    }
}

/// Returns the locks that a client released without definitely holding them, or acquired while
/// already holding them.
fn locks_released_by_others<'h>(steps: &[LockOp<'h>]) -> SortedSet<&'h Value> {
    let mut holders: SortedSet<(&Value, &Process)> = SortedSet::new();
    let mut foreign_released = SortedSet::new();
    for step in steps {
        let holder = (step.key, step.process);
        let is_strange = match step.action {
            LockAction::Acquire => step.end.is_some() && !holders.insert(holder),
            LockAction::Release => !holders.remove(&holder),
            LockAction::Refused => false,
        };
        if is_strange {
            foreign_released.insert(step.key);
        }
    }
    foreign_released
}

/// Removing an operation also removes all those that had not completed when it began, so the
/// remainder is a prefix of every possible order.
fn link_by_completion(steps: &[&LockOp<'_>], all: &mut [DataFlow]) {
    let changes = || steps.iter().filter(|step| step.action != LockAction::Refused);
    let mut ends: Vec<(usize, usize)> =
        changes().filter_map(|step| Some((step.end?, step.op))).collect();
    sort::ascending(&mut ends);
    for step in steps {
        match step.action {
            LockAction::Refused => all[step.op].add_observed_value(step.key, &Value::Nil),
            LockAction::Acquire | LockAction::Release => {
                let next = ends.partition_point(|&(end, _)| end < step.start);
                all[step.op].add_produced_value(step.key, &Value::Nil);
                all[step.op].add_produced_value(step.key, &position_to_value(next));
            }
        }
    }
    for (place, &(_, op)) in ends.iter().enumerate() {
        let key = steps[0].key;
        all[op].add_observed_value(key, &position_to_value(place));
        all[op].add_produced_value(key, &position_to_value(place + 1));
    }
}

fn position_to_value(place: usize) -> Value {
    Value::uint(place as u64)
}
