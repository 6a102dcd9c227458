//! The manifest of a run directory, which lists the files that squall wrote, with their hashes.
//!
//! It is only appended to, and a file is squall's if it has any hash listed under its name. Failing
//! to list a file is never an error: the run is then merely not removed.
//!
//! The manifest is also the run's lock. Whoever writes to the run holds it shared, and whoever
//! removes the run holds it exclusively.

mod contents;
mod names;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use squall_collections::SortedSet;
use squall_terminal::files;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

pub(crate) use self::contents::remove_unfinished;
pub use self::contents::{Contents, Objection};
use super::secrets::mask_file;

/// The name of the manifest in a run directory.
pub const FILE: &str = ".squall-manifest";

const HEADER: &str = "squall manifest 1";
/// The line that follows the last file of a run whose process was not killed.
const COMPLETE: &str = "complete";

/// A command goes on to shrink and explain the runs that it has saved, so a process keeps the locks
/// of this many. The oldest is released first.
const RECENT_RUNS_MAX: usize = 12;
static RECENT_RUNS: Mutex<VecDeque<SharedFile>> = Mutex::new(VecDeque::new());

/// An open manifest, until its run is abandoned.
type SharedFile = Arc<Mutex<Option<File>>>;

/// Marks a new run as in progress, and its manifest as complete when dropped.
#[derive(Debug)]
pub(crate) struct RunLock(SharedFile);

impl RunLock {
    /// Creates the manifest in a new directory.
    pub(crate) fn create(dir: &Path) -> io::Result<Self> {
        let mut file =
            File::options().read(true).append(true).create_new(true).open(dir.join(FILE))?;

        // Until it has a header, the directory is not a run. Some file systems have no locks.
        file.lock_shared().ok();
        file.write_all(format!("{HEADER}\n").as_bytes())?;

        let file = Arc::new(Mutex::new(Some(file)));
        let mut recent = RECENT_RUNS.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.len() == RECENT_RUNS_MAX {
            recent.pop_front();
        }
        recent.push_back(Arc::clone(&file));
        Ok(Self(file))
    }

    /// Closes the manifest. On NFS, a directory with an open file cannot be removed.
    pub(crate) fn release(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

impl Drop for RunLock {
    fn drop(&mut self) {
        if let Some(file) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner) {
            file.write_all(format!("{COMPLETE}\n").as_bytes()).ok();
        }
    }
}

/// Files that are being added to a run. They are listed when this is dropped, in sorted order, so
/// that the manifest does not depend on the timing of threads.
#[derive(Debug)]
pub struct Additions {
    pub(super) dir: PathBuf,
    /// `None` for the run of an older version, which never gets a manifest.
    manifest: Option<File>,
    lines: Mutex<SortedSet<String>>,
}

impl Additions {
    /// Starts to add files to the run in `dir`.
    #[must_use]
    pub fn to(dir: &Path) -> Self {
        let manifest = open(dir).ok();
        if let Some(manifest) = &manifest {
            manifest.lock_shared().ok();
        }
        Self { dir: dir.to_owned(), manifest, lines: Mutex::default() }
    }

    /// Creates or replaces a file atomically, and masks its secrets.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.write_verbatim(name, &mask_file(Path::new(name), bytes))
    }

