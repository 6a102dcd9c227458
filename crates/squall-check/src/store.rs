//! A store of keys that promises more or less: each [`Promise`] includes those before it.
//!
//! | operation | value | value of its `ok` |
//! |---|---|---|
//! | `write` | `[key value]` | |
//! | `delete` | `[key nil]` | |
//! | `read` | `[key nil]` | `[key value]`; nil if the key has none |
//!
//! | class | from | rule |
//! |---|---|---|
//! | `thin-air-read`, `aborted-read`, `future-read` | eventual | a read returns what was written |
//! | `diverged` | eventual | the final reads of a key agree |
//! | `forgotten-write` | durable | they return nothing that an acknowledged write has replaced |
//! | `stale-read` | fresh | no read does, if it began after that acknowledgement |
//! | `not-linearizable` | linearizable | each key is a register |
//!
//! A write *replaces* another one that had been acknowledged before it began. A write without an
//! acknowledgement may take effect at any later time, also between two final reads. Sound; complete
//! for these rules. Without the last one it takes time n log n. Result: `:read-count`,
//! `:final-read-count`.

use std::collections::BTreeMap;

use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::anomaly::{
    ABORTED_READ, Anomalies, Anomaly, Class, DIVERGED, FORGOTTEN_WRITE, FUTURE_READ, STALE_READ,
    THIN_AIR_READ, client,
};
use crate::linear::{self, NilRead};
use crate::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};

const EXPECTED: &str = "expected a pair of a key and a value";

/// What a store promises, from the weakest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// In the end all nodes tell the same.
    Eventual,
    /// No acknowledged write is forgotten.
    Durable,
    /// A read sees every write that was acknowledged before it began.
    Fresh,
    /// Each key behaves as if there were one copy of it.
    Linearizable,
}

impl Promise {
    /// All of them, from the strongest.
    pub const ALL: [Self; 4] = [Self::Linearizable, Self::Fresh, Self::Durable, Self::Eventual];

    /// The promise of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|promise| promise.name().eq_ignore_ascii_case(name.trim()))
    }

    /// Its name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Eventual => "eventual",
            Self::Durable => "durable",
            Self::Fresh => "fresh",
            Self::Linearizable => "linearizable",
        }
    }

    /// The name of its checker among the [`CHECKERS`](crate::checkers::CHECKERS).
    #[must_use]
    pub const fn checker(self) -> &'static str {
        match self {
            Self::Eventual => "store-eventual",
            Self::Durable => "store-durable",
            Self::Fresh => "store-fresh",
            Self::Linearizable => "store",
        }
    }

    /// What it says.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Eventual => "in the end all nodes return the same value of each key",
            Self::Durable => "in the end all nodes return the last acknowledged write of each key",
            Self::Fresh => "every read sees the writes that were acknowledged before it began",
            Self::Linearizable => "each key is a linearizable register that can be deleted",
        }
    }
}

type Op<'h> = &'h Operation<'h>;

/// What was done to one key.
#[derive(Default)]
struct Key<'h> {
    /// Writes and deletes by their values, in the order in which they began.
    writes: BTreeMap<&'h Value, Writes<'h>>,
    /// Those that were acknowledged, by their ends. Each has the one up to it that began last.
    acknowledged: Vec<(usize, Op<'h>)>,
    /// With what they returned.
    reads: Vec<(Op<'h>, &'h Value)>,
}

#[derive(Default)]
struct Writes<'h> {
    /// Those that may have taken effect. Each has the one up to it that ended last.
    possible: Vec<(usize, Op<'h>)>,
    failed: Option<Op<'h>>,
}

/// Where a write has certainly taken effect.
fn end(write: Op<'_>) -> usize {
    write.end.filter(|_| write.outcome() == Kind::Ok).unwrap_or(usize::MAX)
}

