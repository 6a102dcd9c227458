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
mod fence;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use squall_disk::{DirectoryLock, FileDevice, LockError, Store};
use squall_node::binary::put_u64;
use squall_node::{Disk, DiskError, draw_key};

pub(crate) use self::admission::Admission;
pub(crate) use self::fence::{check_fence, fence};
use crate::frame::{Hello, Notice};
use crate::list::{MemberList, Stored};
use crate::options::{Options, ServeError};
use crate::system::wall_ns;

/// The cell that names the member and its cluster: `n1 of n1,n2,n3`, or `n1 of n1,n2,n3 and n4` if
/// n4 is not a founding member.
pub(crate) const IDENTITY: &str = "member";
/// The cell that names the system that owns the directory.
pub(crate) const SYSTEM: &str = "system";
/// The system assumed for directories that predate the `system` cell.
pub(crate) const FIRST_SYSTEM: &str = "raft-kv";
/// The cell with the directory ID, and whether the directory replaces a lost one.
const DISK: &str = "disk";
/// The cell with the group ID, the members' directory IDs and the IDs of replaced directories.
pub(crate) const GROUP: &str = "group";
/// The cell with this directory's recent incarnation IDs and the latest one seen from each member.
const LIVES: &str = "lives";
/// The cell that extends `group` and `lives` to the members that `member` does not name. Each has
/// its position, its directory ID, and the ID and number of its latest incarnation.
const JOINED: &str = "joined";
/// The cell with the ID of the backup that the directory was restored from.
pub(crate) const ORIGIN: &str = "origin";
/// The cell with the checkpoint number.
pub(crate) const CHECKPOINT: &str = "checkpoint";
/// Maximum number of incarnation IDs stored; the oldest are dropped.
const LIVES_MAX: usize = 32;
/// Maximum number of replaced directory IDs stored; the oldest are dropped.
const REPLACED_MAX: usize = 64;
const DOMAIN_DISK: u64 = 0x6469_736b_5f69_6400;
const DOMAIN_GROUP: u64 = 0x6772_6f75_705f_6964;
const DOMAIN_LIFE: u64 = 0x6c69_6665_5f69_6400;

/// Locks the data directory for this process.
pub(crate) fn take(data: &Path) -> Result<DirectoryLock, ServeError> {
    DirectoryLock::take(data).map_err(|error| match error {
        LockError::Taken(holder) => ServeError::Taken(data.to_owned(), holder),
        LockError::Foreign(file) => ServeError::Foreign(format!(
            "{}: found {file}, which is not a squall file; --data must be a dedicated directory. \
             (If this is a copy of a member's data without its LOCK file, create an empty one.)",
            data.display()
        )),
        LockError::Io(error) => {
            ServeError::Disk(DiskError::Failed(format!("{}: {error}", data.display())))
        }
    })
}

/// The identity of a member's data directory, and its records of the other members' directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Directory {
    names: Vec<String>,
    /// Number of founding members, which come first in `names`.
    founders: usize,
    me: usize,
    /// Number of members that the `member` cell names.
    named: usize,
    /// Whether a member list decides which directories may join.
    has_list: bool,
    /// The ID of the backup that the cluster was restored from, or 0.
    pub(crate) origin: u64,
    /// The only group that this directory may join, or 0 if `--join` has not named one.
    pub(crate) invited_by: u64,
    /// Whether founding a group is postponed, so that former peers can object.
    pub(crate) is_on_probation: bool,
    /// The latest durable checkpoint number.
    pub(crate) checkpoint: u64,
    /// The highest checkpoint number that each peer's directory has reported, by directory ID.
    checkpoints: BTreeMap<u64, u64>,
    pub(crate) number: u64,
    /// Whether this directory replaces a lost one.
    pub(crate) recovers: bool,
    /// The group ID, or 0 until this member belongs to a group.
    pub(crate) group: u64,
    /// Each member's directory ID, or 0 if unknown. Before the group is founded, these come from
    /// the hellos received so far.
    pub(crate) disks: Vec<u64>,
    /// The IDs of directories that have been replaced.
    replaced: Vec<u64>,
    /// Members that have reported that they do not belong to a group yet.
    ungrouped_members: BTreeSet<usize>,
    /// This directory's recent incarnation IDs, ending with the current one.
    lives: Vec<u64>,
    /// The ID (0 for none) and number of the latest incarnation seen from each member.
    pub(crate) heard: Vec<(u64, u32)>,
    /// Number of incarnations before the current one.
    pub(crate) incarnation: u32,
}

