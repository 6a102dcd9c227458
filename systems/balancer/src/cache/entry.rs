//! One stored response: its freshness, its validators, and the responses made from it.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http_cache_semantics::{BeforeRequest, CacheOptions, CachePolicy};
use hyper::body::Bytes;
use hyper::header::{
    AGE, CACHE_CONTROL, CONTENT_LENGTH, DATE, ETAG, HeaderMap, HeaderValue, IF_MODIFIED_SINCE,
    IF_NONE_MATCH, LAST_MODIFIED, VARY,
};
use hyper::http::request::Parts;
use hyper::{Request, Response, StatusCode};

use super::budget::{CHUNK_OVERHEAD, MemoryBudget, MemoryCharge};
use super::content::SharedBody;
use super::rules::{self, parse_date};
use crate::body::Body;
use crate::headers::split_header_list;

/// The approximate memory that an entry and each of its headers need beyond their text.
const ENTRY_OVERHEAD: usize = 1_024;
const HEADER_OVERHEAD: usize = 128;

#[derive(Debug)]
pub(super) struct Entry {
    policy: CachePolicy,
    status: StatusCode,
    headers: HeaderMap,
    /// The headers of the request that fetched it.
    request_headers: HeaderMap,
    has_url_credentials: bool,
    pub(super) body: StoredBody,
    _charge: MemoryCharge,
}

#[derive(Clone, Debug)]
pub(super) enum StoredBody {
    Small(Bytes),
    Streamed(Arc<SharedBody>),
}

/// The head of a response from the origin.
pub(super) struct OriginResponse<'a> {
    pub(super) request: &'a Parts,
    pub(super) status: StatusCode,
    pub(super) headers: &'a HeaderMap,
    /// The time since the request was sent.
    pub(super) delay: Duration,
}

/// Returns the approximate memory for an entry's headers, of which the policy has a copy.
fn head_bytes(response: &HeaderMap, request: &HeaderMap) -> usize {
    let headers = response.iter().chain(request);
    let sizes = headers.map(|(name, value)| name.as_str().len() + value.len() + HEADER_OVERHEAD);
    ENTRY_OVERHEAD + 2 * sizes.sum::<usize>()
}

/// Copies headers. The originals keep the connection's whole buffer alive.
fn copy_headers(headers: &HeaderMap) -> HeaderMap {
    let copy = |value: &HeaderValue| HeaderValue::from_bytes(value.as_bytes()).ok();
    headers.iter().filter_map(|(name, value)| Some((name.clone(), copy(value)?))).collect()
}

/// Lowercases `Cache-Control`. Its directives are case-insensitive (RFC 9111 §5.2), but the policy
/// recognizes only lowercase ones.
fn normalize_cache_control(headers: &HeaderMap) -> HeaderMap {
    let mut headers = copy_headers(headers);
    for (_, value) in headers.iter_mut().filter(|(name, _)| **name == CACHE_CONTROL) {
        let lower = HeaderValue::from_bytes(&value.as_bytes().to_ascii_lowercase());
        *value = lower.unwrap_or(HeaderValue::from_static("no-store"));
    }
    headers
}

impl Entry {
    /// Creates an entry with an empty body.
    pub(super) fn new(arrival: &OriginResponse<'_>, budget: &MemoryBudget) -> Self {
        let &OriginResponse { request: head, status, headers, delay } = arrival;
        let (mut request, mut response) = (Request::new(()), Response::new(()));
        *request.uri_mut() = head.uri.to_string().parse().unwrap_or_default();
        *request.headers_mut() = normalize_cache_control(&head.headers);
        (*response.status_mut(), *response.headers_mut()) =
            (status, normalize_cache_control(headers));
        // The policy's own age would ignore `Date` and the delay.
        response.headers_mut().remove(AGE);
        let created = SystemTime::now().checked_sub(rules::initial_age(headers, delay));
        let created = created.unwrap_or(SystemTime::UNIX_EPOCH);
        let options = CacheOptions {
            shared: true,
            cache_heuristic: 0.0,
            immutable_min_time_to_live: Duration::ZERO,
            ..CacheOptions::default()
        };
        Self {
            policy: CachePolicy::new_options(&request, &response, created, options),
            status,
            headers: copy_headers(headers),
            request_headers: copy_headers(&head.headers),
            has_url_credentials: rules::has_url_credentials(&head.uri),
            body: StoredBody::Small(Bytes::new()),
            _charge: budget.charge(head_bytes(headers, &head.headers)),
        }
    }

