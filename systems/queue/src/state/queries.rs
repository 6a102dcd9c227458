//! Execution of read-only queries.

use std::sync::Arc;

use super::Queue;
use super::job::{JobState, StoredJob, StoredTube};
use crate::Reason;
use crate::command::{Job, Query, QueueResponse, Status, Tube};

/// Maximum number of jobs or tubes in one response.
pub const LISTED_MAX: u64 = 1_000;
/// Approximate maximum size of the bodies in a page of pending jobs.
const PAGE_BYTES_MAX: usize = 4 << 20;

/// Prefixes of the tube name that change the meaning of [`Query::Reserved`], since that enum cannot
/// gain variants. No tube name contains a zero byte.
const PENDING_PREFIX: &str = "\0pending ";
const READY_PREFIX: &str = "\0ready";

impl Query {
    /// Lists a tube's ready and delayed jobs, oldest first, like [`Query::Reserved`].
    #[must_use]
    pub fn pending(tube: &str, after: u64, limit: u64) -> Self {
        Self::Reserved { tube: format!("{PENDING_PREFIX}{tube}"), after, most: limit }
    }

    /// Lists the oldest ready job of all tubes, if there is one.
    #[must_use]
    pub fn oldest_ready() -> Self {
        Self::Reserved { tube: READY_PREFIX.to_owned(), after: 0, most: 1 }
    }
}

impl Queue {
    pub(super) fn execute_query(&self, query: &Query) -> Result<QueueResponse, Reason> {
        match query {
            Query::Job { id } => self.job(*id),
            Query::First { tube, status } => {
                let tube = self.tube_ids.get(&tube[..]).ok_or(Reason::NotFound)?;
                self.job(self.first_job(*tube, *status).ok_or(Reason::NotFound)?)
            }
            Query::Buried { tube, after, most } => Ok(self.list_buried(tube, *after, *most)),
            Query::Reserved { tube, .. } if tube == READY_PREFIX => {
                let mut jobs = self.jobs.iter().filter(|(_, job)| job.state == JobState::Ready);
                let total = self.total_stats().ready;
                let oldest = if total == 0 { None } else { jobs.next() };
                let jobs =
                    oldest.map(|(id, job)| self.describe_job(*id, job)).into_iter().collect();
                Ok(QueueResponse::Jobs { total, jobs })
            }
            Query::Reserved { tube, after, most } => Ok(match tube.strip_prefix(PENDING_PREFIX) {
                Some(tube) => self.list_pending(tube, *after, *most),
                None => self.list_reserved(tube, *after, *most),
            }),
            Query::Tube { name } => {
                let pipe = self.tube_ids.get(&name[..]).and_then(|tube| self.tubes.get(tube));
                let figures = self.tube_stats(pipe.ok_or(Reason::NotFound)?);
                Ok(QueueResponse::Tube(Box::new(figures)))
            }
            Query::Total => Ok(QueueResponse::Tube(Box::new(self.total_stats()))),
            Query::Tubes { after, most } => {
                let names =
                    self.tube_ids.iter_from(&after[..]).filter(|(name, _)| ***name != **after);
                let pipes = names.filter_map(|(_, tube)| self.tubes.get(tube));
                let tubes = pipes.take(clamp_limit(*most)).map(|pipe| self.tube_stats(pipe));
                Ok(QueueResponse::Tubes(tubes.collect()))
            }
        }
    }

    /// Returns a job with all its metadata.
    pub(super) fn job(&self, id: u64) -> Result<QueueResponse, Reason> {
        let job = self.jobs.get(&id).ok_or(Reason::NotFound)?;
        Ok(QueueResponse::Job(Box::new(self.describe_job(id, job))))
    }

