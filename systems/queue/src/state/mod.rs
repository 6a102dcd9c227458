//! The replicated state: jobs, leases and deadlines.

mod apply;
mod keys;
mod leases;

mod attempts;

mod queries;

mod indexes;
mod tubes;

mod job;
mod map;
mod rules;
mod snapshot;

use std::sync::Arc;

use squall_node::{Refusal, WireError, hash_bytes, hash_text, mix};
use squall_replica::{ApplyContext, Owner, SnapshotSource, State};

pub use self::apply::KICKED_MAX;
pub use self::attempts::TICKED_MAX;
use self::job::{Connection, IdempotencyRecord, Lease, StoredJob, StoredTube};
pub use self::keys::{KEYS_MAX, KEYS_MS};
pub use self::leases::SEARCHED_MAX;
use self::map::Map;
pub use self::queries::LISTED_MAX;
pub use self::rules::{Known, RULES, Rule};
use crate::command::{Command, FULL_SEARCH_LEVEL, Query, QueueResponse, Tube};

/// The work queue of a group. Clones are cheap, because they share data until it is modified.
///
/// - Every job is in `jobs` and, according to its `place`, in exactly one of `ready`, `delayed`,
///   `leases`, `buried` and `completed`.
/// - `deadlines` contains every delayed job and every lease that can expire.
/// - `held` contains every lease that belongs to a connection.
/// - A tube's `figures` count all its jobs except completed ones.
#[derive(Clone, Debug, Default)]
pub struct Queue {
    jobs: Map<u64, StoredJob>,
    /// Ready jobs, ordered by (tube, priority, job). A tube's first entry is reserved next.
    ready: Map<(u32, u32, u64), ()>,
    /// Ready jobs that have a kind, ordered by (tube, hash of the kind, priority, job).
    ready_by_kind: Map<(u32, u64, u32, u64), ()>,
    /// Delayed jobs, ordered by (tube, ready time, job).
    delayed: Map<(u32, u64, u64), ()>,
    leases: Map<u64, Lease>,
    /// Maps (tube, burial order) to the id of each buried job.
    buried: Map<(u32, u64), u64>,
    completed: Map<u64, u64>,
    /// Job deadlines, ordered by (time, job).
    deadlines: Map<(u64, u64), ()>,
    held: Map<(Connection, u64), ()>,
    tubes: Map<u32, StoredTube>,
    tube_ids: Map<Arc<str>, u32>,
    /// Empty tubes, in the order in which they became empty.
    idle_tubes: Map<u64, u32>,
    /// Paused tubes, ordered by the time at which they resume.
    pauses: Map<(u64, u32), ()>,
    keys: Map<Arc<str>, IdempotencyRecord>,
    /// Idempotency keys, oldest first.
    key_ages: Map<u64, Arc<str>>,
    /// The accumulated statistics of evicted tubes.
    evicted_stats: Tube,
    /// The last sequence number issued. Job ids have a separate counter.
    last_sequence: u64,
    last_id: u64,
    last_tube: u32,
    /// The difference between a new fencing token and its log index. A restore raises it.
    token_offset: u64,
    /// Total size of all jobs in bytes, including the completed ones.
    bytes: u64,
    completed_bytes: u64,
    /// The group's clock as of the last applied entry.
    now_ms: u64,
    /// Topics that have changed since the last call to [`State::touched`].
    topics: Vec<u64>,
    /// The disabled rule, if any; see [`Rule`].
    disabled_rule: Option<Rule>,
}

/// Returns the topic to wait on for any job in a tube; see
/// [`StateOperation::Wait`](squall_replica::StateOperation).
#[must_use]
pub const fn tube_topic(tube: &str) -> u64 {
    hash_text(tube)
}

/// Returns the topic to wait on for a job of this kind.
#[must_use]
pub(crate) const fn kind_topic(tube: &str, kind: &str) -> u64 {
    mix(hash_text(tube) ^ mix(hash_text(kind)))
}

/// Returns the topic that signals changes to a job. The connection that holds the job also waits on
/// it, in order to receive [`QueueResponse::DeadlineSoon`].
#[must_use]
pub const fn job_topic(id: u64) -> u64 {
    mix(id)
}

impl Queue {
    /// Creates an empty queue with one rule disabled.
    fn without(rule: Rule) -> Self {
        Self { disabled_rule: Some(rule), ..Self::default() }
    }

    fn is_rule_enabled(&self, rule: Rule) -> bool {
        rule.is_enabled(self.disabled_rule)
    }
}

/// Estimated memory of a job, a key or a tube, apart from its body: the entry and its indexes.
const ENTRY_BYTES: usize = 256;
/// Maximum first token or id after a restore, which is a time in the year 2183. Even with a wrong
/// clock, both thus stay below 2^53, where JSON numbers are exact.
const RESUMED_NUMBER_MAX: u64 = 3 << 51;

impl State for Queue {
    type Command = Command;
    type Answer = QueueResponse;
    type Query = Query;
    type View = Self;

