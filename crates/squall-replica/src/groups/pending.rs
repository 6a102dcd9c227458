//! Leaderless writes, as stored by a replica of their key.
//!
//! Such a write is first *pending*: it is stored on this member's disk and overlays the state of
//! its group. Once the group has a leader, the write goes through the log as a command that takes
//! effect only if its version is the newest. The log thus delivers it to all replicas, and
//! snapshots, rebalancing and backups need no special handling. The write stops being pending when
//! the local state contains it.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{Ctx, DiskError, Duration, Instant, Position, Sender};

use super::versions::{Place, Version, Versioned};
use super::{Groups, Mistake, Spread, is_led_by};
use crate::message::Message as Word;
use crate::record::{Forward, RequestId};
use crate::state::Owner;

/// The log of pending writes. Each record is a [`Place`] followed by a [`Versioned`].
const LOG: &str = "pending";
/// Maximum size of the log of pending writes. At the limit, this replica stops acknowledging
/// writes.
const BYTES_MAX: u64 = 256 << 20;
/// Approximate memory overhead of a write, in addition to its record.
const OVERHEAD_BYTES: u64 = 200;
/// Interval at which a replica retries submitting a pending write to its group. The leader makes
/// its first attempt immediately; the others wait one interval.
const HAND_OVER_EVERY: Duration = Duration::from_millis(750);
/// Maximum number of writes submitted at once. The rest wait for the next gossip round.
const SUBMIT_MAX: usize = 5_000;
/// Maximum bytes of submitted values in flight. Further writes wait.
const IN_FLIGHT_BYTES_MAX: u64 = 4 << 20;

/// This member's pending writes.
///
/// - Each write has a record in the log. Records before the oldest write can be compacted.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    writes: BTreeMap<Place, Write>,
    /// The index of the last record, the total size of all records, and the size of those before
    /// the oldest write.
    last: u64,
    bytes: u64,
    dropped_bytes: u64,
    /// Records up to this index can be compacted once this position is durable, because the groups'
    /// logs then contain their writes.
    outdated: Option<(u64, Position)>,
    /// Writes submitted to groups that have left this member, by request ID.
    handed: BTreeMap<u64, (Place, Version)>,
}

#[derive(Clone, Debug)]
struct Write {
    new: Versioned,
    /// The index of the write's record, and the total size of all earlier records.
    index: u64,
    offset: u64,
    /// When the write arrived or was last submitted to its group.
    handed: Instant,
    is_submitted: bool,
}

impl Write {
    fn bytes(&self) -> u64 {
        self.new.value.as_ref().map_or(0, Vec::len) as u64
    }

    /// Returns whether the write should be submitted now. A write in flight gets an extra
    /// microsecond per byte.
    fn is_due(&self, now: Instant) -> bool {
        let more = Duration(if self.is_submitted { self.bytes() * 1_000 } else { 0 });
        now.since(self.handed + more) >= HAND_OVER_EVERY
    }
}

impl Pending {
    pub(super) const fn new() -> Self {
        let writes = BTreeMap::new();
        Self {
            writes,
            last: 0,
            bytes: 0,
            dropped_bytes: 0,
            outdated: None,
            handed: BTreeMap::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.writes.len()
    }

    /// Returns whether the log has reached its size limit.
    pub(super) const fn is_full(&self) -> bool {
        self.bytes - self.dropped_bytes >= BYTES_MAX
    }

    fn add(&mut self, (place, new): (Place, Versioned), (index, size): (u64, usize), now: Instant) {
        let write = Write { new, index, offset: self.bytes, handed: now, is_submitted: false };
        self.writes.insert(place, write);
        self.last = index;
        self.bytes += size as u64 + OVERHEAD_BYTES;
    }

    /// Removes the pending write, if any, that the successful request `number` submitted.
    pub(super) fn was_handed_over(&mut self, number: u64) {
        if let Some((place, version)) = self.handed.remove(&number)
            && self.writes.get(&place).is_some_and(|write| write.new.version == version)
        {
            self.writes.remove(&place);
        }
    }
}

impl<S: Spread> Groups<S> {
    /// Loads the pending writes of earlier incarnations.
    pub(super) fn open_pending(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), String> {
        let (now, pending, mut wrong) = (ctx.now(), &mut self.pending, None);
        let read = ctx.disk().read_all(LOG, |record| {
            let from = &mut Reader::new(record.payload);
            match Place::decode(from).and_then(|place| Ok((place, Versioned::decode(from)?))) {
                Ok(write) => pending.add(write, (record.index, record.payload.len()), now),
                Err(error) => wrong = Some(error.to_string()),
            }
        });
        let wrong = read.err().map(|error| error.to_string()).or(wrong);
        wrong.map_or(Ok(()), |why| Err(format!("cannot read the log of pending writes: {why}")))
    }

    /// Returns the local state of a group in which this member votes. After a restart the state is
    /// stale until the log is replayed, and is returned only if `is_strict` is false.
    pub(super) fn state_of(&self, group: u16, is_strict: bool) -> Option<&S::State> {
        let node = self.kept.get(&group).filter(|_| self.votes_in(group))?.node();
        node.state().filter(|_| !is_strict || node.has_replayed())
    }

