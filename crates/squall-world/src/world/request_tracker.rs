//! Detects requests between node processes that are rejected because of a bug: a type without a
//! handler, a missing field, or a handler that failed. Also detects requests that never get a reply
//! and are retried repeatedly. Clients see neither.
//!
//! Other errors are considered part of the nodes' own protocol.

use serde::Deserialize;
use squall_collections::{SortedMap, SortedSet};
use squall_history::shorten;
use squall_history::trace::Role;
use squall_node::{ActorId, code};

use super::World;
use crate::host::{Finding, PrintedMessage};

/// Maximum number of tracked requests that await a reply. Beyond it, those of the lowest-numbered
/// nodes are evicted.
const OPEN_REQUESTS_MAX: usize = 50_000;
/// Maximum number of request types that are counted.
const TYPES_MAX: usize = 1_000;
/// Maximum number of bytes kept from a request, and of characters kept from an error text.
const EXCERPT_MAX: usize = 200;
/// Maximum number of retries of a request type that has never been answered. More cannot be
/// explained by random message loss.
const RETRIES_MAX: u64 = 20;
/// Maximum number of nodes listed by name. The rest are only counted.
const LISTED_NODES_MAX: usize = 3;

/// The requests between nodes, and statistics on their replies.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestTracker {
    /// Unanswered requests, keyed by sender, recipient and message id.
    open: SortedMap<(ActorId, ActorId, u64), Request>,
    /// Reply statistics, keyed by request type.
    types: SortedMap<String, ReplyStats>,
}

#[derive(Clone, Debug)]
struct Request {
    name: String,
    /// The first bytes of the body.
    body_prefix: Vec<u8>,
}

/// Reply statistics for one request type.
#[derive(Clone, Debug, Default)]
struct ReplyStats {
    /// The nodes that have served a request of this type.
    served_by: SortedSet<ActorId>,
    refused_by: SortedSet<ActorId>,
    /// The nodes whose requests were refused.
    refused_to: SortedSet<ActorId>,
    refused_count: u64,
    /// The first refusal, with its request.
    first_refusal: Option<(ErrorReply, Vec<u8>)>,
    /// The number of retries of requests that got no reply.
    retry_count: u64,
    /// The first request that was retried.
    first_retried: Vec<u8>,
    /// The nodes that failed to reply to the retried requests.
    unresponsive: SortedSet<ActorId>,
}

/// The body of an error.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct ErrorReply {
    code: u64,
    text: String,
}

impl ErrorReply {
    const fn indicates_bug(&self) -> bool {
        matches!(self.code, code::NOT_SUPPORTED | code::MALFORMED_REQUEST | code::CRASH)
    }
}

impl RequestTracker {
    fn track(&mut self, printed: &PrintedMessage, from: ActorId, to: ActorId) {
        if let Some(id) = printed.in_reply_to {
            if let Some(request) = self.open.remove(&(to, from, id)) {
                self.record_reply(request, printed, from, to);
            }
        } else if let Some(id) = printed.msg_id {
            let body_prefix = printed.body[..printed.body.len().min(EXCERPT_MAX)].to_vec();
            let request = Request { name: printed.name.clone(), body_prefix };
            if let Some(before) = self.open.insert((from, to, id), request)
                && before.name == printed.name
            {
                self.record_retry(before, to);
            }
            if self.open.len() > OPEN_REQUESTS_MAX {
                self.open.pop_first();
            }
        }
    }

    fn record_retry(&mut self, request: Request, to: ActorId) {
        if self.can_track(&request.name) {
            let answers = self.types.entry(request.name).or_default();
            answers.retry_count += 1;
            answers.unresponsive.insert(to);
            if answers.retry_count == 1 {
                answers.first_retried = request.body_prefix;
            }
        }
    }

    fn can_track(&self, name: &str) -> bool {
        self.types.len() < TYPES_MAX || self.types.contains_key(name)
    }

    fn record_reply(
        &mut self,
        request: Request,
        printed: &PrintedMessage,
        from: ActorId,
        to: ActorId,
    ) {
        if !self.can_track(&request.name) {
            return;
        }
        let is_error = printed.name == "error";
        let error = is_error.then(|| serde_json::from_slice(&printed.body).unwrap_or_default());
        let answers = self.types.entry(request.name).or_default();
        match error.filter(ErrorReply::indicates_bug) {
            None => drop(answers.served_by.insert(from)),
            Some(error) => {
                answers.refused_by.insert(from);
                answers.refused_to.insert(to);
                answers.refused_count += 1;
                answers.first_refusal.get_or_insert((error, request.body_prefix));
            }
        }
    }
}

