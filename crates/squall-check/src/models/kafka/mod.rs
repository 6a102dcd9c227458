//! Checks Kafka-style logs, in which producers send messages to keys and consumers poll them by
//! offset (Maelstrom's `kafka` workload, following Jepsen's checker).
//!
//! The operations `send`, `poll` and `txn`, which can mix both, are lists of micro-operations
//! (`columns.rs`). `assign` and `subscribe` take a list of keys, which the process polls from then
//! on. `commit_offsets` (a map from key to offset) and `list_committed_offsets` (a list of keys,
//! completed with such a map) track a consumer group's progress. No value is sent to a key twice.
//! Offsets are non-negative integers and may have gaps; the **index** of an offset is its rank
//! among those in use (`orders.rs`).
//!
//! | class | rule | |
//! |---|---|---|
//! | `inconsistent-offsets` | an offset has two values | |
//! | `duplicate` | a value has two offsets | |
//! | `G1a` | polled, but its send failed | |
//! | `phantom` | polled, but never sent | |
//! | `lost-write` | sent but never polled, although a later message was | |
//! | `precommitted-read` | polled by the operation that sent it | |
//! | `poll-skip`, `nonmonotonic-poll` | a process skips a message, or moves backward | 1 |
//! | `int-poll-skip`, `int-nonmonotonic-poll` | a skip or backward move within one operation | |
//! | `nonmonotonic-send` | a process's next message gets a lower offset | |
//! | `int-nonmonotonic-send`, `int-send-skip` | a lower offset or a gap in one operation | 2 |
//! | `G1c`, `G1c-process`, `G1c-realtime` | cycles of sends and polls (`cycles.rs`) | 3 |
//! | `G0`, `G0-process`, `G0-realtime` | cycles of sends, with [`Options::ww_deps`] | 4 |
//! | `unseen` | acknowledged, but never polled | 5 |
//! | `committed-regression` | a committed offset is forgotten (`committed_offsets.rs`) | |
//! | `committed-phantom` | a listed offset is ahead of every commit (`committed_offsets.rs`) | |
//!
//! Notes: (1) Reported but allowed if any process subscribed, because keys may then be reassigned.
//! (2) A gap within a send is reported but allowed. (3) Reported but allowed if
//! [`Options::ww_deps`] is set. (4) Reported but allowed. (5) A violation if the history has a
//! final phase, and inconclusive otherwise.
//!
//! A send with an unknown outcome counts as successful once its message is polled. Messages
//! returned by a failed poll are valid, but do not advance the process's position, so the client
//! must poll them again.
//!
//! The checker is **sound**, and complete for these rules. It runs in linear time, apart from
//! sorting.
//!
//! The result contains `:error-types` and `:bad-error-types`; a `{:count :errs}` map for each error
//! type, with at most eight cases (32 for `duplicate` and `inconsistent-offsets`); `:unseen`, as
//! `{:time :unseen :messages}`; `:info-txn-causes`, the errors of sends and polls with unknown
//! outcomes; and `:worst-realtime-lag` (`lag.rs`).

mod columns;

mod orders;

mod findings;

mod jumps;

mod cycles;

mod committed_offsets;

mod lag;

mod stats;

mod report;

mod dependencies;

use squall_collections::{SortedSet, sort};
use squall_history::{History, Value};

use crate::base::anomaly::{
    COMMITTED_PHANTOM, COMMITTED_REGRESSION, Class, G0, G0_PROCESS, G0_REALTIME, G1C, G1C_PROCESS,
    G1C_REALTIME, INT_SEND_SKIP, LOST_WRITE, NONMONOTONIC_POLL, POLL_SKIP, UNSEEN,
};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::isolation::TxnOutcome;
use columns::{DuplicateSend, OpColumns, OpKind};
pub(crate) use dependencies::data_flow;
use orders::OffsetOrders;
use report::{Findings, Reporter};

pub use stats::{
    DeliveryStats, LagSample, Log, ObservedMessage, anomalous_keys, delivery_stats, logs,
};

/// Maximum number of entries in `:info-txn-causes`.
const CAUSES_MAX: usize = 32;

/// The guarantees to check, and the budget for checking them.
#[derive(Clone, Debug)]
pub struct Options {
    /// Whether operations are ordered by real time. If not, they are ordered only within each
    /// process.
    pub is_realtime: bool,
    /// Whether the order of a key's messages creates write-write dependencies. If so, cycles of
    /// sends and polls are reported but allowed, as they are in Kafka itself.
    pub ww_deps: bool,
    /// See [`crate::isolation::Options::steps_max`].
    pub steps_max: u64,
    /// See [`crate::isolation::Options::edges_max`].
    pub edges_max: usize,
}

