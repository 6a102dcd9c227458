//! Takes a snapshot backup of a running cluster.

use std::io;
use std::path::Path;

use squall_replica::control::{EntryId, Index, Term};
use squall_terminal::exit::Failure;

use super::file::{CONTENTS, Header, STATE, Writer};
use super::find_system;
use crate::operations::protocol::{Error, Request, call};
use crate::operations::session::Session;
use crate::system::Descriptor;

pub(super) fn create_backup_file(path: &Path, system: &Descriptor) -> io::Result<Writer> {
    let taken_ns = u64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(1);
    Writer::create(path, &Header { system: system.name.to_owned(), taken_ns })
}

/// Writes a backup of a running cluster. Returns the system's name and the file's size.
///
/// # Errors
/// Fails if the cluster stays unavailable or the file cannot be written.
pub fn save(
    systems: &[&Descriptor],
    mut session: Session,
    path: &Path,
) -> Result<(&'static str, u64), Failure> {
    let system = find_system(systems, &session.report.system)?;
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let fatal = |error| Error::Refused(format!("{}: {error}", path.display()));
    let mut file = create_backup_file(path, system).map_err(unwritable)?;
    for group in 0..system.group_count() {
        let start = file.position().map_err(unwritable)?;
        session.retry(group, &mut |channel| {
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
        })?;
    }
    Ok((system.name, file.finish().map_err(unwritable)?))
}
