//! A Raft group whose messages, timers and disks are controlled by a script.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::Arc;

use squall_disk::{DiskFault, MemoryDevice, Store, SyncMark};
use squall_node::{
    ActorId, Bounds, Check, Disk, Driver, DriverInput, Effect, Effects, EventNo, Form, Identity,
    IncomingMessage, Instant, Lineage, Moment, Outgoing, PeerHint, Position, Record, Roster, Rules,
    Token, Wire,
};
use squall_raft::{Append, Body, Config, EntryId, Index, Members, Message, Term};

use crate::host::TestHost;
use crate::notation::{self, node_name};

/// The maximum number of consecutive deliveries. Exceeding it indicates a message loop and fails
/// the test.
const DELIVERIES_MAX: usize = 10_000;
const NODES_MAX: u32 = 9;

/// The members of a group and the network between them.
pub(crate) struct Group {
    pub(crate) config: Config,
    /// The initial membership.
    pub(crate) members: Members,
    nodes: BTreeMap<ActorId, TestNode>,
    pub(crate) in_flight: Vec<InFlightMessage>,
    /// Messages that the script has set aside.
    pub(crate) delayed: Vec<InFlightMessage>,
    pub(crate) cuts: BTreeSet<(ActorId, ActorId)>,
    /// Values that members have claimed, and on which all must agree.
    agreed: BTreeMap<(&'static str, u64), u64>,
    now: u64,
    steps: u64,
    transcript: String,
}

/// The driver, disk and timers of one member.
struct TestNode {
    driver: Option<Driver<TestHost>>,
    disk: Store<MemoryDevice>,
    incarnations: u32,
    timers: Vec<(String, Token, u64)>,
    syncing: Option<(SyncMark, Position)>,
    is_slow: bool,
    role: &'static str,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct InFlightMessage {
    pub(crate) from: ActorId,
    pub(crate) message: Outgoing,
    text: String,
}

impl Group {
    pub(crate) fn new(config: Config, members: Members) -> Self {
        Self {
            config,
            members,
            nodes: BTreeMap::new(),
            in_flight: Vec::new(),
            delayed: Vec::new(),
            cuts: BTreeSet::new(),
            agreed: BTreeMap::new(),
            now: 0,
            steps: 0,
            transcript: String::new(),
        }
    }

    /// Returns the transcript since the last call.
    pub(crate) fn take_transcript(&mut self) -> String {
        std::mem::take(&mut self.transcript)
    }

    fn node_mut(&mut self, id: ActorId) -> &mut TestNode {
        self.nodes.get_mut(&id).expect("a member that has been started")
    }

    /// Kills a member and restarts it with an empty disk.
    pub(crate) fn restart_with_empty_disk(&mut self, id: ActorId) {
        self.kill(id, None);
        self.node_mut(id).disk = Store::new(MemoryDevice::new());
        self.start_with_recovery(id, true);
    }

    /// Starts a member, with its previous disk if it has one, or else with an empty disk.
    pub(crate) fn start(&mut self, id: ActorId) {
        self.start_with_recovery(id, false);
    }

    fn start_with_recovery(&mut self, id: ActorId, recovers: bool) {
        let mut seat = TestHost::new(self.config.clone(), self.members.clone());
        seat.is_recovering = recovers;
        let place = self.nodes.entry(id).or_insert_with(|| TestNode {
            driver: None,
            disk: Store::new(MemoryDevice::new()),
            incarnations: 0,
            timers: Vec::new(),
            syncing: None,
            is_slow: false,
            role: "follower",
        });
        assert!(place.driver.is_none(), "{} runs", node_name(id));
        let mut roster = Roster::new();
        let everybody: Vec<_> = (0..NODES_MAX).map(ActorId).collect();
        for &node in &everybody {
            roster.add(&node_name(node));
        }
        let identity = Identity {
            me: id,
            roster: Arc::new(roster),
            members: everybody.into(),
            incarnation: place.incarnations,
        };
        place.incarnations += 1;
        place.disk.restart();
        (place.role, place.syncing) = ("follower", None);
        place.driver = Some(Driver::new(seat, identity, Rules::default()));
        self.step(id, DriverInput::Start);
    }

