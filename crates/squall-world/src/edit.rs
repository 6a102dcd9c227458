//! Plan edits, which change the fate of individual messages.
//!
//! A message is identified by its link, its name and its count on that link, as in "the third
//! `append` from n1 to n2". This still identifies the same message when the run is changed
//! elsewhere.

use serde::{Deserialize, Serialize};

use crate::plan::check_actor_name;

/// A change to one message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Edit {
    /// The message is dropped when it is sent.
    Drop(MessageSelector),
    /// The message is delayed.
    Delay(MessageDelay),
    /// From the given time, the message is held until an edit delivers it or the cluster heals.
    Hold(TimedMessageRef),
    /// The message is delivered at the given time, either early or after being held.
    Deliver(TimedMessageRef),
    /// The message is sent again at the given time, with the same latency as the original.
    Repeat(TimedMessageRef),
    /// The message is dropped at the given time.
    Lose(TimedMessageRef),
}

/// An in-flight message, and the time at which an edit applies to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimedMessageRef {
    /// The sender; see [`MessageSelector`].
    pub from: String,
    /// The recipient; see [`MessageSelector`].
    pub to: String,
    /// The message name; see [`MessageSelector`].
    pub name: String,
    /// The message's count on its link; see [`MessageSelector`].
    pub k: u64,
    /// The time of the edit, in µs after the start of the main phase. The edit has no effect if the
    /// message is not in flight at that time.
    pub at_us: u64,
}

/// A reference to one message in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageSelector {
    /// The sender.
    pub from: String,
    /// The recipient.
    pub to: String,
    /// The message name.
    pub name: String,
    /// The number of earlier messages with the same name, sender and recipient. This is `link` in
    /// the trace.
    pub k: u64,
}

/// A reference to one message in a run, and its extra delay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MessageDelay {
    /// The sender; see [`MessageSelector`].
    pub from: String,
    /// The recipient; see [`MessageSelector`].
    pub to: String,
    /// The message name; see [`MessageSelector`].
    pub name: String,
    /// The message's count on its link; see [`MessageSelector`].
    pub k: u64,
    /// The extra delay in µs.
    pub by_us: u64,
    /// Whether the sender's later messages to nodes and services wait for this one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocks: bool,
}

/// A message as it leaves its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OutgoingMessage<'a> {
    pub(crate) from: &'a str,
    pub(crate) to: &'a str,
    pub(crate) name: &'a str,
    pub(crate) link_sequence: u64,
}

impl Edit {
    /// Returns `true` if this edit refers to `message`.
    pub(crate) fn applies_to(&self, message: OutgoingMessage<'_>) -> bool {
        self.target_message() == message
    }

    /// Checks that the message's sender and recipient can exist.
    pub(crate) fn check(&self, nodes: &[String]) -> Result<(), String> {
        let OutgoingMessage { from, to, .. } = self.target_message();
        check_actor_name(from, nodes)?;
        check_actor_name(to, nodes)
    }

    /// Returns the time at which the edit applies to an in-flight message, in µs after the start of
    /// the main phase.
    pub(crate) const fn at_us(&self) -> Option<u64> {
        match self {
            Self::Drop(_) | Self::Delay(_) => None,
            Self::Hold(it) | Self::Deliver(it) | Self::Repeat(it) | Self::Lose(it) => {
                Some(it.at_us)
            }
        }
    }

    fn target_message(&self) -> OutgoingMessage<'_> {
        let (Self::Drop(MessageSelector { from, to, name, k })
        | Self::Delay(MessageDelay { from, to, name, k, .. })
        | Self::Hold(TimedMessageRef { from, to, name, k, at_us: _ })
        | Self::Deliver(TimedMessageRef { from, to, name, k, at_us: _ })
        | Self::Repeat(TimedMessageRef { from, to, name, k, at_us: _ })
        | Self::Lose(TimedMessageRef { from, to, name, k, at_us: _ })) = self;
        OutgoingMessage { from, to, name, link_sequence: *k }
    }
}
