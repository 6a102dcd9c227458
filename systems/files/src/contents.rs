//! The files as the operator's commands see them: backups, restores and the removal of a member.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use squall_cluster::{Contents, Gauge, SurvivingMembers};
use squall_replica::control::replay;
use squall_shards::archive::{self, Restore};
use squall_shards::{Config, ShardError, ShardRequest, Store, index, unseal};
use tokio::runtime;

use crate::CONFIG;
use crate::disk::{self, Disk};

#[derive(Debug)]
pub(crate) struct FileContents(pub(crate) Arc<Store>, pub(crate) runtime::Handle);

impl Contents for FileContents {
    fn depend_on(&self, member: usize) -> io::Result<bool> {
        let found =
            self.1.block_on(self.0.depends_on(member.try_into().map_err(io::Error::other)?));
        found.map_err(|_| io::Error::other("the index is unavailable"))
    }

    fn removal_progress(&self, member: usize, name: &str) -> io::Result<Option<String>> {
        let member = member.try_into().map_err(io::Error::other)?;
        let progress = self.1.block_on(self.0.removal_progress(member, name));
        progress.map_err(|_| io::Error::other("the index is unavailable"))
    }

    fn removal_obstacle(&self, member: usize, name: &str) -> io::Result<Option<String>> {
        let member = member.try_into().map_err(io::Error::other)?;
        let missing = self.1.block_on(self.0.removal_shortfall(member));
        let missing = missing.map_err(|_| io::Error::other("the index is unavailable"))?;
        Ok((missing > 0).then(|| {
            format!(
                "without {name}, the other members would lack {} MiB of disk space for the files; \
                 add a member first, or delete files",
                missing.div_ceil(1 << 20)
            )
        }))
    }

    fn gauges(&self) -> Vec<Gauge> {
        let state = self.1.block_on(self.0.redundancy());
        let number = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
        vec![
            Gauge::new(
                "squall_files_disks_may_fail",
                "How many more disks of the cluster may fail without data loss, or -1 if unknown.",
                state.disks_may_fail.map_or(-1, |count| number(count as u64)),
            ),
            Gauge::new(
                "squall_files_degraded_extents",
                "Extents of the cluster that are not known to have their full redundancy.",
                number(state.degraded),
            ),
            Gauge::new(
                "squall_files_lost_extents",
                "Extents of the cluster that have too few intact shards to be read.",
                number(state.lost),
            ),
        ]
    }

    fn export(&self, out: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        self.1.block_on(self.0.export(out))
    }
}

pub(crate) fn restore(
    records: &mut dyn Iterator<Item = io::Result<Vec<u8>>>,
    data: &Path,
    (me, members): (usize, usize),
) -> io::Result<(Vec<u8>, u64)> {
    let small = |number| u8::try_from(number).map_err(io::Error::other);
    let mut restore = Restore::new(Config { me: small(me)?, members: small(members)?, ..CONFIG });
    let disk = Disk::open(data, false, squall_cluster::out::print_stderr)?;
    let mut put = |name, bytes: &[u8]| match disk.serve(ShardRequest::Put(name), bytes) {
        Ok(_) => Ok(()),
        Err(ShardError::Full) => Err(io::Error::new(
            io::ErrorKind::StorageFull,
            "no space left on the disk, apart from the reserve for the index",
        )),
        Err(why) => Err(io::Error::other(format!("cannot store a shard: {why:?}"))),
    };
    for record in records {
        restore.read(&record?, &mut put)?;
    }
    Ok(restore.finish())
}

/// Builds the index from the records of a backup, and discards it; see
/// [`CheckContents`](squall_cluster::CheckContents).
///
/// # Errors
/// Fails if a record cannot be read, or the index rejects it.
pub fn check_backup(records: &mut dyn Iterator<Item = io::Result<Vec<u8>>>) -> io::Result<()> {
    // A member outside the cluster receives no shards, so none are encoded.
    let mut restore = Restore::new(Config { me: 1, members: 1, ..CONFIG });
    for record in records {
        restore.read(&record?, &mut |_, _| Ok(())).map_err(|error| {
            io::Error::new(io::ErrorKind::InvalidData, format!("the backup is damaged: {error}"))
        })?;
    }
    Ok(())
}

/// Backs up the files from the directories of stopped members; see
/// [`RescueContents`](squall_cluster::RescueContents).
///
/// # Errors
/// Fails if `out` does, or if the index is unreadable.
pub fn export_from_survivors(
    survivors: SurvivingMembers<'_>,
    out: &mut dyn FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<Vec<String>> {
    let index = replay::<index::IndexService>(survivors.disk, survivors.prefix);
    let index = index.map_err(|error| io::Error::other(format!("the index: {error}")))?;
    let read = |name| {
        survivors.directories.iter().find_map(|directory| {
            let path = directory.join(disk::SHARDS_DIR).join(disk::relative_path(name));
            unseal(name, &fs::read(path).ok()?.into())
        })
    };
    archive::export_offline(&index, &read, out)
}
