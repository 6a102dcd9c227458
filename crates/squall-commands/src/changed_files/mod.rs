//! Saves the files that a simulated run has changed in its private view, and delivers them.
//!
//! They are saved as archives, because a test runner would find the copies of tests in a directory.

mod checks;
mod delivery;
mod groups;
mod objection;
mod open_files;
mod secrets;
mod transaction;

use std::borrow::Cow;
use std::fs::{self, File, Metadata};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_servers::{ChangeKind, ChangedFiles, FileChange};
use squall_terminal::out::escape_for_display;
use squall_terminal::secrets::mask;
use squall_workbench::manifest::Additions;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

pub(crate) use self::delivery::Delivery;
use self::transaction::Transaction;

/// The list of all changes, one per line.
pub(crate) const CHANGE_LIST_FILE: &str = "changed-files.txt";
/// The new versions of the files.
const CHANGES_FILE: &str = "changed-files.zip";
/// The real files that a delivery has overwritten or removed.
pub(crate) const BACKUP_FILE: &str = "replaced-files.zip";
/// A run keeps this many bytes of changed files. The list marks those that did not fit.
const SAVED_BYTES_MAX: u64 = 64 << 20;

/// The differences between a run's view and the real files.
pub(crate) struct Changes {
    /// The changes, in the order of their paths.
    list: Vec<FileChange>,
    /// It keeps the run's versions in existence.
    files: ChangedFiles,
}

impl Changes {
    pub(crate) fn list(files: ChangedFiles) -> Self {
        Self { list: files.list(), files }
    }

    /// Corrects two guesses for the run of a command. An entry of `/tmp` that it names is not
    /// temporary, and the directory that has hidden the store from it is not a place for its files.
    pub(crate) fn adjust_for_command(&mut self, command: &str, stand_in: &Path) {
        let is_named = |path: &Path| {
            let path = path.to_string_lossy();
            let mut ends = command.match_indices(&*path).map(|(at, _)| &command[at + path.len()..]);
            ends.any(|rest| {
                !rest.starts_with(|it: char| it.is_alphanumeric() || "._-".contains(it))
            })
        };

        // Each directory precedes its entries.
        let mut top: Option<(PathBuf, bool)> = None;
        for change in &mut self.list {
            if change.original.starts_with(stand_in) {
                change.original.clone_from(&change.path);
            }
            if change.is_temporary {
                top.take_if(|(path, _)| !change.path.starts_with(path));
                // A command that names a database does not name its journal.
                let new = || {
                    let files = checks::database_files(&change.path);
                    (change.path.clone(), files.iter().any(|file| is_named(file)))
                };
                change.is_temporary = !top.get_or_insert_with(new).1;
            }
        }
    }

    /// Returns the shown paths of the changes that are neither temporary nor new directories.
    pub(crate) fn lasting_paths(&self) -> Vec<String> {
        let lasting = self.list.iter().filter(|it| !it.is_temporary && !is_new_directory(it));
        lasting.map(|change| shown_path(&change.original)).collect()
    }

    /// Makes the new files below a real directory real, and no longer counts them as changes.
    pub(crate) fn move_into(&mut self, dir: &Path) {
        self.list.retain(|change| {
            let is_inside = change.kind == ChangeKind::Created && change.original.starts_with(dir);
            let mut transaction = Transaction::default();
            !is_inside || transaction.stage(change).is_err() || transaction.commit().is_err()
        });
    }

    /// Writes [`CHANGE_LIST_FILE`] and [`CHANGES_FILE`], unless there are no changes.
    pub(crate) fn save(&self, run_dir: &Path) -> io::Result<()> {
        if self.list.is_empty() {
            return Ok(());
        }
        let mut list = BufWriter::new(File::create(run_dir.join(CHANGE_LIST_FILE))?);
        let mut archive = ZipWriter::new(BufWriter::new(File::create(run_dir.join(CHANGES_FILE))?));

        // The project's files matter more than temporary ones.
        let (temporary, lasting): (Vec<_>, Vec<_>) =
            self.list.iter().partition(|it| it.is_temporary);
        let mut room = SAVED_BYTES_MAX;
        for change in lasting.into_iter().chain(temporary) {
            let mut note = "";
            if let Some(copy) = &change.copy {
                let length = copy.symlink_metadata().map_or(0, |it| it.len());
                let added = (length <= room).then(|| add_masked(&mut archive, &change.path, copy));
                if let Some(Ok(remark)) = added {
                    room -= length;
                    note = remark;
                } else {
                    note = " (not kept)";
                }
            }
            writeln!(list, "{}{note}", escape_for_display(&mask(&describe(change))))?;
        }

        archive.finish()?.flush()?;
        list.flush()?;

        let additions = Additions::to(run_dir);
        additions.add_file(CHANGE_LIST_FILE);
        additions.add_file(CHANGES_FILE);
        Ok(())
    }

