//! Drain mode, in which a work queue refuses new jobs. As in beanstalkd, `SIGUSR1` starts it, and
//! it lasts until the process exits.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};

use crate::platform;

static IS_REQUESTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Makes `SIGUSR1` start drain mode, rather than end this process.
///
/// # Errors
/// Fails if the operating system rejects the handler.
pub fn install_handler() -> io::Result<()> {
    platform::set_on_drain_signal(Arc::clone(&IS_REQUESTED))
}

/// Starts drain mode, as `SIGUSR1` does.
pub fn request() {
    IS_REQUESTED.store(true, Ordering::SeqCst);
}

/// Returns whether this process is in drain mode.
pub fn is_requested() -> bool {
    IS_REQUESTED.load(Ordering::SeqCst)
}