impl Directory {
    /// Opens the member's data directory, and initializes it if it is new. If `system` is given,
    /// the directory must belong to that system. `founders` is the number of founding members.
    pub(crate) fn open(
        options: &Options,
        system: Option<&str>,
        (founders, stored): (usize, &Stored),
    ) -> Result<(Store<FileDevice>, Self), ServeError> {
        let names: Vec<String> = options.members.iter().map(|peer| peer.name.clone()).collect();
        let me = options.me;
        check_fence(&options.data)?;
        let mut store = Store::new(FileDevice::open(&options.data)?);
        let owner = store.get(IDENTITY)?;
        if let Some(system) = system {
            check_system(&mut store, system, owner.is_none(), options)?;
        }
        let has_list = stored.list.is_some();
        let is_named = |count: &usize| {
            let member = identity(&names[me], &names[..*count], founders);
            owner.as_ref().is_none_or(|owner| owner == member.as_bytes())
        };
        let named = (founders..=names.len()).find(is_named).filter(|_| has_list);
        let named = named.unwrap_or(names.len());
        let known = check_member(&mut store, owner, (&names[..named], founders), options)?;
        let mut group = numbers(store.get(GROUP)?).into_iter();
        let (number, disks) = (group.next().unwrap_or(0), group.by_ref().take(known));
        let mut disks: Vec<u64> = disks.collect();
        disks.resize(names.len(), 0);
        let disk = store.get(DISK)?.unwrap_or_default();
        let lives = numbers(store.get(LIVES)?);
        let (heard, lives) = lives.split_at(lives.len().min(2 * known));
        let mut heard: Vec<(u64, u32)> = heard
            .as_chunks()
            .0
            .iter()
            .map(|&[life, at]| (life, at.try_into().unwrap_or(0)))
            .collect();
        heard.resize(names.len(), (0, 0));
        let mut directory = Self {
            number: numbers(Some(disk.clone())).first().copied().unwrap_or(0),
            recovers: disk.last() == Some(&1),
            group: number,
            disks,
            replaced: group.collect(),
            ungrouped_members: BTreeSet::new(),
            names,
            founders,
            me,
            named,
            has_list,
            origin: first_number(&mut store, ORIGIN)?,
            invited_by: stored.cluster,
            is_on_probation: false,
            checkpoint: first_number(&mut store, CHECKPOINT)?,
            checkpoints: BTreeMap::new(),
            lives: lives.to_vec(),
            heard,
            incarnation: 0,
        };
        directory.begin_life(&mut store)?;
        let is_ungrouped = directory.group == 0;
        if is_ungrouped {
            directory.await_group(stored.disk, options.recovers)?;
        }
        if is_ungrouped || known < named {
            directory.keep(&mut store)?;
        }
        stored.list.iter().for_each(|list| directory.follow(list));
        Ok((store, directory))
    }

    /// Loads the records of the members that joined later, and adds an incarnation ID.
    fn begin_life(&mut self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        for &[at, disk, life, incarnation] in numbers(store.get(JOINED)?).as_chunks().0 {
            if let Some(at) = usize::try_from(at).ok().filter(|at| *at < self.names.len()) {
                (self.disks[at], self.heard[at]) =
                    (disk, (life, incarnation.try_into().unwrap_or(0)));
            }
        }
        self.lives.push(draw(DOMAIN_LIFE));
        let surplus = self.lives.len().saturating_sub(LIVES_MAX);
        self.lives.drain(..surplus);
        self.keep_lives(store)
    }

    /// Prepares a directory that has no group. `chosen` is its ID if it has already announced one.
    fn await_group(&mut self, chosen: u64, recovers: bool) -> Result<(), ServeError> {
        if self.number == 0 {
            self.number = if chosen == 0 { new_disk_id() } else { chosen };
        }
        self.recovers |= recovers;
        if self.recovers && self.origin != 0 {
            return Err(ServeError::Foreign(format!(
                "{} holds a restored backup, which can only start a new cluster. To replace a \
                 lost disk, use --recover with an empty directory",
                self.names[self.me]
            )));
        }
        if let Some(why) = self.has_nothing_to_recover() {
            return Err(ServeError::Foreign(why));
        }
        self.disks[self.me] = self.number;
        self.is_on_probation = !self.has_list && (self.founders == 1 || self.origin != 0);
        self.maybe_found();
        Ok(())
    }

