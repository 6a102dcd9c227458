//! The checker of `stream`.
//!
//! | class | rule |
//! |---|---|
//! | `undercount` | a total is less than the sum of the window's accepted events |
//! | `overcount` | the rest of a total is not a sum of events with an unknown outcome |
//! | `changed-total` | two reads returned different totals for one window |
//! | `early-close` | an event was late, or a window closed, before any event justified it |
//! | `window-not-closed` | a read lacks a window that was due for 5 s without faults |

use serde::{Deserialize, Serialize};
use squall_check::{Anomaly, Class, OpRef, Outcome, in_force};
use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::{Kind, Operation};
use squall_workload::{CheckerInput, from_history_value};

use super::client::AMOUNT_MAX;
use super::{WINDOW_MS, closable_windows};

/// The time in which a window must close, in addition to this many mean latencies.
const GRACE_NS: u64 = 5_000_000_000;
const GRACE_LATENCIES: u64 = 20;

static UNDERCOUNT: Class = Class::new(
    "undercount",
    5,
    "A closed window's total lacks events that were accepted.",
    "Close a window only when every source has passed it, and save offsets with the totals.",
);
static OVERCOUNT: Class = Class::new(
    "overcount",
    5,
    "A closed window's total includes an event twice, or one that does not belong there.",
    "Apply each offset of a source once, and save the offsets together with the totals.",
);
static CHANGED_TOTAL: Class = Class::new(
    "changed-total",
    5,
    "Two reads returned different totals for the same closed window.",
    "Make an event durable before any node counts it, and never reopen a window.",
);
static EARLY_CLOSE: Class = Class::new(
    "early-close",
    3,
    "A window was treated as closed before the watermark could have passed it.",
    "Derive the watermark from event times, and keep it 1000 ms behind the largest one.",
);
static WINDOW_NOT_CLOSED: Class = Class::new(
    "window-not-closed",
    3,
    "A window stayed open, although the watermark had passed it and all nodes were reachable.",
    "Let a source without new events advance its watermark to that of the others.",
);

#[derive(Clone, Copy, Deserialize, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum EventStatus {
    Accepted,
    Late,
}

/// The value of an `event` operation.
#[derive(Deserialize)]
pub(super) struct Event {
    pub(super) time: u64,
    pub(super) amount: u64,
    /// `None` if the outcome is unknown.
    status: Option<EventStatus>,
}

impl Event {
    pub(super) fn is_late(&self) -> bool {
        self.status == Some(EventStatus::Late)
    }
}

/// The value of a successful `windows` operation.
#[derive(Deserialize)]
pub(super) struct WindowTotals {
    pub(super) from: u64,
    pub(super) totals: Vec<u64>,
}

type Op<'h> = &'h Operation<'h>;

struct Checker<'h> {
    /// The events that may have been counted, by window.
    windows: SortedMap<u64, Vec<(Op<'h>, Event)>>,
    /// The number of windows that the events sent so far allow to close.
    sent: RunningMax,
    /// The number of windows that the events accepted so far require to close.
    accepted: RunningMax,
    /// The first total that was read for each window.
    totals: SortedMap<u64, (Op<'h>, u64)>,
}

/// A running maximum over time.
struct RunningMax(Vec<(u64, u64)>);

impl RunningMax {
    fn new(mut points: Vec<(u64, u64)>) -> Self {
        sort::ascending(&mut points);
        (1..points.len()).for_each(|at| points[at].1 = points[at].1.max(points[at - 1].1));
        Self(points)
    }

    fn value_at(&self, time_ns: u64) -> u64 {
        self.0[..self.0.partition_point(|(time, _)| *time <= time_ns)].last().map_or(0, |it| it.1)
    }
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let value = |op: Op<'_>| {
        from_history_value(if op.outcome() == Kind::Ok { op.value() } else { &op.invocation.value })
    };
    let (mut windows, mut late) = (SortedMap::<_, Vec<_>>::new(), Vec::new());
    let (mut sent, mut accepted) = (Vec::new(), Vec::new());
    for op in operations.list.iter().filter(|op| op.outcome() != Kind::Fail) {
        let Some::<Event>(event) = value(op) else { continue };
        sent.push((op.invocation.time, closable_windows(event.time)));
        if event.status == Some(EventStatus::Accepted) {
            accepted.push((op.last_event().time, closable_windows(event.time)));
        }
        let list = if event.is_late() {
            &mut late
        } else {
            windows.entry(event.time / WINDOW_MS).or_default()
        };
        list.push((op, event));
    }
    let (sent, accepted) = (RunningMax::new(sent), RunningMax::new(accepted));
    let mut checker = Checker { windows, sent, accepted, totals: SortedMap::new() };
    let succeeded = || operations.list.iter().filter(|op| op.outcome() == Kind::Ok);
    let reads: Vec<(Op<'_>, WindowTotals)> =
        succeeded().filter_map(|op| Some((op, from_history_value(op.value())?))).collect();
    let anomaly = (reads.iter().find_map(|(op, reading)| checker.check_totals(op, reading)))
        .or_else(|| late.iter().find_map(|(op, event)| checker.check_late_event(op, event)))
        .or_else(|| {
            reads.iter().find_map(|(op, reading)| checker.check_windows_closed(seen, op, reading))
        });
    Outcome::from_anomaly(anomaly, reads.len()).with_metric("late-events", late.len() as u64)
}

fn build_anomaly(class: &'static Class, title: String, ops: &[Op<'_>]) -> Option<Anomaly> {
    Some(Anomaly::new(class, title, ops.iter().map(|op| OpRef::from_operation(op)).collect()))
}

