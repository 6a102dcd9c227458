//! The ways in which an attempt ends: completion, failure or lease expiry.

use std::sync::Arc;

use squall_node::{Random, draw_key};
use squall_replica::{ApplyContext, Owner};

use super::job::JobState;
use super::{Queue, Rule, job_topic};
use crate::Reason;
use crate::command::{LeaseHolder, QueueResponse, Retry, Status};

/// Maximum number of deadlines processed per log entry. The next entry processes the rest.
pub const TICKED_MAX: usize = 1_000;

/// Key of the random draws for backoff delays.
const DOMAIN_BACKOFF: u64 = 0x6261_636b_6f66_6600;

impl Queue {
    pub(super) fn delete(
        &mut self,
        who: &Owner,
        id: u64,
        by: LeaseHolder,
    ) -> Result<QueueResponse, Reason> {
        match self.jobs.get(&id).map(|job| job.state) {
            None | Some(JobState::Completed(_)) => return Err(Reason::NotFound),
            Some(JobState::Reserved) => self.check_lease(who, id, by)?,
            Some(_) if matches!(by, LeaseHolder::Token(_)) => return Err(Reason::Stale),
            Some(_) => {}
        }
        if let Some(job) = self.jobs.get(&id) {
            self.update_tube_stats(job.tube, |tube| tube.deletes += 1);
        }
        self.remove(id);
        self.topics.push(job_topic(id));
        Ok(QueueResponse::Done)
    }

    pub(super) fn complete(
        &mut self,
        who: &Owner,
        id: u64,
        by: LeaseHolder,
        result: &Arc<[u8]>,
    ) -> Result<QueueResponse, Reason> {
        if let Some(job) = self.jobs.get(&id)
            && let (JobState::Completed(_), LeaseHolder::Token(token)) = (job.state, by)
            && token == job.lease_token()
        {
            return Ok(QueueResponse::Done);
        }
        self.check_lease(who, id, by)?;
        self.remove_from_index(id);
        let place = JobState::Completed(self.next_sequence());
        let Some(job) = self.jobs.get_mut(&id) else { return Err(Reason::NotFound) };
        job.state = place;
        job.extras_mut().result = Arc::clone(result);
        let (tube, size) = (job.tube, job.size_bytes());
        self.bytes += result.len() as u64;
        self.completed_bytes += size;
        self.register_job_state(id);
        self.update_tube_stats(tube, |tube| tube.completed += 1);
        self.update_idle_status(tube);
        self.evict_completed();
        Ok(QueueResponse::Done)
    }

    pub(super) fn fail(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        (id, by): (u64, LeaseHolder),
        error: &str,
    ) -> Result<QueueResponse, Reason> {
        self.check_lease(who, id, by)?;
        Ok(self.end_attempt(at, id, error, None))
    }

    pub(super) fn release(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        (id, by): (u64, LeaseHolder),
        priority: u32,
        delay_ms: u64,
    ) -> Result<QueueResponse, Reason> {
        self.check_lease(who, id, by)?;
        if let Some(job) = self.jobs.get_mut(&id) {
            job.priority = priority;
            let more = job.extras_mut();
            more.counts.releases += 1;
            more.delay_ms = delay_ms;
        }
        Ok(self.end_attempt(at, id, "released", Some(delay_ms)))
    }

    pub(super) fn bury(
        &mut self,
        who: &Owner,
        id: u64,
        by: LeaseHolder,
        priority: u32,
    ) -> Result<QueueResponse, Reason> {
        self.check_lease(who, id, by)?;
        if let Some(job) = self.jobs.get_mut(&id) {
            job.priority = priority;
            job.extras_mut().counts.buries += 1;
        }
        let place = JobState::Buried(self.next_sequence());
        self.set_job_state(id, place);
        Ok(QueueResponse::Done)
    }

    /// Releases all jobs held by a connection that has closed.
    pub(super) fn release_all(&mut self, at: ApplyContext, who: &Owner) {
        for id in self.jobs_held_by(who) {
            self.end_attempt(at, id, "the worker has left", Some(0));
        }
    }

    /// Processes the pauses, delays and leases that have expired.
    pub(super) fn process_deadlines(&mut self, at: ApplyContext) {
        while let Some((&(until, tube), ())) = self.pauses.first()
            && until <= self.now_ms
        {
            self.resume_tube(tube);
        }
        for _ in 0..TICKED_MAX {
            let Some((&(due, id), ())) = self.deadlines.first() else { return };
            if due > self.now_ms {
                return;
            }
            self.deadlines.remove(&(due, id));
            match self.leases.get_mut(&id) {
                None => self.set_job_state(id, JobState::Ready),
                // Warn the connection, which can still renew the lease.
                Some(lease) if lease.due_ms < lease.until_ms => {
                    lease.due_ms = lease.until_ms;
                    self.deadlines.insert((lease.until_ms, id), ());
                    self.topics.push(job_topic(id));
                }
                Some(_) => self.expire_lease(at, id),
            }
        }
    }

    fn expire_lease(&mut self, at: ApplyContext, id: u64) {
        if let Some(job) = self.jobs.get_mut(&id) {
            job.extras_mut().counts.timeouts += 1;
            let tube = job.tube;
            self.update_tube_stats(tube, |tube| tube.timeouts += 1);
        }
        self.end_attempt(at, id, "the lease ran out", None);
    }

    /// Ends an unsuccessful attempt. `delay_ms` is the delay before the next one, or `None` to use
    /// the job's retry policy.
    fn end_attempt(
        &mut self,
        at: ApplyContext,
        id: u64,
        error: &str,
        delay_ms: Option<u64>,
    ) -> QueueResponse {
        let last = u32::from(!self.is_rule_enabled(Rule::Attempts));
        let Some(job) = self.jobs.get_mut(&id) else { return QueueResponse::Done };
        let retry = job.retry_policy();
        let more = job.extras_mut();
        error.clone_into(&mut more.error);
        more.counts.failures += 1;
        let failures = more.counts.failures;
        let is_dead = retry.attempts_max != 0 && failures >= retry.attempts_max + last;
        more.is_dead = is_dead;
        if is_dead {
            more.counts.buries += 1;
        }
        if !self.is_rule_enabled(if is_dead { Rule::DeadLetters } else { Rule::GiveBack }) {
            self.remove(id);
            return QueueResponse::Failed { status: Status::Buried, failures, delay_ms: 0 };
        }
        let delay_ms = delay_ms.unwrap_or_else(|| backoff_ms(at, id, retry, failures));
        let (place, status) = match self.state_after_delay(delay_ms) {
            _ if is_dead => (JobState::Buried(self.next_sequence()), Status::Buried),
            JobState::Ready => (JobState::Ready, Status::Ready),
            place => (place, Status::Delayed),
        };
        self.set_job_state(id, place);
        QueueResponse::Failed { status, failures, delay_ms: if is_dead { 0 } else { delay_ms } }
    }
}

/// Returns the delay before the next attempt. Full jitter keeps jobs that failed together from
/// being retried together. Every member draws the same value.
fn backoff_ms(at: ApplyContext, id: u64, retry: Retry, failures: u32) -> u64 {
    let max = retry.backoff_max_ms(failures);
    Random::new(draw_key(DOMAIN_BACKOFF, at.index.0, id, 0)).below(max + 1)
}
