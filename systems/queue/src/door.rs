//! The queue service for doors, which translate between a client protocol and the members' binary
//! messages.

use std::borrow::Cow;

use squall_node::{Form, Refusal, Wire, WireError, code};
use squall_replica::{Ask, Service, Urgency, needs_upgrade};

use crate::code::{Code, choice, whole};
use crate::{Answer, Command, Query, Queue, Reserve, job_topic, kind_topic, tube_topic};

/// The queue service for protocol adapters.
#[derive(Clone, Copy, Debug)]
pub struct Doors;

/// A request from a door, or the response to one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Word {
    /// A command to execute without blocking.
    Command(Command),
    /// Like [`Command::Reserve`], but blocks until a job is available.
    Wait {
        /// The criteria for the job to reserve.
        wanted: Reserve,
        /// Timeout, measured from the arrival of the request. 0 means a single attempt.
        wait_ms: u64,
        /// The jobs that this connection holds. The request returns [`Answer::DeadlineSoon`] when
        /// the lease on one of them is about to expire.
        held: Vec<u64>,
    },
    /// A read-only request.
    Query(Query),
    /// A response.
    Answer(Answer),
}

choice!(Word {
    0 Command(command),
    1 Wait { wanted, wait_ms, held },
    2 Query(query),
    3 Answer(answer),
});

impl Wire for Word {
    fn name(&self) -> Cow<'static, str> {
        match self {
            Self::Command(command) => command.name().into(),
            Self::Wait { .. } => "wait".into(),
            Self::Query(_) => "query".into(),
            Self::Answer(_) => "answer".into(),
        }
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.put(out);
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        let word: Self = whole(body)?;
        if form == Form::Binary && word.name() == name {
            Ok(word)
        } else {
            Err(WireError::UnknownName)
        }
    }
}

impl Service for Doors {
    type Message = Word;
    type State = Queue;

    fn initial() -> Queue {
        Queue::default()
    }

    fn ask(request: &Word) -> Result<Ask<Queue>, Refusal> {
        match request {
            Word::Command(command) => Ok(Ask::Change(command.clone())),
            Word::Wait { wanted, wait_ms, held } => {
                let mut topics = wanted.topics();
                topics.extend(held.iter().map(|id| job_topic(*id)));
                let command = Command::Reserve(wanted.clone());
                Ok(Ask::Wait { topics, wait_ms: *wait_ms, command })
            }
            Word::Query(query) => Ok(Ask::Read(query.clone())),
            Word::Answer(_) => {
                let text = "expected a request, but received a response".to_owned();
                Err(Refusal { code: code::NOT_SUPPORTED, text })
            }
        }
    }

    fn may_free_space(request: &Word) -> bool {
        !matches!(request, Word::Command(Command::Put(_)))
    }

    fn urgency(request: &Word) -> Urgency {
        match request {
            Word::Wait { .. } | Word::Command(Command::Reserve(_) | Command::ReserveJob { .. }) => {
                Urgency::Deferrable
            }
            Word::Command(
                Command::Complete { .. }
                | Command::Delete { .. }
                | Command::Fail { .. }
                | Command::Release { .. }
                | Command::Bury { .. }
                | Command::Touch { .. },
            ) => Urgency::Urgent,
            _ => Urgency::Normal,
        }
    }

    /// A lease must not expire while its worker is unable to report a result.
    fn pauses_when_full() -> bool {
        true
    }

    fn adapt_to_older_members(request: &mut Word) -> Result<(), Refusal> {
        match request {
            Word::Query(query) | Word::Command(Command::Look(query)) if query.is_added() => {
                Err(needs_upgrade())
            }
            _ => Ok(()),
        }
    }

    fn answer(answer: Answer) -> Word {
        Word::Answer(answer)
    }
}

impl Reserve {
    /// Returns the topics that are signaled when a matching job becomes ready.
    #[must_use]
    pub fn topics(&self) -> Vec<u64> {
        let of_kinds = |tube| self.kinds.iter().map(move |kind| kind_topic(tube, kind));
        if self.kinds.is_empty() {
            self.tubes.iter().map(|tube| tube_topic(tube)).collect()
        } else {
            self.tubes.iter().flat_map(|tube| of_kinds(tube)).collect()
        }
    }
}
