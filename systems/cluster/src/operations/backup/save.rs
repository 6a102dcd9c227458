//! Takes a snapshot backup of a running cluster.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::path::Path;

use squall_replica::control::{EntryId, Index, Term};
use squall_terminal::exit::Failure;

use super::file::{CONTENTS, Header, STATE, Writer};
use super::{BackupOutput, find_system};
use crate::operations::protocol::{Error, Request, call};
use crate::operations::session::Session;
use crate::system::Descriptor;

pub(super) fn begin_backup<'f>(
    file: &'f File,
    system: &Descriptor,
    cluster: u64,
) -> io::Result<Writer<'f>> {
    let taken_ns = u64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(1);
    Writer::begin(file, &Header { system: system.name.to_owned(), taken_ns, cluster })
}

/// Replaces the file at `path` with the output of `write`, unless that fails.
pub(super) fn replace_file(
    path: &Path,
    write: impl FnOnce(&BackupOutput) -> Result<(&'static str, u64), Failure>,
) -> Result<(&'static str, u64), Failure> {
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let output = BackupOutput::create(path).map_err(unwritable)?;
    let saved = write(&output)?;
    output.publish(true).and_then(|()| BackupOutput::sync_name(path)).map_err(unwritable)?;
    Ok(saved)
}

/// Writes a backup of a running cluster. Returns the system's name and the file's size.
///
/// # Errors
/// Fails if the cluster stays unavailable or the file cannot be written.
pub fn save(
    systems: &[&Descriptor],
    session: Session,
    path: &Path,
) -> Result<(&'static str, u64), Failure> {
    replace_file(path, |output| save_to(systems, session, output))
}

/// Like [`save`], but leaves it to the caller to verify and publish the backup.
///
/// # Errors
/// See [`save`].
pub fn save_to(
    systems: &[&Descriptor],
    mut session: Session,
    output: &BackupOutput,
) -> Result<(&'static str, u64), Failure> {
    let path = output.destination();
    let system = find_system(systems, &session.report.system)?;
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let has_write_failed = Cell::new(false);
    let fatal = |error| {
        has_write_failed.set(true);
        Error::Refused(format!("{}: {error}", path.display()))
    };

    // A member that is still joining its cluster does not know that cluster's ID.
    session.retry(0, &mut |_| Ok(()))?;
    let mut file =
        begin_backup(output.file(), system, session.report.cluster).map_err(unwritable)?;
    for group in 0..system.group_count() {
        let start = file.position().map_err(unwritable)?;
        let saved = session.retry(group, &mut |channel| {
            file.truncate(start).map_err(fatal)?;
            if system.restore.is_some() {
                let mut sink = |record: &[u8]| file.write_record(CONTENTS, record).map_err(fatal);
                return call(channel, &Request::ExportContents, &mut sink);
            }
            file.write_group_header(EntryId::default()).map_err(fatal)?;
            let mut sink = |bytes: &[u8]| file.write_record(STATE, bytes).map_err(fatal);
            let (term, index) = call(channel, &Request::Export(group), &mut sink)?;
            file.update_group_header(start, EntryId { term: Term(term), index: Index(index) })
                .map_err(fatal)
        });
        match saved {
            Err(failure) if has_write_failed.get() => {
                return Err(Failure::cannot_create(failure.into_text()));
            }
            saved => saved?,
        }
    }
    Ok((system.name, file.finish().map_err(unwritable)?))
}
