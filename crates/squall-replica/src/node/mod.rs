//! The node: requests in, answers out, and a member of the group in between.

mod clients;
mod clock;
mod contact;
mod handed;
mod keeping;
mod memory;
mod order;
mod reads;
mod space;
mod waits;
mod writes;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use squall_node::{
    ActorId, Ctx, Duration, Input, Instant, Node, PeerHint, Refusal, Sender, View, WireError, code,
    hash_text,
};
use squall_raft::{Config, Entry, EntryId, Index, Kind, Members, Raft, Term};

use self::clients::Clients;
pub(crate) use self::clients::name as name_of_client;
pub use self::clock::Alarm;
use self::clock::Clock;
pub(crate) use self::contact::Contact;
use self::handed::{NO_ANSWER, Waiting, try_again};
use self::keeping::Keeping;
pub(crate) use self::memory::Limit;
use self::memory::Memory;
pub use self::memory::OUT_OF_MEMORY;
use self::reads::Reading;
pub use self::space::is_disk_full;
use self::waits::Waits;
pub use self::waits::{TOPICS_MAX, WAIT_MAX, WAITS_MAX};
use self::writes::Writing;
use crate::message::{Message, Wish};
use crate::record::{Departure, Event, Forward, Record, RequestId, Turn};
use crate::service::{Ask, Service};
use crate::sessions::{Outcome, Sessions, unknown};
use crate::state::{Owner, State};

/// So many bytes of entries are read at once to be applied.
const APPLY_BYTES: usize = 1 << 20;

/// See [`Options::shuffle`].
pub const SHUFFLES: u64 = 10;

/// How the node behaves. All members have the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// Times and sizes of the group.
    pub raft: Config,
    /// After so many entries the state is kept, and the entries may go. A large state waits for as
    /// many again for each 8 MiB that it has. Usual: 100,000.
    pub snapshot_entries: u64,
    /// Or after entries of so many bytes, or as many as the state had the last time, whichever is
    /// more. Usual: 64 MiB.
    pub snapshot_bytes: u64,
    /// Whether this member takes the place of one whose disk was lost; see [`Raft::recover`].
    /// Usual: `false`.
    pub recovers: bool,
    /// So often the leader draws anew who votes, and who only learns, until the group is
    /// [`SHUFFLES`] times as old: for tests of what happens then. Usual: `None`.
    pub shuffle: Option<Duration>,
    /// How long a request waits: a leader's own for the other members, and one that was handed to
    /// the leader for its answer, as long as it leads. After this nobody knows what has become of
    /// it. Usual: 10 s.
    pub patience: Duration,
    /// And how long a request waits for a leader when the group has just lost its own, or this
    /// member was too busy to hear it. Usual: not at all. It is refused, and the client may ask
    /// elsewhere.
    pub wait: Duration,
    /// Whether the network never repeats a message, as TCP. Then a leader that has refused a
    /// command has not taken another copy of it. Usual: `false`.
    pub is_once: bool,
}

impl Options {
    /// The usual values.
    #[must_use]
    pub const fn usual() -> Self {
        Self {
            raft: Config::usual(),
            snapshot_entries: 100_000,
            snapshot_bytes: 64 << 20,
            recovers: false,
            shuffle: None,
            patience: Duration::from_secs(10),
            wait: Duration(0),
            is_once: false,
        }
    }

    /// The values for members that answer each other within a few ms, and whose network repeats
    /// nothing. `recovers`: the disk that this one had is lost.
    #[must_use]
    pub const fn local(recovers: bool) -> Self {
        let raft = Config {
            beat: Duration::from_millis(50),
            election: Duration::from_millis(400),
            // As long as its followers wait before they elect another leader.
            lonely: Duration::from_millis(400),
            ..Config::usual()
        };
        // An election takes less, but for bad luck.
        let wait = Duration::from_millis(900);
        Self { raft, recovers, wait, is_once: true, ..Self::usual() }
    }
}

/// The number of a request that the leader was asked about.
#[derive(Clone, Copy, Debug)]
pub struct Pending(u64);

/// A member of a group that keeps the state of `S`.
pub struct Replicated<S: Service> {
    options: Options,
    /// The state at the beginning of everything.
    initial: fn() -> S::State,
    /// Who takes part at the beginning. `None`: all members.
    founders: Option<Members>,
    /// Whether it announces also while it does not lead.
    announces_always: bool,
    /// Whether it serves stale reads only while it is cut off.
    guards_stale_reads: bool,
    memory_limit: Option<Limit>,
    /// `None` until everything that the disk holds is durable.
    group: Option<Group<S>>,
}

