//! The leader: log replication and follower progress tracking (R §5.3, §5.4.2; D §10.2).

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};

use squall_node::{ActorId as NodeId, Bytes, DiskError, Position};

use crate::config::Config;
use crate::cx::{Cx, Timer};
use crate::entry::{Entry, EntryId, Index, Kind, Term};
use crate::message::{Append, Appended, Body};
use crate::raft::{Denied, Placed, Raft, Role};
use crate::reads::Reads;
use crate::rules::Rule;

/// Maximum number of append messages in flight to a follower. At the limit, the leader waits for
/// responses.
const IN_FLIGHT_MAX: usize = 256;
/// Maximum bytes in flight to a follower; one message is always allowed. This keeps a lagging
/// member from monopolizing the leader.
const IN_FLIGHT_BYTES_MAX: usize = 4 << 20;
/// Number of heartbeats without progress after which a snapshot transfer stops blocking new
/// snapshots.
const TRIES_MAX: u8 = 10;
/// Maximum size of the uncommitted entries. Above it, proposals are rejected.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// Number of heartbeats after which unacknowledged entries are presumed lost.
const STALLS_MAX: u8 = 2;

/// State that only the leader keeps.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    /// The replication progress of the other members.
    pub(crate) followers: BTreeMap<NodeId, Follower>,
    /// The first entry of this term. The commit index may be stale until it is committed (R §8).
    pub(crate) first: Index,
    /// The last index that is durable on the leader's own disk.
    own: Index,
    /// Pending writes: each index is durable once the disk reaches the paired position.
    writing: VecDeque<(Position, Index)>,
    /// The size of each uncommitted entry; `waiting_bytes` is their sum.
    waiting: VecDeque<(Index, usize)>,
    waiting_bytes: usize,
    pub(crate) reads: Reads,
    /// The commit index that followers are sent without delay; see [`Raft::tell_commit`].
    urgent: Index,
    /// The target of the leadership transfer in progress.
    pub(crate) transfer_target: Option<NodeId>,
}

/// The leader's view of a follower's progress.
///
/// - `matched` < `next`.
/// - `in_flight` holds the last index and the size of each unacknowledged message.
#[derive(Clone, Debug)]
pub(crate) struct Follower {
    /// The last index known to be durably replicated on the follower (`matchIndex`).
    pub(crate) matched: Index,
    /// The index of the next entry to send (`nextIndex`).
    pub(crate) next: Index,
    pub(crate) pace: ReplicationMode,
    in_flight: VecDeque<(Index, usize)>,
    in_flight_bytes: usize,
    /// The latest leadership confirmation round that the follower has acknowledged.
    pub(crate) round: u64,
    /// Number of quorum checks since the follower last responded.
    missed: u8,
    /// Whether entries were sent since the last heartbeat, which makes the next one unnecessary.
    sent_since_heartbeat: bool,
    /// Number of heartbeats for which entries have gone unacknowledged.
    stalls: u8,
    /// The free disk space that the follower last reported.
    room: Room,
}

/// The amount of free space on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// The disk is full.
    None,
    /// Only the reserve is left, so only short entries fit.
    Reserve,
    /// No shortage has been reported.
    Enough,
}

/// The replication mode of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplicationMode {
    /// Send one message at a time to find where the follower's log matches the leader's.
    Probe {
        /// Whether a probe is awaiting its response.
        waits: bool,
    },
    /// Pipeline entries without waiting for responses.
    Stream,
    /// Send a snapshot before any more entries.
    Snapshot {
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The number of the next part to send.
        want: u32,
        /// Whether the follower has responded since the last heartbeat.
        is_answered: bool,
        /// Number of heartbeats since the follower last accepted a new part.
        tries: u8,
    },
}

impl Follower {
    pub(crate) const fn new(next: Index) -> Self {
        Self {
            matched: Index::ZERO,
            next,
            pace: ReplicationMode::Probe { waits: false },
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
            round: 0,
            missed: 0,
            sent_since_heartbeat: false,
            stalls: 0,
            room: Room::Enough,
        }
    }

    /// Restarts probing at `next`.
    fn probe(&mut self, next: Index) {
        self.next = next.max(self.matched.next());
        self.pace = ReplicationMode::Probe { waits: false };
        self.clear_in_flight();
    }

