//! The run's private view of the files: a copy-on-write layer over the real ones.
//!
//! The real files are the *lower* tree, which no program changes. The *upper* tree is a directory
//! of the run. An entry there hides the lower one with the same path, and a file is *copied up*
//! before its first change, so that the real kernel can make the change and decide its errors.
//!
//! A directory that was copied up is *merged*: it has the symbolic link [`LOWER_LINK`], which names
//! the lower directory whose entries show through, and which moves with it when it is renamed. A
//! *whiteout* in its subdirectory [`WHITEOUTS_DIR`] hides a lower entry that was removed.
//!
//! All of that state is in the upper tree, so a run's machines share it, and a snapshot includes
//! it.
//!
//! # Invariants
//!
//! - The real kernel never follows a symbolic link in a program's path; `paths.rs` does.
//! - [`Entry::real`] names a lower file only if that file is visible. Such an entry is never passed
//!   to a call that changes it, unless [`Config::is_copy_on_write`](crate::Config) is off.
//! - The parents of an upper entry are upper entries.

mod copy_up;
mod durability;
mod listing;
mod quota;
mod sharing;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub(super) use self::copy_up::Contents;
use self::durability::Durability;
pub(crate) use self::quota::PRIVATE_FILES_MAX;
use self::quota::Quota;
use self::sharing::Changes;
use super::paths::{below, parent_of};
use crate::abi::{AT_FDCWD, AT_SYMLINK_NOFOLLOW, ENOENT, S_IFDIR, S_IFLNK, S_IFMT, S_IFSOCK};
use crate::calls::{Caller, Outcome, Stop, require};
use crate::kernel::Kernel;
use crate::memory::c_string;
use crate::{DATA_DIR, Mount, Stat};

/// The upper tree, within [`Config::temp_dir`](crate::Config).
pub const UPPER_DIR: &str = "upper";
/// The link from a merged directory to the lower one. Its target has a final slash.
pub const LOWER_LINK: &str = ".squall-view-lower";
/// The subdirectory of a merged directory that has an empty file for each removed lower entry.
pub const WHITEOUTS_DIR: &str = ".squall-view-whiteouts";
/// The directories whose new entries are temporary.
pub const TEMP_DIRS: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
/// The path of a directory that has been removed, but is still in use. It can never be found.
pub(super) const REMOVED_DIR: &[u8] = b"/.squall-view-removed";
/// Programs can neither see nor create names that start with this.
const RESERVED_PREFIX: &[u8] = b".squall-view-";
/// The JVM's directories in `/tmp`, which it searches for the files of other processes.
const JVM_PREFIX: &[u8] = b"hsperfdata_";
/// The cache is emptied when it has this many entries.
const CACHED_MAX: usize = 8_192;

/// The part of the view that holds an entry. A missing entry has the area of its directory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Area {
    /// `/proc`, `/sys`, devices, and the other files of `system_files.rs`.
    System,
    /// A real file that the run has not changed.
    Lower,
    /// A directory that was copied up.
    Merged,
    /// Any other file that the run has created or changed.
    Upper,
    /// A new entry of [`TEMP_DIRS`], or a file below one.
    Temp,
    /// The machine's data directory, which is not part of the upper tree.
    Data,
}

/// The result of looking up one name.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(super) area: Area,
    /// The real path, without a final zero byte. A missing entry has one that does not exist.
    pub(super) real: Vec<u8>,
    /// The real attributes, or `None` if the entry is missing.
    pub(super) stat: Option<Stat>,
    /// Its path in the lower tree, if it is lower or merged.
    pub(super) lower: Option<Vec<u8>>,
    /// The target of a symbolic link.
    pub(super) target: Vec<u8>,
    /// The length of the real data directory, with which `real` starts in [`Area::Data`].
    pub(super) data_dir_length: usize,
}

#[derive(Default)]
pub(crate) struct View {
    /// The directories and symbolic links that have been looked up, by their paths.
    cache: BTreeMap<Vec<u8>, Arc<Entry>>,
    /// The paths at which this machine has bound Unix sockets that other machines must not see.
    socket_paths: Vec<Vec<u8>>,
    changes: Changes,
    durability: Durability,
    quota: Quota,
}

impl Area {
    /// Returns whether the run owns the real file, whose number and times come from the model.
    pub(super) const fn is_private(self) -> bool {
        !matches!(self, Self::System | Self::Lower)
    }
}

impl Entry {
    pub(super) const fn missing(area: Area, real: Vec<u8>) -> Self {
        Self { area, real, stat: None, lower: None, target: Vec::new(), data_dir_length: 0 }
    }

    /// Returns its type as in `st_mode`, or 0 if it is missing.
    pub(super) fn kind(&self) -> u32 {
        self.stat.map_or(0, |stat| stat.mode & S_IFMT)
    }
}

