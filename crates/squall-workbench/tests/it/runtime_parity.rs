//! Runs one script against the same node twice, in a World and as a process on stdio, and compares
//! the node's output line by line.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use squall_history::trace::Role;
use squall_node::task::Async;
use squall_node::{
    ActorId, Bytes, Duration, Form, Instant, Lineage, Moment, Node, Outgoing, Rules, Token,
};
use squall_stdio::{Options, ProcessIo, serve_with_io};
use squall_workbench::nodes::{abd, abd_async, broadcast, echo, lin_kv, unique_ids};
use squall_world::{
    Bounds, Host, HostInput, InProcess, LifecycleChange, Output, Outputs, Progress, Shape, World,
};

use crate::fixture::{generate_plan, settings};

/// All actors. The node under test, `n0`, comes first.
const ACTORS: [&str; 5] = ["n0", "n1", "n2", "lin-kv", "c1"];
/// One-way latency, in ms.
const DELAY_MS: u64 = 5;
const END_MS: u64 = 5_000;

/// Messages to send to `n0`: time in ms, sender and body.
type Script = Vec<(u64, &'static str, Value)>;

/// Returns the immediate response of `who` to a message. `n2` never responds.
fn immediate_response(who: &str, body: &Value) -> Option<Value> {
    let kind = body["type"].as_str()?;
    let answer = match (who, kind) {
        ("n1", "query") => json!({ "type": "held", "tag": [3, 1, 0], "value": "\"7\"" }),
        ("n1", "store") => json!({ "type": "stored" }),
        ("n1", "gossip" | "push" | "gather") => json!({ "type": format!("{kind}_ok") }),
        ("lin-kv", "read") if body["key"] == 2 => json!({ "type": "error", "code": 20 }),
        ("lin-kv", "read") => json!({ "type": "read_ok", "value": 41 }),
        ("lin-kv", "write") => json!({ "type": "write_ok" }),
        ("lin-kv", "cas") => json!({ "type": "error", "code": 22, "text": "no" }),
        _ => return None,
    };
    let mut answer = answer;
    answer["in_reply_to"] = body.get("msg_id")?.clone();
    Some(answer)
}

/// The messages that `n0` sent to each actor, in order.
type SentMessages = BTreeMap<String, Vec<String>>;

fn record_message(said: &mut SentMessages, to: &str, body: &Value) {
    said.entry(to.to_owned()).or_default().push(body.to_string());
}

// ---- in a World ----

struct ScriptedActor {
    me: ActorId,
    name: &'static str,
    script: Script,
    sent: Arc<Mutex<SentMessages>>,
}

impl ScriptedActor {
    fn send(&self, at: Moment, body: &Value, out: &mut Outputs) {
        let number = |key: &str| body.get(key).and_then(Value::as_u64);
        let message = Outgoing {
            to: ActorId(0),
            msg_id: number("msg_id"),
            in_reply_to: number("in_reply_to"),
            name: body["type"].as_str().unwrap().to_owned().into(),
            form: Form::Json,
            body: Bytes::from(body.to_string().as_bytes()),
            cause: at.event,
            lineage: at.lineage.child(1),
            held_from: None,
        };
        out.list.push(Output::Send { from: self.me, message });
    }
}

impl Host for ScriptedActor {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Message { envelope, .. } => {
                let body: Value = serde_json::from_slice(&envelope.body).unwrap();
                record_message(&mut self.sent.lock().unwrap(), self.name, &body);
                if let Some(answer) = immediate_response(self.name, &body) {
                    self.send(at, &answer, out);
                }
            }
            HostInput::Timer { token, .. } => {
                let body = self.script[usize::try_from(token.0).unwrap()].2.clone();
                self.send(at, &body, out);
            }
            _ => {}
        }
        Progress::Quiescent
    }

    fn life(
        &mut self,
        _at: Moment,
        actor: ActorId,
        incarnation: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        if let LifecycleChange::Start { .. } = incarnation {
            for (at, (ms, ..)) in (0..).zip(&self.script) {
                let (token, after) = (Token(at), Duration::from_millis(*ms));
                out.list.push(Output::Arm {
                    actor,
                    token,
                    after,
                    lineage: Lineage(at),
                    name: None,
                });
            }
        }
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

fn run_in_world<N: Node + 'static>(
    make: impl Fn() -> N + Send + Sync + 'static,
    script: &Script,
) -> SentMessages {
    let mut settings = settings("lin-kv");
    settings.nodes = ACTORS[..3].iter().map(|&name| name.to_owned()).collect();
    settings.latency_ms = DELAY_MS;
    settings.dist = Shape::Constant;
    let mut plan = Arc::unwrap_or_clone(generate_plan(&settings, 1));
    // A process syncs before it waits for input, so a sync takes no simulated time.
    plan.disk.sync_us = [0, 0];
    let members: Vec<_> = ACTORS
        .iter()
        .enumerate()
        .map(|(at, &name)| (name, if at < 3 { Role::Node } else { Role::Service }))
        .collect();
    let mut world = World::new(Arc::new(plan), &members, Bounds::SWARM).unwrap();
    let roster = Arc::new(world.roster());
    let said = Arc::new(Mutex::new(SentMessages::new()));
    let ids: Arc<[ActorId]> = (0..3).map(ActorId).collect();
    let host = InProcess::new(ActorId(0), roster, ids, Arc::new(make), Rules::default());
    world.assign_host(ActorId(0), Box::new(host));
    for (at, &name) in (0..).zip(&ACTORS).skip(1) {
        let script = script.iter().filter(|(_, who, _)| *who == name).cloned().collect();
        let player = ScriptedActor { me: ActorId(at), name, script, sent: Arc::clone(&said) };
        world.assign_host(ActorId(at), Box::new(player));
    }
    world.boot();
    world.run_until((END_MS + DELAY_MS) * 1_000_000);
    drop(world);
    Arc::into_inner(said).unwrap().into_inner().unwrap()
}

