//! Per-connection state: tubes in use, reserved jobs and outstanding requests.

use std::collections::VecDeque;

use squall_node::{Refusal, code};
use squall_tcp::Takes;

use super::request::Request;
use super::server::Shared;
use super::{Beanstalk, ms, replies};
use crate::door::Word;
use crate::{Answer, By, Command, Query, Reserve, Tube};

/// The tube that a new connection uses and watches.
const DEFAULT_TUBE: &str = "default";
/// Maximum number of jobs per connection that can trigger `DEADLINE_SOON`. If it holds more, only
/// the most recently reserved ones do.
const WARNED_JOBS_MAX: usize = 500;
/// Maximum time that a request can block before it is reissued.
const LONG_MS: u64 = 3_600_000;

/// The state of one connection.
#[derive(Debug, Default)]
pub struct Session {
    shared: Option<Shared>,
    used: String,
    watched: Vec<String>,
    held: Vec<u64>,
    pub(super) passing: Skipping,
    /// The response expected for the most recent request, until that request is assigned a number.
    next: Option<Expected>,
    open: VecDeque<(u64, Expected)>,
    is_waiting: bool,
    is_over: bool,
    /// Whether the client has closed its sending side. If so, a `reserve` times out immediately.
    pub(super) is_half_closed: bool,
    is_producer: bool,
    is_worker: bool,
}

/// The remaining bytes of a refused request, which must be skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Skipping {
    #[default]
    Nothing,
    /// Everything up to the end of the line.
    Line,
    /// A fixed number of bytes.
    Body(u64),
}

