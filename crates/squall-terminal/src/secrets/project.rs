//! Registers the secrets in a project's sources and settings, which its programs may print or send.

use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::registry::{register_source, register_variable};

/// The search ends after this many directory entries, or bytes. It begins with the nearest files.
const ENTRIES_MAX: usize = 5_000;
const BYTES_MAX: u64 = 4 << 20;
/// A larger file is generated, or holds data.
const FILE_BYTES_MAX: u64 = 256 << 10;
#[rustfmt::skip]
const EXTENSIONS: [&str; 26] = [
    "cfg", "cjs", "conf", "cs", "ex", "exs", "go", "ini", "java", "js", "json", "key", "kt", "mjs",
    "mts", "pem", "php", "properties", "py", "rb", "rs", "sh", "toml", "ts", "yaml", "yml",
];
/// The directories with packages and the output of builds. Hidden ones are skipped too.
const SKIPPED_DIRS: [&str; 8] =
    ["__pycache__", "build", "dist", "node_modules", "site-packages", "target", "vendor", "venv"];

/// The directories that have been searched.
static SEARCHED: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// Registers the secrets in the files below a directory, or beside and below a file. Each directory
/// is searched once. A file that cannot be read is skipped, since no program can read it either.
pub fn register_project(path: &Path) {
    let Ok(path) = std::path::absolute(path) else { return };
    let root = if path.is_dir() { &path } else { path.parent().unwrap_or(&path) };

    // The lock makes other threads wait until the secrets are known.
    let mut searched = SEARCHED.lock().unwrap_or_else(PoisonError::into_inner);
    if searched.iter().any(|known| known == root) {
        return;
    }
    searched.push(root.to_owned());

    let mut bytes_left = BYTES_MAX;
    for file in list_files(root) {
        let length = file.metadata().map_or(u64::MAX, |metadata| metadata.len());
        if length > FILE_BYTES_MAX.min(bytes_left) {
            continue;
        }
        bytes_left -= length;

        let Ok(text) = crate::files::read_text(&file) else { continue };
        if is_env_file(&file) {
            register_env_file(&text);
        }
        register_source(&text);
    }
}

/// Lists the sources and settings, breadth first.
fn list_files(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut entries_left = ENTRIES_MAX;
    let mut dirs = VecDeque::from([root.to_owned()]);
    while let Some(dir) = dirs.pop_front().filter(|_| entries_left > 0) {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten().take(entries_left);
        let mut entries = Vec::from_iter(entries);
        entries.sort_by_key(fs::DirEntry::file_name);
        entries_left -= entries.len();

        for entry in entries {
            let path = entry.path();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                dirs.extend(is_searched_dir(&path).then_some(path));
            } else if (is_source(&path) || is_env_file(&path)) && path.is_file() {
                files.push(path);
            }
        }
    }
    files
}

fn is_searched_dir(dir: &Path) -> bool {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();

    // Each directory with saved runs has a link to the latest one.
    !name.starts_with('.')
        && !SKIPPED_DIRS.contains(&&*name)
        && dir.join("latest").symlink_metadata().is_err()
}

/// A lock file has nothing but hashes that look like keys.
fn is_source(file: &Path) -> bool {
    let extension = file.extension().unwrap_or_default();
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    EXTENSIONS.iter().any(|known| extension == *known) && !stem.ends_with("-lock")
}

/// The values of an example are ordinary words.
fn is_env_file(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_example = ["example", "sample", "template"].iter().any(|word| name.contains(word));
    (name.starts_with(".env") || name.ends_with(".env")) && !is_example
}

fn register_env_file(text: &str) {
    for (name, value) in text.lines().filter_map(|line| line.split_once('=')) {
        let name = name.trim().trim_start_matches("export ");
        register_variable(name, value.trim().trim_matches(['"', '\'']));
    }
}
