//! Findings that require the complete history: requests that got no response while no fault was in
//! force, and request types that were always refused.
//!
//! An operation may consist of several requests; for example, a `kafka` client commits what it has
//! polled. This module treats each request separately, so that it can name the one that failed.

use std::borrow::Cow;

use squall_check::{Anomaly, FaultSpan, Outcome, Reason, ReasonCode, Verdict, in_force};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{Event, History, Kind, Name, Operation, Process, Value, shorten, to_name};
use squall_node::{Refusal, code};
use squall_world::Finding;

use crate::plan::workloads::Workload;
use crate::run::clients::REQUEST_FIELD;
use crate::run::errors::{self, NET_TIMEOUT};

/// The finding code for requests that got no response.
pub(super) const UNANSWERED: &str = "SQ07";
/// The finding code for request types that were always refused.
const REFUSED: &str = "SQ11";
/// The finding code for requests between nodes that were refused.
pub(crate) const REFUSED_PEER: &str = "SQ14";
/// The finding code for exceptions printed by a node.
pub(crate) const EXCEPTION: &str = "SQ12";
/// Maximum number of characters quoted from a node's error text.
const QUOTE_CHARS_MAX: usize = 200;

/// Returns a history in which each request is a separate operation.
pub(crate) fn split_into_requests<'h>(
    history: &'h History,
    workload: &Workload,
) -> Cow<'h, History> {
    if !history.events.iter().any(|event| last_request(event).is_some()) {
        return Cow::Borrowed(history);
    }
    let is_request = |f: &str| workload.functions.iter().any(|function| function.name == f);
    let mut events: Vec<Event> = Vec::with_capacity(history.events.len());
    let mut open: SortedMap<&Process, usize> = SortedMap::new();
    for event in &history.events {
        if event.kind == Kind::Invoke {
            open.insert(&event.process, events.len());
        }
        if let (Some(request), Some(&begun)) = (last_request(event), open.get(&event.process)) {
            if is_request(&event.f) {
                // The first request succeeded, or there would have been no follow-up.
                let invocation = Event { f: to_name(request), ..events[begun].clone() };
                let first = Event { kind: Kind::Ok, error: None, ..event.clone() };
                events.extend([first, invocation]);
            } else {
                events[begun].f = to_name(request);
            }
            events.push(Event { f: to_name(request), ..event.clone() });
        } else {
            events.push(event.clone());
        }
    }
    Cow::Owned(History { header: history.header.clone(), events })
}

fn last_request(event: &Event) -> Option<&str> {
    event.other.iter().find(|(name, _)| name == REQUEST_FIELD)?.1.as_text()
}

pub(crate) fn is_unanswered(operation: &Operation<'_>) -> bool {
    operation.error().and_then(Value::as_text) == Some(NET_TIMEOUT)
}

/// The requests to one node that had no reply although no fault was in force.
#[derive(Default)]
struct UnansweredRequests<'h> {
    /// The first unanswered request and the count, by function.
    functions: SortedMap<&'h str, (String, u64)>,
    /// The time at which each request was sent.
    sent_at_ns: Vec<u64>,
}

/// The times of a node's latest response.
#[derive(Clone, Copy, Default)]
struct LastResponse {
    /// The time at which the last answered request was sent.
    begin_ns: u64,
    /// The time of the node's latest response.
    end_ns: u64,
}

/// Returns findings for requests that got no reply while no fault was in force, which points to a
/// bug in the node. Skips nodes that are already known to have stopped responding.
pub(crate) fn unanswered_findings(
    requests: &History,
    faults: &[FaultSpan],
    is_known: impl Fn(&str) -> bool,
) -> Vec<(Finding, u64)> {
    let is_timeout = |error: &Value| error.as_text() == Some(NET_TIMEOUT);
    if !requests.events.iter().any(|event| event.error.as_ref().is_some_and(is_timeout)) {
        return Vec::new();
    }
    let operations = requests.operations().list;
    let (mut functions, mut answered) = (SortedSet::new(), SortedMap::<&str, LastResponse>::new());
    let mut nodes: SortedMap<&str, UnansweredRequests<'_>> = SortedMap::new();
    for operation in &operations {
        let Some(node) = operation.invocation.node.as_deref() else { continue };
        let (begin_ns, end_ns) = (operation.invocation.time, operation.last_event().time);
        if !is_unanswered(operation) {
            if operation.completion.is_some() {
                functions.insert(operation.f());
                let last = answered.entry(node).or_default();
                (last.begin_ns, last.end_ns) = (begin_ns, end_ns.max(last.end_ns));
            }
        } else if !in_force(faults, begin_ns, end_ns) && !is_known(node) {
            let found = nodes.entry(node).or_default();
            found.sent_at_ns.push(begin_ns);
            let first = || (operation.invocation.summary(), 0);
            found.functions.entry(operation.f()).or_insert_with(first).1 += 1;
        }
    }
    let findings = |(node, found): (&str, UnansweredRequests<'_>)| {
        let has_worked = found.functions.keys().any(|f| functions.contains(f));
        match answered.get(node) {
            Some(last) if has_worked && found.is_unresponsive_after(last.begin_ns) => {
                vec![found.unresponsive_finding(last.end_ns, node)]
            }
            _ => found.findings_by_function(&functions, node),
        }
    };
    nodes.into_iter().flat_map(findings).collect()
}

