//! A connection to a back end. It has no task of its own: the request that uses it also drives it,
//! which saves two task switches per request.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use std::{fmt, io};

use hyper::body::{Body as HttpBody, Bytes, Incoming, SizeHint};
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use squall_cluster::lock;
use tokio::net::TcpStream;
use tokio::task::unconstrained;
use tokio::time::{Instant as Deadline, sleep_until, timeout};

use crate::backend::{Backend, Lease};
use crate::body::{Body, BoxError, NextFrame};
use crate::headers::keep_alive_timeout;
use crate::server::BUFFER_BYTES_MAX;
use crate::stall::StallTimer;
use crate::upstream_socket::UpstreamSocket;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum number of idle connections to one back end. Further ones are closed.
const IDLE_CONNECTIONS_MAX: usize = 512;
/// The idle timeout assumed of a back end that announces none. It is Gunicorn's, the shortest among
/// common servers. A stopping member of squall's systems keeps its idle connections as long.
const KEEP_ALIVE_DEFAULT: Duration = Duration::from_secs(2);
const KEEP_ALIVE_MAX: Duration = Duration::from_secs(60);
/// How long after a request a client's close may be passed on. Many servers drop a request when its
/// client closes, so this lets them answer a client that closes its sending side right away.
const CLOSE_DELAY: Duration = Duration::from_millis(250);

type Connection = Pin<Box<dyn Future<Output = hyper::Result<()>> + Send>>;

pub(crate) struct Upstream {
    sender: SendRequest<Body>,
    /// `None` once the connection has ended.
    connection: Option<Connection>,
    /// How long the back end keeps the connection open without a request.
    keep_alive: Duration,
    idle_since: Instant,
    is_half_closed: Arc<AtomicBool>,
}

impl fmt::Debug for Upstream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Upstream").finish_non_exhaustive()
    }
}

impl Upstream {
    pub(crate) async fn connect(addresses: &[SocketAddr]) -> io::Result<Self> {
        if addresses.is_empty() {
            return Err(io::Error::other("its name does not resolve"));
        }
        let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(addresses)).await??;
        stream.set_nodelay(true)?;
        let is_half_closed = Arc::default();
        let stream = UpstreamSocket::new(stream, Arc::clone(&is_half_closed));
        let mut builder = Builder::new();
        builder.writev(false).max_header_size(BUFFER_BYTES_MAX);
        let handshake = builder.max_buf_size(BUFFER_BYTES_MAX).handshake(TokioIo::new(stream));
        let (sender, connection) = handshake.await.map_err(io::Error::other)?;
        let connection: Option<Connection> = Some(Box::pin(connection.with_upgrades()));
        let (keep_alive, idle_since) = (KEEP_ALIVE_DEFAULT, Instant::now());
        Ok(Self { sender, connection, keep_alive, idle_since, is_half_closed })
    }

    /// Takes one of a back end's idle connections.
    pub(crate) fn take_idle(backend: &Backend) -> Option<Self> {
        std::iter::from_fn(|| lock(&backend.idle).pop())
            .find_map(|mut it| it.is_idle().then_some(it))
    }

    /// Keeps the connection for another request, unless it has ended or is still sending.
    pub(crate) fn release(mut self, backend: &Backend) {
        self.idle_since = Instant::now();
        // `take_idle` checks the connection again.
        if self.sender.is_ready() && !self.is_half_closed() || self.is_idle() {
            let mut idle = lock(&backend.idle);
            if idle.len() < IDLE_CONNECTIONS_MAX {
                idle.push(self);
            }
        }
    }

    /// Returns whether the connection can take a request. This also notices that it was closed.
    pub(crate) fn is_idle(&mut self) -> bool {
        self.poll_connection(&mut Context::from_waker(Waker::noop()));
        // A request that crosses the back end's close would fail, so the connection retires early.
        let is_retired = self.idle_since.elapsed() >= self.keep_alive * 3 / 4;
        self.connection.is_some() && self.sender.is_ready() && !is_retired && !self.is_half_closed()
    }

    /// Returns the flag that is set when a client's close is passed on.
    pub(crate) fn half_close_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_half_closed)
    }

    fn is_half_closed(&self) -> bool {
        self.is_half_closed.load(Relaxed)
    }

    /// Sends a request, and waits for the head of its response. `has_client_closed` is checked
    /// whenever the task wakes. Passing that on keeps a long poll from taking anything for a client
    /// that has left.
    pub(crate) async fn send(
        &mut self,
        request: Request<Body>,
        has_client_closed: impl Fn() -> bool,
    ) -> hyper::Result<Response<Incoming>> {
        let mut response = pin!(unconstrained(self.sender.send_request(request)));
        let sent = Deadline::now();
        let mut delay = None;
        let response = poll_fn(|cx| {
            self.poll_connection(cx);
            if has_client_closed() && !self.is_half_closed() {
                let delay = delay.get_or_insert_with(|| Box::pin(sleep_until(sent + CLOSE_DELAY)));
                if delay.as_mut().poll(cx).is_ready() {
                    self.is_half_closed.store(true, Relaxed);
                    self.poll_connection(cx);
                }
            }

            // Only the connection completes the response, so a waker would only cause another poll.
            response.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        });
        let response = response.await?;
        if let Some(announced) = keep_alive_timeout(response.headers()) {
            self.keep_alive = announced.min(KEEP_ALIVE_MAX);
        }
        Ok(response)
    }

    /// Waits for a future that depends on this connection.
    pub(crate) async fn drive<F: Future>(&mut self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|cx| {
            // A small body has usually arrived together with its head.
            if let Poll::Ready(output) = future.as_mut().poll(cx) {
                return Poll::Ready(output);
            }
            self.poll_connection(cx);
            future.as_mut().poll(cx)
        })
        .await
    }

    fn poll_connection(&mut self, cx: &mut Context<'_>) {
        // An error also reaches the request or the body that it affects.
        self.connection.take_if(|connection| connection.as_mut().poll(cx).is_ready());
    }
}

/// A response body that is passed on while it arrives.
#[derive(Debug)]
pub(crate) struct UpstreamBody {
    pub(crate) body: Incoming,
    /// `None` once the body is complete.
    pub(crate) source: Option<(Upstream, Lease)>,
    /// `None` for an event stream.
    pub(crate) stall: Option<StallTimer>,
    /// The request, as the log names it.
    pub(crate) request: String,
}

impl HttpBody for UpstreamBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<NextFrame> {
        if let Some((upstream, _)) = &mut self.source {
            upstream.poll_connection(cx);
        }
        let mut frame = Pin::new(&mut self.body).poll_frame(cx).map_err(BoxError::from);
        if self.stall.as_mut().is_some_and(|stall| stall.has_expired(&frame, cx)) {
            frame = Poll::Ready(Some(Err("it stalled for longer than --timeout".into())));
        }
        if let Poll::Ready(Some(Err(error))) = &frame {
            if let Some((upstream, lease)) = self.source.take()
                && !upstream.is_half_closed()
            {
                lease.fail(&self.request, &format!("the body was cut short: {error}"));
            }
        } else if (matches!(frame, Poll::Ready(None)) || self.body.is_end_stream())
            && let Some((upstream, lease)) = self.source.take()
        {
            upstream.release(&lease.backend);
        }
        frame
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
