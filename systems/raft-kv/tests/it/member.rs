//! Tests one member of a three-member group. The test simulates its peers, disk and clock.

use std::sync::Arc;

use squall_disk::{MemoryDevice, Store};
use squall_node::{
    ActorId, Bytes, Driver, DriverInput, Duration, Effect, Effects, EventNo, Identity,
    IncomingMessage, Instant, Lineage, Moment, Outgoing, PeerHint, Position, Refusal, Roster,
    Rules, Timers, Wire, scan_error,
};
use squall_raft::{Append, AppendOutcome, Body, Entry, EntryId, EntryKind, Index, Term};
use squall_raft_kv::message::Command;
use squall_raft_kv::node::{Node, node};
use squall_raft_kv::operations::{Change, Expiry};
use squall_replica::Message;

const TICK: Duration = Duration::from_millis(10);
const PEERS: [ActorId; 2] = [ActorId(1), ActorId(2)];

struct Member {
    driver: Driver<Node>,
    disk: Store<MemoryDevice>,
    timers: Timers,
    now: Instant,
    events: u64,
    client: ActorId,
    request_count: u64,
    /// Outgoing messages that the test has not consumed yet.
    outbox: Vec<Outgoing>,
    /// The position of the sync in progress, if any.
    syncing: Option<Position>,
    /// The last entry sent to the peers. `peer_capacity` is the last entry that they have space
    /// for.
    last_sent: Index,
    peer_capacity: Index,
}

impl Member {
    fn start() -> Self {
        let mut roster = Roster::new();
        let members: Vec<ActorId> = ["n1", "n2", "n3"].map(|name| roster.add(name)).into();
        let (me, roster, members) = (members[0], Arc::new(roster), members.into());
        let identity = Identity { me, roster, members, incarnation: 0 };
        let mut driver = Driver::new(node(false), identity, Rules::default());
        let client = driver.register_actor("client");
        let mut member = Self {
            driver,
            disk: Store::new(MemoryDevice::new()),
            timers: Timers::default(),
            now: Instant(0),
            events: 0,
            client,
            request_count: 0,
            outbox: Vec::new(),
            syncing: None,
            last_sent: Index(0),
            peer_capacity: Index(u64::MAX),
        };
        member.step(DriverInput::Start);
        member
    }

    fn step(&mut self, input: DriverInput<'_>) {
        self.events += 1;
        let (event, lineage) = (EventNo(self.events), Lineage(self.events));
        let at = Moment { now: self.now, wall: 0, event, lineage };
        let mut fx = Effects::default();
        self.driver.step(at, input, &mut self.disk, &mut fx);
        self.driver.flush(&mut fx);
        for effect in fx.list {
            match effect {
                Effect::Send(message) => self.outbox.push(message),
                Effect::Arm { token, after, .. } => self.timers.arm(self.now, after, token),
                Effect::Sync { upto, .. } => self.syncing = Some(upto),
                Effect::Halt { reason } => panic!("{reason}"),
                _ => {}
            }
        }
    }

    fn sync(&mut self) {
        while let Some(upto) = self.syncing.take() {
            self.step(DriverInput::Synced(upto));
        }
    }

    fn deliver(
        &mut self,
        from: ActorId,
        ids: (Option<u64>, Option<u64>),
        message: &Message<Command>,
    ) {
        let (name, mut body) = (message.name(), Vec::new());
        message.encode(&mut body);
        let (msg_id, in_reply_to) = ids;
        let form = message.form();
        let arrival = IncomingMessage { from, msg_id, in_reply_to, name: &name, form, body: &body };
        self.step(DriverInput::Message(arrival));
    }

    fn deliver_from_peer(&mut self, from: ActorId, term: Term, body: Body) {
        self.deliver(from, (None, None), &Message::Member(squall_raft::Message { term, body }));
    }

    /// Advances the clock by one tick and fires the timers that are due.
    fn tick(&mut self) {
        self.now = self.now + TICK;
        while let Some(token) = self.timers.pop(self.now) {
            self.step(DriverInput::Timer(token));
        }
    }

    /// Runs for `ticks` ticks, completing syncs and replying on behalf of the peers.
    fn run_ticks(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.tick();
            self.sync();
            while let Some(at) = self.outbox.iter().position(|it| PEERS.contains(&it.to)) {
                let said = self.outbox.remove(at);
                let message = squall_raft::Message::decode(&said.name, said.form, &said.body);
                // Skip non-Raft messages, which are the leader's time announcements.
                let Ok(squall_raft::Message { term, body }) = message else { continue };
                if let Some(reply) = self.follower_reply(body) {
                    self.deliver_from_peer(said.to, term, reply);
                    self.sync();
                }
            }
        }
    }

    /// Returns a follower's reply to a Raft message.
    fn follower_reply(&mut self, body: Body) -> Option<Body> {
        Some(match body {
            Body::PreVote { .. } => Body::PreVoteReply { granted: true },
            Body::Vote { .. } => Body::VoteReply { granted: true },
            Body::Beat { round, .. } => Body::BeatReply { round },
            Body::Append(Append { prev, round, entries, .. }) => {
                let last = entries.last().map_or(prev.index, |entry| entry.id.index);
                self.last_sent = self.last_sent.max(last);
                let is_full = last > self.peer_capacity;
                let outcome = if is_full {
                    AppendOutcome::Full(self.peer_capacity)
                } else {
                    AppendOutcome::Upto(last)
                };
                Body::AppendReply { outcome, round }
            }
            _ => return None,
        })
    }

    /// Submits a client request and returns its message id.
    fn send_request(&mut self, word: Command) -> u64 {
        self.request_count += 1;
        self.deliver(self.client, (Some(self.request_count), None), &Message::Client(word));
        self.request_count
    }

    fn response_to(&self, number: u64) -> Option<Result<Command, Refusal>> {
        let is_it = |it: &&Outgoing| it.to == self.client && it.in_reply_to == Some(number);
        let said = self.outbox.iter().find(is_it)?;
        if said.name == "error" {
            return Some(Err(scan_error(&said.body)));
        }
        match Message::decode(&said.name, said.form, &said.body) {
            Ok(Message::Client(word)) => Some(Ok(word)),
            other => panic!("{other:?} is no answer"),
        }
    }
}

