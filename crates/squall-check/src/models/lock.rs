//! Checks locks: there is one holder at a time, only the holder releases the lock, and fencing
//! tokens increase.
//!
//! Operations are `acquire` (for [`Kind::Fenced`], its `ok` value is an integer token), `release`,
//! `try-acquire` (`ok` value: whether the lock was acquired) and, for fenced locks, `write` (value:
//! the token and the data) to the store that the lock guards. The owner is the process. A lock is
//! **definitely held** from the completion of a successful `acquire` to the invocation of the next
//! release that did not fail, or forever if there is none.
//!
//! | class | rule |
//! |---|---|
//! | `mutual-exclusion` | two owners definitely held the lock at once, or one owner acquired it more times than allowed |
//! | `foreign-release` | a process that definitely did not hold the lock released it |
//! | `token-not-increasing` | a token is not greater than one issued before it was requested |
//! | `token-reused` | two owners received the same token |
//! | `stale-write-accepted` | a write was accepted with a lower token than a write accepted before it began |
//!
//! These rules are sound, take one pass each, and give specific diagnoses. If they find nothing,
//! the history is checked against the lock's sequential specification ([`crate::linear`]), which is
//! complete within its budget and reports `not-linearizable`. A lock that any client may release
//! ([`Kind::Mutex`]) is never definitely held, so only the specification applies to it.
//!
//! Result: `:acquire-count`, `:release-count` (successful operations only), `:errors` (rule
//! violations, or nil) and, if there are no errors, `:linearizable` (the result of the
//! specification check).

use squall_collections::{SortedMap, sort};
use squall_history::{
    History, Kind as Ended, Operation, Operations, PROBLEMS_MAX, Problem, ProblemCode, Process,
    Value,
};

use crate::base::anomaly::{
    Anomalies, Anomaly, Class, FOREIGN_RELEASE, MUTUAL_EXCLUSION, OpRef, STALE_WRITE_ACCEPTED,
    TOKEN_NOT_INCREASING, TOKEN_REUSED,
};
use crate::base::verdict::{Outcome, Verdict};
use crate::engines::linear;

/// Maximum number of nested acquisitions of a reentrant lock, as defined by its specification.
const REENTRANT_LIMIT: usize = linear::specs::REENTRANT_LIMIT as usize;

/// The kind of lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A lock that any client may release.
    Mutex,
    /// A lock that only its holder may release.
    Owner,
    /// A lock that its holder may acquire twice.
    Reentrant,
    /// A lock that only its holder may release, and whose `acquire` returns an increasing fencing
    /// token.
    Fenced,
}

impl Kind {
    /// Returns the name of the lock's sequential specification.
    fn spec_name(self) -> &'static str {
        match self {
            Self::Mutex => "mutex",
            Self::Owner => "owner-mutex",
            Self::Reentrant => "reentrant",
            Self::Fenced => "fenced",
        }
    }

    fn max_hold_count(self) -> usize {
        if self == Self::Reentrant { REENTRANT_LIMIT } else { 1 }
    }
}

/// An operation with its action and the key of its lock, which is nil if values have no keys.
#[derive(Clone, Copy)]
struct LockOp<'h> {
    op: &'h Operation<'h>,
    key: &'h Value,
    action: LockAction<'h>,
}

#[derive(Clone, Copy, PartialEq)]
enum LockAction<'h> {
    /// A successful or indeterminate acquire, with the value that it returned.
    Acquire(&'h Value),
    Release,
    /// A fenced write, with its token.
    Write(&'h Value),
}

/// Checks the operations on a lock of this kind, or on one lock per key if `options.is_keyed`.
#[must_use]
pub fn check(history: &History, kind: Kind, options: &linear::Options) -> Outcome {
    let mut operations = history.operations();
    // A lock holder keeps its process id even after a timeout.
    operations.problems.retain(|problem| problem.code != ProblemCode::E07);
    let steps: Vec<LockOp<'_>> =
        operations.list.iter().filter_map(|op| parse_lock_op(op, options.is_keyed)).collect();
    let unread = if kind == Kind::Fenced {
        find_unreadable_writes(&operations, options)
    } else {
        Vec::new()
    };
    let mut anomalies = Anomalies::default();
    let mut by_key: SortedMap<&Value, Vec<LockOp<'_>>> = SortedMap::new();
    for step in &steps {
        by_key.entry(step.key).or_default().push(*step);
    }
    for steps in by_key.values() {
        if kind != Kind::Mutex {
            find_non_holder_releases(steps, kind.max_hold_count(), &mut anomalies);
            find_overlaps(steps, kind.max_hold_count(), &mut anomalies);
        }
        if kind == Kind::Fenced {
            check_tokens(steps, &mut anomalies);
            find_stale_writes(steps, &mut anomalies);
        }
    }
    let count = |is_wanted: fn(LockAction<'_>) -> bool| {
        let ok = steps.iter().filter(|step| step.op.outcome() == Ended::Ok);
        Value::uint(ok.filter(|step| is_wanted(step.action)).count() as u64)
    };
    let mut pairs = vec![
        ("acquire-count", count(|what| matches!(what, LockAction::Acquire(_)))),
        ("release-count", count(|what| what == LockAction::Release)),
    ];
    if !anomalies.is_empty() {
        let anomalies = anomalies.into_vec();
        pairs.push(("errors", anomalies.iter().map(|anomaly| anomaly.details.clone()).collect()));
        let mut outcome = Outcome::new(Verdict::Broken, pairs);
        outcome.anomalies = anomalies;
        return outcome.with_problems(operations.problems).with_problems(unread);
    }
    let mut searched = match kind {
        Kind::Fenced => check_linearizable(kind, &without_writes(history), options),
        Kind::Mutex | Kind::Owner | Kind::Reentrant => check_linearizable(kind, history, options),
    };
    pairs.push(("errors", Value::Nil));
    pairs.push(("linearizable", searched.result));
    searched.result = Outcome::new(searched.verdict, pairs).result;
    searched.with_problems(unread)
}

/// Returns a problem for each write whose token or lock cannot be determined.
fn find_unreadable_writes(operations: &Operations<'_>, options: &linear::Options) -> Vec<Problem> {
    let is_unread = |op: &&Operation<'_>| {
        op.f() == "write"
            && op.outcome() != Ended::Fail
            && parse_lock_op(op, options.is_keyed).is_none()
    };
    let unread = operations.list.iter().filter(is_unread).take(PROBLEMS_MAX);
    let hint = "the value of a write must be [TOKEN VALUE], or [LOCK [TOKEN VALUE]] if there are \
         several locks";
    unread.map(|op| op.malformed_value_problem(hint)).collect()
}

