//! One member of a group: what it knows, and the one way in.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::fmt;

use squall_node::binary::{Reader, put_u32, put_u64};
use squall_node::{
    ActorId as NodeId, Bytes, DiskError, Duration, Instant, PeerHint, Position, Quorum, WireError,
};

use crate::config::Config;
use crate::cx::{Cx, Timer};
use crate::entry::{Entry, EntryId, Index, Kind, Term};
use crate::leader::Leader;
use crate::log::Log;
use crate::members::Members;
use crate::message::{Body, Message};
use crate::recovery::Recovery;
use crate::rules::Rule;
use crate::snapshot::{Meta, Snapshots};

/// The cell that holds term and vote, in one: both or neither (R §5.1, Figure 2).
const VOTE: &str = "vote";

/// Something that happens to a member.
#[derive(Debug)]
pub enum Input {
    /// Another member speaks.
    Message {
        /// Who.
        from: NodeId,
        /// What.
        message: Message,
    },
    /// A timer is due.
    Timer(Timer),
    /// Everything written up to here is durable.
    Synced(Position),
    /// A member seems to be gone.
    PeerGone {
        /// Which one.
        peer: NodeId,
        /// Why it is thought so.
        hint: PeerHint,
    },
}

/// One member of a group that agrees on a log.
///
/// - `term` never falls, and `vote` belongs to it.
/// - The snapshot's end ≤ `commit` ≤ the log's end. `commit` never falls.
/// - What is committed is never removed from the log.
/// - `leader` leads in `term`, if it is known.
#[derive(Clone)]
pub struct Raft {
    pub(crate) me: NodeId,
    pub(crate) config: Config,
    pub(crate) term: Term,
    pub(crate) vote: Option<NodeId>,
    pub(crate) log: Log,
    pub(crate) commit: Index,
    pub(crate) snapshots: Snapshots,
    pub(crate) role: Role,
    pub(crate) leader: Option<NodeId>,
    /// When the leader was heard last.
    pub(crate) heard: Instant,
    /// Since when nothing has kept this member from standing for election.
    pub(crate) quiet: Instant,
    /// It stands when that has lasted for so long.
    pub(crate) patience: Duration,
    /// Where term and vote were written last; `None`: they have changed in this step.
    saved: Option<Position>,
    /// Reads that a majority has confirmed, with the entry that they must wait for.
    pub(crate) confirmed: Vec<(u64, Index)>,
    /// The snapshot goes further than what was applied, and the state is to follow.
    pub(crate) is_replaced: bool,
    /// Its disk was lost, and it has not learnt everything again.
    pub(crate) recovery: Option<Recovery>,
    /// The disk had no space for something, and none has been made since.
    pub(crate) is_full: bool,
}

/// What a member is at the moment (R §5.1, Figure 4; D §9.6).
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// It takes what the leader of the term sends.
    Follower,
    /// It asks whether it would be elected.
    PreCandidate(Quorum),
    /// It asks for votes.
    Candidate(Quorum),
    /// It leads.
    Leader(Box<Leader>),
}

/// Where a proposal stands. It is committed if this very entry is applied; another entry at its
/// index means that it never will be.
pub type Placed = EntryId;

/// Why a member did not do what it was asked. In every case nothing has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Denied {
    /// Only the leader can; this may be it.
    NotLeader(Option<NodeId>),
    /// The leader is handing over.
    Transferring,
    /// The members are changing already, or the leader has committed nothing in its term.
    ChangePending,
    /// Too much waits to be committed.
    Busy,
    /// The disk has no space, or has failed.
    Full,
    /// The new members could not go on from here.
    Unfit(&'static str),
}

/// What a member shows of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// `follower`, `pre-candidate`, `candidate`, `leader`, or `recovering` while a member that has
    /// lost its disk does not count.
    pub role: &'static str,
    /// Its term.
    pub term: Term,
    /// Who leads, as far as it knows.
    pub leader: Option<NodeId>,
    /// Its last entry.
    pub last: EntryId,
    /// The last entry that is known to be committed.
    pub commit: Index,
    /// The last entry that its snapshot covers.
    pub snapshot: EntryId,
}

