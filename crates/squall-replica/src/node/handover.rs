//! Prepares a member for a planned stop.

use squall_collections::SortedMap;
use squall_node::liveness::Drain;
use squall_node::{ActorId, Ctx, Duration, Instant};

use super::{Group, Replicated};
use crate::service::Service;

/// A report that a member is not ready is valid for two heartbeats of the runtime.
const REPORT_LIFETIME: Duration = Duration::from_millis(500);
/// The time that the first successor gets to start its election. Each further one gets this much
/// more, so that slow disks do not make all of them candidates at once.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(100);
/// After this long, members that are not ready are tried too. Their reports may concern other
/// groups, and this member is about to exit.
const READINESS_WAIT_MAX: Duration = Duration::from_secs(4);

/// The search for a successor.
#[derive(Debug, Default)]
pub(super) struct Handover {
    /// When this member began to hand over, until its successor is elected.
    started_at: Option<Instant>,
    /// The number of transfers to each member.
    attempts: SortedMap<ActorId, u64>,
    next_attempt_at: Instant,
    unready_until: SortedMap<ActorId, Instant>,
}

impl Handover {
    pub(super) fn record_unready(&mut self, member: ActorId, now: Instant) {
        self.unready_until.insert(member, now + REPORT_LIFETIME);
    }

    pub(super) fn is_ready(&self, member: ActorId, now: Instant) -> bool {
        self.unready_until.get(&member).is_none_or(|until| *until <= now)
    }

    /// Returns the successor to try now, if any, given the candidates and their lags.
    fn next_successor(&mut self, candidates: &[(ActorId, u64)], now: Instant) -> Option<ActorId> {
        let started_at = *self.started_at.get_or_insert(now);
        if now < self.next_attempt_at {
            return None;
        }

        // A transfer blocks writes, so it is better to keep leading until a member is ready.
        let is_late = now.since(started_at) >= READINESS_WAIT_MAX;
        let eligible = candidates.iter().filter(|(it, _)| is_late || self.is_ready(*it, now));
        let &(successor, _) = eligible.min_by_key(|(it, lag)| (self.attempts.get(it), *lag))?;

        *self.attempts.entry(successor).or_default() += 1;
        self.next_attempt_at = now + ATTEMPT_TIMEOUT.saturating_mul(self.attempts.values().sum());
        Some(successor)
    }
}

impl<S: Service> Group<S> {
    /// Transfers the leadership, and reports what the member should still wait for.
    pub(super) fn drain(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, drain: &mut Drain) {
        for poller in &drain.pollers {
            self.blocking.expire_for_client(*poller, ctx.now());
        }

        let voters = &self.raft.members().voters;
        let count = |members: &[ActorId]| members.iter().filter(|it| voters.contains(it)).count();
        let majority = voters.len() / 2 + 1;
        if count(&drain.reachable) + count(&[ctx.me()]) < majority {
            return;
        }

        drain.has_requests |= !(self.writes.is_empty()
            && self.reads.is_empty()
            && self.forwarded.is_empty()
            && self.awaiting_leader.is_empty()
            && self.evaluator.is_idle());
        drain.has_requests |= self.blocking.has_unknown_outcomes();

        // Other members' clients may be waiting for the jobs that this member's clients held.
        drain.is_handing_over |= self.clients.has_pending_departures();

        // A successor is of use only if it has a majority without this member. It may need this
        // member's vote, so the handover lasts until it is elected.
        if count(&drain.successors) < majority {
            return;
        }
        if self.raft.is_leader() {
            let mut candidates = self.raft.follower_lags();
            candidates.retain(|(it, _)| voters.contains(it) && drain.successors.contains(it));
            if let Some(successor) = self.handover.next_successor(&candidates, ctx.now()) {
                self.raft.transfer_leadership(ctx, Some(successor)).ok();
            }
        } else if self.raft.leader().is_some() {
            self.handover.started_at = None;
        }
        drain.is_handing_over |= self.handover.started_at.is_some();
    }
}
