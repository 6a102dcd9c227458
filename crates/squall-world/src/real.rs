//! Runs whose nodes are real servers, connected by a network that the World does not carry.

use crate::faults::Act;
use crate::{Phase, Plan};

/// The knob that describes the real servers of a plan.
pub const CLUSTER: &str = "cluster";
/// The mark that counts the packets between real servers.
pub const PACKETS: &str = "packets between nodes";
/// The mark that counts the packets that faults dropped, delayed or duplicated.
pub const AFFECTED: &str = "packets affected by faults";
/// The finding code for traffic that no fault could affect.
pub const BYPASS: &str = "SQ17";

/// Maximum length of a host name.
const NAME_BYTES_MAX: usize = 63;

/// The network between real servers; see [`World::attach`](crate::World::attach).
pub trait RealNetwork {
    /// Starts a partition or a disturbance.
    fn begin(&mut self, fault: u64, act: &Act);

    /// Ends a partition or a disturbance, and returns whether it affected any traffic.
    fn end(&mut self, fault: u64) -> bool;

    /// Announces a phase of the run.
    fn enter(&mut self, phase: Phase);

    /// Closes the connections of a client that has stopped.
    fn disconnect(&mut self, client: &str);
}

impl Plan {
    /// Returns whether the nodes are real servers.
    #[must_use]
    pub fn has_servers(&self) -> bool {
        self.knobs.contains_key(CLUSTER)
    }

    /// Returns whether clients send requests to this node. Some real servers have no client port.
    #[must_use]
    pub fn is_target(&self, node: &str) -> bool {
        let targets = self.knobs.get(CLUSTER).and_then(|cluster| cluster["targets"].as_array());
        targets.is_none_or(|targets| targets.iter().any(|target| target == node))
    }

    /// Returns whether the clients pass on a request type (knob `functions`) or an optional field
    /// (knob `fields`). They pass on all unless the knob lists some.
    #[must_use]
    pub fn passes_on(&self, knob: &str, name: &str) -> bool {
        self.text_knob(knob).is_none_or(|list| list.split(',').any(|listed| listed == name))
    }
}

/// Checks the name of a real server, which is also its host name.
///
/// # Errors
/// Returns a message that explains why the name is invalid.
pub fn check_server_name(name: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let starts_well = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !starts_well || name.len() > NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        return Err(format!(
            "a node cannot be called {name:?}: a host name has at most {NAME_BYTES_MAX} letters, \
             digits, dots, dashes and underscores"
        ));
    }
    // Other names that begin with c are reserved only in the JSON protocol.
    match name.strip_prefix('c') {
        Some(rest) if rest.parse::<u64>().is_err() => Ok(()),
        _ => crate::check_node_name(name),
    }
}
