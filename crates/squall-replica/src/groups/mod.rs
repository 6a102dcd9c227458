//! A state that is sharded over many Raft groups. Each group runs on a subset of the members, so
//! capacity grows with the cluster.
//!
//! Every request maps to a slot, and every slot belongs to a [group](Layout). A client can contact
//! any member, which relays requests for groups that it does not host. The request's [`Level`]
//! determines whether it is served by the group's leader or by leaderless quorums.

mod admin;
mod announcements;
mod gather;
mod injected_bug;
mod lanes;
mod layout;
mod level;
mod liveness;
mod message;
mod pending;
mod placement;
mod quorums;
mod rebalance;
mod relay;
mod scan;
mod versions;

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;
use alloc::vec::{Drain, Vec};
use core::any::Any;
use core::fmt;

use squall_collections::SortedMap;
use squall_node::{
    ActorId, Ctx, Duration, FEATURE_LEVEL, Form, IncomingMessage, Input, Instant, Nested,
    NestingHost, Never, Node, Outgoing, Refusal, Sender, Token, View, Wire, code, scan_error,
};
use squall_raft::Term;

pub use self::admin::voting_groups;
pub use self::announcements::AnnouncementParts;
use self::announcements::Delivered;
use self::gather::ScatterGather;
pub use self::injected_bug::InjectedBug;
use self::lanes::ClientPipelines;
pub use self::layout::{Layout, SLOTS};
pub use self::level::{Level, Levels};
pub use self::message::{EncodedMessage, Gossip, Message};
use self::pending::PendingWrites;
pub use self::placement::{Move, Placement};
use self::quorums::QuorumCoordinator;
use self::relay::RelayedRequest;
pub use self::versions::{GroupKey, KeyAccess, QuorumMessage, Version, Versioned};
use crate::message::Message as Word;
use crate::node::{ContactTracker, MemoryLimit, Options, Replicated};
use crate::record::ForwardedRequest;
use crate::service::{Service, StateOperation};

/// Gossip interval.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(250);
/// A member that has been silent for this long is considered unreachable.
const PEER_TIMEOUT: Duration = GOSSIP_INTERVAL.saturating_mul(4);
/// How long a member must have been reachable before leadership is transferred to it.
const STABLE_AFTER: Duration = Duration::from_secs(3);
/// The first ID of relayed requests. Local groups use lower IDs, and may still receive a late
/// response after they have moved away.
const FIRST_RELAY_ID: u64 = 1 << 63;
const NO_REPLICA_ERROR: &str = "no replica of this key is reachable: try again";

/// A peer that this member has heard from since it started.
#[derive(Clone, Debug)]
struct PeerState {
    /// The address on which the member serves clients.
    address: String,
    /// When the peer became reachable, and when its last message arrived.
    reachable_since: Instant,
    last_seen: Instant,
}

impl PeerState {
    fn is_reachable(&self, now: Instant) -> bool {
        now.since(self.last_seen) < PEER_TIMEOUT
    }

    fn is_stable(&self, now: Instant) -> bool {
        self.is_reachable(now) && now.since(self.reachable_since) >= STABLE_AFTER
    }
}

/// A service whose state is sharded over groups.
pub trait ShardedService: Service {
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

    /// Returns the number of keys in `state` that have an expiry time.
    fn expiring_keys_count(_state: &Self::State) -> usize {
        0
    }

    /// Returns the request as a single-key access, if it can be served without a leader.
    fn access(request: &Self::Message) -> Option<KeyAccess<'_>>;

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

    /// Splits an announcement into its parts.
    fn split_announcement(announcement: Self::Message) -> AnnouncementParts<Self::Message>;

    /// Returns the announcement that tells subscribers that they may have missed changes to keys.
    fn missed_changes() -> Self::Message;

    /// Returns whether clients may refer to a member with this name and address as `given`.
    fn is_called(name: &str, address: Option<&str>, given: &str) -> bool;
}

