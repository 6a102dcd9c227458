//! Test rig: a driver, a node whose handler the test supplies, an in-memory disk, and effects
//! formatted as text.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use squall_node::{
    ActorId, Bounds, Ctx, Disk, DiskError, Driver, DriverInput, Effect, Effects, EventNo, Form,
    Identity, IncomingMessage, Input, Instant, Lineage, Moment, Node, Position, Record, Roster,
    Rules, StepOutcome, Token, Wire, WireError,
};

/// The node under test, one of `n0`, `n1` and `n2`. The client is @3.
pub(crate) const ME: ActorId = ActorId(0);
pub(crate) const N1: ActorId = ActorId(1);
pub(crate) const N2: ActorId = ActorId(2);
pub(crate) const CLIENT: ActorId = ActorId(3);

/// A message that consists of a name and a number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TestMessage(pub(crate) Cow<'static, str>, pub(crate) u64);

pub(crate) fn test_message(name: &'static str, n: u64) -> TestMessage {
    TestMessage(Cow::Borrowed(name), n)
}

impl Wire for TestMessage {
    fn name(&self) -> Cow<'static, str> {
        self.0.clone()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(format!(r#"{{"type":"{}","n":{}}}"#, self.0, self.1).as_bytes());
    }

    fn decode(name: &str, _form: Form, body: &[u8]) -> Result<Self, WireError> {
        if name == "gibberish" {
            return Err(WireError::UnknownName);
        }
        let body: serde_json::Value = serde_json::from_slice(body)
            .map_err(|error| WireError::Malformed(error.to_string()))?;
        let n = body["n"].as_u64().ok_or_else(|| WireError::Malformed("no n".to_owned()))?;
        Ok(Self(Cow::Owned(name.to_owned()), n))
    }
}

/// A node that runs the test's handler and records its inputs.
#[derive(Clone)]
pub(crate) struct ScriptedNode {
    handler: fn(&mut Ctx<'_, Self>, &Input<Self>),
    pub(crate) received: Vec<String>,
}

impl ScriptedNode {
    pub(crate) fn new(handler: fn(&mut Ctx<'_, Self>, &Input<Self>)) -> Self {
        Self { handler, received: Vec::new() }
    }
}

impl Node for ScriptedNode {
    type Message = TestMessage;
    type Timer = u32;
    type Pending = &'static str;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        self.received.push(format!("{input:?}"));
        (self.handler)(ctx, &input);
    }
}

/// An in-memory disk, for tests that do not recover from it.
#[derive(Clone, Debug, Default)]
pub(crate) struct MapDisk {
    pub(crate) cells: BTreeMap<String, Vec<u8>>,
    logs: BTreeMap<String, Vec<Vec<u8>>>,
    pub(crate) is_dirty: bool,
    /// Whether the simulated device has failed.
    pub(crate) is_failing: bool,
}

impl Disk for MapDisk {
    fn put(&mut self, cell: &str, value: &[u8]) -> Result<(), DiskError> {
        self.is_dirty = true;
        self.cells.insert(cell.to_owned(), value.to_vec());
        Ok(())
    }

    fn get(&mut self, cell: &str) -> Result<Option<Vec<u8>>, DiskError> {
        Ok(self.cells.get(cell).cloned())
    }

    fn append(&mut self, log: &str, _: u64, _: u8, payload: &[u8]) -> Result<u64, DiskError> {
        self.is_dirty = true;
        let log = self.logs.entry(log.to_owned()).or_default();
        log.push(payload.to_vec());
        Ok(log.len() as u64)
    }

    fn truncate_from(&mut self, _log: &str, _index: u64) -> Result<(), DiskError> {
        Err(DiskError::OutOfRange)
    }

    fn compact(&mut self, _log: &str, _index: u64) -> Result<(), DiskError> {
        let failed = DiskError::Failed("no answer".to_owned());
        Err(if self.is_failing { failed } else { DiskError::OutOfRange })
    }

    fn bounds(&mut self, log: &str) -> Result<Bounds, DiskError> {
        Ok(Bounds { first: 1, next: self.logs.get(log).map_or(0, Vec::len) as u64 + 1 })
    }

    fn read(
        &mut self,
        log: &str,
        from: u64,
        upto: u64,
        sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        let records = self.logs.get(log).map_or(&[][..], Vec::as_slice);
        for (payload, index) in records.iter().zip(1..upto) {
            if index >= from {
                sink(Record { index, term: 0, kind: 0, payload });
            }
        }
        Ok(upto.min(records.len() as u64 + 1))
    }

