//! Log statistics for diagrams and metrics. They do not affect the verdict.

use std::collections::{BTreeMap, BTreeSet};

use squall_collections::SortedMap;
use squall_history::{History, Value};

use super::columns::OpColumns;
use super::lag;
use super::orders::OffsetOrders;
use crate::base::anomaly::OpRef;
use crate::engines::isolation::{TxnOutcome, to_u32};

/// Delivery statistics for the messages in a history.
#[derive(Clone, Debug, Default)]
pub struct DeliveryStats {
    /// For each key, a time series of the number of messages acknowledged but not yet polled. Times
    /// are in nanoseconds.
    pub unseen: Vec<(Value, Vec<(u64, u64)>)>,
    /// Measurements of poll lag, in no particular order.
    pub lags: Vec<LagSample>,
    /// A histogram of how many times a single process successfully polled a message.
    pub consumed: BTreeMap<u64, u64>,
    /// Poll counts by key and message, for messages that one process polled more than once.
    pub repeated: BTreeMap<Value, BTreeMap<Value, u64>>,
}

/// How far a poll lagged behind real time.
#[derive(Clone, Debug)]
pub struct LagSample {
    /// The process that polled.
    pub process: Value,
    /// The key that was polled.
    pub key: Value,
    /// The poll's invocation time, in nanoseconds.
    pub time_ns: u64,
    /// How long a newer message had been known to exist, in nanoseconds.
    pub lag_ns: u64,
}

/// The log of one key, as observed by the operations.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// The offsets in use, in ascending order.
    pub offsets: Vec<u64>,
    /// The messages that each operation sent or polled, in order of invocation.
    pub seen: Vec<(OpRef, Vec<ObservedMessage>)>,
}

/// A message at an offset.
#[derive(Clone, Debug)]
pub struct ObservedMessage {
    /// Index into [`Log::offsets`].
    pub place: usize,
    /// The message.
    pub value: Value,
    /// Whether the operation sent the message rather than polled it.
    pub is_sent: bool,
}

/// Computes the delivery statistics of a history.
#[must_use]
pub fn delivery_stats(history: &History) -> DeliveryStats {
    let columns = &OpColumns::from_operations(&history.operations().list);
    let mut course =
        DeliveryStats { unseen: unpolled_over_time(columns), ..DeliveryStats::default() };
    lag::for_each_lag(columns, &mut |behind| {
        let (process, key) = (behind.process.to_value(), columns.key_name(behind.key).clone());
        let (time_ns, lag_ns) = (behind.time_ns, behind.lag_ns);
        course.lags.push(LagSample { process, key, time_ns, lag_ns });
    });
    let mut polls: SortedMap<(Value, u32), u64> = SortedMap::new();
    for (op, step) in columns.all_accesses() {
        if !step.is_send && columns.fates[op as usize] == TxnOutcome::Ok {
            let process = columns.ops[op as usize].invocation.process.to_value();
            *polls.entry((process, step.message)).or_default() += 1;
        }
    }
    for ((_, message), count) in polls {
        *course.consumed.entry(count).or_default() += 1;
        if count > 1 {
            let message = &columns.messages[message as usize];
            let of_key = course.repeated.entry(columns.key_name(message.key).clone()).or_default();
            let max_count = of_key.entry(message.value.clone()).or_default();
            *max_count = count.max(*max_count);
        }
    }
    course
}

/// Returns the logs of the given keys, omitting keys that were never used.
#[must_use]
pub fn logs(history: &History, keys: impl IntoIterator<Item = Value>) -> Vec<(Value, Log)> {
    let columns = &OpColumns::from_operations(&history.operations().list);
    let mut logs: SortedMap<u32, Log> =
        keys.into_iter().filter_map(|key| Some((columns.key_id(&key)?, Log::default()))).collect();
    if logs.is_empty() {
        return Vec::new();
    }
    let orders = OffsetOrders::from_columns(columns);
    for (key, log) in &mut logs {
        let offsets =
            (0..orders.offset_count(*key)).map(|index| orders.entries_at(*key, index)[0].offset);
        log.offsets = offsets.collect();
    }
    // For each key, the last operation added to its log.
    let mut latest = SortedMap::new();
    for (op, step) in columns.all_accesses() {
        let message = &columns.messages[step.message as usize];
        let Some(log) = logs.get_mut(&message.key) else { continue };
        let place = step.offset.and_then(|offset| log.offsets.binary_search(&offset).ok());
        let Some(place) = place else { continue };
        let sight = ObservedMessage { place, value: message.value.clone(), is_sent: step.is_send };
        if latest.insert(message.key, op) != Some(op) {
            log.seen.push((OpRef::from_operation(&columns.ops[op as usize]), Vec::new()));
        }
        if let Some((_, sights)) = log.seen.last_mut() {
            sights.push(sight);
        }
    }
    logs.into_iter().map(|(key, log)| (columns.key_name(key).clone(), log)).collect()
}

/// Returns, for each key, a time series of the number of messages acknowledged but not yet polled.
fn unpolled_over_time(columns: &OpColumns<'_>) -> Vec<(Value, Vec<(u64, u64)>)> {
    let ended = |op: u32| columns.ops[op as usize].completion.map(|completion| completion.time);
    let mut polled: SortedMap<u32, u64> = SortedMap::new();
    for (op, step) in columns.all_accesses().filter(|(_, step)| !step.is_send) {
        if let Some(time) = ended(op) {
            let first = polled.entry(step.message).or_insert(time);
            *first = time.min(*first);
        }
    }
    let mut changes: Vec<SortedMap<u64, i64>> = vec![SortedMap::new(); columns.key_count()];
    for (message, of_key) in (0..).zip(&columns.messages) {
        let is_sent = columns.sender_outcome(message) == Some(TxnOutcome::Ok);
        let Some(sent) = ended(of_key.writer).filter(|_| is_sent) else { continue };
        let polled = polled.get(&message);
        if polled.is_none_or(|polled| *polled > sent) {
            let changes = &mut changes[of_key.key as usize];
            *changes.entry(sent).or_default() += 1;
            if let Some(polled) = polled {
                *changes.entry(*polled).or_default() -= 1;
            }
        }
    }
    let keys = (0..to_u32(columns.key_count())).map(|key| columns.key_name(key).clone());
    let counts = changes.into_iter().map(|changes| {
        let mut count = 0;
        let count = |(time, change)| {
            count += change;
            (time, u64::try_from(count).unwrap_or(0))
        };
        changes.into_iter().map(count).collect()
    });
    keys.zip(counts).collect()
}

/// Returns the keys with anomalies that a diagram of their log helps to explain.
#[must_use]
pub fn anomalous_keys(outcome: &crate::base::verdict::Outcome) -> BTreeSet<Value> {
    const DIAGRAM_CLASSES: [&str; 5] =
        ["inconsistent-offsets", "duplicate", "lost-write", "G1a", "unseen"];
    let worth = outcome.anomalies.iter().filter(|it| DIAGRAM_CLASSES.contains(&it.class.name));
    worth.filter_map(|anomaly| anomaly.details.get("key").cloned()).collect()
}
