//! The data directory of a member that is not running, for backups and restores.

use std::path::Path;

use squall_disk::{DirectoryLock, FileDevice, Store};
use squall_node::{Disk, DiskError};

use crate::directory::{
    GROUP_CELL, IDENTITY_CELL, LEGACY_SYSTEM, ORIGIN_CELL, SYSTEM_CELL, check_fence, identity_text,
    lock_directory, read_first_u64,
};
use crate::member_list::{MemberList, MembershipState};
use crate::options::ServeError;

/// A locked data directory.
#[derive(Debug)]
pub struct StoppedMember {
    store: Store<FileDevice>,
    _lock: DirectoryLock,
    /// The system that the data belongs to.
    pub system: String,
    /// The member's position in the member list.
    pub me: usize,
    /// Whether the member knows that it was removed from its cluster, or was being removed.
    pub has_left: bool,
}

impl StoppedMember {
    /// Opens an existing directory.
    ///
    /// # Errors
    /// Fails if the member is running, or if this is not a member's directory.
    pub fn open(data: &Path) -> Result<Self, ServeError> {
        let foreign = || {
            let path = data.display();
            ServeError::Foreign(format!("{path} is not the data directory of one member"))
        };
        if !data.exists() {
            return Err(ServeError::Foreign(format!("{} does not exist", data.display())));
        }
        if !data.join("LOCK").is_file() {
            return Err(foreign());
        }
        check_fence(data)?;
        let (_lock, mut store) = (lock_directory(data)?, Store::new(FileDevice::open(data)?));
        let mut text = |cell| -> Result<_, DiskError> {
            Ok(store.get(cell)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
        };
        let (owner, system) = (text(IDENTITY_CELL)?.ok_or_else(foreign)?, text(SYSTEM_CELL)?);
        let (name, names) = owner.split_once(" of ").ok_or_else(foreign)?;
        let list = MemberList::load(data)?;
        let me = match &list {
            Some(list) => list.position(name),
            None => names.replace(" and ", ",").split(',').position(|it| it == name),
        };
        let system = system.unwrap_or_else(|| LEGACY_SYSTEM.to_owned());
        let me = me.ok_or_else(foreign)?;
        let has_left =
            list.is_some_and(|list| list.members[me].standing != MembershipState::Active);
        Ok(Self { store, _lock, system, me, has_left })
    }

    /// Creates the directory of founder `me` of a new cluster. The founders accept each other only
    /// if they have the same `origin`, which identifies the backup.
    ///
    /// # Errors
    /// Fails if the directory cannot be written.
    pub fn create(
        data: &Path,
        system: &str,
        (names, me): (&[String], usize),
        origin: u64,
    ) -> Result<Self, ServeError> {
        let (_lock, mut store) = (lock_directory(data)?, Store::new(FileDevice::open(data)?));
        store.put(SYSTEM_CELL, system.as_bytes())?;
        store.put(IDENTITY_CELL, identity_text(&names[me], names, names.len()).as_bytes())?;
        store.put(ORIGIN_CELL, &origin.to_le_bytes())?;
        Ok(Self { store, _lock, system: system.to_owned(), me, has_left: false })
    }

    /// Returns the ID of the member's cluster, or 0 if it has never belonged to one.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn cluster_id(&mut self) -> Result<u64, DiskError> {
        read_first_u64(&mut self.store, GROUP_CELL)
    }

    /// Returns the member's files.
    pub fn disk(&mut self) -> &mut dyn Disk {
        &mut self.store
    }

    /// Makes all writes durable. Until then, they are held in memory.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn sync(&mut self) -> Result<(), DiskError> {
        self.store.sync()?;
        self.store.persist_durability_marks()?;
        self.store.sync()
    }
}
