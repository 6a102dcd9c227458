//! What a leader knows of its followers, and how it keeps them going (R §5.3, §5.4.2; D §10.2).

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

/// So many messages with entries are on their way to a follower at most; then its answers are
/// waited for.
const FLYING_MAX: usize = 256;
/// And so many bytes, one message at least: what a member that was away lacks does not keep the
/// leader from its other work.
const FLYING_BYTES_MAX: usize = 4 << 20;
/// After so many beats without a new part taken a snapshot is not kept for its receiver any more.
const TRIES_MAX: u8 = 10;
/// So many bytes wait to be committed at most; then proposals are denied.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// After so many beats without an answer to entries they are thought lost.
const STALLS_MAX: u8 = 2;

/// What only a leader knows.
#[derive(Clone, Debug)]
pub(crate) struct Leader {
    /// The other members.
    pub(crate) followers: BTreeMap<NodeId, Follower>,
    /// The first entry of this term. Until it is committed, nothing is known to be (R §8).
    pub(crate) first: Index,
    /// The leader's own entries are durable up to here.
    own: Index,
    /// And will be up to there when the disk has written so far.
    writing: VecDeque<(Position, Index)>,
    /// Bytes of each entry that is not committed, and of all of them.
    waiting: VecDeque<(Index, usize)>,
    waiting_bytes: usize,
    pub(crate) reads: Reads,
    /// Followers learn at once that this is committed; see [`Raft::tell_commit`].
    urgent: Index,
    /// To whom it hands over.
    pub(crate) heir: Option<NodeId>,
}

/// What a leader knows of a follower.
///
/// - `matched` < `next`.
/// - `flying` has the last entry of each message whose answer has not come, and its bytes.
#[derive(Clone, Debug)]
pub(crate) struct Follower {
    /// Up to here its log is the leader's, durably.
    pub(crate) matched: Index,
    /// What it is sent next.
    pub(crate) next: Index,
    pub(crate) pace: Pace,
    flying: VecDeque<(Index, usize)>,
    flying_bytes: usize,
    /// The last question whether this leader still leads that it has answered.
    pub(crate) round: u64,
    /// How often the leader has counted its followers since this one was heard.
    missed: u8,
    /// Whether it was sent entries since the last beat, which they stand for.
    is_told: bool,
    /// Beats since entries were sent that have not been answered.
    stalls: u8,
    /// What it has said of its disk.
    room: Room,
}

/// How much more a disk takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// Nothing.
    None,
    /// Short entries only: a reserve is left.
    Reserve,
    /// Enough, as far as is known.
    Enough,
}

/// How a follower is sent entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// One message at a time, to find out where its log is the leader's.
    Probe {
        /// It has been sent.
        waits: bool,
    },
    /// One behind the other.
    Stream,
    /// None: it gets a snapshot first.
    Snapshot {
        /// What that covers.
        last: EntryId,
        /// The part that it gets next.
        want: u32,
        /// Whether it has answered since the last beat.
        is_answered: bool,
        /// Beats since it has taken a new part.
        tries: u8,
    },
}

impl Follower {
    pub(crate) const fn new(next: Index) -> Self {
        Self {
            matched: Index::ZERO,
            next,
            pace: Pace::Probe { waits: false },
            flying: VecDeque::new(),
            flying_bytes: 0,
            round: 0,
            missed: 0,
            is_told: false,
            stalls: 0,
            room: Room::Enough,
        }
    }

    /// Asks anew, from `next` on.
    fn probe(&mut self, next: Index) {
        self.next = next.max(self.matched.next());
        self.pace = Pace::Probe { waits: false };
        self.land();
    }

    /// Nothing is on its way any more.
    fn land(&mut self) {
        self.flying.clear();
        (self.flying_bytes, self.stalls) = (0, 0);
    }

