//! Simulated clients, each of which sends one request at a time.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use squall_node::{
    ActorId, Bytes, Duration, Form, Lineage, Moment, Outgoing, Token, Wire, scan_error,
};
use squall_world::{Host, HostInput, LifecycleChange, Notice, Output, Outputs, Phase, Progress};

use crate::board::BoardMessage;

/// The default timeout, after which a client disconnects and tries another node.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
/// The error code that a client gets when its node is killed or its request times out.
pub(crate) const DISCONNECTED: u64 = 1_000;

/// A request and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CompletedRequest {
    /// The client, or `None` if this entry records that a node died and dropped all its
    /// connections.
    pub(crate) client: Option<usize>,
    pub(crate) node: usize,
    pub(crate) request: BoardMessage,
    pub(crate) sent_ms: u64,
    pub(crate) completed_ms: u64,
    /// The response, or an error code.
    pub(crate) response: Result<BoardMessage, u64>,
}

/// Computes a client's pause in ms and its next request from the outcome of the previous one.
type RequestGenerator = Box<dyn FnMut(Option<&CompletedRequest>) -> Option<(u64, BoardMessage)>>;

/// A client connected to a node.
pub(crate) struct SimClient {
    pub(crate) node: usize,
    next: RequestGenerator,
    /// The next or outstanding request. `sent_ms` is the time at which it was sent.
    request: Option<BoardMessage>,
    sent_ms: u64,
    /// Whether a request is outstanding.
    is_pending: bool,
    request_id: u64,
    timeout: Duration,
}

