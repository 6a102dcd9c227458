//! Kills between two file operations, for programs, whose files are real.
//!
//! While the directory `DATA.checkpoints` exists, a hook in the program copies the data directory
//! into it before each file operation, as `0`, `1` and so on. The host creates that directory for
//! one step, and then puts one of the copies in place of the data. Each copy is a state that the
//! program really went through, so a correct program can recover from it.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use squall_collections::SortedMap;

/// The size of a data directory from which it is no longer copied.
const BYTES_MAX: usize = 1 << 20;

/// The contents of all files by relative path, and `None` for each directory.
type Files = SortedMap<PathBuf, Option<Vec<u8>>>;

/// The checkpoints of one node.
#[derive(Debug, Default)]
pub(super) struct Checkpoints {
    is_active: bool,
    is_too_large: bool,
}

impl Checkpoints {
    pub(super) fn start(&mut self, data: &Path) {
        self.is_active = !self.is_too_large && fs::create_dir(directory(data)).is_ok();
    }

    /// See [`Host::restore_checkpoint`](crate::Host::restore_checkpoint).
    pub(super) fn restore(&mut self, data: &Path, choices: &[usize]) -> Option<usize> {
        // Most steps have no file operation.
        if !std::mem::take(&mut self.is_active) || fs::remove_dir(directory(data)).is_ok() {
            return None;
        }
        let states = self.read_states(data, choices).unwrap_or_default();
        fs::remove_dir_all(directory(data)).ok();
        let chosen = choices.iter().position(|operations| *operations < states.len())?;
        replace_files(data, &states[choices[chosen]]).ok().map(|()| chosen)
    }

    /// Returns the state before each operation that changed anything, unless there are too few.
    fn read_states(&mut self, data: &Path, choices: &[usize]) -> io::Result<Vec<Files>> {
        let copies = (0..).map(|number| directory(data).join(number.to_string()));
        let mut copies: Vec<PathBuf> = copies.take_while(|copy| copy.is_dir()).collect();
        let last = read_files(data)?;
        self.is_too_large = last.values().flatten().map(Vec::len).sum::<usize>() > BYTES_MAX;
        if choices.iter().all(|operations| *operations >= copies.len()) {
            copies.clear();
        }
        let mut states = copies.iter().map(|it| read_files(it)).collect::<io::Result<Vec<_>>>()?;
        states.push(last);
        states.dedup();
        states.pop();
        Ok(states)
    }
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
fn replace_files(root: &Path, files: &Files) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path))?;
    }
    files.iter().try_for_each(|(path, content)| match content {
        Some(content) => fs::write(root.join(path), content),
        None => fs::create_dir(root.join(path)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the file `log` after a step in which it went through `states`, if that was reverted.
    fn restore(states: &[&str], operations: usize) -> Option<String> {
        let scratch = tempfile::tempdir().unwrap();
        let (data, mut checkpoints) = (scratch.path().join("n0"), Checkpoints::default());
        checkpoints.start(&data);
        for (number, state) in states.iter().enumerate() {
            let is_last = number + 1 == states.len();
            let dir =
                if is_last { data.clone() } else { directory(&data).join(number.to_string()) };
            fs::create_dir_all(dir.join("sub")).unwrap();
            fs::write(dir.join("sub/log"), state).unwrap();
        }
        let is_restored = checkpoints.restore(&data, &[9, operations]) == Some(1);
        assert!(!directory(&data).exists());
        is_restored.then(|| fs::read_to_string(data.join("sub/log")).unwrap())
    }

    #[test]
    fn only_operations_that_change_a_file_count() {
        let states = ["old", "old", "", "", "n", "new", "new"];
        assert_eq!(restore(&states, 1).as_deref(), Some(""));
        assert_eq!(restore(&states, 2).as_deref(), Some("n"));
        assert_eq!(restore(&states, 3), None);
    }

    #[test]
    fn a_step_with_at_most_one_operation_completes() {
        assert_eq!(restore(&["old"], 1), None);
        assert_eq!(restore(&["old", "new"], 1), None);
    }
}