fn check_linearizable(kind: Kind, history: &History, options: &linear::Options) -> Outcome {
    linear::find_spec(kind.spec_name()).expect("the name is in `SPECS`").check(history, options)
}

/// Returns the history without the writes to the guarded store.
fn without_writes(history: &History) -> History {
    let events = history.events.iter().filter(|event| event.f != "write").cloned();
    History { header: history.header.clone(), events: events.collect() }
}

/// Parses a lock operation. Returns `None` if it failed or is not recognized.
fn parse_lock_op<'h>(op: &'h Operation<'h>, is_keyed: bool) -> Option<LockOp<'h>> {
    if op.outcome() == Ended::Fail {
        return None;
    }
    let (key, value) = match op.value().as_pair().filter(|_| is_keyed) {
        Some(pair) => pair,
        None => (&Value::Nil, op.value()),
    };
    let action = match op.f() {
        "acquire" => LockAction::Acquire(value),
        "try-acquire" if *value != Value::Bool(false) => LockAction::Acquire(value),
        "release" => LockAction::Release,
        "write" => LockAction::Write(value.as_pair()?.0),
        _ => return None,
    };
    Some(LockOp { op, key, action })
}

/// Finds releases by a process that has not acquired the lock since it last released it.
fn find_non_holder_releases(steps: &[LockOp<'_>], limit: usize, found: &mut Anomalies) {
    // Each process's highest possible hold count, and its last release.
    let mut held: SortedMap<&Process, (usize, Option<&Operation<'_>>)> = SortedMap::new();
    for step in steps {
        let is_ok = step.op.outcome() == Ended::Ok;
        let (count, last) = held.entry(&step.op.invocation.process).or_default();
        match step.action {
            LockAction::Acquire(_) => *count = limit.min(*count + 1),
            LockAction::Release if is_ok && *count == 0 => {
                found.add(&FOREIGN_RELEASE, || {
                    let why = match last {
                        Some(_) => "again without reacquiring it",
                        None => "without having acquired it",
                    };
                    let title =
                        format!("client {} released the lock {why}", format_client(step.op));
                    let ops = last.iter().copied().chain([step.op]);
                    build_anomaly(&FOREIGN_RELEASE, title, step.key, ops)
                });
            }
            LockAction::Release if is_ok => {
                *count -= 1;
                *last = Some(step.op);
            }
            LockAction::Release | LockAction::Write(_) => {}
        }
    }
}

/// Finds overlapping periods in which the lock was definitely held, in one pass over their starts
/// and ends.
fn find_overlaps(steps: &[LockOp<'_>], limit: usize, found: &mut Anomalies) {
    let mut moments: Vec<(usize, LockOp<'_>)> = Vec::new();
    for step in steps {
        match (step.action, step.op.end) {
            (LockAction::Acquire(_), Some(end)) => moments.push((end, *step)),
            (LockAction::Release, _) => moments.push((step.op.start, *step)),
            (LockAction::Acquire(_) | LockAction::Write(_), _) => {}
        }
    }
    sort::by_key(&mut moments[..], |(place, _)| *place);
    // The definite holders, each with its hold count and first acquire.
    let mut holders: SortedMap<&Process, (usize, &Operation<'_>)> = SortedMap::new();
    for (_, step) in &moments {
        let process = &step.op.invocation.process;
        if step.action == LockAction::Release {
            match holders.get_mut(process) {
                Some((count, _)) if *count > 1 => *count -= 1,
                _ => drop(holders.remove(process)),
            }
            continue;
        }
        let other = holders.iter().find(|(holder, _)| **holder != process).map(|(_, held)| held.1);
        let (count, since) = holders.entry(process).or_insert((0, step.op));
        let twice = (*count == limit).then_some(*since);
        *count = limit.min(*count + 1);
        if let Some(holder) = other.or(twice) {
            found.add(&MUTUAL_EXCLUSION, || {
                let (one, next) = (format_client(holder), format_client(step.op));
                let title = match other {
                    Some(_) => {
                        format!("client {next} acquired the lock while client {one} held it")
                    }
                    None => format!("client {next} acquired the lock while already holding it"),
                };
                build_anomaly(&MUTUAL_EXCLUSION, title, step.key, [holder, step.op])
            });
        }
    }
}

/// Finds tokens that do not increase, and tokens issued to two owners.
fn check_tokens<'h>(steps: &[LockOp<'h>], found: &mut Anomalies) {
    let given = steps.iter().filter_map(|step| match step.action {
        LockAction::Acquire(token) if step.op.outcome() == Ended::Ok => {
            Some((token.as_int()?, *step))
        }
        LockAction::Acquire(_) | LockAction::Release | LockAction::Write(_) => None,
    });
    let given: Vec<(i64, LockOp<'h>)> = given.collect();
    for_each_non_increasing_token(&given, |(token, step), (greatest, before)| {
        if token > greatest {
            return;
        }
        found.add(&TOKEN_NOT_INCREASING, || {
            let title = format!(
                "client {} received token {token} after client {} had received token {greatest}",
                format_client(step.op),
                format_client(before.op)
            );
            build_anomaly(&TOKEN_NOT_INCREASING, title, step.key, [before.op, step.op])
        });
    });
    let mut by_token = given;
    sort::by_key(&mut by_token[..], |(token, _)| *token);
    for same in by_token.chunk_by(|a, b| a.0 == b.0) {
        let owner = |step: &LockOp<'h>| &step.op.invocation.process;
        let first = same[0].1;
        if let Some((token, other)) = same.iter().find(|(_, step)| owner(step) != owner(&first)) {
            found.add(&TOKEN_REUSED, || {
                let (one, next) = (format_client(first.op), format_client(other.op));
                let title = format!("client {one} and client {next} both received token {token}");
                build_anomaly(&TOKEN_REUSED, title, first.key, [first.op, other.op])
            });
        }
    }
}

/// Finds writes that were accepted after a write with a higher token.
fn find_stale_writes(steps: &[LockOp<'_>], found: &mut Anomalies) {
    let accepted = steps.iter().filter_map(|step| match step.action {
        LockAction::Write(token) if step.op.outcome() == Ended::Ok => {
            Some((token.as_int()?, *step))
        }
        LockAction::Acquire(_) | LockAction::Release | LockAction::Write(_) => None,
    });
    let accepted: Vec<_> = accepted.collect();
    for_each_non_increasing_token(&accepted, |(token, step), (greatest, before)| {
        if token >= greatest {
            return;
        }
        found.add(&STALE_WRITE_ACCEPTED, || {
            let title = format!(
                "client {} wrote with token {token} after client {} had written with token \
                 {greatest}",
                format_client(step.op),
                format_client(before.op)
            );
            build_anomaly(&STALE_WRITE_ACCEPTED, title, step.key, [before.op, step.op])
        });
    });
}

/// For each step, in order of invocation, calls `report` with that step and the step with the
/// highest token that completed before it began.
fn for_each_non_increasing_token<'h>(
    steps: &[(i64, LockOp<'h>)],
    mut report: impl FnMut((i64, LockOp<'h>), (i64, LockOp<'h>)),
) {
    let mut ended = steps.to_vec();
    sort::by_key(&mut ended[..], |(_, step)| step.op.end);
    let mut ended = ended.into_iter().peekable();
    let mut greatest: Option<(i64, LockOp<'h>)> = None;
    for &(token, step) in steps {
        while let Some(next) = ended.next_if(|(_, next)| next.op.end < Some(step.op.start)) {
            if greatest.is_none_or(|(token, _)| token < next.0) {
                greatest = Some(next);
            }
        }
        if let Some(greatest) = greatest {
            report((token, step), greatest);
        }
    }
}

fn format_client(op: &Operation<'_>) -> String {
    op.invocation.process.to_value().to_edn()
}

fn build_anomaly<'h>(
    class: &'static Class,
    title: String,
    key: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    let ops: Vec<OpRef> = ops.into_iter().map(OpRef::from_operation).collect();
    let events = ops.iter().map(|op| Value::uint(op.index)).collect();
    let title = match key {
        Value::Nil => title,
        key => format!("key {}: {title}", key.to_edn()),
    };
    let details = [("type", Value::keyword(class.name)), ("key", key.clone()), ("ops", events)];
    Anomaly::new(class, title, ops).with_details(Value::record(details))
}
