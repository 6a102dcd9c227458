//! Leaderless writes, as stored by a replica of their key.
//!
//! Such a write is first *pending*: it is stored on this member's disk and overlays the state of
//! its group. Once the group has a leader, the write goes through the log as a command that takes
//! effect only if its version is the newest. The log thus delivers it to all replicas, and
//! snapshots, rebalancing and backups need no special handling. The write stops being pending when
//! the local state contains it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::binary::Reader;
use squall_node::{Ctx, DiskError, Duration, Instant, Position, Sender};

use super::versions::{GroupKey, Version, Versioned};
use super::{Groups, InjectedBug, ShardedService, is_led_by};
use crate::message::Message as Word;
use crate::record::{ForwardedRequest, RequestId};
use crate::state::Owner;

/// The log of pending writes. Each record is a [`GroupKey`] followed by a [`Versioned`].
const LOG: &str = "pending";
/// Maximum size of the log of pending writes. At the limit, this replica stops acknowledging
/// writes.
const BYTES_MAX: u64 = 256 << 20;
/// Approximate memory overhead of a write, in addition to its record.
const OVERHEAD_BYTES: u64 = 200;
/// Interval at which a replica retries submitting a pending write to its group. The leader makes
/// its first attempt immediately; the others wait one interval.
const RESUBMIT_INTERVAL: Duration = Duration::from_millis(750);
/// Maximum number of writes submitted at once. The rest wait for the next gossip round.
const SUBMIT_MAX: usize = 5_000;
/// Maximum bytes of submitted values in flight. Further writes wait.
const IN_FLIGHT_BYTES_MAX: u64 = 4 << 20;

/// This member's pending writes.
///
/// - Each write has a record in the log. Records before the oldest write can be compacted.
#[derive(Clone, Debug)]
pub(super) struct PendingWrites {
    writes: SortedMap<GroupKey, PendingWrite>,
    /// The index of the last record, the total size of all records, and the size of those before
    /// the oldest write.
    last_index: u64,
    bytes: u64,
    dropped_bytes: u64,
    /// Records up to this index can be compacted once this position is durable, because the groups'
    /// logs then contain their writes.
    compactable: Option<(u64, Position)>,
    /// Writes submitted to groups that have left this member, by request ID.
    forwarded: SortedMap<u64, (GroupKey, Version)>,
}

#[derive(Clone, Debug)]
struct PendingWrite {
    value: Versioned,
    /// The index of the write's record, and the total size of all earlier records.
    index: u64,
    offset: u64,
    /// When the write arrived or was last submitted to its group.
    last_attempt: Instant,
    is_submitted: bool,
}

impl PendingWrite {
    fn size_bytes(&self) -> u64 {
        self.value.value.as_ref().map_or(0, Vec::len) as u64
    }

    /// Returns whether the write should be submitted now. A write in flight gets an extra
    /// microsecond per byte.
    fn is_due(&self, now: Instant) -> bool {
        let more = Duration(if self.is_submitted { self.size_bytes() * 1_000 } else { 0 });
        now.since(self.last_attempt + more) >= RESUBMIT_INTERVAL
    }
}

impl PendingWrites {
    pub(super) const fn new() -> Self {
        let writes = SortedMap::new();
        Self {
            writes,
            last_index: 0,
            bytes: 0,
            dropped_bytes: 0,
            compactable: None,
            forwarded: SortedMap::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.writes.len()
    }

    /// Returns whether the log has reached its size limit.
    pub(super) const fn is_full(&self) -> bool {
        self.bytes - self.dropped_bytes >= BYTES_MAX
    }

    fn add(
        &mut self,
        (place, value): (GroupKey, Versioned),
        (index, size): (u64, usize),
        now: Instant,
    ) {
        let write = PendingWrite {
            value,
            index,
            offset: self.bytes,
            last_attempt: now,
            is_submitted: false,
        };
        self.writes.insert(place, write);
        self.last_index = index;
        self.bytes += size as u64 + OVERHEAD_BYTES;
    }

    /// Removes the pending write, if any, that the successful request `number` submitted.
    pub(super) fn remove_forwarded(&mut self, number: u64) {
        if let Some((place, version)) = self.forwarded.remove(&number)
            && self.writes.get(&place).is_some_and(|write| write.value.version == version)
        {
            self.writes.remove(&place);
        }
    }
}

impl<S: ShardedService> Groups<S> {
    /// Loads the pending writes of earlier incarnations.
    pub(super) fn load_pending_writes(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), String> {
        let (now, pending, mut wrong) = (ctx.now(), &mut self.pending, None);
        let read = ctx.disk().read_all(LOG, |record| {
            let from = &mut Reader::new(record.payload);
            match GroupKey::decode(from).and_then(|place| Ok((place, Versioned::decode(from)?))) {
                Ok(write) => pending.add(write, (record.index, record.payload.len()), now),
                Err(error) => wrong = Some(error.to_string()),
            }
        });
        let wrong = read.err().map(|error| error.to_string()).or(wrong);
        wrong.map_or(Ok(()), |why| Err(format!("cannot read the log of pending writes: {why}")))
    }

    /// Returns the local state of a group in which this member votes. After a restart the state is
    /// stale until the log is replayed, and is returned only if `is_strict` is false.
    pub(super) fn local_state(&self, group: u16, is_strict: bool) -> Option<&S::State> {
        let node = self.replicas.get(&group).filter(|_| self.is_voter_in(group))?.node();
        node.state().filter(|_| !is_strict || node.has_replayed())
    }

