//! The queue's HTTP API, through which producers add tasks and workers take them. Bodies are JSON.
//!
//! ```text
//! POST /task              GET  /task/{id}         GET /stats       GET /status
//! POST /dequeue           POST /heartbeat/{id}    POST /complete/{id}    POST /fail/{id}
//! GET  /running           GET  /dlq               POST /dlq/{id}/requeue  GET /metrics
//! GET  /pending           DELETE /task/{id}       DELETE /dlq/{id}
//! ```
//!
//! A task is a [`Job`] in the `default` tube, so workers that use other protocols can also take it.
//! Times are in milliseconds since the Unix epoch, by the clock of the member that handles the
//! request.

mod settings;

mod fields;
mod task;

mod produce;
mod reports;
mod work;

mod lists;

mod figures;

use std::sync::Arc;
use std::time::SystemTime;

use axum::Router;
use axum::routing::{delete, get, post};
use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use squall_web::Error;
use tokio::sync::Semaphore;

use crate::door::Word;
use crate::{Answer, Command, Job, Query, Reason};

pub use self::settings::Settings;

/// The tube that holds HTTP tasks.
const TUBE: &str = "default";

/// State shared by all route handlers.
#[derive(Clone, Debug)]
struct AppState {
    node: MemberHandle<Word>,
    settings: Settings,
    /// One permit per byte of the reports that wait for disk space.
    kept_reports: Arc<Semaphore>,
}

/// Returns the routes for a member's web server.
pub fn routes(node: MemberHandle<Word>, settings: Settings) -> Router {
    Router::new()
        .route("/task", post(produce::add))
        .route("/task/{id}", get(produce::look).delete(produce::cancel))
        .route("/dequeue", get(work::take_next).head(work::refuse_head).post(work::take))
        .route("/heartbeat/{id}", post(work::heartbeat))
        .route("/complete/{id}", post(work::complete))
        .route("/fail/{id}", post(work::fail))
        .route("/pending", get(lists::pending))
        .route("/running", get(lists::running))
        .route("/dlq", get(lists::dead))
        .route("/dlq/{id}", delete(lists::delete))
        .route("/dlq/{id}/requeue", post(lists::requeue))
        .route("/stats", get(figures::stats))
        .route("/status", get(figures::status))
        .route("/metrics", get(figures::metrics))
        .with_state(AppState {
            node,
            settings,
            kept_reports: Arc::new(Semaphore::new(reports::KEPT_BYTES_MAX)),
        })
}

impl AppState {
    async fn change(&self, command: Command) -> Result<Answer, Refusal> {
        self.ask(Word::Command(command)).await
    }

    /// Runs a query through the log, so that ages and remaining times are current.
    async fn look(&self, query: Query) -> Result<Answer, Refusal> {
        self.change(Command::Look(query)).await
    }

    async fn query(&self, query: Query) -> Result<Answer, Refusal> {
        self.ask(Word::Query(query)).await
    }

    async fn ask(&self, word: Word) -> Result<Answer, Refusal> {
        match self.node.request(word).await? {
            Word::Answer(answer) => Ok(answer),
            other => Err(wrong(&other)),
        }
    }
}

/// Builds the error for a response of the wrong type. This indicates a bug, so the outcome of the
/// request is unknown.
fn wrong(answer: &impl std::fmt::Debug) -> Refusal {
    Refusal { code: code::CRASH, text: format!("unexpected response: {answer:?}") }
}

/// Converts a refusal from the queue into an HTTP error.
fn refused(refusal: Refusal) -> Error {
    use axum::http::StatusCode;
    match Reason::of(&refusal) {
        Some(Reason::NotFound) => Error::new(StatusCode::NOT_FOUND, "Task not found"),
        Some(Reason::Stale) => Error::new(StatusCode::CONFLICT, "Stale lease"),
        Some(Reason::Conflict) => {
            Error::new(StatusCode::CONFLICT, "Idempotency key used for another task")
        }
        Some(Reason::Full) => Error::new(StatusCode::TOO_MANY_REQUESTS, "Queue full"),
        None => refusal.into(),
    }
}

/// Parses the job number from a task id.
fn number(id: &str) -> Result<u64, Error> {
    let number = id.strip_prefix(task::ID).and_then(|number| number.parse().ok());
    number.ok_or_else(|| refused(Reason::NotFound.into()))
}

fn job(answer: Answer) -> Result<Box<Job>, Error> {
    match answer {
        Answer::Job(job) => Ok(job),
        other => Err(wrong(&other).into()),
    }
}

/// Returns the time in milliseconds since the Unix epoch.
fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |now| u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
}
