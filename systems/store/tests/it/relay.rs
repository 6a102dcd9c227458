//! A member without replicas relays a client's pipeline. The test plays the other members.

use std::sync::Arc;

use squall_disk::{MemoryDevice, Store};
use squall_node::binary::{put_bytes, put_u64};
use squall_node::{
    ActorId, Driver, DriverInput, Duration, Effect, Effects, EventNo, Form, Identity,
    IncomingMessage, Instant, Lineage, Moment, PeerHint, Refusal, Roster, Rules, Timers, Wire,
    scan_error,
};
use squall_raft_kv::message::Command;
use squall_replica::Options;
use squall_replica::groups::{EncodedMessage, Gossip, Layout, Message};
use squall_store::Node;

const TICK: Duration = Duration::from_millis(250);
const PEERS: [ActorId; 3] = [ActorId(0), ActorId(1), ActorId(2)];

/// A relayed request: its recipient and its ID.
type Attempt = (ActorId, u64);

struct Relay {
    driver: Driver<Node>,
    disk: Store<MemoryDevice>,
    timers: Timers,
    now: Instant,
    events: u64,
    client: ActorId,
    request_count: u64,
    attempts: Vec<Attempt>,
    /// The client's responses, with the numbers of their requests.
    responses: Vec<(u64, Result<Command, Refusal>)>,
    /// The notifications sent to subscribers of all groups.
    notifications: Vec<Command>,
}

impl Relay {
    fn start() -> Self {
        let mut roster = Roster::new();
        let members: Vec<ActorId> = ["n0", "n1", "n2", "n3"].map(|name| roster.add(name)).into();
        let (me, roster, members) = (members[3], Arc::new(roster), members.into());
        let layout = Layout { groups: 1, copies: 3 };
        let node = Node::new(Options::local(false), layout, String::new()).with_founders(3);
        let identity = Identity { me, roster, members, incarnation: 0 };
        let mut driver = Driver::new(node, identity, Rules::default());
        let client = driver.register_actor("client");
        let mut relay = Self {
            driver,
            disk: Store::new(MemoryDevice::new()),
            timers: Timers::default(),
            now: Instant(0),
            events: 0,
            client,
            request_count: 0,
            attempts: Vec::new(),
            responses: Vec::new(),
            notifications: Vec::new(),
        };
        relay.step(DriverInput::Start);
        relay.tick();
        relay
    }

    fn step(&mut self, input: DriverInput<'_>) {
        self.events += 1;
        let (event, lineage) = (EventNo(self.events), Lineage(self.events));
        let at = Moment { now: self.now, wall: 0, event, lineage };
        let mut effects = Effects::default();
        self.driver.step(at, input, &mut self.disk, &mut effects);
        self.driver.flush(&mut effects);

        for effect in effects.list {
            match effect {
                Effect::Send(sent) => {
                    let message = Message::<Command>::decode(&sent.name, sent.form, &sent.body);
                    match (message, sent.in_reply_to) {
                        (_, Some(number)) if sent.name == "error" => {
                            self.responses.push((number, Err(scan_error(&sent.body))));
                        }
                        (Ok(Message::Client(response)), Some(number)) => {
                            self.responses.push((number, Ok(response)));
                        }
                        (Ok(Message::AllGroups(news)), None) => self.notifications.push(news),
                        (Ok(Message::Within { word, .. }), _) => {
                            self.attempts.push((sent.to, word.msg_id.expect("an ID")));
                        }
                        _ => {}
                    }
                }
                Effect::Arm { token, after, .. } => self.timers.arm(self.now, after, token),
                Effect::Sync { upto, .. } => self.step(DriverInput::Synced(upto)),
                Effect::Halt { reason } => panic!("{reason}"),
                _ => {}
            }
        }
    }

    fn deliver(&mut self, from: ActorId, msg_id: Option<u64>, message: &Message<Command>) {
        let (name, form, mut body) = (message.name(), message.form(), Vec::new());
        message.encode(&mut body);
        let (name, body) = (&*name, &*body);
        let arrival = IncomingMessage { from, msg_id, in_reply_to: None, name, form, body };
        self.step(DriverInput::Message(arrival));
    }

    /// Advances the clock, while all peers stay reachable.
    fn tick(&mut self) {
        self.now = self.now + TICK;
        for peer in PEERS {
            self.deliver(peer, None, &Message::News(Gossip::default()));
        }
        while let Some(token) = self.timers.pop(self.now) {
            self.step(DriverInput::Timer(token));
        }
    }

