//! Requests that processes have refused each other because of a mistake: a type without a handler,
//! a field that is missing, a handler that failed. And those that nobody ever answers, so that they
//! are sent again and again. Clients never see any of this.
//!
//! Other errors belong to the protocol that the nodes have among themselves.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use squall_history::shorten;
use squall_history::trace::Role;
use squall_node::{ActorId, code};

use super::World;
use crate::host::{Finding, Spoken};

/// Maximum requests that wait for an answer; beyond it, those of the first nodes are forgotten.
const OPEN_MAX: usize = 50_000;
/// Maximum types of requests that are counted.
const TYPES_MAX: usize = 1_000;
/// Maximum bytes that are kept of a request, and characters of the text of an error.
const SHOWN_MAX: usize = 200;
/// Requests of one type that are sent again although none was ever answered; beyond it, no message
/// was lost by chance.
const AGAIN_MAX: u64 = 20;
/// Nodes that are named; more are counted.
const NAMED_MAX: usize = 3;

/// What nodes ask each other, and how it is answered.
#[derive(Clone, Debug, Default)]
pub(super) struct Requests {
    /// By who asks, who is asked, and the id.
    open: BTreeMap<(ActorId, ActorId, u64), Request>,
    /// By the type of the request.
    types: BTreeMap<String, Answers>,
}

#[derive(Clone, Debug)]
struct Request {
    name: String,
    /// The beginning of the body.
    shown: Vec<u8>,
}

/// How the requests of one type were answered.
#[derive(Clone, Debug, Default)]
struct Answers {
    /// Nodes that have served one.
    served_by: BTreeSet<ActorId>,
    refused_by: BTreeSet<ActorId>,
    /// Who had asked for what was refused.
    refused_to: BTreeSet<ActorId>,
    refused_count: u64,
    /// The first refusal, with its request.
    first: Option<(Error, Vec<u8>)>,
    /// How many were sent again, because the first one had no answer.
    again_count: u64,
    /// The first of them.
    again: Vec<u8>,
    /// Who did not answer these.
    silent: BTreeSet<ActorId>,
}

/// The body of an error.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Error {
    code: u64,
    text: String,
}

impl Error {
    const fn is_a_mistake(&self) -> bool {
        matches!(self.code, code::NOT_SUPPORTED | code::MALFORMED_REQUEST | code::CRASH)
    }
}

impl Requests {
    fn hear(&mut self, spoken: &Spoken, from: ActorId, to: ActorId) {
        if let Some(id) = spoken.in_reply_to {
            if let Some(request) = self.open.remove(&(to, from, id)) {
                self.answer(request, spoken, from, to);
            }
        } else if let Some(id) = spoken.msg_id {
            let shown = spoken.body[..spoken.body.len().min(SHOWN_MAX)].to_vec();
            let request = Request { name: spoken.name.clone(), shown };
            if let Some(before) = self.open.insert((from, to, id), request)
                && before.name == spoken.name
            {
                self.repeat(before, to);
            }
            if self.open.len() > OPEN_MAX {
                self.open.pop_first();
            }
        }
    }

    fn repeat(&mut self, request: Request, to: ActorId) {
        if self.is_counted(&request.name) {
            let answers = self.types.entry(request.name).or_default();
            answers.again_count += 1;
            answers.silent.insert(to);
            if answers.again_count == 1 {
                answers.again = request.shown;
            }
        }
    }

    fn is_counted(&self, name: &str) -> bool {
        self.types.len() < TYPES_MAX || self.types.contains_key(name)
    }

    fn answer(&mut self, request: Request, spoken: &Spoken, from: ActorId, to: ActorId) {
        if !self.is_counted(&request.name) {
            return;
        }
        let is_error = spoken.name == "error";
        let error = is_error.then(|| serde_json::from_slice(&spoken.body).unwrap_or_default());
        let answers = self.types.entry(request.name).or_default();
        match error.filter(Error::is_a_mistake) {
            None => drop(answers.served_by.insert(from)),
            Some(error) => {
                answers.refused_by.insert(from);
                answers.refused_to.insert(to);
                answers.refused_count += 1;
                answers.first.get_or_insert((error, request.shown));
            }
        }
    }
}

