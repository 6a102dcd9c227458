//! Passes network faults on to a real network, and discounts those that affected nothing.

use super::{End, PlannedFault, RecordKind, World};
use crate::faults::FaultAction;
use crate::node_id;
use crate::real::{Advance, RealNetwork};

impl World {
    /// Declares the nodes to be real servers on this network.
    ///
    /// A node's host then also stands for its clients' connections, so it receives their requests
    /// even while the node is down or paused. A network fault counts only if it affected traffic.
    pub fn attach(&mut self, network: Box<dyn RealNetwork>) {
        self.real_network = Some(network);
    }

    /// Lets servers in virtual time catch up with the next event. Returns whether they have.
    #[inline(never)]
    pub(super) fn advance_servers(&mut self) -> bool {
        let (Some(due), Some(network)) = (self.queue.next_time(), &mut self.real_network) else {
            return true;
        };
        match network.advance(due) {
            Advance::Reached { digest } => {
                self.hash.update(digest);
                return true;
            }
            Advance::Output(time) => self.collect_server_output(time),
            Advance::Stopped => self.end = Some(End::Interrupted),
            Advance::Storm(time) => {
                self.collect_server_output(time);
                self.end = Some(End::EventStorm);
            }
            Advance::NotReady(time) => {
                self.collect_server_output(time);
                self.end = Some(End::Quiet);
            }
        }
        false
    }

    fn collect_server_output(&mut self, time: u64) {
        self.advance_time(time);
        for node in 0..self.plan.nodes.len() {
            self.actors[node].host.into_iter().for_each(|host| self.collect_output(host));
        }
    }

    /// Lets the real network choose the targets of a fault that is about to begin, and announces
    /// it.
    pub(super) fn prepare_real_network_fault(&mut self, fault: usize) {
        let (Some(network), event) = (&mut self.real_network, &self.plan.events[fault]) else {
            return;
        };
        let aimed = network.retarget_to_leader(event);
        let of = |name: &str| node_id(&self.plan.nodes, name);
        if let Some(planned) =
            aimed.as_ref().and_then(|event| PlannedFault::from_event(event, &of).ok())
        {
            self.faults[fault] = planned;
        }
        network.notify_fault(aimed.as_ref().unwrap_or(event), true);
    }

    /// Starts a fault on the real network. Returns `false` if the fault does not apply to one.
    pub(super) fn begin_real_network_fault(&mut self, fault: usize) -> bool {
        let act @ (FaultAction::Cut(_) | FaultAction::Disturb(_)) = &self.faults[fault].act else {
            return false;
        };
        self.real_network.as_mut().map(|network| network.begin(fault as u64, act)).is_some()
    }

    /// Ends a fault on the real network. Returns `false` if the fault does not apply to one.
    pub(super) fn end_real_network_fault(&mut self, fault: usize) -> bool {
        if let Some(network) = &mut self.real_network {
            network.notify_fault(&self.plan.events[fault], false);
        }
        let (FaultAction::Cut(_) | FaultAction::Disturb(_), Some(network)) =
            (&self.faults[fault].act, &mut self.real_network)
        else {
            return false;
        };
        if !network.end(fault as u64) {
            let strikes = self.history.iter_mut().rev().filter_map(|entry| match &mut entry.what {
                RecordKind::Fault { event, strikes, .. } if *event == fault => Some(strikes),
                _ => None,
            });
            // The fault has two records: its start and its end.
            strikes.take(2).for_each(|strikes| *strikes = false);
        }
        true
    }
}
