//! Copies all keys of a running store to a file, and back.
//!
//! The file contains the Redis commands that recreate the keys, so any Redis server can load it.
//! Each key is saved as it was at one moment; different keys may be from different moments. Both
//! directions retry while leaders change.

mod file;
mod restore;
mod save;
mod target;

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::SocketAddr;

pub use self::target::Target;

/// Writes all keys of the store at this address, and returns their number.
///
/// # Errors
/// See [`Target::save`].
pub fn save(at: SocketAddr, password: Option<&[u8]>, out: &mut impl Write) -> io::Result<u64> {
    Target::plain(at, password).save(out)
}

/// Restores a backup, and returns the number of its keys. Call [`check`] first.
///
/// # Errors
/// See [`Target::load`].
pub fn load(at: SocketAddr, password: Option<&[u8]>, file: &mut impl Read) -> io::Result<u64> {
    Target::plain(at, password).load(file)
}

/// Validates a whole backup, and rewinds it.
///
/// # Errors
/// [`io::ErrorKind::InvalidData`] if it is damaged or incomplete; otherwise an error of the file.
pub fn check(file: &mut (impl Read + Seek)) -> io::Result<()> {
    file.seek(SeekFrom::Start(0))?;
    let mut reader = file::Reader::new(file);
    while reader.next_key()?.is_some() {}
    file.seek(SeekFrom::Start(0)).map(drop)
}

/// The number of keys in the store at this address.
///
/// # Errors
/// See [`Target::count`].
pub fn count(at: SocketAddr, password: Option<&[u8]>) -> io::Result<i64> {
    Target::plain(at, password).count()
}
