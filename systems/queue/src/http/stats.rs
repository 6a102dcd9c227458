//! Statistics and metrics, for operators and monitoring tools.

use std::fmt::Write;

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use serde_json::{Value, json};
use squall_node::{Refusal, code};
use squall_web::{Error, Json};

use super::{AppState, refusal_to_error, unexpected_response};
use crate::{Query, QueueResponse};

/// Returns the number of tasks in each state, or null if `answer` does not hold statistics.
pub(super) fn task_counts(answer: &QueueResponse) -> Value {
    let QueueResponse::Tube(tube) = answer else { return Value::Null };
    json!({
        "pending": tube.ready + tube.delayed,
        "processing": tube.reserved,
        "completed": tube.completed,
        "failed": tube.buried,
        "scheduled": tube.delayed,
        "expiredLeases": tube.timeouts,
    })
}

pub(super) async fn get_stats(State(shop): State<AppState>) -> Result<Json<Value>, Error> {
    let answer = shop.query(Query::Total).await.map_err(refusal_to_error)?;
    Ok(Json(task_counts(&answer)))
}

/// Returns this member's view of itself and the group.
pub(super) async fn get_status(State(shop): State<AppState>) -> Result<impl IntoResponse, Error> {
    let status = shop.node.status().await.ok_or_else(|| {
        let text = "the member has stopped".to_owned();
        Refusal { code: code::TEMPORARILY_UNAVAILABLE, text }
    })?;
    let mut node = String::new();
    status.node.write_json(&mut node);
    Ok(([(CONTENT_TYPE, "application/json")], format!("{{{node}}}")))
}

/// Returns metrics in the Prometheus text format.
pub(super) async fn get_metrics(State(shop): State<AppState>) -> Result<String, Error> {
    let answer = shop.query(Query::Total).await.map_err(refusal_to_error)?;
    let QueueResponse::Tube(tube) = answer else { return Err(unexpected_response(&answer).into()) };
    // The age needs the current time, and so a log entry. It is omitted while none can be written.
    let age_ms = match tube.ready {
        0 => Some(0),
        _ => match shop.query_through_log(Query::oldest_ready()).await {
            Ok(QueueResponse::Jobs { jobs, .. }) => {
                Some(jobs.first().map_or(0, |job| job.age_ms.saturating_sub(job.delay_ms)))
            }
            _ => None,
        },
    };
    let help = "Age of the oldest task that is waiting for a worker, without its delay.";
    let age = age_ms.map(|ms| ("oldest_ready_age_seconds", ms / 1_000, help));
    let mut text = String::new();
    for (name, value, help) in [
        ("ready", tube.ready, "Tasks that are waiting for a worker."),
        ("scheduled", tube.delayed, "Tasks that are waiting for their start time or a retry."),
        ("processing", tube.reserved, "Tasks that are leased to a worker."),
        ("failed", tube.buried, "Tasks in the dead-letter queue."),
        ("puts_total", tube.puts, "Tasks that were accepted."),
        ("completed_total", tube.completed, "Tasks that were completed."),
        ("expired_leases_total", tube.timeouts, "Leases that expired."),
    ]
    .into_iter()
    .chain(age)
    {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        let name = format!("squall_queue_{name}");
        writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}")
            .expect("writing to a string cannot fail");
    }
    Ok(text)
}
