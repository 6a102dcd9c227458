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
    /// Returns `true` if the program reports the end of each turn, as virtual time requires.
    #[must_use]
    pub fn supports_turn_protocol(&self) -> bool {
        self.probe_turn_protocol(false) == ProbeResult::Turns
    }

    /// Starts the program, and afterwards kills it and all its descendants.
    /// [`ProbeResult::LateTurns`] is reliable only if `awaits_late_turn` is set.
    #[must_use]
    pub fn probe_turn_protocol(&self, awaits_late_turn: bool) -> ProbeResult {
        self.probe_turn_protocol_among(&[], awaits_late_turn)
    }

    /// Like [`Self::probe_turn_protocol`], as the first of `nodes`. A program may need its peers.
    #[must_use]
    pub fn probe_turn_protocol_among(
        &self,
        nodes: &[String],
        awaits_late_turn: bool,
    ) -> ProbeResult {
        platform::probe(self, nodes, awaits_late_turn)
    }
}
