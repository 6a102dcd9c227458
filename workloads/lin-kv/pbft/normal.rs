//! Normal-case operation (§4.2).
//!
//! 1. The primary assigns a sequence number to a request in a `pre-prepare`.
//! 2. Each backup that accepts it broadcasts `prepare`. With a quorum of these, the request is
//!    *prepared*: no other request can be prepared with that number in this view.
//! 3. Each replica then broadcasts `commit`. With a quorum of these, the request is *committed*:
//!    enough honest replicas have prepared it that every later view will learn of it.

use serde::{Deserialize, Serialize};
use squall_node::{ActorId, Ctx};
use squall_workload::model::digest;

use super::checkpoints::{CHECKPOINT_INTERVAL, WINDOW};
use super::rules::{COMMIT_PHASE, DIGEST, DISTINCT_SENDERS, ONE_PRE_PREPARE};
use super::{Message, Pbft, Record};
use crate::lin_kv::registers::{Command, Entry};

/// A primary's assignment of a sequence number to an entry.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(in crate::lin_kv) struct Proposal {
    pub(super) view: u64,
    pub(super) seq: u64,
    pub(super) entry: Entry,
}

/// A replica's state for one sequence number.
#[derive(Clone, Debug, Default)]
pub(super) struct Slot {
    /// The latest proposal that it has accepted, and the latest that it has prepared.
    pub(super) accepted: Option<Proposal>,
    pub(super) prepared: Option<Proposal>,
    pub(super) committed: Option<Entry>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Prepare,
    Commit,
    Checkpoint,
}

/// The subject of a vote. Votes match only if all of these fields do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct VoteKey {
    pub(super) seq: u64,
    pub(super) view: u64,
    pub(super) phase: Phase,
    pub(super) digest: u64,
}

impl Pbft {
    /// Returns whether a sequence number is between the low and the high water mark. The upper
    /// limit stops a faulty primary from exhausting the sequence numbers.
    fn is_in_window(&self, seq: u64) -> bool {
        seq > self.stable.seq && seq <= self.stable.seq + WINDOW
    }

    /// Records a vote, and returns the number of votes on its topic.
    pub(super) fn record_vote(&mut self, from: ActorId, mut topic: VoteKey) -> usize {
        if !self.is_in_window(topic.seq) {
            return 0;
        }
        if topic.phase != Phase::Checkpoint && !self.rules.is_enabled(&DIGEST) {
            topic.digest = 0;
        }
        let is_implicit = from == self.me || from == self.primary(topic.view);
        let may_repeat = !self.rules.is_enabled(&DISTINCT_SENDERS) && !is_implicit;
        let voters = self.votes.entry(topic).or_default();
        if may_repeat || !voters.contains(&from) {
            voters.push(from);
        }
        voters.len()
    }

    /// As the primary, assigns sequence numbers to the waiting commands that have none.
    pub(super) fn assign_sequence_numbers(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.is_changing_view || self.primary(self.view) != self.me {
            return;
        }
        let is_ordered = |command: &Command| {
            let open =
                self.slots.range(self.executed + 1..).filter_map(|(_, it)| it.accepted.as_ref());
            open.filter(|it| it.view == self.view).any(|it| it.entry.as_ref() == Some(command))
        };
        let commands = self.waiting.iter().map(|it| &it.command).filter(|it| !is_ordered(it));
        let commands: Vec<Command> = commands.cloned().collect();
        for command in commands {
            let seq = self.assigned.max(self.stable.seq) + 1;
            if !self.is_in_window(seq) {
                return;
            }
            let proposal = Proposal { view: self.view, seq, entry: Some(command) };
            self.persist_and_apply(ctx, Record::Accepted(proposal.clone()));
            Self::broadcast(ctx, Message::PrePrepare { proposal });
            self.advance_slot(ctx, seq);
        }
    }

    pub(super) fn handle_pre_prepare(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        proposal: Proposal,
    ) {
        let Proposal { view, seq, .. } = proposal;
        let is_current = view == self.view && !self.is_changing_view && from == self.primary(view);
        if !is_current || seq <= self.inherited || !self.is_in_window(seq) {
            return;
        }
        let earlier = self.slots.get(&seq).and_then(|slot| slot.accepted.as_ref());
        if let Some(earlier) = earlier.filter(|earlier| earlier.view == view) {
            ctx.sometimes(*earlier != proposal, "a backup saw the primary equivocate");
            if *earlier == proposal || self.rules.is_enabled(&ONE_PRE_PREPARE) {
                return;
            }
        }
        Self::broadcast(ctx, Message::Prepare { view, seq, digest: digest(&proposal.entry) });
        self.persist_and_apply(ctx, Record::Accepted(proposal));
        self.advance_slot(ctx, seq);
    }

    pub(super) fn accept(&mut self, proposal: Proposal) {
        self.assigned = self.assigned.max(proposal.seq);
        let slot = self.slots.entry(proposal.seq).or_default();
        slot.accepted = Some(proposal);
    }

    /// Prepares and commits the accepted proposal, as far as the votes allow.
    pub(super) fn advance_slot(&mut self, ctx: &mut Ctx<'_, Self>, seq: u64) {
        let Some(Slot { accepted: Some(proposal), prepared, .. }) = self.slots.get(&seq) else {
            return;
        };
        if proposal.view != self.view || self.is_changing_view {
            return;
        }
        let (proposal, was_prepared) = (proposal.clone(), prepared.as_ref() == Some(proposal));
        let (view, digest) = (self.view, digest(&proposal.entry));
        if !was_prepared {
            // The pre-prepare counts as the primary's vote.
            let topic = VoteKey { seq, view, phase: Phase::Prepare, digest };
            self.record_vote(self.primary(view), topic);
            if self.record_vote(self.me, topic) < self.quorum_size() {
                return;
            }
            self.persist_and_apply(ctx, Record::Prepared(proposal.clone()));
            Self::broadcast(ctx, Message::Commit { view, seq, digest });
        }
        let commits =
            self.record_vote(self.me, VoteKey { seq, view, phase: Phase::Commit, digest });
        if commits >= self.quorum_size() || !self.rules.is_enabled(&COMMIT_PHASE) {
            self.commit(ctx, seq, proposal.entry);
        }
    }

    pub(super) fn commit(&mut self, ctx: &mut Ctx<'_, Self>, seq: u64, entry: Entry) {
        self.unreported.push((ctx.position(), seq, digest(&entry)));
        if seq > self.stable.seq && self.slots.get(&seq).is_none_or(|it| it.committed.is_none()) {
            self.persist_and_apply(ctx, Record::Committed(seq, entry));
        }
    }

    /// Asserts agreement on the commits whose evidence is durable. Until then no message reveals a
    /// commit, so a power loss may undo it.
    pub(super) fn report_commits(&mut self, ctx: &mut Ctx<'_, Self>) {
        let durable = ctx.durable();
        for (_, seq, digest) in
            self.unreported.extract_if(.., |(position, ..)| *position <= durable)
        {
            ctx.agree("the committed request", seq, || digest);
        }
    }

    /// Executes the committed entries in order, and responds to their clients.
    pub(super) fn execute_committed(&mut self, ctx: &mut Ctx<'_, Self>) {
        while let Some(Slot { committed: Some(entry), .. }) = self.slots.get(&(self.executed + 1)) {
            self.registers.execute(entry);
            self.executed += 1;
            if !self.is_changing_view {
                self.failures = 0;
            }
            if self.executed.is_multiple_of(CHECKPOINT_INTERVAL) {
                self.take_checkpoint(ctx);
            }
        }
        self.waiting.respond_to_executed(ctx, &self.registers);
    }
}
