//! A client's byte stream, with or without TLS.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use squall_web::Tls;
use tokio::io::{AsyncBufRead, AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

#[derive(Debug)]
pub(crate) enum Transport {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl Transport {
    /// Performs the handshake, if there is a certificate.
    pub(crate) async fn accept(stream: TcpStream, tls: Option<&Tls>) -> io::Result<Self> {
        stream.set_nodelay(true).ok();
        squall_web::enable_keep_alive(&stream);
        Ok(match tls {
            None => Self::Plain(stream),
            // Boxing keeps the future small for connections without TLS.
            Some(tls) => Self::Tls(Box::new(Box::pin(tls.accept(stream)).await?)),
        })
    }

    /// Returns whether the client has closed its sending side. Consumes no data.
    pub(crate) fn is_closed(&mut self, cx: &mut Context<'_>) -> bool {
        let available = match self {
            Self::Plain(stream) => stream.poll_peek(cx, &mut ReadBuf::new(&mut [0])),
            // Peeking at the socket would mistake the `close_notify` alert for data.
            Self::Tls(stream) => Pin::new(&mut **stream).poll_fill_buf(cx).map_ok(<[u8]>::len),
        };
        matches!(available, Poll::Ready(Ok(0) | Err(_)))
    }

    pub(crate) fn writer(&mut self) -> Pin<&mut (dyn AsyncWrite + Unpin)> {
        match self {
            Self::Plain(stream) => Pin::new(stream),
            Self::Tls(stream) => Pin::new(&mut **stream),
        }
    }

    pub(crate) fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(&mut **stream).poll_read(cx, buffer),
        }
    }
}
