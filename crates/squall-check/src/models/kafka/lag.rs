//! Measures how far polls lag behind real time. This is a metric, not a guarantee.
//!
//! The **lag** of a poll on a key is the time between the moment a newer message than the process
//! has seen was known to exist and the poll's invocation. Lag keeps growing until the process sees
//! a new message on the key, so only the last poll before each new message is measured.

use squall_collections::{SortedMap, sort};
use squall_history::{Process, Value};

use super::columns::{OpColumns, OpKind};
use super::jumps::parse_assignment;
use crate::engines::isolation::TxnOutcome;

/// The worst lag in a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lag {
    /// The lag, in nanoseconds.
    pub lag_ns: u64,
    /// The poll's invocation time.
    pub time_ns: u64,
    pub process: Value,
    pub key: u32,
}

/// For each key, pairs of a time and the highest offset known to exist by then. Both are strictly
/// increasing.
struct HighWatermarks(Vec<Vec<(u64, u64)>>);

impl HighWatermarks {
    fn from_columns(columns: &OpColumns<'_>) -> Self {
        let mut known: Vec<Vec<(u64, u64)>> = vec![Vec::new(); columns.key_count()];
        for (op, step) in columns.all_accesses() {
            let completion = columns.ops[op as usize].completion;
            if columns.fates[op as usize] != TxnOutcome::Failed
                && let (Some(completion), Some(offset)) = (completion, step.offset)
            {
                let key = columns.messages[step.message as usize].key;
                known[key as usize].push((completion.time, offset));
            }
        }
        for high_water_marks in &mut known {
            sort::by_key(&mut high_water_marks[..], |&(time, offset)| (time, u64::MAX - offset));
            let mut highest = None;
            high_water_marks.retain(|&(_, offset)| {
                let is_higher = highest.is_none_or(|highest| highest < offset);
                highest = highest.max(Some(offset));
                is_higher
            });
        }
        Self(known)
    }

    /// Returns the earliest time at which an offset higher than `seen` was known to exist.
    fn superseded_at(&self, key: u32, seen: Option<u64>) -> Option<u64> {
        let high_water_marks = &self.0[key as usize];
        let place = high_water_marks.partition_point(|&(_, offset)| Some(offset) <= seen);
        high_water_marks.get(place).map(|&(time, _)| time)
    }
}

/// The highest offset that a process has seen on each key.
type SeenOffsets = SortedMap<u32, Option<u64>>;

#[derive(Default)]
struct ConsumerState {
    seen: SeenOffsets,
    /// Invocation time of the process's last successful poll.
    polled_ns: Option<u64>,
}

/// Returns the worst lag of all polls, or `None` if no process polled a key assigned to it.
pub(super) fn worst_lag(columns: &OpColumns<'_>) -> Option<Lag> {
    let mut worst: Option<Lag> = None;
    for_each_lag(columns, &mut |behind| {
        if worst.as_ref().is_none_or(|worst| worst.lag_ns < behind.lag_ns) {
            let PollLag { lag_ns, time_ns, process, key } = behind;
            worst = Some(Lag { lag_ns, time_ns, process: process.to_value(), key });
        }
    });
    worst
}

/// Reports the lag of the last poll before each new message.
pub(super) fn for_each_lag(columns: &OpColumns<'_>, emit: &mut dyn FnMut(PollLag<'_>)) {
    let mut lags = LagEmitter { watermarks: HighWatermarks::from_columns(columns), emit };
    let mut readers: SortedMap<&Process, ConsumerState> = SortedMap::new();
    for (op, act) in (0..).zip(&columns.acts) {
        let operation = &columns.ops[op as usize];
        let fate = columns.fates[op as usize];
        let process = &operation.invocation.process;
        let reader = readers.entry(process).or_default();
        match act {
            OpKind::SendOrPoll if fate == TxnOutcome::Ok => {
                let polled = columns.op_accesses(op).iter().filter(|step| !step.is_send);
                for step in polled {
                    let key = columns.messages[step.message as usize].key;
                    let seen = reader.seen.get(&key).copied().flatten();
                    if seen < step.offset {
                        lags.emit(process, key, reader);
                        reader.seen.insert(key, step.offset);
                    }
                }
                let mut requested = operation.invocation.value.as_list().unwrap_or_default().iter();
                let is_poll = |mop: &Value| {
                    let f = mop.as_list().and_then(<[Value]>::first);
                    f.and_then(Value::as_text) == Some("poll")
                };
                if requested.any(is_poll) {
                    reader.polled_ns = Some(operation.invocation.time);
                }
            }
            OpKind::Assign if fate != TxnOutcome::Failed => {
                for key in reader.seen.keys() {
                    lags.emit(process, *key, reader);
                }
                let (keys, goes_back) = parse_assignment(columns, operation);
                let seen = |key: u32| reader.seen.get(&key).copied().flatten();
                let seen = |key: u32| (key, if goes_back { None } else { seen(key) });
                let seen = keys.into_iter().map(seen).collect();
                *reader = ConsumerState { seen, polled_ns: None };
            }
            OpKind::SendOrPoll | OpKind::Assign | OpKind::Other => {}
        }
    }
    for (process, reader) in &readers {
        for key in reader.seen.keys() {
            lags.emit(process, *key, reader);
        }
    }
}

/// The lag of one poll on one key.
pub(super) struct PollLag<'p> {
    /// The lag, in nanoseconds.
    pub lag_ns: u64,
    /// The poll's invocation time.
    pub time_ns: u64,
    pub process: &'p Process,
    pub key: u32,
}

struct LagEmitter<'t> {
    watermarks: HighWatermarks,
    emit: &'t mut dyn FnMut(PollLag<'_>),
}

impl LagEmitter<'_> {
    /// Reports the lag of the reader's last poll, which returned nothing beyond its current
    /// position on `key`.
    fn emit(&mut self, process: &Process, key: u32, reader: &ConsumerState) {
        let (Some(polled_ns), Some(&seen)) = (reader.polled_ns, reader.seen.get(&key)) else {
            return;
        };
        let expired = self.watermarks.superseded_at(key, seen);
        let lag_ns = expired.map_or(0, |expired| polled_ns.saturating_sub(expired));
        (self.emit)(PollLag { lag_ns, time_ns: polled_ns, process, key });
    }
}
