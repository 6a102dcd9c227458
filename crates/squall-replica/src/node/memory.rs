//! The memory limit. Only the leader checks it, before proposing a write: a replica applies every
//! committed entry whatever its own limit is, so replicas cannot diverge.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

use squall_raft::Index;

/// The error text for a write that would exceed the memory limit.
pub const OUT_OF_MEMORY: &str = "out of memory: delete data, or raise --max-memory";

/// One member's limit, shared by all its groups.
#[derive(Clone, Debug)]
pub(crate) struct MemoryLimit {
    bytes: usize,
    used: Arc<AtomicUsize>,
}

impl MemoryLimit {
    pub(crate) fn new(bytes: usize) -> Self {
        Self { bytes, used: Arc::default() }
    }

    pub(crate) fn has_room_for(&self, bytes: usize) -> bool {
        self.used.load(Ordering::Relaxed).saturating_add(bytes) <= self.bytes
    }
}

/// One group's share of a limit.
///
/// - `limit.used` includes `state_bytes` and everything in `reserved`.
#[derive(Debug)]
pub(super) struct MemoryUsage {
    limit: MemoryLimit,
    state_bytes: usize,
    /// The estimated growth of each proposed write that is not yet applied.
    reserved: VecDeque<(Index, usize)>,
}

impl MemoryUsage {
    pub(super) const fn new(limit: MemoryLimit) -> Self {
        Self { limit, state_bytes: 0, reserved: VecDeque::new() }
    }

    pub(super) fn has_room_for(&self, bytes: usize) -> bool {
        self.limit.has_room_for(bytes)
    }

    pub(super) fn reserve(&mut self, entry: Index, bytes: usize) {
        match self.reserved.back_mut() {
            Some((last, reserved)) if *last == entry => *reserved += bytes,
            _ => self.reserved.push_back((entry, bytes)),
        }
        self.limit.used.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Cancels the latest reservation if it is for `entry`, which could not be appended.
    pub(super) fn cancel_reservation(&mut self, entry: Index) {
        if let Some(&(_, bytes)) = self.reserved.back().filter(|(last, _)| *last == entry) {
            self.reserved.pop_back();
            self.limit.used.fetch_sub(bytes, Ordering::Relaxed);
        }
    }

    /// Replaces the reservations of applied entries with the actual size of the state.
    pub(super) fn update(&mut self, applied: Index, state_bytes: usize) {
        let mut freed = core::mem::replace(&mut self.state_bytes, state_bytes);
        while let Some(&(_, bytes)) = self.reserved.front().filter(|(entry, _)| *entry <= applied) {
            freed += bytes;
            self.reserved.pop_front();
        }
        if freed != state_bytes {
            self.limit.used.fetch_add(state_bytes, Ordering::Relaxed);
            self.limit.used.fetch_sub(freed, Ordering::Relaxed);
        }
    }
}

impl Clone for MemoryUsage {
    fn clone(&self) -> Self {
        Self::new(self.limit.clone())
    }
}

impl Drop for MemoryUsage {
    fn drop(&mut self) {
        self.update(Index(u64::MAX), 0);
    }
}
