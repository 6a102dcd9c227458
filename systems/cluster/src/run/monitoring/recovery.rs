//! Detects groups that lack a majority because members are recovering from a lost disk.

use squall_replica::control::GroupStatus;
use squall_tcp::{ClusterOverview, MembershipState};

use super::inspector::ReplicaHealth;

/// One member's view of a cluster in which some member is recovering.
pub(super) struct RecoveryStatus<'a> {
    pub(super) overview: &'a ClusterOverview,
    pub(super) replica_health: &'a [Option<ReplicaHealth>],
    pub(super) groups: &'a [GroupStatus],
}

impl RecoveryStatus<'_> {
    fn can_vote(&self, member: usize, group: u16) -> bool {
        let is_recovering = |it: &ReplicaHealth| {
            it.is_recovering
                && (it.recovering_groups.is_empty() || it.recovering_groups.contains(&group))
        };
        self.overview.is_connected.get(member) == Some(&true)
            && !self.replica_health.get(member).and_then(Option::as_ref).is_some_and(is_recovering)
    }

    /// Returns the number of groups without a majority of replicas that can vote. It is 0 for a
    /// system with only one group, whose missing leader already shows that.
    pub(super) fn groups_without_majority(&self) -> u64 {
        let groups = if self.groups.len() > 1 { self.groups } else { &[] };
        let voters =
            (0..).zip(groups).filter_map(|(at, it)| Some((at, &it.members.as_ref()?.voters)));
        let stranded = voters.filter(|(group, voters)| {
            2 * voters.iter().filter(|it| self.can_vote(it.index(), *group)).count() <= voters.len()
        });
        stranded.count() as u64
    }

    /// Explains why this member's own recovery is stuck, if the operator needs to act.
    pub(super) fn advice(&self) -> Option<String> {
        let ClusterOverview { list, me, is_connected, .. } = self.overview;
        let members = list.members.iter().enumerate();
        let others = members.filter(|(at, it)| at != me && it.standing == MembershipState::Active);
        let absent = others.clone().filter(|(at, _)| is_connected.get(*at) != Some(&true));
        let absent: Vec<_> = absent.map(|(_, member)| member.name.as_str()).collect();
        if !absent.is_empty() {
            return Some(format!(
                "the recovery needs a response from {}; start or remove every member that is down",
                absent.join(" and ")
            ));
        }
        let intact = others.clone().filter(|(at, _)| self.can_vote(*at, 0)).count();
        let is_stuck = match self.groups {
            [only] => only.leader.is_none() && 2 * intact <= others.count() + 1,
            _ => self.groups_without_majority() > 0,
        };
        is_stuck.then(|| {
            "the recovery cannot finish, because the members that have their data are not a \
             majority; see \"Recover from surviving members\" in `squall help operations`"
                .to_owned()
        })
    }
}
