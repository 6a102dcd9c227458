//! Pairs failed requests with the stack traces in the logs, and decides which of them are errors.
//!
//! - A 5xx status is an error, unless the mapping lists it or the servers were still starting.
//! - So is an exception that a framework or a runtime logs as unhandled, unless it belongs to an
//!   excused status, or squall's own clients may have caused it.
//! - So is a hang.
//! - Any other stack trace can only explain a status, since the application may have handled it.

use squall_collections::{SortedMap, sort};
use squall_world::exception::stack_traces::{Scope, StackTrace};

use super::{FailedRequest, FailureKind, Record};

/// Without a warm-up, the nodes behind the application may need this long to start.
const STARTUP_MS: u64 = 5_000;
/// Parts of the messages of exceptions that a client causes by closing its connection.
const DISCONNECT_MESSAGES: [&str; 9] = [
    "BrokenPipeError",
    "ConnectionResetError",
    "ConnectionAbortedError",
    "ClientDisconnect",
    "UnreadablePostError",
    "IncompleteReadError",
    "CancelledError",
    "broken pipe",
    "connection reset by peer",
];
/// Parts of the messages of exceptions that mean that another node is not ready, in lower case.
const STARTUP_MESSAGES: [&str; 5] =
    ["connection refused", "econnrefused", "connect call failed", "starting up", "loading"];

/// One occurrence of an error. It has a request, a trace, or both.
pub(super) struct ApplicationError<'r> {
    /// The node that has logged the trace, or else the one that has responded.
    pub(super) node: usize,
    pub(super) request: Option<&'r FailedRequest>,
    pub(super) trace: Option<&'r StackTrace>,
}

struct LoggedTrace<'r> {
    node: usize,
    trace: &'r StackTrace,
    /// The number of traces with the same name.
    frequency: usize,
    is_paired: bool,
}

/// Returns a name that is the same for all occurrences of an exception.
pub(super) fn exception_name(trace: &StackTrace) -> String {
    match &trace.place {
        Some(place) => format!("{} at {place}", trace.type_name()),
        None => trace.type_name().to_owned(),
    }
}

impl ApplicationError<'_> {
    /// Returns a name that is the same for all occurrences of the error.
    pub(super) fn name(&self) -> String {
        let status = self.request.and_then(|request| request.status.as_ref());
        let operation = self.request.map_or("", |request| &request.operation);
        match self.trace {
            Some(trace) => exception_name(trace),
            None => match status {
                Some(status) => format!("HTTP {} for {operation}", status.code),
                None => format!("no response to {operation}"),
            },
        }
    }

    fn time_ms(&self) -> u64 {
        let logged_ms = self.trace.map_or(0, |trace| trace.time_ms);
        self.request.map_or(logged_ms, |request| request.ended_ms)
    }
}

impl FailedRequest {
    /// Returns whether this request may have caused a trace.
    fn may_explain(&self, trace: &StackTrace, log_delay_ms: u64) -> bool {
        let is_timely = (self.sent_ms..=self.ended_ms + log_delay_ms).contains(&trace.time_ms);
        is_timely
            && match self.kind {
                FailureKind::Other => trace.scope != Scope::Unknown,
                _ => trace.scope != Scope::Background,
            }
    }
}

/// Returns the errors of a run. Those with a trace come first, and otherwise the earliest ones.
pub(super) fn find_errors(record: &Record, has_warmed_up: bool) -> Vec<ApplicationError<'_>> {
    let (mut traces, log_delay_ms) = (collect_traces(record), record.log_delay_ms());
    let statuses = record.failures.iter().filter(|failure| failure.status.is_some()).count();
    let is_unhandled = |trace: &StackTrace| {
        trace.scope != Scope::Unknown && !is_harmless(record, trace, has_warmed_up)
    };

    // A request may log handled exceptions before its fatal one, so pairing starts at the end.
    let mut errors = Vec::new();
    let mut excused = Vec::new();
    let (answered, unanswered): (Vec<_>, Vec<_>) =
        record.failures.iter().rev().partition(|failure| failure.status.is_some());
    for request in answered.into_iter().chain(unanswered) {
        let paired = take_trace(&mut traces, request, statuses, log_delay_ms);
        let node = paired.map_or(request.node, |(node, _)| node);
        let trace = paired.map(|(_, trace)| trace);
        let is_error = match request.kind {
            FailureKind::UnexpectedStatus => has_warmed_up || !precedes_readiness(record, request),
            FailureKind::ExpectedStatus | FailureKind::UnlistedStatus => false,
            FailureKind::Other => trace.is_some_and(is_unhandled),
        };
        if is_error {
            errors.push(ApplicationError { node, request: Some(request), trace });
        } else if request.status.is_some() {
            excused.push(request);
        }
    }

    // One response can leave a trace in each service that it passes through.
    let reported: Vec<_> = errors.iter().filter_map(|error| error.request).collect();
    for LoggedTrace { node, trace, .. } in traces.into_iter().filter(|logged| !logged.is_paired) {
        let is_excused = || excused.iter().any(|request| request.may_explain(trace, log_delay_ms));
        let is_repeated = || trace.is_interleaved && !reported.is_empty();
        if is_unhandled(trace) && !is_excused() && !is_repeated() {
            errors.push(ApplicationError { node, request: None, trace: Some(trace) });
        }
    }

    let hung = record.overdue.hung.as_ref();
    errors.extend(hung.map(|it| ApplicationError {
        node: it.node,
        request: Some(it),
        trace: None,
    }));

    sort::by_key(&mut errors, |error| (error.trace.is_none(), error.time_ms()));
    errors
}

