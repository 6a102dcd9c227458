//! Protection against cross-site requests. Any web page can make a browser contact this machine, so
//! servers check the `Origin` and `Host` headers and restrict how responses may be used.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, CONTENT_SECURITY_POLICY, HOST,
    HeaderMap, HeaderValue, ORIGIN, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::{Error, OriginFilter};

/// Admits non-browser clients and pages from this server or an allowed origin. `is_local` is true
/// if the server listens only on loopback.
pub(crate) async fn require_allowed_origin(
    State((is_local, others)): State<(bool, Option<Arc<OriginFilter>>)>,
    request: Request,
    next: Next,
) -> Response {
    let headers = request.headers();
    let origin = headers.get(ORIGIN).map(|origin| origin.to_str().unwrap_or_default());
    let is_known = |origin: &str| others.as_ref().is_some_and(|others| others(origin));
    if origin.is_some_and(|origin| !is_same_origin(headers) && !is_known(origin)) {
        return Error::new(StatusCode::FORBIDDEN, "Cross-origin requests are not allowed")
            .into_response();
    }
    // A reverse proxy passes on the public name.
    let is_announced =
        || host_header(headers).is_some_and(|host| is_known(&format!("http://{host}")));
    if is_local && !is_allowed_host(headers, "localhost") && !is_announced() {
        let text = "Use this server's IP address, such as 127.0.0.1; behind a reverse proxy, \
             start it with --announce HOST:PORT";
        return Error::new(StatusCode::MISDIRECTED_REQUEST, text).into_response();
    }
    let Some(origin) = headers.get(ORIGIN).filter(|_| !is_same_origin(headers)).cloned() else {
        return next.run(request).await;
    };
    // A preflight request carries no credentials, so it must not reach the password check.
    let method = headers.get(ACCESS_CONTROL_REQUEST_METHOD).cloned();
    let requested = headers.get(ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let mut response = match method.filter(|_| request.method() == Method::OPTIONS) {
        Some(method) => {
            let requested = requested.map(|requested| [(ACCESS_CONTROL_ALLOW_HEADERS, requested)]);
            (StatusCode::NO_CONTENT, [(ACCESS_CONTROL_ALLOW_METHODS, method)], requested, ())
                .into_response()
        }
        None => next.run(request).await,
    };
    response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response.headers_mut().append(VARY, HeaderValue::from_static("origin"));
    response
}

/// Returns whether the request's `Host` is an IP address, `localhost` or `own`. Rejecting all other
/// names prevents DNS rebinding attacks.
pub fn is_allowed_host(headers: &HeaderMap, own: &str) -> bool {
    let Some(host) = host_header(headers) else { return false };
    let is_port = |port: &str| port.bytes().all(|b| b.is_ascii_digit());
    let name = match host.rsplit_once(':') {
        Some((name, port)) if is_port(port) => name,
        _ => host,
    };
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    let is_own = |known: &str| name.eq_ignore_ascii_case(known);
    address.parse::<IpAddr>().is_ok() || is_own("localhost") || is_own(own)
}

/// Returns whether the request comes from a page with the same origin.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin =
        origin.and_then(|it| it.strip_prefix("http://").or_else(|| it.strip_prefix("https://")));
    origin.is_some() && origin == host_header(headers)
}

fn host_header(headers: &HeaderMap) -> Option<&str> {
    let mut hosts = headers.get_all(HOST).iter();
    let (Some(host), None) = (hosts.next()?.to_str().ok(), hosts.next()) else { return None };
    Some(host)
}

/// Returns the response to a request with an unrecognized `Host`.
pub fn misdirected_response() -> Response {
    let text = "use this server's IP address, such as http://127.0.0.1:8080, or the name given \
         with --host\n";
    (StatusCode::MISDIRECTED_REQUEST, text).into_response()
}

/// Adds security headers, including `policy` unless a content security policy is already set.
pub fn add_security_headers(response: &mut Response, policy: &'static str) {
    let headers = response.headers_mut();
    headers.entry(CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(policy));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
}
