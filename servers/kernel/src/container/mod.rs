//! The differences of a machine that runs a container's image.
//!
//! It has its own upper tree, its disks are volumes at any path, and its processes can be root.
//! Of this computer's files, it sees only its mounts and a few devices.
//! Its process IDs are in `processes/namespace.rs`, and its name server in `net/name_server.rs`.

pub(crate) mod users;

use alloc::vec::Vec;

use crate::abi::{AT_FDCWD, ENOENT, S_IFMT, S_IFREG};
use crate::calls::{Caller, Outcome, fail, unsupported};
use crate::disk::paths::{LastLink, below};
use crate::kernel::Kernel;
use crate::{Args, DATA_DIR, Volume};

/// The real devices that a container has.
const DEVICES: [&[u8]; 5] = [b"full", b"null", b"random", b"urandom", b"zero"];
const EXECUTE_BITS: u32 = 0o111;

impl Kernel {
    /// Returns whether the machine runs a container's image.
    #[must_use]
    pub const fn is_container(&self) -> bool {
        self.config.container.is_some()
    }

    /// Returns the volume that holds a path, and the rest of that path.
    pub(crate) fn find_volume<'p>(&self, path: &'p [u8]) -> Option<(&Volume, &'p [u8])> {
        let mut volumes = self.config.container.as_ref()?.volumes.iter();
        volumes.find_map(|volume| Some((volume, below(path, &volume.target)?)))
    }

    /// Returns the rest of a path that lies on one of the machine's disks.
    pub(crate) fn path_on_disk<'p>(&self, path: &'p [u8]) -> Option<&'p [u8]> {
        match self.find_volume(path) {
            Some((volume, rest)) => volume.disk_contents.as_ref().map(|_| rest),
            None => below(path, DATA_DIR.as_bytes()),
        }
    }

    pub(crate) fn is_in_shared_volume(&self, path: &[u8]) -> bool {
        self.find_volume(path).is_some_and(|(volume, _)| volume.is_shared)
    }

    pub(crate) fn is_read_only(&self, path: &[u8]) -> bool {
        self.find_volume(path).is_some_and(|(volume, _)| volume.is_read_only)
    }

    pub(crate) fn is_hidden_device(&self, path: &[u8]) -> bool {
        self.is_container() && path.strip_prefix(b"/dev/").is_some_and(|it| !DEVICES.contains(&it))
    }

    /// Returns the names in a directory that are mount points, or lead to one.
    pub(crate) fn mount_points_in(&self, directory: &[u8]) -> Vec<Vec<u8>> {
        let Some(container) = &self.config.container else { return Vec::new() };
        let rests = container.volumes.iter().filter_map(|it| below(&it.target, directory));
        rests.filter_map(|rest| Some(rest.split(|byte| *byte == b'/').nth(1)?.to_vec())).collect()
    }
}

impl Caller<'_> {
    /// Some entry points drop their privileges with `chroot --userspec=USER /`.
    pub(crate) fn chroot(&mut self, [path, ..]: Args) -> Outcome {
        let path = self.load_path(AT_FDCWD, path, LastLink::Follow)?;
        if path.absolute.is_empty() { Ok(0) } else { unsupported("changed its root directory") }
    }

    /// Finds a command's program in `PATH`, because an image need not have a shell.
    pub(crate) fn search_path(&mut self, name: Vec<u8>, env: &[Vec<u8>]) -> Outcome<Vec<u8>> {
        if !self.kernel.is_container() || name.contains(&b'/') {
            return Ok(name);
        }

        let directories = env.iter().find_map(|entry| entry.strip_prefix(b"PATH="));
        for directory in directories.unwrap_or_default().split(|byte| *byte == b':') {
            let candidate = [directory, b"/", &name].concat();
            if let Ok(path) = self.resolve(AT_FDCWD, &candidate, LastLink::Follow)
                && let Ok(stat) = self.stat_path(&path)
                && stat.mode & S_IFMT == S_IFREG
                && stat.mode & EXECUTE_BITS != 0
            {
                return Ok(candidate);
            }
        }
        fail(ENOENT)
    }
}