impl UnansweredRequests<'_> {
    /// Returns whether more than one unanswered request was sent after `last_ns`.
    fn is_unresponsive_after(&self, last_ns: u64) -> bool {
        self.sent_at_ns.iter().filter(|begin_ns| **begin_ns > last_ns).count() > 1
    }

    /// Returns a finding that the node stopped responding at `last_ns`.
    fn unresponsive_finding(self, last_ns: u64, node: &str) -> (Finding, u64) {
        let ms = last_ns / 1_000_000;
        let (seconds, ms) = (ms / 1_000, ms % 1_000);
        let what = format!(
            "the node stopped responding at {seconds}.{ms:03} s, although no fault was in force"
        );
        let help =
            "check what it was doing at that time: a handler that blocks forever prevents all \
             others from running"
                .to_owned();
        let count = self.sent_at_ns.len() as u64;
        let first = self.functions.into_values().next().map(|(first, _)| first);
        (request_finding(UNANSWERED, node, (what, help), &first.unwrap_or_default()), count)
    }

    /// Returns a finding for each function.
    fn findings_by_function(self, answered: &SortedSet<&str>, node: &str) -> Vec<(Finding, u64)> {
        let finding = |(f, (first, count)): (&str, (String, u64))| {
            let what = format!("{f} got no reply, although no fault was in force");
            let help = if answered.contains(f) {
                "reply to every request before it times out, if necessary with an error: code 11 \
                 means temporarily unavailable"
                    .to_owned()
            } else {
                format!(
                    "check that there is a handler for {f}, and that it always replies before the \
                     timeout (--rpc-timeout)"
                )
            };
            (request_finding(UNANSWERED, node, (what, help), &first), count)
        };
        self.functions.into_iter().map(finding).collect()
    }
}

fn request_finding(
    code: &'static str,
    node: &str,
    (what, help): (String, String),
    request: &str,
) -> Finding {
    let (node, raw) = (node.to_owned(), format!("request {request}"));
    Finding { code, node, line_no: None, column: None, raw, what, help }
}

/// The interpretation of an error response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RefusalKind {
    /// A valid result given the current state: the key does not exist, has a different value, or
    /// nothing is available yet.
    ValidResult,
    /// The node may serve the same request later. A correct node may return this for a while after
    /// a fault.
    Transient,
    /// The node has a bug.
    Bug,
}

impl RefusalKind {
    const fn from_refusal(refusal: &Refusal) -> Self {
        match refusal.code {
            _ if refusal.is_state_error() => Self::ValidResult,
            code::NOT_YET => Self::ValidResult,
            code::TEMPORARILY_UNAVAILABLE => Self::Transient,
            _ => Self::Bug,
        }
    }
}

/// The fields of a message's envelope.
const ENVELOPE_FIELDS: [&str; 3] = ["body", "src", "dest"];

/// Maximum number of compare-and-set requests that may all fail by chance, since a correct register
/// usually holds a different value.
const REFUSED_BY_CHANCE_MAX: usize = 50;

/// Returns the functions whose refusals count as responses. A function that was always refused may
/// be broken. It is excused only if no error code indicates a bug, and either faults occurred or
/// the refusals were few.
pub(crate) fn functions_with_valid_refusals(requests: &History, has_faults: bool) -> Vec<Name> {
    const CAS: &str = "cas";
    let is_refused = |event: &&Event| event.kind == Kind::Fail && event.f == CAS;
    let refused: Vec<&Event> = requests.events.iter().filter(is_refused).collect();
    let may_be_right = |event: &&Event| {
        let error = event.error.as_ref().and_then(errors::parse_history_error);
        error.is_some_and(|(code, ..)| {
            RefusalKind::from_refusal(&Refusal { code, text: String::new() }) != RefusalKind::Bug
        })
    };
    let is_rare = has_faults || refused.len() <= REFUSED_BY_CHANCE_MAX;
    let is_chance = is_rare && refused.iter().all(may_be_right);
    if is_chance { vec![CAS.into()] } else { Vec::new() }
}

