//! Passes the runtime's reports on busy members and planned stops to the local groups.

use squall_node::liveness::{Drain, Liveness};
use squall_node::{Ctx, Duration};

use super::{GOSSIP_INTERVAL, Groups, ShardedService};

/// How long a stopping member still serves relayed requests, until their senders know the new
/// leaders.
const RELAY_GRACE_PERIOD: Duration = GOSSIP_INTERVAL.saturating_mul(2);

impl<S: ShardedService> Groups<S> {
    /// Returns whether some members may have no replica of a group.
    pub(super) fn has_relays(&self) -> bool {
        self.names.len() > self.layout.copies
    }

    /// Returns whether a replica is still loading, other than one that is moving here or away.
    pub(super) fn is_loading(&self) -> bool {
        let is_voter = |group| self.placement.members(group).is_some_and(|it| it.is_voter(self.me));
        self.replicas.iter().any(|(group, replica)| replica.node().is_loading() && is_voter(*group))
    }

    pub(super) fn record_liveness(&mut self, ctx: &mut Ctx<'_, Self>, report: &mut Liveness) {
        let now = ctx.now();
        if let Liveness::Busy(member) | Liveness::Stopping(member) | Liveness::Unready(member) =
            *report
            && let Some(peer) = self.peers.get_mut(&member)
        {
            peer.last_seen = now;
            self.contact.record_contact(member, now);
            // Leadership moves only to members that have been reachable for a while.
            if !matches!(report, Liveness::Busy(_)) {
                peer.reachable_since = now;
            }
        }
        self.replicas.values_mut().for_each(|replica| ctx.control_inner(replica, report));
    }

    pub(super) fn drain(&mut self, ctx: &mut Ctx<'_, Self>, drain: &mut Drain) {
        self.replicas.values_mut().for_each(|replica| ctx.control_inner(replica, drain));
        self.end_step(ctx);

        if drain.is_handing_over && self.has_relays() {
            self.serves_relays_until = ctx.now() + RELAY_GRACE_PERIOD;
        }
        drain.is_handing_over |= ctx.now() < self.serves_relays_until;

        let has_requests = !self.relayed.is_empty()
            || !self.scatter_gathers.is_empty()
            || self.quorums.has_requests();
        drain.has_requests |= has_requests && !drain.reachable.is_empty();
    }
}
