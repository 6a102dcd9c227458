//! Routes for workers: taking tasks and reporting their outcomes.

use axum::extract::{Path, State};
use axum::http::header::{ACCEPT, ALLOW};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::code;
use squall_web::{Error, Json, Warnings};

use super::fields::{NameList, WholeNumber};
use super::schedule::RequestKind;
use super::task::{self, Task};
use super::{
    AppState, Settings, expect_job, now_ms, parse_task_id, refusal_to_error, unexpected_response,
};
use crate::service::ServiceMessage;
use crate::{Command, Job, LeaseHolder, Query, QueueResponse, Reason, Reserve, Retry, Status};

/// Maximum lease duration (one day).
pub(super) const LEASE_MS_MAX: u64 = 24 * 60 * 60 * 1_000;
/// Maximum time that one request waits for a task.
const WAIT_MS_MAX: u64 = 60_000;
/// Maximum number of task types that a worker can request.
const TYPES_MAX: usize = 100;
/// Maximum number of characters stored of an error message.
const ERROR_CHARS_MAX: usize = 1_000;

/// The request body of `POST /dequeue`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DequeueBody {
    #[serde(alias = "worker_id", alias = "worker-id", alias = "workerID")]
    worker_id: String,
    types: Option<NameList>,
    #[serde(rename = "type")]
    kind: Option<NameList>,
    #[serde(alias = "lease_ms", alias = "lease-ms")]
    lease_ms: WholeNumber,
    #[serde(alias = "wait_ms", alias = "wait-ms")]
    wait_ms: WholeNumber,
}

/// `GET /dequeue`, with the fields of the body as query parameters. It changes the queue, so
/// requests that a browser makes on its own are refused.
pub(super) async fn dequeue_by_query(
    state: State<AppState>,
    headers: HeaderMap,
    warnings: Warnings,
    squall_web::Query(query): squall_web::Query<Vec<(String, String)>>,
) -> Result<Response, Error> {
    let header = |name| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
    if matches!(header("sec-fetch-site"), "cross-site" | "same-site")
        || !matches!(header("sec-fetch-dest"), "" | "empty" | "document")
        || ["sec-purpose", "purpose"].iter().any(|name| header(name).contains("prefetch"))
        || header(ACCEPT.as_str()).starts_with("image/")
    {
        return Err(Error::new(StatusCode::FORBIDDEN, "Use POST /dequeue to take a task"));
    }
    let (mut fields, mut types) = (SortedMap::new(), Vec::new());
    for (name, value) in query {
        match &*name {
            "type" | "types" => types.extend(value.split(',').map(Value::from)),
            _ => drop(fields.insert(name, Value::from(value))),
        }
    }
    fields.insert("types".to_owned(), types.into());
    let wanted = warnings.deserialize(json!(fields)).map_err(|error| {
        Error::new(StatusCode::BAD_REQUEST, "Invalid query").with_field("detail", error.to_string())
    })?;
    dequeue(state, Json(wanted)).await
}

/// Rejects `HEAD /dequeue`, which would otherwise take a task and discard it.
pub(super) async fn reject_head_request() -> impl IntoResponse {
    (StatusCode::METHOD_NOT_ALLOWED, [(ALLOW, "GET, POST")])
}

pub(super) async fn dequeue(
    State(shop): State<AppState>,
    Json(wanted): Json<DequeueBody>,
) -> Result<Response, Error> {
    let kinds: Vec<String> =
        wanted.types.into_iter().chain(wanted.kind).flat_map(Vec::from).collect();
    if kinds.len() > TYPES_MAX {
        return Err(Error::new(StatusCode::BAD_REQUEST, "Too many types"));
    }
    let reserve = Reserve {
        tubes: vec![shop.tube.to_owned()],
        kinds,
        lease_ms: wanted.lease_ms.0.min(LEASE_MS_MAX),
        worker: Some(wanted.worker_id),
    }
    .with_full_search();
    let wait_ms = wanted.wait_ms.0.min(WAIT_MS_MAX);
    match shop.call(ServiceMessage::Wait { wanted: reserve, wait_ms, held: Vec::new() }).await {
        Ok(answer) => Ok(Json(Task::new(*expect_job(answer)?, now_ms())).into_response()),
        Err(refusal) if refusal.code == code::NOT_YET => Ok(StatusCode::NO_CONTENT.into_response()),
        Err(refusal) => Err(refusal_to_error(refusal)),
    }
}

/// A worker's report: a completion, failure or heartbeat.
#[derive(Debug, Deserialize)]
pub(super) struct WorkerReport {
    /// The lease token, or the whole lease object as the worker received it.
    #[serde(default)]
    lease: Value,
    #[serde(default, alias = "leaseToken", alias = "lease_token")]
    token: Value,
    /// Identifies the worker if the report has no lease.
    #[serde(default, rename = "workerId", alias = "worker_id", alias = "worker-id")]
    #[serde(alias = "workerID")]
    worker_id: Value,
    result: Option<Box<RawValue>>,
    #[serde(default)]
    error: Value,
}

