//! A state that is spread over many groups, each with some of the members: so it grows with their
//! number.
//!
//! Every request is about a slot, and every slot belongs to a [group](Layout). A client can ask any
//! member, which hands on what it does not keep. The [`Level`] of a request says whether the leader
//! of its group serves it, or the copies without one.

mod gather;
mod lanes;
mod layout;
mod level;
mod message;
mod mistake;
mod moves;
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
use alloc::vec::Vec;
use core::fmt;

use squall_node::{
    ActorId, Arrival, Ctx, Duration, Form, Input, Instant, Nested, Nests, Never, Node, Outgoing,
    Refusal, Sender, Token, View, Wire, code, scan_error,
};
use squall_raft::Term;

use self::gather::Gathering;
use self::lanes::Lanes;
pub use self::layout::{Layout, SLOTS};
pub use self::level::{Level, Levels};
pub use self::message::{Carried, Message, News};
pub use self::mistake::Mistake;
use self::pending::Pending;
pub use self::places::{Move, Places};
use self::quorums::Quorums;
use self::relay::Relayed;
pub use self::versions::{Access, Exchange, Place, Version, Versioned};
use crate::message::Message as Word;
use crate::node::{Contact, Limit, Options, Replicated};
use crate::record::Forward;
use crate::service::{Ask, Service};

/// Members tell each other so often what they know.
const NEWS_EVERY: Duration = Duration::from_millis(250);
/// Whoever has said nothing for so long is not there.
const SILENCE_MAX: Duration = NEWS_EVERY.times(4);
/// Whoever was heard for so long takes over the groups that it should lead.
const SETTLED: Duration = Duration::from_secs(3);
/// Numbers of requests that are handed on begin here: groups of this member have lower ones, and
/// may get a late answer after they have left it.
const FIRST_ASKED: u64 = 1 << 63;
const UNKNOWN_PLACE: &str = "no member that keeps this key can be reached: try again";

/// Another member, as far as it was heard in this life.
#[derive(Clone, Debug)]
struct Other {
    /// Where it serves clients.
    address: String,
    /// Since when it is heard, and when it was heard last.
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

/// A service whose state is spread over groups.
pub trait Spread: Service {
    /// Which slot a request is about. `None`: all that there are. Such a change is made in all
    /// groups, and each member answers such a question for those that it leads.
    ///
    /// # Errors
    /// For the client, if it is about several slots.
    fn slot(request: &Self::Message) -> Result<Option<u16>, Refusal>;

    /// The answers of several groups as one.
    fn together(request: &Self::Message, answers: Vec<Self::Message>) -> Self::Message;

    /// The answer that something was done.
    fn done() -> Self::Message;

    /// The keys that a request names.
    fn keys(request: &Self::Message) -> Vec<&[u8]>;

    /// How many keys a state has.
    fn keys_count(state: &Self::State) -> usize;

    /// What a request does, if it can be done without a leader.
    fn access(request: &Self::Message) -> Option<Access<'_>>;

    /// The answer to such a request, whose key had this value.
    fn accessed(request: &Self::Message, found: Option<Vec<u8>>) -> Self::Message;

    /// What a key has in a state.
    fn versioned(state: &Self::State, key: &[u8]) -> Versioned;

    /// Its version alone, without a copy of the value.
    fn version(state: &Self::State, key: &[u8]) -> Version;

    /// The request that gives a key this, unless it has the same version or a newer one.
    fn merge(key: &[u8], new: Versioned) -> Self::Message;

    /// For one page of a scan over all keys, the groups that its cursor covers, one bit each (none
    /// on the first page). `None` for any other request.
    fn scanned_groups(_request: &Self::Message) -> Option<u64> {
        None
    }

    /// The first page of the same scan, over these groups.
    fn restart_scan(request: Self::Message, _groups: u64) -> Self::Message {
        request
    }

    /// The request that each group gets for a request about all keys.
    fn for_one_group(request: &Self::Message) -> Self::Message {
        request.clone()
    }

    /// Whether clients may call the member of this name so.
    fn is_called(name: &str, so: &str) -> bool {
        name == so
    }
}

/// What a member waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alarm {
    /// Something of this group.
    Group(u16, Token),
    /// The time to tell others what it knows.
    News,
}

