//! Claims space for a write before it is accepted, since a sync that fails stops the node.

use std::io::{self, ErrorKind};

use squall_node::DiskError;

use super::{FileDevice, io_error};
use crate::device::{FileId, SECTOR_BYTES};
use crate::space::{SPARE_BYTES, available_bytes, is_out_of_space, preallocate_range};

/// Step size for the preallocation of logs.
const LOG_STEP_BYTES: u64 = 2 << 20;
/// Logs use that step only while this much is free, since a member may have dozens of them.
const AMPLE_BYTES: u64 = 256 << 20;
/// Step size for cells, and for logs otherwise.
const SMALL_STEP_BYTES: u64 = 128 << 10;
/// Space is scarce below this size. It is then measured on every use.
const SCARCE_BYTES: u64 = 32 << 20;
/// The share of the spare space that goes to the log whose write released it. Writes that are in
/// flight need it, until the other members learn that the disk is nearly full.
const IN_FLIGHT_BYTES: u64 = 1 << 20;
/// Maximum size of a write that may use the spare space.
const SMALL_WRITE_BYTES_MAX: u64 = 512 << 10;
/// The space that a write must leave for metadata if it cannot be preallocated.
const METADATA_BYTES: u64 = 64 << 10;

impl FileDevice {
    pub(super) fn measure_space(&mut self) -> u64 {
        self.available = available_bytes(&self.directory);
        self.available
    }

    /// Returns the space that would be left, including the spare, after writing `headroom` bytes.
    /// Restores the spare file if there is room for it.
    pub(super) fn free_bytes_beyond(&mut self, headroom: u64) -> u64 {
        if self.available < headroom.saturating_add(SCARCE_BYTES) || !self.spare.is_allocated() {
            self.removals.remove_now();
            if self.measure_space() >= SPARE_BYTES && !self.spare.is_allocated() {
                self.spare.allocate(self.available);
                self.measure_space();
            }
        }
        let spare = if self.spare.is_allocated() { SPARE_BYTES } else { 0 };
        self.available.saturating_add(spare).saturating_sub(headroom)
    }

    /// Claims space for `bytes` that end at offset `end`.
    pub(super) fn claim_space(
        &mut self,
        file: FileId,
        end: u64,
        bytes: u64,
    ) -> Result<(), DiskError> {
        let handle = &self.files[file.index()];
        handle.file()?;
        let is_log = handle.is_log;
        let step = match is_log && self.available >= AMPLE_BYTES {
            true => LOG_STEP_BYTES,
            false => SMALL_STEP_BYTES,
        };
        let mut outcome = self.allocate(file, end, bytes, step);
        if outcome.as_ref().is_err_and(is_out_of_space) {
            self.removals.remove_now();
            outcome = self.allocate(file, end, bytes, SECTOR_BYTES);
        }
        if outcome.as_ref().is_err_and(is_out_of_space)
            && bytes <= SMALL_WRITE_BYTES_MAX
            && self.spare.release()
        {
            let step = if is_log { IN_FLIGHT_BYTES } else { SECTOR_BYTES };
            outcome = (self.allocate(file, end, bytes, step))
                .or_else(|_| self.allocate(file, end, bytes, SECTOR_BYTES));
        }
        outcome.map_err(|error| match is_out_of_space(&error) {
            true => DiskError::Full,
            false => io_error(&self.directory.join(&*self.files[file.index()].name), &error),
        })?;
        self.unwritten_bytes[0] += bytes;
        Ok(())
    }

    /// Preallocates a file up to a multiple of `step`. Where that gives no guarantee, it also
    /// checks that there is space for all accepted writes.
    fn allocate(&mut self, file: FileId, end: u64, bytes: u64, step: u64) -> io::Result<()> {
        if !self.spare.can_preallocate {
            let journaled = self.journal.as_ref().map_or(0, |journal| journal.used_bytes());
            let accepted = self.unwritten_bytes.iter().sum::<u64>() + journaled;
            if self.measure_space() < accepted + bytes + METADATA_BYTES {
                return Err(ErrorKind::StorageFull.into());
            }
        }
        let handle = &mut self.files[file.index()];
        let Some(file) = handle.file.as_ref().filter(|_| end > handle.reserved) else {
            return Ok(());
        };
        let upto = end.next_multiple_of(step);
        let outcome = preallocate_range(file, handle.reserved, upto, handle.is_log);
        if outcome.is_ok() {
            handle.reserved = upto;
        }
        self.measure_space();
        outcome
    }
}