/// The timers of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupsTimer {
    /// A timer of the given group.
    Group(u16, Token),
    /// The gossip timer.
    News,
}

/// A member that hosts some of the groups of the service `S`.
pub struct Groups<S: ShardedService> {
    options: Options,
    layout: Layout,
    /// The address on which the member serves clients.
    address: String,
    /// Number of founding members. They come first in the member list.
    founders: usize,
    /// The placement of groups on members.
    placement: Placement,
    /// The local groups, when each departing one began to leave, and how often each has been opened
    /// in this incarnation.
    replicas: SortedMap<u16, Nested<Replicated<S>>>,
    leaving_since: SortedMap<u16, Instant>,
    open_counts: SortedMap<u16, u32>,
    /// The requests of this step for each local group, which it is given together.
    inboxes: Vec<Vec<(Sender, Word<S::Message>)>>,
    delivered: SortedMap<u16, Delivered>,
    /// When this member last tried to transfer the leadership of each group.
    last_transfer_at: SortedMap<u16, Instant>,
    /// The latest known term and leader of each group.
    leaders: SortedMap<u16, (Term, ActorId)>,
    /// This member's ID, and the names of all members.
    me: ActorId,
    names: SortedMap<ActorId, String>,
    peers: SortedMap<ActorId, PeerState>,
    contact: ContactTracker,
    scatter_gathers: SortedMap<u64, ScatterGather<S::Message>>,
    relayed: SortedMap<u64, RelayedRequest>,
    lanes: ClientPipelines<S::Message>,
    /// When this member last led each group while that group had keys.
    last_led: SortedMap<u16, Instant>,
    /// The time of the last periodic check.
    last_check: Instant,
    serves_relays_until: Instant,
    memory_limit: Option<MemoryLimit>,
    levels: Levels,
    quorums: QuorumCoordinator<S::Message>,
    pending: PendingWrites,
    injected_bug: Option<InjectedBug>,
    /// The last ID assigned to a request that this member sends or coordinates.
    last_request_id: u64,
    /// The interval at which members leave and rejoin (see [`Options::shuffle`]), and when this
    /// member last considered doing so.
    churn_interval: Option<Duration>,
    last_churn: Instant,
}

impl<S: ShardedService> Groups<S> {
    /// Creates a member that serves clients on `address`.
    #[must_use]
    pub const fn new(options: Options, layout: Layout, address: String) -> Self {
        Self {
            options,
            layout,
            address,
            founders: usize::MAX,
            placement: Placement::new_empty(),
            replicas: SortedMap::new(),
            leaving_since: SortedMap::new(),
            open_counts: SortedMap::new(),
            inboxes: Vec::new(),
            delivered: SortedMap::new(),
            last_transfer_at: SortedMap::new(),
            leaders: SortedMap::new(),
            me: ActorId(0),
            names: SortedMap::new(),
            peers: SortedMap::new(),
            contact: ContactTracker::new(Instant(0)),
            scatter_gathers: SortedMap::new(),
            relayed: SortedMap::new(),
            lanes: ClientPipelines::new(),
            last_led: SortedMap::new(),
            last_check: Instant(0),
            serves_relays_until: Instant(0),
            memory_limit: None,
            levels: Levels::new(),
            quorums: QuorumCoordinator::new(),
            pending: PendingWrites::new(),
            injected_bug: None,
            last_request_id: 0,
            churn_interval: None,
            last_churn: Instant(0),
        }
    }

