//! A member of a replicated queue, independent of the client protocol.

use squall_node::Launcher;
use squall_replica::{Options, Replicated, Service};

use crate::Queue;
use crate::service::QueueService;

/// Creates the node that `squall run queue` runs on real sockets and files, and `squall test -w
/// queue` runs in a simulated cluster.
#[must_use]
pub const fn node<S: Service<State = Queue>>(options: Options) -> Replicated<S> {
    Replicated::new(options)
}

/// Returns the production node for the simulator, starting from the state that `initial` creates.
#[must_use]
pub fn launcher(options: Options, initial: fn() -> Queue) -> Launcher {
    Launcher::cloneable(move || {
        Replicated::<QueueService>::new(options.clone()).with_initial_state(initial)
    })
}
