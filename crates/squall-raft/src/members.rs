//! Group membership (R §6, D §4).

use alloc::vec::Vec;

use squall_node::binary::{Reader, put_u32};
use squall_node::{ActorId as NodeId, QuorumRequirement, WireError};

/// The members of a group. Each list is sorted by ID.
///
/// During *joint consensus* (D §4.3), `outgoing` holds the old voters, and a quorum requires a
/// majority of both the old and the new voters.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Members {
    /// The members that count toward elections and commits.
    pub voters: Vec<NodeId>,
    /// The previous voters during joint consensus; otherwise empty.
    pub outgoing: Vec<NodeId>,
    /// The members that receive the log but do not vote (D §4.2.1).
    pub learners: Vec<NodeId>,
}

impl Members {
    /// Returns a membership with these voters and no learners.
    #[must_use]
    pub fn from_voters(voters: &[NodeId]) -> Self {
        Self { voters: sorted(voters.to_vec()), ..Self::default() }
    }

    /// Returns a copy with each list sorted and deduplicated.
    pub(crate) fn sorted(&self) -> Self {
        let Self { voters, outgoing, learners } = self.clone();
        let [voters, outgoing, learners] = [voters, outgoing, learners].map(sorted);
        Self { voters, outgoing, learners }
    }

    /// Returns whether `node` is a current or outgoing voter.
    #[must_use]
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.outgoing.contains(&node)
    }

    /// Returns all voters and learners, sorted by ID.
    #[must_use]
    pub fn all_nodes(&self) -> Vec<NodeId> {
        let Self { voters, outgoing, learners } = self;
        sorted(voters.iter().chain(outgoing).chain(learners).copied().collect())
    }

    /// Returns whether this is a joint configuration.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns the quorum needed to win an election.
    #[must_use]
    pub fn quorum(&self) -> QuorumRequirement {
        if self.is_joint() {
            QuorumRequirement::Joint(self.outgoing.clone(), self.voters.clone())
        } else {
            QuorumRequirement::Majority(self.voters.clone())
        }
    }

    /// Returns the largest value reached by a majority, or by both majorities in joint consensus.
    pub(crate) fn quorum_value<T: Ord + Copy>(&self, of: impl Fn(NodeId) -> T) -> Option<T> {
        let by_majority = |voters: &[NodeId]| {
            // A majority is at or above this rank: the second lowest of 3 or of 4 voters.
            let place = (voters.len().max(1) - 1) / 2;
            // This runs for every response, so avoid allocating for groups of typical size.
            let mut few = [None; 9];
            if voters.len() <= few.len() {
                few.iter_mut().zip(voters).for_each(|(value, &voter)| *value = Some(of(voter)));
                few[..voters.len()].sort_unstable();
                return few[place];
            }
            let mut values: Vec<T> = voters.iter().map(|&voter| of(voter)).collect();
            values.sort_unstable();
            values.get(place).copied()
        };
        let new = by_majority(&self.voters)?;
        if self.is_joint() {
            by_majority(&self.outgoing).map(|old| old.min(new))
        } else {
            Some(new)
        }
    }

    /// Returns the next configuration on the way to `target`: `target` itself if at most one voter
    /// changes, or else a joint configuration (D §4.3).
    pub(crate) fn next_config_towards(&self, target: Self) -> Self {
        let lacks = |some: &[NodeId], all: &[NodeId]| {
            some.iter().filter(|node| !all.contains(node)).count()
        };
        let changes = lacks(&self.voters, &target.voters) + lacks(&target.voters, &self.voters);
        if changes <= 1 { target } else { Self { outgoing: self.voters.clone(), ..target } }
    }

    /// Appends the binary encoding to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        for list in [&self.voters, &self.outgoing, &self.learners] {
            put_u32(out, u32::try_from(list.len()).expect("fewer than 2^32 nodes"));
            list.iter().for_each(|node| put_u32(out, node.0));
        }
    }

    /// Decodes the output of [`Members::encode`].
    ///
    /// # Errors
    /// Fails if the input is not a valid membership encoding.
    pub fn decode(reader: &mut Reader<'_>) -> Result<Self, WireError> {
        let mut list = || {
            let count = reader.u32()?;
            let nodes = (0..count).map(|_| reader.u32().map(NodeId));
            nodes.collect::<Result<Vec<_>, _>>()
        };
        Ok(Self { voters: list()?, outgoing: list()?, learners: list()? })
    }
}

fn sorted(mut nodes: Vec<NodeId>) -> Vec<NodeId> {
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}
