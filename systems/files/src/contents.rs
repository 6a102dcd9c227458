//! The files as the operator's commands see them: backups, restores and the removal of a member.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use squall_cluster::Contents;
use squall_shards::archive::Restore;
use squall_shards::{Config, Membership, ShardRequest, Store};
use squall_tcp::{Handle, Listed, MemberList, Standing};
use tokio::runtime;

use crate::CONFIG;
use crate::disk::Disk;

/// How often the member list is checked for changes.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(crate) struct Files(pub(crate) Arc<Store>, pub(crate) runtime::Handle);

impl Contents for Files {
    fn depend_on(&self, member: usize) -> io::Result<bool> {
        let found =
            self.1.block_on(self.0.depends_on(member.try_into().map_err(io::Error::other)?));
        found.map_err(|_| io::Error::other("the index is unavailable"))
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
    let disk = Disk::open(data.join("shards"), squall_cluster::out::remark)?;
    let mut put = |name, bytes: &[u8]| {
        let stored = disk.serve(ShardRequest::Put(name), bytes);
        stored.map(drop).map_err(|why| io::Error::other(format!("cannot store a shard: {why:?}")))
    };
    for record in records {
        restore.read(&record?, &mut put)?;
    }
    Ok(restore.finish())
}

/// Returns the members that store shards. A new member counts once it has joined.
pub(crate) fn membership(list: &MemberList) -> Membership {
    let positions = |is_meant: fn(&Listed) -> bool| {
        let members = (0..=u8::MAX).zip(&list.members);
        members.filter(|(_, member)| is_meant(member)).map(|(at, _)| at).collect()
    };
    Membership {
        active: positions(|member| member.standing == Standing::Active && member.disk != 0),
        retired: positions(|member| member.standing != Standing::Active),
    }
}

/// Keeps `current` up to date until the member stops.
pub(crate) fn follow(handle: Handle, current: Arc<Mutex<Membership>>) {
    thread::spawn(move || {
        while let Some(overview) = handle.overview() {
            if overview.list.version > 0 {
                *current.lock().unwrap_or_else(PoisonError::into_inner) =
                    membership(&overview.list);
            }
            thread::sleep(FOLLOW_INTERVAL);
        }
    });
}
