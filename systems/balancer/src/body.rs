//! The body of a request or a response on its way through the proxy.

use std::pin::Pin;
use std::task::{Context, Poll};

use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::{Body as HttpBody, Bytes, Frame, SizeHint};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Response, StatusCode};

pub(crate) type BoxError = Box<dyn std::error::Error + Send + Sync>;
pub(crate) type NextFrame = Option<Result<Frame<Bytes>, BoxError>>;

/// The bytes that have been received, followed by those that are still to come.
#[derive(Debug, Default)]
pub(crate) struct Body {
    pub(crate) received: Bytes,
    pub(crate) rest: Option<UnsyncBoxBody<Bytes, BoxError>>,
}

impl Body {
    pub(crate) const fn from_bytes(received: Bytes) -> Self {
        Self { received, rest: None }
    }

    pub(crate) fn from_stream(
        rest: impl HttpBody<Data = Bytes, Error = BoxError> + Send + 'static,
    ) -> Self {
        Self { received: Bytes::new(), rest: Some(rest.boxed_unsync()) }
    }
}

impl HttpBody for Body {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<NextFrame> {
        if !self.received.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.received)))));
        }
        self.rest.as_mut().map_or(Poll::Ready(None), |rest| Pin::new(rest).poll_frame(cx))
    }

    fn is_end_stream(&self) -> bool {
        self.received.is_empty() && self.rest.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        let rest = self.rest.as_ref().map_or(Some(0), |rest| rest.size_hint().exact());
        let size = rest.map(|rest| rest.saturating_add(self.received.len() as u64));
        size.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

/// Returns one of the proxy's own errors, in the format of squall's other systems. `is_unknown`
/// states that the request may have taken effect.
pub(crate) fn error_response(status: StatusCode, text: &str, is_unknown: bool) -> Response<Body> {
    let mut json = serde_json::json!({ "error": text });
    if is_unknown {
        json["outcome"] = "unknown".into();
    }
    let mut response = Response::new(Body::from_bytes(format!("{json}\n").into()));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
