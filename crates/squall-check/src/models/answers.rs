//! Checks that every function invoked in the absence of faults gets a response, and that every
//! function succeeds at least once.
//!
//! | calls of a function | verdict |
//! |---|---|
//! | one succeeded (or was rejected, if a rejection is a valid result of the function) | held |
//! | one ran while no fault was active, and none got a response | broken |
//! | there were none, all ran during faults, or all responses were errors | not exercised |
//!
//! [`check_handlers`] also rejects a function whose handler fails on every call.
//!
//! Result: `:by-f`, per function `:invoked-count`, `:invoked-without-fault-count`,
//! `:answered-count`, `:ok-count`, `:definite-error-count`, `:indefinite-error-count` and
//! `:verdict`.

use squall_collections::SortedMap;
use squall_history::{History, Kind, Name, Operation, Value};

use crate::base::anomaly::{Anomalies, Anomaly, NO_ANSWER, NOT_ANSWERED, OpRef};
use crate::base::faults::{FaultSpan, in_force};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::models::statistics::EXEMPT_FUNCTIONS;

/// Names of the Maelstrom errors that mean the operation definitely did not take effect.
const DEFINITE_ERRORS: &[&str] = &[
    "node-not-found",
    "not-supported",
    "temporarily-unavailable",
    "malformed-request",
    "abort",
    "not-yet",
    "key-does-not-exist",
    "key-already-exists",
    "precondition-failed",
    "txn-conflict",
];

/// The errors that node libraries return when a handler raises an exception or reads a missing
/// field.
const HANDLER_ERRORS: &[&str] = &["crash", "malformed-request"];
/// The number of those errors from which a handler counts as always failing. A correct node may
/// return a few while it starts.
const HANDLER_ERRORS_MIN: u64 = 5;

/// The error of a call that timed out.
pub(crate) const NET_TIMEOUT: &str = "net-timeout";

/// Information that the checker needs in addition to the history.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The functions that the run is expected to call.
    pub functions: Vec<Name>,
    /// Functions for which a definite rejection is also a valid result, such as a compare-and-set
    /// that found a different value.
    pub refusals_count: Vec<Name>,
    /// The periods in which faults were active.
    pub faults: Vec<FaultSpan>,
}

/// Counts of one function's calls, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    /// Total number of calls.
    invoked: u64,
    /// Calls that did not overlap any fault.
    invoked_without_fault: u64,
    /// Calls that got a response, even a malformed one.
    responded: u64,
    /// Calls that succeeded.
    ok: u64,
    /// Error responses that mean the call definitely did not take effect.
    definite: u64,
    /// All other error responses.
    indefinite: u64,
    /// Calls that did not overlap any fault, and got one of the [`HANDLER_ERRORS`].
    handler_errors: u64,
}

impl Counts {
    const fn has_failing_handler(&self) -> bool {
        self.ok == 0
            && self.handler_errors >= HANDLER_ERRORS_MIN
            && self.handler_errors == self.invoked_without_fault
    }
}

/// Counts the calls of each function. Functions that `options` lists are included even if they were
/// never called.
fn count_calls(history: &History, options: &Options) -> SortedMap<Name, Counts> {
    let mut by_f: SortedMap<Name, Counts> = SortedMap::new();
    for f in &options.functions {
        by_f.entry(f.clone()).or_default();
    }
    let operations = history.operations();
    let is_counted =
        |operation: &&Operation<'_>| !EXEMPT_FUNCTIONS.contains(&&*operation.invocation.f);
    for operation in operations.list.iter().filter(is_counted) {
        let counts = by_f.entry(operation.invocation.f.clone()).or_default();
        // It is unknown how long the client of a pending call would have waited.
        let begin = operation.invocation.time;
        let end = operation.completion.map_or(begin, |completion| completion.time);
        counts.invoked += 1;
        if !in_force(&options.faults, begin, end) {
            counts.invoked_without_fault += 1;
            counts.handler_errors += u64::from(has_handler_error(operation));
        }
        match classify_response(operation) {
            ResponseKind::None => continue,
            ResponseKind::Ok => counts.ok += 1,
            ResponseKind::Definite => counts.definite += 1,
            ResponseKind::Indefinite => counts.indefinite += 1,
        }
        counts.responded += 1;
    }
    by_f
}

fn has_handler_error(operation: &Operation<'_>) -> bool {
    let name = operation.error().and_then(|error| error.as_list()?.first()?.as_text());
    name.is_some_and(|name| HANDLER_ERRORS.contains(&name))
}

enum ResponseKind {
    None,
    Ok,
    Definite,
    Indefinite,
}

/// Returns whether an operation got any response, including an error.
pub(crate) fn has_response(operation: &Operation<'_>) -> bool {
    !matches!(classify_response(operation), ResponseKind::None)
}

