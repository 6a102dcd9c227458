//! The model's part of a snapshot. The loader copies the model as plain memory, so only its
//! references to real files need attention.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::InodeKey;
use super::paths::below;
use crate::descriptors::Object;
use crate::kernel::Kernel;
use crate::processes::futex::FutexKey;
use crate::processes::mappings::Backing;
use crate::scheduler::Wait;
use crate::{CopiedFile, Relocation};

impl Relocation {
    /// Returns the new location of a real path, if it has moved.
    #[must_use]
    pub fn new_path(&self, old: &[u8]) -> Option<Vec<u8>> {
        self.directories.iter().find_map(|it| Some([&it.target, below(old, &it.source)?].concat()))
    }
}

impl Kernel {
    /// Returns the real descriptors, each with its last `flock` operation, or 0.
    #[must_use]
    pub fn real_descriptors(&self) -> Vec<(u64, u64)> {
        let files = self.files.open.values().filter_map(|file| match &file.object {
            Object::Real(real) => Some((real.fd, real.flock)),
            _ => None,
        });
        files.collect()
    }

    /// Makes a restored model refer to the copies of its files.
    pub fn relocate(&mut self, relocation: &Relocation) {
        let mounts = self.config.mounts.iter_mut().map(|mount| &mut mount.source);
        for path in mounts.chain([&mut self.config.data_dir, &mut self.config.temp_dir]) {
            if let Some(new) = relocation.new_path(path) {
                *path = new;
            }
        }
        self.disk.view.clear_cache();
        let copies: BTreeMap<u64, &CopiedFile> =
            relocation.files.iter().map(|file| (file.old_inode, file)).collect();
        let new_inode = |old: u64| copies.get(&old).map(|copy| copy.inode);
        // The numbers of deleted files are dropped, because a copy may have been given one.
        let inodes = core::mem::take(&mut self.disk.inodes).into_iter();
        self.disk.inodes = inodes.filter_map(|(old, it)| Some((new_inode(old)?, it))).collect();
        for file in self.files.open.values_mut() {
            let Object::Real(real) = &mut file.object else { continue };
            if real.is_private() {
                real.inode = new_inode(real.inode).unwrap_or(0);
            }
        }
        for key in self.inode_keys() {
            if let Some(copy) = copies.get(&key[1]).filter(|copy| copy.old_device == key[0]) {
                *key = [copy.device, copy.inode];
            }
        }
    }

    /// Moves the locks, watches and named pipes of a file to its copy.
    pub(super) fn replace_inode_key(&mut self, old: InodeKey, new: InodeKey) {
        for key in self.inode_keys().filter(|key| **key == old) {
            *key = new;
        }
    }

    fn inode_keys(&mut self) -> impl Iterator<Item = &mut InodeKey> {
        let fifo_ends = self.files.open.values_mut().filter_map(|file| match &mut file.object {
            Object::Fifo(end) => Some(&mut end.inode),
            _ => None,
        });
        let futexes = self.threads.values_mut().filter_map(|thread| match &mut thread.wait {
            Wait::Futex { key: FutexKey::Shared { backing, .. }, .. } => Some(backing),
            _ => None,
        });
        let mappings = self.processes.values_mut().flat_map(|process| &mut process.mappings);
        let mapped = mappings.map(|it| &mut it.backing).chain(futexes).filter_map(|it| match it {
            Backing::File(key) => Some(key),
            Backing::Anonymous(..) => None,
        });
        mapped
            .chain(fifo_ends)
            .chain(self.disk.fifos.iter_mut().map(|fifo| &mut fifo.inode))
            .chain(self.disk.locks.iter_mut().map(|lock| &mut lock.inode))
            .chain(self.disk.watches.iter_mut().map(|watch| &mut watch.inode))
    }
}
