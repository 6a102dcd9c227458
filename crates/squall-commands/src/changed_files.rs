//! Saves the files that a simulated run has changed in its private view, and delivers its reports.
//!
//! They are saved as archives, because a test runner would find the copies of tests in a directory.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use squall_servers::{ChangeKind, ChangedFiles, FileChange};
use squall_terminal::out::{escape_for_display, print_stderr};
use tempfile::NamedTempFile;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::replay::list_names;

/// The list of all changes, one per line.
pub(crate) const CHANGE_LIST_FILE: &str = "changed-files.txt";
/// The new versions of the files.
const CHANGES_FILE: &str = "changed-files.zip";
/// The real files that a delivery has overwritten.
pub(crate) const BACKUP_FILE: &str = "replaced-files.zip";
/// A run keeps this many bytes of changed files. The list marks those that did not fit.
const SAVED_BYTES_MAX: u64 = 64 << 20;

/// The differences between a run's view and the real files.
pub(crate) struct Changes {
    list: Vec<FileChange>,
    /// The former paths of the directories that were renamed.
    renamed_dirs: Vec<PathBuf>,
    /// It keeps the run's versions in existence.
    _files: ChangedFiles,
}

/// The result of [`Changes::deliver`], with the paths as they are shown.
#[derive(Default)]
pub(crate) struct Delivery {
    pub(crate) files: Vec<String>,
    pub(crate) errors: Vec<String>,
    /// Whether there is a [`BACKUP_FILE`].
    pub(crate) has_backup: bool,
}

impl Changes {
    pub(crate) fn list(files: ChangedFiles) -> Self {
        let list = files.list();
        let former_path = |change: &FileChange| match &change.kind {
            ChangeKind::Renamed(from) => Some(from.clone()),
            _ => None,
        };
        Self { renamed_dirs: list.iter().filter_map(former_path).collect(), list, _files: files }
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
                let new = || (change.path.clone(), is_named(&change.path));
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
            !is_inside || copy_out(change).is_err()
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
                if length <= room && add_to_archive(&mut archive, &change.path, copy).is_ok() {
                    room -= length;
                } else {
                    note = " (not kept)";
                }
            }
            writeln!(list, "{}{note}", escape_for_display(&describe(change)))?;
        }

        archive.finish()?.flush()?;
        list.flush()
    }

    /// Copies the chosen files that were created or modified to their real paths. It never removes
    /// a file, and overwrites one only after it has been saved in `backup_dir`.
    pub(crate) fn deliver(
        &self,
        is_chosen: &dyn Fn(&FileChange) -> bool,
        backup_dir: Option<&Path>,
    ) -> Delivery {
        let mut delivery = Delivery::default();
        let mut chosen =
            Vec::from_iter(self.list.iter().filter(|it| !it.is_temporary && is_chosen(it)));
        // Half of a commit would corrupt a repository.
        chosen.retain(|change| !change.path.iter().any(|name| name == ".git"));
        chosen.retain(|change| {
            let objection = self.find_objection(change);
            let path = shown_path(&change.original);
            delivery.errors.extend(objection.map(|why| format!("{path} was not written: {why}")));
            objection.is_none()
        });

        let modified =
            Vec::from_iter(chosen.iter().copied().filter(|it| it.kind == ChangeKind::Modified));
        if let Some(dir) = backup_dir.filter(|_| !modified.is_empty()) {
            match back_up(&modified, dir) {
                Ok(()) => delivery.has_backup = true,
                Err(error) => delivery.errors.push(format!(
                    "no file was overwritten, because {BACKUP_FILE} could not be written: {error}"
                )),
            }
        }

        for change in chosen {
            let is_safe = change.kind == ChangeKind::Created
                || change.kind == ChangeKind::Modified && delivery.has_backup;
            let path = shown_path(&change.original);
            match is_safe.then(|| copy_out(change)) {
                Some(Ok(())) if !is_new_directory(change) => delivery.files.push(path),
                Some(Err(error)) => delivery.errors.push(format!("cannot write {path}: {error}")),
                _ => {}
            }
        }
        delivery
    }

    /// Returns whether a file such as `db-wal` is gone from beside `db`. A database that got only
    /// its new main file would apply the old journal to it.
    fn has_removed_companion(&self, path: &Path) -> bool {
        ["-wal", "-journal"].iter().any(|suffix| {
            let mut journal = path.as_os_str().to_owned();
            journal.push(suffix);
            let found = self.list.binary_search_by(|it| it.path.as_path().cmp(Path::new(&journal)));
            found.is_ok_and(|index| self.list[index].kind == ChangeKind::Removed)
        })
    }

    /// Returns the reason why a real file must not be overwritten, if there is one.
    fn find_objection(&self, change: &FileChange) -> Option<&'static str> {
        let moves_original = |dir: &PathBuf| change.path.starts_with(dir);
        match change.kind {
            ChangeKind::Modified if change.is_outdated => Some("another program has changed it"),
            ChangeKind::Modified if self.renamed_dirs.iter().any(moves_original) => {
                Some("the run renamed its directory, which squall does not do for real")
            }
            ChangeKind::Modified if self.has_removed_companion(&change.path) => {
                Some("the run removed its journal, which squall does not do for real")
            }
            _ => None,
        }
    }
}