    /// Like [`Additions::write`], for a plan whose secrets are references already. A mask could not
    /// be restored, so a replay would fail if one hid a part of a path.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_plan(&self, name: &str, json: &str) -> io::Result<()> {
        self.write_verbatim(name, json.as_bytes())
    }

    fn write_verbatim(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        files::replace(&self.dir.join(name), bytes)?;
        self.add_bytes(name, bytes);
        Ok(())
    }

    /// Lists a file that squall has just finished writing in some other way.
    pub fn add_file(&self, name: &str) {
        if let Ok(hash) = hash_file(&self.dir.join(name)) {
            self.add(name, hash);
        }
    }

    /// Lists the trace, and the logs and recorded inputs of the actors in it.
    pub(crate) fn add_streams(&self) {
        self.add_file("trace.jsonl");

        let actors = names::read_actors(&self.dir);
        for dir in ["node-logs", "node-inputs"] {
            for entry in self.dir.join(dir).read_dir().into_iter().flatten().flatten() {
                let name = format!("{dir}/{}", entry.file_name().to_string_lossy());
                let is_file = entry.file_type().is_ok_and(|kind| kind.is_file());
                if is_file && names::is_known_file(&name, Some(&actors)) {
                    self.add_file(&name);
                }
            }
        }
    }

    pub(crate) fn add_bytes(&self, name: &str, bytes: &[u8]) {
        self.add(name, xxh3_128(bytes));
    }

    fn add(&self, name: &str, hash: u128) {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.insert(format!("{hash:032x} {name}\n"));
    }
}

impl Drop for Additions {
    fn drop(&mut self) {
        let lines = self.lines.get_mut().unwrap_or_else(PoisonError::into_inner);
        if let Some(manifest) = &mut self.manifest {
            // A single write cannot be mixed with the lines of another process.
            let text: String = lines.iter().map(String::as_str).collect();
            manifest.write_all(text.as_bytes()).ok();
        }
    }
}

/// Writes a file of a run, unless the user has put other contents under that name.
///
/// # Errors
/// If the file is the user's, or cannot be written.
pub fn write(dir: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    check_replaceable(dir, name)?;
    Additions::to(dir).write(name, bytes)
}

/// Like [`write()`], for a plan; see [`Additions::write_plan`].
///
/// # Errors
/// If the file is the user's, or cannot be written.
pub fn write_plan(dir: &Path, name: &str, json: &str) -> io::Result<()> {
    check_replaceable(dir, name)?;
    Additions::to(dir).write_plan(name, json)
}

/// Fails if the file exists, and the run has a manifest that lacks its contents.
fn check_replaceable(dir: &Path, name: &str) -> io::Result<()> {
    let Ok(hash) = hash_file(&dir.join(name)) else { return Ok(()) };
    match File::open(dir.join(FILE)).and_then(|file| Listing::read(&file)) {
        Ok(Some(listing)) if !listing.has_contents(name, hash) => {
            Err(io::Error::other("it has been edited; rename or remove it first"))
        }
        _ => Ok(()),
    }
}

/// The contents of a manifest.
#[derive(Default)]
struct Listing {
    names: SortedSet<String>,
    lines: SortedSet<String>,
}

impl Listing {
    /// Returns `None` if the header is missing or unknown.
    fn read(mut manifest: &File) -> io::Result<Option<Self>> {
        let mut bytes = Vec::new();
        manifest.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let mut lines = text.lines();
        if lines.next() != Some(HEADER) {
            return Ok(None);
        }

        let mut listing = Self::default();
        for line in lines {
            listing.lines.insert(line.to_owned());
            if let Some((_, name)) = line.split_once(' ') {
                listing.names.insert(name.to_owned());
            }
        }
        Ok(Some(listing))
    }

    fn is_complete(&self) -> bool {
        self.lines.contains(COMPLETE)
    }

    fn has_contents(&self, name: &str, hash: u128) -> bool {
        self.lines.contains(&format!("{hash:032x} {name}"))
    }
}

/// Opens a manifest for both reading and writing, which locks on NFS require.
fn open(dir: &Path) -> io::Result<File> {
    File::options().read(true).append(true).open(dir.join(FILE))
}

fn hash_file(path: &Path) -> io::Result<u128> {
    let mut file = BufReader::with_capacity(1 << 16, File::open(path)?);
    let mut hasher = Xxh3Default::new();
    loop {
        let bytes = file.fill_buf()?;
        let length = bytes.len();
        if length == 0 {
            return Ok(hasher.digest128());
        }
        hasher.update(bytes);
        file.consume(length);
    }
}
