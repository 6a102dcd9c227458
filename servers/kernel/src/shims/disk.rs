//! The faults, delays and crash points of a shim's file operations.
//!
//! The caller keeps track of the files. Each `name` is a path within the data directory.

use super::{ShimKernel, ShimResponse};
use crate::abi::MICROSECOND;
use crate::disk::crash_points::Operation;
use crate::disk::errors::FAILURE_ONE_IN;
use crate::{Call, DiskFailure, Frame, StallPoint};

/// A shim's clock runs ahead by about this much in a turn. A sync ends at the start of a
/// millisecond, and would otherwise take one more.
const CLOCK_SKEW_US: u64 = 400;
/// A stalled thread repeats its sync at this interval.
const STALLED_SYNC_US: u64 = 5_000;
/// A sync that cannot complete before the next kill is repeated at this interval.
const ENDLESS_SYNC_US: u64 = 60_000_000;

/// A change to the data directory that a program is about to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlannedChange {
    /// It writes to an open file, or truncates it.
    Write,
    /// It creates a name.
    NewName,
    /// It opens, replaces or removes an existing name, which needs no space.
    ExistingName,
}

/// A completed change to the data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DataChange {
    /// A file or a directory was created.
    Create,
    /// A further name of a file was created.
    Link,
    /// A name was removed.
    Remove,
    /// A file got a new name.
    Rename,
    /// The file with this number was written to.
    Write(u64),
    /// The length of the file with this number was set.
    Resize(u64),
    /// The file or directory with this number was synced.
    Sync(u64),
}

impl ShimKernel {
    /// Decides whether a change may proceed. `has_sent` is whether the machine has sent data in
    /// this turn.
    pub fn admit_change(&mut self, change: PlannedChange, has_sent: bool) -> ShimResponse {
        let error = match (&self.kernel.disk.failure, change) {
            (Some(DiskFailure::Full), PlannedChange::Write | PlannedChange::NewName) => {
                Some("ENOSPC")
            }
            (Some(DiskFailure::Errors), PlannedChange::Write) => self.draw_io_error(),
            _ => None,
        };
        if let Some(error) = error {
            let call = if change == PlannedChange::Write { "write" } else { "open" };
            return self.inject(call, error);
        }

        if has_sent && self.kernel.disk.crash_points.awaits_message {
            self.kernel.stop_before_change();
        }
        ShimResponse::default()
    }

    /// Counts a change, and stops the machine if squall waits for it. Returns whether it is a write
    /// that is still in progress, and therefore not durable even with `O_SYNC`.
    pub fn count_change(&mut self, change: DataChange, name: &[u8]) -> bool {
        let (kind, verb, call) = match change {
            DataChange::Create => (Operation::Name, "creating", Call::Openat),
            DataChange::Link => (Operation::Name, "linking", Call::Linkat),
            DataChange::Remove => (Operation::Name, "removing", Call::Unlinkat),
            DataChange::Rename => (Operation::Rename, "renaming a file to", Call::Renameat2),
            DataChange::Write(_) => (Operation::Write, "writing to", Call::Write),
            DataChange::Resize(_) => (Operation::Write, "resizing", Call::Ftruncate),
            DataChange::Sync(_) => (Operation::Sync, "syncing", Call::Fsync),
        };
        if let DataChange::Write(file) | DataChange::Resize(file) | DataChange::Sync(file) = change
        {
            self.kernel.disk.crash_points.set_dirty(file, call != Call::Fsync);
        }

        let path = if name.is_empty() { alloc::vec![] } else { [b"/", name].concat() };
        self.kernel.count_operation(kind, verb, &path);
        self.consider_stall(call);
        self.kernel.is_paused && self.kernel.disk.crash_points.interrupts_writes
    }

    /// Returns how long a sync must still wait, in µs, which is 0 once it is complete.
    ///
    /// # Errors
    /// Returns the response to a sync that has failed.
    pub fn continue_sync(&mut self, is_repeated: bool) -> Result<u64, ShimResponse> {
        if self.kernel.disk.stalls_syncs {
            self.kernel.outbox.push(Frame::Stopped { operation: "starting a sync".into() });
            return Ok(ENDLESS_SYNC_US);
        }

        // The shim suspends only the thread that syncs, so its process continues.
        if self.kernel.trigger_stall(&StallPoint::Sync, "starting a sync") {
            for thread in self.kernel.threads.values_mut() {
                thread.stalled_until = 0;
            }
            return Ok(STALLED_SYNC_US);
        }
        if !is_repeated {
            let time_us = self.kernel.draw_sync_time() / MICROSECOND;
            return Ok(time_us.saturating_sub(CLOCK_SKEW_US).max(1));
        }

        let is_failing = self.kernel.disk.failure == Some(DiskFailure::Errors);
        match is_failing.then(|| self.draw_io_error()).flatten() {
            Some(error) => Err(self.inject("fsync", error)),
            None => Ok(0),
        }
    }

    fn draw_io_error(&mut self) -> Option<&'static str> {
        (self.kernel.variations.disk.below(FAILURE_ONE_IN) == 0).then_some("EIO")
    }

    fn inject(&mut self, call: &str, error: &'static str) -> ShimResponse {
        let operation = alloc::format!("{call} failed with {error}");
        self.kernel.outbox.push(Frame::Stopped { operation });
        ShimResponse::with_error(error)
    }
}
