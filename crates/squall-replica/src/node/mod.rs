//! The node that hosts a Raft member and serves client requests.

mod apply;
mod clients;
mod clock;
mod contact;
mod digests;
mod evaluation;
mod forwarding;
mod memory;
mod operations;
mod options;
mod order;
mod reads;
mod resume;
mod snapshots;
mod space;
mod waits;
mod writes;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt;

use squall_node::{
    ActorId, Ctx, Duration, Input, Instant, Node, PeerHint, Refusal, Sender, View, code,
};
use squall_raft::{EntryId, Index, Members, Raft, Term, Timer};

use self::clients::Clients;
pub(crate) use self::clients::name as name_of_client;
pub use self::clock::Alarm;
use self::clock::Clock;
pub(crate) use self::contact::Contact;
use self::digests::Digests;
use self::evaluation::Evaluator;
use self::forwarding::{NO_ANSWER, Waiting, try_again};
pub(crate) use self::memory::Limit;
use self::memory::Memory;
pub use self::memory::OUT_OF_MEMORY;
use self::operations::Exports;
pub use self::options::{Options, SHUFFLES};
use self::reads::Reading;
use self::resume::Restore;
use self::snapshots::Snapshots;
pub use self::space::is_disk_full;
use self::waits::Waits;
pub use self::waits::{TOPICS_MAX, WAIT_MAX, WAITS_MAX};
use self::writes::Writing;
use crate::control::{Control, Inspection};
use crate::message::{Message, Wish};
use crate::record::{Forward, RequestId, Turn};
use crate::service::{Ask, Service};
use crate::sessions::Sessions;
use crate::state::{Owner, State};

/// Maximum bytes of entries applied in one step.
const APPLY_BYTES: usize = 1 << 20;

/// The number of a request that was forwarded to the leader.
#[derive(Clone, Copy, Debug)]
pub struct Pending(u64);

/// A member of a group that replicates the state of `S`.
pub struct Replicated<S: Service> {
    options: Options,
    /// Creates the initial state.
    initial: fn() -> S::State,
    /// The group's initial membership, or `None` for all members.
    founders: Option<Members>,
    /// Whether followers also send announcements.
    announces_always: bool,
    /// Whether it serves stale reads only while it is cut off.
    guards_stale_reads: bool,
    memory_limit: Option<Limit>,
    /// `None` until everything that the disk holds is durable.
    group: Option<Group<S>>,
}

/// The state of a running member.
///
/// - `applied` never exceeds the commit index, and `state` reflects all entries up to it.
/// - `writes` holds the commands that this member proposed as leader and has not yet responded to.
/// - The commands in `handed` and the `reads` wait for `asked`, which is the leader and may be this
///   member. If `asked` is `None`, the leader was lost and reads wait for the next one.
struct Group<S: Service> {
    raft: Raft,
    state: Sessions<S::State>,
    applied: Index,
    /// The last entry that an earlier incarnation may have applied.
    replay_end: Index,
    writes: BTreeMap<Index, Writing>,
    /// The last uncommitted command of each client, by hash of its name. The client's next read
    /// must see that command.
    latest: BTreeMap<u64, Index>,
    /// Reads by number and by client. Once its read index is known, a read is added to
    /// `ready_reads` and waits for that entry to be applied.
    reads: BTreeMap<u64, Reading<S>>,
    reads_of: BTreeSet<(u64, u64, u64)>,
    ready_reads: BTreeSet<(Index, u64)>,
    handed: BTreeMap<u64, Waiting<S>>,
    /// The unanswered commands that an earlier leader may have accepted.
    resent: BTreeSet<Sender>,
    asked: Option<ActorId>,
    /// When the connection to the leader broke. The leader counts as reachable again after its next
    /// message.
    cut: Option<Instant>,
    /// The last number assigned to a read or a forwarded request.
    count: u64,
    /// If there is no leader, the deadline for finding one. `waiting` holds the requests queued in
    /// the meantime.
    leaderless: Option<Instant>,
    waiting: BTreeMap<u64, Waiting<S>>,
    /// Whether requests are also queued during a leadership transfer, and after a leader is lost.
    queues_during_transfer: bool,
    /// This member's name.
    name: String,
    /// The leader and its name, for display.
    shown: (Option<ActorId>, String),
    keeping: Snapshots<S>,
    /// When the leader's disk became full.
    full_since: Option<Instant>,
    /// When a command was last attempted despite a full disk.
    tried: Instant,
    /// When a tick was last written to probe for free space.
    probed: Instant,
    clock: Clock,
    clients: Clients,
    waits: Waits<S>,
    /// When the leader last shuffled the membership.
    shuffled: Instant,
    memory: Option<Memory>,
    /// Present only if stale reads depend on it.
    contact: Option<Contact>,
    evaluator: Evaluator<S>,
    exports: Exports<S>,
    /// Whether this member has tried to transfer leadership because it is leaving.
    has_abdicated: bool,
    /// Present once an operator's tool has asked for them.
    digests: Option<Digests<S>>,
    restored: Option<Restore>,
}

