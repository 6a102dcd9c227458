//! Cluster membership, and the placement of groups on members.
//!
//! Members join and leave while the cluster serves requests. The table spreads by gossip, and the
//! newest entry wins, so all members converge quickly. A group's membership is changed by its
//! leader through its own log, so a stale table cannot lose data.

use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::binary::{Reader, put_u32, put_u64};
use squall_node::{ActorId, WireError};
use squall_raft::{Index, Members};

use super::Layout;

/// The placement table.
///
/// - A group has an entry as soon as its membership is known. The entry with the highest log index
///   wins.
/// - A member belongs to the cluster if its counter in `membership_counters` is odd. Each change
///   increments the counter, and the highest value wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    membership_counters: SortedMap<ActorId, u64>,
    groups: SortedMap<u16, (Index, Members)>,
}

/// A change to a group's membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The group's number.
    pub group: u16,
    /// The member to remove, if any.
    pub from: Option<ActorId>,
    /// The member to add as a learner, or to promote if it already is one.
    pub to: Option<ActorId>,
}

impl Placement {
    pub(super) const fn new_empty() -> Self {
        Self { membership_counters: SortedMap::new(), groups: SortedMap::new() }
    }

    /// Returns the initial placement.
    #[must_use]
    pub fn new(layout: Layout, founders: &[ActorId]) -> Self {
        let places = |group| Members::from_voters(&layout.initial_members(group, founders));
        Self {
            membership_counters: founders.iter().map(|&member| (member, 1)).collect(),
            groups: (0..layout.groups).map(|group| (group, (Index(0), places(group)))).collect(),
        }
    }

    /// Returns whether `member` belongs to the cluster.
    #[must_use]
    pub fn is_member(&self, member: ActorId) -> bool {
        self.membership_counters.get(&member).is_some_and(|number| number % 2 == 1)
    }

    /// Returns whether `member` has never belonged to the cluster.
    pub(super) fn is_new(&self, member: ActorId) -> bool {
        !self.membership_counters.contains_key(&member)
    }

    /// Returns the members of the cluster in ascending order of ID.
    pub(super) fn cluster_members(&self) -> Vec<ActorId> {
        self.membership_counters.keys().copied().filter(|&member| self.is_member(member)).collect()
    }

    /// Adds or removes a member. Returns `false` if this changes nothing.
    pub fn set_membership(&mut self, member: ActorId, joins: bool) -> bool {
        let changes = self.is_member(member) != joins;
        if changes {
            *self.membership_counters.entry(member).or_default() += 1;
        }
        changes
    }

    /// Returns the latest known members of `group`.
    #[must_use]
    pub fn members(&self, group: u16) -> Option<&Members> {
        self.groups.get(&group).map(|(_, members)| members)
    }

    /// Returns the groups in which `member` is a voter or learner.
    #[must_use]
    pub fn groups_hosted_by(&self, member: ActorId) -> Vec<u16> {
        let is_host = |members: &Members| members.all_nodes().contains(&member);
        let hosted = self.groups.iter().filter(|(_, (_, members))| is_host(members));
        hosted.map(|(group, _)| *group).collect()
    }

    /// Records a group's membership as of log index `at`. Returns whether the membership changed.
    pub fn record_group_members(&mut self, group: u16, at: Index, members: &Members) -> bool {
        let known = self.groups.get(&group);
        let is_later = known.is_none_or(|(known, _)| *known < at);
        let is_news = is_later && known.is_none_or(|(_, known)| known != members);
        if is_later {
            self.groups.insert(group, (at, members.clone()));
        }
        is_news
    }

    /// Merges the newer entries of another member's table. Returns whether anything changed.
    pub(super) fn merge(&mut self, other: &Self) -> bool {
        let mut is_news = false;
        for (&member, &number) in &other.membership_counters {
            let known = self.membership_counters.entry(member).or_default();
            is_news |= number > *known;
            *known = number.max(*known);
        }
        for (&group, (at, members)) in &other.groups {
            is_news |= self.record_group_members(group, *at, members);
        }
        is_news
    }