/// A member that keeps its part of the state of `S`.
pub struct Groups<S: Spread> {
    options: Options,
    layout: Layout,
    /// Where it serves clients.
    address: String,
    /// With how many members the cluster has begun, the first ones.
    founders: usize,
    /// Who keeps which groups.
    places: Places,
    /// Those that are here, and since when some of them have been leaving. How often each was
    /// opened in this life.
    kept: BTreeMap<u16, Nested<Replicated<S>>>,
    leaving: BTreeMap<u16, Instant>,
    opened: BTreeMap<u16, u32>,
    /// When each of them was last handed over.
    handed: BTreeMap<u16, Instant>,
    /// Who leads each group, as far as it is known.
    leaders: BTreeMap<u16, (Term, ActorId)>,
    /// This member, and what all are called.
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
    /// Numbers of the requests that this member makes or serves itself.
    asked: u64,
    /// See [`Options::shuffle`]: so often members leave and come back, and when this one did.
    stir: Option<Duration>,
    stirred: Instant,
}

impl<S: Spread> Groups<S> {
    /// The node. `address`: where clients reach it.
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
            stirred: Instant(0),
        }
    }

    /// The same in a cluster that the first members have begun. All have the same number, and keep
    /// it. The others join it when they start.
    #[must_use]
    pub const fn founded_by(mut self, first: usize) -> Self {
        self.founders = first;
        self
    }

    /// The same with these levels for requests that name none.
    #[must_use]
    pub fn with_levels(self, levels: Levels) -> Self {
        Self { levels, ..self }
    }

    /// The same with a mistake, to see what clients make of it.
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
        let name = |&member: &ActorId| (member, ctx.name(member).unwrap_or_default().to_owned());
        self.names = ctx.members().iter().map(name).collect();
        if let Err(why) = self.open_places(ctx).and_then(|()| self.open_pending(ctx)) {
            return ctx.halt(why);
        }
        self.settle(ctx);
        self.tell(ctx);
    }

    /// The level of a request that names none. Keys without a leader decide if there are any: no
    /// leader knows their last writes.
    fn level_of(&self, request: &S::Message) -> Level {
        if self.levels.is_empty() {
            return Level::Leader;
        }
        let levels: Vec<Level> = S::keys(request).iter().map(|key| self.levels.of(key)).collect();
        let leaderless = levels.iter().find(|level| matches!(level, Level::Quorums { .. }));
        let common = levels.first().filter(|first| levels.iter().all(|level| level == *first));
        leaderless.or(common).copied().unwrap_or_default()
    }

    /// A client asks.
    fn ask(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, request: S::Message, level: Level) {
        let slot = match S::slot(&request) {
            Ok(Some(slot)) => slot,
            Ok(None) => return self.ask_all(ctx, from, request),
            Err(refusal) => return ctx.refuse(from, refusal.code, refusal.text),
        };
        let group = self.layout.group(slot);
        if let Level::Quorums { read, write } = level
            && !S::keys(&request).is_empty()
        {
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
        if let Some(kept) = self.own(group) {
            return ctx.ask_inner(kept, from, word);
        }
        let Word::Client(request) = word else {
            return self.relay_word(ctx, from, group, (&word, level == Level::Async));
        };
        // Nobody would tell another member that a client who waits has left.
        if matches!(S::ask(&request), Ok(Ask::Wait { .. } | Ask::Follow { .. })) {
            return self.redirect(ctx, from, &request);
        }
        let request = Self::signed(ctx, from, request);
        self.relay(ctx, from, group, request);
    }

    /// Tells a client to send its blocking request to the leader of its key.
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

    /// Whether this member has recently heard from a member, or is that member.
    fn reaches(&self, member: ActorId, now: Instant) -> bool {
        member == self.me || self.others.get(&member).is_some_and(|other| other.is_heard(now))
    }

    /// Whether this member reaches at most half of a group's voters.
    fn is_cut_off(&self, group: u16, now: Instant) -> bool {
        self.places.members(group).is_none_or(|members| {
            let reached = members.voters.iter().filter(|voter| self.reaches(**voter, now));
            2 * reached.count() <= members.voters.len()
        })
    }

    /// Whether a read that accepts an old answer gets one. A replica that has not replayed its log
    /// would report existing keys as missing.
    fn may_be_stale(&self, group: u16, now: Instant) -> bool {
        let members = self.places.members(group);
        members.is_some_and(|members| self.contact.is_cut_off(self.me, &members.voters, now))
            && self.kept.get(&group).is_none_or(|kept| kept.node().has_replayed())
    }

    /// Tells the others what this member knows.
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
            self.hear_leader(group, term, leader);
        }
        if self.places.learn(&news.places) {
            self.settle(ctx);
        }
    }

    /// Whether this member has a say in a group, and not only learns or is about to leave.
    fn votes_in(&self, group: u16) -> bool {
        self.places.members(group).is_some_and(|members| members.is_voter(self.me))
    }

    /// The group, if it serves clients of this member itself.
    fn own(&mut self, group: u16) -> Option<&mut Nested<Replicated<S>>> {
        if self.votes_in(group) { self.kept.get_mut(&group) } else { None }
    }

    fn hear_leader(&mut self, group: u16, term: Term, leader: ActorId) {
        let known = self.leaders.entry(group).or_insert((term, leader));
        if term > known.0 {
            *known = (term, leader);
        }
    }

    /// What this member has of each group, a letter each: `L` if it leads it, `c` for a copy, `-`
    /// for nothing.
    fn shown_places(&self) -> String {
        let letter = |group: u16| match self.kept.get(&group) {
            Some(kept) if is_led_by(kept, self.me) => 'L',
            Some(_) if !self.leaving.contains_key(&group) => 'c',
            _ => '-',
        };
        (0..self.layout.groups).map(letter).collect()
    }

    /// All members that are known, in a line each: its name, where it serves clients, and the slots
    /// that it leads.
    fn cluster(&self) -> String {
        // Who has left, and has nothing to keep any more, may end.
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

    /// Who leads a group, as far as this member knows.
    fn leader(&self, group: u16) -> Option<ActorId> {
        let own = self.kept.get(&group).and_then(|kept| kept.node().leader());
        let (_, leader) = own.max(self.leaders.get(&group).copied())?;
        Some(leader)
    }

    /// Learns from the groups that are here who leads and keeps them.
    fn look(&mut self, ctx: &mut Ctx<'_, Self>) {
        let led =
            self.kept.iter().filter_map(|(group, kept)| Some((*group, kept.node().leader()?)));
        for (group, (term, leader)) in led.collect::<Vec<_>>() {
            self.hear_leader(group, term, leader);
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

/// Whether this member leads a group, as far as the one that keeps it here knows.
fn is_led_by<S: Spread>(kept: &Nested<Replicated<S>>, member: ActorId) -> bool {
    kept.node().leader().is_some_and(|(_, leader)| leader == member)
}

/// Reads what a group has answered.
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
            Input::Message { from, body: Message::Within { group, word } } => {
                // The answer to a request that was handed on. Its group may still be here, or be
                // here again.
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
                self.look(ctx);
                self.note_led_groups(ctx.now());
                self.stir(ctx);
                self.even_out(ctx);
                self.let_go(ctx);
                self.tell(ctx);
                self.say_again(ctx, None);
                self.hurry_quorums(ctx);
                self.tend_pending(ctx);
                self.gather(ctx);
            }
            Input::Synced(_) => self.kept.values_mut().for_each(|group| ctx.sync_inner(group)),
            Input::PeerGone { peer, hint } => {
                self.kept.values_mut().for_each(|group| ctx.miss_inner(group, peer, hint));
                self.say_again(ctx, Some(peer));
            }
            Input::Stop => self.kept.values_mut().for_each(|group| ctx.stop_inner(group)),
            Input::Reply { .. } | Input::Quorum { .. } | Input::Disk(_) => {}
        }
        self.count_own(ctx);
        if !self.gathering.is_empty() {
            self.gather(ctx);
        }
        self.release_held(ctx);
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
            stirred: self.stirred,
        }
    }
}

impl<S: Spread> fmt::Debug for Groups<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Groups").field("layout", &self.layout).finish_non_exhaustive()
    }
}