    /// Founds the group if it was only waiting for objections.
    pub(crate) fn end_probation(&mut self) {
        self.is_on_probation = false;
        if self.group == 0 {
            self.maybe_found();
        }
    }

    /// Records the checkpoint number in a member's heartbeat.
    pub(crate) fn record_checkpoint(&mut self, member: usize, checkpoint: u64) {
        self.checkpoints.insert(self.disks[member], checkpoint);
    }

    fn checkpoint_of(&self, member: usize) -> u64 {
        self.disks.get(member).and_then(|disk| self.checkpoints.get(disk)).map_or(0, |it| *it)
    }

    /// Adds the new members of a list, and the directories with which they joined.
    pub(crate) fn follow(&mut self, list: &MemberList) {
        self.has_list = true;
        self.names = list.members.iter().map(|member| member.name.clone()).collect();
        self.disks.resize(self.names.len(), 0);
        self.heard.resize(self.names.len(), (0, 0));
        if self.group != 0 {
            let unknown = self.disks.iter_mut().zip(&list.members).filter(|(disk, _)| **disk == 0);
            unknown.for_each(|(disk, member)| *disk = member.disk);
        }
    }

    fn keep_joined(&self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        let mut joined = Vec::new();
        for at in self.named..self.names.len() {
            let (life, incarnation) = self.heard[at];
            let numbers = [at as u64, self.disks[at], life, incarnation.into()];
            numbers.into_iter().for_each(|number| put_u64(&mut joined, number));
        }
        if joined.is_empty() { Ok(()) } else { store.put(JOINED, &joined) }
    }

    /// Writes the directory and group IDs. They become durable with the next sync.
    pub(crate) fn keep(&self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        let mut disk = self.number.to_le_bytes().to_vec();
        disk.push(u8::from(self.recovers));
        store.put(DISK, &disk)?;
        if self.group == 0 {
            return Ok(());
        }
        if self.origin != 0 {
            store.put(ORIGIN, &self.origin.to_le_bytes())?;
        }
        let mut group = Vec::new();
        let numbers = [&[self.group][..], &self.disks[..self.named], &self.replaced];
        numbers.into_iter().flatten().for_each(|&number| put_u64(&mut group, number));
        self.keep_joined(store)?;
        store.put(GROUP, &group)
    }

    /// Records a peer's current incarnation, and returns whether it has changed.
    pub(crate) fn hear(&mut self, hello: &Hello) -> bool {
        let Some(&life) = hello.lives.last() else { return false };
        let heard = (life, hello.incarnation);
        std::mem::replace(&mut self.heard[hello.from as usize], heard) != heard
    }

    /// Writes the incarnation IDs. They become durable with the next sync.
    pub(crate) fn keep_lives(&self, store: &mut Store<FileDevice>) -> Result<(), DiskError> {
        let mut lives = Vec::new();
        for &(life, incarnation) in &self.heard[..self.named] {
            put_u64(&mut lives, life);
            put_u64(&mut lives, u64::from(incarnation));
        }
        self.lives.iter().for_each(|&life| put_u64(&mut lives, life));
        self.keep_joined(store)?;
        store.put(LIVES, &lives)
    }

    /// Returns an error message if this member is recovering but no other founder has a group.
    fn has_nothing_to_recover(&self) -> Option<String> {
        let is_alone =
            (0..self.founders).all(|at| at == self.me || self.ungrouped_members.contains(&at));
        (self.recovers && is_alone && !self.has_list).then(|| {
            format!(
                "{} has nothing to recover, because no member in --members belongs to a group. If \
                 members were added later, replace --members with --join and the address of one \
                 of them. For a new cluster, start it without --recover",
                self.names[self.me]
            )
        })
    }

    /// Founds the group if this is the first member and all founders have connected.
    fn maybe_found(&mut self) {
        let is_founder = self.me == 0 && !self.recovers && !self.has_list;
        if is_founder && !self.is_on_probation && !self.disks[..self.founders].contains(&0) {
            self.group = draw(DOMAIN_GROUP);
        }
    }

