//! Explains the wait for a first build, in a line that also reaches a pipe.

use std::sync::Once;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::Duration;

use squall_terminal::out::print_stderr;

/// A build with a filled cache takes less than this.
const DELAY: Duration = Duration::from_secs(4);

/// Prints a notice if it is not dropped soon, unless this process has already printed one.
#[derive(Debug)]
#[must_use]
pub struct BuildNotice {
    _is_building: Sender<()>,
}

impl BuildNotice {
    /// Marks the start of a build.
    pub fn start() -> Self {
        static PRINTED: Once = Once::new();
        let (sender, receiver) = channel();
        let wait = move || {
            if receiver.recv_timeout(DELAY) == Err(RecvTimeoutError::Timeout) {
                PRINTED.call_once(|| {
                    print_stderr("squall: compiling; the first build is the slowest");
                });
            }
        };
        // Without a thread, the build merely has no notice.
        thread::Builder::new().spawn(wait).ok();
        Self { _is_building: sender }
    }
}