    /// Makes the `first` members the founders of the cluster; the others join when they start. The
    /// number must be the same on all members and must never change.
    #[must_use]
    pub const fn with_founders(mut self, first: usize) -> Self {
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
    pub fn with_injected_bug(self, injected_bug: Option<InjectedBug>) -> Self {
        Self { injected_bug, ..self }
    }

    fn has_injected_bug(&self, bug: InjectedBug) -> bool {
        self.injected_bug == Some(bug)
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        let me = ctx.me();
        self.last_request_id = FIRST_RELAY_ID | u64::from(ctx.incarnation()) << 32;
        (self.me, self.contact) = (me, ContactTracker::new(ctx.now()));
        self.churn_interval = self.options.shuffle.take();
        self.inboxes.resize_with(self.layout.groups.into(), Vec::new);
        let name = |&member: &ActorId| (member, ctx.name(member).unwrap_or_default().to_owned());
        self.names = ctx.members().iter().map(name).collect();
        if let Err(why) = self.load_placement(ctx).and_then(|()| self.load_pending_writes(ctx)) {
            return ctx.halt(why);
        }
        self.apply_placement(ctx);
        self.send_gossip(ctx);
    }

    /// Returns the default level of a request. Leaderless keys take precedence, because the leader
    /// may not have their latest writes.
    fn default_level(&self, request: &S::Message) -> Level {
        if self.levels.is_empty() {
            return Level::Leader;
        }
        let levels: Vec<Level> =
            S::keys(request).iter().map(|key| self.levels.level_for(key)).collect();
        let leaderless = levels.iter().find(|level| matches!(level, Level::Quorums { .. }));
        let common = levels.first().filter(|first| levels.iter().all(|level| level == *first));
        leaderless.or(common).copied().unwrap_or_default()
    }

    /// Routes a client request according to its slot and level.
    fn route_request(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        mut request: S::Message,
        level: Level,
    ) {
        if ctx.cluster().level < FEATURE_LEVEL
            && let Err(refusal) = S::adapt_to_feature_level(&mut request, ctx.cluster().level)
        {
            return ctx.refuse(from, refusal.code, refusal.text);
        }
        let slot = match S::slot(&request) {
            Ok(Some(slot)) => slot,
            Ok(None) => {
                self.deliver_inboxes(ctx);
                return self.scatter(ctx, from, request);
            }
            Err(refusal) => return ctx.refuse(from, refusal.code, refusal.text),
        };
        let group = self.layout.group(slot);
        if let Level::Quorums { read, write } = level
            && !S::keys(&request).is_empty()
        {
            self.deliver_inboxes(ctx);
            return self.start_quorum_request(ctx, (from, request), group, (read, write));
        }
        self.dispatch_in_order(ctx, group, (from, request, level));
    }

    /// Passes a request to this member's replica of the group, or to a member that has one.
    fn dispatch(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        (from, request, level): (Sender, S::Message, Level),
    ) {
        let message = match level {
            Level::Stale if matches!(S::ask(&request), Ok(StateOperation::Read(_))) => {
                Word::Anyway(request)
            }
            Level::Async if S::answer_in_advance(&request).is_some() => {
                Word::Proxy(ForwardedRequest {
                    is_async: true,
                    ..Self::to_forwarded_request(ctx, from, request)
                })
            }
            _ => Word::Client(request),
        };
        if self.has_requests_for(group) || self.serving_replica_mut(group).is_some() {
            return self.inboxes[usize::from(group)].push((from, message));
        }
        let Word::Client(request) = message else {
            return self.relay_message(ctx, from, group, (&message, level == Level::Async));
        };
        // Blocking requests are not relayed: the other member would not notice if the client
        // disconnected.
        if matches!(
            S::ask(&request),
            Ok(StateOperation::Wait { .. } | StateOperation::Follow { .. })
        ) {
            return self.redirect(ctx, from, &request);
        }
        let request = Self::to_forwarded_request(ctx, from, request);
        self.relay(ctx, from, group, request);
    }

    /// Returns whether this step has already routed a request to the local replica of `group`.
    fn has_requests_for(&self, group: u16) -> bool {
        // A recovering member gets requests before it has started, and has no inboxes yet.
        self.inboxes.get(usize::from(group)).is_some_and(|inbox| !inbox.is_empty())
    }

    /// Gives each local group its requests, in one step.
    fn deliver_inboxes(&mut self, ctx: &mut Ctx<'_, Self>) {
        for (group, inbox) in (0..).zip(&mut self.inboxes).filter(|(_, inbox)| !inbox.is_empty()) {
            let replica =
                self.replicas.get_mut(&group).expect("only local groups are given requests");
            ctx.deliver_batch_to_inner(replica, inbox.drain(..));
        }
    }

    fn run_periodic_checks(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.last_check = ctx.now();
        self.sync_with_member_list(ctx);
        self.refresh_leaders_and_placement(ctx);
        self.record_led_groups(ctx.now());
        self.churn_membership(ctx);
        self.rebalance(ctx);
        self.stop_departed_groups(ctx);
        self.send_gossip(ctx);
        self.retry_relayed_requests(ctx, None);
        if self.options.is_once && self.has_relays() {
            self.replicas.values_mut().for_each(|it| it.node_mut().keep_recent_responses());
        }
        self.retry_quorum_requests(ctx);
        self.flush_pending_writes(ctx);
        self.gather(ctx);
    }

    /// Does the work that the inputs of this step have unblocked.
    fn end_step(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.deliver_inboxes(ctx);
        self.count_local_responses(ctx);
        if !self.scatter_gathers.is_empty() {
            self.gather(ctx);
        }
        self.release_held_requests(ctx);
        self.deliver_inboxes(ctx);
        self.deliver_announcements(ctx);
    }

    /// Redirects a blocking request to the leader of its key.
    fn redirect(&self, ctx: &mut Ctx<'_, Self>, from: Sender, request: &S::Message) {
        let moved = S::slot(request).ok().flatten().and_then(|slot| self.moved_redirection(slot));
        let text = moved.unwrap_or_else(|| NO_REPLICA_ERROR.to_owned());
        ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, text);
    }

