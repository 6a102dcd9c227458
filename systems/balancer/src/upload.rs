//! A request body that is passed on while it arrives.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body as HttpBody, Bytes, Incoming, SizeHint};
use hyper::{Request, StatusCode};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::body::{Body, BoxError, NextFrame};

/// How long to wait for `100 Continue`. A back end that ignores `Expect` waits for the body.
const CONTINUE_TIMEOUT: Duration = Duration::from_secs(1);

/// How an upload is going, which decides whose fault a failure is.
#[derive(Debug, Default)]
pub(crate) struct UploadProgress {
    /// Whether a part has been sent since the flag was last cleared.
    pub(crate) has_advanced: AtomicBool,
    pub(crate) is_waiting_for_client: AtomicBool,
    pub(crate) is_aborted: AtomicBool,
    /// Whether no further part will be sent.
    pub(crate) has_ended: AtomicBool,
}

pub(crate) struct Upload {
    body: Incoming,
    progress: Arc<UploadProgress>,
    /// Reading the body makes hyper send `100 Continue`, so that must wait for the back end's.
    continue_signal: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl Upload {
    pub(crate) fn new(body: Incoming, progress: Arc<UploadProgress>) -> Self {
        Self { body, progress, continue_signal: None }
    }

    /// Makes this the body of a request, which is held back if the request has `Expect`.
    pub(crate) fn attach(mut self, request: &mut Request<Body>) {
        if request.headers().contains_key(hyper::header::EXPECT) {
            let invited = Arc::new(Notify::new());
            let signal = Arc::clone(&invited);
            hyper::ext::on_informational(request, move |response| {
                if response.status() == StatusCode::CONTINUE {
                    signal.notify_one();
                }
            });
            self.continue_signal = Some(Box::pin(async move {
                timeout(CONTINUE_TIMEOUT, invited.notified()).await.ok();
            }));
        }
        *request.body_mut() = Body::from_stream(self);
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.progress.has_ended.store(true, Relaxed);
    }
}

impl HttpBody for Upload {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<NextFrame> {
        if let Some(invitation) = &mut self.continue_signal {
            ready!(invitation.as_mut().poll(cx));
            self.continue_signal = None;
        }
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        self.progress.is_waiting_for_client.store(frame.is_pending(), Relaxed);
        match &frame {
            Poll::Ready(Some(Ok(_))) => self.progress.has_advanced.store(true, Relaxed),
            Poll::Ready(Some(Err(_))) => self.progress.is_aborted.store(true, Relaxed),
            Poll::Ready(None) | Poll::Pending => {}
        }
        frame.map_err(Into::into)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
