//! The marker that keeps the directories of an incomplete restore out of service.
//!
//! # Invariants
//!
//! - The first change that a restore makes is a marker. A directory that does not exist yet is
//!   created as a *draft* under a hidden name, which counts as a marker, and is then renamed.
//! - A marker also blocks the empty members beside it, which the restore has yet to mark.
//! - Before any marker is removed, all of them name the restore's members. Removing the last marker
//!   therefore releases all members at once.
//! - A marker names each file before that file is moved into the member's directory, so a repeated
//!   restore deletes only what the earlier one wrote.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use squall_tcp::StoppedMember;
use squall_terminal::exit::Failure;
use squall_terminal::out::quote_path;

use super::staging::find_existing_file;
use super::sync_directory;

pub(super) const MARKER_FILE: &str = StoppedMember::RESTORE_MARKER;
const DRAFT_SUFFIX: &str = ".restoring";
/// The prefixes of the marker's lines.
const FILE_LINE: &str = "file ";
const MEMBER_LINE: &str = "member ";
/// Restores of different members may race to create one parent. After this many tries, one fails.
const ATTEMPTS_MAX: usize = 16;

/// The marker in one member's directory. It is locked against other restores.
pub(super) struct Marker {
    directory: PathBuf,
    file: File,
}

impl Marker {
    /// Marks a directory, or takes over the marker of an interrupted restore.
    pub(super) fn acquire(directory: &Path) -> io::Result<Self> {
        create_marked_directory(&std::path::absolute(directory)?)?;
        let mut options = File::options();
        let file =
            options.read(true).append(true).create(true).open(directory.join(MARKER_FILE))?;

        // A restore removes its marker before it releases the lock.
        let is_taken = match file.try_lock() {
            Ok(()) => file.metadata()?.nlink() == 0,
            Err(TryLockError::WouldBlock) => true,
            Err(TryLockError::Error(error)) => return Err(error),
        };
        if is_taken {
            return Err(io::Error::new(ErrorKind::ResourceBusy, "another restore is using it"));
        }

        file.sync_all()?;
        sync_directory(directory)?;
        Ok(Self { directory: directory.to_owned(), file })
    }

    /// Deletes the files that an interrupted restore has moved into the directory.
    pub(super) fn remove_listed_files(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.file.rewind()?;
        self.file.read_to_end(&mut bytes)?;
        if bytes.is_empty() {
            return Ok(());
        }

        // Comparing with the directory's entries keeps a damaged line from naming any other path.
        let listed = parse_lines(&bytes, FILE_LINE);
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            if !listed.contains(&entry.file_name()) {
                continue;
            }
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else {
                fs::remove_file(entry.path())?;
            }
        }

        sync_directory(&self.directory)?;
        self.file.set_len(0)
    }

    /// Durably records the files that are about to be moved into the directory, and all members
    /// that this restore writes.
    pub(super) fn record(&mut self, files: &[OsString], members: &[&str]) -> io::Result<()> {
        let files = files.iter().map(|name| format!("{FILE_LINE}{}\n", name.display()));
        let members = members.iter().map(|name| format!("{MEMBER_LINE}{name}\n"));
        self.file.write_all(files.chain(members).collect::<String>().as_bytes())?;
        self.file.sync_all()
    }

    pub(super) fn remove(&self) -> io::Result<()> {
        fs::remove_file(self.directory.join(MARKER_FILE))?;
        sync_directory(&self.directory)
    }
}

/// Fails if an incomplete restore affects the member `name` of the data directory `data`.
pub(crate) fn check_restore_is_complete(data: &Path, name: &str) -> Result<(), Failure> {
    let Some(marked) = find_blocking_marker(data, name) else { return Ok(()) };
    Err(Failure::configuration(format!(
        "{name} cannot start: the restore into {} is incomplete.\nRepeat the `squall restore` \
         command, or wait for it if it is still running. To abandon it, empty the directories of \
         its members{}.",
        quote_path(data),
        match marked.file_name() {
            Some(name) if is_draft_name(name) => format!(" and delete {}", quote_path(&marked)),
            _ => format!(", such as {}", quote_path(&marked)),
        }
    )))
}

