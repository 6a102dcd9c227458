//! Snapshot backups of any system. A restore writes the data directories of a new cluster.

mod file;
mod input;
mod output;
mod provenance;

mod save;
mod survivors;
mod verify;

mod marker;
mod restore;
mod staging;

use std::fs::File;
use std::io;
use std::path::Path;

pub use self::file::is_snapshot;
pub use self::input::BackupInput;
pub(crate) use self::marker::{check_restore_is_complete, is_marked};
pub use self::output::BackupOutput;
pub use self::provenance::Provenance;
pub use self::restore::{restore, restore_from};
pub use self::save::{save, save_to};
pub use self::survivors::save_survivors_to;
pub use self::verify::{SnapshotSummary, verify};
use crate::system::Descriptor;

impl Descriptor {
    fn group_count(&self) -> u16 {
        self.layout.map_or(1, |layout| layout.groups)
    }

    /// Returns the prefix of a group's file names.
    fn file_prefix(&self, group: u16) -> String {
        let is_nested = self.layout.is_some() || self.restore.is_some();
        if is_nested { format!("g{group}-") } else { String::new() }
    }
}

fn find_system<'d>(
    systems: &[&'d Descriptor],
    name: &str,
) -> Result<&'d Descriptor, crate::Failure> {
    let system = systems.iter().find(|system| system.name == name).copied();
    system.ok_or_else(|| crate::Failure::data(format!("this version has no system named {name:?}")))
}

/// Makes a directory's entries durable.
fn sync_directory(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}
