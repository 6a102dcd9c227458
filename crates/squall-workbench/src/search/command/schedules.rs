//! Chooses the schedule of each run of a hunt, given the steps that its earlier runs have taken.
//!
//! Most runs of a long command have random delays. A short one has few steps, so its runs also
//! repeat an earlier one with a long delay, or with midnight, at one of them.

use squall_collections::SortedMap;
use squall_node::{Random, draw_key};
use squall_world::schedule::{DEFAULT_DELAY_MS_MAX, Delay, Schedule, StepKind};
use squall_world::variations::Variation;

use super::{CommandHunt, TestRun};
use crate::search::by_share;

const DOMAIN: u64 = 0x636f_6d6d_616e_6401;
/// The runs of each strategy in one cycle. It begins with one more random run for each second that
/// the command takes.
const CYCLE: [(Strategy, u64); 4] = [
    (Strategy::RandomDelays, 2),
    (Strategy::TargetedDelays, 3),
    (Strategy::Midnight, 1),
    (Strategy::Priorities, 4),
];
/// A random run lacks each variation once in this many times.
const LEFT_OUT_ONE_IN: u64 = 8;
const TARGETED_DELAYS: usize = 3;
/// The numbers of change points in PCT. Most races need one or two.
const CHANGE_POINTS: [usize; 4] = [1, 2, 3, 8];
/// A run with midnight cannot use a snapshot. If others can, it happens in one in this many cycles.
const SLOW_MIDNIGHT_ONE_IN: u64 = 12;
/// Process IDs stay below 32,768, which is Linux's default limit.
const ID_OFFSET_MAX: u64 = 20_000;
/// A search around a schedule moves a delay by at most this many steps.
const SHIFT_STEPS_MAX: u64 = 64;

/// The way in which the schedule of a run was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strategy {
    /// The first run, which has no delays.
    Plain,
    /// Most variations, with short delays at random steps.
    RandomDelays,
    /// An earlier run, with long delays at a few of the steps that earlier runs have taken.
    TargetedDelays,
    /// The first run, with midnight right after one of its clock readings.
    Midnight,
    /// PCT: random priorities for the threads, which change at a few of their locks.
    Priorities,
    /// Random delays, with a start-up, process IDs and a time of day of its own.
    FreshStart,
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
            Self::Priorities => "priorities",
            Self::FreshStart => "fresh-start",
        }
    }
}

impl CommandHunt {
    fn empty_schedule(&self, seed: u64) -> Schedule {
        let mut schedule = Schedule::default();
        schedule.seed = seed;
        schedule.delay_ms_max = self.delay_ms_max;
        schedule
    }

    /// Returns a schedule with random delays.
    #[must_use]
    pub fn random_schedule(&self, seed: u64) -> Schedule {
        let mut random = Random::new(!seed);
        let mut schedule = self.empty_schedule(seed);
        schedule.variations.clone_from(&self.variations);
        schedule.variations.retain(|it| {
            !matches!(it, Variation::Midnight | Variation::TimeOfDay)
                && random.below(LEFT_OUT_ONE_IN) > 0
        });
        schedule
    }

    fn fresh_schedule(&self, seed: u64) -> Schedule {
        let mut random = Random::new(seed ^ DOMAIN);
        let mut schedule = self.random_schedule(seed);
        schedule.id_offset = u16::try_from(1 + random.below(ID_OFFSET_MAX)).unwrap_or(1);
        if self.variations.contains(&Variation::TimeOfDay) && random.below(LEFT_OUT_ONE_IN) > 0 {
            schedule.variations.push(Variation::TimeOfDay);
        }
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

        // The sites of a fresh start have other process IDs, and count the visits of the start-up.
        if self.parents.first().is_some_and(|first| {
            first.boot_seed != run.schedule.boot_seed || first.id_offset != run.schedule.id_offset
        }) {
            return;
        }

        for step in
            run.steps.iter().filter(|it| self.hunt.variations.contains(&it.kind.variation()))
        {
            let group = self.steps.entry(step.what.clone()).or_default();
            if let Err(at) =
                group.binary_search_by_key(&(step.site, step.visit), |(_, it)| (it.site, it.visit))
            {
                group.insert(at, (self.parents.len(), step.clone()));
            }
        }

        let mut parent = run.schedule.clone();
        parent.delays = Some(run.delays.clone());
        self.parents.push(parent);
    }

    pub(super) fn shares_start_up(&self) -> bool {
        self.parents.first().is_some_and(|first| first.boot_seed.is_some())
    }

    /// Returns whether threads may compete. Each has its own group of steps at locks or lines.
    pub(super) fn may_have_threads(&self) -> bool {
        let groups = self.steps.values().filter_map(|group| group.first());
        let threads = groups.filter(|(_, it)| matches!(it.kind, StepKind::Atomic | StepKind::Line));
        !self.hunt.variations.contains(&Variation::LockSwitches) || threads.count() > 1
    }

