//! Test fixture: a small cluster of keepers, a scripted client, and the results of a run.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::rc::Rc;
use std::sync::Arc;

use serde_json::{Value, json};
use squall_history::trace::{Header, Member, Role, TRACE_VERSION};
use squall_node::{
    ActorId, Bytes, Ctx, Duration, Form, Input, Lineage, Moment, Never, Node, Outgoing, Position,
    Roster, Rules, Token, View, Wire, WireError,
};
use squall_world::{
    Bounds, Envelope, Factory, Host, HostInput, InProcess, LifecycleChange, Op, Output, Outputs,
    Phase, Plan, PlanError, Progress, Report, Stage as OpStage, World,
};

/// The generator version used for the golden files. Later versions change none of a run's draws.
const GENERATOR_VERSION: u32 = 1;

/// A message that consists of a name and a number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TestMessage(pub(crate) Cow<'static, str>, pub(crate) u64);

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
        let body: Value = serde_json::from_slice(body)
            .map_err(|error| WireError::Malformed(error.to_string()))?;
        let n = body["n"].as_u64().ok_or_else(|| WireError::Malformed("no n".to_owned()))?;
        Ok(Self(Cow::Owned(name.to_owned()), n))
    }
}

/// A node that executes simple commands:
///
/// - `put` stores a number durably and then responds; `claim` responds before the number is
///   durable; `get` returns the sum of all stored numbers.
/// - `vote` permanently votes for the first number that it receives.
/// - `pass` sends `ping` to the next node, `pass-back` to the previous node, `mine` to itself,
///   `serve` to the service, and `haunt` to the fault injector; `flood` sends the given number of
///   pings.
/// - `ball` bounces a message between two nodes until its number reaches 0.
/// - `now` and `wall` return the node's clock readings, in µs.
/// - `ring` arms a timer for the given number of ms; `spin` and `toss` keep the World busy without
///   advancing time; `clog` arms a large number of timers.
/// - `share` declares a number as replicated; `blind` makes the node panic when its view is
///   requested.
/// - `check` reads twice, asserts that the number is zero, and panics if it is 42.
/// - `boom` panics; `odd` sends the next node an undecodable message; `wrong` fails an assertion.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestNode {
    stored: BTreeMap<u64, Position>,
    received: u64,
    shared: Option<u64>,
    panics_in_view: bool,
}

const LOG: &str = "kept";
const CELL: &str = "vote";

impl TestNode {
    fn member_at_offset(ctx: &Ctx<'_, Self>, step: usize) -> ActorId {
        let members = ctx.members();
        let at = members.iter().position(|&id| id == ctx.me()).unwrap_or(0);
        members[(at + step) % members.len()]
    }

    fn send_message(ctx: &mut Ctx<'_, Self>, to: ActorId, name: &'static str, n: u64) {
        ctx.send(to, &TestMessage(name.into(), n));
    }

    fn persist(&mut self, ctx: &mut Ctx<'_, Self>, n: u64) {
        // A failed write stops the node, so its response is never sent.
        if ctx.disk().append(LOG, 0, 0, &n.to_le_bytes()).is_ok() {
            self.stored.insert(n, ctx.position());
        }
    }

    fn persist_vote(ctx: &mut Ctx<'_, Self>, n: u64) -> u64 {
        let cast = ctx.disk().get(CELL).expect("the disk can be read");
        if let Some(cast) = cast {
            return u64::from_le_bytes(cast.try_into().expect("eight bytes"));
        }
        ctx.disk().put(CELL, &n.to_le_bytes()).expect("the disk has no end");
        n
    }

