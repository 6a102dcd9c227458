//! Makes an application's very first requests collide.
//!
//! An ordinary start-up sends a `read_only` operation and runs the check, which completes any lazy
//! initialization before the load. A cold start does neither. It cannot see when the servers are
//! ready, so it waits for as long as an ordinary start-up has taken.

use squall_world::Plan;
use squall_world::variations::Variation;

use super::episode::Episode;
use super::{ServerHunt, ServerRun};

/// One in this many runs is a cold start.
const PERIOD_RUNS: u64 = 16;
/// The number of the first one. It needs a boot of its own, so the opening runs precede it.
const FIRST_RUN: u64 = 10;

#[derive(Default)]
pub(super) struct ColdStarts {
    /// The length of the first ordinary start-up, if the hunt needs cold starts. It never changes,
    /// so that they can share a snapshot.
    boot_ms: Option<u64>,
}

impl ColdStarts {
    pub(super) fn learn(&mut self, hunt: &ServerHunt, run: &ServerRun) {
        let knobs = &run.plan.knobs;
        let has_probe = knobs.workload.operations.iter().any(|operation| operation.read_only);
        let is_needed = hunt.has_operations && (has_probe || hunt.has_check);

        // Only a probe can recognize a follower, and drivers send requests while they prepare.
        let is_possible = knobs.servers.followers.is_empty() && !hunt.has_drivers;
        if is_needed && is_possible && !hunt.is_brief && !hunt.has_fixed_length {
            self.boot_ms.get_or_insert(run.boot_ms);
        }
    }

    pub(super) const fn is_due(&self, number: u64) -> bool {
        self.boot_ms.is_some() && number % PERIOD_RUNS == FIRST_RUN
    }

    /// Turns an empty plan into the cold start with this run number.
    pub(super) fn plan(&self, hunt: &ServerHunt, mut empty: Plan, number: u64, seed: u64) -> Plan {
        assert!(self.is_due(number), "a cold start needs the length of an ordinary one");
        empty.knobs.servers.warm_up_ms = self.boot_ms;
        if let Some(boot) = &mut empty.knobs.servers.boot {
            boot.is_cold = true;
            boot.awaits_leader = false;
        }

        let mut episode = Episode::new(hunt, empty, 0, seed);
        episode.dense_burst(0);
        if (number / PERIOD_RUNS) % 2 == 1 {
            episode.enable(Variation::LockSwitches);
        }
        episode.finish()
    }
}
