//! The queue's requests and responses.
//!
//! All times are durations in milliseconds. They are measured on the group's clock, which stops
//! while there is no leader, so a delay or lease can expire late but never early.
//!
//! A refused request has no effect; [`Reason`](crate::Reason) gives the cause.

use std::sync::Arc;

/// A request that changes the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Adds a job. Returns [`QueueResponse::Put`].
    Put(Box<Put>),
    /// Reserves the next ready job from a set of tubes: the one with the lowest priority value,
    /// then the oldest. Returns [`QueueResponse::Job`] or [`QueueResponse::DeadlineSoon`], or fails
    /// with `not_yet()`.
    Reserve(Reserve),
    /// Reserves a specific job if it is ready, delayed or buried. Returns [`QueueResponse::Job`].
    ReserveJob {
        /// The job's id.
        id: u64,
    },
    /// Deletes a job that the caller has reserved or, with [`LeaseHolder::Connection`], one that is
    /// not reserved. Returns [`QueueResponse::Done`].
    Delete {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
    },
    /// Marks a job as completed. The job and its result can be looked up until
    /// `COMPLETED_MAX` more jobs have completed. Returns
    /// [`QueueResponse::Done`], even if retried with the same token.
    Complete {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
        /// The job's result.
        result: Arc<[u8]>,
    },
    /// Reports a failed attempt. The job is retried after a backoff, or becomes a dead letter.
    /// Returns [`QueueResponse::Failed`].
    Fail {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
        /// A human-readable error message.
        error: String,
    },
    /// Puts a reserved job back in the queue. This counts as a failed attempt if the job has an
    /// attempt limit. Returns [`QueueResponse::Failed`].
    Release {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
        /// The job's new priority.
        priority: u32,
        /// Delay before the job becomes ready.
        delay_ms: u64,
    },
    /// Sets a job aside until it is kicked. Returns [`QueueResponse::Done`].
    Bury {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
        /// The job's new priority.
        priority: u32,
    },
    /// Renews a lease. Returns [`QueueResponse::Touched`].
    Touch {
        /// The job's id.
        id: u64,
        /// The lease holder.
        by: LeaseHolder,
    },
    /// Makes a tube's buried jobs ready, in the order they were buried, or its delayed jobs if none
    /// are buried. Returns [`QueueResponse::Kicked`].
    Kick {
        /// The tube's name.
        tube: String,
        /// Maximum number of jobs, capped at [`KICKED_MAX`](crate::KICKED_MAX).
        most: u64,
    },
    /// Makes a buried or delayed job ready and resets its attempt count. Returns
    /// [`QueueResponse::Done`].
    KickJob {
        /// The job's id.
        id: u64,
    },
    /// Temporarily stops jobs from being reserved from a tube. Returns [`QueueResponse::Done`].
    Pause {
        /// The tube's name.
        tube: String,
        /// Duration of the pause.
        pause_ms: u64,
        /// Whether a client uses or watches the tube, in which case it exists even without jobs.
        is_used: bool,
    },
    /// Runs a query through the log. This costs a log entry, but reports current ages and remaining
    /// times; a plain [`Query`] reports them as of the last command.
    Look(Query),
}

/// A new job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Put {
    /// The destination tube, which need not exist yet.
    pub tube: String,
    /// The priority. Lower values are served first.
    pub priority: u32,
    /// Delay before the job becomes ready.
    pub delay_ms: u64,
    /// Lease duration, unless the worker requests a different one.
    pub lease_ms: u64,
    /// The job's payload.
    pub body: Arc<[u8]>,
    /// The job type, which workers can filter by; see [`Reserve::kinds`]. May be empty.
    pub kind: String,
    /// The idempotency key, or empty for none. For [`KEYS_MS`](crate::KEYS_MS), reusing the key
    /// returns the same job if the body matches, and is refused otherwise.
    pub key: String,
    /// The retry policy.
    pub retry: Retry,
    /// The job is refused if its tube already has this many ready or delayed jobs. 0 means no
    /// limit.
    pub waiting_max: u64,
    /// The job is refused if the bodies and results of all jobs already total this many bytes. 0
    /// means no limit.
    pub bytes_max: u64,
}

/// The retry policy for failed attempts and expired leases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retry {
    /// Number of failed attempts after which the job becomes a dead letter, or 0 for no limit.
    pub attempts_max: u32,
    /// Base of the exponential backoff. The delay before a retry is random, up to a bound that
    /// starts from this value and doubles with each attempt.
    pub backoff_ms: u32,
    /// Maximum delay before a retry.
    pub backoff_max_ms: u32,
}

