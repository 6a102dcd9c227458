//! A run as a short sequence of requests, faults, messages and log lines.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use squall_history::trace::{Header, Kind, Line, Role};

use crate::format_targets;

/// Maximum number of steps. The least informative are omitted first.
const STEPS_MAX: usize = 40;
/// Maximum number of steps about other requests that take precedence over messages.
const UNRELATED_STEPS_MAX: usize = 12;
/// With more steps about other requests than this, the last few are arbitrary, so all are omitted.
const UNRELATED_STEPS_CUTOFF: usize = 200;
/// The fields that tell a reader nothing. `b64` holds a binary body.
const HIDDEN_FIELDS: [&str; 4] = ["type", "msg_id", "in_reply_to", "b64"];
/// Maximum number of characters in a step's text.
const TEXT_CHARS_MAX: usize = 160;
/// A fault that begins this soon after another of its kind has ended replaces it, in µs.
const REPLACEMENT_US: u64 = 1;

/// The events that lead to a violation, in order.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct EventSequence {
    /// The events.
    pub steps: Vec<SequenceStep>,
    /// The number of messages and other events that are left out.
    pub omitted: usize,
}

/// One event of a [`EventSequence`]. Its texts come from nodes, and are not escaped.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[non_exhaustive]
pub struct SequenceStep {
    /// The time in µs since the start of the run.
    pub t: u64,
    /// The kind of event.
    pub kind: StepKind,
    /// The actors, such as `n1 → n2`.
    pub actors: String,
    /// The description.
    pub text: String,
}

/// The kinds of steps, from the least to the most informative.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum StepKind {
    /// A message like one that is already shown since the last request or fault.
    Similar,
    /// A lost message.
    Lost,
    /// A delivered message.
    Message,
    /// A line of a node's log.
    Log,
    /// A client's request or its result.
    Client,
    /// A fault, or a message that arrives late or twice.
    Fault,
    /// A failed assertion or another problem with a node.
    Finding,
}

struct SentMessage {
    t: u64,
    from: String,
    name: String,
    fields: String,
    is_copy: bool,
}

#[derive(Default)]
struct SequenceBuilder {
    sequence: EventSequence,
    /// The nodes and services, apart from the timer.
    servers: BTreeSet<String>,
    in_flight: BTreeMap<u64, SentMessage>,
    /// The sends that the plan delivers late.
    late_sends: BTreeSet<u64>,
    /// The fields of the last message with each route and name.
    last_fields: BTreeMap<(String, String), String>,
    /// The routes and names that have appeared since the last request or fault.
    seen_routes: BTreeSet<(String, String)>,
    /// The history indexes of the invocations and completions in the counterexample.
    counterexample: BTreeSet<u64>,
    /// The positions of the steps about requests outside the counterexample.
    unrelated_steps: Vec<usize>,
    /// The positions of the heartbeats and retransmissions.
    repeated_steps: Vec<usize>,
    /// Whether only final requests outside the counterexample are in progress.
    is_muted: bool,
}

impl EventSequence {
    /// Summarizes a trace up to `until_ns`, or up to the first failed assertion or crash if that is
    /// `None`. Of the final requests, it shows only those whose history indexes are in `proof`.
    /// Lines that cannot be parsed are skipped.
    #[must_use]
    pub fn from_trace(trace: impl BufRead, until_ns: Option<u64>, proof: &[u64]) -> Self {
        let mut lines = trace.lines().map_while(Result::ok);
        let header = lines.next().and_then(|line| serde_json::from_str::<Header>(&line).ok());
        let actors = header.into_iter().flat_map(|header| header.actors);
        let servers = actors.filter(|it| it.role != Role::Client && it.name != "timer");
        let mut builder = SequenceBuilder {
            counterexample: proof.iter().copied().collect(),
            ..SequenceBuilder::default()
        };
        builder.servers.extend(servers.map(|actor| actor.name));
        let mut until_ns = until_ns;
        for text in lines {
            let Ok(line) = serde_json::from_str::<Line<'_>>(&text) else { continue };
            if until_ns.is_some_and(|until| line.t > until) {
                break;
            }
            if matches!(line.code.as_deref(), Some("always" | "SQ06")) {
                until_ns.get_or_insert(line.t);
            }
            builder.add(&line);
        }
        builder.sequence.shorten(
            &builder.unrelated_steps,
            &builder.repeated_steps,
            !proof.is_empty(),
        )
    }