    /// Returns this entry with the headers of a 304 (RFC 9111 §3.2).
    pub(super) fn with_refreshed_headers(
        &self,
        arrival: &OriginResponse<'_>,
        budget: &MemoryBudget,
    ) -> Self {
        let (mut headers, mut news) = (self.headers.clone(), arrival.headers.clone());
        headers.remove(AGE);
        headers.remove(DATE);
        news.remove(CONTENT_LENGTH);
        headers.extend(news);
        let merged = OriginResponse { status: self.status, headers: &headers, ..*arrival };
        Self { body: self.body.clone(), ..Self::new(&merged, budget) }
    }

    /// Returns whether the response may be stored, and could ever be reused.
    pub(super) fn is_cacheable(&self) -> bool {
        // Validators do not tell one user's version of a page from another's.
        let can_be_revalidated = !rules::has_credentials(&self.request_headers)
            && [ETAG, LAST_MODIFIED].iter().any(|name| self.headers.contains_key(name));
        self.policy.is_storable()
            && rules::is_shareable(&self.headers)
            && rules::allows_credentials(&self.headers, &self.request_headers)
            && (!self.has_url_credentials || rules::is_public(&self.headers))
            && (self.is_fresh() || can_be_revalidated)
    }

    /// Returns whether a request selects this variant.
    pub(super) fn matches(&self, request: &Parts) -> bool {
        let mut names = split_header_list(&self.headers, &VARY);
        names.all(|name| request.headers.get_all(name) == self.request_headers.get_all(name))
            && rules::routing_headers(&request.headers)
                == rules::routing_headers(&self.request_headers)
            && rules::allows_credentials(&self.headers, &request.headers)
    }

    pub(super) fn is_fresh(&self) -> bool {
        !self.policy.is_stale(SystemTime::now())
    }

    /// A request can ask for a fresher response than the origin requires, but not for a staler one.
    pub(super) fn is_fresh_for(&self, request: &Parts) -> bool {
        let verdict = || self.policy.before_request(request, SystemTime::now());
        self.is_fresh() && matches!(verdict(), BeforeRequest::Fresh(_))
    }

    pub(super) fn is_complete(&self) -> bool {
        match &self.body {
            StoredBody::Small(_) => true,
            StoredBody::Streamed(content) => content.is_complete(),
        }
    }

    /// Returns the response to a request, which is a 304 if the client's copy is current. Returns
    /// `None` if the body did not arrive whole.
    pub(super) fn build_response(&self, request: &Parts) -> Option<Response<Body>> {
        let mut response = Response::new(Body::default());
        *response.headers_mut() = self.headers.clone();
        response.headers_mut().insert(AGE, self.policy.age(SystemTime::now()).as_secs().into());
        if self.status == StatusCode::OK && self.is_not_modified(&request.headers) {
            *response.status_mut() = StatusCode::NOT_MODIFIED;
            response.headers_mut().remove(CONTENT_LENGTH);
        } else {
            *response.status_mut() = self.status;
            *response.body_mut() = match &self.body {
                StoredBody::Small(bytes) => Body::from_bytes(bytes.clone()),
                StoredBody::Streamed(content) => content.open_reader()?,
            };
        }
        Some(response)
    }

    fn is_not_modified(&self, request: &HeaderMap) -> bool {
        if request.contains_key(IF_NONE_MATCH) {
            let own = self.headers.get(ETAG).and_then(|tag| tag.to_str().ok());
            let own = own.map(|tag| tag.trim_start_matches("W/"));
            let mut tags = split_header_list(request, &IF_NONE_MATCH);
            return tags.any(|tag| tag == "*" || Some(tag.trim_start_matches("W/")) == own);
        }
        let dates = parse_date(self.headers.get(LAST_MODIFIED))
            .zip(parse_date(request.get(IF_MODIFIED_SINCE)));
        dates.is_some_and(|(modified, since)| modified <= since)
    }

    /// Returns the approximate memory that the entry needs so far.
    pub(super) fn size_bytes(&self) -> usize {
        let body = match &self.body {
            StoredBody::Small(bytes) => bytes.len() + CHUNK_OVERHEAD,
            StoredBody::Streamed(content) => content.size_bytes(),
        };
        head_bytes(&self.headers, &self.request_headers) + body
    }

    /// Replaces a client's validators with this response's. The origin then sends either a complete
    /// response or a 304 about this one.
    pub(super) fn set_validators(&self, request: &mut HeaderMap) {
        for (condition, validator) in [(IF_NONE_MATCH, ETAG), (IF_MODIFIED_SINCE, LAST_MODIFIED)] {
            request.remove(&condition);
            if let Some(value) = self.headers.get(validator) {
                request.insert(condition, value.clone());
            }
        }
    }
}

pub(super) fn has_validators(request: &HeaderMap) -> bool {
    request.contains_key(IF_NONE_MATCH) || request.contains_key(IF_MODIFIED_SINCE)
}