impl<'h> Checker<'h> {
    fn check_totals(&mut self, op: Op<'h>, reading: &WindowTotals) -> Option<Anomaly> {
        (reading.from..=u64::MAX).zip(&reading.totals).find_map(|(window, &total)| {
            let earlier = self.totals.get(&window).copied();
            if window >= self.sent.value_at(op.last_event().time) {
                let title =
                    format!("window {window} was closed before the watermark had passed it");
                return build_anomaly(&EARLY_CLOSE, title, &[op]);
            } else if earlier.is_some_and(|(_, earlier)| earlier == total) {
                return None;
            }
            self.totals.entry(window).or_insert((op, total));
            self.check_window_total(op, window, total).or_else(|| {
                let (other, earlier) = earlier?;
                let title = format!("window {window} had the total {earlier}, and then {total}");
                build_anomaly(&CHANGED_TOTAL, title, &[other, op])
            })
        })
    }

    fn check_window_total(&self, op: Op<'h>, window: u64, total: u64) -> Option<Anomaly> {
        let events = || self.windows.get(&window).into_iter().flatten();
        let certain = || events().filter(|(_, event)| event.status.is_some());
        let sum = certain().fold(0, |sum, (_, event)| event.amount.saturating_add(sum));
        let mut possible = SortedSet::from([sum]);
        // Larger amounts come only from users, and could make the set exponentially large.
        for (_, event) in events().filter(|(_, event)| event.status.is_none()) {
            if event.amount > AMOUNT_MAX && total >= sum {
                return None;
            }
            possible.extend(possible.clone().iter().map(|it| it.saturating_add(event.amount)));
        }
        if possible.contains(&total) {
            return None;
        }
        // If one event explains the difference, it is probably the culprit.
        let culprit = certain().find(|(_, event)| event.amount == total.abs_diff(sum));
        let ops: Vec<_> = culprit.map(|(op, _)| *op).into_iter().chain([op]).collect();
        let title =
            format!("window {window} has the total {total}, but its accepted events sum to {sum}");
        build_anomaly(if total < sum { &UNDERCOUNT } else { &OVERCOUNT }, title, &ops)
    }

    fn check_late_event(&self, op: Op<'h>, event: &Event) -> Option<Anomaly> {
        let window = event.time / WINDOW_MS;
        let title =
            format!("an event for time {} was late, although window {window} was open", event.time);
        build_anomaly(&EARLY_CLOSE, title, &[op])
            .filter(|_| window >= self.sent.value_at(op.last_event().time))
    }

    fn check_windows_closed(
        &self,
        seen: &CheckerInput<'_>,
        op: Op<'h>,
        reading: &WindowTotals,
    ) -> Option<Anomaly> {
        let grace_ns =
            GRACE_NS + seen.plan.network.latency_us.saturating_mul(GRACE_LATENCIES * 1_000);
        let due_ns = op.invocation.time.checked_sub(grace_ns)?;
        let window = reading.from.saturating_add(reading.totals.len() as u64);
        if window >= self.accepted.value_at(due_ns)
            || in_force(seen.faults, due_ns, op.last_event().time)
        {
            return None;
        }
        let seconds = grace_ns / 1_000_000_000;
        let title = format!(
            "window {window} was still open over {seconds} s after the watermark passed it"
        );
        build_anomaly(&WINDOW_NOT_CLOSED, title, &[op])
    }
}
