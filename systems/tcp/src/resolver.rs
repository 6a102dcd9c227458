//! The resolver thread. A host name lookup can take seconds, and its result can change when a
//! container restarts.

use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use mio::Waker;

/// Resolves host names one at a time. The thread exits when this value is dropped.
#[derive(Debug)]
pub(crate) struct Resolver {
    requests: Sender<(usize, String)>,
    results: Receiver<(usize, Option<SocketAddr>)>,
}

impl Resolver {
    /// Starts the thread, which signals `waker` after each lookup.
    #[allow(clippy::disallowed_methods, reason = "lookups block, so they need their own thread")]
    pub(crate) fn new(waker: Arc<Waker>) -> Self {
        let (requests, todo) = channel::<(usize, String)>();
        let (done, results) = channel();
        thread::spawn(move || {
            for (member, address) in todo {
                if done.send((member, resolve(&address))).is_err() || waker.wake().is_err() {
                    return;
                }
            }
        });
        Self { requests, results }
    }

    /// Requests a lookup of a member's address.
    pub(crate) fn request_lookup(&self, member: usize, address: &str) {
        // Sending fails only if the thread has exited.
        self.requests.send((member, address.to_owned())).ok();
    }

    /// Returns the next completed lookup, if any.
    pub(crate) fn try_recv(&self) -> Option<(usize, Option<SocketAddr>)> {
        self.results.try_recv().ok()
    }
}

/// Resolves `HOST:PORT` to its first socket address.
pub(crate) fn resolve(address: &str) -> Option<SocketAddr> {
    address.to_socket_addrs().ok()?.next()
}
