//! `squall serve`: serves the run directory as web pages for a local browser.
//!
//! ```text
//! /              all runs, newest first
//! /view/RUN/     plays back a run on the cluster page
//! /files/PATH    a directory listing or a raw file; PATH.zip is a whole directory
//! ```
//!
//! - The server is read-only: it supports only GET and HEAD.
//! - Node output is always displayed as plain text. Only the playback page has a script, which
//!   comes from this server.
//! - A path can never escape the run directory, whether through `..` or through symbolic links.
//! - A request must identify this server by address. Other host names that resolve to it are
//!   rejected, so that websites cannot read the runs through DNS rebinding.

pub(crate) mod demos;
mod files;
mod listing;
mod location;
pub(crate) mod page;
mod runs;
mod zip;

use std::io;
use std::net::{TcpListener, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Router, middleware};
use squall_web::Limits;
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use self::location::Location;
use crate::cli::ServeArgs;
use crate::saved::LoadedRun;
use squall_page::assets;
use squall_terminal::browser;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

/// The state shared by all handlers.
#[derive(Debug)]
struct ServerState {
    store: PathBuf,
    /// The host name given with `--host`.
    host: String,
}

/// Serves the run directory until the process is terminated.
pub fn run(args: &ServeArgs) -> Result<u8, Failure> {
    let listener = listen(args)?;
    let address = listener.local_addr()?;
    if !address.ip().is_loopback() {
        print_stderr(&format!(
            "squall: anyone who can reach {address} can read everything in {}",
            args.store
        ));
    }
    let site = ServerState { store: PathBuf::from(&args.store), host: args.host.clone() };
    let _running = squall_web::start(listener, router(site), Limits::default())?;
    let subject = format!("the runs in {}", args.store);
    browser::announce(&format!("http://{address}"), &subject, args.no_open)?;
    loop {
        thread::park();
    }
}

fn listen(args: &ServeArgs) -> Result<TcpListener, Failure> {
    let (host, port) = (args.host.as_str(), args.port);
    let addresses = (host, port).to_socket_addrs().map_err(|error| {
        Failure::environment(format!("--host {host}: cannot resolve the address: {error}"))
    })?;
    TcpListener::bind(&addresses.collect::<Vec<_>>()[..]).map_err(|error| {
        Failure::environment(match error.kind() {
            io::ErrorKind::AddrInUse => format!(
                "port {port} on {host} is in use; choose another with -p, or pass -p 0 for any \
                 free port"
            ),
            _ => format!("cannot listen on port {port} on {host}: {error}"),
        })
    })
}

fn router(site: ServerState) -> Router {
    let site = Arc::new(site);
    Router::new()
        .route("/", get(runs_page))
        .route("/view/{*path}", get(serve_playback))
        .route("/ui/{name}", get(assets::serve_asset))
        .route("/files/", get(serve_files))
        .route("/files/{*path}", get(serve_files))
        .route("/style.css", get(|| async { ([("content-type", "text/css")], page::STYLE) }))
        .route("/icon.svg", get(|| async { ([("content-type", "image/svg+xml")], page::ICON) }))
        .fallback(|| async { page::not_found_response("There is no such page") })
        .layer(middleware::from_fn_with_state(Arc::clone(&site), security_middleware))
        .with_state(site)
}

/// The content security policy: pages may load only styles and images from this server.
const SECURITY_POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; base-uri \
                      'none'; form-action 'none'; frame-ancestors 'none'";

/// Rejects requests for other host names, and adds security headers to responses.
async fn security_middleware(
    State(site): State<Arc<ServerState>>,
    request: Request,
    next: middleware::Next,
) -> Response {
    if !squall_web::is_allowed_host(request.headers(), &site.host) {
        return squall_web::misdirected_response();
    }
    let mut response = next.run(request).await;
    squall_web::add_security_headers(&mut response, SECURITY_POLICY);
    response
}

async fn runs_page(State(site): State<Arc<ServerState>>, request: Request) -> Response {
    let query = request.uri().query().unwrap_or_default();
    let after =
        query.split('&').find_map(|pair| pair.strip_prefix("after=")).map(location::percent_decode);
    run_blocking(move || {
        runs::render_run_list(&site.store, after.flatten().as_deref()).into_response()
    })
    .await
}

/// Serves the playback page of a run, and the rows that the page requests.
async fn serve_playback(State(site): State<Arc<ServerState>>, request: Request) -> Response {
    let path = request.uri().path().strip_prefix("/view/").unwrap_or_default().to_owned();
    run_blocking(move || {
        let (dir, name) = path.rsplit_once('/').unwrap_or((&path, "?"));
        let run = match Location::resolve(&site.store, dir) {
            Some(Location::Directory(run)) if run.path.join("trace.jsonl").is_file() => run,
            _ => return page::not_found_response("There is no such run in the run directory"),
        };
        match name {
            "" => assets::page_response(),
            "rows" => match LoadedRun::load(&run.path) {
                Ok(mut kept) => {
                    ([("content-type", "application/json")], kept.export_json()).into_response()
                }
                Err(failure) => page::error_response(&io::Error::other(failure.into_text())),
            },
            _ => page::not_found_response("The URL of a run must end with a slash"),
        }
    })
    .await
}

async fn serve_files(State(site): State<Arc<ServerState>>, request: Request) -> Response {
    let path = request.uri().path().strip_prefix("/files/").unwrap_or_default().to_owned();
    let found = run_blocking(move || match Location::resolve(&site.store, &path) {
        Some(Location::Directory(dir)) if path.is_empty() || path.ends_with('/') => {
            Ok(listing::render_listing(&dir)
                .map_or_else(|error| page::error_response(&error), page::html_response))
        }
        // Add the trailing slash, because the page's links are relative to the directory.
        Some(Location::Directory(dir)) => Ok(dir.redirect()),
        Some(Location::Zip(dir)) => Err(zip::stream_archive(dir)),
        Some(Location::File(file)) => Err(files::open(&file)),
        None => {
            Ok(page::not_found_response("There is no such file or directory among the saved runs"))
        }
    });
    match found.await {
        Ok(response) => response,
        Err(file) => {
            file.map_or_else(|error| page::error_response(&error), files::OpenFile::into_response)
        }
    }
}

/// Runs blocking file I/O on a separate thread, so that other requests are not delayed.
async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    tokio::task::spawn_blocking(work).await.expect("handlers do not panic")
}

/// Streams up to `size` bytes from a file or pipe as a response body.
fn stream_body(file: std::fs::File, size: u64) -> Body {
    let file = tokio::fs::File::from_std(file).take(size);
    Body::from_stream(ReaderStream::with_capacity(file, 1 << 16))
}
