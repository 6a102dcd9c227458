//! The node that hosts a Raft member and serves client requests.

mod admin;
mod announcements;
mod apply;
mod batch;
mod blocking;
mod clients;
mod clock;
mod contact;
mod digests;
mod disk_space;
mod downtime;
mod evaluation;
mod failover;
mod fair_queue;
mod forwarding;
mod handover;
mod loading;
mod memory;
mod options;
mod order;
mod progress;
mod reads;
mod request_table;
mod requests;
mod resume;
mod snapshots;
mod writes;

use alloc::format;
use alloc::string::String;
use alloc::vec::{Drain, Vec};
use core::any::Any;
use core::fmt;

use squall_collections::{SortedMap, SortedSet};
use squall_node::liveness::{LOADING_FIELD, Liveness};
use squall_node::{ActorId, Ctx, Duration, Input, Instant, Node, PeerHint, Sender, View, code};
use squall_raft::{EntryId, Index, Members, Raft, Term, Timer};

use self::admin::Exports;
use self::announcements::AnnouncementBuffer;
pub(crate) use self::announcements::{AnnouncedEntry, Announcement};
use self::batch::Batch;
use self::blocking::BlockingRequests;
pub use self::blocking::{WAIT_MAX, WAITS_MAX};
use self::clients::Clients;
pub(crate) use self::clients::global_client_name as name_of_client;
use self::clock::GroupClock;
pub use self::clock::ReplicaTimer;
pub(crate) use self::contact::ContactTracker;
use self::digests::Digests;
use self::disk_space::DiskSpace;
pub use self::disk_space::is_disk_full;
use self::downtime::LoggedReadings;
use self::evaluation::Evaluator;
use self::failover::RecentResponses;
use self::handover::Handover;
pub(crate) use self::memory::MemoryLimit;
use self::memory::MemoryUsage;
pub use self::memory::OUT_OF_MEMORY;
pub use self::options::Options;
pub(crate) use self::options::SHUFFLES;
use self::reads::PendingRead;
use self::request_table::RequestTable;
use self::resume::PendingRestore;
use self::snapshots::Snapshots;
use self::writes::ProposedWrite;
use crate::control::{Control, Inspection};
use crate::message::Message;

use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::State;

/// The view of a simulated node lists the terms of its log entries while it has at most this many.
const SHOWN_ENTRIES_MAX: u64 = 16;

/// Maximum bytes of entries applied in one step.
const APPLY_BYTES: usize = 1 << 20;

/// The least number of requests or commands whose data is prefetched.
const PREFETCH_MIN: usize = 4;

/// The number of a request that was forwarded to the leader.
#[derive(Clone, Copy, Debug)]
pub struct ForwardId(u64);

/// A member of a group that replicates the state of `S`.
pub struct Replicated<S: Service> {
    options: Options,
    /// Creates the initial state.
    initial: fn() -> S::State,
    /// The group's initial membership, or `None` for all members.
    founders: Option<Members>,
    /// Whether the host delivers the announcements, instead of this node.
    buffers_announcements: bool,
    /// Whether it serves stale reads only while it is cut off.
    guards_stale_reads: bool,
    memory_limit: Option<MemoryLimit>,
    /// `None` until everything that the disk holds is durable.
    group: Option<Group<S>>,
}

