//! A disk that is full, or that fails.

use super::view::Area;
use crate::abi::{EIO, ENOSPC};
use crate::calls::{Caller, Outcome, fail};
use crate::descriptors::{FileId, Object};
use crate::{DiskEvent, DiskFailure, Frame};

/// A failing disk fails one in this many writes and syncs, so that a retry can succeed.
pub(crate) const FAILURE_ONE_IN: u64 = 8;

impl Caller<'_> {
    pub(super) fn is_disk_full(&self, area: Area) -> bool {
        area == Area::Data && self.kernel.disk.failure == Some(DiskFailure::Full)
    }

    /// Fails if the disk has no room for a new file or a longer one.
    pub(super) fn require_space(&mut self, area: Area) -> Outcome<()> {
        if self.is_disk_full(area) { self.inject(ENOSPC, "ENOSPC") } else { Ok(()) }
    }

    pub(super) fn draw_io_error(&mut self, area: Area) -> Outcome<()> {
        let fails = area == Area::Data
            && self.kernel.disk.failure == Some(DiskFailure::Errors)
            && self.kernel.variations.disk.below(FAILURE_ONE_IN) == 0;
        if fails { self.inject(EIO, "EIO") } else { Ok(()) }
    }

    /// Decides whether a sync succeeds. Linux reports a failure once through each open file.
    pub(super) fn sync_file(&mut self, file: FileId) -> Outcome<()> {
        let Object::Real(real) = &mut self.kernel.file(file).object else { return Ok(()) };
        let inode = real.inode;
        if core::mem::take(&mut real.has_sync_error) {
            return fail(EIO);
        }
        self.kernel.disk.set_dirty(inode, false);
        self.draw_io_error(Area::Data).inspect_err(|_| {
            self.kernel.report_data(DiskEvent::SyncFailed { file });
            for (id, other) in &mut self.kernel.files.open {
                if let Object::Real(real) = &mut other.object {
                    real.has_sync_error |= *id != file && real.inode == inode;
                }
            }
        })
    }

    fn inject(&mut self, error: i32, name: &str) -> Outcome<()> {
        let call = self.thread().attempt.call.map_or("a call", |(call, _)| call.name());
        let operation = alloc::format!("{call} failed with {name}");
        self.kernel.outbox.push(Frame::Stopped { operation });
        fail(error)
    }
}
