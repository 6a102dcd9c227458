//! Lists of pending and running tasks, and of dead letters (tasks that have failed too often).

use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_node::Refusal;
use squall_web::{Error, Json, Query};

use super::task::{self, Task};
use super::{AppState, TUBE, job, now_ms, number, refused, wrong};
use crate::{Answer, By, Command, Job, LISTED_MAX, Query as Question, Reason, Status};

/// Pagination parameters.
#[derive(Debug, Deserialize)]
pub(super) struct Part {
    #[serde(default = "listed_max")]
    limit: u64,
    /// The `next` value of the previous page.
    #[serde(default)]
    after: u64,
}

const fn listed_max() -> u64 {
    LISTED_MAX
}

/// Handles `GET /pending`.
pub(super) async fn pending(
    State(shop): State<AppState>,
    Query(Part { limit: most, after }): Query<Part>,
) -> Result<Json<List>, Error> {
    listed(shop.look(Question::pending(TUBE, after, most)).await, |job| job.id)
}

/// Handles `GET /running`. Polling adds nothing to the log, because times are reported as of the
/// last change.
pub(super) async fn running(
    State(shop): State<AppState>,
    Query(Part { limit: most, after }): Query<Part>,
) -> Result<Json<List>, Error> {
    let question = Question::Reserved { tube: TUBE.to_owned(), after, most };
    listed(shop.query(question).await, |job| job.id)
}

/// Handles `GET /dlq`.
pub(super) async fn dead(
    State(shop): State<AppState>,
    Query(Part { limit: most, after }): Query<Part>,
) -> Result<Json<List>, Error> {
    let question = Question::Buried { tube: TUBE.to_owned(), after, most };
    listed(shop.look(question).await, |job| job.buried)
}

/// One page of a list. Task payloads are written verbatim, without being parsed again.
#[derive(Debug, Serialize)]
pub(super) struct List {
    total: u64,
    tasks: Vec<Task>,
    /// The cursor for the next page.
    next: Option<u64>,
}

/// Builds a page from a response. `place` returns a job's position in the list.
fn listed(answer: Result<Answer, Refusal>, place: fn(&Job) -> u64) -> Result<Json<List>, Error> {
    match answer.map_err(refused)? {
        Answer::Jobs { total, jobs } => {
            let (next, now) = (jobs.last().map(place), now_ms());
            let tasks = jobs.into_iter().map(|job| Task::new(job, now)).collect();
            Ok(Json(List { total, tasks, next }))
        }
        other => Err(wrong(&other).into()),
    }
}

/// Handles `DELETE /dlq/{id}`. Dead letters count toward the queue's size limit until they are
/// deleted.
pub(super) async fn delete(
    State(shop): State<AppState>,
    Path(id): Path<String>,
) -> Result<Json<Value>, Error> {
    let number = number(&id)?;
    let letter = job(shop.look(Question::Job { id: number }).await.map_err(refused)?)?;
    if letter.status != Status::Buried {
        return Err(refused(Reason::NotFound.into()));
    }
    shop.change(Command::Delete { id: number, by: By::Connection }).await.map_err(refused)?;
    Ok(Json(json!({ "taskId": id, "status": "deleted" })))
}

pub(super) async fn requeue(
    State(shop): State<AppState>,
    Path(id): Path<String>,
) -> Result<Json<Value>, Error> {
    shop.change(Command::KickJob { id: number(&id)? }).await.map_err(refused)?;
    Ok(Json(json!({ "taskId": id, "status": task::status(Status::Ready) })))
}
