//! Runs built-in nodes behind a wrapper that can alter their inputs and outputs.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;
use squall_node::{ActorId, Bytes, Effect, Form, Moment, Outgoing, Rules};
use squall_workbench::nodes::NodeSetup;
use squall_workbench::{CheckedRun, NodeChoice, Settings, WorldBuilder, check_run};
use squall_world::{Bounds, Envelope, Host, HostInput, LifecycleChange, Output, Outputs, Progress};

use crate::fixture::generate_plan;

/// A request from a client, other than `init` and `topology`.
pub(super) struct Request<'a> {
    pub(super) envelope: &'a Envelope,
    pub(super) name: &'a str,
}

/// Defines how the nodes of a cluster misbehave. The default methods change nothing.
pub(super) trait Misbehavior {
    /// Whether each node is configured as a single-node cluster.
    fn is_single_node(&self) -> bool {
        false
    }

    /// Whether the other nodes forward all requests to the first.
    fn forwards_requests(&self) -> bool {
        false
    }

    /// Whether messages to other nodes and to services are sent.
    fn sends_peer_messages(&self) -> bool {
        true
    }

    /// Returns a response to send instead of passing the request to the node.
    fn intercept_request(&mut self, _: &Request<'_>) -> Option<Value> {
        None
    }

    /// Inspects each response from a node to a client, and may modify it.
    fn edit_response(&mut self, _: &mut Value) {}
}

/// Runs the built-in node of `settings` with the given `misbehavior`.
pub(super) fn run<C: Misbehavior + 'static>(
    settings: &Settings,
    misbehavior: C,
) -> (CheckedRun, C) {
    let NodeChoice::Embedded(node) = settings.node else { panic!("not an embedded node") };
    let plan = generate_plan(settings, 1);
    let mut build = WorldBuilder::new(&plan, Bounds::WORKBENCH).unwrap();
    let roster = Arc::new(build.world.roster());
    let first_client = roster.id("nemesis").unwrap().0 + 1;
    let nodes: Vec<_> = (0..).map(ActorId).take(plan.nodes.len()).collect();
    let misbehavior = Rc::new(RefCell::new(misbehavior));
    for &me in &nodes {
        let members =
            if misbehavior.borrow().is_single_node() { vec![me] } else { nodes.clone() }.into();
        let roster = Arc::clone(&roster);
        let seat = NodeSetup { me, roster, members, rules: Rules::default(), args: Vec::new() };
        let (inner, misbehavior) = ((node.host)(seat).unwrap(), Rc::clone(&misbehavior));
        build.world.assign_host(
            me,
            Box::new(MisbehavingHost {
                me,
                first_client,
                inner,
                misbehavior,
                forwarded_clients: vec![],
            }),
        );
    }
    let checked = check_run(&plan, build.world.run());
    (checked, Rc::into_inner(misbehavior).unwrap().into_inner())
}

struct MisbehavingHost<C> {
    me: ActorId,
    first_client: u32,
    inner: Box<dyn Host>,
    misbehavior: Rc<RefCell<C>>,
    /// Clients whose requests were forwarded to this node, each with the forwarding node.
    forwarded_clients: Vec<(ActorId, ActorId)>,
}

const FIRST_NODE: ActorId = ActorId(0);

impl<C: Misbehavior> MisbehavingHost<C> {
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
        set_message_body(&mut message, body);
        out.list.push(Output::Send { from: self.me, message });
    }

    /// Applies the conduct to the node's outgoing messages.
    fn filter_outputs(&self, out: &mut Outputs) {
        let mut conduct = self.misbehavior.borrow_mut();
        out.effects.list.retain_mut(|effect| {
            // Independent nodes violate each other's invariants; only client-visible behavior
            // should count here.
            let Effect::Send(message) = effect else {
                return !matches!(effect, Effect::Agree { .. });
            };
            if message.to.0 < self.first_client {
                return conduct.sends_peer_messages() || message.to == self.me;
            }
            let mut body: Value = serde_json::from_slice(&message.body).unwrap();
            if !is_setup(body["type"].as_str().unwrap()) {
                conduct.edit_response(&mut body);
            }
            if let Some(&(client, via)) =
                self.forwarded_clients.iter().find(|it| it.0 == message.to)
            {
                (message.to, body) = (via, wrap_forwarded("return", client, &body));
            }
            set_message_body(message, &body);
            true
        });
    }

    /// Handles a request or a response that another node has forwarded.
    fn handle_forwarded(&mut self, at: Moment, envelope: &Envelope, out: &mut Outputs) {
        let parcel: Value = serde_json::from_slice(&envelope.body).unwrap();
        let client = ActorId(parcel["client"].as_u64().unwrap().try_into().unwrap());
        let body = &parcel["body"];
        if parcel["type"] == "return" {
            return self.send(at, client, body, out);
        }
        self.forwarded_clients.retain(|(known, _)| *known != client);
        self.forwarded_clients.push((client, envelope.src));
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

impl<C: Misbehavior> Host for MisbehavingHost<C> {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Message { envelope, name: "forward" | "return", .. }
                if self.misbehavior.borrow().forwards_requests() =>
            {
                self.handle_forwarded(at, envelope, out);
            }
            HostInput::Message { envelope, name, .. }
                if envelope.src.0 >= self.first_client && !is_setup(name) =>
            {
                let answer =
                    self.misbehavior.borrow_mut().intercept_request(&Request { envelope, name });
                if let Some(mut body) = answer {
                    body["in_reply_to"] = envelope.msg_id.into();
                    self.send(at, envelope.src, &body, out);
                } else if self.me != FIRST_NODE && self.misbehavior.borrow().forwards_requests() {
                    let body = serde_json::from_slice(&envelope.body).unwrap();
                    self.send(at, FIRST_NODE, &wrap_forwarded("forward", envelope.src, &body), out);
                } else {
                    self.inner.step(at, input, out);
                }
            }
            _ => _ = self.inner.step(at, input, out),
        }
        self.filter_outputs(out);
        Progress::Quiescent
    }

    fn life(
        &mut self,
        at: Moment,
        actor: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        let progress = self.inner.life(at, actor, change, out);
        self.filter_outputs(out);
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

fn wrap_forwarded(kind: &str, client: ActorId, body: &Value) -> Value {
    serde_json::json!({ "type": kind, "client": client.0, "body": body })
}

fn set_message_body(message: &mut Outgoing, body: &Value) {
    message.msg_id = body["msg_id"].as_u64();
    message.in_reply_to = body["in_reply_to"].as_u64();
    message.name = body["type"].as_str().unwrap_or("").to_owned().into();
    message.body = Bytes::from(body.to_string().as_bytes());
}

/// Records all responses without changing them.
#[derive(Default)]
pub(super) struct ResponseRecorder(pub(super) Vec<Value>);

impl Misbehavior for ResponseRecorder {
    fn edit_response(&mut self, response: &mut Value) {
        self.0.push(response.clone());
    }
}
