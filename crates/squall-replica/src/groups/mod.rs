//! A state that is sharded over many Raft groups. Each group runs on a subset of the members, so
//! capacity grows with the cluster.
//!
//! Every request maps to a slot, and every slot belongs to a [group](Layout). A client can contact
//! any member, which relays requests for groups that it does not host. The request's [`Level`]
//! determines whether it is served by the group's leader or by leaderless quorums.

mod announcements;
mod gather;
mod lanes;
mod layout;
mod level;
mod message;
mod mistake;
mod moves;
mod operations;
mod pending;
mod places;
mod quorums;
mod relay;
mod scan;
mod versions;

use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::{Drain, Vec};
use core::any::Any;
use core::fmt;

use squall_node::{
    ActorId, Arrival, Ctx, Duration, FEATURE_LEVEL, Form, Input, Instant, Nested, Nests, Never,
    Node, Outgoing, Refusal, Sender, Token, View, Wire, code, scan_error,
};
use squall_raft::{Index, Term};

use self::gather::Gathering;
use self::lanes::Lanes;
pub use self::layout::{Layout, SLOTS};
pub use self::level::{Level, Levels};
pub use self::message::{Carried, Message, News};
pub use self::mistake::Mistake;
pub use self::operations::voting_groups;
use self::pending::Pending;
pub use self::places::{Move, Places};
use self::quorums::Quorums;
use self::relay::Relayed;
pub use self::versions::{Access, Exchange, Place, Version, Versioned};
use crate::message::Message as Word;
use crate::node::{Contact, Limit, Options, Replicated};
use crate::record::Forward;
use crate::service::{Ask, Service};

/// Gossip interval.
const NEWS_EVERY: Duration = Duration::from_millis(250);
/// A member that has been silent for this long is considered unreachable.
const SILENCE_MAX: Duration = NEWS_EVERY.times(4);
/// How long a member must have been reachable before leadership is transferred to it.
const SETTLED: Duration = Duration::from_secs(3);
/// The first ID of relayed requests. Local groups use lower IDs, and may still receive a late
/// response after they have moved away.
const FIRST_ASKED: u64 = 1 << 63;
const UNKNOWN_PLACE: &str = "no replica of this key is reachable: try again";

/// A peer that this member has heard from since it started.
#[derive(Clone, Debug)]
struct Other {
    /// The address on which the member serves clients.
    address: String,
    /// When the peer became reachable, and when its last message arrived.
    since: Instant,
    heard: Instant,
}

impl Other {
    fn is_heard(&self, now: Instant) -> bool {
        now.since(self.heard) < SILENCE_MAX
    }

    fn has_settled(&self, now: Instant) -> bool {
        self.is_heard(now) && now.since(self.since) >= SETTLED
    }
}

/// A service whose state is sharded over groups.
pub trait Spread: Service {
    /// Returns the slot of a request, or `None` if it concerns all slots. In that case a write is
    /// applied in every group, and a read covers the groups that the receiving member leads.
    ///
    /// # Errors
    /// Returns a refusal for the client if the request spans several slots.
    fn slot(request: &Self::Message) -> Result<Option<u16>, Refusal>;

    /// Merges the responses of several groups into one.
    fn together(request: &Self::Message, answers: Vec<Self::Message>) -> Self::Message;

    /// Returns a plain success response.
    fn done() -> Self::Message;

    /// Returns the keys that a request accesses.
    fn keys(request: &Self::Message) -> Vec<&[u8]>;

    /// Returns the number of keys in `state`.
    fn keys_count(state: &Self::State) -> usize;

    /// Returns the request as a single-key access, if it can be served without a leader.
    fn access(request: &Self::Message) -> Option<Access<'_>>;

    /// Returns the response to a leaderless request that found the value `found`.
    fn accessed(request: &Self::Message, found: Option<Vec<u8>>) -> Self::Message;

    /// Returns the value and version of `key`.
    fn versioned(state: &Self::State, key: &[u8]) -> Versioned;

    /// Returns the version of `key` without copying its value.
    fn version(state: &Self::State, key: &[u8]) -> Version;

    /// Returns a request that sets `key` to `new`, unless the stored version is the same or newer.
    fn merge(key: &[u8], new: Versioned) -> Self::Message;

    /// If `request` is a page of a scan over all keys, returns the groups that its cursor covers as
    /// a bit set (empty on the first page).
    fn scanned_groups(_request: &Self::Message) -> Option<u64> {
        None
    }