impl View {
    pub(super) fn cached(&self, path: &[u8]) -> Option<Arc<Entry>> {
        self.cache.get(path).cloned()
    }

    /// Must be called whenever a directory or a symbolic link has changed.
    pub(crate) fn clear_cache(&mut self) {
        self.cache.clear();
    }
}

pub(super) fn child(directory: &[u8], name: &[u8]) -> Vec<u8> {
    [directory, b"/", name].concat()
}

fn is_temp_dir(path: &[u8]) -> bool {
    TEMP_DIRS.iter().any(|dir| dir.as_bytes() == path)
}

impl Kernel {
    /// Returns whether calls on files in an area take no time; see [`Caller::is_free`].
    pub(crate) const fn is_free(&self, area: Area) -> bool {
        match area {
            Area::System | Area::Lower | Area::Merged => true,
            Area::Upper | Area::Temp | Area::Data => false,
        }
    }

    pub(super) fn upper_path(&self, path: &[u8]) -> Vec<u8> {
        let (tree, rest) = match (self.find_volume(path), &self.config.container) {
            (Some((volume, rest)), _) => (&volume.location[..], rest),
            (None, Some(container)) => (&container.upper_dir[..], path),
            (None, None) => (UPPER_DIR.as_bytes(), path),
        };
        [&self.config.temp_dir, &b"/"[..], tree, rest].concat()
    }

    /// Returns the real location of a path in the lower tree.
    pub(super) fn lower_path(&self, path: &[u8]) -> Vec<u8> {
        let inside = |mount: &Mount| Some([&mount.source, below(path, &mount.target)?].concat());
        if let Some(real) = self.config.mounts.iter().find_map(inside) {
            return real;
        }

        if let Some((container, rest)) = self.config.container.as_ref().zip(below(path, b"/dev"))
            && (rest.is_empty() || self.is_hidden_device(path))
        {
            return [&container.empty_dir, rest].concat();
        }

        // Devices are those of the computer, whatever the root.
        let root: &[u8] = if below(path, b"/dev").is_some() { b"" } else { &self.config.root };
        if root.is_empty() && path.is_empty() { b"/".to_vec() } else { [root, path].concat() }
    }

    /// Returns the path under which programs see a real one that may lie in a mount.
    pub(crate) fn mounted_path(&self, real: Vec<u8>) -> Vec<u8> {
        if self.is_container() {
            return real;
        }
        let inside = |mount: &Mount| Some([&mount.target, below(&real, &mount.source)?].concat());
        self.config.mounts.iter().find_map(inside).unwrap_or(real)
    }

    fn is_above_mount(&self, path: &[u8]) -> bool {
        let is_below = |mount: &Mount| below(&mount.target, path).is_some_and(|it| !it.is_empty());
        self.config.mounts.iter().any(is_below) || !self.mount_points_in(path).is_empty()
    }

    fn socket_location(&self, path: &[u8]) -> Option<Vec<u8>> {
        let number = self.disk.view.socket_paths.iter().position(|it| it == path)?;
        let name = format!("socket-{}-{number}", self.config.index);
        Some(child(&self.config.temp_dir, name.as_bytes()))
    }

    /// Hides the path of a new socket from the other machines. Many servers put a control socket in
    /// the home directory or in `/run`, where the nodes of a cluster would collide.
    pub(super) fn privatize_socket(&mut self, path: &[u8]) -> Entry {
        self.disk.view.socket_paths.push(path.to_vec());
        Entry::missing(Area::Temp, self.socket_location(path).unwrap_or_default())
    }
}

