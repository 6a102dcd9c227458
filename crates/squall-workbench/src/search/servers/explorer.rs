//! Chooses the plans of a hunt in virtual time, given the results of its earlier rounds.
//!
//! It returns to the crash points, clock readings and goals of earlier runs. Log lines are
//! only counted, because branching at new ones finds no more bugs than random episodes do.

use std::sync::Arc;

use squall_collections::SortedMap;
use squall_node::{Random, draw_key, hash_text};
use squall_world::Plan;
use squall_world::variations::SignalKind::{ClockSite, CrashPoint, Goal, LogLine};
use squall_world::variations::{Boot, Signal, SignalKind};

use super::cold_starts::ColdStarts;
use super::conflicts::{ConflictSearch, SURVEY_ROUND_RUNS, Scene};
use super::delayed_saves::{SHORT_WAIT_SECONDS, follows_load, wait_of_run};
use super::episode::{Episode, MS};
use super::load::requests_before;
use super::shapes::restarts;
use super::strategy::{BLOCK_RUNS, Choice, Strategy};
use super::{Executor, ServerHunt, ServerRun};
use crate::plan::server_faults::{KILL_BETWEEN_WRITES, POWER, STALL};

const DOMAIN: u64 = 0x6578_706c_6f72_6501;
/// The servers boot with another seed after this many runs.
const RUNS_PER_BOOT: u64 = 128;
/// Workers without a port, and replicas, get this long to start. A short run would miss them.
const SETTLE_MS: u64 = 6_000;
/// The number of operation slots in every plan. A plan is extended only while half of them are
/// left.
const SLOTS: u64 = 3_000;
/// Longer chains would cost more to check and to shrink than they gain.
const EPISODES_MAX: usize = 4;
/// Long outages may cost this much, plus one part in [`OUTAGE_ONE_IN`] of all work.
const OUTAGE_ALLOWANCE: u64 = 30_000;
const BRIEF_OUTAGE_ALLOWANCE: u64 = 6_000;
const OUTAGE_ONE_IN: u64 = 5;
/// On an application, one in this many runs is a burst, or one in the second number if a check or a
/// driver needs the runs with faults.
const BURST_ONE_IN: u64 = 3;
const CHECKED_BURST_ONE_IN: u64 = 5;
/// The limits on distinct signals, and on the log lines among them. Further ones are ignored.
const SIGNALS_MAX: usize = 4_096;
const LOG_LINES_MAX: u64 = 2_000;

/// The distinct behaviors that a hunt has seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The number of log lines that differ in more than their numbers.
    pub log_lines: u64,
    /// The number of pairs of consecutive file operations.
    pub crash_points: u64,
    /// The number of those at which a run has crashed a node.
    pub tried_crash_points: u64,
}

pub(super) struct Candidate {
    pub(super) plan: Plan,
    pub(super) branch_times_us: Vec<u64>,
    pub(super) strategy: Strategy,
    /// If its calls are observed, the requests that were chosen for that.
    pub(super) survey: Option<Vec<Scene>>,
    is_new_crash_point: bool,
}

pub(super) struct Explorer<'h> {
    hunt: &'h ServerHunt,
    executor: &'h dyn Executor,
    conflicts: Option<ConflictSearch<'h>>,
    /// The number of runs that `conflicts` has chosen. The other strategies do not count them.
    conflict_runs: u64,
    /// The number of runs with [`Strategy::Burst`], which no other strategy counts.
    burst_runs: u64,
    /// The number of runs from [`Explorer::extra_candidate`], which no other strategy counts.
    extra_runs: u64,
    cold_starts: ColdStarts,
    /// The signals by the hashes of their texts.
    signals: SortedMap<u64, SeenSignal>,
    /// The runs of the current boot that can be extended.
    parents: Vec<Arc<Plan>>,
    runs: u64,
    total_cost: u64,
    outage_cost: u64,
    /// The lowest cost of a simulated second in any run.
    idle_cost: Option<u64>,
    pub(super) coverage: Coverage,
}

