//! Writes without a leader, at a member that has a copy of their key.
//!
//! Such a write is *pending* here: on this member's disk, and laid over the state of its group.
//! Once the group has a leader, it goes through the log as a command that takes effect if its
//! version is the newest. So the log brings it to all copies, and snapshots, moves and backups need
//! not know of it. When the state here has it, it is pending no more.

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

/// The log of pending writes: a record is a [`Place`] and a [`Versioned`].
const LOG: &str = "pending";
/// Maximum bytes of that log; beyond it, this copy acknowledges no more writes.
const BYTES_MAX: u64 = 256 << 20;
/// What a write costs beside its record, about.
const OVERHEAD_BYTES: u64 = 200;
/// The copy that leads hands a write over at once. The others wait so long for that, and then try
/// it themselves, again and again.
const HAND_OVER_EVERY: Duration = Duration::from_millis(750);
/// Maximum writes that are handed over at a time; the others follow with the next news.
const HANDED_MAX: usize = 5_000;
/// While values of so many bytes are under way to their groups, no more are handed over.
const HANDED_BYTES_MAX: u64 = 4 << 20;

/// The writes that are pending here.
///
/// - Each of them is a record of the log; records before the oldest one may go.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    writes: BTreeMap<Place, Write>,
    /// The index of the last record, and bytes of all records up to it and up to the oldest write.
    last: u64,
    bytes: u64,
    dropped_bytes: u64,
    /// Records up to this index may go once this position is durable: then the logs of the groups
    /// have what they said.
    outdated: Option<(u64, Position)>,
    /// What was handed to groups that have left this member, by the number of the request.
    handed: BTreeMap<u64, (Place, Version)>,
}

#[derive(Clone, Debug)]
struct Write {
    new: Versioned,
    /// Its record, and the bytes of all before.
    index: u64,
    offset: u64,
    /// When it came, or was last handed to its group.
    handed: Instant,
    is_handed: bool,
}

impl Write {
    fn bytes(&self) -> u64 {
        self.new.value.as_ref().map_or(0, Vec::len) as u64
    }

    /// A long write that is under way gets a microsecond more for each byte.
    fn is_due(&self, now: Instant) -> bool {
        let more = Duration(if self.is_handed { self.bytes() * 1_000 } else { 0 });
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

    /// Whether it takes no more writes.
    pub(super) const fn is_full(&self) -> bool {
        self.bytes - self.dropped_bytes >= BYTES_MAX
    }

    fn add(&mut self, (place, new): (Place, Versioned), (index, size): (u64, usize), now: Instant) {
        let write = Write { new, index, offset: self.bytes, handed: now, is_handed: false };
        self.writes.insert(place, write);
        self.last = index;
        self.bytes += size as u64 + OVERHEAD_BYTES;
    }

    /// A group has done the request of this number, which may have handed it a write.
    pub(super) fn was_handed_over(&mut self, number: u64) {
        if let Some((place, version)) = self.handed.remove(&number)
            && self.writes.get(&place).is_some_and(|write| write.new.version == version)
        {
            self.writes.remove(&place);
        }
    }
}

impl<S: Spread> Groups<S> {
    /// Reads what former lives have left pending.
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
        wrong.map_or(Ok(()), |why| Err(format!("the log of pending writes: {why}")))
    }

    /// The state of a group of which this member is a copy. After a restart it is an older one for
    /// a while, which only those may see who are not strict.
    pub(super) fn state_of(&self, group: u16, is_strict: bool) -> Option<&S::State> {
        let node = self.kept.get(&group).filter(|_| self.votes_in(group))?.node();
        node.state().filter(|_| !is_strict || node.has_replayed())
    }

    /// The newest write of a key that this member knows. `None`: it cannot answer as a copy.
    pub(super) fn find(&self, place: &Place, is_strict: bool) -> Option<Versioned> {
        let stored = S::versioned(self.state_of(place.group, is_strict)?, &place.key);
        let is_newer =
            |write: &&Write| write.new.version > stored.version || self.makes(Mistake::LastArrival);
        let pending = self.pending.writes.get(place).filter(is_newer);
        let found = pending.map_or(stored, |write| write.new.clone());
        let is_forgotten = found.value.is_none() && self.makes(Mistake::NoTombstones);
        Some(if is_forgotten { Versioned::default() } else { found })
    }

    /// Takes a write. Says whether it, or a newer one, is durable with the writes of this step.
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

    /// Forgets the writes that the state has by now, and hands others to their groups.
    pub(super) fn tend_pending(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.pending.bytes == self.pending.dropped_bytes && self.pending.outdated.is_none() {
            return;
        }
        let mut writes = core::mem::take(&mut self.pending.writes);
        writes.retain(|place, write| {
            let state = self.state_of(place.group, false);
            state.is_none_or(|state| S::version(state, &place.key) < write.new.version)
        });
        let now = ctx.now();
        let under_way = writes.values().filter(|write| write.is_handed && !write.is_due(now));
        let mut bytes: u64 = under_way.map(Write::bytes).sum();
        let due = writes.iter().filter(|(place, it)| it.is_due(now) && self.may_merge(place.group));
        let due = due.take(HANDED_MAX).take_while(|(_, write)| {
            bytes += write.bytes();
            bytes - write.bytes() < HANDED_BYTES_MAX
        });
        let due: Vec<Place> = due.map(|(place, _)| place.clone()).collect();
        self.pending.writes = writes;
        due.iter().for_each(|place| self.merge(ctx, place));
        self.compact_pending(ctx);
    }

    /// Whether somebody may take a command of this group.
    fn may_merge(&self, group: u16) -> bool {
        let own = self.kept.get(&group).filter(|_| self.votes_in(group));
        own.is_none_or(|kept| kept.node().leader().is_some())
    }

    /// Hands a pending write to its group.
    fn merge(&mut self, ctx: &mut Ctx<'_, Self>, place: &Place) {
        let Some(write) = self.pending.writes.get_mut(place) else { return };
        (write.handed, write.is_handed) = (ctx.now(), true);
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
        // To do it twice does no harm, so it needs no session.
        let id = RequestId { owner: Owner::default(), number: None };
        let request =
            Forward { id, seat: None, is_async: false, request: S::merge(&place.key, new) };
        let own = Sender { actor: self.me, msg_id: Some(self.asked) };
        if let Some(kept) = self.own(place.group) {
            return ctx.ask_inner(kept, own, Word::Proxy(request));
        }
        ctx.reached("groups: a pending write follows its group to other members");
        self.pending.handed.insert(self.asked, (place.clone(), version));
        // Requests that were never answered are sent again under another number.
        if self.pending.handed.len() > 4 * HANDED_MAX {
            self.pending.handed.pop_first();
        }
        self.relay(ctx, own, place.group, request);
    }

    /// Lets go of the records before the oldest pending write.
    fn compact_pending(&mut self, ctx: &mut Ctx<'_, Self>) {
        let durable = ctx.durable();
        if let Some((index, _)) = self.pending.outdated.take_if(|(_, written)| *written <= durable)
        {
            match ctx.disk().compact(LOG, index) {
                // Those records go with the next ones.
                Ok(_) | Err(DiskError::Full) => {}
                Err(error) => return ctx.halt(format!("the log of pending writes: {error}")),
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