/// The kind of response that a request expects.
#[derive(Debug)]
pub(super) enum Expected {
    Put,
    /// `is_patient` is set if the client waits without a timeout.
    Reserved {
        is_patient: bool,
    },
    /// On success, the client no longer holds this job.
    Ended(u64, &'static str),
    Done(&'static str),
    Kicked,
    Found,
    OfJob,
    /// Statistics for the named tube.
    OfTube(String),
    /// Server statistics: first the totals over all tubes, then the tube names in order to count
    /// them.
    Figures,
    Count(Box<Tube>, Vec<String>),
    Tubes(Vec<String>),
}

impl Session {
    /// Initializes the session when the connection first sends data.
    pub(super) fn enter(&mut self, shared: &Shared) {
        if self.shared.is_some() {
            return;
        }
        self.used = DEFAULT_TUBE.to_owned();
        self.watched = vec![DEFAULT_TUBE.to_owned()];
        let mut server = shared.lock();
        server.connections += 1;
        server.connections_ever += 1;
        server.change(DEFAULT_TUBE, |users| {
            users.using += 1;
            users.watching += 1;
        });
        drop(server);
        self.shared = Some(shared.clone());
    }

    pub(super) fn used(&self) -> &str {
        &self.used
    }

    pub(super) fn is_producer(&mut self) {
        if let Some(shared) = &self.shared
            && !std::mem::replace(&mut self.is_producer, true)
        {
            shared.lock().producers += 1;
        }
    }

    fn is_worker(&mut self) {
        if let Some(shared) = &self.shared
            && !std::mem::replace(&mut self.is_worker, true)
        {
            shared.lock().workers += 1;
        }
    }

    /// Sets the response expected for the next request.
    pub(super) fn expect(&mut self, expected: Expected) {
        self.next = Some(expected);
    }

    /// Records the number assigned to the most recent request.
    pub(super) fn asked(&mut self, number: u64) {
        self.open.extend(self.next.take().map(|expected| (number, expected)));
    }

    pub(super) const fn takes(&self) -> Takes {
        match (self.is_over, self.is_waiting) {
            (true, _) => Takes::Nothing,
            (false, true) => Takes::Later,
            (false, false) => Takes::Next,
        }
    }

    /// Returns the expected response and the request for the node, or, as `Err`, the response to a
    /// request that can be handled locally.
    pub(super) fn ask(&mut self, request: Request<'_>) -> Result<(Expected, Word), Vec<u8>> {
        let by = By::Connection;
        let query = |query| (Expected::Found, Word::Query(query));
        // Go through the log so that ages and remaining times are current.
        let look = |query| Word::Command(Command::Look(query));
        Ok(match request {
            Request::Reserve { wait, .. } => {
                self.is_worker();
                self.wait(true);
                let wait_ms = wait.map_or(LONG_MS, |wait| ms(wait).min(LONG_MS));
                (Expected::Reserved { is_patient: wait.is_none() }, self.wanted(wait_ms))
            }
            Request::ReserveJob(id) => {
                self.is_worker();
                let command = Command::ReserveJob { id };
                (Expected::Reserved { is_patient: false }, Word::Command(command))
            }
            Request::Delete(id) => {
                (Expected::Ended(id, "DELETED"), Word::Command(Command::Delete { id, by }))
            }
            Request::Release { id, priority, delay } => {
                let command = Command::Release { id, by, priority, delay_ms: ms(delay) };
                (Expected::Ended(id, "RELEASED"), Word::Command(command))
            }
            Request::Bury { id, priority } => {
                (Expected::Ended(id, "BURIED"), Word::Command(Command::Bury { id, by, priority }))
            }
            Request::Touch(id) => {
                (Expected::Done("TOUCHED"), Word::Command(Command::Touch { id, by }))
            }
            Request::Peek(id) => query(Query::Job { id }),
            Request::PeekFirst(status) => query(Query::First { tube: self.used.clone(), status }),
            Request::Kick(most) => {
                let command = Command::Kick { tube: self.used.clone(), most: most.into() };
                (Expected::Kicked, Word::Command(command))
            }
            Request::KickJob(id) => {
                (Expected::Done("KICKED"), Word::Command(Command::KickJob { id }))
            }
            Request::StatsJob(id) => (Expected::OfJob, look(Query::Job { id })),
            Request::StatsTube(name) => {
                let name = name.to_owned();
                (Expected::OfTube(name.clone()), look(Query::Tube { name }))
            }
            Request::Stats => (Expected::Figures, Word::Query(Query::Total)),
            Request::ListTubes => (Expected::Tubes(Vec::new()), replies::tubes_after("")),
            _ => return Err(self.choose(request)),
        })
    }

    /// Handles the requests that change or list the used and watched tubes.
    fn choose(&mut self, request: Request<'_>) -> Vec<u8> {
        let Some(shared) = &self.shared else { return Vec::new() };
        let mut server = shared.lock();
        let place = |name: &str| self.watched.iter().position(|tube| tube == name);
        match request {
            Request::Use(name) => {
                server.change(name, |users| users.using += 1);
                server.change(&self.used, |users| users.using -= 1);
                name.clone_into(&mut self.used);
            }
            Request::Watch(name) if place(name).is_none() => {
                server.change(name, |users| users.watching += 1);
                self.watched.push(name.to_owned());
            }
            Request::Ignore(name) => {
                if let Some(place) = place(name) {
                    if self.watched.len() == 1 {
                        return b"NOT_IGNORED\r\n".to_vec();
                    }
                    server.change(name, |users| users.watching -= 1);
                    // As in beanstalkd, the last tube moves into the vacated position.
                    self.watched.swap_remove(place);
                }
            }
            _ => {}
        }
        match request {
            Request::ListWatched => replies::list(&self.watched),
            Request::Use(_) | Request::ListUsed => format!("USING {}\r\n", self.used).into_bytes(),
            _ => format!("WATCHING {}\r\n", self.watched.len()).into_bytes(),
        }
    }

    /// Builds a request to reserve a job from any watched tube.
    fn wanted(&self, wait_ms: u64) -> Word {
        let wanted = Reserve { tubes: self.watched.clone(), ..Reserve::default() };
        let held = &self.held[self.held.len().saturating_sub(WARNED_JOBS_MAX)..];
        Word::Wait { wanted, wait_ms, held: held.to_vec() }
    }

    /// Starts or stops waiting for a job. No other request is processed during the wait.
    fn wait(&mut self, begins: bool) {
        if let Some(shared) = &self.shared
            && std::mem::replace(&mut self.is_waiting, begins) != begins
        {
            let change =
                |count: &mut u64| *count = count.wrapping_add_signed(i64::from(begins) * 2 - 1);
            let mut server = shared.lock();
            change(&mut server.waiting);
            for tube in &self.watched {
                server.change(tube, |users| change(&mut users.waiting));
            }
        }
    }

    /// Writes the response to a request, or returns a follow-up request if more data is needed.
    pub(super) fn answer(
        &mut self,
        number: u64,
        answer: Result<Answer, Refusal>,
        port: &Beanstalk,
        out: &mut Vec<u8>,
    ) -> Option<Word> {
        let place = self.open.iter().position(|(open, _)| *open == number)?;
        let (_, expected) = self.open.remove(place)?;
        let expected = match (expected, &answer) {
            (Expected::Reserved { is_patient: true }, Err(refusal))
                if refusal.code == code::NOT_YET && !self.is_half_closed =>
            {
                self.expect(Expected::Reserved { is_patient: true });
                return Some(self.wanted(LONG_MS));
            }
            (Expected::Reserved { .. }, _) => {
                self.wait(false);
                Expected::Reserved { is_patient: false }
            }
            (Expected::Ended(id, said), Ok(_)) => {
                self.held.retain(|held| *held != id);
                Expected::Ended(id, said)
            }
            (expected, _) => expected,
        };
        if let (Expected::Reserved { .. }, Ok(Answer::Job(job))) = (&expected, &answer) {
            self.held.push(job.id);
        }
        match answer {
            Ok(answer) => {
                let (expected, word) = replies::say(expected, answer, port, out)?;
                self.expect(expected);
                Some(word)
            }
            Err(refusal) if refusal.is_definite() => {
                replies::refuse(&expected, &refusal, port, out);
                None
            }
            // The protocol cannot express an unknown outcome, so close the connection. Clients
            // treat that as indeterminate and reconnect.
            Err(_) => {
                self.is_over = true;
                None
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.wait(false);
        let Some(shared) = &self.shared else { return };
        let mut server = shared.lock();
        server.connections -= 1;
        server.producers -= u64::from(self.is_producer);
        server.workers -= u64::from(self.is_worker);
        server.change(&self.used, |users| users.using -= 1);
        self.watched.iter().for_each(|tube| server.change(tube, |users| users.watching -= 1));
    }
}
