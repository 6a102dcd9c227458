//! Watches for an application's errors while no fault can have caused them: responses with an
//! unexpected status, exceptions that nothing has caught, and hangs.
//!
//! The watch lasts from the start of the load until the first fault or the end of the final
//! requests. It sends nothing to the World. `causes.rs` decides afterward which observations are
//! errors.

mod causes;
mod excerpts;
mod hangs;
mod rejections;

use std::cell::RefCell;

use serde_json::Value;
use squall_clients::{BUG_CODE, HttpStatus};
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Refusal, code};
use squall_world::exception::stack_traces::StackTraceScanner;
use squall_world::operations::OperationSpec;
use squall_world::real::{
    APPLICATION_ERROR, ERROR_REQUEST_PREFIX, NO_STATUS, REFUSES_WRITES, REJECTED_WRITES,
    RESPONSES_BEFORE_FAULTS, RESPONSES_PREFIX, UNLISTED_STATUS,
};
use squall_world::{Finding, Plan};
use tokio::sync::{Mutex, MutexGuard, Notify};
use tokio::time::Instant;

use self::causes::{ApplicationError, exception_name};
pub use self::excerpts::LogExcerpt;
pub(crate) use self::excerpts::quote_server_logs;
use self::hangs::OverdueRequests;
use self::rejections::Rejections;
use crate::new_finding;
use crate::runtime::{Observations, RuntimeConfig};

/// Maximum number of failed requests of each kind, and of disconnects, that are kept. Further ones
/// are ignored.
const RECORDS_MAX: usize = 10_000;
/// Maximum number of distinct errors that are reported. Further ones are dropped.
const ERRORS_MAX: usize = 100;
/// The longest time between an event and the reading of its stack trace, unless squall stalls.
const LOG_DELAY_MS: u64 = 250;
/// The title of the page with which Django responds if it does not show the exception.
const DJANGO_ERROR_TITLE: &str = "Server Error (500)";
const DJANGO_ADVICE: &str =
    "Django prints none with DEBUG = False, unless LOGGING has a console handler. ";

pub(crate) struct ErrorWatch {
    project: String,
    record: RefCell<Record>,
    /// The right to send a request, if requests must not overlap.
    turn: Option<Mutex<()>>,
    ended: Notify,
    /// The number of responses to each operation in the whole run, by their HTTP status.
    statuses: RefCell<SortedMap<(String, Option<u16>), u64>>,
}

/// The observations. Times are in ms since the start of the load.
#[derive(Default)]
struct Record {
    load_started_at: Option<Instant>,
    has_ended: bool,
    /// The longest time for which squall could not read the logs, because the computer was busy.
    stall_ms: u64,
    /// The log of each node.
    logs: Vec<StackTraceScanner>,
    /// The names of the exceptions that were logged before the load.
    boot_exceptions: SortedSet<String>,
    /// The times at which squall closed connections, in ascending order.
    disconnects_ms: Vec<u64>,
    first_timeout_ms: Option<u64>,
    /// For each operation, the time at which its first successful request was sent.
    first_success_ms: SortedMap<String, u64>,
    /// The requests with a 5xx status or without any, in the order in which they ended.
    failures: Vec<FailedRequest>,
    failure_counts: SortedMap<FailureKind, usize>,
    /// The requests with any other status that the mapping lacks, or with a broken response.
    unlisted: Vec<FailedRequest>,
    overdue: OverdueRequests,
    responses: u64,
    rejections: Rejections,
}

/// The start of a request.
#[derive(Clone, Copy)]
pub(crate) struct Submission {
    pub(crate) at: Instant,
    /// The time of the submission on the World's clock, which the history uses.
    pub(crate) history_ns: u64,
}