/// What a member knows once it takes part.
///
/// - `applied` ≤ what is committed; `state` is that after `applied`.
/// - `writes` has commands that this member answers as leader.
/// - `handed` has clients whose commands `asked` is to answer, and `reads` wait for its word, too:
///   a leader, this member or another one. `None`: it was lost, and reads wait for the next one.
struct Group<S: Service> {
    raft: Raft,
    state: Sessions<S::State>,
    applied: Index,
    /// Up to here a former life may have applied entries.
    replay_end: Index,
    writes: BTreeMap<Index, Writing>,
    /// The last command of each client that has one under way, by a number for its name: what it
    /// asks next must see that.
    latest: BTreeMap<u64, Index>,
    /// Reads by their number, and by who asks. Once it is known which entry they must see they are
    /// ripe, and wait until it is applied.
    reads: BTreeMap<u64, Reading<S>>,
    reads_of: BTreeSet<(u64, u64, u64)>,
    ripe: BTreeSet<(Index, u64)>,
    handed: BTreeMap<u64, Waiting<S>>,
    asked: Option<ActorId>,
    /// When the connection to the leader has broken. It counts again once it has been heard.
    cut: Option<Instant>,
    /// Numbers of reads, and of what was handed on.
    count: u64,
    /// Until when it waits for a leader, if it knows none, and what clients have asked since then.
    leaderless: Option<Instant>,
    waiting: BTreeMap<u64, Waiting<S>>,
    /// Whether clients wait, too, while this leader hands over.
    waits_for_heirs: bool,
    /// What this member is called.
    name: String,
    /// Who leads, with its name, as this member shows it.
    shown: (Option<ActorId>, String),
    keeping: Keeping<S>,
    /// Since when the leader has had no space on its disk.
    full_since: Option<Instant>,
    /// When a command was last tried although the disk was full.
    tried: Instant,
    /// When a tick was last written to look for space.
    probed: Instant,
    clock: Clock,
    clients: Clients,
    waits: Waits<S>,
    /// When the leader has shuffled the members last.
    shuffled: Instant,
    memory: Option<Memory>,
    /// Kept only if stale reads depend on it.
    contact: Option<Contact>,
}

impl<S: Service> Replicated<S> {
    /// The node.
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

    /// The same with another state at the beginning: to see what becomes of one that leaves out a
    /// rule. All members of a group have the same.
    #[must_use]
    pub const fn beginning_with(mut self, initial: fn() -> S::State) -> Self {
        self.initial = initial;
        self
    }

    /// The same, begun by these members only. All members of a group have the same, and keep it:
    /// who takes part later is in the log.
    #[must_use]
    pub fn founded_by(mut self, founders: Members) -> Self {
        self.founders = Some(founders);
        self
    }

    /// The same, where only the leader makes the [announcements](State::announcement) of the state.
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

    /// The state as this member has it, which may be old. `None` while it has none to show.
    #[must_use]
    pub fn state(&self) -> Option<&S::State> {
        let group = self.group.as_ref()?;
        (!group.raft.is_recovering() && !group.keeping.is_reading()).then_some(&group.state.state)
    }

    /// Whether its state is at least as new as it was in any former life.
    #[must_use]
    pub fn has_replayed(&self) -> bool {
        self.group.as_ref().is_some_and(|group| group.applied >= group.replay_end)
    }

    /// Who takes part, and which entry has said so; `None` while that changes, or is not known.
    #[must_use]
    pub fn members(&self) -> Option<(Index, &Members)> {
        self.group.as_ref()?.raft.settled_members()
    }

