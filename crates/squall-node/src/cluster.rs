//! The facts about a cluster that can change while a node runs.

use alloc::vec::Vec;

use crate::{ActorId, MachineClocks};

/// The feature level of this version.
///
/// | level | adds |
/// |---|---|
/// | 1 | the log entries of scripts, membership changes and further Redis commands |
/// | 2 | the log entry that follows a restore; heartbeats and state digests between members |
/// | 3 | log entries with several commands; streams and numbered databases; bucket settings |
/// | 4 | forwarded transactions that refer to the source of an earlier script |
/// | 5 | log entries with clock readings; keyspace notifications between members |
pub const FEATURE_LEVEL: u32 = 5;

/// The lowest [feature level](FEATURE_LEVEL) of a running member. Older members are rejected, but
/// the stored data of every level still opens.
pub const FEATURE_LEVEL_MIN: u32 = 4;

/// The state of a cluster's member list. Members are only ever appended to the list, so an ID is
/// never reused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Number of changes that operators have made to the list.
    pub version: u64,
    /// Number of founding members, which come first in the list.
    pub founders: usize,
    /// The members that are leaving or have been removed.
    pub retired: Vec<ActorId>,
    /// The highest [feature level](FEATURE_LEVEL) that all members support. It is at least
    /// [`FEATURE_LEVEL_MIN`].
    pub level: u32,
    /// The clocks of each member's machine, if known. Only real members know any.
    pub clocks: Vec<Option<MachineClocks>>,
}

impl Cluster {
    /// Returns the clocks of a member's machine, if they are known.
    #[must_use]
    pub fn clocks_of(&self, member: ActorId) -> Option<MachineClocks> {
        *self.clocks.get(member.index())?
    }
}

impl Default for Cluster {
    /// Returns a cluster that has never changed, and whose members all run this version.
    fn default() -> Self {
        Self {
            version: 0,
            founders: usize::MAX,
            retired: Vec::new(),
            level: FEATURE_LEVEL,
            clocks: Vec::new(),
        }
    }
}
