//! Quorum counting, independent of messages.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::{ActorId, Need};

/// A tally of yes and no votes against a [`Need`].
///
/// - Only a member's first vote counts.
/// - Only members of the [`Need`] count; with [`Need::Count`], every voter does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    need: Need,
    asked: usize,
    yes: BTreeSet<ActorId>,
    no: BTreeSet<ActorId>,
}

impl Quorum {
    /// Creates an empty tally. `asked` is the number of possible voters, which [`Need::Count`] uses
    /// to detect that the quorum is out of reach.
    #[must_use]
    pub fn new(mut need: Need, asked: usize) -> Self {
        let distinct = |members: &mut Vec<ActorId>| {
            members.sort_unstable();
            members.dedup();
        };
        match &mut need {
            Need::Count(_) => {}
            Need::Majority(members) => distinct(members),
            Need::Joint(old, new) => {
                distinct(old);
                distinct(new);
            }
        }
        Self { need, asked, yes: BTreeSet::new(), no: BTreeSet::new() }
    }

    /// Records a yes vote from `member`.
    pub fn yes(&mut self, member: ActorId) {
        if !self.no.contains(&member) {
            self.yes.insert(member);
        }
    }

    /// Records a no vote from `member`.
    pub fn no(&mut self, member: ActorId) {
        if !self.yes.contains(&member) {
            self.no.insert(member);
        }
    }

    /// Returns `true` if `member` has voted.
    #[must_use]
    pub fn has_heard(&self, member: ActorId) -> bool {
        self.yes.contains(&member) || self.no.contains(&member)
    }

    /// Returns `true` if enough members have voted yes.
    #[must_use]
    pub fn is_reached(&self) -> bool {
        match &self.need {
            Need::Count(n) => self.yes.len() >= *n,
            Need::Majority(members) => count(members, &self.yes) > members.len() / 2,
            Need::Joint(old, new) => {
                [old, new].iter().all(|members| count(members, &self.yes) > members.len() / 2)
            }
        }
    }

    /// Returns `true` if so many members have voted no that the quorum can no longer be reached.
    #[must_use]
    pub fn is_impossible(&self) -> bool {
        let out_of_reach =
            |members: &Vec<ActorId>| members.len() - count(members, &self.no) <= members.len() / 2;
        match &self.need {
            Need::Count(n) => self.asked.saturating_sub(self.no.len()) < *n,
            Need::Majority(members) => out_of_reach(members),
            Need::Joint(old, new) => out_of_reach(old) || out_of_reach(new),
        }
    }
}

fn count(members: &[ActorId], heard: &BTreeSet<ActorId>) -> usize {
    members.iter().filter(|member| heard.contains(member)).count()
}

impl Need {
    /// Returns `true` if `actor` is a member. Always `false` for [`Need::Count`], where the list of
    /// peers determines membership.
    #[must_use]
    pub fn has_member(&self, actor: ActorId) -> bool {
        match self {
            Self::Count(_) => false,
            Self::Majority(members) => members.contains(&actor),
            Self::Joint(old, new) => old.contains(&actor) || new.contains(&actor),
        }
    }
}
