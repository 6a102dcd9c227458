//! Chooses the changes to try, and ranks those that make the run pass.
//!
//! The budget counts replays and their events, so the result is the same on every machine.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::{CheckedRun, RewrittenPlan, RewrittenRun, RunVerdict, TurnLog};
use squall_world::End;

use super::sites::{Change, Site};

/// The number of changes that are shown.
const SHOWN_MAX: usize = 3;
const REPLAYS_MAX: u64 = 160;
const EVENTS_MAX: u64 = 100_000;
/// A change that ends a process costs a new interpreter, or two seconds if the node hangs.
const ABANDONED_COST_REPLAYS: u64 = 4;
/// However long the run is, this many changes are tried.
const REPLAYS_MIN: u64 = 20;
/// Up to this many evaluations with the same outcome are all tried, and before any others.
const RARE_EVALUATIONS_MAX: usize = 3;
/// A changed run is given up when it has this many times the events or evaluations of the original.
const GROWTH_MAX: u64 = 4;
const GROWTH_MARGIN: u64 = 2_000;
const EVALUATIONS_MAX: u64 = 1 << 30;

/// One call of `decide` in the original run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Evaluation {
    /// The index in the list of sites.
    pub(super) site: usize,
    pub(super) outcome: bool,
    /// The index of its turn.
    pub(super) turn: usize,
    /// Its position among all evaluations.
    position: usize,
    /// Its number among those of its site in this incarnation, from 1.
    ordinal: u64,
}

pub(super) struct Search<'a> {
    plan: RewrittenPlan,
    sites: &'a [Site],
    original: RewrittenRun,
    /// Those before the failure.
    evaluations: Vec<Evaluation>,
    /// The number of all evaluations, also after the failure.
    evaluation_count: u64,
    pub(super) replays: u64,
}

impl<'a> Search<'a> {
    /// Lists the evaluations up to the time `end_us`. Returns `None` if the rewritten
    /// program does not repeat the run.
    pub(super) fn prepare(
        mut plan: RewrittenPlan,
        sites: &'a [Site],
        checked: &CheckedRun,
        end_us: u64,
    ) -> Result<Option<Self>, Failure> {
        let list = |plan: &RewrittenPlan| {
            let run = plan.run(&|_| format!("-1 0 0 {EVALUATIONS_MAX}"), u64::MAX)?;
            Ok::<_, Failure>(run.filter(|run| run.checked.hash == checked.hash))
        };
        let mut original = list(&plan)?;
        if original.is_none() {
            plan.stop_using_launchers()?;
            original = list(&plan)?;
        }
        let Some(original) = original else { return Ok(None) };

        let mut evaluations = parse_evaluations(&original.turns, sites.len());
        let evaluation_count = evaluations.len() as u64;
        evaluations.retain(|it| original.turns[it.turn].t.is_some_and(|t| t <= end_us));
        Ok(Some(Self { plan, sites, original, evaluations, evaluation_count, replays: 0 }))
    }

    pub(super) fn turn(&self, evaluation: Evaluation) -> &TurnLog {
        &self.original.turns[evaluation.turn]
    }

    /// Returns the index of an evaluation among those of its site in its turn, and their number.
    pub(super) fn index_in_turn(&self, evaluation: Evaluation) -> (usize, usize) {
        let is_sibling =
            |it: &&Evaluation| (it.site, it.turn) == (evaluation.site, evaluation.turn);
        let siblings = self.evaluations.iter().filter(is_sibling);
        (siblings.clone().filter(|it| it.position < evaluation.position).count(), siblings.count())
    }

    /// Returns the best changes, each on another line, by the first evaluation that they affect.
    /// New processes have confirmed them.
    pub(super) fn run(&mut self) -> Result<Vec<Evaluation>, Failure> {
        let mut passing = self.find_passing()?;
        self.plan.stop_using_launchers()?;

        let mut shown: Vec<Evaluation> = Vec::new();
        while shown.len() < SHOWN_MAX && !passing.is_empty() && !stop::is_requested() {
            // The changes in one step tend to be different ways to prevent the same thing.
            let is_elsewhere = |it: &Evaluation| shown.iter().all(|other| other.turn != it.turn);
            let first = passing.iter().position(is_elsewhere).unwrap_or(0);

            // Another operator says more about a line than one other result does.
            let place = |it: Evaluation| (&self.sites[it.site].file, self.sites[it.site].line);
            let is_better = |it: &Evaluation| {
                let change = &self.sites[it.site].change;
                place(*it) == place(passing[first])
                    && matches!(change, Change::Compare { .. } | Change::OtherOperand(_))
            };
            let best = passing.remove(passing.iter().position(is_better).unwrap_or(first));
            if self.replay(best)?.is_some_and(|run| self.has_passed(&run)) {
                passing.retain(|other| place(*other) != place(best));
                shown.push(best);
            }
        }
        Ok(shown)
    }

