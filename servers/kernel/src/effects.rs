//! Lets squall read the stack of a thread that has just used its data, sent or received a request,
//! or sent a response.
//!
//! The process waits within the call, and no simulated time passes, so the run does not change.

use alloc::vec::Vec;

use crate::calls::{Caller, Outcome};
use crate::descriptors::FileId;
use crate::kernel::Kernel;
use crate::{Args, Call, CallEffect, DiskEvent, EffectCounts, Segment};

/// The transfer that the current call has made on a TCP connection.
#[derive(Clone, Copy, Default)]
pub(crate) struct SocketUse {
    /// The machine's end, if it has accepted the connection, or else 0.
    accepted_end: u64,
    is_read: bool,
    is_polled: bool,
    pub(crate) is_whole_write: bool,
}

impl Kernel {
    /// Notes a transfer at a TCP connection's `end`.
    pub(crate) fn note_socket_use(&mut self, id: FileId, end: u64, is_read: bool) {
        // The end that has accepted the connection is odd.
        let accepted_end = if end % 2 == 1 { end } else { 0 };
        let is_polled = !self.file(id).watchers.is_empty();
        self.socket_use = SocketUse { accepted_end, is_read, is_polled, is_whole_write: false };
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

        let is_serving = self.kernel.socket_use.accepted_end != 0;
        if self.kernel.config.reports_effects && (is_serving || self.kernel.effects != before) {
            self.report_effect(before, Vec::new());
        }
        self.kernel.socket_use = SocketUse::default();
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
        let SocketUse { accepted_end, is_read, is_polled, is_whole_write } = self.kernel.socket_use;
        let effect = CallEffect {
            after: self.kernel.effects.clone(),
            executable: process.executable.clone(),
            cwd: process.cwd.clone(),
            instruction,
            stack,
            frame,
            link,
            thread: self.tid,
            received_ns: if is_read { self.kernel.clock.now } else { 0 },
            accepted_end,
            descriptor: thread.attempt.call.map_or(0, |(_, args)| args[0] as u32),
            is_polled,
            is_whole_write,
            ..effect
        };
        self.host.await_inspection(self.tid, &thread.context, effect);
    }
}