    /// Forgets all in-flight messages.
    fn clear_in_flight(&mut self) {
        self.in_flight.clear();
        (self.in_flight_bytes, self.stalls) = (0, 0);
    }

    /// Records that the follower's log matches up to `index`. A response acknowledges only the
    /// entries in its request, and a stale one never lowers `matched`.
    fn set_matched(&mut self, index: Index) {
        if index > self.matched {
            (self.matched, self.stalls) = (index, 0);
        }
        self.next = self.next.max(index.next());
        while let Some(&(last, bytes)) = self.in_flight.front()
            && last <= index
        {
            self.in_flight_bytes -= bytes;
            self.in_flight.pop_front();
        }
        let is_installed =
            matches!(self.pace, ReplicationMode::Snapshot { last, .. } if last.index <= index);
        if is_installed || matches!(self.pace, ReplicationMode::Probe { .. }) {
            self.pace = ReplicationMode::Stream;
        }
    }

    fn may_get_more(&self) -> bool {
        match self.pace {
            ReplicationMode::Probe { waits } => !waits,
            ReplicationMode::Stream => {
                self.in_flight.len() < IN_FLIGHT_MAX && self.in_flight_bytes < IN_FLIGHT_BYTES_MAX
            }
            ReplicationMode::Snapshot { .. } => false,
        }
    }

    /// Records a response from the follower, which acknowledges all rounds up to `round`.
    pub(crate) fn set_answered(&mut self, round: u64) {
        self.round = self.round.max(round);
        self.missed = 0;
    }

    /// Falls back to probing, because in-flight entries may have been lost.
    fn ask_again(&mut self) {
        match self.pace {
            ReplicationMode::Probe { .. } => self.probe(self.next),
            ReplicationMode::Stream => self.probe(self.matched.next()),
            ReplicationMode::Snapshot { .. } => {}
        }
    }
}

impl Leader {
    /// Returns whether a follower is actively receiving the snapshot, which must then be kept.
    pub(crate) fn is_sending(&self) -> bool {
        let gets = |it: &Follower| {
            matches!(it.pace, ReplicationMode::Snapshot { tries, .. } if tries < TRIES_MAX)
                && it.missed < 2
        };
        self.followers.values().any(gets)
    }
}

/// Leadership.
impl Raft {
    /// Becomes the leader after winning an election. Appends a no-op entry, which commits any
    /// entries left over from earlier terms (R §8).
    pub(crate) fn lead(&mut self, cx: &mut dyn Cx) {
        let last = self.log.last().index;
        let others = self.log.members().everybody().into_iter().filter(|&node| node != self.me);
        self.role = Role::Leader(alloc::boxed::Box::new(Leader {
            followers: others.map(|node| (node, Follower::new(last.next()))).collect(),
            first: last.next(),
            own: Index::ZERO,
            writing: [(cx.disk().position(), last)].into(),
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            reads: Reads::default(),
            urgent: Index::ZERO,
            transfer_target: None,
        }));
        self.leader = Some(self.me);
        cx.agree("a term has one leader", self.term.0, &|| u64::from(self.me.0));
        cx.note("leader", &|view| view.set("term", self.term.0));
        cx.arm(self.config.beat, Timer::Beat(self.term));
        cx.arm(self.config.lonely, Timer::Quorum(self.term));
        // Only a disk error can reject the no-op entry, in which case the leader steps down.
        if self.keeps(Rule::BeginWithNoop) && self.add(cx, Kind::Noop, Bytes::new()).is_err() {
            self.follow(cx, self.term, None);
            return;
        }
        self.flush(cx);
    }

