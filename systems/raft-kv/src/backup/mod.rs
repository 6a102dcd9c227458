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
mod source;
mod stream;
mod target;

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::SocketAddr;

pub use self::target::Target;

/// The end marker lies within this distance from the end of a backup.
const TAIL_BYTES: u64 = 256;

/// The description of an intact backup.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Summary {
    /// The number of keys.
    pub keys: u64,
    /// Whether the file has a checksum. Without one, a changed byte in a value goes unnoticed.
    pub has_checksum: bool,
}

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
    verify(file)?;
    file.seek(SeekFrom::Start(0)).map(drop)
}

/// Validates an entire backup in one pass.
///
/// # Errors
/// See [`check`].
pub fn verify(file: &mut dyn Read) -> io::Result<Summary> {
    let mut reader = file::Reader::new(file);
    while reader.next_key()?.is_some() {}
    Ok(Summary { keys: reader.keys_count(), has_checksum: reader.has_checksum() })
}

/// Returns whether a file ends like a backup. The rest of it is not read.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn has_end_marker(file: &mut (impl Read + Seek)) -> io::Result<bool> {
    Ok(read_end_marker(file)?.is_some())
}

/// The contents of the last commands of a backup.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct EndMarker {
    /// The declared number of keys.
    pub keys: u64,
    /// The ID of the source's cluster. Redis servers and earlier versions report none.
    pub cluster: Option<u64>,
}

/// Reads the end of a file. Returns `None` unless it is that of a backup.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_end_marker(file: &mut (impl Read + Seek)) -> io::Result<Option<EndMarker>> {
    let length = file.seek(SeekFrom::End(0))?;
    file.seek(SeekFrom::Start(length.saturating_sub(TAIL_BYTES)))?;
    let mut tail = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut tail)?;

    let tail = String::from_utf8_lossy(&tail);
    let number_after = |prefix: &str| {
        let (_, rest) = tail.rsplit_once(&format!("\r\n{prefix}"))?;
        rest.trim_start().split([',', '\r']).next()?.parse().ok()
    };
    let cluster = number_after(file::CLUSTER_PREFIX);
    Ok(number_after(file::END_PREFIX).map(|keys| EndMarker { keys, cluster }))
}

/// Returns the number of keys in the store at this address.
///
/// # Errors
/// See [`Target::count`].
pub fn count(at: SocketAddr, password: Option<&[u8]>) -> io::Result<i64> {
    Target::without_tls(at, password).count()
}
