//! The queue service for doors, which translate between a client protocol and the members' binary
//! messages.

use std::borrow::Cow;

use squall_node::{Form, Refusal, Wire, WireError, code};
use squall_replica::{Priority, Service, StateOperation};

use crate::codec::{Codec, choice, decode_exact};
use crate::command::FULL_SEARCH_LEVEL;
use crate::{Command, Query, Queue, QueueResponse, Reserve, job_topic, kind_topic, tube_topic};

/// The queue service for protocol adapters.
#[derive(Clone, Copy, Debug)]
pub struct QueueService;

/// A request from a door, or the response to one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceMessage {
    /// A command to execute without blocking.
    Command(Command),
    /// Like [`Command::Reserve`], but blocks until a job is available.
    Wait {
        /// The criteria for the job to reserve.
        wanted: Reserve,
        /// Timeout, measured from the arrival of the request. 0 means a single attempt.
        wait_ms: u64,
        /// The jobs that this connection holds. The request returns [`QueueResponse::DeadlineSoon`]
        /// when the lease on one of them is about to expire.
        held: Vec<u64>,
    },
    /// A read-only request.
    Query(Query),
    /// A response.
    Answer(QueueResponse),
}

choice!(ServiceMessage {
    0 Command(command),
    1 Wait { wanted, wait_ms, held },
    2 Query(query),
    3 Answer(answer),
});

impl Wire for ServiceMessage {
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
        self.encode_to(out);
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        let message: Self = decode_exact(body)?;
        if form == Form::Binary && message.name() == name {
            Ok(message)
        } else {
            Err(WireError::UnknownName)
        }
    }
}

impl Service for QueueService {
    type Message = ServiceMessage;
    type State = Queue;

    fn initial() -> Queue {
        Queue::default()
    }

    fn ask(request: &ServiceMessage) -> Result<StateOperation<Queue>, Refusal> {
        match request {
            ServiceMessage::Command(command) => Ok(StateOperation::Change(command.clone())),
            ServiceMessage::Wait { wanted, wait_ms, held } => {
                let mut topics = wanted.topics();
                topics.extend(held.iter().map(|id| job_topic(*id)));
                let command = Command::Reserve(wanted.clone());
                Ok(StateOperation::Wait { topics, wait_ms: *wait_ms, command })
            }
            ServiceMessage::Query(query) => Ok(StateOperation::Read(query.clone())),
            ServiceMessage::Answer(_) => {
                let text = "expected a request, but received a response".to_owned();
                Err(Refusal { code: code::NOT_SUPPORTED, text })
            }
        }
    }

    fn may_free_space(request: &ServiceMessage) -> bool {
        !matches!(request, ServiceMessage::Command(Command::Put(_)))
    }

    fn urgency(request: &ServiceMessage) -> Priority {
        match request {
            ServiceMessage::Wait { .. }
            | ServiceMessage::Command(Command::Reserve(_) | Command::ReserveJob { .. }) => {
                Priority::Deferrable
            }
            ServiceMessage::Command(
                Command::Complete { .. }
                | Command::Delete { .. }
                | Command::Fail { .. }
                | Command::Release { .. }
                | Command::Bury { .. }
                | Command::Touch { .. },
            ) => Priority::Urgent,
            _ => Priority::Normal,
        }
    }

    /// A lease must not expire while its worker is unable to report a result.
    fn pauses_when_full() -> bool {
        true
    }

    fn may_schedule(request: &ServiceMessage) -> bool {
        matches!(
            request,
            ServiceMessage::Command(
                Command::Put(_)
                    | Command::Fail { .. }
                    | Command::Release { .. }
                    | Command::Pause { .. }
            )
        )
    }

    fn adapt_to_feature_level(request: &mut ServiceMessage, level: u32) -> Result<(), Refusal> {
        if level < FULL_SEARCH_LEVEL
            && let ServiceMessage::Wait { wanted, .. }
            | ServiceMessage::Command(Command::Reserve(wanted)) = request
        {
            wanted.limit_search();
        }
        Ok(())
    }

    fn answer(answer: QueueResponse) -> ServiceMessage {
        ServiceMessage::Answer(answer)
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