impl World {
    /// Tracks a message that a process sent, if it goes from one node to another.
    pub(super) fn track_request(&mut self, printed: &PrintedMessage, from: ActorId, to: ActorId) {
        let is_node = |id: ActorId| self.actors[id.index()].role == Role::Node;
        let is_honest = !self.twins.is_byzantine(from) && !self.twins.is_byzantine(to);
        if from != to && is_node(from) && is_node(to) && is_honest {
            self.requests.track(printed, from, to);
        }
    }

    /// Reports a finding at the end of the run for each request type that nodes refused or never
    /// answered.
    pub(super) fn report_refused_requests(&mut self) {
        for (name, answers) in std::mem::take(&mut self.requests.types) {
            self.report_unanswered_requests(&name, &answers);
            let Some((error, request)) = &answers.first_refusal else { continue };
            let Some(&node) = answers.refused_by.first() else { continue };
            let finding = Finding {
                code: "SQ14",
                node: self.actor_name(node).to_owned(),
                line_no: None,
                column: None,
                raw: format!("request {}", String::from_utf8_lossy(request)),
                what: self.describe_refusal(&name, &answers, error),
                help: refusal_help(&name, error),
            };
            self.record_finding(node, finding, None);
        }
    }

    fn report_unanswered_requests(&mut self, name: &str, answers: &ReplyStats) {
        let ReplyStats { served_by, refused_by, retry_count, first_retried, unresponsive, .. } =
            answers;
        let Some(&node) = unresponsive.first().filter(|_| *retry_count > RETRIES_MAX) else {
            return;
        };
        if !served_by.is_empty() || !refused_by.is_empty() {
            return;
        }
        let finding = Finding {
            code: "SQ16",
            node: self.actor_name(node).to_owned(),
            line_no: None,
            column: None,
            raw: format!("request {}", String::from_utf8_lossy(first_retried)),
            what: format!(
                "{} never answered {name}, so it was retried {retry_count} times",
                self.format_nodes(unresponsive)
            ),
            help: format!(
                "make the handler reply with {name}_ok; the sender retries until it gets a reply"
            ),
        };
        self.record_finding(node, finding, None);
    }

    /// Describes a refusal, as in `n1 refused every gossip from n0: missing field "value" (node.py,
    /// line 36)`.
    fn describe_refusal(&self, name: &str, answers: &ReplyStats, error: &ErrorReply) -> String {
        let ReplyStats { refused_by, refused_to, .. } = answers;
        let by = self.format_nodes(refused_by);
        let are_the_same = refused_by.len() > 1 && refused_by == refused_to;
        let to = if are_the_same { "each other".to_owned() } else { self.format_nodes(refused_to) };
        let what = if refused_by.is_disjoint(&answers.served_by) {
            format!("every {name}")
        } else {
            format!("{} of the {name} requests", answers.refused_count)
        };
        let text = match (&*error.text, error.code) {
            ("", code) => format!("error {code}"),
            (text, _) => shorten(text.to_owned(), EXCERPT_MAX),
        };
        format!("{by} refused {what} from {to}: {text}")
    }

    /// Formats a list of nodes, as in `n0, n1 and n2` or `n0, n1, n2 and 22 others`.
    fn format_nodes(&self, nodes: &SortedSet<ActorId>) -> String {
        let mut names: Vec<String> =
            nodes.iter().take(LISTED_NODES_MAX).map(|id| self.actor_name(*id).to_owned()).collect();
        match nodes.len() - names.len() {
            0 => {}
            1 => names.extend(nodes.last().map(|id| self.actor_name(*id).to_owned())),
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

fn refusal_help(name: &str, error: &ErrorReply) -> String {
    match error.code {
        code::NOT_SUPPORTED => format!("add a handler for {name}"),
        code::MALFORMED_REQUEST => {
            format!("compare the fields that the {name} handler reads with this request")
        }
        _ => format!("fix the {name} handler: the error text shows where it failed"),
    }
}