/// The state of a running member.
///
/// - `applied` never exceeds the commit index, and `state` reflects all entries up to it.
/// - `writes` holds the commands that this member proposed as leader and has not yet responded to.
/// - The commands in `forwarded` and the `reads` wait for `forward_target`, which is the leader and
///   may be this member. If `forward_target` is `None`, the leader was lost and reads wait for the
///   next one.
struct Group<S: Service> {
    raft: Raft,
    state: Sessions<S::State>,
    applied: Index,
    /// The term of the last entry that this incarnation has applied.
    applied_term: Term,
    /// The last entry that an earlier incarnation may have applied.
    replay_end: Index,
    batch: Batch<S>,
    writes: SortedMap<Index, ProposedWrite>,
    /// The last command of each client, by hash of its name, which the client's next read must see.
    /// Those that have been applied are removed at each heartbeat.
    last_write_by_client: SortedMap<u64, Index>,
    /// Reads by number and by client. Once its read index is known, a read is added to
    /// `ready_reads` and waits for that entry to be applied.
    reads: SortedMap<u64, PendingRead<S>>,
    reads_by_client: SortedSet<(u64, u64, u64)>,
    ready_reads: SortedSet<(Index, u64)>,
    forwarded: RequestTable<S>,
    /// The unanswered commands that an earlier leader may have accepted.
    resent: SortedSet<Sender>,
    recent_responses: Option<RecentResponses<S::State>>,
    forward_target: Option<ActorId>,
    /// When the connection to the leader broke. The leader counts as reachable again after its next
    /// message.
    leader_disconnected_at: Option<Instant>,
    /// The last number assigned to a read or a forwarded request.
    last_request_id: u64,
    /// If there is no leader, the deadline for finding one. `awaiting_leader` holds the requests
    /// queued in the meantime.
    leader_deadline: Option<Instant>,
    awaiting_leader: RequestTable<S>,
    /// Whether requests are also queued during a leadership transfer, and after a leader is lost.
    queues_during_transfer: bool,
    /// This member's name.
    name: String,
    /// The leader and its name, for display.
    leader_name: (Option<ActorId>, String),
    snapshots: Snapshots<S>,
    disk: DiskSpace,
    /// When the leader's disk became full.
    full_since: Option<Instant>,
    /// When a command was last attempted despite a full disk.
    last_full_disk_attempt: Instant,
    /// When a tick was last written to probe for free space.
    last_space_probe: Instant,
    clock: GroupClock,
    readings: LoggedReadings,
    /// Present if the host delivers the announcements.
    announcements: Option<AnnouncementBuffer<S::Message>>,
    clients: Clients,
    blocking: BlockingRequests<S>,
    /// When the leader last shuffled the membership.
    last_shuffle: Instant,
    memory: Option<MemoryUsage>,
    /// Present only if stale reads depend on it.
    contact: Option<ContactTracker>,
    evaluator: Evaluator<S>,
    exports: Exports<S>,
    /// Whether this member has tried to transfer leadership because it is leaving.
    has_tried_transfer: bool,
    handover: Handover,
    /// Whether the state has yet to catch up with the log after a start or a snapshot.
    is_loading: bool,
    /// Present once an operator's tool has asked for them.
    digests: Option<Digests<S>>,
    restored: Option<PendingRestore>,
}

impl<S: Service> Replicated<S> {
    /// Creates a member.
    #[must_use]
    pub const fn new(options: Options) -> Self {
        Self {
            options,
            initial: S::initial,
            founders: None,
            buffers_announcements: false,
            guards_stale_reads: false,
            memory_limit: None,
            group: None,
        }
    }

    /// Overrides the initial state, for example with one that disables a rule. It must be the same
    /// on all members of a group.
    #[must_use]
    pub const fn with_initial_state(mut self, initial: fn() -> S::State) -> Self {
        self.initial = initial;
        self
    }

    /// Sets the group's initial membership. It must be the same on all members and must never
    /// change; later membership changes are recorded in the log.
    #[must_use]
    pub fn with_founders(mut self, founders: Members) -> Self {
        self.founders = Some(founders);
        self
    }

    /// Answers [`Message::Anyway`] from the local replica only while the member is cut off, and
    /// refuses it otherwise.
    #[must_use]
    pub const fn stale_only_when_cut_off(mut self) -> Self {
        self.guards_stale_reads = true;
        self
    }

    /// Returns the local state, which may be stale, or `None` while it is being loaded or
    /// recovered.
    #[must_use]
    pub fn state(&self) -> Option<&S::State> {
        let group = self.group.as_ref()?;
        (!group.raft.is_recovering() && !group.snapshots.is_restoring())
            .then_some(&group.state.state)
    }