    /// Rewrites a scan request to start again from its first page, covering the given groups.
    fn restart_scan(request: Self::Message, _groups: u64) -> Self::Message {
        request
    }

    /// Returns the request to send to each group for a request that concerns all keys.
    fn for_one_group(request: &Self::Message) -> Self::Message {
        request.clone()
    }

    /// Moves the part of an announcement that the subscribers on every member must receive into a new
    /// one. Only those on the group's leader receive the rest.
    fn split_announcement(_announcement: &mut Self::Message) -> Option<Self::Message> {
        None
    }

    /// Returns whether clients may refer to the member `name` as `so`.
    fn is_called(name: &str, so: &str) -> bool {
        name == so
    }
}

/// The timers of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alarm {
    /// A timer of the given group.
    Group(u16, Token),
    /// The gossip timer.
    News,
}

/// A member that hosts some of the groups of the service `S`.
pub struct Groups<S: Spread> {
    options: Options,
    layout: Layout,
    /// The address on which the member serves clients.
    address: String,
    /// Number of founding members. They come first in the member list.
    founders: usize,
    /// The placement of groups on members.
    places: Places,
    /// The local groups, when each departing one began to leave, and how often each has been opened
    /// in this incarnation.
    kept: BTreeMap<u16, Nested<Replicated<S>>>,
    leaving: BTreeMap<u16, Instant>,
    opened: BTreeMap<u16, u32>,
    /// The requests of this step for each local group, which it is given together.
    inboxes: Vec<Vec<(Sender, Word<S::Message>)>>,
    /// The last entry of each group whose announcement has reached this member.
    announced: BTreeMap<u16, Index>,
    /// When this member last tried to transfer the leadership of each group.
    handed: BTreeMap<u16, Instant>,
    /// The latest known term and leader of each group.
    leaders: BTreeMap<u16, (Term, ActorId)>,
    /// This member's ID, and the names of all members.
    me: ActorId,
    names: BTreeMap<ActorId, String>,
    others: BTreeMap<ActorId, Other>,
    contact: Contact,
    gathering: BTreeMap<u64, Gathering<S::Message>>,
    relayed: BTreeMap<u64, Relayed>,
    lanes: Lanes<S::Message>,
    /// When this member last led each group while that group had keys.
    last_led: BTreeMap<u16, Instant>,
    /// The time of the last periodic check.
    checked: Instant,
    memory_limit: Option<Limit>,
    levels: Levels,
    quorums: Quorums<S::Message>,
    pending: Pending,
    mistake: Option<Mistake>,
    /// The last ID assigned to a request that this member sends or coordinates.
    asked: u64,
    /// The interval at which members leave and rejoin (see [`Options::shuffle`]), and when this
    /// member last considered doing so.
    stir: Option<Duration>,
    last_churn: Instant,
}

impl<S: Spread> Groups<S> {
    /// Creates a member that serves clients on `address`.
    #[must_use]
    pub const fn new(options: Options, layout: Layout, address: String) -> Self {
        Self {
            options,
            layout,
            address,
            founders: usize::MAX,
            places: Places::new_empty(),
            kept: BTreeMap::new(),
            leaving: BTreeMap::new(),
            opened: BTreeMap::new(),
            inboxes: Vec::new(),
            announced: BTreeMap::new(),
            handed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            me: ActorId(0),
            names: BTreeMap::new(),
            others: BTreeMap::new(),
            contact: Contact::new(Instant(0)),
            gathering: BTreeMap::new(),
            relayed: BTreeMap::new(),
            lanes: Lanes::new(),
            last_led: BTreeMap::new(),
            checked: Instant(0),
            memory_limit: None,
            levels: Levels::new(),
            quorums: Quorums::new(),
            pending: Pending::new(),
            mistake: None,
            asked: 0,
            stir: None,
            last_churn: Instant(0),
        }
    }

    /// Makes the `first` members the founders of the cluster; the others join when they start. The
    /// number must be the same on all members and must never change.
    #[must_use]
    pub const fn founded_by(mut self, first: usize) -> Self {
        self.founders = first;
        self
    }

    /// Sets the default levels for requests that do not specify one.
    #[must_use]
    pub fn with_levels(self, levels: Levels) -> Self {
        Self { levels, ..self }
    }

    /// Enables a deliberate bug, to show its effect on clients.
    #[must_use]
    pub fn making(self, mistake: Option<Mistake>) -> Self {
        Self { mistake, ..self }
    }

