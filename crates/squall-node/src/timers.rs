//! A timer queue for runtimes other than the World.

use alloc::collections::BinaryHeap;
use core::cmp::Reverse;

use crate::{Duration, Instant, Token};

/// Timers ordered by deadline. Timers with equal deadlines fire in the order in which they were
/// armed. Cancelled timers stay in the queue, because the driver ignores stale tokens.
#[derive(Debug, Default)]
pub struct Timers {
    heap: BinaryHeap<Reverse<(Instant, u64, Token)>>,
    armed_count: u64,
}

impl Timers {
    /// Adds a timer that is due at `now + after`.
    pub fn arm(&mut self, now: Instant, after: Duration, token: Token) {
        // A timer whose deadline overflows never fires.
        if let Some(due) = now.checked_add(after) {
            self.armed_count += 1;
            self.heap.push(Reverse((due, self.armed_count, token)));
        }
    }

    /// Returns the earliest deadline.
    #[must_use]
    pub fn next_due(&self) -> Option<Instant> {
        self.heap.peek().map(|Reverse((due, ..))| *due)
    }

    /// Removes and returns a timer that is due at `now`, if any.
    pub fn pop(&mut self, now: Instant) -> Option<Token> {
        if self.next_due()? > now {
            return None;
        }
        self.heap.pop().map(|Reverse((_, _, token))| token)
    }
}