    /// Steps down unless a majority has responded since the last check. Such a leader may have been
    /// replaced, and would keep its clients waiting in vain (D §6.2).
    pub(crate) fn count_followers(&mut self, cx: &mut dyn Cx) {
        let me = self.me;
        let Role::Leader(leader) = &self.role else { return };
        let is_heard = |node: NodeId| {
            node == me || leader.followers.get(&node).is_some_and(|it| it.missed == 0)
        };
        let has_majority = self.electorate().reached(is_heard) == Some(true);
        if !has_majority && self.keeps(Rule::CountFollowers) {
            cx.mark("raft: a leader without a majority steps down");
            self.follow(cx, self.term, None);
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        for follower in leader.followers.values_mut() {
            follower.missed = follower.missed.saturating_add(1);
        }
        cx.arm(self.config.lonely, Timer::Quorum(self.term));
    }

    /// Sends heartbeats to followers that were not sent entries, and to those that have not
    /// responded since the last quorum check: unlike an append response, a heartbeat response does
    /// not wait for the disk. Also resends unacknowledged entries.
    pub(crate) fn beat(&mut self, cx: &mut dyn Cx) {
        cx.arm(self.config.beat, Timer::Beat(self.term));
        let Role::Leader(leader) = &mut self.role else { return };
        let (round, commit) = (leader.reads.round(), self.commit);
        let (repeats, config) = (Rule::RepeatLost.holds(self.config.without), &self.config);
        let mut beats = Vec::new();
        for (&node, follower) in &mut leader.followers {
            let waits = !follower.in_flight.is_empty()
                || follower.pace == ReplicationMode::Probe { waits: true };
            follower.stalls = if waits { follower.stalls.saturating_add(1) } else { 0 };
            if follower.stalls > STALLS_MAX && repeats {
                follower.ask_again();
            }
            if !core::mem::take(&mut follower.sent_since_heartbeat) || follower.missed > 0 {
                let commit = commit_index_for(follower, commit, config);
                beats.push((node, Body::Beat { commit, round }));
            }
        }
        for (node, beat) in beats {
            self.send_once_term_durable(cx, node, (self.term, beat));
        }
        // Retry any membership step that failed when the commit index advanced.
        self.go_on_with_members(cx);
        self.flush(cx);
        self.repeat_parts(cx);
    }

    /// Sends the commit index to each follower as soon as it has those entries, instead of with the
    /// next heartbeat. Use this when the followers' clients are waiting for the commit.
    pub fn tell_commit(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &mut self.role else { return };
        leader.urgent = self.commit;
        let has_it = leader.followers.iter().filter(|(_, it)| it.matched >= self.commit);
        let ready: Vec<_> = has_it.map(|(&node, _)| node).collect();
        ready.into_iter().for_each(|node| self.send_heartbeat(cx, node));
    }

    fn send_heartbeat(&self, cx: &mut dyn Cx, to: NodeId) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(follower) = leader.followers.get(&to) else { return };
        let commit = commit_index_for(follower, self.commit, &self.config);
        self.send_once_term_durable(
            cx,
            to,
            (self.term, Body::Beat { commit, round: leader.reads.round() }),
        );
    }

    /// Probes a follower after its connection broke, since in-flight messages may be lost.
    pub(crate) fn probe(&mut self, peer: NodeId) {
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(follower) = leader.followers.get_mut(&peer)
            && Rule::AskWhenBroken.holds(self.config.without)
        {
            follower.ask_again();
        }
    }
}

/// Log replication.
impl Raft {
    /// Appends an entry in the current term. It can be sent before it is durable locally, so the
    /// leader's disk does not delay replication (D §10.2.1).
    pub(crate) fn add(
        &mut self,
        cx: &mut dyn Cx,
        kind: Kind,
        data: Bytes,
    ) -> Result<Placed, Denied> {
        let Role::Leader(leader) = &mut self.role else {
            return Err(Denied::NotLeader(self.leader));
        };
        if leader.transfer_target.is_some() && Rule::WaitForHeir.holds(self.config.without) {
            return Err(Denied::Transferring);
        }
        if leader.waiting_bytes > WAITING_BYTES_MAX {
            cx.mark("raft: the limit on uncommitted entries is reached");
            return Err(Denied::Busy);
        }
        let id = EntryId { term: self.term, index: self.log.last().index.next() };
        let (size, entry) = (data.len(), Entry { id, kind, data });
        match self.log.append(cx.disk(), entry.clone()) {
            // Claim only on success: if the disk is full, another entry will reuse the index.
            Ok(()) => entry.claim(cx),
            Err(DiskError::Full) => {
                self.is_full = true;
                return Err(Denied::Full);
            }
            Err(error) => {
                self.failed(cx, "the log", &error);
                return Err(Denied::Full);
            }
        }
        leader.writing.push_back((cx.disk().position(), id.index));
        leader.waiting.push_back((id.index, size));
        leader.waiting_bytes += size;
        if !Rule::CountOwnDurable.holds(self.config.without) {
            leader.own = id.index;
        }
        cx.tell_when_durable();
        Ok(id)
    }