    /// Returns a sentence that names the archive of [`Changes::save`].
    fn describe_archive(&self, run_dir: &Path) -> String {
        let archive = shown_path(&run_dir.join(CHANGES_FILE));
        let lasting = self.list.iter().filter(|it| !it.is_temporary);
        let bytes: u64 = lasting.filter_map(new_metadata).map(|it| it.len()).sum();
        if bytes <= SAVED_BYTES_MAX {
            return format!("the run's versions are in {archive}");
        }
        format!(
            "up to {} MiB of the run's versions are in {archive}; {CHANGE_LIST_FILE} marks those \
             that were not kept",
            SAVED_BYTES_MAX >> 20
        )
    }

    /// Returns the change at a path in the view.
    fn find(&self, path: &Path) -> Option<&FileChange> {
        let index = self.list.binary_search_by(|it| it.path.as_path().cmp(path)).ok()?;
        Some(&self.list[index])
    }
}

/// Returns the attributes of the run's version, unless the file was removed.
fn new_metadata(change: &FileChange) -> Option<Metadata> {
    change.copy.as_ref()?.symlink_metadata().ok()
}

fn is_new_directory(change: &FileChange) -> bool {
    change.kind == ChangeKind::Created && new_metadata(change).is_some_and(|it| it.is_dir())
}

/// Returns everything but the directories at or below a real path. It follows no symbolic link.
fn files_below(top: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut pending = vec![top.to_owned()];
    while let Some(path) = pending.pop() {
        if path.symlink_metadata()?.is_dir() {
            for entry in fs::read_dir(&path)? {
                pending.push(entry?.path());
            }
        } else {
            files.push(path);
        }
    }
    Ok(files)
}

/// Returns a path relative to the working directory, if it lies below that.
fn shown_path(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(path).display().to_string()
}

fn describe(change: &FileChange) -> String {
    let path = change.path.display();
    match &change.kind {
        ChangeKind::Created => format!("created   {path}"),
        ChangeKind::Removed => format!("removed   {path}"),
        ChangeKind::Replaced => format!("replaced  {path}"),
        ChangeKind::Renamed(from) => format!("renamed   {} to {path}", from.display()),
        _ => format!("modified  {path}"),
    }
}

/// Saves the real files that the changes will replace, and returns the archive's path. It is in the
/// run's directory, unless a file has a secret.
fn back_up(changes: &[&FileChange], run_dir: &Path) -> io::Result<PathBuf> {
    let mut files = Vec::new();
    for change in changes {
        files.extend(files_below(&change.original)?);
    }

    let (file, path) = if files.iter().any(|file| has_secret(file)) {
        let unknown = || io::Error::other("the files have secrets, and HOME is not set");
        let dir = secrets::private_backup_dir().ok_or_else(unknown)?;
        fs::create_dir_all(&dir)?;

        // Only its owner can read such a file.
        let name = format!("replaced-files-{}-", run_dir.file_name().unwrap_or_default().display());
        tempfile::Builder::new().prefix(&name).suffix(".zip").tempfile_in(dir)?.keep()?
    } else {
        (File::create(run_dir.join(BACKUP_FILE))?, run_dir.join(BACKUP_FILE))
    };

    let mut archive = ZipWriter::new(BufWriter::new(file));
    for file in &files {
        add_to_archive(&mut archive, file, file, None)?;
    }
    archive.finish()?.flush()?;
    Ok(path)
}

fn has_secret(path: &Path) -> bool {
    let mut bytes = Vec::new();
    if path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()) {
        let file = File::open(path);
        file.and_then(|file| file.take(secrets::SEARCHED_BYTES_MAX).read_to_end(&mut bytes)).ok();
    }
    secrets::has_secret(&bytes)
}

/// Adds a run's version of a file without its secrets, and returns a remark for the list.
fn add_masked(
    archive: &mut ZipWriter<BufWriter<File>>,
    path: &Path,
    real: &Path,
) -> io::Result<&'static str> {
    let bytes = if real.symlink_metadata()?.is_file() { fs::read(real)? } else { Vec::new() };
    let Some(masked) = secrets::without_secrets(path, &bytes) else {
        return Ok(" (not kept, because it has a secret)");
    };
    add_to_archive(archive, path, real, Some(&masked))?;
    Ok(if matches!(masked, Cow::Owned(_)) { " (its secrets are masked)" } else { "" })
}

/// Adds the file at `real` under the absolute path `path`, with other `contents` if those are
/// given. Pipes and sockets are left out.
fn add_to_archive(
    archive: &mut ZipWriter<BufWriter<File>>,
    path: &Path,
    real: &Path,
    contents: Option<&[u8]>,
) -> io::Result<()> {
    let name = path.strip_prefix("/").unwrap_or(path).to_string_lossy();
    let metadata = real.symlink_metadata()?;
    let options = SimpleFileOptions::default()
        .unix_permissions(metadata.permissions().mode())
        .compression_level(Some(1))
        .large_file(metadata.len() >= u32::MAX.into());

    if metadata.is_symlink() {
        archive.add_symlink(
            name,
            fs::read_link(real)?.to_string_lossy(),
            SimpleFileOptions::default(),
        )?;
    } else if let Some(contents) = contents.filter(|_| metadata.is_file()) {
        archive.start_file(name, options)?;
        archive.write_all(contents)?;
    } else if metadata.is_file() {
        let mut file = File::open(real)?;
        archive.start_file(name, options)?;
        io::copy(&mut file, archive)?;
    }
    Ok(())
}
