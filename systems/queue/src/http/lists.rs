//! Lists of pending and running tasks, and of dead letters (tasks that have failed too often).

use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use squall_node::Refusal;
use squall_replica::is_disk_full;
use squall_web::{Error, Json, Query};

use super::schedule::RequestKind;
use super::task::{self, Task};
use super::{AppState, expect_job, now_ms, parse_task_id, refusal_to_error, unexpected_response};
use crate::{
    Command, Job, LISTED_MAX, LeaseHolder, Query as Question, QueueResponse, Reason, Status,
};

/// Pagination parameters.
#[derive(Debug, Deserialize)]
pub(super) struct PageParams {
    #[serde(default = "default_limit")]
    limit: u64,
    /// The `next` value of the previous page.
    #[serde(default)]
    after: u64,
}

const fn default_limit() -> u64 {
    LISTED_MAX
}

/// Handles `GET /pending`.
pub(super) async fn list_pending(
    State(shop): State<AppState>,
    Query(PageParams { limit: most, after }): Query<PageParams>,
) -> Result<Json<TaskPage>, Error> {
    build_page(shop.query_through_log(Question::pending(shop.tube, after, most)).await, |job| {
        job.id
    })
}

/// Handles `GET /running`. Polling an idle queue adds nothing to the log.
pub(super) async fn list_running(
    State(shop): State<AppState>,
    Query(PageParams { limit: most, after }): Query<PageParams>,
) -> Result<Json<TaskPage>, Error> {
    let question = Question::Reserved { tube: shop.tube.to_owned(), after, most };
    let mut answer = shop.query(question.clone()).await;

    // Current times need a log entry. None can be written while the disks are full, but the clock
    // has then stopped.
    if matches!(&answer, Ok(QueueResponse::Jobs { jobs, .. }) if !jobs.is_empty()) {
        match shop.query_through_log(question).await {
            Err(refusal) if is_disk_full(&refusal) => {}
            current => answer = current,
        }
    }
    build_page(answer, |job| job.id)
}

/// Handles `GET /dlq`.
pub(super) async fn list_dead_letters(
    State(shop): State<AppState>,
    Query(PageParams { limit: most, after }): Query<PageParams>,
) -> Result<Json<TaskPage>, Error> {
    let question = Question::Buried { tube: shop.tube.to_owned(), after, most };
    build_page(shop.query_through_log(question).await, |job| job.buried)
}

/// One page of a list. Task payloads are written verbatim, without being parsed again.
#[derive(Debug, Serialize)]
pub(super) struct TaskPage {
    total: u64,
    tasks: Vec<Task>,
    /// The cursor for the next page.
    next: Option<u64>,
}

/// Builds a page from a response. `place` returns a job's position in the list.
fn build_page(
    answer: Result<QueueResponse, Refusal>,
    place: fn(&Job) -> u64,
) -> Result<Json<TaskPage>, Error> {
    match answer.map_err(refusal_to_error)? {
        QueueResponse::Jobs { total, jobs } => {
            let (next, now) = (jobs.last().map(place), now_ms());
            let tasks = jobs.into_iter().map(|job| Task::new(job, now)).collect();
            Ok(Json(TaskPage { total, tasks, next }))
        }
        other => Err(unexpected_response(&other).into()),
    }
}

/// Handles `DELETE /dlq/{id}`. Dead letters count toward the queue's size limit until they are
/// deleted.
pub(super) async fn delete_dead_letter(
    State(shop): State<AppState>,
    Path(id): Path<String>,
) -> Result<Json<Value>, Error> {
    let number = find_dead_letter(&shop, &id).await?;
    shop.execute(Command::Delete { id: number, by: LeaseHolder::Connection })
        .await
        .map_err(refusal_to_error)?;
    Ok(Json(json!({ "taskId": id, "status": "deleted" })))
}

pub(super) async fn requeue_dead_letter(
    State(shop): State<AppState>,
    Path(id): Path<String>,
    Json(body): Json<Box<RawValue>>,
) -> Result<Json<Value>, Error> {
    RequestKind::Retry.check_fields(&body)?;
    // A kick would also end the delay of a scheduled task.
    let number = find_dead_letter(&shop, &id).await?;
    shop.execute(Command::KickJob { id: number }).await.map_err(refusal_to_error)?;
    Ok(Json(json!({ "taskId": id, "status": task::status_name(Status::Ready) })))
}

/// Returns the job number of a task, or 404 if it is not a dead letter.
async fn find_dead_letter(shop: &AppState, id: &str) -> Result<u64, Error> {
    let answer = shop.query(Question::Job { id: parse_task_id(id)? }).await;
    let job = expect_job(answer.map_err(refusal_to_error)?)?;
    if job.status != Status::Buried {
        return Err(refusal_to_error(Reason::NotFound.into()));
    }
    Ok(job.id)
}
