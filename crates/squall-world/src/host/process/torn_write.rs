//! Torn writes for programs, whose files are real.
//!
//! The data directory is compared before and after one step. The order of several writes cannot be
//! seen that way, so a step is torn only if it wrote exactly one existing file and created, renamed
//! or removed none. Any other step completes, which is also a state that a crash can leave behind.
//! Programs that use a journal or an atomic rename therefore never see an impossible state.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use squall_node::{mix, scale};

use super::checkpoints::Files;

/// Size and entry count of a directory above which its writes are not torn.
const BYTES_MAX: u64 = 16 << 20;
const ENTRIES_MAX: usize = 4_096;
/// The modification time that every entry is given before the step. File system clocks are
/// otherwise too coarse to distinguish two writes in quick succession.
const UNTOUCHED_MTIME: SystemTime = SystemTime::UNIX_EPOCH;

/// A snapshot of a data directory before a step.
#[derive(Debug)]
pub struct DirSnapshot(Vec<Entry>);

#[derive(Debug)]
struct Entry {
    path: PathBuf,
    modified: SystemTime,
    /// `None` for a directory.
    content: Option<Vec<u8>>,
}

impl DirSnapshot {
    /// Records the files below `root`.
    ///
    /// # Errors
    /// Fails if the directory is unreadable or too large.
    pub fn take(root: &Path) -> io::Result<Self> {
        let (mut entries, mut pending, mut bytes) = (Vec::new(), vec![root.to_owned()], 0);
        while let Some(path) = pending.pop() {
            let metadata = fs::symlink_metadata(&path)?;
            bytes += if metadata.is_file() { metadata.len() } else { 0 };
            if bytes > BYTES_MAX || entries.len() + pending.len() >= ENTRIES_MAX {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
            let content = if metadata.is_file() {
                Some(fs::read(&path)?)
            } else if metadata.is_dir() {
                for child in fs::read_dir(&path)? {
                    pending.push(child?.path());
                }
                None
            } else {
                continue;
            };
            entries.push(Entry { path, modified: metadata.modified()?, content });
        }
        for entry in &entries {
            File::open(&entry.path)?.set_modified(UNTOUCHED_MTIME)?;
        }
        Ok(Self(entries))
    }

    /// Returns the recorded entries below `root`.
    pub(super) fn files(&self, root: &Path) -> Files {
        let relative = |entry: &Entry| {
            let path = entry.path.strip_prefix(root).ok().filter(|_| entry.path != root)?;
            Some((path.to_owned(), entry.content.clone()))
        };
        self.0.iter().filter_map(relative).collect()
    }

    /// Tears the step's write. Returns whether there was one that can be torn.
    ///
    /// # Errors
    /// Fails if a file cannot be read or written.
    pub fn tear_write(self, key: u64) -> io::Result<bool> {
        let mut touched = Vec::new();
        for entry in self.0 {
            if fs::metadata(&entry.path).and_then(|it| it.modified()).ok() == Some(UNTOUCHED_MTIME)
            {
                File::open(&entry.path)?.set_modified(entry.modified)?;
            } else {
                touched.push(entry);
            }
        }
        let [Entry { path, content: Some(old), .. }] = &touched[..] else { return Ok(false) };
        let Some(torn) = torn_contents(old, fs::read(path)?, key) else { return Ok(false) };
        fs::write(path, torn).map(|()| true)
    }
}

/// Returns the contents of a file whose change from `old` to `new` was interrupted, or `None` if
/// nothing was written.
fn torn_contents(old: &[u8], mut new: Vec<u8>, key: u64) -> Option<Vec<u8>> {
    let changed: Vec<usize> = (0..new.len()).filter(|&at| old.get(at) != new.get(at)).collect();
    // At least one changed byte is missing, and at least one is present if there are two.
    let spare = changed.len().checked_sub(1)?;
    let done = usize::try_from(scale(mix(key), spare.max(1) as u64)).ok()? + spare.min(1);
    let missing = &changed[done..];
    if new.starts_with(old) || new.len() < old.len() {
        // An append, or a rewrite after a truncation.
        new.truncate(missing[0]);
    } else {
        // The file may or may not have been truncated first. Zeros are invalid in both cases.
        missing.iter().for_each(|&at| new[at] = 0);
    }
    Some(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `step` on a directory with one file, `log`, and returns that file if it was torn.
    fn tear_after_step(step: impl Fn(&Path)) -> Option<String> {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let root = scratch.path().join("files");
        fs::create_dir_all(&root).unwrap();
        fs::write(root.join("log"), "first\n").unwrap();
        let snapshot = DirSnapshot::take(&root).unwrap();
        step(&root);
        let is_torn = snapshot.tear_write(7).unwrap();
        let content = fs::read_to_string(root.join("log")).unwrap();
        is_torn.then_some(content)
    }

    #[test]
    fn an_append_keeps_the_old_content_and_part_of_the_new() {
        let torn = tear_after_step(|root| fs::write(root.join("log"), "first\nsecond\n").unwrap());
        let tail = torn.as_ref().unwrap().strip_prefix("first\n").unwrap();
        assert!(!tail.is_empty() && "second".starts_with(tail), "{tail:?}");
    }

    #[test]
    fn an_overwrite_leaves_neither_version() {
        let torn = tear_after_step(|root| fs::write(root.join("log"), "other\n").unwrap());
        assert!(torn.unwrap().contains('\0'));
    }

    #[test]
    fn renames_journals_and_reads_are_not_torn() {
        let rename = |root: &Path| {
            fs::write(root.join("new"), "other\n").unwrap();
            fs::rename(root.join("new"), root.join("log")).unwrap();
        };
        let journal = |root: &Path| {
            fs::write(root.join("journal"), "first\n").unwrap();
            fs::write(root.join("log"), "other\n").unwrap();
            fs::remove_file(root.join("journal")).unwrap();
        };
        assert_eq!(tear_after_step(rename), None);
        assert_eq!(tear_after_step(journal), None);
        assert_eq!(tear_after_step(|root| drop(fs::read(root.join("log")))), None);
    }
}