impl<S: Service> Replicated<S> {
    /// Creates a member.
    #[must_use]
    pub const fn new(options: Options) -> Self {
        Self {
            options,
            initial: S::initial,
            founders: None,
            announces_always: true,
            guards_stale_reads: false,
            memory_limit: None,
            group: None,
        }
    }

    /// Overrides the initial state, for example with one that disables a rule. It must be the same
    /// on all members of a group.
    #[must_use]
    pub const fn beginning_with(mut self, initial: fn() -> S::State) -> Self {
        self.initial = initial;
        self
    }

    /// Sets the group's initial membership. It must be the same on all members and must never
    /// change; later membership changes are recorded in the log.
    #[must_use]
    pub fn founded_by(mut self, founders: Members) -> Self {
        self.founders = Some(founders);
        self
    }

    /// Makes only the leader send the state's [announcements](State::announcement).
    #[must_use]
    pub const fn announcing_as_leader(mut self) -> Self {
        self.announces_always = false;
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
        (!group.raft.is_recovering() && !group.keeping.is_reading()).then_some(&group.state.state)
    }

    /// Returns whether the state is at least as new as in any earlier incarnation.
    #[must_use]
    pub fn has_replayed(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.applied >= group.replay_end)
    }

    /// Returns the membership and the index of the entry that set it, or `None` while it is
    /// changing or unknown.
    #[must_use]
    pub fn members(&self) -> Option<(Index, &Members)> {
        self.group.as_ref()?.raft.settled_members()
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

    /// Counts this group's state toward a limit that other groups may share.
    pub(crate) fn share_memory_limit(&mut self, limit: Limit) {
        if let Some(group) = &mut self.group {
            group.memory = Some(Memory::new(limit.clone()));
        }
        self.memory_limit = Some(limit);
    }

    /// Does the work that the last input has unblocked, and announces the resulting changes.
    fn end_step(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(group) = &mut self.group else { return };
        if let Some(every) = self.options.shuffle {
            group.shuffle(ctx, every);
        }
        group.raft.recover_without(&ctx.cluster().retired);
        let is_replaying = group.applied < group.replay_end;
        group.make_progress(ctx, &self.options);
        if is_replaying {
            // A new leader may have removed entries that were never committed.
            group.replay_end = group.replay_end.min(group.raft.status().last.index);
        }
        if let Some(news) = group.state.state.announcement()
            && !is_replaying
            && (self.announces_always || group.raft.is_leader())
        {
            ctx.announce(&Message::Client(S::answer(news)));
            // The followers' subscribers should not have to wait for the next heartbeat.
            group.raft.tell_commit(ctx);
        }
    }

    /// Starts participating in the group. Everything on the disk must be durable by now.
    fn open(&mut self, ctx: &mut Ctx<'_, Self>) {
        // A member that has lost its disk recovers from the current members.
        let all = || match self.options.recovers {
            true => Members::voting(&operations::active(ctx)),
            false => Members::voting(ctx.founders()),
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
        }
        let mut group = Group {
            replay_end: raft.status().last.index,
            restored: Restore::of(&mut raft),
            digests: None,
            raft,
            state: Sessions::new((self.initial)(), self.options.raft.without),
            applied: Index::ZERO,
            writes: BTreeMap::new(),
            latest: BTreeMap::new(),
            reads: BTreeMap::new(),
            reads_of: BTreeSet::new(),
            ready_reads: BTreeSet::new(),
            handed: BTreeMap::new(),
            resent: BTreeSet::new(),
            asked: None,
            cut: None,
            count: 0,
            leaderless: Some(ctx.now() + self.options.wait),
            waiting: BTreeMap::new(),
            queues_during_transfer: self.options.wait > Duration(0),
            name: ctx.name(me).unwrap_or_default().into(),
            shown: (None, String::new()),
            keeping: Snapshots::new(ctx.now()),
            full_since: None,
            tried: ctx.now(),
            probed: ctx.now(),
            clock: Clock::new(ctx.now(), S::State::HAS_DEADLINES),
            clients: Clients::new(ctx.incarnation(), ctx.now()),
            waits: Waits::new(),
            contact: self.guards_stale_reads.then(|| Contact::new(ctx.now())),
            shuffled: ctx.now(),
            memory: self.memory_limit.clone().map(Memory::new),
            evaluator: Evaluator::new(),
            exports: Exports::new(),
            has_abdicated: false,
        };
        if group.raft.snapshot().last != EntryId::default() {
            group.restore(ctx, self.options.raft.append_bytes);
        }
        self.group = Some(group);
    }
}