// ---- as a process ----

/// The stdin and stdout of a process whose clock is driven by the script.
struct ScriptedStdio {
    now: Cell<u64>,
    /// Pending input lines, ordered by time and then by insertion.
    pending_input: VecDeque<(u64, String)>,
    sent: SentMessages,
}

impl ScriptedStdio {
    fn schedule(&mut self, at_ns: u64, src: &str, body: &Value) {
        let line = json!({ "src": src, "dest": "n0", "body": body });
        let place = self
            .pending_input
            .iter()
            .position(|(due, _)| *due > at_ns)
            .unwrap_or(self.pending_input.len());
        self.pending_input.insert(place, (at_ns, format!("{line}\n")));
    }
}

impl ProcessIo for ScriptedStdio {
    fn now(&self) -> Instant {
        Instant(self.now.get())
    }

    fn wall(&self) -> u64 {
        self.now.get()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        let line_ns = self.pending_input.front().map_or(u64::MAX, |(due, _)| *due);
        let timer_ns = until.map_or(u64::MAX, |until| until.0);
        let now = line_ns.min(timer_ns).max(self.now.get());
        if now > END_MS * 1_000_000 {
            return Ok(false);
        }
        self.now.set(now);
        if line_ns <= now
            && let Some((_, line)) = self.pending_input.pop_front()
        {
            into.extend_from_slice(line.as_bytes());
        }
        Ok(true)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        for text in String::from_utf8(lines.to_vec()).unwrap().lines() {
            let message: Value = serde_json::from_str(text).unwrap();
            assert_eq!(message["src"], "n0");
            let (to, body) = (message["dest"].as_str().unwrap(), &message["body"]);
            if body["type"] == "init_ok" {
                continue;
            }
            record_message(&mut self.sent, to, body);
            if let Some(answer) = immediate_response(to, body) {
                self.schedule(self.now.get() + 2 * DELAY_MS * 1_000_000, to, &answer);
            }
        }
        Ok(())
    }

    fn remark(&mut self, _line: &str) {}
}

