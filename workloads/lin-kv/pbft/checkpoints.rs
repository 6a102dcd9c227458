//! Checkpoints (§4.3), and recovery from lost messages (Castro's thesis, 2001).
//!
//! A checkpoint is *stable* once a quorum has reported the same digest for it. Everything up to it
//! is then discarded, and a replica that is further behind receives the checkpoint instead.

use serde::{Deserialize, Serialize};
use squall_node::{ActorId, Ctx, Duration};
use squall_workload::model::digest;

use super::normal::{Phase, VoteKey};
use super::{Message, Pbft, Record};
use crate::lin_kv::registers::{NodeMessage, Registers};

/// The number of sequence numbers between checkpoints.
pub(super) const CHECKPOINT_INTERVAL: u64 = 32;
/// The distance between the water marks. At the high one, the primary waits for a checkpoint.
pub(super) const WINDOW: u64 = 4 * CHECKPOINT_INTERVAL;
/// A replica that has waited this long suspects that it has missed a message.
const OVERDUE_AFTER: Duration = Duration::from_millis(200);
/// The number of ticks between `status` messages, while a replica is stuck and otherwise.
const STUCK_TICKS: u64 = 2;
const IDLE_TICKS: u64 = 10;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(in crate::lin_kv) struct Checkpoint {
    pub(super) seq: u64,
    state: Registers,
}

/// A replica's progress, from which the others can tell which messages it needs.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(in crate::lin_kv) struct Status {
    pub(super) view: u64,
    is_changing: bool,
    executed: u64,
    stable: u64,
}

impl Pbft {
    pub(super) fn take_checkpoint(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (seq, digest) = (self.executed, digest(&self.registers));
        self.unstable.insert(seq, self.registers.clone());
        Self::broadcast(ctx, Message::Checkpoint { seq, digest });
        self.handle_checkpoint(ctx, self.me, seq, digest);
    }

    pub(super) fn handle_checkpoint(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        seq: u64,
        reported: u64,
    ) {
        let topic = VoteKey { seq, view: 0, phase: Phase::Checkpoint, digest: reported };
        if self.record_vote(from, topic) >= self.quorum_size()
            && let Some(state) = self.unstable.get(&seq).filter(|it| digest(it) == reported)
        {
            self.persist_and_apply(ctx, Record::Stable(Checkpoint { seq, state: state.clone() }));
        }
    }

    /// Makes a checkpoint the stable one, and discards everything that it covers.
    pub(super) fn install_stable_checkpoint(&mut self, checkpoint: Checkpoint) {
        let seq = checkpoint.seq;
        if self.executed < seq {
            (self.executed, self.registers) = (seq, checkpoint.state.clone());
        }
        self.slots.retain(|&other, _| other > seq);
        self.unstable.retain(|&other, _| other > seq);
        self.votes.retain(|topic, _| topic.seq > seq);
        self.stable = checkpoint;
    }

    /// Sends `status`, and repeats this replica's own requests that have had no effect.
    pub(super) fn request_retransmission(&mut self, ctx: &mut Ctx<'_, Self>) {
        let now = ctx.now();
        let overdue = self.waiting.iter().filter(|it| now.since(it.since) >= OVERDUE_AFTER);
        let overdue: Vec<_> = overdue.map(|pending| pending.command.clone()).collect();
        let is_stuck = self.is_changing_view || !overdue.is_empty();
        if !self.ticks.is_multiple_of(if is_stuck { STUCK_TICKS } else { IDLE_TICKS }) {
            return;
        }
        let Self { view, is_changing_view, executed, .. } = *self;
        let status =
            Status { view, is_changing: is_changing_view, executed, stable: self.stable.seq };
        Self::broadcast(ctx, Message::Status { status });
        if is_changing_view {
            self.send_view_change(ctx);
        } else if self.primary(view) != self.me {
            for command in overdue {
                ctx.send(self.primary(view), &NodeMessage::Peer(Message::Forward { command }));
            }
        }
    }

    /// Sends a peer everything that it may have missed.
    pub(super) fn retransmit(&self, ctx: &mut Ctx<'_, Self>, to: ActorId, peer: Status) {
        let mut send = |message: Message| ctx.send(to, &NodeMessage::Peer(message));
        if peer.stable < self.stable.seq {
            send(Message::Stable { checkpoint: self.stable.clone() });
        }
        for (&seq, state) in self.unstable.range(peer.stable + 1..) {
            send(Message::Checkpoint { seq, digest: digest(state) });
        }
        let is_behind = peer.view < self.view || peer.view == self.view && peer.is_changing;
        if is_behind && !self.is_changing_view {
            send(Message::NewView { view: self.view, reports: self.reports.clone() });
        }
        for (&seq, slot) in self.slots.range(peer.executed + 1..) {
            if let Some(entry) = &slot.committed {
                send(Message::Committed { seq, entry: entry.clone() });
            } else if let Some(proposal) = slot.accepted.as_ref().filter(|it| it.view == peer.view)
            {
                let (view, digest) = (proposal.view, digest(&proposal.entry));
                send(match self.primary(view) == self.me {
                    true => Message::PrePrepare { proposal: proposal.clone() },
                    false => Message::Prepare { view, seq, digest },
                });
                if slot.prepared.as_ref() == Some(proposal) {
                    send(Message::Commit { view, seq, digest });
                }
            }
        }
    }
}
