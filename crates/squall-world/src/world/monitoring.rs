//! Shows the messages of programs to a [`Monitor`], and delivers its probes.
//!
//! Events are queued, and checked once the World has handled its own event, because a probe calls
//! a host.

use serde_json::{Value, json};
use squall_history::trace::Role;
use squall_node::{ActorId, Form, Lineage};

use super::network::Route;
use super::{Actor, End, State, UNSOLICITED, World};
use crate::monitor::{Monitor, MonitorEvent};
use crate::{Envelope, HostInput, Output, Phase};

/// The client from which probes appear to come.
const PROBE_CLIENT: &str = "c999999";

pub(super) struct Monitoring {
    monitor: Box<dyn Monitor>,
    pending: Vec<MonitorEvent>,
    probe_count: u64,
}

impl Monitoring {
    #[cold]
    pub(super) fn add_delivery(&mut self, src: &str, dest: &Actor, route: Route, body: &[u8]) {
        if dest.role == Role::Node && route != Route::Local {
            self.pending.push(MonitorEvent::Receive(to_message(src, &dest.name, body)));
        }
    }

    pub(super) fn add_send(&mut self, src: &Actor, dest: &Actor, body: &[u8]) {
        if dest.route != Route::Local {
            self.pending.push(MonitorEvent::Send(to_message(&src.name, &dest.name, body)));
        }
    }

    pub(super) fn add_kill(&mut self, node: &Actor) {
        self.pending.push(MonitorEvent::Kill(node.name.to_string()));
    }
}

fn to_message(src: &str, dest: &str, body: &[u8]) -> Value {
    let mut message = json!({ "src": src, "dest": dest });
    message["body"] = serde_json::from_slice(body).unwrap_or_default();
    message
}

impl World {
    /// Checks invariants during the run. The World can then no longer be forked.
    pub fn set_monitor(&mut self, monitor: Box<dyn Monitor>) {
        self.monitoring = Some(Monitoring { monitor, pending: Vec::new(), probe_count: 0 });
    }

    #[inline(always)]
    pub(super) fn check_invariants(&mut self) {
        while self.monitoring.as_ref().is_some_and(|it| !it.pending.is_empty()) {
            self.check_pending_events();
        }
    }

    pub(super) fn check_final_invariants(&mut self) {
        let has_recovered = self.end == Some(End::Done)
            && matches!(self.phase, Some(Phase::Final))
            && self.plan.phases.recovery_ms > 0;
        if let Some(monitoring) = self.monitoring.as_mut().filter(|_| has_recovered) {
            monitoring.pending.push(MonitorEvent::End);
        }
        self.check_invariants();
    }

    #[cold]
    fn check_pending_events(&mut self) {
        let Some(mut monitoring) = self.monitoring.take() else { return };
        let Monitoring { monitor, pending, probe_count } = &mut monitoring;
        let mut side_effects = Vec::new();
        let finding = pending.drain(..).find_map(|event| {
            monitor.observe(self.now, &event, &mut |node, request| {
                *probe_count += 1;
                self.probe(node, request, *probe_count, &mut side_effects)
            })
        });
        match finding {
            Some(finding) => {
                let node = self.names.get(finding.node.as_str()).copied();
                self.record_finding(node.unwrap_or(ActorId(0)), finding, None);
            }
            None => self.monitoring = Some(monitoring),
        }
        self.out.clear();
        self.out.list.append(&mut side_effects);
        self.execute_outputs(UNSOLICITED);
    }

    /// Delivers a request past the network and the trace. Any output of the node other than its
    /// response is added to `side_effects`.
    fn probe(
        &mut self,
        node: &str,
        mut request: Value,
        msg_id: u64,
        side_effects: &mut Vec<Output>,
    ) -> Option<Value> {
        let dest = *self.names.get(node)?;
        let actor = &self.actors[dest.index()];
        let is_running = actor.state == State::Up && actor.is_ready && actor.paused_by.is_empty();
        if actor.role != Role::Node || !is_running || !self.clock.is_virtual() {
            return None;
        }
        let host = actor.host?;
        request.as_object_mut()?.insert("msg_id".to_owned(), msg_id.into());
        let name = request["type"].as_str()?;
        let envelope = Envelope {
            id: 0,
            src: dest,
            dest,
            lineage: Lineage::default(),
            msg_id: Some(msg_id),
            in_reply_to: None,
            name: self.network.symbols.intern(name),
            form: Form::Json,
            body: request.to_string().into_bytes().into(),
        };
        let input = HostInput::Message { to: dest, envelope: &envelope, name, src: PROBE_CLIENT };
        self.call_host(host, input, self.journal.next_line_number(), Lineage::default());
        let mut response = None;
        for output in self.out.list.drain(..) {
            match output {
                Output::Spoken(it) if it.dest == PROBE_CLIENT && it.in_reply_to == Some(msg_id) => {
                    response = serde_json::from_slice(&it.body).ok();
                }
                other => side_effects.push(other),
            }
        }
        response
    }

    /// Returns whether a message is a late response to a probe, or a forwarded probe.
    pub(super) fn belongs_to_probe(&self, src: &str, dest: &str) -> bool {
        [src, dest].contains(&PROBE_CLIENT) && !self.names.contains_key(PROBE_CLIENT)
    }
}
