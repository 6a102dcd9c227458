//! A member: `squall-replica` with the keys and values, and the times of a local network.

use squall_replica::{Options, Replicated, Service};

use crate::state::Kv;

/// The node.
pub type Node = Replicated<Kv>;

/// A node of a group whose members answer each other within a few ms. `recovers`: the disk that it
/// had is lost.
#[must_use]
pub const fn node(recovers: bool) -> Node {
    with_options(Options::local(recovers)).stale_only_when_cut_off()
}

/// The node, whatever its clients speak: `squall run raft-kv` runs it on sockets and files, and
/// `squall test -w lin-kv --impl raft` in a simulated cluster.
#[must_use]
pub const fn with_options<S: Service>(options: Options) -> Replicated<S> {
    Replicated::new(options)
}
