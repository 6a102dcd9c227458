//! The memory limit. Only the leader checks it, before proposing a write: a replica applies every
//! committed entry whatever its own limit is, so replicas cannot diverge.
//!
//! Stored responses and deleted data share the limit with the live data, and give way to it.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

use squall_node::{Ctx, Duration, Instant, View};
use squall_raft::Index;

use super::{Group, ReplicaTimer, Replicated};
use crate::service::Service;
use crate::state::State;

/// The error text for a write that would exceed the memory limit.
pub const OUT_OF_MEMORY: &str = "out of memory: delete data, or raise --max-memory";

/// A member's large responses may take a quarter of the memory that its data leaves free, within
/// these bounds. Beyond that, the oldest are released.
const RESPONSE_BYTES_MIN: usize = 16 << 20;
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// A large response is released after this long. Members retry a request for only 10 s.
const RESPONSE_LIFETIME: Duration = Duration::from_secs(20);
/// The garbage that is freed before other inputs get their turn.
const GARBAGE_STEP_BYTES: usize = 256 << 10;

/// One member's limit, shared by all its groups.
#[derive(Clone, Debug)]
pub(crate) struct MemoryLimit {
    bytes: usize,
    used: Arc<AtomicUsize>,
    response_bytes: Arc<AtomicUsize>,
}

impl MemoryLimit {
    pub(crate) fn new(bytes: usize) -> Self {
        Self { bytes, used: Arc::default(), response_bytes: Arc::default() }
    }

    pub(crate) fn show(&self, out: &mut View) {
        out.set("maxmemory", self.bytes as u64);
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
    response_bytes: usize,
    /// The estimated growth of each proposed write that is not yet applied.
    reserved: VecDeque<(Index, usize)>,
}

impl MemoryUsage {
    pub(super) const fn new(limit: MemoryLimit) -> Self {
        Self { limit, state_bytes: 0, response_bytes: 0, reserved: VecDeque::new() }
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

    /// Records the size of this group's large responses, and returns whether those of all fit.
    fn update_responses(&mut self, bytes: usize) -> bool {
        let MemoryLimit { bytes: limit, used, response_bytes: total } = &self.limit;
        if bytes != self.response_bytes {
            total.fetch_add(bytes, Ordering::Relaxed);
            total.fetch_sub(core::mem::replace(&mut self.response_bytes, bytes), Ordering::Relaxed);
        }
        let free = limit.saturating_sub(used.load(Ordering::Relaxed));
        total.load(Ordering::Relaxed) <= (free / 4).clamp(RESPONSE_BYTES_MIN, RESPONSE_BYTES_MAX)
    }
}

impl<S: Service> Group<S> {
    /// Makes sure that deleted data is freed even if no further request arrives.
    pub(super) fn schedule_garbage_collection(&self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.state.state.garbage_bytes() > 0 {
            ctx.arm(Duration::ZERO, ReplicaTimer::Piece);
        }
    }

    pub(super) fn collect_garbage(&mut self) {
        self.state.state.free_garbage(GARBAGE_STEP_BYTES);
    }

    /// Frees garbage until `bytes` more fit, so that a write can follow a deletion at once.
    pub(super) fn make_room_for(&mut self, bytes: usize) {
        let Some(memory) = &mut self.memory else { return };
        let state = &mut self.state.state;
        while !memory.has_room_for(bytes) && state.garbage_bytes() > 0 {
            state.free_garbage(GARBAGE_STEP_BYTES);
            memory.update(self.applied, state.bytes());
        }
    }

    /// Accounts for the applied entries, and releases the responses that are too old or too many.
    pub(super) fn update_memory_usage(&mut self, now: Instant) {
        if let Some(memory) = &mut self.memory {
            memory.update(self.applied, self.state.state.bytes());
        }
        loop {
            let bytes = self.state.large_responses.bytes;
            let fits = match &mut self.memory {
                Some(memory) => memory.update_responses(bytes),
                None => bytes <= RESPONSE_BYTES_MAX,
            };
            let should_release = |since| !fits || now.since(since) >= RESPONSE_LIFETIME;
            let oldest = self.state.large_responses.pop_oldest_if(now, should_release);
            let Some(oldest) = oldest else { return };
            self.state.release(&oldest);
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
        self.update_responses(0);
    }
}
