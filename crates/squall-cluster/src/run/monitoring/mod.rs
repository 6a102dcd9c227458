//! `--metrics`: serves a member's metrics and health checks.

mod health;
mod metrics;

use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use squall_tcp::{Handle, Status};
use squall_web::{Entry, Limits, Running, start_api_with_public};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// A member whose event loop does not report its status within this time is unhealthy.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of threads that wait for a status. Further requests wait for one of them.
const WAITERS_MAX: usize = 4;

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
}

struct Watched {
    handle: Handle,
    subject: Subject,
    waiters: Arc<Semaphore>,
}

type Reply = Result<String, (StatusCode, String)>;

impl Monitor {
    /// Serves the endpoints until the returned value is dropped.
    pub(super) fn serve(self, handle: Handle) -> std::io::Result<Running> {
        let waiters = Arc::new(Semaphore::new(WAITERS_MAX));
        let watched = Arc::new(Watched { handle, subject: self.subject, waiters });
        let private = Router::new().route("/metrics", get(scrape)).with_state(Arc::clone(&watched));
        let public = Router::new().route("/healthz", get(live)).route("/readyz", get(ready));
        let routers = (private, public.with_state(watched));
        start_api_with_public(self.listener, routers, Limits::default(), self.entry)
    }
}

impl Watched {
    async fn status(&self) -> Result<Status, (StatusCode, String)> {
        self.ask(Handle::status).await
    }

    async fn ask<T: Send + 'static>(
        &self,
        question: fn(&Handle) -> Option<T>,
    ) -> Result<T, (StatusCode, String)> {
        let ask = async {
            let permit = Arc::clone(&self.waiters).acquire_owned().await.ok()?;
            let handle = self.handle.clone();
            // This blocks until the member's next turn, and keeps the permit until then.
            spawn_blocking(move || (question(&handle), permit).0).await.ok()?
        };
        let status = timeout(STATUS_TIMEOUT, ask).await.ok().flatten();
        status.ok_or_else(|| unavailable("the member is not responding"))
    }
}

fn unavailable(why: &str) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"))
}

async fn live(State(watched): State<Arc<Watched>>) -> Reply {
    watched.status().await.map(|_| "ok\n".to_owned())
}

async fn ready(State(watched): State<Arc<Watched>>) -> Reply {
    let obstacle = health::obstacle(&watched.status().await?.node);
    obstacle.map_or_else(|| Ok("ok\n".to_owned()), |why| Err(unavailable(why)))
}

async fn scrape(State(watched): State<Arc<Watched>>) -> Reply {
    let (status, peers) = watched.ask(|handle| Some((handle.status()?, peers(handle)?))).await?;
    Ok(metrics::text(&status, &peers, &watched.subject))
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
