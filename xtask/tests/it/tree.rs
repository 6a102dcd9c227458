//! The file tree that the rules inspect: either this repository or an in-memory sample.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::source::Source;

/// File contents, keyed by `/`-separated paths relative to the repository root.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tree {
    files: BTreeMap<String, File>,
    sources: OnceCell<Vec<Source>>,
}

#[derive(Clone, Debug)]
struct File {
    /// The contents, or an empty string if the file is not valid UTF-8.
    text: String,
    executable: bool,
}

/// A violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    /// The offending file or directory. Exceptions refer to this path.
    pub(crate) path: String,
    /// The 1-based line number, if any.
    pub(crate) line: Option<usize>,
    /// A message that describes the problem and how to fix it.
    pub(crate) message: String,
}

impl Finding {
    /// Creates a finding for an entire file.
    pub(crate) fn for_file(path: &str, text: impl Into<String>) -> Self {
        Self { path: path.into(), line: None, message: text.into() }
    }

    /// Creates a finding for a 1-based line number.
    pub(crate) fn at_line(path: &str, line: usize, text: impl Into<String>) -> Self {
        Self { line: Some(line), ..Self::for_file(path, text) }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}: {}", self.path, self.message),
            None => write!(f, "{}: {}", self.path, self.message),
        }
    }
}

impl Tree {
    /// Loads all tracked files of this repository, and all untracked files that are not ignored.
    pub(crate) fn load_repository() -> Self {
        let root = xtask::root();
        let mut tree = Self::default();
        for path in list_git_files(&root).unwrap_or_else(|| walk_files(&root)) {
            let full = root.join(&path);
            // Git still lists a deleted file until the deletion is staged.
            let Ok(bytes) = fs::read(&full) else { continue };
            let text = String::from_utf8(bytes).unwrap_or_default();
            tree.files.insert(path, File { text, executable: is_executable(&full) });
        }
        assert!(tree.files.contains_key("Cargo.toml"), "{} is not the repo root", root.display());
        tree
    }

    /// Adds or replaces a file.
    pub(crate) fn write(&mut self, path: &str, text: &str) {
        let executable = text.starts_with("#!");
        self.files.insert(path.into(), File { text: text.into(), executable });
        self.sources.take();
    }

    /// Returns the contents of a file.
    pub(crate) fn text(&self, path: &str) -> Option<&str> {
        self.files.get(path).map(|file| file.text.as_str())
    }

    /// Returns `true` if the file is executable.
    pub(crate) fn is_executable(&self, path: &str) -> bool {
        self.files.get(path).is_some_and(|file| file.executable)
    }

    /// Returns `true` if `path` is a file or a non-empty directory.
    pub(crate) fn contains(&self, path: &str) -> bool {
        let dir = format!("{}/", path.trim_end_matches('/'));
        self.files.contains_key(path) || self.files.keys().any(|file| file.starts_with(&dir))
    }

    /// Returns an iterator over all files, sorted by path.
    pub(crate) fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        self.files.iter().map(|(path, file)| (path.as_str(), file.text.as_str()))
    }

    /// Returns all Rust files, scanning them on first use.
    pub(crate) fn sources(&self) -> &[Source] {
        self.sources.get_or_init(|| {
            let rust = self.files().filter(|(path, _)| path.ends_with(".rs"));
            let mut sources = rust.map(|(path, text)| Source::new(path, text)).collect::<Vec<_>>();
            let tests = sources.iter().flat_map(Source::test_modules).collect::<Vec<_>>();
            for source in &mut sources {
                source.is_test |= tests.iter().any(|module| module.contains(&source.path));
            }
            sources
        })
    }
}

fn list_git_files(root: &Path) -> Option<Vec<String>> {
    let mut git = Command::new("git");
    git.arg("-C").arg(root).args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let listed = git.output().ok().filter(|output| output.status.success())?;
    let paths = String::from_utf8(listed.stdout).ok()?;
    let paths = paths.split('\0').filter(|path| !path.is_empty()).map(String::from);
    Some(paths.collect::<Vec<_>>()).filter(|paths| !paths.is_empty())
}

/// Lists all files except build output. Used when Git is unavailable, as in a source archive.
fn walk_files(root: &Path) -> Vec<String> {
    let mut paths = Vec::new();
    let mut dirs = vec![PathBuf::new()];
    while let Some(dir) = dirs.pop() {
        let Ok(entries) = fs::read_dir(root.join(&dir)) else { continue };
        for entry in entries.flatten() {
            let path = dir.join(entry.file_name());
            let name = entry.file_name();
            let generated = [".git", "target", "node_modules", "__pycache__", ".ruff_cache"];
            // Only the top-level `store` holds saved runs. The others are source directories.
            if generated.iter().any(|it| name == *it) || path == Path::new("store") {
                continue;
            }
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => dirs.push(path),
                _ => paths.push(path.to_string_lossy().replace('\\', "/")),
            }
        }
    }
    paths
}

#[cfg(unix)]
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o100 != 0)
}

/// Always returns `true`, because this platform has no executable bit to check.
#[cfg(not(unix))]
fn is_executable(_path: &Path) -> bool {
    true
}
