//! Detects whether a program supports virtual time.

use super::{ProcessSpec, platform};

/// How a program reacts to `init` when it is asked to follow the turn protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProbeResult {
    /// It reports a turn before it sends anything to another node or a client.
    Turns,
    /// It reports a turn only after its response.
    LateTurns,
    /// It responds, but reports no turn.
    NoTurns,
    /// It exits, stays silent, or prints something that is not a message.
    NoResponse,
}

impl ProcessSpec {
    /// Starts the program as the first of `nodes`, and afterwards kills it and all its descendants.
    /// [`ProbeResult::LateTurns`] is reliable only if `awaits_late_turn` is set.
    #[must_use]
    pub fn probe_turn_protocol(&self, nodes: &[String], awaits_late_turn: bool) -> ProbeResult {
        platform::probe(self, nodes, awaits_late_turn)
    }
}
