//! The calls on a real file that is open.

use super::inotify::{IN_ACCESS, IN_MODIFY};
use super::paths::Path;
use super::view::Area;
use super::{Operation, RealFile};
use crate::abi::{
    EAGAIN, EBADF, EINVAL, EOPNOTSUPP, ESPIPE, MILLISECOND, O_APPEND, O_CLOEXEC, O_DIRECT, O_DSYNC,
    O_PATH, O_RDWR, RWF_ALL, RWF_APPEND, RWF_DSYNC, RWF_SYNC, SEEK_CUR,
};
use crate::calls::{Caller, Outcome, Stop, fail, require};
use crate::descriptors::Object;
use crate::memory::Buffers;
use crate::scheduler::Wait;
use crate::{Arg, Args, Call, DiskEvent, Frame, NEVER, StallPoint, ViewEvent};

/// The time that a sync takes. It is long enough for other machines to act meanwhile.
const SYNC_NS: u64 = MILLISECOND;
/// The alignment that `O_DIRECT` requires of offsets, lengths and buffers.
const SECTOR_BYTES: u64 = 512;
const LOCK_NB: u64 = 4;
const MFD_CLOEXEC: u64 = 1;
const FALLOC_FL_CLEARS: u64 = 0x12;
const FALLOC_FL_PUNCH_HOLE: u64 = 3;
const FALLOC_FL_ZERO_RANGE: u64 = 0x10;
const FALLOC_FL_ZERO_RANGE_KEEP_SIZE: u64 = 0x11;

impl crate::Kernel {
    /// Returns the time that a sync takes if it begins now.
    pub(crate) fn draw_sync_time(&mut self) -> u64 {
        let now = self.clock.now;
        (now + SYNC_NS / 2).next_multiple_of(SYNC_NS) - now + self.variations.draw_sync_delay()
    }
}