impl<S: Service> Node for Replicated<S> {
    type Message = Message<S::Message>;
    type Timer = Alarm;
    type Pending = Pending;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Some(group) = &mut self.group else {
            match input {
                // Wait until the writes of the previous incarnation are durable before relying on
                // them.
                Input::Start if ctx.durable() < ctx.position() => ctx.tell_when_durable(),
                Input::Start | Input::Synced(_) => self.open(ctx),
                Input::Message { from, .. } if from.msg_id.is_some() => {
                    ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "this node is starting");
                }
                _ => {}
            }
            return;
        };
        match input {
            // Client requests, received directly or through another member.
            Input::Message { from, body: Message::Client(request) } => {
                let forward = group.record_client_request(ctx, from, request);
                let asked = Waiting::new(from, forward, ctx.now());
                group.request(ctx, asked, Some(self.options.patience));
            }
            Input::Message { from, body: Message::Anyway(question) } => {
                group.answer_anyway(ctx, from, &question);
            }
            Input::Message { from, body: Message::Forward(forward) } => {
                group.request(ctx, Waiting::new(from, forward, ctx.now()), None);
            }
            Input::Message { from, body: Message::Proxy(forward) } => {
                let asked = Waiting::new(from, forward, ctx.now());
                group.request(ctx, asked, Some(self.options.patience));
            }
            // The leader's response to a forwarded request.
            Input::Reply { pending: Pending(number), outcome } => {
                group.answered(ctx, number, outcome, self.options.is_once);
            }
            // These messages are valid only as responses.
            Input::Message { body: Message::ReadIndex { .. } | Message::Elsewhere, .. } => {}
            // Raft messages.
            Input::Message { from, body: Message::Member(message) } => {
                if S::State::KNOWS_OWNERS {
                    group.hear(from.actor, ctx.now());
                }
                group.contact.iter_mut().for_each(|it| it.hear(from.actor, ctx.now()));
                group.raft.step(ctx, squall_raft::Input::Message { from: from.actor, message });
            }
            Input::Timer(Alarm::Piece) => group.continue_work(ctx, &self.options),
            Input::Timer(Alarm::Raft(timer)) => {
                group.raft.step(ctx, squall_raft::Input::Timer(timer));
                if matches!(timer, Timer::Beat(_)) {
                    group.after_heartbeat(ctx, self.founders.is_none());
                }
            }
            // `end_step` handles whatever is due.
            Input::Timer(Alarm::Due) => group.clock.mark_fired(),
            Input::Synced(upto) => {
                group.raft.step(ctx, squall_raft::Input::Synced(upto));
            }
            Input::Message { body: Message::Time { term, time_ms }, .. } => {
                group.clock.hear(term, time_ms);
            }
            Input::PeerGone { peer, hint: PeerHint::Refused } if !ctx.members().contains(&peer) => {
                group.waits.expire(peer, ctx.now());
            }
            // Client departures, from this member or another.
            Input::PeerGone { peer, hint } if !ctx.members().contains(&peer) => {
                group.client_gone(ctx, peer, hint);
            }
            Input::Message { body: Message::Departure(departure), .. } => {
                group.propose_departure(ctx, departure);
            }
            Input::Message { from, body: Message::Wish(wish) } => {
                if from.actor == ctx.me() {
                    group.grant(ctx, &wish);
                }
            }
            Input::PeerGone { peer, hint } => group.member_gone(ctx, peer, hint, &self.options),
            Input::Start | Input::Quorum { .. } | Input::Disk(_) | Input::Stop => {}
        }
        self.end_step(ctx);
    }

    fn control(&mut self, ctx: &mut Ctx<'_, Self>, request: &mut dyn Any) {
        let Some(group) = &mut self.group else { return };
        if let Some(control) = request.downcast_mut::<Control>() {
            control.response = Some(group.operate(ctx, &control.request));
            self.end_step(ctx);
        } else if let Some(inspection) = request.downcast_mut::<Inspection>() {
            group.inspect(ctx.now(), inspection);
        }
    }

    fn limit_memory(&mut self, bytes: usize) {
        self.share_memory_limit(Limit::new(bytes));
    }

    fn view(&self, out: &mut View) {
        let Some(group) = &self.group else { return };
        let status = group.raft.status();
        out.set("role", status.role);
        out.set("term", status.term.0);
        out.set("leader", &*group.shown.1);
        out.set("last", status.last.index.0);
        out.set("commit", status.commit.0);
        out.set("applied", group.applied.0);
        group.state.state.show(&group.name, out);
    }
}

