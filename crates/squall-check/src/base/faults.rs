//! The periods in which faults were active.

use squall_collections::sort;
use squall_history::{Event, History, Operation, Process, Value};

/// An inclusive interval in which a fault was active, in nanoseconds on the history's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultSpan {
    /// The start of the interval.
    pub begin_ns: u64,
    /// The end of the interval; `u64::MAX` if the fault never ended.
    pub end_ns: u64,
}

/// Returns whether any fault was active between `begin_ns` and `end_ns`, inclusive.
#[must_use]
pub fn in_force(faults: &[FaultSpan], begin_ns: u64, end_ns: u64) -> bool {
    faults.iter().any(|fault| fault.begin_ns <= end_ns && begin_ns <= fault.end_ns)
}

/// If the run was cut off, returns an open-ended span from the start of the first pending
/// operation, since the outcome of that operation and of later ones is unknown.
#[must_use]
pub fn truncation_span(history: &History) -> Option<FaultSpan> {
    if history.is_complete() {
        return None;
    }
    let operations = history.operations();
    let open = operations.list.iter().filter(|operation| operation.completion.is_none());
    let begin_ns = open.map(|operation| operation.invocation.time).min()?;
    Some(FaultSpan { begin_ns, end_ns: u64::MAX })
}

/// Time allowed for a restarted node to respond again. squall knows the exact time during a run,
/// but does not record it in the history.
const STARTUP_NS: u64 = 2_000_000_000;

/// Derives fault spans from the nemesis events, plus one for the end of a run that was cut off. A
/// fault that is never ended stays active until the end of the run.
///
/// | started by | ended by |
/// |---|---|
/// | `start-X` | `stop-X` |
/// | `kill`, `crash`, `stop` | `start`, which itself starts a fault if none of these is active |
/// | `start` | `stop` |
/// | `pause` | `resume` |
/// | anything else | `reset-…`, `heal-…`; the latter also ends `start-X` |
pub(crate) fn recorded_fault_spans(history: &History) -> Vec<FaultSpan> {
    let mut spans: Vec<FaultSpan> = truncation_span(history).into_iter().collect();
    let mut open: Vec<(&str, u64)> = Vec::new();
    // Like every nemesis operation, one that ends a fault is recorded twice.
    let mut ended_by = "";
    let is_fault = |event: &&Event| {
        matches!(event.process, Process::Nemesis(_)) && !matches!(&*event.f, "cut-off" | "noop")
    };
    for event in history.events.iter().filter(is_fault).filter(|event| !event.f.is_empty()) {
        let f = &*event.f;
        let late_ns = if f == "start" { STARTUP_NS } else { 0 };
        let end_ns = event.time.saturating_add(late_ns);
        let open_count = open.len();
        for (_, begin_ns) in open.extract_if(.., |(begin, _)| ends_fault(f, begin)) {
            spans.push(FaultSpan { begin_ns, end_ns });
        }
        if open.len() < open_count {
            ended_by = f;
        } else if event.value.as_list().is_some_and(<[Value]>::is_empty) {
            // The fault affected no nodes.
            open.retain(|(begin, _)| *begin != f);
        } else if f != ended_by && !is_recovery_only(f) && open.iter().all(|(begin, _)| *begin != f)
        {
            open.push((f, event.time));
            ended_by = "";
        }
    }
    spans.extend(open.into_iter().map(|(_, begin_ns)| FaultSpan { begin_ns, end_ns: u64::MAX }));
    sort::ascending(&mut spans);
    spans
}

/// Returns whether the nemesis operation `f` ends a fault started by `begin`.
fn ends_fault(f: &str, begin: &str) -> bool {
    const NODE_FAULTS: [&str; 4] = ["kill", "crash", "stop", "pause"];
    match f {
        "start" => NODE_FAULTS[..3].contains(&begin),
        "stop" => begin == "start",
        "resume" => begin == "pause",
        _ if NODE_FAULTS.contains(&begin) => false,
        _ if f.starts_with("heal") => true,
        _ if f.starts_with("reset") => !begin.starts_with("start"),
        _ => f.strip_prefix("stop-").is_some_and(|what| begin.strip_prefix("start-") == Some(what)),
    }
}

/// Returns whether the nemesis operation `f` can only end faults, never start one.
fn is_recovery_only(f: &str) -> bool {
    f == "resume" || ["stop-", "reset", "heal"].iter().any(|begin| f.starts_with(begin))
}

/// Returns whether a fault was active during the operation. A pending operation lasts until the end
/// of the run.
pub(crate) fn has_fault_during(faults: &[FaultSpan], operation: &Operation<'_>) -> bool {
    let end_ns = operation.completion.map_or(u64::MAX, |completion| completion.time);
    in_force(faults, operation.invocation.time, end_ns)
}