struct SeenSignal {
    /// Its earliest occurrence since the last try, which is the cheapest to return to.
    signal: Signal,
    /// The plan of that run, if it can be extended there.
    plan: Option<Arc<Plan>>,
    is_used: bool,
    /// Whether a timer leads to it, and not a request.
    is_delayed: bool,
    /// The number of restarts before that occurrence, which are expensive to repeat.
    restarts: u64,
    runs: u64,
    tries: u64,
}

impl SeenSignal {
    /// Returns whether the next power loss at this crash point keeps only the changes to names.
    /// Random faults never reach a delayed save, so that outcome comes first there.
    const fn is_due_to_lose_data(&self) -> bool {
        if self.is_delayed { self.tries.is_multiple_of(3) } else { self.tries == 1 }
    }
}

impl Candidate {
    pub(super) fn new(strategy: Strategy, plan: Plan, branch_time_us: Option<u64>) -> Self {
        let branch_times_us = branch_time_us.into_iter().collect();
        Self { plan, branch_times_us, strategy, survey: None, is_new_crash_point: false }
    }
}

fn can_extend(plan: &Plan, at_us: u64) -> bool {
    let loads = plan.knobs.clients.loads.clone();
    at_us <= plan.phases.main_ms * MS
        && plan.knobs.servers.reseeds.len() < EPISODES_MAX
        && requests_before(&loads, at_us) < SLOTS / 2
}

impl ServerHunt {
    /// Returns a plan without faults or episodes, for a run with this number.
    pub fn empty_plan(&self, executor: &dyn Executor, number: u64) -> Plan {
        let mut plan = self.base_plan(executor, number);
        plan.events.clear();
        if self.has_fixed_length && self.variations.is_empty() {
            return plan;
        }
        let mut boot = Boot::default();
        boot.seed = draw_key(self.seed, DOMAIN, number / RUNS_PER_BOOT, 0) >> 32;
        boot.awaits_leader = self.finds_leader && plan.nodes.len() > 1 && !self.faults.is_empty();
        plan.knobs.servers.boot = Some(boot);
        let warm_up_ms = plan.knobs.servers.warm_up_ms.unwrap_or(0) + SETTLE_MS;
        plan.knobs.servers.warm_up_ms = Some(warm_up_ms);
        plan.ops.to = SLOTS;
        if self.has_operations && plan.seed.is_multiple_of(3) {
            plan.knobs.workload.old_keys = true;
        }
        plan
    }
}

impl<'h> Explorer<'h> {
    pub(super) fn new(hunt: &'h ServerHunt, executor: &'h dyn Executor) -> Self {
        Self {
            hunt,
            executor,
            conflicts: ConflictSearch::new(hunt, &executor.plan(hunt.seed_of_run(0))),
            conflict_runs: 0,
            burst_runs: 0,
            extra_runs: 0,
            cold_starts: ColdStarts::default(),
            signals: SortedMap::new(),
            parents: Vec::new(),
            runs: 0,
            total_cost: 0,
            outage_cost: 0,
            idle_cost: None,
            coverage: Coverage::default(),
        }
    }

    /// Returns the number of runs that it can choose before it needs their results.
    pub(super) const fn lookahead(&self) -> u64 {
        if self.conflicts.is_some() && self.runs == 0 { SURVEY_ROUND_RUNS } else { u64::MAX }
    }

    pub(super) fn candidate(&mut self, number: u64) -> Candidate {
        let ordinary_number = number - self.conflict_runs - self.burst_runs - self.extra_runs;
        if let Some(candidate) = self.extra_candidate(number, ordinary_number) {
            self.extra_runs += 1;
            return candidate;
        }
        if self.is_burst_due(number) {
            return self.burst_candidate(number, ordinary_number);
        }
        let Some(conflicts) = &mut self.conflicts else {
            return self.ordinary_candidate(ordinary_number);
        };

        let empty = self.hunt.empty_plan(self.executor, ordinary_number);
        if let Some(candidate) =
            conflicts.candidate(empty, draw_key(self.hunt.seed, DOMAIN, number, 3))
        {
            self.conflict_runs += 1;
            return candidate;
        }
        let survey = conflicts.observes_ordinary_run().then(Vec::new);
        Candidate { survey, ..self.ordinary_candidate(ordinary_number) }
    }

