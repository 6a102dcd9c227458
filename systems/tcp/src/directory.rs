//! The identity of a data directory: its member, its group and the other members' directories.
//!
//! A member that restarts without its data has forgotten its votes and acknowledgments. Together
//! with a lagging member, it could form a majority that lacks acknowledged writes. So a member
//! participates only after its data directory has been verified:
//!
//! - Each new directory gets a random ID.
//! - A group is founded once every founding member has sent its directory ID to the first member.
//!   That member generates a group ID, which all members store along with the directory IDs.
//! - A member without a group joins one only if its directory is on that list. Otherwise it has
//!   lost its data, and must be started in recovery mode to replace its old directory.
//! - The directory of a member that joins later is recorded in the member list, one per name.
//!   Without a list, the first member admits it. The others accept it if it knows the group ID.
//! - If no member has a group, there is nothing to recover, and an attempt to recover fails.
//! - Members of different groups reject each other, and neither group is affected. The exception
//!   is a founder that lost its disk and founded a second group: it stops when a member that was
//!   added to the first one reaches it. To make that happen before it serves, a sole founder waits
//!   briefly before it founds a group.
//! - A restored directory only ever founds a new group.
//!
//! A stale copy of a member's data is as dangerous as no data. So each incarnation also gets a
//! random ID, and every member records the latest one that it has seen from each peer. A member
//! that does not recognize one of its own incarnation IDs has a stale copy. A copy of a running
//! member has the right ID, but an old *checkpoint number*, which grows about twice a second while
//! the member writes. Detection needs a peer that saw the later incarnation or, without restarting
//! since, the later checkpoint.

mod admission;
mod contents;
mod fence;

use std::io;
use std::path::Path;

use squall_collections::{SortedMap, SortedSet};
use squall_disk::{DirectoryLock, FileDevice, LockError, Store};
use squall_node::binary::put_u64;
use squall_node::{Disk, DiskError, draw_key};

pub(crate) use self::admission::Admission;
pub use self::contents::DataDirectory;
pub(crate) use self::fence::{
    RESTORE_MARKER, check_fence, check_restore_marker, fence_directory, mark_passwords_required,
};
use crate::frame::{ClusterNotice, Hello};
use crate::member_list::{MemberList, MemberListFile};
use crate::options::{Options, ServeError};
use crate::os::wall_ns;

/// The cell that names the member and its cluster: `n1 of n1,n2,n3`, or `n1 of n1,n2,n3 and n4` if
/// n4 is not a founding member.
pub(crate) const IDENTITY_CELL: &str = "member";
/// The cell that names the system that owns the directory.
pub(crate) const SYSTEM_CELL: &str = "system";
/// The system assumed for directories that predate the `system` cell.
pub(crate) const LEGACY_SYSTEM: &str = "raft-kv";
/// The cell with the directory ID, and whether the directory replaces a lost one.
const DISK_CELL: &str = "disk";
/// The cell with the group ID, the members' directory IDs and the IDs of replaced directories.
pub(crate) const GROUP_CELL: &str = "group";
/// The cell with this directory's recent incarnation IDs and the latest one seen from each member.
const INCARNATIONS_CELL: &str = "lives";
/// The cell that extends `group` and `lives` to the members that `member` does not name. Each has
/// its position, its directory ID, and the ID and number of its latest incarnation.
const JOINED_CELL: &str = "joined";
/// The cell with the ID of the backup that the directory was restored from.
pub(crate) const ORIGIN_CELL: &str = "origin";
/// The cell with the checkpoint number.
pub(crate) const CHECKPOINT_CELL: &str = "checkpoint";
/// Maximum number of incarnation IDs stored; the oldest are dropped.
const INCARNATIONS_MAX: usize = 32;
/// Maximum number of replaced directory IDs stored; the oldest are dropped.
const REPLACED_MAX: usize = 64;
/// The leading bits of a new group ID; see [`is_named_in_backups`].
const GROUP_TAG: u64 = 0x5351;
const GROUP_TAG_BITS: u32 = 16;
const GROUP_TAG_SHIFT: u32 = u64::BITS - GROUP_TAG_BITS;
const DOMAIN_DISK: u64 = 0x6469_736b_5f69_6400;
const DOMAIN_GROUP: u64 = 0x6772_6f75_705f_6964;
const DOMAIN_INCARNATION: u64 = 0x6c69_6665_5f69_6400;

