//! Serves the course to a local browser.
//!
//! ```text
//! GET  /              the front page         GET /path-NAME      a learning path
//! GET  /NN-name       a lesson               GET /NN-name/FILE   one of its images
//! GET  /setup         a guide                GET /runs/FILE      a demo's page
//! POST /watch         runs one of a lesson's commands and redirects to its live page
//! ```
//!
//! `/watch` runs only a lesson's commands with built-in nodes, and needs the key in the page's
//! forms. The routes for the learner's own code are in [`local`], and have a separate key.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use axum::extract::{Form, Path, Request, State};
use axum::http::header::REFERRER_POLICY;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Json, Router, middleware};
use clap::Parser;
use serde::Deserialize;
use squall_web::Limits;

use super::commands::ShellCommand;
use super::recordings::{RUNS_DIR, record_demos};
use super::{Site, assets, code, editor, front_page, local, page, path_page};
use crate::cli::LearnArgs;
use crate::course::Lesson;
use crate::guides::Guide;
use crate::location::find_course_dir;
use crate::progress::Progress;
use squall_commands::cli::{Cli, Verb};
use squall_commands::{demo, play};
use squall_page::{Port, generate_key, listen};
use squall_terminal::browser;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stdout;

/// The content security policy: pages may load resources from this server and submit forms to run
/// commands. CodeMirror inserts its own style sheets.
const SECURITY_POLICY: &str = "default-src 'none'; style-src 'self' 'unsafe-inline'; img-src \
    'self' data:; script-src 'self'; connect-src 'self'; frame-src 'self'; base-uri 'none'; \
    form-action 'self' http://127.0.0.1:*; frame-ancestors 'self'";
/// A browser that takes longer to start does not get the key.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug)]
struct Server {
    /// The directory that holds the learner's progress.
    course_dir: PathBuf,
    key: String,
    port: u16,
    /// The demos' pages, once one has been requested.
    demos: OnceLock<BTreeMap<String, String>>,
}

/// Serves the lessons until the process is terminated.
pub(crate) fn serve(args: &LearnArgs, home: PathBuf, first: Option<&str>) -> Result<u8, Failure> {
    let listener = listen(args.page.map_or(Port::Usual, Port::Exactly))?;
    let address = listener.local_addr()?;
    let (key, port) = (generate_key()?, address.port());
    let course_dir = find_course_dir(&home);
    let server = Arc::new(Server { course_dir, key, port, demos: OnceLock::new() });

    let workspace_key = generate_key()?;
    let url = format!("http://{address}/{}", first.unwrap_or_default());
    let fragment = format!("#key={workspace_key}");
    let full_url = format!("{url}{fragment}");
    let launch_path = format!("/launch/{}", generate_key()?);
    let routes = router(server)
        .route(&launch_path, redirect_once(full_url.clone(), url.clone()))
        .merge(local::router(home, workspace_key))
        .layer(middleware::from_fn(guard_request));
    let _running =
        squall_web::start(listener, routes, Limits { body_bytes: local::REQUEST_BYTES_MAX })?;

    if io::stdout().is_terminal() {
        browser::announce(&full_url, "the lessons", true)?;
        if !args.no_open {
            browser::open(&format!("http://{address}{launch_path}"));
        }
    } else {
        // Scripts expect a single URL, and append paths to it.
        browser::announce(&url, "the lessons", args.no_open)?;
        print_stdout(&format!("To edit and run code, append {fragment} to that URL"))?;
    }
    loop {
        thread::park();
    }
}

/// Redirects the first request to `secret_url`, and all others to `url`. The browser is started
/// with this route instead of the key, because other users can read its command line.
fn redirect_once(secret_url: String, url: String) -> MethodRouter {
    let is_used = Arc::new(AtomicBool::new(false));
    let created_at = Instant::now();
    get(async move || {
        let is_spent =
            is_used.swap(true, Ordering::SeqCst) || created_at.elapsed() > LAUNCH_TIMEOUT;
        Redirect::to(if is_spent { &url } else { &secret_url })
    })
}