fn classify_response(operation: &Operation<'_>) -> ResponseKind {
    let Some(completion) = operation.completion else { return ResponseKind::None };
    let error = match &completion.error {
        Some(Value::List(items)) => items.first().and_then(Value::as_text),
        Some(error) => error.as_text(),
        None => None,
    };
    match (completion.kind, error) {
        (Kind::Ok, _) => ResponseKind::Ok,
        (Kind::Fail | Kind::Info | Kind::Invoke, Some(NET_TIMEOUT)) => ResponseKind::None,
        (Kind::Fail, Some(name)) if DEFINITE_ERRORS.contains(&name) => ResponseKind::Definite,
        (Kind::Fail, None) => ResponseKind::Definite,
        (Kind::Fail, Some(_)) => ResponseKind::Indefinite,
        (Kind::Info | Kind::Invoke, error) => {
            if error.is_some() || completion.exception.is_some() {
                ResponseKind::Indefinite
            } else {
                ResponseKind::None
            }
        }
    }
}

/// Checks every function that appears in `options` or in the history.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    check_functions(history, options, false)
}

/// Like [`check`], but a function is also broken if it never succeeded, and its handler failed on
/// each of several calls that ran while no fault was active.
#[must_use]
pub fn check_handlers(history: &History, options: &Options) -> Outcome {
    check_functions(history, options, true)
}

fn check_functions(history: &History, options: &Options, checks_handlers: bool) -> Outcome {
    let by_f = count_calls(history, options);
    let mut verdict = if by_f.is_empty() { Verdict::NotExercised } else { Verdict::Held };
    let mut anomalies = Anomalies::default();
    let mut idle = Vec::new();
    let mut rows = Vec::new();
    for (f, counts) in &by_f {
        let always_fails = checks_handlers && counts.has_failing_handler();
        let of_f = if always_fails {
            Verdict::Broken
        } else {
            decide_verdict(counts, options.refusals_count.contains(f))
        };
        verdict = verdict.merge(of_f);
        match of_f {
            Verdict::Broken if always_fails => {
                anomalies.add(&NOT_ANSWERED, || failing_handler_anomaly(history, f));
            }
            Verdict::Broken => {
                anomalies.add(&NO_ANSWER, || no_response_anomaly(history, f, counts));
            }
            Verdict::NotExercised => idle.push(f.as_ref()),
            Verdict::Held | Verdict::Unknown => {}
        }
        rows.push((f.as_ref(), counts_to_value(counts, of_f)));
    }
    let mut outcome = Outcome::new(verdict, [("by-f", Value::record(rows))]);
    outcome.anomalies = anomalies.into_vec();
    if verdict == Verdict::NotExercised {
        let text = format!("no successful calls of {}", idle.join(", "));
        let how = Remedy::MoreSuccesses;
        outcome.reason = Some(Reason::new(ReasonCode::Empty, text, how));
    }
    outcome
}

fn decide_verdict(counts: &Counts, refusals_count: bool) -> Verdict {
    if counts.ok > 0 || (refusals_count && counts.definite > 0) {
        Verdict::Held
    } else if counts.invoked_without_fault > 0 && counts.responded == 0 {
        Verdict::Broken
    } else {
        Verdict::NotExercised
    }
}

fn counts_to_value(counts: &Counts, verdict: Verdict) -> Value {
    Value::record([
        ("invoked-count", Value::uint(counts.invoked)),
        ("invoked-without-fault-count", Value::uint(counts.invoked_without_fault)),
        ("answered-count", Value::uint(counts.responded)),
        ("ok-count", Value::uint(counts.ok)),
        ("definite-error-count", Value::uint(counts.definite)),
        ("indefinite-error-count", Value::uint(counts.indefinite)),
        ("verdict", Value::str(verdict.as_str())),
    ])
}

fn failing_handler_anomaly(history: &History, f: &Name) -> Anomaly {
    let operations = history.operations();
    let first = operations.list.iter().find(|it| it.f() == f && has_handler_error(it));
    let title = format!("the {f} handler failed on every request");
    Anomaly::new(&NOT_ANSWERED, title, first.map(OpRef::from_operation).into_iter().collect())
}

fn no_response_anomaly(history: &History, f: &Name, counts: &Counts) -> Anomaly {
    let title = match counts.invoked {
        1 => format!("the only {f} request got no response"),
        n => format!("none of the {n} {f} requests got a response"),
    };
    let operations = history.operations();
    let of_f = operations.list.iter().filter(|operation| operation.f() == f);
    Anomaly::new(&NO_ANSWER, title, of_f.take(4).map(OpRef::from_operation).collect())
}
