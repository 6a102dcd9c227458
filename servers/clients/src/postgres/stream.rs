//! Applies the limits on responses to a connection of `tokio_postgres`, which has none.

use std::cell::Cell;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use squall_machines::Stream;
use squall_node::Refusal;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::limits::Reservation;

/// A stream on which a response consists of all bytes since the latest write.
pub(super) struct LimitedStream {
    stream: Stream,
    response_bytes: usize,
    reservation: Reservation,
    /// Receives the error for an exceeded limit. `tokio_postgres` reports only a closed connection.
    limit_error: Rc<Cell<Option<Refusal>>>,
}

impl LimitedStream {
    pub(super) fn new(stream: Stream, limit_error: Rc<Cell<Option<Refusal>>>) -> Self {
        Self { stream, response_bytes: 0, reservation: Reservation::default(), limit_error }
    }
}

impl AsyncRead for LimitedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if let Err(error) = this.reservation.resize(this.response_bytes) {
            let text = error.text.clone();
            this.limit_error.set(Some(error));
            return Poll::Ready(Err(io::Error::other(text)));
        }

        let before = buffer.filled().len();
        ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
        this.response_bytes += buffer.filled().len() - before;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LimitedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.response_bytes = 0;
        Pin::new(&mut this.stream).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
