//! Keeps the machines of a run in agreement about the upper tree, which they share.
//!
//! They see each other's files through the real kernel. But each has its own cache, inode numbers
//! and times, so it reports its changes, and squall passes them on with the others' next turns.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::Area;
use crate::Frame;
use crate::abi::S_IFREG;
use crate::calls::Caller;
use crate::disk::Inode;
use crate::kernel::Kernel;

#[derive(Default)]
pub(super) struct Changes {
    /// The real inode number at each path that this machine has changed in the current turn.
    outgoing: BTreeMap<Vec<u8>, u64>,
    /// The changes of other machines that have yet to be applied.
    incoming: Vec<(Vec<u8>, Inode)>,
}

impl Kernel {
    /// Notes that the file at a path is new, or has new contents or attributes.
    pub(in crate::disk) fn publish_change(&mut self, path: &[u8], area: Area, real_inode: u64) {
        if self.is_shared(path) && area.is_private() && area != Area::Data {
            self.disk.view.changes.outgoing.insert(path.to_vec(), real_inode);
        }
    }

    pub(crate) fn report_view_changes(&mut self) {
        for (path, real_inode) in core::mem::take(&mut self.disk.view.changes.outgoing) {
            if let Some(inode) = self.disk.inodes.get_mut(&real_inode) {
                inode.is_published = true;
                let Inode { number, modified, .. } = *inode;
                self.observations.push(Frame::ViewChanged { path, inode: number, modified });
                if let Some(&changed) = self.disk.change_times.get(&number) {
                    self.observations.push(Frame::ChangeTime { inode: number, changed });
                }
            }
        }
    }

    pub(crate) fn receive_view_change(&mut self, path: Vec<u8>, number: u64, modified: u64) {
        if !self.is_container() || self.is_in_shared_volume(&path) {
            self.disk.change_times.remove(&number);
            let inode = Inode { is_published: true, ..Inode::new(number, modified) };
            self.disk.view.changes.incoming.push((path, inode));
        }
    }

    fn is_shared(&self, path: &[u8]) -> bool {
        self.config.shares_view || self.is_in_shared_volume(path)
    }
}

impl Caller<'_> {
    /// Applies the changes of other machines. It must be called before any thread continues.
    pub(crate) fn apply_view_changes(&mut self) {
        let incoming = core::mem::take(&mut self.kernel.disk.view.changes.incoming);
        for (path, inode) in incoming {
            let real = self.kernel.upper_path(&path);
            let entry = self.read_entry(Area::Upper, real).ok();

            // Every change to a name also changes its directory.
            if entry.as_ref().is_none_or(|entry| entry.kind() != S_IFREG) {
                self.kernel.disk.view.clear_cache();
            }
            let Some(entry) = entry else { continue };
            let Some(stat) = entry.stat else { continue };
            self.kernel.disk.inodes.insert(stat.inode, inode);
            self.kernel.move_locks_to_copy(inode.number, stat.key());

            // A file that cannot be opened any more keeps its old contents.
            self.redirect_open_files(inode.number, &entry).ok();
        }
    }
}
