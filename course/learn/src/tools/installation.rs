//! Decides when a project's libraries are installed, so that an installation that was interrupted
//! or has failed is always repeated.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_terminal::{files, stop};

use super::{Tool, run_tool};

/// The name of the copy of a manifest that is kept with the libraries installed from it.
const RECORD_FILE: &str = ".squall-installed";
/// The record from the start of an installation until its success. It equals no manifest.
const UNFINISHED_RECORD: &[u8] = b"squall has not finished installing these libraries.\n";
const STATE_FILE: &str = ".squall-lock";

/// One language's way to install libraries. Each function gets the project's directory.
pub(super) struct PackageManager {
    pub(super) manifest: &'static str,
    /// The directory for the libraries. The learner may have created it, so it is never deleted.
    pub(super) libraries: &'static str,
    /// Returns whether the libraries appear to work.
    pub(super) is_usable: fn(&Path) -> bool,
    /// Removes the packages that an installation with this start time may have left incomplete.
    pub(super) undo: fn(&Path, SystemTime) -> io::Result<()>,
    /// Returns whether the installation succeeded.
    pub(super) install: fn(&Installation<'_>) -> Result<bool, Failure>,
}

/// An installation in progress.
pub(super) struct Installation<'a> {
    /// The project's directory.
    pub(super) dir: &'a Path,
    lock: &'a File,
}

impl PackageManager {
    /// Installs the libraries if they are unusable or unfinished, or if the manifest has changed.
    /// Libraries that the learner installed in another way are left alone.
    pub(super) fn install_if_needed(&self, dir: &Path) -> Result<(), Failure> {
        let Self { manifest, libraries, .. } = self;
        let wanted = fs::read(dir.join(manifest))
            .map_err(|error| Failure::no_input(format!("cannot read {manifest}: {error}")))?;
        let record = dir.join(libraries).join(RECORD_FILE);

        // The record is read last, since another process marks it before it installs anything.
        if (self.is_usable)(dir) {
            let Ok(installed) = fs::read(&record) else {
                // Without the record, only a later change to the manifest goes unnoticed.
                files::create_new(&record, &wanted, false).ok();
                return Ok(());
            };
            if installed == wanted {
                return Ok(());
            }
        }

        let cannot_write =
            |error| Failure::cannot_create(format!("cannot write to {libraries}: {error}"));
        fs::create_dir_all(dir.join(libraries)).map_err(cannot_write)?;
        let state_file = dir.join(libraries).join(STATE_FILE);
        files::attempt(&state_file, &|start| (self.undo)(dir, start), |lock| {
            // Another check may have installed them while this one waited.
            if fs::read(&record).is_ok_and(|installed| installed == wanted) && (self.is_usable)(dir)
            {
                return Ok(());
            }

            print_stderr(&format!("Installing the libraries from {manifest} into {libraries} …"));
            files::replace(&record, UNFINISHED_RECORD).map_err(cannot_write)?;
            if !(self.install)(&Installation { dir, lock })? {
                return Err(Failure::environment(format!(
                    "cannot install the libraries in {manifest}; this step needs network access"
                )));
            }
            files::replace(&record, &wanted).map_err(cannot_write)
        })
    }
}

impl Installation<'_> {
    /// Runs one step, and returns whether it succeeded.
    pub(super) fn run(&self, tool: &Tool, command: &[&str]) -> Result<bool, Failure> {
        self.check_not_interrupted()?;
        let has_succeeded = run_tool(tool, self.dir, command, self.lock.try_clone()?.into())?;
        self.check_not_interrupted()?;
        Ok(has_succeeded)
    }

    /// Ctrl-C also ends every child, whose failure then proves nothing about the libraries.
    pub(super) fn check_not_interrupted(&self) -> Result<(), Failure> {
        if stop::is_requested() {
            return Err(Failure::environment(
                "the installation was interrupted; the next check will finish it",
            ));
        }
        Ok(())
    }
}

/// Returns the paths in a directory, or none if it is not one.
pub(super) fn list_dir(dir: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(dir) {
        Ok(entries) => entries.map(|entry| Ok(entry?.path())).collect(),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(Vec::new())
        }
        Err(error) => Err(error),
    }
}