    fn request(&mut self, command: Command) {
        self.request_count += 1;
        self.deliver(self.client, Some(self.request_count), &Message::Client(command));
    }

    fn answer(&mut self, (peer, id): Attempt, response: &Command) {
        let (name, form, mut body) = (response.name(), response.form(), Vec::new());
        response.encode(&mut body);
        let word = EncodedMessage { msg_id: None, in_reply_to: Some(id), name, form, body };
        self.deliver(peer, None, &Message::Within { group: 0, word });
    }

    /// Delivers a leader's announcement of the entry at `index`, and returns its contents.
    fn announce(&mut self, previous: u64, index: u64) -> Command {
        let key = format!("k{index}").into_bytes();
        let news = Command::Values(vec![Some(b"__keyevent@0__:set".to_vec()), Some(key)]);
        let (mut body, mut encoded) = (Vec::new(), Vec::new());
        news.encode(&mut encoded);
        put_u64(&mut body, index);
        put_u64(&mut body, index);
        body.push(1);
        put_bytes(&mut body, news.name().as_bytes());
        put_bytes(&mut body, &encoded);
        put_u64(&mut body, previous);

        let (name, form) = ("announcement".into(), Form::Binary);
        let word = EncodedMessage { msg_id: None, in_reply_to: None, name, form, body };
        self.deliver(PEERS[0], None, &Message::Within { group: 0, word });
        news
    }

    fn lose(&mut self, peer: ActorId) {
        self.step(DriverInput::PeerGone { peer, hint: PeerHint::Refused });
    }

    /// Returns the requests that were relayed since the last call.
    #[track_caller]
    fn take_attempts<const N: usize>(&mut self) -> [Attempt; N] {
        std::mem::take(&mut self.attempts).try_into().expect("the expected number")
    }
}

fn set() -> Command {
    Command::Set { key: b"k".to_vec(), value: b"new".to_vec(), only_if: None }
}

fn get() -> Command {
    Command::Get(b"k".to_vec())
}

fn value(text: &str) -> Command {
    Command::Value(Some(text.into()))
}

#[test]
fn a_write_is_not_sent_again_after_a_later_read_was_answered() {
    let mut relay = Relay::start();
    for command in [set(), get(), set()] {
        relay.request(command);
    }
    let [_, read, _] = relay.take_attempts();
    relay.answer(read, &value("old"));
    relay.lose(read.0);

    let [last] = relay.take_attempts();
    relay.answer(last, &Command::Done(true));
    let [(2, Ok(_)), (1, Err(refusal)), (3, Ok(_))] = &relay.responses[..] else {
        panic!("{:?}", relay.responses)
    };
    assert!(!refusal.is_definite(), "{refusal:?}");
}

#[test]
fn a_pipeline_that_has_moved_ignores_its_former_target() {
    let mut relay = Relay::start();
    relay.request(set());
    relay.request(get());
    let [_, first_read] = relay.take_attempts();
    relay.lose(first_read.0);

    let [write, read] = relay.take_attempts();
    relay.answer(write, &Command::Done(true));
    relay.answer(first_read, &value("old"));
    relay.answer(read, &value("new"));
    assert_eq!(relay.responses, [(1, Ok(Command::Done(true))), (2, Ok(value("new")))]);
}

#[test]
fn a_read_waits_for_a_write_that_several_members_have() {
    let mut relay = Relay::start();
    relay.request(set());
    (0..12).for_each(|_| relay.tick());
    let [first, second, _, fourth] = relay.take_attempts();
    assert_eq!(fourth.0, first.0);

    relay.request(get());
    assert_eq!(relay.attempts, []);
    relay.answer(second, &Command::Done(true));
    relay.tick();
    let [read] = relay.take_attempts();
    relay.answer(read, &value("new"));
    assert_eq!(relay.responses, [(1, Ok(Command::Done(true))), (2, Ok(value("new")))]);
}

#[test]
fn subscribers_get_each_notification_once_and_an_error_for_a_gap() {
    let mut relay = Relay::start();
    let first = relay.announce(3, 10);
    let second = relay.announce(10, 12);
    // A new leader repeats an entry, and the announcement of entry 15 is lost.
    relay.announce(10, 12);
    let last = relay.announce(15, 17);

    let [one, two, Command::Refuse(error), three] = &relay.notifications[..] else {
        panic!("{:?}", relay.notifications)
    };
    assert_eq!([one, two, three], [&first, &second, &last]);
    assert!(error.contains("missed keyspace notifications"), "{error}");
}
