//! Background load: a few clients that send requests at a chosen rate. Their history is checked as
//! they run.

mod pace;
mod users;

use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use super::cluster::Cluster;
use super::lock;

pub use self::pace::{Pacer, Slot};
pub use self::users::{Counts, Tally, User};
pub use squall_page::verdict_from_results;
pub use squall_view::SentenceKind;

/// The number of clients.
pub const CLIENTS: u64 = 6;
/// Above this many requests per second, pages show only counts, not individual requests.
pub const TOLD_RATE_MAX: u64 = 100;
/// Up to this many requests per second are logged even while no page is open, so that a page opened
/// later can show what led to a loss.
pub const KEPT_RATE_MAX: u64 = 20;
/// Request timeout.
pub const TIMEOUT: Duration = Duration::from_secs(2);
/// The delay before retrying a failed request.
pub const RETRY_DELAY: Duration = Duration::from_millis(50);
/// How often the history is checked.
pub const JUDGED_EVERY: Duration = Duration::from_millis(200);
/// Time limit for the final reads.
pub const FINISH_MAX: Duration = Duration::from_secs(20);

/// The load generator of a system. Its clients run until the process exits.
#[derive(Debug)]
pub(super) struct LoadGenerator {
    pacer: Arc<Pacer>,
    clients: Arc<dyn Clients>,
}

/// Clients that send paced requests and check the responses, updating [`Cluster::verdict`].
pub trait Clients: std::fmt::Debug + Send + Sync {
    /// Verifies every acknowledged operation after the load has stopped, and waits until all
    /// responses are checked. Returns `false` if some responses are missing.
    fn finish(&self) -> bool;

    /// Adds a batch of tasks and tracks each until it finishes. Only queue clients implement this.
    fn put(self: Arc<Self>, _count: u64) {}

    /// Returns the number of tasks that are not known to have finished.
    fn unfinished_count(&self) -> u64 {
        0
    }
}

/// Starts the clients of a system.
pub type StartClients = fn(Arc<Mutex<Cluster>>, Arc<Pacer>) -> Arc<dyn Clients>;

impl LoadGenerator {
    /// Starts the clients, initially idle.
    pub(super) fn new(cluster: Arc<Mutex<Cluster>>, begin: StartClients) -> Self {
        let pacer = Arc::new(Pacer::new());
        Self { clients: begin(cluster, Arc::clone(&pacer)), pacer }
    }

    /// Sets the rate, in requests per second.
    pub(super) fn set_rate(&self, rate: u64) {
        self.pacer.set_rate(rate, false);
    }

    /// Sets a rate that applies only while a page is open, and marks a page as open.
    pub(super) fn set_rate_while_page_open(&self, rate: u64) {
        self.record_page_poll();
        self.pacer.set_rate(rate, true);
    }

    /// Records that a page has polled, which resumes a paused load.
    pub(super) fn record_page_poll(&self) {
        self.pacer.record_page_poll();
    }

    /// See [`Clients::put`].
    pub(super) fn enqueue_tasks(&self, count: u64) {
        Arc::clone(&self.clients).put(count);
    }

    /// See [`Clients::unfinished_count`].
    pub(super) fn unfinished_count(&self) -> u64 {
        self.clients.unfinished_count()
    }

    /// Stops the load and verifies every acknowledged operation; see [`Clients::finish`].
    pub(super) fn stop_and_verify(&self) -> bool {
        self.set_rate(0);
        self.clients.finish()
    }
}

/// Returns the Unix time in milliseconds, which keeps ids unique across runs.
pub fn now_ms() -> u128 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |now| now.as_millis())
}
