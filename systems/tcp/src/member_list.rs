//! The member list of a cluster whose membership has changed, and the file that stores it.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use serde::{Deserialize, Serialize};
use squall_node::{ActorId, Cluster, MachineClocks};

use crate::directory::{DataDirectory, error_at, lock_directory, new_disk_id};
use crate::options::{Peer, ServeError};

/// Maximum number of members that a cluster can ever have had. Further ones are refused.
pub const MEMBERS_MAX: usize = 100;
pub(crate) const FILE: &str = "MEMBERS";

/// All members that a cluster has ever had. A member's position is its ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberList {
    /// Number of changes so far. A list with a higher version replaces one with a lower.
    pub version: u64,
    /// Number of founding members, which come first.
    pub founders: usize,
    /// The members.
    pub members: Vec<MemberEntry>,
}

/// An entry of the member list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberEntry {
    /// The member's name.
    pub name: String,
    /// The `HOST:PORT` that other members connect to.
    pub address: String,
    /// The ID of the data directory with which it joined, or 0 if it has not joined yet.
    pub disk: u64,
    /// Whether it still belongs to the cluster.
    pub standing: MembershipState,
}

/// The stages of a membership, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MembershipState {
    /// The member belongs to the cluster.
    Active,
    /// The member is handing over its votes and its data.
    Leaving,
    /// The other members no longer accept its connections.
    Removed,
}

/// The contents of the file.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct MemberListFile {
    /// The ID that a joining member has chosen for its directory, or 0.
    pub(crate) disk: u64,
    /// The ID of the cluster that it joins, or 0 if that is unknown.
    #[serde(default)]
    pub(crate) cluster: u64,
    pub(crate) list: Option<MemberList>,
}

impl MemberListFile {
    pub(crate) fn read(data: &Path) -> Result<Self, ServeError> {
        let bytes = match fs::read(data.join(FILE)) {
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                return Ok(Self::default());
            }
            bytes => bytes.map_err(|error| error_at(&data.join(FILE), &error))?,
        };
        let stored = serde_json::from_slice::<Self>(&bytes).ok();
        let stored = stored.filter(|it| it.list.as_ref().is_none_or(MemberList::is_valid));
        stored.ok_or_else(|| ServeError::Damaged(data.to_owned(), format!("{FILE} is invalid")))
    }

    /// Stores the addresses that flags have changed, so that later starts do not need those flags.
    pub(crate) fn persist_addresses(&mut self, peers: &[Peer], data: &Path) {
        let listed = self.list.iter_mut().flat_map(|list| &mut list.members).zip(peers);
        let moved = listed.filter(|(member, peer)| member.address != peer.address);
        if moved.map(|(member, peer)| member.address.clone_from(&peer.address)).count() > 0 {
            // A member with a full disk must still start.
            self.write(data).ok();
        }
    }

    /// Replaces the file atomically and durably.
    pub(crate) fn write(&self, data: &Path) -> io::Result<()> {
        let staged = data.join(format!(".{FILE}"));
        let stage = || {
            let mut file = File::create(&staged)?;
            file.write_all(&serde_json::to_vec_pretty(self)?)?;
            file.sync_all()
        };
        stage().map_err(|error| error_at(&staged, &error))?;

        let path = data.join(FILE);
        let renamed = fs::rename(&staged, &path).and_then(|()| File::open(data)?.sync_all());
        renamed.map_err(|error| error_at(&path, &error))
    }
}

impl MemberList {
    /// Returns the list of a cluster that has never changed.
    pub(crate) fn initial(members: &[Peer], founders: usize) -> Self {
        let listed = |Peer { name, address }: &Peer| MemberEntry {
            name: name.clone(),
            address: address.clone(),
            disk: 0,
            standing: MembershipState::Active,
        };
        Self { version: 0, founders, members: members.iter().map(listed).collect() }
    }

    /// Reads the list in a data directory. There is none if the membership has never changed.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid.
    pub fn load(data: &Path) -> Result<Option<Self>, ServeError> {
        Ok(MemberListFile::read(data)?.list)
    }

    /// Prepares the data directory of a joining member. `fetch` obtains the list from the cluster,
    /// given the directory's ID. That ID stays the same if this is tried again.
    ///
    /// # Errors
    /// Fails if the directory cannot be written, or with the error from `fetch`.
    pub fn join(
        data: &Path,
        fetch: &mut dyn FnMut(u64) -> Result<Self, ServeError>,
    ) -> Result<Self, ServeError> {
        Self::join_cluster(data, 0, fetch)
    }

    /// Like [`MemberList::join`], but the member then accepts only the cluster with this
    /// [ID](crate::ClusterHealth::cluster), unless it is 0.
    ///
    /// # Errors
    /// See [`MemberList::join`].
    pub fn join_cluster(
        data: &Path,
        cluster: u64,
        fetch: &mut dyn FnMut(u64) -> Result<Self, ServeError>,
    ) -> Result<Self, ServeError> {
        let _lock = lock_directory(data)?;
        let mut stored = MemberListFile::read(data)?;
        if stored.disk == 0 {
            if !DataDirectory(data).store_files().is_empty() {
                let text = format!(
                    "{}: --join requires an empty directory; move this one aside",
                    data.display()
                );
                return Err(ServeError::Foreign(text));
            }
            stored.disk = new_disk_id();
            stored.write(data)?;
        }
        let list = fetch(stored.disk)?;
        (stored.cluster, stored.list) = (cluster, Some(list.clone()));
        stored.write(data)?;
        Ok(list)
    }

    pub(crate) fn is_valid(&self) -> bool {
        (1..=self.members.len()).contains(&self.founders) && self.members.len() <= MEMBERS_MAX
    }

    /// Returns the position of the member with this name.
    #[must_use]
    pub fn position(&self, name: &str) -> Option<usize> {
        self.members.iter().position(|member| member.name == name)
    }

    /// Returns all members. Addresses in `given` take precedence, so that a member can be moved.
    ///
    /// # Errors
    /// Fails if `given` names a member that is not on the list.
    pub fn peers(&self, given: &[Peer]) -> Result<Vec<Peer>, ServeError> {
        if let Some(Peer { name, .. }) = given.iter().find(|it| self.position(&it.name).is_none()) {
            return Err(ServeError::Foreign(format!(
                "{name} is in --members, but not in this cluster; add it with `squall member add`"
            )));
        }
        let peer = |MemberEntry { name, address, .. }: &MemberEntry| {
            let own = given.iter().find(|peer| peer.name == *name).cloned();
            own.unwrap_or_else(|| Peer { name: name.clone(), address: address.clone() })
        };
        Ok(self.members.iter().map(peer).collect())
    }

    pub(crate) fn is_removed(&self, at: usize) -> bool {
        self.members.get(at).is_some_and(|member| member.standing == MembershipState::Removed)
    }

    /// Returns what the node needs to know about the list.
    pub(crate) fn to_cluster(&self, level: u32, clocks: Vec<Option<MachineClocks>>) -> Cluster {
        let all = (0..).map(ActorId).zip(&self.members);
        let retired =
            all.filter(|(_, it)| it.standing != MembershipState::Active).map(|(id, _)| id);
        Cluster {
            version: self.version,
            founders: self.founders,
            retired: retired.collect(),
            level,
            clocks,
        }
    }
}