    /// Its log is the leader's up to here. An answer proves what its message held and no more;
    /// what is known already is not forgotten by an older one.
    fn set_matched(&mut self, index: Index) {
        if index > self.matched {
            (self.matched, self.stalls) = (index, 0);
        }
        self.next = self.next.max(index.next());
        while let Some(&(last, bytes)) = self.flying.front()
            && last <= index
        {
            self.flying_bytes -= bytes;
            self.flying.pop_front();
        }
        let is_installed = matches!(self.pace, Pace::Snapshot { last, .. } if last.index <= index);
        if is_installed || matches!(self.pace, Pace::Probe { .. }) {
            self.pace = Pace::Stream;
        }
    }

    fn may_get_more(&self) -> bool {
        match self.pace {
            Pace::Probe { waits } => !waits,
            Pace::Stream => self.flying.len() < FLYING_MAX && self.flying_bytes < FLYING_BYTES_MAX,
            Pace::Snapshot { .. } => false,
        }
    }

    /// It has answered what was said with this round, or with an earlier one.
    pub(crate) fn set_answered(&mut self, round: u64) {
        self.round = self.round.max(round);
        self.missed = 0;
    }

    /// Entries were sent some time ago, and nothing has come back.
    fn ask_again(&mut self) {
        match self.pace {
            Pace::Probe { .. } => self.probe(self.next),
            Pace::Stream => self.probe(self.matched.next()),
            Pace::Snapshot { .. } => {}
        }
    }
}

impl Leader {
    /// Whether a snapshot is on its way to somebody who takes it: then it must stay.
    pub(crate) fn is_sending(&self) -> bool {
        let gets = |it: &Follower| {
            matches!(it.pace, Pace::Snapshot { tries, .. } if tries < TRIES_MAX) && it.missed < 2
        };
        self.followers.values().any(gets)
    }
}

/// Office.
impl Raft {
    /// A majority has voted for this member: it leads. Its first entry says nothing, and lets it
    /// commit what earlier terms have left (R §8).
    pub(crate) fn lead(&mut self, cx: &mut impl Cx) {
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
            heir: None,
        }));
        self.leader = Some(self.me);
        cx.agree("a term has one leader", self.term.0, &|| u64::from(self.me.0));
        cx.note("leader", &|view| view.set("term", self.term.0));
        cx.arm(self.config.beat, Timer::Beat(self.term));
        cx.arm(self.config.lonely, Timer::Quorum(self.term));
        // Nothing can keep the leader's own entry out but its disk, and then it steps down.
        if self.keeps(Rule::BeginWithNoop) && self.add(cx, Kind::Noop, Bytes::new()).is_err() {
            self.follow(cx, self.term, None);
            return;
        }
        self.flush(cx);
    }

    /// Looks whether a majority still answers. A leader without one may have been replaced, and
    /// keeps its clients waiting for nothing (D §6.2).
    pub(crate) fn count_followers(&mut self, cx: &mut impl Cx) {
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

    /// Says that it leads, to all that have not been sent entries, and to those that have not
    /// answered since they were counted: an answer to entries waits for the disk, one to a beat
    /// does not. What was sent and never answered is sent again.
    pub(crate) fn beat(&mut self, cx: &mut impl Cx) {
        cx.arm(self.config.beat, Timer::Beat(self.term));
        let Role::Leader(leader) = &mut self.role else { return };
        let (round, commit) = (leader.reads.round(), self.commit);
        let (repeats, config) = (Rule::RepeatLost.holds(self.config.without), &self.config);
        let mut beats = Vec::new();
        for (&node, follower) in &mut leader.followers {
            let waits = !follower.flying.is_empty() || follower.pace == Pace::Probe { waits: true };
            follower.stalls = if waits { follower.stalls.saturating_add(1) } else { 0 };
            if follower.stalls > STALLS_MAX && repeats {
                follower.ask_again();
            }
            if !core::mem::take(&mut follower.is_told) || follower.missed > 0 {
                let commit = commit_told(follower, commit, config);
                beats.push((node, Body::Beat { commit, round }));
            }
        }
        for (node, beat) in beats {
            self.tell_early(cx, node, (self.term, beat));
        }
        // What could not be done when something was committed is done now.
        self.go_on_with_members(cx);
        self.flush(cx);
        self.repeat_parts(cx);
    }

    /// Tells every follower how much is committed as soon as it has that, and not with the next
    /// beat: clients of theirs wait for it.
    pub fn tell_commit(&mut self, cx: &mut impl Cx) {
        let Role::Leader(leader) = &mut self.role else { return };
        leader.urgent = self.commit;
        let has_it = leader.followers.iter().filter(|(_, it)| it.matched >= self.commit);
        let ready: Vec<_> = has_it.map(|(&node, _)| node).collect();
        ready.into_iter().for_each(|node| self.tell_one(cx, node));
    }

    fn tell_one(&self, cx: &mut impl Cx, to: NodeId) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(follower) = leader.followers.get(&to) else { return };
        let commit = commit_told(follower, self.commit, &self.config);
        self.tell_early(cx, to, (self.term, Body::Beat { commit, round: leader.reads.round() }));
    }

    /// A connection to this member has broken: what was on its way may be lost.
    pub(crate) fn probe(&mut self, peer: NodeId) {
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(follower) = leader.followers.get_mut(&peer)
            && Rule::AskWhenBroken.holds(self.config.without)
        {
            follower.ask_again();
        }
    }
}

