//! Closes the connections of a draining server without losing a request.
//!
//! A request that crosses the close of an idle connection fails, and its sender cannot tell whether
//! it was executed (RFC 9112, §9.5). So a connection ends either after a response that announces
//! the close, or once it has been idle for so long that a proxy no longer uses it.

use std::time::Duration;

use axum::body::Body;
use axum::http::header::CONNECTION;
use axum::http::{HeaderValue, StatusCode};
use axum::response::Response;
use http_body_util::BodyExt;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::activity::Unfinished;

/// How long a draining server keeps an idle connection. squall's balancer assumes this timeout of
/// every back end that announces none, and stops using a connection well before it.
const IDLE_TIME_MAX: Duration = Duration::from_secs(2);

/// The state that decides when a connection may be closed.
#[derive(Clone)]
pub(crate) struct Retirement {
    /// Whether the server has closed its listener.
    is_draining: watch::Receiver<bool>,
    /// `None` during an exchange.
    idle_since: watch::Sender<Option<Instant>>,
}

impl Retirement {
    pub(crate) fn new(is_draining: watch::Receiver<bool>) -> Self {
        Self { is_draining, idle_since: watch::Sender::new(Some(Instant::now())) }
    }

    pub(crate) fn begin_exchange(&self) -> Exchange {
        self.idle_since.send_replace(None);
        Exchange { connection: self.clone(), unfinished: Unfinished::begin() }
    }

    /// Waits until the server is draining and the connection has been idle for long enough.
    pub(crate) async fn wait_until_due(mut self) {
        self.is_draining.wait_for(|is_draining| *is_draining).await.ok();

        let mut changes = self.idle_since.subscribe();
        loop {
            let idle_since = *changes.borrow_and_update();
            let deadline = idle_since.unwrap_or_else(Instant::now) + IDLE_TIME_MAX;
            tokio::select! {
                biased;
                _ = changes.changed() => {}
                () = sleep_until(deadline), if idle_since.is_some() => return,
            }
        }
    }
}

/// A client's request, from its head to the end of its response's body.
pub(crate) struct Exchange {
    connection: Retirement,
    unfinished: Unfinished,
}

impl Exchange {
    /// Counts the response, and makes it the connection's last one if the server is draining.
    pub(crate) fn finish(self, mut response: Response) -> Response {
        self.unfinished.record(&response);

        // A WebSocket handshake needs its `Connection: upgrade`.
        let is_upgrade = response.status() == StatusCode::SWITCHING_PROTOCOLS;
        if *self.connection.is_draining.borrow() && !is_upgrade {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }

        // A download outlives its handler, so the body owns the exchange. Unlike `map_frame`,
        // `map_err` preserves the body's length.
        let keep_exchange = move |error: axum::Error| {
            let _exchange = &self;
            error
        };
        response.map(|body| Body::new(body.map_err(keep_exchange)))
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.connection.idle_since.send_replace(Some(Instant::now()));
    }
}
