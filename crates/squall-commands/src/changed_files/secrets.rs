//! Keeps secrets out of the archives of a saved run.

use std::borrow::Cow;
use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;
use squall_terminal::secrets::Masker;
use zip::ZipArchive;

/// Only this much of a file's contents is searched, once it has been unpacked.
pub(super) const SEARCHED_BYTES_MAX: u64 = 64 << 20;
/// An archive is unpacked within at most this many others.
const DEPTH_MAX: usize = 2;
const GZIP_MAGIC: &[u8] = b"\x1f\x8b";
const ZIP_MAGIC: &[u8] = b"PK\x03\x04";

/// Returns a file's contents with their secrets masked. A binary file with a secret gives `None`,
/// because a mask would corrupt it.
pub(super) fn without_secrets<'b>(path: &Path, bytes: &'b [u8]) -> Option<Cow<'b, [u8]>> {
    if bytes.contains(&0) || str::from_utf8(bytes).is_err() {
        return (!has_secret(bytes)).then_some(bytes.into());
    }

    // A program's JSON may have comments, or end too early, so a second pass reads it as text.
    let masked = Masker::new().file(path, bytes);
    match Masker::new().file(Path::new(""), &masked) {
        Cow::Owned(again) => Some(again.into()),
        Cow::Borrowed(_) => Some(masked),
    }
}

/// Returns whether a file has a secret, also within gzip and zip.
pub(super) fn has_secret(bytes: &[u8]) -> bool {
    let mut bytes_left = SEARCHED_BYTES_MAX;
    search(bytes, DEPTH_MAX, &mut bytes_left)
}

fn search(bytes: &[u8], depth: usize, bytes_left: &mut u64) -> bool {
    let mut search_member = |member: &mut dyn Read| {
        // A damaged member is searched as far as it can be read.
        let mut unpacked = Vec::new();
        member.take(*bytes_left).read_to_end(&mut unpacked).ok();
        *bytes_left -= unpacked.len() as u64;
        search(&unpacked, depth - 1, bytes_left)
    };

    if depth > 0 && bytes.starts_with(GZIP_MAGIC) {
        search_member(&mut MultiGzDecoder::new(bytes))
    } else if depth > 0
        && bytes.starts_with(ZIP_MAGIC)
        && let Ok(mut archive) = ZipArchive::new(Cursor::new(bytes))
    {
        (0..archive.len())
            .any(|index| archive.by_index(index).is_ok_and(|mut member| search_member(&mut member)))
    } else {
        !Masker::new().find(&String::from_utf8_lossy(bytes)).is_empty()
    }
}

/// Returns the directory for backups that have secrets, which must be neither masked nor shared.
pub(super) fn private_backup_dir() -> Option<PathBuf> {
    let variable =
        |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
    Some(state?.join("squall"))
}
