//! Syncs of a member's data files.

use squall_disk::SyncJob;
use squall_node::{Disk, DiskError, DriverInput, Duration, Instant, Position};

use super::Runtime;
use crate::directory::CHECKPOINT_CELL;

/// Maximum interval between records of the durable position under continuous writes.
const RECORD_INTERVAL: Duration = Duration::from_millis(500);

impl Runtime<'_> {
    /// Records the durable position, so that corruption can be distinguished from a power loss.
    /// This is postponed while the disk is full.
    pub(super) fn record_durable_position(&mut self) -> Result<(), DiskError> {
        self.disk.last_recorded_at = self.now();
        match self.disk.store.persist_durability_marks() {
            Err(DiskError::Full) => Ok(()),
            done => done,
        }
    }

    pub(super) fn begin_sync(&mut self, upto: Position) {
        let now = self.now();
        (self.disk.unrecorded_write_at, self.disk.sync_started_at) = (Some(now), now);
        if upto > Position(0) {
            self.advance_checkpoint(now);
        }
        if now.since(self.disk.last_recorded_at) > RECORD_INTERVAL {
            // The sync detects a failing disk.
            self.record_durable_position().ok();
        }
        let mark = self.disk.store.begin_sync();
        self.disk.syncing = Some((mark, upto));
        let Some(job) = self.disk.store.device_mut().take_sync_job() else { return };
        if self.has_one_client_only() && job.is_small() {
            // Handing off to the sync thread and back would add a third to the sync time.
            self.disk.synced = Some(sync_inline(&job));
        } else {
            self.disk.syncer.begin(job);
        }
    }

    /// Writes the next checkpoint number, by which peers recognize an older copy of this directory.
    fn advance_checkpoint(&mut self, now: Instant) {
        let next = self.directory.checkpoint + 1;
        if self.options.members.len() > 1
            && now.since(self.disk.last_checkpoint_at) > RECORD_INTERVAL
            && self.disk.store.put(CHECKPOINT_CELL, &next.to_le_bytes()).is_ok()
        {
            (self.disk.last_checkpoint_at, self.disk.unsynced_checkpoint) = (now, Some(next));
        }
    }

    /// Waits for the sync in progress, if any.
    pub(super) fn end_sync(&mut self) {
        if self.disk.syncing.is_some() {
            let outcome = self.disk.synced.take().unwrap_or_else(|| self.disk.syncer.wait());
            self.on_sync_finished(outcome);
        }
    }

    pub(super) fn poll_syncer(&mut self) {
        if let Some(outcome) = self.disk.syncer.poll_result() {
            self.on_sync_finished(outcome);
        }
    }

    /// Reports a finished sync to the node. After a failed sync, no write can be trusted.
    pub(super) fn on_sync_finished(&mut self, outcome: Result<(), DiskError>) {
        let Some((mark, upto)) = self.disk.syncing.take() else { return };
        self.disk.store.device_mut().set_sync_result(outcome);
        match self.disk.store.end_sync_without_hint(mark) {
            Ok(()) => {
                self.disk.needs_sync_record = true;
                if let Some(checkpoint) = self.disk.unsynced_checkpoint.take() {
                    self.directory.checkpoint = checkpoint;
                }
                self.step(DriverInput::Synced(upto));
            }
            Err(error) => {
                (self.options.remark)(&format!(
                    "this member is stopping because a disk sync failed: {error}"
                ));
                self.step(DriverInput::SyncFailed);
            }
        }
    }

    /// Returns whether this thread can block on a short sync without delaying anyone else.
    fn has_one_client_only(&self) -> bool {
        let is_alone = self.options.members.len() == 1 && self.callers.all_delivered();
        is_alone && self.inbound.connections.len() + self.callers.len() <= 1
    }
}

fn sync_inline(job: &SyncJob) -> Result<(), DiskError> {
    job.sync()
}
