//! A Raft group whose messages, timers and disks are controlled by a script.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::Arc;

use squall_disk::{Harm, MemoryDevice, Store, SyncMark};
use squall_node::{
    ActorId, Arrival, Bounds, Check, Disk, Driver, DriverInput, Effect, Effects, EventNo, Form,
    Identity, Instant, Lineage, Moment, Outgoing, PeerHint, Position, Record, Roster, Rules, Token,
    Wire,
};
use squall_raft::{Append, Body, Config, EntryId, Index, Members, Message, Term};

use crate::host::Seat;
use crate::notation::{self, name};

/// The maximum number of consecutive deliveries. Exceeding it indicates a message loop and fails
/// the test.
const DELIVERIES_MAX: usize = 10_000;
const NODES_MAX: u32 = 9;

/// The members of a group and the network between them.
pub(crate) struct Group {
    pub(crate) config: Config,
    /// The initial membership.
    pub(crate) members: Members,
    seats: BTreeMap<ActorId, Place>,
    pub(crate) flying: Vec<Flying>,
    /// Messages that the script has set aside.
    pub(crate) late: Vec<Flying>,
    pub(crate) cuts: BTreeSet<(ActorId, ActorId)>,
    /// Values that members have claimed, and on which all must agree.
    agreed: BTreeMap<(&'static str, u64), u64>,
    now: u64,
    steps: u64,
    out: String,
}

/// The driver, disk and timers of one member.
struct Place {
    driver: Option<Driver<Seat>>,
    disk: Store<MemoryDevice>,
    lives: u32,
    timers: Vec<(String, Token, u64)>,
    syncing: Option<(SyncMark, Position)>,
    is_slow: bool,
    role: &'static str,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct Flying {
    pub(crate) from: ActorId,
    pub(crate) message: Outgoing,
    text: String,
}

impl Group {
    pub(crate) fn new(config: Config, members: Members) -> Self {
        Self {
            config,
            members,
            seats: BTreeMap::new(),
            flying: Vec::new(),
            late: Vec::new(),
            cuts: BTreeSet::new(),
            agreed: BTreeMap::new(),
            now: 0,
            steps: 0,
            out: String::new(),
        }
    }

    /// Returns the transcript since the last call.
    pub(crate) fn told(&mut self) -> String {
        std::mem::take(&mut self.out)
    }

    fn place(&mut self, id: ActorId) -> &mut Place {
        self.seats.get_mut(&id).expect("a member that has been started")
    }

    /// Kills a member and restarts it with an empty disk.
    pub(crate) fn replace(&mut self, id: ActorId) {
        self.kill(id, None);
        self.place(id).disk = Store::new(MemoryDevice::new());
        self.start_as(id, true);
    }

    /// Starts a member, with its previous disk if it has one, or else with an empty disk.
    pub(crate) fn start(&mut self, id: ActorId) {
        self.start_as(id, false);
    }

    fn start_as(&mut self, id: ActorId, recovers: bool) {
        let mut seat = Seat::new(self.config.clone(), self.members.clone());
        seat.recovers = recovers;
        let place = self.seats.entry(id).or_insert_with(|| Place {
            driver: None,
            disk: Store::new(MemoryDevice::new()),
            lives: 0,
            timers: Vec::new(),
            syncing: None,
            is_slow: false,
            role: "follower",
        });
        assert!(place.driver.is_none(), "{} runs", name(id));
        let mut roster = Roster::new();
        let everybody: Vec<_> = (0..NODES_MAX).map(ActorId).collect();
        for &node in &everybody {
            roster.add(&name(node));
        }
        let identity = Identity {
            me: id,
            roster: Arc::new(roster),
            members: everybody.into(),
            incarnation: place.lives,
        };
        place.lives += 1;
        place.disk.restart();
        (place.role, place.syncing) = ("follower", None);
        place.driver = Some(Driver::new(seat, identity, Rules::default()));
        self.step(id, DriverInput::Start);
    }

    /// Kills a member. If a `power` key is given, unsynced data may be lost too.
    pub(crate) fn kill(&mut self, id: ActorId, power: Option<u64>) {
        let place = self.place(id);
        (place.driver, place.syncing) = (None, None);
        place.timers.clear();
        if let Some(key) = power {
            place.disk.power_loss(key);
        }
    }

