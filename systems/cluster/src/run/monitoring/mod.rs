//! `--metrics`: serves a member's metrics and health checks.

mod divergence;
mod health;
pub(crate) mod inspector;
mod metrics;
mod recovery;

use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use squall_tcp::Handle;
use squall_web::{AccessControl, ServerHandle, start_monitoring};
use tokio::task::spawn_blocking;

pub use self::health::health_routes;
use self::health::{HealthCheckError, HealthProbe, HealthStatus};
pub use self::metrics::{format_process_metrics, format_request_metrics};
use crate::system::Contents;

/// The facts about a member that its status lacks.
pub(super) struct MemberResources {
    pub(super) data_dir: PathBuf,
    pub(super) memory_limit: Option<u64>,
}

/// The listener and settings of the monitoring endpoints.
pub(super) struct Monitor {
    pub(super) listener: TcpListener,
    pub(super) entry: AccessControl,
    pub(super) resources: MemberResources,
    pub(super) contents: Arc<OnceLock<Box<dyn Contents>>>,
}

struct MetricsState {
    probe: HealthProbe,
    resources: MemberResources,
    contents: Arc<OnceLock<Box<dyn Contents>>>,
}

impl Monitor {
    /// Serves the endpoints until the returned value is dropped.
    pub(super) fn serve(self, handle: Handle) -> std::io::Result<ServerHandle> {
        let Self { listener, entry, resources, contents } = self;
        let watched =
            Arc::new(MetricsState { probe: HealthProbe::new(handle.clone()), resources, contents });
        let private = Router::new().route("/metrics", get(scrape)).with_state(watched);
        start_monitoring(listener, (private, health_routes(handle)), entry)
    }
}

async fn scrape(State(watched): State<Arc<MetricsState>>) -> Result<String, HealthCheckError> {
    let (vitals, peers) =
        watched.probe.query(|it| Some((HealthStatus::collect(it)?, peer_lags(it)?))).await?;
    let statistics = watched.probe.query(Handle::statistics).await?;
    let requests = format_request_metrics(&[
        ("tcp", statistics.connections),
        ("http", squall_web::statistics()),
        ("internal", statistics.calls),
    ]);

    let contents = Arc::clone(&watched.contents);
    let gauges = spawn_blocking(move || contents.get().map(|it| it.gauges())).await;
    let gauges = gauges.ok().flatten().unwrap_or_default();
    Ok(metrics::format_metrics(&vitals, &peers, &watched.resources)
        + &requests
        + &metrics::format_gauges(&gauges))
}

/// Returns each member's name and, if it follows this member in some group, its lag.
fn peer_lags(handle: &Handle) -> Option<Vec<(String, Option<u64>)>> {
    let members = handle.overview()?.list.members.into_iter();
    let mut peers: Vec<_> = members.map(|member| (member.name, None)).collect();
    let groups = crate::operations::query_status(handle).unwrap_or_default().groups;
    for (member, lag) in groups.into_iter().flat_map(|group| group.lags) {
        if let Some((_, sum)) = peers.get_mut(member.index()) {
            *sum.get_or_insert(0) += lag;
        }
    }
    Some(peers)
}
