//! The rules for storing and sharing responses. They are stricter than RFC 9111, which permits
//! guessing a lifetime and ignoring cookies.

use std::time::{Duration, SystemTime};

use hyper::Uri;
use hyper::header::{
    AGE, AUTHORIZATION, CACHE_CONTROL, DATE, EXPIRES, FORWARDED, HeaderMap, HeaderName,
    HeaderValue, SET_COOKIE, VARY,
};
use hyper::http::request::Parts;

use crate::headers::{is_event_stream, split_header_list};

/// A request header whose name contains one of these is taken for a credential, or for an identity
/// that an authenticating proxy has added.
const CREDENTIAL_WORDS: &[&str] = &[
    "account",
    "auth",
    "cert",
    "cookie",
    "credential",
    "email",
    "identity",
    "jwt",
    "key",
    "oidc",
    "password",
    "principal",
    "secret",
    "session",
    "signature",
    "tenant",
    "token",
    "user",
];
/// Headers that every browser sends, although their names contain one of those words.
const NOT_CREDENTIALS: [&str; 2] = ["user-agent", "sec-fetch-user"];

/// A query parameter is taken for a credential if its name contains one of the first words, or is
/// one of the second. Ordinary parameters often contain words such as `key` or `user`.
const CREDENTIAL_PARAMETER_WORDS: &[&str] =
    &["credential", "hmac", "jwt", "password", "secret", "signature", "token"];
const CREDENTIAL_PARAMETERS: &[&str] =
    &["api-key", "api_key", "apikey", "auth", "auth_key", "expires", "sig", "sign"];

/// Beginnings of the names of request headers that frameworks act on without listing them in
/// `Vary`.
const ROUTING_PREFIXES: [&str; 6] =
    ["forwarded", "x-forwarded-", "x-host", "x-http-method", "x-original-", "x-rewrite-"];

/// Response headers with directives for a shared cache.
const DIRECTIVE_HEADERS: [HeaderName; 3] = [
    CACHE_CONTROL,
    HeaderName::from_static("cdn-cache-control"),
    HeaderName::from_static("surrogate-control"),
];

fn has_directive_in(headers: &HeaderMap, header: &HeaderName, names: &[&str]) -> bool {
    let mut found = split_header_list(headers, header).filter_map(|it| it.split(['=', ';']).next());
    found.any(|found| names.iter().any(|name| found.trim().eq_ignore_ascii_case(name)))
}

pub(super) fn has_directive(headers: &HeaderMap, names: &[&str]) -> bool {
    has_directive_in(headers, &CACHE_CONTROL, names)
}

fn credential_headers(request: &HeaderMap) -> impl Iterator<Item = &HeaderName> {
    let names = request.keys().filter(|name| !NOT_CREDENTIALS.contains(&name.as_str()));
    names.filter(|name| CREDENTIAL_WORDS.iter().any(|word| name.as_str().contains(word)))
}

/// Returns what a request says about the URL that its client used, apart from who that client is.
/// It selects a variant, or else one client could choose what the others get.
pub(super) fn routing_headers(request: &HeaderMap) -> Vec<(&str, &[u8])> {
    let is_routing = |name: &str| {
        // CGI and its descendants do not tell an underscore from a hyphen.
        let name = name.replace('_', "-");
        !name.ends_with("forwarded-for") && ROUTING_PREFIXES.iter().any(|it| name.starts_with(it))
    };
    let is_client = |part: &[u8]| part.get(..4).is_some_and(|it| it.eq_ignore_ascii_case(b"for="));
    let mut found = Vec::new();
    for (name, value) in request.iter().filter(|(name, _)| is_routing(name.as_str())) {
        let parts = value.as_bytes().split_inclusive(|byte| b",;".contains(byte));
        let parts = parts.filter(|part| name != FORWARDED || !is_client(part.trim_ascii()));
        found.extend(parts.map(|part| (name.as_str(), part)));
    }
    found.sort_by_key(|(name, _)| *name);
    found
}

pub(super) fn has_credentials(request: &HeaderMap) -> bool {
    credential_headers(request).next().is_some()
}

/// Returns whether a URL carries a signature or a token, which can expire or be revoked.
pub(super) fn has_url_credentials(url: &Uri) -> bool {
    form_urlencoded::parse(url.query().unwrap_or_default().as_bytes()).any(|(name, _)| {
        let name = name.to_ascii_lowercase();
        CREDENTIAL_PARAMETERS.contains(&name.as_str())
            || CREDENTIAL_PARAMETER_WORDS.iter().any(|word| name.contains(word))
    })
}

pub(super) fn is_public(response: &HeaderMap) -> bool {
    has_directive(response, &["public", "s-maxage"])
}

/// Returns whether a signature may cover the request's headers, so that they must not change.
pub(super) fn may_be_signed(request: &Parts) -> bool {
    request.headers.contains_key(AUTHORIZATION)
        || request.headers.contains_key("signature")
        || request.uri.query().is_some_and(|query| query.contains("Signature="))
}

/// Returns whether the origin lets the cache use a response with this request's credentials: it
/// either declares the response public, or varies it by each of them.
pub(super) fn allows_credentials(response: &HeaderMap, request: &HeaderMap) -> bool {
    let varies = |name: &HeaderName| {
        name != AUTHORIZATION
            && split_header_list(response, &VARY).any(|it| it.eq_ignore_ascii_case(name.as_str()))
    };
    credential_headers(request).all(varies) || is_public(response)
}

/// Returns whether a response states its own lifetime, and nothing in it forbids sharing. A cookie
/// is meant for one client, whatever `Cache-Control` says.
pub(super) fn is_shareable(response: &HeaderMap) -> bool {
    let mut lines =
        DIRECTIVE_HEADERS.into_iter().chain([VARY]).flat_map(|name| response.get_all(name));
    (response.contains_key(EXPIRES) || has_directive(response, &["max-age", "s-maxage"]))
        && lines.all(|line| line.to_str().is_ok())
        // A comma within quotes could make part of a string look like a directive.
        && split_header_list(response, &CACHE_CONTROL).all(|it| it.matches('"').count() % 2 == 0)
        && !DIRECTIVE_HEADERS
            .iter()
            .any(|it| has_directive_in(response, it, &["private", "no-store"]))
        && !response.contains_key(SET_COOKIE)
        && split_header_list(response, &VARY).all(|it| it.is_empty() || is_header_name(it))
        && !is_event_stream(response)
}

fn is_header_name(text: &str) -> bool {
    text != "*" && text.parse::<HeaderName>().is_ok()
}

pub(super) fn parse_date(value: Option<&HeaderValue>) -> Option<SystemTime> {
    httpdate::parse_http_date(value?.to_str().ok()?).ok()
}

/// Returns the age of a response that has just arrived after `delay` (RFC 9111 §4.2.3).
pub(super) fn initial_age(response: &HeaderMap, delay: Duration) -> Duration {
    let digits = split_header_list(response, &AGE).next().filter(|it| !it.is_empty());
    let digits = digits.filter(|it| it.bytes().all(|byte| byte.is_ascii_digit()));
    let stated = digits.map_or(0, |digits| digits.parse().unwrap_or(u32::MAX));
    // `Date` is rounded down to a second, so a fraction of one is no evidence of age.
    let apparent = parse_date(response.get(DATE)).and_then(|date| date.elapsed().ok());
    let apparent = Duration::from_secs(apparent.unwrap_or_default().as_secs());
    apparent.max(Duration::from_secs(stated.into()) + delay)
}