    fn shorten(mut self, bystanders: &[usize], repeats: &[usize], has_proof: bool) -> Self {
        let early = &bystanders[..bystanders.len().saturating_sub(UNRELATED_STEPS_MAX)];
        let rank = |index: &usize| match early.binary_search(index) {
            Ok(_) => StepKind::Similar,
            Err(_) => self.steps[*index].kind,
        };
        // A few repeats show a node that retries, but many are only noise.
        let is_short = self.steps.len() <= STEPS_MAX / 2;
        let mut dropped: BTreeSet<usize> = repeats.iter().copied().filter(|_| !is_short).collect();
        dropped.extend(
            bystanders.iter().filter(|_| bystanders.len() >= UNRELATED_STEPS_CUTOFF && has_proof),
        );
        let mut order: Vec<usize> =
            (0..self.steps.len()).filter(|it| !dropped.contains(it)).collect();
        order.sort_by_key(|index| (rank(index), *index));
        dropped.extend(&order[..order.len().saturating_sub(STEPS_MAX)]);
        self.omitted += dropped.len();
        let mut indexes = 0..;
        self.steps.retain(|_| indexes.next().is_some_and(|index| !dropped.contains(&index)));
        self
    }
}

impl SequenceBuilder {
    fn add(&mut self, line: &Line<'_>) {
        let (t, actor) = (line.t / 1_000, line.a.to_string());
        let text =
            |part: &Option<std::borrow::Cow<'_, str>>| part.as_deref().unwrap_or("").to_owned();
        match line.k {
            Kind::Send if self.servers.contains(&actor) => {
                if !self.servers.contains(line.to.as_deref().unwrap_or("")) {
                    return;
                }
                let fields = line
                    .text
                    .as_ref()
                    .map_or_else(|| format_fields(line.body), |it| it.to_string());
                let (name, is_copy) = (text(&line.name), line.copy.is_some());
                let sent = SentMessage { t, from: actor, name, fields, is_copy };
                if line.fate.is_some() {
                    self.add_message(t, sent, &text(&line.to), StepKind::Lost);
                } else {
                    self.in_flight.insert(line.e, sent);
                }
            }
            Kind::Recv | Kind::Lost => {
                let Some(sent) = line.of.and_then(|of| self.in_flight.remove(&of)) else { return };
                let is_late =
                    sent.is_copy || line.of.is_some_and(|of| self.late_sends.contains(&of));
                let kind = match line.k {
                    Kind::Lost => StepKind::Lost,
                    _ if is_late => StepKind::Fault,
                    _ => StepKind::Message,
                };
                self.add_message(t, sent, &actor, kind);
            }
            Kind::Note if line.what_is_done.as_deref() == Some("deliver") => {
                self.late_sends.extend(line.of);
            }
            Kind::Note if self.servers.contains(&actor) && actor != "nemesis" => {
                let note = format!("{} {}", text(&line.name), format_fields(line.fields));
                self.push(t, StepKind::Log, actor, &note);
            }
            Kind::Line if line.code.is_some() => {
                self.push(t, StepKind::Finding, actor, &text(&line.text));
            }
            Kind::Line if is_message_echo(&text(&line.text)) => {}
            Kind::Line => self.push(t, StepKind::Log, actor, &text(&line.text)),
            Kind::Op => self.add_operation(t, line),
            Kind::Fault => self.add_fault(t, line),
            Kind::Phase if line.name.as_deref() == Some("final") => {
                self.is_muted = !self.counterexample.is_empty();
            }
            _ => {}
        }
    }

    fn add_message(&mut self, t: u64, sent: SentMessage, to: &str, mut kind: StepKind) {
        if self.is_muted {
            self.sequence.omitted += 1;
            return;
        }
        let arrow = if kind == StepKind::Lost { '↛' } else { '→' };
        let key = (format!("{} {arrow} {to}", sent.from), sent.name.clone());
        let previous = self.last_fields.insert(key.clone(), sent.fields.clone());
        let is_first = self.seen_routes.insert(key.clone());
        let note = match kind {
            StepKind::Fault if sent.is_copy => "a copy of ".to_owned(),
            StepKind::Fault => format!("{} ms late: ", (t - sent.t) / 1_000),
            _ if previous.as_ref() == Some(&sent.fields)
                || (kind == StepKind::Lost && !is_first) =>
            {
                self.repeated_steps.push(self.sequence.steps.len());
                String::new()
            }
            _ => {
                kind = if is_first { kind } else { StepKind::Similar };
                String::new()
            }
        };
        self.push(t, kind, key.0, &format!("{note}{} {}", sent.name, sent.fields));
    }

