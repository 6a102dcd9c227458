//! Tubes (named queues of jobs) and their statistics.

use std::sync::Arc;

use super::job::{JobState, StoredTube};
use super::{Queue, tube_topic};
use crate::command::Tube;

/// Maximum number of empty tubes whose statistics are retained. Beyond it, the tubes that have been
/// empty longest are evicted.
pub(crate) const IDLE_TUBES_MAX: usize = 1_000;

/// Jobs with a priority value below this count as urgent.
const URGENT_THRESHOLD: u32 = 1_024;

impl Queue {
    /// Returns the id of a tube, creating the tube if necessary.
    pub(super) fn get_or_create_tube(&mut self, name: &str) -> u32 {
        if let Some(&tube) = self.tube_ids.get(name) {
            return tube;
        }
        self.last_tube = self.last_tube.wrapping_add(1);
        let stats = Tube { name: name.to_owned(), ..Tube::default() };
        self.tubes.insert(self.last_tube, StoredTube { stats, ..StoredTube::default() });
        self.tube_ids.insert(Arc::from(name), self.last_tube);
        self.last_tube
    }

    /// Updates the statistics of a tube, unless it has been evicted.
    pub(super) fn update_tube_stats(&mut self, tube: u32, change: impl FnOnce(&mut Tube)) {
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            change(&mut pipe.stats);
        }
    }

    /// Adds `by` (1 or -1) to the counters for the job's current state.
    pub(super) fn adjust_job_counters(&mut self, id: u64, by: i64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (place, is_urgent, is_dead) =
            (job.state, job.priority < URGENT_THRESHOLD, job.is_dead());
        let add = |figure: &mut u64| *figure = figure.wrapping_add_signed(by);
        self.update_tube_stats(job.tube, |tube| match place {
            JobState::Ready => {
                add(&mut tube.ready);
                if is_urgent {
                    add(&mut tube.urgent);
                }
            }
            JobState::Delayed(_) => add(&mut tube.delayed),
            JobState::Reserved => add(&mut tube.reserved),
            JobState::Buried(_) => {
                add(&mut tube.buried);
                if is_dead {
                    add(&mut tube.dead);
                }
            }
            JobState::Completed(_) => {}
        });
    }

    /// Updates a tube's idle status after a change, and evicts excess idle tubes.
    pub(super) fn update_idle_status(&mut self, tube: u32) {
        let Some(pipe) = self.tubes.get(&tube) else { return };
        let (since, is_idle) =
            (pipe.idle_sequence, pipe.stats.jobs() == 0 && pipe.paused_until_ms == 0);
        if is_idle == (since != 0) {
            return;
        }
        self.idle_tubes.remove(&since);
        let since = if is_idle { self.next_sequence() } else { 0 };
        if is_idle {
            self.idle_tubes.insert(since, tube);
        }
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            pipe.idle_sequence = since;
        }
        while self.idle_tubes.len() > IDLE_TUBES_MAX {
            let Some((&since, &tube)) = self.idle_tubes.first() else { return };
            self.idle_tubes.remove(&since);
            if let Some(pipe) = self.tubes.remove(&tube) {
                self.tube_ids.remove(&pipe.stats.name[..]);
                self.evicted_stats.add(&pipe.stats);
            }
        }
    }

    /// Returns the next sequence number, used to order jobs, keys and tubes.
    pub(super) const fn next_sequence(&mut self) -> u64 {
        self.last_sequence += 1;
        self.last_sequence
    }

    /// Stops handing out a tube's jobs for `pause_ms`.
    pub(super) fn pause_tube(&mut self, tube: u32, pause_ms: u64) {
        self.resume_tube(tube);
        let until = self.now_ms.saturating_add(pause_ms.max(1));
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            pipe.paused_until_ms = until;
            pipe.stats.pause_ms = pause_ms;
            pipe.stats.pauses += 1;
            self.pauses.insert((until, tube), ());
        }
        self.update_idle_status(tube);
    }

    /// Resumes a tube if it is paused.
    pub(super) fn resume_tube(&mut self, tube: u32) {
        let Some(pipe) = self.tubes.get_mut(&tube) else { return };
        let until = core::mem::take(&mut pipe.paused_until_ms);
        pipe.stats.pause_ms = 0;
        if until != 0 {
            self.pauses.remove(&(until, tube));
            // Each waiter that gets a job wakes the next one.
            self.topics.push(tube_topic(&pipe.stats.name));
        }
        self.update_idle_status(tube);
    }
}

impl Tube {
    /// Adds another tube's statistics to these.
    pub(super) const fn add(&mut self, other: &Self) {
        self.ready += other.ready;
        self.urgent += other.urgent;
        self.delayed += other.delayed;
        self.reserved += other.reserved;
        self.buried += other.buried;
        self.dead += other.dead;
        self.puts += other.puts;
        self.deletes += other.deletes;
        self.completed += other.completed;
        self.timeouts += other.timeouts;
        self.pauses += other.pauses;
    }
}
