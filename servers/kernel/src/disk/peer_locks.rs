//! Extends record locks to the machines that share a view.
//!
//! Only one machine runs at a time. It reports its locks at the end of each turn that has changed
//! them, and squall passes them on before another machine's next turn. So every machine tests
//! against the current locks of all the others.
//!
//! Real inode numbers change when a snapshot is restored, so a shared lock names its file by the
//! number that programs see.

use alloc::vec::Vec;

use super::InodeKey;
use super::locks::Lock;
use super::view::Area;
use crate::calls::Caller;
use crate::descriptors::Object;
use crate::kernel::Kernel;
use crate::{Frame, SharedLock};

#[derive(Default)]
pub(super) struct PeerLocks {
    /// This machine's locks, as it has last reported them.
    reported: Vec<SharedLock>,
    /// The locks of the other machines.
    received: Vec<SharedLock>,
}

impl SharedLock {
    fn conflicts_with(&self, other: &Self) -> bool {
        self.inode == other.inode
            && self.start.max(other.start) < self.end.min(other.end)
            && (self.is_exclusive || other.is_exclusive)
    }
}

impl Kernel {
    pub(crate) fn report_locks(&mut self) {
        let locks: Vec<_> = self.disk.locks.iter().filter_map(Lock::to_shared).collect();
        if locks != self.disk.peer_locks.reported {
            self.disk.peer_locks.reported.clone_from(&locks);
            self.observations.push(Frame::SharedLocks { locks });
        }
    }

    pub(crate) fn receive_locks(&mut self, locks: Vec<SharedLock>) {
        self.disk.peer_locks.received = locks;
    }

    /// Returns the first lock of another machine that conflicts with a request.
    pub(super) fn find_peer_conflict(&self, request: &Lock) -> Option<SharedLock> {
        let request = request.to_shared()?;
        let held = self.disk.peer_locks.received.iter();
        held.filter(|lock| lock.conflicts_with(&request)).min_by_key(|lock| lock.start).cloned()
    }

    /// Moves this machine's locks on a lower file to the copy that another machine has made.
    pub(super) fn move_locks_to_copy(&mut self, number: u64, copy: InodeKey) {
        for lock in self.disk.locks.iter_mut().filter(|lock| lock.shared_inode == Some(number)) {
            lock.inode = copy;
        }
    }
}

impl Caller<'_> {
    /// Returns the inode number by which all machines know an open file, if they share it.
    pub(super) fn shared_inode(&mut self, fd: u64) -> Option<u64> {
        let id = self.lookup(fd).ok().filter(|_| self.kernel.config.shares_view)?;
        let Object::Real(file) = &self.kernel.file(id).object else { return None };
        let (area, real_inode) = (file.area, file.inode);
        match area {
            Area::System | Area::Data => None,
            Area::Lower => Some(real_inode),
            Area::Merged | Area::Upper | Area::Temp => {
                let path = file.path.clone();
                let inode = *self.kernel.inode(real_inode, area);

                // If another machine has renamed the file's directory, this one may have missed
                // its number, and have chosen another.
                if !inode.is_published {
                    self.kernel.publish_change(&path, area, real_inode);
                }
                Some(inode.number)
            }
        }
    }
}
