//! The indexes of jobs by state. Every state transition goes through this module.

use squall_node::hash_text;

use super::job::{JobState, StoredJob};
use super::{Queue, Rule, job_topic, kind_topic};

/// Maximum number of completed jobs retained for lookup. Beyond it, the oldest are evicted.
pub(crate) const COMPLETED_MAX: usize = 100_000;
/// Maximum total size of the retained completed jobs and their results, in bytes.
pub(crate) const COMPLETED_BYTES_MAX: u64 = 64 << 20;

impl Queue {
    /// Moves a job to another state. If that state is reserved, the lease must already exist.
    pub(super) fn set_job_state(&mut self, id: u64, to: JobState) {
        self.remove_from_index(id);
        if let Some(job) = self.jobs.get_mut(&id) {
            job.state = to;
        }
        self.register_job_state(id);
    }

    /// Adds a job to the index for its state, and updates its tube's counters.
    pub(super) fn register_job_state(&mut self, id: u64) {
        self.add_to_index(id);
        self.adjust_job_counters(id, 1);
        self.topics.push(job_topic(id));
        if self.jobs.get(&id).is_some_and(|job| job.state == JobState::Ready) {
            self.notify_ready(id);
        }
    }

    /// Adds a job to the index for its state without updating any counters.
    pub(super) fn add_to_index(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (tube, place) = (job.tube, job.state);
        match place {
            JobState::Ready => {
                let (priority, rank) = (self.effective_priority(job), self.tiebreak_rank(id));
                self.ready.insert((tube, priority, rank), ());
                if !job.kind().is_empty() {
                    self.ready_by_kind.insert((tube, hash_text(job.kind()), priority, rank), ());
                }
            }
            JobState::Delayed(until) => {
                self.delayed.insert((tube, until, id), ());
                self.deadlines.insert((until, id), ());
            }
            JobState::Reserved => {
                if let Some(lease) = self.leases.get(&id) {
                    let (due, owner) = (lease.due_ms, lease.owner.clone());
                    if self.is_rule_enabled(Rule::RunOut) {
                        self.deadlines.insert((due, id), ());
                    }
                    if let Some(owner) = owner {
                        self.held.insert((owner, id), ());
                    }
                }
            }
            JobState::Buried(place) => {
                self.buried.insert((tube, place), id);
            }
            JobState::Completed(place) => {
                self.completed.insert(place, id);
            }
        }
    }

    /// Removes a job from its current index. The caller must then reindex or delete it.
    pub(super) fn remove_from_index(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (tube, place) = (job.tube, job.state);
        match place {
            JobState::Ready => {
                let (priority, rank) = (self.effective_priority(job), self.tiebreak_rank(id));
                self.ready.remove(&(tube, priority, rank));
                if !job.kind().is_empty() {
                    self.ready_by_kind.remove(&(tube, hash_text(job.kind()), priority, rank));
                }
            }
            JobState::Delayed(until) => {
                self.delayed.remove(&(tube, until, id));
                self.deadlines.remove(&(until, id));
            }
            JobState::Reserved => {
                if let Some(lease) = self.leases.remove(&id) {
                    self.deadlines.remove(&(lease.due_ms, id));
                    if let Some(owner) = lease.owner {
                        self.held.remove(&(owner, id));
                    }
                }
            }
            JobState::Buried(place) => {
                self.buried.remove(&(tube, place));
            }
            JobState::Completed(place) => {
                self.completed.remove(&place);
            }
        }
        self.adjust_job_counters(id, -1);
    }

    /// Deletes a job permanently.
    pub(super) fn remove(&mut self, id: u64) {
        self.remove_from_index(id);
        if let Some(job) = self.jobs.remove(&id) {
            self.bytes -= job.size_bytes();
            if matches!(job.state, JobState::Completed(_)) {
                self.completed_bytes -= job.size_bytes();
            }
            self.update_idle_status(job.tube);
        }
    }

    /// Evicts the oldest completed jobs until the rest are within the limits.
    pub(super) fn evict_completed(&mut self) {
        while self.completed.len() > COMPLETED_MAX || self.completed_bytes > COMPLETED_BYTES_MAX {
            let Some((_, &id)) = self.completed.first() else { return };
            self.remove(id);
        }
    }

    fn effective_priority(&self, job: &StoredJob) -> u32 {
        if self.is_rule_enabled(Rule::Priorities) { job.priority } else { 0 }
    }

    /// Maps a job id to its rank among jobs of the same priority. The mapping is its own inverse.
    pub(super) fn tiebreak_rank(&self, id: u64) -> u64 {
        if self.is_rule_enabled(Rule::Age) { id } else { !id }
    }

    /// Wakes a waiter for a job that has become ready.
    fn notify_ready(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let Some(pipe) = self.tubes.get(&job.tube) else { return };
        let name = &pipe.stats.name;
        self.topics.push(hash_text(name));
        if let Some(more) = job.extras.as_ref().filter(|more| !more.kind.is_empty()) {
            self.topics.push(kind_topic(name, &more.kind));
        }
    }
}