fn set_command(value: &str) -> Command {
    Command::Set { key: b"k".to_vec(), value: value.into(), only_if: None }
}

#[test]
fn client_can_read_while_its_write_has_no_space() {
    let mut member = Member::start();
    member.run_ticks(200);
    let first = member.send_request(set_command("old"));
    member.run_ticks(5);
    assert_eq!(member.response_to(first), Some(Ok(Command::Done(true))));
    member.peer_capacity = member.last_sent;
    let second = member.send_request(set_command("new"));
    let read = Command::Get(b"k".to_vec());
    let at_once = member.send_request(read.clone());
    member.run_ticks(150);
    let refusal = member.response_to(second).unwrap().unwrap_err();
    assert!(!refusal.is_definite(), "{refusal:?}");
    let later = member.send_request(read);
    member.run_ticks(20);
    for read in [at_once, later] {
        assert_eq!(member.response_to(read), Some(Ok(Command::Value(Some(b"old".to_vec())))));
    }
}

#[test]
fn read_after_expiry_does_not_find_the_key() {
    let mut member = Member::start();
    member.run_ticks(200);
    let (key, value) = (b"k".to_vec(), b"v".to_vec());
    let expiry = Expiry::After { ms: 1_000, unix_ms: 0 };
    let set = Change::Set { key, value, only_if: None, expiry, gives_old: false };
    let first = member.send_request(Command::Change(set));
    member.run_ticks(5);
    assert_eq!(member.response_to(first), Some(Ok(Command::Done(true))));
    let early = member.send_request(Command::Get(b"k".to_vec()));
    member.run_ticks(5);
    assert_eq!(member.response_to(early), Some(Ok(Command::Value(Some(b"v".to_vec())))));
    // Advance the clock without firing any timers.
    member.now = member.now + Duration::from_millis(1_000);
    let late = member.send_request(Command::Get(b"k".to_vec()));
    member.run_ticks(5);
    assert_eq!(member.response_to(late), Some(Ok(Command::Value(None))));
}

#[test]
fn an_expired_key_is_not_read_while_the_disks_are_full() {
    let mut member = Member::start();
    member.run_ticks(200);
    let (key, value) = (b"k".to_vec(), b"v".to_vec());
    let expiry = Expiry::After { ms: 1_000, unix_ms: 0 };
    member.send_request(Command::Change(Change::Set {
        key,
        value,
        only_if: None,
        expiry,
        gives_old: false,
    }));
    member.run_ticks(5);
    member.peer_capacity = member.last_sent;

    for (ticks, value) in [(60, Some(b"v".to_vec())), (60, None)] {
        member.run_ticks(ticks);
        let read = member.send_request(Command::Get(b"k".to_vec()));
        member.run_ticks(5);
        assert_eq!(member.response_to(read), Some(Ok(Command::Value(value))));
    }
}

/// A request that is waiting for its member's sync is forwarded later, even if the leader was
/// unreachable when it arrived. Until then, it must not fail with a definite error.
#[test]
fn request_that_may_still_be_sent_gets_no_definite_error() {
    let (mut member, leader, term) = (Member::start(), PEERS[0], Term(1));
    let id = EntryId { term, index: Index(1) };
    let entries = vec![Entry { id, kind: EntryKind::Noop, data: Bytes::new() }];
    let (prev, commit) = (EntryId::default(), Index(0));
    member.deliver_from_peer(
        leader,
        term,
        Body::Append(Append { prev, commit, round: 0, entries }),
    );
    let number = member.send_request(set_command("late"));
    for _ in 0..150 {
        member.tick();
        member.step(DriverInput::PeerGone { peer: leader, hint: PeerHint::Refused });
        member.tick();
        member.deliver_from_peer(leader, term, Body::Beat { commit, round: 0 });
    }
    assert_eq!(member.response_to(number), None);
    member.sync();
    let asked: Vec<u64> = member.outbox.iter().filter_map(|it| it.msg_id).collect();
    let [asked] = asked[..] else { panic!("it is sent once: {asked:?}") };
    member.deliver(leader, (None, Some(asked)), &Message::Client(Command::Done(true)));
    assert_eq!(member.response_to(number), Some(Ok(Command::Done(true))));
}
