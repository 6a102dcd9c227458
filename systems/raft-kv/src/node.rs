//! A member: `squall-replica` with the key-value state machine and timeouts for a local network.

use squall_node::Launcher;
use squall_replica::{Options, Replicated, Service};

use crate::state::Kv;

/// The replicated key-value node.
pub type Node = Replicated<Kv>;

/// Creates a node for a group with round-trip times of a few milliseconds. `recovers` indicates
/// that the member has lost its disk.
#[must_use]
pub const fn node(recovers: bool) -> Node {
    with_options(Options::local(recovers)).stale_only_when_cut_off()
}

/// Creates the node for any client protocol. `squall run raft-kv` runs it on real sockets and
/// files, and `squall test -w lin-kv --impl raft` runs it in a simulated cluster.
#[must_use]
pub const fn with_options<S: Service>(options: Options) -> Replicated<S> {
    Replicated::new(options)
}

/// Returns the production node for the simulator.
#[must_use]
pub fn launcher(options: Options) -> Launcher {
    Launcher::cloneable(move || Node::new(options.clone()).stale_only_when_cut_off())
}
