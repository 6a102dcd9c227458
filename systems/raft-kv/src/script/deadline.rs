//! The time limits of scripts.
#![allow(
    clippy::disallowed_methods,
    reason = "only the leader runs scripts, and logs their effects"
)]

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// The CPU time of a script, or of all scripts in a transaction. After this long, Redis begins to
/// reply `BUSY`.
pub(crate) const CPU_TIME_MAX: Duration = Duration::from_secs(5);
/// Other writes wait for a script, and are refused after 10 s.
const WALL_TIME_MAX: Duration = Duration::from_secs(8);

/// The time that the current thread may spend.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    started_at: Instant,
    cpu_time_before: Duration,
    cpu_time_max: Duration,
}

fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

impl Deadline {
    pub(crate) fn after(cpu_time_max: Duration) -> Self {
        Self { started_at: Instant::now(), cpu_time_before: thread_cpu_time(), cpu_time_max }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started_at.elapsed()
    }

    /// Returns how long one pattern match may take in its trial. It then runs a second time.
    pub(super) fn match_time_max(&self) -> Duration {
        self.cpu_time_max / 2
    }

    /// Describes the limit that has been reached, if any.
    pub(crate) fn check(&self) -> Result<(), String> {
        // Reading the CPU time takes a system call.
        if self.elapsed() < self.cpu_time_max {
            return Ok(());
        } else if thread_cpu_time().saturating_sub(self.cpu_time_before) > self.cpu_time_max {
            return Err(format!("{:?} of CPU time", self.cpu_time_max));
        }
        self.check_wall_time()
    }

    /// Unlike [`Self::check`], this works on any thread.
    pub(crate) fn check_wall_time(&self) -> Result<(), String> {
        let limit = || format!("{WALL_TIME_MAX:?}, including waits for a CPU");
        (self.elapsed() < WALL_TIME_MAX).then_some(()).ok_or_else(limit)
    }
}
