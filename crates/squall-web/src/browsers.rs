//! Browsers: any page of the web can make them ask an address of this machine. So servers decide by
//! what a request says of its page, and say what may be done with the answers.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{
    CONTENT_SECURITY_POLICY, HOST, HeaderMap, HeaderValue, ORIGIN, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::{Error, Pages};

/// Lets in programs, and pages of this very server. `is_local`: only this machine reaches it.
pub(crate) async fn only_own_pages(
    State((is_local, others)): State<(bool, Option<Arc<Pages>>)>,
    request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let origin = headers.get(ORIGIN).map(|origin| origin.to_str().unwrap_or_default());
    let is_known = |origin: &str| others.as_ref().is_some_and(|others| others(origin));
    if origin.is_some_and(|origin| !is_from_us(headers) && !is_known(origin)) {
        return Error::new(StatusCode::FORBIDDEN, "Pages of other servers may not ask here")
            .into_response();
    }
    // A reverse proxy passes on the public name.
    let is_announced = || host(headers).is_some_and(|host| is_known(&format!("http://{host}")));
    if is_local && !names_us(headers, "localhost") && !is_announced() {
        let text = "This server is known by its address, such as 127.0.0.1; behind a reverse \
                    proxy, start it with --announce HOST:PORT";
        return Error::new(StatusCode::MISDIRECTED_REQUEST, text).into_response();
    }
    next.run(request).await
}

/// Whether the `Host` of a request is an address, `localhost`, or this name. A name that somebody's
/// DNS points here is none of these, so no page of the web can read what is served here.
pub fn names_us(headers: &HeaderMap, own: &str) -> bool {
    let Some(host) = host(headers) else { return false };
    let is_port = |port: &str| port.bytes().all(|b| b.is_ascii_digit());
    let name = match host.rsplit_once(':') {
        Some((name, port)) if is_port(port) => name,
        _ => host,
    };
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    let is_own = |known: &str| name.eq_ignore_ascii_case(known);
    address.parse::<IpAddr>().is_ok() || is_own("localhost") || is_own(own)
}

/// Whether a request comes from a page of this very server.
pub fn is_from_us(headers: &HeaderMap) -> bool {
    let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin =
        origin.and_then(|it| it.strip_prefix("http://").or_else(|| it.strip_prefix("https://")));
    origin.is_some() && origin == host(headers)
}

fn host(headers: &HeaderMap) -> Option<&str> {
    let mut hosts = headers.get_all(HOST).iter();
    let (Some(host), None) = (hosts.next()?.to_str().ok(), hosts.next()) else { return None };
    Some(host)
}

/// The answer to whoever calls this server by a name that it does not have.
pub fn misdirected() -> Response {
    let text = "this server is known by its address, such as http://127.0.0.1:8080, and by the \
                name that --host gives it\n";
    (StatusCode::MISDIRECTED_REQUEST, text).into_response()
}

/// Says to the browser what this answer may do, unless that is said already.
pub fn restrict(response: &mut Response, policy: &'static str) {
    let headers = response.headers_mut();
    headers.entry(CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(policy));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
}
