//! The queue for doors: servers that speak some protocol with clients, and binary words with the
//! members.

use std::borrow::Cow;

use squall_node::{Form, Refusal, Wire, WireError, code};
use squall_replica::{Ask, Service, Urgency};

use crate::code::{Code, choice, whole};
use crate::{Answer, Command, Query, Queue, Reserve, job_topic, kind_topic, tube_topic};

/// The queue, as doors see it.
#[derive(Clone, Copy, Debug)]
pub struct Doors;

/// What a door says and hears.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Word {
    /// Asks for a change, now.
    Command(Command),
    /// Asks for a job, and waits for one: as [`Command::Reserve`].
    Wait {
        /// Which job.
        wanted: Reserve,
        /// How long, from the arrival of the request. 0: one try.
        wait_ms: u64,
        /// The jobs that this connection has. It is answered [`Answer::DeadlineSoon`] when one of
        /// them is about to be taken from it.
        held: Vec<u64>,
    },
    /// Asks a question.
    Query(Query),
    /// An answer.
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
                let text = "an answer, but nothing was asked".to_owned();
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

    /// A lease must not run out while its worker cannot report.
    fn pauses_when_full() -> bool {
        true
    }

    fn answer(answer: Answer) -> Word {
        Word::Answer(answer)
    }
}

impl Reserve {
    /// What touches such a job when it is ready.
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
