//! Moves groups to and from this member.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use squall_node::binary::Reader;
use squall_node::{ActorId, Ctx, DiskError, Duration, Identity, Nested, Sender, code};
use squall_raft::Members;

use super::placement::next_transfer_target;
use super::{Groups, Message, Move, Placement, ShardedService, is_led_by};
use crate::message::{Message as Word, RebalanceAction};
use crate::node::{Replicated, SHUFFLES};

/// The cell that stores the placement table.
pub(super) const PLACEMENT_CELL: &str = "places";
/// Grace period in which a group that has left this member still responds to earlier requests.
const GRACE_PERIOD: Duration = Duration::from_secs(2);
/// Retry interval for a failed leadership transfer. It is long because a group rejects commands
/// during a transfer.
const TRANSFER_RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// Added to a group's incarnation each time it returns to this member without a restart, so that
/// old responses are not mistaken for new ones.
const INCARNATION_STRIDE: u32 = 1 << 20;

impl<S: ShardedService> Groups<S> {
    /// Loads the placement table from disk, or initializes it with the founders.
    pub(super) fn load_placement(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), String> {
        let cell = ctx.disk().get(PLACEMENT_CELL).map_err(|error| error.to_string())?;
        self.placement = match cell {
            Some(cell) => {
                let mut from = Reader::new(&cell);
                let places = Placement::decode(&mut from).and_then(|it| from.end().map(|()| it));
                places.map_err(|error| format!("cannot decode the placement table: {error}"))?
            }
            // A member that has lost its disk must learn its groups from the others.
            None if self.options.recovers => Placement::new_empty(),
            None => Placement::new(self.layout, self.founders(ctx)),
        };
        // A member that has never been in the cluster joins it automatically.
        if self.placement.is_new(ctx.me()) {
            self.placement.set_membership(ctx.me(), true);
        }
        Ok(())
    }

    /// Returns the founding members of the cluster.
    fn founders<'c>(&self, ctx: &'c Ctx<'_, Self>) -> &'c [ActorId] {
        let all = ctx.founders();
        &all[..self.founders.min(all.len())]
    }

    /// Saves the placement table after a change, opens new groups and marks others as leaving.
    pub(super) fn apply_placement(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut cell = Vec::new();
        self.placement.encode(&mut cell);
        match ctx.disk().put(PLACEMENT_CELL, &cell) {
            // If the disk is full, the next change saves the table. Other members have it in the
            // meantime.
            Ok(_) | Err(DiskError::Full) => {}
            Err(error) => return ctx.halt(format!("cannot save the placement table: {error}")),
        }
        let hosted = self.placement.groups_hosted_by(ctx.me());
        for group in self.replicas.keys().filter(|group| !hosted.contains(group)) {
            self.leaving_since.entry(*group).or_insert_with(|| ctx.now());
        }
        for group in hosted {
            if self.leaving_since.remove(&group).is_none() && !self.replicas.contains_key(&group) {
                self.open_group(ctx, group);
            }
        }
    }

    /// Starts the local replica of a group from its state on disk.
    fn open_group(&mut self, ctx: &mut Ctx<'_, Self>, group: u16) {
        let founders = match self.placement.members(group) {
            // A member that has lost its disk recovers from the group's current members.
            Some(members) if self.options.recovers => members.clone(),
            _ => Members::from_voters(&self.layout.initial_members(group, self.founders(ctx))),
        };
        let (me, members, roster) = (ctx.me(), ctx.members().into(), Arc::default());
        let opened = self.open_counts.entry(group).or_default();
        let incarnation = ctx.incarnation() + *opened * INCARNATION_STRIDE;
        *opened += 1;
        let identity = Identity { me, roster, members, incarnation };
        let node = Replicated::new(self.options.clone()).with_founders(founders);
        // Cluster clients subscribe on all members, and must receive each announcement only once.
        let mut node = node.with_buffered_announcements();
        if let Some(limit) = &self.memory_limit {
            node.share_memory_limit(limit.clone());
        }
        let mut node = Nested::new(node, group, identity);
        ctx.start_inner(&mut node);
        self.replicas.insert(group, node);
    }

    /// Stops the groups that have left this member, once their grace period has passed.
    pub(super) fn stop_departed_groups(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (now, timeout) = (ctx.now(), self.options.patience + GRACE_PERIOD);
        let is_over = |(_, since): &(&u16, &squall_node::Instant)| now.since(**since) >= timeout;
        let over: Vec<u16> =
            self.leaving_since.iter().filter(is_over).map(|(group, _)| *group).collect();
        for group in self.leaving_since.keys().copied().collect::<Vec<_>>() {
            self.redirect_blocked_requests(ctx, group, over.contains(&group));
        }
        for group in over {
            self.leaving_since.remove(&group);
            if let Some(mut kept) = self.replicas.remove(&group) {
                ctx.reached("groups: a member drops its replica of a group");
                ctx.stop_inner(&mut kept);
            }
        }
    }