    /// Returns the newest known write of a key, or `None` if this member cannot act as its replica.
    pub(super) fn newest_write(&self, place: &GroupKey, is_strict: bool) -> Option<Versioned> {
        let stored = S::versioned(self.local_state(place.group, is_strict)?, &place.key);
        let is_newer = |write: &&PendingWrite| {
            write.value.version > stored.version || self.has_injected_bug(InjectedBug::LastArrival)
        };
        let pending = self.pending.writes.get(place).filter(is_newer);
        let found = pending.map_or(stored, |write| write.value.clone());
        let is_forgotten =
            found.value.is_none() && self.has_injected_bug(InjectedBug::NoTombstones);
        Some(if is_forgotten { Versioned::default() } else { found })
    }

    /// Stores a write. Returns whether it, or a newer write, will be durable once this step's
    /// writes are.
    pub(super) fn store_pending_write(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        place: GroupKey,
        new: Versioned,
    ) -> bool {
        let Some(known) = self.newest_write(&place, false) else { return false };
        if known.version >= new.version && !self.has_injected_bug(InjectedBug::LastArrival) {
            return true;
        }
        if self.pending.is_full() {
            return false;
        }
        let mut record = Vec::new();
        place.encode(&mut record);
        new.encode(&mut record);
        let appended = match self.has_injected_bug(InjectedBug::NoDisk) {
            true => Ok(0),
            false => ctx.disk().append(LOG, 0, 0, &record),
        };
        let Ok(index) = appended else { return false };
        self.pending.add((place.clone(), new), (index, record.len()), ctx.now());
        if self.replicas.get(&place.group).is_some_and(|replica| is_led_by(replica, self.me)) {
            self.submit_pending_write(ctx, &place);
        }
        true
    }

    /// Drops the writes that have reached the state, and submits due ones to their groups.
    pub(super) fn flush_pending_writes(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.pending.bytes == self.pending.dropped_bytes && self.pending.compactable.is_none() {
            return;
        }
        let mut writes = core::mem::take(&mut self.pending.writes);
        writes.retain(|place, write| {
            let state = self.local_state(place.group, false);
            state.is_none_or(|state| S::version(state, &place.key) < write.value.version)
        });
        let now = ctx.now();
        let under_way = writes.values().filter(|write| write.is_submitted && !write.is_due(now));
        let mut bytes: u64 = under_way.map(PendingWrite::size_bytes).sum();
        let due =
            writes.iter().filter(|(place, it)| it.is_due(now) && self.can_submit(place.group));
        let due = due.take(SUBMIT_MAX).take_while(|(_, write)| {
            bytes += write.size_bytes();
            bytes - write.size_bytes() < IN_FLIGHT_BYTES_MAX
        });
        let due: Vec<GroupKey> = due.map(|(place, _)| place.clone()).collect();
        self.pending.writes = writes;
        due.iter().for_each(|place| self.submit_pending_write(ctx, place));
        self.compact_pending_writes(ctx);
    }

    /// Returns whether the group may currently have a leader to accept a command.
    fn can_submit(&self, group: u16) -> bool {
        let own = self.replicas.get(&group).filter(|_| self.is_voter_in(group));
        own.is_none_or(|replica| replica.node().leader().is_some())
    }

    /// Submits a pending write to its group.
    fn submit_pending_write(&mut self, ctx: &mut Ctx<'_, Self>, place: &GroupKey) {
        let Some(write) = self.pending.writes.get_mut(place) else { return };
        (write.last_attempt, write.is_submitted) = (ctx.now(), true);
        let mut new = write.value.clone();
        if self.has_injected_bug(InjectedBug::NoHandOver)
            || new.value.is_none() && self.has_injected_bug(InjectedBug::NoRemovals)
        {
            return;
        }
        if self.has_injected_bug(InjectedBug::NewVersion) {
            new.version.time_us = new.version.time_us.max(ctx.wall() / 1_000);
        }
        self.last_request_id += 1;
        let version = new.version;
        // A merge is idempotent, so it needs no session.
        let id = RequestId { owner: Owner::default(), number: None };
        let request = ForwardedRequest {
            id,
            origin: None,
            is_async: false,
            request: S::merge(&place.key, new),
        };
        let own = Sender { actor: self.me, msg_id: Some(self.last_request_id) };
        if let Some(replica) = self.serving_replica_mut(place.group) {
            return ctx.deliver_request_to_inner(replica, own, Word::Proxy(request));
        }
        ctx.reached("groups: a pending write follows its group to other members");
        self.pending.forwarded.insert(self.last_request_id, (place.clone(), version));
        // Unanswered requests are retried under a new ID, so old entries can be dropped.
        if self.pending.forwarded.len() > 4 * SUBMIT_MAX {
            self.pending.forwarded.pop_first();
        }
        self.relay(ctx, own, place.group, request);
    }

    /// Compacts the records before the oldest pending write.
    fn compact_pending_writes(&mut self, ctx: &mut Ctx<'_, Self>) {
        let durable = ctx.durable();
        if let Some((index, _)) =
            self.pending.compactable.take_if(|(_, written)| *written <= durable)
        {
            match ctx.disk().compact(LOG, index) {
                // If the disk is full, the next compaction removes these records.
                Ok(_) | Err(DiskError::Full) => {}
                Err(error) => {
                    return ctx.halt(format!("cannot compact the log of pending writes: {error}"));
                }
            }
        }
        let PendingWrites { writes, last_index, bytes, dropped_bytes, compactable, .. } =
            &mut self.pending;
        let oldest = writes.values().map(|write| (write.offset, write.index)).min();
        let (offset, next) = oldest.unwrap_or((*bytes, *last_index + 1));
        if offset > *dropped_bytes && compactable.is_none() {
            (*dropped_bytes, *compactable) =
                (offset, Some((next.saturating_sub(1), ctx.position())));
        }
    }
}