    fn add_operation(&mut self, t: u64, line: &Line<'_>) {
        let is_proof = line.index.is_some_and(|index| self.counterexample.contains(&index));
        if line.is_final == Some(true) && !self.counterexample.is_empty() {
            if !is_proof {
                self.sequence.omitted += 1;
                return;
            }
            self.is_muted = line.what_is_done.as_deref() != Some("invoke");
        }
        let client = format!("client {}", line.process.unwrap_or(0));
        let (node, f) = (line.to.as_deref().unwrap_or("?"), line.f.as_deref().unwrap_or(""));
        let value = line.value.map(RawValue::get).filter(|it| *it != "null").unwrap_or("");
        let error = line.error.map_or("", |it| it.get().split('"').nth(1).unwrap_or(""));
        let (actors, text) = match line.what_is_done.as_deref() {
            Some("invoke") => (format!("{client} → {node}"), format!("{f} {value}")),
            Some("ok") => (format!("{node} → {client}"), format!("ok: {f} {value}")),
            Some("fail") => (format!("{node} → {client}"), format!("failed: {f} {value} {error}")),
            _ => (client, format!("unknown outcome: {f} {value} {error}")),
        };
        self.seen_routes.clear();
        self.unrelated_steps.extend((!is_proof).then_some(self.sequence.steps.len()));
        self.push(t, StepKind::Client, actors, &text);
    }

    fn add_fault(&mut self, t: u64, line: &Line<'_>) {
        let what = line.what.as_deref().unwrap_or("fault");
        let targets = format_targets(line.targets.map_or("", RawValue::get));
        let steps = &mut self.sequence.steps;
        let just_before = |step: &mut SequenceStep| t - step.t <= REPLACEMENT_US;
        let text = match (line.what_is_done.as_deref() == Some("begin"), what) {
            (true, "kill-between-writes") => {
                let words =
                    line.targets.and_then(|it| serde_json::from_str::<Value>(it.get()).ok());
                match words.and_then(|words| words["after"].as_u64()) {
                    Some(n) => format!("kill {targets} after file operation {n} of this step"),
                    None => format!("kill {targets} after one of its next file operations"),
                }
            }
            (true, _) => {
                steps.pop_if(|it| just_before(it) && it.text == format!("{what} ends"));
                format!("{what} {targets}")
            }
            (false, "kill") => {
                steps.pop_if(|it| just_before(it) && it.text == format!("kill {targets}"));
                let has_lost_power =
                    line.targets.is_some_and(|it| it.get().contains("\"power\":true"));
                format!(
                    "restart {targets}{}",
                    if has_lost_power { " after a power loss" } else { "" }
                )
            }
            (false, "kill-between-writes" | "torn-write") => format!("restart {targets}"),
            (false, _) => format!("{what} ends"),
        };
        self.seen_routes.clear();
        self.push(t, StepKind::Fault, String::new(), &text);
    }

    fn push(&mut self, t: u64, kind: StepKind, actors: String, text: &str) {
        let mut text = text.trim_end().to_owned();
        if let Some((end, _)) = text.char_indices().nth(TEXT_CHARS_MAX) {
            text.replace_range(end.., "…");
        }
        self.sequence.steps.push(SequenceStep { t, kind, actors, text });
    }
}

/// Returns whether a log line only quotes a message. Maelstrom's libraries log every one.
fn is_message_echo(line: &str) -> bool {
    let Some((head, message)) = line.split_once('{') else { return false };
    let has = |field: &str| ["\"", "'"].iter().any(|it| message.contains(&format!("{field}{it}")));
    let verb = head.rsplit(|it: char| !it.is_alphabetic()).find(|word| !word.is_empty());
    let is_transfer = ["received", "recv", "sent", "sending", "send"]
        .iter()
        .any(|it| verb.is_some_and(|verb| verb.eq_ignore_ascii_case(it)));
    let is_complaint = ["err", "fail", "warn", "unexpected", "unknown", "ignor"]
        .iter()
        .any(|it| head.to_lowercase().contains(it));
    has("type") && (is_transfer || (has("src") && has("body") && !is_complaint))
}

/// Formats the fields of a body as `name=value`, in their original order.
fn format_fields(body: Option<&RawValue>) -> String {
    let text = body.map_or("", RawValue::get);
    let Ok(Value::Object(map)) = serde_json::from_str(text) else { return String::new() };
    let mut fields: Vec<_> = map.iter().collect();
    fields.retain(|(name, _)| !HIDDEN_FIELDS.contains(&name.as_str()));
    fields.sort_by_key(|(name, _)| text.find(&format!("\"{name}\"")));
    let field = |(name, value): &(&String, &Value)| format!("{name}={value}").replace('"', "");
    fields.iter().map(field).collect::<Vec<_>>().join(" ")
}
