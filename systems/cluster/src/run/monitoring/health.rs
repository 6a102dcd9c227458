//! The health checks `/healthz` and `/readyz`.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use squall_node::liveness::LOADING_FIELD;
use squall_node::{Field, View};
use squall_tcp::{DiskCondition, Handle, Status};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::inspector::ReplicaHealth;

/// A member whose event loop does not report its status within this time is unhealthy.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of threads that wait for a status. Further requests wait for one of them.
const WAITERS_MAX: usize = 4;

/// A failed check: its status code and its reason.
pub(super) type HealthCheckError = (StatusCode, String);

/// Queries a member from an asynchronous server.
#[derive(Clone)]
pub(super) struct HealthProbe {
    handle: Handle,
    waiters: Arc<Semaphore>,
}

/// Everything that a member's readiness depends on.
#[derive(Default)]
pub(super) struct HealthStatus {
    pub(super) status: Status,
    pub(super) disk: DiskCondition,
    pub(super) replicas: ReplicaHealth,
}

/// Returns the routes `/healthz` and `/readyz` of a member. They reveal no data.
pub fn health_routes(handle: Handle) -> Router {
    let probe = HealthProbe::new(handle);
    let other = probe.clone();
    let live = async move || other.query(Handle::status).await.map(|_| "ok\n");
    let ready = async move || {
        let obstacle = probe.query(HealthStatus::collect).await?.not_ready_reason();
        obstacle.map_or(Ok("ok\n"), |why| Err(unavailable_error(why)))
    };
    Router::new().route("/healthz", get(live)).route("/readyz", get(ready))
}

fn unavailable_error(why: &str) -> HealthCheckError {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"))
}

impl HealthProbe {
    pub(super) fn new(handle: Handle) -> Self {
        Self { handle, waiters: Arc::new(Semaphore::new(WAITERS_MAX)) }
    }

    pub(super) async fn query<T: Send + 'static>(
        &self,
        question: fn(&Handle) -> Option<T>,
    ) -> Result<T, HealthCheckError> {
        let request = async {
            let permit = Arc::clone(&self.waiters).acquire_owned().await.ok()?;
            let handle = self.handle.clone();
            // This blocks until the member's next turn, and keeps the permit until then.
            spawn_blocking(move || (question(&handle), permit).0).await.ok()?
        };
        let status = timeout(STATUS_TIMEOUT, request).await.ok().flatten();
        status.ok_or_else(|| unavailable_error("the member is not responding"))
    }
}

impl HealthStatus {
    pub(super) fn collect(handle: &Handle) -> Option<Self> {
        let (me, roll_call) = (handle.overview()?.me, handle.cluster_health()?);
        let own = roll_call.members.get(me)?;
        let replicas = ReplicaHealth::from_peer_report(own).unwrap_or_default();
        let mut status = handle.status()?;
        // The node counts only the members that it cannot reach.
        for (name, field) in &mut status.node.fields {
            if let ("groups_without_majority", Field::Count(count)) = (&**name, field) {
                *count = replicas.groups_without_majority.max(*count);
            }
        }
        Some(Self { status, disk: own.disk, replicas })
    }

    /// Returns the reason why the member is not ready, if there is one. The text is public, so it
    /// names no member.
    pub(super) fn not_ready_reason(&self) -> Option<&'static str> {
        if self.disk == DiskCondition::Stalled {
            Some("the member's disk has stopped responding")
        } else if self.replicas.is_outvoted {
            Some("the member's data differs from that of the majority")
        } else {
            node_not_ready_reason(&self.status.node)
        }
    }
}

fn node_not_ready_reason(node: &View) -> Option<&'static str> {
    let field = |name: &str| node.fields.iter().find(|(it, _)| it == name).map(|(_, field)| field);
    let text = |name| match field(name) {
        Some(Field::Text(text)) => Some(text.as_str()),
        _ => None,
    };
    if field("stopping").is_some() {
        return Some("the member is stopping");
    }
    if text("role") == Some("recovering") || field("recovering").is_some() {
        return Some("the member is recovering from a lost disk");
    }
    if field("disk_failed") == Some(&Field::Flag(true)) {
        return Some("the member's disk has stopped responding, or is no longer mounted");
    }
    let loading = field(LOADING_FIELD).is_some().then_some("the member is still loading its data");
    // A member with many groups reports their number instead of a leader.
    match (field("groups_without_majority"), text("leader")) {
        (Some(Field::Count(0)), _) => loading,
        (Some(_), _) => Some("the member cannot reach a majority of every group"),
        (None, Some("")) => Some("the member has no known leader"),
        (None, Some(_)) => loading,
        (None, None) => Some("the member is starting"),
    }
}
