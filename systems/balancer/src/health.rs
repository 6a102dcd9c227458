//! Active health checks.

use std::sync::Arc;
use std::time::Duration;

use hyper::Request;
use hyper::header::{CONNECTION, HOST};
use hyper::http::uri::{Authority, PathAndQuery};
use squall_cluster::lock;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::backend::{Backend, Endpoint};
use crate::body::{Body, BoxError};
use crate::proxy::Proxy;
use crate::upstream::Upstream;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// A back end is down after this many failed checks in a row, and up after one success.
const FAILURES_MAX: u32 = 2;

/// The request that a health check sends. Without one, it only connects.
#[derive(Clone, Debug)]
pub(crate) struct HealthRequest {
    pub(crate) path: PathAndQuery,
    pub(crate) host: Option<Authority>,
}

pub(crate) async fn run_health_checks(proxy: Arc<Proxy>, check: Option<HealthRequest>) {
    loop {
        // Back ends that start together with the balancer get a moment, too.
        sleep(CHECK_INTERVAL).await;
        let mut checks = JoinSet::new();
        for backend in proxy.pool.backends() {
            backend.readmit_if_due();
            lock(&backend.idle).retain_mut(Upstream::is_idle);
            checks.spawn(update_health(backend, check.clone()));
        }
        checks.join_all().await;
    }
}

async fn update_health(backend: Arc<Backend>, check: Option<HealthRequest>) {
    let mut why = String::new();
    for _ in 0..FAILURES_MAX {
        why = match timeout(CHECK_TIMEOUT, probe_endpoint(&backend.endpoint, check.as_ref())).await
        {
            Ok(Ok(())) => return backend.mark_up(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the health check timed out".to_owned(),
        };
    }
    backend.mark_down(&why);
}

async fn probe_endpoint(
    endpoint: &Endpoint,
    check: Option<&HealthRequest>,
) -> Result<(), BoxError> {
    let mut upstream = Upstream::connect(&endpoint.addresses).await?;
    let Some(HealthRequest { path, host }) = check else { return Ok(()) };
    let host = host.as_ref().map_or(endpoint.target.address.as_str(), Authority::as_str);
    let request = Request::get(path.clone()).header(HOST, host).header(CONNECTION, "close");
    match upstream.send(request.body(Body::default())?, || false).await?.status() {
        status if status.as_u16() < 400 => Ok(()),
        status => Err(format!("{path} returned {status}").into()),
    }
}
