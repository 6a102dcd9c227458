//! Chooses the schedule of each run of a hunt, given the steps that its earlier runs have taken.
//!
//! Most runs of a long command have random delays. A short one has few steps, so its runs also
//! repeat an earlier one with a long delay, or with midnight, at one of them.

use std::collections::BTreeMap;

use squall_node::{Random, draw_key};
use squall_servers::command::{Delay, Schedule};
use squall_world::variations::Variation;

use super::runner::Run;

const DOMAIN: u64 = 0x636f_6d6d_616e_6401;
/// Of this many runs, three have targeted delays and one passes midnight. The cycle has one more
/// run for each second that the command takes.
const CYCLE_RUNS: u64 = 6;
/// A targeted delay just outlasts the common sleep of 100 ms.
const TARGETED_MS: u16 = 120;
const TARGETED_DELAYS: usize = 3;

#[derive(Clone, Default)]
pub(super) struct Schedules {
    pub(super) seed: u64,
    pub(super) variations: Vec<Variation>,
    /// The earlier runs, with their delays listed.
    parents: Vec<Schedule>,
    /// Their distinct steps, each with its parent's index, grouped by thread and system call.
    steps: BTreeMap<String, Vec<(usize, Delay)>>,
    /// These describe the first run.
    clock_readings_ns: Vec<u64>,
    seconds: u64,
}

impl Schedules {
    /// Returns a schedule with random delays.
    pub(super) fn draw(&self, seed: u64) -> Schedule {
        let mut random = Random::new(!seed);
        let mut schedule = Schedule::default();
        schedule.seed = seed;
        schedule.variations.clone_from(&self.variations);
        schedule.variations.retain(|it| *it != Variation::Midnight && random.below(8) > 0);
        schedule
    }

    pub(super) fn learn(&mut self, run: &Run) {
        if self.parents.is_empty() {
            self.clock_readings_ns.clone_from(&run.result.clock_readings_ns);
            self.seconds = run.result.duration_ms / 1_000;
        }
        for step in &run.result.steps {
            let group = self.steps.entry(step.what.clone()).or_default();
            if !group.iter().any(|(_, known)| known.has_step_of(step)) {
                group.push((self.parents.len(), step.clone()));
            }
        }
        let mut parent = run.schedule.clone();
        parent.delays = Some(run.result.delays.clone());
        self.parents.push(parent);
    }

    pub(super) fn of_run(&self, number: u64) -> Schedule {
        let seed = draw_key(self.seed, DOMAIN, number, 0) >> 32;
        let cycle = CYCLE_RUNS + self.seconds;
        let has = |variation| self.variations.contains(&variation);
        let special = match cycle - number % cycle {
            1 if has(Variation::Midnight) => self.with_midnight(number / cycle),
            2..5 if has(Variation::ThreadDelays) => self.with_targeted_delays(seed),
            _ => None,
        };
        let mut schedule = special.unwrap_or_else(|| self.draw(seed));
        schedule.variations.retain(|_| number > 0);
        schedule
    }

    fn with_midnight(&self, index: u64) -> Option<Schedule> {
        let mut schedule = self.parents.first()?.clone();
        // The readings of a runtime's start-up come first, and matter least.
        schedule.midnight_ns = self.clock_readings_ns.iter().nth_back(index.try_into().ok()?)? + 1;
        schedule.variations.push(Variation::Midnight);
        Some(schedule)
    }

    /// Each group of steps is equally likely, so that a rare call is not lost among common ones.
    fn with_targeted_delays(&self, seed: u64) -> Option<Schedule> {
        let mut random = Random::new(seed);
        let groups = Vec::from_iter(self.steps.values());
        let mut targets = Vec::new();
        for _ in 0..TARGETED_DELAYS {
            let group = random.pick(&groups)?;
            targets.push(random.pick(group)?.clone());
        }
        let mut schedule = self.parents[targets[0].0].clone();
        if !schedule.variations.contains(&Variation::ThreadDelays) {
            schedule.variations.push(Variation::ThreadDelays);
        }
        let delays = schedule.delays.get_or_insert_default();
        delays.retain(|delay| delay.at_ms < targets[0].1.at_ms);
        for (_, mut delay) in targets {
            delay.ms = TARGETED_MS;
            delays.push(delay);
        }
        Some(schedule)
    }
}
