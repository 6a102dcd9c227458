//! The run directory. Runs are saved in `store/<workload>/<time>/`, with links to the latest one.
//!
//! The links are updated only after a run has been written completely, so `latest` never points to
//! a partial run. On a disk without symbolic links, each link is a text file with the run's
//! relative path.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::thread;

use squall_history::formats;
use squall_terminal::secrets::{MaskedLines, Masker, mask_json};
use squall_world::Plan;

use crate::saved::git_ignore;
use crate::saved::manifest::{self, Additions, RunLock};
use crate::saved::secrets::{LogGuard, mask_streams, plan_without_secrets};
use crate::verdict::check::CheckedRun;

/// The directory that holds all saved runs.
#[derive(Clone, Debug)]
pub struct Store {
    root: PathBuf,
}

/// An error that prevented a run from being saved.
#[derive(Debug)]
pub enum StoreError {
    /// A directory or file could not be created (exit code 73).
    Create(PathBuf, io::Error),
    /// A write failed, possibly because the disk is full (exit code 74).
    Write(PathBuf, io::Error),
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Create(path, error) => {
                write!(
                    f,
                    "cannot create {}: {error}; choose another directory with --store",
                    path.display()
                )
            }
            Self::Write(path, error) => write!(
                f,
                "cannot write {}: {error}; the run was not saved, and latest is unchanged",
                path.display()
            ),
        }
    }
}

impl std::error::Error for StoreError {}

/// The directory of one saved run.
#[derive(Debug)]
pub struct SavedRunDir {
    root: PathBuf,
    pub(crate) workload: String,
    /// The path of the directory.
    pub path: PathBuf,
    _logs: LogGuard,
    /// `None` if the manifest could not be created. The run is saved all the same.
    lock: Option<RunLock>,
}

impl Store {
    /// Creates a store at `root`, which need not exist yet.
    #[must_use]
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// Creates the store's directory, which Git then ignores. In an existing directory, which may
    /// hold the user's own files, Git ignores only those of squall.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn create(&self) -> io::Result<()> {
        if self.root.join(".").exists() {
            git_ignore::ignore_links(&self.root);
            return Ok(());
        }
        fs::create_dir_all(&self.root)?;

        // A path such as `new/..` can still lead to a directory that was there before.
        if fs::read_dir(&self.root)?.next().is_some() {
            return Ok(());
        }
        fs::write(self.root.join(git_ignore::FILE), git_ignore::EVERYTHING)
    }

    /// Creates the directory for a new run. It is named `stamp`, with a numeric suffix if that name
    /// is taken.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn create_run(&self, workload: &str, stamp: &str) -> Result<SavedRunDir, StoreError> {
        let parent = self.root.join(workload);
        let created = self.create().and_then(|()| fs::create_dir_all(&parent));
        created.map_err(|error| StoreError::Create(parent.clone(), error))?;
        for attempt in 0..1_000_u32 {
            let suffix = if attempt == 0 { String::new() } else { format!("-{attempt}") };
            let path = parent.join(format!("{stamp}{suffix}"));
            match fs::create_dir(&path) {
                Ok(()) => {
                    let (root, workload) = (self.root.clone(), workload.to_owned());
                    let lock = RunLock::create(&path).ok();
                    let _logs = LogGuard(path.clone());
                    let run = SavedRunDir { root, workload, path, _logs, lock };
                    if let Err(error) = git_ignore::ignore_run(&self.root, &run.path) {
                        run.abandon();
                        return Err(StoreError::Write(run.path.join(git_ignore::FILE), error));
                    }
                    return Ok(run);
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(StoreError::Create(path, error)),
            }
        }
        let taken = io::Error::from(io::ErrorKind::AlreadyExists);
        Err(StoreError::Create(parent.join(stamp), taken))
    }
}