    /// Errors count only before the first fault, so most other runs can hardly find any.
    const fn is_burst_due(&self, number: u64) -> bool {
        let hunt = self.hunt;
        let one_in =
            if hunt.has_check || hunt.has_drivers { CHECKED_BURST_ONE_IN } else { BURST_ONE_IN };
        hunt.fails_on_errors
            && hunt.has_operations
            && !hunt.has_fixed_length
            && (number + 1).is_multiple_of(one_in)
    }

    fn burst_candidate(&mut self, number: u64, ordinary_number: u64) -> Candidate {
        let empty = self.hunt.empty_plan(self.executor, ordinary_number);
        let seed = draw_key(self.hunt.seed, DOMAIN, number, 4);
        let mut episode = Episode::new(self.hunt, empty, 0, seed);
        episode.dense_burst(self.burst_runs);
        self.burst_runs += 1;
        Candidate::new(Strategy::Burst, episode.finish(), None)
    }

    /// Returns a run for a strategy that has fixed run numbers, if one is due.
    fn extra_candidate(&self, number: u64, ordinary_number: u64) -> Option<Candidate> {
        let seed = draw_key(self.hunt.seed, DOMAIN, number, 5);
        let empty = || self.hunt.empty_plan(self.executor, ordinary_number);
        if self.cold_starts.is_due(number) {
            let plan = self.cold_starts.plan(self.hunt, empty(), number, seed);
            return Some(Candidate::new(Strategy::ColdStart, plan, None));
        }

        let seconds = wait_of_run(number).filter(|seconds| self.can_await_save(*seconds))?;
        let mut episode = Episode::new(self.hunt, empty(), 0, seed);
        if !self.hunt.examines_closely(&episode.plan) {
            return None;
        }
        episode.await_save(seconds);
        Some(Candidate::new(Strategy::DelayedSave, episode.finish(), None))
    }

    /// Returns whether a later run could crash a node in a save, and the wait is affordable.
    fn can_await_save(&self, seconds: u64) -> bool {
        let budget = OUTAGE_ALLOWANCE + self.total_cost / OUTAGE_ONE_IN;
        let is_affordable = seconds <= SHORT_WAIT_SECONDS
            || self.idle_cost.is_some_and(|cost| cost * seconds <= budget);
        is_affordable && self.has_crash_points() && !self.hunt.has_fixed_length
    }

    fn has_crash_points(&self) -> bool {
        self.hunt.has_fault(POWER) || self.hunt.has_fault(KILL_BETWEEN_WRITES)
    }

    fn ordinary_candidate(&mut self, number: u64) -> Candidate {
        let seed = draw_key(self.hunt.seed, DOMAIN, number, 1);
        let empty = self.hunt.empty_plan(self.executor, number);
        if self.hunt.has_fixed_length {
            return self.fixed_length_candidate(number, &empty, seed);
        } else if number.is_multiple_of(RUNS_PER_BOOT) {
            self.parents.clear();
            self.signals.values_mut().for_each(|seen| seen.plan = None);
        }

        // The first runs try the load alone, and then each fault.
        let fault_index = usize::try_from(number).ok().and_then(|it| it.checked_sub(1));
        let opening_fault = fault_index.and_then(|index| self.hunt.faults.get(index));
        if number > 0 && opening_fault.is_none() {
            // A branch has the `first_` command of its parent.
            let can_branch = number >= self.hunt.first_commands.len() as u64;
            let choices = Choice::for_run(number);
            let mut choices = choices.filter(|it| can_branch || !it.strategy.is_branch());
            if let Some(found) = choices.find_map(|it| self.try_choice(it, number, &empty, seed)) {
                return found;
            }
        }

        let mut episode = Episode::new(self.hunt, empty, 0, seed);
        let strategy = if number == 0 {
            episode.opening_burst();
            Strategy::OpeningBurst
        } else if let Some(name) = opening_fault {
            episode.opening_fault(name);
            Strategy::OpeningFault
        } else {
            episode.any_shape();
            Strategy::Fresh
        };
        Candidate::new(strategy, episode.finish(), None)
    }