fn run_as_process<N: Node>(make: impl Fn() -> N, script: &Script) -> SentMessages {
    let mut pipes = ScriptedStdio {
        now: Cell::new(0),
        pending_input: VecDeque::new(),
        sent: SentMessages::new(),
    };
    let init = json!({
        "type": "init", "msg_id": 1, "node_id": "n0", "node_ids": ["n0", "n1", "n2"],
    });
    pipes.schedule(0, "c0", &init);
    for (ms, who, body) in script {
        pipes.schedule((ms + DELAY_MS) * 1_000_000, who, body);
    }
    let options = Options { data: None, seed: 1, notes: false, timer: false };
    serve_with_io(&mut pipes, make, &options).unwrap();
    pipes.sent
}

fn assert_same_output<N: Node + 'static>(
    name: &str,
    make: impl Fn() -> N + Clone + Send + Sync + 'static,
    least: usize,
    script: &Script,
) {
    let process = run_as_process(make.clone(), script);
    let world = run_in_world(make, script);
    let count: usize = world.values().map(Vec::len).sum();
    println!("{name}: {count} lines");
    for actor in ACTORS {
        let of = |said: &SentMessages| said.get(actor).cloned().unwrap_or_default();
        for (at, (a, b)) in of(&world).iter().zip(&of(&process)).enumerate() {
            assert_eq!(a, b, "{name}: line {at} to {actor}, in a World and as a process");
        }
        assert_eq!(of(&world).len(), of(&process).len(), "{name}: lines to {actor}");
    }
    assert!(count >= least, "{name} said {count} lines only");
}

/// Returns `body` with its `msg_id` set to `id`.
fn with_msg_id(id: u64, mut body: Value) -> Value {
    body["msg_id"] = id.into();
    body
}

#[test]
fn node_sends_the_same_messages_in_a_world_and_as_a_process() {
    let odd = [
        (300, "c1", with_msg_id(30, json!({ "type": "nonsense" }))),
        (310, "c1", with_msg_id(31, json!({ "type": "read", "key": { "a": 1 } }))),
        (320, "n1", json!({ "type": "echo_ok", "in_reply_to": 999 })),
        (330, "c1", json!({ "type": "echo", "echo": "nobody waits" })),
    ];
    let with_odd = |mut script: Script| -> Script {
        script.extend(odd.iter().cloned());
        script
    };
    let echo_script =
        with_odd(vec![(10, "c1", with_msg_id(1, json!({ "type": "echo", "echo": [1, {}] })))]);
    assert_same_output("echo", || echo::Echo::new(&[]).unwrap(), 3, &echo_script);

    let ids =
        (0..5).map(|n| (10 + n, "c1", with_msg_id(n, json!({ "type": "generate" })))).collect();
    assert_same_output(
        "unique-ids",
        || unique_ids::UniqueIds::new(&[]).unwrap(),
        7,
        &with_odd(ids),
    );

    let mut said = vec![(
        1,
        "c1",
        with_msg_id(
            1,
            json!({
                "type": "topology", "topology": { "n0": ["n1"], "n1": ["n0", "n2"], "n2": ["n1"] },
            }),
        ),
    )];
    said.extend((0..6).map(|n| {
        (100 + 90 * n, "c1", with_msg_id(2 + n, json!({ "type": "broadcast", "message": n })))
    }));
    said.push((2_000, "c1", with_msg_id(9, json!({ "type": "read" }))));
    assert_same_output(
        "broadcast",
        || broadcast::Broadcast::new(&[]).unwrap(),
        12,
        &with_odd(said),
    );

    let kv: Script = (0..12)
        .map(|n| {
            let (key, from) = (n % 3, json!(n));
            let body = match n % 4 {
                0 | 1 => json!({ "type": "read", "key": key }),
                2 => json!({ "type": "write", "key": key, "value": n }),
                _ => json!({ "type": "cas", "key": key, "from": from, "to": 5 }),
            };
            (10 + 40 * n, "c1", with_msg_id(1 + n, body))
        })
        .collect();
    let kv = with_odd(kv);
    assert_same_output("lin-kv", || lin_kv::Proxy::new(&[]).unwrap(), 24, &kv);
    assert_same_output("abd", || abd::Abd::new(&[]).unwrap(), 40, &kv);
    let futures = || Async::new(abd_async::Abd::new(&[]).unwrap());
    assert_same_output("abd-async", futures, 40, &kv);
}
