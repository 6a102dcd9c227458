//! Executes the outputs of hosts, in the order in which they were produced.

use std::borrow::Cow;

use serde_json::value::RawValue;
use squall_history::trace::{Kind, Line, Role};
use squall_node::{
    ActorId, Duration, Effect, Lineage, Position, Token, View, draw_key, random_word, scale,
};

use super::{Actor, End, Event, HistoryRecord, LifecycleTransition, RecordKind, State, World};
use crate::host::{self, Finding, Notice, Op, Output, Phase};
use crate::journal::OperationRecord;
use crate::trigger::TriggerEvent;

/// The cause recorded for unsolicited process output.
pub(super) const UNSOLICITED: u64 = u64::MAX;

const DOMAIN_SYNC: u64 = 0x7379_6e63_0000_0001;

impl World {
    /// Executes the outputs that a host produced for event `e`, which may be [`UNSOLICITED`].
    pub(super) fn execute_outputs(&mut self, e: u64) {
        let from = self.out.from;
        if self.out.effects.reads.calls > 0 {
            self.apply_read_latency(from, e);
        }
        let mut effects = std::mem::take(&mut self.out.effects.list);
        for effect in &mut effects {
            self.execute_effect(from, effect, e);
        }
        effects.clear();
        let before = std::mem::replace(&mut self.out.effects.list, effects);
        if before.capacity() == 0 {
            // Dropping an unallocated vector does nothing, but would cost time on every message.
            std::mem::forget(before);
        }
        if !self.out.list.is_empty() {
            self.execute_remaining_outputs(e);
        }
    }

    #[inline(never)]
    fn execute_remaining_outputs(&mut self, e: u64) {
        let mut list = std::mem::take(&mut self.out.list);
        for output in list.drain(..) {
            self.execute_output(output, e);
        }
        self.out.list = list;
    }

    /// Executes an effect from a node's driver. Messages and timers are the fast path, and messages
    /// are sent in place.
    #[inline(always)]
    pub(super) fn execute_effect(&mut self, actor: ActorId, effect: &mut Effect, e: u64) {
        match effect {
            Effect::Send(message) => {
                let cause = message.cause.0;
                self.send_message(actor, message, Some(cause));
            }
            Effect::Arm { token, after, lineage, name } => {
                self.arm_timer(actor, (*token, *lineage), *after, e, name.take());
            }
            _ => self.execute_uncommon_effect(actor, effect, e),
        }
    }

    #[inline(never)]
    fn execute_uncommon_effect(&mut self, actor: ActorId, effect: &mut Effect, e: u64) {
        match effect {
            Effect::Send(_) | Effect::Arm { .. } => unreachable!("handled by the caller"),
            Effect::Sync { upto, lineage } => self.schedule_sync(actor, *upto, *lineage, e),
            Effect::Wrote { file, bytes, position } => {
                self.record_write(actor, e, file, (*bytes as u64, *position));
            }
            Effect::Note { name, fields } => self.record_note(actor, e, name, fields),
            Effect::View(view) => self.record_view(actor, e, view),
            Effect::Check { check, name } => self.record_assertion(actor, (*check, *name), e),
            Effect::Agree { name, key, value } => {
                self.check_built_in_agreement(actor, (name, *key), *value, e);
            }
            Effect::Late { from, in_reply_to } => {
                let mut fields = View::default();
                fields.set("from", self.actor_name(*from));
                fields.set("in_reply_to", *in_reply_to);
                self.record_note(actor, e, "late", &fields);
            }
            Effect::Undecodable { from, name, error } => {
                let from = self.actor_name(*from);
                let what = format!("{from} sent {name:?}, which cannot be decoded: {error}");
                let finding = Finding {
                    code: "SQ04",
                    node: self.actor_name(actor).to_owned(),
                    line_no: None,
                    column: None,
                    raw: std::mem::take(name),
                    what,
                    help: "send the message in the form that its receiver expects".to_owned(),
                };
                self.record_finding(actor, finding, traced_cause(e));
            }
            Effect::Halt { reason } => self.handle_halt(actor, std::mem::take(reason), e),
        }
    }

