//! Memory budgets for the nodes' pipe buffers: bounded in total, with a guaranteed share for each
//! node.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The budget for incomplete lines that is divided evenly among all nodes.
const LINES_DIVIDED_BYTES: usize = 64 << 20;
/// The additional budget for incomplete lines that any node can borrow from.
const LINES_LENT_BYTES_MAX: usize = 32 << 20;
/// The budget for queued input that is divided evenly among all nodes.
const WRITES_DIVIDED_BYTES: usize = 128 << 20;
/// The additional budget for queued input that any node can borrow from.
const WRITES_LENT_BYTES_MAX: usize = 64 << 20;

/// A memory budget shared by many nodes.
///
/// - One part is divided evenly among the nodes. No node can take another's share, so short lines
///   and short queues always fit.
/// - The rest is lent to nodes that need more, until it runs out.
/// - Total usage therefore never exceeds the sum of the two parts.
#[derive(Debug)]
pub(super) struct Budget {
    divided: usize,
    lent_max: usize,
    nodes: AtomicUsize,
    lent: AtomicUsize,
}

/// The memory budgets of a run.
#[derive(Debug)]
pub(super) struct Budgets {
    /// The budget for incomplete lines.
    pub(super) lines: Arc<Budget>,
    /// The budget for input that has not been written to a pipe yet.
    pub(super) writes: Arc<Budget>,
}

/// One pipe's usage of a budget, which is released on drop.
///
/// - `borrowed <= taken`, and `borrowed` is at most the amount taken beyond the node's own share.
#[derive(Debug)]
pub(super) struct Share {
    budget: Arc<Budget>,
    taken: usize,
    borrowed: usize,
}

impl Budgets {
    pub(super) fn new() -> Self {
        Self {
            lines: Arc::new(Budget::new(LINES_DIVIDED_BYTES, LINES_LENT_BYTES_MAX)),
            writes: Arc::new(Budget::new(WRITES_DIVIDED_BYTES, WRITES_LENT_BYTES_MAX)),
        }
    }

    /// Adds a node to those that share the budgets.
    pub(super) fn admit(&self) {
        self.lines.admit();
        self.writes.admit();
    }
}

impl Budget {
    pub(super) const fn new(divided: usize, lent_max: usize) -> Self {
        Self { divided, lent_max, nodes: AtomicUsize::new(0), lent: AtomicUsize::new(0) }
    }

    pub(super) fn admit(&self) {
        self.nodes.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn share(self: &Arc<Self>) -> Share {
        Share { budget: Arc::clone(self), taken: 0, borrowed: 0 }
    }

    /// Returns each node's guaranteed share.
    fn own(&self) -> usize {
        self.divided / self.nodes.load(Ordering::Relaxed).max(1)
    }

    fn lend(&self, bytes: usize) -> bool {
        let before = self.lent.fetch_add(bytes, Ordering::Relaxed);
        let fits = before.saturating_add(bytes) <= self.lent_max;
        if !fits {
            self.lent.fetch_sub(bytes, Ordering::Relaxed);
        }
        fits
    }

    #[cfg(test)]
    pub(super) fn lent(&self) -> usize {
        self.lent.load(Ordering::Relaxed)
    }
}

impl Share {
    /// Reserves `bytes`. Returns `false` if the budget is exhausted.
    pub(super) fn take(&mut self, bytes: usize) -> bool {
        let beyond = (self.taken + bytes).saturating_sub(self.budget.own());
        let more = beyond.saturating_sub(self.borrowed);
        if more > 0 && !self.budget.lend(more) {
            return false;
        }
        self.taken += bytes;
        self.borrowed += more;
        true
    }

    /// Releases `bytes` that were reserved earlier.
    pub(super) fn give(&mut self, bytes: usize) {
        assert!(bytes <= self.taken, "cannot release more than was reserved");
        self.taken -= bytes;
        let still = self.borrowed.min(self.taken.saturating_sub(self.budget.own()));
        self.budget.lent.fetch_sub(self.borrowed - still, Ordering::Relaxed);
        self.borrowed = still;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.give(self.taken);
    }
}

/// A byte count that is displayed in human-readable units.
#[derive(Clone, Copy, Debug)]
pub(super) struct Size(pub(super) usize);

impl fmt::Display for Size {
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

    fn budget(divided: usize, lent_max: usize, nodes: usize) -> Arc<Budget> {
        let budget = Arc::new(Budget::new(divided, lent_max));
        (0..nodes).for_each(|_| budget.admit());
        budget
    }

    #[test]
    fn what_is_ones_own_no_other_takes() {
        let budget = budget(100, 50, 4);
        let mut greedy = [budget.share(), budget.share(), budget.share()];
        for share in &mut greedy {
            while share.take(1) {}
        }
        let taken: Vec<_> = greedy.iter().map(|share| share.taken).collect();
        assert_eq!((taken, budget.lent()), (vec![75, 25, 25], 50), "first come, first served");
        let mut modest = budget.share();
        assert!(modest.take(20) && modest.take(5) && !modest.take(1));
        greedy[0].give(10);
        assert!(modest.take(10) && !modest.take(1));
    }

    #[test]
    fn what_was_lent_comes_back() {
        let budget = budget(100, 50, 2);
        let mut share = budget.share();
        assert!(share.take(60) && share.take(30) && !share.take(11));
        assert_eq!(budget.lent(), 40);
        share.give(50);
        assert_eq!((share.taken, budget.lent()), (40, 0));
        assert!(share.take(60));
        // Adding a node shrinks every share, but the accounting stays correct.
        budget.admit();
        share.give(1);
        assert_eq!(budget.lent(), 50);
        drop(share);
        assert_eq!(budget.lent(), 0);
    }
}
