//! Snapshot backups of any system. A restore writes the data directories of a new cluster.

mod file;
mod restore;
mod save;
mod survivors;

pub use self::file::is_snapshot;
pub use self::restore::restore;
pub use self::save::save;
pub use self::survivors::{save_stopped, save_survivors};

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
