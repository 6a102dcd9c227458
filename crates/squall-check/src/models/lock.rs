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

use std::collections::BTreeMap;

use squall_history::{
    History, Kind as Ended, Operation, Operations, PROBLEMS_MAX, Problem, ProblemCode, Process,
    Value,
};

use crate::base::anomaly::{
    Anomalies, Anomaly, Class, FOREIGN_RELEASE, MUTUAL_EXCLUSION, OpRef, STALE_WRITE_ACCEPTED,
    TOKEN_NOT_INCREASING, TOKEN_REUSED,
};
use crate::base::sort;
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
    fn name(self) -> &'static str {
        match self {
            Self::Mutex => "mutex",
            Self::Owner => "owner-mutex",
            Self::Reentrant => "reentrant",
            Self::Fenced => "fenced",
        }
    }

    fn limit(self) -> usize {
        if self == Self::Reentrant { REENTRANT_LIMIT } else { 1 }
    }
}

/// An operation with its action and the key of its lock, which is nil if values have no keys.
#[derive(Clone, Copy)]
struct Step<'h> {
    op: &'h Operation<'h>,
    key: &'h Value,
    what: What<'h>,
}

#[derive(Clone, Copy, PartialEq)]
enum What<'h> {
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
    let steps: Vec<Step<'_>> =
        operations.list.iter().filter_map(|op| step(op, options.is_keyed)).collect();
    let unread =
        if kind == Kind::Fenced { unread_writes(&operations, options) } else { Vec::new() };
    let mut anomalies = Anomalies::default();
    let mut by_key: BTreeMap<&Value, Vec<Step<'_>>> = BTreeMap::new();
    for step in &steps {
        by_key.entry(step.key).or_default().push(*step);
    }
    for steps in by_key.values() {
        if kind != Kind::Mutex {
            foreign_releases(steps, kind.limit(), &mut anomalies);
            overlaps(steps, kind.limit(), &mut anomalies);
        }
        if kind == Kind::Fenced {
            tokens(steps, &mut anomalies);
            stale_writes(steps, &mut anomalies);
        }
    }
    let count = |is_wanted: fn(What<'_>) -> bool| {
        let ok = steps.iter().filter(|step| step.op.outcome() == Ended::Ok);
        Value::uint(ok.filter(|step| is_wanted(step.what)).count() as u64)
    };
    let mut pairs = vec![
        ("acquire-count", count(|what| matches!(what, What::Acquire(_)))),
        ("release-count", count(|what| what == What::Release)),
    ];
    if !anomalies.is_empty() {
        let anomalies = anomalies.into_vec();
        pairs.push(("errors", anomalies.iter().map(|anomaly| anomaly.details.clone()).collect()));
        let mut outcome = Outcome::new(Verdict::Broken, pairs);
        outcome.anomalies = anomalies;
        return outcome.capped_by(operations.problems).capped_by(unread);
    }
    let mut searched = match kind {
        Kind::Fenced => object(kind, &without_writes(history), options),
        Kind::Mutex | Kind::Owner | Kind::Reentrant => object(kind, history, options),
    };
    pairs.push(("errors", Value::Nil));
    pairs.push(("linearizable", searched.result));
    searched.result = Outcome::new(searched.verdict, pairs).result;
    searched.capped_by(unread)
}

/// Returns a problem for each write whose token or lock cannot be determined.
fn unread_writes(operations: &Operations<'_>, options: &linear::Options) -> Vec<Problem> {
    let is_unread = |op: &&Operation<'_>| {
        op.f() == "write" && op.outcome() != Ended::Fail && step(op, options.is_keyed).is_none()
    };
    let unread = operations.list.iter().filter(is_unread).take(PROBLEMS_MAX);
    let hint = "the value of a write must be [TOKEN VALUE], or [LOCK [TOKEN VALUE]] if there are \
         several locks";
    unread.map(|op| op.misfit(hint)).collect()
}

fn object(kind: Kind, history: &History, options: &linear::Options) -> Outcome {
    linear::named(kind.name()).expect("the name is in `SPECS`").check(history, options)
}

/// Returns the history without the writes to the guarded store.
fn without_writes(history: &History) -> History {
    let events = history.events.iter().filter(|event| event.f != "write").cloned();
    History { header: history.header.clone(), events: events.collect() }
}

/// Parses a lock operation. Returns `None` if it failed or is not recognized.
fn step<'h>(op: &'h Operation<'h>, is_keyed: bool) -> Option<Step<'h>> {
    if op.outcome() == Ended::Fail {
        return None;
    }
    let (key, value) = match op.value().as_pair().filter(|_| is_keyed) {
        Some(pair) => pair,
        None => (&Value::Nil, op.value()),
    };
    let what = match op.f() {
        "acquire" => What::Acquire(value),
        "try-acquire" if *value != Value::Bool(false) => What::Acquire(value),
        "release" => What::Release,
        "write" => What::Write(value.as_pair()?.0),
        _ => return None,
    };
    Some(Step { op, key, what })
}

