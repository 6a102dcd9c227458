//! A squall Raft member, run by the standard node driver.

use std::borrow::Cow;
use std::sync::Arc;

use squall_node::{
    ActorId, Bounds, Ctx, Disk, DiskError, Driver, DriverInput, Effect, Effects, EventNo, Form,
    Identity, IncomingMessage, Input, Instant, Lineage, Moment, Never, Node, Outgoing, Record,
    Roster, Rules, Token, Wire, WireError,
};
use squall_raft::{Config, EntryKind, Index, Members, Message, Raft, Timer};

use super::{COMMAND, MEMBERS, Member};

/// An input message, from either another member or the client.
#[derive(Clone)]
enum Request {
    Member(Message),
    Propose(usize),
}

/// The name of the client's message, which no Raft message uses.
const PROPOSE: &str = "propose";

impl From<Message> for Request {
    fn from(message: Message) -> Self {
        Self::Member(message)
    }
}

impl Wire for Request {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Member(message) => message.name(),
            Self::Propose(_) => PROPOSE.into(),
        }
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Self::Member(message) => message.encode(out),
            Self::Propose(count) => out.extend_from_slice(&count.to_le_bytes()),
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        if name != PROPOSE {
            return Message::decode(name, form, body).map(Self::Member);
        }
        let count =
            body.try_into().map_err(|_| WireError::Malformed("invalid proposal count".into()))?;
        Ok(Self::Propose(usize::from_le_bytes(count)))
    }
}

/// A state machine that counts the applied commands.
struct Counter {
    raft: Option<Raft>,
    applied_index: Index,
    applied: usize,
}

impl Counter {
    fn apply(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(raft) = &mut self.raft else { return };
        while self.applied_index < raft.commit_index() {
            let entries = raft
                .entries(ctx, self.applied_index.next(), 1 << 20)
                .expect("committed entries are readable");
            for entry in entries {
                self.applied_index = entry.id.index;
                self.applied += usize::from(entry.kind == EntryKind::Command);
            }
        }
        raft.flush(ctx);
    }
}

impl Node for Counter {
    type Message = Request;
    type Timer = Timer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Some(raft) = &mut self.raft else {
            let voters: Vec<_> = ctx.members().to_vec();
            let (me, members) = (ctx.me(), Members::from_voters(&voters));
            let raft = Raft::open(ctx, me, Config::standard(), &members);
            self.raft = Some(raft.expect("an empty disk can be opened"));
            return;
        };
        match input {
            Input::Message { from, body: Request::Member(message) } => {
                raft.step(ctx, squall_raft::Input::Message { from: from.actor, message });
            }
            Input::Message { body: Request::Propose(count), .. } => {
                for _ in 0..count {
                    raft.propose(ctx, &COMMAND).expect("this member is the leader");
                }
            }
            Input::Timer(timer) => raft.step(ctx, squall_raft::Input::Timer(timer)),
            Input::Synced(upto) => raft.step(ctx, squall_raft::Input::Synced(upto)),
            _ => {}
        }
        self.apply(ctx);
    }
}

/// A disk that discards all writes. It is never read, because a member caches its newest entries in
/// memory, much as the `raft` crate keeps all of them in `MemStorage`.
#[derive(Default)]
struct NullDisk {
    records: u64,
}

impl Disk for NullDisk {
    fn put(&mut self, _: &str, _: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }

    fn get(&mut self, _: &str) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(None)
    }

    fn append(&mut self, _: &str, _: u64, _: u8, _: &[u8]) -> Result<u64, DiskError> {
        self.records += 1;
        Ok(self.records)
    }

    fn truncate_from(&mut self, _: &str, _: u64) -> Result<(), DiskError> {
        unreachable!("the leader never changes")
    }

    fn compact(&mut self, _: &str, index: u64) -> Result<(), DiskError> {
        assert_eq!(index, 0, "no member takes a snapshot");
        Ok(())
    }

    fn bounds(&mut self, _: &str) -> Result<Bounds, DiskError> {
        Ok(Bounds { first: 1, next: self.records + 1 })
    }

    fn read(
        &mut self,
        _: &str,
        _: u64,
        _: u64,
        _: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        unreachable!("no follower falls behind")
    }

    fn is_dirty(&self) -> bool {
        false
    }
}