impl Caller<'_> {
    pub(super) fn real_file(&mut self, fd: u64) -> Outcome<&mut RealFile> {
        let id = self.lookup(fd)?;
        let Object::Real(RealFile { area, .. }) = self.kernel.file(id).object else {
            return fail(EINVAL);
        };
        self.is_free = self.kernel.is_free(area);
        match &mut self.kernel.file(id).object {
            Object::Real(real) => Ok(real),
            _ => unreachable!("the file has not changed"),
        }
    }

    pub(crate) fn real_fd(&mut self, fd: u64) -> Outcome {
        self.real_file(fd).map(|real| real.fd)
    }

    pub(crate) fn read_real(&mut self, fd: u64, buffers: &Buffers, offset: Option<u64>) -> Outcome {
        let real = self.real_fd(fd)?;
        if let Err(error) = self.check_alignment(fd, buffers, offset) {
            // A short read leaves an unaligned position, at which Linux reports the end of the
            // file.
            let offset =
                offset.map_or_else(|| self.forward(Call::Lseek, [real, 0, SEEK_CUR]), Ok)?;
            return if offset >= self.stat_real_fd(real)?.size { Ok(0) } else { Err(error) };
        }
        let mut done = 0;
        for &[address, length] in &buffers.0 {
            let count = match offset {
                Some(offset) => self.forward(Call::Pread, [real, address, length, offset + done]),
                None => self.forward(Call::Read, [real, address, length]),
            }?;
            done += count;
            if count < length {
                break;
            }
        }
        if done > 0 {
            self.publish_for_descriptor(fd, IN_ACCESS);
        }

        self.note_sqlite_read(offset, buffers.len());

        // A database reads its pages by their offsets, and has its own locks.
        if self.kernel.config.reports_effects
            && offset.is_none()
            && let Ok(id) = self.lookup(fd)
            && let Object::Real(file) = &mut self.kernel.file(id).object
            && let Some(path) = file.unread_path.take()
        {
            self.report_effect(self.kernel.effects.clone(), path);
        }
        Ok(done)
    }

    fn check_alignment(&mut self, fd: u64, buffers: &Buffers, offset: Option<u64>) -> Outcome<()> {
        if self.file_of(fd)?.flags & O_DIRECT == 0 || buffers.len() == 0 {
            return Ok(());
        }
        let real = self.real_fd(fd)?;
        let offset = offset.map_or_else(|| self.forward(Call::Lseek, [real, 0, SEEK_CUR]), Ok)?;
        let bits = buffers.0.as_flattened().iter().fold(offset, |bits, number| bits | number);
        require(bits.is_multiple_of(SECTOR_BYTES), EINVAL)
    }

    /// A synchronous write first takes the time of a sync. `options` are those of `pwritev2`.
    pub(crate) fn write_real(
        &mut self,
        fd: u64,
        buffers: &Buffers,
        mut offset: Option<u64>,
        options: u64,
    ) -> Outcome {
        require(options & !RWF_ALL == 0, EOPNOTSUPP)?;
        self.check_alignment(fd, buffers, offset)?;
        let (file, flags) = (self.lookup(fd)?, self.file_of(fd)?.flags);
        let &mut RealFile { fd: real, area, .. } = self.real_file(fd)?;
        let followed = self.prepare_view_write(fd)?;
        let is_synced = (flags & O_DSYNC != 0 || options & (RWF_DSYNC | RWF_SYNC) != 0)
            && (area == Area::Data || followed.is_some());
        if is_synced {
            self.wait_for_media()?;
        }
        if options & RWF_APPEND != 0 {
            let size = self.stat_real_fd(real)?.size;
            match &mut offset {
                Some(offset) => *offset = size,
                None => drop(self.forward(Call::Lseek, [real, size, 0])?),
            }
        }
        self.draw_io_error(area)?;
        if self.is_disk_full(area) {
            let start =
                offset.map_or_else(|| self.forward(Call::Lseek, [real, 0, SEEK_CUR]), Ok)?;
            if flags & O_APPEND != 0 || start + buffers.len() > self.stat_real_fd(real)?.size {
                self.require_space(area)?;
            }
        }
        if area.is_private() {
            self.charge_quota(buffers.len(), 0)?;
        }
        let mut bytes = self.gather(buffers, 0, u64::MAX)?;
        self.prepare_change(area, true)?;
        let call = if offset.is_some() { Call::Pwrite } else { Call::Write };
        let (length, at) = (bytes.len() as u64, offset.unwrap_or(0));
        let count = self.real(
            call,
            &mut [Arg::Value(real), Arg::In(&bytes), Arg::Value(length), Arg::Value(at)],
        )?;
        self.record_change(fd, "writing to")?;
        let is_interrupted =
            self.kernel.is_paused && self.kernel.disk.crash_points.interrupts_writes;
        let is_synced = is_synced && !is_interrupted;
        if (self.kernel.reports_changes(area) || followed.is_some()) && count > 0 {
            let offset = match offset {
                None => self.forward(Call::Lseek, [real, 0, SEEK_CUR])? - count,
                Some(_) if flags & O_APPEND != 0 => self.stat_real_fd(real)?.size - count,
                Some(offset) => offset,
            };
            bytes.truncate(count as usize);
            if let Some(path) = followed {
                self.kernel.report_view(ViewEvent::Write { path, offset, bytes, is_synced });
            } else {
                let event = || DiskEvent::Write { file, offset, bytes, is_synced };
                self.kernel.report_disk(area, event);
            }
        }
        Ok(count)
    }

    fn record_change(&mut self, fd: u64, verb: &str) -> Outcome {
        self.publish_for_descriptor(fd, IN_MODIFY);
        let real = self.real_file(fd)?;
        if real.is_private() {
            let (inode, path) = (real.inode, real.path.clone());
            let area = real.area;
            self.kernel.touch(&path, area, inode);
            let is_dirty = area == Area::Data || self.kernel.is_followed(&path);
            self.kernel.disk.set_dirty(inode, is_dirty);
            self.count_operation(Operation::Write, verb, &path);
        }
        Ok(0)
    }

    pub(super) fn record_resize(&mut self, fd: u64, length: u64) -> Outcome {
        let (file, area) = (self.lookup(fd)?, self.real_file(fd)?.area);
        self.kernel.report_disk(area, || DiskEvent::Resize { file, length });
        if let Some(path) = self.prepare_view_write(fd)? {
            self.kernel.report_view(ViewEvent::Resize { path, length });
        }
        self.record_change(fd, "resizing")
    }

    pub(crate) fn ftruncate(&mut self, [fd, length, ..]: Args) -> Outcome {
        if let Object::Log(crate::SDK_STREAMS..) = self.file_of(fd)?.object {
            return Ok(0);
        }
        let &mut RealFile { fd: real, area, .. } = self.real_file(fd)?;
        self.prepare_change(area, true)?;
        self.prepare_view_write(fd)?;
        self.forward(Call::Ftruncate, [real, length])?;
        self.record_resize(fd, length)
    }

    /// Space is not reserved, because a memory file system would fill it.
    pub(crate) fn fallocate(&mut self, [fd, mode, offset, length, ..]: Args) -> Outcome {
        let (file, &mut RealFile { fd: real, area, .. }) = (self.lookup(fd)?, self.real_file(fd)?);
        let size = self.stat_real_fd(real)?.size;
        if mode & FALLOC_FL_CLEARS == 0 && offset.saturating_add(length) > size {
            self.require_space(area)?;
        }
        match mode {
            0 => return self.ftruncate([fd, size.max(offset.saturating_add(length)), 0, 0, 0, 0]),
            1 => return Ok(0),
            _ if mode & FALLOC_FL_CLEARS == 0 => return fail(EOPNOTSUPP),
            // A memory file system can only punch holes.
            FALLOC_FL_ZERO_RANGE | FALLOC_FL_ZERO_RANGE_KEEP_SIZE => {
                self.forward(Call::Fallocate, [real, FALLOC_FL_PUNCH_HOLE, offset, length])?;
                let end = if mode == FALLOC_FL_ZERO_RANGE { offset + length } else { 0 };
                self.forward(Call::Ftruncate, [real, size.max(end)])?
            }
            _ => self.forward(Call::Fallocate, [real, mode, offset, length])?,
        };
        self.kernel.report_disk(area, || DiskEvent::Clear { file, offset, length });
        let path = self.path_of(fd)?;
        self.kernel.settle_view(&path);
        let size = self.stat_real_fd(real)?.size;
        self.record_resize(fd, size)
    }

    /// Lets the time pass that a sync takes. Before a power loss, the sync never completes.
    pub(crate) fn wait_for_media(&mut self) -> Outcome<()> {
        self.is_free = false;
        if self.kernel.disk.stalls_syncs {
            self.kernel.outbox.push(Frame::Stopped { operation: "starting a sync".into() });
            (self.thread().wait, self.thread().deadline) = (Wait::Busy, NEVER);
            return Err(Stop::Block);
        }
        if self.thread().attempt.is_retry {
            return Ok(());
        }
        self.kernel.trigger_stall(&StallPoint::Sync, "starting a sync");
        let time = self.kernel.draw_sync_time();
        self.stay_busy(time)
    }

    pub(crate) fn complete_sync(&mut self, event: DiskEvent, path: &[u8]) -> Outcome {
        self.wait_for_media()?;
        if let DiskEvent::Sync { file } = event {
            self.sync_file(file)?;
        }
        self.kernel.report_disk(Area::Data, || event);
        self.count_operation(Operation::Sync, "syncing", path);
        Ok(0)
    }

    pub(crate) fn fsync(&mut self, [fd, ..]: Args) -> Outcome {
        let file = self.lookup(fd)?;
        require(self.kernel.file(file).flags & O_PATH == 0, EBADF)?;
        match &self.kernel.file(file).object {
            Object::Real(RealFile { area: Area::Data, path, .. }) => {
                let path = path.clone();
                self.complete_sync(DiskEvent::Sync { file }, &path)
            }
            Object::Real(_) => self.sync_in_view(file),
            Object::Log(_) => Ok(0),
            _ => fail(EINVAL),
        }
    }

    pub(crate) fn sync(&mut self, _: Args) -> Outcome {
        self.complete_sync(DiskEvent::SyncAll, crate::DATA_DIR.as_bytes())?;
        self.kernel.settle_view(b"");
        Ok(0)
    }

    /// There is no cache that could follow the advice.
    pub(crate) fn fadvise(&mut self, [fd, ..]: Args) -> Outcome {
        self.lookup(fd).map(|_| 0)
    }

    pub(crate) fn lseek(&mut self, [fd, offset, whence, ..]: Args) -> Outcome {
        match self.file_of(fd)?.object {
            Object::Real(_) => {}
            Object::Stream(_) | Object::Fifo(_) | Object::Listener(_) | Object::Datagrams(_) => {
                return fail(ESPIPE);
            }
            _ => return Ok(0),
        }
        let real = self.real_file(fd)?;
        real.listing = real.listing.take().filter(|_| whence == SEEK_CUR);
        let real = real.fd;
        self.forward(Call::Lseek, [real, offset, whence])
    }

    pub(crate) fn flock(&mut self, [fd, operation, ..]: Args) -> Outcome {
        // A lock on a lower file would affect parallel runs and real programs.
        if self.real_fd(fd).is_err() || !self.copy_up_open_file(fd)? {
            return self.lookup(fd).map(|_| 0);
        }
        let real = self.real_fd(fd)?;
        let outcome = match operation & LOCK_NB {
            0 => self.wait_for_lock(real, operation),
            _ => self.forward(Call::Flock, [real, operation]),
        };
        // A conversion that fails has already released the old lock.
        self.real_file(fd)?.flock = if outcome.is_ok() { operation | LOCK_NB } else { 0 };
        outcome
    }

    /// Tries to take a real lock once in every ms.
    fn wait_for_lock(&mut self, real: u64, operation: u64) -> Outcome {
        match self.forward(Call::Flock, [real, operation | LOCK_NB]) {
            Err(Stop::Error(EAGAIN)) => self.retry_lock_later(),
            other => other,
        }
    }

    /// Repeats the call in the next ms, because another machine's unlocking wakes no thread here.
    pub(super) fn retry_lock_later(&mut self) -> Outcome {
        let attempt = &mut self.thread().attempt;
        (attempt.is_retry, attempt.is_restartable) = (false, true);
        self.wait(Wait::Deadline, Some(1)).map(|()| 0)
    }

    pub(crate) fn memfd_create(&mut self, [name, flags, ..]: Args) -> Outcome {
        let real = self.forward(Call::MemfdCreate, [name, flags])?;
        let path = Path::unnamed(b"/memfd", Area::Temp);
        let inode = self.stat_real_fd(real)?.inode;
        self.install_real(real, &path, O_RDWR | ((flags & MFD_CLOEXEC) * O_CLOEXEC), inode)
    }
}
