//! The JSON-lines interface to the queue, as used by the `queue` workload.
//!
//! | request | response |
//! |---|---|
//! | `enqueue {job, priority, delay_ms, attempts, key, limit}` | `enqueue_ok {id}`, or error 22 if the queue is full |
//! | `dequeue {lease_ms}` | `dequeue_ok {id, job, token}`, or error 15 if nothing is ready |
//! | `complete {id, token}`, `fail {id, token}`, `heartbeat {id, token}` | `…_ok`, or error 22 if the lease has expired |
//! | `dead_letters` | `dead_letters_ok {jobs}` |

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_node::{Form, Refusal, Wire, WireError, code};
use squall_replica::{Priority, Service, StateOperation};

use crate::service::{QueueService, ServiceMessage};
use crate::{Command, LISTED_MAX, LeaseHolder, Put, Query, Queue, QueueResponse, Reserve, Retry};

/// The tube that holds all jobs of this interface.
const TUBE: &str = "jobs";
/// How long a `dequeue` waits for a job before reporting that none is ready.
const WAIT_MS: u64 = 50;
/// Base of the exponential backoff: the first retry is delayed by at most twice this value.
const BACKOFF_MS: u32 = 50;
const BACKOFF_MAX_MS: u32 = 500;

/// The queue service for JSON-lines clients.
#[derive(Clone, Copy, Debug)]
pub struct JsonLinesService;

/// A JSON-lines request or response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Message {
    /// Adds a job.
    Enqueue {
        /// The job's payload.
        job: Value,
        /// The priority. Lower values are served first.
        #[serde(default)]
        priority: u32,
        /// Delay before the job becomes ready.
        #[serde(default)]
        delay_ms: u64,
        /// Number of failed attempts after which the job becomes a dead letter, or 0 for no limit.
        #[serde(default)]
        attempts: u32,
        /// Idempotency key: a retry with the same key refers to the same job.
        #[serde(default)]
        key: String,
        /// The job is refused if this many jobs are already waiting. 0 means no limit.
        #[serde(default)]
        limit: u64,
    },
    /// The job was enqueued.
    EnqueueOk {
        /// The job's id.
        id: u64,
    },
    /// Reserves the next ready job.
    Dequeue {
        /// Lease duration.
        lease_ms: u64,
    },
    /// A job was reserved.
    DequeueOk {
        /// The job's id.
        id: u64,
        /// The job's payload.
        job: Value,
        /// The fencing token, which is higher than that of any earlier lease on this job.
        token: u64,
    },
    /// Marks a job as completed.
    Complete {
        /// The job's id.
        id: u64,
        /// The token of the worker's lease.
        token: u64,
    },
    /// The completion is committed.
    CompleteOk,
    /// Reports a failed attempt.
    Fail {
        /// The job's id.
        id: u64,
        /// The token of the worker's lease.
        token: u64,
    },
    /// The failure was recorded. The job will be retried unless this was its last attempt.
    FailOk,
    /// Renews the lease of a worker that is still busy.
    Heartbeat {
        /// The job's id.
        id: u64,
        /// The token of the worker's lease.
        token: u64,
    },
    /// The lease was renewed for its original duration.
    HeartbeatOk,
    /// Lists the jobs that have used up their attempts.
    DeadLetters,
    /// The list of dead letters.
    DeadLettersOk {
        /// The jobs' payloads.
        jobs: Vec<Value>,
    },
}

impl Wire for Message {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Enqueue { .. } => "enqueue",
            Self::EnqueueOk { .. } => "enqueue_ok",
            Self::Dequeue { .. } => "dequeue",
            Self::DequeueOk { .. } => "dequeue_ok",
            Self::Complete { .. } => "complete",
            Self::CompleteOk => "complete_ok",
            Self::Fail { .. } => "fail",
            Self::FailOk => "fail_ok",
            Self::Heartbeat { .. } => "heartbeat",
            Self::HeartbeatOk => "heartbeat_ok",
            Self::DeadLetters => "dead_letters",
            Self::DeadLettersOk { .. } => "dead_letters_ok",
        })
    }

    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, self).expect("strings and numbers always serialize to memory");
    }

    fn decode(name: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
        const REQUEST_NAMES: &[&str] =
            &["enqueue", "dequeue", "complete", "fail", "heartbeat", "dead_letters"];
        if !REQUEST_NAMES.contains(&name.strip_suffix("_ok").unwrap_or(name)) {
            return Err(WireError::UnknownName);
        }
        serde_json::from_slice(body).map_err(|error| WireError::Malformed(error.to_string()))
    }
}

