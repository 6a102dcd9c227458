//! Aims runs between a read and the write that rests on it, and between two writes.
//!
//! A *survey* sends requests one at a time, and shows the windows of each operation
//! (`catalog.rs`). Each window suggests some *experiments* (`experiments.rs`). A *trial* carries
//! one out: it repeats the requests that led to the window, holds a call there, and meanwhile sends
//! *rivals* or injects a fault (`trials.rs`).
//!
//! Restoring and checking a cluster costs more than a few requests do, so a run has many trials.
//! Each uses a new entity if it can, which keeps later writes from hiding its damage. The requests
//! of drivers and built-in workloads cannot be chosen, so `under_load.rs` holds calls among them.

mod catalog;
mod experiments;
mod holds;
mod reproduction;
mod requests;
mod script;
mod trials;
mod under_load;

use squall_collections::sort;
use squall_node::Random;
use squall_world::Plan;
use squall_world::variations::Variation;

use self::catalog::Catalog;
use self::experiments::{Experiment, Group};
pub(super) use self::requests::Scene;
use self::script::Script;
use super::explorer::Candidate;
use super::strategy::Strategy;
use super::{ServerHunt, ServerRun};

/// The first round ends after this many runs, so that the next ones can use the survey.
pub(super) const SURVEY_ROUND_RUNS: u64 = 2;
/// Conflicts get two of three runs until they have had this many, then half while an experiment is
/// untried, and then one in [`LATE_ONE_IN`].
const EAGER_RUNS: u64 = 12;
const LATE_ONE_IN: u64 = 4;
/// One in this many of those runs is another survey, which may reach other states.
const SURVEY_ONE_IN: u64 = 10;
/// Once all races have been tried, one in this many runs repeats some under the ordinary load.
const UNDER_LOAD_ONE_IN: u64 = 3;
/// The groups take turns in this order.
const TURNS: [Group; 7] = {
    use Group::{Crashes, Races, Resets, Stalls};
    [Races, Stalls, Crashes, Races, Resets, Stalls, Races]
};

pub(super) struct ConflictSearch<'h> {
    hunt: &'h ServerHunt,
    catalog: Catalog,
    experiments: Vec<Experiment>,
    /// The numbers of the hunt's runs so far, and of those that this search has chosen.
    runs: u64,
    own_runs: u64,
    turn: usize,
}

impl<'h> ConflictSearch<'h> {
    /// Returns `None` if the hunt cannot hold calls.
    pub(super) fn new(hunt: &'h ServerHunt, plan: &Plan) -> Option<Self> {
        let has_calls = plan.nodes.len() > 1 || hunt.has_drivers;
        let has_back_end = plan.nodes.iter().any(|node| !plan.is_target(node));
        let applies = has_calls
            && (has_back_end || hunt.is_application() || hunt.has_drivers)
            && hunt.variations.contains(&Variation::SlowCalls)
            && !hunt.has_fixed_length;
        applies.then(|| Self {
            hunt,
            catalog: Catalog::new(plan),
            experiments: Vec::new(),
            runs: 0,
            own_runs: 0,
            turn: 0,
        })
    }

    /// Returns whether the run that has just been left to another strategy must serve as a survey.
    pub(super) fn observes_ordinary_run(&self) -> bool {
        !self.hunt.has_operations && self.runs <= SURVEY_ROUND_RUNS
    }

    /// Returns the hunt's next run, or `None` to leave it to another strategy.
    pub(super) fn candidate(&mut self, empty: Plan, seed: u64) -> Option<Candidate> {
        let number = self.runs;
        self.runs += 1;

        let has_untried = self.experiments.iter().any(|it| it.tries == 0);
        let is_due = if self.experiments.is_empty() {
            self.hunt.has_operations && number + 1 == SURVEY_ROUND_RUNS
        } else if !has_untried {
            // Without faults, the other strategies have little else to try.
            number.is_multiple_of(if self.hunt.faults.is_empty() { 2 } else { LATE_ONE_IN })
        } else if self.own_runs < EAGER_RUNS {
            number % 3 != 1
        } else {
            number.is_multiple_of(2)
        };
        if !is_due {
            return None;
        }

        let is_survey = self.hunt.has_operations && self.own_runs.is_multiple_of(SURVEY_ONE_IN);
        self.own_runs += 1;
        if !is_survey {
            return Some(Candidate::new(
                Strategy::Conflict,
                self.run_experiments(empty, seed),
                None,
            ));
        }
        Some(self.survey(empty, seed))
    }

    fn survey(&self, empty: Plan, seed: u64) -> Candidate {
        let mut script = Script::new(self.hunt, &self.catalog, empty, seed);
        let scenes = script.add_survey();
        let mut candidate = Candidate::new(Strategy::Survey, script.finish(), None);
        candidate.survey = Some(scenes);
        candidate
    }

    /// Adds the windows of a survey, and their experiments.
    pub(super) fn learn(&mut self, scenes: &[Scene], run: &ServerRun) {
        let known = self.catalog.targets.len();
        self.catalog.add_run(scenes, run);
        for target in known..self.catalog.targets.len() {
            self.experiments.extend(experiments::design(self.hunt, &self.catalog, target));
        }
    }

    /// Returns the next group that has an untried experiment, or else any experiment.
    fn next_group(&mut self) -> Group {
        let group_at = |turn: usize| TURNS[turn % TURNS.len()];
        let rank = |turn: &usize| {
            let members = self.experiments.iter().filter(|it| it.tactic.group() == group_at(*turn));
            members.map(|it| it.tries.min(1)).min().unwrap_or(u64::MAX)
        };
        let turn = (self.turn..self.turn + TURNS.len()).min_by_key(rank).unwrap_or(0);
        self.turn = turn + 1;
        group_at(turn)
    }

    fn run_experiments(&mut self, empty: Plan, seed: u64) -> Plan {
        let group = self.next_group();
        let mut queue = Vec::from_iter(self.experiments.iter_mut());
        queue.retain(|it| it.tactic.group() == group);
        Random::new(!seed).shuffle(&mut queue);
        sort::by_key(&mut queue, |it| it.rank());
        assert!(!queue.is_empty(), "a group without experiments never has a turn");

        let is_repetition = queue.iter().all(|it| it.tries > 0);
        let varies_load =
            group == Group::Races && is_repetition && seed.is_multiple_of(UNDER_LOAD_ONE_IN);
        if !self.hunt.has_operations || varies_load {
            return under_load::plan(self.hunt, &self.catalog, &mut queue, empty, seed);
        }

        queue.truncate(group.trials_max(is_repetition));
        Script::new(self.hunt, &self.catalog, empty, seed).with_trials(queue)
    }
}