    fn makes(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let me = ctx.me();
        self.asked = FIRST_ASKED | u64::from(ctx.incarnation()) << 32;
        (self.me, self.contact) = (me, Contact::new(ctx.now()));
        self.stir = self.options.shuffle.take();
        self.inboxes.resize_with(self.layout.groups.into(), Vec::new);
        let name = |&member: &ActorId| (member, ctx.name(member).unwrap_or_default().to_owned());
        self.names = ctx.members().iter().map(name).collect();
        if let Err(why) = self.open_places(ctx).and_then(|()| self.open_pending(ctx)) {
            return ctx.halt(why);
        }
        self.settle(ctx);
        self.tell(ctx);
    }

    /// Returns the default level of a request. Leaderless keys take precedence, because the leader
    /// may not have their latest writes.
    fn level_of(&self, request: &S::Message) -> Level {
        if self.levels.is_empty() {
            return Level::Leader;
        }
        let levels: Vec<Level> = S::keys(request).iter().map(|key| self.levels.of(key)).collect();
        let leaderless = levels.iter().find(|level| matches!(level, Level::Quorums { .. }));
        let common = levels.first().filter(|first| levels.iter().all(|level| level == *first));
        leaderless.or(common).copied().unwrap_or_default()
    }

    /// Routes a client request according to its slot and level.
    fn ask(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        mut request: S::Message,
        level: Level,
    ) {
        if ctx.cluster().level < FEATURE_LEVEL
            && let Err(refusal) = S::adapt_to_level(&mut request, ctx.cluster().level)
        {
            return ctx.refuse(from, refusal.code, refusal.text);
        }
        let slot = match S::slot(&request) {
            Ok(Some(slot)) => slot,
            Ok(None) => {
                self.deliver_inboxes(ctx);
                return self.ask_all(ctx, from, request);
            }
            Err(refusal) => return ctx.refuse(from, refusal.code, refusal.text),
        };
        let group = self.layout.group(slot);
        if let Level::Quorums { read, write } = level
            && !S::keys(&request).is_empty()
        {
            self.deliver_inboxes(ctx);
            return self.ask_quorums(ctx, (from, request), group, (read, write));
        }
        self.ask_in_order(ctx, group, (from, request, level));
    }

    /// Passes a request to this member's replica of the group, or to a member that has one.
    fn dispatch(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        (from, request, level): (Sender, S::Message, Level),
    ) {
        let word = match level {
            Level::Stale if matches!(S::ask(&request), Ok(Ask::Read(_))) => Word::Anyway(request),
            Level::Async if S::answer_in_advance(&request).is_some() => {
                Word::Proxy(Forward { is_async: true, ..Self::signed(ctx, from, request) })
            }
            _ => Word::Client(request),
        };
        if self.has_requests_for(group) || self.own(group).is_some() {
            return self.inboxes[usize::from(group)].push((from, word));
        }
        let Word::Client(request) = word else {
            return self.relay_message(ctx, from, group, (&word, level == Level::Async));
        };
        // Blocking requests are not relayed: the other member would not notice if the client
        // disconnected.
        if matches!(S::ask(&request), Ok(Ask::Wait { .. } | Ask::Follow { .. })) {
            return self.redirect(ctx, from, &request);
        }
        let request = Self::signed(ctx, from, request);
        self.relay(ctx, from, group, request);
    }

    /// Returns whether this step has already routed a request to the local replica of `group`.
    fn has_requests_for(&self, group: u16) -> bool {
        !self.inboxes[usize::from(group)].is_empty()
    }

    /// Gives each local group its requests, in one step.
    fn deliver_inboxes(&mut self, ctx: &mut Ctx<'_, Self>) {
        for (group, inbox) in (0..).zip(&mut self.inboxes).filter(|(_, inbox)| !inbox.is_empty()) {
            let replica = self.kept.get_mut(&group).expect("only local groups are given requests");
            ctx.batch_inner(replica, inbox.drain(..));
        }
    }

    /// Does the work that the inputs of this step have unblocked.
    fn end_step(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.deliver_inboxes(ctx);
        self.count_own(ctx);
        if !self.gathering.is_empty() {
            self.gather(ctx);
        }
        self.release_held(ctx);
        self.deliver_inboxes(ctx);
        self.deliver_announcements(ctx);
    }