impl Default for Options {
    /// Returns options with real-time order, no write-write dependencies and the default budget.
    fn default() -> Self {
        let usual = crate::engines::isolation::Options::strict_serializable();
        let (steps_max, edges_max) = (usual.steps_max, usual.edges_max);
        Self { is_realtime: true, ww_deps: false, steps_max, edges_max }
    }
}

/// Checks the sends and polls of a log.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let mut columns = OpColumns::from_operations(&operations.list);
    let mut problems = operations.problems;
    problems.append(&mut columns.problems);
    check_columns(&columns, options, history.is_complete()).with_problems(problems)
}

fn check_columns(columns: &OpColumns<'_>, options: &Options, is_complete: bool) -> Outcome {
    if let Some(twice) = &columns.twice {
        return unknown_outcome(duplicate_send_reason(columns, twice));
    }
    let orders = OffsetOrders::from_columns(columns);
    let mut found = Findings::default();
    findings::find_anomalies(columns, &orders, &mut found);
    let Some(cycles) = cycles::find_cycles(columns, &orders, options) else {
        return unknown_outcome(too_many_edges_reason(options));
    };
    let reporter = Reporter { columns, orders: &orders };
    let classes: SortedSet<&str> = cycles.list.iter().map(|cycle| cycle.class.name).collect();
    for name in classes {
        let list: Vec<_> = cycles.list.iter().filter(|cycle| cycle.class.name == name).collect();
        found.add_cases(list[0].class, &list, |cycle| reporter.cycle_anomaly(cycle));
    }
    let has_end = columns.ops.iter().any(squall_history::Operation::is_final);
    let is_subscribed = columns.ops.iter().any(|op| op.f() == "subscribe");
    let is_bad = |class: &Class| match class {
        class if [&INT_SEND_SKIP, &G0, &G0_PROCESS, &G0_REALTIME].contains(&class) => false,
        class if [&G1C, &G1C_PROCESS, &G1C_REALTIME].contains(&class) => !options.ww_deps,
        class if [&POLL_SKIP, &NONMONOTONIC_POLL].contains(&class) => !is_subscribed,
        // In a truncated history, polls still in flight may have returned or committed anything.
        class if [&LOST_WRITE, &COMMITTED_REGRESSION, &COMMITTED_PHANTOM].contains(&class) => {
            is_complete
        }
        class => *class != UNSEEN || has_end,
    };
    let is_broken = found.rows.iter().any(|(class, ..)| is_bad(class));
    let (verdict, reason) = if is_broken {
        (Verdict::Broken, None)
    } else if let Some(reason) = not_exercised_reason(columns) {
        (Verdict::NotExercised, Some(reason))
    } else if cycles.is_exhausted {
        (Verdict::Unknown, Some(budget_exhausted_reason(options)))
    } else if !is_complete {
        let text = "the run ended early, so the missing messages might still have arrived";
        let how = "let the run finish, or shorten its time limit";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::Undecided, text, how)))
    } else if found.contains(&UNSEEN) {
        let text =
            "some acknowledged messages were never polled, and the history has no final phase";
        let how =
            "end the run by polling every key from the beginning, and mark those polls as final";
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, how)))
    } else {
        (Verdict::Held, None)
    };
    let pairs = result_fields(columns, &found, is_bad);
    let mut outcome = Outcome::new(verdict, pairs);
    outcome.anomalies = found.anomalies.into_vec();
    for anomaly in &mut outcome.anomalies {
        anomaly.is_allowed = !is_bad(anomaly.class);
    }
    sort::by_key(&mut outcome.anomalies[..], |anomaly| anomaly.is_allowed);
    outcome.reason = reason;
    outcome
}

/// Returns the reason why the history exercises nothing, if that is the case.
fn not_exercised_reason(columns: &OpColumns<'_>) -> Option<Reason> {
    let has = |is_send: bool| {
        let mut steps = columns.all_accesses();
        steps.any(|(op, step)| {
            step.is_send == is_send && columns.fates[op as usize] == TxnOutcome::Ok
        })
    };
    let text = match (has(true), has(false)) {
        (true, true) => return None,
        (false, _) => "no send succeeded",
        (true, false) => "no message was polled",
    };
    Some(Reason::new(ReasonCode::Empty, text, Remedy::FewerFaults))
}