impl Raft {
    /// The member as its disk has it, all of which must be durable. `members` are those that the
    /// group begins with; they count until the log says otherwise.
    ///
    /// # Errors
    /// If the disk cannot be read, or is damaged: then the member must not take part.
    pub fn open(
        cx: &mut impl Cx,
        me: NodeId,
        config: Config,
        members: &Members,
    ) -> Result<Self, DiskError> {
        assert!(config.beat.times(5) <= config.election, "five beats in an election time-out");
        let (term, vote) = match cx.disk().get(VOTE)? {
            Some(cell) => decode_vote(&cell)
                .map_err(|error| DiskError::Corrupt(format!("the cell of the vote: {error}")))?,
            None => (Term(0), None),
        };
        let snapshots = Snapshots::open(&mut cx.disk(), members)?;
        let log = Log::open(cx.disk(), snapshots.current())?;
        // A loss of power may have kept an entry of a new term, and not the cell that was written
        // in the same step. Then nobody was told of either.
        let (term, vote) =
            if log.last().term > term { (log.last().term, None) } else { (term, vote) };
        let (now, recovery) = (cx.now(), Recovery::open(cx)?);
        let mut raft = Self {
            me,
            config,
            term,
            vote,
            commit: snapshots.current().last.index,
            log,
            snapshots,
            role: Role::Follower,
            leader: None,
            heard: now,
            quiet: now,
            patience: Duration::ZERO,
            saved: Some(Position(0)),
            confirmed: Vec::new(),
            is_replaced: false,
            recovery,
            is_full: false,
        };
        if !raft.keeps(Rule::CommitAnew) {
            raft.commit = raft.log.last().index;
        }
        raft.wait_for_leader(cx);
        Ok(raft)
    }

    /// Takes in what happens.
    pub fn step(&mut self, cx: &mut impl Cx, input: Input) {
        match input {
            // Another member speaks.
            Input::Message { from, message } => self.on_message(cx, from, message),
            // The leader may have been silent for an election time-out, or an election has failed.
            Input::Timer(Timer::Election) => self.election_timer(cx),
            // The leader's own clock. That of an earlier term means nothing any more.
            Input::Timer(Timer::Beat(term)) if self.leads(term) => self.beat(cx),
            Input::Timer(Timer::Quorum(term)) if self.leads(term) => self.count_followers(cx),
            Input::Timer(Timer::Transfer(term)) if self.leads(term) => self.keep_office(cx),
            Input::Timer(_) => {}
            // The disk has caught up: the own vote counts, and a leader's own copies; a snapshot
            // may be current.
            Input::Synced(durable) => self.synced(cx, durable),
            // A connection has broken. Messages may be lost: the leader asks where to go on.
            Input::PeerGone { peer, hint: _ } => self.probe(peer),
        }
        self.end_recovery(cx);
        self.save(cx);
    }

    /// A member speaks. Whoever has an old term learns of the new one before anything else is done
    /// (R §5.1), but for votes that would take a working leader away.
    fn on_message(&mut self, cx: &mut impl Cx, from: NodeId, Message { term, body }: Message) {
        match body {
            Body::Recover { nonce } => return self.on_recover(cx, from, nonce),
            Body::RecoverReply { nonce } => {
                return self.on_recover_reply(cx, from, nonce, Some(term));
            }
            Body::RecoverToo { nonce } => return self.on_recover_reply(cx, from, nonce, None),
            // Whatever it said now might break a promise that it has forgotten.
            _ if self.recovery.as_ref().is_some_and(Recovery::is_asking) => return,
            _ => {}
        }
        if self.defends_leader(cx.now(), &body) {
            cx.mark("raft: a vote is refused while the leader works");
            if matches!(body, Body::PreVote { .. }) {
                self.tell_early(cx, from, (term, Body::PreVoteReply { granted: false }));
            }
            return;
        }
        let is_news = body.is_question() || self.keeps(Rule::FollowNewerTerm);
        if term > self.term && is_news && !matches!(body, Body::PreVote { .. }) {
            self.follow(cx, term, None);
        }
        if term < self.term {
            if body.is_question() {
                if self.keeps(Rule::TellOutdated) {
                    self.tell(cx, from, Body::Outdated);
                }
                return;
            }
            cx.mark("raft: an answer comes from a term that is over");
            if self.keeps(Rule::DropOldAnswers) {
                return;
            }
        }
        match body {
            // Elections.
            Body::PreVote { last } => self.on_pre_vote(cx, from, term, last),
            Body::PreVoteReply { granted } => self.count_pre_vote(cx, from, granted),
            Body::Vote { last, .. } => self.on_vote(cx, from, last),
            Body::VoteReply { granted } => self.count_vote(cx, from, granted),
            Body::TimeoutNow => self.on_timeout_now(cx),
            // The leader speaks to its followers.
            Body::Append(append) => self.on_append(cx, from, append),
            Body::Beat { commit, round } => self.on_beat(cx, from, commit, round),
            Body::Snapshot(part) => self.on_snapshot(cx, from, &part),
            // And they answer.
            Body::AppendReply { outcome, round } => self.on_append_reply(cx, from, outcome, round),
            Body::BeatReply { round } => self.follower_answers(cx, from, round),
            Body::SnapshotReply { last, want } => self.on_snapshot_reply(cx, from, last, want),
            // Its term is ours by now.
            Body::Outdated
            | Body::Recover { .. }
            | Body::RecoverReply { .. }
            | Body::RecoverToo { .. } => {}
        }
    }

