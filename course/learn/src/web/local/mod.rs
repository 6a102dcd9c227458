//! The routes through which a page edits and runs the learner's real files.
//!
//! ```text
//! GET /api/progress          the stars            GET /api/engine   a WebSocket to a new engine
//! GET /api/files/LESSON      the lesson's files   PUT /api/files/LESSON       saves one
//! GET /api/versions/LESSON   their versions       POST /api/versions/LESSON   adds and removes
//! ```
//!
//! Every request needs `?key=`. No page contains that key, since any user of the machine can fetch
//! the pages: the browser gets it from the fragment of the URL that squall prints.

mod files;
mod process;
mod versions;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use axum::extract::{DefaultBodyLimit, Path, Request, State, WebSocketUpgrade};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, ORIGIN};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router, middleware};
use serde_json::{Map, json};

use self::files::{FILE_BYTES_MAX, FileChange};
pub use self::process::run_engine_process;
use self::versions::VersionChange;
use super::server::respond_in_background;
use crate::course::{Lesson, lessons, sessions};
use crate::location::{LessonLocation, find_course_dir};
use crate::progress::Progress;

/// Maximum size of a request, which has two versions of a file as JSON strings.
pub(super) const REQUEST_BYTES_MAX: usize = 8 * FILE_BYTES_MAX;

#[derive(Debug)]
struct Workspaces {
    /// The directory in which the server was started.
    home: PathBuf,
    key: String,
    /// Held from the comparison of a file until its replacement, in case two tabs save at once.
    save_lock: Mutex<()>,
}

pub(super) fn router(home: PathBuf, key: String) -> Router {
    let state = Arc::new(Workspaces { home, key, save_lock: Mutex::new(()) });
    Router::new()
        .route("/api/progress", get(read_progress))
        .route("/api/files/{lesson}", get(read_files).put(save_file))
        .route("/api/versions/{lesson}", get(read_versions).post(change_versions))
        .route("/api/engine", get(connect_engine))
        .route_layer(middleware::from_fn_with_state(Arc::clone(&state), require_key))
        .route_layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
        .with_state(state)
}

async fn require_key(
    State(state): State<Arc<Workspaces>>,
    request: Request,
    next: middleware::Next,
) -> Response {
    let key = request.uri().query().and_then(|query| query.strip_prefix("key=")).unwrap_or("");
    // The time of the comparison must not reveal a matching prefix.
    let difference = key.bytes().zip(state.key.bytes()).fold(0, |bits, (a, b)| bits | (a ^ b));
    let has_key = key.len() == state.key.len() && difference == 0;

    // Browsers send no `Origin` with a GET request to the page's own server.
    let headers = request.headers();
    let is_foreign = headers.contains_key(ORIGIN) && !squall_web::is_same_origin(headers);
    if !has_key || is_foreign {
        let text = "To edit and run code, open the full URL that squall learn --web printed.";
        return (StatusCode::FORBIDDEN, text).into_response();
    }
    ([(CACHE_CONTROL, "no-store")], next.run(request).await).into_response()
}

async fn read_progress(State(state): State<Arc<Workspaces>>) -> Response {
    respond_in_background(move || {
        let progress = Progress::read(&find_course_dir(&state.home))?;
        let mut all = Map::new();
        for lesson in lessons().chain(sessions()).filter(|it| progress.stars(it) > 0) {
            let earned =
                json!({ "stars": progress.stars(lesson), "full": progress.full_stars(lesson) });
            all.insert(lesson.name.to_owned(), earned);
        }
        Ok(Json(all).into_response())
    })
    .await
}

async fn read_files(State(state): State<Arc<Workspaces>>, Path(lesson): Path<String>) -> Response {
    respond_in_background(move || {
        let place = LessonLocation::for_page(Lesson::find(&lesson)?, &state.home);
        Ok(Json(files::read_workspace(&place)).into_response())
    })
    .await
}

async fn save_file(
    State(state): State<Arc<Workspaces>>,
    Path(lesson): Path<String>,
    Json(change): Json<FileChange>,
) -> Response {
    respond_in_background(move || {
        let place = LessonLocation::for_page(Lesson::find(&lesson)?, &state.home);
        let _alone = state.save_lock.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(Json(files::save(&place.dir, &change)?).into_response())
    })
    .await
}

async fn read_versions(
    State(state): State<Arc<Workspaces>>,
    Path(lesson): Path<String>,
) -> Response {
    respond_in_background(move || {
        let place = LessonLocation::for_page(Lesson::find(&lesson)?, &state.home);
        Ok(Json(versions::read(&place)?).into_response())
    })
    .await
}

async fn change_versions(
    State(state): State<Arc<Workspaces>>,
    Path(lesson): Path<String>,
    Json(change): Json<VersionChange>,
) -> Response {
    respond_in_background(move || {
        let place = LessonLocation::for_page(Lesson::find(&lesson)?, &state.home);
        versions::change(&place, &change)?;
        Ok(Json(json!({})).into_response())
    })
    .await
}

async fn connect_engine(
    State(state): State<Arc<Workspaces>>,
    upgrade: WebSocketUpgrade,
) -> Response {
    upgrade
        .max_message_size(FILE_BYTES_MAX)
        .on_upgrade(move |socket| process::relay(socket, state.home.clone()))
}
