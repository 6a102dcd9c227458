//! Passes the record locks on shared files between the machines; see the kernel's `peer_locks.rs`.

use squall_kernel::{Frame, SharedLock};

use super::State;

/// A machine's part in the locks on shared files.
#[derive(Default)]
pub(super) struct Locks {
    held: Vec<SharedLock>,
    /// Whether another machine's locks have changed since its last turn. That alone causes no turn.
    is_outdated: bool,
}

impl State {
    pub(super) fn share_locks(&mut self, holder: usize, locks: Vec<SharedLock>) {
        self.machines[holder].locks.held = locks;
        for machine in self.view_peers(holder) {
            machine.locks.is_outdated = true;
        }
    }

    /// Adds the other machines' locks to the turn that a machine is about to get, if they are new.
    pub(super) fn refresh_locks(&mut self, index: usize) {
        if std::mem::take(&mut self.machines[index].locks.is_outdated) {
            let locks = self.view_peers(index).flat_map(|peer| peer.locks.held.clone()).collect();
            self.machines[index].inbox.push(Frame::SharedLocks { locks });
        }
    }
}