#[derive(Clone)]
struct FailedRequest {
    node: usize,
    operation: String,
    kind: FailureKind,
    status: Option<HttpStatus>,
    /// The client's description of the response.
    text: String,
    history_ns: u64,
    sent_ms: u64,
    ended_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FailureKind {
    /// A 5xx status that the mapping lacks, or any status that it calls a bug.
    UnexpectedStatus,
    /// A 5xx status that the mapping lists.
    ExpectedStatus,
    /// Any other status that the mapping lacks.
    UnlistedStatus,
    /// An unknown outcome without a status, such as a closed connection or a timeout.
    Other,
}

impl Record {
    fn ms_at(&self, moment: Instant) -> u64 {
        let elapsed = self.load_started_at.map(|start| moment.saturating_duration_since(start));
        elapsed.map_or(0, |time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
    }

    fn now_ms(&self) -> u64 {
        self.ms_at(Instant::now())
    }

    /// Describes a request that has just ended without a status.
    fn new_failure(&self, node: usize, request: &Value, submission: Submission) -> FailedRequest {
        FailedRequest {
            node,
            operation: operation_of(request).to_owned(),
            kind: FailureKind::Other,
            status: None,
            text: String::new(),
            history_ns: submission.history_ns,
            sent_ms: self.ms_at(submission.at),
            ended_ms: self.now_ms(),
        }
    }

    const fn log_delay_ms(&self) -> u64 {
        LOG_DELAY_MS.saturating_add(self.stall_ms)
    }

    const fn is_watching(&self) -> bool {
        self.load_started_at.is_some() && !self.has_ended
    }
}

impl ErrorWatch {
    pub(crate) fn new(config: &RuntimeConfig) -> Self {
        let project = config.file.project_dir();
        let logs = config.plan.nodes.iter().map(|_| StackTraceScanner::new(&project)).collect();
        Self {
            project,
            record: RefCell::new(Record { logs, ..Record::default() }),
            turn: config.plan.knobs.clients.one_at_a_time.then(Mutex::default),
            ended: Notify::new(),
            statuses: RefCell::default(),
        }
    }

    /// Waits until no other request is in progress, if the plan asks for that. The World already
    /// ensures it for all but the final requests.
    pub(crate) async fn take_turn(&self) -> Option<MutexGuard<'_, ()>> {
        Some(self.turn.as_ref()?.lock().await)
    }

    /// Begins the watch. The logs must have been scanned up to now.
    pub(crate) fn begin(&self) {
        let record = &mut *self.record.borrow_mut();
        for log in &mut record.logs {
            record.boot_exceptions.extend(log.traces().iter().map(exception_name));
            *log = StackTraceScanner::new(&self.project);
        }
        record.load_started_at = Some(Instant::now());

        // The ports have just been probed.
        record.disconnects_ms.push(0);
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.record.borrow().has_ended
    }

    pub(crate) fn end(&self) {
        let record = &mut *self.record.borrow_mut();
        let now_ms = record.now_ms();
        record.overdue.detect_hang(now_ms);
        record.has_ended = true;
        self.ended.notify_waiters();
    }

    pub(crate) async fn wait_for_end(&self) {
        if !self.has_ended() {
            self.ended.notified().await;
        }
    }

    /// Notes that a request's client has timed out. Returns a key if the request should stay open.
    pub(crate) fn record_overdue(
        &self,
        node: usize,
        request: &Value,
        submission: Submission,
    ) -> Option<u64> {
        let mut record = self.record.borrow_mut();
        let overdue = record.new_failure(node, request, submission);
        record.is_watching().then(|| record.overdue.add(overdue))
    }

    pub(crate) fn record_late_response(&self, key: u64) {
        let mut record = self.record.borrow_mut();
        if record.is_watching() {
            let now_ms = record.now_ms();
            record.overdue.record_response(key, now_ms);
        }
    }

    /// Returns whether only more time can show if the application has hung.
    pub(crate) fn may_have_hung(&self) -> bool {
        let mut record = self.record.borrow_mut();
        if !record.is_watching() {
            return false;
        }
        let now_ms = record.now_ms();
        record.overdue.detect_hang(now_ms);
        record.overdue.is_pending()
    }

    /// Counts the response that a client has received, even after the watch has ended.
    pub(crate) fn count_response(&self, request: &Value, status: Option<&HttpStatus>) {
        let key = (operation_of(request).to_owned(), status.map(|status| status.code));
        *self.statuses.borrow_mut().entry(key).or_default() += 1;
    }

    /// Ends the watch without any error, after a crash that is reported by itself.
    pub(crate) fn discard(&self) {
        let record = &mut *self.record.borrow_mut();
        if !record.has_ended {
            *record = Record { has_ended: true, ..Record::default() };
            self.ended.notify_waiters();
        }
    }

    pub(crate) fn scan_log(&self, node: usize, line: &str) {
        let mut record = self.record.borrow_mut();
        if !record.has_ended {
            let now_ms = record.now_ms();
            record.logs[node].scan_line(line, now_ms);
        }
    }

    /// Notes that a server has failed, and that its policy restarts it.
    pub(crate) fn record_crash(&self, node: usize) {
        let mut record = self.record.borrow_mut();
        if record.is_watching() {
            let since_ms = record.now_ms().saturating_sub(LOG_DELAY_MS);
            record.logs[node].record_crash(since_ms);
        }
    }

