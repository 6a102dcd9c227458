//! Rebuilds a state from the files of a stopped member.

use alloc::string::ToString;
use alloc::vec::Vec;

use squall_node::{Bytes, Disk, DiskError, WireError};
use squall_raft::Index;
use squall_raft::archive::{self, ArchiveItem};

use crate::record::decode_records;
use crate::service::Service;
use crate::sessions::Sessions;
use crate::state::{SnapshotSource, State};

/// Applies a stopped member's snapshot and log, including uncommitted entries. `prefix` is as for
/// [`archive::read`].
///
/// # Errors
/// Fails as [`archive::read`] does, or if the data does not belong to this service.
pub fn replay<S: Service>(disk: &mut dyn Disk, prefix: &str) -> Result<S::State, DiskError> {
    let (mut index, mut snapshot, mut commands) = (Index::ZERO, Vec::new(), Vec::new());
    archive::read(disk, prefix, &mut |piece| match piece {
        ArchiveItem::Start(last) => index = last.index,
        ArchiveItem::State(bytes) => snapshot.push(Bytes::from(bytes)),
        ArchiveItem::Entry(_, command) => {
            index = index.next();
            commands.extend(command.map(|command| (index, Bytes::from(command))));
        }
    })?;
    let corrupt = |error: WireError| DiskError::Corrupt(error.to_string());
    let mut sessions = Sessions::new(S::initial(), None);
    if !snapshot.is_empty() {
        let mut pieces = snapshot.into_iter();
        let mut next = || pieces.next();
        let mut from = SnapshotSource::new(&mut next);
        sessions = Sessions::restore(&mut from, S::initial(), None).map_err(corrupt)?;
        sessions.state = S::State::restore(&mut from).map_err(corrupt)?;
    }
    for (index, command) in commands {
        for record in decode_records(&command) {
            record.and_then(|record| sessions.apply(index, &record)).map_err(corrupt)?;
        }
    }
    Ok(sessions.state)
}