    /// Whether it has lost its disk, and does not count yet.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.group.as_ref().map_or(self.options.recovers, |group| group.raft.is_recovering())
    }

    /// Who leads, as far as this member knows, and in which term.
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

    /// Does what an input has made possible, and announces what that has changed.
    fn end_step(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(group) = &mut self.group else { return };
        if let Some(every) = self.options.shuffle {
            group.shuffle(ctx, every);
        }
        let is_replaying = group.applied < group.replay_end;
        group.go_on(ctx, &self.options);
        if is_replaying {
            // A new leader may have removed entries that were never committed.
            group.replay_end = group.replay_end.min(group.raft.status().last.index);
        }
        if let Some(news) = group.state.state.announcement()
            && !is_replaying
            && (self.announces_always || group.raft.is_leader())
        {
            ctx.announce(&Message::Client(S::answer(news)));
        }
    }

    /// Takes part from now on: everything on the disk is durable.
    fn open(&mut self, ctx: &mut Ctx<'_, Self>) {
        let all = || Members::voting(ctx.members());
        let members = self.founders.clone().unwrap_or_else(all);
        let me = ctx.me();
        let raft = Raft::open(ctx, me, self.options.raft.clone(), &members);
        let mut raft = match raft {
            Ok(raft) => raft,
            Err(error) => return ctx.halt(format!("the disk cannot be used: {error}")),
        };
        if self.options.recovers {
            raft.recover(ctx);
        }
        let mut group = Group {
            replay_end: raft.status().last.index,
            raft,
            state: Sessions::new((self.initial)(), self.options.raft.without),
            applied: Index::ZERO,
            writes: BTreeMap::new(),
            latest: BTreeMap::new(),
            reads: BTreeMap::new(),
            reads_of: BTreeSet::new(),
            ripe: BTreeSet::new(),
            handed: BTreeMap::new(),
            asked: None,
            cut: None,
            count: 0,
            leaderless: Some(ctx.now() + self.options.wait),
            waiting: BTreeMap::new(),
            waits_for_heirs: self.options.wait > Duration(0),
            name: ctx.name(me).unwrap_or_default().into(),
            shown: (None, String::new()),
            keeping: Keeping::new(ctx.now()),
            full_since: None,
            tried: ctx.now(),
            probed: ctx.now(),
            clock: Clock::new(ctx.now(), S::State::HAS_DEADLINES),
            clients: Clients::new(ctx.incarnation(), ctx.now()),
            waits: Waits::new(),
            contact: self.guards_stale_reads.then(|| Contact::new(ctx.now())),
            shuffled: ctx.now(),
            memory: self.memory_limit.clone().map(Memory::new),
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
                // What a former life has not synced must not be built upon yet.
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
            // A client asks, here or at another member.
            Input::Message { from, body: Message::Client(request) } => {
                let forward = group.hear_client(ctx, from, request);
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
            // The leader has answered.
            Input::Reply { pending: Pending(number), outcome } => {
                group.answered(ctx, number, outcome, self.options.is_once);
            }
            // It is said as an answer only.
            Input::Message { body: Message::ReadIndex { .. } | Message::Elsewhere, .. } => {}
            // The group's own business.
            Input::Message { from, body: Message::Member(message) } => {
                if S::State::KNOWS_OWNERS {
                    group.hear(from.actor, ctx.now());
                }
                group.contact.iter_mut().for_each(|it| it.hear(from.actor, ctx.now()));
                let input = squall_raft::Input::Message { from: from.actor, message };
                group.raft.step(ctx, input);
            }
            Input::Timer(Alarm::Piece) => group.read_more(ctx, self.options.raft.append_bytes),
            Input::Timer(Alarm::Raft(timer)) => {
                group.raft.step(ctx, squall_raft::Input::Timer(timer));
            }
            // What is due is found below.
            Input::Timer(Alarm::Due) => group.clock.has_rung(),
            Input::Synced(upto) => {
                group.raft.step(ctx, squall_raft::Input::Synced(upto));
            }
            Input::Message { body: Message::Time { term, time_ms }, .. } => {
                group.clock.hear(term, time_ms);
            }
            Input::PeerGone { peer, hint: PeerHint::Refused } if !ctx.members().contains(&peer) => {
                group.waits.expire(peer, ctx.now());
            }
            // Clients have left, here or at another member.
            Input::PeerGone { peer, hint } if !ctx.members().contains(&peer) => {
                group.client_gone(ctx, peer, hint);
            }
            Input::Message { body: Message::Departure(departure), .. } => {
                group.write_down(ctx, departure);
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
    /// Notes who has asked, and when.
    fn hear_client(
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

    /// The connection to another member has broken.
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

    /// Serves a request as leader, or asks the leader: once, and then waits for so long. Without
    /// `patience` it comes from another member, which has asked here already.
    fn request(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        asked: Waiting<S>,
        patience: Option<Duration>,
    ) {
        let (from, since) = (asked.from, asked.since);
        if patience.is_some_and(|patience| ctx.now().since(since) >= patience) {
            return self.answer(ctx, from, Err(try_again(NO_ANSWER)));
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

    /// Does what is good for all groups, if it can be done now. Else it is wished for again.
    fn grant(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, wish: &Wish) {
        let is_done = match wish {
            Wish::HandOver(heir) => self.raft.transfer(ctx, Some(*heir)).is_ok(),
            Wish::Members(members) => self.raft.change_members(ctx, members).is_ok(),
        };
        if is_done {
            ctx.reached("replica: a leader does what is good for all groups");
        }
    }

    fn wait_for_leader(&mut self, asked: Waiting<S>) {
        self.count += 1;
        self.waiting.insert(self.count, asked);
    }

    /// Draws who votes from now on, and who only learns: one member changes, or all may.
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
        // Who lacks entries, or is too early, tries again later.
        let target = Members { learners, ..Members::voting(&voters) };
        self.raft.change_members(ctx, &target).ok();
    }

    /// Does what has become possible.
    fn go_on(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, options: &Options) {
        if self.raft.take_replaced() {
            self.restore(ctx, options.raft.append_bytes);
        }
        self.run_clock(ctx.now());
        if self.applied < self.raft.commit() && !self.keeping.is_reading() {
            self.apply(ctx);
            self.touch(ctx);
        }
        if let Some(memory) = &mut self.memory {
            memory.update(self.applied, self.state.state.bytes());
        }
        self.maybe_tick(ctx, options.raft.beat);
        self.serve_waits(ctx, options);
        for (token, index) in self.raft.take_confirmed() {
            if let Some(reading) = self.reads.get(&token) {
                self.ripe.insert((index.max(reading.after), token));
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
        if !self.may_hear_soon(ctx.now()) && !self.raft.is_handing_over() {
            if leader.is_none() && self.asked.is_some() {
                self.lose_leader(ctx);
            }
            if self.asked.is_none() {
                let numbers: Vec<u64> = self.reads.keys().copied().collect();
                numbers.into_iter().for_each(|number| self.read_later(number));
            }
            // In the order in which they have come.
            for asked in core::mem::take(&mut self.waiting).into_values() {
                self.request(ctx, asked, Some(options.patience));
            }
        }
        self.give_up(ctx, options.patience);
        self.give_up_for_space(ctx);
        self.serve_waits(ctx, options);
        if S::State::KNOWS_OWNERS {
            self.tell_departures(ctx);
        }
        self.set_alarm(ctx);
        self.maybe_keep(ctx, options);
        self.raft.flush(ctx);
    }

    /// Nobody waits for ever: what has had its time is answered, if only that it had. A command may
    /// take effect all the same.
    fn give_up(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, patience: Duration) {
        let reason = "too few members have stored it in time";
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

    /// Applies what is committed, in order, and tells those who wait for it. After many entries, as
    /// a restart leaves them, others have their turn first.
    fn apply(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let next = self.applied.next();
        let entries = match self.raft.entries(ctx, next, APPLY_BYTES) {
            Ok(entries) => entries,
            Err(error) => return ctx.halt(format!("entry {}: {error}", next.0)),
        };
        for entry in entries {
            entry.claim_applied(ctx);
            if let Err(error) = self.apply_one(ctx, &entry) {
                return ctx.halt(format!("entry {} is no command: {error}", entry.id.index.0));
            }
            self.applied = entry.id.index;
            self.keeping.fresh_bytes += entry.data.len() as u64;
        }
        self.raft.applied(self.applied);
        if self.applied < self.raft.commit() {
            ctx.arm(Duration::ZERO, Alarm::Piece);
        }
    }

    fn apply_one(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        entry: &Entry,
    ) -> Result<(), WireError> {
        let writing = self.writes.remove(&entry.id.index);
        let outcome = match entry.kind {
            Kind::Command => {
                let record = Record::decode(&entry.data)?;
                if let Event::Command { id, .. } = &record.event {
                    let client = hash_text(&id.owner.client);
                    self.answer_before(ctx, client, id.number.unwrap_or(0));
                    if self.latest.get(&client) == Some(&entry.id.index) {
                        self.latest.remove(&client);
                    }
                } else if let Event::Departure(Departure::Client { owner, .. }) = &record.event {
                    self.has_left(owner);
                }
                let outcome = self.state.apply(entry.id.index, &record);
                self.set_clock(ctx.now());
                outcome
            }
            Kind::Noop | Kind::Members => Outcome::Old,
        };
        let Some(Writing { placed, from, .. }) = writing else { return Ok(()) };
        // Another entry stands where the request was put: it never will take effect.
        if placed != entry.id {
            self.has_lost_its_place(ctx, from);
            return Ok(());
        }
        let answer = match outcome {
            Outcome::First(answer) => answer,
            Outcome::Again(answer) => {
                ctx.reached("replica: a request comes again and gets its first answer");
                answer
            }
            Outcome::Old => Err(unknown("the client has asked for something else since")),
        };
        self.reply(ctx, from, answer);
        Ok(())
    }

    /// The state answers. What it says is committed: it need not wait for this node's disk.
    fn reply(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        answer: Result<<S::State as State>::Answer, Refusal>,
    ) {
        let answer = answer.map(|answer| Message::Client(S::answer(answer)));
        self.answer(ctx, to, answer);
    }

    /// This member does not lead. What was asked of it as leader may still be committed by the next
    /// one, which is waited for as for a leader. After that nobody knows the outcome.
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
            writes: self.writes.clone(),
            latest: self.latest.clone(),
            reads: self.reads.clone(),
            reads_of: self.reads_of.clone(),
            ripe: self.ripe.clone(),
            handed: self.handed.clone(),
            asked: self.asked,
            cut: self.cut,
            count: self.count,
            leaderless: self.leaderless,
            waiting: self.waiting.clone(),
            waits_for_heirs: self.waits_for_heirs,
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
