//! Tells the other members that this one is alive while its event loop is in a long turn.
//!
//! Applying a command or encoding replies can take longer than an election timeout. While the loop
//! works for the node or for clients, it therefore lends its links to a thread, which reports on
//! them that the member is busy. It does so only while the loop is computing: a member that is
//! blocked or frozen stays silent.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration as StdDuration;
use std::{io, mem, thread};

use squall_node::clock::Hybrid;
use squall_node::liveness::Liveness;
use squall_node::{Duration, Instant};

use super::Runtime;
use crate::frame;
use crate::links::Link;
use crate::os::ThreadProbe;

/// The body of a heartbeat from a busy member. Earlier versions ignore it.
pub(super) const BUSY: &[u8] = b"\"busy\"";
/// The interval between checks. A turn that lasts from one to the next is long.
const INTERVAL: Duration = Duration::from_millis(50);
/// After this many checks in one turn, or 10 s, the member counts as stuck and may be replaced.
const CHECKS_MAX: u32 = 200;

#[derive(Debug)]
pub(super) struct Keepalive {
    shared: Arc<Mutex<Shared>>,
    /// The thread ends when this is dropped.
    _running: mpsc::Sender<()>,
}

#[derive(Debug, Default)]
struct Shared {
    /// Empty while the event loop has the links.
    links: Vec<Option<Link>>,
    stamp: Hybrid,
    /// The number of checks since the current turn began.
    checks: u32,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Keepalive {
    /// Starts to watch the calling thread.
    pub(super) fn start() -> io::Result<Self> {
        let (running, stopped) = mpsc::channel();
        let keepalive = Self { shared: Arc::default(), _running: running };

        let shared = Arc::clone(&keepalive.shared);
        let mut probe = ThreadProbe::for_current_thread();
        let interval = StdDuration::from_nanos(INTERVAL.0);
        thread::Builder::new().name("keepalive".to_owned()).spawn(move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                lock(&shared).check(&mut probe);
            }
        })?;
        Ok(keepalive)
    }

    pub(super) fn begin_turn(&self) {
        lock(&self.shared).checks = 0;
    }
}

impl Shared {
    fn check(&mut self, probe: &mut ThreadProbe) {
        self.checks = self.checks.saturating_add(1);
        let is_long = (2..=CHECKS_MAX).contains(&self.checks);
        if self.links.is_empty() || !is_long || !probe.is_computing() {
            return;
        }

        for link in self.links.iter_mut().flatten() {
            link.send_control_message(frame::HEARTBEAT, BUSY, self.stamp);
            // The event loop notices a broken connection by itself.
            link.write().ok();
        }
    }
}

impl Runtime<'_> {
    /// Runs a step that may be slow, during which `self` has no links. Calls may be nested.
    pub(super) fn with_keepalive(&mut self, step: impl FnOnce(&mut Self)) {
        let is_needed = self.peers.links.len() > 1;
        if is_needed {
            self.swap_links();
        }
        step(self);
        if is_needed {
            self.swap_links();
        }
    }

    fn swap_links(&mut self) {
        let mut shared = lock(&self.peers.keepalive.shared);
        mem::swap(&mut shared.links, &mut self.peers.links);
        shared.stamp = self.time.clock;
    }

    /// Tells the node if this member has been busy since `checked_at`, so that it does not mistake
    /// the others for silent.
    pub(super) fn report_own_delay(&mut self, checked_at: &mut Instant) {
        let now = self.now();
        if now.since(*checked_at) > INTERVAL.saturating_mul(2) {
            *checked_at = now;
            self.report_liveness(Liveness::UnreadSince(self.time.turn_started_at));
        }
    }

    pub(super) fn report_liveness(&mut self, mut report: Liveness) {
        self.deliver_batch();
        self.handle_control_request(&mut report);
    }
}
