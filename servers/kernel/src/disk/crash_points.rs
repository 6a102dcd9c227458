//! Stops the machine at a chosen file operation, so that squall can crash it there.
//!
//! A *crash point* is a pair of consecutive operations, such as "resizing log, then syncing log".
//! Unlike a time or a count, it still names the same step of a program after a plan has changed.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use super::Disk;
use super::paths::parent_of;
use crate::calls::{Caller, Outcome, Stop};
use crate::kernel::Kernel;
use crate::scheduler::Wait;
use crate::{Frame, NEVER, Segment, mask_numbers};

/// The limit on the crash points that are reported for each [`Frame::Vary`]. Further ones are not.
const REPORTED_MAX: usize = 128;
/// The limit on a crash point's exposure. A database always has unsynced files, and reaches it.
const EXPOSURE_MAX: usize = 6;

/// The kinds of operation in [`Frame::StopAfter`].
#[derive(Clone, Copy)]
pub(crate) enum Operation {
    Write = 1,
    Sync = 2,
    Rename = 4,
    Name = 8,
}

#[derive(Default)]
pub(crate) struct CrashPoints {
    /// The number of operations until the machine stops, and the kinds that count.
    pub(crate) countdown: (u64, u32),
    /// The crash point at which it stops, and how often it must still be reached.
    pub(crate) awaited: Option<(String, u64)>,
    /// Whether it stops before a change that follows a message in the same turn.
    pub(crate) awaits_message: bool,
    /// Whether a synchronous write at which it stops is still in progress.
    pub(crate) interrupts_writes: bool,
    previous_operation: String,
    /// The inode numbers of the files with unsynced writes.
    dirty_files: BTreeSet<u64>,
    /// The distinct operations since there were none.
    exposed: BTreeSet<String>,
    /// `None` unless squall wants reports.
    reported: Option<BTreeSet<String>>,
}

impl CrashPoints {
    pub(crate) fn report_all_again(&mut self) {
        self.reported = Some(BTreeSet::new());
    }

    /// Like [`Disk::set_dirty`], for the inode number that programs see.
    pub(crate) fn set_dirty(&mut self, number: u64, is_dirty: bool) {
        if !is_dirty {
            self.dirty_files.remove(&number);
        } else if self.reported.is_some() && self.dirty_files.len() < REPORTED_MAX {
            self.dirty_files.insert(number);
        }
    }

    pub(super) fn disarm(&mut self) {
        *self = Self { reported: self.reported.take(), ..Self::default() };
    }
}

impl Disk {
    /// Keeps track of the files with unsynced writes, as far as the exposure needs that.
    pub(super) fn set_dirty(&mut self, real_inode: u64, is_dirty: bool) {
        if let Some(inode) = self.inodes.get(&real_inode) {
            self.crash_points.set_dirty(inode.number, is_dirty);
        }
    }
}

impl Caller<'_> {
    /// Stops the machine instead of making a change, if squall waits for one after a message. A
    /// turn takes no time for squall, so a kill at a fixed time could never come between the two.
    pub(super) fn stop_after_sending(&mut self) -> Outcome<()> {
        let is_message =
            |frame: &Frame| matches!(frame, Frame::Segment { segment: Segment::Data { .. }, .. });
        if !self.kernel.disk.crash_points.awaits_message
            || !self.kernel.outbox.iter().any(is_message)
        {
            return Ok(());
        }

        self.kernel.stop_before_change();
        (self.thread().wait, self.thread().deadline) = (Wait::Busy, NEVER);
        Err(Stop::Block)
    }

    /// Counts a completed change to a file, and stops the machine if squall waits for this one.
    pub(super) fn count_operation(&mut self, kind: Operation, verb: &str, path: &[u8]) {
        let in_view = || self.kernel.is_followed(path).then(|| &path[parent_of(path).len()..]);
        let Some(name) = self.kernel.path_on_disk(path).or_else(in_view) else { return };
        self.kernel.count_operation(kind, verb, name);
    }
}

impl Kernel {
    /// Stops the machine, which has sent a message and is about to change its data.
    pub(crate) fn stop_before_change(&mut self) {
        let operation = "sending a message, and before changing its data".into();
        self.outbox.push(Frame::Stopped { operation });
        self.is_paused = true;
    }

    /// Like [`Caller::count_operation`], for a path within the data directory.
    pub(crate) fn count_operation(&mut self, kind: Operation, verb: &str, name: &[u8]) {
        let state = &mut self.disk.crash_points;
        let (left, kinds) = &mut state.countdown;
        if *left == 0 && state.reported.is_none() && state.awaited.is_none() {
            return;
        }
        let counts = *left > 0 && *kinds & kind as u32 != 0;
        *left -= u64::from(counts);
        let name = String::from_utf8_lossy(name);
        let name = name.strip_prefix('/').unwrap_or("the data directory");
        let operation = format!("{verb} {name}");
        let masked = mask_numbers(&operation);
        if state.dirty_files.is_empty() {
            state.exposed.clear();
        } else if state.exposed.len() < EXPOSURE_MAX {
            state.exposed.insert(masked.clone());
        }
        let exposure = state.exposed.len() as u64;
        // Some servers sync every file as they start, which changes nothing.
        let is_repeated_sync =
            matches!(kind, Operation::Sync) && state.previous_operation.starts_with(verb);
        let is_repetition = state.previous_operation == masked;
        let point = match &*core::mem::replace(&mut state.previous_operation, masked.clone()) {
            "" => masked,
            previous => format!("{previous}, then {masked}"),
        };
        let awaited = state.awaited.as_mut().filter(|(name, _)| *name == point);
        let is_reached = awaited.is_some_and(|(_, count)| {
            *count = count.saturating_sub(1);
            *count == 0
        });
        if counts && *left == 0 || is_reached {
            self.outbox.push(Frame::Stopped { operation });
            self.is_paused = true;
        }
        if let Some(reported) = &mut state.reported
            && !is_repeated_sync
            && reported.len() < REPORTED_MAX
            && reported.insert(point.clone())
        {
            self.observations.push(Frame::CrashPoint { point, exposure });
            self.observations.extend(is_repetition.then_some(Frame::RepeatedOperation));
        }
    }
}
