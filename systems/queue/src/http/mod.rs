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
//!
//! The routes for tasks also exist below `/samples`, with a separate tube. The demo load and the
//! demo workers use only those, so sample tasks and real tasks never reach each other's workers.

mod settings;

mod fields;
mod schedule;
mod task;

mod produce;
mod reports;
mod work;

mod lists;

mod stats;

use std::sync::Arc;

use axum::Router;
use axum::routing::{delete, get, post};
use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use squall_web::Error;
use tokio::sync::Semaphore;

use crate::service::ServiceMessage;
use crate::{Command, Job, Query, QueueResponse, Reason};

pub use self::settings::Settings;

/// The tube that holds HTTP tasks.
const TUBE: &str = "default";
/// The tube that holds sample tasks. The beanstalk protocol cannot name it, because of the colon.
pub(crate) const SAMPLE_TUBE: &str = "squall:samples";
/// The path below which the routes for tasks use [`SAMPLE_TUBE`].
pub(crate) const SAMPLES_PATH: &str = "/samples";

/// State shared by all route handlers.
#[derive(Clone, Debug)]
struct AppState {
    node: MemberHandle<ServiceMessage>,
    settings: Settings,
    /// The tube whose tasks the routes add, hand out and list.
    tube: &'static str,
    /// One permit per byte of the reports that wait for disk space.
    pending_report_permits: Arc<Semaphore>,
}

/// The routes, as `GET /` lists them.
pub(crate) const ROUTE_LIST: &[(&str, &str)] = &[
    ("POST /task", "add a task: {type, payload}"),
    ("GET /task/{id}", "show a task and its status"),
    ("DELETE /task/{id}", "cancel a task"),
    ("POST /dequeue", "lease the next task: {workerId}"),
    ("POST /heartbeat/{id}", "renew a lease: {lease}"),
    ("POST /complete/{id}", "report success: {lease, result}"),
    ("POST /fail/{id}", "report a failure: {lease, error}"),
    ("GET /pending", "list the waiting tasks"),
    ("GET /running", "list the leased tasks"),
    ("GET /dlq", "list the tasks that have failed permanently"),
    ("POST /dlq/{id}/requeue", "try such a task again"),
    ("DELETE /dlq/{id}", "delete such a task"),
    ("POST /samples/task", "add a sample task, which only the demo workers take"),
    ("GET /stats", "show the queue's statistics"),
    ("GET /metrics", "show them in Prometheus format"),
    ("GET /status", "show this member's view of the group"),
    ("GET /healthz", "check that this member is alive"),
    ("GET /readyz", "check that it can serve requests"),
];

/// Returns the routes for a member's web server.
pub fn routes(node: MemberHandle<ServiceMessage>, settings: Settings) -> Router {
    let pending_report_permits = Arc::new(Semaphore::new(reports::BUFFERED_BYTES_MAX));
    let real = AppState { node, settings, tube: TUBE, pending_report_permits };
    let samples = AppState { tube: SAMPLE_TUBE, ..real.clone() };
    task_routes()
        .route("/stats", get(stats::get_stats))
        .route("/status", get(stats::get_status))
        .route("/metrics", get(stats::get_metrics))
        .with_state(real)
        .nest(SAMPLES_PATH, task_routes().with_state(samples))
}

fn task_routes() -> Router<AppState> {
    Router::new()
        .route("/task", post(produce::add_task))
        .route("/task/{id}", get(produce::get_task).delete(produce::cancel_task))
        .route(
            "/dequeue",
            get(work::dequeue_by_query).head(work::reject_head_request).post(work::dequeue),
        )
        .route("/heartbeat/{id}", post(work::handle_heartbeat))
        .route("/complete/{id}", post(work::complete_task))
        .route("/fail/{id}", post(work::fail_task))
        .route("/pending", get(lists::list_pending))
        .route("/running", get(lists::list_running))
        .route("/dlq", get(lists::list_dead_letters))
        .route("/dlq/{id}", delete(lists::delete_dead_letter))
        .route("/dlq/{id}/requeue", post(lists::requeue_dead_letter))
}

impl AppState {
    async fn execute(&self, command: Command) -> Result<QueueResponse, Refusal> {
        self.call(ServiceMessage::Command(command)).await
    }

    /// Runs a query through the log, so that ages and remaining times are current.
    async fn query_through_log(&self, query: Query) -> Result<QueueResponse, Refusal> {
        self.execute(Command::Look(query)).await
    }

    async fn query(&self, query: Query) -> Result<QueueResponse, Refusal> {
        self.call(ServiceMessage::Query(query)).await
    }

    async fn call(&self, message: ServiceMessage) -> Result<QueueResponse, Refusal> {
        match self.node.request(message).await? {
            ServiceMessage::Answer(answer) => Ok(answer),
            other => Err(unexpected_response(&other)),
        }
    }
}

/// Builds the error for a response of the wrong type. This indicates a bug, so the outcome of the
/// request is unknown.
fn unexpected_response(answer: &impl std::fmt::Debug) -> Refusal {
    Refusal { code: code::CRASH, text: format!("unexpected response: {answer:?}") }
}

/// Converts a refusal from the queue into an HTTP error.
fn refusal_to_error(refusal: Refusal) -> Error {
    use axum::http::StatusCode;
    match Reason::from_refusal(&refusal) {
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
fn parse_task_id(id: &str) -> Result<u64, Error> {
    let number = id.strip_prefix(task::ID_PREFIX).and_then(|number| number.parse().ok());
    number.ok_or_else(|| refusal_to_error(Reason::NotFound.into()))
}

fn expect_job(answer: QueueResponse) -> Result<Box<Job>, Error> {
    match answer {
        QueueResponse::Job(job) => Ok(job),
        other => Err(unexpected_response(&other).into()),
    }
}

/// Returns the time in milliseconds since the Unix epoch.
fn now_ms() -> u64 {
    u64::try_from(squall_tcp::agreed_unix_time().as_millis()).unwrap_or(u64::MAX)
}
