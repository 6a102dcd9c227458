//! Per-connection state: tubes in use, reserved jobs and outstanding requests.

use std::collections::VecDeque;

use squall_node::{Refusal, code};
use squall_tcp::RequestReadiness;

use super::request::Request;
use super::server::SharedServer;
use super::{Beanstalk, replies, seconds_to_ms};
use crate::service::ServiceMessage;
use crate::{Command, LeaseHolder, Query, QueueResponse, Reserve, Tube};

/// The tube that a new connection uses and watches.
const DEFAULT_TUBE: &str = "default";
/// Maximum number of jobs per connection that can trigger `DEADLINE_SOON`. If it holds more, only
/// the most recently reserved ones do.
const WARNED_JOBS_MAX: usize = 500;
/// Maximum time that a request can block before it is reissued.
const BLOCK_MS_MAX: u64 = 3_600_000;

/// The state of one connection.
#[derive(Debug, Default)]
pub struct Session {
    shared: Option<SharedServer>,
    used_tube: String,
    watched_tubes: Vec<String>,
    reserved_jobs: Vec<u64>,
    pub(super) skipping: PendingSkip,
    /// The response expected for the most recent request, until that request is assigned a number.
    next: Option<ExpectedResponse>,
    pending: VecDeque<(u64, ExpectedResponse)>,
    is_waiting: bool,
    is_closed: bool,
    /// Whether the client has closed its sending side. If so, a `reserve` times out immediately.
    pub(super) is_half_closed: bool,
    is_producer: bool,
    is_worker: bool,
}

/// The remaining bytes of a refused request, which must be skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum PendingSkip {
    #[default]
    Nothing,
    /// Everything up to the end of the line.
    Line,
    /// A fixed number of bytes.
    Body(u64),
}