    /// Redirects the clients that are blocked in a group which has moved away. With `all`, also
    /// ends the requests whose outcome is still unknown.
    fn redirect_blocked_requests(&mut self, ctx: &mut Ctx<'_, Self>, group: u16, all: bool) {
        let Some(replica) = self.replicas.get_mut(&group) else { return };
        for (from, request, is_unsure) in replica.node_mut().take_blocked_requests(all) {
            if is_unsure {
                ctx.refuse(from, code::TIMEOUT, "the key has moved to other members");
            } else {
                self.redirect(ctx, from, &request);
            }
        }
    }

    /// Returns whether `member` is this member or was heard from recently.
    fn can_reach(&self, member: ActorId, now: Instant) -> bool {
        member == self.me || self.peers.get(&member).is_some_and(|other| other.is_reachable(now))
    }

    /// Returns whether this member can reach at most half of a group's voters.
    fn is_cut_off(&self, group: u16, now: Instant) -> bool {
        self.placement.members(group).is_none_or(|members| {
            let reached = members.voters.iter().filter(|voter| self.can_reach(**voter, now));
            2 * reached.count() <= members.voters.len()
        })
    }

    /// Returns whether a stale read may be served. A replica must have replayed its log first, or
    /// it would report existing keys as missing.
    fn can_serve_stale(&self, group: u16, now: Instant) -> bool {
        let members = self.placement.members(group);
        members.is_some_and(|members| self.contact.is_cut_off(self.me, &members.voters, now))
            && self.replicas.get(&group).is_none_or(|replica| replica.node().has_replayed())
    }

    /// Sends gossip to all peers.
    fn send_gossip(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.arm(GOSSIP_INTERVAL, GroupsTimer::News);
        let leaders = self.leaders.iter().map(|(group, (term, leader))| (*group, *term, *leader));
        let (address, leaders) = (self.address.clone(), leaders.collect());
        let news = Gossip { address, leaders, places: self.placement.clone() };
        for peer in ctx.peers() {
            ctx.send_early(peer, &Message::News(news.clone()));
        }
    }

    fn handle_gossip(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, news: Gossip) {
        let now = ctx.now();
        let before = self.peers.get(&from).filter(|other| other.is_reachable(now));
        let reachable_since = before.map_or(now, |other| other.reachable_since);
        self.contact.record_contact(from, now);
        self.peers
            .insert(from, PeerState { address: news.address, reachable_since, last_seen: now });
        for (group, term, leader) in news.leaders {
            self.record_leader(group, term, leader);
        }
        if self.placement.merge(&news.places) {
            self.apply_placement(ctx);
        }
    }

