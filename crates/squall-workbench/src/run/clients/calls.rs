//! Client requests and responses, and how they determine the outcome of an operation.

use squall_node::{
    ActorId, Bytes, Duration, Form, Lineage, Moment, Outgoing, draw_key, to_json_string,
};
use squall_world::{Envelope, Finding, Op, Output, Outputs, Stage};

use super::convergence::ROUND_FIELD;
use super::pipeline::CallCompletion;
use super::retries::RETRIES_FIELD;
use super::{Call, CallHistory, CallPurpose, ClientTimer, Clients, DOMAIN_SLOT, Phase, Worker};
use super::{GENEROUS_RECOVERY_MS, REQUEST_FIELD};
use crate::run::errors::{self, MALFORMED_REPLY, NET_TIMEOUT};
use squall_workload::Body;
use squall_workload::{CRASH, Request, Turn, truncate_for_display};

impl Clients {
    /// Sends a request from a client that has none pending.
    pub(super) fn start_call(
        &mut self,
        at: Moment,
        client: ActorId,
        call: Call,
        (lineage, timeout): (Lineage, Duration),
        out: &mut Outputs,
    ) {
        self.send_request(at, client, &call, (lineage, timeout), out);
        self.calls.insert(client, call);
    }

    /// Sends a request and starts its timeout.
    pub(super) fn send_request(
        &mut self,
        at: Moment,
        client: ActorId,
        call: &Call,
        (lineage, timeout): (Lineage, Duration),
        out: &mut Outputs,
    ) {
        let body = call.request.body(call.msg_id);
        let message = Outgoing {
            to: call.node,
            msg_id: Some(call.msg_id),
            in_reply_to: None,
            name: call.request.f.into(),
            form: Form::Json,
            body: Bytes::from(body.as_bytes()),
            cause: at.event,
            lineage: lineage.child(0),
            held_from: None,
        };
        if self.matching_replies.is_some() && matches!(call.purpose, CallPurpose::Operation(_)) {
            self.send_to_all(client, &message, out);
        } else {
            out.list.push(Output::Send { from: client, message });
        }
        self.arm_timer(timeout, ClientTimer::Timeout(client, call.msg_id), lineage, out);
        self.call_histories.entry(client).or_default().last_request_id = call.msg_id;
    }

    /// Starts an operation on a worker.
    pub(super) fn invoke(&mut self, at: Moment, turn: Turn, request: Request, out: &mut Outputs) {
        let client = match self.workers[turn.worker].client {
            Some(client) => client,
            None => self.open_client(out),
        };
        let worker = &mut self.workers[turn.worker];
        worker.client = Some(client);
        worker.is_busy = true;
        worker.last_msg_id += 1;
        let msg_id = worker.last_msg_id;
        let node = self.target_node(turn.worker);
        let purpose = CallPurpose::Operation(turn.worker);
        let call = Call { node, msg_id, request, purpose, retries: 0, first_request: None };
        self.record_event(client, &call, (Stage::Invoke, None, None), out);
        if call.request.f == CRASH {
            self.record_event(
                client,
                &call,
                (Stage::Info, None, Some("\"crash\"".to_owned())),
                out,
            );
            return self.end_operation(at, (client, turn.worker), Stage::Info, out);
        }
        let lineage = Lineage(draw_key(self.plan.seed, DOMAIN_SLOT, turn.slot, 0));
        self.start_call(at, client, call, (lineage, self.worker_timeout(turn.worker)), out);
    }

    /// Returns a worker's timeout. A hunt that rules out slow recovery also rules out final
    /// requests that are merely slow.
    fn worker_timeout(&self, worker: usize) -> Duration {
        let recovery_ms = self.plan.phases.recovery_ms;
        let is_generous = self.workers[worker].is_final && recovery_ms >= GENEROUS_RECOVERY_MS;
        if is_generous && self.plan.knobs.hunt {
            return self.timeouts.rpc.max(Duration::from_millis(recovery_ms));
        }
        self.timeouts.rpc
    }

