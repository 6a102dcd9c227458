//! Creates the files of a starter so that a failed or interrupted command can be repeated.

use std::borrow::Cow;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::files;

use super::go_version;

/// New files and directories, which are removed again unless [`FileSet::keep`] is called.
#[derive(Debug, Default)]
#[must_use]
pub(crate) struct FileSet {
    /// Each directory comes before its entries.
    created: Vec<PathBuf>,
}

impl FileSet {
    /// Creates files in `dir`, given their names and texts. Fails if any of them exists, unless
    /// those that do are the unchanged result of an interrupted call.
    pub(crate) fn create(
        dir: &Path,
        files: &[(impl AsRef<Path>, String)],
        is_program: impl Fn(&Path, &str) -> bool,
    ) -> Result<Self, Failure> {
        let files = files.iter().map(|(name, text)| (name.as_ref(), text));
        let (present, missing): (Vec<_>, Vec<_>) =
            files.partition(|(name, _)| dir.join(name).symlink_metadata().is_ok());

        let mut obstacles = present.iter().map(|(name, text)| (dir.join(name), text));
        if let Some((path, _)) =
            obstacles.find(|(path, text)| missing.is_empty() || !is_unchanged(path, text))
        {
            return Err(Failure::cannot_create(format!(
                "{} already exists, so nothing was written; choose a different directory with \
                 --dir DIR",
                path.display()
            )));
        }

        let mut set = Self::default();
        for (name, text) in missing {
            set.add(&dir.join(name), text, is_program(name, text))?;
        }
        Ok(set)
    }

    /// Creates a file and its parent directories. Fails if the file exists.
    pub(crate) fn add(&mut self, path: &Path, text: &str, is_program: bool) -> Result<(), Failure> {
        let failed = |error: io::Error| {
            let what = format!("cannot write {}: {error}", path.display());
            match error.kind() {
                ErrorKind::StorageFull => Failure::input_output(what),
                _ => Failure::cannot_create(what),
            }
        };

        let dirs = path.ancestors().skip(1).filter(|dir| !dir.as_os_str().is_empty());
        for dir in Vec::from_iter(dirs).into_iter().rev().filter(|dir| !dir.is_dir()) {
            match fs::create_dir(dir) {
                Ok(()) => self.created.push(dir.to_owned()),
                // Another process may have created it just now.
                Err(_) if dir.is_dir() => {}
                Err(error) => return Err(failed(error)),
            }
        }

        files::create_new(path, contents(path, text).as_bytes(), is_program).map_err(failed)?;
        self.created.push(path.to_owned());
        Ok(())
    }

    pub(crate) fn keep(mut self) {
        self.created.clear();
    }
}

impl Drop for FileSet {
    fn drop(&mut self) {
        for path in self.created.iter().rev() {
            fs::remove_file(path).or_else(|_| fs::remove_dir(path)).ok();
        }
    }
}

/// Creates a single file and its parent directories. Fails if the file exists.
pub(crate) fn create_file(path: &Path, text: &str, is_program: bool) -> Result<(), Failure> {
    let mut set = FileSet::default();
    set.add(path, text, is_program)?;
    set.keep();
    Ok(())
}

/// Returns whether a file is exactly what [`FileSet::add`] would write.
pub(crate) fn is_unchanged(path: &Path, text: &str) -> bool {
    path.is_file() && fs::read(path).is_ok_and(|bytes| bytes == contents(path, text).as_bytes())
}

/// A `go.mod` file gets the installed version of Go.
fn contents<'t>(path: &Path, text: &'t str) -> Cow<'t, str> {
    if path.ends_with("go.mod") { go_version::declare_installed(text).into() } else { text.into() }
}