impl Retry {
    /// Returns the maximum backoff after the given number of failures.
    pub(crate) fn backoff_max_ms(self, failures: u32) -> u64 {
        let doubled = u64::from(self.backoff_ms).saturating_mul(1 << failures.min(32));
        doubled.min(self.backoff_max_ms.into())
    }
}

/// A request to reserve a job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reserve {
    /// The tubes to reserve from.
    pub tubes: Vec<String>,
    /// The acceptable job kinds, or empty for any kind. Without [`Reserve::with_full_search`],
    /// only the first [`SEARCHED_MAX`](crate::SEARCHED_MAX) ready jobs of each tube are searched.
    pub kinds: Vec<String>,
    /// Lease duration, or 0 to use the job's own setting.
    pub lease_ms: u64,
    /// The worker's display name. If `None`, the requesting connection holds the job, and releases
    /// it on closing.
    pub worker: Option<String>,
}

/// Marks a [`Reserve`] that searches all ready jobs. No tube name contains a zero byte.
const FULL_SEARCH_TUBE: &str = "\0full search";
/// The feature level at which members search all ready jobs if a request asks for it.
pub(crate) const FULL_SEARCH_LEVEL: u32 = 5;

impl Reserve {
    /// Makes the request find a job of one of its kinds behind any number of other jobs.
    #[must_use]
    pub fn with_full_search(mut self) -> Self {
        if !self.kinds.is_empty() {
            self.tubes.push(FULL_SEARCH_TUBE.to_owned());
        }
        self
    }

    pub(crate) fn is_full_search(&self) -> bool {
        self.tubes.iter().any(|tube| tube == FULL_SEARCH_TUBE)
    }

    /// Restricts the search to the front of each tube, as members below [`FULL_SEARCH_LEVEL`] do.
    pub(crate) fn limit_search(&mut self) {
        self.tubes.retain(|tube| tube != FULL_SEARCH_TUBE);
    }
}

/// Identifies the holder of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaseHolder {
    /// The requesting connection.
    Connection,
    /// Any caller that presents this token.
    Token(u64),
    /// The current holder, whoever it is. This gives no protection against a worker whose lease has
    /// expired. It occurs in the logs of earlier releases.
    Anyone,
}

/// A read-only request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// Looks up one job. Returns [`QueueResponse::Job`].
    Job {
        /// The job's id.
        id: u64,
    },
    /// Looks up the next job with a given status in a tube: the next to be reserved, to become
    /// ready, or to be kicked. Returns [`QueueResponse::Job`].
    First {
        /// The tube's name.
        tube: String,
        /// [`Status::Ready`], [`Status::Delayed`] or [`Status::Buried`].
        status: Status,
    },
    /// Lists a tube's buried jobs, including dead letters, in the order they were buried. Returns
    /// [`QueueResponse::Jobs`].
    Buried {
        /// The tube's name.
        tube: String,
        /// Lists only jobs with a higher [`Job::buried`]. Use 0 to start from the beginning.
        after: u64,
        /// Maximum number of results, capped at [`LISTED_MAX`](crate::LISTED_MAX).
        most: u64,
    },
    /// Lists a tube's reserved jobs, oldest first. Returns [`QueueResponse::Jobs`].
    Reserved {
        /// The tube's name.
        tube: String,
        /// Lists only jobs with a higher id. Use 0 to start from the beginning.
        after: u64,
        /// Maximum number of results, capped at [`LISTED_MAX`](crate::LISTED_MAX).
        most: u64,
    },
    /// Reads the statistics of a tube. Returns [`QueueResponse::Tube`].
    Tube {
        /// The tube's name.
        name: String,
    },
    /// Reads the combined statistics of all tubes. Returns [`QueueResponse::Tube`] with an empty
    /// name.
    Total,
    /// Lists tubes, sorted by name. Returns [`QueueResponse::Tubes`].
    Tubes {
        /// Lists only names that sort after this one. Leave it empty to start from the beginning.
        after: String,
        /// Maximum number of results, capped at [`LISTED_MAX`](crate::LISTED_MAX).
        most: u64,
    },
}