    /// Returns changes that make the run pass: first those of lines that rarely ran, and among
    /// those the ones that alter the run least.
    fn find_passing(&mut self) -> Result<Vec<Evaluation>, Failure> {
        let budget = (EVENTS_MAX / self.original.events.max(1)).clamp(REPLAYS_MIN, REPLAYS_MAX);
        let (mut passing, mut spent) = (Vec::<(_, Evaluation)>::new(), 0);
        for candidate in self.list_candidates() {
            if spent >= budget || stop::is_requested() {
                break;
            } else if passing.iter().any(|(_, known)| known.site == candidate.site) {
                continue;
            }

            let run = self.replay(candidate)?;
            spent += if run.is_some() { 1 } else { ABANDONED_COST_REPLAYS };
            self.replays += 1;
            if let Some(run) = run.filter(|run| self.has_passed(run)) {
                let count = self.evaluations.iter().filter(|it| it.site == candidate.site).count();
                let difference = run.events.abs_diff(self.original.events);
                let rank = (count > RARE_EVALUATIONS_MAX, difference, Reverse(candidate.position));
                passing.push((rank, candidate));
            }
        }
        passing.sort_by_key(|(rank, _)| *rank);
        Ok(passing.into_iter().map(|(_, evaluation)| evaluation).collect())
    }

    /// Returns the evaluations to change, the most promising first.
    fn list_candidates(&self) -> Vec<Evaluation> {
        let mut groups: BTreeMap<_, Vec<Evaluation>> = BTreeMap::new();
        for evaluation in &self.evaluations {
            let outcome = self.changes_once(*evaluation).then_some(evaluation.outcome);
            groups.entry((evaluation.site, outcome)).or_default().push(*evaluation);
        }

        let mut candidates = Vec::new();
        for group in groups.values() {
            let (count, change) = (group.len(), &self.sites[group[0].site].change);
            let is_rare = count <= RARE_EVALUATIONS_MAX;
            let tried = if self.changes_once(group[0]) { count } else { 1 };
            for (index, evaluation) in group.iter().enumerate().take(tried) {
                // The last evaluation, the first, the last but one, and so on.
                let round = (2 * (tried - 1 - index)).min(2 * index + 1);
                let stage = match change {
                    Change::Compare { .. } | Change::OtherOperand(_) => 0,
                    Change::Invert(_) | Change::Skip if is_rare => 1,
                    Change::Swap { .. } if is_rare => 2,
                    Change::Invert(_) => 2 + round,
                    Change::Skip | Change::Swap { .. } => 4 + 2 * round,
                };
                candidates.push(((stage, round, Reverse(evaluation.position)), *evaluation));
            }
        }
        candidates.sort_by_key(|(order, _)| *order);
        candidates.into_iter().map(|(_, evaluation)| evaluation).collect()
    }

    fn changes_once(&self, evaluation: Evaluation) -> bool {
        matches!(self.sites[evaluation.site].change, Change::Invert(_) | Change::Skip)
    }

    fn replay(&self, evaluation: Evaluation) -> Result<Option<RewrittenRun>, Failure> {
        let TurnLog { node, life, .. } = self.turn(evaluation);
        let (site, ordinal) = (evaluation.site + 1, evaluation.ordinal);
        let limit = GROWTH_MAX * self.evaluation_count + GROWTH_MARGIN;
        let setting = |name: &str| match self.changes_once(evaluation) {
            true if name == node => format!("{site} {ordinal} {life} {limit}"),
            true => format!("0 0 0 {limit}"),
            false => format!("{site} 0 0 {limit}"),
        };
        Ok(self.plan.run(&setting, GROWTH_MAX * self.original.events + GROWTH_MARGIN)?)
    }

    /// A change must not pass by breaking the program, or by serving fewer requests.
    fn has_passed(&self, RewrittenRun { checked, results, .. }: &RewrittenRun) -> bool {
        let is_known = |code| self.original.checked.findings.iter().any(|(it, _)| it.code == code);
        let has_no_violation = match checked.verdict {
            RunVerdict::Held | RunVerdict::NotExercised => true,
            // A run that was cut off at its violation has no final requests to decide anything.
            RunVerdict::Unknown => self.plan.is_safety_only(),
            RunVerdict::Broken | RunVerdict::NodeError => false,
        };
        has_no_violation
            && checked.end == End::Done
            && checked.findings.iter().all(|(finding, _)| is_known(finding.code))
            && *results >= self.original.results
            && !stop::is_requested()
    }
}

/// Reads the lines `#site SITE OUTCOME`. The program's own output may precede them on their line.
fn parse_evaluations(turns: &[TurnLog], site_count: usize) -> Vec<Evaluation> {
    let (mut evaluations, mut counts) = (Vec::new(), BTreeMap::new());
    for (turn, TurnLog { node, life, stderr, .. }) in turns.iter().enumerate() {
        for line in String::from_utf8_lossy(stderr).lines() {
            let fields = line.rsplit_once("#site ").and_then(|(_, fields)| fields.split_once(' '));
            let Some((number, outcome)) = fields else { continue };
            let Some(site) = number.parse::<usize>().ok().and_then(|it| it.checked_sub(1)) else {
                continue;
            };

            if site < site_count {
                let ordinal =
                    *counts.entry((node, life, site)).and_modify(|it| *it += 1).or_insert(1);
                let (outcome, position) = (outcome == "1", evaluations.len());
                evaluations.push(Evaluation { site, outcome, turn, position, ordinal });
            }
        }
    }
    evaluations
}