/// Judges a history of a store. `options` bound the search for an order, and say whether values
/// have keys.
#[must_use]
pub fn check(history: &History, promise: Promise, options: &linear::Options) -> Outcome {
    let operations = history.operations();
    let (mut keys, mut problems) = (BTreeMap::<&Value, Key<'_>>::new(), Vec::new());
    for op in operations.list.iter().filter(|op| ["read", "write", "delete"].contains(&op.f())) {
        let is_read = op.f() == "read";
        if is_read && op.outcome() != Kind::Ok {
            continue;
        }
        match parts(if is_read { op.value() } else { &op.invocation.value }, options.is_keyed) {
            Some((key, value)) if is_read => keys.entry(key).or_default().reads.push((op, value)),
            Some((key, _)) if op.f() == "delete" => keys.entry(key).or_default().add(op, NIL),
            Some((key, value)) => keys.entry(key).or_default().add(op, value),
            None if problems.len() < PROBLEMS_MAX => problems.push(op.misfit(EXPECTED)),
            None => {}
        }
    }
    let mut found = Anomalies::default();
    for (name, key) in &mut keys {
        key.order();
        key.judge(name, promise, &mut found);
    }
    let reads = || keys.values().flat_map(|key| &key.reads);
    let counts = [reads().count(), reads().filter(|(read, _)| read.is_final()).count()];
    let is_written = keys.values().any(|key| !key.acknowledged.is_empty());
    let reason = idle(promise, counts, is_written).filter(|_| found.is_empty());
    let verdict = match &reason {
        Some(_) => Verdict::NotExercised,
        None if found.is_empty() => Verdict::Held,
        None => Verdict::Broken,
    };
    if verdict == Verdict::Held && promise == Promise::Linearizable && problems.is_empty() {
        let options = linear::Options { nil_read: NilRead::Initial, ..options.clone() };
        return linear::check(&as_registers(history, options.is_keyed), &options);
    }
    let names = ["read-count", "final-read-count"];
    let counts = names.into_iter().zip(counts.map(|count| Value::uint(count as u64)));
    let mut outcome = Outcome::new(verdict, counts);
    (outcome.anomalies, outcome.reason) = (found.into_vec(), reason);
    problems.extend(operations.problems.iter().cloned());
    outcome.capped_by(problems)
}

const NIL: &Value = &Value::Nil;

fn parts(value: &Value, is_keyed: bool) -> Option<(&Value, &Value)> {
    if is_keyed { value.as_pair() } else { Some((NIL, value)) }
}

/// Why nothing could have shown that the promise is broken.
fn idle(promise: Promise, [reads, final_reads]: [usize; 2], is_written: bool) -> Option<Reason> {
    let (code, text, remedy) = if !is_written {
        (ReasonCode::Empty, "no write was acknowledged", Remedy::MoreSuccesses)
    } else if reads == 0 {
        (ReasonCode::Empty, "no read succeeded", Remedy::MoreSuccesses)
    } else if final_reads == 0 && promise < Promise::Fresh {
        (ReasonCode::NoFinalRead, "no read of the final phase succeeded", Remedy::MoreRecovery)
    } else {
        return None;
    };
    Some(Reason::new(code, text, remedy))
}

/// The history with a write of nil for each delete.
fn as_registers(history: &History, is_keyed: bool) -> History {
    let mut history = history.clone();
    for event in history.events.iter_mut().filter(|event| event.f == "delete") {
        let key = event.value.as_pair().filter(|_| is_keyed).map(|(key, _)| key.clone());
        event.value = key.map_or(Value::Nil, |key| Value::list([key, Value::Nil]));
        event.f = "write".into();
    }
    history
}

impl<'h> Key<'h> {
    fn add(&mut self, write: Op<'h>, value: &'h Value) {
        let writes = self.writes.entry(value).or_default();
        if write.outcome() == Kind::Fail {
            writes.failed = Some(write);
            return;
        }
        let last = writes.possible.last().map(|(_, last)| *last).filter(|it| end(it) > end(write));
        writes.possible.push((write.start, last.unwrap_or(write)));
        if write.outcome() == Kind::Ok {
            self.acknowledged.push((end(write), write));
        }
    }

    fn order(&mut self) {
        self.acknowledged.sort_by_key(|(end, _)| *end);
        for at in 1..self.acknowledged.len() {
            let before = self.acknowledged[at - 1].1;
            if before.start > self.acknowledged[at].1.start {
                self.acknowledged[at].1 = before;
            }
        }
    }

    /// Of the writes that can have given a read this value, the one that ended last.
    fn source(&self, read: Op<'h>, value: &Value) -> Option<Op<'h>> {
        last_before(&self.writes.get(value)?.possible, read.end.unwrap_or(usize::MAX))
    }

    fn judge(&self, name: &Value, promise: Promise, found: &mut Anomalies) {
        let key = if name.is_nil() { "the key".into() } else { format!("key {}", name.to_edn()) };
        let mut add = |class: &'static Class, title: String, ops: &[Option<Op<'h>>]| {
            let ops = ops.iter().flatten().copied();
            found.add(class, || Anomaly::about(class, title, ("key", name), ops));
        };
        let differing = self.differing();
        if let Some([(a, first), (b, second)]) = differing {
            let title = format!(
                "in the end {} read {} in {key}, and {} read {}",
                client(a),
                shown(first),
                client(b),
                shown(second)
            );
            add(
                &DIVERGED,
                title,
                &[self.source(a, first), self.source(b, second), Some(a), Some(b)],
            );
        }
        for &(read, value) in &self.reads {
            let told = || format!("{} read {} in {key}", client(read), shown(value));
            let source = self.source(read, value);
            if source.is_none() && !value.is_nil() {
                let (class, why, write) = self.unwritten(value);
                add(class, format!("{}, {why}", told()), &[write, Some(read)]);
                continue;
            }
            let newer = last_before(&self.acknowledged, read.start);
            let Some(newer) = newer.filter(|it| source.is_none_or(|old| end(old) < it.start))
            else {
                continue;
            };
            let (class, least, when) = match read.is_final() && differing.is_none() {
                true => (&FORGOTTEN_WRITE, Promise::Durable, "in the end "),
                false => (&STALE_READ, Promise::Fresh, ""),
            };
            if promise >= least {
                let title = format!("{when}{}, although {}", told(), deed(newer, name));
                add(class, title, &[source, Some(newer), Some(read)]);
            }
        }
    }

    /// Two final reads with other values, if no write can have come between them.
    fn differing(&self) -> Option<[(Op<'h>, &'h Value); 2]> {
        let finals = || self.reads.iter().copied().filter(|(read, _)| read.is_final());
        let begin = finals().map(|(read, _)| read.start).min()?;
        let is_settled = |(read, value): &(Op<'h>, &Value)| {
            self.source(read, value).map_or(value.is_nil(), |write| end(write) < begin)
        };
        let first = finals().find(is_settled)?;
        Some([first, finals().filter(is_settled).find(|(_, value)| *value != first.1)?])
    }

    /// Why no write explains a value that was read.
    fn unwritten(&self, value: &Value) -> (&'static Class, &'static str, Option<Op<'h>>) {
        let writes = self.writes.get(value);
        match (writes.and_then(|it| it.possible.first()), writes.and_then(|it| it.failed)) {
            (Some((_, later)), _) => (&FUTURE_READ, "which was written only later", Some(later)),
            (None, Some(failed)) => (&ABORTED_READ, "whose write had been refused", Some(failed)),
            (None, None) => (&THIN_AIR_READ, "which nobody wrote", None),
        }
    }
}

/// The operation beside the last place below this one.
fn last_before<'h>(ops: &[(usize, Op<'h>)], place: usize) -> Option<Op<'h>> {
    ops[..ops.partition_point(|(at, _)| *at < place)].last().map(|(_, op)| *op)
}

fn shown(value: &Value) -> String {
    if value.is_nil() { "nothing".to_owned() } else { value.to_edn() }
}

/// `client 2 had written 7`
fn deed(write: Op<'_>, key: &Value) -> String {
    let written = parts(&write.invocation.value, !key.is_nil()).filter(|_| write.f() == "write");
    match written {
        Some((_, value)) => format!("{} had written {}", client(write), value.to_edn()),
        None => format!("{} had deleted it", client(write)),
    }
}
