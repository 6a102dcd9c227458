//! `squall learn --web`: serves the lessons as web pages for a local browser.
//!
//! ```text
//! GET  /              the home page, with all lessons
//! GET  /NN-name       a lesson               GET /NN-name/FILE   one of its images
//! GET  /setup         a guide
//! POST /watch         runs one of a lesson's commands and redirects to its live page
//! ```
//!
//! A page can run only commands that appear in a lesson, and only with the access key.

mod highlight;
mod markup;
mod page;
mod predictions;
mod svg;

use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use axum::extract::{Form, Path, Request, State};
use axum::http::header::REFERRER_POLICY;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Router, middleware};
use clap::Parser;
use serde::Deserialize;
use squall_web::Limits;

use self::markup::ShellCommand;
use crate::course::Lesson;
use crate::guides::Guide;
use crate::progress::Progress;
use squall_commands::cli::{Cli, Verb};
use squall_commands::play;
use squall_page::{Port, generate_key, listen, serve};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;

/// The content security policy: pages may load resources from this server and submit forms to run
/// commands.
const SECURITY_POLICY: &str = "default-src 'none'; style-src 'self'; img-src 'self'; script-src \
                      'self'; base-uri 'none'; form-action 'self' http://127.0.0.1:*; \
                      frame-ancestors 'none'";
/// Maximum size of a form submission, in bytes.
const FORM_BYTES_MAX: usize = 4 << 10;

#[derive(Debug)]
struct Site {
    /// The directory that holds the learner's progress.
    course_dir: PathBuf,
    key: String,
    port: u16,
}

/// Serves the lessons until the process is terminated.
pub(super) fn run(port: Port, course_dir: PathBuf, first: Option<&str>) -> Result<u8, Failure> {
    let listener = listen(port)?;
    let address = listener.local_addr()?;
    let site = Arc::new(Site { course_dir, key: generate_key()?, port: address.port() });
    let _running =
        squall_web::start(listener, router(site), Limits { body_bytes: FORM_BYTES_MAX })?;
    let lesson = first.unwrap_or_default();
    print_stdout(&format!("http://{address}/{lesson} shows the lessons; press Ctrl-C to stop"))?;
    loop {
        thread::park();
    }
}

fn router(site: Arc<Site>) -> Router {
    Router::new()
        .route("/", get(serve_index))
        .route("/learn.css", get(|| async { ([("content-type", "text/css")], page::STYLE) }))
        .route("/learn.js", get(|| async { ([("content-type", "text/javascript")], page::SCRIPT) }))
        .route("/icon.svg", get(|| async { ([("content-type", "image/svg+xml")], page::ICON) }))
        .route("/watch", post(handle_watch))
        .route("/{lesson}", get(serve_lesson))
        .route("/{lesson}/{file}", get(serve_image))
        .layer(middleware::from_fn(guard_request))
        .with_state(site)
}

async fn guard_request(request: Request, next: middleware::Next) -> Response {
    if !squall_web::is_allowed_host(request.headers(), "localhost") {
        return squall_web::misdirected_response();
    }
    let mut response = next.run(request).await;
    squall_web::add_security_headers(&mut response, SECURITY_POLICY);
    // With `no-referrer`, browsers would hide the origin of form submissions.
    response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    response
}

impl Site {
    /// Returns the current progress. An unreadable file counts as no progress.
    fn load_progress(&self) -> Progress {
        Progress::read(&self.course_dir).unwrap_or_default()
    }
}

async fn serve_index(State(site): State<Arc<Site>>) -> Response {
    page::render_index(&site.load_progress()).into_response()
}

async fn serve_lesson(State(site): State<Arc<Site>>, Path(name): Path<String>) -> Response {
    if let Some(guide) = Guide::find(&name) {
        return page::render_guide(guide, &site.load_progress()).into_response();
    }
    match Lesson::find(&name) {
        Ok(lesson) if lesson.name == name => {
            page::render_lesson(lesson, &site.load_progress(), &site.key).into_response()
        }
        // Redirect short forms such as `/7`.
        Ok(lesson) => Redirect::to(&format!("/{}", lesson.name)).into_response(),
        Err(_) => (StatusCode::NOT_FOUND, "there is no such lesson\n").into_response(),
    }
}

async fn serve_image(Path((lesson, file)): Path<(String, String)>) -> Response {
    let found = Lesson::find(&lesson).ok().and_then(|lesson| lesson.image(&file));
    match found {
        Some(picture) => ([("content-type", "image/svg+xml")], picture).into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

/// A request to run one of a lesson's commands, identified by its index.
#[derive(Debug, Deserialize)]
struct WatchRequest {
    key: String,
    lesson: String,
    command: usize,
}

async fn handle_watch(
    State(site): State<Arc<Site>>,
    headers: HeaderMap,
    Form(form): Form<WatchRequest>,
) -> Response {
    if form.key != site.key || !squall_web::is_same_origin(&headers) {
        return (StatusCode::FORBIDDEN, "reload the lesson and try again\n").into_response();
    }
    let Ok(lesson) = Lesson::find(&form.lesson) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let command = ShellCommand::extract_all(lesson)
        .into_iter()
        .nth(form.command)
        .filter(ShellCommand::is_watchable);
    let Some(command) = command else { return StatusCode::NOT_FOUND.into_response() };
    // The page uses this to open just before the failure, and to link back to the command.
    let origin = format!("lesson={}/{}/{}", site.port, lesson.name, form.command);
    match tokio::task::spawn_blocking(move || start_live_run(&command)).await {
        Ok(Ok(address)) => Redirect::to(&format!("{address}&{origin}")).into_response(),
        Ok(Err(failure)) => (StatusCode::BAD_REQUEST, failure.into_text()).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Runs a command interactively and returns the URL of its page.
fn start_live_run(command: &ShellCommand) -> Result<String, Failure> {
    let line = &command.line;
    match Cli::try_parse_from(line.split_whitespace()).map(|cli| cli.verb) {
        Ok(Some(Verb::Test(args))) => serve(Port::Exactly(0), play::start_test_source(&args)?),
        other => Err(Failure::usage(format!("{line}: {other:?}"))),
    }
}
