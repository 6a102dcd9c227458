//! Tubes (named queues of jobs) and their statistics.

use std::sync::Arc;

use super::job::{Place, StoredTube};
use super::{Queue, tube_topic};
use crate::command::Tube;

/// Maximum number of empty tubes whose statistics are retained. Beyond it, the tubes that have been
/// empty longest are evicted.
pub const IDLE_TUBES_MAX: usize = 1_000;

/// Jobs with a priority value below this count as urgent.
const URGENT: u32 = 1_024;

impl Queue {
    /// Returns the id of a tube, creating the tube if necessary.
    pub(super) fn tube(&mut self, name: &str) -> u32 {
        if let Some(&tube) = self.names.get(name) {
            return tube;
        }
        self.last_tube = self.last_tube.wrapping_add(1);
        let figures = Tube { name: name.to_owned(), ..Tube::default() };
        self.tubes.insert(self.last_tube, StoredTube { figures, ..StoredTube::default() });
        self.names.insert(Arc::from(name), self.last_tube);
        self.last_tube
    }

    /// Updates the statistics of a tube, unless it has been evicted.
    pub(super) fn note(&mut self, tube: u32, change: impl FnOnce(&mut Tube)) {
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            change(&mut pipe.figures);
        }
    }

    /// Adds `by` (1 or -1) to the counters for the job's current state.
    pub(super) fn count_job(&mut self, id: u64, by: i64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (place, is_urgent, is_dead) = (job.place, job.priority < URGENT, job.is_dead());
        let add = |figure: &mut u64| *figure = figure.wrapping_add_signed(by);
        self.note(job.tube, |tube| match place {
            Place::Ready => {
                add(&mut tube.ready);
                if is_urgent {
                    add(&mut tube.urgent);
                }
            }
            Place::Delayed(_) => add(&mut tube.delayed),
            Place::Reserved => add(&mut tube.reserved),
            Place::Buried(_) => {
                add(&mut tube.buried);
                if is_dead {
                    add(&mut tube.dead);
                }
            }
            Place::Completed(_) => {}
        });
    }

    /// Updates a tube's idle status after a change, and evicts excess idle tubes.
    pub(super) fn settle(&mut self, tube: u32) {
        let Some(pipe) = self.tubes.get(&tube) else { return };
        let (since, is_idle) = (pipe.idle, pipe.figures.jobs() == 0 && pipe.paused_until_ms == 0);
        if is_idle == (since != 0) {
            return;
        }
        self.idle.remove(&since);
        let since = if is_idle { self.next() } else { 0 };
        if is_idle {
            self.idle.insert(since, tube);
        }
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            pipe.idle = since;
        }
        while self.idle.len() > IDLE_TUBES_MAX {
            let Some((&since, &tube)) = self.idle.first() else { return };
            self.idle.remove(&since);
            if let Some(pipe) = self.tubes.remove(&tube) {
                self.names.remove(&pipe.figures.name[..]);
                self.forgotten.add(&pipe.figures);
            }
        }
    }

    /// Returns the next sequence number, used to order jobs, keys and tubes.
    pub(super) const fn next(&mut self) -> u64 {
        self.count += 1;
        self.count
    }

    /// Stops handing out a tube's jobs for `pause_ms`.
    pub(super) fn pause(&mut self, tube: u32, pause_ms: u64) {
        self.resume(tube);
        let until = self.now_ms.saturating_add(pause_ms.max(1));
        if let Some(pipe) = self.tubes.get_mut(&tube) {
            pipe.paused_until_ms = until;
            pipe.figures.pause_ms = pause_ms;
            pipe.figures.pauses += 1;
            self.pauses.insert((until, tube), ());
        }
        self.settle(tube);
    }

    /// Resumes a tube if it is paused.
    pub(super) fn resume(&mut self, tube: u32) {
        let Some(pipe) = self.tubes.get_mut(&tube) else { return };
        let until = core::mem::take(&mut pipe.paused_until_ms);
        pipe.figures.pause_ms = 0;
        if until != 0 {
            self.pauses.remove(&(until, tube));
            // Each waiter that gets a job wakes the next one.
            self.topics.push(tube_topic(&pipe.figures.name));
        }
        self.settle(tube);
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
