//! The ways in which an attempt ends: completion, failure or lease expiry.

use std::sync::Arc;

use squall_node::{Random, draw_key};
use squall_replica::{Applied, Owner};

use super::job::Place;
use super::{Queue, Rule, job_topic};
use crate::Reason;
use crate::command::{Answer, By, Retry, Status};

/// Maximum number of deadlines processed per log entry. The next entry processes the rest.
pub const TICKED_MAX: usize = 1_000;

/// Key of the random draws for backoff delays.
const BACKOFF: u64 = 0x6261_636b_6f66_6600;

impl Queue {
    pub(super) fn delete(&mut self, who: &Owner, id: u64, by: By) -> Result<Answer, Reason> {
        match self.jobs.get(&id).map(|job| job.place) {
            None | Some(Place::Completed(_)) => return Err(Reason::NotFound),
            Some(Place::Reserved) => self.check(who, id, by)?,
            Some(_) if matches!(by, By::Token(_)) => return Err(Reason::Stale),
            Some(_) => {}
        }
        if let Some(job) = self.jobs.get(&id) {
            self.note(job.tube, |tube| tube.deletes += 1);
        }
        self.remove(id);
        self.topics.push(job_topic(id));
        Ok(Answer::Done)
    }

    pub(super) fn complete(
        &mut self,
        who: &Owner,
        id: u64,
        by: By,
        result: &Arc<[u8]>,
    ) -> Result<Answer, Reason> {
        if let Some(job) = self.jobs.get(&id)
            && let (Place::Completed(_), By::Token(token)) = (job.place, by)
            && token == job.token()
        {
            return Ok(Answer::Done);
        }
        self.check(who, id, by)?;
        self.unlist(id);
        let place = Place::Completed(self.next());
        let Some(job) = self.jobs.get_mut(&id) else { return Err(Reason::NotFound) };
        job.place = place;
        job.more_mut().result = Arc::clone(result);
        let (tube, size) = (job.tube, job.size());
        self.bytes += result.len() as u64;
        self.completed_bytes += size;
        self.list(id);
        self.note(tube, |tube| tube.completed += 1);
        self.settle(tube);
        self.forget_completed();
        Ok(Answer::Done)
    }

    pub(super) fn fail(
        &mut self,
        at: Applied,
        who: &Owner,
        (id, by): (u64, By),
        error: &str,
    ) -> Result<Answer, Reason> {
        self.check(who, id, by)?;
        Ok(self.end_attempt(at, id, error, None))
    }

    pub(super) fn release(
        &mut self,
        at: Applied,
        who: &Owner,
        (id, by): (u64, By),
        priority: u32,
        delay_ms: u64,
    ) -> Result<Answer, Reason> {
        self.check(who, id, by)?;
        if let Some(job) = self.jobs.get_mut(&id) {
            job.priority = priority;
            let more = job.more_mut();
            more.counts.releases += 1;
            more.delay_ms = delay_ms;
        }
        Ok(self.end_attempt(at, id, "released", Some(delay_ms)))
    }

    pub(super) fn bury(
        &mut self,
        who: &Owner,
        id: u64,
        by: By,
        priority: u32,
    ) -> Result<Answer, Reason> {
        self.check(who, id, by)?;
        if let Some(job) = self.jobs.get_mut(&id) {
            job.priority = priority;
            job.more_mut().counts.buries += 1;
        }
        let place = Place::Buried(self.next());
        self.shift(id, place);
        Ok(Answer::Done)
    }

    /// Releases all jobs held by a connection that has closed.
    pub(super) fn release_all(&mut self, at: Applied, who: &Owner) {
        for id in self.held_by(who) {
            self.end_attempt(at, id, "the worker has left", Some(0));
        }
    }

    /// Processes the pauses, delays and leases that have expired.
    pub(super) fn pass_deadlines(&mut self, at: Applied) {
        while let Some((&(until, tube), ())) = self.pauses.first()
            && until <= self.now_ms
        {
            self.resume(tube);
        }
        for _ in 0..TICKED_MAX {
            let Some((&(due, id), ())) = self.due.first() else { return };
            if due > self.now_ms {
                return;
            }
            self.due.remove(&(due, id));
            match self.leases.get_mut(&id) {
                None => self.shift(id, Place::Ready),
                // Warn the connection, which can still renew the lease.
                Some(lease) if lease.due_ms < lease.until_ms => {
                    lease.due_ms = lease.until_ms;
                    self.due.insert((lease.until_ms, id), ());
                    self.topics.push(job_topic(id));
                }
                Some(_) => self.run_out(at, id),
            }
        }
    }

    fn run_out(&mut self, at: Applied, id: u64) {
        if let Some(job) = self.jobs.get_mut(&id) {
            job.more_mut().counts.timeouts += 1;
            let tube = job.tube;
            self.note(tube, |tube| tube.timeouts += 1);
        }
        self.end_attempt(at, id, "the lease ran out", None);
    }

    /// Ends an unsuccessful attempt. `delay_ms` is the delay before the next one, or `None` to use
    /// the job's retry policy.
    fn end_attempt(&mut self, at: Applied, id: u64, error: &str, delay_ms: Option<u64>) -> Answer {
        let last = u32::from(!self.holds(Rule::Attempts));
        let Some(job) = self.jobs.get_mut(&id) else { return Answer::Done };
        let retry = job.retry();
        let more = job.more_mut();
        error.clone_into(&mut more.error);
        more.counts.failures += 1;
        let failures = more.counts.failures;
        let is_dead = retry.attempts_max != 0 && failures >= retry.attempts_max + last;
        more.is_dead = is_dead;
        if is_dead {
            more.counts.buries += 1;
        }
        if !self.holds(if is_dead { Rule::DeadLetters } else { Rule::GiveBack }) {
            self.remove(id);
            return Answer::Failed { status: Status::Buried, failures, delay_ms: 0 };
        }
        let delay_ms = delay_ms.unwrap_or_else(|| backoff(at, id, retry, failures));
        let (place, status) = match self.after(delay_ms) {
            _ if is_dead => (Place::Buried(self.next()), Status::Buried),
            Place::Ready => (Place::Ready, Status::Ready),
            place => (place, Status::Delayed),
        };
        self.shift(id, place);
        Answer::Failed { status, failures, delay_ms: if is_dead { 0 } else { delay_ms } }
    }
}

/// Returns the delay before the next attempt. Full jitter keeps jobs that failed together from
/// being retried together. Every member draws the same value.
fn backoff(at: Applied, id: u64, retry: Retry, failures: u32) -> u64 {
    let most = retry.pause_max_ms(failures);
    Random::new(draw_key(BACKOFF, at.index.0, id, 0)).below(most + 1)
}
