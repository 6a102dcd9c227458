//! Active health checks.

use std::sync::Arc;
use std::time::Duration;

use hyper::Request;
use hyper::header::{CONNECTION, HOST};
use hyper::http::uri::PathAndQuery;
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

pub(crate) async fn run_health_checks(proxy: Arc<Proxy>, path: Option<PathAndQuery>) {
    loop {
        // Back ends that start together with the balancer get a moment, too.
        sleep(CHECK_INTERVAL).await;
        let mut checks = JoinSet::new();
        for backend in proxy.pool.backends() {
            backend.readmit_if_due();
            lock(&backend.idle).retain_mut(Upstream::is_idle);
            checks.spawn(update_health(backend, path.clone()));
        }
        checks.join_all().await;
    }
}

async fn update_health(backend: Arc<Backend>, path: Option<PathAndQuery>) {
    let mut why = String::new();
    for _ in 0..FAILURES_MAX {
        why = match timeout(CHECK_TIMEOUT, probe_endpoint(&backend.endpoint, path.as_ref())).await {
            Ok(Ok(())) => return backend.mark_up(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the health check timed out".to_owned(),
        };
    }
    backend.mark_down(&why);
}

async fn probe_endpoint(endpoint: &Endpoint, path: Option<&PathAndQuery>) -> Result<(), BoxError> {
    let mut upstream = Upstream::connect(&endpoint.addresses).await?;
    let Some(path) = path else { return Ok(()) };
    let host = &endpoint.target.address;
    let request = Request::get(path.clone()).header(HOST, host).header(CONNECTION, "close");
    match upstream.send(request.body(Body::default())?).await?.status() {
        status if status.as_u16() < 400 => Ok(()),
        status => Err(format!("{path} returned {status}").into()),
    }
}
