//! Membership changes and leadership transfer (R §6; D §3.10, §4).

use alloc::vec::Vec;

use squall_node::{ActorId as NodeId, Bytes};

use crate::cx::{Cx, Timer};
use crate::entry::EntryKind;
use crate::leader::{DiskSpaceStatus, FollowerProgress};
use crate::members::Members;
use crate::message::Body;
use crate::raft::{ProposalId, Raft, RejectReason, Role};
use crate::rules::Rule;

/// Membership changes.
impl Raft {
    /// Changes the membership to `target`. Adding or removing more than one voter goes through
    /// joint consensus (D §4.3). A learner is promoted only once it has nearly caught up, because
    /// the group could otherwise stall waiting for it.
    ///
    /// # Errors
    /// Returns [`RejectReason`] and leaves the membership unchanged.
    pub fn change_members(
        &mut self,
        cx: &mut dyn Cx,
        target: &Members,
    ) -> Result<ProposalId, RejectReason> {
        let Role::Leader(leader) = &self.role else {
            return Err(RejectReason::NotLeader(self.leader));
        };
        // Allow one change at a time (D §4.1), and none until this leader has committed an entry in
        // its term. The second condition is missing from the dissertation; Ongaro added it on the
        // raft-dev mailing list in 2015.
        let has_first =
            self.commit >= leader.term_start_index || !self.is_rule_enabled(Rule::ChangeAfterFirst);
        let is_changing =
            self.log.last_membership_index() > self.commit || self.log.members().is_joint();
        if !has_first || is_changing && self.is_rule_enabled(Rule::OneChange) {
            return Err(RejectReason::ChangePending);
        }
        if target.voters.is_empty() || target.is_joint() {
            return Err(RejectReason::Unfit(
                "the target must be a single configuration with at least one voter",
            ));
        }
        // A new voter may lag by a tenth of the log, but by at most `catch_up` entries.
        let last = self.log.last().index.0;
        let may_lack = (last / 10).min(self.config.catch_up);
        let is_late = |node: &NodeId| {
            let matched = leader.followers.get(node).map_or(0, |it| it.match_index.0);
            *node != self.me && matched < last - may_lack
        };
        let is_new = |node: &NodeId| !self.log.members().is_voter(*node);
        let is_any_late = target.voters.iter().any(|node| is_new(node) && is_late(node));
        if is_any_late && self.is_rule_enabled(Rule::VotersAreComplete) {
            cx.mark("raft: a candidate with an outdated log is denied a vote");
            return Err(RejectReason::Unfit(
                "a new voter must be nearly caught up; add it as a learner first",
            ));
        }
        let next = self.log.members().next_config_towards(target.sorted());
        let placed = self.append_membership(cx, &next)?;
        self.flush(cx);
        Ok(placed)
    }

    /// Appends a membership entry, which takes effect even before it is committed (R §6).
    fn append_membership(
        &mut self,
        cx: &mut dyn Cx,
        members: &Members,
    ) -> Result<ProposalId, RejectReason> {
        let mut data = Vec::new();
        members.encode(&mut data);
        let next = self.log.last().index.next();
        let placed = self.append_as_leader(cx, EntryKind::Members, Bytes::from(&data[..]))?;
        if let Role::Leader(leader) = &mut self.role {
            let everybody = members.all_nodes();
            leader.followers.retain(|node, _| everybody.contains(node));
            for node in everybody.into_iter().filter(|&node| node != self.me) {
                leader.followers.entry(node).or_insert_with(|| FollowerProgress::new(next));
            }
        }
        Ok(placed)
    }

    /// Continues a pending membership change after the commit index has advanced.
    pub(crate) fn advance_membership_change(&mut self, cx: &mut dyn Cx) {
        if self.log.last_membership_index() > self.commit || !self.is_leader() {
            return;
        }
        let members = self.log.members();
        if members.is_joint() && self.is_rule_enabled(Rule::LeaveJoint) {
            // The joint configuration is committed, so the outgoing voters can be dropped.
            cx.mark("raft: the old members leave");
            let next = Members { outgoing: Vec::new(), ..members.clone() };
            if self.append_membership(cx, &next).is_ok() {
                self.flush(cx);
            }
        } else if !members.is_voter(self.me) && self.is_rule_enabled(Rule::RemovedLeaderGoes) {
            // The leader has committed its own removal, so it steps down (D §4.2.2).
            cx.mark("raft: a removed leader transfers leadership");
            let transfer_target = self.most_up_to_date_voter();
            if let Some(transfer_target) = transfer_target {
                self.send_when_durable(cx, transfer_target, Body::TimeoutNow);
            }
            self.become_follower(cx, self.term, None);
        }
    }

    fn most_up_to_date_voter(&self) -> Option<NodeId> {
        let Role::Leader(leader) = &self.role else { return None };
        let voters =
            leader.followers.iter().filter(|(node, _)| self.log.members().is_voter(**node));
        voters
            .max_by_key(|(node, it)| (it.match_index, core::cmp::Reverse(**node)))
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
    pub fn transfer_leadership(
        &mut self,
        cx: &mut dyn Cx,
        transfer_target: Option<NodeId>,
    ) -> Result<(), RejectReason> {
        let transfer_target = transfer_target.or_else(|| self.most_up_to_date_voter());
        let is_eligible =
            transfer_target.is_some_and(|it| it != self.me && self.log.members().is_voter(it));
        let Role::Leader(leader) = &mut self.role else {
            return Err(RejectReason::NotLeader(self.leader));
        };
        if !is_eligible {
            return Err(RejectReason::Unfit("leadership can be transferred only to another voter"));
        }
        leader.transfer_target = transfer_target;
        cx.arm(self.config.election, Timer::Transfer(self.term));
        self.maybe_send_timeout_now(cx);
        Ok(())
    }

    /// Sends `TimeoutNow` to the transfer target once it has every entry. If a majority is out of
    /// disk space, the target needs only the committed entries.
    pub(crate) fn maybe_send_timeout_now(&mut self, cx: &mut dyn Cx) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(transfer_target) = leader.transfer_target else { return };
        let is_stuck = self.free_space() == DiskSpaceStatus::None;
        let last = if is_stuck { self.commit } else { self.log.last().index };
        let has_all =
            leader.followers.get(&transfer_target).is_some_and(|it| it.match_index >= last);
        if has_all || !self.is_rule_enabled(Rule::HeirHasAll) {
            self.send_when_durable(cx, transfer_target, Body::TimeoutNow);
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
