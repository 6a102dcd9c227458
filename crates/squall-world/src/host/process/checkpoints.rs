//! The states that a program's files go through within one step.
//!
//! While the directory `DATA.checkpoints` exists, a hook in the program copies the data directory
//! into it before each file operation, as `0`, `1` and so on. The host creates that directory for
//! one step, and may then put one of the copies in place of the data. Each copy is a state that the
//! program really went through, so a correct program can recover from it.
//!
//! If [`MARKS_VARIABLE`] is set, the hook also writes a [mark](MARK) to the standard output after
//! each copy. It bypasses the program's buffers, so exactly the messages that have left the
//! process precede it. A program that has written half a line continues that line after the mark.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use squall_collections::SortedMap;

use super::ProcessSpec;
use super::protocol::TIMER_SERVICE;

/// The environment variable that makes the hooks and the system-call layer write marks.
pub const MARKS_VARIABLE: &str = "SQUALL_CHECKPOINT_MARKS";
/// The size of a data directory above which it is no longer copied.
pub const CHECKPOINT_BYTES_MAX: usize = 1 << 20;
/// The environment variable that raises that limit to [`LARGE_CHECKPOINT_BYTES_MAX`].
pub const LARGE_DATA_VARIABLE: &str = "SQUALL_LARGE_DATA";
/// The size above which not even a program with [`LARGE_DATA_VARIABLE`] has its data copied.
pub const LARGE_CHECKPOINT_BYTES_MAX: usize = 8 << 20;
/// The total size of the large copies that one node may make in a run. Later steps get none.
const LARGE_COPIES_BYTES_MAX: usize = 256 << 20;
/// The line of a mark, without its newline.
const MARK: &[u8] = br#"{"src":"","dest":"timer","body":{"type":"checkpoint"}}"#;

/// The contents of all files by relative path, and `None` for each directory.
pub(super) type Files = SortedMap<PathBuf, Option<Vec<u8>>>;

/// The checkpoints of one node.
#[derive(Debug, Default)]
pub(super) struct Checkpoints {
    is_active: bool,
    is_too_large: bool,
    /// The remaining bytes for copies that exceed [`CHECKPOINT_BYTES_MAX`].
    large_budget: usize,
}

/// The copies that one step has made. Dropping this value removes them.
#[derive(Debug)]
pub(super) struct Copies {
    directory: PathBuf,
    count: usize,
    /// The files after the step.
    last: Files,
}

impl Checkpoints {
    pub(super) fn for_program(spec: &ProcessSpec) -> Self {
        let is_large = spec.env.iter().any(|(name, _)| name == LARGE_DATA_VARIABLE);
        let large_budget = if is_large { LARGE_COPIES_BYTES_MAX } else { 0 };
        Self { large_budget, ..Self::default() }
    }

    pub(super) fn start(&mut self, data: &Path) {
        self.is_active = !self.is_too_large && fs::create_dir(directory(data)).is_ok();
    }

    /// Ends a step. Returns its copies, unless it made none or they are incomplete.
    pub(super) fn finish(&mut self, data: &Path) -> Option<Copies> {
        // Most steps have no file operation.
        if !std::mem::take(&mut self.is_active) || fs::remove_dir(directory(data)).is_ok() {
            return None;
        }

        let mut copies = Copies { directory: directory(data), count: 0, last: Files::new() };
        while copies.path(copies.count).is_dir() {
            copies.count += 1;
        }
        copies.last = read_files(data).ok()?;
        let bytes: usize = copies.last.values().flatten().map(Vec::len).sum();
        if bytes > CHECKPOINT_BYTES_MAX {
            let copied = bytes.saturating_mul(copies.count);
            self.large_budget = self.large_budget.saturating_sub(copied);
            self.is_too_large = self.large_budget == 0 || bytes > LARGE_CHECKPOINT_BYTES_MAX;
        }
        Some(copies)
    }
}

impl Copies {
    pub(super) const fn count(&self) -> usize {
        self.count
    }

    /// Returns the state at each checkpoint, followed by the state after the step.
    pub(super) fn read_states(&self) -> io::Result<Vec<Files>> {
        let copies = (0..self.count).map(|number| read_files(&self.path(number)));
        copies.chain([Ok(self.last.clone())]).collect()
    }

    fn path(&self, number: usize) -> PathBuf {
        self.directory.join(number.to_string())
    }
}

impl Drop for Copies {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.directory).ok();
    }
}

/// Returns `true` for the message of a mark.
pub(super) fn is_mark(name: &str, dest: &str) -> bool {
    name == "checkpoint" && dest == TIMER_SERVICE
}

/// If a line ends with a mark, returns the part of the program's own line before it, and the mark.
pub(super) fn split_at_mark(line: &[u8]) -> Option<(&[u8], &[u8])> {
    Some((line.strip_suffix(MARK)?, MARK))
}

fn directory(data: &Path) -> PathBuf {
    let mut name = data.as_os_str().to_owned();
    name.push(".checkpoints");
    name.into()
}

fn read_files(root: &Path) -> io::Result<Files> {
    let (mut files, mut pending) = (Files::new(), vec![PathBuf::new()]);
    while let Some(parent) = pending.pop() {
        for entry in fs::read_dir(root.join(&parent))? {
            let entry = entry?;
            let (path, kind) = (parent.join(entry.file_name()), entry.file_type()?);
            if kind.is_dir() {
                pending.push(path.clone());
                files.insert(path, None);
            } else if kind.is_file() {
                files.insert(path, Some(fs::read(entry.path())?));
            } else {
                // The hooks do not copy symbolic links, so no checkpoint is complete.
                return Err(io::ErrorKind::Unsupported.into());
            }
        }
    }
    Ok(files)
}

/// Replaces the contents of `root`, which stays in place as the program's working directory.
pub(super) fn replace_files(root: &Path, files: &Files) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path))?;
    }
    files.iter().try_for_each(|(path, content)| match content {
        Some(content) => fs::write(root.join(path), content),
        None => fs::create_dir(root.join(path)),
    })
}
