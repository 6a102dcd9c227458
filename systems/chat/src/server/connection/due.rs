//! Requests that were deferred because the member could not reach the group. They are retried
//! automatically, so the client need not repeat them and cannot post under the wrong name in the
//! meantime.

use std::future::pending;
use std::time::Duration;

use squall_node::Refusal;
use tokio::time::{Instant, sleep_until};

use super::{Client, Done, ROOMS_MAX};
use crate::server::frames::Wish;

/// Delay between retries.
const REST: Duration = Duration::from_millis(500);
/// Maximum number of deferred requests per client: one for its name and one per room. Further
/// requests are refused without being deferred.
const WISHES_MAX: usize = 1 + ROOMS_MAX;

/// A client's deferred requests, in arrival order.
#[derive(Default)]
pub(super) struct Due {
    wishes: Vec<Wish>,
    /// Time of the next retry.
    at: Option<Instant>,
    /// Whether a retry is in progress, in which case the client has already been notified of the
    /// delay.
    is_again: bool,
}

impl Due {
    /// Returns whether no requests are deferred.
    pub(super) const fn is_empty(&self) -> bool {
        self.wishes.is_empty()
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
    pub(super) fn replace(&mut self, wish: &Wish) -> Option<String> {
        let mut secret = None;
        self.wishes.retain(|before| match (before, wish) {
            (Wish::Hello { user: before, token, .. }, Wish::Hello { user, .. }) => {
                secret = (before == user).then(|| token.clone());
                false
            }
            (
                Wish::Join { room: before } | Wish::Resume { room: before, .. },
                Wish::Join { room } | Wish::Resume { room, .. } | Wish::Leave { room },
            ) => before != room,
            _ => true,
        });
        secret
    }
}

impl Client {
    /// Defers a request and sends the client the reason for the delay.
    pub(super) async fn postpone(&mut self, wish: Wish, refusal: &Refusal) -> Done {
        if self.due.wishes.len() < WISHES_MAX {
            self.due.wishes.push(wish);
        }
        self.due.at = Some(Instant::now() + REST);
        if self.due.is_again { Ok(()) } else { self.refuse(&refusal.text, "unavailable").await }
    }

    /// Retries the deferred requests in order, stopping at the first that is deferred again.
    pub(super) async fn do_due(&mut self) -> Done {
        (self.due.at, self.due.is_again) = (None, true);
        let mut done = Ok(());
        for wish in std::mem::take(&mut self.due.wishes) {
            if done.is_ok() && self.due.is_empty() {
                done = Box::pin(self.grant(wish)).await;
            } else {
                self.due.wishes.push(wish);
            }
        }
        self.due.is_again = false;
        done
    }
}