    /// Kills a member. If a `power` key is given, unsynced data may be lost too.
    pub(crate) fn kill(&mut self, id: ActorId, power: Option<u64>) {
        let place = self.node_mut(id);
        (place.driver, place.syncing) = (None, None);
        place.timers.clear();
        if let Some(key) = power {
            place.disk.power_loss(key);
        }
    }

    /// Advances the clock without firing any timers.
    pub(crate) fn advance_clock(&mut self, ms: u64) {
        self.now += ms * 1_000_000;
    }

    /// Sends a script command to a member.
    pub(crate) fn send_command(&mut self, id: ActorId, text: &str) {
        let arrival = IncomingMessage {
            from: ActorId(NODES_MAX),
            msg_id: None,
            in_reply_to: None,
            name: "ask",
            form: Form::Binary,
            body: text.as_bytes(),
        };
        self.step(id, DriverInput::Message(arrival));
    }

    /// Fires a member's timer of the given kind.
    pub(crate) fn fire_timer(&mut self, id: ActorId, kind: &str) {
        let place = self.node_mut(id);
        let timer = place.timers.iter().rposition(|(name, ..)| name.starts_with(kind));
        let Some(timer) = timer else { return };
        let (_, token, due) = place.timers.remove(timer);
        self.now = self.now.max(due);
        self.step(id, DriverInput::Timer(token));
    }

    /// Fires a member's timer, and fires it again if that had no visible effect. An election timer
    /// may fire early, and recently sent entries take the place of a heartbeat.
    pub(crate) fn fire_timer_with_retry(&mut self, id: ActorId, kind: &str) {
        let before = self.transcript.len();
        self.fire_timer(id, kind);
        if self.transcript.len() == before {
            self.fire_timer(id, kind);
        }
    }

    /// Fires the next election timer, and any others that are due at the same time.
    pub(crate) fn fire_next_election_timer(&mut self) {
        self.now = self.election_timers().map(|(_, due)| due).min().expect("somebody waits");
        self.fire_due_election_timers();
    }

    /// Fires all election timers that are due, without delivering any messages in between.
    pub(crate) fn fire_due_election_timers(&mut self) {
        let due: Vec<_> = self.election_timers().filter(|(_, due)| *due <= self.now).collect();
        due.into_iter().for_each(|(id, _)| self.fire_timer(id, "Election"));
    }

    /// Returns the members that may start an election, with their election deadlines.
    fn election_timers(&self) -> impl Iterator<Item = (ActorId, u64)> {
        let waits = |place: &TestNode| place.driver.is_some() && place.role != "leader";
        let timer = |place: &TestNode| {
            let last = place.timers.iter().rfind(|(name, ..)| name == "Election");
            last.map(|(.., due)| *due)
        };
        let waiting = self.nodes.iter().filter(move |(_, place)| waits(place));
        waiting.filter_map(move |(&id, place)| timer(place).map(|due| (id, due)))
    }

    /// Delivers an append without entries, as another Raft implementation might send. Our leader
    /// never sends one that refers to entries that the receiver lacks.
    pub(crate) fn deliver_empty_append(
        &mut self,
        (from, to): (ActorId, ActorId),
        (index, term): (u64, u64),
        commit: u64,
    ) {
        let sender = self.node_mut(from).driver.as_ref().and_then(|it| it.node().raft.as_ref());
        let sender = sender.expect("it runs").status().term;
        let prev = EntryId { term: Term(term), index: Index(index) };
        let append = Append { prev, commit: Index(commit), round: 0, entries: Vec::new() };
        let message = Message { term: sender, body: Body::Append(append) };
        let mut body = Vec::new();
        message.encode(&mut body);
        let arrival = IncomingMessage {
            from,
            msg_id: None,
            in_reply_to: None,
            name: &message.name(),
            form: Form::Binary,
            body: &body,
        };
        self.step(to, DriverInput::Message(arrival));
    }