    fn handle_command(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: squall_node::Sender,
        word: &TestMessage,
    ) {
        let TestMessage(name, n) = word;
        let n = *n;
        let next = Self::member_at_offset(ctx, 1);
        match name.as_ref() {
            "put" => {
                self.persist(ctx, n);
                ctx.reply(from, &TestMessage("put_ok".into(), n));
            }
            "claim" => {
                self.persist(ctx, n);
                ctx.reply_after(Position(0), from, &TestMessage("claim_ok".into(), n));
            }
            "get" => ctx.reply(from, &TestMessage("get_ok".into(), self.stored.keys().sum())),
            // A read of a number stored long ago need not wait for the sync of a later write.
            "get-one" => {
                let at = self.stored.get(&n).copied().unwrap_or(Position(0));
                ctx.reply_after(at, from, &TestMessage("get-one_ok".into(), n));
            }
            "vote" => {
                let cast = Self::persist_vote(ctx, n);
                ctx.reply(from, &TestMessage("vote_ok".into(), cast));
            }
            "pass" => Self::send_message(ctx, next, "ping", n),
            "pass-back" => {
                let before = Self::member_at_offset(ctx, ctx.members().len() - 1);
                Self::send_message(ctx, before, "ping", n);
            }
            "mine" => Self::send_message(ctx, ctx.me(), "ping", n),
            "serve" => {
                let service = ctx.actor("store").expect("there is a service");
                Self::send_message(ctx, service, "ping", n);
            }
            "haunt" => {
                let ghost = ctx.actor("nemesis").expect("there is a source of faults");
                Self::send_message(ctx, ghost, "ping", n);
            }
            "flood" => (0..n).for_each(|n| Self::send_message(ctx, next, "ping", n)),
            "ball" if n > 0 => {
                let to = if from.msg_id.is_some() { next } else { from.actor };
                Self::send_message(ctx, to, "ball", n - 1);
            }
            "now" => ctx.reply(from, &TestMessage("now_ok".into(), ctx.now().0 / 1_000)),
            "wall" => ctx.reply(from, &TestMessage("wall_ok".into(), ctx.wall() / 1_000)),
            "ring" => ctx.arm(Duration::from_millis(n), n),
            "spin" => Self::send_message(ctx, ctx.me(), "spin", n),
            "toss" => Self::send_message(ctx, next, "toss", n),
            "clog" => (0..n).for_each(|n| ctx.arm(Duration::from_secs(n + 1), n)),
            "share" => self.shared = Some(n),
            "blind" => self.panics_in_view = true,
            "check" => {
                ctx.disk().get(CELL).expect("the disk can be read");
                ctx.disk().get(CELL).expect("the disk can be read");
                ctx.always(n == 0, "the number is zero");
                assert!(n != 42, "boom {n}");
                ctx.reply(from, &TestMessage("check_ok".into(), n));
            }
            "boom" => panic!("boom {n}"),
            "odd" => Self::send_message(ctx, next, "gibberish", n),
            "goal" => ctx.sometimes(n == 0, "the number was zero once"),
            "wrong" => ctx.always(n == 0, "the number is zero"),
            _ => self.received += 1,
        }
    }
}

impl Node for TestNode {
    type Message = TestMessage;
    type Timer = u64;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            // Each incarnation starts by recovering its state from disk.
            Input::Start => {
                let kept = &mut self.stored;
                let read = |record: squall_node::Record<'_>| {
                    let n = record.payload.try_into().expect("eight bytes");
                    kept.insert(u64::from_le_bytes(n), Position(1));
                };
                ctx.disk().read_all(LOG, read).expect("the log can be read");
                if self.stored.is_empty() && ctx.incarnation() == 0 {
                    return;
                }
                let sum: u64 = self.stored.keys().sum();
                ctx.note("woke", |fields| fields.set("sum", sum));
            }
            Input::Message { from, body } => self.handle_command(ctx, from, &body),
            Input::Timer(n) => ctx.note("rang", |fields| fields.set("n", n)),
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        assert!(!self.panics_in_view, "nothing to be seen");
        out.set("kept", self.stored.len());
        out.set("heard", self.received);
        if let Some(n) = self.shared {
            out.set_replica_digest("shared", n);
        }
    }
}

/// A scripted request: its time, target node, command and number.
#[derive(Clone, Debug)]
pub(crate) struct ScriptedRequest {
    pub(crate) at_us: u64,
    pub(crate) node: usize,
    pub(crate) name: String,
    pub(crate) n: u64,
}

/// Returns a scripted request.
pub(crate) fn scripted_request(at_ms: u64, node: usize, name: &str, n: u64) -> ScriptedRequest {
    ScriptedRequest { at_us: at_ms * 1_000, node, name: name.to_owned(), n }
}

