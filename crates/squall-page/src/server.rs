//! The page's web server.
//!
//! ```text
//! GET  /       the page                          GET /ui/…  its assets
//! GET  /rows   new rows since the last poll: ?branch=…&rows=…&until=…
//! POST /act    {"at": µs or null, "words": "kill n2"}, with the key in x-squall-key
//! ```

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Router, middleware};
use serde::Deserialize;
use squall_web::Limits;

use super::{PollRequest, Port, SourceHandle, assets};
use squall_terminal::exit::Failure;

/// The default port.
const DEFAULT_PORT: u16 = 7_777;
/// The number of consecutive ports to try, starting at the default.
const PORT_ATTEMPTS_MAX: u16 = 100;
/// Maximum size of a command request, in bytes.
const COMMAND_BYTES_MAX: usize = 64 << 10;
/// The header that carries the access key, which is required to change the run.
const KEY_HEADER: &str = "x-squall-key";

#[derive(Debug)]
struct ServerState {
    source: SourceHandle,
    /// The access key, which is required to change the run.
    key: String,
}

impl ServerState {
    /// Returns whether a request carries the access key.
    fn is_authorized(&self, headers: &HeaderMap) -> bool {
        headers.get(KEY_HEADER).is_some_and(|key| key.as_bytes() == self.key.as_bytes())
    }
}

/// Serves the page on localhost from a new thread. Returns its URL, including the access key.
pub fn serve(port: Port, source: SourceHandle) -> Result<String, Failure> {
    serve_with_panel(port, source, None)
}

/// Like [`serve`], with the script and the style sheet of a system's own panel.
pub fn serve_with_panel(
    port: Port,
    source: SourceHandle,
    panel: Option<(&'static str, &'static str)>,
) -> Result<String, Failure> {
    let listener = listen(port)?;
    let address = listener.local_addr()?;
    let key = generate_key()?;
    let url = format!("http://{address}/?key={key}");
    let site = Arc::new(ServerState { source, key });
    squall_web::start(
        listener,
        router(site, panel.unwrap_or_default()),
        Limits { body_bytes: COMMAND_BYTES_MAX },
    )?
    .detach();
    Ok(url)
}

/// Generates a random, unguessable access key.
pub fn generate_key() -> Result<String, Failure> {
    let mut key = [0; 16];
    getrandom::fill(&mut key).map_err(|error| Failure::environment(error.to_string()))?;
    let key = data_encoding::HEXLOWER.encode(&key);
    squall_terminal::secrets::show_page_key(&key);
    Ok(key)
}

/// Binds the port of a page on the loopback interface.
pub fn listen(port: Port) -> Result<TcpListener, Failure> {
    let bind = |port: u16| TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
    match port {
        Port::Exactly(port) => bind(port).map_err(|error| {
            Failure::environment(format!(
                "cannot serve the page on port {port}: {error}; --page 0 picks any free port"
            ))
        }),
        Port::Usual => {
            let mut ports = DEFAULT_PORT..DEFAULT_PORT + PORT_ATTEMPTS_MAX;
            ports.find_map(|port| bind(port).ok()).ok_or_else(|| {
                Failure::environment(format!("cannot find a free port at or above {DEFAULT_PORT}"))
            })
        }
    }
}

fn router(site: Arc<ServerState>, (script, style): (&'static str, &'static str)) -> Router {
    Router::new()
        .route(
            "/panel.js",
            get(move || async move { ([("content-type", "text/javascript")], script) }),
        )
        .route("/panel.css", get(move || async move { ([("content-type", "text/css")], style) }))
        .route("/", get(assets::serve_index))
        .route("/ui/{name}", get(assets::serve_asset))
        .route("/rows", get(handle_poll))
        .route("/act", post(handle_command))
        .layer(middleware::from_fn(guard_request))
        .with_state(site)
}

async fn guard_request(request: Request, next: middleware::Next) -> Response {
    if !squall_web::is_allowed_host(request.headers(), "localhost") {
        return squall_web::misdirected_response();
    }
    let mut response = next.run(request).await;
    squall_web::add_security_headers(&mut response, assets::POLICY);
    response
}

#[derive(Debug, Deserialize)]
struct PollQuery {
    #[serde(default)]
    branch: u64,
    #[serde(default)]
    rows: usize,
    #[serde(default)]
    until: u64,
}

async fn handle_poll(
    State(site): State<Arc<ServerState>>,
    Query(since): Query<PollQuery>,
    headers: HeaderMap,
) -> Response {
    // Any website can make a browser send this request, so only requests with the key advance the
    // run.
    let until_us = if site.is_authorized(&headers) { since.until } else { 0 };
    let request = PollRequest { branch: since.branch, rows: since.rows, until_us };
    let found = tokio::task::spawn_blocking(move || {
        site.source.with(move |source| {
            let about = (request.rows == 0).then(|| source.about());
            source.look(request).to_json(about.as_ref())
        })
    });
    match found.await {
        Ok(Some(json)) => ([("content-type", "application/json")], json).into_response(),
        _ => (StatusCode::GONE, "the run is over\n").into_response(),
    }
}

#[derive(Debug, Deserialize)]
struct CommandRequest {
    at: Option<u64>,
    words: String,
}

async fn handle_command(
    State(site): State<Arc<ServerState>>,
    headers: HeaderMap,
    body: String,
) -> Response {
    if !site.is_authorized(&headers) || !squall_web::is_same_origin(&headers) {
        let text = "this page is read-only: open the URL shown in the terminal\n";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    let Ok(CommandRequest { at, words }) = serde_json::from_str(&body) else {
        return (StatusCode::BAD_REQUEST, "expected {\"at\":…,\"words\":…}\n").into_response();
    };
    let done =
        tokio::task::spawn_blocking(move || site.source.with(move |source| source.act(at, &words)));
    match done.await {
        Ok(Some(Ok(sentence))) => sentence.into_response(),
        Ok(Some(Err(why))) => (StatusCode::UNPROCESSABLE_ENTITY, why).into_response(),
        _ => (StatusCode::GONE, "the run is over\n").into_response(),
    }
}