impl Message {
    /// Translates a request into the one that a protocol adapter would send. Returns `None` for a
    /// response.
    #[must_use]
    pub fn to_service_message(&self) -> Option<ServiceMessage> {
        let change = |command| Some(ServiceMessage::Command(command));
        match self {
            Self::Enqueue { job, priority, delay_ms, attempts, key, limit } => {
                let retry = Retry {
                    attempts_max: *attempts,
                    backoff_ms: BACKOFF_MS,
                    backoff_max_ms: BACKOFF_MAX_MS,
                };
                change(Command::Put(Box::new(Put {
                    tube: TUBE.to_owned(),
                    priority: *priority,
                    delay_ms: *delay_ms,
                    lease_ms: 0,
                    body: job.to_string().into_bytes().into(),
                    kind: String::new(),
                    key: key.clone(),
                    retry,
                    waiting_max: *limit,
                    bytes_max: 0,
                })))
            }
            Self::Dequeue { lease_ms } => {
                let wanted = Reserve {
                    tubes: vec![TUBE.to_owned()],
                    kinds: Vec::new(),
                    lease_ms: *lease_ms,
                    // The token alone identifies the lease holder.
                    worker: Some(String::new()),
                };
                Some(ServiceMessage::Wait { wanted, wait_ms: WAIT_MS, held: Vec::new() })
            }
            Self::Complete { id, token } => {
                let (id, by, result) = (*id, LeaseHolder::Token(*token), Arc::default());
                change(Command::Complete { id, by, result })
            }
            Self::Fail { id, token } => {
                let (id, by, error) = (*id, LeaseHolder::Token(*token), String::new());
                change(Command::Fail { id, by, error })
            }
            Self::Heartbeat { id, token } => {
                change(Command::Touch { id: *id, by: LeaseHolder::Token(*token) })
            }
            Self::DeadLetters => {
                let (tube, after, most) = (TUBE.to_owned(), 0, LISTED_MAX);
                Some(ServiceMessage::Query(Query::Buried { tube, after, most }))
            }
            Self::EnqueueOk { .. }
            | Self::DequeueOk { .. }
            | Self::CompleteOk
            | Self::FailOk
            | Self::HeartbeatOk
            | Self::DeadLettersOk { .. } => None,
        }
    }
}

impl Service for JsonLinesService {
    type Message = Message;
    type State = Queue;

    fn initial() -> Queue {
        Queue::default()
    }

    fn ask(request: &Message) -> Result<StateOperation<Queue>, Refusal> {
        let text = "an answer, but nothing was asked".to_owned();
        QueueService::ask(
            &request.to_service_message().ok_or(Refusal { code: code::NOT_SUPPORTED, text })?,
        )
    }

    fn may_free_space(request: &Message) -> bool {
        request.to_service_message().is_none_or(|message| QueueService::may_free_space(&message))
    }

    fn urgency(request: &Message) -> Priority {
        request
            .to_service_message()
            .map_or(Priority::Normal, |message| QueueService::urgency(&message))
    }

    fn pauses_when_full() -> bool {
        QueueService::pauses_when_full()
    }

    fn answer(answer: QueueResponse) -> Message {
        let value = |body: &[u8]| serde_json::from_slice(body).unwrap_or_default();
        match answer {
            QueueResponse::Put { id, .. } => Message::EnqueueOk { id },
            QueueResponse::Job(job) => {
                Message::DequeueOk { id: job.id, job: value(&job.body), token: job.token }
            }
            QueueResponse::Failed { .. } => Message::FailOk,
            QueueResponse::Touched { .. } => Message::HeartbeatOk,
            QueueResponse::Jobs { jobs, .. } => {
                let dead = jobs.iter().filter(|job| job.is_dead);
                Message::DeadLettersOk { jobs: dead.map(|job| value(&job.body)).collect() }
            }
            // Of these responses, only `Done` can occur in this service.
            QueueResponse::Done
            | QueueResponse::DeadlineSoon
            | QueueResponse::Kicked(_)
            | QueueResponse::Tube(_)
            | QueueResponse::Tubes(_) => Message::CompleteOk,
        }
    }
}
