//! The first run with redeploys, which replaces one service after another.

use super::episode::{Episode, MS};
use crate::plan::server_faults::REDEPLOY;

/// A rollout replaces at most this many services. Later runs reach the others.
const SERVICES_MAX: usize = 8;
const DOWNTIME_US: u64 = 300 * MS;
/// The time from the stop of one service to that of the next.
const INTERVAL_US: u64 = 1_000 * MS;

impl Episode<'_> {
    /// Begins with the services that have clients. Redeploying a proxy last would refresh the stale
    /// addresses of its back ends.
    pub(super) fn rollout(&mut self) {
        self.set_load(1, 1);
        let nodes = self.shuffled_nodes().into_iter();
        let (front, back): (Vec<_>, Vec<_>) = nodes.partition(|node| self.plan.is_target(node));

        for node in front.into_iter().chain(back).take(SERVICES_MAX) {
            self.add(REDEPLOY, &[node], DOWNTIME_US);
            self.now_us += INTERVAL_US;
        }
    }
}
