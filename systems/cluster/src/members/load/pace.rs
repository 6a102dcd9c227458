//! Paces the requests of the background load.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use super::lock;

/// A load started by a page pauses when no page has polled for this long.
const PAGE_IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// A rate limiter shared by all clients.
#[derive(Debug)]
pub struct Pacer {
    state: Mutex<PacerState>,
    state_changed: Condvar,
    /// The number of requests started so far.
    started_count: AtomicU64,
}

#[derive(Debug)]
struct PacerState {
    /// The rate, in requests per second.
    rate: u64,
    /// Whether the load pauses while no page is open.
    needs_page: bool,
    /// When a page last polled.
    page_polled_at: Option<Instant>,
    /// When the next unclaimed request is due.
    next_due: Instant,
    /// The number of times that the rate has changed.
    rate_change_count: u64,
}

/// A request that is due.
#[derive(Clone, Copy, Debug)]
pub struct Slot {
    /// The number of earlier requests.
    pub number: u64,
    /// The rate, in requests per second.
    pub rate: u64,
}

impl PacerState {
    /// Returns the effective rate in requests per second, or 0 if the load is idle.
    fn rate_at(&self, now: Instant) -> u64 {
        let unwatched = self.page_polled_at.map(|at| now.saturating_duration_since(at));
        effective_rate(self.rate, self.needs_page, unwatched)
    }
}

/// Returns the effective rate, given the time since a page last polled (`None` if none ever has).
fn effective_rate(rate: u64, needs_page: bool, unwatched: Option<Duration>) -> u64 {
    let is_watched = unwatched.is_some_and(|time| time < PAGE_IDLE_TIMEOUT);
    if needs_page && !is_watched { 0 } else { rate }
}

impl Pacer {
    /// Creates a pacer with a rate of zero.
    pub(super) fn new() -> Self {
        let (rate, needs_page, page_polled_at, rate_change_count) = (0, false, None, 0);
        let pace = PacerState {
            rate,
            needs_page,
            page_polled_at,
            next_due: Instant::now(),
            rate_change_count,
        };
        Self {
            state: Mutex::new(pace),
            state_changed: Condvar::new(),
            started_count: AtomicU64::new(0),
        }
    }

    /// Sets the rate in requests per second. With `needs_page`, it applies only while a page is
    /// open.
    pub(super) fn set_rate(&self, rate: u64, needs_page: bool) {
        let mut pace = lock(&self.state);
        let (page_polled_at, rate_change_count) = (pace.page_polled_at, pace.rate_change_count + 1);
        *pace = PacerState {
            rate,
            needs_page,
            page_polled_at,
            next_due: Instant::now(),
            rate_change_count,
        };
        drop(pace);
        self.state_changed.notify_all();
    }

    /// Records that a page has polled, which resumes a paused load.
    pub(super) fn record_page_poll(&self) {
        let mut pace = lock(&self.state);
        let now = Instant::now();
        let before = pace.rate_at(now);
        pace.page_polled_at = Some(now);
        if pace.rate_at(now) != before {
            self.state_changed.notify_all();
        }
    }

    /// Returns the effective rate, in requests per second.
    pub fn rate(&self) -> u64 {
        lock(&self.state).rate_at(Instant::now())
    }

    /// Claims the next request and waits until it is due.
    pub fn next_slot(&self) -> Slot {
        let mut pace = lock(&self.state);
        loop {
            let rate = pace.rate_at(Instant::now());
            let every = Duration::from_secs(1).checked_div(u32::try_from(rate).unwrap_or(u32::MAX));
            let Some(every) = every else {
                pace = self.wait(pace, Duration::MAX);
                continue;
            };
            // Do not catch up on requests that were missed while all clients were waiting for
            // responses.
            let (due, changes) = (pace.next_due.max(Instant::now()), pace.rate_change_count);
            pace.next_due = due + every;
            while pace.rate_change_count == changes {
                let left = due.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    let number = self.started_count.fetch_add(1, Ordering::Relaxed);
                    return Slot { number, rate };
                }
                pace = self.wait(pace, left);
            }
        }
    }

    /// Waits up to `timeout` or, if the load is idle and `may_rest` allows it, until the pace
    /// changes. Returns the configured rate.
    pub fn wait_for_change(&self, timeout: Duration, may_rest: impl FnOnce() -> bool) -> u64 {
        let pace = lock(&self.state);
        let is_idle = may_rest() && pace.rate_at(Instant::now()) == 0;
        self.wait(pace, if is_idle { Duration::MAX } else { timeout }).rate
    }

    /// Wakes all waiting threads.
    pub fn wake(&self) {
        self.state_changed.notify_all();
    }

    /// Waits up to `timeout`, or until the pace changes.
    fn wait<'p>(
        &self,
        pace: MutexGuard<'p, PacerState>,
        timeout: Duration,
    ) -> MutexGuard<'p, PacerState> {
        let woken = self.state_changed.wait_timeout(pace, timeout);
        woken.map_or_else(|error| error.into_inner().0, |(pace, _)| pace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_of_a_page_pauses_while_no_page_is_open() {
        assert_eq!(effective_rate(12, true, Some(PAGE_IDLE_TIMEOUT / 2)), 12);
        assert_eq!(effective_rate(12, true, Some(PAGE_IDLE_TIMEOUT)), 0);
        assert_eq!(
            effective_rate(12, false, Some(PAGE_IDLE_TIMEOUT)),
            12,
            "an explicit load does not pause"
        );
    }
}