    /// Records an event of the call's operation in the history.
    pub(super) fn record_event(
        &mut self,
        client: ActorId,
        call: &Call,
        (stage, value, error): (Stage, Option<String>, Option<String>),
        out: &mut Outputs,
    ) {
        let CallPurpose::Operation(worker) = call.purpose else { return };
        let Worker { process, is_final, .. } = self.workers[worker];
        let request = call.first_request.as_ref().map_or(&call.request, |first| &first.0);
        let f = self.machine.name_of(request.f);
        let node = self.plan.nodes.get(call.node.index()).filter(|_| stage != Stage::Invoke);
        let fields = node.and_then(|node| self.machine.fields(process, node));
        let mut fields = match node {
            Some(_) if call.request.f != f => {
                Some(add_field(REQUEST_FIELD, &to_json_string(call.request.f), fields))
            }
            _ => fields,
        };
        if call.retries > 0 && self.plan.has_servers() {
            fields = Some(add_field(RETRIES_FIELD, &call.retries, fields));
        }
        if is_final && self.rounds.number > 1 {
            fields = Some(add_field(ROUND_FIELD, &self.rounds.number, fields));
        }
        out.list.push(Output::Op(Op {
            actor: client,
            stage,
            process,
            f: f.into(),
            value: value.unwrap_or_else(|| request.value.clone()).into(),
            error: error.map(Into::into),
            fields: fields.map(Into::into),
            is_final,
            node: Some(call.node),
        }));
    }

    /// Handles a message to a client, which may or may not be the response to its request.
    pub(super) fn handle_message(
        &mut self,
        at: Moment,
        client: ActorId,
        envelope: &Envelope,
        name: &str,
        out: &mut Outputs,
    ) {
        let Some(call) = self.calls.get(&client) else {
            self.handle_unexpected_message(client, envelope, None, out);
            return;
        };
        if envelope.in_reply_to != Some(call.msg_id) {
            let waits = (call.node, call.msg_id);
            if let Some(queued) = self.queued_call_mut(client, envelope.in_reply_to) {
                queued.completion =
                    Some(CallCompletion::Response(Box::new(envelope.clone()), name.to_owned()));
                return;
            }
            self.handle_unexpected_message(client, envelope, Some(waits), out);
            return;
        }
        if matches!(call.purpose, CallPurpose::Operation(_)) && !self.record_reply(client, envelope)
        {
            return;
        }
        let Some(call) = self.calls.remove(&client) else { return };
        let past = self.call_histories.entry(client).or_default();
        past.answered_ids.insert(call.msg_id);
        past.last_response = Some((call.msg_id, envelope.body.clone()));
        match call.purpose {
            CallPurpose::Init | CallPurpose::Reinit => {
                self.handle_init_response(at, client, &call, name, out);
            }
            CallPurpose::Setup => self.handle_setup_response(at, &call, name, out),
            CallPurpose::Operation(worker) => {
                let body = Body::parse(&envelope.body);
                let answer = match &body {
                    Ok(body) => self.classify_response(&call, body, name),
                    Err(what) => ResponseKind::Malformed(what.clone()),
                };
                if let ResponseKind::Malformed(what) = &answer {
                    self.report_malformed_response(&call, envelope, what.clone(), out);
                }
                if let (ResponseKind::Ok(value), Ok(body)) = (&answer, &body)
                    && let process = self.workers[worker].process
                    && let Some(next) = self.machine.more(process, &call.request, body)
                {
                    let value = value.clone();
                    return self.send_follow_up(at, (client, worker), call, (value, next), out);
                }
                self.handle_response(at, (client, worker), &call, answer, out);
            }
        }
    }

    /// Continues an operation with a follow-up request.
    fn send_follow_up(
        &mut self,
        at: Moment,
        (client, worker): (ActorId, usize),
        call: Call,
        (value, request): (String, Request),
        out: &mut Outputs,
    ) {
        let first = call.first_request.unwrap_or_else(|| Box::new((call.request, value)));
        let row = &mut self.workers[worker];
        row.last_msg_id += 1;
        let (node, msg_id, purpose) = (call.node, row.last_msg_id, call.purpose);
        let call = Call { node, msg_id, request, purpose, retries: 0, first_request: Some(first) };
        self.start_call(at, client, call, (at.lineage.child(1), self.worker_timeout(worker)), out);
    }

