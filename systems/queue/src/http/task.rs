//! Tasks: the HTTP representation of jobs.

use serde::Serialize;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

use super::SAMPLE_TUBE;
use crate::{Job, Status};

/// Prefix of task ids.
pub(super) const ID_PREFIX: &str = "task-";

/// Named priorities and their numeric values in other protocols. Lower values are served first.
const PRIORITIES: [(&str, u32); 3] = [("high", 512), ("normal", 1_024), ("low", 2_048)];

/// Returns the numeric value of a named priority, or `None` if the name is unknown.
pub(super) fn parse_priority(name: &str) -> Option<u32> {
    PRIORITIES.iter().find(|(known, _)| *known == name).map(|(_, number)| *number)
}

/// Returns the closest named priority that is no more urgent than `number`.
fn priority_name(number: u32) -> &'static str {
    let known = PRIORITIES.iter().find(|(_, known)| number <= *known);
    known.map_or("low", |(name, _)| name)
}

/// A task.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Task {
    id: String,
    #[serde(rename = "type")]
    kind: String,
    payload: Box<RawValue>,
    #[serde(rename = "sample", skip_serializing_if = "std::ops::Not::not")]
    is_sample: bool,
    status: &'static str,
    created_at: u64,
    retries: u32,
    max_retries: u32,
    priority: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    execute_at: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_attempt_at: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<Lease>,
    #[serde(skip_serializing_if = "String::is_empty")]
    idempotency_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "String::is_empty")]
    error: String,
}

/// A worker's lease on a task. Later leases on the same task have higher tokens.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Lease {
    token: u64,
    attempt: u32,
    worker_id: String,
    expires_at: u64,
}

/// Returns the task id for a job number.
pub(super) fn format_task_id(number: u64) -> String {
    format!("{ID_PREFIX}{number}")
}

/// Converts bytes to JSON. Bodies from other protocols may be arbitrary and become strings, as does
/// valid JSON that common parsers reject, such as lone surrogates or very deep nesting.
fn bytes_to_json(bytes: &[u8]) -> Box<RawValue> {
    check_portable_json(bytes).and_then(|()| serde_json::from_slice(bytes)).unwrap_or_else(|_| {
        to_raw_value(&String::from_utf8_lossy(bytes)).expect("a string always serializes")
    })
}

/// Checks that typical JSON parsers can read these bytes.
///
/// # Errors
/// Returns the parse error if they cannot.
pub(super) fn check_portable_json(bytes: &[u8]) -> Result<(), serde_json::Error> {
    serde_json::from_slice::<Value>(bytes).map(drop)
}

/// Returns the name of a status in the HTTP API.
pub(super) const fn status_name(status: Status) -> &'static str {
    match status {
        Status::Ready | Status::Delayed => "pending",
        Status::Reserved => "processing",
        Status::Completed => "completed",
        Status::Buried => "failed",
    }
}

impl Task {
    /// Converts a job to a task, computing timestamps relative to `now_ms`.
    pub(super) fn new(job: Job, now_ms: u64) -> Self {
        let failures = job.counts.failures;
        let later = (job.status == Status::Delayed).then(|| now_ms.saturating_add(job.left_ms));
        let lease = (job.status == Status::Reserved).then(|| Lease {
            token: job.token,
            attempt: failures + 1,
            worker_id: job.worker,
            expires_at: now_ms.saturating_add(job.left_ms),
        });
        Self {
            id: format_task_id(job.id),
            kind: job.kind,
            payload: bytes_to_json(&job.body),
            is_sample: job.tube == SAMPLE_TUBE,
            status: status_name(job.status),
            created_at: now_ms.saturating_sub(job.age_ms),
            retries: failures,
            max_retries: job.retry.attempts_max,
            priority: priority_name(job.priority),
            execute_at: later.filter(|_| failures == 0),
            next_attempt_at: later.filter(|_| failures > 0),
            lease,
            idempotency_key: job.key,
            result: (job.status == Status::Completed).then(|| bytes_to_json(&job.result)),
            error: job.error,
        }
    }
}
