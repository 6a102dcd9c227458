//! Forwards one request: chooses a back end, and retries where that is safe.
//!
//! - Without a connection, it always retries, since nothing was sent.
//! - If the connection breaks before the response is passed on, it retries if the method is
//!   idempotent, the body was buffered, and the budget allows it.
//! - After a timeout or an error status, it never retries, since that would add load to a back end
//!   that is struggling.

use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use http_body_util::BodyExt;
use hyper::body::{Body as _, Bytes, Incoming};
use hyper::header::{EXPECT, HOST, HeaderValue, TRANSFER_ENCODING};
use hyper::http::request::Parts;
use hyper::upgrade::OnUpgrade;
use hyper::{Request, Response, StatusCode, Version};
use hyper_util::rt::TokioIo;
use squall_node::{RequestStatistics, hash_bytes};
use tokio::time::timeout;

use crate::args::HashKey;
use crate::backend::{Backend, ErrorLog, Lease};
use crate::body::{Body, BoxError, error_response};
use crate::cache::Cache;
use crate::headers;
use crate::pool::Pool;
use crate::server::Client;
use crate::stall::StallTimer;
use crate::upload::{Upload, UploadProgress};
use crate::upstream::{Upstream, UpstreamBody};

/// Bodies of a known length up to this size are buffered, so that their requests can be retried.
const BUFFERED_BYTES_MAX: u64 = 64 << 10;
/// Maximum number of attempts for one request. The client then gets a 502.
const ATTEMPTS_MAX: usize = 4;
/// Maximum number of characters of a path in the log.
const LOGGED_PATH_CHARS_MAX: usize = 200;

#[derive(Debug)]
pub(crate) struct Proxy {
    pub(crate) pool: Pool,
    pub(crate) cache: Option<Arc<Cache>>,
    pub(crate) hash_on: Option<HashKey>,
    pub(crate) timeout: Duration,
    /// For errors that belong to no back end.
    pub(crate) log: ErrorLog,
    pub(crate) statistics: Mutex<RequestStatistics>,
}

/// A request that is ready for a back end.
pub(crate) struct OutboundRequest<'c> {
    pub(crate) head: Parts,
    /// The body, if it is buffered.
    body: Bytes,
    /// The body, if it is streamed and has not been sent yet.
    upload: Option<Upload>,
    client: &'c Client,
    /// The client's side of a WebSocket.
    upgrade: Option<OnUpgrade>,
    /// Present if the body is streamed.
    progress: Option<Arc<UploadProgress>>,
    /// Whether the back end learns that the client has closed its sending side.
    pub(crate) forwards_close: bool,
}

enum AttemptError {
    NotSent,
    /// If the connection had been idle, the back end may just have closed it.
    ConnectionLost {
        was_idle: bool,
        why: String,
    },
    TimedOut,
    /// The client stopped sending its body.
    ClientAborted(StatusCode),
    /// The back end dropped the request after it had learned of the client's close.
    Abandoned,
}

fn fits_in_buffer(body: &Incoming) -> bool {
    body.size_hint().exact().is_some_and(|size| size <= BUFFERED_BYTES_MAX)
}

impl Proxy {
    pub(crate) async fn handle(
        &self,
        request: Request<Incoming>,
        client: &Client,
    ) -> Response<Body> {
        let (mut head, body) = request.into_parts();
        let is_websocket = match headers::prepare_request(&mut head, client) {
            Ok(is_websocket) => is_websocket,
            Err((status, text)) => return error_response(status, text, false),
        };
        let upgrade = head.extensions.remove::<OnUpgrade>().filter(|_| is_websocket);
        let mut request = OutboundRequest {
            head,
            body: Bytes::new(),
            upload: None,
            client,
            upgrade,
            progress: None,
            forwards_close: !is_websocket,
        };
        if body.is_end_stream() {
            request.head.headers.remove(EXPECT);
        } else if !fits_in_buffer(&body) || request.head.headers.contains_key(EXPECT) {
            request.set_streamed_body(body);
        } else {
            request.body = match timeout(self.timeout, body.collect()).await {
                Ok(Ok(body)) => body.to_bytes(),
                Ok(Err(_)) => {
                    return error_response(
                        StatusCode::BAD_REQUEST,
                        "The body is incomplete",
                        false,
                    );
                }
                Err(_) => {
                    return error_response(
                        StatusCode::REQUEST_TIMEOUT,
                        "The body is incomplete",
                        false,
                    );
                }
            };
        }
        match &self.cache {
            // Boxing keeps the future small for requests without a cache.
            Some(cache) if !is_websocket => Box::pin(cache.respond(self, request)).await,
            _ => self.forward(&mut request).await,
        }
    }

