//! Extended attributes, which become durable when their file or directory is synced.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;

use crate::disk::types::Errno;
use nix::libc::{XATTR_CREATE, XATTR_REPLACE};
use squall_collections::SortedMap;

/// The space for the attributes of one inode. ext4 has one block.
const BYTES_MAX: usize = 4_096;

#[derive(Clone, Debug, Default)]
pub(crate) struct ExtendedAttributes {
    current: SortedMap<OsString, Vec<u8>>,
    durable: SortedMap<OsString, Vec<u8>>,
}

impl ExtendedAttributes {
    pub(crate) fn get(&self, name: &OsStr) -> Result<Vec<u8>, Errno> {
        self.current.get(name).cloned().ok_or(Errno::ENODATA)
    }

    /// Returns the names, each followed by a zero byte.
    pub(crate) fn list(&self) -> Vec<u8> {
        self.current.keys().flat_map(|name| [name.as_bytes(), b"\0"].concat()).collect()
    }

    pub(crate) fn set(&mut self, name: &OsStr, value: &[u8], flags: i32) -> Result<(), Errno> {
        let others = self.current.iter().filter(|(other, _)| *other != name);
        let used: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        match self.current.contains_key(name) {
            true if flags & XATTR_CREATE != 0 => return Err(Errno::EEXIST),
            false if flags & XATTR_REPLACE != 0 => return Err(Errno::ENODATA),
            _ if used + name.len() + value.len() > BYTES_MAX => return Err(Errno::ENOSPC),
            _ => self.current.insert(name.to_owned(), value.to_vec()),
        };
        Ok(())
    }

    pub(crate) fn remove(&mut self, name: &OsStr) -> Result<(), Errno> {
        self.current.remove(name).map(drop).ok_or(Errno::ENODATA)
    }

    pub(crate) fn sync(&mut self) {
        self.durable.clone_from(&self.current);
    }

    pub(crate) fn roll_back(&mut self) {
        self.current.clone_from(&self.durable);
    }
}