/// Locks the data directory for this process.
pub(crate) fn lock_directory(data: &Path) -> Result<DirectoryLock, ServeError> {
    let lock = DirectoryLock::acquire(data);
    // A restore creates its marker and then tests the lock, so at most one side proceeds.
    check_restore_marker(data)?;
    lock.map_err(|error| lock_error(data, error))
}

pub(crate) fn lock_error(data: &Path, error: LockError) -> ServeError {
    match error {
        LockError::Taken(holder) => ServeError::Taken(data.to_owned(), holder),
        LockError::Foreign(file) => ServeError::Foreign(format!(
            "{}: found {file}, which is not a squall file; --data must be a dedicated directory. \
             (If this is a copy of a member's data without its LOCK file, create an empty one.)",
            data.display()
        )),
        LockError::Io(error) => {
            ServeError::Disk(DiskError::Failed(format!("{}: {error}", data.display())))
        }
    }
}

/// Adds the path of its file to an error.
pub(crate) fn error_at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// The identity of a member's data directory, and its records of the other members' directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DirectoryIdentity {
    names: Vec<String>,
    /// Number of founding members, which come first in `names`.
    founders: usize,
    me: usize,
    /// Number of members that the `member` cell names.
    named_count: usize,
    /// Whether a member list decides which directories may join.
    pub(crate) has_member_list: bool,
    /// The ID of the backup that the cluster was restored from, or 0.
    pub(crate) backup_id: u64,
    /// The only group that this directory may join, or 0 if `--join` has not named one.
    pub(crate) expected_group: u64,
    /// Whether founding a group is postponed, so that former peers can object.
    pub(crate) is_in_grace_period: bool,
    /// The latest durable checkpoint number.
    pub(crate) checkpoint: u64,
    /// The highest checkpoint number that each peer's directory has reported, by directory ID.
    checkpoints: SortedMap<u64, u64>,
    pub(crate) id: u64,
    /// Whether this directory replaces a lost one.
    pub(crate) is_replacement: bool,
    /// The group ID, or 0 until this member belongs to a group.
    pub(crate) group: u64,
    /// Each member's directory ID, or 0 if unknown. Before the group is founded, these come from
    /// the hellos received so far.
    pub(crate) directory_ids: Vec<u64>,
    /// The IDs of directories that have been replaced.
    replaced: Vec<u64>,
    /// Members that have reported that they do not belong to a group yet.
    ungrouped_members: SortedSet<usize>,
    /// This directory's recent incarnation IDs, ending with the current one.
    incarnation_ids: Vec<u64>,
    /// The ID (0 for none) and number of the latest incarnation seen from each member.
    pub(crate) peer_incarnations: Vec<(u64, u32)>,
    /// Number of incarnations before the current one.
    pub(crate) incarnation: u32,
}

impl DirectoryIdentity {
    /// Opens the member's data directory, and initializes it if it is new. If `system` is given,
    /// the directory must belong to that system. `founders` is the number of founding members.
    pub(crate) fn open(
        options: &Options,
        system: Option<&str>,
        (founders, stored): (usize, &MemberListFile),
    ) -> Result<(Store<FileDevice>, Self), ServeError> {
        let names: Vec<String> = options.members.iter().map(|peer| peer.name.clone()).collect();
        let me = options.me;
        check_fence(&options.data)?;
        let mut store = Store::new(FileDevice::open(&options.data)?);
        let owner = store.get(IDENTITY_CELL)?;
        if let Some(system) = system {
            claim_or_verify_system(&mut store, system, owner.is_none(), options)?;
        }
        let has_member_list = stored.list.is_some();
        let is_named = |count: &usize| {
            let member = identity_text(&names[me], &names[..*count], founders);
            owner.as_ref().is_none_or(|owner| owner == member.as_bytes())
        };
        let named_count = (founders..=names.len()).find(is_named).filter(|_| has_member_list);
        let named_count = named_count.unwrap_or(names.len());
        let known =
            claim_or_verify_member(&mut store, owner, (&names[..named_count], founders), options)?;
        let mut group = decode_u64s(store.get(GROUP_CELL)?).into_iter();
        let (number, directory_ids) = (group.next().unwrap_or(0), group.by_ref().take(known));
        let mut directory_ids: Vec<u64> = directory_ids.collect();
        directory_ids.resize(names.len(), 0);
        let disk = store.get(DISK_CELL)?.unwrap_or_default();
        let incarnations = decode_u64s(store.get(INCARNATIONS_CELL)?);
        let (peer_incarnations, incarnations) =
            incarnations.split_at(incarnations.len().min(2 * known));
        let mut peer_incarnations: Vec<(u64, u32)> = peer_incarnations
            .as_chunks()
            .0
            .iter()
            .map(|&[incarnation, at]| (incarnation, at.try_into().unwrap_or(0)))
            .collect();
        peer_incarnations.resize(names.len(), (0, 0));
        let mut directory = Self {
            id: decode_u64s(Some(disk.clone())).first().copied().unwrap_or(0),
            is_replacement: disk.last() == Some(&1),
            group: number,
            directory_ids,
            replaced: group.collect(),
            ungrouped_members: SortedSet::new(),
            names,
            founders,
            me,
            named_count,
            has_member_list,
            backup_id: read_first_u64(&mut store, ORIGIN_CELL)?,
            expected_group: stored.cluster,
            is_in_grace_period: false,
            checkpoint: read_first_u64(&mut store, CHECKPOINT_CELL)?,
            checkpoints: SortedMap::new(),
            incarnation_ids: incarnations.to_vec(),
            peer_incarnations,
            incarnation: 0,
        };
        directory.begin_incarnation(&mut store)?;
        let is_ungrouped = directory.group == 0;
        if is_ungrouped {
            directory.init_ungrouped(stored.disk, options.recovers)?;
        }
        if is_ungrouped || known < named_count {
            directory.persist_ids(&mut store)?;
        }
        stored.list.iter().for_each(|list| directory.apply_member_list(list));
        Ok((store, directory))
    }

