//! Late deliveries: a message between nodes arrives at a time that the plan chooses.
//!
//! Unlike an [`Edit`](crate::Edit), a late delivery crosses partitions, and can repeat a message
//! long after the original has arrived. Both are possible on any asynchronous network.

use serde::{Deserialize, Serialize};

use crate::plan::TIME_MAX_US;

/// The late delivery of a message, or of a copy of it. The message is identified as in
/// [`MessageSelector`](crate::MessageSelector).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct LateDelivery {
    /// The sender.
    pub from: String,
    /// The recipient.
    pub to: String,
    /// The message name.
    pub name: String,
    /// The number of earlier messages with the same name, sender and recipient.
    pub k: u64,
    /// The time of the delivery, in µs after the start of the main phase.
    pub at_us: u64,
    /// Whether a copy is delivered, so that the original travels as usual.
    #[serde(default)]
    pub copy: bool,
}

impl LateDelivery {
    /// Creates the late delivery of a message or, if `copy` is set, of a copy.
    #[must_use]
    pub fn new(message: crate::MessageSelector, at_us: u64, copy: bool) -> Self {
        let crate::MessageSelector { from, to, name, k } = message;
        Self { from, to, name, k, at_us, copy }
    }

    /// Checks that the delivery fits a plan with these nodes.
    pub(crate) fn check(&self, nodes: &[String]) -> Result<(), String> {
        if let Some(name) = [&self.from, &self.to].iter().find(|name| !nodes.contains(name)) {
            Err(format!("unknown node {name}"))
        } else if self.at_us > TIME_MAX_US {
            Err("at_us is longer than a hundred years".to_owned())
        } else {
            Ok(())
        }
    }
}