    pub(crate) fn record_stall(&self, stall_ms: u64) {
        self.record.borrow_mut().stall_ms = stall_ms;
    }

    pub(crate) fn record_disconnect(&self) {
        let mut record = self.record.borrow_mut();
        if record.is_watching() && record.disconnects_ms.len() < RECORDS_MAX {
            let now_ms = record.now_ms();
            record.disconnects_ms.push(now_ms);
        }
    }

    /// Notes the end of one attempt at a request.
    pub(crate) fn record_result(
        &self,
        node: usize,
        request: &Value,
        submission: Submission,
        error: Option<&Refusal>,
        status: Option<HttpStatus>,
    ) {
        let mut record = self.record.borrow_mut();
        if !record.is_watching() {
            return;
        }
        let operation = operation_of(request).to_owned();
        let sent_ms = record.ms_at(submission.at);
        let ended_ms = record.now_ms();
        if error.is_some_and(|error| error.code == code::TIMEOUT) {
            record.first_timeout_ms.get_or_insert(ended_ms);
        } else {
            record.responses += 1;
        }
        if error.is_none() {
            record.first_success_ms.entry(operation.clone()).or_insert(sent_ms);
        }
        record.rejections.record(&operation, status.as_ref());

        let kind = match &status {
            Some(_) if error.is_some_and(|error| error.code == BUG_CODE) => {
                FailureKind::UnexpectedStatus
            }
            Some(status) if status.code < 500 && (status.is_mapped || error.is_none()) => return,
            Some(status) if status.code < 500 => FailureKind::UnlistedStatus,
            Some(status) if status.is_mapped => FailureKind::ExpectedStatus,
            Some(_) => FailureKind::UnexpectedStatus,
            None if error.is_none_or(Refusal::is_definite) => return,
            None => FailureKind::Other,
        };
        let count = record.failure_counts.entry(kind).or_default();
        *count += 1;
        if *count <= RECORDS_MAX {
            let text = error.map(|error| error.text.clone()).unwrap_or_default();
            let history_ns = submission.history_ns;
            let failure = FailedRequest {
                node,
                operation,
                kind,
                status,
                text,
                history_ns,
                sent_ms,
                ended_ms,
            };
            match kind {
                FailureKind::UnlistedStatus => record.unlisted.push(failure),
                _ => record.failures.push(failure),
            }
        }
    }

    /// Notes that a request ended without a whole HTTP response, although it did not time out.
    pub(crate) fn record_broken_response(
        &self,
        node: usize,
        request: &Value,
        submission: Submission,
        error: &Refusal,
    ) {
        let mut record = self.record.borrow_mut();
        if record.is_watching() && record.unlisted.len() < RECORDS_MAX {
            let failure = record.new_failure(node, request, submission);
            record.unlisted.push(FailedRequest { text: error.text.clone(), ..failure });
        }
    }

    /// Returns whether every write of the load got a 4xx status that the mapping lacks.
    pub(crate) fn has_only_rejected_writes(&self, operations: &[OperationSpec]) -> bool {
        self.record.borrow().rejections.status_of_writes(operations).is_some()
    }

    /// Adds the mark [`REJECTED_WRITES`] if it applies. The final writes must have been made.
    pub(crate) fn report_rejected_writes(
        &self,
        operations: &[OperationSpec],
        observations: &mut Observations,
    ) {
        if observations.findings.iter().any(|finding| finding.code == REFUSES_WRITES)
            && let Some(status) = self.record.borrow().rejections.status_of_writes(operations)
        {
            observations.marks.push((REJECTED_WRITES.to_owned(), status));
        }
    }

