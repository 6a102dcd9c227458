//! One connection: which tubes it uses, which jobs it has, and which answers it waits for.

use std::collections::VecDeque;

use squall_node::{Refusal, code};
use squall_tcp::Takes;

use super::request::Request;
use super::server::Shared;
use super::{Beanstalk, ms, replies};
use crate::door::Word;
use crate::{Answer, By, Command, Query, Reserve, Tube};

/// Where jobs go, and come from, unless a client says something else.
const USUAL: &str = "default";
/// Maximum jobs of a connection of which it hears that their time is nearly over. With more, these
/// are the latest ones.
const HEARD_MAX: usize = 500;
/// As long as a request can wait; then it is asked again.
const LONG_MS: u64 = 3_600_000;

/// What is known of a connection.
#[derive(Debug, Default)]
pub struct Session {
    shared: Option<Shared>,
    used: String,
    watched: Vec<String>,
    held: Vec<u64>,
    pub(super) passing: Passing,
    /// What the answer to the request is that was read last, until that has a number.
    next: Option<Expected>,
    open: VecDeque<(u64, Expected)>,
    is_waiting: bool,
    is_over: bool,
    /// A `reserve` of such a client times out at once.
    pub(super) is_half_closed: bool,
    is_producer: bool,
    is_worker: bool,
}

/// Bytes that belong to a request that was refused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Passing {
    #[default]
    Nothing,
    /// Those up to the end of a line.
    Line,
    /// So many.
    Body(u64),
}

/// How the answer to a request is said.
#[derive(Debug)]
pub(super) enum Expected {
    Put,
    /// `is_patient`: whoever asks waits for ever.
    Reserved {
        is_patient: bool,
    },
    /// The client does not have this job any more.
    Ended(u64, &'static str),
    Done(&'static str),
    Kicked,
    Found,
    OfJob,
    /// The tube of this name.
    OfTube(String),
    /// First the figures of all tubes, then their names, to count them.
    Figures,
    Count(Box<Tube>, Vec<String>),
    Tubes(Vec<String>),
}

impl Session {
    /// The first words of a connection.
    pub(super) fn enter(&mut self, shared: &Shared) {
        if self.shared.is_some() {
            return;
        }
        self.used = USUAL.to_owned();
        self.watched = vec![USUAL.to_owned()];
        let mut server = shared.lock();
        server.connections += 1;
        server.connections_ever += 1;
        server.change(USUAL, |users| {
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

    /// What the next request is answered with.
    pub(super) fn expect(&mut self, expected: Expected) {
        self.next = Some(expected);
    }

    /// The number of that request.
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

    /// What the node is asked, and how its answer is said; or the answer to what needs no node.
    pub(super) fn ask(&mut self, request: Request<'_>) -> Result<(Expected, Word), Vec<u8>> {
        let by = By::Connection;
        let query = |query| (Expected::Found, Word::Query(query));
        // Ages and remaining times are those of this moment.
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

    /// Which tubes it uses and watches.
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
                    // The last one takes its place, as in the peer.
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

    /// Any job of the tubes that it watches.
    fn wanted(&self, wait_ms: u64) -> Word {
        let wanted = Reserve { tubes: self.watched.clone(), ..Reserve::default() };
        let held = &self.held[self.held.len().saturating_sub(HEARD_MAX)..];
        Word::Wait { wanted, wait_ms, held: held.to_vec() }
    }

    /// Begins or ends to wait for a job. Nothing else is done meanwhile.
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

    /// Says the answer to a request, or asks for what is still missing.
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
            // There is no word for this: clients take it that nobody knows, and connect again.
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
