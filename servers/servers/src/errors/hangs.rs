//! Tells an application that hangs from one that is only slow.
//!
//! While no fault has begun, a request stays open after its client has timed out. A server with a
//! backlog keeps responding to such overdue requests. One that has hung responds to none of them.

use squall_collections::SortedMap;

use super::FailedRequest;

/// An application has hung after this long, or after this many times the clients' timeout.
const SILENCE_MS_MIN: u64 = 20_000;
const SILENCE_TIMEOUTS: u64 = 10;

#[derive(Default)]
pub(super) struct OverdueRequests {
    /// By the order in which they became overdue.
    open: SortedMap<u64, FailedRequest>,
    count: u64,
    /// The time of the latest response to one of them.
    progress_ms: u64,
    /// The oldest request of the first hang.
    pub(super) hung: Option<FailedRequest>,
}

impl OverdueRequests {
    /// Adds a request whose client has just timed out, and returns its key.
    pub(super) fn add(&mut self, request: FailedRequest) -> u64 {
        self.count += 1;
        self.open.insert(self.count, request);
        self.count
    }

    pub(super) fn record_response(&mut self, key: u64, now_ms: u64) {
        self.detect_hang(now_ms);
        self.open.remove(&key);
        self.progress_ms = now_ms;
    }

    /// Returns whether more time would show if the application has hung.
    pub(super) fn is_pending(&self) -> bool {
        self.hung.is_none() && !self.open.is_empty()
    }

    pub(super) fn detect_hang(&mut self, now_ms: u64) {
        let Some(oldest) = self.open.values().next().filter(|_| self.hung.is_none()) else {
            return;
        };
        let limit_ms = SILENCE_MS_MIN.max(SILENCE_TIMEOUTS * (oldest.ended_ms - oldest.sent_ms));
        if now_ms.saturating_sub(self.progress_ms.max(oldest.sent_ms)) >= limit_ms {
            let text = format!("no response within {} s", limit_ms / 1_000);
            self.hung = Some(FailedRequest { text, ..oldest.clone() });
        }
    }
}
