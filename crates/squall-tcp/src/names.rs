//! The resolver thread. A host name lookup can take seconds, and its result can change when a
//! container restarts.

use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use mio::Waker;

/// Resolves host names one at a time. The thread exits when this value is dropped.
#[derive(Debug)]
pub(crate) struct Names {
    asked: Sender<(usize, String)>,
    found: Receiver<(usize, Option<SocketAddr>)>,
}

impl Names {
    /// Starts the thread, which signals `waker` after each lookup.
    #[allow(clippy::disallowed_methods, reason = "lookups block, so they need their own thread")]
    pub(crate) fn new(waker: Arc<Waker>) -> Self {
        let (asked, todo) = channel::<(usize, String)>();
        let (done, found) = channel();
        thread::spawn(move || {
            for (member, address) in todo {
                if done.send((member, look_up(&address))).is_err() || waker.wake().is_err() {
                    return;
                }
            }
        });
        Self { asked, found }
    }

    /// Requests a lookup of a member's address.
    pub(crate) fn ask(&self, member: usize, address: &str) {
        // Sending fails only if the thread has exited.
        self.asked.send((member, address.to_owned())).ok();
    }

    /// Returns the next completed lookup, if any.
    pub(crate) fn found(&self) -> Option<(usize, Option<SocketAddr>)> {
        self.found.try_recv().ok()
    }
}

/// Resolves `HOST:PORT` to its first socket address.
pub(crate) fn look_up(address: &str) -> Option<SocketAddr> {
    address.to_socket_addrs().ok()?.next()
}