    /// Returns the next membership change that evens out the number of groups per member. Only one
    /// group changes at a time, and only if it has a leader. `can_learn` selects the members that
    /// are available as learners.
    #[must_use]
    pub fn next_move(
        &self,
        copies: usize,
        is_led: impl Fn(u16) -> bool,
        can_learn: impl Fn(ActorId) -> bool,
    ) -> Option<Move> {
        let present = self.cluster_members();
        let load: SortedMap<_, _> = self
            .membership_counters
            .keys()
            .map(|&it| (it, self.groups_hosted_by(it).len()))
            .collect();
        let load = |member: ActorId| load.get(&member).copied().unwrap_or(0);
        let led = || self.groups.iter().filter(|(group, _)| is_led(**group));
        // Finish a move in progress: the learner replaces a voter, or is dropped if it is
        // unavailable.
        let learning = led().find(|(_, (_, members))| !members.learners.is_empty());
        if let Some((&group, (_, Members { voters, learners, .. }))) = learning {
            let to = learners.iter().copied().find(|&it| self.is_member(it) && can_learn(it));
            let is_full = voters.len() >= copies.min(present.len());
            let from = self.voter_to_remove(voters, load).filter(|_| is_full && to.is_some());
            return Some(Move { group, from, to });
        }
        let newcomer = |voters: &[ActorId]| {
            let others = present.iter().copied().filter(|it| !voters.contains(it));
            others.filter(|&it| can_learn(it)).min_by_key(|&it| (load(it), it))
        };
        // Balance the most uneven pair of members first, so that no group moves twice.
        let mut even: Option<(usize, Move)> = None;
        for (&group, (_, Members { voters, .. })) in led() {
            let Some(from) = self.voter_to_remove(voters, load) else { continue };
            let (has_left, to) = (!self.is_member(from), newcomer(voters));
            let wanted = copies.min(present.len());
            if voters.len() > wanted {
                return Some(Move { group, from: Some(from), to: None });
            }
            if to.is_some() && (has_left || voters.len() < wanted) {
                return Some(Move { group, from: None, to });
            }
            let Some(to) = to else { continue };
            let more = load(from).saturating_sub(load(to));
            if more >= 2 && even.as_ref().is_none_or(|(max_gap, _)| more > *max_gap) {
                even = Some((more, Move { group, from: None, to: Some(to) }));
            }
        }
        even.map(|(_, next)| next)
    }

    /// Returns the voter to remove: one that has left the cluster, or else the most loaded one.
    fn voter_to_remove(
        &self,
        voters: &[ActorId],
        load: impl Fn(ActorId) -> usize,
    ) -> Option<ActorId> {
        let rank = |&&it: &&ActorId| (!self.is_member(it), load(it), core::cmp::Reverse(it));
        voters.iter().max_by_key(rank).copied()
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_u32(
            out,
            u32::try_from(self.membership_counters.len())
                .expect("the number of members fits in a u32"),
        );
        for (member, number) in &self.membership_counters {
            put_u32(out, member.0);
            put_u64(out, *number);
        }
        put_u32(out, u32::try_from(self.groups.len()).expect("the number of groups fits in a u32"));
        for (group, (at, members)) in &self.groups {
            put_u32(out, (*group).into());
            put_u64(out, at.0);
            members.encode(out);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, WireError> {
        let membership_counters = (0..from.u32()?).map(|_| Ok((ActorId(from.u32()?), from.u64()?)));
        let membership_counters = membership_counters.collect::<Result<_, WireError>>()?;
        let groups = (0..from.u32()?).map(|_| {
            let (group, at) = (super::message::read_group_id(from)?, Index(from.u64()?));
            Ok((group, (at, Members::decode(from)?)))
        });
        let groups = groups.collect::<Result<_, WireError>>()?;
        Ok(Self { membership_counters, groups })
    }
}

/// Returns the member that should replace `leader` to even out leadership, if any. `led` lists the
/// leader of each group.
pub(super) fn next_transfer_target(
    leader: ActorId,
    voters: &[ActorId],
    led: &[ActorId],
    can_lead: impl Fn(ActorId) -> bool,
) -> Option<ActorId> {
    let load = |member: ActorId| led.iter().filter(|it| **it == member).count();
    let heirs = voters.iter().copied().filter(|&it| it != leader && can_lead(it));
    let heir = heirs.min_by_key(|&it| (load(it), it))?;
    (load(leader) >= load(heir) + 2).then_some(heir)
}