impl<S: Service> Group<S> {
    /// Records a client's request and tags it with the client's identity.
    fn record_client_request(
        &mut self,
        ctx: &Ctx<'_, Replicated<S>>,
        from: Sender,
        request: S::Message,
    ) -> Forward<S::Message> {
        let (client, is_known) = (clients::name(ctx, from.actor), S::State::KNOWS_OWNERS);
        let first = if is_known { self.clients.meet(from) } else { 0 };
        let seat = is_known.then(|| self.clients.seat(ctx.me(), Turn::Once));
        let id = RequestId { owner: Owner { client, first }, number: from.msg_id };
        Forward { id, seat, is_async: false, request }
    }

    /// Resumes the work that has yielded to other inputs.
    fn continue_work(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        self.read_more(ctx, options.raft.append_bytes);
        self.next_slice(ctx, options.patience);
    }

    /// Does a leader's periodic work. A group that spans the cluster follows the member list.
    fn after_heartbeat(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, spans_cluster: bool) {
        self.evaluator.busy = Duration::ZERO;
        if spans_cluster && ctx.cluster().version > 0 && self.raft.is_leader() {
            self.follow_member_list(ctx);
        }
    }

    /// Handles a broken connection to another member.
    fn member_gone(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        peer: ActorId,
        hint: PeerHint,
        options: &Options,
    ) {
        self.raft.step(ctx, squall_raft::Input::PeerGone { peer, hint });
        if self.raft.leader() == Some(peer) {
            self.cut = Some(ctx.now());
        }
        if self.asked == Some(peer) && hint == PeerHint::Refused && options.is_once {
            self.take_back(ctx, options.wait);
        } else if self.asked == Some(peer) {
            self.lose_leader(ctx);
        }
    }

