//! The proposer of Multi-Paxos: phase 1 makes it the leader, and phase 2 chooses each entry.

use squall_collections::{SortedMap, SortedSet};
use squall_node::{ActorId, Ctx, Duration};

use super::acceptor::Vote;
use super::{Message, MultiPaxos, Timer};
use crate::consensus::paxos::{next_ballot, quorum_size};
use crate::consensus::rules::{ADOPT_VALUE, HIGHEST_BALLOT};
use crate::lin_kv::registers::{Command, Entry, NodeMessage};

/// The minimum election timeout. A random delay of up to the same length is added, which doubles
/// with each failed election up to [`DOUBLINGS_MAX`] times. This ends duels between proposers.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);
const DOUBLINGS_MAX: u32 = 2;

#[derive(Clone, Debug, Default)]
pub(super) enum Role {
    #[default]
    Follower,
    Candidate(Candidate),
    Leader(Leader),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Candidate {
    promises: SortedSet<ActorId>,
    /// For each slot, the reported vote with the highest ballot.
    reported: SortedMap<u64, Vote>,
}

#[derive(Clone, Debug)]
pub(super) struct Leader {
    next_slot: u64,
    /// The proposals that have not been chosen yet, each with the nodes that have accepted it.
    pending: SortedMap<u64, (Entry, SortedSet<ActorId>)>,
}

/// A candidate's or leader's ballot is always `highest_ballot`, since a higher one deposes it.
impl MultiPaxos {
    pub(super) fn reset_election_timer(&self, ctx: &mut Ctx<'_, Self>) {
        let jitter = ctx.random().below(ELECTION_TIMEOUT.0 << self.elections.min(DOUBLINGS_MAX));
        ctx.arm(Duration(ELECTION_TIMEOUT.0 + jitter), Timer::Election);
    }

    /// Takes note of a ballot, and of its leader if the message shows that it has one.
    pub(super) fn observe_ballot(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        ballot: u64,
        leader: Option<ActorId>,
    ) {
        if ballot > self.highest_ballot {
            let is_duel = matches!(self.role, Role::Candidate(_));
            ctx.sometimes(is_duel, "a proposer was preempted by a higher ballot");
            (self.highest_ballot, self.role, self.leader) = (ballot, Role::Follower, None);
            self.reset_election_timer(ctx);
        }
        if ballot == self.highest_ballot && leader.is_some() {
            (self.leader, self.elections) = (leader, 0);
            self.reset_election_timer(ctx);
        }
    }

    /// Phase 1a.
    pub(super) fn campaign(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.elections += 1;
        self.reset_election_timer(ctx);
        self.highest_ballot = next_ballot(ctx, self.highest_ballot);
        (self.role, self.leader) = (Role::Candidate(Candidate::default()), None);
        self.broadcast(
            ctx,
            Message::Prepare { ballot: self.highest_ballot, first: self.log_len() },
        );
    }

    pub(super) fn handle_promise(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        ballot: u64,
        votes: Vec<Vote>,
    ) {
        let (Role::Candidate(candidate), true) = (&mut self.role, ballot == self.highest_ballot)
        else {
            return;
        };
        for vote in votes.into_iter().filter(|_| self.rules.is_enabled(&ADOPT_VALUE)) {
            let known = candidate.reported.get(&vote.slot);
            if known.is_none_or(|it| {
                (vote.ballot > it.ballot) == self.rules.is_enabled(&HIGHEST_BALLOT)
            }) {
                candidate.reported.insert(vote.slot, vote);
            }
        }
        candidate.promises.insert(from);
        if candidate.promises.len() < quorum_size(self.rules, ctx.members().len()) {
            return;
        }
        let mut reported = std::mem::take(&mut candidate.reported);
        let (first, end) = (self.log_len(), reported.keys().next_back().map_or(0, |last| last + 1));
        self.role = Role::Leader(Leader { next_slot: first, pending: SortedMap::new() });
        self.send_heartbeats(ctx);
        for slot in first..end {
            self.propose(ctx, reported.remove(&slot).and_then(|vote| vote.entry));
        }
    }

    /// Proposes a client's command, unless it is already in the log or on its way there.
    pub(super) fn submit(&mut self, ctx: &mut Ctx<'_, Self>, command: Command) {
        let Role::Leader(leader) = &self.role else { return };
        let is_open = leader.pending.values().any(|(entry, _)| entry.as_ref() == Some(&command));
        if !is_open && !self.registers.has_executed(&command) {
            self.propose(ctx, Some(command));
        }
    }

    /// Phase 2a, for the next free slot.
    fn propose(&mut self, ctx: &mut Ctx<'_, Self>, entry: Entry) {
        let Role::Leader(leader) = &mut self.role else { return };
        let slot = leader.next_slot;
        leader.next_slot += 1;
        leader.pending.insert(slot, (entry.clone(), SortedSet::new()));
        self.broadcast(
            ctx,
            Message::Accept { vote: Vote { ballot: self.highest_ballot, slot, entry } },
        );
    }

    pub(super) fn handle_accepted(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        ballot: u64,
        slot: u64,
    ) {
        let (Role::Leader(leader), true) = (&mut self.role, ballot == self.highest_ballot) else {
            return;
        };
        let Some((entry, accepts)) = leader.pending.get_mut(&slot) else { return };
        accepts.insert(from);
        if accepts.len() >= quorum_size(self.rules, ctx.members().len()) {
            let entries = vec![entry.take()];
            leader.pending.remove(&slot);
            self.broadcast(ctx, Message::Chosen { first: slot, entries });
        }
    }

    pub(super) fn send_heartbeats(&mut self, ctx: &mut Ctx<'_, Self>) {
        if matches!(self.role, Role::Leader(_)) {
            self.broadcast(
                ctx,
                Message::Heartbeat { ballot: self.highest_ballot, length: self.log_len() },
            );
        }
    }

    pub(super) fn resend_accepts(&self, ctx: &mut Ctx<'_, Self>) {
        let Role::Leader(leader) = &self.role else { return };
        for (&slot, (entry, accepts)) in &leader.pending {
            let vote = Vote { ballot: self.highest_ballot, slot, entry: entry.clone() };
            let accept = NodeMessage::Peer(Message::Accept { vote });
            let silent = ctx.peers().into_iter().filter(|peer| !accepts.contains(peer));
            silent.for_each(|peer| ctx.send(peer, &accept));
        }
    }
}
