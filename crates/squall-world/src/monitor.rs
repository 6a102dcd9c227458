//! Invariants that are checked from outside the nodes, against the messages that they exchange.

use std::sync::OnceLock;

use serde_json::Value;

use crate::{Finding, Plan};

/// The code of the finding about a violated invariant. Its `raw` text is the invariant, and its
/// `help` is the hint.
pub const BROKEN_RULE: &str = "rule";

/// Sends a request to a node, and returns its immediate response. Returns `None` if there is none,
/// or if the node is down or paused, or runs in real time.
pub type Probe<'a> = &'a mut dyn FnMut(&str, Value) -> Option<Value>;

/// Creates the monitor for the invariants with this name.
pub type MonitorFactory = fn(&str, &Plan) -> Result<Box<dyn Monitor>, String>;

static FACTORY: OnceLock<MonitorFactory> = OnceLock::new();

/// An event in a run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MonitorEvent {
    /// A node has sent this message, which has `src`, `dest` and `body`.
    Send(Value),
    /// A node has received this message.
    Receive(Value),
    /// The node with this name was killed.
    Kill(String),
    /// The faults are over, the nodes have had time to recover, and the clients have finished.
    End,
}

/// The checker of a run's invariants.
pub trait Monitor {
    /// Returns a finding if the event violates an invariant. No events follow a finding.
    fn observe(&mut self, time_ns: u64, event: &MonitorEvent, probe: Probe<'_>) -> Option<Finding>;
}

/// Registers the source of invariants. Only the first call has an effect.
pub fn set_factory(factory: MonitorFactory) {
    FACTORY.get_or_init(|| factory);
}

/// Returns the monitor of a plan, if it has invariants.
///
/// # Errors
/// If the invariants are unknown or invalid.
pub fn create(plan: &Plan) -> Result<Option<Box<dyn Monitor>>, String> {
    let Some(name) = plan.knobs.checks.invariants.as_deref() else { return Ok(None) };
    let factory = FACTORY.get().ok_or("only the squall binary has the invariants of lessons")?;
    factory(name, plan).map(Some)
}

impl Finding {
    /// Returns whether this is a failed assertion in a node, or a violated invariant.
    #[must_use]
    pub fn is_assertion(&self) -> bool {
        self.code == "always" || self.code == BROKEN_RULE
    }
}
