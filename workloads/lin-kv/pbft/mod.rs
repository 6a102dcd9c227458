//! `pbft`: Practical Byzantine Fault Tolerance (Castro and Liskov, OSDI 1999). Section numbers
//! refer to that paper.
//!
//! Of n replicas, up to f = (n - 1) / 3 may be faulty. Any two quorums share an honest replica.
//!
//! | file | protocol |
//! |---|---|
//! | `normal.rs` | pre-prepare, prepare and commit (§4.2) |
//! | `checkpoints.rs` | garbage collection (§4.3), state transfer and retransmission |
//! | `view_change.rs` | replacing the primary (§4.4) |
//!
//! There is no cryptography. The network authenticates senders, and a certificate is represented
//! by the statement that it proves, without its signatures. This is sound against twins, which run
//! this code and so never forge one; it is not safe against a real attacker.

mod checkpoints;
mod normal;
mod rules;
mod view_change;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Instant, Never, Node, Position, View};
use squall_workload::messages;
use squall_workload::model::{persist, recover};
use squall_workload::rules::Rules;

use self::checkpoints::{Checkpoint, Status};
use self::normal::{Phase, Proposal, Slot, VoteKey};
pub(super) use self::rules::RULES;
use self::rules::{DURABLE, QUORUM};
use self::view_change::ViewChangeReport;
use super::registers::{Command, Entry, NodeMessage, PendingCommands, Registers};

/// The interval at which timeouts are checked.
const TICK: Duration = Duration::from_millis(100);

messages! {
    pub(super) enum Message {
        /// A client's command that has been waiting for too long.
        Forward = "forward" { command: Command },
        PrePrepare = "pre-prepare" { proposal: Proposal },
        Prepare = "prepare" { view: u64, seq: u64, digest: u64 },
        Commit = "commit" { view: u64, seq: u64, digest: u64 },
        Checkpoint = "checkpoint" { seq: u64, digest: u64 },
        ViewChange = "view-change" { view: u64, report: ViewChangeReport },
        NewView = "new-view" { view: u64, reports: Vec<ViewChangeReport> },
        /// Asks the other replicas for the messages that the sender has missed.
        Status = "status" { status: Status },
        /// A certificate that an entry is committed.
        Committed = "committed" { seq: u64, entry: Entry },
        /// A certificate that a checkpoint is stable, with its state.
        Stable = "stable" { checkpoint: Checkpoint },
    }
}

/// A durable state change. Every message that a replica sends follows from its records, so it never
/// contradicts itself after a restart.
#[derive(Clone, Debug, Deserialize, Serialize)]
enum Record {
    Accepted(Proposal),
    Prepared(Proposal),
    Committed(u64, Entry),
    Stable(Checkpoint),
    ViewChange(u64),
    NewView(u64, Vec<ViewChangeReport>),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Pbft {
    rules: Rules,
    members: Vec<ActorId>,
    me: ActorId,

    view: u64,
    /// Whether the replica has left the previous view, and waits for `view` to begin.
    is_changing_view: bool,
    /// The reports with which the current view began.
    reports: Vec<ViewChangeReport>,
    /// The highest sequence number that those reports determine. The primary assigns later ones.
    inherited: u64,
    /// The highest sequence number in use in this view.
    assigned: u64,
    /// The sequence numbers above the stable checkpoint.
    slots: SortedMap<u64, Slot>,
    stable: Checkpoint,

    executed: u64,
    /// The disk position, sequence number and digest of each commit that has not been asserted.
    unreported: Vec<(Position, u64, u64)>,
    registers: Registers,
    /// The checkpoints that are not stable yet.
    unstable: SortedMap<u64, Registers>,
    votes: SortedMap<VoteKey, Vec<ActorId>>,
    /// The reports for each view that has not begun, by sender.
    view_changes: SortedMap<u64, SortedMap<ActorId, ViewChangeReport>>,
    /// The highest view that each replica is known to have reached.
    views: SortedMap<ActorId, u64>,
    waiting: PendingCommands,
    /// The earliest time from which the view's timeout counts.
    since: Instant,
    /// The number of view changes since a command was last executed.
    failures: u32,
    ticks: u64,
}

impl Pbft {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    /// Returns f, the number of faulty replicas that the cluster tolerates.
    fn max_faulty(&self) -> usize {
        (self.members.len() - 1) / 3
    }

