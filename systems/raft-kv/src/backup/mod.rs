//! Backs up all keys of a running store to a file, and restores them.
//!
//! The file contains the Redis commands that recreate the keys, so any Redis server can load it.
//! Each key is saved atomically, but different keys may be saved at different times. A stream that
//! is in use is the exception: after a restore, its groups may deliver some entries again. Both
//! backup and restore cover databases 0 to 15, and retry across leader changes.

mod databases;
mod file;
mod import;
mod restore;
mod save;
mod stream;
mod target;

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::SocketAddr;

pub use self::target::Target;

/// Backs up all keys of the store at this address, and returns the number of keys.
///
/// # Errors
/// See [`Target::save`].
pub fn save(at: SocketAddr, password: Option<&[u8]>, out: &mut impl Write) -> io::Result<u64> {
    Target::without_tls(at, password).save(out)
}

/// Restores a backup, and returns the number of keys. Call [`check`] first.
///
/// # Errors
/// See [`Target::load`].
pub fn load(at: SocketAddr, password: Option<&[u8]>, file: &mut impl Read) -> io::Result<u64> {
    Target::without_tls(at, password).load(file)
}

/// Validates an entire backup, then rewinds the file.
///
/// # Errors
/// Returns [`io::ErrorKind::InvalidData`] if the backup is damaged or incomplete, or any I/O error
/// from the file.
pub fn check(file: &mut (impl Read + Seek)) -> io::Result<()> {
    file.seek(SeekFrom::Start(0))?;
    let mut reader = file::Reader::new(file);
    while reader.next_key()?.is_some() {}
    file.seek(SeekFrom::Start(0)).map(drop)
}

/// Returns the number of keys in the store at this address.
///
/// # Errors
/// See [`Target::count`].
pub fn count(at: SocketAddr, password: Option<&[u8]>) -> io::Result<i64> {
    Target::without_tls(at, password).count()
}
