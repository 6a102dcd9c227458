//! A cluster member: the event loop that connects one node to its sockets and files.

mod announcements;
mod callers;
mod clocks;
mod cluster;
mod connections;
mod direct;
mod disk;
mod heartbeats;
mod keepalive;
mod open;
mod peers;
mod protection;
mod protocol;
mod reports;
mod sharing;
mod stalls;
mod stopping;

use std::io;
use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration as StdDuration, Instant as StdInstant};

use mio::net::TcpListener;
use mio::{Events, Poll, Token};
use squall_collections::{SortedMap, SortedSet};
use squall_disk::{DirectoryLock, FileDevice, Store, SyncMark};
use squall_node::clock::Hybrid;
use squall_node::{
    ActorId, DiskError, DriverInput, Duration, Effect, Effects, EventNo, Instant, Lineage, Moment,
    Outgoing, PeerHint, Position, Timers,
};

use self::callers::Callers;
use self::cluster::FeatureLevels;
use self::connections::{ConnectionRole, InboundConnection};
use self::direct::AnyDriver;
pub use self::open::Member;
use self::protocol::{AnyProtocol, EncodedRequest};
use self::reports::ReportedState;
use crate::clocks::{KnownClocks, corrected_wall_ns};
use crate::directory::DirectoryIdentity;
use crate::handle::{HandleReceiver, Request, Status};
use crate::links::Link;
use crate::member_list::MemberList;
use crate::options::{Options, ServeError};
use crate::os::wall_ns;
use crate::recorder::{MessageSource, Recorder, Timestamps};
use crate::resolver::Resolver;
use crate::syncer::Syncer;

const WAKER: Token = Token(0);
const MEMBER_LISTENER: Token = Token(1);
const CLIENT_LISTENER: Token = Token(2);
const SECOND_CLIENT_LISTENER: Token = Token(3);
/// The first token for links to other members. Tokens for incoming connections follow them.
const FIRST_LINK: usize = 4;

/// Delay before logging which members a new group is still waiting for.
const FOUNDING_LOG_DELAY: Duration = Duration::from_secs(3);
/// Idle time after which the durable position is recorded on disk.
const IDLE_DELAY: Duration = Duration::from_millis(200);
/// The time slice for clients in each turn, after which members and timers are served again.
/// Otherwise a busy leader would be mistaken for a dead one.
const CLIENT_TIME_SLICE: Duration = Duration::from_millis(5);

/// The event loop of a member, compiled once for all nodes and protocols.
struct Runtime<'a> {
    driver: &'a mut dyn AnyDriver,
    protocol: &'a mut dyn AnyProtocol,
    disk: DiskState,
    time: TimeState,
    inbound: Connections,
    peers: Peers,
    options: Options,
    poll: Poll,
    recorder: Option<Recorder>,
    effects: Effects,
    member_listener: TcpListener,
    /// The client listener, or `None` if the door is closed.
    client_listener: Option<TcpListener>,
    second_client_listener: Option<TcpListener>,
    /// When each log message was last emitted, for rate limiting.
    last_logged: SortedMap<String, Instant>,
    reported: ReportedState,
    handles: HandleReceiver,
    callers: Callers,
    directory: DirectoryIdentity,
    /// `None` if the member has no passwords.
    protection: Option<protection::Protection>,
    has_started: bool,
    stopping: Option<stopping::StopTimes>,
    /// An operator error that requires this member to stop.
    operator_error: Option<String>,
    halted: Option<String>,
}

/// The data files and the sync in progress.
struct DiskState {
    store: Store<FileDevice>,
    _lock: DirectoryLock,
    syncer: Syncer,
    syncing: Option<(SyncMark, Position)>,
    /// The result of the current sync, if this thread performed it inline.
    synced: Option<Result<(), DiskError>>,
    /// Whether the store has yet to record what the last sync made durable.
    needs_sync_record: bool,
    /// The time of the last write not yet recorded as durable; `last_recorded_at` is the time of
    /// the last such record.
    unrecorded_write_at: Option<Instant>,
    last_recorded_at: Instant,
    /// When the latest sync began, and when the checkpoint number was last raised.
    sync_started_at: Instant,
    last_checkpoint_at: Instant,
    /// The checkpoint number that the sync in progress makes durable.
    unsynced_checkpoint: Option<u64>,
}

