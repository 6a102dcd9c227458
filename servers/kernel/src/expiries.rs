//! Reports the timeouts and sleeps that expire after a thread was delayed during them.
//!
//! Without such an expiry, a report must not blame a timeout for a failure.

use crate::Frame;
use crate::abi::MILLISECOND;
use crate::calls::Caller;
use crate::scheduler::Wait;
use crate::switches::is_python;

/// Further expiries of a run are not reported.
const EXPIRIES_MAX: u32 = 1_024;
/// A thread waits for Python's interpreter lock for 5 ms at a time, rounded up to the timers' grid.
const INTERPRETER_LOCK_NS_MAX: u64 = 6 * MILLISECOND;

/// The state of these reports.
#[derive(Default)]
pub(crate) struct Expiries {
    /// The latest end of any delay so far.
    pub(crate) delayed_until: u64,
    reported: u32,
}

impl Caller<'_> {
    /// Notes that the running thread has waited until its deadline.
    pub(crate) fn note_expiry(&mut self, wait: &Wait) {
        if self.kernel.delays.is_none() || self.is_wait_of_runtime(wait) {
            return;
        }
        let began = self.thread().attempt.waiting_since;
        let at = self.thread().deadline;

        let Some(delays) = &mut self.kernel.delays else { return };
        if began < delays.expiries.delayed_until && delays.expiries.reported < EXPIRIES_MAX {
            delays.expiries.reported += 1;
            // The return from the call is the next step.
            self.kernel.observations.push(Frame::Expired { step: delays.steps + 1, began, at });
        }
    }

    /// Returns whether a language's runtime, and not the program, has chosen the timeout.
    fn is_wait_of_runtime(&mut self, wait: &Wait) -> bool {
        let thread = self.thread();
        let length = thread.deadline.saturating_sub(thread.attempt.waiting_since);
        match wait {
            _ if thread.is_internal => true,
            Wait::Futex { .. } => {
                length <= INTERPRETER_LOCK_NS_MAX && is_python(&self.process().executable)
            }
            // Only Go's monitor thread sleeps in this way.
            Wait::Deadline => self.process().is_go(),
            _ => false,
        }
    }
}
