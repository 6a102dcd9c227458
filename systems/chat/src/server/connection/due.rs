//! Requests that were deferred because the member could not reach the group. They are retried
//! automatically, so the client need not repeat them and cannot post under the wrong name in the
//! meantime.

use std::future::pending;
use std::time::Duration;

use squall_node::Refusal;
use tokio::time::{Instant, sleep_until};

use super::{Client, Done, ROOMS_MAX};
use crate::server::frames::Request;

/// Delay between retries.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Maximum number of deferred requests per client: one for its name and one per room. Further
/// requests are refused without being deferred.
const DEFERRED_MAX: usize = 1 + ROOMS_MAX;

/// A client's deferred requests, in arrival order.
#[derive(Default)]
pub(super) struct Deferred {
    requests: Vec<Request>,
    /// Time of the next retry.
    at: Option<Instant>,
    /// Whether a retry is in progress, in which case the client has already been notified of the
    /// delay.
    is_again: bool,
}

impl Deferred {
    /// Returns whether no requests are deferred.
    pub(super) const fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Waits until the next retry, or forever if no requests are deferred.
    pub(super) async fn wait(&self) {
        match self.at {
            // Boxed, because few clients ever need it.
            Some(at) => Box::pin(sleep_until(at)).await,
            None => pending().await,
        }
    }

    /// Drops the deferred requests that `wish` supersedes. Returns the token of a deferred claim to
    /// the same name: the group may have stored that token, although the client never received it.
    pub(super) fn replace(&mut self, wish: &Request) -> Option<String> {
        let mut secret = None;
        self.requests.retain(|before| match (before, wish) {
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
    pub(super) async fn postpone(&mut self, wish: Request, refusal: &Refusal) -> Done {
        if self.due.requests.len() < DEFERRED_MAX {
            self.due.requests.push(wish);
        }
        self.due.at = Some(Instant::now() + RETRY_DELAY);
        if self.due.is_again { Ok(()) } else { self.refuse(&refusal.text, "unavailable").await }
    }

    /// Retries the deferred requests in order, stopping at the first that is deferred again.
    pub(super) async fn retry_deferred(&mut self) -> Done {
        (self.due.at, self.due.is_again) = (None, true);
        let mut done = Ok(());
        for wish in std::mem::take(&mut self.due.requests) {
            if done.is_ok() && self.due.is_empty() {
                done = Box::pin(self.grant(wish)).await;
            } else {
                self.due.requests.push(wish);
            }
        }
        self.due.is_again = false;
        done
    }
}
