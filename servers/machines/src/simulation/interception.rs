//! Lets a crate that knows the nodes' protocols delay single messages.

use super::{Activity, ActivityKind, Simulation, State};

/// Inspects the traffic between nodes as it is sent.
pub trait Interceptor {
    /// Decides on the segment at the end of `activity`, which is the whole recording so far.
    fn inspect(&mut self, activity: &[Activity]) -> Option<Interception>;
}

/// The delay of a transfer.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Interception {
    /// Its earliest arrival, on the clock of [`Simulation::now_ms`].
    pub until_ms: u64,
    /// If it is a fault, the node that waits and the result of [`Simulation::end_stall`].
    pub stall: Option<(usize, String)>,
}

impl Simulation {
    /// Returns the length of the recording so far.
    #[must_use]
    pub fn activity_len(&self) -> usize {
        self.state.borrow().recorder.as_ref().map_or(0, |recorder| recorder.list.len())
    }

    /// Installs an interceptor until [`Simulation::end_delays`]. Needs
    /// [`Environment::records_activity`](super::Environment::records_activity).
    pub fn intercept(&self, interceptor: Box<dyn Interceptor>) {
        self.state().interceptor = Some(interceptor);
    }
}

impl State {
    /// Shows the interceptor the data that `node` has just sent to `end`.
    pub(super) fn intercept(&mut self, node: usize, end: u64) {
        let (Some(interceptor), Some(recorder)) = (&mut self.interceptor, &self.recorder) else {
            return;
        };
        if self.network.peer_at(end).is_none() {
            return;
        }
        let Some(interception) = interceptor.inspect(&recorder.list) else { return };

        self.network.hold(end, interception.until_ms);
        self.record(node, ActivityKind::Held);
        if let Some((caller, description)) = interception.stall {
            self.machines[caller].stalled = Some(description);
        }
    }
}