/// Returns the requests with a status below 500 that the mapping lacks, unless the servers were
/// still starting.
pub(super) fn find_unlisted_statuses(
    record: &Record,
    has_warmed_up: bool,
) -> impl Iterator<Item = &FailedRequest> {
    record.unlisted.iter().filter(move |it| has_warmed_up || !precedes_readiness(record, it))
}

/// Returns the traces of all nodes, sorted by time.
fn collect_traces(record: &Record) -> Vec<LoggedTrace<'_>> {
    let mut traces = Vec::new();
    for (node, log) in record.logs.iter().enumerate() {
        // An interleaved trace may show a wrong line, so it is only a last resort.
        let has_intact = log.traces().iter().any(|trace| !trace.is_interleaved);
        let usable = log.traces().iter().filter(|trace| !trace.is_interleaved || !has_intact);
        traces.extend(usable.map(|trace| LoggedTrace {
            node,
            trace,
            frequency: 0,
            is_paired: false,
        }));
    }

    let mut frequencies: SortedMap<String, usize> = SortedMap::new();
    for logged in &traces {
        *frequencies.entry(exception_name(logged.trace)).or_default() += 1;
    }
    for logged in &mut traces {
        logged.frequency = frequencies[&exception_name(logged.trace)];
    }
    sort::by_key(&mut traces, |logged| logged.trace.time_ms);
    traces
}

/// Returns the unpaired trace that fits a request best, with its node. `statuses` is the number of
/// 5xx responses in the run.
fn take_trace<'r>(
    traces: &mut [LoggedTrace<'r>],
    request: &FailedRequest,
    statuses: usize,
    log_delay_ms: u64,
) -> Option<(usize, &'r StackTrace)> {
    let start = traces.partition_point(|logged| logged.trace.time_ms < request.sent_ms);
    let end =
        traces.partition_point(|logged| logged.trace.time_ms <= request.ended_ms + log_delay_ms);
    let path = request.status.as_ref().map(|status| &status.path);

    // An exception that is far more frequent than the failures is one that the application handles.
    let is_candidate = |logged: &&mut LoggedTrace<'r>| {
        let is_routine = logged.trace.scope == Scope::Unknown && logged.frequency > 2 * statuses;
        !logged.is_paired && !is_routine && request.may_explain(logged.trace, log_delay_ms)
    };
    let fit = |logged: &&mut LoggedTrace<'r>| {
        (
            path.is_some() && logged.trace.path.as_ref() == path,
            logged.trace.scope != Scope::Unknown,
            logged.frequency <= statuses,
            logged.node == request.node,
            logged.trace.time_ms >= request.ended_ms,
            u64::MAX - logged.trace.time_ms.abs_diff(request.ended_ms),
        )
    };
    let best = traces[start..end].iter_mut().filter(is_candidate).max_by_key(fit)?;
    best.is_paired = true;
    Some((best.node, best.trace))
}

/// Returns whether a request failed before its operation began to work, early in the run.
fn precedes_readiness(record: &Record, request: &FailedRequest) -> bool {
    let first_success_ms = record.first_success_ms.get(&request.operation);
    first_success_ms.is_some_and(|ms| (request.ended_ms..STARTUP_MS).contains(ms))
}

/// Returns whether squall's clients or the start-up may have caused an unhandled exception.
fn is_harmless(record: &Record, trace: &StackTrace, has_warmed_up: bool) -> bool {
    // A client that gives up closes its connection, which can fail a handler in any way.
    let follows_timeout = record.first_timeout_ms.is_some_and(|ms| ms <= trace.time_ms);
    if follows_timeout && trace.scope == Scope::Request
        || DISCONNECT_MESSAGES.iter().any(|part| trace.message.contains(part))
    {
        return true;
    }

    // A connection without a request has had the same effect when the ports were probed.
    let recently = trace.time_ms.saturating_sub(record.log_delay_ms())..=trace.time_ms;
    let follows_disconnect = record.disconnects_ms.iter().any(|ms| recently.contains(ms));
    if follows_disconnect && record.boot_exceptions.contains(&exception_name(trace)) {
        return true;
    }

    let message = trace.message.to_lowercase();
    let is_early = !has_warmed_up && trace.time_ms < STARTUP_MS;
    is_early && STARTUP_MESSAGES.iter().any(|part| message.contains(part))
}