/// The clocks, timers and event counter.
struct TimeState {
    timers: Timers,
    started: StdInstant,
    /// The start of the current turn, which counts as the arrival time of its requests.
    turn_started_at: Instant,
    key: Lineage,
    events: u64,
    /// The number under which the latest event was recorded.
    last_event: u64,
    /// The hybrid logical clock, which timestamps events in causal order.
    clock: Hybrid,
    machines: KnownClocks,
}

/// The inbound connections of clients and peers, and their backlog.
struct Connections {
    /// Incoming connections, by token.
    connections: SortedMap<Token, Box<InboundConnection>>,
    max_clients: usize,
    next_token: usize,
    /// The connection of each client actor.
    by_actor: SortedMap<ActorId, Token>,
    /// Pending follow-up requests, each with its client and request ID.
    follow_ups: Vec<(ActorId, u64, EncodedRequest)>,
    /// Names of departed clients, available for reuse, each with its last request ID.
    free_client_ids: Vec<(ActorId, u64)>,
    /// Listeners that may still have pending connections.
    ready_listeners: Vec<Token>,
    /// Member connections with unread input.
    readable_peers: SortedSet<Token>,
    /// Client connections with unread input; `last_served` is the one that was served last.
    readable_clients: SortedSet<Token>,
    last_served: Token,
    /// The number of requests in the batch.
    batched: usize,
    /// Total size of unanswered requests; `paused` lists the clients waiting for it to drop.
    outstanding_bytes: usize,
    paused: SortedSet<Token>,
    buffer: Vec<u8>,
    /// Clients with output queued in this turn.
    needs_flush: SortedSet<Token>,
    stalls: SortedMap<Token, stalls::StalledClient>,
    /// See [`Handle::limit_subscriber_backlog`](crate::Handle::limit_subscriber_backlog).
    backlog_limit: usize,
}

/// The outbound connections, and what is known about the other members.
struct Peers {
    links: Vec<Option<Link>>,
    resolver: Resolver,
    /// Disconnected members to which a request was addressed in this turn.
    unreached: SortedSet<usize>,
    /// The latest incarnation number from each member's hello.
    incarnations: Vec<u32>,
    cluster: u64,
    list: MemberList,
    levels: FeatureLevels,
    sharing: sharing::SharedDataState,
    heartbeats: heartbeats::Heartbeats,
    keepalive: keepalive::Keepalive,
}

