//! Finds a thread that spins without making any call, which would keep all others from running.
//!
//! After some CPU time, the thread is stepped through. If its registers go through a cycle, it is
//! suspended in the state of that cycle that has the smallest hash. So the moment at which the real
//! timer fired has no influence on the run.

use super::arch::{HAS_HARDWARE_STEPPING, SignalFrame};
use super::die;
use super::state::Local;

/// The CPU time between two ticks.
pub(super) const TICK_US: u64 = 2_000;
/// After this many ticks without a call, the program is given up on.
const TICKS_MAX: u64 = 10_000;
/// The longest cycle that is recognized.
const CYCLE_STEPS_MAX: usize = 2_048;
/// Until this many ticks have passed, only short cycles are looked for.
const LONG_CYCLE_TICKS: u64 = 64;
const SHORT_CYCLE_STEPS: u64 = 256;
/// A cycle must repeat for this many steps. One repeated state proves nothing, because a loop may
/// keep its counter in memory.
const PROOF_STEPS: u64 = 1_024;
/// The number of recent ticks whose states are kept. Some of them are equal in any cycle that is
/// short enough, by the birthday paradox.
const SAMPLES_MAX: usize = 256;

static TICKS: Local = Local::new(0);
static STEPS: Local = Local::new(0);
static PERIOD: Local = Local::new(0);
static STATES: [Local; CYCLE_STEPS_MAX] = [const { Local::new(0) }; CYCLE_STEPS_MAX];
static SAMPLES: [Local; SAMPLES_MAX] = [const { Local::new(0) }; SAMPLES_MAX];
/// Whether two ticks since the last call have found the same state.
static HAS_REPEATED: Local = Local::new(0);

#[derive(PartialEq, Eq)]
pub(super) enum Progress {
    Unknown,
    Stuck,
}

/// Records that the running thread has made a call.
pub(super) fn reset() {
    TICKS.set(0);
    HAS_REPEATED.set(0);
}

/// Handles a tick that has interrupted the program. Stepping is slow, so it gets ever rarer.
pub(super) fn tick(frame: &mut SignalFrame) {
    if frame.is_stepping() {
        return;
    }
    let is_suspect = HAS_HARDWARE_STEPPING || add_sample(frame.hash_registers());

    TICKS.set(TICKS.get() + 1);
    if TICKS.get() > TICKS_MAX {
        die("computed for 20 s without a system call, perhaps while waiting for another thread");
    } else if is_suspect && TICKS.get() > 1 && TICKS.get().is_power_of_two() {
        STEPS.set(0);
        PERIOD.set(0);
        frame.set_stepping(true);
    }
}

/// Returns whether a state has repeated. Only then is stepping with breakpoints worth its cost.
fn add_sample(state: u64) -> bool {
    let count = TICKS.get() as usize;
    if SAMPLES.iter().take(count).any(|earlier| earlier.get() == state) {
        HAS_REPEATED.set(1);
    }
    SAMPLES[count % SAMPLES_MAX].set(state);
    HAS_REPEATED.get() != 0
}

/// Handles one step.
pub(super) fn step(frame: &mut SignalFrame) -> Progress {
    let (state, steps) = (frame.hash_registers(), STEPS.get());
    STEPS.set(steps + 1);
    if PERIOD.get() == 0 && steps > 0 && state == STATES[0].get() {
        PERIOD.set(steps);
    }
    let cycle = &STATES[..PERIOD.get() as usize];
    let is_early = TICKS.get() < LONG_CYCLE_TICKS;
    let steps_max = if is_early { SHORT_CYCLE_STEPS } else { CYCLE_STEPS_MAX as u64 };
    match steps.checked_rem(PERIOD.get()) {
        None if steps < steps_max => STATES[steps as usize].set(state),
        Some(phase) if cycle[phase as usize].get() == state => {
            if steps > PROOF_STEPS.max(4 * PERIOD.get())
                && cycle.iter().all(|other| state <= other.get())
            {
                return Progress::Stuck;
            }
        }
        _ => {
            frame.set_stepping(false);
            return Progress::Unknown;
        }
    }
    frame.set_stepping(true);
    Progress::Unknown
}
