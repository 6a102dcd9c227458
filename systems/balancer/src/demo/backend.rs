//! A demo back end, which responds with its name after an adjustable delay.

use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use axum::extract::State;
use axum::http::Uri;
use axum::http::header::CACHE_CONTROL;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::json;
use squall_cluster::{ChildArgs, Failure, Supervised, stop};
use squall_web::AccessControl;
use tokio::time::sleep;

pub(super) const DELAY_PATH: &str = "/delay";
pub(super) const DELAY_MS_MAX: u64 = 60_000;
const DEFAULT_DELAY_MS: u64 = 20;

struct Backend {
    name: String,
    delay_ms: AtomicU64,
    served: AtomicU64,
    /// Whether the link to the balancer is cut.
    is_cut: AtomicBool,
}

impl Backend {
    async fn wait_until_reachable(&self) {
        while self.is_cut.load(Relaxed) {
            sleep(Duration::from_millis(50)).await;
        }
    }
}

type BackendState = State<Arc<Backend>>;

pub(crate) fn run(name: &str, listener: TcpListener, child: &ChildArgs) -> Result<u8, Failure> {
    let (delay_ms, (served, is_cut)) = (AtomicU64::new(DEFAULT_DELAY_MS), Default::default());
    let backend = Arc::new(Backend { name: name.to_owned(), delay_ms, served, is_cut });
    let serve = async |State(backend): BackendState, uri: Uri| {
        backend.wait_until_reachable().await;
        sleep(Duration::from_millis(backend.delay_ms.load(Relaxed))).await;
        backend.served.fetch_add(1, Relaxed);
        ([(CACHE_CONTROL, "max-age=10")], Json(json!({"server": backend.name, "path": uri.path()})))
    };
    let delay = async |State(backend): BackendState| Json(backend.delay_ms.load(Relaxed));
    let set_delay = async |State(backend): BackendState, Json(ms): Json<u64>| {
        backend.delay_ms.store(ms.min(DELAY_MS_MAX), Relaxed);
    };
    let router = Router::new()
        .route(
            "/healthz",
            get(async |State(backend): BackendState| backend.wait_until_reachable().await),
        )
        .route(DELAY_PATH, get(delay).post(set_delay))
        .route("/", get(serve))
        .route("/{*path}", get(serve))
        .with_state(Arc::clone(&backend));
    let _server =
        squall_web::start_api(listener, router, crate::admin::LIMITS, AccessControl::default())?;
    child.attach(Box::new(BackendChild(backend)));
    stop::wait();
    Ok(0)
}

struct BackendChild(Arc<Backend>);

impl Supervised for BackendChild {
    fn status(&self) -> Option<String> {
        let node = json!({ "delay": format!("{} ms", self.0.delay_ms.load(Relaxed)) });
        let sent = json!({ super::BALANCER_NAME: self.0.served.load(Relaxed) });
        Some(json!({ "node": node, "sent": sent }).to_string())
    }

    fn deafen(&self, names: Vec<String>) {
        self.0.is_cut.store(names.iter().any(|name| name == super::BALANCER_NAME), Relaxed);
    }
}
