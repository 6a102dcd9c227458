//! Execution of commands.

use std::sync::Arc;

use squall_node::Refusal;
use squall_replica::{ApplyContext, Owner};

use super::job::{JobExtras, JobState, StoredJob};
use super::{Queue, Rule};
use crate::Reason;
use crate::command::{Command, Put, QueueResponse};

/// Maximum number of jobs that one [`Command::Kick`] makes ready.
pub const KICKED_MAX: u64 = 10_000;

impl Queue {
    /// Executes a command.
    pub(super) fn execute(
        &mut self,
        at: ApplyContext,
        who: &Owner,
        command: &Command,
    ) -> Result<QueueResponse, Refusal> {
        match command {
            Command::Put(put) => self.put(put),
            Command::Reserve(wanted) => return self.reserve(at, who, wanted),
            Command::ReserveJob { id } => self.reserve_job(at, who, *id),
            Command::Delete { id, by } => self.delete(who, *id, *by),
            Command::Complete { id, by, result } => self.complete(who, *id, *by, result),
            Command::Fail { id, by, error } => self.fail(at, who, (*id, *by), error),
            Command::Release { id, by, priority, delay_ms } => {
                self.release(at, who, (*id, *by), *priority, *delay_ms)
            }
            Command::Bury { id, by, priority } => self.bury(who, *id, *by, *priority),
            Command::Touch { id, by } => self.renew_lease(who, *id, *by),
            Command::Kick { tube, most } => Ok(self.kick(tube, *most)),
            Command::KickJob { id } => self.kick_job(*id),
            Command::Pause { tube, pause_ms, is_used } => match self.tube_ids.get(&tube[..]) {
                None if !is_used => Err(Reason::NotFound),
                _ => {
                    let tube = self.get_or_create_tube(tube);
                    self.pause_tube(tube, *pause_ms);
                    Ok(QueueResponse::Done)
                }
            },
            Command::Look(query) => self.execute_query(query),
        }
        .map_err(Refusal::from)
    }

    fn put(&mut self, put: &Put) -> Result<QueueResponse, Reason> {
        if let Some(id) = self.find_job_by_key(put)? {
            return Ok(QueueResponse::Put { id, is_repeated: true });
        }
        self.ensure_capacity(put)?;
        let tube = self.get_or_create_tube(&put.tube);
        self.last_id += 1;
        let id = self.last_id;
        self.record_key(put, id);
        let delay_ms = if self.is_rule_enabled(Rule::Delays) { put.delay_ms } else { 0 };
        let more = JobExtras {
            kind: put.kind.clone(),
            key: put.key.clone(),
            retry: put.retry,
            delay_ms,
            ..JobExtras::default()
        };
        let job = StoredJob {
            body: Arc::clone(&put.body),
            tube,
            priority: put.priority,
            put_ms: self.now_ms,
            lease_ms: put.lease_ms,
            state: self.state_after_delay(delay_ms),
            extras: (more != JobExtras::default()).then(|| Arc::new(more)),
        };
        self.bytes += job.size_bytes();
        self.jobs.insert(id, job);
        self.register_job_state(id);
        self.update_tube_stats(tube, |tube| tube.puts += 1);
        self.update_idle_status(tube);
        Ok(QueueResponse::Put { id, is_repeated: false })
    }

    /// Checks that the queue has room for one more job.
    fn ensure_capacity(&mut self, put: &Put) -> Result<(), Reason> {
        let tube = self.tube_ids.get(&put.tube[..]);
        let pipe = tube.and_then(|&tube| Some((tube, self.tubes.get(&tube)?)));
        let waiting = pipe.map_or(0, |(_, pipe)| pipe.stats.ready + pipe.stats.delayed);
        let is_full = put.waiting_max != 0 && waiting >= put.waiting_max;
        if !is_full && (put.bytes_max == 0 || self.bytes < put.bytes_max) {
            return Ok(());
        }
        if self.is_rule_enabled(Rule::Refuse) {
            return Err(Reason::Full);
        }
        if let Some((tube, _)) = pipe
            && let Some(oldest) = self.first_ready_job(tube, &[])
        {
            self.remove(oldest);
        }
        Ok(())
    }

    /// Returns the state of a job that becomes ready after `delay_ms`.
    pub(super) const fn state_after_delay(&self, delay_ms: u64) -> JobState {
        match delay_ms {
            0 => JobState::Ready,
            _ => JobState::Delayed(self.now_ms.saturating_add(delay_ms)),
        }
    }

    /// Makes buried jobs ready, or delayed jobs if none are buried.
    fn kick(&mut self, tube: &str, limit: u64) -> QueueResponse {
        let limit = usize::try_from(limit.min(KICKED_MAX)).unwrap_or(usize::MAX);
        let Some(&tube) = self.tube_ids.get(tube) else { return QueueResponse::Kicked(0) };
        let buried = self.buried.iter_from(&(tube, 0)).take_while(|((of, _), _)| *of == tube);
        let mut ids: Vec<u64> = buried.map(|(_, id)| *id).take(limit).collect();
        if ids.is_empty() {
            let delayed = self.delayed.iter_from(&(tube, 0, 0)).map(|(it, ())| it);
            let delayed = delayed.take_while(|(of, ..)| *of == tube);
            ids = delayed.map(|(.., id)| *id).take(limit).collect();
        }
        ids.iter().for_each(|id| self.make_ready(*id));
        QueueResponse::Kicked(ids.len() as u64)
    }

    fn kick_job(&mut self, id: u64) -> Result<QueueResponse, Reason> {
        match self.jobs.get(&id).map(|job| job.state) {
            Some(JobState::Buried(_) | JobState::Delayed(_)) => {
                self.make_ready(id);
                Ok(QueueResponse::Done)
            }
            _ => Err(Reason::NotFound),
        }
    }

    /// Makes a kicked job ready and resets its failure count.
    fn make_ready(&mut self, id: u64) {
        self.remove_from_index(id);
        if let Some(job) = self.jobs.get_mut(&id) {
            job.state = JobState::Ready;
            let more = job.extras_mut();
            more.counts.kicks += 1;
            more.counts.failures = 0;
            more.is_dead = false;
        }
        self.register_job_state(id);
    }
}
