//! Identifies the processes of a run, regardless of their process group or parent.
//!
//! Children inherit two marks:
//!
//! - `SQUALL_RUN=…` in the environment, which a program may clear when it spawns another;
//! - a resource limit, which survives both `exec` and `setsid`. It is the soft limit on real-time
//!   CPU time, RLIMIT_RTTIME, set to over a hundred thousand years: it is never reached, and its
//!   exact value identifies the run. Linux only.
//!
//! A process that removes both marks, by clearing its environment and raising this limit, is not
//! found. Neither is one that another program starts on a node's behalf, as `systemd-run` does. A
//! node has the second mark from the outset if this program spawns nothing else at the same time;
//! see [`SpawnMode`].

use std::hash::{BuildHasher, Hasher};

use rustix::process::Pid;

use super::linux;

/// The environment variable that marks every process of a run.
pub(super) const RUN_VARIABLE: &str = "SQUALL_RUN";
/// Limits with this as their highest bit are marks: 2^62 µs is 146,000 years.
const MARKER_BITS: u32 = 62;

/// Returns a unique name for a run.
pub(super) fn new_run_id() -> String {
    // `RandomState` is the only source of randomness in the standard library.
    let chance = std::hash::RandomState::new().build_hasher().finish();
    format!("{:x}-{chance:016x}", std::process::id())
}

/// The markers that only the processes of one run have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RunMarker {
    env_entry: Vec<u8>,
    pub(super) rttime_limit: u64,
}

impl RunMarker {
    /// Returns the mark of a run. The run's name ends with a random number, as in
    /// `1a2b-00c0ffee00c0ffee`.
    pub(super) fn for_run(run: &str) -> Self {
        let digits = run.rsplit('-').next().unwrap_or_default();
        let number = u64::from_str_radix(digits, 16).unwrap_or_default();
        let rttime_limit = 1 << MARKER_BITS | number & ((1 << MARKER_BITS) - 1);
        Self { env_entry: format!("{RUN_VARIABLE}={run}").into_bytes(), rttime_limit }
    }

    /// Returns `true` if a limit with this value is the mark of some run.
    #[cfg(any(target_os = "linux", test))]
    pub(super) const fn is_marker_limit(micros: u64) -> bool {
        micros >> MARKER_BITS == 1
    }

    /// Spawns a process that has the limit from the outset.
    pub(super) fn spawn_marked<T>(&self, start: impl FnOnce() -> T) -> T {
        linux::spawn_with_rttime_limit(self.rttime_limit, start)
    }

    /// Sets the limit on a process that has just been spawned with the environment variable. Any
    /// children that it has already spawned have only the variable.
    pub(super) fn apply_to(&self, pid: Pid) {
        linux::set_rttime_limit(pid, self.rttime_limit);
    }

    #[cfg(any(target_os = "linux", test))]
    pub(super) fn is_in_environment(&self, environment: &[u8]) -> bool {
        environment.split(|&byte| byte == 0).any(|entry| entry == self.env_entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_run_has_marks_of_its_own() {
        let (one, other) = (
            RunMarker::for_run("1a2b-00c0ffee00c0ffee"),
            RunMarker::for_run("1a2b-ffffffffffffffff"),
        );
        assert_eq!(one.rttime_limit, 0x40c0_ffee_00c0_ffee);
        assert_eq!(other.rttime_limit, 0x7fff_ffff_ffff_ffff);
        assert!(
            RunMarker::is_marker_limit(one.rttime_limit)
                && RunMarker::is_marker_limit(other.rttime_limit)
        );
        assert!(!RunMarker::is_marker_limit(200_000) && !RunMarker::is_marker_limit(u64::MAX));
        assert!(one.is_in_environment(b"A=1\0SQUALL_RUN=1a2b-00c0ffee00c0ffee\0"));
        assert!(
            !one.is_in_environment(b"XSQUALL_RUN=1a2b-00c0ffee00c0ffee\0")
                && !one.is_in_environment(b"")
        );
    }
}
