//! The users, groups and file owners of a container. They exist only in the model, so an entry
//! point can start as root, change owners and drop its privileges without having any.
//!
//! Owners do not restrict access. A file of the image belongs to whoever examines it, until a
//! program changes its owner.

use alloc::vec::Vec;

use crate::abi::{EINVAL, EPERM};
use crate::calls::{Caller, Outcome, require};
use crate::disk::view::PRIVATE_FILES_MAX;
use crate::memory::integers;
use crate::{Args, Container, Stat};

/// The index of a kind of ID.
pub(crate) const USER: usize = 0;
pub(crate) const GROUP: usize = 1;
const EFFECTIVE: usize = 1;
const ROOT: u32 = 0;
/// The argument that leaves an ID unchanged.
const UNCHANGED: u32 = u32::MAX;
const GROUPS_MAX: u64 = 1_024;

/// The capabilities that Docker gives to root.
const CAPABILITIES: u32 = 0xa804_25fb;
const LAST_CAPABILITY: u64 = 40;
const CAPABILITY_VERSION: u32 = 0x2008_0522;
const PR_GET_KEEPCAPS: u32 = 7;
const PR_SET_KEEPCAPS: u32 = 8;
const PR_CAPBSET_READ: u32 = 23;
const PR_CAPBSET_DROP: u32 = 24;
const PR_GET_SECUREBITS: u32 = 27;
const PR_SET_SECUREBITS: u32 = 28;
const PR_GET_NO_NEW_PRIVS: u32 = 39;
const PR_CAP_AMBIENT: u32 = 47;

#[derive(Clone, Default)]
pub(crate) struct Credentials {
    /// The real, effective and saved IDs of the user and of the group.
    pub(crate) ids: [[u32; 3]; 2],
    groups: Vec<u32>,
    /// Whether it stays privileged under another user, until its next `execve`.
    pub(crate) keeps_capabilities: bool,
}

impl Credentials {
    pub(crate) fn of(container: &Container) -> Self {
        let group = container.groups.first().copied().unwrap_or(ROOT);
        let ids = [[container.user; 3], [group; 3]];
        Self { ids, groups: container.groups.clone(), keeps_capabilities: false }
    }

    const fn is_privileged(&self) -> bool {
        self.ids[USER][EFFECTIVE] == ROOT || self.keeps_capabilities
    }

    /// Does what `setresuid` or `setresgid` does.
    pub(crate) fn set_ids(&mut self, kind: usize, args: Args) -> Outcome {
        let old = self.ids[kind];
        let new = core::array::from_fn(|index| or_unchanged(args[index], old[index]));
        require(self.is_privileged() || new.iter().all(|id| old.contains(id)), EPERM)?;
        self.ids[kind] = new;
        Ok(0)
    }
}

const fn or_unchanged(argument: u64, old: u32) -> u32 {
    if argument as u32 == UNCHANGED { old } else { argument as u32 }
}