/// The host of the only client, `c0`, which sends each scripted request at its time and then ends
/// the run.
#[derive(Clone, Debug)]
struct ScriptedClient {
    client: ActorId,
    requests: Arc<[ScriptedRequest]>,
    end_us: u64,
    pending: BTreeMap<u64, usize>,
}

const DONE: Token = Token(u64::MAX);
/// The end time for a script that never signals completion.
pub(crate) const NEVER_US: u64 = u64::MAX;

impl ScriptedClient {
    fn op_output(&self, at: usize, stage: OpStage, n: &str) -> Output {
        let line = &self.requests[at];
        Output::Op(Op {
            actor: self.client,
            stage,
            process: i64::try_from(at).expect("few lines"),
            f: line.name.clone().into(),
            value: n.into(),
            error: None,
            fields: None,
            is_final: false,
            node: Some(ActorId(u32::try_from(line.node).expect("few nodes"))),
        })
    }

    fn arm_timer(&self, out: &mut Outputs, token: Token, at_us: u64) {
        let (actor, lineage) = (self.client, Lineage(token.0));
        let name = out.is_recording().then(|| "line".to_owned());
        let after = Duration::from_micros(at_us);
        out.list.push(Output::Arm { actor, token, after, lineage, name });
    }

    fn start_main_phase(&self, out: &mut Outputs) {
        out.list.push(Output::Open { actor: self.client, name: "c0".into() });
        out.list.push(Output::Phase(Phase::Main));
        for (at, line) in self.requests.iter().enumerate() {
            self.arm_timer(out, Token(at as u64), line.at_us);
        }
        if self.end_us < NEVER_US {
            self.arm_timer(out, DONE, self.end_us);
        }
    }

    fn handle_timer(&mut self, at: Moment, token: Token, out: &mut Outputs) {
        if token == DONE {
            out.list.push(Output::Phase(Phase::Heal));
            out.list.push(Output::Phase(Phase::Final));
            out.list.push(Output::Done);
            return;
        }
        let place = usize::try_from(token.0).expect("few lines");
        let line = &self.requests[place];
        let msg_id = token.0 + 1;
        self.pending.insert(msg_id, place);
        out.list.push(self.op_output(place, OpStage::Invoke, &line.n.to_string()));
        let body = format!(r#"{{"type":"{}","msg_id":{msg_id},"n":{}}}"#, line.name, line.n);
        // A command that ends in a question mark is sent without its number.
        let body = match line.name.strip_suffix('?') {
            Some(name) => format!(r#"{{"type":"{name}","msg_id":{msg_id}}}"#),
            None => body,
        };
        let message = Outgoing {
            to: ActorId(u32::try_from(line.node).expect("few nodes")),
            msg_id: Some(msg_id),
            in_reply_to: None,
            name: line.name.trim_end_matches('?').to_owned().into(),
            form: Form::Json,
            body: Bytes::from(body.as_bytes()),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        };
        out.list.push(Output::Send { from: self.client, message });
    }

    fn handle_response(&mut self, envelope: &Envelope, name: &str, out: &mut Outputs) {
        let id = envelope.in_reply_to.and_then(|id| self.pending.remove(&id));
        let Some(place) = id else { return };
        let body: Value = serde_json::from_slice(&envelope.body).expect("nodes say JSON");
        let stage = if name == "error" { OpStage::Fail } else { OpStage::Ok };
        out.list.push(self.op_output(place, stage, &body["n"].to_string()));
    }
}

impl Host for ScriptedClient {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Begin => self.start_main_phase(out),
            HostInput::Timer { token, .. } => self.handle_timer(at, token, out),
            HostInput::Message { envelope, name, .. } => self.handle_response(envelope, name, out),
            HostInput::Synced { .. } | HostInput::Notice { .. } => {}
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: LifecycleChange, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        Some(Box::new(self.clone()))
    }
}

/// A cluster and its script. Node `i` is named `n<i>`, and there is also a service named `store`.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) nodes: usize,
    pub(crate) seed: u64,
    pub(crate) latency_us: u64,
    pub(crate) dist: &'static str,
    pub(crate) sync_us: [u64; 2],
    pub(crate) read_us: [u64; 2],
    pub(crate) recovery_ms: u64,
    pub(crate) events: Vec<Value>,
    pub(crate) edits: Vec<Value>,
    pub(crate) requests: Vec<ScriptedRequest>,
    pub(crate) end_us: u64,
    pub(crate) bounds: Bounds,
    pub(crate) rules: Rules,
}

