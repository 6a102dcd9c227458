//! A cluster member: the event loop that connects one node to its sockets and files.

mod callers;
mod guests;
mod reports;
mod stalls;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration as StdDuration, Instant as StdInstant};

use mio::net::TcpListener;
use mio::{Events, Poll, Token, Waker};
use squall_disk::{DirectoryLock, FileDevice, Store, SyncJob, SyncMark};
use squall_node::clock::Hybrid;
use squall_node::{
    ActorId, DiskError, Driver, DriverInput, Duration, Effect, Effects, EventNo, Identity, Instant,
    Lineage, Moment, Node, Outgoing, PeerHint, Position, Roster, Rules, Timers, Wire, draw_key,
    hash_text,
};

use self::callers::Callers;
use self::guests::{Inbound, Role};
use self::reports::Reported;
use crate::connection::READ_BYTES;
use crate::directory::{Directory, take};
use crate::door::Door;
use crate::handle::{Handle, Handles, Request, Status};
use crate::links::Link;
use crate::names::Names;
use crate::options::{Options, Peer, ServeError};
use crate::recorder::{At, Recorder, MessageSource};
use crate::requests::{Mailbox, MemberHandle};
use crate::syncing::Syncer;
use crate::system::{clients_max, listen, wall_ns};

const WAKER: Token = Token(0);
const MEMBERS: Token = Token(1);
const CLIENTS: Token = Token(2);
/// The first token for links to other members. Tokens for incoming connections follow them.
const LINKS: usize = 3;

/// Delay before logging which members a new group is still waiting for.
const FOUNDING: Duration = Duration::from_secs(3);
/// Idle time after which the durable position is recorded on disk.
const IDLE: Duration = Duration::from_millis(200);
/// Maximum interval between records of the durable position under continuous writes.
const REMEMBER_EVERY: Duration = Duration::from_millis(500);
/// The time slice for clients in each turn, after which members and timers are served again.
/// Otherwise a busy leader would be mistaken for a dead one.
const CLIENTS_TURN: Duration = Duration::from_millis(5);
const DOMAIN_TCP: u64 = 0x7463_705f_6e6f_6465;

/// A node together with its sockets, files and timers.
pub struct Member<N: Node, D: Door> {
    options: Options,
    door: D,
    driver: Driver<N>,
    store: Store<FileDevice>,
    _lock: DirectoryLock,
    poll: Poll,
    syncer: Syncer,
    syncing: Option<(SyncMark, Position)>,
    /// The result of the current sync, if this thread performed it inline.
    synced: Option<Result<(), DiskError>>,
    /// Whether the store has yet to record what the last sync made durable.
    owes_remark: bool,
    /// The time of the last write not yet recorded as durable; `remembered` is the time of the last
    /// such record.
    written: Option<Instant>,
    remembered: Instant,
    timers: Timers,
    started: StdInstant,
    key: Lineage,
    events: u64,
    /// The hybrid logical clock, which timestamps events in causal order.
    clock: Hybrid,
    recorder: Option<Recorder>,
    fx: Effects,
    members: TcpListener,
    /// The client listener, or `None` if the door is closed.
    clients: Option<TcpListener>,
    links: Vec<Option<Link>>,
    names: Names,
    /// Incoming connections, by token.
    guests: BTreeMap<Token, Inbound<D::Client>>,
    clients_max: usize,
    /// When each log message was last emitted, for rate limiting.
    remarked: BTreeMap<String, Instant>,
    reported: Reported,
    handles: Handles,
    callers: Callers,
    /// Disconnected members to which a request was addressed in this turn.
    unreached: BTreeSet<usize>,
    next_token: usize,
    /// The connection of each client actor.
    by_actor: BTreeMap<ActorId, Token>,
    /// Pending follow-up requests, each with its client and request ID.
    instead: Vec<(ActorId, u64, N::Message)>,
    /// Names of departed clients, available for reuse, each with its last request ID.
    free: Vec<(ActorId, u64)>,
    /// The latest incarnation number from each member's hello.
    lives: Vec<u32>,
    directory: Directory,
    has_started: bool,
    cluster: u64,
    /// An operator error that requires this member to stop.
    mistake: Option<String>,
    halted: Option<String>,
    /// Listeners that may still have pending connections.
    knocking: Vec<Token>,
    /// Member connections with unread input.
    unheard: BTreeSet<Token>,
    /// Client connections with unread input; `served` is the one that was served last.
    unread: BTreeSet<Token>,
    served: Token,
    /// Total size of unanswered requests; `held` lists the clients waiting for it to drop.
    open_bytes: usize,
    held: BTreeSet<Token>,
    buffer: Vec<u8>,
    /// Clients with output queued in this turn.
    told: BTreeSet<Token>,
    stalls: BTreeMap<Token, stalls::Stall>,
}