    /// Returns a message that lists the missing founders, if the group is still waiting for any.
    pub(crate) fn missing(&self) -> Option<String> {
        if self.group != 0 || self.has_list {
            return None;
        }
        let founders = self.names.iter().zip(&self.disks).take(self.founders);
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
    pub(crate) fn hello(&self, cluster: u64, to: usize) -> Hello {
        let place = |at: usize| u32::try_from(at).expect("the member count fits in u32");
        Hello {
            cluster,
            from: place(self.me),
            to: place(to),
            incarnation: self.incarnation,
            disk: self.number,
            recovers: self.recovers,
            group: self.group,
            disks: self.disks.clone(),
            replaced: self.replaced.clone(),
            lives: self.lives.clone(),
            heard: self.heard.clone(),
            notice: Notice {
                origin: self.origin,
                recipient: self.names.get(to).cloned(),
                checkpoint: Some(self.checkpoint),
                recipient_checkpoint: Some(self.checkpoint_of(to)),
                ..Notice::default()
            },
        }
    }

    /// Records a member's new directory and marks its old one as replaced.
    fn replace(&mut self, member: usize, disk: u64) {
        let former = std::mem::replace(&mut self.disks[member], disk);
        if former != disk {
            self.heard[member] = (0, 0);
            self.replaced.extend(Some(former).filter(|&former| former != 0));
            let surplus = self.replaced.len().saturating_sub(REPLACED_MAX);
            self.replaced.drain(..surplus);
        }
    }
}

/// Checks that the directory belongs to this member, or claims it if it is new. Returns the number
/// of members at the previous start, since more may have been added.
fn check_member(
    store: &mut Store<FileDevice>,
    owner: Option<Vec<u8>>,
    (names, founders): (&[String], usize),
    options: &Options,
) -> Result<usize, ServeError> {
    let name = &options.members[options.me].name;
    let member = identity(name, names, founders);
    let Some(owner) = owner else {
        store.put(IDENTITY, member.as_bytes())?;
        return Ok(names.len());
    };
    if owner == member.as_bytes() {
        return Ok(names.len());
    }
    if let Some(count) = grown(&owner, name, names, founders) {
        store.put(IDENTITY, member.as_bytes())?;
        return Ok(count);
    }
    let (owner, path) = (String::from_utf8_lossy(&owner), options.data.display());
    let text = format!("{path}: this directory belongs to {owner}, not to {member}");
    Err(ServeError::Foreign(text))
}

/// Returns the text stored in the [`IDENTITY`] cell.
pub(crate) fn identity(name: &str, names: &[String], founders: usize) -> String {
    let (first, later) = names.split_at(founders);
    let later = if later.is_empty() { String::new() } else { format!(" and {}", later.join(",")) };
    format!("{name} of {}{later}", first.join(","))
}

/// If `owner` names the same member in a shorter member list, returns the length of that list.
fn grown(owner: &[u8], name: &str, names: &[String], founders: usize) -> Option<usize> {
    let mut counts = founders..names.len();
    counts.find(|&count| owner == identity(name, &names[..count], founders).as_bytes())
}

fn numbers(cell: Option<Vec<u8>>) -> Vec<u64> {
    let cell = cell.unwrap_or_default();
    cell.as_chunks().0.iter().map(|number| u64::from_le_bytes(*number)).collect()
}

/// Returns the number at the start of a cell, or 0 if there is none.
pub(crate) fn first_number(store: &mut Store<FileDevice>, cell: &str) -> Result<u64, DiskError> {
    Ok(numbers(store.get(cell)?).first().copied().unwrap_or(0))
}

pub(crate) fn new_disk_id() -> u64 {
    draw(DOMAIN_DISK)
}

/// Checks that the directory belongs to this system, or claims it if it is new.
fn check_system(
    store: &mut Store<FileDevice>,
    system: &str,
    is_new: bool,
    options: &Options,
) -> Result<(), ServeError> {
    if is_new {
        return store.put(SYSTEM, system.as_bytes()).map_err(ServeError::Disk);
    }
    let known = store.get(SYSTEM)?;
    let known = known.as_deref().unwrap_or(FIRST_SYSTEM.as_bytes());
    if known == system.as_bytes() {
        return Ok(());
    }
    Err(ServeError::Foreign(format!(
        "{}: this directory belongs to {}, not to {system}; choose another directory with --data",
        options.data.display(),
        String::from_utf8_lossy(known)
    )))
}

fn draw(domain: u64) -> u64 {
    draw_key(wall_ns(), domain, u64::from(std::process::id()), 0).max(1)
}

#[cfg(test)]
mod tests;
