//! The open real files of a snapshot.
//!
//! A file with a name is opened again. An *unnamed* one, which is a deleted file or shared memory,
//! is saved in the snapshot and restored as a file in memory.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use squall_kernel::{CopiedFile, Relocation, Stat};

use super::super::arch::{DUP3, FCHMOD, FLOCK, FTRUNCATE, LSEEK, O_NOFOLLOW, plain_call};
use super::super::host::stat_of;
use super::super::system;
use super::Result;
use super::image_file::{Descriptor, Extent, ImageFile, checked, copy_range, read_link};

/// The kernel appends this to the former path of an unnamed file.
pub(super) const DELETED: &[u8] = b" (deleted)";
pub(super) const O_RDWR: u64 = 2;
const SEEK_CUR: u64 = 1;
const SEEK_DATA: u64 = 3;
const SEEK_HOLE: u64 = 4;
const S_IFMT: u32 = 0o170_000;
const S_IFREG: u32 = 0o100_000;

/// A real file, as `/proc` identifies it.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct FileName {
    pub(super) path: Vec<u8>,
    pub(super) inode: u64,
}

#[derive(Default)]
pub(super) struct SavedFiles {
    open: Vec<OpenFile>,
    unnamed: Vec<UnnamedFile>,
}

struct OpenFile {
    fd: u64,
    name: FileName,
    flags: u64,
    offset: u64,
    flock: u64,
}

#[derive(Default)]
pub(super) struct UnnamedFile {
    name: FileName,
    /// `None` if the file is mapped, but not open.
    stat: Option<Stat>,
    /// The ranges whose data is in `extents`.
    pub(super) saved: Vec<Range<u64>>,
    pub(super) extents: Vec<Extent>,
    copy: Option<Descriptor>,
}

fn link_to(fd: u64) -> Vec<u8> {
    format!("/proc/self/fd/{fd}").into_bytes()
}

impl SavedFiles {
    pub(super) fn save(descriptors: &[(u64, u64)], image: &mut ImageFile) -> Result<Self> {
        let mut files = Self::default();
        for &(fd, flock) in descriptors {
            let (stat, inode) = stat_of(fd);
            let name = FileName { path: read_link(&link_to(fd))?, inode };
            let is_unnamed = name.path.ends_with(DELETED);
            if is_unnamed && stat.mode & S_IFMT != S_IFREG || name.path.starts_with(b"/proc/") {
                return Err(format!("keeps {} open", String::from_utf8_lossy(&name.path)));
            } else if is_unnamed {
                files.unnamed_file(&name).save(fd, stat, image)?;
            }
            let offset = plain_call(LSEEK, [fd, 0, SEEK_CUR]).max(0) as u64;
            let flags = checked(system::status_flags(fd))?;
            files.open.push(OpenFile { fd, name, flags, offset, flock });
        }
        Ok(files)
    }

    pub(super) fn unnamed_file(&mut self, name: &FileName) -> &mut UnnamedFile {
        let index = self.unnamed.iter().position(|it| it.name == *name).unwrap_or_else(|| {
            self.unnamed.push(UnnamedFile { name: name.clone(), ..UnnamedFile::default() });
            self.unnamed.len() - 1
        });
        &mut self.unnamed[index]
    }

    /// Opens all files under their old numbers. Returns the new number of `image`.
    pub(super) fn restore(&mut self, image: u64, relocation: &mut Relocation) -> Result<u64> {
        let first_free = self.open.iter().map(|file| file.fd + 1).max().unwrap_or(0);
        let move_aside = |file: Descriptor| checked(system::duplicate(file.0, first_free));
        let image = move_aside(Descriptor(image))?;
        for file in &mut self.unnamed {
            file.copy = Some(Descriptor(move_aside(file.restore(image, relocation)?)?));
        }
        for OpenFile { fd, name, flags, offset, flock } in &self.open {
            let opened = self.reopen(name, *flags, relocation)?;
            if opened.0 == *fd {
                opened.leak();
            } else {
                checked(plain_call(DUP3, [opened.0, *fd, 0]))?;
            }
            // Devices have no offset.
            plain_call(LSEEK, [*fd, *offset]);
            if *flock != 0 {
                checked(plain_call(FLOCK, [*fd, *flock]))?;
            }
        }
        Ok(image)
    }

    /// Opens an installed file, or the copy of a private one.
    pub(super) fn reopen(
        &self,
        name: &FileName,
        flags: u64,
        relocation: &Relocation,
    ) -> Result<Descriptor> {
        let unnamed = self.unnamed.iter().find(|file| file.name == *name);
        if let Some(copy) = unnamed.and_then(|file| file.copy.as_ref()) {
            return Descriptor::open(&link_to(copy.0), flags & !O_NOFOLLOW);
        }
        Descriptor::open(relocation.new_path(&name.path).as_ref().unwrap_or(&name.path), flags)
    }
}

impl UnnamedFile {
    fn save(&mut self, fd: u64, stat: Stat, image: &mut ImageFile) -> Result {
        if self.stat.replace(stat).is_some() {
            return Ok(());
        }
        self.saved.push(0..u64::MAX);
        let file = Descriptor::open(&link_to(fd), 0)?;
        let mut end = 0;
        while let Ok(start) = u64::try_from(plain_call(LSEEK, [file.0, end, SEEK_DATA])) {
            end = checked(plain_call(LSEEK, [file.0, start, SEEK_HOLE]))?;
            self.extents.push(image.append_file(file.0, start, end - start)?);
        }
        Ok(())
    }

    fn restore(&self, image: u64, relocation: &mut Relocation) -> Result<Descriptor> {
        // The file may still have another name, as a named semaphore does.
        if relocation.new_path(&self.name.path).is_some()
            && let Some(copy) = relocation.files.iter().find(|it| it.old_inode == self.name.inode)
        {
            return Descriptor::open(&copy.path, O_RDWR)
                .or_else(|_| Descriptor::open(&copy.path, 0));
        }
        let file = Descriptor(checked(system::create_memory_file(c"restored"))?);
        let mapped_bytes = self.saved.iter().map(|range| range.end).max().unwrap_or(0);
        checked(plain_call(FTRUNCATE, [file.0, self.stat.map_or(mapped_bytes, |stat| stat.size)]))?;
        for extent in &self.extents {
            copy_range([image, extent.position], [file.0, extent.start], extent.length)?;
        }
        if let Some(old) = self.stat {
            checked(plain_call(FCHMOD, [file.0, old.mode.into()]))?;
            let (new, _) = stat_of(file.0);
            let mut copy = CopiedFile::default();
            copy.old_device = old.device;
            copy.old_inode = old.inode;
            copy.device = new.device;
            copy.inode = new.inode;
            relocation.files.push(copy);
        }
        Ok(file)
    }
}
