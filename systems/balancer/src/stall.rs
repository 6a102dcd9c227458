//! Detects a transfer that has stopped making progress.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::{Sleep, sleep};

/// A timer that runs only while an operation is pending, so that time spent waiting for the other
/// side of the proxy does not count.
#[derive(Debug)]
pub(crate) struct StallTimer {
    limit: Duration,
    sleep: Option<Pin<Box<Sleep>>>,
}

impl StallTimer {
    pub(crate) const fn new(limit: Duration) -> Self {
        Self { limit, sleep: None }
    }

    /// Takes the result of polling the operation, and returns whether it has been pending too long.
    pub(crate) fn has_expired<T>(&mut self, poll: &Poll<T>, cx: &mut Context<'_>) -> bool {
        if poll.is_ready() {
            self.sleep = None;
            return false;
        }
        let timer = self.sleep.get_or_insert_with(|| Box::pin(sleep(self.limit)));
        timer.as_mut().poll(cx).is_ready()
    }
}