    /// Returns the size of a quorum, which is 2f + 1 if there are exactly 3f + 1 replicas.
    fn quorum_size(&self) -> usize {
        let (n, f) = (self.members.len(), self.max_faulty());
        if self.rules.is_enabled(&QUORUM) { usize::midpoint(n, f) + 1 } else { f + 1 }
    }

    fn primary(&self, view: u64) -> ActorId {
        self.members[usize::try_from(view % self.members.len() as u64).unwrap_or(0)]
    }

    fn broadcast(ctx: &mut Ctx<'_, Self>, message: Message) {
        let message = NodeMessage::Peer(message);
        ctx.peers().into_iter().for_each(|peer| ctx.send(peer, &message));
    }

    fn persist_and_apply(&mut self, ctx: &mut Ctx<'_, Self>, record: Record) {
        persist(ctx, &record);
        self.apply_record(record);
    }

    fn apply_record(&mut self, record: Record) {
        match record {
            Record::Accepted(proposal) => self.accept(proposal),
            Record::Prepared(proposal) => {
                let slot = self.slots.entry(proposal.seq).or_default();
                slot.prepared = Some(proposal);
            }
            Record::Committed(seq, entry) => {
                self.slots.entry(seq).or_default().committed = Some(entry);
            }
            Record::Stable(checkpoint) => self.install_stable_checkpoint(checkpoint),
            Record::ViewChange(view) => (self.view, self.is_changing_view) = (view, true),
            Record::NewView(view, reports) => self.install_view(view, reports),
        }
    }

    fn receive(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, message: Message) {
        match message {
            Message::Forward { command } => self.waiting.add(command, None, ctx.now()),
            Message::PrePrepare { proposal } => self.handle_pre_prepare(ctx, from, proposal),
            Message::Prepare { view, seq, digest } => {
                self.record_vote(from, VoteKey { seq, view, phase: Phase::Prepare, digest });
                self.advance_slot(ctx, seq);
            }
            Message::Commit { view, seq, digest } => {
                self.record_vote(from, VoteKey { seq, view, phase: Phase::Commit, digest });
                self.advance_slot(ctx, seq);
            }
            Message::Checkpoint { seq, digest } => self.handle_checkpoint(ctx, from, seq, digest),
            Message::ViewChange { view, report } => {
                self.handle_view_change(ctx, from, view, report);
            }
            Message::NewView { view, reports } => self.handle_new_view(ctx, view, reports),
            Message::Status { status } => {
                self.observe_view(ctx, from, status.view);
                self.retransmit(ctx, from, status);
            }
            Message::Committed { seq, entry } => self.commit(ctx, seq, entry),
            Message::Stable { checkpoint } if checkpoint.seq > self.stable.seq => {
                ctx.sometimes(checkpoint.seq > self.executed, "a replica fetched a checkpoint");
                self.persist_and_apply(ctx, Record::Stable(checkpoint));
            }
            Message::Stable { .. } => {}
        }
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        (self.members, self.me, self.since) = (ctx.members().to_vec(), ctx.me(), ctx.now());
        if self.rules.is_enabled(&DURABLE) {
            recover(ctx).into_iter().for_each(|record| self.apply_record(record));
        }
        let open: Vec<u64> = self.slots.keys().copied().collect();
        open.into_iter().for_each(|seq| self.advance_slot(ctx, seq));
        ctx.arm(TICK, ());
    }
}

impl Node for Pbft {
    type Message = NodeMessage<Message>;
    type Timer = ();
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body: NodeMessage::Client(body) } => {
                let Some(command) = Command::from_request(ctx, from, body) else { return };
                self.waiting.add(command, Some(from), ctx.now());
            }
            Input::Message { from, body: NodeMessage::Peer(body) } => {
                self.receive(ctx, from.actor, body);
            }
            Input::Timer(()) => {
                ctx.arm(TICK, ());
                self.ticks += 1;
                self.check_timeout(ctx);
                self.request_retransmission(ctx);
            }
            _ => return,
        }
        self.execute_committed(ctx);
        self.assign_sequence_numbers(ctx);
        self.execute_committed(ctx);
        self.report_commits(ctx);
    }

    fn view(&self, out: &mut View) {
        let (role, detail) = match self.members.is_empty() || self.primary(self.view) != self.me {
            _ if self.is_changing_view => ("candidate", "changing to view"),
            true => ("follower", "backup in view"),
            false => ("leader", "primary in view"),
        };
        out.set("role", role);
        out.set("term", self.view);
        out.set_display("label", format_args!("{detail} {}", self.view));
        out.set("executed", self.executed);
        out.set("checkpoint", self.stable.seq);
    }
}