    /// Advances the clock without firing any timers.
    pub(crate) fn wait(&mut self, ms: u64) {
        self.now += ms * 1_000_000;
    }

    /// Sends a script command to a member.
    pub(crate) fn ask(&mut self, id: ActorId, text: &str) {
        let arrival = Arrival {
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
    pub(crate) fn ring(&mut self, id: ActorId, kind: &str) {
        let place = self.place(id);
        let timer = place.timers.iter().rposition(|(name, ..)| name.starts_with(kind));
        let Some(timer) = timer else { return };
        let (_, token, due) = place.timers.remove(timer);
        self.now = self.now.max(due);
        self.step(id, DriverInput::Timer(token));
    }

    /// Fires a member's timer, and fires it again if that had no visible effect. An election timer
    /// may fire early, and recently sent entries take the place of a heartbeat.
    pub(crate) fn insist(&mut self, id: ActorId, kind: &str) {
        let before = self.out.len();
        self.ring(id, kind);
        if self.out.len() == before {
            self.ring(id, kind);
        }
    }

    /// Fires the next election timer, and any others that are due at the same time.
    pub(crate) fn tick(&mut self) {
        self.now = self.election_timers().map(|(_, due)| due).min().expect("somebody waits");
        self.due();
    }

    /// Fires all election timers that are due, without delivering any messages in between.
    pub(crate) fn due(&mut self) {
        let due: Vec<_> = self.election_timers().filter(|(_, due)| *due <= self.now).collect();
        due.into_iter().for_each(|(id, _)| self.ring(id, "Election"));
    }

    /// Returns the members that may start an election, with their election deadlines.
    fn election_timers(&self) -> impl Iterator<Item = (ActorId, u64)> {
        let waits = |place: &Place| place.driver.is_some() && place.role != "leader";
        let timer = |place: &Place| {
            let last = place.timers.iter().rfind(|(name, ..)| name == "Election");
            last.map(|(.., due)| *due)
        };
        let waiting = self.seats.iter().filter(move |(_, place)| waits(place));
        waiting.filter_map(move |(&id, place)| timer(place).map(|due| (id, due)))
    }

    /// Delivers an append without entries, as another Raft implementation might send. Our leader
    /// never sends one that refers to entries that the receiver lacks.
    pub(crate) fn say_empty(
        &mut self,
        (from, to): (ActorId, ActorId),
        (index, term): (u64, u64),
        commit: u64,
    ) {
        let sender = self.place(from).driver.as_ref().and_then(|it| it.node().raft.as_ref());
        let sender = sender.expect("it runs").status().term;
        let prev = EntryId { term: Term(term), index: Index(index) };
        let append = Append { prev, commit: Index(commit), round: 0, entries: Vec::new() };
        let message = Message { term: sender, body: Body::Append(append) };
        let mut body = Vec::new();
        message.encode(&mut body);
        let arrival = Arrival {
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
    pub(crate) fn gone(&mut self, id: ActorId, peer: ActorId) {
        self.step(id, DriverInput::PeerGone { peer, hint: PeerHint::Disconnected });
    }

    /// Limits a member's disk to `left` free bytes, or restores it if `left` is `None`.
    pub(crate) fn fill(&mut self, id: ActorId, left: Option<u64>) {
        let disk = &mut self.place(id).disk;
        disk.heal();
        if let Some(left) = left {
            disk.harm(Harm::Full(left), 0);
        }
    }

    /// Makes a member's disk lose even synced data on power loss.
    pub(crate) fn lie(&mut self, id: ActorId) {
        self.place(id).disk.harm(Harm::LyingSyncs, 0);
    }

    /// Sets whether a member's disk is slow. A slow disk completes a sync only when the script
    /// requests it.
    pub(crate) fn slow(&mut self, id: ActorId, is_slow: bool) {
        self.place(id).is_slow = is_slow;
        if !is_slow {
            self.sync(id);
        }
    }

    /// Completes the sync that is in progress.
    pub(crate) fn sync(&mut self, id: ActorId) {
        let place = self.place(id);
        if let Some((mark, upto)) = place.syncing.take() {
            place.disk.end_sync(mark).expect("the disk does not fail");
            self.step(id, DriverInput::Synced(upto));
        }
    }

    /// Delivers up to `most` matching messages, including those sent in response, until none are
    /// left.
    pub(crate) fn deliver(&mut self, most: usize, is_meant: impl Fn(&Flying) -> bool) {
        for delivered in 0..most {
            assert!(delivered < DELIVERIES_MAX, "a storm of messages");
            let Some(next) = self.flying.iter().position(&is_meant) else { return };
            let flying = self.flying.remove(next);
            self.hand_over(&flying);
        }
    }

    /// Delivers the matching messages that were set aside.
    pub(crate) fn deliver_late(&mut self, is_meant: impl Fn(&Flying) -> bool) {
        let (meant, rest) = std::mem::take(&mut self.late).into_iter().partition(is_meant);
        self.late = rest;
        for flying in meant {
            let (from, to) = (name(flying.from), name(flying.message.to));
            writeln!(self.out, "{to} ← {from} {}, late", flying.text).expect("a string");
            self.hand_over(&flying);
        }
    }

    pub(crate) fn lose(&mut self, is_meant: impl Fn(&Flying) -> bool) {
        self.flying.retain(|flying| !is_meant(flying));
    }

    fn hand_over(&mut self, flying: &Flying) {
        let Flying { from, message, text } = flying;
        let to = message.to;
        let is_up = self.seats.get(&to).is_some_and(|place| place.driver.is_some());
        let why = if self.cuts.contains(&(*from, to)) { "cut" } else { "down" };
        if why == "cut" || !is_up {
            let (from, to) = (name(*from), name(to));
            writeln!(self.out, "{from} ↛ {to} {text} ({why})").expect("a string");
            return;
        }
        let arrival = Arrival {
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
        let place = self.place(id);
        let Some(driver) = &mut place.driver else { return };
        driver.step(at, input, &mut place.disk, &mut fx);
        driver.flush(&mut fx);
        let raft = driver.node().raft.as_ref();
        let term = raft.map_or(Term(0), |raft| raft.status().term);
        for effect in fx.list {
            self.effect(id, term, effect);
        }
        // A fast disk completes its sync before anything else happens.
        if !self.place(id).is_slow {
            self.sync(id);
        }
    }

    fn effect(&mut self, id: ActorId, term: Term, effect: Effect) {
        let me = format!("{}@{}", name(id), term.0);
        let now = self.now;
        let place = self.place(id);
        let line = match effect {
            Effect::Send(message) => {
                let text = notation::message(&message.name, &message.body, term);
                let line = format!("{me} → {} {text}", name(message.to));
                self.flying.push(Flying { from: id, message, text });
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
        writeln!(self.out, "{line}").expect("a string takes all");
    }

    /// Appends a member's status and log to the transcript.
    pub(crate) fn status(&mut self, id: ActorId) {
        let place = self.seats.get_mut(&id).expect("a member that has been started");
        let mut log = Vec::new();
        let Bounds { first, next } = place.disk.bounds("raft").expect("the disk is well");
        if first < next {
            let record = &mut |record: Record<'_>| log.push(notation::record(record));
            place.disk.read("raft", first, next, record).expect("the disk is well");
        }
        let line = match place.driver.as_ref().and_then(|driver| driver.node().raft.as_ref()) {
            None => format!("{} is down", name(id)),
            Some(raft) => {
                let status = raft.status();
                let (role, term, commit) = (status.role, status.term.0, status.commit.0);
                let log = if log.is_empty() { "empty".to_owned() } else { log.join(", ") };
                let members = notation::members(raft.members());
                let snapshot = match status.snapshot.index.0 {
                    0 => String::new(),
                    index => format!(", snapshot {index}"),
                };
                format!(
                    "{}@{term} {role} of {members}: commit {commit}{snapshot}, log {log}",
                    name(id)
                )
            }
        };
        writeln!(self.out, "{line}").expect("a string takes all");
    }

    pub(crate) fn everybody(&self) -> Vec<ActorId> {
        self.seats.keys().copied().collect()
    }
}
