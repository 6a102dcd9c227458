//! The demos' pages: standalone files that link to each other by name.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Redirect, Response};
use serde_json::json;
use squall_page::{Port, listen};
use squall_terminal::exit::Failure;
use squall_web::Limits;

use super::catalog::Variant;
use crate::cli::DemoArgs;
use crate::runs;
use crate::view::export_html;

impl Variant {
    fn page_name(self) -> String {
        format!("{}{}.html", self.demo.name, if self.is_fixed { "-fixed" } else { "" })
    }
}

/// Returns the file name of the page for a `squall demo` command.
pub fn page_name(args: &DemoArgs) -> Result<String, Failure> {
    Variant::find(args.name.as_deref(), args.fixed).map(Variant::page_name)
}

/// Runs every demo, with and without its fix, and returns the pages by file name. `back` returns
/// the URL of the lesson for a page, if it has one.
pub fn render_pages(
    back: &dyn Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, String>, Failure> {
    let render = |variant: Variant| {
        let (store, name) = (tempfile::tempdir()?, variant.page_name());
        variant.run(store.path())?;
        let link = |label: &str, to: Variant| json!({ "label": label, "href": to.page_name() });
        let other = if variant.is_fixed { "Without the fix" } else { "With the fix" };
        let mut links = vec![link(other, variant.counterpart())];
        links.extend(
            variant
                .next()
                .map(|next| link(&format!("Next: {}", next.demo.title.to_lowercase()), next)),
        );
        let title =
            format!("{}{}", variant.demo.title, if variant.is_fixed { ", fixed" } else { "" });
        let intro = json!({
            "title": title, "premise": variant.premise(), "conclusion": variant.conclusion(),
            "links": links, "back": back(&name),
        });
        let run = runs::find(store.path(), "latest")?;
        Ok((name, export_html(&run, &variant.test_command(), intro)?))
    };
    Variant::all().map(render).collect()
}

/// Returns the response for a standalone page, which contains its own content security policy.
#[must_use]
pub fn page_response(page: Option<&String>) -> Response {
    let Some(page) = page else { return StatusCode::NOT_FOUND.into_response() };
    let mut response = Html(page.clone()).into_response();
    squall_web::add_security_headers(&mut response, "frame-ancestors 'none'");
    response
}

/// Serves all pages on localhost from a new thread, and returns the URL that leads to `first`.
pub(super) fn serve(first: Variant) -> Result<String, Failure> {
    let (pages, listener) = (Arc::new(render_pages(&|_| None)?), listen(Port::Usual)?);
    let url = format!("http://{}/", listener.local_addr()?);
    let respond = async move |request: Request| match request.uri().path().trim_start_matches('/') {
        _ if !squall_web::is_allowed_host(request.headers(), "localhost") => {
            squall_web::misdirected_response()
        }
        "" => Redirect::to(&first.page_name()).into_response(),
        name => page_response(pages.get(name)),
    };
    squall_web::start(listener, Router::new().fallback(respond), Limits::default())?.detach();
    Ok(url)
}