    /// Becomes, or stays, a follower: of `leader` if it is known.
    pub(crate) fn follow(&mut self, cx: &mut impl Cx, term: Term, leader: Option<NodeId>) {
        if term > self.term {
            self.enter(term);
        }
        let before = core::mem::replace(&mut self.role, Role::Follower);
        self.leader = leader;
        if !matches!(before, Role::Follower) {
            cx.note("follower", &|view| view.set("term", term.0));
        }
        // A leader has no election timer. Without one it would wait for ever.
        if matches!(before, Role::Leader(_)) {
            self.wait_for_leader(cx);
        }
    }

    /// A new term begins here, in which this member has not voted.
    pub(crate) const fn enter(&mut self, term: Term) {
        (self.term, self.vote, self.saved) = (term, None, None);
    }

    /// What is committed goes as far as this.
    pub(crate) fn commit_upto(&mut self, index: Index) {
        self.commit = self.commit.max(index.min(self.log.last().index));
    }

    /// Term and vote are written once a step, together. Nothing that the step has said leaves
    /// before they are durable.
    fn save(&mut self, cx: &mut impl Cx) {
        if self.saved.is_some() {
            return;
        }
        let mut cell = Vec::new();
        let term = if self.keeps(Rule::KeepTerm) { self.term } else { self.log.last().term };
        put_u64(&mut cell, term.0);
        if let Some(vote) = self.vote.filter(|_| self.keeps(Rule::KeepVote)) {
            put_u32(&mut cell, vote.0);
        }
        match cx.disk().put(VOTE, &cell) {
            Ok(position) => self.saved = Some(position),
            Err(error) => cx.halt(format!("term and vote cannot be kept: {error}")),
        }
    }

    pub(crate) fn vote_for(&mut self, node: NodeId) {
        if self.vote.replace(node) != Some(node) {
            self.saved = None;
        }
    }

    /// Says something that leaves when all is durable that was written before it or is written in
    /// this step, by [`Raft::save`] too.
    pub(crate) fn tell(&self, cx: &mut impl Cx, to: NodeId, body: Body) {
        let message = Message { term: self.term, body };
        if self.keeps(Rule::DurableFirst) {
            cx.send(to, message);
        } else {
            cx.send_early(to, message);
        }
    }

    /// Whether term and vote are durable.
    pub(crate) fn is_saved(&self, cx: &impl Cx) -> bool {
        self.saved.is_some_and(|saved| saved <= cx.durable())
    }

    /// Says something that rests on nothing but the term.
    pub(crate) fn tell_early(&self, cx: &mut impl Cx, to: NodeId, (term, body): (Term, Body)) {
        let message = Message { term, body };
        if self.is_saved(cx) {
            cx.send_early(to, message);
        } else {
            cx.mark("raft: what needs no entry waits for its term");
            cx.send(to, message);
        }
    }

    /// The disk did not do what it should. That it is full is no reason to stop: what could not be
    /// forgotten is forgotten later.
    pub(crate) fn failed(&mut self, cx: &mut impl Cx, what: &str, error: &DiskError) {
        if *error == DiskError::Full {
            self.is_full = true;
            return;
        }
        // Whoever writes halts by itself; who cannot read what it has promised to keep must, too.
        cx.halt(format!("{what}: {error}"));
    }

    /// Whether this rule holds here: always, but in tests that show what it is for.
    pub(crate) fn keeps(&self, rule: Rule) -> bool {
        rule.holds(self.config.without)
    }

    fn leads(&self, term: Term) -> bool {
        term == self.term && matches!(self.role, Role::Leader(_))
    }

    pub(crate) fn synced(&mut self, cx: &mut impl Cx, durable: Position) {
        self.count_own_vote(cx);
        self.count_own(cx, durable);
        self.settle(cx, durable);
    }
}

/// What the host of the state machine asks.
impl Raft {
    /// Appends a command, if this is the leader. [`Raft::flush`] sends it on.
    ///
    /// # Errors
    /// Nothing was appended; see [`Denied`].
    pub fn propose(&mut self, cx: &mut impl Cx, command: &[u8]) -> Result<Placed, Denied> {
        self.add(cx, Kind::Command, Bytes::from(command))
    }

    /// Whether this member leads, as far as it knows.
    #[must_use]
    pub const fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Whether it leads, but takes no proposals, as somebody else is about to.
    #[must_use]
    pub fn is_handing_over(&self) -> bool {
        matches!(&self.role, Role::Leader(leader) if leader.heir.is_some())
    }

    /// Whether it has lost its disk, and does not count yet.
    #[must_use]
    pub const fn is_recovering(&self) -> bool {
        self.recovery.is_some()
    }