    /// Returns whether the state is at least as new as in any earlier incarnation.
    #[must_use]
    pub(crate) fn has_replayed(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.applied >= group.replay_end)
    }

    /// Returns the membership and the index of the entry that set it, or `None` while it is
    /// changing or unknown.
    #[must_use]
    pub fn members(&self) -> Option<(Index, &Members)> {
        self.group.as_ref()?.raft.stable_members()
    }

    /// Returns whether this member is recovering from a lost disk, and does not yet count toward
    /// quorums.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.group.as_ref().map_or(self.options.recovers, |group| group.raft.is_recovering())
    }

    /// Returns the current term and leader, if the leader is known.
    #[must_use]
    pub fn leader(&self) -> Option<(Term, ActorId)> {
        let raft = &self.group.as_ref()?.raft;
        Some((raft.status().term, raft.leader()?))
    }

    /// Leaves the delivery of announcements to the host; see [`Replicated::take_announcements`].
    pub(crate) fn with_buffered_announcements(self) -> Self {
        Self { buffers_announcements: true, ..self }
    }

    pub(crate) fn take_announcements(&mut self) -> Vec<Announcement<S::Message>> {
        let buffer = self.group.as_mut().and_then(|group| group.announcements.as_mut());
        buffer.map(|buffer| core::mem::take(&mut buffer.announcements)).unwrap_or_default()
    }

    /// Counts this group's state toward a limit that other groups may share.
    pub(crate) fn share_memory_limit(&mut self, limit: MemoryLimit) {
        if let Some(group) = &mut self.group {
            group.memory = Some(MemoryUsage::new(limit.clone()));
        }
        self.memory_limit = Some(limit);
    }

    /// Does the work that the last input has unblocked, and announces the resulting changes.
    fn end_step(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(group) = &mut self.group else { return };
        group.propose_batch(ctx);
        if let Some(every) = self.options.shuffle {
            group.shuffle_membership(ctx, every);
        }
        group.raft.exclude_from_recovery(&ctx.cluster().retired);
        let is_replaying = group.applied < group.replay_end;
        group.make_progress(ctx, &self.options);
        if is_replaying {
            // A new leader may have removed entries that were never committed.
            group.replay_end = group.replay_end.min(group.raft.status().last.index);
        }

        let mut has_news =
            group.announcements.as_ref().is_some_and(|buffer| !buffer.announcements.is_empty());
        if let Some(news) = group.state.state.announcement()
            && !is_replaying
        {
            ctx.announce(&Message::Client(S::answer(news)));
            has_news = true;
        }
        // The followers' subscribers should not have to wait for the next heartbeat.
        if has_news {
            group.raft.broadcast_commit(ctx);
        }
    }

    /// Starts participating in the group. Everything on the disk must be durable by now.
    fn open(&mut self, ctx: &mut Ctx<'_, Self>) {
        // A member that has lost its disk recovers from the current members.
        let all = || match self.options.recovers {
            true => Members::from_voters(&admin::active_members(ctx)),
            false => Members::from_voters(ctx.founders()),
        };
        let members = self.founders.clone().unwrap_or_else(all);
        let me = ctx.me();
        let raft = Raft::open(ctx, me, self.options.raft.clone(), &members);
        let mut raft = match raft {
            Ok(raft) => raft,
            Err(error) => return ctx.halt(format!("cannot use the disk: {error}")),
        };
        if self.options.recovers {
            raft.recover(ctx);
        } else if self.options.is_once && ctx.members().len() == 1 {
            raft.campaign_if_sole_voter(ctx);
        }
        let mut group = Group {
            replay_end: raft.status().last.index,
            restored: PendingRestore::from_log(&mut raft),
            digests: None,
            raft,
            state: Sessions::new((self.initial)(), self.options.raft.without),
            applied: Index::ZERO,
            applied_term: Term(0),
            recent_responses: None,
            batch: Batch::new(),
            writes: SortedMap::new(),
            last_write_by_client: SortedMap::new(),
            reads: SortedMap::new(),
            reads_by_client: SortedSet::new(),
            ready_reads: SortedSet::new(),
            forwarded: RequestTable::new(),
            resent: SortedSet::new(),
            forward_target: None,
            leader_disconnected_at: None,
            last_request_id: 0,
            leader_deadline: Some(ctx.now() + self.options.wait),
            awaiting_leader: RequestTable::new(),
            queues_during_transfer: self.options.wait > Duration(0),
            name: ctx.name(me).unwrap_or_default().into(),
            leader_name: (None, String::new()),
            snapshots: Snapshots::new(ctx.now()),
            disk: DiskSpace::default(),
            full_since: None,
            last_full_disk_attempt: ctx.now(),
            last_space_probe: ctx.now(),
            clock: GroupClock::new(ctx.now(), S::State::HAS_DEADLINES),
            readings: LoggedReadings::default(),
            announcements: self.buffers_announcements.then(AnnouncementBuffer::new),
            clients: Clients::new(ctx.incarnation(), ctx.now()),
            blocking: BlockingRequests::new(),
            contact: self.guards_stale_reads.then(|| ContactTracker::new(ctx.now())),
            last_shuffle: ctx.now(),
            memory: self.memory_limit.clone().map(MemoryUsage::new),
            evaluator: Evaluator::new(),
            exports: Exports::new(),
            has_tried_transfer: false,
            handover: Handover::default(),
            is_loading: true,
        };
        if group.raft.snapshot().last != EntryId::default() {
            group.begin_restore(ctx, self.options.raft.append_bytes);
        }
        self.group = Some(group);
    }
}

