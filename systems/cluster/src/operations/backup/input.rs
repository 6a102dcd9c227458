//! A backup that is being read, from a file or from a pipe.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read, Seek, Write};
use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;

use super::file::{Header, MAGIC, read_header};
use squall_terminal::out::quote_path;

/// An open backup of either kind. A pipe can be read only once, so the bytes that identify the
/// backup are retained.
#[derive(Debug)]
pub struct BackupInput {
    path: PathBuf,
    file: File,
    /// The bytes that have been read from `file`.
    start: Vec<u8>,
}

impl BackupInput {
    /// Opens a backup, and reads its first bytes.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn open(path: &Path) -> Result<Self, Failure> {
        let unreadable = |error| Failure::no_input(format!("{}: {error}", quote_path(path)));
        let file = File::open(path).map_err(unreadable)?;
        let mut start = Vec::new();
        (&file).take(MAGIC.len() as u64).read_to_end(&mut start).map_err(unreadable)?;
        Ok(Self { path: path.to_owned(), file, start })
    }

    /// Returns whether this is a snapshot backup.
    #[must_use]
    pub fn is_snapshot(&self) -> bool {
        self.start.starts_with(MAGIC)
    }

    /// Returns the whole backup, for one pass.
    #[must_use]
    pub fn into_stream(self) -> impl Read {
        Cursor::new(self.start).chain(self.file)
    }

    /// Returns the whole backup, for several passes. A pipe is first copied to a nameless file in
    /// `directory`.
    ///
    /// # Errors
    /// Fails if the backup cannot be read or copied.
    pub fn into_file(mut self, directory: &Path) -> io::Result<File> {
        if self.file.metadata()?.is_file() {
            return self.file.rewind().map(|()| self.file);
        }

        let mut copy = tempfile::tempfile_in(directory)?;
        copy.write_all(&self.start)?;
        io::copy(&mut self.file, &mut copy)?;
        copy.rewind().map(|()| copy)
    }

    /// Describes an error from reading the backup at `path`. Damage has its own exit code.
    #[must_use]
    pub fn failure(path: &Path, error: &io::Error) -> Failure {
        let text = format!("{}: {error}", quote_path(path));
        match error.kind() {
            ErrorKind::InvalidData => Failure::data(text),
            _ => Failure::input_output(text),
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the header of a snapshot backup, and nothing after it.
    pub(super) fn header(&mut self) -> Result<Header, Failure> {
        let seen = Cursor::new(self.start.clone());
        let rest = Recording { file: &self.file, bytes: &mut self.start };
        read_header(&mut seen.chain(rest)).map_err(|error| Self::failure(&self.path, &error))
    }
}

/// Appends everything that is read from `file` to `bytes`.
struct Recording<'r> {
    file: &'r File,
    bytes: &'r mut Vec<u8>,
}

impl Read for Recording<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.bytes.extend_from_slice(&buffer[..count]);
        Ok(count)
    }
}
