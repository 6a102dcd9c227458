//! The admin API: status, metrics, draining and purging.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use serde_json::{Value, json};
use squall_web::{AccessControl, Error, Json, Limits, ServerHandle};

use crate::backend::{Backend, Endpoint};
use crate::proxy::Proxy;

pub(crate) const LIMITS: Limits = Limits { body_bytes: 64 << 10 };

type AdminState = State<Arc<Proxy>>;

pub(crate) fn start(listener: TcpListener, proxy: Arc<Proxy>) -> io::Result<ServerHandle> {
    let index = squall_web::route_index(&[
        ("GET /status", "list the back ends and their states"),
        ("POST /drain/{name}", "stop sending new requests to a back end"),
        ("POST /resume/{name}", "send requests to it again"),
        ("POST /purge", "remove responses from the cache"),
        ("GET /metrics", "show the counters in Prometheus format"),
        ("GET /healthz", "check that the balancer is alive"),
        ("GET /readyz", "check that it has a back end for requests"),
    ]);
    let router = index
        .route("/status", get(async |State(proxy): AdminState| Json(status(&proxy))))
        .route("/drain/{name}", post(async |proxy, name| set_draining(proxy, name, true)))
        .route("/resume/{name}", post(async |proxy, name| set_draining(proxy, name, false)))
        .route("/purge", post(purge));

    let (metrics, checks) = crate::monitoring::routes(&proxy);
    let routers = (router.with_state::<()>(proxy).merge(metrics), checks);
    squall_web::start_api_with_public(listener, routers, LIMITS, AccessControl::default())
}

fn backend_to_json(backend: &Backend) -> Value {
    let state = match (backend.is_draining.load(Relaxed), backend.is_healthy()) {
        (true, _) => "draining",
        (false, true) => "up",
        (false, false) => "down",
    };
    let Endpoint { target, addresses, .. } = &backend.endpoint;
    json!({
        "name": target.name,
        "address": target.address,
        "resolved": addresses.first(),
        "state": state,
        "ejected": backend.is_ejected.load(Relaxed),
        "in_flight": backend.in_flight.load(Relaxed),
        "requests": backend.requests.load(Relaxed),
        "failures": backend.failures.load(Relaxed),
    })
}

fn status(proxy: &Proxy) -> Value {
    let backends: Vec<_> = proxy.pool.backends().iter().map(|it| backend_to_json(it)).collect();
    json!({ "backends": backends, "cache": proxy.cache.as_ref().map(|cache| cache.status()) })
}

fn set_draining(
    State(proxy): AdminState,
    Path(name): Path<String>,
    is_draining: bool,
) -> Result<Json<Value>, Error> {
    let backends = proxy.pool.set_draining(&name, is_draining);
    let backends = backends.ok_or_else(|| Error::new(StatusCode::NOT_FOUND, "No such back end"))?;
    let absent = || json!({ "name": name, "state": "down" });
    let mut reply = backends.first().map_or_else(absent, |backend| backend_to_json(backend));
    reply["in_flight"] = backends.iter().map(|it| it.in_flight.load(Relaxed)).sum::<u64>().into();
    Ok(Json(reply))
}

#[derive(serde::Deserialize)]
struct PurgeRequest {
    path: Option<String>,
    prefix: Option<String>,
}

async fn purge(
    State(proxy): AdminState,
    Json(purge): Json<PurgeRequest>,
) -> Result<Json<Value>, Error> {
    let Some(cache) = &proxy.cache else {
        return Err(Error::new(StatusCode::CONFLICT, "There is no cache; start with --cache"));
    };
    let ((Some(text), None) | (None, Some(text))) = (&purge.path, &purge.prefix) else {
        return Err(Error::new(StatusCode::BAD_REQUEST, "Give either \"path\" or \"prefix\""));
    };
    if !text.starts_with('/') {
        return Err(Error::new(StatusCode::BAD_REQUEST, "A path must start with /"));
    }
    let purged = cache.purge(&|target| match purge.path {
        // A path covers all its queries.
        Some(_) => target == text || target.split('?').next() == Some(text),
        None => target.starts_with(text),
    });
    Ok(Json(json!({ "purged": purged })))
}