    /// Sends each follower its missing entries, subject to flow control.
    pub fn flush(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &self.role else { return };
        let last = self.log.last().index;
        let wants = |it: &Follower| {
            it.may_get_more() && (it.next <= last || it.pace != ReplicationMode::Stream)
        };
        let mut next = leader.followers.iter().find(|(_, it)| wants(it)).map(|(&node, _)| node);
        while let Some(node) = next {
            self.send_entries(cx, node);
            let Role::Leader(leader) = &self.role else { return };
            let mut others = leader.followers.range((Excluded(node), Unbounded));
            next = others.find(|(_, it)| wants(it)).map(|(&node, _)| node);
        }
    }

    fn send_entries(&mut self, cx: &mut dyn Cx, to: NodeId) {
        let last = self.log.last().index;
        loop {
            let Role::Leader(leader) = &mut self.role else { return };
            let round = leader.reads.round();
            let Some(follower) = leader.followers.get_mut(&to) else { return };
            let is_probe = matches!(follower.pace, ReplicationMode::Probe { .. });
            if !follower.may_get_more() || follower.next > last && !is_probe {
                return;
            }
            let prev = follower.next.before();
            let Some(term) = self.log.term_at(prev) else {
                // The entries that the follower needs have been compacted (R §7).
                let last = self.snapshots.current().last;
                follower.clear_in_flight();
                follower.pace =
                    ReplicationMode::Snapshot { last, want: 0, is_answered: true, tries: 0 };
                return self.send_part(cx, to);
            };
            // Keep probes small, because most of them are rejected.
            let bytes = if is_probe && follower.matched == Index::ZERO {
                0
            } else {
                self.config.append_bytes
            };
            let entries = match self.log.read(cx.disk(), follower.next, last, bytes) {
                Ok(entries) => entries,
                Err(error) => return self.failed(cx, "the log", &error),
            };
            let upto = entries.last().map_or(prev, |entry| entry.id.index);
            let bytes = entries.iter().map(|entry| entry.data.len()).sum();
            follower.sent_since_heartbeat = true;
            if is_probe {
                follower.pace = ReplicationMode::Probe { waits: true };
            } else {
                follower.next = upto.next();
                follower.in_flight.push_back((upto, bytes));
                follower.in_flight_bytes += bytes;
            }
            let prev = EntryId { term, index: prev };
            let append = Append { prev, commit: self.commit, round, entries };
            self.send_once_term_durable(cx, to, (self.term, Body::Append(append)));
        }
    }

    /// Handles a follower's response to an append request.
    pub(crate) fn on_append_reply(
        &mut self,
        cx: &mut dyn Cx,
        from: NodeId,
        outcome: Appended,
        round: u64,
    ) {
        let is_credited = !self.keeps(Rule::CreditProven);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(follower) = leader.followers.get_mut(&from) else { return };
        match outcome {
            Appended::Upto(index) => {
                let (last, before) = (self.log.last().index, follower.matched);
                follower.set_matched(if is_credited { last } else { index.min(last) });
                follower.room = Room::Enough;
                if before < leader.urgent && leader.urgent <= follower.matched {
                    self.send_heartbeat(cx, from);
                }
            }
            // Retry after a few heartbeats; an immediate retry would fail in a tight loop.
            Appended::Full(index) => {
                cx.mark("raft: a follower's disk is full");
                let has_all = index >= self.log.last().index;
                follower.room = if has_all { Room::Reserve } else { Room::None };
                follower.set_matched(index.min(self.log.last().index));
                follower.probe(index.next());
                follower.pace = ReplicationMode::Probe { waits: true };
            }
            Appended::Conflict { prev, term, first } => {
                self.refused(cx, from, prev, (term, first));
            }
        }
        self.follower_answers(cx, from, round);
        self.maybe_commit(cx);
        self.hand_over(cx);
        self.send_entries(cx, from);
    }

