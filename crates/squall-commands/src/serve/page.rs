//! The layout and helpers shared by all pages.

use std::io;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};

pub(super) const STYLE: &str = include_str!("style.css");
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

/// Renders a page of preformatted text that needs no server.
pub(crate) fn render_standalone_page(title: &str, content: &Html) -> String {
    const TEXT_STYLE: &str = "pre { padding: 1rem; overflow-x: auto; background: var(--card); \
        border: 1px solid var(--line); border-radius: 8px; font-size: 0.85rem; } \
        h2 { margin-top: 1.5rem; }";

    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · squall" }
                style {
                    (Html::from_already_escaped_const(STYLE))
                    (Html::from_already_escaped_const(TEXT_STYLE))
                }
            }
            body {
                header { span.brand { "squall" } h1 { (title) } }
                main { (content) }
            }
        }
    };
    page.into_string()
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