impl Delivery {
    /// Reports it on standard error.
    pub(crate) fn print(&self, author: &str) {
        if !self.files.is_empty() {
            print_stderr(&format!("squall: {author} wrote {}", list_names(&self.files)));
        }
        for error in &self.errors {
            print_stderr(&format!("squall: {}", escape_for_display(error)));
        }
    }
}

fn is_new_directory(change: &FileChange) -> bool {
    let metadata = change.copy.as_ref().and_then(|copy| copy.symlink_metadata().ok());
    change.kind == ChangeKind::Created && metadata.is_some_and(|it| it.is_dir())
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

fn back_up(changes: &[&FileChange], dir: &Path) -> io::Result<()> {
    let mut archive = ZipWriter::new(BufWriter::new(File::create(dir.join(BACKUP_FILE))?));
    for change in changes {
        add_to_archive(&mut archive, &change.path, &change.original)?;
    }
    archive.finish()?.flush()
}

/// Adds the file at `real` under the absolute path `path`. Pipes and sockets are left out.
fn add_to_archive(
    archive: &mut ZipWriter<BufWriter<File>>,
    path: &Path,
    real: &Path,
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
    } else if metadata.is_file() {
        let mut file = File::open(real)?;
        archive.start_file(name, options)?;
        io::copy(&mut file, archive)?;
    }
    Ok(())
}

/// Gives the real file the run's version. Pipes and sockets are left out.
fn copy_out(change: &FileChange) -> io::Result<()> {
    let Some(copy) = &change.copy else { return Ok(()) };
    let metadata = copy.symlink_metadata()?;
    let target = &change.original;
    fs::create_dir_all(target.parent().map_or_else(PathBuf::new, Path::to_owned))?;

    if metadata.is_dir() {
        fs::create_dir_all(target)
    } else if metadata.is_symlink() {
        if change.kind == ChangeKind::Modified {
            fs::remove_file(target)?;
        }
        symlink(fs::read_link(copy)?, target)
    } else if metadata.is_file() {
        replace_file(change, copy)
    } else {
        Ok(())
    }
}

/// Writes a new file and renames it, so that no half of one remains, and other hard links to the
/// original keep their contents.
fn replace_file(change: &FileChange, copy: &Path) -> io::Result<()> {
    let target = &change.original;
    let new = NamedTempFile::new_in(target.parent().unwrap_or(Path::new(".")))?;
    fs::copy(copy, new.path())?;

    if change.kind == ChangeKind::Created {
        new.persist_noclobber(target)?;
    } else {
        // Only root can keep the owner of another user's file.
        let original = target.symlink_metadata()?;
        chown(new.path(), Some(original.uid()), Some(original.gid())).ok();
        new.persist(target)?;
    }
    Ok(())
}
