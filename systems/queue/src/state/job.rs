//! The stored representation of jobs, leases and tubes.

use std::sync::Arc;

use crate::codec::{choice, record};
use crate::command::{Counts, Retry, Tube};

/// A stored job. A million may be queued, so rarely used fields are in [`JobExtras`].
#[derive(Clone, Debug)]
pub(super) struct StoredJob {
    pub(super) body: Arc<[u8]>,
    pub(super) tube: u32,
    pub(super) priority: u32,
    /// When the job was put, on the group's clock.
    pub(super) put_ms: u64,
    pub(super) lease_ms: u64,
    pub(super) state: JobState,
    pub(super) extras: Option<Arc<JobExtras>>,
}

/// The state of a job. Each state has its own index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JobState {
    Ready,
    /// Delayed until the given time.
    Delayed(u64),
    /// The job's lease is in [`Queue::leases`](super::Queue).
    Reserved,
    /// Buried, with a sequence number that orders the buried jobs.
    Buried(u64),
    /// Completed, with a sequence number that orders the completed jobs.
    Completed(u64),
}

/// Fields that only some jobs need.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct JobExtras {
    pub(super) kind: String,
    pub(super) key: String,
    pub(super) retry: Retry,
    /// The most recent delay.
    pub(super) delay_ms: u64,
    pub(super) counts: Counts,
    /// The token of the most recent lease.
    pub(super) token: u64,
    pub(super) worker: String,
    pub(super) is_dead: bool,
    pub(super) error: String,
    pub(super) result: Arc<[u8]>,
}

/// A worker's lease on a job.
#[derive(Clone, Debug)]
pub(super) struct Lease {
    /// Derived from the index of the log entry that granted the lease, so tokens only increase.
    pub(super) token: u64,
    pub(super) lease_ms: u64,
    /// When the lease expires.
    pub(super) until_ms: u64,
    /// Time of the next event: either the lease expires or its connection is warned.
    pub(super) due_ms: u64,
    /// The connection that holds the lease, or `None` if the token alone identifies the holder.
    pub(super) owner: Option<Connection>,
}

/// A client connection, identified as in [`Owner`](squall_replica::Owner).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Connection {
    pub(super) client: Arc<str>,
    pub(super) first: u64,
}

/// A job that was put with an idempotency key.
#[derive(Clone, Debug)]
pub(super) struct IdempotencyRecord {
    pub(super) id: u64,
    /// Hash of the job's tube, kind and body.
    pub(super) digest: u64,
    /// Sequence number that orders the keys by age.
    pub(super) sequence: u64,
    pub(super) put_ms: u64,
}

/// A tube and its statistics.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredTube {
    pub(super) stats: Tube,
    pub(super) paused_until_ms: u64,
    /// Sequence number assigned when the tube became empty, or 0 if it has jobs.
    pub(super) idle_sequence: u64,
}

record!(StoredJob { body, tube, priority, put_ms, lease_ms, state, extras });
choice!(JobState { 0 Ready, 1 Delayed(until), 2 Reserved, 3 Buried(place), 4 Completed(place), });
record!(JobExtras { kind, key, retry, delay_ms, counts, token, worker, is_dead, error, result });
record!(Lease { token, lease_ms, until_ms, due_ms, owner });
record!(Connection { client, first });
record!(IdempotencyRecord { id, digest, sequence, put_ms });
record!(StoredTube { stats, paused_until_ms, idle_sequence });

impl StoredJob {
    /// Returns the optional fields for modification, allocating them if necessary.
    pub(super) fn extras_mut(&mut self) -> &mut JobExtras {
        Arc::make_mut(self.extras.get_or_insert_default())
    }

    pub(super) fn kind(&self) -> &str {
        self.extras.as_ref().map_or("", |more| &more.kind)
    }

    pub(super) fn retry_policy(&self) -> Retry {
        self.extras.as_ref().map(|more| more.retry).unwrap_or_default()
    }

    pub(super) fn lease_token(&self) -> u64 {
        self.extras.as_ref().map_or(0, |more| more.token)
    }

    pub(super) fn is_dead(&self) -> bool {
        self.extras.as_ref().is_some_and(|more| more.is_dead)
    }

    /// Returns the size of the job's body and result, in bytes.
    pub(super) fn size_bytes(&self) -> u64 {
        self.body.len() as u64 + self.extras.as_ref().map_or(0, |more| more.result.len() as u64)
    }
}