/// Entries.
impl Raft {
    /// Appends an entry of this term. It is sent before it is durable here: the leader's own disk
    /// keeps nobody waiting (D §10.2.1).
    pub(crate) fn add(
        &mut self,
        cx: &mut impl Cx,
        kind: Kind,
        data: Bytes,
    ) -> Result<Placed, Denied> {
        let Role::Leader(leader) = &mut self.role else {
            return Err(Denied::NotLeader(self.leader));
        };
        if leader.heir.is_some() && Rule::WaitForHeir.holds(self.config.without) {
            return Err(Denied::Transferring);
        }
        if leader.waiting_bytes > WAITING_BYTES_MAX {
            cx.mark("raft: too much waits to be committed");
            return Err(Denied::Busy);
        }
        let id = EntryId { term: self.term, index: self.log.last().index.next() };
        let (size, entry) = (data.len(), Entry { id, kind, data });
        match self.log.append(cx.disk(), entry.clone()) {
            // Not before: what a full disk refuses leaves its index to another one.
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

    /// Sends every follower what it lacks and may be sent.
    pub fn flush(&mut self, cx: &mut impl Cx) {
        let Role::Leader(leader) = &self.role else { return };
        let last = self.log.last().index;
        let wants =
            |it: &Follower| it.may_get_more() && (it.next <= last || it.pace != Pace::Stream);
        let mut next = leader.followers.iter().find(|(_, it)| wants(it)).map(|(&node, _)| node);
        while let Some(node) = next {
            self.send_entries(cx, node);
            let Role::Leader(leader) = &self.role else { return };
            let mut others = leader.followers.range((Excluded(node), Unbounded));
            next = others.find(|(_, it)| wants(it)).map(|(&node, _)| node);
        }
    }

    fn send_entries(&mut self, cx: &mut impl Cx, to: NodeId) {
        let last = self.log.last().index;
        loop {
            let Role::Leader(leader) = &mut self.role else { return };
            let round = leader.reads.round();
            let Some(follower) = leader.followers.get_mut(&to) else { return };
            let is_probe = matches!(follower.pace, Pace::Probe { .. });
            if !follower.may_get_more() || follower.next > last && !is_probe {
                return;
            }
            let prev = follower.next.before();
            let Some(term) = self.log.term_at(prev) else {
                // The entries that it needs are gone (R §7).
                let last = self.snapshots.current().last;
                follower.land();
                follower.pace = Pace::Snapshot { last, want: 0, is_answered: true, tries: 0 };
                return self.send_part(cx, to);
            };
            // A probe asks for the place only: most that are sent along would be sent in vain.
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
            follower.is_told = true;
            if is_probe {
                follower.pace = Pace::Probe { waits: true };
            } else {
                follower.next = upto.next();
                follower.flying.push_back((upto, bytes));
                follower.flying_bytes += bytes;
            }
            let prev = EntryId { term, index: prev };
            let append = Append { prev, commit: self.commit, round, entries };
            self.tell_early(cx, to, (self.term, Body::Append(append)));
        }
    }

    /// A follower has taken entries in, or could not.
    pub(crate) fn on_append_reply(
        &mut self,
        cx: &mut impl Cx,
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
                    self.tell_one(cx, from);
                }
            }
            // It is asked again after some beats: at once would be in vain, again and again.
            Appended::Full(index) => {
                cx.mark("raft: a follower has no space");
                let has_all = index >= self.log.last().index;
                follower.room = if has_all { Room::Reserve } else { Room::None };
                follower.set_matched(index.min(self.log.last().index));
                follower.probe(index.next());
                follower.pace = Pace::Probe { waits: true };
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

    /// How much more a majority could store, as far as this leader knows.
    #[must_use]
    pub fn room(&self) -> Room {
        let Role::Leader(leader) = &self.role else { return Room::Enough };
        if leader.followers.values().all(|it| it.room == Room::Enough) {
            return Room::Enough;
        }
        let room = |node: NodeId| match leader.followers.get(&node) {
            None => Room::Enough,
            // Who is silent stores nothing.
            Some(follower) if follower.missed > 1 => Room::None,
            Some(follower) => follower.room,
        };
        self.electorate().reached(room).unwrap_or(Room::Enough)
    }

    /// A follower has not what should be before entries: it has an entry of another term there, the
    /// first of which is `first`, or none.
    fn refused(&mut self, cx: &mut impl Cx, from: NodeId, prev: Index, has: (Term, Index)) {
        let keeps = |rule: Rule| rule.holds(self.config.without);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(follower) = leader.followers.get_mut(&from) else { return };
        let is_asked = match follower.pace {
            Pace::Probe { .. } => prev == follower.next.before(),
            // What it has acknowledged it has.
            Pace::Stream => prev > follower.matched,
            Pace::Snapshot { .. } => false,
        };
        if !is_asked && keeps(Rule::DropLateRefusals) {
            cx.mark("raft: a refusal of entries comes late");
            return;
        }
        let by_term = keeps(Rule::BackUpByTerm);
        let next = if by_term { next_guess(&self.log, prev, has) } else { prev };
        if prev <= follower.matched {
            // Its disk was less durable than it said. It gets again what it has lost.
            cx.mark("raft: a follower lacks what it has acknowledged");
            follower.matched = next.before();
        }
        follower.probe(next);
    }

    /// The disk has written so far: the leader's own copies count, too.
    pub(crate) fn count_own(&mut self, cx: &mut impl Cx, durable: Position) {
        let Role::Leader(leader) = &mut self.role else { return };
        while let Some(&(position, index)) = leader.writing.front()
            && position <= durable
        {
            leader.own = index;
            leader.writing.pop_front();
        }
        self.maybe_commit(cx);
    }

    /// What a majority has is committed, if it is of this term: entries of earlier ones are
    /// committed by those that follow them (R §5.4.2, Figure 8).
    fn maybe_commit(&mut self, cx: &mut impl Cx) {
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
            cx.mark("raft: a majority has entries of an earlier term, which do not commit alone");
            return;
        }
        if index > leader.own {
            cx.mark("raft: a majority has what the leader's own disk has not");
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

/// How far a follower may commit that gets no entries: what it is known to have. The rest of its
/// log may be left over from another leader.
pub(crate) fn commit_told(follower: &Follower, commit: Index, config: &Config) -> Index {
    if Rule::BeatMatched.holds(config.without) { follower.matched.min(commit) } else { commit }
}

/// Where the logs may agree, after a follower has refused entries behind `prev`: it has an entry of
/// `term` there, the first of which is `first`. At most one question is asked for each term in
/// which the two differ (R §5.3, end).
fn next_guess(log: &crate::log::Log, prev: Index, (term, first): (Term, Index)) -> Index {
    if term == Term(0) {
        return first;
    }
    let ours = log.last_upto_term(term, prev);
    let is_shared = ours.term == term || ours.index < first;
    // Never the same question again: below the base there is a snapshot.
    if is_shared { ours.index.next().min(prev) } else { first }
}
