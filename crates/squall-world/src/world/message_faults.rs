//! Applies the faults that drop, delay or duplicate random messages.

use squall_history::trace::Role;
use squall_node::{ActorId, Outgoing};

use super::World;
use super::network::{Route, SendMetadata};
use crate::faults::{NetworkFault, NetworkFaultEffect};

/// A fault that is in force.
#[derive(Clone, Debug)]
pub(super) struct MessageFault {
    /// The id of its plan event.
    pub(super) event: u64,
    pub(super) disturbance: NetworkFault,
    pub(super) affects_services: bool,
}

impl MessageFault {
    fn applies_between(&self, sender: Role, recipient: Role) -> bool {
        match (sender, recipient) {
            (Role::Node, Role::Node) => !self.affects_services,
            (Role::Service, Role::Node) => self.affects_services,
            // A request is never delayed, so a service executes a node's requests in order.
            (Role::Node, Role::Service) => {
                self.affects_services && matches!(self.disturbance.effect, NetworkFaultEffect::Loss)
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

        let faults = self.network.message_faults.iter();
        for fault in faults.filter(|it| it.applies_between(sender, recipient)) {
            let disturbance = &fault.disturbance;
            let seed = (self.plan.seed, fault.event);
            match (disturbance.draw_delay(seed, ends, message.lineage), disturbance.effect) {
                (None, _) => {}
                (Some(_), NetworkFaultEffect::Loss) => is_lost = true,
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
        (longer, is_lost)
    }
}