    /// Redirects a blocking request to the leader of its key.
    fn redirect(&self, ctx: &mut Ctx<'_, Self>, from: Sender, request: &S::Message) {
        let moved = S::slot(request).ok().flatten().and_then(|slot| self.elsewhere(slot));
        let text = moved.unwrap_or_else(|| UNKNOWN_PLACE.to_owned());
        ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, text);
    }

    /// Redirects the clients that are blocked in a group which has moved away. With `all`, also
    /// ends the requests whose outcome is still unknown.
    fn redirect_blocked(&mut self, ctx: &mut Ctx<'_, Self>, group: u16, all: bool) {
        let Some(kept) = self.kept.get_mut(&group) else { return };
        for (from, request, is_unsure) in kept.node_mut().take_blocked(all) {
            if is_unsure {
                ctx.refuse(from, code::TIMEOUT, "the key has moved to other members");
            } else {
                self.redirect(ctx, from, &request);
            }
        }
    }

    /// Returns whether `member` is this member or was heard from recently.
    fn reaches(&self, member: ActorId, now: Instant) -> bool {
        member == self.me || self.others.get(&member).is_some_and(|other| other.is_heard(now))
    }

    /// Returns whether this member can reach at most half of a group's voters.
    fn is_cut_off(&self, group: u16, now: Instant) -> bool {
        self.places.members(group).is_none_or(|members| {
            let reached = members.voters.iter().filter(|voter| self.reaches(**voter, now));
            2 * reached.count() <= members.voters.len()
        })
    }

    /// Returns whether a stale read may be served. A replica must have replayed its log first, or
    /// it would report existing keys as missing.
    fn may_be_stale(&self, group: u16, now: Instant) -> bool {
        let members = self.places.members(group);
        members.is_some_and(|members| self.contact.is_cut_off(self.me, &members.voters, now))
            && self.kept.get(&group).is_none_or(|kept| kept.node().has_replayed())
    }

    /// Sends gossip to all peers.
    fn tell(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.arm(NEWS_EVERY, Alarm::News);
        let leaders = self.leaders.iter().map(|(group, (term, leader))| (*group, *term, *leader));
        let (address, leaders) = (self.address.clone(), leaders.collect());
        let news = News { address, leaders, places: self.places.clone() };
        for peer in ctx.peers() {
            ctx.send_early(peer, &Message::News(news.clone()));
        }
    }

    fn learn(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, news: News) {
        let now = ctx.now();
        let before = self.others.get(&from).filter(|other| other.is_heard(now));
        let since = before.map_or(now, |other| other.since);
        self.contact.hear(from, now);
        self.others.insert(from, Other { address: news.address, since, heard: now });
        for (group, term, leader) in news.leaders {
            self.record_leader(group, term, leader);
        }
        if self.places.learn(&news.places) {
            self.settle(ctx);
        }
    }

    /// Returns whether this member is a voter in `group`, as opposed to a learner or a former
    /// member.
    fn votes_in(&self, group: u16) -> bool {
        self.places.members(group).is_some_and(|members| members.is_voter(self.me))
    }

    /// Returns the local replica of `group`, if it may serve this member's clients.
    fn own(&mut self, group: u16) -> Option<&mut Nested<Replicated<S>>> {
        if self.votes_in(group) { self.kept.get_mut(&group) } else { None }
    }

    fn record_leader(&mut self, group: u16, term: Term, leader: ActorId) {
        let known = self.leaders.entry(group).or_insert((term, leader));
        if term > known.0 {
            *known = (term, leader);
        }
    }

    /// Returns this member's role in each group as one letter: `L` for leader, `c` for another
    /// replica, `-` for none.
    fn shown_places(&self) -> String {
        let letter = |group: u16| match self.kept.get(&group) {
            Some(kept) if is_led_by(kept, self.me) => 'L',
            Some(_) if !self.leaving.contains_key(&group) => 'c',
            _ => '-',
        };
        (0..self.layout.groups).map(letter).collect()
    }

    /// Returns one line per known member: its name, its client address and the slots that it leads.
    fn cluster(&self) -> String {
        // A member that has left and hosts no more groups is omitted, and may shut down.
        let belongs = |(member, _): &(&ActorId, &String)| {
            self.places.is_present(**member) || !self.places.kept_by(**member).is_empty()
        };
        let line = |(member, name): (&ActorId, &String)| {
            let address = match self.others.get(member) {
                Some(other) => &other.address,
                None if *member == self.me => &self.address,
                None => return String::new(),
            };
            let led = (0..self.layout.groups).filter(|group| self.leader(*group) == Some(*member));
            let slots = led.map(|group| {
                let slots = self.layout.slots(group);
                format!(" {}-{}", slots.start(), slots.end())
            });
            format!("{name} {address}{}\n", slots.collect::<String>())
        };
        self.names.iter().filter(belongs).map(line).collect()
    }

    /// Returns the latest known leader of `group`.
    fn leader(&self, group: u16) -> Option<ActorId> {
        let own = self.kept.get(&group).and_then(|kept| kept.node().leader());
        let (_, leader) = own.max(self.leaders.get(&group).copied())?;
        Some(leader)
    }

    /// Updates the known leaders and placement from the local groups.
    fn look(&mut self, ctx: &mut Ctx<'_, Self>) {
        let led =
            self.kept.iter().filter_map(|(group, kept)| Some((*group, kept.node().leader()?)));
        for (group, (term, leader)) in led.collect::<Vec<_>>() {
            self.record_leader(group, term, leader);
        }
        let mut is_news = false;
        for (group, kept) in &self.kept {
            if let Some((at, members)) = kept.node().members() {
                is_news |= self.places.hear(*group, at, members);
            }
        }
        if is_news {
            self.settle(ctx);
        }
    }
}

