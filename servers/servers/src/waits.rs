//! Records what the runs of this process are waiting for, so that a command can show it.
//!
//! Nothing here affects a run.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

type Entry = Arc<(Instant, String)>;

/// The waits in progress, from the oldest. A run has at most one for each node.
static WAITS: Mutex<Vec<Entry>> = Mutex::new(Vec::new());

/// The virtual time of the simulation that has advanced last, in ms. It is 0 once that has ended.
static SIMULATED_MS: AtomicU64 = AtomicU64::new(0);

fn waits() -> MutexGuard<'static, Vec<Entry>> {
    WAITS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A wait, which ends when it is dropped.
pub(crate) struct Wait(Entry);

impl Wait {
    /// The text follows "waiting for".
    pub(crate) fn begin(text: impl Into<String>) -> Self {
        let entry = Arc::new((Instant::now(), text.into()));
        waits().push(Arc::clone(&entry));
        Self(entry)
    }

    /// Begins another wait, unless the text is the same.
    pub(crate) fn update(&mut self, text: impl AsRef<str>) {
        if self.0.1 != text.as_ref() {
            *self = Self::begin(text.as_ref());
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        waits().retain(|entry| !Arc::ptr_eq(entry, &self.0));
    }
}

pub(crate) fn show_simulated_time(now_ms: u64) {
    SIMULATED_MS.store(now_ms, Ordering::Relaxed);
}

/// Returns the virtual time since the servers of the current simulation were started, if any.
#[doc(hidden)]
#[must_use]
pub fn simulated_time() -> Option<Duration> {
    let now_ms = SIMULATED_MS.load(Ordering::Relaxed);
    (now_ms > 0).then(|| Duration::from_millis(now_ms))
}

/// Returns the real duration and the subject of the longest wait in progress, such as "db to open
/// port 5432".
#[doc(hidden)]
#[must_use]
pub fn longest_wait() -> Option<(Duration, String)> {
    waits().first().map(|entry| (entry.0.elapsed(), entry.1.clone()))
}