/// Finds releases by a process that has not acquired the lock since it last released it.
fn foreign_releases(steps: &[Step<'_>], limit: usize, found: &mut Anomalies) {
    // Each process's highest possible hold count, and its last release.
    let mut held: BTreeMap<&Process, (usize, Option<&Operation<'_>>)> = BTreeMap::new();
    for step in steps {
        let is_ok = step.op.outcome() == Ended::Ok;
        let (count, last) = held.entry(&step.op.invocation.process).or_default();
        match step.what {
            What::Acquire(_) => *count = limit.min(*count + 1),
            What::Release if is_ok && *count == 0 => {
                found.add(&FOREIGN_RELEASE, || {
                    let why = match last {
                        Some(_) => "again without reacquiring it",
                        None => "without having acquired it",
                    };
                    let title = format!("client {} released the lock {why}", client(step.op));
                    let ops = last.iter().copied().chain([step.op]);
                    about(&FOREIGN_RELEASE, title, step.key, ops)
                });
            }
            What::Release if is_ok => {
                *count -= 1;
                *last = Some(step.op);
            }
            What::Release | What::Write(_) => {}
        }
    }
}

/// Finds overlapping periods in which the lock was definitely held, in one pass over their starts
/// and ends.
fn overlaps(steps: &[Step<'_>], limit: usize, found: &mut Anomalies) {
    let mut moments: Vec<(usize, Step<'_>)> = Vec::new();
    for step in steps {
        match (step.what, step.op.end) {
            (What::Acquire(_), Some(end)) => moments.push((end, *step)),
            (What::Release, _) => moments.push((step.op.start, *step)),
            (What::Acquire(_) | What::Write(_), _) => {}
        }
    }
    sort::by_key(&mut moments[..], |(place, _)| *place);
    // The definite holders, each with its hold count and first acquire.
    let mut holders: BTreeMap<&Process, (usize, &Operation<'_>)> = BTreeMap::new();
    for (_, step) in &moments {
        let process = &step.op.invocation.process;
        if step.what == What::Release {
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
                let (one, next) = (client(holder), client(step.op));
                let title = match other {
                    Some(_) => {
                        format!("client {next} acquired the lock while client {one} held it")
                    }
                    None => format!("client {next} acquired the lock while already holding it"),
                };
                about(&MUTUAL_EXCLUSION, title, step.key, [holder, step.op])
            });
        }
    }
}

/// Finds tokens that do not increase, and tokens issued to two owners.
fn tokens<'h>(steps: &[Step<'h>], found: &mut Anomalies) {
    let given = steps.iter().filter_map(|step| match step.what {
        What::Acquire(token) if step.op.outcome() == Ended::Ok => Some((token.as_int()?, *step)),
        What::Acquire(_) | What::Release | What::Write(_) => None,
    });
    let given: Vec<(i64, Step<'h>)> = given.collect();
    not_above(&given, |(token, step), (greatest, before)| {
        if token > greatest {
            return;
        }
        found.add(&TOKEN_NOT_INCREASING, || {
            let title = format!(
                "client {} received token {token} after client {} had received token {greatest}",
                client(step.op),
                client(before.op)
            );
            about(&TOKEN_NOT_INCREASING, title, step.key, [before.op, step.op])
        });
    });
    let mut by_token = given;
    sort::by_key(&mut by_token[..], |(token, _)| *token);
    for same in by_token.chunk_by(|a, b| a.0 == b.0) {
        let owner = |step: &Step<'h>| &step.op.invocation.process;
        let first = same[0].1;
        if let Some((token, other)) = same.iter().find(|(_, step)| owner(step) != owner(&first)) {
            found.add(&TOKEN_REUSED, || {
                let (one, next) = (client(first.op), client(other.op));
                let title = format!("client {one} and client {next} both received token {token}");
                about(&TOKEN_REUSED, title, first.key, [first.op, other.op])
            });
        }
    }
}

/// Finds writes that were accepted after a write with a higher token.
fn stale_writes(steps: &[Step<'_>], found: &mut Anomalies) {
    let accepted = steps.iter().filter_map(|step| match step.what {
        What::Write(token) if step.op.outcome() == Ended::Ok => Some((token.as_int()?, *step)),
        What::Acquire(_) | What::Release | What::Write(_) => None,
    });
    let accepted: Vec<_> = accepted.collect();
    not_above(&accepted, |(token, step), (greatest, before)| {
        if token >= greatest {
            return;
        }
        found.add(&STALE_WRITE_ACCEPTED, || {
            let title = format!(
                "client {} wrote with token {token} after client {} had written with token \
                 {greatest}",
                client(step.op),
                client(before.op)
            );
            about(&STALE_WRITE_ACCEPTED, title, step.key, [before.op, step.op])
        });
    });
}

/// For each step, in order of invocation, calls `tell` with that step and the step with the highest
/// token that completed before it began.
fn not_above<'h>(
    steps: &[(i64, Step<'h>)],
    mut tell: impl FnMut((i64, Step<'h>), (i64, Step<'h>)),
) {
    let mut ended = steps.to_vec();
    sort::by_key(&mut ended[..], |(_, step)| step.op.end);
    let mut ended = ended.into_iter().peekable();
    let mut greatest: Option<(i64, Step<'h>)> = None;
    for &(token, step) in steps {
        while let Some(next) = ended.next_if(|(_, next)| next.op.end < Some(step.op.start)) {
            if greatest.is_none_or(|(token, _)| token < next.0) {
                greatest = Some(next);
            }
        }
        if let Some(greatest) = greatest {
            tell((token, step), greatest);
        }
    }
}

fn client(op: &Operation<'_>) -> String {
    op.invocation.process.to_value().to_edn()
}

fn about<'h>(
    class: &'static Class,
    title: String,
    key: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    let ops: Vec<OpRef> = ops.into_iter().map(OpRef::of).collect();
    let events = ops.iter().map(|op| Value::uint(op.index)).collect();
    let title = match key {
        Value::Nil => title,
        key => format!("key {}: {title}", key.to_edn()),
    };
    let details = [("type", Value::keyword(class.name)), ("key", key.clone()), ("ops", events)];
    Anomaly::new(class, title, ops).with_details(Value::record(details))
}
