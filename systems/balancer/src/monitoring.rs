//! The balancer's Prometheus metrics and health checks, under the same names as a member's.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use squall_cluster::{format_process_metrics, format_request_metrics, lock, stop};
use squall_web::{AccessControl, ServerHandle};

use crate::backend::Backend;
use crate::cache::CacheStatus;
use crate::proxy::Proxy;

/// A metric of a `T`. It is a counter if its name ends with `_total`, and otherwise a gauge.
struct Metric<T> {
    name: &'static str,
    help: &'static str,
    value: fn(&T) -> u64,
}

const BACKEND_METRICS: [Metric<Backend>; 6] = [
    Metric {
        name: "squall_balancer_backend_up",
        help: "Whether the back end passes its health checks.",
        value: |backend| u64::from(backend.is_up.load(Relaxed)),
    },
    Metric {
        name: "squall_balancer_backend_ejected",
        help: "Whether the back end is ejected because its requests keep failing.",
        value: |backend| u64::from(backend.is_ejected.load(Relaxed)),
    },
    Metric {
        name: "squall_balancer_backend_draining",
        help: "Whether an operator has drained the back end.",
        value: |backend| u64::from(backend.is_draining.load(Relaxed)),
    },
    Metric {
        name: "squall_balancer_backend_in_flight",
        help: "Requests that the back end is serving.",
        value: |backend| backend.in_flight.load(Relaxed),
    },
    Metric {
        name: "squall_balancer_backend_requests_total",
        help: "Attempts to send a request to the back end.",
        value: |backend| backend.requests.load(Relaxed),
    },
    Metric {
        name: "squall_balancer_backend_failures_total",
        help: "Attempts whose connection failed or timed out.",
        value: |backend| backend.failures.load(Relaxed),
    },
];

const CACHE_METRICS: [Metric<CacheStatus>; 4] = [
    Metric {
        name: "squall_balancer_cache_hits_total",
        help: "Requests answered from the cache.",
        value: |cache| cache.hits,
    },
    Metric {
        name: "squall_balancer_cache_misses_total",
        help: "Lookups that found no fresh response.",
        value: |cache| cache.misses,
    },
    Metric {
        name: "squall_balancer_cache_keys",
        help: "Number of URLs in the cache.",
        value: |cache| cache.keys,
    },
    Metric {
        name: "squall_balancer_cache_bytes",
        help: "Approximate size of the cached responses.",
        value: |cache| cache.bytes,
    },
];

/// Serves `--metrics` until the returned value is dropped.
pub(crate) fn start(listener: TcpListener, proxy: &Arc<Proxy>) -> io::Result<ServerHandle> {
    squall_web::start_monitoring(listener, routes(proxy), AccessControl::default())
}

/// Returns the route of the metrics, and the public routes of the health checks.
pub(crate) fn routes(proxy: &Arc<Proxy>) -> (Router, Router) {
    let scrape = async |State(proxy): State<Arc<Proxy>>| format_metrics(&proxy);
    let ready = async |State(proxy): State<Arc<Proxy>>| match not_ready_reason(&proxy) {
        Some(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
        None => (StatusCode::OK, "ok\n".to_owned()),
    };

    let metrics = Router::new().route("/metrics", get(scrape));
    let checks = Router::new().route("/healthz", get(async || "ok\n")).route("/readyz", get(ready));
    (metrics.with_state(Arc::clone(proxy)), checks.with_state(Arc::clone(proxy)))
}

fn not_ready_reason(proxy: &Proxy) -> Option<&'static str> {
    if stop::is_requested() {
        return Some("the balancer is stopping");
    }

    // An ejected back end still gets requests if no other one is up.
    let is_available = |it: &Arc<Backend>| it.is_up.load(Relaxed) && !it.is_draining.load(Relaxed);
    if proxy.pool.backends().iter().any(is_available) {
        None
    } else {
        Some("no back end is available")
    }
}

fn format_metrics(proxy: &Proxy) -> String {
    let statistics = *lock(&proxy.statistics);
    let mut out = format_request_metrics(&[("http", statistics)]);
    out.push_str(&format_process_metrics());
    write_header(&mut out, "squall_ready", "Whether /readyz succeeds.");
    writeln!(out, "squall_ready {}", u8::from(not_ready_reason(proxy).is_none())).ok();

    let backends = proxy.pool.backends();
    for Metric { name, help, value } in BACKEND_METRICS {
        // `--to` may repeat a name, but a series must appear only once.
        let mut sums = BTreeMap::<String, u64>::new();
        for backend in &backends {
            *sums.entry(escape_label(&backend.endpoint.label)).or_default() += value(backend);
        }

        write_header(&mut out, name, help);
        for (label, sum) in sums {
            writeln!(out, "{name}{{backend=\"{label}\"}} {sum}").ok();
        }
    }

    if let Some(cache) = &proxy.cache {
        let status = cache.status();
        for Metric { name, help, value } in CACHE_METRICS {
            write_header(&mut out, name, help);
            writeln!(out, "{name} {}", value(&status)).ok();
        }
    }
    out
}

fn write_header(out: &mut String, name: &str, help: &str) {
    let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
    writeln!(out, "# HELP {name} {help}\n# TYPE {name} {kind}").ok();
}

/// The text format has only these three escapes, so `{:?}` would not do for arbitrary names.
fn escape_label(text: &str) -> String {
    text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n")
}
