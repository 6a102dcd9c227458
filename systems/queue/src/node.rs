//! A member of a replicated queue, independent of the client protocol.

use squall_replica::{Options, Replicated, Service};

use crate::Queue;

/// Creates the node that `squall run queue` runs on real sockets and files, and `squall test -w
/// queue` runs in a simulated cluster.
#[must_use]
pub const fn node<S: Service<State = Queue>>(options: Options) -> Replicated<S> {
    Replicated::new(options)
}
