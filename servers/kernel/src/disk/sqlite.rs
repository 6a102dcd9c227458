//! Reports a program's use of SQLite, in a run that reports effects (see `../effects.rs`).
//!
//! SQLite is recognized by its system calls, which "File Locking And Concurrency" and "WAL-mode
//! File Format" in its manual define. No report takes simulated time, so the run does not change.

use alloc::vec::Vec;
use core::ops::Range;

use super::view::Area;
use crate::calls::Caller;
use crate::descriptors::Object;
use crate::kernel::Kernel;
use crate::{Arg, Call, CallEffect, Host, SqliteEvent};

/// Opening a database reads this many bytes at the start of its file.
const DATABASE_HEADER_BYTES: u64 = 100;
/// The pending, reserved and shared locks of a database start at these offsets.
const DATABASE_LOCKS: Range<u64> = 0x4000_0000..0x4000_0003;
/// The write, checkpoint, recovery and read locks in the index of a write-ahead log.
const INDEX_LOCKS: Range<u64> = 120..128;
/// In both files, this much of the header identifies the latest commit.
const REPORTED_HEADER_BYTES: usize = 48;

impl Kernel {
    /// Reports an event of the running thread between its system calls, and waits for squall.
    /// Returns `false` if the run reports nothing.
    pub fn report_sqlite(&mut self, host: &mut dyn Host, event: SqliteEvent) -> bool {
        let Some(tid) = self.current.filter(|_| self.config.reports_effects) else { return false };
        let Some(pid) = self.threads.get(&tid).map(|thread| thread.process) else { return false };
        Caller { kernel: self, host, tid, pid, is_free: true }.report_sqlite(event);
        true
    }
}

impl Caller<'_> {
    /// Reports a read of a file, if SQLite makes such a read when it opens a database.
    pub(super) fn note_sqlite_read(&mut self, offset: Option<u64>, length: u64) {
        if self.kernel.config.reports_effects
            && offset == Some(0)
            && length == DATABASE_HEADER_BYTES
        {
            self.report_sqlite(SqliteEvent::Opened);
        }
    }

    /// Reports a change of a record lock, if SQLite uses its bytes.
    pub(super) fn note_sqlite_lock(&mut self, fd: u64, kind: u16, bytes: Range<u64>) {
        if !self.kernel.config.reports_effects {
            return;
        }
        let shares_view = self.kernel.config.shares_view;
        let Ok(id) = self.lookup(fd) else { return };
        let Object::Real(file) = &self.kernel.file(id).object else { return };
        let is_known = DATABASE_LOCKS.contains(&bytes.start)
            || bytes == (0..u64::MAX)
            || INDEX_LOCKS.contains(&bytes.start) && file.path.ends_with(b"-shm");
        if !is_known {
            return;
        }

        // A new database is empty, so its header reads as zeros.
        let mut header = [0; REPORTED_HEADER_BYTES];
        let length = Arg::Value(REPORTED_HEADER_BYTES as u64);
        let mut args = [Arg::Value(file.fd), Arg::Out(&mut header), length, Arg::Value(0)];
        if self.host.call(Call::Pread, &mut args) < 0 {
            return;
        }
        let event = SqliteEvent::Locked {
            path: file.path.clone(),
            data_path: file.unread_path.clone(),
            is_shared: shares_view && file.area != Area::Data,
            kind: kind.into(),
            start: bytes.start,
            header: Vec::from(header),
        };
        self.report_sqlite(event);
    }

    fn report_sqlite(&mut self, event: SqliteEvent) {
        let before = self.kernel.effects.clone();
        self.report(CallEffect { before, sqlite: Some(event), ..CallEffect::default() });
    }
}
