//! Tells a program that sleeps during its turns from one that computes.

use std::time::Duration;

use rustix::process::Pid;

use super::linux::{busy_time, thread_run_queue_time};

/// After a turn longer than this, check whether the process slept.
const SLOW_TURN: Duration = Duration::from_millis(10);
/// The total time that a process may spend blocked, for example on file I/O. More counts as
/// sleeping only if it also exceeds half of the process's time, since a busy machine makes every
/// process wait.
const BLOCKED_TIME_MAX: Duration = Duration::from_millis(60);

/// Watches one incarnation, from the end of its first turn.
#[derive(Debug)]
pub(super) struct SleepDetector {
    process: Pid,
    /// The total time of its turns.
    waited: Duration,
    runnable_before: Duration,
}

impl SleepDetector {
    pub(super) fn start(process: Pid) -> Self {
        let runnable_before = runnable_time(process).unwrap_or_default();
        Self { process, waited: Duration::ZERO, runnable_before }
    }

    /// Returns the total time that the process has slept, if that is now too much.
    pub(super) fn record_turn(&mut self, took: Duration) -> Option<Duration> {
        self.waited += took;
        if took < SLOW_TURN {
            return None;
        }

        // Without scheduler statistics, sleeping cannot be distinguished from computing.
        let awake = runnable_time(self.process)?.saturating_sub(self.runnable_before);
        let slept = self.waited.saturating_sub(awake);
        (slept > BLOCKED_TIME_MAX && slept > self.waited / 2).then_some(slept)
    }
}

/// Returns the time that a process has spent running or waiting for a CPU. Includes the time that
/// this thread has waited for a CPU, during which the process may already have finished.
fn runnable_time(process: Pid) -> Option<Duration> {
    let [computed, queued] = busy_time(process)?;
    Some(computed + queued + thread_run_queue_time())
}
