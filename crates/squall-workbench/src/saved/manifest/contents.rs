//! Removes a run's files one by one, after checking that squall wrote them. No link is followed.

use std::fs::{self, File, Metadata, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::{FILE, Listing, hash_file, names, open};
use crate::saved::git_ignore;

/// The reason why a run must be kept.
#[derive(Debug)]
#[non_exhaustive]
pub enum Objection {
    /// Another process holds its lock.
    InProgress,
    /// It has no complete manifest, or its file system has no locks.
    Unverified,
    /// Squall did not write the entry with this name.
    Added(String),
    /// The file with this name no longer has the contents that squall wrote.
    Edited(String),
    /// An entry cannot be read.
    Unreadable(io::Error),
}

impl From<io::Error> for Objection {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error)
    }
}

/// The entries of a run directory, all of which squall wrote. No squall writes to the run while
/// this exists.
#[derive(Debug)]
pub struct Contents {
    dir: PathBuf,
    /// Each directory comes after its entries.
    entries: Vec<Entry>,
    manifest: Option<File>,
    is_locked: bool,
}

#[derive(Debug)]
struct Entry {
    /// The path relative to the run directory.
    name: String,
    path: PathBuf,
    metadata: Metadata,
}

impl Contents {
    /// Locks a run, and compares it with its manifest. With `trusts_names`, a run without a
    /// complete manifest may also have unlisted files whose names squall uses.
    ///
    /// # Errors
    /// If the run must be kept.
    pub fn verify(dir: &Path, trusts_names: bool) -> Result<Self, Objection> {
        let manifest = match open(dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            other => Some(other?),
        };
        let is_locked = match manifest.as_ref().map(File::try_lock) {
            Some(Ok(())) => true,
            Some(Err(TryLockError::WouldBlock)) => return Err(Objection::InProgress),
            Some(Err(TryLockError::Error(_))) | None => false,
        };

        let listing = manifest.as_ref().map(Listing::read).transpose()?.flatten();
        let listing = listing.unwrap_or_default();
        let is_verifiable = is_locked && listing.is_complete();
        if !is_verifiable && !trusts_names {
            return Err(Objection::Unverified);
        }

        let actors = (!listing.is_complete()).then(|| names::read_actors(dir));
        let entries = list_entries(dir, "")?;
        for entry in &entries {
            entry.verify(&listing, actors.as_deref())?;
        }
        Ok(Self { dir: dir.to_owned(), entries, manifest, is_locked })
    }

    /// Returns whether a lock proves that the run is not in progress.
    #[must_use]
    pub const fn is_locked(&self) -> bool {
        self.is_locked
    }

    /// Returns the total size of the files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let files = self.entries.iter().filter(|entry| entry.metadata.is_file());
        files.map(|entry| entry.metadata.len()).sum()
    }

    /// Removes the run. The manifest goes last, so that an interrupted removal can be repeated.
    ///
    /// # Errors
    /// If an entry cannot be removed, or a directory has gained one.
    pub fn remove(self) -> io::Result<()> {
        self.entries.iter().try_for_each(Entry::remove)?;

        // NFS keeps an open file under another name, which would leave the directory in use.
        if let Some(manifest) = self.manifest {
            fs::remove_file(self.dir.join(FILE))?;
            drop(manifest);
        }
        fs::remove_dir(self.dir)
    }
}

/// Removes a run that this process has given up, apart from any file that the user has added.
pub(crate) fn remove_unfinished(dir: &Path) {
    let listing = open(dir).and_then(|manifest| Listing::read(&manifest));
    let listing = listing.ok().flatten().unwrap_or_default();

    // A partial file has no hash, and a trace may not have named its actors yet.
    for entry in list_entries(dir, "").unwrap_or_default() {
        let is_own = listing.names.contains(&entry.name) || names::is_known_file(&entry.name, None);
        if is_own || entry.is_ignore_file() || entry.metadata.is_dir() {
            entry.remove().ok();
        }
    }
    fs::remove_file(dir.join(FILE)).ok();
    fs::remove_dir(dir).ok();
}

impl Entry {
    /// With `actors`, an unlisted file is accepted if squall uses its name.
    fn verify(&self, listing: &Listing, actors: Option<&[String]>) -> Result<(), Objection> {
        let Self { name, path, metadata } = self;
        if listing.names.contains(name) {
            let is_intact = metadata.is_file() && listing.has_contents(name, hash_file(path)?);
            return if is_intact { Ok(()) } else { Err(Objection::Edited(name.clone())) };
        }

        let is_own = if metadata.is_dir() {
            let prefix = format!("{name}/");
            names::is_known_dir(name) || listing.names.iter().any(|file| file.starts_with(&prefix))
        } else {
            metadata.is_file() && actors.is_some() && names::is_known_file(name, actors)
        };
        if is_own || self.is_ignore_file() { Ok(()) } else { Err(Objection::Added(name.clone())) }
    }

    /// No manifest lists this file, because a run that is copied to another store may gain it.
    fn is_ignore_file(&self) -> bool {
        self.name == git_ignore::FILE
            && self.metadata.is_file()
            && git_ignore::ignores_everything(&self.path)
    }

    fn remove(&self) -> io::Result<()> {
        if self.metadata.is_dir() {
            fs::remove_dir(&self.path)
        } else {
            fs::remove_file(&self.path)
        }
    }
}

/// Lists everything below `dir` except the manifest, each directory after its entries.
fn list_entries(dir: &Path, prefix: &str) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            entries.extend(list_entries(&entry.path(), &format!("{name}/"))?);
        }
        if name != FILE {
            entries.push(Entry { name, path: entry.path(), metadata });
        }
    }
    Ok(entries)
}