impl Caller<'_> {
    /// Returns the entry of the root directory.
    pub(super) fn look_up_root(&mut self) -> Outcome<Arc<Entry>> {
        if let Some(root) = self.kernel.disk.view.cached(b"") {
            return Ok(root);
        }
        let mut root = self.read_entry(Area::Upper, self.kernel.upper_path(b""))?;
        if root.stat.is_none() {
            root = self.look_up_lower(Vec::new())?.ok_or(ENOENT)?;
        }
        Ok(self.remember(b"", root))
    }

    /// Looks up the last name of `path` in its directory `parent`. It does not follow a link.
    pub(super) fn look_up(&mut self, parent: &Entry, path: &[u8]) -> Outcome<Arc<Entry>> {
        if let Some(entry) = self.kernel.disk.view.cached(path) {
            return Ok(entry);
        }
        let name = &path[parent_of(path).len() + 1..];
        require(!name.starts_with(RESERVED_PREFIX), ENOENT)?;

        let entry = if path == DATA_DIR.as_bytes() {
            self.read_entry(Area::Data, self.kernel.config.data_dir.clone())?
        } else if let Some(root) = self.look_up_volume(path)? {
            root
        } else if let Some(real) = self.kernel.socket_location(path) {
            self.read_entry(Area::Temp, real)?
        } else if parent.lower.is_none() {
            self.read_entry(parent.area, child(&parent.real, name))?
        } else {
            self.look_up_in_layers(parent, path, name)?
        };
        Ok(self.remember(path, entry))
    }

    /// Returns the root of the volume that is mounted at a path, if there is one.
    fn look_up_volume(&mut self, path: &[u8]) -> Outcome<Option<Entry>> {
        let Some((volume, [])) = self.kernel.find_volume(path) else { return Ok(None) };
        if volume.disk_contents.is_some() {
            let real = child(&self.kernel.config.data_dir, &volume.location);
            return self.read_entry(Area::Data, real).map(Some);
        }

        let upper = self.read_entry(Area::Upper, self.kernel.upper_path(path))?;
        if upper.stat.is_some() { Ok(Some(upper)) } else { self.look_up_lower(path.to_vec()) }
    }

    /// Looks up a name in a directory that is lower or merged.
    fn look_up_in_layers(&mut self, parent: &Entry, path: &[u8], name: &[u8]) -> Outcome<Entry> {
        let is_temporary = is_temp_dir(parent_of(path));
        let mut is_hidden = is_temporary && name.starts_with(JVM_PREFIX);

        if parent.area == Area::Merged {
            let area = if is_temporary { Area::Temp } else { Area::Upper };
            let upper = self.read_entry(area, child(&parent.real, name))?;
            if upper.stat.is_some() {
                return Ok(upper);
            }
            let whiteout = child(&child(&parent.real, WHITEOUTS_DIR.as_bytes()), name);
            is_hidden |= self.stat_location(&whiteout)?.is_some();
        }

        let lower = child(parent.lower.as_deref().unwrap_or_default(), name);
        if !is_hidden && let Some(entry) = self.look_up_lower(lower)? {
            return Ok(entry);
        }
        let area = if is_temporary { Area::Temp } else { Area::Lower };
        Ok(Entry::missing(area, self.kernel.upper_path(path)))
    }

    /// Returns the entry at a path of the lower tree. The sockets of real programs are hidden.
    fn look_up_lower(&mut self, lower: Vec<u8>) -> Outcome<Option<Entry>> {
        let mut entry = self.read_entry(Area::Lower, self.kernel.lower_path(&lower))?;

        // The directories above a mount need not exist on this computer.
        if entry.kind() != S_IFDIR && self.kernel.is_above_mount(&lower) {
            let container = self.kernel.config.container.as_ref();
            let stand_in = container.map_or(&b"/"[..], |container| &container.empty_dir);
            entry = self.read_entry(Area::Lower, stand_in.to_vec())?;
        }
        if matches!(entry.kind(), 0 | S_IFSOCK) {
            return Ok(None);
        }
        if entry.kind() == S_IFLNK {
            entry.target = self.kernel.mounted_path(entry.target);
        }
        entry.lower = Some(lower);
        Ok(Some(entry))
    }

    /// Reads the entry at a real path.
    fn read_entry(&mut self, area: Area, real: Vec<u8>) -> Outcome<Entry> {
        let stat = self.stat_location(&real)?;
        let data_dir_length = self.kernel.config.data_dir.len();
        let mut entry = Entry { stat, data_dir_length, ..Entry::missing(area, real) };

        if entry.kind() == S_IFLNK {
            entry.target = self.read_real_link(AT_FDCWD, &entry.real)?;
        } else if entry.kind() == S_IFDIR && matches!(area, Area::Upper | Area::Temp) {
            entry.lower =
                self.read_lower_link(AT_FDCWD, &child(&entry.real, LOWER_LINK.as_bytes()));
            if entry.lower.is_some() {
                entry.area = Area::Merged;
            }
        }
        Ok(entry)
    }

    fn read_lower_link(&mut self, dir: u64, link: &[u8]) -> Option<Vec<u8>> {
        let mut target = self.read_real_link(dir, link).ok()?;
        target.pop();
        Some(target)
    }

    /// Returns the attributes at a real path, without following a link, or `None` if it is missing.
    fn stat_location(&mut self, real: &[u8]) -> Outcome<Option<Stat>> {
        match self.stat_real(AT_FDCWD, &c_string(real), AT_SYMLINK_NOFOLLOW) {
            Err(Stop::Error(ENOENT)) => Ok(None),
            result => result.map(Some),
        }
    }

    fn remember(&mut self, path: &[u8], entry: Entry) -> Arc<Entry> {
        let entry = Arc::new(entry);
        if matches!(entry.kind(), S_IFDIR | S_IFLNK) {
            let cache = &mut self.kernel.disk.view.cache;
            if cache.len() >= CACHED_MAX {
                cache.clear();
            }
            cache.insert(path.to_vec(), Arc::clone(&entry));
        }
        entry
    }
}