fn router(server: Arc<Server>) -> Router {
    Router::new()
        .route("/", get(serve_index))
        .route("/watch", post(handle_watch))
        .route(&format!("/{RUNS_DIR}/{{file}}"), get(serve_demo))
        .route("/{lesson}", get(serve_lesson))
        .route(&format!("/{{lesson}}/{}", code::CODE_FILE), get(serve_code))
        .route("/{lesson}/{file}", get(serve_image))
        .with_state(server)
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

impl Server {
    /// Returns the current progress. An unreadable file counts as no progress.
    fn load_progress(&self) -> Progress {
        Progress::read(&self.course_dir).unwrap_or_default()
    }

    fn site(&self) -> Site<'_> {
        Site::Served { key: &self.key }
    }
}

async fn serve_index(State(server): State<Arc<Server>>) -> Response {
    front_page::render_index(&server.load_progress(), server.site()).into_response()
}

async fn serve_demo(State(server): State<Arc<Server>>, Path(file): Path<String>) -> Response {
    let respond = move || {
        if server.demos.get().is_none() {
            server.demos.set(record_demos(server.site())?).ok();
        }
        Ok(demo::page_response(server.demos.get().and_then(|pages| pages.get(&file))))
    };
    respond_in_background(respond).await
}

/// Responds with the result of work that blocks.
pub(super) async fn respond_in_background(
    work: impl FnOnce() -> Result<Response, Failure> + Send + 'static,
) -> Response {
    match tokio::task::spawn_blocking(work).await {
        Ok(Ok(response)) => response,
        Ok(Err(failure)) => (StatusCode::BAD_REQUEST, failure.into_text()).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn serve_lesson(State(server): State<Arc<Server>>, Path(name): Path<String>) -> Response {
    if let Some((media_type, text)) = assets::find(&name) {
        return ([("content-type", media_type)], text).into_response();
    } else if name == editor::BUNDLE {
        // An empty module selects the text area, without an error in the browser's console.
        let script = || ([("content-type", "text/javascript")], editor::bundle().unwrap_or(""));
        return respond_in_background(move || Ok(script().into_response())).await;
    }

    let (progress, site) = (&server.load_progress(), server.site());
    if let Some(path) = crate::path_names().find(|it| path_page::path_page_name(it) == name) {
        return path_page::render_path(path, progress, site).into_response();
    }
    if let Some(guide) = Guide::find(&name) {
        return page::render_guide(guide, progress, site).into_response();
    }
    match Lesson::find(&name) {
        Ok(lesson) if lesson.name == name => {
            page::render_lesson(lesson, progress, site).into_response()
        }
        // Redirect short forms such as `/7`.
        Ok(lesson) => Redirect::to(&format!("/{}", lesson.name)).into_response(),
        Err(_) => (StatusCode::NOT_FOUND, "there is no such lesson\n").into_response(),
    }
}

async fn serve_code(Path(lesson): Path<String>) -> Response {
    match Lesson::find(&lesson).and_then(|it| code::lesson_code(it, &code::languages(it))) {
        Ok(code) => Json(code).into_response(),
        Err(_) => StatusCode::NOT_FOUND.into_response(),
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
    State(server): State<Arc<Server>>,
    headers: HeaderMap,
    Form(form): Form<WatchRequest>,
) -> Response {
    if form.key != server.key || !squall_web::is_same_origin(&headers) {
        return (StatusCode::FORBIDDEN, "reload the lesson and try again\n").into_response();
    }
    let Ok(lesson) = Lesson::find(&form.lesson) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let command = ShellCommand::extract_all(lesson)
        .into_iter()
        .nth(form.command)
        .filter(|it| it.is_watchable() || it.is_playable());
    let Some(command) = command else { return StatusCode::NOT_FOUND.into_response() };
    // The page links back to the command. For `lesson`, it also opens just before the failure.
    let parameter = if command.is_playable() { "from" } else { "lesson" };
    let origin = format!("{parameter}={}/{}/{}", server.port, lesson.name, form.command);
    let start = move || {
        Ok(Redirect::to(&format!("{}&{origin}", start_live_run(&command)?)).into_response())
    };
    respond_in_background(start).await
}

/// Runs a command interactively and returns the URL of its page.
fn start_live_run(command: &ShellCommand) -> Result<String, Failure> {
    let line = &command.line;
    let source = match Cli::try_parse_from(line.split_whitespace()).map(|cli| cli.verb) {
        Ok(Some(Verb::Test(args))) => play::start_test_source(&args)?,
        Ok(Some(Verb::Play(args))) => play::start_source(*args)?,
        other => return Err(Failure::usage(format!("{line}: {other:?}"))),
    };
    squall_page::serve(Port::Exactly(0), source)
}
