//! Simulated clients, each of which sends one request at a time.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use squall_node::{
    ActorId, Bytes, Duration, Form, Lineage, Moment, Outgoing, Token, Wire, scan_error,
};
use squall_world::{Host, HostInput, Life, Notice, Output, Outputs, Phase, Progress};

use crate::board::Word;

/// The default timeout, after which a client disconnects and tries another node.
const PATIENCE: Duration = Duration::from_secs(60);
/// The error code that a client gets when its node is killed or its request times out.
pub(crate) const CUT: u64 = 1_000;

/// A request and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Told {
    /// The client, or `None` if this entry records that a node died and dropped all its
    /// connections.
    pub(crate) who: Option<usize>,
    pub(crate) node: usize,
    pub(crate) asked: Word,
    pub(crate) asked_ms: u64,
    pub(crate) told_ms: u64,
    /// The response, or an error code.
    pub(crate) answer: Result<Word, u64>,
}

/// Computes a client's pause in ms and its next request from the outcome of the previous one.
type Next = Box<dyn FnMut(Option<&Told>) -> Option<(u64, Word)>>;

/// A client connected to a node.
pub(crate) struct Person {
    pub(crate) node: usize,
    next: Next,
    /// The next or outstanding request. `asked_ms` is the time at which it was sent.
    asks: Option<Word>,
    asked_ms: u64,
    /// Whether a request is outstanding.
    is_open: bool,
    number: u64,
    patience: Duration,
}

impl Person {
    pub(crate) fn new(
        node: usize,
        next: impl FnMut(Option<&Told>) -> Option<(u64, Word)> + 'static,
    ) -> Self {
        let next = Box::new(next);
        Self { node, next, asks: None, asked_ms: 0, is_open: false, number: 0, patience: PATIENCE }
    }

    /// Sets the client's timeout, in ms.
    pub(crate) fn with_patience(self, ms: u64) -> Self {
        Self { patience: Duration::from_millis(ms), ..self }
    }