    fn execute_output(&mut self, output: Output, e: u64) {
        match output {
            Output::Send { from, mut message } => {
                let cause = message.cause.0;
                self.send_message(from, &mut message, Some(cause));
            }
            Output::Spoken(printed) => self.handle_printed_message(printed),
            Output::Arm { actor, token, after, lineage, name } => {
                self.arm_timer(actor, (token, lineage), after, e, name);
            }
            Output::Wake { actor, token, after, lineage } => {
                let due = self.now.saturating_add(after.0);
                let incarnation = self.actors.get(actor.index()).map_or(0, |it| it.incarnation);
                let (armed, name) = (UNSOLICITED, None);
                let timer = Event::Timer { actor, incarnation, token, armed, lineage, name };
                self.queue.push_planned(due, timer);
            }
            Output::Line(line) => self.record_host_line(line, e),
            Output::Exit { actor, status } => self.handle_exit(actor, status, e),
            Output::Op(op) => self.record_op(op, e),
            Output::Open { actor, name } => {
                assert_eq!(actor.index(), self.actors.len(), "clients open with the next free id");
                self.names.insert(name.clone(), actor);
                let client = Actor { host: self.clients, ..Actor::new(name, Role::Client) };
                self.actors.push(client);
            }
            Output::Close { actor } => {
                let client = &mut self.actors[actor.index()];
                client.state = State::Gone;
                if let Some(network) = &mut self.real_network {
                    network.disconnect(&client.name);
                }
            }
            Output::Phase(phase) => self.enter_phase(phase, e),
            Output::Ready { node } => {
                self.actors[node.index()].is_ready = true;
                self.record_lifecycle_change(node, LifecycleTransition::Ready);
            }
            Output::CloseInput { node } => self.close_input(node, e),
            // If a limit has already ended the run, that result stands.
            Output::Done => drop(self.end.get_or_insert(End::Done)),
        }
    }

    /// Closes a node's input, unless the node has unread input.
    fn close_input(&mut self, node: ActorId, e: u64) {
        let host = self.host_index(node);
        if host.is_some_and(|host| self.hosts[host].has_unread_input()) {
            return self.notify_clients(node, Notice::NotReading, e);
        }
        self.actors[node.index()].is_input_closed = true;
        self.apply_lifecycle_change(node, host::LifecycleChange::CloseInput, e, Lineage::default());
    }

    fn arm_timer(
        &mut self,
        actor: ActorId,
        (token, lineage): (Token, Lineage),
        after: Duration,
        e: u64,
        name: Option<String>,
    ) {
        self.hash.update(after.0);
        let incarnation = self.actors.get(actor.index()).map_or(0, |actor| actor.incarnation);
        let name = name.map(String::into_boxed_str);
        let due = self.now.saturating_add(after.0);
        let armed = e;
        self.queue.push_with(due, || Event::Timer {
            actor,
            incarnation,
            token,
            armed,
            lineage,
            name,
        });
    }

    fn schedule_sync(&mut self, actor: ActorId, upto: Position, lineage: Lineage, e: u64) {
        let [min, max] = self.plan.disk.sync_us;
        let span = max.saturating_sub(min).saturating_mul(1_000);
        let drawn = random_word(draw_key(self.plan.seed, DOMAIN_SYNC, lineage.0, 0), 0, 0);
        let latency = min.saturating_mul(1_000) + scale(drawn, span + 1);
        let latency = latency.saturating_add(self.extra_disk_latency(actor, lineage));
        self.hash.update(latency);
        let incarnation = self.actors[actor.index()].incarnation;
        if self.triggers.is_armed() {
            let node = &self.actors[actor.index()].name;
            self.triggers
                .match_event(TriggerEvent::SyncStart { node }, self.journal.next_line_number());
        }
        self.trace_disk_event(actor, e, "sync", |line| line.position = Some(upto.0));
        let (due, trace_line) = (self.now.saturating_add(latency), None);
        self.queue.push(
            due,
            Event::Synced { actor, incarnation, upto, cause: e, lineage, told: trace_line },
        );
    }

    fn record_write(&mut self, actor: ActorId, e: u64, file: &str, (bytes, at): (u64, Position)) {
        if self.triggers.is_armed() {
            let node = &self.actors[actor.index()].name;
            self.triggers
                .match_event(TriggerEvent::Write { file, node }, self.journal.next_line_number());
        }
        self.trace_disk_event(actor, e, "write", |line| {
            line.file = Some(Cow::Owned(file.to_owned()));
            line.bytes = Some(bytes);
            line.position = Some(at.0);
        });
    }

    pub(super) fn trace_disk_event(
        &mut self,
        actor: ActorId,
        cause: u64,
        what: &'static str,
        fill: impl FnOnce(&mut Line<'_>),
    ) {
        if !self.journal.is_enabled() {
            self.journal.skip_line();
            return;
        }
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Disk, &self.actors[actor.index()].name);
        line.c = traced_cause(cause);
        line.what_is_done = Some(what.into());
        fill(&mut line);
        self.journal.write_line(&line);
    }

