//! One back end: its health, its load and its connections.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use squall_cluster::lock;
use squall_cluster::out::print_stderr;

use crate::args::Target;
use crate::upstream::Upstream;

/// A back end is ejected after this many failed requests in a row.
const FAILURES_BEFORE_EJECTION: u32 = 5;
/// The length of the first ejection. It doubles for as long as no request succeeds.
const EJECTION_TIME_MIN: Duration = Duration::from_secs(5);
const EJECTION_TIME_MAX: Duration = Duration::from_secs(30);
/// The minimum time between two messages about failed requests of the same kind.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

/// A back end's identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) target: Target,
    /// The target's name, and the address too if the target has several.
    pub(crate) label: String,
    /// The addresses to try, in order. Empty if the host name does not resolve.
    pub(crate) addresses: Vec<SocketAddr>,
}

#[derive(Debug)]
pub(crate) struct Backend {
    pub(crate) endpoint: Endpoint,
    /// Its identity in consistent hashing, which depends only on its label.
    pub(crate) id: u64,
    pub(crate) is_up: AtomicBool,
    pub(crate) is_draining: AtomicBool,
    pub(crate) is_ejected: AtomicBool,
    pub(crate) in_flight: AtomicU64,
    pub(crate) requests: AtomicU64,
    pub(crate) failures: AtomicU64,
    consecutive_failures: AtomicU32,
    /// When the latest ejection began, and its length.
    ejection: Mutex<Option<(Instant, Duration)>>,
    log: ErrorLog,
    /// Open connections without a request, most recently used last.
    pub(crate) idle: Mutex<Vec<Upstream>>,
}

impl Backend {
    pub(crate) fn new(endpoint: Endpoint) -> Self {
        let (is_draining, is_ejected, in_flight, requests, failures) = Default::default();
        let (consecutive_failures, ejection, log, idle) = Default::default();
        Self {
            id: squall_node::hash_text(&endpoint.label),
            endpoint,
            is_up: AtomicBool::new(true),
            is_draining,
            is_ejected,
            in_flight,
            requests,
            failures,
            consecutive_failures,
            ejection,
            log,
            idle,
        }
    }

    /// Returns whether a name or address from an operator refers to this back end.
    pub(crate) fn matches_name(&self, name: &str) -> bool {
        let Endpoint { target, label, addresses } = &self.endpoint;
        [&target.name, &target.address, label].into_iter().any(|own| own == name)
            || name.parse().is_ok_and(|address| addresses.contains(&address))
    }

    pub(crate) fn is_healthy(&self) -> bool {
        self.is_up.load(Relaxed) && !self.is_ejected.load(Relaxed)
    }

    pub(crate) fn mark_down(&self, why: &str) {
        if self.is_up.swap(false, Relaxed) {
            print_stderr(&format!("Back end {} is down: {why}.", self.endpoint.label));
        }
    }

    pub(crate) fn mark_up(&self) {
        if !self.is_up.swap(true, Relaxed) {
            print_stderr(&format!("Back end {} is up.", self.endpoint.label));
        }
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.consecutive_failures.load(Relaxed) >= FAILURES_BEFORE_EJECTION
    }

    pub(crate) fn eject(&self) {
        let mut ejection = lock(&self.ejection);
        let time = ejection.map_or(EJECTION_TIME_MIN, |(_, last)| EJECTION_TIME_MAX.min(last * 2));
        *ejection = Some((Instant::now(), time));
        self.is_ejected.store(true, Relaxed);
        let (label, seconds) = (&self.endpoint.label, time.as_secs());
        print_stderr(&format!(
            "Back end {label} is ejected for {seconds} s: its requests keep failing."
        ));
    }

    /// Ends an ejection whose time is up. One more failure ejects the back end again.
    pub(crate) fn readmit_if_due(&self) {
        let is_due = lock(&self.ejection).is_none_or(|(began, time)| began.elapsed() >= time);
        if is_due && self.is_ejected.load(Relaxed) {
            self.consecutive_failures.fetch_min(FAILURES_BEFORE_EJECTION - 1, Relaxed);
            self.is_ejected.store(false, Relaxed);
            print_stderr(&format!("Back end {} gets requests again.", self.endpoint.label));
        }
    }

    /// Records a failure that counts toward an ejection.
    pub(crate) fn record_failure(&self, request: &str, why: &str) {
        self.consecutive_failures.fetch_add(1, Relaxed);
        self.log.write(|| format!("{request} failed at back end {}: {why}", self.endpoint.label));
    }

    pub(crate) fn record_success(&self) {
        if self.consecutive_failures.load(Relaxed) > 0 && !self.is_ejected.load(Relaxed) {
            self.consecutive_failures.store(0, Relaxed);
            *lock(&self.ejection) = None;
        }
    }
}

/// A request in flight, which counts toward its back end's load until it is dropped.
#[derive(Debug)]
pub(crate) struct Lease {
    pub(crate) backend: Arc<Backend>,
    /// Whether the back end has sent a status that is not a server error.
    pub(crate) is_successful: bool,
}

impl Lease {
    /// Ends a request that failed after its response had begun.
    pub(crate) fn fail(mut self, request: &str, why: &str) {
        self.is_successful = false;
        self.backend.failures.fetch_add(1, Relaxed);
        self.backend.record_failure(request, why);
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if self.is_successful {
            self.backend.record_success();
        }
        self.backend.in_flight.fetch_sub(1, Relaxed);
    }
}

/// Logs errors at a limited rate. Holds the time of the last line, and the errors omitted since.
#[derive(Debug, Default)]
pub(crate) struct ErrorLog(Mutex<(Option<Instant>, u64)>);

impl ErrorLog {
    pub(crate) fn write(&self, message: impl FnOnce() -> String) {
        let mut state = lock(&self.0);
        if state.0.is_some_and(|last| last.elapsed() < LOG_INTERVAL) {
            state.1 += 1;
            return;
        }
        let (_, omitted) = std::mem::replace(&mut *state, (Some(Instant::now()), 0));
        drop(state);
        match omitted {
            0 => print_stderr(&format!("{}.", message())),
            _ => print_stderr(&format!("{} ({omitted} more since the last message).", message())),
        }
    }
}