    /// Loads the records of the members that joined later, and adds an incarnation ID.
    fn begin_incarnation(&mut self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        for &[at, disk, life, incarnation] in decode_u64s(store.get(JOINED_CELL)?).as_chunks().0 {
            if let Some(at) = usize::try_from(at).ok().filter(|at| *at < self.names.len()) {
                (self.directory_ids[at], self.peer_incarnations[at]) =
                    (disk, (life, incarnation.try_into().unwrap_or(0)));
            }
        }
        self.incarnation_ids.push(random_id(DOMAIN_INCARNATION));
        let surplus = self.incarnation_ids.len().saturating_sub(INCARNATIONS_MAX);
        self.incarnation_ids.drain(..surplus);
        self.persist_incarnations(store)
    }

    /// Prepares a directory that has no group. `chosen` is its ID if it has already announced one.
    fn init_ungrouped(&mut self, chosen: u64, recovers: bool) -> Result<(), ServeError> {
        if self.id == 0 {
            self.id = if chosen == 0 { new_disk_id() } else { chosen };
        }
        self.is_replacement |= recovers;
        if self.is_replacement && self.backup_id != 0 {
            return Err(ServeError::Foreign(format!(
                "{} holds a restored backup, which can only start a new cluster. To replace a \
                 lost disk, use --recover with an empty directory",
                self.names[self.me]
            )));
        }
        if let Some(why) = self.recovery_error() {
            return Err(ServeError::Foreign(why));
        }
        self.directory_ids[self.me] = self.id;
        self.is_in_grace_period =
            !self.has_member_list && (self.founders == 1 || self.backup_id != 0);
        self.maybe_bootstrap();
        Ok(())
    }

    /// Founds the group if it was only waiting for objections.
    pub(crate) fn end_grace_period(&mut self) {
        self.is_in_grace_period = false;
        if self.group == 0 {
            self.maybe_bootstrap();
        }
    }

    /// Records the checkpoint number in a member's heartbeat.
    pub(crate) fn record_checkpoint(&mut self, member: usize, checkpoint: u64) {
        self.checkpoints.insert(self.directory_ids[member], checkpoint);
    }

    fn peer_checkpoint(&self, member: usize) -> u64 {
        self.directory_ids
            .get(member)
            .and_then(|disk| self.checkpoints.get(disk))
            .map_or(0, |it| *it)
    }

    /// Adds the new members of a list, and the directories with which they joined.
    pub(crate) fn apply_member_list(&mut self, list: &MemberList) {
        self.has_member_list = true;
        self.names = list.members.iter().map(|member| member.name.clone()).collect();
        self.directory_ids.resize(self.names.len(), 0);
        self.peer_incarnations.resize(self.names.len(), (0, 0));
        if self.group != 0 {
            let unknown =
                self.directory_ids.iter_mut().zip(&list.members).filter(|(disk, _)| **disk == 0);
            unknown.for_each(|(disk, member)| *disk = member.disk);
        }
    }

