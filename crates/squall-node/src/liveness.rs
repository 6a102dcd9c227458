//! Requests with which a real member's runtime keeps its cluster available. They reach the node
//! through [`Node::control`](crate::Node::control), and a node may ignore them.

use alloc::vec::Vec;

use crate::{ActorId, Instant};

/// The field that a node adds to its view while it is still loading its data.
pub const LOADING_FIELD: &str = "loading";

/// A report that affects failure detection or the choice of leaders.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Liveness {
    /// Another member is alive, but silent during a long step.
    Busy(ActorId),
    /// Another member is about to exit.
    Stopping(ActorId),
    /// This member has been busy, and has read no messages since this time.
    UnreadSince(Instant),
    /// Another member could not serve as a leader now. The report is repeated while that lasts.
    Unready(ActorId),
}

/// Asks the node to prepare for a planned stop. The runtime repeats it until the member exits.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Drain {
    /// The other members that are reachable.
    pub reachable: Vec<ActorId>,
    /// The reachable members that are not stopping.
    pub successors: Vec<ActorId>,
    /// The clients whose long polls should end now.
    pub pollers: Vec<ActorId>,
    /// Set by the node while other members still depend on it, as on a leader.
    pub is_handing_over: bool,
    /// Set by the node while it expects to answer further requests, other than blocking ones.
    pub has_requests: bool,
}
