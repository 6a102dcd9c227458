//! Keeps the node informed of the members' [clocks](crate::clocks).

use squall_node::{AgreedTime, Duration, Instant, MachineClocks};

use super::Runtime;
use crate::clocks::{ClockSample, correct_wall_clock, set_needs_comparison};

/// A sample that takes longer than this was interrupted, so it does not match the node's time.
const SAMPLE_TIME_MAX: Duration = Duration::from_millis(5);
/// The feature level from which members send samples.
const SAMPLES_LEVEL: u32 = 5;

impl Runtime<'_> {
    /// Checks whether the machine has slept or its wall clock was set. This precedes every turn, so
    /// that the node never handles a request without knowing.
    pub(super) fn check_own_clocks(&mut self) {
        let (sample, now) = loop {
            let before = self.now();
            let sample = ClockSample::now();
            if self.now().since(before) <= SAMPLE_TIME_MAX {
                break (sample, before);
            }
        };

        let running_ms = now.since(Instant::ZERO).as_millis().cast_signed();
        if self.time.machines.record_own(sample.rewound_by(running_ms)) {
            self.reconfigure_node();
        }
    }

    /// Records the sample in a member's hello or heartbeat. Older members send none.
    pub(super) fn record_peer_clocks(&mut self, member: usize, sample: Option<ClockSample>) {
        if let Some(sample) = sample
            && self.time.machines.record_peer(member, sample, ClockSample::now())
        {
            self.reconfigure_node();
        }
    }

    /// Returns the clocks for the node, and corrects this member's wall clock by them.
    pub(super) fn compare_clocks(&mut self) -> Vec<Option<MachineClocks>> {
        let clocks = self.time.machines.at_start(self.options.me, self.peers.list.members.len());
        let has_joined = |member: usize| {
            member < self.peers.list.founders
                || member == self.options.me
                || self.directory.directory_ids[member] != 0
        };
        let members = (0..clocks.len())
            .filter(|member| has_joined(*member) && !self.peers.list.is_removed(*member));
        let readings = members.map(|member| Some(clocks[member]?.unix_ms));

        set_needs_comparison(self.peers.levels.common >= SAMPLES_LEVEL);
        if let Some(agreed) = AgreedTime::from_readings(readings)
            && let Some(own) = clocks[self.options.me]
            && correct_wall_clock(own.unix_ms, agreed)
        {
            let text = "warning: the members' clocks differ by more than a second; deadlines \
                        are measured from the time that a majority has reached";
            self.log(text.to_owned());
        }
        clocks
    }
}