/// A response from the queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueResponse {
    /// The response to [`Command::Put`].
    Put {
        /// The job's id. Ids start at 1 and increase.
        id: u64,
        /// Whether the job had already been put with the same idempotency key.
        is_repeated: bool,
    },
    /// A job.
    Job(Box<Job>),
    /// No job is ready, and a lease held by this connection expires in less than
    /// `SOON_MS`.
    DeadlineSoon,
    /// The command succeeded.
    Done,
    /// The response to [`Command::Fail`] and [`Command::Release`].
    Failed {
        /// [`Status::Ready`], [`Status::Delayed`] or [`Status::Buried`].
        status: Status,
        /// Failed attempts so far.
        failures: u32,
        /// Delay before the job becomes ready.
        delay_ms: u64,
    },
    /// The response to [`Command::Touch`].
    Touched {
        /// How long the lease lasts.
        lease_ms: u64,
    },
    /// The response to [`Command::Kick`]: the number of jobs kicked.
    Kicked(u64),
    /// The response to [`Query::Buried`] and [`Query::Reserved`].
    Jobs {
        /// Total number of matching jobs.
        total: u64,
        /// One page of the matching jobs.
        jobs: Vec<Job>,
    },
    /// The statistics of a tube.
    Tube(Box<Tube>),
    /// The response to [`Query::Tubes`].
    Tubes(Vec<Tube>),
}

/// The state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The job can be reserved.
    Ready,
    /// The job will become ready after a delay.
    Delayed,
    /// A worker holds a lease on the job.
    Reserved,
    /// The job was set aside, or is a dead letter.
    Buried,
    /// The job has completed, but can still be looked up.
    Completed,
}

/// A job and all its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// The job's id.
    pub id: u64,
    /// The tube that the job belongs to.
    pub tube: String,
    /// The job's payload.
    pub body: Arc<[u8]>,
    /// The job's current state.
    pub status: Status,
    /// The priority. Lower values are served first.
    pub priority: u32,
    /// Lease duration.
    pub lease_ms: u64,
    /// The most recent delay applied to the job.
    pub delay_ms: u64,
    /// Time since the job was put.
    pub age_ms: u64,
    /// Time remaining on the job's delay or lease.
    pub left_ms: u64,
    /// The fencing token of the latest lease, or 0 if the job was never reserved. Later leases have
    /// higher tokens.
    pub token: u64,
    /// The current or most recent worker.
    pub worker: String,
    /// The job type, which workers can filter by.
    pub kind: String,
    /// The idempotency key, or empty for none.
    pub key: String,
    /// The retry policy.
    pub retry: Retry,
    /// Whether the job is a dead letter.
    pub is_dead: bool,
    /// A sequence number assigned when the job is buried, or 0 if it is not buried.
    pub buried: u64,
    /// The job's event counters.
    pub counts: Counts,
    /// The result, if the job has completed.
    pub result: Arc<[u8]>,
    /// Why the last attempt failed.
    pub error: String,
}

/// Event counters for a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Number of times the job was reserved.
    pub reserves: u32,
    /// Number of leases that expired.
    pub timeouts: u32,
    /// Number of times the job was released.
    pub releases: u32,
    /// Number of times the job was buried.
    pub buries: u32,
    /// Number of times the job was kicked.
    pub kicks: u32,
    /// Number of failed attempts since the job was last kicked.
    pub failures: u32,
}

/// The statistics of a tube.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tube {
    /// The tube's name.
    pub name: String,
    /// Ready jobs.
    pub ready: u64,
    /// Ready jobs with a priority below 1,024.
    pub urgent: u64,
    /// Delayed jobs.
    pub delayed: u64,
    /// Reserved jobs.
    pub reserved: u64,
    /// Buried jobs, including dead letters.
    pub buried: u64,
    /// Dead letters.
    pub dead: u64,
    /// Total number of jobs put.
    pub puts: u64,
    /// Total number of jobs deleted.
    pub deletes: u64,
    /// Total number of jobs completed.
    pub completed: u64,
    /// Total number of expired leases.
    pub timeouts: u64,
    /// Number of times the tube was paused.
    pub pauses: u64,
    /// Duration of the current pause, or 0 if the tube is not paused.
    pub pause_ms: u64,
    /// Time remaining in the current pause.
    pub pause_left_ms: u64,
}

impl Tube {
    /// Returns the number of jobs in the tube.
    #[must_use]
    pub const fn jobs(&self) -> u64 {
        self.ready + self.delayed + self.reserved + self.buried
    }
}
