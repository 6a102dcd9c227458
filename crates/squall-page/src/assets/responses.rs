//! The HTTP responses with the page's assets.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

use super::{INDEX, POLICY, SCRIPTS, STYLE, asset_text, bundle_styles, debugger};

/// Serves the page.
pub async fn serve_index() -> Response {
    page_response()
}

/// Returns the HTML page with its content security policy.
pub fn page_response() -> Response {
    let policy = ("content-security-policy", POLICY);
    ([("content-type", "text/html; charset=utf-8"), policy], asset_text(INDEX)).into_response()
}

/// Serves the style sheet or a script.
pub async fn serve_asset(Path(name): Path<String>) -> Response {
    if name == STYLE.0 {
        return ([("content-type", "text/css")], bundle_styles()).into_response();
    } else if name == debugger::SCRIPT_NAME {
        return ([("content-type", "text/javascript")], debugger::module()).into_response();
    }
    match SCRIPTS.iter().find(|(known, _)| *known == name) {
        Some(part) => ([("content-type", "text/javascript")], asset_text(*part)).into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}
