//! The layout and helpers shared by all pages.

use std::io;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

pub(crate) const STYLE: &str = include_str!("style.css");
pub(super) const ICON: &str = include_str!("icon.svg");

/// Renders a page with the given title and heading. Text is escaped as it is inserted into markup.
pub(super) fn render_page(title: &str, heading: &Html, content: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · squall" }
                link rel="stylesheet" href="/style.css";
                link rel="icon" href="/icon.svg" type="image/svg+xml";
            }
            body {
                header {
                    a.brand href="/" { img src="/icon.svg" alt="" width="22" height="22"; "squall" }
                    h1 { (heading) }
                }
                main { (content) }
            }
        }
    }
}

pub(super) fn html_response(page: Html) -> Response {
    page.into_response()
}

/// Returns a 404 page with the given message.
pub(super) fn not_found_response(what: &str) -> Response {
    let content = html! { p { (what) "." } p { a href="/" { "All runs" } } };
    (StatusCode::NOT_FOUND, render_page("Not found", &html! { "Not found" }, &content))
        .into_response()
}

/// Returns a 500 page for a path that exists but cannot be read.
pub(super) fn error_response(error: &io::Error) -> Response {
    let content = html! { p { "Cannot read this path: " (error) "." } };
    let page = render_page("Read error", &html! { "Read error" }, &content);
    (StatusCode::INTERNAL_SERVER_ERROR, page).into_response()
}

/// Formats a byte count in human-readable units.
pub(super) fn format_size(bytes: u64) -> String {
    let units = ["bytes", "kB", "MB", "GB", "TB"];
    let (mut tenths, mut unit) = (bytes.saturating_mul(10), 0);
    while tenths >= 10_000 && unit + 1 < units.len() {
        (tenths, unit) = (tenths / 1_000, unit + 1);
    }
    let is_short = unit > 0 && tenths < 100;
    let part = if is_short { format!(".{}", tenths % 10) } else { String::new() };
    format!("{}{part} {}", tenths / 10, units[unit])
}