impl<N: Node, D: Door<Message = N::Message>> Member<N, D> {
    /// Locks the data directory, binds the addresses and starts a new incarnation. `node` creates
    /// the node. Its argument is `true` if the directory replaces a lost one, regardless of the
    /// current options; a node that has already recovered must ignore it.
    ///
    /// # Errors
    /// Returns a [`ServeError`], having changed nothing except the incarnation count.
    pub fn open(
        options: Options,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_system(options, None, founders, node, door)
    }

    /// Like [`Member::open`], but rejects a data directory that does not belong to `system`.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_as(
        system: &str,
        options: Options,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let founders = options.members.len();
        Self::open_system(options, Some(system), founders, node, door)
    }

    /// Like [`Member::open_as`], but only the first `founders` members are needed to found the
    /// cluster; the others may join at any time. `founders` must be the same on all members and
    /// never change. Members can be appended to the list at any restart.
    ///
    /// # Errors
    /// See [`Member::open`].
    pub fn open_with_seats(
        system: &str,
        options: Options,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        Self::open_system(options, Some(system), founders, node, door)
    }

    fn open_system(
        options: Options,
        system: Option<&str>,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let data = options.data.clone();
        Self::try_open(options, system, founders, node, door).map_err(|error| match error {
            ServeError::Disk(DiskError::Full) => ServeError::Full(data),
            ServeError::Disk(DiskError::Corrupt(what)) => {
                ServeError::Damaged(data, DiskError::Corrupt(what).to_string())
            }
            error => error,
        })
    }

    #[allow(clippy::disallowed_methods, reason = "a real member uses the system clocks")]
    fn try_open(
        options: Options,
        system: Option<&str>,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        let lock = take(&options)?;
        let poll = Poll::new()?;
        let names: Vec<_> = options.members.iter().map(|peer| peer.name.as_str()).collect();
        let (store, directory) = begin_life(&options, system, founders)?;
        let incarnation = directory.incarnation;
        let recorder = |at| Recorder::create(at, &names, options.me, incarnation);
        let recorder = options.trace.as_deref().map(recorder).transpose()?;
        let mut roster = Roster::new();
        let ids: Vec<ActorId> = names.iter().map(|name| roster.add(name)).collect();
        let (me, cluster) = (ids[options.me], hash_text(&names[..founders].join(",")));
        let link = |(at, peer): (usize, &Peer)| {
            let hello = directory.hello(cluster, at);
            (at != options.me).then(|| Link::new(peer.address.clone(), Token(LINKS + at), hello))
        };
        let waker = Arc::new(Waker::new(poll.registry(), WAKER)?);
        let desk = Arc::new(Mailbox::new(Arc::clone(&waker)));
        let identity =
            Identity { me, roster: Arc::new(roster), members: ids.clone().into(), incarnation };
        let clients = || listen(&poll, &options.clients.to_string(), CLIENTS);
        Ok(Self {
            members: listen(&poll, &options.members[options.me].address, MEMBERS)?,
            clients: door.is_open().then(clients).transpose()?,
            links: options.members.iter().enumerate().map(link).collect(),
            next_token: LINKS + ids.len(),
            lives: vec![0; ids.len()],
            handles: Handles::new(Arc::clone(&waker), Arc::clone(&desk), ids.len()),
            callers: Callers::new(desk),
            driver: Driver::new(node(directory.recovers), identity, Rules::default()),
            directory,
            has_started: false,
            mistake: None,
            door,
            store,
            _lock: lock,
            syncer: Syncer::new(Arc::clone(&waker)),
            names: Names::new(waker),
            clients_max: clients_max(),
            remarked: BTreeMap::new(),
            reported: Reported::default(),
            unreached: BTreeSet::new(),
            syncing: None,
            synced: None,
            owes_remark: false,
            written: None,
            remembered: Instant(0),
            timers: Timers::default(),
            started: StdInstant::now(),
            key: Lineage(draw_key(wall_ns(), DOMAIN_TCP, me.0.into(), incarnation.into())),
            events: 0,
            clock: Hybrid::default(),
            fx: Effects { observing: recorder.is_some(), ..Effects::default() },
            recorder,
            guests: BTreeMap::new(),
            by_actor: BTreeMap::new(),
            instead: Vec::new(),
            free: Vec::new(),
            cluster,
            halted: None,
            knocking: Vec::new(),
            unheard: BTreeSet::new(),
            unread: BTreeSet::new(),
            served: CLIENTS,
            open_bytes: 0,
            held: BTreeSet::new(),
            buffer: vec![0; READ_BYTES],
            told: BTreeSet::new(),
            stalls: BTreeMap::new(),
            poll,
            options,
        })
    }

    /// Returns the address of the client listener, including the port if the OS chose it.
    ///
    /// # Errors
    /// Fails if there is no client listener or its address cannot be determined.
    pub fn clients_address(&self) -> io::Result<SocketAddr> {
        self.clients.as_ref().ok_or(io::ErrorKind::AddrNotAvailable)?.local_addr()
    }

    /// Returns a handle through which other threads can control the running member.
    #[must_use]
    pub fn handle(&self) -> Handle {
        self.handles.first.clone()
    }

    /// Returns a handle through which other threads can send requests to the node. `M` is the
    /// node's message type, or a client-facing subset with the same encoding.
    #[must_use]
    pub fn requests<M: Wire>(&self) -> MemberHandle<M> {
        self.handles.first.requests()
    }

    /// Serves until `stop` is set.
    ///
    /// # Errors
    /// Returns a [`ServeError`] if the node has to stop.
    pub fn run(mut self, stop: &AtomicBool) -> Result<(), ServeError> {
        let mut events = Events::with_capacity(1_024);
        if !self.directory.recovers || self.directory.group != 0 {
            self.start();
        }
        self.end_turn()?;
        while !stop.load(Ordering::Relaxed) {
            let timeout = self.patience();
            match self.poll.poll(&mut events, timeout) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                done => done?,
            }
            let now = self.now();
            self.serve_handles();
            for event in &events {
                let (token, ends) = (event.token(), event.is_read_closed());
                let guest = self.guests.get_mut(&token);
                if let Some(Inbound { role: Role::Client(client), .. }) = guest {
                    client.ends |= ends;
                    self.unread.insert(token);
                    continue;
                }
                self.event(token);
                // The end of the stream may follow the bytes that were just read.
                if ends {
                    self.unheard.insert(token);
                }
            }
            let knocking = std::mem::take(&mut self.knocking);
            for token in knocking.into_iter().chain(std::mem::take(&mut self.unheard)) {
                self.event(token);
            }
            self.hear_in_turn();
            self.relieve_stalled(now);
            self.hear_callers();
            self.hear_syncer();
            // Fire only the timers that were due before this input was read, so that a busy member
            // does not mistake its peers for silent.
            while let Some(token) = self.timers.pop(now) {
                self.step(DriverInput::Timer(token));
            }
            self.connect(now);
            if now.since(Instant(0)) > FOUNDING
                && let Some(text) = self.directory.missing()
            {
                self.remark(text);
            }
            self.report(now);
            self.end_turn()?;
            if self.syncing.is_none() && self.written.is_some_and(|at| now.since(at) > IDLE) {
                self.remember()?;
                self.begin_sync(Position(0));
                self.written = None;
            }
        }
        self.step(DriverInput::Stop);
        self.end_turn()?;
        if self.syncing.is_some() {
            self.end_sync();
            self.end_turn()?;
            self.end_sync();
        }
        self.remember()?;
        let mark = self.store.begin_sync();
        self.store.end_sync(mark).map_err(ServeError::Disk)
    }

    fn status(&self) -> Status {
        Status { node: self.driver.view(), sent: self.handles.sent.clone() }
    }

    /// Processes control requests from other threads.
    fn serve_handles(&mut self) {
        while let Ok(request) = self.handles.requests.try_recv() {
            match request {
                // The caller may have stopped waiting.
                Request::Status(answer) => drop(answer.send(self.status())),
                Request::Follow => self.handles.is_followed = true,
                Request::LimitMemory(bytes) => self.driver.node_mut().limit_memory(bytes),
                Request::Secure(security) => {
                    self.links.iter_mut().flatten().for_each(|link| link.secure(security.clone()));
                    self.handles.security = Some(security);
                }
                Request::Deafen(to) => {
                    let all = self.options.members.iter().enumerate();
                    let meant = all.filter(|(_, peer)| to.contains(&peer.name));
                    let actor =
                        |at| ActorId(u32::try_from(at).expect("the member count fits in u32"));
                    self.handles.silenced = meant.map(|(at, _)| actor(at)).collect();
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
    fn hear_in_turn(&mut self) {
        let begun = self.now();
        while self.now().since(begun) < CLIENTS_TURN {
            let next = self.unread.range((Bound::Excluded(self.served), Bound::Unbounded)).next();
            let Some(&token) = next.or_else(|| self.unread.first()) else { return };
            self.unread.remove(&token);
            self.event(token);
            // A paused client keeps its place at the front of the line.
            if !self.held.contains(&token) {
                self.served = token;
            }
        }
    }

    fn now(&self) -> Instant {
        Instant(u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    /// Returns the poll timeout: the time until there is work other than I/O.
    fn patience(&self) -> Option<StdDuration> {
        // Effects requested after the end of the last turn are pending work too.
        let is_over = self.unread.is_empty() && self.unheard.is_empty() && self.callers.is_heard();
        if !is_over || !self.fx.list.is_empty() {
            return Some(StdDuration::ZERO);
        }
        let tries = self.links.iter().flatten().filter_map(Link::next_try);
        let due = tries.chain(self.timers.next_due()).min()?;
        Some(StdDuration::from_nanos(due.since(self.now()).0))
    }

    /// Handles a readiness event for a socket.
    fn event(&mut self, token: Token) {
        match token {
            WAKER => {}
            MEMBERS => self.accept(false),
            CLIENTS => self.accept(true),
            Token(at) if at < LINKS + self.links.len() => {
                let now = self.now();
                let hint = self.links[at - LINKS].as_mut().and_then(|link| link.event(now));
                if let Some(hint) = hint {
                    self.gone(at - LINKS, hint);
                }
            }
            token => self.hear(token),
        }
    }

    /// Reconnects to disconnected members whose backoff has expired.
    fn connect(&mut self, now: Instant) {
        let registry = self.poll.registry();
        while let Some((at, address)) = self.names.found() {
            if let Some(link) = &mut self.links[at] {
                link.found(registry, now, address);
            }
        }
        for (at, link) in self.links.iter_mut().enumerate() {
            if let Some(address) = link.as_mut().and_then(|it| it.maybe_connect(registry, now)) {
                self.names.ask(at, address);
            }
        }
    }

    fn gone(&mut self, at: usize, hint: PeerHint) {
        let peer = ActorId(u32::try_from(at).expect("the member count fits in u32"));
        self.step(DriverInput::PeerGone { peer, hint });
    }

    /// Delivers one input to the node.
    fn step(&mut self, input: DriverInput<'_>) {
        self.step_after(input, None);
    }

    /// Delivers one input to the node. `sent` is the sender's timestamp, if it is another member.
    fn step_after(&mut self, input: DriverInput<'_>, sent: Option<Hybrid>) {
        self.events += 1;
        let (now, wall) = (self.now(), wall_ns());
        let stamp = match sent {
            Some(sent) => self.clock.receive(wall, sent),
            None => self.clock.tick(wall),
        };
        let at = At { now, stamp };
        let mut event = self.events;
        if let Some(recorder) = &mut self.recorder {
            let from = match &input {
                DriverInput::Message(it) => self.driver.name(it.from),
                _ => None,
            };
            event = recorder.event(at, &input, from.map(|name| MessageSource { name, sent }));
        }
        let lineage = self.key.child(self.events);
        let moment = Moment { now, wall, event: EventNo(event), lineage };
        let before = self.fx.list.len();
        self.driver.step(moment, input, &mut self.store, &mut self.fx);
        if let Some(recorder) = &mut self.recorder {
            recorder.step(at, event, &self.fx.list[before..]);
        }
    }

    /// Ends the turn by executing the node's effects and flushing all output.
    fn end_turn(&mut self) -> Result<(), ServeError> {
        self.carry_out();
        while let Some(outcome) = self.synced.take() {
            self.sync_ended(outcome);
            self.carry_out();
        }
        let now = self.now();
        self.ask_instead();
        self.write();
        for at in 0..self.links.len() {
            if self.links[at].as_mut().is_some_and(|link| link.flush(now)) {
                self.gone(at, PeerHint::Disconnected);
            }
        }
        for at in std::mem::take(&mut self.unreached) {
            self.gone(at, PeerHint::Refused);
        }
        // Do this last, because no response depends on it.
        if std::mem::take(&mut self.owes_remark) {
            self.store.vouch();
        }
        if let Some(Err(error)) = self.recorder.as_mut().map(Recorder::flush) {
            (self.options.remark)(&format!("stopped writing the trace: {error}"));
            (self.recorder, self.fx.observing) = (None, false);
        }
        if let Some(why) = self.mistake.take() {
            return Err(ServeError::Foreign(why));
        }
        match self.halted.take() {
            Some(reason) if self.store.is_damaged() => {
                Err(ServeError::Damaged(self.options.data.clone(), reason))
            }
            Some(reason) => Err(ServeError::Halted(self.options.data.clone(), reason)),
            None => Ok(()),
        }
    }

    fn carry_out(&mut self) {
        if self.syncing.is_none() {
            self.driver.flush(&mut self.fx);
        }
        let (mut effects, now) = (std::mem::take(&mut self.fx.list), self.now());
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(message) => self.send(now, &message),
                Effect::Arm { token, after, .. } => self.timers.arm(now, after, token),
                Effect::Sync { upto, .. } => self.begin_sync(upto),
                Effect::Halt { reason } => self.halted = Some(reason),
                _ => {}
            }
        }
        // Disconnecting a client during the loop may have produced more effects.
        effects.append(&mut self.fx.list);
        (self.fx.list, self.fx.reads) = (effects, squall_node::Reads::default());
    }

    fn send(&mut self, now: Instant, message: &Outgoing) {
        let stamp = self.clock.tick(wall_ns());
        let link = self.links.get_mut(message.to.index()).and_then(Option::as_mut);
        let mut is_reached = true;
        let said = link.map(|link| {
            is_reached = link.is_up(now);
            link.say(now, message, stamp)
        });
        if said == Some(true) {
            self.handles.sent[message.to.index()] += 1;
        }
        if !is_reached && message.msg_id.is_some() {
            self.unreached.insert(message.to.index());
        }
        if let Some(recorder) = &mut self.recorder {
            let to = self.driver.name(message.to).unwrap_or_default();
            let fate = (said == Some(false)).then_some("cut");
            recorder.sent(At { now, stamp }, to, message, fate);
        }
        if message.to.index() == self.options.me {
            self.announce(message);
        } else if said.is_none() && !self.answer_caller(message) {
            self.answer(message);
        }
    }

    /// Records the durable position, so that corruption can be distinguished from a power loss.
    /// This is postponed while the disk is full.
    fn remember(&mut self) -> Result<(), DiskError> {
        self.remembered = self.now();
        match self.store.remember() {
            Err(DiskError::Full) => Ok(()),
            done => done,
        }
    }

    fn begin_sync(&mut self, upto: Position) {
        let now = self.now();
        self.written = Some(now);
        if now.since(self.remembered) > REMEMBER_EVERY {
            // The sync detects a failing disk.
            self.remember().ok();
        }
        let mark = self.store.begin_sync();
        self.syncing = Some((mark, upto));
        let Some(job) = self.store.device_mut().job() else { return };
        if self.has_one_client_only() && job.is_short() {
            // Handing off to the sync thread and back would add a third to the sync time.
            self.synced = Some(sync_here(&job));
        } else {
            self.syncer.begin(job);
        }
    }

    /// Returns whether this thread can block on a short sync without delaying anyone else.
    fn has_one_client_only(&self) -> bool {
        let is_alone = self.options.members.len() == 1 && self.callers.is_heard();
        is_alone && self.guests.len() + self.callers.len() <= 1
    }

    /// Waits for the sync in progress, if any.
    fn end_sync(&mut self) {
        if self.syncing.is_some() {
            let outcome = self.synced.take().unwrap_or_else(|| self.syncer.wait());
            self.sync_ended(outcome);
        }
    }

    fn hear_syncer(&mut self) {
        if let Some(outcome) = self.syncer.outcome() {
            self.sync_ended(outcome);
        }
    }

    /// Reports a finished sync to the node. After a failed sync, no write can be trusted.
    fn sync_ended(&mut self, outcome: Result<(), DiskError>) {
        let Some((mark, upto)) = self.syncing.take() else { return };
        self.store.device_mut().done(outcome);
        match self.store.end_sync_first(mark) {
            Ok(()) => {
                self.owes_remark = true;
                self.step(DriverInput::Synced(upto));
            }
            Err(error) => {
                (self.options.remark)(&format!(
                    "this member is stopping because a disk sync failed: {error}"
                ));
                self.step(DriverInput::SyncFailed);
            }
        }
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "this blocks only the client that is waiting for the sync"
)]
fn sync_here(job: &SyncJob) -> Result<(), DiskError> {
    job.sync()
}

/// Opens a member's files and increments its incarnation count.
fn begin_life(
    options: &Options,
    system: Option<&str>,
    founders: usize,
) -> Result<(Store<FileDevice>, Directory), ServeError> {
    let (mut store, mut directory) = Directory::open(options, system, founders)?;
    directory.incarnation = store.count_life()?;
    if let Some(number) = options.fail_sync {
        // Do not count the syncs performed during startup.
        store.device_mut().fail_sync(number + STARTING_SYNCS);
    }
    Ok((store, directory))
}

/// Number of syncs before the node's first one; see [`Store::count_life`].
const STARTING_SYNCS: u64 = 1;

impl<N: Node, D: Door> fmt::Debug for Member<N, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Member").field("driver", &self.driver).finish_non_exhaustive()
    }
}