    /// Notifies a member that its connection to `peer` has broken.
    pub(crate) fn notify_peer_gone(&mut self, id: ActorId, peer: ActorId) {
        self.step(id, DriverInput::PeerGone { peer, hint: PeerHint::Disconnected });
    }

    /// Limits a member's disk to `left` free bytes, or restores it if `left` is `None`.
    pub(crate) fn limit_disk_space(&mut self, id: ActorId, left: Option<u64>) {
        let disk = &mut self.node_mut(id).disk;
        disk.heal();
        if let Some(left) = left {
            disk.inject_fault(DiskFault::Full(left), 0);
        }
    }

    /// Makes a member's disk lose even synced data on power loss.
    pub(crate) fn ignore_syncs(&mut self, id: ActorId) {
        self.node_mut(id).disk.inject_fault(DiskFault::LyingSyncs, 0);
    }

    /// Sets whether a member's disk is slow. A slow disk completes a sync only when the script
    /// requests it.
    pub(crate) fn set_slow_disk(&mut self, id: ActorId, is_slow: bool) {
        self.node_mut(id).is_slow = is_slow;
        if !is_slow {
            self.complete_sync(id);
        }
    }

    /// Completes the sync that is in progress.
    pub(crate) fn complete_sync(&mut self, id: ActorId) {
        let place = self.node_mut(id);
        if let Some((mark, upto)) = place.syncing.take() {
            place.disk.end_sync(mark).expect("the disk does not fail");
            self.step(id, DriverInput::Synced(upto));
        }
    }

    /// Delivers up to `most` matching messages, including those sent in response, until none are
    /// left.
    pub(crate) fn deliver(&mut self, most: usize, is_meant: impl Fn(&InFlightMessage) -> bool) {
        for delivered in 0..most {
            assert!(delivered < DELIVERIES_MAX, "a storm of messages");
            let Some(next) = self.in_flight.iter().position(&is_meant) else { return };
            let flying = self.in_flight.remove(next);
            self.deliver_message(&flying);
        }
    }

    /// Delivers the matching messages that were set aside.
    pub(crate) fn deliver_delayed(&mut self, is_meant: impl Fn(&InFlightMessage) -> bool) {
        let (meant, rest) = std::mem::take(&mut self.delayed).into_iter().partition(is_meant);
        self.delayed = rest;
        for flying in meant {
            let (from, to) = (node_name(flying.from), node_name(flying.message.to));
            writeln!(self.transcript, "{to} ← {from} {}, late", flying.text).expect("a string");
            self.deliver_message(&flying);
        }
    }

    pub(crate) fn drop_messages(&mut self, is_meant: impl Fn(&InFlightMessage) -> bool) {
        self.in_flight.retain(|flying| !is_meant(flying));
    }

    fn deliver_message(&mut self, flying: &InFlightMessage) {
        let InFlightMessage { from, message, text } = flying;
        let to = message.to;
        let is_up = self.nodes.get(&to).is_some_and(|place| place.driver.is_some());
        let why = if self.cuts.contains(&(*from, to)) { "cut" } else { "down" };
        if why == "cut" || !is_up {
            let (from, to) = (node_name(*from), node_name(to));
            writeln!(self.transcript, "{from} ↛ {to} {text} ({why})").expect("a string");
            return;
        }
        let arrival = IncomingMessage {
            from: *from,
            msg_id: None,
            in_reply_to: None,
            name: &message.name,
            form: message.form,
            body: &message.body,
        };
        self.step(to, DriverInput::Message(arrival));
    }