impl SavedRunDir {
    /// Creates the trace file.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn create_trace(&self) -> Result<Box<dyn Write>, StoreError> {
        let path = self.path.join("trace.jsonl");
        let file = File::create(&path).map_err(|error| StoreError::Create(path, error))?;
        Ok(Box::new(BufWriter::with_capacity(1 << 16, MaskedLines::new(file, Masker::numbered()))))
    }

    /// Returns the directory for node logs, creating it if necessary.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn node_log_dir(&self) -> Result<PathBuf, StoreError> {
        let path = self.path.join("node-logs");
        fs::create_dir_all(&path).map_err(|error| StoreError::Create(path.clone(), error))?;
        Ok(path)
    }

    /// Writes the plan, so that the run can be replayed however it ends.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn write_plan(&self, plan: &Plan) -> Result<(), StoreError> {
        let written =
            Additions::to(&self.path).write_plan("plan.json", &plan_without_secrets(plan));
        written.map_err(|error| StoreError::Write(self.path.join("plan.json"), error))
    }

    /// Writes the history and results, appends the verdict to the trace, and updates the links.
    ///
    /// # Errors
    /// If a file cannot be written. The links are then left unchanged.
    pub fn finish(&self, checked: &CheckedRun) -> Result<(), StoreError> {
        let masked = mask_streams(&self.path);
        masked.map_err(|error| StoreError::Write(self.path.join("node-logs"), error))?;

        let additions = Additions::to(&self.path);
        let history = &checked.history;
        let (edn, others) = squall_terminal::threads::join(
            || write(&additions, "history.edn", &formats::edn::write(history)),
            || {
                write(&additions, "history.txt", &squall_history::text::write(history))?;
                add_results(&additions, checked)
            },
        );
        others.and(edn)?;
        self.append("trace.jsonl", &mask_json(&format!("{}\n", checked.verdict_line())))?;
        additions.add_streams();
        self.mark_latest()
    }

    fn append(&self, name: &str, text: &str) -> Result<(), StoreError> {
        let path = self.path.join(name);
        let done = File::options().append(true).open(&path);
        done.and_then(|mut file| file.write_all(text.as_bytes()))
            .map_err(|error| StoreError::Write(path, error))
    }

    /// Removes the files of a run that could not be saved. Any that the user has added remain.
    pub fn abandon(&self) {
        if let Some(lock) = &self.lock {
            lock.release();
        }
        manifest::remove_unfinished(&self.path);
    }

    /// Makes this run the `latest` one.
    ///
    /// # Errors
    /// If a link cannot be set.
    pub fn mark_latest(&self) -> Result<(), StoreError> {
        let name = self.path.file_name().unwrap_or_default();
        let of_workload = Path::new(&self.workload).join(name);
        for (link, target) in [
            (self.root.join(&self.workload).join("latest"), PathBuf::from(name)),
            (self.root.join("latest"), of_workload.clone()),
            (self.root.join("current"), of_workload),
        ] {
            replace_link(&link, &target).map_err(|error| StoreError::Write(link, error))?;
        }
        Ok(())
    }
}

/// Writes the results of a run to its directory.
///
/// # Errors
/// If a file cannot be written.
pub fn write_results(dir: &Path, checked: &CheckedRun) -> Result<(), StoreError> {
    add_results(&Additions::to(dir), checked)
}

fn add_results(additions: &Additions, checked: &CheckedRun) -> Result<(), StoreError> {
    let edn = checked.results.to_edn_pretty();
    write(additions, "results.edn", &format!("{}\n", edn.trim_end()))?;
    write(additions, "results.json", &format!("{}\n", checked.results.to_json()))
}

fn write(additions: &Additions, name: &str, text: &str) -> Result<(), StoreError> {
    let written = additions.write(name, text.as_bytes());
    written.map_err(|error| StoreError::Write(additions.dir.join(name), error))
}

/// Atomically points `link` at `target`.
#[cfg(unix)]
fn replace_link(link: &Path, target: &Path) -> io::Result<()> {
    // The tests of one process can save runs at the same time.
    let mut fresh = link.as_os_str().to_owned();
    fresh.push(format!(".{}.{:?}", std::process::id(), thread::current().id()));
    let fresh = PathBuf::from(fresh);
    move_aside(link)?;

    // File systems without symbolic links differ in the error that they return.
    let created = std::os::unix::fs::symlink(target, &fresh)
        .or_else(|_| File::create_new(&fresh)?.write_all(target.as_os_str().as_encoded_bytes()));
    created.and_then(|()| fs::rename(&fresh, link)).inspect_err(|_| {
        fs::remove_file(&fresh).ok();
    })
}

/// Renames whatever has a link's name without being a link to a run. Archives and CI artifacts turn
/// a link into a copy of its run, and a store may be a directory with the user's own files.
#[cfg(unix)]
fn move_aside(link: &Path) -> io::Result<()> {
    if link.symlink_metadata().is_err() || is_link_to_run(link) {
        return Ok(());
    }
    let mut names = (1..u32::MAX).map(|number| link.with_extension(format!("copy-{number}")));
    let free = names.find(|name| name.symlink_metadata().is_err());
    fs::rename(link, free.ok_or(io::ErrorKind::AlreadyExists)?)
}

/// Returns whether a symbolic link or a text file names a run, which may have been removed.
#[cfg(unix)]
fn is_link_to_run(link: &Path) -> bool {
    const TARGET_BYTES_MAX: u64 = 4_096;
    let read_text = || {
        link.metadata().ok().filter(|file| file.is_file() && file.len() <= TARGET_BYTES_MAX)?;
        Some(PathBuf::from(fs::read_to_string(link).ok()?.trim_end()))
    };
    let Some(target) = fs::read_link(link).ok().or_else(read_text) else { return false };

    // The names of squall's and Maelstrom's runs start with a date.
    let name = target.file_name().unwrap_or_default().as_encoded_bytes();
    let has_date = name.get(..8).is_some_and(|date| date.iter().all(u8::is_ascii_digit));
    let run = link.with_file_name(&target);
    has_date || ["plan.json", manifest::FILE].iter().any(|name| run.join(name).is_file())
}

/// On platforms without symbolic links, writes the target's path to a regular file.
#[cfg(not(unix))]
fn replace_link(link: &Path, target: &Path) -> io::Result<()> {
    fs::write(link, target.to_string_lossy().as_bytes())
}