    fn persist_joined_members(&self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        let mut joined = Vec::new();
        for at in self.named_count..self.names.len() {
            let (id, incarnation) = self.peer_incarnations[at];
            let numbers = [at as u64, self.directory_ids[at], id, incarnation.into()];
            numbers.into_iter().for_each(|number| put_u64(&mut joined, number));
        }
        if joined.is_empty() { Ok(()) } else { store.put(JOINED_CELL, &joined) }
    }

    /// Writes the directory and group IDs. They become durable with the next sync.
    pub(crate) fn persist_ids(&self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        let mut disk = self.id.to_le_bytes().to_vec();
        disk.push(u8::from(self.is_replacement));
        store.put(DISK_CELL, &disk)?;
        if self.group == 0 {
            return Ok(());
        }
        if self.backup_id != 0 {
            store.put(ORIGIN_CELL, &self.backup_id.to_le_bytes())?;
        }
        let mut group = Vec::new();
        let numbers = [&[self.group][..], &self.directory_ids[..self.named_count], &self.replaced];
        numbers.into_iter().flatten().for_each(|&number| put_u64(&mut group, number));
        self.persist_joined_members(store)?;
        store.put(GROUP_CELL, &group)
    }

    /// Records a peer's current incarnation, and returns whether it has changed.
    pub(crate) fn record_peer_incarnation(&mut self, hello: &Hello) -> bool {
        let Some(&incarnation) = hello.incarnation_ids.last() else { return false };
        let latest = (incarnation, hello.incarnation);
        std::mem::replace(&mut self.peer_incarnations[hello.from as usize], latest) != latest
    }

    /// Writes the incarnation IDs. They become durable with the next sync.
    pub(crate) fn persist_incarnations(
        &self,
        store: &mut Store<FileDevice>,
    ) -> Result<(), DiskError> {
        let mut incarnations = Vec::new();
        for &(id, incarnation) in &self.peer_incarnations[..self.named_count] {
            put_u64(&mut incarnations, id);
            put_u64(&mut incarnations, u64::from(incarnation));
        }
        self.incarnation_ids.iter().for_each(|&id| put_u64(&mut incarnations, id));
        self.persist_joined_members(store)?;
        store.put(INCARNATIONS_CELL, &incarnations)
    }

    /// Returns an error message if this member is recovering but no other founder has a group.
    fn recovery_error(&self) -> Option<String> {
        let is_alone =
            (0..self.founders).all(|at| at == self.me || self.ungrouped_members.contains(&at));
        (self.is_replacement && is_alone && !self.has_member_list).then(|| {
            format!(
                "{} has nothing to recover, because no member in --members belongs to a group. If \
                 members were added later, replace --members with --join and the address of one \
                 of them. For a new cluster, start it without --recover",
                self.names[self.me]
            )
        })
    }

    /// Founds the group if this is the first member and all founders have connected.
    fn maybe_bootstrap(&mut self) {
        let is_founder = self.me == 0 && !self.is_replacement && !self.has_member_list;
        if is_founder
            && !self.is_in_grace_period
            && !self.directory_ids[..self.founders].contains(&0)
        {
            self.group =
                (GROUP_TAG << GROUP_TAG_SHIFT) | (random_id(DOMAIN_GROUP) >> GROUP_TAG_BITS);
        }
    }

    /// Returns a message that lists the missing founders, if the group is still waiting for any.
    pub(crate) fn describe_missing_founders(&self) -> Option<String> {
        if self.group != 0 || self.has_member_list {
            return None;
        }
        let founders = self.names.iter().zip(&self.directory_ids).take(self.founders);
        let missing = founders.filter(|(_, disk)| **disk == 0);
        let missing: Vec<_> = missing.map(|(name, _)| name.as_str()).collect();
        (!missing.is_empty()).then(|| {
            format!(
                "waiting for {}: a new group starts once all its members have connected",
                missing.join(" and ")
            )
        })
    }

    /// Returns the hello to send to member `to`.
    pub(crate) fn build_hello(&self, cluster: u64, to: usize) -> Hello {
        let place = |at: usize| u32::try_from(at).expect("the member count fits in u32");
        Hello {
            cluster,
            from: place(self.me),
            to: place(to),
            incarnation: self.incarnation,
            directory_id: self.id,
            is_replacement: self.is_replacement,
            group: self.group,
            directory_ids: self.directory_ids.clone(),
            replaced: self.replaced.clone(),
            incarnation_ids: self.incarnation_ids.clone(),
            peer_incarnations: self.peer_incarnations.clone(),
            notice: ClusterNotice {
                origin: self.backup_id,
                recipient: self.names.get(to).cloned(),
                checkpoint: Some(self.checkpoint),
                recipient_checkpoint: Some(self.peer_checkpoint(to)),
                ..ClusterNotice::default()
            },
        }
    }