    fn describe_job(&self, id: u64, job: &StoredJob) -> Job {
        let tube = self.tubes.get(&job.tube).map(|pipe| pipe.stats.name.clone());
        let more = job.extras.as_deref().cloned().unwrap_or_default();
        let lease = self.leases.get(&id);
        let (status, until, buried) = match job.state {
            JobState::Ready => (Status::Ready, 0, 0),
            JobState::Delayed(until) => (Status::Delayed, until, 0),
            JobState::Reserved => (Status::Reserved, lease.map_or(0, |lease| lease.until_ms), 0),
            JobState::Buried(place) => (Status::Buried, 0, place),
            JobState::Completed(_) => (Status::Completed, 0, 0),
        };
        Job {
            id,
            tube: tube.unwrap_or_default(),
            body: Arc::clone(&job.body),
            status,
            priority: job.priority,
            lease_ms: lease.map_or(job.lease_ms, |lease| lease.lease_ms),
            delay_ms: more.delay_ms,
            age_ms: self.now_ms.saturating_sub(job.put_ms),
            left_ms: until.saturating_sub(self.now_ms),
            token: more.token,
            worker: more.worker,
            kind: more.kind,
            key: more.key,
            retry: more.retry,
            is_dead: more.is_dead,
            buried,
            counts: more.counts,
            result: more.result,
            error: more.error,
        }
    }

    fn first_job(&self, tube: u32, status: Status) -> Option<u64> {
        match status {
            Status::Ready => self.first_ready_job(tube, &[]),
            Status::Delayed => {
                let ((of, _, id), ()) = self.delayed.iter_from(&(tube, 0, 0)).next()?;
                (*of == tube).then_some(*id)
            }
            Status::Buried => {
                let ((of, _), id) = self.buried.iter_from(&(tube, 0)).next()?;
                (*of == tube).then_some(*id)
            }
            Status::Reserved | Status::Completed => None,
        }
    }

    fn list_buried(&self, tube: &str, after: u64, limit: u64) -> QueueResponse {
        let Some(&tube) = self.tube_ids.get(tube) else {
            return QueueResponse::Jobs { total: 0, jobs: Vec::new() };
        };
        let buried = self.buried.iter_from(&(tube, after.saturating_add(1)));
        let buried = buried.take_while(|((of, _), _)| *of == tube).take(clamp_limit(limit));
        let jobs = buried.filter_map(|(_, id)| Some(self.describe_job(*id, self.jobs.get(id)?)));
        let total = self.tubes.get(&tube).map_or(0, |pipe| pipe.stats.buried);
        QueueResponse::Jobs { total, jobs: jobs.collect() }
    }

    fn list_reserved(&self, tube: &str, after: u64, limit: u64) -> QueueResponse {
        let Some(of) = self.tube_ids.get(tube) else {
            return QueueResponse::Jobs { total: 0, jobs: Vec::new() };
        };
        let reserved = self.leases.iter_from(&after.saturating_add(1));
        let jobs = reserved.filter_map(|(&id, _)| Some((id, self.jobs.get(&id)?)));
        let jobs = jobs.filter(|(_, job)| job.tube == *of).take(clamp_limit(limit));
        let jobs = jobs.map(|(id, job)| self.describe_job(id, job)).collect();
        QueueResponse::Jobs {
            total: self.tubes.get(of).map_or(0, |pipe| pipe.stats.reserved),
            jobs,
        }
    }

    fn list_pending(&self, tube: &str, after: u64, limit: u64) -> QueueResponse {
        let of = self.tube_ids.get(tube);
        let figures = of.and_then(|of| self.tubes.get(of)).map(|pipe| &pipe.stats);
        let total = figures.map_or(0, |figures| figures.ready + figures.delayed);
        let is_pending =
            |job: &StoredJob| matches!(job.state, JobState::Ready | JobState::Delayed(_));
        let jobs = self.jobs.iter_from(&after.saturating_add(1));
        let jobs = jobs.filter(|(_, job)| Some(&job.tube) == of && is_pending(job));
        let mut bytes = 0;
        let jobs = jobs.take(clamp_limit(limit.min(total))).take_while(|(_, job)| {
            let before = bytes;
            bytes += job.body.len();
            before < PAGE_BYTES_MAX
        });
        QueueResponse::Jobs {
            total,
            jobs: jobs.map(|(id, job)| self.describe_job(*id, job)).collect(),
        }
    }

    fn tube_stats(&self, pipe: &StoredTube) -> Tube {
        let pause_left_ms = pipe.paused_until_ms.saturating_sub(self.now_ms);
        Tube { pause_left_ms, ..pipe.stats.clone() }
    }

    fn total_stats(&self) -> Tube {
        let mut sum = self.evicted_stats.clone();
        self.tubes.iter().for_each(|(_, pipe)| sum.add(&pipe.stats));
        sum
    }
}

fn clamp_limit(limit: u64) -> usize {
    usize::try_from(limit.min(LISTED_MAX)).unwrap_or(usize::MAX)
}
