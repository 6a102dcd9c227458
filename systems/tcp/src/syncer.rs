//! The background thread that syncs the disk.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use mio::Waker;
use squall_disk::SyncJob;
use squall_node::DiskError;

/// Runs syncs one at a time. The thread exits when this value is dropped.
#[derive(Debug)]
pub(crate) struct Syncer {
    jobs: Sender<SyncJob>,
    outcomes: Receiver<Result<(), DiskError>>,
}

impl Syncer {
    /// Starts the thread, which signals `waker` after each sync.
    #[allow(clippy::disallowed_methods, reason = "syncs block, so they need their own thread")]
    pub(crate) fn new(waker: Arc<Waker>) -> Self {
        let (jobs, todo) = channel::<SyncJob>();
        let (done, outcomes) = channel();
        thread::spawn(move || {
            for job in todo {
                // Report the result first, because dropping the job may delete files.
                if done.send(job.sync()).is_err() || waker.wake().is_err() {
                    return;
                }
            }
        });
        Self { jobs, outcomes }
    }

    pub(crate) fn begin(&self, job: SyncJob) {
        self.jobs.send(job).expect("the sync thread runs until the syncer is dropped");
    }

    /// Returns the result of the current sync, if it has finished.
    pub(crate) fn poll_result(&self) -> Option<Result<(), DiskError>> {
        self.outcomes.try_recv().ok()
    }

    /// Blocks until the current sync finishes, and returns its result.
    pub(crate) fn wait(&self) -> Result<(), DiskError> {
        let ended = || Err(DiskError::Failed("the sync thread has exited".to_owned()));
        self.outcomes.recv().unwrap_or_else(|_| ended())
    }
}
