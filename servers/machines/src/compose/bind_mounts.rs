//! Replaces writable bind mounts with copies, so that a test never writes to the user's files.

use std::fs::{self, FileTimes};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use serde_json::Value;
use squall_collections::sort;

/// Maximum size of the files in one bind mount. A larger one is refused.
const BYTES_MAX: u64 = 2 << 30;
/// The kernel's file systems, which cannot be copied. They are mounted read-only.
const SYSTEM_PATHS: [&str; 5] = ["/dev", "/proc", "/sys", "/run", "/var/run"];

/// Returns the host path of a bind mount, and whether it is writable.
pub(super) fn bind_source(volume: &Value) -> Option<(&str, bool)> {
    let Some(short) = volume.as_str() else {
        let source = volume["source"].as_str().filter(|_| volume["type"] == "bind")?;
        return Some((source, volume["read_only"] != true));
    };
    let mut parts = short.split(':');
    let (source, _, mode) = (parts.next()?, parts.next()?, parts.next().unwrap_or_default());
    source.starts_with('/').then(|| (source, !mode.split(',').any(|it| it == "ro")))
}

/// Compose escapes a dollar sign in its output by doubling it.
fn unescape_path(source: &str) -> PathBuf {
    source.replace("$$", "$").into()
}

pub(super) fn is_system_path(path: &Path) -> bool {
    let is_special = path.metadata().is_ok_and(|it| !it.is_dir() && !it.is_file());
    is_special || path.parent().is_none() || SYSTEM_PATHS.iter().any(|it| path.starts_with(it))
}

/// The paths that are replaced by copies. None is inside another.
#[derive(Debug)]
pub(super) struct MountCopies {
    pub(super) sources: Vec<PathBuf>,
    pub(super) dir: PathBuf,
}

impl MountCopies {
    /// Selects the sources that are writable, or that Docker would create.
    pub(super) fn from_volumes<'v>(volumes: impl Iterator<Item = &'v Value>, dir: PathBuf) -> Self {
        let all = volumes
            .filter_map(bind_source)
            .map(|(it, is_writable)| (unescape_path(it), is_writable));
        let copied =
            all.filter(|(it, is_writable)| (*is_writable || !it.exists()) && !is_system_path(it));
        let mut sources: Vec<_> = copied.map(|(source, _)| source).collect();
        sort::ascending(&mut sources);
        sources.dedup_by(|inner, outer| inner.starts_with(outer));
        Self { sources, dir }
    }

    /// Points a volume at its copy. Without a copy, a bind mount becomes read-only.
    pub(super) fn redirect_volume(&self, volume: &mut Value) {
        let Some((original, is_writable)) = bind_source(volume) else { return };
        let copy = self.sources.iter().enumerate().find_map(|(index, outer)| {
            let within = unescape_path(original).strip_prefix(outer).ok()?.to_owned();
            let copy: PathBuf =
                self.dir.join(index.to_string()).join(within).components().collect();
            Some(copy.to_string_lossy().replace('$', "$$"))
        });
        match (volume.as_str(), copy) {
            (Some(short), Some(copy)) => *volume = (copy + &short[original.len()..]).into(),
            (None, Some(copy)) => volume["source"] = copy.into(),
            (Some(short), None) if is_writable => {
                *volume = format!("{original}:{}:ro", short.split(':').nth(1).unwrap_or("")).into();
            }
            (None, None) => volume["read_only"] = true.into(),
            (Some(_), None) => {}
        }
    }
}

/// Copies a file or a directory with its owners, modes and times. Special files are left out.
pub(crate) fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    let (mut pending, mut bytes) = (vec![(from.to_owned(), to.to_owned())], 0);
    while let Some((from, to)) = pending.pop() {
        let metadata = fs::symlink_metadata(&from)?;
        bytes += metadata.len();
        if bytes > BYTES_MAX {
            return Err(io::Error::other(
                "it is larger than 2 GiB; mount it read-only, or empty it",
            ));
        } else if metadata.is_dir() {
            fs::create_dir(&to)?;
            for entry in fs::read_dir(&from)? {
                let name = entry?.file_name();
                pending.push((from.join(&name), to.join(name)));
            }
        } else if metadata.is_file() {
            fs::copy(&from, &to)?;
            fs::File::open(&to)?.set_times(FileTimes::new().set_modified(metadata.modified()?))?;
        } else if metadata.is_symlink() {
            symlink(fs::read_link(&from)?, &to)?;
        } else {
            continue;
        }
        // A rootless engine cannot give files to every owner.
        lchown(&to, Some(metadata.uid()), Some(metadata.gid())).ok();
        if !metadata.is_symlink() {
            fs::set_permissions(&to, metadata.permissions())?;
        }
    }
    Ok(())
}
