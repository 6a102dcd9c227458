//! The data directory of a member that is not running, for backups and restores.

use std::path::Path;

use squall_disk::{DirectoryLock, FileDevice, ReadOnlyDevice, Store};
use squall_node::{Disk, DiskError};

use crate::directory::{
    GROUP_CELL, IDENTITY_CELL, LEGACY_SYSTEM, ORIGIN_CELL, RESTORE_MARKER, SYSTEM_CELL,
    check_fence, identity_text, lock_directory, lock_error, read_first_u64,
};
use crate::member_list::{MemberList, MembershipState};
use crate::options::ServeError;

/// A locked data directory.
#[derive(Debug)]
pub struct StoppedMember {
    files: Files,
    _lock: DirectoryLock,
    /// The system that the data belongs to.
    pub system: String,
    /// The member's position in the member list.
    pub me: usize,
    /// Whether the member knows that it was removed from its cluster, or was being removed.
    pub has_left: bool,
}

#[derive(Debug)]
enum Files {
    Writable(Box<Store<FileDevice>>),
    ReadOnly(Box<Store<ReadOnlyDevice>>),
}

impl Files {
    fn disk(&mut self) -> &mut dyn Disk {
        match self {
            Self::Writable(store) => &mut **store,
            Self::ReadOnly(store) => &mut **store,
        }
    }
}

fn foreign_directory_error(data: &Path) -> ServeError {
    ServeError::Foreign(format!("{} is not the data directory of one member", data.display()))
}

fn check_directory(data: &Path) -> Result<(), ServeError> {
    if !data.exists() {
        return Err(ServeError::Foreign(format!("{} does not exist", data.display())));
    }
    check_fence(data)?;
    if data.join("LOCK").is_file() { Ok(()) } else { Err(foreign_directory_error(data)) }
}

impl StoppedMember {
    /// The file that marks the directory of an incomplete restore. Such a directory cannot be
    /// opened.
    pub const RESTORE_MARKER: &str = RESTORE_MARKER;

    /// Opens an existing directory.
    ///
    /// # Errors
    /// Fails if the member is running, or if this is not a member's directory.
    pub fn open(data: &Path) -> Result<Self, ServeError> {
        check_directory(data)?;
        let lock = lock_directory(data)?;
        Self::identify(data, lock, Files::Writable(Store::new(FileDevice::open(data)?).into()))
    }

    /// Like [`StoppedMember::open`], but never writes to the directory, and accepts a damaged
    /// journal; see [`StoppedMember::journal_damage`].
    ///
    /// # Errors
    /// Fails if the member is running, or if this is not a member's directory.
    pub fn open_read_only(data: &Path) -> Result<Self, ServeError> {
        check_directory(data)?;
        let lock = DirectoryLock::acquire_shared(data).map_err(|error| lock_error(data, error))?;
        Self::identify(data, lock, Files::ReadOnly(Store::new(ReadOnlyDevice::open(data)?).into()))
    }

    /// Returns the damage to the journal, if any. The logs may then lack their latest records.
    #[must_use]
    pub fn journal_damage(&self) -> Option<&DiskError> {
        match &self.files {
            Files::Writable(_) => None,
            Files::ReadOnly(store) => store.device().journal_damage(),
        }
    }

    /// Makes the damaged logs of a read-only directory end before their first damaged record.
    pub fn salvage_logs(&mut self, is_enabled: bool) {
        if let Files::ReadOnly(store) = &mut self.files {
            store.salvage_logs(is_enabled);
        }
    }

    fn identify(data: &Path, _lock: DirectoryLock, mut files: Files) -> Result<Self, ServeError> {
        let (store, foreign) = (files.disk(), || foreign_directory_error(data));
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
        Ok(Self { files, _lock, system, me, has_left })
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
        Ok(Self {
            files: Files::Writable(store.into()),
            _lock,
            system: system.to_owned(),
            me,
            has_left: false,
        })
    }

    /// Returns whether [`StoppedMember::create`] made this directory with the same arguments, and
    /// the member has not joined a cluster since.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn is_unused_restore(
        &mut self,
        (names, me): (&[String], usize),
        origin: u64,
    ) -> Result<bool, DiskError> {
        let identity = identity_text(&names[me], names, names.len()).into_bytes();
        Ok(self.cluster_id()? == 0
            && read_first_u64(self.disk(), ORIGIN_CELL)? == origin
            && self.disk().get(IDENTITY_CELL)? == Some(identity))
    }

    /// Returns the ID of the member's cluster, or 0 if it has never belonged to one.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn cluster_id(&mut self) -> Result<u64, DiskError> {
        read_first_u64(self.files.disk(), GROUP_CELL)
    }

    /// Returns the member's files.
    pub fn disk(&mut self) -> &mut dyn Disk {
        self.files.disk()
    }

    /// Makes all writes durable. Until then, they are held in memory.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn sync(&mut self) -> Result<(), DiskError> {
        match &mut self.files {
            Files::Writable(store) => {
                store.sync()?;
                store.persist_durability_marks()?;
                store.sync()
            }
            Files::ReadOnly(store) => store.sync(),
        }
    }
}
