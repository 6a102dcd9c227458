//! Measures how much CPU time a process has used, and how busy the machine is.

use std::time::Duration;

use super::now;

/// The CPU time that [`measure_slowdown`] uses. It exceeds a scheduler's time slice, so that the
/// thread has to share its core.
pub(super) const PROBE_CPU_TIME: Duration = Duration::from_millis(10);
/// A longer gap between two readings of the clock means that the thread was preempted.
const READING_GAP_MAX: Duration = Duration::from_micros(100);

/// Returns the CPU time that all threads of a process have used, in user and kernel mode, without
/// that of its children. The resolution is 20 ms or better.
///
/// Returns `None` if the process does not exist, and on systems other than Linux and macOS. A call
/// may take a millisecond.
#[must_use]
pub fn process_cpu_time(pid: u32) -> Option<Duration> {
    read_cpu_time(pid)
}

/// Computes briefly, and returns how many times longer that took than on an idle machine.
pub(super) fn measure_slowdown() -> f64 {
    let begun = now();
    let mut last = begun;
    let mut computed = Duration::ZERO;
    while computed < PROBE_CPU_TIME {
        let reading = now();
        computed += reading.duration_since(last).min(READING_GAP_MAX);
        last = reading;
    }
    last.duration_since(begun).div_duration_f64(computed)
}

/// Adds `utime` and `stime`, the fields 14 and 15 in `proc_pid_stat(5)`.
#[cfg(target_os = "linux")]
fn read_cpu_time(pid: u32) -> Option<Duration> {
    /// `USER_HZ` is 100 on every architecture that Rust supports.
    const TICK_MS: u64 = 10;

    // The second field is the name, which may contain any bytes, including parentheses.
    let stat = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let mut fields = stat.rsplit_once(") ")?.1.split(' ').skip(11);
    let user_ticks: u64 = fields.next()?.parse().ok()?;
    let kernel_ticks: u64 = fields.next()?.parse().ok()?;
    Some(Duration::from_millis((user_ticks + kernel_ticks) * TICK_MS))
}

#[cfg(target_os = "macos")]
fn read_cpu_time(pid: u32) -> Option<Duration> {
    use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System};

    let pid = Pid::from_u32(pid);
    let mut system = System::new().ok()?;
    let fields = ProcessRefreshKind::nothing().with_cpu();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, fields);
    system.process(pid).map(|process| Duration::from_millis(process.accumulated_cpu_time()))
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
const fn read_cpu_time(_: u32) -> Option<Duration> {
    None
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn only_a_process_that_computes_uses_cpu_time() {
        let start =
            |script| Command::new("sh").args(["-c", script]).stdin(Stdio::piped()).spawn().unwrap();
        let mut blocked = start("read line");
        let mut busy = start("while :; do :; done");

        let enough = Duration::from_millis(200);
        let deadline = now() + Duration::from_secs(60);
        while process_cpu_time(busy.id()) < Some(enough) && now() < deadline {
            measure_slowdown();
        }
        let times = [&blocked, &busy].map(|child| process_cpu_time(child.id()));
        for child in [&mut blocked, &mut busy] {
            child.kill().unwrap();
            child.wait().unwrap();
        }

        assert!(times[0].unwrap() < enough / 2 && times[1].unwrap() >= enough, "{times:?}");
        assert_eq!(process_cpu_time(busy.id()), None);
    }
}