impl<S: Service> Node for Replicated<S> {
    type Message = Message<S::Message>;
    type Timer = ReplicaTimer;
    type Pending = ForwardId;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Some(group) = &mut self.group else {
            match input {
                // Wait until the writes of the previous incarnation are durable before relying on
                // them.
                Input::Start if ctx.durable() < ctx.position() => ctx.notify_when_durable(),
                Input::Start | Input::Synced(_) => self.open(ctx),
                Input::Message { from, .. } if from.msg_id.is_some() => {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "this node is starting");
                }
                _ => {}
            }
            return;
        };
        match input {
            // A client's request or another member's message.
            Input::Message { from, body } => group.handle_message(ctx, from, body, &self.options),
            // The leader's response to a forwarded request.
            Input::Reply { pending: ForwardId(number), outcome } => {
                group.handle_leader_response(ctx, number, outcome, self.options.is_once);
            }
            Input::Timer(ReplicaTimer::Piece) => group.resume_yielded_work(ctx, &self.options),
            // A member that could not serve yet leaves the election to the others.
            Input::Timer(timer @ ReplicaTimer::Raft(Timer::Election))
                if self.options.is_once && group.has_data_to_load() =>
            {
                ctx.arm(self.options.raft.beat, timer);
            }
            Input::Timer(ReplicaTimer::Raft(timer)) => {
                group.raft.step(ctx, squall_raft::Input::Timer(timer));
                if matches!(timer, Timer::Beat(_)) {
                    group.run_periodic_leader_tasks(ctx, self.founders.is_none());
                }
            }
            // `end_step` handles whatever is due.
            Input::Timer(ReplicaTimer::Due) => group.clock.mark_timer_fired(),
            Input::Synced(upto) => {
                group.raft.step(ctx, squall_raft::Input::Synced(upto));
            }

            Input::PeerGone { peer, hint: PeerHint::Refused } if !ctx.members().contains(&peer) => {
                group.blocking.expire_for_client(peer, ctx.now());
                group.mark_queued_requests_closed(peer, PeerHint::Refused);
            }
            // A client has disconnected.
            Input::PeerGone { peer, hint } if !ctx.members().contains(&peer) => {
                group.on_client_disconnected(ctx, peer, hint);
            }
            Input::PeerGone { peer, hint } => {
                group.on_member_disconnected(ctx, peer, hint, &self.options);
            }
            Input::Start | Input::Quorum { .. } | Input::Disk(_) | Input::Stop => {}
        }
        self.end_step(ctx);
    }

    fn handle_batch(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        messages: Drain<'_, (Sender, Self::Message)>,
    ) {
        if let Some(group) = self.group.as_ref().filter(|_| messages.len() >= PREFETCH_MIN)
            && group.raft.single_node_read_index().is_some()
        {
            let mut requests =
                messages.as_slice().iter().filter_map(|(_, message)| match message {
                    Message::Client(request) => Some(request),
                    _ => None,
                });
            S::prefetch(&group.state.state, &mut requests);
        }
        for (from, body) in messages {
            match &mut self.group {
                Some(group) if body.is_request() => {
                    group.handle_message(ctx, from, body, &self.options);
                }
                group => {
                    group.iter_mut().for_each(|group| group.propose_batch(ctx));
                    self.handle(ctx, Input::Message { from, body });
                }
            }
        }
        self.end_step(ctx);
    }

    fn control(&mut self, ctx: &mut Ctx<'_, Self>, request: &mut dyn Any) {
        let Some(group) = &mut self.group else { return };
        if let Some(control) = request.downcast_mut::<Control>() {
            control.response = Some(group.handle_admin_request(ctx, &control.request));
            self.end_step(ctx);
        } else if let Some(inspection) = request.downcast_mut::<Inspection>() {
            group.update_inspection(ctx.now(), inspection);
        } else if let Some(drain) = request.downcast_mut() {
            group.drain(ctx, drain);
            self.end_step(ctx);
        } else if let Some(&Liveness::UnreadSince(since)) = request.downcast_ref() {
            group.raft.record_unread_input(since, ctx.now());
        } else if let Some(&Liveness::Unready(member)) = request.downcast_ref() {
            group.handover.record_unready(member, ctx.now());
        } else if let Some(&Liveness::Busy(member)) = request.downcast_ref() {
            group.raft.record_busy_member(ctx, member);
            if let Some(contact) = &mut group.contact {
                contact.record_contact(member, ctx.now());
            }
        }
    }

    fn limit_memory(&mut self, bytes: usize) {
        self.share_memory_limit(MemoryLimit::new(bytes));
    }

    fn view(&self, out: &mut View) {
        let Some(group) = &self.group else { return };
        let status = group.raft.status();
        out.set("role", status.role);
        out.set("term", status.term.0);
        out.set("leader", &*group.leader_name.1);
        out.set("last", status.last.index.0);
        out.set("commit", status.commit.0);
        out.set("applied", group.applied.0);
        group.state.state.show(&group.name, out);
        if self.options.is_once {
            group.state.state.show_statistics(out);
            if group.is_loading {
                out.set(LOADING_FIELD, true);
            }
            out.set("used_memory", group.state.state.bytes() as u64);
            out.set("blocked_clients", self.blocked_count());
            out.set("quorum_followers", group.quorum_followers() as u64);
            if let Some(limit) = &self.memory_limit {
                limit.show(out);
            }
        } else if status.last.index.0 <= SHOWN_ENTRIES_MAX {
            let term = |index| Some(alloc::format!("{}", group.raft.term_at(Index(index))?.0));
            let terms: Option<Vec<_>> = (1..=status.last.index.0).map(term).collect();
            out.set("terms", terms.unwrap_or_default().join(" "));
        }
    }
}

