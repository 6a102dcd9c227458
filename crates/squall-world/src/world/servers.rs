//! Passes network faults on to a real network, and discounts those that affected nothing.

use super::{RecordedWhat, World};
use crate::faults::Act;
use crate::real::RealNetwork;

impl World {
    /// Declares the nodes to be real servers on this network.
    ///
    /// A node's host then also stands for its clients' connections, so it receives their requests
    /// even while the node is down or paused. A network fault counts only if it affected traffic.
    pub fn attach(&mut self, network: Box<dyn RealNetwork>) {
        self.real_network = Some(network);
    }

    /// Starts a fault on the real network. Returns `false` if the fault does not apply to one.
    pub(super) fn begins_on_real_network(&mut self, fault: usize) -> bool {
        let act @ (Act::Cut(_) | Act::Disturb(_)) = &self.faults[fault].act else { return false };
        self.real_network.as_mut().map(|network| network.begin(fault as u64, act)).is_some()
    }

    /// Ends a fault on the real network. Returns `false` if the fault does not apply to one.
    pub(super) fn ends_on_real_network(&mut self, fault: usize) -> bool {
        let (Act::Cut(_) | Act::Disturb(_), Some(network)) =
            (&self.faults[fault].act, &mut self.real_network)
        else {
            return false;
        };
        if !network.end(fault as u64) {
            let strikes = self.history.iter_mut().rev().filter_map(|entry| match &mut entry.what {
                RecordedWhat::Fault { event, strikes, .. } if *event == fault => Some(strikes),
                _ => None,
            });
            // The fault has two records: its start and its end.
            strikes.take(2).for_each(|strikes| *strikes = false);
        }
        true
    }
}
