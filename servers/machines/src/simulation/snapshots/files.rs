//! A copy in memory of the machines' private files, with their holes, links and permissions.

use std::borrow::Cow;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::sys::stat::{Mode, SFlag, mknod};
use nix::unistd::{Whence, lseek};
use squall_kernel::CopiedFile;

/// The unit in which files are read. A block of zeros, as in a preallocated log, takes no memory.
static ZERO_BLOCK: [u8; 128 << 10] = [0; 128 << 10];

#[derive(Default)]
pub(super) struct Archive {
    /// Each directory precedes its entries.
    entries: Vec<Entry>,
    pub(super) bytes: u64,
}

struct Entry {
    path: PathBuf,
    metadata: Metadata,
    contents: Contents,
}

/// An offset, and the bytes there.
type Block = (u64, Cow<'static, [u8]>);

enum Contents {
    Directory,
    File(Vec<Block>),
    HardLink(PathBuf),
    Symlink(PathBuf),
    Special(SFlag),
}

impl Archive {
    /// Reads everything below `root`. Fails if that is more than `limit` bytes.
    pub(super) fn read(root: &Path, limit: u64) -> io::Result<Self> {
        let mut archive = Self::default();
        let mut directories = vec![PathBuf::new()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(root.join(&directory))? {
                let entry = entry?;
                let path = directory.join(entry.file_name());
                let metadata = entry.metadata()?;
                directories.extend(metadata.is_dir().then(|| path.clone()));
                let contents = archive.read_contents(&entry.path(), &metadata, limit)?;
                archive.entries.push(Entry { path, metadata, contents });
            }
        }
        Ok(archive)
    }

    fn read_contents(
        &mut self,
        path: &Path,
        metadata: &Metadata,
        limit: u64,
    ) -> io::Result<Contents> {
        Ok(if metadata.is_dir() {
            Contents::Directory
        } else if metadata.nlink() > 1
            && let Some(first) = self.entries.iter().find(|it| it.metadata.ino() == metadata.ino())
        {
            Contents::HardLink(first.path.clone())
        } else if metadata.is_symlink() {
            Contents::Symlink(fs::read_link(path)?)
        } else if metadata.is_file() {
            Contents::File(self.read_blocks(&File::open(path)?, metadata.len(), limit)?)
        } else if metadata.file_type().is_fifo() {
            Contents::Special(SFlag::S_IFIFO)
        } else {
            Contents::Special(SFlag::S_IFSOCK)
        })
    }

    fn read_blocks(&mut self, file: &File, length: u64, limit: u64) -> io::Result<Vec<Block>> {
        let mut blocks = Vec::new();
        let mut end = 0;
        let mut hole = 0;
        while end < length {
            let start = match lseek(file, end.cast_signed(), Whence::SeekData) {
                Err(Errno::ENXIO) => break,
                result => result?.cast_unsigned(),
            };
            if hole <= start {
                hole = lseek(file, start.cast_signed(), Whence::SeekHole)?.cast_unsigned();
            }
            end = hole.min(start + ZERO_BLOCK.len() as u64);
            let mut block = vec![0; usize::try_from(end - start).map_err(io::Error::other)?];
            file.read_exact_at(&mut block, start)?;
            if ZERO_BLOCK.starts_with(&block) {
                blocks.push((start, ZERO_BLOCK[..block.len()].into()));
            } else {
                self.bytes += end - start;
                blocks.push((start, block.into()));
            }
            if self.bytes > limit {
                return Err(io::Error::other("the servers' memory and files are too large"));
            }
        }
        Ok(blocks)
    }

    /// Creates the files below an empty directory.
    pub(super) fn write(&self, root: &Path) -> io::Result<Vec<CopiedFile>> {
        for Entry { path, metadata, contents } in &self.entries {
            let path = root.join(path);
            match contents {
                Contents::Directory => fs::create_dir(path)?,
                Contents::File(blocks) => {
                    let file = File::create_new(path)?;
                    file.set_len(metadata.len())?;
                    blocks.iter().try_for_each(|(at, bytes)| file.write_all_at(bytes, *at))?;
                }
                Contents::HardLink(first) => fs::hard_link(root.join(first), path)?,
                Contents::Symlink(target) => symlink(target, path)?,
                Contents::Special(kind) => mknod(&path, *kind, Mode::empty(), 0)?,
            }
        }
        // A directory gets its permissions last, because they may forbid changes.
        self.entries.iter().rev().map(|entry| entry.finish_copy(root)).collect()
    }
}

impl Entry {
    fn finish_copy(&self, root: &Path) -> io::Result<CopiedFile> {
        let path = root.join(&self.path);
        let new = fs::symlink_metadata(&path)?;
        if new.mode() != self.metadata.mode() {
            fs::set_permissions(&path, Permissions::from_mode(self.metadata.mode()))?;
        }
        let mut copy = CopiedFile::default();
        copy.old_device = self.metadata.dev();
        copy.old_inode = self.metadata.ino();
        copy.device = new.dev();
        copy.inode = new.ino();
        copy.path = path.into_os_string().into_vec();
        Ok(copy)
    }
}