impl<S: Service> Group<S> {
    /// Returns how many members besides the leader have each committed entry, at least.
    fn quorum_followers(&self) -> usize {
        let Members { voters, outgoing, .. } = self.raft.members();
        if self.raft.stable_members().is_some() {
            voters.len() / 2
        } else if outgoing.is_empty() {
            // The uncommitted change may have added a voter.
            voters.len().saturating_sub(1) / 2
        } else {
            voters.len().min(outgoing.len()) / 2
        }
    }

    /// Resumes the work that has yielded to other inputs.
    fn resume_yielded_work(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        self.restore_snapshot_chunk(ctx, options.raft.append_bytes);
        self.collect_garbage();
        self.start_time_slice(ctx, options.patience);
    }

    /// Does a leader's periodic work. A group that spans the cluster follows the member list.
    fn run_periodic_leader_tasks(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, spans_cluster: bool) {
        self.evaluator.on_heartbeat(self.applied);
        self.readings.mark_unverified();
        self.last_write_by_client.retain(|_, index| *index > self.applied);
        if spans_cluster && ctx.cluster().version > 0 && self.raft.is_leader() {
            self.sync_with_member_list(ctx);
        }
    }

    /// Handles a broken connection to another member.
    fn on_member_disconnected(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        peer: ActorId,
        hint: PeerHint,
        options: &Options,
    ) {
        self.raft.step(ctx, squall_raft::Input::PeerGone { peer, hint });
        if self.raft.leader() == Some(peer) {
            self.leader_disconnected_at = Some(ctx.now());
        }
        if self.forward_target == Some(peer) && hint == PeerHint::Refused && options.is_once {
            self.requeue_forwarded_requests(ctx, options.wait);
        } else if self.forward_target == Some(peer) {
            self.on_leader_lost(ctx);
        }
    }

