//! A shared HTTP cache (RFC 9111) in bounded memory.
//!
//! - While one request fetches or revalidates a key, the others for that key wait for the head of
//!   its response, unless the key is known to be uncacheable.
//! - A fetch that began before a purge is not stored, since its response may be out of date.

mod budget;
mod content;
mod entry;
mod rules;
mod store;

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use hyper::body::Body as _;
use hyper::header::{
    CONTENT_LOCATION, HOST, HeaderName, HeaderValue, IF_MATCH, IF_UNMODIFIED_SINCE, LOCATION, RANGE,
};
use hyper::http::request::Parts;
use hyper::{Method, Response, StatusCode, Uri};
use squall_cluster::lock;
use tokio::sync::watch;
use tokio::time::timeout;

use self::budget::MemoryBudget;
use self::content::SharedBody;
use self::entry::{Entry, OriginResponse, StoredBody, has_validators};
use self::store::{Key, Store};
use crate::body::{Body, error_response};
use crate::proxy::{OutboundRequest, Proxy};

/// Maximum size of a stored body. A larger one, or one above an eighth of the cache, is passed on.
const BODY_BYTES_MAX: usize = 16 << 20;
/// How many uncacheable keys are remembered.
const UNCACHEABLE_MAX: usize = 50_000;
/// How long a request with credentials waits for another one, whose response is probably personal.
const PRIVATE_WAIT_MAX: Duration = Duration::from_secs(1);
const CACHE_STATUS: HeaderName = HeaderName::from_static("cache-status");

/// A hash of a key and of whether the request has credentials. Only requests that agree in both
/// wait for each other.
type CoalescingKey = u64;

#[derive(Debug)]
pub(crate) struct Cache {
    store: Store,
    budget: MemoryBudget,
    /// The fetches in progress. Each channel gets a value when the head of its response has
    /// arrived.
    fetches: Mutex<HashMap<CoalescingKey, watch::Receiver<()>>>,
    /// The flights whose last response could not be reused.
    uncacheable: quick_cache::sync::Cache<CoalescingKey, ()>,
    hasher: RandomState,
    body_bytes_max: usize,
    hits: AtomicU64,
    misses: AtomicU64,
}

/// The cache's counters and size.
#[derive(Debug, serde::Serialize)]
pub(crate) struct CacheStatus {
    pub(crate) hits: u64,
    pub(crate) misses: u64,
    pub(crate) keys: u64,
    pub(crate) bytes: u64,
}

/// The right to fetch a key. If it is dropped without a signal, a waiting request takes over.
struct FetchGuard<'c> {
    cache: &'c Cache,
    fetch_key: CoalescingKey,
    done: watch::Sender<()>,
}

impl Drop for FetchGuard<'_> {
    fn drop(&mut self) {
        lock(&self.cache.fetches).remove(&self.fetch_key);
    }
}

fn cache_key(head: &Parts, uri: &Uri) -> Key {
    let host = head.headers.get(HOST).map(|host| host.as_bytes().to_ascii_lowercase());
    (host.unwrap_or_default(), uri.path_and_query().map_or("/", |it| it.as_str()).to_owned())
}

/// Adds the header of RFC 9211.
fn with_cache_status(mut response: Response<Body>, status: &'static str) -> Response<Body> {
    response.headers_mut().append(CACHE_STATUS, HeaderValue::from_static(status));
    response
}

impl Cache {
    pub(crate) fn new(bytes: u64) -> Self {
        let body_bytes_max = usize::try_from(bytes / 8).unwrap_or(usize::MAX).min(BODY_BYTES_MAX);
        let (fetches, hasher, hits, misses) = Default::default();
        Self {
            store: Store::new(bytes),
            budget: MemoryBudget::new(bytes.saturating_add(8 * body_bytes_max as u64)),
            fetches,
            uncacheable: quick_cache::sync::Cache::new(UNCACHEABLE_MAX),
            hasher,
            body_bytes_max,
            hits,
            misses,
        }
    }

    pub(crate) async fn respond(
        self: &Arc<Self>,
        proxy: &Proxy,
        mut request: OutboundRequest<'_>,
    ) -> Response<Body> {
        let key = cache_key(&request.head, &request.head.uri);
        let head = &request.head;
        if head.method != Method::GET
            || [RANGE, IF_MATCH, IF_UNMODIFIED_SINCE].iter().any(|it| head.headers.contains_key(it))
            || request.has_body()
        {
            let response = proxy.forward(&mut request).await;
            self.invalidate(&request.head, key, &response);
            return with_cache_status(response, "squall; fwd=bypass");
        }
        let (mut fetch, mut has_waited) = (None, false);
        let stale = loop {
            let entry = self.store.find(&key, head);
            let fresh = entry.as_ref().filter(|entry| entry.is_fresh_for(head));
            if let Some(response) = fresh.and_then(|entry| entry.build_response(head)) {
                self.hits.fetch_add(1, Relaxed);
                return with_cache_status(response, "squall; hit");
            }
            let flight = self.coalescing_key(&key, head);
            // If the other request's response was not stored, waiting again is pointless.
            if fetch.is_some() || has_waited || self.uncacheable.get(&flight).is_some() {
                break entry;
            }
            let is_personal = rules::has_credentials(&head.headers);
            let patience = if is_personal { PRIVATE_WAIT_MAX } else { proxy.timeout };
            let may_fill = !rules::has_directive(&head.headers, &["no-store"])
                && (entry.is_some() || !has_validators(&head.headers));
            match self.begin_fetch(flight) {
                // Look again, since the previous fetch may have ended in the meantime.
                Ok(own) if may_fill => fetch = Some(own),
                Ok(_) => break entry,
                Err(mut other) => {
                    has_waited = !matches!(timeout(patience, other.changed()).await, Ok(Err(_)));
                }
            }
        };
        self.misses.fetch_add(1, Relaxed);
        // Other clients may be waiting for this response.
        request.forwards_close = fetch.is_none();
        let response = self.fetch(proxy, request, key, stale).await;
        fetch.inspect(|fetch| fetch.done.send_replace(()));
        response
    }

