//! Requests that were deferred because the member could not reach the group. They are retried
//! automatically, so the client need not repeat them and cannot post under the wrong name in the
//! meantime.

use std::future::pending;
use std::time::Duration;

use squall_node::Refusal;
use tokio::time::{Instant, sleep_until};

use super::{Client, ConnectionResult, ROOMS_MAX};
use crate::server::frames::Request;

/// Delay between retries.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Maximum number of deferred requests per client: one for its name and one per room. Further
/// requests are refused without being deferred.
const DEFERRED_MAX: usize = 1 + ROOMS_MAX;

/// A client's deferred requests, in arrival order.
#[derive(Default)]
pub(super) struct DeferredRequests {
    requests: Vec<Request>,
    /// Time of the next retry.
    retry_at: Option<Instant>,
    /// Whether a retry is in progress, in which case the client has already been notified of the
    /// delay.
    is_retrying: bool,
}

impl DeferredRequests {
    /// Returns whether no requests are deferred.
    pub(super) const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Waits until the next retry, or forever if no requests are deferred.
    pub(super) async fn wait(&self) {
        match self.retry_at {
            // Boxed, because few clients ever need it.
            Some(at) => Box::pin(sleep_until(at)).await,
            None => pending().await,
        }
    }

    /// Drops the deferred requests that `request` supersedes. Returns the token of a deferred claim
    /// to the same name: the group may have stored that token, although the client never received
    /// it.
    pub(super) fn drop_superseded(&mut self, request: &Request) -> Option<String> {
        let mut secret = None;
        self.requests.retain(|before| match (before, request) {
            (Request::Hello { user: before, token, .. }, Request::Hello { user, .. }) => {
                secret = (before == user).then(|| token.clone());
                false
            }
            (
                Request::Join { room: before } | Request::Resume { room: before, .. },
                Request::Join { room } | Request::Resume { room, .. } | Request::Leave { room },
            ) => before != room,
            _ => true,
        });
        secret
    }
}

impl Client {
    /// Defers a request and sends the client the reason for the delay.
    pub(super) async fn defer(&mut self, request: Request, refusal: &Refusal) -> ConnectionResult {
        if self.deferred.requests.len() < DEFERRED_MAX {
            self.deferred.requests.push(request);
        }
        self.deferred.retry_at = Some(Instant::now() + RETRY_DELAY);
        if self.deferred.is_retrying {
            Ok(())
        } else {
            self.send_error(&refusal.text, "unavailable").await
        }
    }

    /// Retries the deferred requests in order, stopping at the first that is deferred again.
    pub(super) async fn retry_deferred(&mut self) -> ConnectionResult {
        (self.deferred.retry_at, self.deferred.is_retrying) = (None, true);
        let mut done = Ok(());
        for request in std::mem::take(&mut self.deferred.requests) {
            if done.is_ok() && self.deferred.is_empty() {
                done = Box::pin(self.handle_request(request)).await;
            } else {
                self.deferred.requests.push(request);
            }
        }
        self.deferred.is_retrying = false;
        done
    }
}