    /// Adds a finding for each occurrence of an error. Those of one error are equal. The
    /// `followers` have refused requests from the start, so they may do that with any status.
    pub(crate) fn report(
        &self,
        config: &RuntimeConfig,
        followers: &[String],
        observations: &mut Observations,
    ) {
        let (plan, record) = (&config.plan, self.record.borrow());
        let is_refusal = |request: &FailedRequest| {
            request.status.is_some() && followers.contains(&plan.nodes[request.node])
        };
        assert!(record.has_ended, "a trace may be incomplete while the watch lasts");
        if plan.knobs.checks.fail_on_errors {
            observations.marks.push((RESPONSES_BEFORE_FAULTS.to_owned(), record.responses));
        }

        self.report_statuses(observations);

        let has_warmed_up = plan.knobs.servers.boot.is_some_and(|boot| !boot.is_cold);
        let unlisted = causes::find_unlisted_statuses(&record, has_warmed_up);
        let unlisted = unlisted.filter(|request| !is_refusal(request));
        observations.findings.extend(unlisted.map(|request| to_status_finding(request, config)));

        let mut known: Vec<Finding> = Vec::new();
        for error in causes::find_errors(&record, has_warmed_up) {
            if error.trace.is_none() && error.request.is_some_and(is_refusal) {
                continue;
            }
            let name = error.name();
            if let Some(first) = known.iter().find(|finding| finding.raw == name) {
                observations.findings.push(first.clone());
            } else if known.len() < ERRORS_MAX {
                if let Some(request) = error.request {
                    let mark = format!("{ERROR_REQUEST_PREFIX}{name}");
                    observations.marks.push((mark, request.history_ns));
                }
                let finding = to_finding(&error, name, plan);
                observations.findings.push(finding.clone());
                known.push(finding);
            }
        }
    }

    /// Adds the marks that count the responses, if the client speaks HTTP.
    fn report_statuses(&self, observations: &mut Observations) {
        let statuses = self.statuses.borrow();
        if statuses.keys().all(|(_, status)| status.is_none()) {
            return;
        }
        for ((operation, status), count) in statuses.iter() {
            let status = status.map_or_else(|| NO_STATUS.to_owned(), |code| code.to_string());
            observations.marks.push((format!("{RESPONSES_PREFIX}{operation} {status}"), *count));
        }
    }
}

fn operation_of(request: &Value) -> &str {
    request["type"].as_str().unwrap_or_default()
}

fn to_status_finding(request: &FailedRequest, config: &RuntimeConfig) -> Finding {
    let (operation, node) = (&request.operation, config.plan.nodes[request.node].clone());
    let Some(code) = request.status.as_ref().map(|status| status.code) else {
        let what = format!("the operation {operation} got a broken response");
        let help = format!(
            "read node-logs/{node}.log; if that is a regular outcome, add accept = \
             [\"{operation} got a broken response\"] to the file"
        );
        return new_finding(UNLISTED_STATUS, node, what, request.text.clone(), &help);
    };

    let what = format!("the operation {operation} got HTTP {code}, which its mapping lacks");
    let help = match config.file.settings.get("http") {
        Some(_) => format!(
            "add {code} = \"refused\" to the table http.{operation} if that is a regular outcome, \
             or {code} = \"bug\" if it is not"
        ),
        None => format!("if that is a regular outcome, add accept = [\"HTTP {code}\"] to the file"),
    };
    new_finding(UNLISTED_STATUS, node, what, request.text.clone(), &help)
}

fn to_finding(error: &ApplicationError<'_>, name: String, plan: &Plan) -> Finding {
    let node = &plan.nodes[error.node];
    let status = error.request.and_then(|request| request.status.as_ref());
    let operation = error.request.map_or("", |request| &request.operation);
    let exception = error.trace.map(|trace| trace.describe());

    let what = match (error.request, status, exception) {
        (None, _, exception) => {
            format!(
                "the node {node} logged an unhandled exception: {}",
                exception.unwrap_or_default()
            )
        }
        (Some(_), Some(status), Some(exception)) => {
            format!(
                "the operation {operation} got HTTP {}, and {node} logged {exception}",
                status.code
            )
        }
        (Some(_), None, Some(exception)) => {
            format!("the operation {operation} failed, and {node} logged {exception}")
        }
        (Some(request), _, None) => {
            format!(
                "the operation {operation} got {}",
                Vec::from_iter(request.text.split_whitespace()).join(" ")
            )
        }
    };
    let is_django = error.request.is_some_and(|request| request.text.contains(DJANGO_ERROR_TITLE));
    let advice = if is_django { DJANGO_ADVICE } else { "" };
    let help = match (error.trace, status) {
        (None, Some(status)) => format!(
            "no stack trace was found for it in the logs. {advice}If status {} is a regular \
             outcome, add it to the table http.{operation}",
            status.code
        ),
        (None, None) => {
            "look for a deadlock, such as requests that each wait for a second lock or \
                         connection; if the operation is meant to be this slow, raise --rpc-timeout"
                .to_owned()
        }
        _ => format!("node-logs/{node}.log has the stack trace"),
    };
    new_finding(APPLICATION_ERROR, node.clone(), what, name, &help)
}
