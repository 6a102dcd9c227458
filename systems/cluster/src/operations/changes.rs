//! The rules for changing the member list.

use std::net::SocketAddr;

use squall_tcp::{MEMBERS_MAX, MemberEntry, MemberList, MembershipState};

use super::protocol::{ClusterReport, Error, MemberProblem, MembershipChange};

fn refuse<T>(text: String) -> Result<T, Error> {
    Err(Error::Refused(text))
}

/// Returns whether other members can connect to an address.
fn is_routable(address: &str) -> bool {
    !address.parse::<SocketAddr>().is_ok_and(|it| it.ip().is_unspecified() || it.port() == 0)
}

impl ClusterReport {
    /// Returns the list after a change, or `None` if it has been made already. The cluster needs
    /// `members_min` members.
    pub(super) fn members_after_change(
        &self,
        change: &MembershipChange,
        members_min: usize,
    ) -> Result<Option<MemberList>, Error> {
        let mut list = MemberList { version: self.list.version + 1, ..self.list.clone() };
        match change {
            MembershipChange::Add { name, address } => {
                let is_same = |it: &MemberEntry| (&it.name, &it.address) == (name, address);
                if list
                    .members
                    .iter()
                    .any(|it| is_same(it) && it.standing == MembershipState::Active)
                {
                    return Ok(None);
                }
                self.check_addition(name, address)?;
                let (name, address) = (name.clone(), address.clone());
                list.members.push(MemberEntry {
                    name,
                    address,
                    disk: 0,
                    standing: MembershipState::Active,
                });
            }
            MembershipChange::Join { name, disk } => {
                match &mut list.members[self.member_index(name)?] {
                    MemberEntry {
                        standing: MembershipState::Leaving | MembershipState::Removed,
                        ..
                    } => {
                        return refuse(format!("{name} was removed from the cluster"));
                    }
                    member if member.disk == *disk => return Ok(None),
                    member if member.disk == 0 => member.disk = *disk,
                    _ => {
                        return refuse(format!(
                            "{name} has already joined with another data directory. Check --data; \
                             if that directory is lost, add --recover {name}"
                        ));
                    }
                }
            }
            MembershipChange::Leave { name } => {
                let at = self.member_index(name)?;
                if list.members[at].standing != MembershipState::Active {
                    return Ok(None);
                }
                self.check_removal(at, members_min)?;
                list.members[at].standing = MembershipState::Leaving;
            }
            MembershipChange::Remove { name } => {
                match &mut list.members[self.member_index(name)?].standing {
                    MembershipState::Active => return refuse(format!("{name} is not leaving")),
                    MembershipState::Removed => return Ok(None),
                    standing @ MembershipState::Leaving => *standing = MembershipState::Removed,
                }
            }
        }
        self.check_members_allow_change().map(|()| Some(list))
    }

    pub(super) fn member_index(&self, name: &str) -> Result<usize, Error> {
        self.list.position(name).ok_or_else(|| {
            let names: Vec<_> =
                self.current_members().map(|(_, member)| member.name.as_str()).collect();
            Error::Refused(format!("unknown member {name}; the members are {}", names.join(", ")))
        })
    }

    /// Returns the members that have not been removed, with their positions.
    pub(super) fn current_members(&self) -> impl Iterator<Item = (usize, &MemberEntry)> {
        self.list
            .members
            .iter()
            .enumerate()
            .filter(|(_, it)| it.standing != MembershipState::Removed)
    }

    /// Checks that the present members allow any change.
    fn check_members_allow_change(&self) -> Result<(), Error> {
        for (_, MemberEntry { name, address, .. }) in self.current_members() {
            if !is_routable(address) {
                return refuse(format!(
                    "new members could not reach {name} at {address}; change it in --members"
                ));
            }
        }
        Ok(())
    }

    fn check_addition(&self, name: &str, address: &str) -> Result<(), Error> {
        if let Some(member) = self.list.position(name).map(|at| &self.list.members[at]) {
            return refuse(match member.standing {
                MembershipState::Active => {
                    format!("{name} is already a member, at {}", member.address)
                }
                _ => format!("{name} was a member before, and names cannot be reused"),
            });
        }
        if let Some((_, other)) = self.current_members().find(|(_, other)| other.address == address)
        {
            return refuse(format!("{address} is the address of {}", other.name));
        }
        if !is_routable(address) {
            return refuse(format!("the other members could not reach {name} at {address}"));
        }
        if self.list.members.len() >= MEMBERS_MAX {
            return refuse(format!(
                "the cluster has had {MEMBERS_MAX} members, which is the limit; restore a backup \
                 into a new one"
            ));
        }
        Ok(())
    }

    /// Checks that the cluster stays available without a member.
    fn check_removal(&self, leaving: usize, members_min: usize) -> Result<(), Error> {
        let MemberEntry { name, disk, .. } = &self.list.members[leaving];
        let stays = |(at, it): &(usize, &MemberEntry)| {
            *at != leaving && it.standing == MembershipState::Active && it.disk != 0
        };
        let rest: Vec<_> = self.current_members().filter(stays).collect();
        let absent = rest.iter().filter_map(|(at, member)| {
            Some(format!("{} is {}", member.name, self.cannot_vote_reason(*at)?))
        });
        let absent: Vec<_> = absent.collect();
        let is_settling = self.groups.iter().all(|group| group.members.is_none())
            || rest.iter().any(|(at, _)| self.problem(*at) == Some(MemberProblem::Starting));
        if *disk == 0 {
            Ok(())
        } else if rest.len() < members_min {
            refuse(format!("{} needs {members_min} or more members; add one first", self.system))
        } else if 2 * absent.len() < rest.len() {
            self.check_group_majorities(leaving)
        } else {
            let text = format!("without {name} there would be no majority: {}", absent.join(", "));
            Err(if is_settling { Error::Unavailable(text) } else { Error::Refused(text) })
        }
    }

