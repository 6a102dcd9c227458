//! Memory budgets for the nodes' pipe buffers: bounded in total, with a guaranteed share for each
//! node.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The budget for incomplete lines that is divided evenly among all nodes.
const LINES_BASE_BYTES: usize = 64 << 20;
/// The additional budget for incomplete lines that any node can borrow from.
const LINES_OVERFLOW_BYTES: usize = 32 << 20;
/// The budget for queued input that is divided evenly among all nodes.
const WRITES_BASE_BYTES: usize = 128 << 20;
/// The additional budget for queued input that any node can borrow from.
const WRITES_OVERFLOW_BYTES: usize = 64 << 20;

/// A memory budget shared by many nodes.
///
/// - One part is divided evenly among the nodes. No node can take another's share, so short lines
///   and short queues always fit.
/// - The rest is lent to nodes that need more, until it runs out.
/// - Total usage therefore never exceeds the sum of the two parts.
#[derive(Debug)]
pub(super) struct MemoryBudget {
    guaranteed_bytes: usize,
    overflow_max: usize,
    nodes: AtomicUsize,
    overflow_used: AtomicUsize,
}

/// The memory budgets of a run.
#[derive(Debug)]
pub(super) struct MemoryBudgets {
    /// The budget for incomplete lines.
    pub(super) lines: Arc<MemoryBudget>,
    /// The budget for input that has not been written to a pipe yet.
    pub(super) writes: Arc<MemoryBudget>,
}

/// One pipe's usage of a budget, which is released on drop.
///
/// - `overflow <= taken`, and `overflow` is at most the amount taken beyond the node's own share.
#[derive(Debug)]
pub(super) struct Reservation {
    budget: Arc<MemoryBudget>,
    reserved: usize,
    overflow: usize,
}

impl MemoryBudgets {
    pub(super) fn new() -> Self {
        Self {
            lines: Arc::new(MemoryBudget::new(LINES_BASE_BYTES, LINES_OVERFLOW_BYTES)),
            writes: Arc::new(MemoryBudget::new(WRITES_BASE_BYTES, WRITES_OVERFLOW_BYTES)),
        }
    }

    /// Adds a node to those that share the budgets.
    pub(super) fn add_node(&self) {
        self.lines.add_node();
        self.writes.add_node();
    }
}

impl MemoryBudget {
    pub(super) const fn new(guaranteed_bytes: usize, overflow_max: usize) -> Self {
        Self {
            guaranteed_bytes,
            overflow_max,
            nodes: AtomicUsize::new(0),
            overflow_used: AtomicUsize::new(0),
        }
    }

    pub(super) fn add_node(&self) {
        self.nodes.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn new_reservation(self: &Arc<Self>) -> Reservation {
        Reservation { budget: Arc::clone(self), reserved: 0, overflow: 0 }
    }

    /// Returns each node's guaranteed share.
    fn per_node_bytes(&self) -> usize {
        self.guaranteed_bytes / self.nodes.load(Ordering::Relaxed).max(1)
    }

    fn try_reserve_overflow(&self, bytes: usize) -> bool {
        let before = self.overflow_used.fetch_add(bytes, Ordering::Relaxed);
        let fits = before.saturating_add(bytes) <= self.overflow_max;
        if !fits {
            self.overflow_used.fetch_sub(bytes, Ordering::Relaxed);
        }
        fits
    }

    #[cfg(test)]
    pub(super) fn overflow_used(&self) -> usize {
        self.overflow_used.load(Ordering::Relaxed)
    }
}

impl Reservation {
    /// Reserves `bytes`. Returns `false` if the budget is exhausted.
    pub(super) fn try_reserve(&mut self, bytes: usize) -> bool {
        let beyond = (self.reserved + bytes).saturating_sub(self.budget.per_node_bytes());
        let more = beyond.saturating_sub(self.overflow);
        if more > 0 && !self.budget.try_reserve_overflow(more) {
            return false;
        }
        self.reserved += bytes;
        self.overflow += more;
        true
    }

    /// Releases `bytes` that were reserved earlier.
    pub(super) fn release(&mut self, bytes: usize) {
        assert!(bytes <= self.reserved, "cannot release more than was reserved");
        self.reserved -= bytes;
        let still = self.overflow.min(self.reserved.saturating_sub(self.budget.per_node_bytes()));
        self.budget.overflow_used.fetch_sub(self.overflow - still, Ordering::Relaxed);
        self.overflow = still;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release(self.reserved);
    }
}

/// A byte count that is displayed in human-readable units.
#[derive(Clone, Copy, Debug)]
pub(super) struct ByteSize(pub(super) usize);

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            bytes @ ..1_024 => write!(f, "{bytes} bytes"),
            bytes @ ..1_048_576 => write!(f, "{} KiB", bytes >> 10),
            bytes => write!(f, "{} MiB", bytes >> 20),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(divided: usize, lent_max: usize, nodes: usize) -> Arc<MemoryBudget> {
        let budget = Arc::new(MemoryBudget::new(divided, lent_max));
        (0..nodes).for_each(|_| budget.add_node());
        budget
    }

    #[test]
    fn what_is_ones_own_no_other_takes() {
        let budget = budget(100, 50, 4);
        let mut greedy =
            [budget.new_reservation(), budget.new_reservation(), budget.new_reservation()];
        for share in &mut greedy {
            while share.try_reserve(1) {}
        }
        let taken: Vec<_> = greedy.iter().map(|share| share.reserved).collect();
        assert_eq!(
            (taken, budget.overflow_used()),
            (vec![75, 25, 25], 50),
            "first come, first served"
        );
        let mut modest = budget.new_reservation();
        assert!(modest.try_reserve(20) && modest.try_reserve(5) && !modest.try_reserve(1));
        greedy[0].release(10);
        assert!(modest.try_reserve(10) && !modest.try_reserve(1));
    }

    #[test]
    fn what_was_lent_comes_back() {
        let budget = budget(100, 50, 2);
        let mut share = budget.new_reservation();
        assert!(share.try_reserve(60) && share.try_reserve(30) && !share.try_reserve(11));
        assert_eq!(budget.overflow_used(), 40);
        share.release(50);
        assert_eq!((share.reserved, budget.overflow_used()), (40, 0));
        assert!(share.try_reserve(60));
        // Adding a node shrinks every share, but the accounting stays correct.
        budget.add_node();
        share.release(1);
        assert_eq!(budget.overflow_used(), 50);
        drop(share);
        assert_eq!(budget.overflow_used(), 0);
    }
}