impl Default for Scenario {
    fn default() -> Self {
        Self {
            nodes: 3,
            seed: 1,
            latency_us: 0,
            dist: "constant",
            sync_us: [4_000, 4_000],
            read_us: [0, 0],
            recovery_ms: 0,
            events: Vec::new(),
            edits: Vec::new(),
            requests: Vec::new(),
            end_us: 1_000_000,
            bounds: Bounds::SWARM,
            rules: Rules::default(),
        }
    }
}

/// The report and trace of a finished run.
#[derive(Debug)]
pub(crate) struct FinishedRun {
    pub(crate) report: Report,
    pub(crate) trace: String,
}

impl Scenario {
    pub(crate) fn plan_value(&self) -> Value {
        let names: Vec<_> = (0..self.nodes).map(|n| format!("n{n}")).collect();
        // A plan may last at most a hundred years.
        let main_ms = (self.end_us / 1_000).min(1 << 40);
        let mut events = self.events.clone();
        for (at, event) in events.iter_mut().enumerate() {
            event["id"] = json!(at + 1);
        }
        json!({
            "format": "squall-plan", "v": 1, "generator": GENERATOR_VERSION, "workload": "keepers",
            "seed": format!("0x{:x}", self.seed), "clock": "virtual", "nodes": names,
            "network": { "latency_us": self.latency_us, "dist": self.dist },
            "disk": { "sync_us": self.sync_us, "read_us": self.read_us },
            "phases": { "main_ms": main_ms, "recovery_ms": self.recovery_ms },
            "ops": { "from": 0, "to": self.requests.len(), "gap_max_ns": 0 },
            "events": events,
            "edits": self.edits,
        })
    }

    pub(crate) fn plan(&self) -> Result<Plan, PlanError> {
        Plan::parse(&self.plan_value().to_string())
    }

    /// Builds the World, using the host that `host` returns for an actor, or a keeper if it returns
    /// `None`.
    pub(crate) fn world_with(
        &self,
        mut host: impl FnMut(ActorId, &Arc<Roster>, &Arc<[ActorId]>) -> Option<Box<dyn Host>>,
    ) -> World {
        let plan = Arc::new(self.plan().expect("the plan is in order"));
        let members = members(&plan);
        let bounds = self.bounds;
        let mut world = World::new(Arc::clone(&plan), &members, bounds).expect("a good plan");
        let roster = Arc::new(world.roster());
        let actor = |at: usize| ActorId(u32::try_from(at).expect("few actors"));
        let nodes: Arc<[ActorId]> = (0..self.nodes).map(actor).collect();
        for me in (0..=self.nodes).map(actor) {
            let factory: Factory<TestNode> = Arc::new(TestNode::default);
            let (names, members) = (Arc::clone(&roster), Arc::clone(&nodes));
            let keeper = InProcess::new(me, names, members, factory, self.rules).cloneable();
            let own = host(me, &roster, &nodes);
            world.assign_host(me, own.unwrap_or_else(|| Box::new(keeper)));
        }
        let client = actor(members.len());
        let (requests, end_us) = (self.requests.clone().into(), self.end_us);
        let script = ScriptedClient { client, requests, end_us, pending: BTreeMap::new() };
        world.assign_client_host(Box::new(script));
        world
    }

    pub(crate) fn world(&self) -> World {
        self.world_with(|_, _, _| None)
    }

    /// Runs the stage and records its trace.
    pub(crate) fn run(&self) -> FinishedRun {
        self.run_world(self.world())
    }

