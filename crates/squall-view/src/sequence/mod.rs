//! The story of a violation: the few requests, faults, messages and changes that led to it.
//!
//! ```text
//! trace → events → exchanges (messages, folded and ranked) → steps
//! ```
//!
//! Only causal ancestors of the violation appear, besides lost messages about its operations and
//! the messages that the plan edits. Every step has the position of its trace line, and a message
//! that of its send, so no effect precedes its cause.

mod difference;
mod events;
mod exchanges;
mod fields;
mod inputs;
mod logs;
mod recorded;
mod servers;
mod state;
mod steps;
mod supplement;

use std::io::BufRead;

use serde::{Deserialize, Serialize};

pub use self::difference::MessageDifference;
use self::events::Events;
pub use self::recorded::{FaultSpan, describe_fields};
pub use self::servers::find_requests;

/// The events that lead to a violation, in order.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct EventSequence {
    /// The events.
    pub steps: Vec<SequenceStep>,
    /// The number of messages and other events that are left out.
    pub omitted: usize,
    /// The number of replays that tested whether the violation needs a message.
    #[serde(default)]
    pub replays: usize,
    /// Whether the violation consists of two claims that contradict each other.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_disagreement: bool,
    /// The clients and nodes of its sequence diagram. Only a story of simulated servers has one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lanes: Vec<String>,
    /// Why the story has no lines of code, or lacks the start of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<String>,
    /// The arguments of `squall debug` for the best first question, if the run was recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub question: Vec<String>,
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
    /// The request or the connection that a call between servers belongs to, if that matters.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub context: String,
    /// The messages without which the run passes: this step's, and any that repeat them. It is
    /// empty unless a replay has shown that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed: Vec<MessageKey>,
    /// The number of these messages in reports, from 1. Steps with the same messages share it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<usize>,
    /// The input with which a node takes this step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input: Option<StepInput>,
    /// The lines of the program that matter in this step, if the run was recorded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub code: Vec<StepLine>,
}

/// A message that a node handles. It may come from the `timer` service.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct StepInput {
    /// The node.
    pub node: String,
    /// The number of the `recv` line in the trace.
    pub event: u64,
}

/// A line of a program, as it ran in a step.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct StepLine {
    /// The path, relative to the program's directory.
    pub file: String,
    /// The line's number.
    pub line: u32,
    /// The statement.
    pub code: String,
    /// The statement's assignments, sent messages or condition result.
    pub effect: String,
}

/// The kinds of steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum StepKind {
    /// A message like an earlier one. Only stories from older versions have it.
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
    /// A change to a node's state.
    State,
    /// A file operation.
    Disk,
}

/// Identifies a message, also in a run with other messages dropped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[non_exhaustive]
pub struct MessageKey {
    /// The sender.
    pub from: String,
    /// The recipient.
    pub to: String,
    /// The message's name.
    pub name: String,
    /// The number of earlier messages with this sender, recipient and name.
    pub link: u64,
    /// Whether it is a copy of that message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copy: bool,
}

impl EventSequence {
    /// Summarizes a trace up to `until_ns`, or up to the first failed assertion or crash if that is
    /// `None`. `proof` holds the history indexes of the counterexample. Lines that cannot be parsed
    /// are skipped.
    #[must_use]
    pub fn from_trace(trace: impl BufRead, until_ns: Option<u64>, proof: &[u64]) -> Self {
        Self::from_replays((trace, None), until_ns, proof, &mut |_| None)
    }

    /// Like [`EventSequence::from_trace`], but asks whether the run passes without some messages,
    /// starting with the most promising ones, until `passes_without` returns `None`. It also
    /// favors messages of a form that `calm_trace`, the same run without faults, does not have.
    #[must_use]
    pub fn from_replays(
        (mut trace, calm_trace): (impl BufRead, Option<&[u8]>),
        until_ns: Option<u64>,
        proof: &[u64],
        passes_without: &mut dyn FnMut(&[MessageKey]) -> Option<bool>,
    ) -> Self {
        let events = Events::read(&mut trace, until_ns, proof);
        let calm = calm_trace.map(|mut it| Events::read(&mut it, Some(u64::MAX), &[]));
        let normal = calm.as_ref().map(exchanges::all_features);
        let mut exchanges = exchanges::collect(&events, normal.as_ref());
        let replays = exchanges::test(&mut exchanges, passes_without);
        Self { replays, ..steps::select(&events, exchanges) }
    }

    /// Returns the steps that the violation needs.
    pub fn needed_steps(&self) -> impl Iterator<Item = &SequenceStep> {
        self.steps.iter().filter(|step| !step.needed.is_empty())
    }
}