    /// A fresh start never replaces the first run, or the only run with midnight at some reading.
    pub(super) fn of_run(&self, number: u64, is_fresh_start_due: bool) -> (Schedule, Strategy) {
        let seed = draw_key(self.hunt.seed, DOMAIN, number, 0) >> 32;
        if number == 0 {
            let mut schedule = self.hunt.empty_schedule(seed);
            schedule.boot_seed = Some(seed);
            // It lists the steps at locks too.
            schedule
                .variations
                .extend(self.hunt.variations.iter().filter(|it| **it == Variation::LockSwitches));
            schedule.delays = Some(Vec::new());
            return (schedule, Strategy::Plain);
        }

        let cycle_runs = self.seconds + CYCLE.iter().map(|(_, runs)| runs).sum::<u64>();
        let position = (number % cycle_runs).checked_sub(self.seconds);
        let strategy = position.and_then(|position| by_share(&CYCLE, position));

        // A strategy that has nothing to work on gives way to random delays.
        let has = |variation| self.hunt.variations.contains(&variation);
        let boot_seed = self.parents.first().and_then(|first| first.boot_seed);
        let cycle = number / cycle_runs;
        let period = if boot_seed.is_some() { SLOW_MIDNIGHT_ONE_IN } else { 1 };
        let schedule = match strategy {
            Some(Strategy::Midnight)
                if has(Variation::Midnight) && cycle.is_multiple_of(period) =>
            {
                self.with_midnight(cycle / period)
            }
            _ if is_fresh_start_due => None,
            Some(Strategy::TargetedDelays) => self.with_targeted_delays(seed, None),
            Some(Strategy::Priorities) => self.with_priorities(seed),
            _ => None,
        };
        schedule.zip(strategy).unwrap_or_else(|| {
            if is_fresh_start_due {
                return (self.hunt.fresh_schedule(seed), Strategy::FreshStart);
            }
            let mut schedule = self.hunt.random_schedule(seed);
            schedule.boot_seed = boot_seed;
            (schedule, Strategy::RandomDelays)
        })
    }

    /// Returns a schedule near one that has failed before the program was changed.
    pub(super) fn near(&self, old: &Schedule, number: u64) -> Schedule {
        let seed = draw_key(old.seed, DOMAIN, number, 1) >> 32;
        let mut random = Random::new(seed);
        let mut schedule = old.clone();
        let Some(delays) = schedule.delays.as_mut().filter(|it| !it.is_empty()) else {
            schedule.seed = seed;
            return schedule;
        };

        // A print statement adds steps, and takes a moment.
        schedule.counts_steps = true;
        for delay in delays {
            delay.ms = delay.ms.saturating_add(1);
            delay.step +=
                if number.is_multiple_of(3) { number / 3 } else { random.below(SHIFT_STEPS_MAX) };
        }
        // It can also change the order of the threads, so that another step takes the place.
        let targeted = self.with_targeted_delays(seed, None).filter(|_| number % 3 == 2);
        targeted.unwrap_or(schedule)
    }

    fn with_midnight(&self, index: u64) -> Option<Schedule> {
        let mut schedule = self.parents.first()?.clone();
        // The readings of a runtime's start-up come first, and matter least.
        schedule.midnight_ns = self.clock_readings_ns.iter().nth_back(index.try_into().ok()?)? + 1;
        schedule.variations.push(Variation::Midnight);
        Some(schedule)
    }

    /// Each group of steps is equally likely, so that a rare call is not lost among common ones.
    /// Within a group, so is each site.
    fn pick_steps(
        &self,
        count: usize,
        at_locks: bool,
        random: &mut Random,
    ) -> Option<Vec<&(usize, Delay)>> {
        let mut groups = Vec::from_iter(self.steps.values());
        if groups.iter().any(|it| (it[0].1.kind != StepKind::Call) == at_locks) {
            groups.retain(|it| (it[0].1.kind != StepKind::Call) == at_locks);
        }

        let mut pick = || {
            let sites = Vec::from_iter(random.pick(&groups)?.chunk_by(|a, b| a.1.site == b.1.site));
            let visits = *random.pick(&sites)?;
            random.pick(visits)
        };
        (0..count).map(|_| pick()).collect()
    }

    /// Repeats the run `parent`, or by default the one that took the first of the delayed steps.
    pub(super) fn with_targeted_delays(
        &self,
        seed: u64,
        parent: Option<usize>,
    ) -> Option<Schedule> {
        let mut random = Random::new(seed);
        let targets = self.pick_steps(TARGETED_DELAYS, random.below(3) == 0, &mut random)?;
        let mut schedule = self.parents[parent.unwrap_or(targets[0].0)].clone();
        schedule.delays.get_or_insert_default().retain(|delay| delay.at_ms < targets[0].1.at_ms);
        for (_, step) in targets {
            add_delay(&mut schedule, step, self.hunt.delay_ms_max.unwrap_or(DEFAULT_DELAY_MS_MAX));
        }
        Some(schedule)
    }

    fn with_priorities(&self, seed: u64) -> Option<Schedule> {
        let mut random = Random::new(seed);
        let mut schedule = self.parents.first()?.clone();
        schedule.seed = seed;
        schedule.has_priorities = true;

        // The lengths differ, so that the delayed threads continue in any order.
        let longest = self.hunt.delay_ms_max.unwrap_or(DEFAULT_DELAY_MS_MAX);
        let count = *random.pick(&CHANGE_POINTS)?;
        for (_, step) in self.pick_steps(count, true, &mut random)? {
            add_delay(&mut schedule, step, (longest >> random.below(7)).max(1));
        }
        Some(schedule)
    }
}

fn add_delay(schedule: &mut Schedule, step: &Delay, ms: u16) {
    if !schedule.variations.contains(&step.kind.variation()) {
        schedule.variations.push(step.kind.variation());
    }
    let mut delay = step.clone();
    delay.ms = ms;
    schedule.delays.get_or_insert_default().push(delay);
}
