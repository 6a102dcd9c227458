//! The per-user directory for shims and compiled programs. Anything in it may be deleted.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use squall_node::hash_bytes;

/// Returns the cache directory, which is in the temporary directory if the user has no writable
/// home.
pub fn cache_dir() -> io::Result<PathBuf> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let usual = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
    let user = rustix::process::geteuid().as_raw();
    let create = |path: PathBuf| {
        DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
        // Programs are run from here, so nobody else may be able to change them.
        let found = fs::symlink_metadata(&path)?;
        if found.uid() != user || (found.is_dir() && found.mode() & 0o022 != 0) {
            return Err(io::Error::other(format!("{} is not private", path.display())));
        }
        rustix::fs::access(&path, rustix::fs::Access::WRITE_OK)?;
        Ok(path)
    };
    let usual = usual.and_then(|parent| create(parent.join("squall")).ok());
    usual.map_or_else(|| create(std::env::temp_dir().join(format!("squall-cache-{user}"))), Ok)
}

/// Returns a directory with these files. It is named after them, so it never changes once it
/// exists.
pub(super) fn unpack_files(kind: &str, files: &[(&str, &str)]) -> io::Result<PathBuf> {
    let parent = cache_dir()?;
    let target = parent.join(format!("{kind}-{}", digest(format!("{files:?}").as_bytes())));
    // A cleaner of old files may have removed some.
    for (name, text) in files.iter().filter(|(name, _)| !target.join(name).is_file()) {
        write_atomically(&target.join(name), text.as_bytes())?;
    }
    Ok(target)
}

/// Like [`unpack_files`], but remembers the directory in `known`.
pub(super) fn unpack_once(
    known: &'static OnceLock<PathBuf>,
    kind: &str,
    files: &[(&str, &str)],
) -> io::Result<&'static Path> {
    match known.get() {
        Some(dir) => Ok(dir),
        None => unpack_files(kind, files).map(|dir| known.get_or_init(|| dir).as_path()),
    }
}

/// Returns a file name that identifies `bytes`.
pub(super) fn digest(bytes: &[u8]) -> String {
    format!("{:016x}", hash_bytes(bytes))
}

pub(super) fn write_atomically(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let parent = path.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(parent)?;
    let file = tempfile::NamedTempFile::new_in(parent)?;
    fs::write(&file, bytes)?;
    file.persist(path).map(drop).map_err(|error| error.error)
}