    /// Returns a client that sends the given requests at the given times in ms, regardless of the
    /// responses.
    pub(crate) fn with_script(node: usize, lines: &[(u64, &'static str, &[u64])]) -> Self {
        let lines: Vec<_> =
            lines.iter().map(|&(at, name, numbers)| (at, word(name, numbers))).collect();
        let mut lines = lines.into_iter();
        Self::new(node, move |told| {
            let now = told.map_or(0, |told| told.told_ms);
            lines.next().map(|(at, word)| (at.saturating_sub(now), word))
        })
    }
}

pub(crate) fn word(name: &'static str, numbers: &[u64]) -> Word {
    Word(name.into(), numbers.to_vec())
}

/// The host of all clients.
pub(crate) struct Crowd {
    first: ActorId,
    nodes: usize,
    people: Vec<Person>,
    main: Duration,
    calm: Duration,
    /// Nodes that are down and refuse connections.
    down: BTreeSet<usize>,
    told: Arc<Mutex<Vec<Told>>>,
}

const HEAL: Token = Token(u64::MAX);
const END: Token = Token(u64::MAX - 1);
/// The limit on the number of clients. A timer token encodes both a request number and a client
/// index.
const PEOPLE_MAX: u64 = 1_000;

impl Crowd {
    pub(crate) fn new(
        first: ActorId,
        nodes: usize,
        people: Vec<Person>,
        [main_ms, calm_ms]: [u64; 2],
        told: Arc<Mutex<Vec<Told>>>,
    ) -> Self {
        let (main, calm) = (Duration::from_millis(main_ms), Duration::from_millis(calm_ms));
        let down = BTreeSet::new();
        Self { first, nodes, people, main, calm, down, told }
    }

    fn actor(&self, who: usize) -> ActorId {
        ActorId(self.first.0 + u32::try_from(who).unwrap())
    }

    fn arm(&self, out: &mut Outputs, who: usize, token: Token, after: Duration) {
        let (actor, lineage) = (self.actor(who), Lineage(token.0));
        out.list.push(Output::Arm { actor, token, after, lineage, name: None });
    }

    fn token(&self, who: usize) -> Token {
        Token(self.people[who].number * PEOPLE_MAX + who as u64)
    }

    fn go_on(&mut self, who: usize, told: Option<&Told>, out: &mut Outputs) {
        let person = &mut self.people[who];
        person.number += 1;
        let next = (person.next)(told);
        person.asks = next.as_ref().map(|(_, word)| word.clone());
        if let Some((pause_ms, _)) = next {
            self.arm(out, who, self.token(who), Duration::from_millis(pause_ms));
        }
    }

    fn ask(&mut self, at: Moment, who: usize, out: &mut Outputs) {
        let from = self.actor(who);
        let person = &mut self.people[who];
        let Some(word) = person.asks.clone() else { return };
        (person.asked_ms, person.is_open) = (at.now.0 / 1_000_000, true);
        if self.down.contains(&person.node) {
            return self.hear(at, who, Err(CUT), out);
        }
        let (is_last, patience) = (word.0 == "bye", person.patience);
        out.list.push(Self::say(at, from, person, &word));
        if is_last {
            // `bye` gets no response.
            return self.hear(at, who, Err(0), out);
        }
        self.arm(out, who, self.token(who), patience);
    }

    fn say(at: Moment, from: ActorId, person: &Person, word: &Word) -> Output {
        let mut body = Vec::new();
        word.encode(&mut body);
        let message = Outgoing {
            to: ActorId(u32::try_from(person.node).unwrap()),
            msg_id: Some(person.number),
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

    fn hear(&mut self, at: Moment, who: usize, answer: Result<Word, u64>, out: &mut Outputs) {
        let person = &mut self.people[who];
        person.is_open = false;
        let node = person.node;
        if answer.is_err() {
            person.node = (person.node + 1) % self.nodes;
        }
        let Some(asked) = person.asks.take() else { return };
        let (asked_ms, told_ms) = (person.asked_ms, at.now.0 / 1_000_000);
        let told = Told { who: Some(who), node, asked, asked_ms, told_ms, answer };
        self.told.lock().unwrap().push(told.clone());
        self.go_on(who, Some(&told), out);
    }
}

impl Host for Crowd {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Begin => {
                for who in 0..self.people.len() {
                    let (actor, name) = (self.actor(who), format!("c{who}").into());
                    out.list.push(Output::Open { actor, name });
                }
                out.list.push(Output::Phase(Phase::Main));
                self.arm(out, 0, HEAL, self.main);
                self.arm(out, 0, END, self.main + self.calm);
                (0..self.people.len()).for_each(|who| self.go_on(who, None, out));
            }
            HostInput::Timer { token: HEAL, .. } => out.list.push(Output::Phase(Phase::Heal)),
            HostInput::Timer { token: END, .. } => {
                out.list.extend([Output::Phase(Phase::Final), Output::Done]);
            }
            HostInput::Timer { token, .. } => {
                let who = usize::try_from(token.0 % PEOPLE_MAX).unwrap();
                match (token == self.token(who), self.people[who].is_open) {
                    (true, false) => self.ask(at, who, out),
                    (true, true) => {
                        let bye = word("bye", &[]);
                        out.list.push(Self::say(at, self.actor(who), &self.people[who], &bye));
                        self.hear(at, who, Err(CUT), out);
                    }
                    _ => out.stale = true,
                }
            }
            HostInput::Message { to, envelope, name, .. } => {
                let who = usize::try_from(to.0 - self.first.0).unwrap();
                let person = &self.people[who];
                if person.is_open && envelope.in_reply_to == Some(person.number) {
                    let answer = match name {
                        "error" => Err(scan_error(&envelope.body).code),
                        _ => Ok(Word::decode(name, envelope.form, &envelope.body).unwrap()),
                    };
                    self.hear(at, who, answer, out);
                }
            }
            HostInput::Notice { node, notice: Notice::Started } => {
                self.down.remove(&node.index());
            }
            // All connections to the node break.
            HostInput::Notice { node, notice: Notice::Killed | Notice::Exited } => {
                self.down.insert(node.index());
                let (now_ms, node) = (at.now.0 / 1_000_000, node.index());
                let (asked, answer) = (word("", &[]), Err(CUT));
                let (asked_ms, told_ms) = (now_ms, now_ms);
                let dead = Told { who: None, node, asked, asked_ms, told_ms, answer };
                self.told.lock().unwrap().push(dead);
                for who in 0..self.people.len() {
                    let person = &self.people[who];
                    if person.is_open && person.node == node {
                        self.hear(at, who, Err(CUT), out);
                    }
                }
            }
            HostInput::Notice { .. } | HostInput::Synced { .. } => {}
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: Life, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}