    fn is_dirty(&self) -> bool {
        self.is_dirty
    }
}

/// A node and its driver. Each method that takes a step returns the effects as lines of text.
pub(crate) struct Rig<N: Node> {
    pub(crate) driver: Driver<N>,
    pub(crate) disk: MapDisk,
    pub(crate) effects: Vec<Effect>,
    pub(crate) lineage: u64,
    pub(crate) last_outcome: StepOutcome,
    now: u64,
    event: u64,
    inputs_taken: usize,
}

pub(crate) fn scripted_rig(
    act: fn(&mut Ctx<'_, ScriptedNode>, &Input<ScriptedNode>),
) -> Rig<ScriptedNode> {
    Rig::new(ScriptedNode::new(act), 0, Rules::default())
}

pub(crate) fn identity(incarnation: u32) -> Identity {
    let mut roster = Roster::new();
    for name in ["n0", "n1", "n2", "c0"] {
        roster.add(name);
    }
    Identity { me: ME, roster: Arc::new(roster), members: [ME, N1, N2].into(), incarnation }
}

impl<N: Node> Rig<N> {
    pub(crate) fn new(node: N, incarnation: u32, rules: Rules) -> Self {
        Self {
            driver: Driver::new(node, identity(incarnation), rules),
            disk: MapDisk::default(),
            effects: Vec::new(),
            lineage: 0,
            last_outcome: StepOutcome::Taken,
            now: 0,
            event: 0,
            inputs_taken: 0,
        }
    }

    pub(crate) fn step(&mut self, input: DriverInput<'_>) -> Vec<String> {
        (self.now, self.event) = (self.now + 1_000_000, self.event + 1);
        let lineage = if self.lineage == 0 { self.event } else { self.lineage };
        let moment = Moment {
            now: Instant(self.now),
            wall: self.now,
            event: EventNo(self.event),
            lineage: Lineage(lineage),
        };
        let mut fx = Effects::default();
        self.last_outcome = self.driver.step(moment, input, &mut self.disk, &mut fx);
        let lines = fx.list.iter().map(format_effect).collect();
        self.effects = fx.list;
        lines
    }

    pub(crate) fn start(&mut self) -> Vec<String> {
        self.step(DriverInput::Start)
    }

    /// Delivers the message `name` with number `n` from `from`. It is a request if `msg_id` is set.
    pub(crate) fn deliver(
        &mut self,
        from: ActorId,
        msg_id: Option<u64>,
        (name, n): (&str, u64),
    ) -> Vec<String> {
        let body = format!(r#"{{"type":"{name}","n":{n}}}"#);
        self.deliver_raw(IncomingMessage {
            from,
            msg_id,
            in_reply_to: None,
            name,
            form: Form::Json,
            body: body.as_bytes(),
        })
    }

    /// Delivers a response to the request `in_reply_to`.
    pub(crate) fn deliver_response(
        &mut self,
        from: ActorId,
        in_reply_to: u64,
        (name, n): (&str, u64),
    ) -> Vec<String> {
        let body = format!(r#"{{"type":"{name}","n":{n},"code":{n},"text":"no"}}"#);
        self.deliver_raw(IncomingMessage {
            from,
            msg_id: None,
            in_reply_to: Some(in_reply_to),
            name,
            form: Form::Json,
            body: body.as_bytes(),
        })
    }

    pub(crate) fn deliver_raw(&mut self, arrival: IncomingMessage<'_>) -> Vec<String> {
        self.step(DriverInput::Message(arrival))
    }

    pub(crate) fn fire_timer(&mut self, token: u64) -> Vec<String> {
        self.step(DriverInput::Timer(Token(token)))
    }

    pub(crate) fn complete_sync(&mut self, upto: u64) -> Vec<String> {
        self.step(DriverInput::Synced(Position(upto)))
    }

    pub(crate) fn flush(&mut self) -> Vec<String> {
        let mut fx = Effects::default();
        self.driver.flush(&mut fx);
        fx.list.iter().map(format_effect).collect()
    }
}

impl Clone for Rig<ScriptedNode> {
    fn clone(&self) -> Self {
        let Self { driver, disk, effects, lineage, last_outcome, now, event, inputs_taken } = self;
        Self {
            driver: driver.clone(),
            disk: disk.clone(),
            effects: effects.clone(),
            lineage: *lineage,
            last_outcome: *last_outcome,
            now: *now,
            event: *event,
            inputs_taken: *inputs_taken,
        }
    }
}

impl Rig<ScriptedNode> {
    /// Returns the inputs that the node has received since the last call.
    pub(crate) fn take_inputs(&mut self) -> Vec<String> {
        let heard = &self.driver.node().received;
        let fresh = heard[self.inputs_taken..].to_vec();
        self.inputs_taken = heard.len();
        fresh
    }
}

fn format_effect(effect: &Effect) -> String {
    match effect {
        Effect::Send(it) => {
            let ids = [("id", it.msg_id), ("re", it.in_reply_to)];
            let ids: String =
                ids.iter().filter_map(|(k, v)| v.map(|v| format!(" {k}={v}"))).collect();
            let held =
                it.held_from.map_or(String::new(), |at| format!(" held {}ms", at.0 / 1_000_000));
            format!("{:?} {} {}{ids}{held}", it.to, it.name, format_body_number(&it.body))
        }
        Effect::Arm { token, after, .. } => format!("arm {} {after:?}", token.0),
        Effect::Sync { upto, .. } => format!("sync {}", upto.0),
        Effect::Late { from, in_reply_to } => format!("late {from:?} re={in_reply_to}"),
        Effect::Undecodable { from, name, error } => format!("no word {from:?} {name}: {error}"),
        Effect::Halt { reason } => format!("halt: {reason}"),
        other => format!("{other:?}"),
    }
}

fn format_body_number(body: &[u8]) -> String {
    let body: serde_json::Value = serde_json::from_slice(body).unwrap();
    if body["type"] == "error" { body["code"].to_string() } else { body["n"].to_string() }
}