    fn coalescing_key(&self, key: &Key, request: &Parts) -> CoalescingKey {
        self.hasher.hash_one((key, rules::has_credentials(&request.headers)))
    }

    fn begin_fetch(&self, fetch_key: CoalescingKey) -> Result<FetchGuard<'_>, watch::Receiver<()>> {
        let mut fetches = lock(&self.fetches);
        if let Some(other) = fetches.get(&fetch_key) {
            return Err(other.clone());
        }
        let (done, waiting) = watch::channel(());
        fetches.insert(fetch_key, waiting);
        Ok(FetchGuard { cache: self, fetch_key, done })
    }

    async fn fetch(
        self: &Arc<Self>,
        proxy: &Proxy,
        mut request: OutboundRequest<'_>,
        key: Key,
        stale: Option<Arc<Entry>>,
    ) -> Response<Body> {
        let (req_head, version, sent) =
            (request.head.clone(), self.store.version(&key), Instant::now());
        let keeps_validators = has_validators(&req_head.headers) && rules::may_be_signed(&req_head);
        let stale = stale.filter(|entry| entry.is_complete() && !keeps_validators);
        if let Some(stale) = &stale {
            stale.set_validators(&mut request.head.headers);
        }
        let (head, body) = proxy.forward(&mut request).await.into_parts();
        let (status, headers) = (head.status, &head.headers);
        let arrival = OriginResponse { request: &req_head, status, headers, delay: sent.elapsed() };
        let refreshed = stale.filter(|_| status == StatusCode::NOT_MODIFIED);
        let mut entry = match &refreshed {
            Some(stale) => stale.with_refreshed_headers(&arrival, &self.budget),
            None => Entry::new(&arrival, &self.budget),
        };
        let length = body.size_hint().exact();
        let is_storable = entry.is_cacheable()
            && length.is_none_or(|length| length <= self.body_bytes_max as u64);
        let flight = self.coalescing_key(&key, &req_head);
        if is_storable && entry.is_fresh() {
            self.uncacheable.remove(&flight);
        } else if !status.is_server_error()
            && !rules::has_directive(&req_head.headers, &["no-store"])
        {
            self.uncacheable.insert(flight, ());
        }
        let mut source = None;
        if refreshed.is_none() {
            if !is_storable || !self.budget.has_room() {
                // Any complete response but an error supersedes the stored one (RFC 9111 §4.3.3).
                if !status.is_server_error() && status != StatusCode::NOT_MODIFIED {
                    self.store.replace(&key, version, &req_head, None);
                }
                return with_cache_status(Response::from_parts(head, body), "squall; fwd=miss");
            } else if body.rest.is_none() {
                entry.body = StoredBody::Small(self.budget.copy_charged(&body.received));
            } else {
                let content = Arc::new(SharedBody::new(length));
                entry.body = StoredBody::Streamed(Arc::clone(&content));
                source = Some((content, body));
            }
        }
        let (response, entry) = (entry.build_response(&req_head), Arc::new(entry));
        self.store.replace(&key, version, &req_head, is_storable.then(|| Arc::clone(&entry)));
        if let Some((content, body)) = source {
            tokio::spawn(Arc::clone(self).receive_body((key, flight), entry, content, body));
        }
        match (response, refreshed) {
            (Some(response), Some(_)) => {
                with_cache_status(response, "squall; fwd=stale; fwd-status=304")
            }
            (Some(response), None) => with_cache_status(response, "squall; fwd=miss; stored"),
            (None, _) => {
                error_response(StatusCode::BAD_GATEWAY, "The response is incomplete", false)
            }
        }
    }

    /// Receives a body in a task of its own, so that no client's pace holds back the others.
    async fn receive_body(
        self: Arc<Self>,
        (key, flight): (Key, CoalescingKey),
        entry: Arc<Entry>,
        content: Arc<SharedBody>,
        source: Body,
    ) {
        let on_overflow = || {
            self.uncacheable.insert(flight, ());
            self.store.finish_entry(&key, &entry, false);
        };
        let is_complete =
            content.fill_from(source, (&self.budget, self.body_bytes_max), on_overflow).await;
        self.store.finish_entry(&key, &entry, is_complete);
    }

    /// Removes the responses that a successful unsafe request may have changed (RFC 9111 §4.4).
    fn invalidate(&self, request: &Parts, key: Key, response: &Response<Body>) {
        if request.method.is_safe() || response.status().is_client_error() {
            return;
        }
        let related = [LOCATION, CONTENT_LOCATION].into_iter().filter_map(|name| {
            Some(cache_key(request, &response.headers().get(name)?.to_str().ok()?.parse().ok()?))
        });
        related.chain([key]).for_each(|key| self.store.remove(&key));
    }

    /// Removes the keys whose path and query match, on all hosts, and returns their number.
    pub(crate) fn purge(&self, matches: &dyn Fn(&str) -> bool) -> u64 {
        self.store.purge(matches)
    }

    pub(crate) fn status(&self) -> CacheStatus {
        let (hits, misses) = (self.hits.load(Relaxed), self.misses.load(Relaxed));
        let (keys, bytes) = self.store.key_count_and_bytes();
        CacheStatus { hits, misses, keys: keys as u64, bytes }
    }
}
