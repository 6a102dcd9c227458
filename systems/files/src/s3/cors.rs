//! Cross-origin resource sharing (CORS): a bucket's rules, preflights, and the headers of other
//! responses. The rules tell browsers which pages may read a response. They grant no access.

use std::net::IpAddr;

use axum::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use axum::http::request::Parts;
use axum::http::{Method, Uri};
use axum::response::IntoResponse;
use roxmltree::Node;
use squall_shards::index::Setting;

use super::error::Error;
use super::request::percent_decode;
use super::{Reply, Server, xml};

/// Maximum number of rules, and the maximum length of a rule's ID. More is an error.
const RULES_MAX: usize = 100;
const ID_BYTES_MAX: usize = 255;
/// Maximum number of headers that a preflight asks for. More is an error.
const REQUESTED_HEADERS_MAX: usize = 100;
const METHODS: [&str; 5] = ["GET", "HEAD", "PUT", "POST", "DELETE"];
/// The request headers on which the CORS headers depend. Every response names them, so that a cache
/// does not answer a script's request with the response to an `<img>` element.
pub(super) const VARY: HeaderValue = HeaderValue::from_static(
    "Origin, Access-Control-Request-Headers, Access-Control-Request-Method",
);

/// A bucket's rules. The first one that matches a request applies.
#[derive(Debug, Default)]
pub(super) struct Cors(Vec<CorsRule>);

#[derive(Debug)]
struct CorsRule {
    /// Patterns with at most one `*`.
    origins: Vec<String>,
    headers: Vec<String>,
    methods: Vec<String>,
    exposed: Vec<String>,
    max_age_seconds: Option<u32>,
}

/// Responds to an `OPTIONS` request, which browsers send without credentials.
pub(super) async fn handle_preflight(server: &Server, head: &Parts) -> Reply {
    let (Some(origin), Some(method)) = (
        header_text(head, header::ORIGIN),
        header_text(head, header::ACCESS_CONTROL_REQUEST_METHOD),
    ) else {
        let why = "A preflight needs Origin and Access-Control-Request-Method";
        return Err(Error::new(400, "BadRequest", why));
    };
    let lists = head.headers.get_all(header::ACCESS_CONTROL_REQUEST_HEADERS).iter();
    let names = lists.flat_map(|list| list.as_bytes().split(|byte| *byte == b','));
    let names = names.map(<[u8]>::trim_ascii).filter(|name| !name.is_empty());
    let names: Option<Vec<_>> = names.map(|name| HeaderName::from_bytes(name).ok()).collect();
    let names = names.filter(|names| names.len() <= REQUESTED_HEADERS_MAX).ok_or_else(|| {
        let why = format!("A preflight can ask for at most {REQUESTED_HEADERS_MAX} valid headers");
        Error::new(400, "BadRequest", why)
    })?;
    let names: Vec<_> = names.iter().map(HeaderName::as_str).collect();
    let headers = Cors::load(server, head).await.headers(origin, method, &names);
    headers.map(IntoResponse::into_response).ok_or_else(|| {
        let why = "No CORS rule of the bucket allows this origin, method and headers";
        Error::new(403, "AccessForbidden", why)
    })
}

/// Returns the CORS headers for the response to a request other than a preflight.
pub(super) async fn response_headers(server: &Server, head: &Parts) -> Option<HeaderMap> {
    let origin = header_text(head, header::ORIGIN)?;
    Cors::load(server, head).await.headers(origin, head.method.as_str(), &[])
}

/// Refuses a `POST` from a remote web page, unless a rule of the bucket allows it. Browsers send
/// one without a preflight, and any page can sign it with the default credentials.
pub(super) async fn check_cross_site_post(server: &Server, head: &Parts) -> Result<(), Error> {
    let is_exposed = server.credentials.are_default && head.method == Method::POST;
    if !is_exposed || !head.headers.contains_key(header::ORIGIN) {
        return Ok(());
    }

    let is_local = header_text(head, header::ORIGIN).is_some_and(is_local_origin);
    if is_local || response_headers(server, head).await.is_some() {
        return Ok(());
    }
    Err(Error::access_denied(
        "With the default credentials, a POST from this origin needs a CORS rule that allows it",
    ))
}

