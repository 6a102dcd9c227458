//! Membership changes and leadership transfer (R §6; D §3.10, §4).

use alloc::vec::Vec;

use squall_node::{ActorId as NodeId, Bytes};

use crate::cx::{Cx, Timer};
use crate::entry::Kind;
use crate::leader::{Follower, Room};
use crate::members::Members;
use crate::message::Body;
use crate::raft::{Denied, Placed, Raft, Role};
use crate::rules::Rule;

/// Membership changes.
impl Raft {
    /// Changes the membership to `target`. Adding or removing more than one voter goes through
    /// joint consensus (D §4.3). A learner is promoted only once it has nearly caught up, because
    /// the group could otherwise stall waiting for it.
    ///
    /// # Errors
    /// Returns [`Denied`] and leaves the membership unchanged.
    pub fn change_members(&mut self, cx: &mut dyn Cx, target: &Members) -> Result<Placed, Denied> {
        let Role::Leader(leader) = &self.role else { return Err(Denied::NotLeader(self.leader)) };
        // Allow one change at a time (D §4.1), and none until this leader has committed an entry in
        // its term. The second condition is missing from the dissertation; Ongaro added it on the
        // raft-dev mailing list in 2015.
        let has_first = self.commit >= leader.first || !self.keeps(Rule::ChangeAfterFirst);
        let is_changing = self.log.members_since() > self.commit || self.log.members().is_joint();
        if !has_first || is_changing && self.keeps(Rule::OneChange) {
            return Err(Denied::ChangePending);
        }
        if target.voters.is_empty() || target.is_joint() {
            return Err(Denied::Unfit(
                "the target must be a single configuration with at least one voter",
            ));
        }
        // A new voter may lag by a tenth of the log, but by at most `catch_up` entries.
        let last = self.log.last().index.0;
        let may_lack = (last / 10).min(self.config.catch_up);
        let is_late = |node: &NodeId| {
            let matched = leader.followers.get(node).map_or(0, |it| it.matched.0);
            *node != self.me && matched < last - may_lack
        };
        let is_new = |node: &NodeId| !self.log.members().is_voter(*node);
        let is_any_late = target.voters.iter().any(|node| is_new(node) && is_late(node));
        if is_any_late && self.keeps(Rule::VotersAreComplete) {
            cx.mark("raft: a candidate with an outdated log is denied a vote");
            return Err(Denied::Unfit(
                "a new voter must be nearly caught up; add it as a learner first",
            ));
        }
        let next = self.log.members().towards(target.sorted());
        let placed = self.put_members(cx, &next)?;
        self.flush(cx);
        Ok(placed)
    }

    /// Appends a membership entry, which takes effect even before it is committed (R §6).
    fn put_members(&mut self, cx: &mut dyn Cx, members: &Members) -> Result<Placed, Denied> {
        let mut data = Vec::new();
        members.encode(&mut data);
        let next = self.log.last().index.next();
        let placed = self.add(cx, Kind::Members, Bytes::from(&data[..]))?;
        if let Role::Leader(leader) = &mut self.role {
            let everybody = members.everybody();
            leader.followers.retain(|node, _| everybody.contains(node));
            for node in everybody.into_iter().filter(|&node| node != self.me) {
                leader.followers.entry(node).or_insert_with(|| Follower::new(next));
            }
        }
        Ok(placed)
    }

    /// Continues a pending membership change after the commit index has advanced.
    pub(crate) fn go_on_with_members(&mut self, cx: &mut dyn Cx) {
        if self.log.members_since() > self.commit || !self.is_leader() {
            return;
        }
        let members = self.log.members();
        if members.is_joint() && self.keeps(Rule::LeaveJoint) {
            // The joint configuration is committed, so the outgoing voters can be dropped.
            cx.mark("raft: the old members leave");
            let next = Members { outgoing: Vec::new(), ..members.clone() };
            if self.put_members(cx, &next).is_ok() {
                self.flush(cx);
            }
        } else if !members.is_voter(self.me) && self.keeps(Rule::RemovedLeaderGoes) {
            // The leader has committed its own removal, so it steps down (D §4.2.2).
            cx.mark("raft: a removed leader transfers leadership");
            let transfer_target = self.most_complete();
            if let Some(transfer_target) = transfer_target {
                self.tell(cx, transfer_target, Body::TimeoutNow);
            }
            self.follow(cx, self.term, None);
        }
    }

    fn most_complete(&self) -> Option<NodeId> {
        let Role::Leader(leader) = &self.role else { return None };
        let voters =
            leader.followers.iter().filter(|(node, _)| self.log.members().is_voter(**node));
        voters
            .max_by_key(|(node, it)| (it.matched, core::cmp::Reverse(**node)))
            .map(|(node, _)| *node)
    }
}

/// Leadership transfer.
impl Raft {
    /// Transfers leadership to `transfer_target`, or by default to the most up-to-date voter.
    /// Proposals are rejected until the transfer completes or an election timeout elapses.
    ///
    /// # Errors
    /// Fails if this member is not the leader, or if `transfer_target` is not another voter.
    pub fn transfer(
        &mut self,
        cx: &mut dyn Cx,
        transfer_target: Option<NodeId>,
    ) -> Result<(), Denied> {
        let transfer_target = transfer_target.or_else(|| self.most_complete());
        let is_fit =
            transfer_target.is_some_and(|it| it != self.me && self.log.members().is_voter(it));
        let Role::Leader(leader) = &mut self.role else {
            return Err(Denied::NotLeader(self.leader));
        };
        if !is_fit {
            return Err(Denied::Unfit("leadership can be transferred only to another voter"));
        }
        leader.transfer_target = transfer_target;
        cx.arm(self.config.election, Timer::Transfer(self.term));
        self.hand_over(cx);
        Ok(())
    }

    /// Sends `TimeoutNow` to the transfer target once it has every entry. If a majority is out of
    /// disk space, the target needs only the committed entries.
    pub(crate) fn hand_over(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(transfer_target) = leader.transfer_target else { return };
        let is_stuck = self.room() == Room::None;
        let last = if is_stuck { self.commit } else { self.log.last().index };
        let has_all = leader.followers.get(&transfer_target).is_some_and(|it| it.matched >= last);
        if has_all || !self.keeps(Rule::HeirHasAll) {
            self.tell(cx, transfer_target, Body::TimeoutNow);
        }
    }

    /// Aborts a leadership transfer that has timed out.
    pub(crate) fn abort_expired_transfer(&mut self, cx: &mut dyn Cx) {
        if let Role::Leader(leader) = &mut self.role
            && leader.transfer_target.take().is_some()
        {
            cx.mark("raft: a leadership transfer times out");
        }
    }
}