    /// Counts a client's request, whether a back end, the cache or the balancer has answered it.
    pub(crate) fn record_response(&self, received_at: Instant, status: StatusCode) {
        let nanoseconds = u64::try_from(received_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let latency = squall_node::Duration(nanoseconds);
        squall_cluster::lock(&self.statistics).record(latency, status.is_server_error());
    }

    pub(crate) async fn forward(&self, request: &mut OutboundRequest<'_>) -> Response<Body> {
        let key = self.hash_on.as_ref().map_or(0, |key| request.hash(key));
        let (mut tried, mut was_sent) = (Vec::new(), false);
        for _ in 0..ATTEMPTS_MAX {
            let Some(lease) = self.pool.pick(key, &tried) else { break };
            let backend = Arc::clone(&lease.backend);
            match self.try_backend(request, lease).await {
                Ok(response) => return response,
                Err(AttemptError::ClientAborted(status)) => {
                    return error_response(status, "The body is incomplete", true);
                }
                Err(AttemptError::Abandoned) => {
                    was_sent = true;
                    break;
                }
                Err(AttemptError::NotSent) => {
                    backend.failures.fetch_add(1, Relaxed);
                    tried.push(backend);
                }
                Err(AttemptError::TimedOut) => {
                    request.record_backend_failure(&backend, "no response within --timeout");
                    let text = "The back end did not respond in time";
                    return error_response(StatusCode::GATEWAY_TIMEOUT, text, true);
                }
                Err(AttemptError::ConnectionLost { was_idle, why }) => {
                    request.record_backend_failure(&backend, &why);
                    was_sent = true;
                    // Its other idle connections are probably broken too.
                    squall_cluster::lock(&backend.idle).clear();
                    if !request.is_retryable() || !self.pool.try_spend_retry_budget() {
                        break;
                    }
                    tried.extend((!was_idle).then_some(backend));
                }
            }
        }
        if was_sent {
            return error_response(
                StatusCode::BAD_GATEWAY,
                "The back end sent no valid response",
                true,
            );
        }
        self.log.write(|| format!("{} failed: no back end is available", request.summary()));
        error_response(StatusCode::SERVICE_UNAVAILABLE, "No back end is available", false)
    }

    async fn try_backend(
        &self,
        request: &mut OutboundRequest<'_>,
        lease: Lease,
    ) -> Result<Response<Body>, AttemptError> {
        let endpoint = &lease.backend.endpoint;
        let (upstream, was_idle) = match Upstream::take_idle(&lease.backend) {
            Some(upstream) => (upstream, true),
            None => match Box::pin(Upstream::connect(&endpoint.addresses)).await {
                Ok(upstream) => (upstream, false),
                Err(error) => {
                    lease.backend.mark_down(&error.to_string());
                    return Err(AttemptError::NotSent);
                }
            },
        };
        let message = request.build_request(&endpoint.target.address);
        let (progress, upstream_closed) = (request.progress.clone(), upstream.half_close_flag());
        let timer = &request.client.timer;
        let mut exchange = pin!(self.send_upstream(request, message, (upstream, lease)));
        loop {
            return match (timer.timeout(self.timeout, &mut exchange).await, progress.as_deref()) {
                (Some(Ok(response)), _) => Ok(response),
                (Some(Err(_)), Some(upload)) if upload.is_aborted.load(Relaxed) => {
                    Err(AttemptError::ClientAborted(StatusCode::BAD_REQUEST))
                }
                (Some(Err(_)), _) if upstream_closed.load(Relaxed) => Err(AttemptError::Abandoned),
                (Some(Err(error)), _) => {
                    Err(AttemptError::ConnectionLost { was_idle, why: error.to_string() })
                }
                // A long upload is not a timeout.
                (None, Some(upload)) if upload.has_advanced.swap(false, Relaxed) => continue,
                (None, Some(upload)) if upload.is_waiting_for_client.load(Relaxed) => {
                    Err(AttemptError::ClientAborted(StatusCode::REQUEST_TIMEOUT))
                }
                (None, _) => Err(AttemptError::TimedOut),
            };
        }
    }

    /// Sends a request, and returns the response for the client unless the connection breaks.
    async fn send_upstream(
        &self,
        request: &mut OutboundRequest<'_>,
        message: Request<Body>,
        (mut upstream, mut lease): (Upstream, Lease),
    ) -> Result<Response<Body>, BoxError> {
        let (client, progress) = (request.client, request.progress.as_deref());
        let forwards_close = request.forwards_close;
        let has_closed = || {
            forwards_close
                && client.has_closed.load(Relaxed)
                && progress.is_none_or(|upload| upload.has_ended.load(Relaxed))
        };
        let (mut head, body) = upstream.send(message, has_closed).await?.into_parts();
        headers::remove_hop_by_hop(&mut head.headers);
        head.version = Version::HTTP_11;
        // 501 is about the request, and not about the back end's health.
        let is_successful =
            !head.status.is_server_error() || head.status == StatusCode::NOT_IMPLEMENTED;
        if !is_successful {
            lease.backend.record_failure(&request.summary(), &format!("status {}", head.status));
        }
        let body = if head.status == StatusCode::SWITCHING_PROTOCOLS {
            let sides = head.extensions.remove::<OnUpgrade>().zip(request.upgrade.take());
            let (server, client) = sides.ok_or("an upgrade that the client did not ask for")?;
            let (server, slot) =
                (upstream.drive(server).await?, Arc::clone(&request.client.permit));
            lease.backend.record_success();
            tokio::spawn(async move {
                let (mut client, mut server) =
                    (TokioIo::new(client.await.ok()?), TokioIo::new(server));
                tokio::io::copy_bidirectional(&mut client, &mut server).await.ok();
                drop((lease, slot));
                Some(())
            });
            headers::add_websocket_upgrade(&mut head.headers);
            Body::default()
        } else if fits_in_buffer(&body) {
            let body = upstream.drive(body.collect()).await?.to_bytes();
            upstream.release(&lease.backend);
            lease.is_successful = is_successful;
            Body::from_bytes(body)
        } else {
            lease.is_successful = is_successful;
            let has_timeout = !headers::is_event_stream(&head.headers);
            let stall = has_timeout.then(|| StallTimer::new(self.timeout));
            let source = Some((upstream, lease));
            Body::from_stream(UpstreamBody { body, source, stall, request: request.summary() })
        };
        Ok(Response::from_parts(head, body))
    }
}

impl OutboundRequest<'_> {
    fn set_streamed_body(&mut self, body: Incoming) {
        if body.size_hint().exact().is_none() {
            self.head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
        let progress = Arc::clone(self.progress.insert(Arc::default()));
        self.upload = Some(Upload::new(body, progress));
    }

    pub(crate) fn has_body(&self) -> bool {
        !self.is_buffered() || !self.body.is_empty()
    }

    /// Returns the method and the path for the log. The query may hold secrets.
    fn summary(&self) -> String {
        let path = self.head.uri.path().escape_debug().take(LOGGED_PATH_CHARS_MAX);
        format!("{} {}", self.head.method, path.collect::<String>())
    }

    fn record_backend_failure(&self, backend: &Backend, why: &str) {
        backend.failures.fetch_add(1, Relaxed);
        backend.record_failure(&self.summary(), why);
    }

    const fn is_buffered(&self) -> bool {
        self.progress.is_none()
    }

    fn is_retryable(&self) -> bool {
        self.head.method.is_idempotent() && self.is_buffered()
    }

    /// A request without the header uses its client's address, so that such requests are spread.
    fn hash(&self, key: &HashKey) -> u64 {
        hash_bytes(match key {
            HashKey::Path => self.head.uri.path().as_bytes(),
            HashKey::Client => self.client.ip.as_bytes(),
            HashKey::Header(name) => {
                self.head.headers.get(name).unwrap_or(&self.client.ip).as_bytes()
            }
        })
    }

    /// Returns the message for one attempt. A streamed body is handed over, and so cannot be
    /// resent.
    fn build_request(&mut self, address: &str) -> Request<Body> {
        let mut message =
            Request::from_parts(self.head.clone(), Body::from_bytes(self.body.clone()));
        if let Some(upload) = self.upload.take() {
            upload.attach(&mut message);
        }
        if !self.head.headers.contains_key(HOST) {
            message.headers_mut().extend(address.parse().ok().map(|host| (HOST, host)));
        }
        message
    }
}
