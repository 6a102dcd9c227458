//! Routes for producers: adding, inspecting and canceling tasks.

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use squall_cluster::drain;
use squall_node::Refusal;
use squall_web::{Error, Json, Warnings};

use super::fields::WholeNumber;
use super::schedule::{RequestKind, check_execute_at};
use super::stats::task_counts;
use super::task::{self, Task};
use super::{AppState, expect_job, now_ms, parse_task_id, refusal_to_error, unexpected_response};
use crate::{Command, LeaseHolder, Put, Query, QueueResponse, Reason, Retry, Status, fingerprint};

/// Default number of attempts per task.
const DEFAULT_ATTEMPTS: u32 = 3;
/// Maximum length of a task type or idempotency key, in bytes.
const NAME_BYTES_MAX: usize = 200;

/// The request body of `POST /task`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NewTaskBody {
    #[serde(rename = "type", default)]
    kind: Value,
    payload: Option<Box<RawValue>>,
    priority: Option<String>,
    #[serde(alias = "execute_at", alias = "execute-at")]
    execute_at: Option<WholeNumber>,
    #[serde(alias = "max_retries", alias = "max-retries")]
    max_retries: Option<WholeNumber>,
    #[serde(alias = "idempotency_key", alias = "idempotency-key")]
    idempotency_key: Option<String>,
}

pub(super) async fn add_task(
    State(shop): State<AppState>,
    headers: HeaderMap,
    warnings: Warnings,
    squall_web::Query(parameters): squall_web::Query<Vec<(String, String)>>,
    Json(body): Json<Box<RawValue>>,
) -> Result<(StatusCode, Json<Value>), Error> {
    for (name, value) in &parameters {
        RequestKind::NewTask.check_field(name, value)?;
    }
    RequestKind::NewTask.check_headers(&headers)?;
    let wanted: NewTaskBody = RequestKind::NewTask.parse(&body, &warnings)?;
    let execute_at = wanted.execute_at.map(|WholeNumber(at)| at);
    if let Some(at) = execute_at {
        check_execute_at(at, now_ms())?;
    }

    let put = wanted.into_put(&headers, &shop)?;
    if drain::is_requested() {
        return Err(Error::new(StatusCode::SERVICE_UNAVAILABLE, "Draining"));
    }
    let answer = enqueue_task(&shop, put, execute_at).await.map_err(refusal_to_error)?;
    let QueueResponse::Put { id, is_repeated } = answer else {
        return Err(unexpected_response(&answer).into());
    };
    // The task is enqueued, so report success even if the statistics are unavailable.
    let stats = shop.query(Query::Total).await.map_or(Value::Null, |answer| task_counts(&answer));
    let mut response =
        json!({ "taskId": task::format_task_id(id), "message": "Task enqueued", "stats": stats });
    if is_repeated {
        response["duplicate"] = true.into();
    }
    Ok((StatusCode::ACCEPTED, Json(response)))
}

/// Enqueues a task. With an idempotency key, only an identical task counts as a duplicate.
async fn enqueue_task(
    shop: &AppState,
    put: Put,
    execute_at: Option<u64>,
) -> Result<QueueResponse, Refusal> {
    if !put.key.is_empty() {
        let options =
            format!("{} {} {}", put.priority, put.retry.attempts_max, execute_at.unwrap_or(0));
        let body = fingerprint::append(&put.body, &options).into();
        match shop.execute(Command::Put(Box::new(Put { body, ..put.clone() }))).await {
            // An older version may have stored the key without a fingerprint.
            Err(refusal) if Reason::from_refusal(&refusal) == Some(Reason::Conflict) => {}
            answer => return answer,
        }
    }
    shop.execute(Command::Put(Box::new(put))).await
}

/// Returns the milliseconds until a Unix time, so that a wrong clock starts no task early.
fn delay_until(unix_ms: u64) -> Result<u64, Refusal> {
    let now_ms = squall_tcp::earliest_unix_time()?.as_millis();
    Ok(unix_ms.saturating_sub(u64::try_from(now_ms).unwrap_or(u64::MAX)))
}

impl NewTaskBody {
    fn into_put(self, headers: &HeaderMap, shop: &AppState) -> Result<Put, Error> {
        let wrong = |text: &str| Error::new(StatusCode::BAD_REQUEST, text);
        let (Some(kind @ 1..), Some(payload)) = (self.kind.as_str().map(str::len), &self.payload)
        else {
            return Err(wrong("type and payload required"));
        };
        if let Err(error) = task::check_portable_json(payload.get().as_bytes()) {
            return Err(wrong(&format!("payload cannot be read by workers: {error}")));
        }
        let key = match headers.get("idempotency-key") {
            Some(key) => key.to_str().map_err(|_| wrong("Invalid idempotency key"))?.to_owned(),
            None => self.idempotency_key.unwrap_or_default(),
        };
        if kind.max(key.len()) > NAME_BYTES_MAX {
            return Err(wrong("type or idempotency key too long"));
        }
        let priority = self.priority.as_deref().unwrap_or("normal");
        let attempts_max = self
            .max_retries
            .map_or(DEFAULT_ATTEMPTS, |WholeNumber(n)| u32::try_from(n).unwrap_or(u32::MAX));
        if attempts_max == 0 {
            return Err(wrong(
                "maxRetries must be 1 or more, because it includes the first attempt",
            ));
        }
        let settings = shop.settings;
        Ok(Put {
            tube: shop.tube.to_owned(),
            priority: task::parse_priority(priority)
                .ok_or_else(|| wrong("priority must be high, normal or low"))?,
            delay_ms: self.execute_at.map_or(Ok(0), |WholeNumber(at)| delay_until(at))?,
            lease_ms: settings.lease_ms,
            body: payload.get().as_bytes().into(),
            kind: self.kind.as_str().unwrap_or_default().to_owned(),
            key,
            retry: Retry {
                attempts_max,
                backoff_ms: settings.backoff_ms,
                backoff_max_ms: settings.backoff_max_ms,
            },
            waiting_max: settings.waiting_max,
            bytes_max: settings.bytes_max,
        })
    }
}

pub(super) async fn get_task(
    State(shop): State<AppState>,
    Path(id): Path<String>,
) -> Result<Json<Task>, Error> {
    let answer = shop
        .query_through_log(Query::Job { id: parse_task_id(&id)? })
        .await
        .map_err(refusal_to_error)?;
    Ok(Json(Task::new(*expect_job(answer)?, now_ms())))
}

/// `DELETE /task/{id}`: cancels a task that is waiting or scheduled, or deletes a dead letter.
pub(super) async fn cancel_task(
    State(shop): State<AppState>,
    Path(id): Path<String>,
) -> Result<Json<Value>, Error> {
    let number = parse_task_id(&id)?;
    // No connection holds an HTTP task, so this never deletes a running one.
    match shop.execute(Command::Delete { id: number, by: LeaseHolder::Connection }).await {
        Ok(_) => Ok(Json(json!({ "taskId": id, "status": "deleted" }))),
        Err(refusal) if Reason::from_refusal(&refusal) == Some(Reason::NotFound) => {
            let status =
                expect_job(shop.query(Query::Job { id: number }).await.map_err(refusal_to_error)?)?
                    .status;
            let text =
                if status == Status::Completed { "Task is completed" } else { "Task is running" };
            Err(Error::new(StatusCode::CONFLICT, text))
        }
        Err(refusal) => Err(refusal_to_error(refusal)),
    }
}
