//! Operators' requests to a member: its status, changes to the member list, and backups. They
//! reach the node through [`Node::control`](squall_node::Node::control).

use alloc::vec::Vec;

use squall_node::{ActorId, Refusal};
pub use squall_raft::archive;
pub use squall_raft::{EntryId, Index, Members, Term};

pub use crate::record::restore_marker_entry;
pub use crate::replay::replay;

/// The bytes that precede the state in the snapshot of a group that has had no clients.
pub const EMPTY_SNAPSHOT_HEADER: [u8; 16] = [0; 16];

/// A request, and the place for its response.
#[derive(Debug)]
pub struct Control {
    /// The group that the request concerns, or 0 if there is only one.
    pub group: u16,
    /// The request.
    pub request: Request,
    /// The response, or `None` if the node has not started.
    pub response: Option<Result<Response, Refusal>>,
}

/// An operator's request. Only a leader accepts [`Request::Propose`] and [`Request::BeginExport`].
#[derive(Clone, Debug)]
pub enum Request {
    /// Returns [`Response::Status`].
    Status,
    /// Proposes a member list with this version. The log decides between competing proposals, and
    /// [`Status::member_list`] shows the winner.
    Propose(u64, Vec<u8>),
    /// Begins to export a snapshot that includes every write acknowledged so far. Returns
    /// [`Response::Export`].
    BeginExport,
    /// Returns the next [`Response::Piece`] of an export, [`Response::Pending`] or
    /// [`Response::Done`].
    Export(u64),
    /// Frees an export.
    EndExport(u64),
}

/// The response to a [`Request`].
#[derive(Clone, Debug)]
pub enum Response {
    /// The request is complete.
    Done,
    /// The leader is still confirming its leadership.
    Pending,
    /// The member's status.
    Status(Status),
    /// The number of a new export.
    Export(u64),
    /// The last entry that the snapshot covers, and its next bytes.
    Piece(EntryId, Vec<u8>),
}

/// A member's knowledge of the cluster.
#[derive(Clone, Debug, Default)]
pub struct Status {
    /// All groups, in order.
    pub groups: Vec<GroupStatus>,
    /// The version and the encoding of the member list in the local replica of group 0.
    pub member_list: (u64, Vec<u8>),
}

/// A member's knowledge of one group.
#[derive(Clone, Debug, Default)]
pub struct GroupStatus {
    /// The leader, if it is known.
    pub leader: Option<ActorId>,
    /// The last membership that is known to be committed, or `None` during a change.
    pub members: Option<Members>,
    /// If this member leads, each follower with the number of entries that it lacks.
    pub lags: Vec<(ActorId, u64)>,
}

/// A request for the condition of a member's replicas, and the place for its response. The first
/// one makes the member compute digests of its states, and each continues that work briefly.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Inspection {
    /// Whether the node has responded.
    pub is_running: bool,
    /// Whether a replica is recovering from a lost disk, and so cannot vote.
    pub is_recovering: bool,
    /// The groups of those replicas, if the member hosts several.
    pub recovering_groups: Vec<u16>,
    /// The approximate memory of all states.
    pub state_bytes: usize,
    /// The latest digests of each replica.
    pub digests: Vec<Digest>,
    /// Whether a digest is incomplete, so that the next inspection should follow soon.
    pub is_hashing: bool,
}

/// A hash of one replica's state. All replicas of a group have the same value at the same index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Digest {
    /// The group, or 0 if there is only one.
    pub group: u16,
    /// The last entry that the state reflects.
    pub index: u64,
    /// The hash.
    pub value: u64,
}
