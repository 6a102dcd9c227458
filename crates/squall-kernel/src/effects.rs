//! Lets squall read the stack of a thread that has just sent a request or used its data.
//!
//! The process waits within the call, and no simulated time passes, so the run does not change.

use alloc::vec::Vec;

use crate::calls::{Caller, Outcome};
use crate::{Args, Call, CallEffect, DiskEvent, EffectCounts, Segment};

/// The request that a thread has received and has not answered yet.
#[derive(Clone, Copy, Default)]
pub(crate) enum Serving {
    #[default]
    Idle,
    Request {
        end: u64,
        received_ns: u64,
    },
    /// It has had two at once, as an event loop does, so its calls may belong to any request.
    Multiplexed,
}

impl Serving {
    pub(crate) const fn receive(&mut self, end: u64, received_ns: u64) {
        match *self {
            Self::Idle => *self = Self::Request { end, received_ns },
            Self::Request { end: own, .. } if own == end => {}
            _ => *self = Self::Multiplexed,
        }
    }

    pub(crate) const fn respond(&mut self, end: u64) {
        if matches!(*self, Self::Request { end: own, .. } if own == end) {
            *self = Self::Idle;
        }
    }
}

impl EffectCounts {
    /// Counts a segment to the end `end` on another machine. A response does not count.
    pub const fn add_segment(&mut self, end: u64, segment: &Segment) {
        // The end that has accepted the connection is odd.
        if let Segment::Data { bytes } = segment
            && end % 2 == 1
        {
            self.request_bytes += bytes.len() as u64;
        }
    }

    /// Counts an event, unless it changes no data.
    pub const fn add_disk_event(&mut self, event: &DiskEvent) {
        use DiskEvent::{Close, Number, Open, Touch};

        if !matches!(event, Open { .. } | Close { .. } | Number { .. } | Touch { .. }) {
            self.file_operations += 1;
        }
    }
}

impl Caller<'_> {
    /// Attempts a call, and reports it if it has had an effect.
    pub(crate) fn dispatch_and_report(&mut self, call: Call, args: Args) -> Outcome {
        let before = self.kernel.effects.clone();
        let outcome = self.dispatch(call, args);
        if self.kernel.config.reports_effects && self.kernel.effects != before {
            self.report_effect(before, Vec::new());
        }
        outcome
    }

    pub(crate) fn report_effect(&mut self, before: EffectCounts, read_path: Vec<u8>) {
        self.report(CallEffect { before, read_path, ..CallEffect::default() });
    }

    /// Adds the state of the thread to an effect, and waits until squall has inspected it.
    pub(crate) fn report(&mut self, effect: CallEffect) {
        let Some(thread) = self.kernel.threads.get(&self.tid) else { return };

        let process = &self.kernel.processes[&self.pid];
        let [instruction, stack, frame, link] = self.host.pointers(self.tid, &thread.context);
        let effect = CallEffect {
            after: self.kernel.effects.clone(),
            executable: process.executable.clone(),
            cwd: process.cwd.clone(),
            instruction,
            stack,
            frame,
            link,
            thread: self.tid,
            received_ns: match thread.serving {
                Serving::Request { received_ns, .. } => received_ns,
                _ => 0,
            },
            ..effect
        };
        self.host.await_inspection(self.tid, &thread.context, effect);
    }
}
