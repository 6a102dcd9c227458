//! Objects that need no search, because every violation matches one of a few patterns that can be
//! found by sorting.
//!
//! All these checks require that no value is inserted twice. They are complete: a history that
//! matches no pattern is linearizable (for queues, see Henzinger, Sezgin and Vafeiadis, CONCUR
//! 2013).

use std::collections::BTreeSet;

use squall_collections::SortedMap;
use squall_history::Value;

use super::spec::{FastPathResult, Pattern, TimedOp};
use super::specs::{FifoOp, SetOp};
use crate::base::anomaly::{
    Class, DUPLICATE, EMPTY, FUTURE_READ, INCOMPARABLE_READS, ORDER, THIN_AIR_READ,
};

fn broken_result(class: &'static Class, ops: Vec<usize>, text: String) -> FastPathResult {
    FastPathResult::Broken(Pattern { class, ops, text })
}

/// Checks increasing numbers, whose numeric order must respect real time.
pub(super) fn check_increasing(ops: &[TimedOp<'_, i64>]) -> FastPathResult {
    let mut order: Vec<usize> = (0..ops.len()).collect();
    order.sort_by_key(|&at| (*ops[at].op, at));
    // The operation that starts last among those with smaller numbers.
    let mut last: Option<usize> = None;
    for pair in order.windows(2) {
        let (a, b) = (pair[0], pair[1]);
        if ops[a].op == ops[b].op {
            let text = format!("got {}, which was issued twice", ops[b].op);
            return broken_result(&DUPLICATE, vec![b, a], text);
        }
        if last.is_none_or(|last| ops[last].start < ops[a].start) {
            last = Some(a);
        }
        if let Some(smaller) = last.filter(|&last| ops[b].end_or_never() < ops[last].start) {
            let text =
                format!("got {}, although {} had already been issued", ops[smaller].op, ops[b].op);
            return broken_result(&ORDER, vec![smaller, b], text);
        }
    }
    FastPathResult::Linearizable
}

/// Checks a grow-only set that is always read in full.
pub(super) fn check_grow_only_set(ops: &[TimedOp<'_, SetOp>]) -> FastPathResult {
    let mut adds: SortedMap<&Value, usize> = SortedMap::new();
    let mut reads: Vec<(usize, &BTreeSet<Value>)> = Vec::new();
    for (at, timed) in ops.iter().enumerate() {
        match timed.op {
            SetOp::Add(element, None) => {
                if adds.insert(element, at).is_some() {
                    return FastPathResult::None;
                }
            }
            SetOp::Read(elements) if timed.end.is_some() => reads.push((at, elements)),
            // The read was still in progress when the history was truncated.
            SetOp::Read(_) => {}
            SetOp::Add(..) | SetOp::Remove(..) | SetOp::Contains(..) => {
                return FastPathResult::None;
            }
        }
    }
    reads.sort_by_key(|&(at, elements)| (elements.len(), at));
    // The reads dictate an order of groups: the additions that are new in each read, then the read
    // itself.
    let mut groups: Vec<Vec<usize>> = Vec::with_capacity(2 * reads.len() + 1);
    let none = BTreeSet::new();
    let mut before: (Option<usize>, &BTreeSet<Value>) = (None, &none);
    for &(read, elements) in &reads {
        let (at, known) = before;
        if let (Some(at), Some(missing)) = (at, known.difference(elements).next()) {
            let text = format!(
                "read a set without {}, while another read contained it but lacked an element of \
                 this one",
                missing.to_edn()
            );
            return broken_result(&INCOMPARABLE_READS, vec![read, at], text);
        }
        let mut new = Vec::new();
        for element in elements.difference(known) {
            let Some(&add) = adds.get(element) else {
                let text = format!("read {}, but no client added it", element.to_edn());
                return broken_result(&THIN_AIR_READ, vec![read], text);
            };
            if ops[read].end_or_never() < ops[add].start {
                let text = format!("read {} before it was added", element.to_edn());
                return broken_result(&FUTURE_READ, vec![read, add], text);
            }
            adds.remove(element);
            new.push(add);
        }
        groups.push(new);
        groups.push(vec![read]);
        before = (Some(read), elements);
    }
    groups.push(adds.into_values().filter(|&add| ops[add].end.is_some()).collect());
    check_real_time_order(ops, &groups)
}

/// Checks that no operation ends before one in an earlier group begins.
fn check_real_time_order(ops: &[TimedOp<'_, SetOp>], groups: &[Vec<usize>]) -> FastPathResult {
    let mut last: Option<usize> = None;
    for group in groups {
        for &at in group {
            if let Some(last) = last.filter(|&last| ops[at].end_or_never() < ops[last].start) {
                // Either one of the two is a read, or a read between them shows the same violation.
                let text = match (ops[last].op, ops[at].op) {
                    (SetOp::Read(_), SetOp::Add(element, _)) => {
                        format!(
                            "read a set without {}, which had already been added",
                            element.to_edn()
                        )
                    }
                    _ => "ran an operation that must precede one that had already finished"
                        .to_owned(),
                };
                return broken_result(&ORDER, vec![last, at], text);
            }
        }
        for &at in group {
            if last.is_none_or(|last| ops[last].start < ops[at].start) {
                last = Some(at);
            }
        }
    }
    FastPathResult::Linearizable
}

/// The enqueue and dequeue of one value.
struct QueuedValue<'a> {
    value: &'a Value,
    enqueue: usize,
    dequeue: Option<usize>,
    /// The earliest time at which its dequeue may have begun, or `usize::MAX` for never.
    dequeue_start: usize,
}

/// Checks a queue. If the results of some dequeues are unknown, a pattern still proves a violation,
/// but its absence does not prove linearizability.
pub(super) fn check_queue(ops: &[TimedOp<'_, FifoOp>]) -> FastPathResult {
    let mut queued_values: Vec<QueuedValue<'_>> = Vec::new();
    let mut by_value: SortedMap<&Value, usize> = SortedMap::new();
    let mut empties = Vec::new();
    let mut unknown_starts = Vec::new();
    for (at, timed) in ops.iter().enumerate() {
        match timed.op {
            FifoOp::Enqueue(value) => {
                if by_value.insert(value, queued_values.len()).is_some() {
                    return FastPathResult::None;
                }
                queued_values.push(QueuedValue {
                    value,
                    enqueue: at,
                    dequeue: None,
                    dequeue_start: usize::MAX,
                });
            }
            FifoOp::Dequeue(Value::Nil) => empties.push(at),
            FifoOp::Dequeue(_) if timed.end.is_some() => {}
            FifoOp::Dequeue(_) | FifoOp::DequeueUnknown => unknown_starts.push(timed.start),
            FifoOp::Peek(_) => return FastPathResult::None,
        }
    }
    for (at, timed) in ops.iter().enumerate() {
        let FifoOp::Dequeue(value) = timed.op else { continue };
        if value.is_nil() || timed.end.is_none() {
            continue;
        }
        let Some(&number) = by_value.get(value) else {
            let text = format!("dequeued {}, but no client enqueued it", value.to_edn());
            return broken_result(&THIN_AIR_READ, vec![at], text);
        };
        let passage = &mut queued_values[number];
        if let Some(other) = passage.dequeue.replace(at) {
            let text = format!("dequeued {}, which was dequeued twice", value.to_edn());
            return broken_result(&DUPLICATE, vec![at, other, passage.enqueue], text);
        }
        passage.dequeue_start = timed.start;
        if timed.end_or_never() < ops[passage.enqueue].start {
            let text = format!("dequeued {} before it was enqueued", value.to_edn());
            return broken_result(&FUTURE_READ, vec![at, passage.enqueue], text);
        }
    }
    // An open enqueue whose value was never dequeued is assumed to have had no effect.
    queued_values.retain(|passage| passage.dequeue.is_some() || ops[passage.enqueue].end.is_some());
    // Any value may have been removed by the earliest dequeue with an unknown result.
    let first_unknown = unknown_starts.first().copied();
    let found = find_false_empty_dequeue(
        ops,
        &queued_values,
        &empties,
        first_unknown.unwrap_or(usize::MAX),
    );
    assign_unknown_dequeues(ops, &mut queued_values, &unknown_starts);
    let found = find_fifo_violation(ops, &queued_values, first_unknown.is_some()).or(found);
    found.unwrap_or(if first_unknown.is_some() {
        FastPathResult::None
    } else {
        FastPathResult::Linearizable
    })
}

/// Assigns the values that were never seen to be dequeued to the dequeues with unknown results,
/// earliest deadline first, so that as many as possible are removed in time.
fn assign_unknown_dequeues(
    ops: &[TimedOp<'_, FifoOp>],
    queued_values: &mut [QueuedValue<'_>],
    unknown_starts: &[usize],
) {
    if unknown_starts.is_empty() {
        return;
    }
    // The earliest end of a dequeue of this value or a later one.
    let mut ends = vec![usize::MAX; queued_values.len() + 1];
    for (at, passage) in queued_values.iter().enumerate().rev() {
        let end = passage.dequeue.map_or(usize::MAX, |dequeue| ops[dequeue].end_or_never());
        ends[at] = ends[at + 1].min(end);
    }
    let left = queued_values.iter().enumerate().filter(|(_, passage)| passage.dequeue.is_none());
    let mut left: Vec<(usize, usize)> = left
        .map(|(at, passage)| {
            let end = ops[passage.enqueue].end_or_never();
            let next = queued_values.partition_point(|later| ops[later.enqueue].start <= end);
            (ends[next], at)
        })
        .collect();
    left.sort_unstable();
    for ((_, at), &start) in left.into_iter().zip(unknown_starts) {
        queued_values[at].dequeue_start = start;
    }
}

/// Finds a value that was enqueued after another but dequeued before it.
fn find_fifo_violation(
    ops: &[TimedOp<'_, FifoOp>],
    queued_values: &[QueuedValue<'_>],
    has_unknown: bool,
) -> Option<FastPathResult> {
    let mut by_end: Vec<&QueuedValue<'_>> = queued_values.iter().collect();
    by_end.sort_by_key(|passage| (ops[passage.enqueue].end_or_never(), passage.enqueue));
    let mut earlier = by_end.into_iter().peekable();
    // Among the values already enqueued, the one dequeued last. Passages are sorted by start.
    let mut latest: Option<&QueuedValue<'_>> = None;
    for passage in queued_values {
        let start = ops[passage.enqueue].start;
        while let Some(a) = earlier.next_if(|a| ops[a.enqueue].end_or_never() < start) {
            if latest.is_none_or(|latest| latest.dequeue_start < a.dequeue_start) {
                latest = Some(a);
            }
        }
        let (Some(a), Some(dequeue)) = (latest, passage.dequeue) else { continue };
        if ops[dequeue].end_or_never() < a.dequeue_start {
            let (later, first) = (passage.value.to_edn(), a.value.to_edn());
            let text = if a.dequeue.is_some() || !has_unknown {
                format!("dequeued {later} ahead of {first}, which was enqueued earlier")
            } else {
                format!("dequeued {later} ahead of a value that was enqueued earlier")
            };
            let involved = [Some(dequeue), Some(a.enqueue), Some(passage.enqueue), a.dequeue];
            return Some(broken_result(&ORDER, involved.into_iter().flatten().collect(), text));
        }
    }
    None
}

/// Finds a dequeue that returned nothing although the queue was non-empty throughout.
fn find_false_empty_dequeue(
    ops: &[TimedOp<'_, FifoOp>],
    queued_values: &[QueuedValue<'_>],
    empties: &[usize],
    first_unknown: usize,
) -> Option<FastPathResult> {
    // The intervals during which a value was definitely in the queue.
    let mut stays: Vec<(usize, usize, usize)> = queued_values
        .iter()
        .filter_map(|passage| {
            let begin = ops[passage.enqueue].end?;
            let end = passage.dequeue.map_or(first_unknown, |at| ops[at].start);
            (begin < end).then_some((begin, end, passage.enqueue))
        })
        .collect();
    stays.sort_unstable();
    // Merge overlapping intervals, keeping the enqueue of the first.
    let mut joined: Vec<(usize, usize, usize)> = Vec::new();
    for (begin, end, enqueue) in stays {
        match joined.last_mut() {
            Some(last) if begin < last.1 => last.1 = last.1.max(end),
            _ => joined.push((begin, end, enqueue)),
        }
    }
    empties.iter().find_map(|&at| {
        let (start, end) = (ops[at].start, ops[at].end?);
        let before = joined.partition_point(|&(begin, ..)| begin < start);
        let &(_, until, enqueue) = joined[..before].last()?;
        (end < until).then(|| {
            let text = "found the queue empty, although it was never empty during that operation"
                .to_owned();
            broken_result(&EMPTY, vec![at, enqueue], text)
        })
    })
}
