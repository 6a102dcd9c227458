//! The requests of all HTTP servers in this process, apart from those for monitoring.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use axum::response::Response;
use squall_node::{Duration, RequestStatistics};
use tokio::sync::watch;
use tokio::time::Instant;

static IS_DRAINING: LazyLock<watch::Sender<bool>> = LazyLock::new(watch::Sender::default);
static UNFINISHED_COUNT: AtomicUsize = AtomicUsize::new(0);

/// Makes the servers take no further connections. Returns whether the earlier ones have finished.
#[must_use]
pub fn drain() -> bool {
    IS_DRAINING.send_replace(true);
    UNFINISHED_COUNT.load(Ordering::Relaxed) == 0
}

/// Returns the counters of answered requests. An error is a status of 500 or above.
#[must_use]
pub fn statistics() -> RequestStatistics {
    *lock_statistics()
}

fn lock_statistics() -> MutexGuard<'static, RequestStatistics> {
    static STATISTICS: LazyLock<Mutex<RequestStatistics>> = LazyLock::new(Mutex::default);
    STATISTICS.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) async fn wait_for_drain() {
    IS_DRAINING.subscribe().wait_for(|is_draining| *is_draining).await.ok();
}

/// Work that [`drain`] waits for, until this value is dropped.
pub(crate) struct Unfinished(Instant);

impl Unfinished {
    pub(crate) fn begin() -> Self {
        UNFINISHED_COUNT.fetch_add(1, Ordering::Relaxed);
        Self(Instant::now())
    }

    /// Counts the work as a request with this response.
    pub(crate) fn record(&self, response: &Response) {
        let latency = Duration(u64::try_from(self.0.elapsed().as_nanos()).unwrap_or(u64::MAX));
        lock_statistics().record(latency, response.status().is_server_error());
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        UNFINISHED_COUNT.fetch_sub(1, Ordering::Relaxed);
    }
}
