//! Holds: planned delays of single calls between simulated servers.
//!
//! A hold names its call by a *site*, such as `UPDATE wallet`, instead of by a time. So it still
//! applies after shrinking has removed other requests.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::faults::FaultKind;
use crate::variations::Variation;
use crate::{EventPlan, Plan};

/// A delay of one message of a call, and so of all later data in that direction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Hold {
    /// The start of the period in which it applies, in µs since the start of the main phase.
    pub at_us: u64,
    /// The end of that period, at which any held message is released.
    pub until_us: u64,
    /// The longest delay of a message.
    pub for_us: u64,
    /// The callers. If there are none, it applies to all nodes and to drivers.
    pub nodes: Vec<String>,
    /// The site of the call, as in `activity.jsonl`.
    pub call: String,
    /// The number of matching calls that pass first.
    pub after: u64,
    /// Whether it starts again after it has held a call.
    pub repeats: bool,
    /// Whether it delays the request instead of the response.
    pub request: bool,
    /// Whether it stands for a `stall` with a `call`.
    #[serde(skip)]
    pub is_fault: bool,
}

impl Hold {
    /// Returns the hold of a `stall` that names a call.
    #[must_use]
    pub(crate) fn from_event(event: &EventPlan) -> Option<Self> {
        if event.kind != FaultKind::Stall {
            return None;
        }

        let at_us = event.at_us?;
        Some(Self {
            at_us,
            until_us: at_us.saturating_add(event.for_us),
            for_us: event.for_us,
            nodes: Vec::deserialize(event.parameters.get("nodes")?).ok()?,
            call: event.parameters.get("call")?.as_str()?.to_owned(),
            after: event.parameters.get("after").and_then(Value::as_u64).unwrap_or(0),
            repeats: false,
            request: event.parameters.get("request") == Some(&true.into()),
            is_fault: true,
        })
    }
}

impl Plan {
    /// Returns the knob `holds`, if the plan has its variation.
    #[must_use]
    pub fn brief_holds(&self) -> Vec<Hold> {
        if self.variations().contains(&Variation::SlowCalls) {
            self.knobs.servers.holds.clone()
        } else {
            Vec::new()
        }
    }

    /// Returns the brief holds, and those of the faults.
    #[must_use]
    pub fn holds(&self) -> Vec<Hold> {
        let mut holds = self.brief_holds();
        holds.extend(self.events.iter().filter_map(Hold::from_event));
        holds
    }
}
