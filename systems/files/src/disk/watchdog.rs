//! Notices that a disk has stopped completing one kind of operation.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use squall_cluster::lock;

/// A disk that completes none of its pending operations for this long has stalled.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// The number of pending operations, and the time of the last progress while there are any.
#[derive(Debug, Default)]
pub(super) struct Watchdog(Mutex<Option<(usize, Instant)>>);

impl Watchdog {
    pub(super) fn watch<T>(&self, operation: impl FnOnce() -> T) -> T {
        lock(&self.0).get_or_insert_with(|| (0, Instant::now())).0 += 1;
        let result = operation();
        let mut pending = lock(&self.0);
        *pending = pending.filter(|it| it.0 > 1).map(|(count, _)| (count - 1, Instant::now()));
        result
    }

    pub(super) fn has_stalled(&self) -> bool {
        lock(&self.0).is_some_and(|(_, since)| since.elapsed() > STALLED_AFTER)
    }
}
