//! Tells whether the machine is too busy for a test in real time to mean anything.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

const PROBE_TIME: Duration = Duration::from_millis(400);
/// A machine is busy if a thread gets less of a core than this. Two threads on one core get half.
const CORE_PERCENT_MIN: u128 = 30;

/// Returns a description of the load if the machine is busy now.
pub(crate) fn describe_if_busy() -> Option<String> {
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
    let (begun, before) = (Instant::now(), cpu_time());
    while begun.elapsed() < PROBE_TIME {
        std::hint::spin_loop();
    }
    let percent = cpu_time().saturating_sub(before).as_micros() * 100 / begun.elapsed().as_micros();
    (percent < CORE_PERCENT_MIN).then(|| {
        format!(
            "the machine is too busy for a test in real time: a program gets {percent} % of a core"
        )
    })
}