/// The kind of response that a request expects.
#[derive(Debug)]
pub(super) enum ExpectedResponse {
    Put,
    /// `is_patient` is set if the client waits without a timeout.
    Reserved {
        is_patient: bool,
    },
    /// On success, the client no longer holds this job.
    LeaseEnded(u64, &'static str),
    Done(&'static str),
    Kicked,
    Found,
    JobStats,
    /// Statistics for the named tube.
    TubeStats(String),
    /// Server statistics: first the totals over all tubes, then the tube names in order to count
    /// them.
    ServerStats,
    TubeCount(Box<Tube>, Vec<String>),
    TubeList(Vec<String>),
}

impl Session {
    /// Initializes the session when the connection first sends data.
    pub(super) fn register(&mut self, shared: &SharedServer) {
        if self.shared.is_some() {
            return;
        }
        self.used_tube = DEFAULT_TUBE.to_owned();
        self.watched_tubes = vec![DEFAULT_TUBE.to_owned()];
        let mut server = shared.lock();
        server.connections += 1;
        server.total_connections += 1;
        server.update_tube(DEFAULT_TUBE, |users| {
            users.using += 1;
            users.watching += 1;
        });
        drop(server);
        self.shared = Some(shared.clone());
    }

    pub(super) fn used_tube(&self) -> &str {
        &self.used_tube
    }

    pub(super) fn mark_producer(&mut self) {
        if let Some(shared) = &self.shared
            && !std::mem::replace(&mut self.is_producer, true)
        {
            shared.lock().producers += 1;
        }
    }

    fn mark_worker(&mut self) {
        if let Some(shared) = &self.shared
            && !std::mem::replace(&mut self.is_worker, true)
        {
            shared.lock().workers += 1;
        }
    }

    /// Sets the response expected for the next request.
    pub(super) fn set_expected_response(&mut self, expected: ExpectedResponse) {
        self.next = Some(expected);
    }

    /// Records the number assigned to the most recent request.
    pub(super) fn record_request(&mut self, number: u64) {
        self.pending.extend(self.next.take().map(|expected| (number, expected)));
    }

    pub(super) const fn readiness(&self) -> RequestReadiness {
        match (self.is_closed, self.is_waiting) {
            (true, _) => RequestReadiness::Nothing,
            (false, true) => RequestReadiness::Later,
            (false, false) => RequestReadiness::Next,
        }
    }

    /// Returns the expected response and the request for the node, or, as `Err`, the response to a
    /// request that can be handled locally.
    pub(super) fn translate_request(
        &mut self,
        request: Request<'_>,
    ) -> Result<(ExpectedResponse, ServiceMessage), Vec<u8>> {
        let by = LeaseHolder::Connection;
        let query = |query| (ExpectedResponse::Found, ServiceMessage::Query(query));
        // Go through the log so that ages and remaining times are current.
        let read = |query| ServiceMessage::Command(Command::Look(query));
        Ok(match request {
            Request::Reserve { wait, .. } => {
                self.mark_worker();
                self.set_waiting(true);
                let wait_ms =
                    wait.map_or(BLOCK_MS_MAX, |wait| seconds_to_ms(wait).min(BLOCK_MS_MAX));
                (
                    ExpectedResponse::Reserved { is_patient: wait.is_none() },
                    self.build_reserve_request(wait_ms),
                )
            }
            Request::ReserveJob(id) => {
                self.mark_worker();
                let command = Command::ReserveJob { id };
                (ExpectedResponse::Reserved { is_patient: false }, ServiceMessage::Command(command))
            }
            Request::Delete(id) => (
                ExpectedResponse::LeaseEnded(id, "DELETED"),
                ServiceMessage::Command(Command::Delete { id, by }),
            ),
            Request::Release { id, priority, delay } => {
                let command = Command::Release { id, by, priority, delay_ms: seconds_to_ms(delay) };
                (ExpectedResponse::LeaseEnded(id, "RELEASED"), ServiceMessage::Command(command))
            }
            Request::Bury { id, priority } => (
                ExpectedResponse::LeaseEnded(id, "BURIED"),
                ServiceMessage::Command(Command::Bury { id, by, priority }),
            ),
            Request::Touch(id) => (
                ExpectedResponse::Done("TOUCHED"),
                ServiceMessage::Command(Command::Touch { id, by }),
            ),
            Request::Peek(id) => query(Query::Job { id }),
            Request::PeekFirst(status) => {
                query(Query::First { tube: self.used_tube.clone(), status })
            }
            Request::Kick(limit) => {
                let command = Command::Kick { tube: self.used_tube.clone(), most: limit.into() };
                (ExpectedResponse::Kicked, ServiceMessage::Command(command))
            }
            Request::KickJob(id) => {
                (ExpectedResponse::Done("KICKED"), ServiceMessage::Command(Command::KickJob { id }))
            }
            Request::StatsJob(id) => (ExpectedResponse::JobStats, read(Query::Job { id })),
            Request::StatsTube(name) => {
                let name = name.to_owned();
                (ExpectedResponse::TubeStats(name.clone()), read(Query::Tube { name }))
            }
            Request::Stats => (ExpectedResponse::ServerStats, ServiceMessage::Query(Query::Total)),
            Request::ListTubes => {
                (ExpectedResponse::TubeList(Vec::new()), replies::next_tubes_query(""))
            }
            _ => return Err(self.handle_tube_request(request)),
        })
    }

    /// Handles the requests that change or list the used and watched tubes.
    fn handle_tube_request(&mut self, request: Request<'_>) -> Vec<u8> {
        let Some(shared) = &self.shared else { return Vec::new() };
        let mut server = shared.lock();
        let place = |name: &str| self.watched_tubes.iter().position(|tube| tube == name);
        match request {
            Request::Use(name) => {
                server.update_tube(name, |users| users.using += 1);
                server.update_tube(&self.used_tube, |users| users.using -= 1);
                name.clone_into(&mut self.used_tube);
            }
            Request::Watch(name) if place(name).is_none() => {
                server.update_tube(name, |users| users.watching += 1);
                self.watched_tubes.push(name.to_owned());
            }
            Request::Ignore(name) => {
                if let Some(place) = place(name) {
                    if self.watched_tubes.len() == 1 {
                        return b"NOT_IGNORED\r\n".to_vec();
                    }
                    server.update_tube(name, |users| users.watching -= 1);
                    // As in beanstalkd, the last tube moves into the vacated position.
                    self.watched_tubes.swap_remove(place);
                }
            }
            _ => {}
        }
        match request {
            Request::ListWatched => replies::encode_list(&self.watched_tubes),
            Request::Use(_) | Request::ListUsed => {
                format!("USING {}\r\n", self.used_tube).into_bytes()
            }
            _ => format!("WATCHING {}\r\n", self.watched_tubes.len()).into_bytes(),
        }
    }

    /// Builds a request to reserve a job from any watched tube.
    fn build_reserve_request(&self, wait_ms: u64) -> ServiceMessage {
        let wanted = Reserve { tubes: self.watched_tubes.clone(), ..Reserve::default() };
        let held = &self.reserved_jobs[self.reserved_jobs.len().saturating_sub(WARNED_JOBS_MAX)..];
        ServiceMessage::Wait { wanted, wait_ms, held: held.to_vec() }
    }

    /// Starts or stops waiting for a job. No other request is processed during the wait.
    fn set_waiting(&mut self, begins: bool) {
        if let Some(shared) = &self.shared
            && std::mem::replace(&mut self.is_waiting, begins) != begins
        {
            let change =
                |count: &mut u64| *count = count.wrapping_add_signed(i64::from(begins) * 2 - 1);
            let mut server = shared.lock();
            change(&mut server.waiting);
            for tube in &self.watched_tubes {
                server.update_tube(tube, |users| change(&mut users.waiting));
            }
        }
    }

    /// Writes the response to a request, or returns a follow-up request if more data is needed.
    pub(super) fn handle_response(
        &mut self,
        number: u64,
        answer: Result<QueueResponse, Refusal>,
        port: &Beanstalk,
        out: &mut Vec<u8>,
    ) -> Option<ServiceMessage> {
        let place = self.pending.iter().position(|(open, _)| *open == number)?;
        let (_, expected) = self.pending.remove(place)?;
        let expected = match (expected, &answer) {
            (ExpectedResponse::Reserved { is_patient: true }, Err(refusal))
                if refusal.code == code::NOT_YET && !self.is_half_closed =>
            {
                self.set_expected_response(ExpectedResponse::Reserved { is_patient: true });
                return Some(self.build_reserve_request(BLOCK_MS_MAX));
            }
            (ExpectedResponse::Reserved { .. }, _) => {
                self.set_waiting(false);
                ExpectedResponse::Reserved { is_patient: false }
            }
            (ExpectedResponse::LeaseEnded(id, status), Ok(_)) => {
                self.reserved_jobs.retain(|held| *held != id);
                ExpectedResponse::LeaseEnded(id, status)
            }
            (expected, _) => expected,
        };
        if let (ExpectedResponse::Reserved { .. }, Ok(QueueResponse::Job(job))) =
            (&expected, &answer)
        {
            self.reserved_jobs.push(job.id);
        }
        match answer {
            Ok(answer) => {
                let (expected, message) = replies::write_response(expected, answer, port, out)?;
                self.set_expected_response(expected);
                Some(message)
            }
            Err(refusal) if refusal.is_definite() => {
                replies::write_refusal(&expected, &refusal, port, out);
                None
            }
            // The protocol cannot express an unknown outcome, so close the connection. Clients
            // treat that as indeterminate and reconnect.
            Err(_) => {
                self.is_closed = true;
                None
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.set_waiting(false);
        let Some(shared) = &self.shared else { return };
        let mut server = shared.lock();
        server.connections -= 1;
        server.producers -= u64::from(self.is_producer);
        server.workers -= u64::from(self.is_worker);
        server.update_tube(&self.used_tube, |users| users.using -= 1);
        self.watched_tubes
            .iter()
            .for_each(|tube| server.update_tube(tube, |users| users.watching -= 1));
    }
}