pub(super) struct Replica {
    driver: Driver<Counter>,
    disk: NullDisk,
    fx: Effects,
    timers: Vec<(String, Token)>,
    now: Instant,
    steps: u64,
}

impl Replica {
    fn step(&mut self, input: DriverInput<'_>) {
        self.steps += 1;
        let (event, lineage) = (EventNo(self.steps), Lineage(self.steps));
        let at = Moment { now: self.now, wall: 0, event, lineage };
        self.driver.step(at, input, &mut self.disk, &mut self.fx);
    }

    /// Fires the timer whose name starts with `name`.
    fn fire_timer(&mut self, name: &str) {
        self.now.0 += 10_000_000_000;
        let timer = self.timers.iter().rposition(|(armed, _)| armed.starts_with(name));
        let (_, token) = self.timers.remove(timer.expect("the timer is armed"));
        self.step(DriverInput::Timer(token));
    }
}

impl Member for Replica {
    type Packet = Outgoing;

    fn new(me: usize) -> Self {
        let id = |me: usize| ActorId(u32::try_from(me).expect("there are only three members"));
        let mut roster = Roster::new();
        for me in 0..MEMBERS {
            roster.add(&format!("n{me}"));
        }
        let members = (0..MEMBERS).map(id).collect();
        let identity = Identity { me: id(me), roster: Arc::new(roster), members, incarnation: 0 };
        let counter = Counter { raft: None, applied_index: Index::ZERO, applied: 0 };
        let mut replica = Self {
            driver: Driver::new(counter, identity, Rules::default()),
            disk: NullDisk::default(),
            fx: Effects { observing: me == 0, ..Effects::default() },
            timers: Vec::new(),
            now: Instant(0),
            steps: 0,
        };
        replica.step(DriverInput::Start);
        replica.end_turn(&mut Vec::new());
        replica
    }

    fn campaign(&mut self) {
        self.fire_timer("Election");
    }

    fn heartbeat(&mut self) {
        // The first heartbeat is suppressed if entries were sent since the last one, so fire the
        // timer twice.
        self.fx.observing = true;
        self.fire_timer("Beat");
        self.end_turn(&mut Vec::new());
        self.fire_timer("Beat");
    }

    fn propose(&mut self, count: usize) {
        // The leader's timer names are known by now, so turn off observation, as in production.
        self.fx.observing = false;
        let incoming = IncomingMessage {
            from: ActorId(MEMBERS as u32),
            msg_id: None,
            in_reply_to: None,
            name: PROPOSE,
            form: Form::Binary,
            body: &count.to_le_bytes(),
        };
        self.step(DriverInput::Message(incoming));
    }

    fn receive(&mut self, from: usize, packet: &Outgoing) {
        let incoming = IncomingMessage {
            from: ActorId(u32::try_from(from).expect("there are only three members")),
            msg_id: None,
            in_reply_to: None,
            name: &packet.name,
            form: packet.form,
            body: &packet.body,
        };
        self.step(DriverInput::Message(incoming));
    }

    fn end_turn(&mut self, out: &mut Vec<(usize, Outgoing)>) {
        self.driver.flush(&mut self.fx);
        while !self.fx.list.is_empty() {
            let mut synced = None;
            for effect in self.fx.list.drain(..) {
                match effect {
                    Effect::Send(packet) => out.push((packet.to.0 as usize, packet)),
                    Effect::Sync { upto, .. } => synced = Some(upto),
                    Effect::Arm { token, name, .. } => {
                        self.timers.push((name.unwrap_or_default(), token));
                    }
                    _ => {}
                }
            }
            // There is no real disk, so syncs complete immediately.
            if let Some(upto) = synced {
                self.step(DriverInput::Synced(upto));
                self.driver.flush(&mut self.fx);
            }
        }
    }

    fn applied(&self) -> usize {
        self.driver.node().applied
    }
}