/// Removes exceptions that are already reported as the reason for refused requests.
pub(crate) fn remove_reported_exceptions(
    findings: &mut Vec<(Finding, u64)>,
    from_checks: &[(Finding, u64)],
) {
    let is_refusal = |(it, _): &&(Finding, u64)| [REFUSED, REFUSED_PEER].contains(&it.code);
    let refusals = findings.iter().chain(from_checks).filter(is_refusal);
    let refusals: Vec<String> = refusals.map(|(finding, _)| finding.what.clone()).collect();
    findings.retain(|(finding, _)| {
        let exception = finding.exception().unwrap_or_default();
        // Compare only the exception class, since the messages may contain different values.
        let class = exception.split(':').next().unwrap_or(exception);
        // A panic has no class, so its place may begin before the first colon.
        let class = class.split(" (").next().unwrap_or(class);
        let is_reported = |refusal: &String| !class.is_empty() && refusal.contains(class);
        finding.code != EXCEPTION || !refusals.iter().any(is_reported)
    });
}

/// A function that never succeeded, and was refused while no fault was in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RefusedFunction {
    f: String,
    /// The most frequent error, and its name in histories.
    refusal: Refusal,
    error: &'static str,
    /// The first refused request and the count, by node.
    nodes: SortedMap<Name, (String, u64)>,
}

/// Returns the functions that never succeeded, and were refused while no fault was in force.
pub(crate) fn find_refused_functions(
    requests: &History,
    faults: &[FaultSpan],
) -> Vec<RefusedFunction> {
    let is_refusal = |error: &Value| error.as_list().is_some();
    if !requests.events.iter().any(|event| event.error.as_ref().is_some_and(is_refusal)) {
        return Vec::new();
    }
    let operations = requests.operations().list;
    let mut functions: SortedMap<&str, Vec<(&Operation<'_>, ErrorDetails<'_>)>> = SortedMap::new();
    for operation in &operations {
        let (begin, end) = (operation.invocation.time, operation.last_event().time);
        if let Some(error) = operation.error().and_then(errors::parse_history_error)
            && !in_force(faults, begin, end)
        {
            functions.entry(operation.f()).or_default().push((operation, error));
        }
    }
    for operation in operations.iter().filter(|operation| operation.outcome() == Kind::Ok) {
        functions.remove(operation.f());
    }
    functions
        .into_iter()
        .filter_map(|(f, refusals)| RefusedFunction::from_refusals(f, &refusals))
        .collect()
}

/// An error's code and name, and the text that the node sent.
type ErrorDetails<'h> = (u64, &'static str, &'h str);

impl RefusedFunction {
    fn from_refusals(f: &str, refusals: &[(&Operation<'_>, ErrorDetails<'_>)]) -> Option<Self> {
        let mut counts: SortedMap<ErrorDetails<'_>, u64> = SortedMap::new();
        let mut nodes: SortedMap<Name, (String, u64)> = SortedMap::new();
        for (operation, error) in refusals {
            *counts.entry(*error).or_default() += 1;
            if let Some(node) = &operation.invocation.node {
                let first = || (operation.invocation.summary(), 0);
                nodes.entry(node.clone()).or_insert_with(first).1 += 1;
            }
        }
        let ((code, error, text), _) = counts.into_iter().rev().max_by_key(|(_, count)| *count)?;
        let refusal = Refusal { code, text: shorten(text.to_owned(), QUOTE_CHARS_MAX) };
        Some(Self { f: f.to_owned(), refusal, error, nodes })
    }

    fn is_valid_result(&self) -> bool {
        RefusalKind::from_refusal(&self.refusal) == RefusalKind::ValidResult
    }

    /// Describes the refusals in one sentence.
    fn describe(&self) -> String {
        let (f, text) = (&self.f, &self.refusal.text);
        let error = match self.error {
            errors::UNKNOWN => String::new(),
            error => format!("error {}, {}", self.refusal.code, error.replace('-', " ")),
        };
        match (text.is_empty(), error.is_empty()) {
            (true, true) => format!("every {f} was refused"),
            (true, false) => format!("every {f} was refused: {error}"),
            (false, true) => format!("every {f} was refused: {text}"),
            (false, false) => format!("every {f} was refused: {text} ({error})"),
        }
    }

    /// Returns whether the handler reported `field` as missing.
    fn reports_missing_field(&self, field: &str) -> bool {
        let text = &self.refusal.text;
        self.refusal.code == code::MALFORMED_REQUEST
            && text.starts_with(&format!("missing field \"{field}\""))
    }

