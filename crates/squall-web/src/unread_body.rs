//! Announces the close that follows the rejection of a request whose body has not been read.
//!
//! hyper gives up on such a connection, but only after it has written the response's head. A client
//! that is not told would send its next request into the closing connection.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::response::Response;
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};

/// Whether a request's body has been read to its end. It is `None` for a request without a body.
#[derive(Clone)]
pub(crate) struct BodyProgress(Option<Arc<AtomicBool>>);

impl BodyProgress {
    pub(crate) fn track(request: Request<Incoming>) -> (Request<TrackedBody>, Self) {
        let progress = Self((!request.body().is_end_stream()).then(Arc::default));
        (request.map(|body| TrackedBody { body, progress: progress.clone() }), progress)
    }

    /// A success keeps its connection, because some busy routes ignore a small body, which hyper
    /// then skips.
    pub(crate) fn announce_close(self, mut response: Response) -> Response {
        let is_error = response.status().is_client_error() || response.status().is_server_error();
        if is_error && self.0.is_some_and(|has_ended| !has_ended.load(Ordering::Relaxed)) {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

pub(crate) struct TrackedBody {
    body: Incoming,
    progress: BodyProgress,
}

impl Body for TrackedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(has_ended) = &self.progress.0
            && (frame.is_none() || self.body.is_end_stream())
        {
            has_ended.store(true, Ordering::Relaxed);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
