//! Execution of commands.

use std::sync::Arc;

use squall_node::Refusal;
use squall_replica::{Applied, Owner};

use super::job::{More, Place, StoredJob};
use super::{Queue, Rule};
use crate::Reason;
use crate::command::{Answer, Command, Put};

/// Maximum number of jobs that one [`Command::Kick`] makes ready.
pub const KICKED_MAX: u64 = 10_000;

impl Queue {
    /// Executes a command.
    pub(super) fn take(
        &mut self,
        at: Applied,
        who: &Owner,
        command: &Command,
    ) -> Result<Answer, Refusal> {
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
            Command::Touch { id, by } => self.touch(who, *id, *by),
            Command::Kick { tube, most } => Ok(self.kick(tube, *most)),
            Command::KickJob { id } => self.kick_job(*id),
            Command::Pause { tube, pause_ms, is_used } => match self.names.get(&tube[..]) {
                None if !is_used => Err(Reason::NotFound),
                _ => {
                    let tube = self.tube(tube);
                    self.pause(tube, *pause_ms);
                    Ok(Answer::Done)
                }
            },
            Command::Look(query) => self.tell(query),
        }
        .map_err(Refusal::from)
    }

    fn put(&mut self, put: &Put) -> Result<Answer, Reason> {
        if let Some(id) = self.job_of_key(put)? {
            return Ok(Answer::Put { id, is_repeated: true });
        }
        self.make_room(put)?;
        let tube = self.tube(&put.tube);
        self.last_id += 1;
        let id = self.last_id;
        self.remember_key(put, id);
        let delay_ms = if self.holds(Rule::Delays) { put.delay_ms } else { 0 };
        let more = More {
            kind: put.kind.clone(),
            key: put.key.clone(),
            retry: put.retry,
            delay_ms,
            ..More::default()
        };
        let job = StoredJob {
            body: Arc::clone(&put.body),
            tube,
            priority: put.priority,
            put_ms: self.now_ms,
            lease_ms: put.lease_ms,
            place: self.after(delay_ms),
            more: (more != More::default()).then(|| Arc::new(more)),
        };
        self.bytes += job.size();
        self.jobs.insert(id, job);
        self.list(id);
        self.note(tube, |tube| tube.puts += 1);
        self.settle(tube);
        Ok(Answer::Put { id, is_repeated: false })
    }

    /// Checks that the queue has room for one more job.
    fn make_room(&mut self, put: &Put) -> Result<(), Reason> {
        let tube = self.names.get(&put.tube[..]);
        let pipe = tube.and_then(|&tube| Some((tube, self.tubes.get(&tube)?)));
        let waiting = pipe.map_or(0, |(_, pipe)| pipe.figures.ready + pipe.figures.delayed);
        let is_full = put.waiting_max != 0 && waiting >= put.waiting_max;
        if !is_full && (put.bytes_max == 0 || self.bytes < put.bytes_max) {
            return Ok(());
        }
        if self.holds(Rule::Refuse) {
            return Err(Reason::Full);
        }
        if let Some((tube, _)) = pipe
            && let Some(oldest) = self.first_ready(tube, &[])
        {
            self.remove(oldest);
        }
        Ok(())
    }

    /// Returns the state of a job that becomes ready after `delay_ms`.
    pub(super) const fn after(&self, delay_ms: u64) -> Place {
        match delay_ms {
            0 => Place::Ready,
            _ => Place::Delayed(self.now_ms.saturating_add(delay_ms)),
        }
    }

    /// Makes buried jobs ready, or delayed jobs if none are buried.
    fn kick(&mut self, tube: &str, most: u64) -> Answer {
        let most = usize::try_from(most.min(KICKED_MAX)).unwrap_or(usize::MAX);
        let Some(&tube) = self.names.get(tube) else { return Answer::Kicked(0) };
        let buried = self.buried.from(&(tube, 0)).take_while(|((of, _), _)| *of == tube);
        let mut ids: Vec<u64> = buried.map(|(_, id)| *id).take(most).collect();
        if ids.is_empty() {
            let delayed = self.delayed.from(&(tube, 0, 0)).map(|(it, ())| it);
            let delayed = delayed.take_while(|(of, ..)| *of == tube);
            ids = delayed.map(|(.., id)| *id).take(most).collect();
        }
        ids.iter().for_each(|id| self.make_ready(*id));
        Answer::Kicked(ids.len() as u64)
    }

    fn kick_job(&mut self, id: u64) -> Result<Answer, Reason> {
        match self.jobs.get(&id).map(|job| job.place) {
            Some(Place::Buried(_) | Place::Delayed(_)) => {
                self.make_ready(id);
                Ok(Answer::Done)
            }
            _ => Err(Reason::NotFound),
        }
    }

    /// Makes a kicked job ready and resets its failure count.
    fn make_ready(&mut self, id: u64) {
        self.unlist(id);
        if let Some(job) = self.jobs.get_mut(&id) {
            job.place = Place::Ready;
            let more = job.more_mut();
            more.counts.kicks += 1;
            more.counts.failures = 0;
            more.is_dead = false;
        }
        self.list(id);
    }
}