impl Runtime<'_> {
    /// Serves until `stop` is set or the node must stop.
    fn run(mut self, stop: &AtomicBool) -> Result<(), ServeError> {
        let mut events = Events::with_capacity(1_024);
        self.reconfigure();
        self.check_own_clocks();
        if self.directory.group != 0
            || !self.directory.is_replacement && !self.directory.is_in_grace_period
        {
            self.start();
        }
        self.end_turn()?;
        while !self.peers.list.is_removed(self.options.me) {
            if stop.load(Ordering::Relaxed) && self.drain() {
                break;
            }
            let timeout = self.poll_timeout();
            match self.poll.poll(&mut events, timeout) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                done => done?,
            }
            self.check_own_clocks();
            let now = self.now();
            self.time.turn_started_at = now;
            self.peers.keepalive.begin_turn();
            self.serve_handle_requests();
            for event in &events {
                let (token, ends) = (event.token(), event.is_read_closed());
                let connection = self.inbound.connections.get_mut(&token).map(AsMut::as_mut);
                if let Some(InboundConnection { role: ConnectionRole::Client(client), .. }) =
                    connection
                {
                    client.is_half_closed |= ends;
                    self.inbound.readable_clients.insert(token);
                    continue;
                }
                self.handle_event(token);
                // The end of the stream may follow the bytes that were just read.
                if ends {
                    self.inbound.readable_peers.insert(token);
                }
            }
            let ready_listeners = std::mem::take(&mut self.inbound.ready_listeners);
            for token in
                ready_listeners.into_iter().chain(std::mem::take(&mut self.inbound.readable_peers))
            {
                self.handle_event(token);
            }
            self.end_grace_period(now)?;
            self.update_protection(now);
            if self.accepts_requests() {
                self.with_keepalive(|this| {
                    this.serve_readable_clients();
                    this.deliver_batch();
                    this.read_stalled_clients(now);
                    this.deliver_calls();
                });
            }
            self.poll_syncer();
            self.fire_timers(now);
            self.reconnect_peers(now);
            if now.since(Instant(0)) > FOUNDING_LOG_DELAY
                && let Some(text) = self.directory.describe_missing_founders()
            {
                self.log(text);
            }
            self.log_state_changes(now);
            self.send_shared_data(now);
            self.send_heartbeats(now);
            self.end_turn()?;
            self.checkpoint_if_idle(now)?;
        }
        self.shut_down()
    }

    fn checkpoint_if_idle(&mut self, now: Instant) -> Result<(), DiskError> {
        if self.disk.syncing.is_none()
            && self.disk.unrecorded_write_at.is_some_and(|at| now.since(at) > IDLE_DELAY)
        {
            self.record_durable_position()?;
            self.disk.store.device_mut().request_checkpoint();
            self.begin_sync(Position(0));
            self.disk.unrecorded_write_at = None;
        }
        Ok(())
    }

    /// Fires only the timers that were due before this turn's input was read, so that a busy member
    /// does not mistake its peers for silent.
    fn fire_timers(&mut self, due: Instant) {
        let mut checked_at = due;
        while let Some(token) = self.time.timers.pop(due) {
            self.report_own_delay(&mut checked_at);
            self.step(DriverInput::Timer(token));
        }
    }

    /// Returns whether clients are served. Until then, their requests wait.
    const fn accepts_requests(&self) -> bool {
        !self.directory.is_in_grace_period && self.operator_error.is_none()
    }

    /// Stops the node, and makes its writes durable.
    fn shut_down(mut self) -> Result<(), ServeError> {
        self.step(DriverInput::Stop);
        self.end_turn()?;
        if self.disk.syncing.is_some() {
            self.end_sync();
            self.end_turn()?;
            self.end_sync();
        }
        self.record_durable_position()?;
        self.disk.store.device_mut().request_checkpoint();
        let mark = self.disk.store.begin_sync();
        self.disk.store.end_sync(mark).map_err(ServeError::Disk)
    }

    fn status(&self) -> Status {
        let mut node = self.driver.get().view();
        if self.stopping.is_some() {
            node.set("stopping", true);
        }
        Status { node, sent: self.handles.sent_counts.clone() }
    }

    /// Processes control requests from other threads.
    fn serve_handle_requests(&mut self) {
        // A caller may send its next request at once, which must wait for the next turn.
        for request in self.handles.requests.try_iter().collect::<Vec<_>>() {
            match request {
                // The caller may have stopped waiting.
                Request::Status(answer) => drop(answer.send(self.status())),
                Request::SuppressStatusLogs => self.handles.is_status_polled = true,
                Request::LimitMemory(bytes) => self.driver.get_mut().limit_memory(bytes),
                Request::RemoveBeforeGrowth(path) => self.handles.sole_member_marker = Some(path),
                Request::AcceptOperators(accepted) => self.handles.operators = Some(accepted),
                Request::Overview(answer) => drop(answer.send(self.overview())),
                Request::Health(answer) => drop(answer.send(self.cluster_health())),
                Request::DrainServers(drain) => self.handles.drain_servers = Some(drain),
                Request::Statistics(answer) => drop(answer.send(self.handles.statistics)),
                Request::Publish(value) => self.peers.heartbeats.published = value,
                Request::LimitBacklog(bytes) => self.inbound.backlog_limit = bytes,
                Request::AdoptMembers(list, answer) => match self.adopt_member_list(&list) {
                    Ok(()) => drop(answer.send(())),
                    Err(why) => self.log(why),
                },
                Request::Control(mut request, answer) => {
                    self.handle_control_request(&mut *request);
                    answer.send(request).ok();
                }
                Request::EnablePasswords(passwords) => self.enable_passwords(passwords),
                Request::Fence(reason) => drop(self.stop_serving(reason)),
                Request::EnableTls(security) => {
                    self.peers
                        .links
                        .iter_mut()
                        .flatten()
                        .for_each(|link| link.enable_tls(security.clone()));
                    self.handles.security = Some(security);
                }
                Request::DropMessagesFrom(to) => {
                    let all = self.options.members.iter().enumerate();
                    let targets = all.filter(|(_, peer)| to.contains(&peer.name));
                    let actor =
                        |at| ActorId(u32::try_from(at).expect("the member count fits in u32"));
                    self.handles.blocked_peers = targets.map(|(at, _)| actor(at)).collect();
                }
            }
        }
    }

    /// Starts the node, once. A recovering node is started only after it has joined a group, so
    /// that it writes nothing until there is certainly something to recover.
    fn start(&mut self) {
        if !std::mem::replace(&mut self.has_started, true) {
            self.step(DriverInput::Start);
        }
    }

    /// Serves clients with unread input in round-robin order, for up to one time slice.
    fn serve_readable_clients(&mut self) {
        let begun = self.now();
        while self.now().since(begun) < CLIENT_TIME_SLICE {
            let next = self
                .inbound
                .readable_clients
                .range((Bound::Excluded(self.inbound.last_served), Bound::Unbounded))
                .next();
            let Some(&token) = next.or_else(|| self.inbound.readable_clients.first()) else {
                return;
            };
            self.inbound.readable_clients.remove(&token);
            self.handle_input(token);
            // A paused client keeps its place at the front of the line.
            if !self.inbound.paused.contains(&token) {
                self.inbound.last_served = token;
            }
        }
    }

    fn now(&self) -> Instant {
        Instant(u64::try_from(self.time.started.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    /// Returns the poll timeout: the time until there is work other than I/O.
    fn poll_timeout(&self) -> Option<StdDuration> {
        // Effects requested after the end of the last turn are pending work too.
        let has_requests =
            !self.inbound.readable_clients.is_empty() || !self.callers.all_delivered();
        if has_requests && self.accepts_requests()
            || !self.inbound.readable_peers.is_empty()
            || !self.effects.list.is_empty()
        {
            return Some(StdDuration::ZERO);
        }
        let tries = self.peers.links.iter().flatten().filter_map(Link::next_attempt_at);
        let probation = self.directory.is_in_grace_period.then_some(peers::GRACE_PERIOD_END);
        let draining = self.stopping.map(|_| self.now() + stopping::POLL_INTERVAL);
        let timers = self.time.timers.next_due().into_iter().chain(probation).chain(draining);
        let due = tries.chain(timers).chain([self.peers.heartbeats.due]).min()?;
        Some(StdDuration::from_nanos(due.since(self.now()).0))
    }

    /// Handles a readiness event for a socket.
    fn handle_event(&mut self, token: Token) {
        match token {
            WAKER => {}
            MEMBER_LISTENER | CLIENT_LISTENER | SECOND_CLIENT_LISTENER => self.accept(token),
            Token(at) if at < FIRST_LINK + self.peers.links.len() => {
                let now = self.now();
                let hint = self.peers.links[at - FIRST_LINK]
                    .as_mut()
                    .and_then(|link| link.handle_event(now));
                if let Some(hint) = hint {
                    self.notify_peer_gone(at - FIRST_LINK, hint);
                }
            }
            token => self.handle_input(token),
        }
    }

    /// Reconnects to disconnected members whose backoff has expired.
    fn reconnect_peers(&mut self, now: Instant) {
        let registry = self.poll.registry();
        while let Some((at, address)) = self.peers.resolver.try_recv() {
            if let Some(link) = &mut self.peers.links[at] {
                link.on_resolved(registry, now, address);
            }
        }
        for (at, link) in self.peers.links.iter_mut().enumerate() {
            if let Some(address) = link.as_mut().and_then(|it| it.maybe_connect(registry, now)) {
                self.peers.resolver.request_lookup(at, address);
            }
        }
    }

    fn notify_peer_gone(&mut self, at: usize, hint: PeerHint) {
        let peer = ActorId(u32::try_from(at).expect("the member count fits in u32"));
        self.step(DriverInput::PeerGone { peer, hint });
    }

    /// Delivers one input to the node.
    fn step(&mut self, input: DriverInput<'_>) {
        self.step_with_timestamp(input, None);
    }

    /// Delivers one input to the node. `sent` is the sender's timestamp, if it is another member.
    fn step_with_timestamp(&mut self, input: DriverInput<'_>, sent: Option<Hybrid>) {
        self.deliver_batch();
        self.time.events += 1;
        let (now, wall) = (self.now(), wall_ns());
        let stamp = match sent {
            Some(sent) => self.time.clock.receive(wall, sent),
            None => self.time.clock.tick(wall),
        };
        let at = Timestamps { now, stamp };
        let mut event = self.time.events;
        if let Some(recorder) = &mut self.recorder {
            let from = match &input {
                DriverInput::Message(it) => self.driver.get().name(it.from),
                _ => None,
            };
            event =
                recorder.record_input(at, &input, from.map(|name| MessageSource { name, sent }));
        }
        self.time.last_event = event;
        let lineage = self.time.key.child(self.time.events);
        let moment = Moment { now, wall: corrected_wall_ns(wall), event: EventNo(event), lineage };
        let before = self.effects.list.len();
        self.with_keepalive(|Self { driver, disk, effects, .. }| {
            driver.get_mut().step(moment, input, &mut disk.store, effects);
        });
        if let Some(recorder) = &mut self.recorder {
            recorder.record_effects(at, event, &self.effects.list[before..]);
        }
    }

    /// Ends the turn by executing the node's effects and flushing all output.
    fn end_turn(&mut self) -> Result<(), ServeError> {
        self.deliver_batch();
        self.apply_effects();
        while let Some(outcome) = self.disk.synced.take() {
            self.on_sync_finished(outcome);
            self.apply_effects();
        }
        let now = self.now();
        self.deliver_follow_ups();
        self.with_keepalive(Self::flush_clients);
        for at in 0..self.peers.links.len() {
            if self.peers.links[at].as_mut().is_some_and(|link| link.flush(now)) {
                self.notify_peer_gone(at, PeerHint::Disconnected);
            }
        }
        for at in std::mem::take(&mut self.peers.unreached) {
            self.notify_peer_gone(at, PeerHint::Refused);
        }
        // Do this last, because no response depends on it.
        if std::mem::take(&mut self.disk.needs_sync_record) {
            self.disk.store.write_durability_hint();
        }
        if let Some(Err(error)) = self.recorder.as_mut().map(Recorder::flush) {
            (self.options.remark)(&format!("stopped writing the trace: {error}"));
            (self.recorder, self.effects.observing) = (None, false);
        }
        if let Some(why) = self.operator_error.take() {
            return Err(ServeError::Foreign(why));
        }
        match self.halted.take() {
            Some(reason) if self.disk.store.is_damaged() => {
                Err(ServeError::Damaged(self.options.data.clone(), reason))
            }
            Some(reason) => Err(ServeError::Halted(self.options.data.clone(), reason)),
            None => Ok(()),
        }
    }

    fn apply_effects(&mut self) {
        if self.disk.syncing.is_none() {
            self.driver.get_mut().flush(&mut self.effects);
        }
        let (mut effects, now) = (std::mem::take(&mut self.effects.list), self.now());
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(mut message) => {
                    self.send(now, &message);
                    self.effects.recycle_buffer(&mut message.body);
                }
                Effect::Arm { token, after, .. } => self.time.timers.arm(now, after, token),
                Effect::Sync { upto, .. } => self.begin_sync(upto),
                Effect::Halt { reason } => self.halted = Some(reason),
                _ => {}
            }
        }
        // Disconnecting a client during the loop may have produced more effects.
        effects.append(&mut self.effects.list);
        (self.effects.list, self.effects.reads) = (effects, squall_node::ReadStats::default());
    }

    fn send(&mut self, now: Instant, message: &Outgoing) {
        if message.to.index() >= self.peers.links.len() && self.recorder.is_none() {
            // A response to a client needs no timestamp.
            return self.respond(now, message);
        }
        let stamp = self.time.clock.tick(wall_ns());
        let link = self.peers.links.get_mut(message.to.index()).and_then(Option::as_mut);
        let mut is_reached = true;
        let queued = link.map(|link| {
            is_reached = link.is_up(now);
            link.queue_message(now, message, stamp)
        });
        if queued == Some(true) {
            self.handles.sent_counts[message.to.index()] += 1;
        }
        is_reached &= !self.peers.list.is_removed(message.to.index());
        if !is_reached && message.msg_id.is_some() {
            self.peers.unreached.insert(message.to.index());
        }
        if let Some(recorder) = &mut self.recorder {
            let to = self.driver.get().name(message.to).unwrap_or_default();
            let fate = (queued == Some(false)).then_some("cut");
            recorder.record_send(Timestamps { now, stamp }, to, message, fate);
        }
        if message.to.index() == self.options.me {
            self.with_keepalive(|this| this.announce(message));
        } else if queued.is_none() {
            self.respond(now, message);
        }
    }

    /// Passes a response to the thread or connection that is waiting for it.
    fn respond(&mut self, now: Instant, message: &Outgoing) {
        self.with_keepalive(|this| {
            if !this.respond_to_caller(now, message) {
                this.respond_to_client(now, message);
            }
        });
    }
}

/// Returns whether a response reports a failure, as opposed to a result such as a missing key.
fn is_failure(response: &Outgoing) -> bool {
    let refusal = (response.name == "error").then(|| squall_node::scan_error(&response.body));
    refusal.is_some_and(|it| !it.is_state_error() && it.code != squall_node::code::NOT_YET)
}
