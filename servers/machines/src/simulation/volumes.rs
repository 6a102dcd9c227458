//! The real directories behind a simulated container's volumes and its writable layer.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use squall_collections::SortedSet;
use squall_kernel::{Config, DiskEvent, Frame, INITIAL_INODES, WHITEOUTS_DIR};
use squall_node::hash_bytes;

use super::changed_files::VIEW_DIR;
use crate::compose::memory_dir;

/// Returns the directory with a machine's tmpfs mounts, if it is a container.
pub(super) fn tmpfs_dir(root: &Path, config: &Config) -> Option<PathBuf> {
    config.container.as_ref().map(|_| root.join(VIEW_DIR).join(memory_dir(config.index as usize)))
}

/// Returns a machine's writable layer, if it is a container.
pub(super) fn layer_dir(root: &Path, config: &Config) -> Option<PathBuf> {
    let container = config.container.as_ref()?;
    Some(root.join(VIEW_DIR).join(OsStr::from_bytes(&container.upper_dir)))
}

/// Removes a writable layer, and returns the paths that its regular files had in the container.
pub(super) fn discard_layer(layer: &Path) -> io::Result<Vec<PathBuf>> {
    // A layer is created at the first change.
    if !layer.exists() {
        return Ok(Vec::new());
    }

    let mut files = SortedSet::new();
    let mut pending = vec![PathBuf::new()];
    while let Some(directory) = pending.pop() {
        for entry in layer.join(&directory).read_dir().into_iter().flatten().flatten() {
            let path = directory.join(entry.file_name());
            let kind = entry.file_type()?;
            if kind.is_dir() && entry.file_name() != WHITEOUTS_DIR {
                pending.push(path);
            } else if kind.is_file() {
                files.insert(Path::new("/").join(path));
            }
        }
    }

    squall_world::remove_tree(layer)?;
    Ok(Vec::from_iter(files))
}

/// Derives an inode number from a path, so that an unrelated new file does not change a run.
fn assign_inode(path: &[u8], used: &mut SortedSet<u64>) -> u64 {
    let count = INITIAL_INODES.end - INITIAL_INODES.start;
    let mut offset = hash_bytes(path) % count;
    while !used.insert(offset) {
        offset = (offset + 1) % count;
    }
    INITIAL_INODES.start + offset
}

/// Fills a container's disks, and describes each new file to `report`. Returns the frames that give
/// those files their numbers and times.
pub(super) fn fill_disks(
    data_dir: &Path,
    config: &Config,
    report: &mut dyn FnMut(DiskEvent),
) -> io::Result<Vec<Frame>> {
    let to_path = |bytes: &[u8]| PathBuf::from(OsStr::from_bytes(bytes));
    let mut pending = Vec::new();
    for volume in config.container.iter().flat_map(|container| &container.volumes) {
        if let Some(contents) = &volume.disk_contents {
            pending.push((to_path(contents), to_path(&volume.location)));
        }
    }

    let keeps_times = config.container.is_some();
    let mut used = SortedSet::new();
    let mut frames = Vec::new();
    while let Some((original, name)) = pending.pop() {
        let metadata = original.symlink_metadata()?;
        let copy = data_dir.join(&name);
        let path = name.as_os_str().as_bytes().to_vec();
        let create =
            |target| DiskEvent::Create { path: path.clone(), mode: metadata.mode(), target };

        if metadata.is_dir() {
            fs::create_dir(&copy)?;
            fs::set_permissions(&copy, Permissions::from_mode(metadata.mode() | 0o700))?;
            report(create(Vec::new()));

            // The order of creation decides which changes a power loss keeps.
            let entries = original.read_dir()?.map(|it| it.map(|it| it.file_name().into()));
            let entries = entries.collect::<io::Result<SortedSet<PathBuf>>>()?;
            pending.extend(entries.iter().map(|it| (original.join(it), name.join(it))));
        } else if metadata.is_symlink() {
            let target = original.read_link()?;
            symlink(&target, &copy)?;
            report(create(target.into_os_string().into_vec()));
        } else if metadata.is_file() {
            fs::copy(&original, &copy)?;
            report(create(fs::read(&copy)?));
        } else {
            continue;
        }

        // A directory's real time changes with every temporary file of an editor.
        if keeps_times {
            let seconds = if metadata.is_dir() { 0 } else { metadata.mtime() };
            let modified = u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000_000_000);
            let modified = modified.min(config.start_time.unwrap_or(u64::MAX));
            let inode = assign_inode(&path, &mut used);
            report(DiskEvent::Number { path, inode });
            report(DiskEvent::Touch { inode, modified });
            let real = copy.symlink_metadata()?.ino();
            frames.push(Frame::RestoreInode { real, inode, modified });
        }
    }
    Ok(frames)
}
