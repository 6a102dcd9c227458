//! Tells the debugger the names behind addresses, and the events outside the programs.

use std::net::{SocketAddr, SocketAddrV4};

use squall_history::observations::Observation;

use super::{Simulation, State};

impl Simulation {
    /// Names the client that opens the next connection to a node.
    #[doc(hidden)]
    pub fn name_next_client(&self, name: &str) {
        let mut state = self.state.borrow_mut();
        let is_used = state.environment.observations.is_some() || state.environment.reads_lines;
        state.next_client = is_used.then(|| name.to_owned());
    }

    /// Names the peer at an address from [`Simulation::listen`].
    #[doc(hidden)]
    pub fn name_peer(&self, address: SocketAddr, name: &str) {
        self.state.borrow().observe(Observation::Peer(address, name.to_owned()));
    }

    /// Notes that the times of the run's trace count from a time in ms.
    #[doc(hidden)]
    pub fn begin_trace(&self, at_ms: u64) {
        self.state().observe_at(at_ms, Observation::Origin);
    }
}

impl State {
    pub(super) fn observe(&self, observation: Observation) {
        self.observe_at(self.now, observation);
    }

    pub(super) fn observe_at(&self, at_ms: u64, observation: Observation) {
        if let Some(log) = &self.environment.observations {
            log.add(at_ms, observation);
        }
    }

    /// Notes that one of squall's clients is connecting from an address.
    pub(super) fn observe_client(&mut self, address: SocketAddrV4) {
        if let Some(name) = self.next_client.take() {
            self.observe(Observation::Client(address.into(), name));
        }
    }
}