    /// Returns the newest known write of a key, or `None` if this member cannot act as its replica.
    pub(super) fn find(&self, place: &Place, is_strict: bool) -> Option<Versioned> {
        let stored = S::versioned(self.state_of(place.group, is_strict)?, &place.key);
        let is_newer =
            |write: &&Write| write.new.version > stored.version || self.makes(Mistake::LastArrival);
        let pending = self.pending.writes.get(place).filter(is_newer);
        let found = pending.map_or(stored, |write| write.new.clone());
        let is_forgotten = found.value.is_none() && self.makes(Mistake::NoTombstones);
        Some(if is_forgotten { Versioned::default() } else { found })
    }

    /// Stores a write. Returns whether it, or a newer write, will be durable once this step's
    /// writes are.
    pub(super) fn keep(&mut self, ctx: &mut Ctx<'_, Self>, place: Place, new: Versioned) -> bool {
        let Some(known) = self.find(&place, false) else { return false };
        if known.version >= new.version && !self.makes(Mistake::LastArrival) {
            return true;
        }
        if self.pending.is_full() {
            return false;
        }
        let mut record = Vec::new();
        place.encode(&mut record);
        new.encode(&mut record);
        let appended = match self.makes(Mistake::NoDisk) {
            true => Ok(0),
            false => ctx.disk().append(LOG, 0, 0, &record),
        };
        let Ok(index) = appended else { return false };
        self.pending.add((place.clone(), new), (index, record.len()), ctx.now());
        if self.kept.get(&place.group).is_some_and(|kept| is_led_by(kept, self.me)) {
            self.merge(ctx, &place);
        }
        true
    }

    /// Drops the writes that have reached the state, and submits due ones to their groups.
    pub(super) fn flush_pending(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.pending.bytes == self.pending.dropped_bytes && self.pending.outdated.is_none() {
            return;
        }
        let mut writes = core::mem::take(&mut self.pending.writes);
        writes.retain(|place, write| {
            let state = self.state_of(place.group, false);
            state.is_none_or(|state| S::version(state, &place.key) < write.new.version)
        });
        let now = ctx.now();
        let under_way = writes.values().filter(|write| write.is_submitted && !write.is_due(now));
        let mut bytes: u64 = under_way.map(Write::bytes).sum();
        let due = writes.iter().filter(|(place, it)| it.is_due(now) && self.may_merge(place.group));
        let due = due.take(SUBMIT_MAX).take_while(|(_, write)| {
            bytes += write.bytes();
            bytes - write.bytes() < IN_FLIGHT_BYTES_MAX
        });
        let due: Vec<Place> = due.map(|(place, _)| place.clone()).collect();
        self.pending.writes = writes;
        due.iter().for_each(|place| self.merge(ctx, place));
        self.compact_pending(ctx);
    }

    /// Returns whether the group may currently have a leader to accept a command.
    fn may_merge(&self, group: u16) -> bool {
        let own = self.kept.get(&group).filter(|_| self.votes_in(group));
        own.is_none_or(|kept| kept.node().leader().is_some())
    }

    /// Submits a pending write to its group.
    fn merge(&mut self, ctx: &mut Ctx<'_, Self>, place: &Place) {
        let Some(write) = self.pending.writes.get_mut(place) else { return };
        (write.handed, write.is_submitted) = (ctx.now(), true);
        let mut new = write.new.clone();
        if self.makes(Mistake::NoHandOver) || new.value.is_none() && self.makes(Mistake::NoRemovals)
        {
            return;
        }
        if self.makes(Mistake::NewVersion) {
            new.version.time_us = new.version.time_us.max(ctx.wall() / 1_000);
        }
        self.asked += 1;
        let version = new.version;
        // A merge is idempotent, so it needs no session.
        let id = RequestId { owner: Owner::default(), number: None };
        let request =
            Forward { id, seat: None, is_async: false, request: S::merge(&place.key, new) };
        let own = Sender { actor: self.me, msg_id: Some(self.asked) };
        if let Some(kept) = self.own(place.group) {
            return ctx.ask_inner(kept, own, Word::Proxy(request));
        }
        ctx.reached("groups: a pending write follows its group to other members");
        self.pending.handed.insert(self.asked, (place.clone(), version));
        // Unanswered requests are retried under a new ID, so old entries can be dropped.
        if self.pending.handed.len() > 4 * SUBMIT_MAX {
            self.pending.handed.pop_first();
        }
        self.relay(ctx, own, place.group, request);
    }

    /// Compacts the records before the oldest pending write.
    fn compact_pending(&mut self, ctx: &mut Ctx<'_, Self>) {
        let durable = ctx.durable();
        if let Some((index, _)) = self.pending.outdated.take_if(|(_, written)| *written <= durable)
        {
            match ctx.disk().compact(LOG, index) {
                // If the disk is full, the next compaction removes these records.
                Ok(_) | Err(DiskError::Full) => {}
                Err(error) => {
                    return ctx.halt(format!("cannot compact the log of pending writes: {error}"));
                }
            }
        }
        let Pending { writes, last, bytes, dropped_bytes, outdated, .. } = &mut self.pending;
        let oldest = writes.values().map(|write| (write.offset, write.index)).min();
        let (offset, next) = oldest.unwrap_or((*bytes, *last + 1));
        if offset > *dropped_bytes && outdated.is_none() {
            (*dropped_bytes, *outdated) = (offset, Some((next.saturating_sub(1), ctx.position())));
        }
    }
}