/// Returns whether the local replica `kept` considers `member` its leader.
fn is_led_by<S: Spread>(kept: &Nested<Replicated<S>>, member: ActorId) -> bool {
    kept.node().leader().is_some_and(|(_, leader)| leader == member)
}

/// Decodes a group's response.
fn read<M: Wire>(name: &str, form: Form, body: &[u8]) -> Result<M, Refusal> {
    if name == "error" {
        return Err(scan_error(body));
    }
    M::decode(name, form, body)
        .map_err(|error| Refusal { code: code::CRASH, text: format!("{name}: {error}") })
}

impl<S: Spread> Node for Groups<S> {
    type Message = Message<S::Message>;
    type Timer = Alarm;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body: Message::Client(request) } => {
                let level = self.level_of(&request);
                self.ask(ctx, from, request, level);
            }
            Input::Message { from, body: Message::Anyway(question) } => {
                let group = S::slot(&question).ok().flatten().map(|slot| self.layout.group(slot));
                let is_cut_off = group.is_some_and(|group| self.may_be_stale(group, ctx.now()));
                let level = if is_cut_off { Level::Stale } else { self.level_of(&question) };
                self.ask(ctx, from, question, level);
            }
            Input::Message { from, body: Message::At(level, request) } => {
                self.ask(ctx, from, request, level);
            }
            Input::Message { from, body: Message::Exchange { number, step } } => {
                self.exchange(ctx, from.actor, number, step);
            }
            Input::Message { body: Message::Within { group, word }, .. }
                if word.name == announcements::NAME =>
            {
                self.receive_announcement(ctx, group, &word.body);
            }
            Input::Message { from, body: Message::Within { group, word } } => {
                // This is the response to a relayed request, even if its group is still (or again)
                // hosted here.
                if word.in_reply_to.is_some_and(|number| number >= FIRST_ASKED) {
                    return self.answered(ctx, &word);
                }
                let Some(kept) = self.kept.get_mut(&group) else { return };
                let Carried { msg_id, in_reply_to, form, .. } = word;
                let (from, name, body) = (from.actor, &*word.name, &word.body[..]);
                let arrival = Arrival { from, msg_id, in_reply_to, name, form, body };
                ctx.hear_inner(kept, arrival);
            }
            Input::Message { from, body: Message::News(news) } => {
                self.learn(ctx, from.actor, news);
            }
            Input::Message { from, body: Message::Seat { whom, joins } } => {
                self.seat(ctx, from, &whom, joins);
            }
            Input::Timer(Alarm::Group(group, token)) => {
                if let Some(kept) = self.kept.get_mut(&group) {
                    ctx.ring_inner(kept, token);
                }
            }
            Input::Timer(Alarm::News) => {
                self.checked = ctx.now();
                self.follow_member_list(ctx);
                self.look(ctx);
                self.note_led_groups(ctx.now());
                self.stir(ctx);
                self.rebalance(ctx);
                self.let_go(ctx);
                self.tell(ctx);
                self.retry_relayed(ctx, None);
                self.retry_quorums(ctx);
                self.flush_pending(ctx);
                self.gather(ctx);
            }
            Input::Synced(_) => self.kept.values_mut().for_each(|group| ctx.sync_inner(group)),
            Input::PeerGone { peer, hint } => {
                self.kept.values_mut().for_each(|group| ctx.miss_inner(group, peer, hint));
                self.retry_relayed(ctx, Some(peer));
            }
            Input::Stop => self.kept.values_mut().for_each(|group| ctx.stop_inner(group)),
            Input::Reply { .. } | Input::Quorum { .. } | Input::Disk(_) => {}
        }
        self.end_step(ctx);
    }

    fn handle_batch(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        messages: Drain<'_, (Sender, Self::Message)>,
    ) {
        for (from, body) in messages {
            if let Message::Client(request) = body {
                let level = self.level_of(&request);
                self.ask(ctx, from, request, level);
            } else {
                self.deliver_inboxes(ctx);
                self.handle(ctx, Input::Message { from, body });
            }
        }
        self.end_step(ctx);
    }

    fn control(&mut self, ctx: &mut Ctx<'_, Self>, request: &mut dyn Any) {
        if let Some(control) = request.downcast_mut() {
            self.operate(ctx, control);
        } else if let Some(inspection) = request.downcast_mut() {
            self.inspect(ctx, inspection);
        }
    }

    fn limit_memory(&mut self, bytes: usize) {
        let limit = Limit::new(bytes);
        for kept in self.kept.values_mut() {
            kept.node_mut().share_memory_limit(limit.clone());
        }
        self.memory_limit = Some(limit);
    }

    fn view(&self, out: &mut View) {
        let led = self.kept.values().filter(|kept| is_led_by(kept, self.me)).count();
        out.set("leads", format!("{led} of {}", self.layout.groups));
        let copies = self.kept.keys().filter(|group| !self.leaving.contains_key(group)).count();
        out.set("copies", copies as u64);
        out.set("places", self.shown_places());
        if !self.address.is_empty() {
            out.set("groups", u64::from(self.layout.groups));
            out.set("groups_led", led as u64);
            out.set("pending", self.pending.len() as u64);
            let count = |group: u16| self.state_of(group, false).map_or(0, S::keys_count);
            let counts: Vec<_> = (0..self.layout.groups).map(count).collect();
            out.set("keys", counts.iter().sum::<usize>() as u64);
            let counts: Vec<_> = counts.iter().map(|count| format!("{count}")).collect();
            out.set("keys_by_group", counts.join(" "));
            let recovering = self.kept.values().filter(|kept| kept.node().is_recovering()).count();
            let knows_nothing = self.options.recovers && self.kept.is_empty();
            if recovering > 0 || knows_nothing {
                out.set("recovering", recovering.max(1) as u64);
            }
            out.set("cluster", self.cluster());
            let silent = self.names.iter().filter(|(id, _)| !self.reaches(**id, self.checked));
            out.set("unreachable", silent.map(|(_, name)| &**name).collect::<Vec<_>>().join(" "));
            let is_down = |group: &u16| self.is_cut_off(*group, self.checked);
            out.set(
                "groups_without_majority",
                (0..self.layout.groups).filter(is_down).count() as u64,
            );
        }
    }
}

