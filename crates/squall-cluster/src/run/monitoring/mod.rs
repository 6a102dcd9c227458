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
use squall_web::{Entry, Limits, Running, start_api_with_public};
use tokio::task::spawn_blocking;

pub use self::health::health_routes;
use self::health::{Probe, Unavailable, Vitals};
use crate::system::Contents;

/// The facts about a member that its status lacks.
pub(super) struct Subject {
    pub(super) data: PathBuf,
    pub(super) memory_limit: Option<u64>,
}

/// The listener and settings of the monitoring endpoints.
pub(super) struct Monitor {
    pub(super) listener: TcpListener,
    pub(super) entry: Entry,
    pub(super) subject: Subject,
    pub(super) contents: Arc<OnceLock<Box<dyn Contents>>>,
}

struct Watched {
    probe: Probe,
    subject: Subject,
    contents: Arc<OnceLock<Box<dyn Contents>>>,
}

impl Monitor {
    /// Serves the endpoints until the returned value is dropped.
    pub(super) fn serve(self, handle: Handle) -> std::io::Result<Running> {
        let Self { listener, entry, subject, contents } = self;
        let watched = Arc::new(Watched { probe: Probe::new(handle.clone()), subject, contents });
        let private = Router::new().route("/metrics", get(scrape)).with_state(watched);
        start_api_with_public(listener, (private, health_routes(handle)), Limits::default(), entry)
    }
}

async fn scrape(State(watched): State<Arc<Watched>>) -> Result<String, Unavailable> {
    let (vitals, peers) = watched.probe.ask(|it| Some((Vitals::of(it)?, peers(it)?))).await?;
    let contents = Arc::clone(&watched.contents);
    let gauges = spawn_blocking(move || contents.get().map(|it| it.gauges())).await;
    let gauges = gauges.ok().flatten().unwrap_or_default();
    Ok(metrics::text(&vitals, &peers, &watched.subject) + &metrics::gauges(&gauges))
}

/// Returns each member's name and, if it follows this member in some group, its lag.
fn peers(handle: &Handle) -> Option<Vec<(String, Option<u64>)>> {
    let members = handle.overview()?.list.members.into_iter();
    let mut peers: Vec<_> = members.map(|member| (member.name, None)).collect();
    let groups = crate::operations::status(handle).unwrap_or_default().groups;
    for (member, lag) in groups.into_iter().flat_map(|group| group.lags) {
        if let Some((_, sum)) = peers.get_mut(member.index()) {
            *sum.get_or_insert(0) += lag;
        }
    }
    Some(peers)
}