    /// Returns the free disk space that a majority has, as far as the leader knows.
    #[must_use]
    pub fn room(&self) -> Room {
        let Role::Leader(leader) = &self.role else { return Room::Enough };
        if leader.followers.values().all(|it| it.room == Room::Enough) {
            return Room::Enough;
        }
        let room = |node: NodeId| match leader.followers.get(&node) {
            None => Room::Enough,
            // Treat an unresponsive follower as having no space.
            Some(follower) if follower.missed > 1 => Room::None,
            Some(follower) => follower.room,
        };
        self.electorate().reached(room).unwrap_or(Room::Enough)
    }

    /// Handles a follower's rejection of the entries after `prev`. `has` holds the conflicting term
    /// and its first index, or term 0 if the follower's log is too short.
    fn refused(&mut self, cx: &mut dyn Cx, from: NodeId, prev: Index, has: (Term, Index)) {
        let keeps = |rule: Rule| rule.holds(self.config.without);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(follower) = leader.followers.get_mut(&from) else { return };
        let is_asked = match follower.pace {
            ReplicationMode::Probe { .. } => prev == follower.next.before(),
            // A rejection of entries that were already acknowledged is stale.
            ReplicationMode::Stream => prev > follower.matched,
            ReplicationMode::Snapshot { .. } => false,
        };
        if !is_asked && keeps(Rule::DropLateRefusals) {
            cx.mark("raft: a stale append rejection arrives");
            return;
        }
        let by_term = keeps(Rule::BackUpByTerm);
        let next = if by_term { next_guess(&self.log, prev, has) } else { prev };
        if prev <= follower.matched {
            // The follower has lost entries that it acknowledged, so resend them.
            cx.mark("raft: a follower has lost acknowledged entries");
            follower.matched = next.before();
        }
        follower.probe(next);
    }

    /// Counts the leader's own entries toward the majority once they are durable.
    pub(crate) fn count_own(&mut self, cx: &mut dyn Cx, durable: Position) {
        let Role::Leader(leader) = &mut self.role else { return };
        while let Some(&(position, index)) = leader.writing.front()
            && position <= durable
        {
            leader.own = index;
            leader.writing.pop_front();
        }
        self.maybe_commit(cx);
    }

    /// Commits the last entry stored on a majority, if it is from the current term. Entries from
    /// earlier terms are committed only indirectly (R §5.4.2, Figure 8).
    fn maybe_commit(&mut self, cx: &mut dyn Cx) {
        let (me, is_strict) = (self.me, self.keeps(Rule::OwnTermCommits));
        let Role::Leader(leader) = &self.role else { return };
        if self.commit == self.log.last().index {
            return;
        }
        let has = |node: NodeId| {
            let matched = leader.followers.get(&node).map_or(Index::ZERO, |it| it.matched);
            if node == me { leader.own } else { matched }
        };
        let reached = self.electorate().reached(has);
        let Some(index) = reached.filter(|&index| index > self.commit) else { return };
        if self.log.term_at(index) != Some(self.term) && is_strict {
            cx.mark("raft: entries from an earlier term reach a majority but cannot commit yet");
            return;
        }
        if index > leader.own {
            cx.mark("raft: a majority stores entries before the leader has synced them");
        }
        self.commit = index;
        let Role::Leader(leader) = &mut self.role else { return };
        while let Some(&(at, size)) = leader.waiting.front()
            && at <= index
        {
            leader.waiting_bytes -= size;
            leader.waiting.pop_front();
        }
        self.ask_for_reads(cx);
        self.go_on_with_members(cx);
    }
}

/// Returns the commit index for a heartbeat, capped at the follower's match index. The rest of the
/// follower's log may be left over from another leader.
pub(crate) fn commit_index_for(follower: &Follower, commit: Index, config: &Config) -> Index {
    if Rule::BeatMatched.holds(config.without) { follower.matched.min(commit) } else { commit }
}

/// Returns the next index to probe after a follower has rejected the entries after `prev`. Its
/// conflicting entry belongs to `term`, which starts at `first`. This takes at most one probe per
/// conflicting term (end of R §5.3).
fn next_guess(log: &crate::log::Log, prev: Index, (term, first): (Term, Index)) -> Index {
    if term == Term(0) {
        return first;
    }
    let ours = log.last_upto_term(term, prev);
    let is_shared = ours.term == term || ours.index < first;
    // Never repeat the same probe; below the log's base, a snapshot is sent instead.
    if is_shared { ours.index.next().min(prev) } else { first }
}