    /// Checks that each of a member's groups has the majority that is needed to replace it there.
    fn check_group_majorities(&self, leaving: usize) -> Result<(), Error> {
        let groups = self.groups.iter().filter_map(|group| group.members.as_ref());
        for (voters, _) in groups.filter(|(voters, _)| voters.contains(&leaving)) {
            let absent = voters.iter().filter_map(|&at| {
                let name = &self.list.members.get(at)?.name;
                Some(format!("{name} is {}", self.cannot_vote_reason(at)?))
            });
            let absent: Vec<_> = absent.collect();
            if self.groups.len() > 1 && 2 * absent.len() >= voters.len() {
                let text = format!("a group of slots has no majority: {}", absent.join(", "));
                let is_settling =
                    voters.iter().any(|at| self.problem(*at) == Some(MemberProblem::Starting));
                return Err(if is_settling {
                    Error::Unavailable(text)
                } else {
                    Error::Refused(text)
                });
            }
        }
        Ok(())
    }

    /// Returns the reason why a member cannot vote now, if there is one.
    fn cannot_vote_reason(&self, at: usize) -> Option<&'static str> {
        let mut memberships = self.groups.iter().filter_map(|group| group.members.as_ref());
        match self.problem(at) {
            _ if !self.is_connected[at] => Some("unreachable"),
            Some(MemberProblem::DiskFull) => Some("out of disk space"),
            Some(MemberProblem::DiskStalled) => Some("waiting for its disk"),
            Some(problem) => Some(problem.name()),
            None if !memberships.any(|(voters, _)| voters.contains(&at)) => Some("not a voter yet"),
            None => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use squall_node::FEATURE_LEVEL;

    use super::super::protocol::GroupReport;
    use super::*;

    fn sample_report(is_connected: [bool; 3]) -> ClusterReport {
        let member = |number: u64| MemberEntry {
            name: format!("n{number}"),
            address: format!("host{number}:1"),
            disk: number,
            standing: MembershipState::Active,
        };
        let list = MemberList { version: 0, founders: 3, members: (1..=3).map(member).collect() };
        let (is_connected, levels) = (is_connected.to_vec(), vec![FEATURE_LEVEL; 3]);
        let groups =
            vec![GroupReport { leader: Some(0), members: Some((vec![0, 1, 2], Vec::new())) }];
        let (system, problems) = ("store".into(), vec![None; 3]);
        ClusterReport { system, list, me: 0, is_connected, levels, groups, cluster: 1, problems }
    }

    fn refusal_message(
        report: &ClusterReport,
        change: &MembershipChange,
        members_min: usize,
    ) -> String {
        report
            .members_after_change(change, members_min)
            .expect_err("the change is refused")
            .to_string()
    }

    #[test]
    fn a_removal_must_leave_a_majority() {
        let (report, leave) = (sample_report([true, true, false]), |name: &str| {
            MembershipChange::Leave { name: name.into() }
        });
        assert!(refusal_message(&report, &leave("n2"), 1).ends_with("n3 is unreachable"));
        assert!(report.members_after_change(&leave("n3"), 1).unwrap().is_some());
        assert!(refusal_message(&report, &leave("n3"), 3).contains("add one first"));
        assert!(refusal_message(&report, &leave("n7"), 1).ends_with("n1, n2, n3"));
    }

    #[test]
    fn a_removal_counts_only_members_that_can_vote_now() {
        let leave = MembershipChange::Leave { name: "n2".into() };
        for problem in
            [MemberProblem::Recovering, MemberProblem::DiskFull, MemberProblem::DiskStalled]
        {
            let report = ClusterReport {
                problems: vec![None, None, Some(problem)],
                ..sample_report([true; 3])
            };
            assert!(refusal_message(&report, &leave, 1).contains("no majority: n3 is "));
        }
        let mut report = sample_report([true; 3]);
        assert!(report.members_after_change(&leave, 1).is_ok());
        report.groups[0].members = Some((vec![0, 1], vec![2]));
        assert!(refusal_message(&report, &leave, 1).ends_with("n3 is not a voter yet"));
    }

    #[test]
    fn a_removal_needs_a_majority_in_each_group_of_the_member() {
        let mut report = sample_report([true, true, false]);
        report.groups.push(GroupReport { leader: None, members: Some((vec![1, 2], Vec::new())) });
        let text = refusal_message(&report, &MembershipChange::Leave { name: "n3".into() }, 1);
        assert_eq!(text, "a group of slots has no majority: n3 is unreachable");
    }

    #[test]
    fn a_name_belongs_to_one_directory() {
        let mut report = sample_report([true; 3]);
        let add = MembershipChange::Add { name: "n4".into(), address: "host4:1".into() };
        let join = |disk| MembershipChange::Join { name: "n4".into(), disk };
        for change in [add, join(7)] {
            report.list = report.members_after_change(&change, 1).unwrap().unwrap();
            report.levels.push(FEATURE_LEVEL);
            assert!(report.members_after_change(&change, 1).unwrap().is_none());
        }
        assert!(refusal_message(&report, &join(8), 1).contains("--recover n4"));
    }
}