    /// Returns a hint on how to fix the handler.
    fn hint(&self, workload: &Workload) -> String {
        let f = &self.f;
        if let Some(field) = ENVELOPE_FIELDS.iter().find(|field| self.reports_missing_field(field))
        {
            return match *field {
                "body" => "read the field directly by its name, not through \"body\": Python \
                     msg[\"message\"], JavaScript msg.get(\"message\")"
                    .to_owned(),
                _ => format!("{field} is not a field of the body; use msg.{field}"),
            };
        }
        match self.refusal.code {
            code::NOT_SUPPORTED => {
                format!("add a handler for {f}; {}", describe_protocol(workload))
            }
            code::MALFORMED_REQUEST => {
                format!(
                    "compare the fields that the {f} handler expects with {}",
                    describe_protocol(workload)
                )
            }
            code::CRASH => format!("fix the {f} handler: the error text shows where it failed"),
            _ => format!("find out why the {f} handler refuses requests when no fault is in force"),
        }
    }

    /// Returns a finding for each node that refused the function, unless the refusals were
    /// legitimate.
    pub(crate) fn findings(&self, workload: &Workload, has_faults: bool) -> Vec<(Finding, u64)> {
        match RefusalKind::from_refusal(&self.refusal) {
            RefusalKind::ValidResult => return Vec::new(),
            RefusalKind::Transient if has_faults => return Vec::new(),
            RefusalKind::Transient | RefusalKind::Bug => {}
        }
        let finding = |(node, (first, count)): (&Name, &(String, u64))| {
            (request_finding(REFUSED, node, (self.describe(), self.hint(workload)), first), *count)
        };
        self.nodes.iter().map(finding).collect()
    }
}

fn describe_protocol(workload: &Workload) -> String {
    format!("the {} protocol: {}", workload.name, workload.rpcs)
}

/// For a guarantee that was not exercised, names the functions that must be fixed first, since a
/// longer run would not help.
pub(crate) fn explain_not_exercised(refused: &[RefusedFunction], outcome: &mut Outcome) {
    let mistakes: Vec<&RefusedFunction> =
        refused.iter().filter(|it| !it.is_valid_result()).collect();
    let is_idle = |reason: &&mut Reason| {
        matches!(reason.code, ReasonCode::Empty | ReasonCode::NoFinalRead) && !mistakes.is_empty()
    };
    if let Some(reason) = outcome.reason.as_mut().filter(is_idle) {
        let names: Vec<&str> = mistakes.iter().map(|it| it.f.as_str()).collect();
        reason.how_to_decide = format!("fix {} first", names.join(" and "));
    }
}

/// Withdraws "never polled" anomalies if no commit was ever answered. A poll completes only once
/// its offsets are committed, so none could have completed.
pub(crate) fn remove_unseen_anomalies(requests: &History, outcome: &mut Outcome) {
    const COMMIT: &str = "commit_offsets";
    const UNSEEN: &str = "unseen";
    let is_unseen = |anomaly: &Anomaly| anomaly.class.name == UNSEEN;
    if outcome.verdict != Verdict::Broken || !outcome.anomalies.iter().all(is_unseen) {
        return;
    }
    let operations = requests.operations().list;
    let mut commits = operations.iter().filter(|operation| operation.f() == COMMIT).peekable();
    if commits.peek().is_none() || !commits.all(is_unanswered) {
        return;
    }
    let reason = Reason {
        code: ReasonCode::Empty,
        text: format!("{COMMIT} never got a reply, so no poll completed"),
        how_to_decide: format!("fix {COMMIT} first"),
        numbers: Vec::new(),
    };
    outcome.verdict = Verdict::NotExercised;
    outcome.result = Value::record([("valid?", Value::keyword("unknown"))]);
    (outcome.anomalies, outcome.reason) = (Vec::new(), Some(reason));
}

/// Adds to the outcome the reason why some functions never succeeded.
pub(crate) fn explain_refusals(refused: &[RefusedFunction], outcome: &mut Outcome) {
    if outcome.verdict != Verdict::NotExercised || refused.is_empty() {
        return;
    }
    let are_answers = refused.iter().all(RefusedFunction::is_valid_result);
    let relevant = refused.iter().filter(|it| it.is_valid_result() == are_answers);
    if let Some(reason) = &mut outcome.reason {
        reason.text = relevant.map(RefusedFunction::describe).collect::<Vec<_>>().join("; ");
    }
    explain_not_exercised(refused, outcome);
}
