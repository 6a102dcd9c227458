//! Checks a snapshot backup without restoring it.

use std::io::{self, ErrorKind, Read};

use super::file::{CONTENTS, Reader, STATE};
use super::find_system;
use crate::system::{CheckContents, Descriptor};

/// The description of an intact snapshot backup.
#[derive(Debug)]
#[non_exhaustive]
pub struct SnapshotSummary {
    /// The system's name.
    pub system: &'static str,
    /// When the backup began, as a date and time in UTC.
    pub taken: String,
}

/// Reads a whole snapshot backup, with the checks of a restore. `checkers` names the systems that
/// have [`Contents`](crate::Contents).
///
/// # Errors
/// Returns [`ErrorKind::InvalidData`] if this version cannot restore the backup, or any error from
/// `source`.
pub fn verify(
    systems: &[&Descriptor],
    checkers: &[(&str, CheckContents)],
    source: &mut dyn Read,
) -> io::Result<SnapshotSummary> {
    let (mut file, header) = Reader::open(source)?;
    let system = find_system(systems, &header.system)
        .map_err(|failure| io::Error::new(ErrorKind::InvalidData, failure.into_text()))?;
    let checker = checkers.iter().find(|(name, _)| *name == system.name);

    for _ in 0..system.group_count() {
        if system.restore.is_some() {
            let mut records = std::iter::from_fn(|| file.next_if_kind(CONTENTS).transpose());
            match checker {
                Some((_, check)) => check(&mut records)?,
                None => records.try_for_each(|record| record.map(drop))?,
            }
        } else {
            file.next_group()?;
        }
        while file.next_if_kind(STATE)?.is_some() {}
        while file.next_entry()?.is_some() {}
    }
    file.expect_eof()?;

    let taken = jiff::Timestamp::from_nanosecond(header.taken_ns.into());
    let taken = taken.expect("any u64 of nanoseconds is in range").strftime("%F %T UTC");
    Ok(SnapshotSummary { system: system.name, taken: taken.to_string() })
}