    fn handle_init_response(
        &mut self,
        at: Moment,
        client: ActorId,
        call: &Call,
        name: &str,
        out: &mut Outputs,
    ) {
        let is_late = self.timed_out_inits.contains(&client);
        self.close_client(client, out);
        let node = call.node;
        if is_late {
            self.report_buffered_init_reply(node, call, out);
            return;
        }
        if name != "init_ok" {
            let what = format!("init was answered with {name:?} instead of \"init_ok\"");
            let help = "reply to init with {\"type\":\"init_ok\",\"in_reply_to\":1}";
            self.report_setup_failure(node, ("SQ03", what, help), call, out);
            return;
        }
        if call.purpose == CallPurpose::Reinit {
            self.down_nodes.remove(&node);
            out.list.push(Output::Ready { node });
        } else if self.phase == Phase::Init {
            self.pending_setup -= 1;
            if self.pending_setup == 0 {
                self.start_setup_phase(at, out);
            }
        }
    }

    fn handle_setup_response(&mut self, at: Moment, call: &Call, name: &str, out: &mut Outputs) {
        let expected = format!("{}_ok", call.request.f);
        if name != expected {
            let what = format!("{} was answered with {name:?}", call.request.f);
            let help = format!("reply with {{\"type\":\"{expected}\",\"in_reply_to\":1}}");
            self.report_setup_failure(call.node, ("SQ03", what, &help), call, out);
            return;
        }
        self.pending_setup -= 1;
        if self.pending_setup == 0 && self.phase == Phase::Setup {
            self.start_main_phase(at, out);
        }
    }

    /// Classifies a response as successful, an error or malformed.
    fn classify_response(&self, call: &Call, body: &Body<'_>, name: &str) -> ResponseKind {
        if let Some(id) = body.field("msg_id")
            && !squall_workload::is_integer(id.get())
        {
            return ResponseKind::Malformed(format!("msg_id must be an integer, got {}", id.get()));
        }
        if name == "error" {
            return ResponseKind::Error(errors::parse_response(body));
        }
        let f = call.request.f;
        if body.field("type").is_none() {
            return ResponseKind::Malformed(format!(
                "the key \"type\" is missing, expected \"{f}_ok\""
            ));
        }
        if name.strip_suffix("_ok") != Some(f) {
            return ResponseKind::Malformed(format!("expected type \"{f}_ok\", got {name:?}"));
        }
        match self.machine.reply(&call.request, body) {
            Ok(value) => ResponseKind::Ok(value),
            Err(what) => ResponseKind::Malformed(what),
        }
    }

    fn handle_response(
        &mut self,
        at: Moment,
        (client, worker): (ActorId, usize),
        call: &Call,
        answer: ResponseKind,
        out: &mut Outputs,
    ) {
        match answer {
            ResponseKind::Ok(value) => {
                let value = call.first_request.as_ref().map_or(value, |first| first.1.clone());
                self.record_event(client, call, (Stage::Ok, Some(value), None), out);
                self.end_operation(at, (client, worker), Stage::Ok, out);
            }
            ResponseKind::Error(error) => {
                if self.retry_after_error(at, (client, call), &error.refusal, out) {
                    return;
                }
                // Even if this attempt was refused, an earlier one may have taken effect. Nodes
                // repeat their first result, but a real server may refuse a retry as a duplicate.
                let is_repeated = error.refusal.is_state_error() && !self.plan.has_servers();
                let is_last_word = call.retries == 0 || is_repeated;
                let is_definite = error.refusal.is_definite() && error.wrong.is_none();
                let is_definite = is_definite && is_last_word;
                let stage = self.failure_outcome(call, is_definite);
                let text = format!(
                    "[{},{}]",
                    to_json_string(error.name),
                    to_json_string(&error.refusal.text)
                );
                self.record_event(client, call, (stage, None, Some(text)), out);
                self.record_failure(call, error.name);
                if let Some(wrong) = error.wrong {
                    self.report_invalid_error_code(call, wrong, out);
                }
                self.end_operation(at, (client, worker), stage, out);
            }
            ResponseKind::Malformed(what) => {
                let text =
                    format!("[{},{}]", to_json_string(MALFORMED_REPLY), to_json_string(&what));
                self.record_event(client, call, (Stage::Info, None, Some(text)), out);
                self.end_operation(at, (client, worker), Stage::Info, out);
            }
        }
    }

