//! Keeps the pipelined requests of one client to one group in order.
//!
//! Requests stay in order as long as they take the same route: this member's own replica, or one
//! other member. When the route changes, new requests are held until the old route has answered
//! all earlier ones.
//!
//! A deposed leader can answer a read while an earlier write is stuck in its log. No other copy of
//! that write may then be acknowledged, because the read has not seen it.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Instant, Sender};

use super::{Groups, Level, ShardedService};

/// A client and a group.
pub(super) type PipelineKey = (ActorId, u16);

/// The unanswered requests of all clients. Their number is bounded by the clients' windows.
#[derive(Clone, Debug)]
pub(super) struct ClientPipelines<M> {
    relayed: SortedMap<PipelineKey, ClientPipeline>,
    held: SortedMap<PipelineKey, VecDeque<(Sender, M, Level)>>,
    /// See [`Groups::without_lanes`].
    is_disabled: bool,
}

/// The requests that were relayed since the lane was last empty.
#[derive(Clone, Copy, Debug, Default)]
struct ClientPipeline {
    /// The member that the last request was sent to.
    to: Option<ActorId>,
    in_flight: usize,
    is_pipelined: bool,
    has_write: bool,
    /// Whether a write awaits the responses of several members.
    has_duplicate: bool,
    /// The highest ID of an answered read.
    last_read: u64,
}

impl<M> ClientPipelines<M> {
    pub(super) const fn new() -> Self {
        Self { relayed: SortedMap::new(), held: SortedMap::new(), is_disabled: false }
    }

    pub(super) fn begin_request(&mut self, key: PipelineKey, is_write: bool) {
        if self.is_disabled {
            return;
        }
        let lane = self.relayed.entry(key).or_default();
        lane.is_pipelined |= lane.in_flight > 0;
        lane.has_write |= is_write;
        lane.in_flight += 1;
    }

    pub(super) fn record_target(&mut self, key: PipelineKey, to: Option<ActorId>) {
        if let Some(lane) = self.relayed.get_mut(&key) {
            lane.to = to;
        }
    }

    pub(super) fn record_duplicate(&mut self, key: PipelineKey) {
        if let Some(lane) = self.relayed.get_mut(&key) {
            lane.has_duplicate = true;
        }
    }

    pub(super) fn record_answered_read(&mut self, key: PipelineKey, number: u64) {
        if let Some(lane) = self.relayed.get_mut(&key) {
            lane.last_read = lane.last_read.max(number);
        }
    }

    /// Returns whether a read that follows the request `number` has been answered.
    pub(super) fn is_overtaken(&self, key: PipelineKey, number: u64) -> bool {
        self.relayed.get(&key).is_some_and(|lane| lane.last_read > number)
    }

    pub(super) fn end_request(&mut self, key: PipelineKey) {
        let Some(lane) = self.relayed.get_mut(&key) else { return };
        lane.in_flight -= 1;
        if lane.in_flight == 0 {
            self.relayed.remove(&key);
        }
    }

    /// Returns whether retrying one of the lane's requests could reorder a read and a write.
    pub(super) fn forbids_retry(&self, key: PipelineKey) -> bool {
        self.relayed.get(&key).is_some_and(|lane| lane.is_pipelined && lane.has_write)
    }
}

impl<S: ShardedService> Groups<S> {
    /// Lets pipelined requests overtake each other when their route changes. This is a deliberate
    /// bug, which only simulated members are given.
    #[must_use]
    pub const fn without_lanes(mut self) -> Self {
        self.lanes.is_disabled = true;
        self
    }

    /// Dispatches a request now, or holds it behind earlier ones.
    pub(super) fn dispatch_in_order(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        request: (Sender, S::Message, Level),
    ) {
        let key = (request.0.actor, group);
        let is_local = self.lanes.relayed.is_empty() && self.has_requests_for(group);
        let must_wait = self.lanes.held.contains_key(&key)
            || !is_local && self.has_route_changed(key, ctx.now());
        if must_wait && !self.lanes.is_disabled {
            ctx.reached("groups: a request waits for earlier ones on another route");
            self.lanes.held.entry(key).or_default().push_back(request);
        } else {
            self.dispatch(ctx, group, request);
        }
    }

    /// Dispatches the held requests whose predecessors have been answered.
    pub(super) fn release_held_requests(&mut self, ctx: &mut Ctx<'_, Self>) {
        let keys = self.lanes.held.keys().copied();
        let free: Vec<PipelineKey> =
            keys.filter(|key| !self.has_route_changed(*key, ctx.now())).collect();
        for key in free {
            for request in self.lanes.held.remove(&key).unwrap_or_default() {
                self.dispatch(ctx, key.1, request);
            }
        }
    }

    /// Returns whether an unanswered request took a different route than a new one would.
    fn has_route_changed(&self, key @ (client, group): PipelineKey, now: Instant) -> bool {
        let relayed = self.lanes.relayed.get(&key);
        let replica = self.replicas.get(&group);
        if replica.is_some() && self.is_voter_in(group) {
            return relayed.is_some();
        }
        let target = || self.relay_targets(group, now).first().copied();
        relayed.is_some_and(|lane| lane.has_duplicate || lane.to != target())
            || replica.is_some_and(|replica| replica.node().has_pending_request(client))
    }
}
