//! Serves the demos' pages.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Redirect, Response};
use squall_page::{Port, listen};
use squall_terminal::exit::Failure;
use squall_web::Limits;

/// Returns the response for a standalone page, which contains its own content security policy.
#[must_use]
pub fn page_response(page: Option<&String>) -> Response {
    let Some(page) = page else { return StatusCode::NOT_FOUND.into_response() };
    let mut response = Html(page.clone()).into_response();
    squall_web::add_security_headers(&mut response, "frame-ancestors 'none'");
    response
}

/// Serves all pages on localhost from a new thread, and returns the URL that leads to `first`.
pub(crate) fn serve_demos(
    pages: BTreeMap<String, String>,
    first: String,
) -> Result<String, Failure> {
    let (pages, listener) = (Arc::new(pages), listen(Port::Usual)?);
    let url = format!("http://{}/", listener.local_addr()?);
    let respond = async move |request: Request| match request.uri().path().trim_start_matches('/') {
        _ if !squall_web::is_allowed_host(request.headers(), "localhost") => {
            squall_web::misdirected_response()
        }
        "" => Redirect::to(&first).into_response(),
        name => page_response(pages.get(name)),
    };
    squall_web::start(listener, Router::new().fallback(respond), Limits::default())?.detach();
    Ok(url)
}