impl Caller<'_> {
    /// Returns the effective user and group, on any machine.
    pub(crate) fn credentials(&self) -> [u32; 2] {
        match self.kernel.is_container() {
            true => self.kernel.processes[&self.pid].credentials.ids.map(|ids| ids[EFFECTIVE]),
            false => self.host.credentials(),
        }
    }

    /// Stands for `getuid` and its relatives. The arguments are indexes into [`Credentials::ids`].
    pub(crate) fn getid(&mut self, [kind, index, ..]: Args) -> Outcome {
        let ids = self.process().credentials.ids.get(kind as usize).ok_or(EINVAL)?;
        Ok((*ids.get(index as usize).ok_or(EINVAL)?).into())
    }

    pub(crate) fn getgroups(&mut self, [room, out, ..]: Args) -> Outcome {
        let groups = self.process().credentials.groups.clone();
        if room as u32 > 0 {
            require(room as u32 as usize >= groups.len(), EINVAL)?;
            self.store(out, &integers(&groups))?;
        }
        Ok(groups.len() as u64)
    }

    pub(crate) fn setgroups(&mut self, [count, list, ..]: Args) -> Outcome {
        require(self.process().credentials.is_privileged(), EPERM)?;
        require(count <= GROUPS_MAX, EINVAL)?;
        let groups = (0..count).map(|index| self.load_u32(list + 4 * index));
        self.process().credentials.groups = groups.collect::<Outcome<_>>()?;
        Ok(0)
    }

    pub(crate) fn capget(&mut self, [header, out, ..]: Args) -> Outcome {
        if self.load_u32(header)? != CAPABILITY_VERSION {
            self.store(header, &integers(&[CAPABILITY_VERSION]))?;
            return require(out == 0, EINVAL).map(|()| 0);
        }
        let set = if self.process().credentials.is_privileged() { CAPABILITIES } else { 0 };
        self.store_optional(out, &integers(&[set, set, 0, 0, 0, 0]))
    }

    /// Single capabilities are not tracked, so this only checks that none is gained.
    pub(crate) fn capset(&mut self, [_, sets, ..]: Args) -> Outcome {
        let is_empty = self.load_words::<1>(sets)? == [0];
        require(is_empty || self.process().credentials.is_privileged(), EPERM).map(|()| 0)
    }

    /// Answers the options of `prctl` with which programs drop their privileges.
    pub(crate) fn control_capabilities(&mut self, option: u32, argument: u64) -> Outcome {
        let credentials = &mut self.process().credentials;
        match option {
            PR_GET_KEEPCAPS => return Ok(credentials.keeps_capabilities.into()),
            PR_SET_KEEPCAPS if credentials.ids[USER][EFFECTIVE] == ROOT => {
                credentials.keeps_capabilities = argument != 0;
            }
            PR_CAPBSET_READ if argument <= LAST_CAPABILITY => {
                return Ok(u64::from(CAPABILITIES) >> argument & 1);
            }
            PR_SET_KEEPCAPS | PR_CAPBSET_DROP | PR_GET_SECUREBITS | PR_SET_SECUREBITS
            | PR_GET_NO_NEW_PRIVS | PR_CAP_AMBIENT => {}
            _ => return Err(EINVAL.into()),
        }
        Ok(0)
    }

    /// Gives a program the attributes of a file, on any machine.
    pub(crate) fn store_stat(&mut self, out: u64, mut stat: Stat) -> Outcome {
        if self.kernel.is_container() {
            stat.owner = self.owner_of(stat.inode);
            stat.has_modeled_owner = true;
        }
        self.store(out, &self.host.encode_stat(&stat))
    }

    fn owner_of(&self, inode: u64) -> [u32; 2] {
        self.kernel.disk.owners.get(&inode).copied().unwrap_or_else(|| self.credentials())
    }

    /// Does what `chown` does, given the inode number that programs see.
    pub(crate) fn change_owner(&mut self, inode: u64, [user, group]: [u64; 2]) -> Outcome<()> {
        let old = self.owner_of(inode);
        let new = [or_unchanged(user, old[USER]), or_unchanged(group, old[GROUP])];

        let own = self.credentials();
        let credentials = &self.process().credentials;
        let is_own_file = old[USER] == own[USER] && new[USER] == own[USER];
        let is_own_group = new[GROUP] == own[GROUP] || credentials.groups.contains(&new[GROUP]);
        require(new == old || credentials.is_privileged() || is_own_file && is_own_group, EPERM)?;

        self.record_owner(inode, new);
        Ok(())
    }

    pub(crate) fn record_owner(&mut self, inode: u64, owner: [u32; 2]) {
        // Deleted files keep their entries, so the oldest ones are dropped at this limit.
        let owners = &mut self.kernel.disk.owners;
        if owners.len() as u64 >= PRIVATE_FILES_MAX {
            owners.pop_first();
        }
        owners.insert(inode, owner);
    }
}