    const KNOWS_OWNERS: bool = true;
    const COUNTS_DOWNTIME: bool = true;
    const IS_COMPARABLE: bool = true;

    fn apply(&mut self, at: ApplyContext, command: &Command) -> Result<QueueResponse, Refusal> {
        self.apply_for(at, &Owner::default(), command)
    }

    fn apply_for(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        command: &Command,
    ) -> Result<QueueResponse, Refusal> {
        self.now_ms = at.time_ms;
        self.execute(at, who, command)
    }

    fn bytes(&self) -> usize {
        // Completed jobs have a limit of their own. If they counted, draining would free nothing.
        let entries = self.jobs.len() - self.completed.len() + self.keys.len() + self.tubes.len();
        let bytes = usize::try_from(self.bytes - self.completed_bytes).unwrap_or(usize::MAX);
        bytes.saturating_add(entries * ENTRY_BYTES)
    }

    fn snapshot_bytes(&self) -> usize {
        let completed = usize::try_from(self.completed_bytes).unwrap_or(usize::MAX);
        self.bytes().saturating_add(completed + self.completed.len() * ENTRY_BYTES)
    }

    /// Summarizes a queue that is small enough for a lesson's figure.
    fn show(&self, _member: &str, out: &mut squall_node::View) {
        const SHOWN_JOBS_MAX: usize = 8;
        if self.jobs.len() <= SHOWN_JOBS_MAX {
            let waiting = self.ready.len() + self.delayed.len();
            let leased = self.leases.len();
            let dead = self.buried.len();
            out.set_display(
                "data",
                format_args!("{waiting} waiting, {leased} leased, {dead} dead"),
            );
        }
    }

    fn answer_bytes(answer: &QueueResponse) -> usize {
        match answer {
            QueueResponse::Job(job) => job.body.len(),
            QueueResponse::Jobs { jobs, .. } => jobs.iter().map(|job| job.body.len()).sum(),
            _ => 0,
        }
    }

    /// A lease's token is derived from its index, so only one lease may begin per entry.
    fn can_batch(command: &Command) -> bool {
        !matches!(command, Command::Reserve(_) | Command::ReserveJob { .. })
    }

    fn feature_level(command: &Command) -> u32 {
        match command {
            Command::Reserve(wanted) if wanted.is_full_search() => FULL_SEARCH_LEVEL,
            _ => 0,
        }
    }

    fn is_too_early(&self, who: &Owner, command: &Command) -> bool {
        matches!(command, Command::Reserve(wanted) if self.would_block(who, wanted))
    }

    fn deadline(&self) -> Option<u64> {
        let (job, tube) = (self.deadlines.first(), self.pauses.first());
        let (job, tube) = (job.map(|((at, _), ())| *at), tube.map(|((at, _), ())| *at));
        job.into_iter().chain(tube).min()
    }

    fn tick(&mut self, at: ApplyContext) {
        self.now_ms = at.time_ms;
        self.process_deadlines(at);
    }

    fn on_downtime(&mut self, at: ApplyContext, downtime_ms: u64) {
        self.now_ms = at.time_ms;
        self.postpone_leases(downtime_ms);
    }

    /// The original queue logged less than one entry per microsecond, so its tokens are all below
    /// the current time.
    fn on_backup_restored(&mut self, at: ApplyContext, unix_us: u64) {
        let offset = unix_us.min(RESUMED_NUMBER_MAX).saturating_sub(at.index.0);
        self.token_offset = self.token_offset.max(offset);
    }

    /// The original queue accepted less than one job per microsecond, so its ids are all below the
    /// current time.
    fn skip_issued_ids(&mut self, unix_us: u64) {
        self.last_id = self.last_id.max(unix_us.min(RESUMED_NUMBER_MAX));
    }

    fn left(&mut self, at: ApplyContext, who: &Owner) {
        self.now_ms = at.time_ms;
        self.release_all(at, who);
    }

    fn touched(&mut self, topics: &mut Vec<u64>) {
        topics.append(&mut self.topics);
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, query: &Query) -> Result<QueueResponse, Refusal> {
        view.execute_query(query).map_err(Refusal::from)
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        let (mut view, mut cursor) = (view.clone(), Some(0));
        while let Some(at) = cursor {
            cursor = view.write_snapshot_batch(at, sink);
        }
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let (mut queue, mut cursor) = (Self::default(), Some(0));
        while let Some(at) = cursor {
            cursor = queue.read_snapshot_batch(at, from)?;
        }
        Ok(queue)
    }

    fn snapshot_from(view: &mut Self, cursor: u64, sink: &mut dyn FnMut(&[u8])) -> Option<u64> {
        view.write_snapshot_batch(cursor, sink)
    }

    fn restore_from(
        state: &mut Self,
        cursor: u64,
        from: &mut SnapshotSource<'_>,
    ) -> Result<Option<u64>, WireError> {
        state.read_snapshot_batch(cursor, from)
    }

    fn digest(&self) -> u64 {
        let mut digest = 0;
        Self::snapshot(self, &mut |piece| digest = mix(digest ^ hash_bytes(piece)));
        digest
    }
}