    /// Returns `None` if a strategy has nothing to work on yet, or has used up its budget.
    fn try_choice(
        &mut self,
        choice: Choice,
        number: u64,
        empty: &Plan,
        seed: u64,
    ) -> Option<Candidate> {
        match choice.strategy {
            Strategy::CrashPoint => self.branch_at(CrashPoint, choice, seed),
            Strategy::ClockSite => self.branch_at(ClockSite, choice, seed),
            Strategy::Goal => self.branch_at(Goal, choice, seed),
            Strategy::Extension => self.extend(number, seed),
            Strategy::Outage => self.outage(empty.clone(), seed),
            Strategy::HeavyLoad => {
                let mut episode = Episode::new(self.hunt, empty.clone(), 0, seed);
                episode.absence_under_load();
                Some(Candidate::new(Strategy::HeavyLoad, episode.finish(), None))
            }
            other => unreachable!("{other:?} is not part of a block"),
        }
    }

    /// Returns a run with long faults, if its expected cost fits into their budget.
    fn outage(&mut self, empty: Plan, seed: u64) -> Option<Candidate> {
        let is_first = self.outage_cost == 0;
        let mut episode = Episode::new(self.hunt, empty, 0, seed);
        episode.outages(is_first)?;
        let plan = episode.finish();
        let cost = 1 + self.idle_cost.unwrap_or(0) * plan.phases.main_ms / 1_000;
        let allowance = if self.hunt.is_brief { BRIEF_OUTAGE_ALLOWANCE } else { OUTAGE_ALLOWANCE };
        let fits = self.outage_cost + cost <= allowance + self.total_cost / OUTAGE_ONE_IN;
        (fits || is_first && !self.hunt.is_brief).then(|| {
            self.outage_cost += cost;
            Candidate::new(Strategy::Outage, plan, None)
        })
    }

    fn fixed_length_candidate(&self, number: u64, empty: &Plan, seed: u64) -> Candidate {
        let mut plan = self.hunt.full_length_plan(self.executor, number);
        if let Some(boot) = empty.knobs.servers.boot {
            let reseed = self.hunt.draw_reseed(0, &mut Random::new(seed));
            plan.knobs.servers.boot = Some(boot);
            plan.knobs.servers.warm_up_ms = empty.knobs.servers.warm_up_ms;
            plan.knobs.servers.reseeds = vec![reseed];
        }
        Candidate::new(Strategy::FullLength, plan, None)
    }

    /// Continues an earlier run. Two blocks share a parent, so that its snapshot pays off.
    fn extend(&self, number: u64, seed: u64) -> Option<Candidate> {
        let family = draw_key(self.hunt.seed, DOMAIN, number / (2 * BLOCK_RUNS), 2);
        let parent = Random::new(family).pick(&self.parents)?;
        let start_us = parent.phases.main_ms * MS;
        let mut episode = Episode::new(self.hunt, Plan::clone(parent), start_us, seed);
        episode.any_shape();
        Some(Candidate::new(Strategy::Extension, episode.finish(), Some(start_us)))
    }

    /// Branches at the signal of a kind that has had the fewest tries, within the limit.
    fn branch_at(&mut self, kind: SignalKind, choice: Choice, seed: u64) -> Option<Candidate> {
        let Choice { strategy, tries_max, .. } = choice;
        let has_fault = match kind {
            CrashPoint => self.has_crash_points(),
            Goal => true,
            _ => self.hunt.has_fault(STALL),
        };
        let is_eligible = |seen: &&mut SeenSignal| {
            has_fault && seen.plan.is_some() && seen.signal.kind == kind && seen.tries < tries_max
        };
        // Random crashes already hit the common file operations. Stalls matter most in the code
        // that serves requests, which every run reaches.
        let rank = |seen: &&mut SeenSignal| match kind {
            Goal => ((seen.tries + 1) * seen.runs, 0),
            ClockSite => ((seen.tries + 1) * self.runs / seen.runs, 0),
            _ => (
                100 * (seen.tries + 1) * (seen.restarts + 1) / (seen.signal.exposure + 2),
                seen.runs,
            ),
        };
        let seen = self.signals.values_mut().filter(is_eligible).min_by_key(rank)?;
        let start_us = match kind {
            Goal => seen.signal.at_us + MS,
            _ => seen.signal.at_us.saturating_sub(2 * MS),
        };
        let mut episode = Episode::new(self.hunt, Plan::clone(seen.plan.as_ref()?), start_us, seed);
        match kind {
            CrashPoint => episode.crash_at(&seen.signal, start_us, seen.tries),
            Goal => episode.any_shape(),
            _ => episode.stall_at(&seen.signal, start_us),
        }
        if kind == CrashPoint && seen.is_due_to_lose_data() && !self.hunt.is_brief {
            episode.keep_only_names();
        }
        seen.is_used = true;
        seen.tries += 1;
        // The steps of a procedure follow each other closely, so they can share a snapshot.
        let shared_us = (kind == CrashPoint).then(|| start_us - start_us % (20 * MS));
        let is_new_crash_point = kind == CrashPoint && seen.tries == 1;
        Some(Candidate {
            is_new_crash_point,
            ..Candidate::new(strategy, episode.finish(), shared_us)
        })
    }

