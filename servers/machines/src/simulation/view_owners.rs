//! Decides which nodes own their files in the private view, and so lose them with their power.
//!
//! A file that two machines use lies on neither one's disk. Its node then loses nothing in the
//! view, because its other files, such as a database's journal, may have to match that one.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use squall_collections::SortedSet;
use squall_kernel::Frame;

use super::engine::Engine;
use super::live::{Reply, Request};
use super::{Simulation, State};
use crate::PowerLoss;

/// Each machine has a range of this many inode numbers in the view. Restored files have the next.
const VIEW_INODES: u64 = 1 << 32;

/// One machine's use of the view.
#[derive(Default)]
pub(super) struct ViewUse {
    /// The paths that it has opened or changed. For the guest, only those since the load began.
    used: SortedSet<PathBuf>,
    /// The files that it has changed since the load began.
    changed: SortedSet<PathBuf>,
    /// The [`Frame::FollowView`] for its next turn. It causes no turn by itself.
    pub(super) pending: Option<Frame>,
}

impl ViewUse {
    pub(super) fn add(&mut self, path: Vec<u8>, is_change: bool) {
        let path = PathBuf::from(OsString::from_vec(path));
        if is_change {
            self.changed.insert(path.clone());
        }
        self.used.insert(path);
    }
}

impl Simulation {
    /// Returns whether a node has changed files of its own in the view since the load began.
    #[must_use]
    pub fn has_own_view_files(&self) -> bool {
        let state = self.state.borrow();
        (0..state.machines.len() - 1).any(|node| state.owns_view_files(node))
    }
}

impl State {
    /// Makes the view durable, and follows its changes from now on. Only the layer has a view.
    pub(super) fn begin_following_view(&mut self) {
        if !matches!(self.engine, Engine::Layer(_)) {
            return;
        }
        let guest = self.machines.len() - 1;
        self.machines[guest].view.used.clear();
        for (index, machine) in self.machines.iter_mut().enumerate() {
            let can_lose_power = self.environment.view_loses_power && index != guest;
            machine.view.changed.clear();
            machine.view.pending = Some(Frame::FollowView { can_lose_power });
        }
    }

    fn owns_view_files(&self, node: usize) -> bool {
        let is_shared = |file: &PathBuf| {
            let mut others = self.machines.iter().enumerate().filter(|(index, _)| *index != node);
            others.any(|(_, other)| file.ancestors().any(|path| other.view.used.contains(path)))
        };
        let changed = &self.machines[node].view.changed;
        !changed.is_empty() && !changed.iter().any(is_shared)
    }

    /// Discards the unsynced changes of a node that has been killed, and describes them. Returns
    /// `None` if it has no files of its own in the view.
    pub(super) fn roll_back_view(&mut self, node: usize, loss: PowerLoss) -> Option<Vec<String>> {
        if !self.environment.view_loses_power || !matches!(self.engine, Engine::Layer(_)) {
            return None;
        }
        let loss = self.owns_view_files(node).then_some(loss);
        let reply = self.execute(node, Request::RollBackView(loss))?;
        let Reply::ViewRolledBack { new_files, losses } = reply else { return None };
        self.machines[node].view.pending = Some(Frame::FollowView { can_lose_power: true });

        // A new real inode may be one that a machine knows from a deleted file.
        let first_inode = (self.machines.len() as u64 + 1) * VIEW_INODES;
        let modified = self.machines[node].wall_offset.saturating_add(self.now * 1_000_000);
        for path in new_files {
            self.restored_files += 1;
            let inode = first_inode + self.restored_files;
            let path = path.into_os_string().into_vec();
            for machine in &mut self.machines {
                machine.view_changes.insert(path.clone(), (inode, modified));
            }
        }
        loss.map(|_| losses)
    }
}
