//! Digests of the state, by which members detect that their replicas have diverged.
//!
//! Two digests are comparable only at the same log index, and the replicas need no messages to
//! choose one. Under load, each takes the first entry whose time is in a new period. Once the log
//! stops growing, each takes the last entry. The state is hashed in small steps.

use alloc::collections::VecDeque;

use squall_node::{Duration, Instant, hash_bytes, mix};
use squall_raft::Index;

use super::Group;
use crate::control::{Digest, Inspection};
use crate::service::Service;
use crate::state::State;

/// The period for a small state. It doubles with the size of a larger one, which bounds the cost of
/// hashing, and keeps the periods aligned even if the replicas' sizes differ.
const PERIOD_MS_MIN: u64 = 4_000;
const SMALL_STATE_BYTES: usize = 2 << 20;
/// The log counts as idle after this long without a new entry.
const IDLE_AFTER: Duration = Duration::from_secs(1);
/// Approximate number of bytes that one inspection hashes.
const STEP_BYTES: usize = 128 << 10;
/// Number of digests that are kept for slower members to compare with. The oldest is dropped.
const RETAINED_MAX: usize = 3;

pub(super) struct Digests<S: Service> {
    hashing: Option<PartialDigest<S>>,
    completed: VecDeque<Digest>,
    /// The applied index at the last inspection, and since when it has been the same.
    applied: (Index, Instant),
    /// The earliest time for the next digest of an idle log.
    idle_due: Instant,
}

struct PartialDigest<S: Service> {
    view: <S::State as State>::View,
    cursor: u64,
    digest: Digest,
}

impl<S: Service> Digests<S> {
    const fn new(now: Instant) -> Self {
        Self {
            hashing: None,
            completed: VecDeque::new(),
            applied: (Index::ZERO, now),
            idle_due: now,
        }
    }

    /// Starts a digest, unless one is in progress.
    fn begin(&mut self, state: &S::State, index: Index) {
        let digest = Digest { group: 0, index: index.0, value: 0 };
        self.hashing.get_or_insert_with(|| PartialDigest { view: state.view(), cursor: 0, digest });
    }

    fn hash_next_chunk(&mut self) {
        let Some(PartialDigest { view, cursor, digest }) = &mut self.hashing else { return };
        let mut hashed = 0;
        while hashed < STEP_BYTES {
            // A skipped entry costs time too.
            hashed += 64;
            let next = S::State::canonical_snapshot_from(view, *cursor, &mut |piece| {
                hashed += piece.len();
                digest.value = mix(digest.value ^ hash_bytes(piece));
            });
            let Some(next) = next else {
                self.completed.push_front(*digest);
                self.completed.truncate(RETAINED_MAX);
                self.hashing = None;
                return;
            };
            *cursor = next;
        }
    }
}

fn digest_period_ms(state: &impl State) -> u64 {
    PERIOD_MS_MIN * (state.bytes().div_ceil(SMALL_STATE_BYTES).next_power_of_two() as u64)
}

impl<S: Service> Group<S> {
    /// Starts a digest if the entry at `index` has moved the clock from `before_ms` to a new
    /// period.
    pub(super) fn maybe_start_digest(&mut self, index: Index, before_ms: u64) {
        let (state, now_ms) = (&self.state.state, self.state.time_ms);
        if let Some(digests) = &mut self.digests
            && before_ms / PERIOD_MS_MIN != now_ms / PERIOD_MS_MIN
            && before_ms / digest_period_ms(state) != now_ms / digest_period_ms(state)
        {
            digests.begin(state, index);
        }
    }

    pub(super) fn update_inspection(&mut self, now: Instant, inspection: &mut Inspection) {
        inspection.is_running = true;
        inspection.is_recovering |= self.raft.is_recovering();
        inspection.state_bytes += self.state.state.bytes();
        if !S::State::IS_COMPARABLE || self.raft.members().all_nodes().len() < 2 {
            self.digests = None;
            return;
        }
        let digests = self.digests.get_or_insert_with(|| Digests::new(now));
        if digests.applied.0 != self.applied {
            digests.applied = (self.applied, now);
        }
        let is_known = digests.completed.front().map_or(0, |digest| digest.index) == self.applied.0;
        let is_idle = now.since(digests.applied.1) >= IDLE_AFTER;
        if is_idle && !is_known && now >= digests.idle_due && digests.hashing.is_none() {
            digests.idle_due = now + Duration::from_millis(digest_period_ms(&self.state.state));
            digests.begin(&self.state.state, self.applied);
        }
        digests.hash_next_chunk();
        inspection.is_hashing |= digests.hashing.is_some();
        inspection.digests.extend(&digests.completed);
    }
}