    /// Rebalances the replicas and leadership of the groups that this member leads, one change at a
    /// time.
    pub(super) fn rebalance(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (me, now) = (ctx.me(), ctx.now());
        let is_reachable = |member: ActorId| {
            member == me || self.peers.get(&member).is_some_and(|other| other.is_reachable(now))
        };
        let is_led = |group: u16| self.leader(group).is_some_and(is_reachable);
        let next = self.placement.next_move(self.layout.copies, is_led, is_reachable);
        if let Some(Move { group, from, to }) = next
            && let Some(replica) = self.replicas.get_mut(&group)
            && is_led_by(replica, me)
            && let Some((_, members)) = replica.node().members()
        {
            let own = Sender { actor: me, msg_id: None };
            // A leader transfers leadership before it leaves, which keeps the outage short.
            let heir = members.voters.iter().find(|&&it| it != me && is_reachable(it));
            if let Some(&heir) = heir.filter(|_| from == Some(me)) {
                return ctx.deliver_request_to_inner(
                    replica,
                    own,
                    Word::Wish(RebalanceAction::HandOver(heir)),
                );
            }
            let mut next = members.clone();
            match to {
                // Promote the learner. This succeeds only once it has caught up.
                Some(to) if next.learners.contains(&to) => {
                    next.voters.retain(|member| Some(*member) != from);
                    next.voters.push(to);
                    next.learners.clear();
                }
                Some(to) => next.learners.push(to),
                None => {
                    next.voters.retain(|member| Some(*member) != from);
                    next.learners.clear();
                }
            }
            ctx.reached("groups: a member replaces another");
            return ctx.deliver_request_to_inner(
                replica,
                own,
                Word::Wish(RebalanceAction::Members(next)),
            );
        }
        self.balance_leadership(ctx);
    }

    /// Transfers the leadership of one group to a member that leads fewer groups.
    fn balance_leadership(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (me, now) = (ctx.me(), ctx.now());
        let led: Vec<_> = (0..self.layout.groups).filter_map(|group| self.leader(group)).collect();
        let is_settled = |member: ActorId| {
            let other = self.peers.get(&member);
            let has_settled = other.is_some_and(|it| it.is_stable(now));
            has_settled && self.placement.is_member(member)
        };
        let is_due = |group: &u16| {
            self.last_transfer_at
                .get(group)
                .is_none_or(|at| now.since(*at) >= TRANSFER_RETRY_INTERVAL)
        };
        let next =
            self.replicas.iter().filter(|(group, replica)| is_led_by(replica, me) && is_due(group));
        let next = next.filter_map(|(group, _)| {
            let voters = &self.placement.members(*group)?.voters;
            Some((*group, next_transfer_target(me, voters, &led, is_settled)?))
        });
        let Some((group, heir)) = next.min() else { return };
        self.last_transfer_at.insert(group, now);
        if let Some(replica) = self.replicas.get_mut(&group) {
            ctx.reached("groups: leadership moves to a member that leads fewer groups");
            let own = Sender { actor: me, msg_id: None };
            ctx.deliver_request_to_inner(replica, own, Word::Wish(RebalanceAction::HandOver(heir)));
        }
    }

    /// Handles a request to add or remove a member.
    pub(super) fn handle_membership_request(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        target: &str,
        joins: bool,
    ) {
        let is_meant = |(member, name): &(&ActorId, &String)| {
            S::is_called(name, self.peers.get(member).map(|peer| &*peer.address), target)
        };
        let Some(member) = self.names.iter().find(is_meant).map(|(member, _)| *member) else {
            return ctx.refuse(from, code::PRECONDITION_FAILED, "Unknown node");
        };
        if !joins && self.placement.is_member(member) && !self.can_remove_member() {
            let copies = self.layout.copies;
            let text = format!("each key needs {copies} members: add another one first");
            return ctx.refuse(from, code::PRECONDITION_FAILED, text);
        }
        if self.placement.set_membership(member, joins) {
            self.apply_placement(ctx);
            self.send_gossip(ctx);
        }
        ctx.reply(from, &Message::Client(S::done()));
    }

    /// Returns whether every key would still have enough replicas with one member fewer.
    fn can_remove_member(&self) -> bool {
        self.placement.cluster_members().len() > self.layout.copies
    }

    /// Makes this member leave and rejoin the cluster at random. Used only in tests.
    pub(super) fn churn_membership(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(every) = self.churn_interval else { return };
        let (now, me) = (ctx.now(), ctx.me());
        let is_over = now.0 >= every.saturating_mul(SHUFFLES).0;
        if now.since(self.last_churn) < every && !is_over {
            return;
        }
        self.last_churn = now;
        let is_present = self.placement.is_member(me);
        // Every member rejoins when the shuffling ends.
        let changes = if is_over { !is_present } else { ctx.random().below(2) == 0 };
        if changes
            && (!is_present || self.can_remove_member())
            && self.placement.set_membership(me, !is_present)
        {
            ctx.reached("groups: a member leaves or rejoins");
            self.apply_placement(ctx);
        }
    }
}