    fn record_note(&mut self, actor: ActorId, cause: u64, name: &str, fields: &View) {
        if self.triggers.is_armed() {
            let node = &self.actors[actor.index()].name;
            self.triggers
                .match_event(TriggerEvent::Note { name, node }, self.journal.next_line_number());
        }
        if !self.journal.is_enabled() {
            return;
        }
        let e = self.journal.next_line_number();
        let raw = view_to_json(fields);
        let mut line = Line::new(e, self.now, Kind::Note, &self.actors[actor.index()].name);
        line.c = traced_cause(cause);
        line.name = Some(name.into());
        line.fields = raw.as_deref();
        self.journal.write_line(&line);
    }

    fn record_view(&mut self, actor: ActorId, cause: u64, view: &View) {
        if !self.journal.is_enabled() {
            return;
        }
        let e = self.journal.next_line_number();
        let raw = view_to_json(view);
        let mut line = Line::new(e, self.now, Kind::View, &self.actors[actor.index()].name);
        line.c = traced_cause(cause);
        line.fields = raw.as_deref();
        self.journal.write_line(&line);
    }

    fn record_host_line(&mut self, output: host::Line, cause: u64) {
        if let Some(mut finding) = output.finding {
            // The actor that checks a message does not know its stdout line number, so add it here.
            let delivered = u64::from(self.network.delivered_line);
            finding.line_no = finding.line_no.or(Some(delivered).filter(|&line| line > 0));
            self.record_finding(output.actor, finding, traced_cause(cause));
            return;
        }
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Line, &self.actors[output.actor.index()].name);
        line.c = traced_cause(cause);
        line.text = Some(output.text.as_str().into());
        self.journal.write_line(&line);
    }

    /// Handles a node that exited without an injected fault.
    pub(super) fn handle_exit(&mut self, id: ActorId, status: String, cause: u64) {
        self.record_exit(id, (State::Exited, &status), cause);
        if !self.actors[id.index()].is_input_closed && !self.ignores_errors_from(id) {
            self.exits.push((id, status));
        }
    }

    pub(super) fn record_exit(&mut self, id: ActorId, (state, status): (State, &str), cause: u64) {
        let e = self.journal.next_line_number();
        let actor = &mut self.actors[id.index()];
        actor.state = state;
        let mut line = Line::new(e, self.now, Kind::Life, &actor.name);
        line.c = traced_cause(cause);
        line.what_is_done = Some("exit".into());
        line.incarnation = Some(u64::from(actor.incarnation));
        line.status = Some(status.into());
        self.journal.write_line(&line);
        self.record_lifecycle_change(id, LifecycleTransition::Ended);
        let notice = if state == State::Down { Notice::Killed } else { Notice::Exited };
        self.broadcast_notice(id, notice, e, Lineage::default());
    }

    fn record_op(&mut self, op: Op, cause: u64) {
        let e = self.journal.next_line_number();
        let index = self.history_index;
        self.history_index += 1;
        if self.journal.is_enabled() {
            let text = |actor: ActorId| &self.actors[actor.index()].text;
            let (client, node) = (text(op.actor), op.node.map(text));
            let done = OperationRecord { client, cause: traced_cause(cause), node, op: &op, index };
            self.journal.write_operation((e, self.now), &done);
        } else {
            self.journal.skip_line();
        }
        self.hash.update_bytes(op.value.as_bytes());
        let what = RecordKind::Op(op);
        self.history.push(HistoryRecord { time_ns: self.now, what });
        self.stop_if_trace_failed();
    }

    fn enter_phase(&mut self, phase: Phase, cause: u64) {
        let e = self.journal.next_line_number();
        let mut line = Line::new(e, self.now, Kind::Phase, "nemesis");
        line.c = traced_cause(cause);
        line.name = Some(phase.name().into());
        self.journal.write_line(&line);
        self.phase = Some(phase);
        if let Some(network) = &mut self.real_network {
            network.enter(phase);
        }
        match phase {
            Phase::Main => self.schedule_faults(),
            Phase::Heal => {
                self.end_all_faults();
                self.release_held_messages();
                self.maybe_isolate_twins();
            }
            Phase::Final => {}
        }
    }
}

/// Converts a cause to its trace representation, in which [`UNSOLICITED`] is omitted.
pub(super) fn traced_cause(cause: u64) -> Option<u64> {
    (cause != UNSOLICITED).then_some(cause)
}

/// Formats named values as a JSON object.
fn view_to_json(view: &View) -> Option<Box<RawValue>> {
    let mut text = String::from("{");
    view.write_json(&mut text);
    text.push('}');
    RawValue::from_string(text).ok()
}