    fn step(&mut self, id: ActorId, input: DriverInput<'_>) {
        self.steps += 1;
        let lineage = Lineage(squall_node::mix(self.steps ^ u64::from(id.0) << 32));
        let at = Moment { now: Instant(self.now), wall: 0, event: EventNo(self.steps), lineage };
        let mut fx = Effects { observing: true, agreeing: true, ..Effects::default() };
        let place = self.node_mut(id);
        let Some(driver) = &mut place.driver else { return };
        driver.step(at, input, &mut place.disk, &mut fx);
        driver.flush(&mut fx);
        let raft = driver.node().raft.as_ref();
        let term = raft.map_or(Term(0), |raft| raft.status().term);
        for effect in fx.list {
            self.apply_effect(id, term, effect);
        }
        // A fast disk completes its sync before anything else happens.
        if !self.node_mut(id).is_slow {
            self.complete_sync(id);
        }
    }

    fn apply_effect(&mut self, id: ActorId, term: Term, effect: Effect) {
        let me = format!("{}@{}", node_name(id), term.0);
        let now = self.now;
        let place = self.node_mut(id);
        let line = match effect {
            Effect::Send(message) => {
                let text = notation::format_message(&message.name, &message.body, term);
                let line = format!("{me} → {} {text}", node_name(message.to));
                self.in_flight.push(InFlightMessage { from: id, message, text });
                line
            }
            Effect::Arm { token, after, name, .. } => {
                return place.timers.push((name.unwrap_or_default(), token, now + after.0));
            }
            Effect::Sync { upto, .. } => {
                return place.syncing = Some((place.disk.begin_sync(), upto));
            }
            Effect::Note { name, fields } => match fields.fields.first() {
                Some((field, _)) if field == "term" => {
                    let before = std::mem::replace(&mut place.role, name);
                    format!("{me} {before} ⇨ {name}")
                }
                Some((_, squall_node::Field::Text(text))) => format!("{me} {name} {text}"),
                _ => format!("{me} {name}"),
            },
            Effect::Check { check: Check::Violated, name } => format!("{me} BROKEN: {name}"),
            Effect::Check { name, .. } => {
                format!("{me} · {}", name.strip_prefix("raft: ").unwrap_or(name))
            }
            Effect::Agree { name, key, value } => {
                let known = *self.agreed.entry((name, key)).or_insert(value);
                if known == value {
                    return;
                }
                format!("{me} BROKEN: {name} ({key})")
            }
            Effect::Halt { reason } => format!("{me} stops: {reason}"),
            Effect::Undecodable { name, error, .. } => format!("{me} cannot read {name}: {error}"),
            Effect::Wrote { .. } | Effect::View(_) | Effect::Late { .. } => return,
        };
        writeln!(self.transcript, "{line}").expect("a string takes all");
    }

    /// Appends a member's status and log to the transcript.
    pub(crate) fn write_status(&mut self, id: ActorId) {
        let place = self.nodes.get_mut(&id).expect("a member that has been started");
        let mut log = Vec::new();
        let Bounds { first, next } = place.disk.bounds("raft").expect("the disk is well");
        if first < next {
            let record = &mut |record: Record<'_>| log.push(notation::format_record(record));
            place.disk.read("raft", first, next, record).expect("the disk is well");
        }
        let line = match place.driver.as_ref().and_then(|driver| driver.node().raft.as_ref()) {
            None => format!("{} is down", node_name(id)),
            Some(raft) => {
                let status = raft.status();
                let (role, term, commit) = (status.role, status.term.0, status.commit.0);
                let log = if log.is_empty() { "empty".to_owned() } else { log.join(", ") };
                let members = notation::format_members(raft.members());
                let snapshot = match status.snapshot.index.0 {
                    0 => String::new(),
                    index => format!(", snapshot {index}"),
                };
                format!(
                    "{}@{term} {role} of {members}: commit {commit}{snapshot}, log {log}",
                    node_name(id)
                )
            }
        };
        writeln!(self.transcript, "{line}").expect("a string takes all");
    }

    pub(crate) fn node_ids(&self) -> Vec<ActorId> {
        self.nodes.keys().copied().collect()
    }
}
