//! The indexes of jobs by state. Every state transition goes through this module.

use squall_node::hash_text;

use super::job::{Place, StoredJob};
use super::{Queue, Rule, job_topic, kind_topic};

/// Maximum number of completed jobs retained for lookup. Beyond it, the oldest are evicted.
pub const COMPLETED_MAX: usize = 100_000;
/// Maximum total size of the retained completed jobs and their results, in bytes.
pub const COMPLETED_BYTES_MAX: u64 = 64 << 20;

impl Queue {
    /// Moves a job to another state. If that state is reserved, the lease must already exist.
    pub(super) fn shift(&mut self, id: u64, to: Place) {
        self.unlist(id);
        if let Some(job) = self.jobs.get_mut(&id) {
            job.place = to;
        }
        self.list(id);
    }

    /// Adds a job to the index for its state, and updates its tube's counters.
    pub(super) fn list(&mut self, id: u64) {
        self.enter(id);
        self.count_job(id, 1);
        self.topics.push(job_topic(id));
        if self.jobs.get(&id).is_some_and(|job| job.place == Place::Ready) {
            self.touch_ready(id);
        }
    }

    /// Adds a job to the index for its state without updating any counters.
    pub(super) fn enter(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (tube, place) = (job.tube, job.place);
        match place {
            Place::Ready => {
                self.ready.insert((tube, self.priority(job), self.rank(id)), ());
            }
            Place::Delayed(until) => {
                self.delayed.insert((tube, until, id), ());
                self.due.insert((until, id), ());
            }
            Place::Reserved => {
                if let Some(lease) = self.leases.get(&id) {
                    let (due, owner) = (lease.due_ms, lease.owner.clone());
                    if self.holds(Rule::RunOut) {
                        self.due.insert((due, id), ());
                    }
                    if let Some(owner) = owner {
                        self.held.insert((owner, id), ());
                    }
                }
            }
            Place::Buried(place) => {
                self.buried.insert((tube, place), id);
            }
            Place::Completed(place) => {
                self.completed.insert(place, id);
            }
        }
    }

    /// Removes a job from its current index. The caller must then reindex or delete it.
    pub(super) fn unlist(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (tube, place) = (job.tube, job.place);
        match place {
            Place::Ready => {
                self.ready.remove(&(tube, self.priority(job), self.rank(id)));
            }
            Place::Delayed(until) => {
                self.delayed.remove(&(tube, until, id));
                self.due.remove(&(until, id));
            }
            Place::Reserved => {
                if let Some(lease) = self.leases.remove(&id) {
                    self.due.remove(&(lease.due_ms, id));
                    if let Some(owner) = lease.owner {
                        self.held.remove(&(owner, id));
                    }
                }
            }
            Place::Buried(place) => {
                self.buried.remove(&(tube, place));
            }
            Place::Completed(place) => {
                self.completed.remove(&place);
            }
        }
        self.count_job(id, -1);
    }

    /// Deletes a job permanently.
    pub(super) fn remove(&mut self, id: u64) {
        self.unlist(id);
        if let Some(job) = self.jobs.remove(&id) {
            self.bytes -= job.size();
            if matches!(job.place, Place::Completed(_)) {
                self.completed_bytes -= job.size();
            }
            self.settle(job.tube);
        }
    }

    /// Evicts the oldest completed jobs until the rest are within the limits.
    pub(super) fn forget_completed(&mut self) {
        while self.completed.len() > COMPLETED_MAX || self.completed_bytes > COMPLETED_BYTES_MAX {
            let Some((_, &id)) = self.completed.first() else { return };
            self.remove(id);
        }
    }

    fn priority(&self, job: &StoredJob) -> u32 {
        if self.holds(Rule::Priorities) { job.priority } else { 0 }
    }

    /// Maps a job id to its rank among jobs of the same priority. The mapping is its own inverse.
    pub(super) fn rank(&self, id: u64) -> u64 {
        if self.holds(Rule::Age) { id } else { !id }
    }

    /// Wakes a waiter for a job that has become ready.
    fn touch_ready(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let Some(pipe) = self.tubes.get(&job.tube) else { return };
        let name = &pipe.figures.name;
        self.topics.push(hash_text(name));
        if let Some(more) = job.more.as_ref().filter(|more| !more.kind.is_empty()) {
            self.topics.push(kind_topic(name, &more.kind));
        }
    }
}
