//! Keeps the runtime's virtual clock in step with the World's.
//!
//! Only one of the two threads runs at a time. Before each of its events, the World lets the
//! runtime advance to that event's time, or to the first moment at which there is output.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use squall_machines::Simulation;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

const NS_PER_MS: u64 = 1_000_000;

/// How far the runtime has advanced.
pub(crate) struct Progress {
    now_ms: u64,
    has_output: bool,
    digest: u64,
    has_failed: bool,
}

/// The World's side.
#[derive(Debug)]
pub(crate) struct Pacer {
    limits: Sender<u64>,
    progress: Receiver<Progress>,
    now_ms: u64,
    pub(crate) digest: u64,
    pub(crate) has_failed: bool,
}

/// The runtime's side.
pub(crate) struct Follower {
    limits: Receiver<u64>,
    progress: Sender<Progress>,
    /// It is notified whenever a mailbox gets output.
    has_output: Arc<Notify>,
}

pub(crate) fn pair(has_output: Arc<Notify>) -> (Pacer, Follower) {
    let ((limits, limit_receiver), (progress_sender, progress)) = (channel(), channel());
    let pacer = Pacer { limits, progress, now_ms: 0, digest: 0, has_failed: false };
    (pacer, Follower { limits: limit_receiver, progress: progress_sender, has_output })
}

impl Pacer {
    /// Advances to `until_ns`. Returns the time instead at which there is output, if that is first.
    pub(crate) fn advance(&mut self, until_ns: u64) -> Option<u64> {
        let limit = Some(until_ns / NS_PER_MS).filter(|limit| *limit > self.now_ms)?;
        let progress = self.limits.send(limit).ok().and_then(|()| self.progress.recv().ok());
        self.has_failed = progress.as_ref().is_none_or(|it| it.has_failed);
        let Progress { now_ms, has_output, digest, .. } = progress?;
        (self.now_ms, self.digest) = (now_ms, digest);
        has_output.then_some(now_ms * NS_PER_MS)
    }
}

impl Follower {
    /// Blocks the runtime's thread until the World lets it continue, and returns the first limit.
    pub(crate) fn await_world(&self) -> Option<u64> {
        self.limits.recv().ok()
    }

    /// Follows the World, whose time is 0 now. Once the World has ended, time advances freely.
    pub(crate) async fn follow(self, mut limit: Option<u64>, simulation: Rc<Simulation>) {
        let origin = Instant::now();
        while let Some(limit_ms) = limit {
            let deadline = origin + Duration::from_millis(limit_ms);
            let has_output = timeout_at(deadline, self.has_output.notified()).await.is_ok();
            let progress = Progress {
                now_ms: u64::try_from(origin.elapsed().as_millis()).unwrap_or(limit_ms),
                has_output,
                digest: simulation.digest(),
                has_failed: simulation.failure().is_some(),
            };
            limit = self.progress.send(progress).ok().and_then(|()| self.await_world());
        }
    }
}
