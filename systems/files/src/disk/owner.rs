//! Binds the shards to their index. Garbage collection with another index, or with an older copy
//! of the right one, would delete them all.

use std::fs;
use std::path::Path;

use squall_cluster::Failure;
use squall_tcp::DataDirectory;

use super::{Disk, SHARDS_DIR, SUBDIRS, list_shards};

const OWNER_FILE: &str = "INDEX";

/// The cluster that the shards belong to, and a log index that its index has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DiskOwner {
    pub(crate) cluster: u64,
    pub(crate) applied: u64,
}

/// Returns whether a member has ever stored its index in this directory.
pub(crate) fn has_index(data: &Path) -> bool {
    DataDirectory(data).has_identity()
}

/// Fails if a directory has shards but no index, as after a partial copy.
pub(crate) fn check_index_exists(data: &Path) -> Result<(), Failure> {
    let root = data.join(SHARDS_DIR);
    let mut shards = (0..SUBDIRS).flat_map(|group| list_shards(&root, group));
    if has_index(data) || shards.next().is_none() {
        return Ok(());
    }
    Err(Failure::configuration(format!(
        "{} has shards but no index. Put the rest of the member's directory back. If it is lost, \
         and the other members are running, start this one with --recover",
        data.display()
    )))
}

impl Disk {
    /// Returns the recorded owner. Shards from an earlier version or a restore have none.
    pub(crate) fn owner(&self) -> Option<DiskOwner> {
        let text = fs::read_to_string(self.root.join(OWNER_FILE)).ok()?;
        let (cluster, applied) = text.strip_suffix('\n')?.split_once(' ')?;
        Some(DiskOwner { cluster: cluster.parse().ok()?, applied: applied.parse().ok()? })
    }

    /// Records the owner. An earlier record remains true, so this needs no sync and may fail.
    pub(crate) fn set_owner(&self, DiskOwner { cluster, applied }: DiskOwner) {
        let staged = self.root.join(format!(".{OWNER_FILE}"));
        let written = fs::write(&staged, format!("{cluster} {applied}\n"));
        written.and_then(|()| fs::rename(staged, self.root.join(OWNER_FILE))).ok();
    }
}
