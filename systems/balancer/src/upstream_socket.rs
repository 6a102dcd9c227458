//! A back end's socket, which can pass on a client's close, and lets an early response through.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Waker, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

#[derive(Debug)]
pub(crate) struct UpstreamSocket {
    stream: TcpStream,
    /// Once this is set, the next flush closes the sending side.
    should_close: Arc<AtomicBool>,
    has_closed: bool,
    has_input_ended: bool,
    /// Waits to learn of a failed write.
    writer: Option<Waker>,
}

impl UpstreamSocket {
    pub(crate) const fn new(stream: TcpStream, should_close: Arc<AtomicBool>) -> Self {
        Self { stream, should_close, has_closed: false, has_input_ended: false, writer: None }
    }
}

impl AsyncRead for UpstreamSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        let result = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer));
        if result.is_err() || room > 0 && buffer.remaining() == room {
            self.has_input_ended = true;
            self.writer.take().into_iter().for_each(Waker::wake);
        }
        Poll::Ready(result)
    }
}

impl AsyncWrite for UpstreamSocket {
    /// A back end may respond and close without reading the body (RFC 9112 §9.5). An error would
    /// discard that response, so it is held back until all input has been read.
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match ready!(Pin::new(&mut self.stream).poll_write(cx, bytes)) {
            Err(error)
                if !self.has_input_ended
                    && matches!(
                        error.kind(),
                        ErrorKind::BrokenPipe | ErrorKind::ConnectionReset
                    ) =>
            {
                self.writer = Some(cx.waker().clone());
                Poll::Pending
            }
            result => Poll::Ready(result),
        }
    }

    /// hyper flushes only after it has written all that it has buffered.
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.should_close.load(Relaxed) && !self.has_closed {
            ready!(Pin::new(&mut self.stream).poll_shutdown(cx)).ok();
            self.has_closed = true;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
