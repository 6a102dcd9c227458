//! A device that reads a directory without changing it.

use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use squall_collections::sort;
use squall_node::DiskError;

use crate::device::{Device, FileId, SyncMark};
use crate::file::{io_error, list_files, read_hint, read_with_overlay};
use crate::journal::{self, JournaledWrites};
use crate::names::RENAME_SUFFIX;
use crate::sync::{PendingWrite, push_pending_write};

/// The files of a stopped node, as its next incarnation would find them. The writes of the journal
/// and of recovery stay in memory, so the directory may be on a read-only or failing disk.
#[derive(Debug)]
pub struct ReadOnlyDevice {
    directory: PathBuf,
    files: Vec<OverlaidFile>,
    /// The journal's writes to the files that are not open yet.
    journaled: JournaledWrites,
    journal_damage: Option<DiskError>,
}

#[derive(Debug)]
struct OverlaidFile {
    name: String,
    /// `None` if the file exists only in memory.
    file: Option<File>,
    length: u64,
    writes: Vec<PendingWrite>,
    is_removed: bool,
}

impl ReadOnlyDevice {
    /// Opens a directory. Of a damaged journal, it uses the records before the damage.
    ///
    /// # Errors
    /// Fails if the directory cannot be read.
    pub fn open(directory: &Path) -> Result<Self, DiskError> {
        let (journaled, damage) =
            journal::read(directory).map_err(|error| journal::disk_error(directory, &error))?;
        let journal_damage = damage.map(|error| journal::disk_error(directory, &error));
        Ok(Self { directory: directory.to_owned(), files: Vec::new(), journaled, journal_damage })
    }

    /// Returns the damage to the journal, if any. The logs may then lack their latest records.
    #[must_use]
    pub const fn journal_damage(&self) -> Option<&DiskError> {
        self.journal_damage.as_ref()
    }

    /// Opens a file on disk, also if a crash has left it under its temporary name.
    fn open_existing(&self, name: &str) -> Result<Option<(File, u64)>, DiskError> {
        for name in [name.to_owned(), format!("{name}{RENAME_SUFFIX}")] {
            let path = self.directory.join(name);
            match File::open(&path).and_then(|file| Ok((file.metadata()?.len(), file))) {
                Ok((length, file)) => return Ok(Some((file, length))),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(io_error(&path, &error)),
            }
        }
        Ok(None)
    }
}

impl Device for ReadOnlyDevice {
    fn names(&mut self) -> Result<Vec<String>, DiskError> {
        let on_disk = list_files(&self.directory)?;
        let on_disk = on_disk.iter().map(|name| name.strip_suffix(RENAME_SUFFIX).unwrap_or(name));
        let unopened = on_disk.filter(|name| self.files.iter().all(|file| file.name != *name));
        let open = self.files.iter().filter(|file| !file.is_removed).map(|file| &*file.name);
        let mut names: Vec<String> = unopened.chain(open).map(str::to_owned).collect();
        sort::ascending(&mut names);
        names.dedup();
        Ok(names)
    }

    fn open(&mut self, name: &str) -> Result<FileId, DiskError> {
        let existing = match self.files.iter().rposition(|file| file.name == name) {
            Some(at) if !self.files[at].is_removed => return Ok(FileId::new(at)),
            Some(_) => None,
            None => self.open_existing(name)?,
        };
        let writes = self.journaled.remove(name).filter(|_| existing.is_some()).unwrap_or_default();
        let (file, length) = existing.map_or((None, 0), |(file, length)| (Some(file), length));
        let ends = writes.iter().map(|piece| piece.offset + piece.bytes.len() as u64);
        let length = ends.fold(length, u64::max);
        self.files.push(OverlaidFile {
            name: name.into(),
            file,
            length,
            writes,
            is_removed: false,
        });
        Ok(FileId::new(self.files.len() - 1))
    }

    fn remove(&mut self, file: FileId) -> Result<(), DiskError> {
        self.files[file.index()].is_removed = true;
        Ok(())
    }

    fn len(&mut self, file: FileId) -> Result<u64, DiskError> {
        Ok(self.files[file.index()].length)
    }

    fn read_at(&mut self, file: FileId, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let OverlaidFile { name, file, length, writes, .. } = &self.files[file.index()];
        read_with_overlay(file.as_ref(), *length, writes.iter(), offset, into)
            .map_err(|error| io_error(&self.directory.join(name), &error))
    }

    fn write_at(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        let file = &mut self.files[file.index()];
        file.length = file.length.max(offset + bytes.len() as u64);
        push_pending_write(&mut file.writes, offset, bytes);
        Ok(())
    }

    fn begin_sync(&mut self) -> SyncMark {
        SyncMark(0)
    }

    fn end_sync(&mut self, _mark: SyncMark) -> Result<(), DiskError> {
        Err(DiskError::Failed(format!("{} was opened read-only", self.directory.display())))
    }

    fn is_dirty(&self) -> bool {
        false
    }

    fn left(&mut self) -> Option<String> {
        read_hint(&self.directory)
    }
}