    /// Serves a request as leader, or forwards it with the timeout `patience`. If `patience` is
    /// `None`, the request comes from another member and is not forwarded again.
    fn request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        mut asked: Waiting<S>,
        patience: Option<Duration>,
    ) {
        let (from, since) = (asked.from, asked.since);
        if ctx.cluster().level == 0
            && let Err(refusal) = S::adapt_to_older_members(&mut asked.forward.request)
        {
            return self.answer(ctx, from, Err(refusal));
        }
        if patience.is_some_and(|patience| ctx.now().since(since) >= patience) {
            return self.answer(ctx, from, Err(try_again(NO_ANSWER)));
        }
        if !self.resume(ctx) {
            return self.answer(
                ctx,
                from,
                Err(try_again("the restore is not complete: try again")),
            );
        }
        if self.evaluator.has_earlier(&asked) {
            return self.defer(ctx, asked, patience);
        }
        if patience.is_some() && self.must_queue(&asked) {
            return self.wait_for_leader(asked);
        }
        let turn = asked.forward.seat.map_or(Turn::Once, |seat| seat.turn);
        let is_new = turn == Turn::Once && patience.is_some() && from.msg_id.is_some();
        let command = match S::ask(&asked.forward.request) {
            Ok(Ask::Wait { topics, wait_ms, .. }) if is_new => {
                return self.wait(ctx, asked, (topics, wait_ms), None);
            }
            Ok(Ask::Follow { topics, wait_ms, query }) if is_new => {
                return self.wait(ctx, asked, (topics, wait_ms), Some(query));
            }
            _ if turn == Turn::Look => {
                return self.begin_read(ctx, asked, None, patience);
            }
            Ok(Ask::Read(query) | Ask::Follow { query, .. }) => {
                return self.begin_read(ctx, asked, Some(query), patience);
            }
            Ok(Ask::Change(command) | Ask::Wait { command, .. }) => command,
            Err(refusal) => return self.answer(ctx, from, Err(refusal)),
        };
        self.write(ctx, asked, command, patience);
    }

    /// Attempts a rebalancing action. If it fails, it is requested again later.
    fn grant(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wish: &Wish) {
        let is_done = match wish {
            Wish::HandOver(heir) => self.raft.transfer(ctx, Some(*heir)).is_ok(),
            Wish::Members(members) => self.raft.change_members(ctx, members).is_ok(),
        };
        if is_done {
            ctx.reached("replica: a leader rebalances its group");
        }
    }

    fn wait_for_leader(&mut self, asked: Waiting<S>) {
        self.count += 1;
        self.waiting.insert(self.count, asked);
    }

    /// Randomly reassigns voters and learners, changing either one member or any number of them.
    fn shuffle(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, every: Duration) {
        let is_over = self.time_ms(ctx.now()) >= every.times(SHUFFLES).as_millis();
        if is_over || !self.raft.is_leader() || ctx.now().since(self.shuffled) < every {
            return;
        }
        self.shuffled = ctx.now();
        let mut random = ctx.random();
        let all = ctx.members();
        let one = if random.below(2) == 0 { random.pick(all).copied() } else { None };
        let (voters, learners): (Vec<_>, Vec<_>) = all.iter().partition(|&&node| match one {
            Some(one) => self.raft.members().is_voter(node) != (node == one),
            None => random.below(2) == 0,
        });
        // The change fails if a member lags or another change is in progress. The next shuffle
        // tries again.
        let target = Members { learners, ..Members::voting(&voters) };
        self.raft.change_members(ctx, &target).ok();
    }

    /// Applies committed entries, and advances all waiting requests and background work.
    fn make_progress(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        if self.raft.take_replaced() {
            self.restore(ctx, options.raft.append_bytes);
            self.restored = None;
        }
        self.run_clock(ctx.now());
        self.resume(ctx);
        if self.applied < self.raft.commit() && !self.keeping.is_reading() {
            self.apply(ctx);
            self.evaluator.applied(self.applied);
            self.touch(ctx);
        }
        if let Some(memory) = &mut self.memory {
            memory.update(self.applied, self.state.state.bytes());
        }
        self.maybe_tick(ctx, options.raft.beat);
        self.serve_waits(ctx, options);
        for (token, index) in self.raft.take_confirmed() {
            if let Some(reading) = self.reads.get(&token) {
                self.ready_reads.insert((index.max(reading.after), token));
            } else {
                self.confirm_export(token, index);
            }
        }
        self.answer_reads(ctx);
        if !self.raft.is_leader() {
            self.resign(ctx, options.wait);
        }
        self.name_leader(ctx);
        let leader = self.leader(ctx.me());
        if leader.is_some() && self.asked.is_some() && self.asked != leader {
            self.lose_leader(ctx);
        }
        if leader.is_some() {
            self.leaderless = None;
        } else {
            self.leaderless.get_or_insert(ctx.now() + options.wait);
        }
        if !self.is_awaiting_leader(ctx.now()) && !self.raft.is_handing_over() {
            if leader.is_none() && self.asked.is_some() {
                self.lose_leader(ctx);
            }
            if self.asked.is_none() {
                let numbers: Vec<u64> = self.reads.keys().copied().collect();
                numbers.into_iter().for_each(|number| self.read_later(number));
            }
            // Retry queued requests in order of arrival.
            for asked in core::mem::take(&mut self.waiting).into_values() {
                self.request(ctx, asked, Some(options.patience));
            }
        }
        self.give_up(ctx, options.patience);
        self.give_up_for_space(ctx);
        self.serve_waits(ctx, options);
        if S::State::KNOWS_OWNERS {
            self.report_departures(ctx);
        }
        self.set_alarm(ctx);
        self.maybe_snapshot(ctx, options);
        self.raft.flush(ctx);
    }

    /// Fails the requests that have timed out. A command that timed out may still take effect.
    fn give_up(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, patience: Duration) {
        let reason = "too few members stored the request in time";
        if self.give_up_writes(ctx, patience, reason).is_some() {
            ctx.reached("replica: a leader gives up on a command");
        }
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= patience;
        let is_old = |(_, it): &(&u64, &Reading<S>)| is_over(it.since);
        while let Some((&number, _)) = self.reads.first_key_value().filter(is_old) {
            if let Some(Reading { from, .. }) = self.take_reading(number) {
                self.answer(ctx, from, Err(try_again(NO_ANSWER)));
            }
        }
    }

    /// Sends the state's response. It reflects committed data, so it need not wait for the local
    /// disk.
    fn reply(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        answer: Result<<S::State as State>::Answer, Refusal>,
    ) {
        let answer = answer.map(|answer| Message::Client(S::answer(answer)));
        self.answer(ctx, to, answer);
    }

    /// Cleans up after losing leadership. The next leader may still commit this member's proposals,
    /// so they get `wait` to complete before their outcome is reported as unknown.
    fn resign(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wait: Duration) {
        self.latest.clear();
        let reason = "this leader was replaced before the outcome was known";
        self.give_up_writes(ctx, wait, reason);
        if self.asked == Some(ctx.me()) {
            self.lose_leader(ctx);
        }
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
            replay_end: self.replay_end,
            restored: self.restored,
            digests: None,
            writes: self.writes.clone(),
            latest: self.latest.clone(),
            reads: self.reads.clone(),
            reads_of: self.reads_of.clone(),
            ready_reads: self.ready_reads.clone(),
            handed: self.handed.clone(),
            resent: self.resent.clone(),
            asked: self.asked,
            cut: self.cut,
            count: self.count,
            leaderless: self.leaderless,
            waiting: self.waiting.clone(),
            queues_during_transfer: self.queues_during_transfer,
            name: self.name.clone(),
            shown: self.shown.clone(),
            keeping: self.keeping.clone(),
            full_since: self.full_since,
            tried: self.tried,
            probed: self.probed,
            clock: self.clock,
            clients: self.clients.clone(),
            waits: self.waits.clone(),
            contact: self.contact.clone(),
            shuffled: self.shuffled,
            memory: self.memory.clone(),
            evaluator: Evaluator::new(),
            exports: Exports::new(),
            has_abdicated: false,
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
