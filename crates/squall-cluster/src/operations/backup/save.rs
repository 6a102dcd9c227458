//! Takes a snapshot backup of a running cluster, or of a stopped member's directory.

use std::io;
use std::path::Path;

use squall_node::ActorId;
use squall_replica::control::archive::{self, Piece};
use squall_replica::control::{EntryId, Index, Term};
use squall_replica::groups::voting_groups;
use squall_tcp::Stopped;
use squall_terminal::exit::Failure;
use squall_terminal::out::remark;

use super::file::{CONTENTS, ENTRY, Header, STATE, Writer};
use super::find;
use crate::operations::protocol::{Error, Request, call};
use crate::operations::session::Session;
use crate::run::member::serve_failure;
use crate::system::Descriptor;

fn create(path: &Path, system: &Descriptor) -> io::Result<Writer> {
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
    let system = find(systems, &session.report.system)?;
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let fatal = |error| Error::Refused(format!("{}: {error}", path.display()));
    let mut file = create(path, system).map_err(unwritable)?;
    for group in 0..system.groups_count() {
        let start = file.position().map_err(unwritable)?;
        session.retry(group, &mut |channel| {
            file.rewind(start).map_err(fatal)?;
            if system.restore.is_some() {
                let mut sink = |record: &[u8]| file.record(CONTENTS, record).map_err(fatal);
                return call(channel, &Request::ExportContents, &mut sink);
            }
            file.group(EntryId::default()).map_err(fatal)?;
            let mut sink = |bytes: &[u8]| file.record(STATE, bytes).map_err(fatal);
            let (term, index) = call(channel, &Request::Export(group), &mut sink)?;
            file.update_group(start, EntryId { term: Term(term), index: Index(index) })
                .map_err(fatal)
        })?;
    }
    Ok((system.name, file.finish().map_err(unwritable)?))
}

/// Like [`save`], but reads the directory of a stopped member, so it needs no majority.
///
/// # Errors
/// Fails if the member is running, or has only a part of the data.
pub fn save_stopped(
    systems: &[&Descriptor],
    data: &Path,
    path: &Path,
) -> Result<(&'static str, u64), Failure> {
    let mut member = Stopped::open(data).map_err(serve_failure)?;
    let system = find(systems, &member.system)?;
    let unreadable = |error| Failure::data(format!("{}: {error}", data.display()));
    let me = ActorId(u32::try_from(member.me).unwrap_or(u32::MAX));
    let groups = match system.layout {
        Some(_) => voting_groups(member.disk(), me).map_err(unreadable)?.len(),
        None => usize::from(system.restore.is_none()),
    };
    if groups < usize::from(system.groups_count()) {
        return Err(Failure::data(format!(
            "{} holds only a part of the cluster's data; back up the running cluster with --at",
            data.display()
        )));
    }
    if member.has_left {
        remark("warning: this member was removed from its cluster, so it lacks all later writes");
    }
    let unwritable = |error| Failure::cannot_create(format!("{}: {error}", path.display()));
    let mut file = create(path, system).map_err(unwritable)?;
    for group in 0..system.groups_count() {
        let mut written = Ok(());
        let mut sink = |piece: Piece<'_>| {
            if written.is_ok() {
                written = match piece {
                    Piece::Start(last) => file.group(last),
                    Piece::State(bytes) => file.record(STATE, bytes),
                    Piece::Entry(term, command) => {
                        let command = command.unwrap_or_default();
                        file.record(ENTRY, &[&term.0.to_le_bytes(), command].concat())
                    }
                };
            }
        };
        archive::read(member.disk(), &system.file_prefix(group), &mut sink).map_err(unreadable)?;
        written.map_err(unwritable)?;
    }
    Ok((system.name, file.finish().map_err(unwritable)?))
}