    /// Randomly reassigns voters and learners, changing either one member or any number of them.
    fn shuffle_membership(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, every: Duration) {
        let is_over = self.time_ms(ctx.now()) >= every.saturating_mul(SHUFFLES).as_millis();
        if is_over || !self.raft.is_leader() || ctx.now().since(self.last_shuffle) < every {
            return;
        }
        self.last_shuffle = ctx.now();
        let mut random = ctx.random();
        let all = ctx.members();
        let one = if random.below(2) == 0 { random.pick(all).copied() } else { None };
        let (voters, learners): (Vec<_>, Vec<_>) = all.iter().partition(|&&node| match one {
            Some(one) => self.raft.members().is_voter(node) != (node == one),
            None => random.below(2) == 0,
        });
        // The change fails if a member lags or another change is in progress. The next shuffle
        // tries again.
        let target = Members { learners, ..Members::from_voters(&voters) };
        self.raft.change_members(ctx, &target).ok();
    }
}

impl<S: Service> Clone for Replicated<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        let (options, founders) = (self.options.clone(), self.founders.clone());
        let memory_limit = self.memory_limit.clone();
        Self { options, founders, memory_limit, group: self.group.clone(), ..*self }
    }
}

impl<S: Service> Clone for Group<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        Self {
            raft: self.raft.clone(),
            state: self.state.clone(),
            applied: self.applied,
            applied_term: self.applied_term,
            recent_responses: None,
            replay_end: self.replay_end,
            restored: self.restored,
            digests: None,
            batch: Batch::new(),
            writes: self.writes.clone(),
            last_write_by_client: self.last_write_by_client.clone(),
            reads: self.reads.clone(),
            reads_by_client: self.reads_by_client.clone(),
            ready_reads: self.ready_reads.clone(),
            forwarded: self.forwarded.clone(),
            resent: self.resent.clone(),
            forward_target: self.forward_target,
            leader_disconnected_at: self.leader_disconnected_at,
            last_request_id: self.last_request_id,
            leader_deadline: self.leader_deadline,
            awaiting_leader: self.awaiting_leader.clone(),
            queues_during_transfer: self.queues_during_transfer,
            name: self.name.clone(),
            leader_name: self.leader_name.clone(),
            snapshots: self.snapshots.clone(),
            disk: self.disk,
            full_since: self.full_since,
            last_full_disk_attempt: self.last_full_disk_attempt,
            last_space_probe: self.last_space_probe,
            clock: self.clock,
            readings: self.readings,
            announcements: self.announcements.clone(),
            clients: self.clients.clone(),
            blocking: self.blocking.clone(),
            contact: self.contact.clone(),
            last_shuffle: self.last_shuffle,
            memory: self.memory.clone(),
            evaluator: Evaluator::new(),
            exports: Exports::new(),
            has_tried_transfer: false,
            handover: Handover::default(),
            is_loading: self.is_loading,
        }
    }
}

impl<S: Service> fmt::Debug for Replicated<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.group {
            Some(group) => write!(f, "{:?}, applied {}", group.raft, group.applied.0),
            None => f.write_str("starting"),
        }
    }
}
