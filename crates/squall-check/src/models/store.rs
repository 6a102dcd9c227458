//! Checks a key-value store at one of several consistency levels. Each [`StoreGuarantee`] includes
//! all weaker ones.
//!
//! | operation | value | `ok` value |
//! |---|---|---|
//! | `write` | `[key value]` | |
//! | `delete` | `[key nil]` | |
//! | `read` | `[key nil]` | `[key value]`; if the key is missing, the value is nil or the read fails with `key-does-not-exist` |
//!
//! | class | weakest level | rule |
//! |---|---|---|
//! | `thin-air-read`, `aborted-read`, `future-read` | eventual | every read returns a value that was written |
//! | `diverged` | eventual | the final reads of a key agree |
//! | `forgotten-write` | durable | no final read returns a value that an acknowledged write has replaced |
//! | `stale-read` | fresh | no read that began after that acknowledgement returns the replaced value |
//! | `not-linearizable` | linearizable | each key is a linearizable register |
//!
//! A write *replaces* any write that was acknowledged before it began. An unacknowledged write may
//! take effect at any later time, even between two final reads. Sound, and complete for these
//! rules. All but the last rule take n log n time. Result: `:read-count`, `:final-read-count`.

use squall_collections::{SortedMap, sort};
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{
    ABORTED_READ, Anomalies, Anomaly, Class, DIVERGED, FORGOTTEN_WRITE, FUTURE_READ, STALE_READ,
    THIN_AIR_READ, format_client,
};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::linear::{self, NilRead};

const EXPECTED_SHAPE: &str = "expected a [KEY VALUE] pair";

/// The consistency guarantee of a store, ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreGuarantee {
    /// All nodes eventually return the same value.
    Eventual,
    /// No acknowledged write is lost.
    Durable,
    /// A read sees every write that was acknowledged before it began.
    Fresh,
    /// Each key behaves as if there were a single copy of it.
    Linearizable,
}

impl StoreGuarantee {
    /// All guarantees, strongest first.
    pub const ALL: [Self; 4] = [Self::Linearizable, Self::Fresh, Self::Durable, Self::Eventual];

    /// Returns the guarantee with this name, ignoring case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|promise| promise.name().eq_ignore_ascii_case(name.trim()))
    }

    /// Returns the name used on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Eventual => "eventual",
            Self::Durable => "durable",
            Self::Fresh => "fresh",
            Self::Linearizable => "linearizable",
        }
    }

    /// Returns the name of the corresponding checker in [`CHECKERS`](crate::checkers::CHECKERS).
    #[must_use]
    pub const fn checker(self) -> &'static str {
        match self {
            Self::Eventual => "store-eventual",
            Self::Durable => "store-durable",
            Self::Fresh => "store-fresh",
            Self::Linearizable => "store",
        }
    }

    /// Returns a one-sentence description of the guarantee.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::Eventual => "all nodes eventually return the same value for each key",
            Self::Durable => "all nodes eventually return the last acknowledged write of each key",
            Self::Fresh => "every read sees the writes that were acknowledged before it began",
            Self::Linearizable => "each key is a linearizable register that can be deleted",
        }
    }
}

type Op<'h> = &'h Operation<'h>;

/// The operations on one key.
#[derive(Default)]
struct KeyOps<'h> {
    /// Writes and deletes, grouped by value and in order of invocation.
    writes: SortedMap<&'h Value, Writes<'h>>,
    /// The end positions of the acknowledged writes, sorted. Each is paired with the
    /// latest-starting write that had ended by then.
    acknowledged: Vec<(usize, Op<'h>)>,
    /// Successful reads, with the values that they returned.
    reads: Vec<(Op<'h>, &'h Value)>,
}

#[derive(Default)]
struct Writes<'h> {
    /// The start positions of the writes that may have taken effect. Each is paired with the
    /// latest-ending write that had started by then.
    possible: Vec<(usize, Op<'h>)>,
    failed: Option<Op<'h>>,
}

/// Returns the position by which a write has definitely taken effect, or `usize::MAX` if it was not
/// acknowledged.
fn write_end_position(write: Op<'_>) -> usize {
    write.end.filter(|_| write.outcome() == Kind::Ok).unwrap_or(usize::MAX)
}