impl WorkerReport {
    /// Returns the lease on job `id` that the report refers to.
    async fn lease_holder(&self, shop: &AppState, id: u64) -> Result<LeaseHolder, Error> {
        let lease = if self.lease.is_null() { &self.token } else { &self.lease };
        let token = lease.get("token").unwrap_or(lease);
        match WholeNumber::from_json(token) {
            Some(WholeNumber(token)) => Ok(LeaseHolder::Token(token)),
            None if !token.is_null() => Err(Error::new(StatusCode::BAD_REQUEST, "Invalid lease")),
            None if shop.settings.requires_lease => {
                Err(Error::new(StatusCode::PRECONDITION_REQUIRED, "Lease required"))
            }
            None => {
                // The command carries the token, so it fails if the lease changes hands meanwhile.
                let job = shop.query(Query::Job { id }).await.map_err(refusal_to_error)?;
                self.infer_token(&*expect_job(job)?).map(LeaseHolder::Token)
            }
        }
    }

    /// Returns the token of a job's latest lease, unless this report may be from an earlier one.
    fn infer_token(&self, job: &Job) -> Result<u64, Error> {
        let name = self.worker_id.as_str().filter(|name| !name.is_empty());
        match name.filter(|_| !job.worker.is_empty()) {
            Some(name) if name == job.worker => Ok(job.token),
            Some(_) => Err(refusal_to_error(Reason::Stale.into())),
            // No earlier lease has expired, so every other worker has ended its own attempt.
            None if job.counts.reserves <= 1 || job.counts.timeouts == 0 => Ok(job.token),
            None => Err(Error::new(StatusCode::CONFLICT, "Lease required").with_field(
                "detail",
                "an earlier lease on this task has expired, so send the lease from /dequeue",
            )),
        }
    }
}

pub(super) async fn handle_heartbeat(
    State(shop): State<AppState>,
    Path(id): Path<String>,
    Json(report): Json<WorkerReport>,
) -> Result<Json<Value>, Error> {
    let id = parse_task_id(&id)?;
    let touch = Command::Touch { id, by: report.lease_holder(&shop, id).await? };
    match shop.execute(touch).await.map_err(refusal_to_error)? {
        QueueResponse::Touched { lease_ms } => {
            Ok(Json(json!({ "expiresAt": now_ms().saturating_add(lease_ms) })))
        }
        other => Err(unexpected_response(&other).into()),
    }
}

pub(super) async fn complete_task(
    State(shop): State<AppState>,
    Path(id): Path<String>,
    Json(report): Json<WorkerReport>,
) -> Result<Json<Value>, Error> {
    let number = parse_task_id(&id)?;
    let by = report.lease_holder(&shop, number).await?;
    let result = report.result.as_ref().map_or("null", |result| result.get()).as_bytes().into();
    shop.complete(number, by, result).await?;
    Ok(Json(json!({ "taskId": id, "status": task::status_name(Status::Completed) })))
}

pub(super) async fn fail_task(
    State(shop): State<AppState>,
    Path(id): Path<String>,
    warnings: Warnings,
    Json(body): Json<Box<RawValue>>,
) -> Result<Json<Value>, Error> {
    let report: WorkerReport = RequestKind::Retry.parse(&body, &warnings)?;
    let id = parse_task_id(&id)?;
    let by = report.lease_holder(&shop, id).await?;
    let error = match report.error {
        Value::String(text) => text,
        Value::Null => String::new(),
        other => other.to_string(),
    };
    let error = error.chars().take(ERROR_CHARS_MAX).collect();
    let job = expect_job(shop.query(Query::Job { id }).await.map_err(refusal_to_error)?)?;
    let command = if job.retry == Retry::default() {
        // A beanstalk job has no retry policy; its clients specify a delay on release. Without a
        // delay, the job would go straight back to the front of the queue and be retried endlessly.
        let Settings { backoff_ms, backoff_max_ms, .. } = shop.settings;
        let usual = Retry { attempts_max: 0, backoff_ms, backoff_max_ms };
        let delay_ms = usual.backoff_max_ms(job.counts.failures);
        Command::Release { id, by, priority: job.priority, delay_ms }
    } else {
        Command::Fail { id, by, error }
    };
    match shop.execute(command).await.map_err(refusal_to_error)? {
        QueueResponse::Failed { status, failures, delay_ms } => {
            let mut response = json!({ "status": task::status_name(status), "retries": failures });
            if status != Status::Buried {
                response["nextAttemptAt"] = now_ms().saturating_add(delay_ms).into();
            }
            Ok(Json(response))
        }
        other => Err(unexpected_response(&other).into()),
    }
}
