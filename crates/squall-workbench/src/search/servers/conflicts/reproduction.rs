//! Reproduces the finding of a burst with two or three requests.
//!
//! Removing requests from a burst changes the timing of the others, so a race that occurred by
//! chance seldom survives shrinking. A trial that holds the right call needs no luck.

use squall_collections::sort;
use squall_history::Kind;
use squall_world::Plan;

use super::super::explorer::Candidate;
use super::super::strategy::Strategy;
use super::super::{Executor, ServerHunt, ServerRun};
use super::ConflictSearch;
use super::catalog::Catalog;
use super::experiments::{Experiment, Tactic};
use super::script::Script;

/// A finding with this many requests is small enough.
const REQUESTS_MAX: usize = 3;
/// The limits on the runs with many trials, and on those with one. Beyond them, the burst is kept.
const SHARED_RUNS_MAX: u64 = 2;
const SINGLE_RUNS_MAX: u64 = 12;

impl ServerRun {
    /// Returns the number of requests in its load.
    pub(in super::super) fn count_requests(&self) -> usize {
        let events = self.checked.history.events.iter();
        let invocations = events.filter(|event| event.kind == Kind::Invoke && !event.is_final);
        invocations.filter(|event| event.process.is_client()).count()
    }

    /// Returns whether it has many requests that were not chosen, and no fault.
    fn is_burst(&self) -> bool {
        self.plan.events.is_empty()
            && self.plan.knobs.workload.chosen_requests.is_empty()
            && self.count_requests() > REQUESTS_MAX
    }
}

impl ServerHunt {
    /// Returns a run of races between two requests that has the same finding as a burst. After the
    /// first attempt, it gives up once `is_over` returns true.
    pub(in super::super) fn reproduce_burst(
        &self,
        executor: &dyn Executor,
        found: &ServerRun,
        is_over: &dyn Fn() -> bool,
    ) -> Option<ServerRun> {
        if !self.has_operations || !executor.is_repeatable() || !found.is_burst() {
            return None;
        }
        let empty = self.empty_plan(executor, 0);
        let mut search = ConflictSearch::new(self, &empty)?;
        let judge = |candidate: &Candidate| Some(self.judge(executor, 0, candidate).ok()?.run);
        let is_same =
            |run: &ServerRun| run.fails_like(found) && self.signature(run) == self.signature(found);

        // A finding that needs no concurrency is left to ordinary shrinking.
        let survey = search.survey(empty.clone(), self.seed);
        let run = judge(&survey).filter(|run| !is_same(run))?;
        search.learn(survey.survey.as_deref()?, &run);
        search.experiments.retain(|experiment| matches!(experiment.tactic, Tactic::Race(..)));

        // Trials share a run until one has another finding, which could hide this one.
        let mut trials_max = usize::MAX;
        for number in 0..SHARED_RUNS_MAX + SINGLE_RUNS_MAX {
            let is_exhausted = trials_max > 1 && number == SHARED_RUNS_MAX;
            if search.experiments.is_empty() || is_exhausted || number > 0 && is_over() {
                break;
            }

            let plan = search.run_races(empty.clone(), self.seed.wrapping_add(number), trials_max);
            let run = judge(&Candidate::new(Strategy::Conflict, plan, None))?;
            if is_same(&run) && self.find_acceptance(&run).is_none() {
                return Some(run);
            } else if run.has_failed() && trials_max > 1 {
                trials_max = 1;
                for experiment in &mut search.experiments {
                    experiment.tries = 0;
                }
            }
        }
        None
    }
}

impl Catalog {
    /// Returns whether all operations make the call of a target.
    fn is_in_every_operation(&self, target: usize) -> bool {
        let site = &self.targets[target].window.site;
        let alike = || self.targets.iter().filter(|other| other.window.site == *site);
        (0..self.operations.len()).all(|index| alike().any(|other| other.operation == Some(index)))
    }
}

impl ConflictSearch<'_> {
    /// Returns a plan with the most promising experiments.
    fn run_races(&mut self, empty: Plan, seed: u64, trials_max: usize) -> Plan {
        let catalog = &self.catalog;
        let is_routine = |experiment: &Experiment| catalog.is_in_every_operation(experiment.target);
        let mut queue = Vec::from_iter(self.experiments.iter_mut());

        // Holding a call such as the lookup of a session only lines requests up. The race that
        // follows still needs luck, so the other calls are tried first.
        if queue.iter().any(|experiment| experiment.tries == 0 && !is_routine(experiment)) {
            queue.retain(|experiment| !is_routine(experiment));
        }
        sort::by_key(&mut queue, |experiment| experiment.rank());
        queue.truncate(trials_max);
        Script::new(self.hunt, &self.catalog, empty, seed).with_trials(queue)
    }
}
