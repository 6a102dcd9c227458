//! Writes files so that an interruption or a full disk leaves the previous contents whole.
//!
//! The contents go to a temporary file beside the target, which then takes the target's name.

mod attempt;
mod output;
mod text;

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

pub use self::attempt::attempt;
pub use self::output::OutputKind;
pub use self::text::{read_text, text_reader};

/// A longer chain of symbolic links is an error, as it is on Linux.
const LINKS_MAX: usize = 40;
/// The number of names to try for a temporary file, before giving up.
const NAMES_MAX: u32 = 1_000;
/// The mode of a new file, before the umask is applied.
const DEFAULT_MODE: u32 = 0o666;

/// Creates or replaces a file atomically. A symbolic link is followed, and the file keeps its
/// permissions. Other hard links keep the previous contents.
///
/// A [stream](is_stream) is written in place. So is a file that cannot be renamed over, such as a
/// mount point.
///
/// # Errors
/// If the file cannot be written.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let Some(target) = resolve(path)? else { return write_stream(path, bytes) };
    let Some(previous) = writable_metadata(&target)? else {
        return Staged::beside(&target, DEFAULT_MODE, bytes)?.rename_to(&target);
    };

    let replaced = Staged::beside(&target, 0o600, bytes).and_then(|staged| {
        // Only root can give a file away, and some file systems have neither owners nor modes.
        let chown = |user| fchown(&staged.file, user, Some(previous.gid()));
        chown(Some(previous.uid())).or_else(|_| chown(None)).ok();
        staged.file.set_permissions(previous.permissions()).ok();

        // A network file system reports a full disk only now.
        let cannot_sync = [ErrorKind::Unsupported, ErrorKind::InvalidInput];
        match staged.file.sync_all() {
            Err(error) if !cannot_sync.contains(&error.kind()) => Err(error),
            _ => staged.rename_to(&target),
        }
    });
    match replaced.as_ref().map_err(io::Error::kind) {
        Err(
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy,
        ) => fs::write(target, bytes),
        _ => replaced,
    }
}

/// Creates a file that is either complete or absent.
///
/// # Errors
/// If the file exists, or cannot be written.
pub fn create_new(path: &Path, bytes: &[u8], is_executable: bool) -> io::Result<()> {
    if path.symlink_metadata().is_ok() {
        return Err(ErrorKind::AlreadyExists.into());
    }
    let mode = if is_executable { 0o777 } else { DEFAULT_MODE };
    Staged::beside(path, mode, bytes)?.rename_to(path)
}

/// Checks that [`replace`] could write to `path`, without changing it.
///
/// # Errors
/// If the path is a directory or read-only, or its directory does not exist.
pub fn check_writable(path: &Path) -> io::Result<()> {
    // Opening a pipe would end the input of its reader.
    let Some(target) = resolve(path)? else { return Ok(()) };
    if writable_metadata(&target)?.is_none() {
        Staged::beside(&target, DEFAULT_MODE, &[])?;
    }
    Ok(())
}

/// Returns whether a path names a device, a pipe or an open descriptor, such as `/dev/stdout`.
#[must_use]
pub fn is_stream(path: &Path) -> bool {
    matches!(resolve(path), Ok(None))
}

/// Returns whether writing to a path would replace any data.
#[must_use]
pub fn has_contents(path: &Path) -> bool {
    !is_stream(path) && path.metadata().is_ok_and(|found| found.is_file() && found.len() > 0)
}

/// Returns whether two paths lead to the same file, which need not exist yet.
#[must_use]
pub fn is_same(one: &Path, other: &Path) -> bool {
    if let (Ok(one), Ok(other)) = (one.metadata(), other.metadata()) {
        return (one.dev(), one.ino()) == (other.dev(), other.ino());
    }
    let target = |path| resolve(path).ok().flatten();
    target(one).is_some_and(|path| Some(path) == target(other))
}

/// Follows symbolic links to the name of a file, which need not exist. Returns `None` for a stream.
fn resolve(path: &Path) -> io::Result<Option<PathBuf>> {
    if path.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir()) {
        return Ok(None);
    }

    let mut path = std::path::absolute(path)?;
    for _ in 0..LINKS_MAX {
        let is_dir = path.as_os_str().as_encoded_bytes().ends_with(b"/");
        let (Some(dir), Some(name), false) = (path.parent(), path.file_name(), is_dir) else {
            return Err(ErrorKind::IsADirectory.into());
        };

        // A descriptor may lead to a regular file, but its owner would not see a replacement.
        let dir = dir.canonicalize()?;
        if dir.starts_with("/proc") || dir == Path::new("/dev/fd") {
            return Ok(None);
        }

        let file = dir.join(name);
        let Ok(target) = fs::read_link(&file) else { return Ok(Some(file)) };
        path = dir.join(target);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// Returns `None` if the file does not exist. A rename alone would ignore that it is read-only.
fn writable_metadata(file: &Path) -> io::Result<Option<Metadata>> {
    match File::options().write(true).open(file) {
        Ok(file) => file.metadata().map(Some),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn write_stream(path: &Path, bytes: &[u8]) -> io::Result<()> {
    // A second descriptor would have an offset of its own, so later output would overwrite this.
    if is_same(path, Path::new("/dev/stdout")) {
        let mut stdout = io::stdout().lock();
        return stdout.write_all(bytes).and_then(|()| stdout.flush());
    }
    File::options().append(true).open(path)?.write_all(bytes)
}

/// A temporary file, which is removed unless it has been renamed.
struct Staged {
    file: File,
    path: Option<PathBuf>,
}

impl Staged {
    fn beside(target: &Path, mode: u32, bytes: &[u8]) -> io::Result<Self> {
        for number in 0..NAMES_MAX {
            let path = target.with_file_name(format!(".squall-{}-{number}", std::process::id()));
            match File::options().write(true).create_new(true).mode(mode).open(&path) {
                Ok(file) => {
                    let mut staged = Self { file, path: Some(path) };
                    return staged.file.write_all(bytes).map(|()| staged);
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
        Err(io::Error::other("no name is free for a temporary file"))
    }

    fn rename_to(mut self, target: &Path) -> io::Result<()> {
        fs::rename(self.path.as_ref().expect("a file is renamed only once"), target)?;
        self.path = None;
        Ok(())
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if let Some(path) = &self.path {
            fs::remove_file(path).ok();
        }
    }
}
