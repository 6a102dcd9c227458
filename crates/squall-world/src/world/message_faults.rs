//! Applies the faults that drop, delay or duplicate random messages.

use squall_history::trace::Role;
use squall_node::{ActorId, Outgoing};

use super::network::{Route, SendMetadata};
use super::{Observation, World};
use crate::faults::{NetworkFault, NetworkFaultEffect};

/// A fault that is in force.
#[derive(Clone, Debug)]
pub(super) struct MessageFault {
    /// The id of its plan event.
    pub(super) event: u64,
    pub(super) disturbance: NetworkFault,
    pub(super) affects_services: bool,
    /// Whether it delays the requests to services instead of their responses.
    pub(super) delays_requests: bool,
}

/// A node whose request to a service is late. Its later messages to nodes and services must not
/// overtake that request, just as if the node had paused before sending it.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockedSender {
    pub(super) node: ActorId,
    /// The time at which the request arrives.
    pub(super) until_ns: u64,
}

impl MessageFault {
    fn applies_between(&self, sender: Role, recipient: Role) -> bool {
        match (sender, recipient) {
            (Role::Node, Role::Node) => !self.affects_services,
            (Role::Service, Role::Node) => self.affects_services && !self.delays_requests,
            (Role::Node, Role::Service) => {
                let is_loss = matches!(self.disturbance.effect, NetworkFaultEffect::Loss);
                self.affects_services && (is_loss || self.delays_requests)
            }
            _ => false,
        }
    }
}

impl World {
    /// Applies the active faults to a message. Returns its delay, and whether it is lost.
    #[cold]
    pub(super) fn apply_message_faults(
        &mut self,
        departure: SendMetadata,
        message: &Outgoing,
        delay: u64,
    ) -> (u64, bool) {
        let ends = (departure.src, message.to);
        let (mut longer, mut is_lost) = (delay, false);
        self.network.duplicate_delays.clear();

        // Clients and the timer service are not on the servers' network.
        let role = |id: ActorId| {
            self.actors.get(id.index()).filter(|it| it.route == Route::Servers).map(|it| it.role)
        };
        let Some((sender, recipient)) = role(ends.0).zip(role(ends.1)) else {
            return (delay, false);
        };

        let mut request_delay = None;
        let faults = self.network.message_faults.iter();
        for fault in faults.filter(|it| it.applies_between(sender, recipient)) {
            let disturbance = &fault.disturbance;
            let seed = (self.plan.seed, fault.event);
            match (disturbance.draw_delay(seed, ends, message.lineage), disturbance.effect) {
                (None, _) => {}
                (Some(_), NetworkFaultEffect::Loss) => is_lost = true,
                (Some(late), NetworkFaultEffect::Delay) if fault.delays_requests => {
                    request_delay = Some(late);
                }
                (Some(late), NetworkFaultEffect::Delay) => longer = longer.saturating_add(late),
                (Some(late), NetworkFaultEffect::Copy) => {
                    self.network.duplicate_delays.push(delay.saturating_add(late));
                }
            }
        }
        if is_lost {
            self.network.duplicate_delays.clear();
        }
        let copies = self.network.duplicate_delays.len() as u64;
        if is_lost || longer > delay || copies > 0 {
            self.hash.update_three_words([longer, u64::from(is_lost) << 32 | copies, departure.id]);
            self.observe_disturbance(departure.id, (!is_lost).then_some(longer - delay));
        }
        if let Some(late) = request_delay.filter(|_| !is_lost) {
            longer = self.delay_request(departure, longer, late);
        }
        (longer, is_lost)
    }

    /// Makes a request `late` ns late, and returns its whole delay. A request of a blocked sender
    /// is not affected, or a busy node would stay blocked for good.
    fn delay_request(&mut self, departure: SendMetadata, delay: u64, late: u64) -> u64 {
        let SendMetadata { id, src: node, .. } = departure;
        if self.remaining_block_ns(node) > 0 {
            return delay;
        }

        let longer = delay.saturating_add(late);
        let until_ns = self.now.saturating_add(longer);
        self.network.blocked_senders.push(BlockedSender { node, until_ns });
        self.hash.update_three_words([longer, 0, id]);
        self.record_observation(|| Observation::Blocked { id, delay_ns: late });
        longer
    }

    /// Returns the delay with which a message does not overtake a late request of its sender.
    /// Messages that are due at the same time arrive in the order in which they were sent.
    #[cold]
    pub(super) fn keep_order(&mut self, src: ActorId, dest: ActorId, delay: u64) -> u64 {
        let now = self.now;
        self.network.blocked_senders.retain(|sender| sender.until_ns > now);

        let is_server = self.actors.get(dest.index()).is_some_and(|to| to.route == Route::Servers);
        if is_server && src != dest { delay.max(self.remaining_block_ns(src)) } else { delay }
    }

    fn remaining_block_ns(&self, node: ActorId) -> u64 {
        let blocks = self.network.blocked_senders.iter().filter(|sender| sender.node == node);
        blocks.map(|sender| sender.until_ns.saturating_sub(self.now)).max().unwrap_or(0)
    }
}
