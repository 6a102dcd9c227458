//! Reaches the file operations of periodic and delayed saves.
//!
//! Most episodes end before a timer of a few seconds expires, so their crashes find nothing
//! written. A run that sends a few requests and then only waits shows the save's crash points, at
//! which later runs branch.

use squall_world::Plan;
use squall_world::variations::{Signal, Variation};

use super::episode::{Episode, MS};
use super::load::LEADING_REQUESTS;

/// The numbers of such runs within each period, and their waits in seconds. The waits outlast the
/// usual intervals of ten seconds, one minute and five minutes.
const WAITS: [(u64, u64); 3] = [(7, 12), (23, 70), (39, 330)];
/// A new boot discards the plans that lead to crash points, so the runs are repeated.
const PERIOD_RUNS: u64 = 128;
/// A wait of up to this many seconds needs no budget.
pub(super) const SHORT_WAIT_SECONDS: u64 = WAITS[0].1;

/// Returns the wait of the run with this number in seconds, if it is such a run.
pub(super) fn wait_of_run(number: u64) -> Option<u64> {
    WAITS.iter().find(|(run, _)| *run == number % PERIOD_RUNS).map(|(_, seconds)| *seconds)
}

/// Returns whether a signal occurred after the last request of such a run.
pub(super) fn follows_load(plan: &Plan, signal: &Signal) -> bool {
    plan.knobs.clients.loads.last().is_some_and(|end| end.at_us <= signal.at_us)
}

impl Episode<'_> {
    /// Sends a few requests, and then leaves the servers alone.
    pub(super) fn await_save(&mut self, seconds: u64) {
        self.set_load(2, 1);
        self.now_us += self.load.time_for(LEADING_REQUESTS);
        self.load_end_us = Some(self.now_us);
        self.now_us += seconds * 1_000 * MS;
    }

    /// Lets renames overtake their data in a power loss, if the hunt's variations allow that. A
    /// random selection of the unsynced changes has that outcome too seldom for a rare save.
    pub(super) fn keep_only_names(&mut self) {
        self.enable(Variation::UnorderedMetadata);
        if let Some(reseed) = self.plan.knobs.servers.reseeds.last_mut() {
            reseed.keeps_only_names = reseed.variations.contains(&Variation::UnorderedMetadata);
        }
    }
}