    /// Returns whether this member is a voter in `group`, as opposed to a learner or a former
    /// member.
    fn is_voter_in(&self, group: u16) -> bool {
        self.placement.members(group).is_some_and(|members| members.is_voter(self.me))
    }

    /// Returns the local replica of `group`, if it may serve this member's clients.
    fn serving_replica_mut(&mut self, group: u16) -> Option<&mut Nested<Replicated<S>>> {
        if self.is_voter_in(group) { self.replicas.get_mut(&group) } else { None }
    }

    fn record_leader(&mut self, group: u16, term: Term, leader: ActorId) {
        let known = self.leaders.entry(group).or_insert((term, leader));
        if term > known.0 {
            *known = (term, leader);
        }
    }

    /// Returns this member's role in each group as one letter: `L` for leader, `c` for another
    /// replica, `-` for none.
    fn format_roles(&self) -> String {
        let letter = |group: u16| match self.replicas.get(&group) {
            Some(replica) if is_led_by(replica, self.me) => 'L',
            Some(_) if !self.leaving_since.contains_key(&group) => 'c',
            _ => '-',
        };
        (0..self.layout.groups).map(letter).collect()
    }

    /// Returns one line per known member: its name, its client address and the slots that it leads.
    fn describe_cluster(&self) -> String {
        // A member that has left and hosts no more groups is omitted, and may shut down.
        let belongs = |(member, _): &(&ActorId, &String)| {
            self.placement.is_member(**member)
                || !self.placement.groups_hosted_by(**member).is_empty()
        };
        let line = |(member, name): (&ActorId, &String)| {
            let address = match self.peers.get(member) {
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
        let own = self.replicas.get(&group).and_then(|replica| replica.node().leader());
        let (_, leader) = own.max(self.leaders.get(&group).copied())?;
        Some(leader)
    }

    /// Updates the known leaders and placement from the local groups.
    fn refresh_leaders_and_placement(&mut self, ctx: &mut Ctx<'_, Self>) {
        let led = self
            .replicas
            .iter()
            .filter_map(|(group, replica)| Some((*group, replica.node().leader()?)));
        for (group, (term, leader)) in led.collect::<Vec<_>>() {
            self.record_leader(group, term, leader);
        }
        let mut is_news = false;
        for (group, replica) in &self.replicas {
            if let Some((at, members)) = replica.node().members() {
                is_news |= self.placement.record_group_members(*group, at, members);
            }
        }
        if is_news {
            self.apply_placement(ctx);
        }
    }
}

/// Returns whether the local `replica` considers `member` its leader.
fn is_led_by<S: ShardedService>(replica: &Nested<Replicated<S>>, member: ActorId) -> bool {
    replica.node().leader().is_some_and(|(_, leader)| leader == member)
}

/// Decodes a group's response.
fn decode_response<M: Wire>(name: &str, form: Form, body: &[u8]) -> Result<M, Refusal> {
    if name == "error" {
        return Err(scan_error(body));
    }
    M::decode(name, form, body)
        .map_err(|error| Refusal { code: code::CRASH, text: format!("{name}: {error}") })
}

impl<S: ShardedService> Node for Groups<S> {
    type Message = Message<S::Message>;
    type Timer = GroupsTimer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Message { from, body: Message::Client(request) } => {
                let level = self.default_level(&request);
                self.route_request(ctx, from, request, level);
            }
            Input::Message { from, body: Message::Anyway(question) } => {
                let group = S::slot(&question).ok().flatten().map(|slot| self.layout.group(slot));
                let is_cut_off = group.is_some_and(|group| self.can_serve_stale(group, ctx.now()));
                let level = if is_cut_off { Level::Stale } else { self.default_level(&question) };
                self.route_request(ctx, from, question, level);
            }
            Input::Message { from, body: Message::At(level, request) } => {
                self.route_request(ctx, from, request, level);
            }
            Input::Message { from, body: Message::AllGroups(read) } => {
                self.scatter_to_all(ctx, from, read);
            }
            Input::Message { from, body: Message::Exchange { number, step } } => {
                self.handle_quorum_message(ctx, from.actor, number, step);
            }
            Input::Message { body: Message::Within { group, word }, .. }
                if word.name == announcements::MESSAGE_NAME =>
            {
                self.receive_announcement(ctx, group, &word.body);
            }
            Input::Message { from, body: Message::Within { group, word } } => {
                // This is the response to a relayed request, even if its group is still (or again)
                // hosted here.
                if word.in_reply_to.is_some_and(|number| number >= FIRST_RELAY_ID) {
                    return self.handle_relay_response(ctx, &word);
                }
                let Some(replica) = self.replicas.get_mut(&group) else { return };
                let EncodedMessage { msg_id, in_reply_to, form, .. } = word;
                let (from, name, body) = (from.actor, &*word.name, &word.body[..]);
                let arrival = IncomingMessage { from, msg_id, in_reply_to, name, form, body };
                ctx.deliver_to_inner(replica, arrival);
            }
            Input::Message { from, body: Message::News(news) } => {
                self.handle_gossip(ctx, from.actor, news);
            }
            Input::Message { from, body: Message::Seat { whom, joins } } => {
                self.handle_membership_request(ctx, from, &whom, joins);
            }
            Input::Timer(GroupsTimer::Group(group, token)) => {
                if let Some(replica) = self.replicas.get_mut(&group) {
                    ctx.fire_inner_timer(replica, token);
                }
            }
            Input::Timer(GroupsTimer::News) => self.run_periodic_checks(ctx),
            Input::Synced(_) => {
                self.replicas.values_mut().for_each(|group| ctx.notify_inner_synced(group));
            }
            Input::PeerGone { peer, hint } => {
                self.replicas
                    .values_mut()
                    .for_each(|group| ctx.notify_inner_peer_gone(group, peer, hint));
                self.retry_relayed_requests(ctx, Some(peer));
            }
            Input::Stop => self.replicas.values_mut().for_each(|group| ctx.stop_inner(group)),
            Input::Message { body: Message::LedGroups(_), .. }
            | Input::Reply { .. }
            | Input::Quorum { .. }
            | Input::Disk(_) => {}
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
                let level = self.default_level(&request);
                self.route_request(ctx, from, request, level);
            } else {
                self.deliver_inboxes(ctx);
                self.handle(ctx, Input::Message { from, body });
            }
        }
        self.end_step(ctx);
    }

    fn control(&mut self, ctx: &mut Ctx<'_, Self>, request: &mut dyn Any) {
        if let Some(control) = request.downcast_mut() {
            self.handle_admin_request(ctx, control);
        } else if let Some(inspection) = request.downcast_mut() {
            self.inspect(ctx, inspection);
        } else if let Some(drain) = request.downcast_mut() {
            self.drain(ctx, drain);
        } else if let Some(report) = request.downcast_mut() {
            self.record_liveness(ctx, report);
        }
    }

    fn limit_memory(&mut self, bytes: usize) {
        let limit = MemoryLimit::new(bytes);
        for kept in self.replicas.values_mut() {
            kept.node_mut().share_memory_limit(limit.clone());
        }
        self.memory_limit = Some(limit);
    }

    fn view(&self, out: &mut View) {
        let led = self.replicas.values().filter(|replica| is_led_by(replica, self.me)).count();
        out.set("leads", format!("{led} of {}", self.layout.groups));
        let copies =
            self.replicas.keys().filter(|group| !self.leaving_since.contains_key(group)).count();
        out.set("copies", copies as u64);
        out.set("places", self.format_roles());
        if !self.address.is_empty() {
            out.set("groups", u64::from(self.layout.groups));
            out.set("groups_led", led as u64);
            let voters = |group| self.placement.members(group).map_or(0, |it| it.voters.len());
            let fewest = (0..self.layout.groups).map(voters).fold(self.layout.copies, usize::min);
            out.set("quorum_followers", fewest as u64 / 2);
            out.set("pending", self.pending.len() as u64);
            let count = |group: u16| self.local_state(group, false).map_or(0, S::keys_count);
            let counts: Vec<_> = (0..self.layout.groups).map(count).collect();
            let keys: usize = counts.iter().sum();
            out.set("keys", keys as u64);
            let states = (0..self.layout.groups).filter_map(|group| self.local_state(group, false));
            out.set("used_memory", states.map(crate::State::bytes).sum::<usize>() as u64);
            let blocked = self.replicas.values().map(|replica| replica.node().blocked_count());
            out.set("blocked_clients", blocked.sum::<u64>());
            if let Some(limit) = &self.memory_limit {
                limit.show(out);
            }
            let states = (0..self.layout.groups).filter_map(|group| self.local_state(group, false));
            let expiring: usize = states.map(S::expiring_keys_count).sum();
            out.set("keyspace", format!("0,{keys},{expiring}"));
            let counts: Vec<_> = counts.iter().map(|count| format!("{count}")).collect();
            out.set("keys_by_group", counts.join(" "));
            let recovering =
                self.replicas.values().filter(|replica| replica.node().is_recovering()).count();
            let knows_nothing = self.options.recovers && self.replicas.is_empty();
            if recovering > 0 || knows_nothing {
                out.set("recovering", recovering.max(1) as u64);
            }
            if self.is_loading() {
                out.set(squall_node::liveness::LOADING_FIELD, true);
            }
            out.set("cluster", self.describe_cluster());
            let silent = self.names.iter().filter(|(id, _)| !self.can_reach(**id, self.last_check));
            out.set("unreachable", silent.map(|(_, name)| &**name).collect::<Vec<_>>().join(" "));
            let is_down = |group: &u16| self.is_cut_off(*group, self.last_check);
            out.set(
                "groups_without_majority",
                (0..self.layout.groups).filter(is_down).count() as u64,
            );
        }
    }
}

