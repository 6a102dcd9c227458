//! Paces the requests of the background load.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use super::lock;

/// A load started by a page pauses when no page has polled for this long.
const UNWATCHED_AFTER: Duration = Duration::from_secs(5);

/// A rate limiter shared by all clients.
#[derive(Debug)]
pub struct Pacer {
    pace: Mutex<Pace>,
    has_changed: Condvar,
    /// The number of requests started so far.
    slots: AtomicU64,
}

#[derive(Debug)]
struct Pace {
    /// The rate, in requests per second.
    rate: u64,
    /// Whether the load pauses while no page is open.
    needs_page: bool,
    /// When a page last polled.
    watched: Option<Instant>,
    /// When the next unclaimed request is due.
    next: Instant,
    /// The number of times that the rate has changed.
    changes: u64,
}

/// A request that is due.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// The number of earlier requests.
    pub number: u64,
    /// The rate, in requests per second.
    pub rate: u64,
}

impl Pace {
    /// Returns the effective rate in requests per second, or 0 if the load is idle.
    fn rate_at(&self, now: Instant) -> u64 {
        let unwatched = self.watched.map(|at| now.saturating_duration_since(at));
        rate_after(self.rate, self.needs_page, unwatched)
    }
}

/// Returns the effective rate, given the time since a page last polled (`None` if none ever has).
fn rate_after(rate: u64, needs_page: bool, unwatched: Option<Duration>) -> u64 {
    let is_watched = unwatched.is_some_and(|time| time < UNWATCHED_AFTER);
    if needs_page && !is_watched { 0 } else { rate }
}

impl Pacer {
    /// Creates a pacer with a rate of zero.
    pub(super) fn new() -> Self {
        let (rate, needs_page, watched, changes) = (0, false, None, 0);
        let pace = Pace { rate, needs_page, watched, next: Instant::now(), changes };
        Self { pace: Mutex::new(pace), has_changed: Condvar::new(), slots: AtomicU64::new(0) }
    }

    /// Sets the rate in requests per second. With `needs_page`, it applies only while a page is
    /// open.
    pub(super) fn change(&self, rate: u64, needs_page: bool) {
        let mut pace = lock(&self.pace);
        let (watched, changes) = (pace.watched, pace.changes + 1);
        *pace = Pace { rate, needs_page, watched, next: Instant::now(), changes };
        drop(pace);
        self.has_changed.notify_all();
    }

    /// Records that a page has polled, which resumes a paused load.
    pub(super) fn note_page(&self) {
        let mut pace = lock(&self.pace);
        let now = Instant::now();
        let before = pace.rate_at(now);
        pace.watched = Some(now);
        if pace.rate_at(now) != before {
            self.has_changed.notify_all();
        }
    }

    /// Returns the effective rate, in requests per second.
    pub fn rate(&self) -> u64 {
        lock(&self.pace).rate_at(Instant::now())
    }

    /// Claims the next request and waits until it is due.
    pub fn next(&self) -> Slot {
        let mut pace = lock(&self.pace);
        loop {
            let rate = pace.rate_at(Instant::now());
            let every = Duration::from_secs(1).checked_div(u32::try_from(rate).unwrap_or(u32::MAX));
            let Some(every) = every else {
                pace = self.wait(pace, Duration::MAX);
                continue;
            };
            // Do not catch up on requests that were missed while all clients were waiting for
            // responses.
            let (due, changes) = (pace.next.max(Instant::now()), pace.changes);
            pace.next = due + every;
            while pace.changes == changes {
                let left = due.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    let number = self.slots.fetch_add(1, Ordering::Relaxed);
                    return Slot { number, rate };
                }
                pace = self.wait(pace, left);
            }
        }
    }

    /// Waits up to `most` or, if the load is idle and `may_rest` allows it, until the pace changes.
    /// Returns the configured rate.
    pub fn rest(&self, most: Duration, may_rest: impl FnOnce() -> bool) -> u64 {
        let pace = lock(&self.pace);
        let is_idle = may_rest() && pace.rate_at(Instant::now()) == 0;
        self.wait(pace, if is_idle { Duration::MAX } else { most }).rate
    }

    /// Wakes all waiting threads.
    pub fn wake(&self) {
        self.has_changed.notify_all();
    }

    /// Waits up to `most`, or until the pace changes.
    fn wait<'p>(&self, pace: MutexGuard<'p, Pace>, most: Duration) -> MutexGuard<'p, Pace> {
        let woken = self.has_changed.wait_timeout(pace, most);
        woken.map_or_else(|error| error.into_inner().0, |(pace, _)| pace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_of_a_page_pauses_while_no_page_is_open() {
        assert_eq!(rate_after(12, true, Some(UNWATCHED_AFTER / 2)), 12);
        assert_eq!(rate_after(12, true, Some(UNWATCHED_AFTER)), 0);
        assert_eq!(
            rate_after(12, false, Some(UNWATCHED_AFTER)),
            12,
            "an explicit load does not pause"
        );
    }
}
