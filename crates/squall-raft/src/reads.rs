//! ReadIndex: linearizable reads that append nothing to the log (D §6.4).

use alloc::vec::Vec;

use squall_node::ActorId as NodeId;

use crate::cx::Cx;
use crate::entry::Index;
use crate::leader::{FollowerProgress, heartbeat_commit_index};
use crate::message::Body;
use crate::raft::{Raft, RejectReason, Role};
use crate::rules::Rule;

/// A leader's pending reads.
///
/// A *round* is an exchange of heartbeats that confirms leadership. It covers only the reads that
/// arrived before it began; later reads share the next round.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingReads {
    round: u64,
    /// The reads in the current round; `index` is their read index.
    in_flight: Vec<u64>,
    index: Index,
    /// The reads waiting for the next round.
    waiting: Vec<u64>,
}

impl PendingReads {
    /// Returns the latest round, which every append and heartbeat carries.
    pub(crate) const fn round(&self) -> u64 {
        self.round
    }
}

impl Raft {
    /// Starts a linearizable read. [`Raft::take_confirmed_reads`] returns `token` once the read is
    /// confirmed, or never if this member loses leadership first.
    ///
    /// # Errors
    /// Fails if this member is not the leader.
    pub fn read(&mut self, cx: &mut dyn Cx, token: u64) -> Result<(), RejectReason> {
        let is_trusting = !self.is_rule_enabled(Rule::ConfirmReads);
        let Role::Leader(leader) = &mut self.role else {
            return Err(RejectReason::NotLeader(self.leader));
        };
        if is_trusting {
            self.confirmed_reads.push((token, self.commit));
            return Ok(());
        }
        leader.reads.waiting.push(token);
        self.maybe_start_read_round(cx);
        Ok(())
    }

    /// Returns the read index if this leader is the only member, and so needs no confirmation.
    #[must_use]
    pub fn single_node_read_index(&self) -> Option<Index> {
        let Role::Leader(leader) = &self.role else { return None };
        (leader.followers.is_empty() && self.commit >= leader.term_start_index)
            .then_some(self.commit)
    }

    /// Returns whether this leader knows that `index` is committed and replicated on `node`. If so,
    /// that follower can serve reads at `index` after calling [`Raft::learn_commit`].
    #[must_use]
    pub fn is_committed_on(&self, node: NodeId, index: Index) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let is_there = |it: &FollowerProgress| index <= it.match_index;
        index <= self.commit && leader.followers.get(&node).is_some_and(is_there)
    }

    /// Advances the commit index after a leader has confirmed, through the host, that `index` is
    /// committed and replicated here. Both facts survive a leader change.
    pub fn learn_commit(&mut self, index: Index) {
        if index <= self.log.last().index {
            self.commit_to(index);
        }
    }

    /// Starts a round if reads are waiting and no round is in progress.
    pub(crate) fn maybe_start_read_round(&mut self, cx: &mut dyn Cx) {
        let (term, commit) = (self.term, self.commit);
        let may_read =
            |first: Index| commit >= first || !Rule::ReadAfterFirst.is_enabled(self.config.without);
        let Role::Leader(leader) = &mut self.role else { return };
        let reads = &mut leader.reads;
        if reads.waiting.is_empty() || !reads.in_flight.is_empty() {
            return;
        }
        if !may_read(leader.term_start_index) {
            // The commit index may not yet cover entries committed in earlier terms (R §8).
            cx.mark("raft: a read waits for the first entry of its leader's term");
            return;
        }
        reads.round += 1;
        (reads.index, reads.in_flight) = (commit, core::mem::take(&mut reads.waiting));
        let round = reads.round;
        let config = &self.config;
        let beat = |it: &FollowerProgress| Body::Beat {
            commit: heartbeat_commit_index(it, commit, config),
            round,
        };
        let beats: Vec<_> = leader.followers.iter().map(|(&node, it)| (node, beat(it))).collect();
        for (node, beat) in beats {
            self.send_once_term_durable(cx, node, (term, beat));
        }
        self.confirm_reads(cx);
    }

    /// Records that a follower has acknowledged this leader in `round`.
    pub(crate) fn record_read_ack(&mut self, cx: &mut dyn Cx, from: NodeId, round: u64) {
        let is_strict = self.is_rule_enabled(Rule::CountRounds);
        let Role::Leader(leader) = &mut self.role else { return };
        let round = if is_strict { round } else { leader.reads.round };
        let Some(follower) = leader.followers.get_mut(&from) else { return };
        follower.record_response(round);
        self.confirm_reads(cx);
    }

    fn confirm_reads(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &self.role else { return };
        let current = leader.reads.round;
        let round = |node: NodeId| {
            let answered = leader.followers.get(&node).map_or(0, |it| it.round);
            if node == self.me { current } else { answered }
        };
        if leader.reads.in_flight.is_empty()
            || self.quorum_members().quorum_value(round) < Some(current)
        {
            return;
        }
        let Role::Leader(leader) = &mut self.role else { return };
        let index = leader.reads.index;
        self.confirmed_reads.extend(leader.reads.in_flight.drain(..).map(|token| (token, index)));
        self.maybe_start_read_round(cx);
    }
}