    /// Who leads, as far as this member knows.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// When another member was last heard that leads.
    #[must_use]
    pub const fn heard(&self) -> Instant {
        self.heard
    }

    /// The last entry that is known to be committed. All up to it may be applied.
    #[must_use]
    pub const fn commit(&self) -> Index {
        self.commit
    }

    /// Committed entries from `from` on, to be applied: about so many bytes, one at least if there
    /// is one.
    ///
    /// # Errors
    /// If the disk fails, or is damaged.
    pub fn entries(
        &self,
        cx: &mut impl Cx,
        from: Index,
        bytes: usize,
    ) -> Result<Vec<Entry>, DiskError> {
        self.log.read(cx.disk(), from, self.commit, bytes)
    }

    /// The host has applied the entries up to this one. A member that is alone then needs them on
    /// its disk only, and their memory is used again while it is in the cache.
    pub fn applied(&mut self, upto: Index) {
        let Members { voters, outgoing, learners } = self.members();
        if voters.len() + outgoing.len() + learners.len() == 1 {
            self.log.release(upto);
        }
    }

    /// Reads that may be answered once the entry beside them is applied.
    pub fn take_confirmed(&mut self) -> Vec<(u64, Index)> {
        core::mem::take(&mut self.confirmed)
    }

    /// Whether the state must be read from the snapshot again: it goes further than what was
    /// applied here. Says so once.
    pub fn take_replaced(&mut self) -> bool {
        core::mem::take(&mut self.is_replaced)
    }

    /// What the current snapshot covers; nothing, if there is none.
    #[must_use]
    pub const fn snapshot(&self) -> &Meta {
        self.snapshots.current()
    }

    /// The bytes of the current snapshot, piece by piece from 0; `None` behind the last one.
    ///
    /// # Errors
    /// If the disk fails, or is damaged.
    pub fn snapshot_piece(&self, cx: &mut impl Cx, n: u32) -> Result<Option<Bytes>, DiskError> {
        // The first part says what is covered.
        let part = self.snapshots.part(cx.disk(), n.saturating_add(1))?;
        Ok(part.map(|part| part.data))
    }

    /// Whether the disk has no space. The next snapshot makes some: nothing that it covers stays.
    #[must_use]
    pub const fn is_full(&self) -> bool {
        self.is_full
    }

    /// What it shows of itself.
    #[must_use]
    pub fn status(&self) -> Status {
        let role = match self.role {
            Role::Follower if self.is_recovering() => "recovering",
            Role::Follower => "follower",
            Role::PreCandidate(_) => "pre-candidate",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        };
        let (last, snapshot) = (self.log.last(), self.snapshot().last);
        Status { role, term: self.term, leader: self.leader, last, commit: self.commit, snapshot }
    }

    /// The members from the last entry on.
    #[must_use]
    pub fn members(&self) -> &Members {
        self.log.members()
    }

    /// The same, and which entry has named them, unless a change of them is under way.
    #[must_use]
    pub fn settled_members(&self) -> Option<(Index, &Members)> {
        let (since, members) = (self.log.members_since(), self.log.members());
        (since <= self.commit && !members.is_joint()).then_some((since, members))
    }

    /// Whose votes and copies count: those of the members that the log names last, committed or
    /// not (R §6). Learners have none, and of two configurations each must agree (D §4).
    pub(crate) fn electorate(&self) -> Cow<'_, Members> {
        if !self.keeps(Rule::MembersAtOnce) {
            return Cow::Borrowed(self.log.members_at(self.commit));
        }
        let members = self.log.members();
        if !self.keeps(Rule::LearnersListen) {
            return Cow::Owned(Members::voting(&members.everybody()));
        }
        if !self.keeps(Rule::BothAgree) {
            let both = [&members.voters[..], &members.outgoing[..]].concat();
            return Cow::Owned(Members {
                learners: members.learners.clone(),
                ..Members::voting(&both)
            });
        }
        Cow::Borrowed(members)
    }
}

fn decode_vote(cell: &[u8]) -> Result<(Term, Option<NodeId>), WireError> {
    let mut reader = Reader::new(cell);
    let term = Term(reader.u64()?);
    let vote = if reader.rest().is_empty() { None } else { Some(NodeId(reader.u32()?)) };
    reader.end().map(|()| (term, vote))
}

impl Body {
    /// Whether somebody waits for an answer.
    const fn is_question(&self) -> bool {
        matches!(
            self,
            Self::PreVote { .. }
                | Self::Vote { .. }
                | Self::Append(_)
                | Self::Beat { .. }
                | Self::Snapshot(_)
        )
    }
}

impl fmt::Debug for Raft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Status { role, term, last, commit, .. } = self.status();
        let (term, last, commit) = (term.0, last.index.0, commit.0);
        write!(f, "{role} in term {term}, log to {last}, commit {commit}")
    }
}
