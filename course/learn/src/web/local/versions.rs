//! Stores the versions of a learner's files. `ui/versions.js` decides which ones are kept.
//!
//! Each version is a JSON file that never changes, so two servers need no lock. The files are
//! outside the lesson's directory, where they survive its deletion and cannot affect a check.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value;
use squall_terminal::exit::Failure;
use tempfile::NamedTempFile;

use crate::location::LessonLocation;

const VERSIONS_DIR: &str = ".squall-versions";
/// With less free space, versions are refused, so that the current text can still be saved.
const FREE_BYTES_MIN: u64 = 16 << 20;

#[derive(Debug, Deserialize)]
pub(super) struct VersionChange {
    /// Values of the type `Version` in `ui/protocol.d.ts`.
    added: Vec<Value>,
    /// The ids of the versions to delete.
    removed: Vec<String>,
}

/// Returns the versions in no particular order, without those that are damaged.
pub(super) fn read(place: &LessonLocation) -> Result<Vec<Value>, Failure> {
    let dir = versions_dir(place);
    match fs::read_dir(&dir) {
        Ok(entries) => Ok(entries.flatten().filter_map(|it| read_version(&it.path())).collect()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(Failure::input_output(format!("cannot read {}: {error}", dir.display()))),
    }
}

/// Adds and removes versions. Nothing is removed unless all additions have succeeded.
pub(super) fn change(place: &LessonLocation, change: &VersionChange) -> Result<(), Failure> {
    let dir = versions_dir(place);
    write_change(&dir, change).map_err(|error| {
        Failure::input_output(format!("cannot write to {}: {error}", dir.display()))
    })
}

fn versions_dir(place: &LessonLocation) -> PathBuf {
    place.course_dir.join(VERSIONS_DIR).join(place.dir.file_name().unwrap_or_default())
}

fn read_version(path: &Path) -> Option<Value> {
    let version: Value = serde_json::from_slice(&fs::read(path).ok()?).ok()?;

    // A file with another name, such as a temporary one, could never be removed.
    let name = file_name(version["id"].as_str()?).ok()?;
    path.ends_with(name).then_some(version)
}

fn write_change(dir: &Path, change: &VersionChange) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    if is_nearly_full(dir) {
        return Err(io::Error::other("the disk is nearly full"));
    }
    fs::write(dir.join(".gitignore"), "*\n")?;

    for version in &change.added {
        let name = file_name(version["id"].as_str().unwrap_or_default())?;
        let mut file = NamedTempFile::new_in(dir)?;
        file.write_all(version.to_string().as_bytes())?;
        file.as_file().sync_all()?;
        file.persist(dir.join(name)).map_err(|it| it.error)?;
    }
    // The page replaces the learner's text next. Not every file system can sync a directory.
    File::open(dir)?.sync_all().ok();

    for id in &change.removed {
        // Another tab may have removed it already. After other errors, the next change retries.
        fs::remove_file(dir.join(file_name(id)?)).ok();
    }
    Ok(())
}

/// Accepts only hexadecimal ids, which cannot lead out of the directory.
fn file_name(id: &str) -> io::Result<String> {
    if id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(io::Error::other("a version's id must be hexadecimal"));
    }
    Ok(format!("{id}.json"))
}

fn is_nearly_full(dir: &Path) -> bool {
    // Some network file systems report no size at all.
    rustix::fs::statvfs(dir).is_ok_and(|disk| {
        disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN
    })
}