impl<S: ShardedService> NestingHost for Groups<S> {
    fn timer(number: u16, token: Token) -> GroupsTimer {
        GroupsTimer::Group(number, token)
    }

    fn between(group: u16, message: &Outgoing) -> Message<S::Message> {
        Message::Within { group, word: message.into() }
    }
}

impl<S: ShardedService> Clone for Groups<S>
where
    S::State: Clone,
{
    fn clone(&self) -> Self {
        Self {
            options: self.options.clone(),
            layout: self.layout,
            address: self.address.clone(),
            founders: self.founders,
            placement: self.placement.clone(),
            replicas: self.replicas.clone(),
            leaving_since: self.leaving_since.clone(),
            open_counts: self.open_counts.clone(),
            inboxes: self.inboxes.clone(),
            delivered: self.delivered.clone(),
            last_transfer_at: self.last_transfer_at.clone(),
            leaders: self.leaders.clone(),
            me: self.me,
            names: self.names.clone(),
            peers: self.peers.clone(),
            contact: self.contact.clone(),
            scatter_gathers: self.scatter_gathers.clone(),
            relayed: self.relayed.clone(),
            lanes: self.lanes.clone(),
            last_led: self.last_led.clone(),
            last_check: self.last_check,
            serves_relays_until: self.serves_relays_until,
            memory_limit: self.memory_limit.clone(),
            levels: self.levels.clone(),
            quorums: self.quorums.clone(),
            pending: self.pending.clone(),
            injected_bug: self.injected_bug,
            last_request_id: self.last_request_id,
            churn_interval: self.churn_interval,
            last_churn: self.last_churn,
        }
    }
}

impl<S: ShardedService> fmt::Debug for Groups<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Groups").field("layout", &self.layout).finish_non_exhaustive()
    }
}