    /// Handles a request timeout.
    pub(super) fn handle_timeout(
        &mut self,
        at: Moment,
        client: ActorId,
        msg_id: u64,
        out: &mut Outputs,
    ) {
        let is_open = self.calls.get(&client).is_some_and(|call| call.msg_id == msg_id);
        if !is_open {
            match self.queued_call_mut(client, Some(msg_id)) {
                Some(queued) => queued.completion = Some(CallCompletion::Timeout),
                None => out.stale = true,
            }
            return;
        }
        let Some(call) = self.calls.get(&client).cloned() else { return };
        match call.purpose {
            // A node that was paused had no chance to respond, so restart its timeout. squall
            // itself responds for a real server, so that can be late only if this computer has
            // stalled.
            CallPurpose::Init | CallPurpose::Reinit
                if self.paused_nodes.contains_key(&call.node) || self.plan.has_servers() =>
            {
                self.paused_nodes.retain(|node, is_paused| *node != call.node || *is_paused);
                let due = ClientTimer::Timeout(client, msg_id);
                self.arm_timer(self.timeouts.init, due, Lineage::default(), out);
            }
            CallPurpose::Init | CallPurpose::Reinit => {
                self.handle_init_timeout(client, call.node, out);
            }
            CallPurpose::Setup => {
                let what = format!("no answer to {} within 5 s", call.request.f);
                let help =
                    format!("reply with {{\"type\":\"{}_ok\",\"in_reply_to\":1}}", call.request.f);
                self.report_setup_failure(call.node, ("SQ03", what, &help), &call, out);
            }
            CallPurpose::Operation(_) if self.has_retries_left(&call) => {
                self.retry_on_next_node(at, client, call, out);
            }
            CallPurpose::Operation(worker) => {
                self.calls.remove(&client);
                let stage = self.failure_outcome(&call, false);
                self.record_failure(&call, NET_TIMEOUT);
                let error = Some(to_json_string(NET_TIMEOUT).to_string());
                self.record_event(client, &call, (stage, None, error), out);
                self.end_operation(at, (client, worker), stage, out);
            }
        }
    }

    /// Returns the outcome of an unsuccessful operation. An operation without side effects always
    /// counts as failed.
    fn failure_outcome(&self, call: &Call, is_definite: bool) -> Stage {
        let name = call.first_request.as_ref().map_or(call.request.f, |first| first.0.f);
        let function = self.workload.functions.iter().find(|f| f.name == name);
        let is_idempotent =
            function.map_or_else(|| self.machine.is_idempotent(name), |f| f.is_idempotent);
        if is_definite || is_idempotent { Stage::Fail } else { Stage::Info }
    }

    /// Ends an operation and frees its worker. After an unknown outcome, the worker continues as a
    /// new process.
    fn end_operation(
        &mut self,
        at: Moment,
        (client, worker): (ActorId, usize),
        stage: Stage,
        out: &mut Outputs,
    ) {
        if stage == Stage::Info {
            let is_hand = self.workers[worker].manual_target.is_some();
            let concurrency = i64::try_from(self.regular_workers).unwrap_or(i64::MAX);
            let next = self.workers[worker].process + concurrency;
            self.workers[worker].process = if is_hand { self.next_manual_process() } else { next };
        }
        if !self.workers[worker].queued.is_empty() {
            return self.advance_pipeline(at, (client, worker), out);
        }
        let row = &mut self.workers[worker];
        row.is_busy = false;
        if stage == Stage::Info && !self.workload.keeps_client {
            row.client = None;
            row.last_msg_id = 0;
            self.close_client(client, out);
        }
        if self.workers[worker].is_final {
            self.schedule_next_final_request(at, worker, out);
        }
        self.handle_idle_worker(at, out);
    }