    pub(super) fn learn(&mut self, candidate: &Candidate, run: &ServerRun) {
        if let (Some(conflicts), Some(scenes)) = (&mut self.conflicts, &candidate.survey) {
            conflicts.learn(scenes, run);
        }
        self.cold_starts.learn(self.hunt, run);

        // Their requests and holds are fixed, so no episode can continue them.
        if matches!(
            candidate.strategy,
            Strategy::Survey | Strategy::Conflict | Strategy::Burst | Strategy::ColdStart
        ) {
            return;
        }

        self.runs += 1;
        self.total_cost += run.cost;
        let plan = Arc::new(candidate.plan.clone());
        let is_sound = !run.has_failed() && !run.checked.is_undecided();
        let is_outage = candidate.strategy == Strategy::Outage;
        let is_extensible = |at_us| is_sound && !is_outage && can_extend(&plan, at_us);
        let awaits_save = candidate.strategy == Strategy::DelayedSave;
        if !awaits_save && is_extensible(plan.phases.main_ms * MS) {
            self.parents.push(Arc::clone(&plan));
        }
        let start_us = plan.knobs.servers.reseeds.last().map_or(0, |reseed| reseed.at_us);
        let length_ms = plan.phases.main_ms - start_us / MS + run.plan.phases.recovery_ms;
        let cost = run.cost * 1_000 / length_ms.max(1);
        self.idle_cost = Some(self.idle_cost.map_or(cost, |lowest| lowest.min(cost)));
        let is_own = |signal: &&Signal| signal.at_us >= start_us && signal.node < plan.nodes.len();
        for signal in run.signals.iter().filter(is_own) {
            let key = hash_text(&signal.text);
            let is_noise = signal.kind == LogLine && self.coverage.log_lines >= LOG_LINES_MAX;
            if !self.signals.contains_key(&key) && self.signals.len() < SIGNALS_MAX && !is_noise {
                self.signals.insert(
                    key,
                    SeenSignal {
                        signal: signal.clone(),
                        plan: None,
                        is_used: false,
                        is_delayed: false,
                        restarts: 0,
                        runs: 0,
                        tries: 0,
                    },
                );
                self.coverage.crash_points += u64::from(signal.kind == CrashPoint);
                self.coverage.log_lines += u64::from(signal.kind == LogLine);
            }
            let Some(seen) = self.signals.get_mut(&key) else { continue };
            seen.runs += 1;
            seen.is_delayed |= awaits_save && follows_load(&plan, signal);
            let is_better = seen.plan.is_none() || seen.is_used || signal.at_us < seen.signal.at_us;
            if signal.kind != LogLine && is_better && is_extensible(signal.at_us) {
                seen.is_used = false;
                let earlier = plan.events.iter().filter(|event| event.at_us < Some(signal.at_us));
                seen.restarts = earlier.filter(|event| restarts(event.kind.name())).count() as u64;
                seen.signal = signal.clone();
                seen.plan = Some(Arc::clone(&plan));
            }
        }
        self.coverage.tried_crash_points += u64::from(candidate.is_new_crash_point);
    }
}
