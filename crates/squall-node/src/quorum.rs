//! Quorum counting, independent of messages.

use alloc::vec::Vec;

use squall_collections::SortedSet;

use crate::{ActorId, QuorumRequirement};

/// A tally of yes and no votes against a [`QuorumRequirement`].
///
/// - Only a member's first vote counts.
/// - Only members of the [`QuorumRequirement`] count; with [`QuorumRequirement::Count`], every
///   voter does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    need: QuorumRequirement,
    voter_count: usize,
    yes: SortedSet<ActorId>,
    no: SortedSet<ActorId>,
}

impl Quorum {
    /// Creates an empty tally. `voter_count` is the number of possible voters, which
    /// [`QuorumRequirement::Count`] uses to detect that the quorum is out of reach.
    #[must_use]
    pub fn new(mut need: QuorumRequirement, voter_count: usize) -> Self {
        let distinct = |members: &mut Vec<ActorId>| {
            members.sort_unstable();
            members.dedup();
        };
        match &mut need {
            QuorumRequirement::Count(_) => {}
            QuorumRequirement::Majority(members) => distinct(members),
            QuorumRequirement::Joint(old, new) => {
                distinct(old);
                distinct(new);
            }
        }
        Self { need, voter_count, yes: SortedSet::new(), no: SortedSet::new() }
    }

    /// Records a yes vote from `member`.
    pub fn record_yes(&mut self, member: ActorId) {
        if !self.no.contains(&member) {
            self.yes.insert(member);
        }
    }

    /// Records a no vote from `member`.
    pub fn record_no(&mut self, member: ActorId) {
        if !self.yes.contains(&member) {
            self.no.insert(member);
        }
    }

    /// Returns `true` if `member` has voted.
    #[must_use]
    pub fn has_voted(&self, member: ActorId) -> bool {
        self.yes.contains(&member) || self.no.contains(&member)
    }

    /// Returns `true` if enough members have voted yes.
    #[must_use]
    pub fn is_reached(&self) -> bool {
        match &self.need {
            QuorumRequirement::Count(n) => self.yes.len() >= *n,
            QuorumRequirement::Majority(members) => {
                count_votes(members, &self.yes) > members.len() / 2
            }
            QuorumRequirement::Joint(old, new) => {
                [old, new].iter().all(|members| count_votes(members, &self.yes) > members.len() / 2)
            }
        }
    }

    /// Returns `true` if so many members have voted no that the quorum can no longer be reached.
    #[must_use]
    pub fn is_impossible(&self) -> bool {
        let out_of_reach = |members: &Vec<ActorId>| {
            members.len() - count_votes(members, &self.no) <= members.len() / 2
        };
        match &self.need {
            QuorumRequirement::Count(n) => self.voter_count.saturating_sub(self.no.len()) < *n,
            QuorumRequirement::Majority(members) => out_of_reach(members),
            QuorumRequirement::Joint(old, new) => out_of_reach(old) || out_of_reach(new),
        }
    }
}

fn count_votes(members: &[ActorId], voters: &SortedSet<ActorId>) -> usize {
    members.iter().filter(|member| voters.contains(member)).count()
}

impl QuorumRequirement {
    /// Returns `true` if `actor` is a member. Always `false` for [`QuorumRequirement::Count`],
    /// where the list of peers determines membership.
    #[must_use]
    pub fn has_member(&self, actor: ActorId) -> bool {
        match self {
            Self::Count(_) => false,
            Self::Majority(members) => members.contains(&actor),
            Self::Joint(old, new) => old.contains(&actor) || new.contains(&actor),
        }
    }
}