impl World {
    /// A process has sent a message to somebody else.
    pub(super) fn hear_request(&mut self, spoken: &Spoken, from: ActorId, to: ActorId) {
        let is_node = |id: ActorId| self.actors[id.index()].role == Role::Node;
        if from != to && is_node(from) && is_node(to) {
            self.requests.hear(spoken, from, to);
        }
    }

    /// The end of the run: a finding for each type of requests that nodes have refused each other,
    /// or never answered.
    pub(super) fn tell_refused(&mut self) {
        for (name, answers) in std::mem::take(&mut self.requests.types) {
            self.tell_unanswered(&name, &answers);
            let Some((error, request)) = &answers.first else { continue };
            let Some(&node) = answers.refused_by.first() else { continue };
            let finding = Finding {
                code: "SQ14",
                node: self.name(node).to_owned(),
                line_no: None,
                column: None,
                raw: format!("request {}", String::from_utf8_lossy(request)),
                what: self.what_was_refused(&name, &answers, error),
                help: help(&name, error),
            };
            self.find(node, finding, None);
        }
    }

    fn tell_unanswered(&mut self, name: &str, answers: &Answers) {
        let Answers { served_by, refused_by, again_count, again, silent, .. } = answers;
        let Some(&node) = silent.first().filter(|_| *again_count > AGAIN_MAX) else { return };
        if !served_by.is_empty() || !refused_by.is_empty() {
            return;
        }
        let finding = Finding {
            code: "SQ16",
            node: self.name(node).to_owned(),
            line_no: None,
            column: None,
            raw: format!("request {}", String::from_utf8_lossy(again)),
            what: format!(
                "{} never answered {name}, so it was sent again {again_count} times",
                self.list(silent)
            ),
            help: format!("reply with {name}_ok in its handler; its sender repeats it until then"),
        };
        self.find(node, finding, None);
    }

    /// `n1 refused every gossip from n0: missing field "value" (node.py, line 36)`
    fn what_was_refused(&self, name: &str, answers: &Answers, error: &Error) -> String {
        let Answers { refused_by, refused_to, .. } = answers;
        let by = self.list(refused_by);
        let are_the_same = refused_by.len() > 1 && refused_by == refused_to;
        let to = if are_the_same { "each other".to_owned() } else { self.list(refused_to) };
        let what = if refused_by.is_disjoint(&answers.served_by) {
            format!("every {name}")
        } else {
            format!("{} of the requests {name}", answers.refused_count)
        };
        let text = match (&*error.text, error.code) {
            ("", code) => format!("error {code}"),
            (text, _) => shorten(text.to_owned(), SHOWN_MAX),
        };
        format!("{by} refused {what} from {to}: {text}")
    }

    /// `n0, n1 and n2`, or `n0, n1, n2 and 22 others`.
    fn list(&self, nodes: &BTreeSet<ActorId>) -> String {
        let mut names: Vec<String> =
            nodes.iter().take(NAMED_MAX).map(|id| self.name(*id).to_owned()).collect();
        match nodes.len() - names.len() {
            0 => {}
            1 => names.extend(nodes.last().map(|id| self.name(*id).to_owned())),
            others => names.push(format!("{others} others")),
        }
        match names.split_last() {
            Some((last, others)) if !others.is_empty() => {
                format!("{} and {last}", others.join(", "))
            }
            _ => names.concat(),
        }
    }
}

fn help(name: &str, error: &Error) -> String {
    match error.code {
        code::NOT_SUPPORTED => format!("add a handler for {name}"),
        code::MALFORMED_REQUEST => {
            format!("compare the fields that the handler of {name} reads with this request")
        }
        _ => format!("correct the handler of {name}: the text says where it failed"),
    }
}