    pub(crate) fn run_world(&self, mut world: World) -> FinishedRun {
        let sink = Sink::default();
        world.record(Box::new(sink.clone()), &self.header());
        let report = world.run();
        FinishedRun { report, trace: sink.text() }
    }

    pub(crate) fn header(&self) -> Header {
        let plan = self.plan().expect("the plan is in order");
        let member = |(name, role): &(&str, Role)| Member { name: (*name).to_owned(), role: *role };
        Header {
            v: TRACE_VERSION,
            kind: "trace".into(),
            squall: "0".to_owned(),
            workload: "keepers".to_owned(),
            seed: format!("0x{:x}", self.seed),
            plan: format!("{:016x}", plan.digest()),
            generator: plan.generator,
            clock: "virtual".into(),
            actors: members(&plan).iter().map(member).collect(),
        }
    }
}

fn members(plan: &Plan) -> Vec<(&str, Role)> {
    let nodes = plan.nodes.iter().map(|name| (name.as_str(), Role::Node));
    nodes.chain([("store", Role::Service), ("nemesis", Role::Fault)]).collect()
}

impl FinishedRun {
    /// Returns the lines of the trace, without the header.
    pub(crate) fn trace_lines(&self) -> Vec<Value> {
        let read = |line: &str| serde_json::from_str(line).expect("each line is JSON");
        self.trace.lines().skip(1).map(read).collect()
    }

    /// Returns the trace lines of the given kind and actor.
    pub(crate) fn lines_for(&self, kind: &str, actor: &str) -> Vec<Value> {
        let lines = self.trace_lines().into_iter();
        lines.filter(|line| line["k"] == kind && line["a"] == actor).collect()
    }

    /// Returns the time in µs and the number of each successful response, keyed by script index.
    pub(crate) fn responses(&self) -> BTreeMap<u64, (u64, Value)> {
        let ops = self.lines_for("op", "c0").into_iter().filter(|op| op["do"] == "ok");
        let row = |op: Value| {
            let time_us = op["t"].as_u64().expect("a time") / 1_000;
            (op["process"].as_u64().expect("a number"), (time_us, op["value"].clone()))
        };
        ops.map(row).collect()
    }

    /// Returns the number, time in µs and outcome (`recv` or the reason for the loss) of each
    /// `name` message sent to `node`.
    pub(crate) fn message_outcomes(&self, name: &str, node: &str) -> Vec<(u64, u64, String)> {
        let lines = self.trace_lines();
        let ended =
            lines.iter().filter(|l| (l["k"] == "recv" || l["k"] == "lost") && l["a"] == node);
        let row = |line: &Value| {
            let of = usize::try_from(line["of"].as_u64()?).ok()?;
            let send = &lines[of];
            let n = send["body"]["n"].as_u64()?;
            let why = line["why"].as_str().unwrap_or("recv").to_owned();
            (send["name"] == name).then_some((n, line["t"].as_u64()? / 1_000, why))
        };
        ended.filter_map(row).collect()
    }
}

/// A writer that collects its output in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sink(Rc<RefCell<Vec<u8>>>);

impl Sink {
    pub(crate) fn text(&self) -> String {
        String::from_utf8(self.0.borrow().clone()).expect("traces are UTF-8")
    }
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Makes `event` start on a trigger instead of at a fixed time.
pub(crate) fn with_trigger(mut event: Value, when: Value, after_us: u64) -> Value {
    let keys = event.as_object_mut().expect("an event is an object");
    keys.remove("at_us");
    keys.insert("when".to_owned(), when);
    if after_us > 0 {
        keys.insert("after_us".to_owned(), json!(after_us));
    }
    event
}

/// Returns a fault that partitions the nodes into `groups` at `at_ms` for `for_ms`.
pub(crate) fn partition_fault(at_ms: u64, for_ms: u64, groups: Value) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "partition", "for_us": for_ms * 1_000,
            "kind": "groups", "groups": groups })
}

/// Returns a fault that kills `nodes` at `at_ms` for `for_ms`.
pub(crate) fn kill_fault(at_ms: u64, for_ms: u64, nodes: &[&str], power: bool) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "kill", "for_us": for_ms * 1_000,
            "kind": "one", "nodes": nodes, "power": power })
}