impl SimClient {
    pub(crate) fn new(
        node: usize,
        next: impl FnMut(Option<&CompletedRequest>) -> Option<(u64, BoardMessage)> + 'static,
    ) -> Self {
        let next = Box::new(next);
        Self {
            node,
            next,
            request: None,
            sent_ms: 0,
            is_pending: false,
            request_id: 0,
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// Sets the client's timeout, in ms.
    pub(crate) fn with_timeout(self, ms: u64) -> Self {
        Self { timeout: Duration::from_millis(ms), ..self }
    }

    /// Returns a client that sends the given requests at the given times in ms, regardless of the
    /// responses.
    pub(crate) fn with_script(node: usize, lines: &[(u64, &'static str, &[u64])]) -> Self {
        let lines: Vec<_> =
            lines.iter().map(|&(at, name, numbers)| (at, board_message(name, numbers))).collect();
        let mut lines = lines.into_iter();
        Self::new(node, move |told| {
            let now = told.map_or(0, |told| told.completed_ms);
            lines.next().map(|(at, word)| (at.saturating_sub(now), word))
        })
    }
}

pub(crate) fn board_message(name: &'static str, numbers: &[u64]) -> BoardMessage {
    BoardMessage(name.into(), numbers.to_vec())
}

/// The host of all clients.
pub(crate) struct ClientHost {
    first: ActorId,
    nodes: usize,
    clients: Vec<SimClient>,
    fault_phase: Duration,
    recovery_phase: Duration,
    /// Nodes that are down and refuse connections.
    down: BTreeSet<usize>,
    history: Arc<Mutex<Vec<CompletedRequest>>>,
}

const HEAL_TIMER: Token = Token(u64::MAX);
const END_TIMER: Token = Token(u64::MAX - 1);
/// The limit on the number of clients. A timer token encodes both a request number and a client
/// index.
const CLIENTS_MAX: u64 = 1_000;

impl ClientHost {
    pub(crate) fn new(
        first: ActorId,
        nodes: usize,
        clients: Vec<SimClient>,
        [main_ms, calm_ms]: [u64; 2],
        history: Arc<Mutex<Vec<CompletedRequest>>>,
    ) -> Self {
        let (fault_phase, recovery_phase) =
            (Duration::from_millis(main_ms), Duration::from_millis(calm_ms));
        let down = BTreeSet::new();
        Self { first, nodes, clients, fault_phase, recovery_phase, down, history }
    }

    fn actor(&self, who: usize) -> ActorId {
        ActorId(self.first.0 + u32::try_from(who).unwrap())
    }

    fn arm_timer(&self, out: &mut Outputs, who: usize, token: Token, after: Duration) {
        let (actor, lineage) = (self.actor(who), Lineage(token.0));
        out.list.push(Output::Arm { actor, token, after, lineage, name: None });
    }

    fn timer_token(&self, who: usize) -> Token {
        Token(self.clients[who].request_id * CLIENTS_MAX + who as u64)
    }

    fn schedule_next_request(
        &mut self,
        who: usize,
        told: Option<&CompletedRequest>,
        out: &mut Outputs,
    ) {
        let person = &mut self.clients[who];
        person.request_id += 1;
        let next = (person.next)(told);
        person.request = next.as_ref().map(|(_, word)| word.clone());
        if let Some((pause_ms, _)) = next {
            self.arm_timer(out, who, self.timer_token(who), Duration::from_millis(pause_ms));
        }
    }

    fn send_request(&mut self, at: Moment, who: usize, out: &mut Outputs) {
        let from = self.actor(who);
        let person = &mut self.clients[who];
        let Some(word) = person.request.clone() else { return };
        (person.sent_ms, person.is_pending) = (at.now.0 / 1_000_000, true);
        if self.down.contains(&person.node) {
            return self.handle_response(at, who, Err(DISCONNECTED), out);
        }
        let (is_last, timeout) = (word.0 == "bye", person.timeout);
        out.list.push(Self::request_output(at, from, person, &word));
        if is_last {
            // `bye` gets no response.
            return self.handle_response(at, who, Err(0), out);
        }
        self.arm_timer(out, who, self.timer_token(who), timeout);
    }

    fn request_output(
        at: Moment,
        from: ActorId,
        person: &SimClient,
        word: &BoardMessage,
    ) -> Output {
        let mut body = Vec::new();
        word.encode(&mut body);
        let message = Outgoing {
            to: ActorId(u32::try_from(person.node).unwrap()),
            msg_id: Some(person.request_id),
            in_reply_to: None,
            name: word.name().into_owned().into(),
            form: Form::Binary,
            body: Bytes::from(&body[..]),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        };
        Output::Send { from, message }
    }

    fn handle_response(
        &mut self,
        at: Moment,
        who: usize,
        response: Result<BoardMessage, u64>,
        out: &mut Outputs,
    ) {
        let person = &mut self.clients[who];
        person.is_pending = false;
        let node = person.node;
        if response.is_err() {
            person.node = (person.node + 1) % self.nodes;
        }
        let Some(request) = person.request.take() else { return };
        let (sent_ms, completed_ms) = (person.sent_ms, at.now.0 / 1_000_000);
        let told =
            CompletedRequest { client: Some(who), node, request, sent_ms, completed_ms, response };
        self.history.lock().unwrap().push(told.clone());
        self.schedule_next_request(who, Some(&told), out);
    }
}

impl Host for ClientHost {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Begin => {
                for who in 0..self.clients.len() {
                    let (actor, name) = (self.actor(who), format!("c{who}").into());
                    out.list.push(Output::Open { actor, name });
                }
                out.list.push(Output::Phase(Phase::Main));
                self.arm_timer(out, 0, HEAL_TIMER, self.fault_phase);
                self.arm_timer(out, 0, END_TIMER, self.fault_phase + self.recovery_phase);
                (0..self.clients.len()).for_each(|who| self.schedule_next_request(who, None, out));
            }
            HostInput::Timer { token: HEAL_TIMER, .. } => out.list.push(Output::Phase(Phase::Heal)),
            HostInput::Timer { token: END_TIMER, .. } => {
                out.list.extend([Output::Phase(Phase::Final), Output::Done]);
            }
            HostInput::Timer { token, .. } => {
                let who = usize::try_from(token.0 % CLIENTS_MAX).unwrap();
                match (token == self.timer_token(who), self.clients[who].is_pending) {
                    (true, false) => self.send_request(at, who, out),
                    (true, true) => {
                        let bye = board_message("bye", &[]);
                        out.list.push(Self::request_output(
                            at,
                            self.actor(who),
                            &self.clients[who],
                            &bye,
                        ));
                        self.handle_response(at, who, Err(DISCONNECTED), out);
                    }
                    _ => out.stale = true,
                }
            }
            HostInput::Message { to, envelope, name, .. } => {
                let who = usize::try_from(to.0 - self.first.0).unwrap();
                let person = &self.clients[who];
                if person.is_pending && envelope.in_reply_to == Some(person.request_id) {
                    let response = match name {
                        "error" => Err(scan_error(&envelope.body).code),
                        _ => Ok(BoardMessage::decode(name, envelope.form, &envelope.body).unwrap()),
                    };
                    self.handle_response(at, who, response, out);
                }
            }
            HostInput::Notice { node, notice: Notice::Started } => {
                self.down.remove(&node.index());
            }
            // All connections to the node break.
            HostInput::Notice { node, notice: Notice::Killed | Notice::Exited } => {
                self.down.insert(node.index());
                let (now_ms, node) = (at.now.0 / 1_000_000, node.index());
                let (request, response) = (board_message("", &[]), Err(DISCONNECTED));
                let (sent_ms, completed_ms) = (now_ms, now_ms);
                let dead = CompletedRequest {
                    client: None,
                    node,
                    request,
                    sent_ms,
                    completed_ms,
                    response,
                };
                self.history.lock().unwrap().push(dead);
                for who in 0..self.clients.len() {
                    let person = &self.clients[who];
                    if person.is_pending && person.node == node {
                        self.handle_response(at, who, Err(DISCONNECTED), out);
                    }
                }
            }
            HostInput::Notice { .. } | HostInput::Synced { .. } => {}
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: LifecycleChange, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}
