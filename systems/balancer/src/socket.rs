//! A client's socket, which gives up on a client that has stopped reading or has gone.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use squall_cluster::lock;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::stall::StallTimer;
use crate::transport::Transport;

/// The kernel reports room for more only after megabytes have been read, so even a client that
/// reads steadily seems to stall for seconds.
const WRITE_TIMEOUT_MIN: Duration = Duration::from_secs(10);
/// Up to this size, copying the parts of a message is cheaper than a vectored write.
const COPIED_BYTES_MAX: usize = 2_048;

/// The kind of traffic on a connection, which decides whether it can time out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum TrafficKind {
    /// A request is waiting for the head of its response.
    Request,
    #[default]
    Response,
    EventStream,
    WebSocket,
}

#[derive(Debug)]
pub(crate) struct Socket {
    stream: Transport,
    traffic: Arc<Mutex<TrafficKind>>,
    has_closed: Arc<AtomicBool>,
    stall: StallTimer,
}

impl Socket {
    pub(crate) fn new(
        stream: Transport,
        traffic: Arc<Mutex<TrafficKind>>,
        has_closed: Arc<AtomicBool>,
        timeout: Duration,
    ) -> Self {
        Self { stream, traffic, has_closed, stall: StallTimer::new(timeout.max(WRITE_TIMEOUT_MIN)) }
    }

    fn apply_write_timeout<T>(
        &mut self,
        write: Poll<io::Result<T>>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if self.stall.has_expired(&write, cx)
            && matches!(*lock(&self.traffic), TrafficKind::Request | TrafficKind::Response)
        {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        write
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let write = self.stream.writer().poll_write(cx, bytes);
        self.apply_write_timeout(write, cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if parts.iter().map(|part| part.len()).sum::<usize>() > COPIED_BYTES_MAX {
            let write = self.stream.writer().poll_write_vectored(cx, parts);
            return self.apply_write_timeout(write, cx);
        }
        let mut buffer = io::Cursor::new([0; COPIED_BYTES_MAX]);
        let size = io::Write::write_vectored(&mut buffer, parts)?;
        self.poll_write(cx, &buffer.get_ref()[..size])
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    /// A client that closes its sending side still gets its response. An event stream has neither
    /// an end nor a timeout, so there it means that the client has gone.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let traffic = *lock(&self.traffic);
        if traffic == TrafficKind::EventStream && self.stream.is_closed(cx) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        } else if traffic == TrafficKind::Request
            && self.stream.is_closed(cx)
            && !self.has_closed.swap(true, Relaxed)
        {
            cx.waker().wake_by_ref();
        }
        // TLS buffers its output, so a flush or a shutdown can stall like a write.
        let flush = self.stream.writer().poll_flush(cx);
        self.apply_write_timeout(flush, cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shutdown = self.stream.writer().poll_shutdown(cx);
        self.apply_write_timeout(shutdown, cx)
    }
}
