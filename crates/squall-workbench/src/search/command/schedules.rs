//! Chooses the schedule of each run of a hunt, given the steps that its earlier runs have taken.
//!
//! Most runs of a long command have random delays. A short one has few steps, so its runs also
//! repeat an earlier one with a long delay, or with midnight, at one of them.

use squall_collections::SortedMap;
use squall_node::{Random, draw_key};
use squall_world::schedule::{Delay, Schedule};
use squall_world::variations::Variation;

use super::{CommandHunt, TestRun};
use crate::search::by_share;

const DOMAIN: u64 = 0x636f_6d6d_616e_6401;
/// The runs of each strategy in one cycle. It begins with one more random run for each second that
/// the command takes.
const CYCLE: [(Strategy, u64); 3] =
    [(Strategy::RandomDelays, 2), (Strategy::TargetedDelays, 3), (Strategy::Midnight, 1)];
/// A random run lacks each variation once in this many times.
const LEFT_OUT_ONE_IN: u64 = 8;
/// A targeted delay just outlasts the common sleep of 100 ms.
const TARGETED_MS: u16 = 120;
const TARGETED_DELAYS: usize = 3;

/// The way in which the schedule of a run was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strategy {
    /// The first run, which has no variations.
    Plain,
    /// Most variations, with short delays at random steps.
    RandomDelays,
    /// An earlier run, with long delays at a few of the steps that earlier runs have taken.
    TargetedDelays,
    /// The first run, with midnight right after one of its clock readings.
    Midnight,
}

#[derive(Clone)]
pub(super) struct Schedules<'h> {
    hunt: &'h CommandHunt,
    /// The earlier runs, with their delays listed.
    parents: Vec<Schedule>,
    /// Their distinct steps, each with its parent's index, grouped by thread and system call.
    steps: SortedMap<String, Vec<(usize, Delay)>>,
    /// The clock readings of the first run.
    clock_readings_ns: Vec<u64>,
    /// The length of the first run.
    seconds: u64,
}

impl Strategy {
    /// Returns its name in reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::RandomDelays => "random-delays",
            Self::TargetedDelays => "targeted-delays",
            Self::Midnight => "midnight",
        }
    }
}

impl CommandHunt {
    /// Returns a schedule with random delays.
    #[must_use]
    pub fn random_schedule(&self, seed: u64) -> Schedule {
        let mut random = Random::new(!seed);
        let mut schedule = Schedule::default();
        schedule.seed = seed;
        schedule.variations.clone_from(&self.variations);
        schedule
            .variations
            .retain(|it| *it != Variation::Midnight && random.below(LEFT_OUT_ONE_IN) > 0);
        schedule
    }
}

impl<'h> Schedules<'h> {
    pub(super) fn new(hunt: &'h CommandHunt) -> Self {
        let steps = SortedMap::new();
        Self { hunt, parents: Vec::new(), steps, clock_readings_ns: Vec::new(), seconds: 0 }
    }

    pub(super) fn learn(&mut self, run: &TestRun) {
        if self.parents.is_empty() {
            self.clock_readings_ns.clone_from(&run.clock_readings_ns);
            self.seconds = run.duration_ms / 1_000;
        }

        for step in &run.steps {
            let group = self.steps.entry(step.what.clone()).or_default();
            if !group.iter().any(|(_, known)| known.has_step_of(step)) {
                group.push((self.parents.len(), step.clone()));
            }
        }

        let mut parent = run.schedule.clone();
        parent.delays = Some(run.delays.clone());
        self.parents.push(parent);
    }

    pub(super) fn of_run(&self, number: u64) -> (Schedule, Strategy) {
        let seed = draw_key(self.hunt.seed, DOMAIN, number, 0) >> 32;
        if number == 0 {
            let mut schedule = Schedule::default();
            schedule.seed = seed;
            return (schedule, Strategy::Plain);
        }

        let cycle_runs = self.seconds + CYCLE.iter().map(|(_, runs)| runs).sum::<u64>();
        let position = (number % cycle_runs).checked_sub(self.seconds);
        let strategy = position.and_then(|position| by_share(&CYCLE, position));

        // A strategy that has nothing to work on gives way to random delays.
        let has = |variation| self.hunt.variations.contains(&variation);
        let schedule = match strategy {
            Some(Strategy::Midnight) if has(Variation::Midnight) => {
                self.with_midnight(number / cycle_runs)
            }
            Some(Strategy::TargetedDelays) if has(Variation::ThreadDelays) => {
                self.with_targeted_delays(seed)
            }
            _ => None,
        };
        let random = || (self.hunt.random_schedule(seed), Strategy::RandomDelays);
        schedule.zip(strategy).unwrap_or_else(random)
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