fn result_fields<'f>(
    columns: &OpColumns<'_>,
    found: &'f Findings,
    is_bad: impl Fn(&Class) -> bool,
) -> Vec<(&'f str, Value)> {
    let names = |is_wanted: &dyn Fn(&Class) -> bool| -> Value {
        let wanted = found.rows.iter().filter(|(class, ..)| is_wanted(class));
        let names: SortedSet<&str> = wanted.map(|(class, ..)| class.name).collect();
        names.into_iter().map(Value::keyword).collect()
    };
    let mut pairs = vec![
        ("error-types", names(&|_| true)),
        ("bad-error-types", names(&|class| is_bad(class))),
        ("info-txn-causes", distinct_errors(columns)),
    ];
    if let Some(lag) = lag::worst_lag(columns) {
        let lag = Value::record([
            ("time", seconds_value(lag.time_ns)),
            ("process", lag.process),
            ("key", columns.key_name(lag.key).clone()),
            ("lag", seconds_value(lag.lag_ns)),
        ]);
        pairs.push(("worst-realtime-lag", lag));
    }
    for (class, count, errs) in &found.rows {
        let cases = if *class == &UNSEEN {
            summarize_unpolled(columns, errs)
        } else {
            let count = ("count", Value::uint(*count as u64));
            Value::record([count, ("errs", Value::from(errs.clone()))])
        };
        pairs.push((class.name, cases));
    }
    pairs
}

/// Returns the distinct errors of sends and polls with unknown outcomes.
fn distinct_errors(columns: &OpColumns<'_>) -> Value {
    let ends = columns.acts.iter().zip(&columns.fates);
    let open = columns
        .ops
        .iter()
        .zip(ends)
        .filter(|(_, end)| *end == (&OpKind::SendOrPoll, &TxnOutcome::Unknown));
    let errors: SortedSet<&Value> = open.filter_map(|(op, _)| op.error()).collect();
    errors.into_iter().take(CAUSES_MAX).map(squall_history::keywordize_error).collect()
}

/// Summarizes the messages that were never polled, by key.
fn summarize_unpolled(columns: &OpColumns<'_>, errs: &[Value]) -> Value {
    let by_key = |name: &'static str| {
        let pair = |err: &Value| Some((err.get("key")?.clone(), err.get(name)?.clone()));
        Value::map(errs.iter().filter_map(pair))
    };
    let time = columns.ops.iter().map(|op| op.last_event().time).max();
    Value::record([
        ("time", seconds_value(time.unwrap_or_default())),
        ("unseen", by_key("count")),
        ("messages", by_key("messages")),
    ])
}

fn seconds_value(ns: u64) -> Value {
    let text = format!("{}.{:09}", ns / 1_000_000_000, ns % 1_000_000_000);
    Value::number(&text).unwrap_or_default()
}

fn unknown_outcome(reason: Reason) -> Outcome {
    let mut outcome = Outcome::new(Verdict::Unknown, [("reason", reason.to_value())]);
    outcome.reason = Some(reason);
    outcome
}

fn duplicate_send_reason(columns: &OpColumns<'_>, twice: &DuplicateSend) -> Reason {
    let message = &columns.messages[twice.message as usize];
    let index = |op: u32| columns.ops[op as usize].last_event().index;
    let text = format!(
        "{} was sent to key {} by operation {} and again by operation {}, so polls do not \
         identify its sender",
        message.value.to_edn(),
        columns.key_name(message.key).to_edn(),
        index(twice.first),
        index(twice.second)
    );
    let how = "send each value to a key at most once";
    let mut reason = Reason::new(ReasonCode::ValuesNotUnique, text, how);
    reason.numbers = vec![("first", index(twice.first)), ("second", index(twice.second))];
    reason
}

fn too_many_edges_reason(options: &Options) -> Reason {
    let text = "the graph of sends and polls exceeds the edge limit";
    let how = "check a shorter run, or raise the edge limit";
    let mut reason = Reason::new(ReasonCode::BudgetMemory, text, how);
    reason.numbers = vec![("edges-max", options.edges_max as u64)];
    reason
}

fn budget_exhausted_reason(options: &Options) -> Reason {
    let text = "the history has cycles, but the step budget ran out before the checker could \
         determine whether any violates the guarantee";
    let how = "check a shorter run, or raise the step budget";
    let mut reason = Reason::new(ReasonCode::BudgetSteps, text, how);
    reason.numbers = vec![("steps-max", options.steps_max)];
    reason
}
