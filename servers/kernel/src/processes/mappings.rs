//! Memory mappings. The real kernel provides them, and the model records the shared ones, which
//! `msync` and futexes refer to by address.

use alloc::vec::Vec;
use core::ops::Range;

use crate::abi::{EINVAL, ENODEV, O_ACCMODE, O_RDWR, S_IFMT, S_IFREG};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::{FileId, Object};
use crate::disk::InodeKey;
use crate::kernel::Kernel;
use crate::memory::PAGE_BYTES;
use crate::{Args, Call, DiskEvent};

pub(crate) const MAP_SHARED: u64 = 1;
pub(crate) const MAP_PRIVATE: u64 = 2;
pub(crate) const MAP_ANONYMOUS: u64 = 0x20;
pub(crate) const PROT_READ: u64 = 1;
pub(crate) const PROT_WRITE: u64 = 2;
const MS_ASYNC: u64 = 1;
const MS_SYNC: u64 = 4;

/// The memory behind a shared mapping.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Backing {
    File(InodeKey),
    /// The process that has created it, and its address there.
    Anonymous(u32, u64),
}

#[derive(Clone)]
pub(crate) struct SharedMapping {
    pub(super) addresses: Range<u64>,
    pub(crate) backing: Backing,
    pub(super) offset: u64,
    /// The file, if it is private. As on Linux, the mapping keeps it open, along with its `flock`.
    file: Option<FileId>,
    /// The same file, if it is writable and in the data directory.
    data_file: Option<FileId>,
}

impl SharedMapping {
    /// Returns the part that lies within a range of addresses.
    fn clip(&self, range: &Range<u64>) -> Option<Self> {
        let addresses = self.addresses.start.max(range.start)..self.addresses.end.min(range.end);
        let offset = self.offset.wrapping_add(addresses.start - self.addresses.start);
        (!addresses.is_empty()).then_some(Self { addresses, offset, ..*self })
    }
}

fn pages(start: u64, length: u64) -> Range<u64> {
    start..start.saturating_add(length.div_ceil(PAGE_BYTES).saturating_mul(PAGE_BYTES))
}

impl Kernel {
    pub(super) fn retain_mapped_files(&mut self, mappings: &[SharedMapping]) {
        for file in mappings.iter().filter_map(|mapping| mapping.file) {
            self.file(file).references += 1;
        }
    }

    pub(super) fn release_mapped_files(&mut self, mappings: &[SharedMapping]) {
        for file in mappings.iter().filter_map(|mapping| mapping.file) {
            self.release(file);
        }
    }
}

impl Caller<'_> {
    pub(crate) fn mmap(&mut self, [hint, length, protection, flags, fd, offset]: Args) -> Outcome {
        let has_file = flags & MAP_ANONYMOUS == 0;
        let mut real = fd;
        if has_file {
            self.lookup(fd)?;
            if flags & MAP_SHARED != 0 {
                self.copy_up_for_mapping(fd)?;
            }
            real = self.real_fd(fd).map_err(|_| ENODEV)?;
        }
        self.is_free = true;
        let start = self.forward(Call::Mmap, [hint, length, protection, flags, real, offset])?;
        let addresses = pages(start, length);
        self.forget_mappings(&addresses);
        if flags & MAP_SHARED == 0 {
            return Ok(start);
        }
        let backing = Backing::Anonymous(self.pid, start);
        let mut mapping = SharedMapping { addresses, backing, offset, file: None, data_file: None };
        // Each mapping of a device such as `/dev/zero` has its own memory.
        if has_file
            && let stat = self.stat_real_fd(real)?
            && stat.mode & S_IFMT == S_IFREG
        {
            let id = self.lookup(fd)?;
            let is_writable = self.kernel.file(id).flags & O_ACCMODE == O_RDWR;
            mapping.backing = Backing::File(stat.key());
            let object = &self.kernel.file(id).object;
            mapping.file = matches!(object, Object::Real(real) if real.is_private()).then_some(id);
            if is_writable && mapping.file.is_some() {
                // Its pages can fill without a call, so the next change measures the files.
                self.anticipate_growth(length);
            }
            mapping.data_file = (is_writable && self.kernel.data_path(id).is_some()).then_some(id);
        }
        self.add_mappings([mapping].into());
        self.report_protection(&pages(start, length), protection);
        Ok(start)
    }

    pub(crate) fn mprotect(&mut self, [start, length, protection, ..]: Args) -> Outcome {
        self.forward(Call::Mprotect, [start, length, protection])?;
        self.report_protection(&pages(start, length), protection);
        Ok(0)
    }

    pub(crate) fn munmap(&mut self, [start, length, ..]: Args) -> Outcome {
        self.forward(Call::Munmap, [start, length])?;
        self.forget_mappings(&pages(start, length));
        Ok(0)
    }

    pub(crate) fn mremap(&mut self, args @ [old, old_length, length, ..]: Args) -> Outcome {
        let start = self.forward(Call::Mremap, args)?;
        let mut moved = self.mappings_within(&pages(old, 1));
        self.kernel.retain_mapped_files(&moved);
        self.forget_mappings(&pages(old, old_length));
        self.forget_mappings(&pages(start, length));
        if let Some(mapping) = moved.pop() {
            self.process()
                .mappings
                .push(SharedMapping { addresses: pages(start, length), ..mapping });
        }
        Ok(start)
    }

    /// Only the pages in the range become durable.
    pub(crate) fn msync(&mut self, [start, length, flags, ..]: Args) -> Outcome {
        require(flags & (MS_SYNC | MS_ASYNC) != MS_SYNC | MS_ASYNC, EINVAL)?;
        // Without `MS_SYNC`, the real kernel only validates the range.
        self.forward(Call::Msync, [start, length, flags & !MS_SYNC])?;
        if flags & MS_SYNC == 0 {
            return Ok(0);
        }
        self.wait_for_media()?;
        for SharedMapping { addresses, offset, data_file, .. } in
            self.mappings_within(&pages(start, length))
        {
            let Some(file) = data_file else { continue };
            let length = addresses.end - addresses.start;
            let path = self.kernel.data_path(file).unwrap_or_default();
            self.complete_sync(DiskEvent::SyncPages { file, offset, length }, &path)?;
        }
        Ok(0)
    }

    fn mappings_within(&mut self, range: &Range<u64>) -> Vec<SharedMapping> {
        self.process().mappings.iter().filter_map(|mapping| mapping.clip(range)).collect()
    }

    fn add_mappings(&mut self, mappings: Vec<SharedMapping>) {
        self.kernel.retain_mapped_files(&mappings);
        self.process().mappings.extend(mappings);
    }

    pub(super) fn forget_mappings(&mut self, range: &Range<u64>) {
        let affected = self.process().mappings.extract_if(.., |it| it.clip(range).is_some());
        let affected: Vec<_> = affected.collect();
        for outside in [0..range.start, range.end..u64::MAX] {
            self.add_mappings(affected.iter().filter_map(|it| it.clip(&outside)).collect());
        }
        self.kernel.release_mapped_files(&affected);
    }

    /// Tells squall which files can now change without a call.
    fn report_protection(&mut self, range: &Range<u64>, protection: u64) {
        if protection & PROT_WRITE != 0 {
            for file in self.mappings_within(range).iter().filter_map(|it| it.data_file) {
                self.kernel.report_data(DiskEvent::Map { file });
            }
            for file in self.mappings_within(range).iter().filter_map(|it| it.file) {
                self.kernel.exclude_mapped_file(file);
            }
        }
    }
}
