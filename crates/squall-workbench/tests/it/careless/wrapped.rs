//! Runs built-in nodes behind a wrapper that can alter their inputs and outputs.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;
use squall_node::{ActorId, Bytes, Effect, Form, Moment, Outgoing, Rules};
use squall_workbench::nodes::Seat;
use squall_workbench::{Build, Judged, NodeChoice, Settings, judge};
use squall_world::{Bounds, Envelope, Host, HostInput, Life, Output, Outputs, Progress};

use crate::bench::plan_of;

/// A request from a client, other than `init` and `topology`.
pub(super) struct Request<'a> {
    pub(super) envelope: &'a Envelope,
    pub(super) name: &'a str,
}

/// Defines how the nodes of a cluster misbehave. The default methods change nothing.
pub(super) trait Conduct {
    /// Whether each node is configured as a single-node cluster.
    fn is_alone(&self) -> bool {
        false
    }

    /// Whether the other nodes forward all requests to the first.
    fn forwards(&self) -> bool {
        false
    }

    /// Whether messages to other nodes and to services are sent.
    fn talks(&self) -> bool {
        true
    }

    /// Returns a response to send instead of passing the request to the node.
    fn answer(&mut self, _: &Request<'_>) -> Option<Value> {
        None
    }

    /// Inspects each response from a node to a client, and may modify it.
    fn edit(&mut self, _: &mut Value) {}
}

/// Runs the built-in node of `settings` with the given `conduct`.
pub(super) fn run<C: Conduct + 'static>(settings: &Settings, conduct: C) -> (Judged, C) {
    let NodeChoice::Embedded(node) = settings.node else { panic!("not an embedded node") };
    let plan = plan_of(settings, 1);
    let mut build = Build::new(&plan, Bounds::WORKBENCH).unwrap();
    let roster = Arc::new(build.world.roster());
    let first_client = roster.id("nemesis").unwrap().0 + 1;
    let nodes: Vec<_> = (0..).map(ActorId).take(plan.nodes.len()).collect();
    let conduct = Rc::new(RefCell::new(conduct));
    for &me in &nodes {
        let members = if conduct.borrow().is_alone() { vec![me] } else { nodes.clone() }.into();
        let roster = Arc::clone(&roster);
        let seat = Seat { me, roster, members, rules: Rules::default(), args: Vec::new() };
        let (inner, conduct) = ((node.host)(seat).unwrap(), Rc::clone(&conduct));
        build.world.settle(me, Box::new(Wrapper { me, first_client, inner, conduct, via: vec![] }));
    }
    let judged = judge(&plan, build.world.run());
    (judged, Rc::into_inner(conduct).unwrap().into_inner())
}

struct Wrapper<C> {
    me: ActorId,
    first_client: u32,
    inner: Box<dyn Host>,
    conduct: Rc<RefCell<C>>,
    /// Clients whose requests were forwarded to this node, each with the forwarding node.
    via: Vec<(ActorId, ActorId)>,
}

const FIRST: ActorId = ActorId(0);

impl<C: Conduct> Wrapper<C> {
    fn send(&self, at: Moment, to: ActorId, body: &Value, out: &mut Outputs) {
        let mut message = Outgoing {
            to,
            msg_id: None,
            in_reply_to: None,
            name: "".into(),
            form: Form::Json,
            body: Bytes::new(),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        };
        fill(&mut message, body);
        out.list.push(Output::Send { from: self.me, message });
    }

    /// Applies the conduct to the node's outgoing messages.
    fn censor(&self, out: &mut Outputs) {
        let mut conduct = self.conduct.borrow_mut();
        out.effects.list.retain_mut(|effect| {
            // Independent nodes violate each other's invariants; only client-visible behavior
            // should count here.
            let Effect::Send(message) = effect else {
                return !matches!(effect, Effect::Agree { .. });
            };
            if message.to.0 < self.first_client {
                return conduct.talks() || message.to == self.me;
            }
            let mut body: Value = serde_json::from_slice(&message.body).unwrap();
            if !is_setup(body["type"].as_str().unwrap()) {
                conduct.edit(&mut body);
            }
            if let Some(&(client, via)) = self.via.iter().find(|it| it.0 == message.to) {
                (message.to, body) = (via, parcel("return", client, &body));
            }
            fill(message, &body);
            true
        });
    }

    /// Handles a request or a response that another node has forwarded.
    fn unpack(&mut self, at: Moment, envelope: &Envelope, out: &mut Outputs) {
        let parcel: Value = serde_json::from_slice(&envelope.body).unwrap();
        let client = ActorId(parcel["client"].as_u64().unwrap().try_into().unwrap());
        let body = &parcel["body"];
        if parcel["type"] == "return" {
            return self.send(at, client, body, out);
        }
        self.via.retain(|(known, _)| *known != client);
        self.via.push((client, envelope.src));
        let envelope = &Envelope {
            src: client,
            msg_id: body["msg_id"].as_u64(),
            body: Bytes::from(body.to_string().as_bytes()),
            ..envelope.clone()
        };
        let name = body["type"].as_str().unwrap();
        self.inner.step(at, HostInput::Message { to: self.me, envelope, name, src: "c" }, out);
    }
}

impl<C: Conduct> Host for Wrapper<C> {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Message { envelope, name: "forward" | "return", .. }
                if self.conduct.borrow().forwards() =>
            {
                self.unpack(at, envelope, out);
            }
            HostInput::Message { envelope, name, .. }
                if envelope.src.0 >= self.first_client && !is_setup(name) =>
            {
                let answer = self.conduct.borrow_mut().answer(&Request { envelope, name });
                if let Some(mut body) = answer {
                    body["in_reply_to"] = envelope.msg_id.into();
                    self.send(at, envelope.src, &body, out);
                } else if self.me != FIRST && self.conduct.borrow().forwards() {
                    let body = serde_json::from_slice(&envelope.body).unwrap();
                    self.send(at, FIRST, &parcel("forward", envelope.src, &body), out);
                } else {
                    self.inner.step(at, input, out);
                }
            }
            _ => _ = self.inner.step(at, input, out),
        }
        self.censor(out);
        Progress::Quiescent
    }

    fn life(&mut self, at: Moment, actor: ActorId, change: Life, out: &mut Outputs) -> Progress {
        let progress = self.inner.life(at, actor, change, out);
        self.censor(out);
        progress
    }

    fn has_disk(&self) -> bool {
        self.inner.has_disk()
    }

    fn end_sync(&mut self) {
        self.inner.end_sync();
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

fn is_setup(name: &str) -> bool {
    matches!(name.trim_end_matches("_ok"), "init" | "topology")
}

fn parcel(kind: &str, client: ActorId, body: &Value) -> Value {
    serde_json::json!({ "type": kind, "client": client.0, "body": body })
}

fn fill(message: &mut Outgoing, body: &Value) {
    message.msg_id = body["msg_id"].as_u64();
    message.in_reply_to = body["in_reply_to"].as_u64();
    message.name = body["type"].as_str().unwrap_or("").to_owned().into();
    message.body = Bytes::from(body.to_string().as_bytes());
}

/// Records all responses without changing them.
#[derive(Default)]
pub(super) struct Honest(pub(super) Vec<Value>);

impl Conduct for Honest {
    fn edit(&mut self, response: &mut Value) {
        self.0.push(response.clone());
    }
}
