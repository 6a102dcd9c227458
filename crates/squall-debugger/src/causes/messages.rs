//! Connects statements through the messages between them.

use squall_collections::{SortedMap, SortedSet};

use super::origin::Link;
use crate::model::heap::{Datum, Key, ObjectId, WriteKind};
use crate::model::{ExecutionId, Model, SendId, StatementId, StepId};
use crate::recording::{Message, StepKind, Wire};

/// The number of earlier steps in which a related message is looked for.
const LOOKBACK_STEPS_MAX: usize = 5_000;
/// The number of a sender's callers among which the site of a send is looked for.
const CALLERS_MAX: usize = 8;
/// A function that only transports messages has at most this many conditions.
const RELAY_CONDITIONS_MAX: usize = 2;
/// The only service that always returns a key's latest value.
const LINEARIZABLE_SERVICE: &str = "lin-kv";

impl Model {
    /// Finds, for each message, the statement that a reader would say has sent it.
    ///
    /// Code that only transports a message is recognized by what it does: it is given the body, and
    /// passes that on. So the site is the outermost statement that has handed the body in. If that
    /// one also sends other kinds of messages, as a dispatcher does, it is the one that built it.
    pub(crate) fn find_send_sites(&mut self) {
        let sends = (0..self.steps.len()).flat_map(|step| self.sends_of(step));
        let routes: Vec<_> = sends.filter_map(|send| Some((send, self.route(send)?))).collect();

        let mut names: SortedMap<StatementId, SortedSet<&str>> = SortedMap::new();
        for (send, route) in &routes {
            for at in &route.statements {
                let sent = names.entry(self.executions[*at].statement).or_default();
                sent.insert(self.message(*send).kind());
            }
        }

        let mut sites = SortedMap::new();
        let mut relays = SortedSet::new();
        for (send, Route { statements, outermost }) in &routes {
            let is_specific = |at: &ExecutionId| names[&self.executions[*at].statement].len() == 1;
            let specific = statements[*outermost..].iter().position(is_specific);
            let site = outermost + specific.unwrap_or(0);
            sites.insert(*send, statements[site]);
            relays.extend(statements[..site].iter().map(|at| self.executions[*at].statement));
        }
        for (send, site) in &sites {
            let handling = self.handling(self.executions[*site].step);
            if handling != self.handling(send.0) && self.senders.contains_key(send) {
                self.queued_sends.entry(handling).or_default().push(*send);
            }
        }
        self.send_sites = sites;
        self.relays = relays;
    }

    /// Returns the statements that a message's body has passed through since it was built.
    fn route(&self, send: SendId) -> Option<Route> {
        let Some(sender) = self.sender(send) else {
            return Some(Route { statements: vec![self.throw_site(send)?], outermost: 0 });
        };
        let mut route = Route { statements: vec![sender], outermost: 0 };
        let mut handling = self.handling(self.executions[sender].step);
        let mut has_returned = false;

        let links = self.origin_of_field(send, &[Key::Payload]);
        for link in &links[1..] {
            let (at, is_handed_in) = match *link {
                Link::Handover(giver) => {
                    handling = self.handling(self.executions[giver].step);
                    (Some(giver), true)
                }
                Link::Write(id) => {
                    let write = &self.heap.writes[id];
                    has_returned |= write.slot.key == Datum::Result;

                    // Further back, a forwarded body is still on its way in.
                    let object = write.value.as_ref().and_then(Datum::as_object);
                    let is_incoming = match write.kind {
                        WriteKind::Parameter => self.is_handler(write.slot.object),
                        _ => object.is_some_and(|id| !self.heap.objects[id].receipts.is_empty()),
                    };
                    if is_incoming {
                        break;
                    }
                    (write.author, write.kind == WriteKind::Parameter && !has_returned)
                }
                Link::Arrival(_) | Link::Load(..) => break,
                _ => (None, false),
            };

            // A body that was stored for a retry is sent by the code that takes it out.
            let is_current =
                |at: &ExecutionId| self.handling(self.executions[*at].step) == handling;
            let Some(at) = at.filter(is_current) else { break };
            route.statements.push(at);
            if is_handed_in {
                route.outermost = route.statements.len() - 1;
            }
        }

        // Without flows, the call stack is the only route that is known.
        let wire = self.message(send).wire;
        if let ([_, Link::Unknown(_)], None) = (&links[..], wire) {
            route.statements.extend(self.stack(sender).skip(1).take(CALLERS_MAX));
        }

        // A function that wraps its argument in a frame sends whichever kind its caller names.
        if let (Some(&last), Some(Wire::Frame)) = (route.statements.last(), wire) {
            route.statements.extend(self.stack(last).skip(1).take(CALLERS_MAX));
        }
        Some(route)
    }

    /// Returns whether a frame's function decides too much to count as transport.
    fn is_handler(&self, frame: ObjectId) -> bool {
        self.frames.get(frame).is_some_and(|frame| {
            let statements = self.sources[frame.source].statements.iter();
            let body = statements.filter(|statement| statement.function == frame.function);
            body.filter(|statement| statement.has_outcome).count() > RELAY_CONDITIONS_MAX
        })
    }