/// Returns a marked directory or a draft that keeps a member from starting.
pub(super) fn find_blocking_marker(data: &Path, name: &str) -> Option<PathBuf> {
    let own = data.join(name);
    if is_marked(&own) {
        return Some(own);
    }

    // A member with files is complete, and waits only for the other members of its own restore.
    let mut siblings = fs::read_dir(data).into_iter().flatten().flatten().map(|entry| entry.path());
    if find_existing_file(&own).is_ok_and(|file| file.is_some()) {
        return siblings.find(|sibling| read_lines(sibling, MEMBER_LINE).contains(&name.into()));
    }

    // An empty member would found a new cluster.
    let own = std::path::absolute(own).ok()?;
    siblings
        .find(|sibling| is_marked(sibling) || sibling.file_name().is_some_and(is_draft_name))
        .or_else(|| own.ancestors().filter_map(draft_path).find(|draft| draft.exists()))
}

pub(crate) fn is_marked(directory: &Path) -> bool {
    directory.join(MARKER_FILE).is_file()
}

/// Returns the files that an interrupted restore has moved into a directory, or was about to.
pub(super) fn listed_files(directory: &Path) -> Vec<OsString> {
    read_lines(directory, FILE_LINE)
}

fn read_lines(directory: &Path, prefix: &str) -> Vec<OsString> {
    parse_lines(&fs::read(directory.join(MARKER_FILE)).unwrap_or_default(), prefix)
}

/// Returns the values of the lines with this prefix. A torn line is ignored.
fn parse_lines(bytes: &[u8], prefix: &str) -> Vec<OsString> {
    let text = String::from_utf8_lossy(bytes);
    let lines = text.split_inclusive('\n');
    lines.filter_map(|line| Some(line.strip_prefix(prefix)?.strip_suffix('\n')?.into())).collect()
}

fn draft_path(directory: &Path) -> Option<PathBuf> {
    let mut name = OsString::from(".");
    name.push(directory.file_name()?);
    name.push(DRAFT_SUFFIX);
    Some(directory.with_file_name(name))
}

fn is_draft_name(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name.starts_with('.') && name.ends_with(DRAFT_SUFFIX)
}

/// Creates a directory and its parents, if they are missing, so that they appear with a marker.
fn create_marked_directory(directory: &Path) -> io::Result<()> {
    use ErrorKind::{AlreadyExists, DirectoryNotEmpty, NotFound};
    assert!(directory.is_absolute(), "each missing ancestor needs a parent");

    let mut attempts = 1..ATTEMPTS_MAX;
    let is_missing = |path: &&Path| path.symlink_metadata().is_err();
    while let Some(top) = directory.ancestors().take_while(is_missing).last() {
        let Err(error) = create_through_draft(top, directory) else { break };
        let is_race = matches!(error.kind(), AlreadyExists | DirectoryNotEmpty | NotFound);
        if !is_race || attempts.next().is_none() {
            return Err(error);
        }
    }
    Ok(())
}

/// Creates `directory`, whose first missing ancestor is `top`.
fn create_through_draft(top: &Path, directory: &Path) -> io::Result<()> {
    let draft = draft_path(top).ok_or(ErrorKind::InvalidInput)?;
    let inside = draft.join(directory.strip_prefix(top).expect("`top` is an ancestor"));
    fs::create_dir_all(&inside)?;
    File::options().append(true).create(true).open(inside.join(MARKER_FILE))?;

    inside.ancestors().take_while(|path| path.starts_with(&draft)).try_for_each(sync_directory)?;
    fs::rename(&draft, top)?;
    top.parent().map_or(Ok(()), sync_directory)
}

/// Removes the drafts of a directory that has since been created in another way.
pub(super) fn remove_stale_drafts(directory: &Path) {
    let Ok(directory) = std::path::absolute(directory) else { return };
    for top in directory.ancestors() {
        let Some(draft) = draft_path(top).filter(|draft| draft.exists()) else { continue };
        let inside = draft.join(directory.strip_prefix(top).expect("`top` is an ancestor"));
        fs::remove_file(inside.join(MARKER_FILE)).ok();

        // The draft of another member's restore keeps their common parents from being removed.
        for path in inside.ancestors().take_while(|path| path.starts_with(&draft)) {
            fs::remove_dir(path).ok();
        }
    }
}
