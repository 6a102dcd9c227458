//! State shared by a member's beanstalk clients: the tubes in use and the request counters. As in
//! beanstalkd, a tube exists while a client uses or watches it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use squall_collections::SortedMap;

use super::request::Request;
use crate::Status;

/// The requests that are counted, in the order in which `stats` lists them.
pub(super) const COUNTED_REQUESTS: [&str; 22] = [
    "put",
    "peek",
    "peek-ready",
    "peek-delayed",
    "peek-buried",
    "reserve",
    "reserve-with-timeout",
    "delete",
    "release",
    "use",
    "watch",
    "ignore",
    "bury",
    "kick",
    "touch",
    "stats",
    "stats-job",
    "stats-tube",
    "list-tubes",
    "list-tube-used",
    "list-tubes-watched",
    "pause-tube",
];

/// The tube that exists even when it is empty and unused.
const DEFAULT_TUBE: &str = "default";

/// State shared by all connections of a member.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedServer(Arc<Mutex<Server>>);

#[derive(Debug, Default)]
pub(super) struct Server {
    pub(super) tubes: SortedMap<String, TubeClients>,
    pub(super) counts: SortedMap<&'static str, u64>,
    pub(super) connections: u64,
    pub(super) total_connections: u64,
    pub(super) producers: u64,
    pub(super) workers: u64,
    pub(super) waiting: u64,
}

/// The number of clients that are using, watching or waiting on a tube.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TubeClients {
    pub(super) using: u64,
    pub(super) watching: u64,
    pub(super) waiting: u64,
}

impl SharedServer {
    pub(super) fn new() -> Self {
        let shared = Self::default();
        shared.lock().update_tube(DEFAULT_TUBE, |_| {});
        shared
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Server> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Server {
    /// Updates the client counts of a tube, and removes the tube if it is no longer in use.
    pub(super) fn update_tube(&mut self, tube: &str, change: impl FnOnce(&mut TubeClients)) {
        let mut users = self.tubes.remove(tube).unwrap_or_default();
        change(&mut users);
        if users.using + users.watching > 0 || tube == DEFAULT_TUBE {
            self.tubes.insert(tube.to_owned(), users);
        }
    }

    pub(super) fn count_request(&mut self, request: &Request<'_>) {
        let name = match request {
            Request::Put { .. } => "put",
            Request::Reserve { is_timed: false, .. } => "reserve",
            Request::Reserve { is_timed: true, .. } => "reserve-with-timeout",
            Request::Delete(_) => "delete",
            Request::Release { .. } => "release",
            Request::Bury { .. } => "bury",
            Request::Touch(_) => "touch",
            Request::Peek(_) => "peek",
            Request::PeekFirst(Status::Delayed) => "peek-delayed",
            Request::PeekFirst(Status::Buried) => "peek-buried",
            Request::PeekFirst(_) => "peek-ready",
            Request::Kick(_) => "kick",
            Request::Pause { .. } => "pause-tube",
            Request::Use(_) => "use",
            Request::Watch(_) => "watch",
            Request::Ignore(_) => "ignore",
            Request::StatsJob(_) => "stats-job",
            Request::StatsTube(_) => "stats-tube",
            Request::Stats => "stats",
            Request::ListTubes => "list-tubes",
            Request::ListUsed => "list-tube-used",
            Request::ListWatched => "list-tubes-watched",
            // beanstalkd does not count these requests.
            Request::ReserveJob(_) | Request::KickJob(_) | Request::Quit => return,
        };
        *self.counts.entry(name).or_default() += 1;
    }
}