    /// Handles a message that does not match a pending request.
    fn handle_unexpected_message(
        &self,
        client: ActorId,
        envelope: &Envelope,
        waits: Option<(ActorId, u64)>,
        out: &mut Outputs,
    ) {
        let nothing = CallHistory::default();
        let past = self.call_histories.get(&client).unwrap_or(&nothing);
        if envelope.in_reply_to.is_some_and(|id| past.retried_ids.contains(&id)) {
            return;
        }
        let body = truncated_body(envelope);
        let first = match &past.last_response {
            Some((id, first)) if Some(*id) == envelope.in_reply_to => {
                Some(truncate_for_display(&String::from_utf8_lossy(first)))
            }
            _ => None,
        };
        let (code, what, help) = match envelope.in_reply_to {
            Some(id) if past.answered_ids.contains(&id) => (
                "SQ05",
                format!("request {id} was answered twice; the second answer was ignored"),
                "reply to every request exactly once".to_owned(),
            ),
            // A late response to a request that has timed out.
            Some(id) if (1..=past.last_request_id).contains(&id) => return,
            Some(id) => (
                "SQ04",
                format!(
                    "the message answers request {id}, which does not exist{}",
                    describe_pending_request(waits)
                ),
                IN_REPLY_TO_HINT.to_owned(),
            ),
            None => (
                "SQ04",
                format!(
                    "the message to a client has no integer in_reply_to{}",
                    describe_pending_request(waits)
                ),
                IN_REPLY_TO_HINT.to_owned(),
            ),
        };
        let finding = Finding {
            code,
            node: self.node_name(envelope.src).to_owned(),
            line_no: None,
            column: None,
            raw: first.map_or(body.clone(), |first| format!("first  {first}\nsecond {body}")),
            what,
            help,
        };
        self.report_finding(envelope.src, finding, out);
    }

    /// Reports a malformed response together with its request.
    fn report_malformed_response(
        &self,
        call: &Call,
        envelope: &Envelope,
        what: String,
        out: &mut Outputs,
    ) {
        let request = call.request.body(call.msg_id);
        let finding = Finding {
            code: "SQ04",
            node: self.node_name(call.node).to_owned(),
            line_no: None,
            column: None,
            raw: format!(
                "request {}\nreply   {}",
                truncate_for_display(&request),
                truncated_body(envelope)
            ),
            what: format!("wrong answer to {}: {what}", call.request.f),
            help: format!("the {} protocol: {}", self.workload.name, self.workload.rpcs),
        };
        self.report_finding(call.node, finding, out);
    }

    fn report_invalid_error_code(&self, call: &Call, what: String, out: &mut Outputs) {
        let help = "use a definite error code if the operation did not happen (1 10 11 12 14 20 \
             21 22 30), otherwise an indefinite one (0, 13, or a custom code from 1000 up)";
        self.report_call_finding(call, "SQ10", what, help.to_owned(), out);
    }

    fn report_call_finding(
        &self,
        call: &Call,
        code: &'static str,
        what: String,
        help: String,
        out: &mut Outputs,
    ) {
        let finding = Finding {
            code,
            node: self.node_name(call.node).to_owned(),
            line_no: None,
            column: None,
            raw: truncate_for_display(&call.request.body(call.msg_id)),
            what,
            help,
        };
        self.report_finding(call.node, finding, out);
    }
}

/// Adds a field, whose value is JSON, to those of an event.
fn add_field(name: &str, value: &dyn std::fmt::Display, fields: Option<String>) -> String {
    let rest = fields.as_deref().and_then(|fields| fields.strip_prefix('{')).unwrap_or("}");
    let comma = if rest == "}" { "" } else { "," };
    format!("{{\"{name}\":{value}{comma}{rest}")
}

/// The hint omits the message id so that equal findings can be merged.
const IN_REPLY_TO_HINT: &str = "set in_reply_to to the msg_id of the request";

fn describe_pending_request(waits: Option<(ActorId, u64)>) -> String {
    waits.map_or_else(String::new, |(_, id)| format!("; the open request is {id}"))
}

fn truncated_body(envelope: &Envelope) -> String {
    truncate_for_display(&String::from_utf8_lossy(&envelope.body))
}

/// The classification of a response.
enum ResponseKind {
    Ok(String),
    Error(errors::ErrorResponse),
    Malformed(String),
}
