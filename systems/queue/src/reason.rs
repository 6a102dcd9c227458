//! The reasons for which the queue refuses a request.

use squall_node::{Refusal, code};

const QUEUE_FULL_TEXT: &str = "the queue is full: try again later";

/// The reason why a command or query was refused. A refused request has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The job or tube does not exist, or the job is not in the required state.
    NotFound,
    /// The lease has expired: the job is ready again, or was given to another worker.
    Stale,
    /// The idempotency key belongs to a job with a different body.
    Conflict,
    /// The queue has reached its size limit.
    Full,
}

impl Reason {
    /// Returns the reason for a refusal, or `None` if the refusal did not come from the queue.
    #[must_use]
    pub fn from_refusal(refusal: &Refusal) -> Option<Self> {
        match refusal.code {
            code::KEY_DOES_NOT_EXIST => Some(Self::NotFound),
            code::PRECONDITION_FAILED if refusal.text == QUEUE_FULL_TEXT => Some(Self::Full),
            code::PRECONDITION_FAILED => Some(Self::Stale),
            code::KEY_ALREADY_EXISTS => Some(Self::Conflict),
            _ => None,
        }
    }
}

impl From<Reason> for Refusal {
    fn from(reason: Reason) -> Self {
        let (code, text) = match reason {
            Reason::NotFound => (code::KEY_DOES_NOT_EXIST, "there is no such job"),
            Reason::Stale => (code::PRECONDITION_FAILED, "the lease is over"),
            Reason::Conflict => (code::KEY_ALREADY_EXISTS, "the key belongs to another job"),
            // Not "temporarily unavailable": that code describes a single member, and another
            // member may have accepted the job.
            Reason::Full => (code::PRECONDITION_FAILED, QUEUE_FULL_TEXT),
        };
        Self { code, text: text.to_owned() }
    }
}