    /// Returns the messages that any part of a step has sent, also through a writer thread.
    pub(crate) fn sends_caused_by(&self, step: StepId) -> SortedSet<SendId> {
        let own = self.parts(step).flat_map(|part| self.sends_of(part));
        own.chain(self.queued_sends.get(&self.handling(step)).into_iter().flatten().copied())
            .collect()
    }

    pub(crate) fn send_site(&self, send: SendId) -> Option<ExecutionId> {
        self.send_sites.get(&send).copied()
    }

    /// Returns the innermost statement that has sent a message. For a library's retry, which has
    /// the same `msg_id`, that is the statement of the first attempt.
    pub(crate) fn sender(&self, send: SendId) -> Option<ExecutionId> {
        self.senders.get(&send).copied().or_else(|| {
            let message = self.message(send);
            if self.is_service(send.0) || !message.body.contains("\"msg_id\"") {
                return None;
            }
            let is_same =
                |other: &Message| other.peer == message.peer && other.body == message.body;
            let mut attempts =
                self.earlier_sends(send.0).filter(|earlier| is_same(self.message(*earlier)));
            attempts.find_map(|attempt| self.senders.get(&attempt).copied())
        })
    }

    pub(crate) fn is_first_attempt(&self, send: SendId) -> bool {
        self.senders.contains_key(&send) || self.message(send).name == "error"
    }

    /// A library turns an exception or a returned error into a response.
    fn throw_site(&self, send: SendId) -> Option<ExecutionId> {
        if self.message(send).name != "error" {
            return None;
        }
        let mut executions = self.extents[send.0].executions.clone();
        let thrower = executions.clone().rfind(|at| self.executions[*at].exception.is_some());
        thrower.or(executions.next_back())
    }

    /// Returns whether a step runs no recorded program, as those of `lin-kv` do.
    pub(crate) fn is_service(&self, step: StepId) -> bool {
        self.steps[step].process.is_none()
    }

    /// Returns the earlier steps of the node that takes a step, the latest first.
    pub(crate) fn earlier_steps(&self, step: StepId) -> impl Iterator<Item = StepId> {
        let steps = (step.saturating_sub(LOOKBACK_STEPS_MAX)..step).rev();
        steps.filter(move |earlier| {
            self.steps[*earlier].node == self.steps[step].node && self.steps[*earlier].is_turn()
        })
    }

    /// Returns the steps in which a statement's tasks and callbacks have first run.
    pub(crate) fn scheduled_steps(&self, at: ExecutionId) -> impl Iterator<Item = StepId> {
        let frames = self.executions[at].callees.iter().map(|callee| &self.frames[*callee]);
        let first = frames.filter(|frame| frame.starter.is_some()).find_map(|frame| frame.first);
        first.map(|first| self.handling(self.executions[first].step)).into_iter()
    }

    /// Returns the step in the middle of which a node was killed before it restarted, if any.
    pub(crate) fn interrupted_step(&self, restart: StepId) -> Option<StepId> {
        let step = self.earlier_steps(restart).next()?;
        let mut later =
            self.steps[step + 1..].iter().take_while(|next| next.t == self.steps[step].t);
        later.any(|next| next.kind == StepKind::Fault).then_some(step)
    }

    fn earlier_sends(&self, step: StepId) -> impl Iterator<Item = SendId> {
        self.earlier_steps(step).flat_map(|earlier| self.sends_of(earlier))
    }

    /// Returns the node's own request to which a step's input responds.
    pub(crate) fn request_of(&self, step: StepId) -> Option<SendId> {
        let is_message = self.steps[step].kind == StepKind::Message;
        let response = self.steps[step].input.as_ref().filter(|_| is_message)?;
        if let Some(request) = response.answers {
            return self.send_of(request);
        }
        let id = response.parse_body().get("in_reply_to")?.clone();
        let is_request =
            |sent: &Message| sent.peer == response.peer && sent.parse_body()["msg_id"] == id;
        self.earlier_sends(step).find(|send| is_request(self.message(*send)))
    }

    /// Returns the requests that may have stored the value which a service uses in a step, each
    /// with the field that carried it. The latest comes first.
    pub(crate) fn service_writes(&self, step: StepId) -> Vec<(StepId, &'static str)> {
        let body = |id: StepId| self.steps[id].input.as_ref().map(Message::parse_body);
        let result = self.steps[step].sent.first().map(Message::parse_body);
        let Some((request, result)) = body(step).zip(result) else { return Vec::new() };

        let to_write = |id: StepId| {
            let earlier = body(id).filter(|earlier| earlier["key"] == request["key"])?;
            let field = ["to", "value"].into_iter().find(|field| earlier.get(field).is_some())?;
            let has_succeeded = self.steps[id].sent.iter().all(|reply| reply.name != "error");
            let is_possible = result.get("value").is_none_or(|read| *read == earlier[field]);
            (has_succeeded && is_possible).then_some((id, field))
        };

        // The other services may return an old value.
        let count = if self.steps[step].node == LINEARIZABLE_SERVICE { 1 } else { 2 };
        self.earlier_steps(step).filter_map(to_write).take(count).collect()
    }
}

/// The statements between a send and the literal of its body, the innermost first.
struct Route {
    statements: Vec<ExecutionId>,
    /// The index of the last one that has passed the body to a function or a queue.
    outermost: usize,
}