/// Checks a store's history. `options` limits the linearizability search and specifies whether
/// values have keys.
#[must_use]
pub fn check(history: &History, promise: StoreGuarantee, options: &linear::Options) -> Outcome {
    let operations = history.operations();
    let (mut keys, mut problems) = (SortedMap::<&Value, KeyOps<'_>>::new(), Vec::new());
    for op in operations.list.iter().filter(|op| ["read", "write", "delete"].contains(&op.f())) {
        let is_read = op.f() == "read";
        let has_value = is_read && op.outcome() == Kind::Ok;
        if is_read && !has_value && !is_missing_key_failure(op) {
            continue;
        }
        match split_key(if has_value { op.value() } else { &op.invocation.value }, options.is_keyed)
        {
            Some((key, value)) if is_read => {
                keys.entry(key).or_default().reads.push((op, if has_value { value } else { NIL }));
            }
            Some((key, _)) if op.f() == "delete" => keys.entry(key).or_default().add_write(op, NIL),
            Some((key, value)) => keys.entry(key).or_default().add_write(op, value),
            None if problems.len() < PROBLEMS_MAX => {
                problems.push(op.malformed_value_problem(EXPECTED_SHAPE));
            }
            None => {}
        }
    }
    let mut found = Anomalies::default();
    for (name, key) in &mut keys {
        key.sort_acknowledged_writes();
        key.check(name, promise, &mut found);
    }
    let reads = || keys.values().flat_map(|key| &key.reads);
    let counts = [reads().count(), reads().filter(|(read, _)| read.is_final()).count()];
    let is_written = keys.values().any(|key| !key.acknowledged.is_empty());
    let reason = not_exercised_reason(promise, counts, is_written).filter(|_| found.is_empty());
    let verdict = match &reason {
        Some(_) => Verdict::NotExercised,
        None if found.is_empty() => Verdict::Held,
        None => Verdict::Broken,
    };

    // A read can show that an unacknowledged write took effect, and a later read can contradict it.
    // Such a history can be broken, although it has too little in it to pass.
    let may_be_broken = is_written || reads().any(|(_, value)| !value.is_nil());
    let needs_search = promise == StoreGuarantee::Linearizable && counts[0] > 0 && may_be_broken;
    if needs_search && found.is_empty() && problems.is_empty() {
        let options = linear::Options { nil_read: NilRead::Initial, ..options.clone() };
        let searched = linear::check(&to_register_history(history, options.is_keyed), &options);
        if verdict == Verdict::Held || searched.verdict == Verdict::Broken {
            return searched;
        }
    }

    let names = ["read-count", "final-read-count"];
    let counts = names.into_iter().zip(counts.map(|count| Value::uint(count as u64)));
    let mut outcome = Outcome::new(verdict, counts);
    (outcome.anomalies, outcome.reason) = (found.into_vec(), reason);
    problems.extend(operations.problems.iter().cloned());
    outcome.with_problems(problems)
}

const NIL: &Value = &Value::Nil;

/// Returns whether a read failed because its key is missing, which is the same as reading nil.
pub(super) fn is_missing_key_failure(read: Op<'_>) -> bool {
    let name = read.error().map(|error| error.as_list().and_then(<[_]>::first).unwrap_or(error));
    read.outcome() == Kind::Fail && name.and_then(Value::as_text) == Some("key-does-not-exist")
}

pub(super) fn split_key(value: &Value, is_keyed: bool) -> Option<(&Value, &Value)> {
    if is_keyed { value.as_pair() } else { Some((NIL, value)) }
}

/// Returns the reason why the history does not exercise the guarantee, if it does not.
fn not_exercised_reason(
    promise: StoreGuarantee,
    [reads, final_reads]: [usize; 2],
    is_written: bool,
) -> Option<Reason> {
    let (code, text, remedy) = if !is_written {
        (ReasonCode::Empty, "no write was acknowledged", Remedy::MoreSuccesses)
    } else if reads == 0 {
        (ReasonCode::Empty, "no read succeeded", Remedy::MoreSuccesses)
    } else if final_reads == 0 && promise < StoreGuarantee::Fresh {
        (ReasonCode::NoFinalRead, "no read succeeded in the final phase", Remedy::MoreRecovery)
    } else {
        return None;
    };
    Some(Reason::new(code, text, remedy))
}

/// Returns the history with each delete replaced by a write of nil.
fn to_register_history(history: &History, is_keyed: bool) -> History {
    let mut history = history.clone();
    for event in history.events.iter_mut().filter(|event| event.f == "delete") {
        let key = event.value.as_pair().filter(|_| is_keyed).map(|(key, _)| key.clone());
        event.value = key.map_or(Value::Nil, |key| Value::list([key, Value::Nil]));
        event.f = "write".into();
    }
    history
}

impl<'h> KeyOps<'h> {
    fn add_write(&mut self, write: Op<'h>, value: &'h Value) {
        let writes = self.writes.entry(value).or_default();
        if write.outcome() == Kind::Fail {
            writes.failed = Some(write);
            return;
        }
        let last = writes
            .possible
            .last()
            .map(|(_, last)| *last)
            .filter(|it| write_end_position(it) > write_end_position(write));
        writes.possible.push((write.start, last.unwrap_or(write)));
        if write.outcome() == Kind::Ok {
            self.acknowledged.push((write_end_position(write), write));
        }
    }

    fn sort_acknowledged_writes(&mut self) {
        sort::by_key(&mut self.acknowledged[..], |(end, _)| *end);
        for at in 1..self.acknowledged.len() {
            let before = self.acknowledged[at - 1].1;
            if before.start > self.acknowledged[at].1.start {
                self.acknowledged[at].1 = before;
            }
        }
    }

    /// Returns the latest-ending write from which `read` could have obtained `value`.
    fn latest_source_write(&self, read: Op<'h>, value: &Value) -> Option<Op<'h>> {
        last_op_before(&self.writes.get(value)?.possible, read.end.unwrap_or(usize::MAX))
    }

    fn check(&self, name: &Value, promise: StoreGuarantee, found: &mut Anomalies) {
        let key = if name.is_nil() { "the key".into() } else { format!("key {}", name.to_edn()) };
        let mut add = |class: &'static Class, title: String, ops: &[Option<Op<'h>>]| {
            let ops = ops.iter().flatten().copied();
            found.add(class, || Anomaly::with_subject(class, title, ("key", name), ops));
        };
        let differing = self.find_diverging_reads();
        if let Some([(a, first), (b, second)]) = differing {
            let title = format!(
                "at the end of the run, {} read {} from {key}, but {} read {}",
                format_client(a),
                format_value(first),
                format_client(b),
                format_value(second)
            );
            add(
                &DIVERGED,
                title,
                &[
                    self.latest_source_write(a, first),
                    self.latest_source_write(b, second),
                    Some(a),
                    Some(b),
                ],
            );
        }
        for &(read, value) in &self.reads {
            let describe =
                || format!("{} read {} from {key}", format_client(read), format_value(value));
            let source = self.latest_source_write(read, value);
            if source.is_none() && !value.is_nil() {
                let (class, why, write) = self.classify_unwritten_read(value);
                add(class, format!("{}, {why}", describe()), &[write, Some(read)]);
                continue;
            }
            let newer = last_op_before(&self.acknowledged, read.start);
            let Some(newer) =
                newer.filter(|it| source.is_none_or(|old| write_end_position(old) < it.start))
            else {
                continue;
            };
            let (class, weakest, when) = match read.is_final() && differing.is_none() {
                true => (&FORGOTTEN_WRITE, StoreGuarantee::Durable, "at the end, "),
                false => (&STALE_READ, StoreGuarantee::Fresh, ""),
            };
            if promise >= weakest {
                let title = format!("{when}{} after {}", describe(), describe_write(newer, name));
                add(class, title, &[source, Some(newer), Some(read)]);
            }
        }
    }

    /// Returns two final reads that differ although no write can have taken effect between them.
    fn find_diverging_reads(&self) -> Option<[(Op<'h>, &'h Value); 2]> {
        let finals = || self.reads.iter().copied().filter(|(read, _)| read.is_final());
        let begin = finals().map(|(read, _)| read.start).min()?;
        let is_settled = |(read, value): &(Op<'h>, &Value)| {
            self.latest_source_write(read, value)
                .map_or(value.is_nil(), |write| write_end_position(write) < begin)
        };
        let first = finals().find(is_settled)?;
        Some([first, finals().filter(is_settled).find(|(_, value)| *value != first.1)?])
    }

    /// Classifies a read of `value` that no write explains.
    fn classify_unwritten_read(
        &self,
        value: &Value,
    ) -> (&'static Class, &'static str, Option<Op<'h>>) {
        let writes = self.writes.get(value);
        match (writes.and_then(|it| it.possible.first()), writes.and_then(|it| it.failed)) {
            (Some((_, later)), _) => {
                (&FUTURE_READ, "but that value was not written until later", Some(later))
            }
            (None, Some(failed)) => {
                (&ABORTED_READ, "but the write of that value had failed", Some(failed))
            }
            (None, None) => (&THIN_AIR_READ, "but that value was never written", None),
        }
    }
}

/// Returns the operation paired with the last position before `place`.
fn last_op_before<'h>(ops: &[(usize, Op<'h>)], place: usize) -> Option<Op<'h>> {
    ops[..ops.partition_point(|(at, _)| *at < place)].last().map(|(_, op)| *op)
}

pub(super) fn format_value(value: &Value) -> String {
    if value.is_nil() { "nothing".to_owned() } else { value.to_edn() }
}

/// Describes a write, such as `client 2 had written 7`.
fn describe_write(write: Op<'_>, key: &Value) -> String {
    let written =
        split_key(&write.invocation.value, !key.is_nil()).filter(|_| write.f() == "write");
    match written {
        Some((_, value)) => format!("{} had written {}", format_client(write), value.to_edn()),
        None => format!("{} had deleted it", format_client(write)),
    }
}
