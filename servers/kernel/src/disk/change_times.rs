//! The change times of files, `st_ctime`.
//!
//! A write sets both that time and the modification time, so a file has an entry only while its
//! last change was to its mode, owner, times or names.

use super::Disk;
use super::paths::Path;
use super::view::Area;
use crate::kernel::Kernel;

/// Deleted files keep their entries, so those of the oldest files are dropped at this limit.
const ENTRIES_MAX: usize = 65_536;

impl Disk {
    pub(crate) fn set_change_time(&mut self, number: u64, changed: u64) {
        if self.change_times.len() >= ENTRIES_MAX {
            self.change_times.pop_first();
        }
        self.change_times.insert(number, changed);
    }
}

impl Kernel {
    /// Advances the change time of a file, given the inode number that programs see.
    pub(super) fn mark_number_changed(&mut self, number: u64) {
        self.disk.set_change_time(number, self.clock.wall());
    }

    /// Advances the change time of a private file.
    pub(super) fn mark_changed(&mut self, area: Area, real_inode: u64) {
        if area.is_private() {
            let number = self.inode(real_inode, area).number;
            self.mark_number_changed(number);
        }
    }

    /// Advances the change time of a file that has gained or lost a name.
    pub(super) fn mark_relinked(&mut self, path: &Path) {
        if let Some(stat) = path.entry.stat {
            self.mark_changed(path.entry.area, stat.inode);
        }
    }
}
