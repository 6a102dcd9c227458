//! Execution of read-only queries.

use std::sync::Arc;

use super::Queue;
use super::job::{Place, StoredJob, StoredTube};
use crate::Reason;
use crate::command::{Answer, Job, Query, Status, Tube};

/// Maximum number of jobs or tubes in one response.
pub const LISTED_MAX: u64 = 1_000;
/// Approximate maximum size of the bodies in a page of pending jobs.
const PAGE_BYTES_MAX: usize = 4 << 20;

/// Prefixes of the tube name that change the meaning of [`Query::Reserved`], since that enum cannot
/// gain variants. No tube name contains a zero byte.
const PENDING: &str = "\0pending ";
const READY: &str = "\0ready";

impl Query {
    /// Lists a tube's ready and delayed jobs, oldest first, like [`Query::Reserved`].
    #[must_use]
    pub fn pending(tube: &str, after: u64, most: u64) -> Self {
        Self::Reserved { tube: format!("{PENDING}{tube}"), after, most }
    }

    /// Lists the oldest ready job of all tubes, if there is one.
    #[must_use]
    pub fn oldest_ready() -> Self {
        Self::Reserved { tube: READY.to_owned(), after: 0, most: 1 }
    }

    /// Returns whether members at feature level 0 lack this query.
    pub(crate) fn is_added(&self) -> bool {
        matches!(self, Self::Reserved { tube, .. } if tube.starts_with('\0'))
    }
}

impl Queue {
    pub(super) fn tell(&self, query: &Query) -> Result<Answer, Reason> {
        match query {
            Query::Job { id } => self.job(*id),
            Query::First { tube, status } => {
                let tube = self.names.get(&tube[..]).ok_or(Reason::NotFound)?;
                self.job(self.first(*tube, *status).ok_or(Reason::NotFound)?)
            }
            Query::Buried { tube, after, most } => Ok(self.some_buried(tube, *after, *most)),
            Query::Reserved { tube, .. } if tube == READY => {
                let mut jobs = self.jobs.iter().filter(|(_, job)| job.place == Place::Ready);
                let total = self.total().ready;
                let oldest = if total == 0 { None } else { jobs.next() };
                let jobs = oldest.map(|(id, job)| self.describe(*id, job)).into_iter().collect();
                Ok(Answer::Jobs { total, jobs })
            }
            Query::Reserved { tube, after, most } => Ok(match tube.strip_prefix(PENDING) {
                Some(tube) => self.some_pending(tube, *after, *most),
                None => self.some_reserved(tube, *after, *most),
            }),
            Query::Tube { name } => {
                let pipe = self.names.get(&name[..]).and_then(|tube| self.tubes.get(tube));
                let figures = self.figures(pipe.ok_or(Reason::NotFound)?);
                Ok(Answer::Tube(Box::new(figures)))
            }
            Query::Total => Ok(Answer::Tube(Box::new(self.total()))),
            Query::Tubes { after, most } => {
                let names = self.names.from(&after[..]).filter(|(name, _)| ***name != **after);
                let pipes = names.filter_map(|(_, tube)| self.tubes.get(tube));
                let tubes = pipes.take(at_most(*most)).map(|pipe| self.figures(pipe));
                Ok(Answer::Tubes(tubes.collect()))
            }
        }
    }

    /// Returns a job with all its metadata.
    pub(super) fn job(&self, id: u64) -> Result<Answer, Reason> {
        let job = self.jobs.get(&id).ok_or(Reason::NotFound)?;
        Ok(Answer::Job(Box::new(self.describe(id, job))))
    }

    fn describe(&self, id: u64, job: &StoredJob) -> Job {
        let tube = self.tubes.get(&job.tube).map(|pipe| pipe.figures.name.clone());
        let more = job.more.as_deref().cloned().unwrap_or_default();
        let lease = self.leases.get(&id);
        let (status, until, buried) = match job.place {
            Place::Ready => (Status::Ready, 0, 0),
            Place::Delayed(until) => (Status::Delayed, until, 0),
            Place::Reserved => (Status::Reserved, lease.map_or(0, |lease| lease.until_ms), 0),
            Place::Buried(place) => (Status::Buried, 0, place),
            Place::Completed(_) => (Status::Completed, 0, 0),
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

    fn first(&self, tube: u32, status: Status) -> Option<u64> {
        match status {
            Status::Ready => self.first_ready(tube, &[]),
            Status::Delayed => {
                let ((of, _, id), ()) = self.delayed.from(&(tube, 0, 0)).next()?;
                (*of == tube).then_some(*id)
            }
            Status::Buried => {
                let ((of, _), id) = self.buried.from(&(tube, 0)).next()?;
                (*of == tube).then_some(*id)
            }
            Status::Reserved | Status::Completed => None,
        }
    }

    fn some_buried(&self, tube: &str, after: u64, most: u64) -> Answer {
        let Some(&tube) = self.names.get(tube) else {
            return Answer::Jobs { total: 0, jobs: Vec::new() };
        };
        let buried = self.buried.from(&(tube, after.saturating_add(1)));
        let buried = buried.take_while(|((of, _), _)| *of == tube).take(at_most(most));
        let jobs = buried.filter_map(|(_, id)| Some(self.describe(*id, self.jobs.get(id)?)));
        let total = self.tubes.get(&tube).map_or(0, |pipe| pipe.figures.buried);
        Answer::Jobs { total, jobs: jobs.collect() }
    }

    fn some_reserved(&self, tube: &str, after: u64, most: u64) -> Answer {
        let Some(of) = self.names.get(tube) else {
            return Answer::Jobs { total: 0, jobs: Vec::new() };
        };
        let reserved = self.leases.from(&after.saturating_add(1));
        let jobs = reserved.filter_map(|(&id, _)| Some((id, self.jobs.get(&id)?)));
        let jobs = jobs.filter(|(_, job)| job.tube == *of).take(at_most(most));
        let jobs = jobs.map(|(id, job)| self.describe(id, job)).collect();
        Answer::Jobs { total: self.tubes.get(of).map_or(0, |pipe| pipe.figures.reserved), jobs }
    }

    fn some_pending(&self, tube: &str, after: u64, most: u64) -> Answer {
        let of = self.names.get(tube);
        let figures = of.and_then(|of| self.tubes.get(of)).map(|pipe| &pipe.figures);
        let total = figures.map_or(0, |figures| figures.ready + figures.delayed);
        let is_pending = |job: &StoredJob| matches!(job.place, Place::Ready | Place::Delayed(_));
        let jobs = self.jobs.from(&after.saturating_add(1));
        let jobs = jobs.filter(|(_, job)| Some(&job.tube) == of && is_pending(job));
        let mut bytes = 0;
        let jobs = jobs.take(at_most(most.min(total))).take_while(|(_, job)| {
            let before = bytes;
            bytes += job.body.len();
            before < PAGE_BYTES_MAX
        });
        Answer::Jobs { total, jobs: jobs.map(|(id, job)| self.describe(*id, job)).collect() }
    }

    fn figures(&self, pipe: &StoredTube) -> Tube {
        let pause_left_ms = pipe.paused_until_ms.saturating_sub(self.now_ms);
        Tube { pause_left_ms, ..pipe.figures.clone() }
    }

    fn total(&self) -> Tube {
        let mut sum = self.forgotten.clone();
        self.tubes.iter().for_each(|(_, pipe)| sum.add(&pipe.figures));
        sum
    }
}

fn at_most(most: u64) -> usize {
    usize::try_from(most.min(LISTED_MAX)).unwrap_or(usize::MAX)
}