/// Returns whether a page was served by this machine.
fn is_local_origin(origin: &str) -> bool {
    let Ok(url) = origin.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost"
        || host.ends_with(".localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

fn header_text(head: &Parts, name: HeaderName) -> Option<&str> {
    head.headers.get(name)?.to_str().ok()
}

fn matches_pattern(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => text.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => pattern == text,
    }
}

impl Cors {
    pub(super) fn parse(text: &str) -> Result<Self, Error> {
        let document = xml::parse(text, "CORSConfiguration")?;
        xml::check_children(document.root_element(), &[], &["CORSRule"])?;
        let rules = xml::children(document.root_element(), "CORSRule").map(CorsRule::parse);
        let rules: Vec<_> = rules.collect::<Result<_, _>>()?;
        if !(1..=RULES_MAX).contains(&rules.len()) {
            return Err(xml::malformed_xml_error(format_args!("expected 1 to {RULES_MAX} rules")));
        }
        Ok(Self(rules))
    }

    /// Returns the rules of a request's bucket, even if the rest of the request is invalid.
    async fn load(server: &Server, head: &Parts) -> Self {
        let bucket = percent_decode(head.uri.path().split('/').nth(1).unwrap_or_default());
        let bucket = bucket.unwrap_or_default();
        let document = match server.store.setting(&bucket, Setting::Cors).await {
            Ok(document) => document,
            // Without a majority, the page should still be able to read the error.
            Err(_) => server.store.local_setting(&bucket, Setting::Cors).await,
        };
        document.and_then(|text| Self::parse(&text).ok()).unwrap_or_default()
    }

    /// Returns the response headers, if a rule allows the request.
    fn headers(&self, origin: &str, method: &str, requested: &[&str]) -> Option<HeaderMap> {
        let rule = self.0.iter().find(|rule| rule.allows(origin, method, requested))?;
        let is_open = rule.origins.iter().any(|pattern| pattern == "*");
        let max_age = rule.max_age_seconds.map(|seconds| seconds.to_string());
        let headers = [
            (header::ACCESS_CONTROL_ALLOW_ORIGIN, if is_open { "*" } else { origin }),
            (header::ACCESS_CONTROL_ALLOW_CREDENTIALS, if is_open { "" } else { "true" }),
            (header::ACCESS_CONTROL_ALLOW_METHODS, &rule.methods.join(", ")),
            (header::ACCESS_CONTROL_ALLOW_HEADERS, &requested.join(", ")),
            (header::ACCESS_CONTROL_EXPOSE_HEADERS, &rule.exposed.join(", ")),
            (header::ACCESS_CONTROL_MAX_AGE, &max_age.unwrap_or_default()),
        ];
        let headers = headers.into_iter().filter(|(_, value)| !value.is_empty());
        headers.map(|(name, value)| Some((name, HeaderValue::from_str(value).ok()?))).collect()
    }
}

impl CorsRule {
    fn parse(rule: Node<'_, '_>) -> Result<Self, Error> {
        let lists = ["AllowedOrigin", "AllowedHeader", "AllowedMethod", "ExposeHeader"];
        xml::check_children(rule, &["ID", "MaxAgeSeconds"], &lists)?;
        if xml::child_leaf_text(rule, "ID")?.is_some_and(|id| id.len() > ID_BYTES_MAX) {
            return Err(Error::invalid_argument(format!(
                "An ID can have at most {ID_BYTES_MAX} bytes"
            )));
        }
        let list = |name, expected: &str, is_valid: fn(&str) -> bool| {
            let values = xml::children(rule, name).map(|node| match xml::leaf_text(node)?.trim() {
                value if is_valid(value) => Ok(value.to_owned()),
                value => Err(Error::invalid_request(format!("{name} {value:?} is not {expected}"))),
            });
            values.collect::<Result<Vec<_>, Error>>()
        };
        let origins = list("AllowedOrigin", "an origin with at most one *", |it| {
            !it.is_empty()
                && it.bytes().all(|byte| byte.is_ascii_graphic())
                && it.matches('*').count() <= 1
        })?;
        let headers = list("AllowedHeader", "a header name with at most one *", |it| {
            HeaderName::try_from(it).is_ok() && it.matches('*').count() <= 1
        })?;
        let methods =
            list("AllowedMethod", "GET, HEAD, PUT, POST or DELETE", |it| METHODS.contains(&it))?;
        let exposed = list("ExposeHeader", "a header name without *", |it| {
            HeaderName::try_from(it).is_ok() && !it.contains('*')
        })?;
        if origins.is_empty() || methods.is_empty() {
            return Err(xml::malformed_xml_error(
                "a rule needs an AllowedOrigin and an AllowedMethod",
            ));
        }
        let max_age = xml::child_leaf_text(rule, "MaxAgeSeconds")?.map(|text| text.trim().parse());
        let max_age_seconds = max_age
            .transpose()
            .map_err(|_| xml::malformed_xml_error("MaxAgeSeconds must be a number of seconds"))?;
        let headers = headers.iter().map(|pattern| pattern.to_ascii_lowercase()).collect();
        Ok(Self { origins, headers, methods, exposed, max_age_seconds })
    }

    fn allows(&self, origin: &str, method: &str, headers: &[&str]) -> bool {
        self.origins.iter().any(|pattern| matches_pattern(pattern, origin))
            && self.methods.iter().any(|allowed| allowed == method)
            && headers.iter().all(|name| self.headers.iter().any(|it| matches_pattern(it, name)))
    }
}