    /// Records a member's new directory and marks its old one as replaced.
    fn replace_peer_directory(&mut self, member: usize, disk: u64) {
        let former = std::mem::replace(&mut self.directory_ids[member], disk);
        if former != disk {
            self.peer_incarnations[member] = (0, 0);
            self.replaced.extend(Some(former).filter(|&former| former != 0));
            let surplus = self.replaced.len().saturating_sub(REPLACED_MAX);
            self.replaced.drain(..surplus);
        }
    }
}

/// Checks that the directory belongs to this member, or claims it if it is new. Returns the number
/// of members at the previous start, since more may have been added.
fn claim_or_verify_member(
    store: &mut Store<FileDevice>,
    owner: Option<Vec<u8>>,
    (names, founders): (&[String], usize),
    options: &Options,
) -> Result<usize, ServeError> {
    let name = &options.members[options.me].name;
    let member = identity_text(name, names, founders);
    let Some(owner) = owner else {
        store.put(IDENTITY_CELL, member.as_bytes())?;
        return Ok(names.len());
    };
    if owner == member.as_bytes() {
        return Ok(names.len());
    }
    if let Some(count) = previous_member_count(&owner, name, names, founders) {
        store.put(IDENTITY_CELL, member.as_bytes())?;
        return Ok(count);
    }
    let (owner, path) = (String::from_utf8_lossy(&owner), options.data.display());
    let text = format!("{path}: this directory belongs to {owner}, not to {member}");
    Err(ServeError::Foreign(text))
}

/// Returns the text stored in the [`IDENTITY_CELL`] cell.
pub(crate) fn identity_text(name: &str, names: &[String], founders: usize) -> String {
    let (first, later) = names.split_at(founders);
    let later = if later.is_empty() { String::new() } else { format!(" and {}", later.join(",")) };
    format!("{name} of {}{later}", first.join(","))
}

/// If `owner` names the same member in a shorter member list, returns the length of that list.
fn previous_member_count(
    owner: &[u8],
    name: &str,
    names: &[String],
    founders: usize,
) -> Option<usize> {
    let mut counts = founders..names.len();
    counts.find(|&count| owner == identity_text(name, &names[..count], founders).as_bytes())
}

fn decode_u64s(cell: Option<Vec<u8>>) -> Vec<u64> {
    let cell = cell.unwrap_or_default();
    cell.as_chunks().0.iter().map(|number| u64::from_le_bytes(*number)).collect()
}

/// Returns the number at the start of a cell, or 0 if there is none.
pub(crate) fn read_first_u64(store: &mut dyn Disk, cell: &str) -> Result<u64, DiskError> {
    Ok(decode_u64s(store.get(cell)?).first().copied().unwrap_or(0))
}

/// Returns whether a cluster was founded by a version whose backups name their cluster. The random
/// ID of an older cluster gives `true` with a probability of 2⁻¹⁶.
#[must_use]
pub const fn is_named_in_backups(cluster: u64) -> bool {
    cluster >> GROUP_TAG_SHIFT == GROUP_TAG
}

pub(crate) fn new_disk_id() -> u64 {
    random_id(DOMAIN_DISK)
}

/// Checks that the directory belongs to this system, or claims it if it is new.
fn claim_or_verify_system(
    store: &mut Store<FileDevice>,
    system: &str,
    is_new: bool,
    options: &Options,
) -> Result<(), ServeError> {
    if is_new {
        return store.put(SYSTEM_CELL, system.as_bytes()).map_err(ServeError::Disk);
    }
    let known = store.get(SYSTEM_CELL)?;
    let known = known.as_deref().unwrap_or(LEGACY_SYSTEM.as_bytes());
    if known == system.as_bytes() {
        return Ok(());
    }
    Err(ServeError::Foreign(format!(
        "{}: this directory belongs to {}, not to {system}; choose another directory with --data",
        options.data.display(),
        String::from_utf8_lossy(known)
    )))
}

fn random_id(domain: u64) -> u64 {
    draw_key(wall_ns(), domain, u64::from(std::process::id()), 0).max(1)
}

#[cfg(test)]
mod tests;