impl<S: Spread> Nests for Groups<S> {
    fn timer(number: u16, token: Token) -> Alarm {
        Alarm::Group(number, token)
    }

    fn between(group: u16, message: &Outgoing) -> Message<S::Message> {
        Message::Within { group, word: message.into() }
    }
}

impl<S: Spread> Clone for Groups<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        Self {
            options: self.options.clone(),
            layout: self.layout,
            address: self.address.clone(),
            founders: self.founders,
            places: self.places.clone(),
            kept: self.kept.clone(),
            leaving: self.leaving.clone(),
            opened: self.opened.clone(),
            inboxes: self.inboxes.clone(),
            announced: self.announced.clone(),
            handed: self.handed.clone(),
            leaders: self.leaders.clone(),
            me: self.me,
            names: self.names.clone(),
            others: self.others.clone(),
            contact: self.contact.clone(),
            gathering: self.gathering.clone(),
            relayed: self.relayed.clone(),
            lanes: self.lanes.clone(),
            last_led: self.last_led.clone(),
            checked: self.checked,
            memory_limit: self.memory_limit.clone(),
            levels: self.levels.clone(),
            quorums: self.quorums.clone(),
            pending: self.pending.clone(),
            mistake: self.mistake,
            asked: self.asked,
            stir: self.stir,
            last_churn: self.last_churn,
        }
    }
}

impl<S: Spread> fmt::Debug for Groups<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Groups").field("layout", &self.layout).finish_non_exhaustive()
    }
}
