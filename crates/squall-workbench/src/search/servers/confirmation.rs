//! Confirms that a failing run is a finding, before and after it is shrunk.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use squall_terminal::exit::Failure;
use squall_world::Plan;
use squall_world::faults::Family;
use squall_world::real::{
    CHECK_CRASHED, CHECK_FAILED, CHECK_UNSETTLED, NEVER_FINISHES, NEVER_RECOVERS,
};
use squall_world::variations::Variation;

use super::episode::{MS, without_final_restart};
use super::explorer::Candidate;
use super::findings::SameFinding;
use super::search::now;
use super::shapes::restarts;
use super::strategy::BLOCK_RUNS;
use super::{Executor, SearchedRun, ServerHunt, ServerRun};
use crate::plan::server_faults::{LEADER_SUFFIX, POWER, REDEPLOY, TORN_WRITE, family, with_events};
use crate::search::hunt::{DismissalReason, Limits};
use crate::search::minimize::shrink_on_servers;
use crate::verdict::fault_spans::fault_name;

/// The recovery time of a first attempt. A run that does not pass is repeated with the full time.
const SHORT_RECOVERY_MS: u64 = 1_000;
/// The recovery time of a first attempt in which a server restarts.
const RESTART_RECOVERY_MS: u64 = 4_000;
/// A check must still fail after this long, because a job queue may redeliver its work that late.
const GENEROUS_RECOVERY_MS: u64 = 330_000;
/// While a finding is shrunk, work counts as stuck after this long.
const SHORT_LIVENESS_SECONDS: u64 = 65;
/// The search for the race behind a burst may add this fraction of the time for shrinking.
const REPRODUCTION_DIVISOR: u32 = 2;
/// The length of the search for the same finding under ext4's rules.
const ORDERED_RUNS_MAX: u64 = 256;

/// If a check that has crashed does not pass without the faults either, returns that run.
pub(super) fn compare_without_faults(
    executor: &dyn Executor,
    run: ServerRun,
) -> Result<ServerRun, Failure> {
    if !run.has_finding(NEVER_RECOVERS) {
        return Ok(run);
    }
    let fault_free = executor.run(with_events(Plan::clone(&run.plan), Vec::new()), &[])?;
    let is_undecided = fault_free.has_error_in_test() || fault_free.has_finding(CHECK_UNSETTLED);
    Ok(if is_undecided || fault_free.has_failed() { fault_free } else { run })
}

impl ServerHunt {
    /// Runs a candidate. A final restart erases caches, so the check also runs without it.
    pub(super) fn judge(
        &self,
        executor: &dyn Executor,
        number: u64,
        candidate: &Candidate,
    ) -> Result<SearchedRun, Failure> {
        let Candidate { plan, branch_times_us, .. } = candidate;
        let is_observed = candidate.survey.is_some();
        let is_judged = self.has_check || self.fails_on_errors && self.has_operations;
        if let Some(shorter) = without_final_restart(plan).filter(|_| is_judged) {
            let times_us = [&branch_times_us[..], &[shorter.phases.main_ms * MS]].concat();
            let result = self.judge_plan(executor, number, &shorter, &times_us, false)?;
            let is_new = result.run.has_failed() && self.find_acceptance(&result.run).is_none();
            if is_new && self.keeps_going && number % 2 == 1 {
                // Otherwise, a frequent finding would hide those that need the restart.
                let whole =
                    self.judge_plan(executor, number, plan, branch_times_us, is_observed)?;
                let is_new = whole.run.has_failed() && self.find_acceptance(&whole.run).is_none();
                return Ok(if is_new { whole } else { result });
            } else if is_new || result.run.has_error_in_test() {
                return Ok(result);
            }
        }
        self.judge_plan(executor, number, plan, branch_times_us, is_observed)
    }

    /// Runs a plan with longer and longer recovery times, until it passes or must count as failed.
    fn judge_plan(
        &self,
        executor: &dyn Executor,
        number: u64,
        plan: &Plan,
        branch_times_us: &[u64],
        is_observed: bool,
    ) -> Result<SearchedRun, Failure> {
        let mut hurried = plan.clone();
        // Some runs wait longer, because late work can also do damage.
        if !self.has_fixed_length && number % (BLOCK_RUNS + 1) != 1 {
            let has_restart = plan.events.iter().any(|event| restarts(event.kind.name()));
            let short_ms = if has_restart { RESTART_RECOVERY_MS } else { SHORT_RECOVERY_MS };
            hurried.phases.recovery_ms = plan.phases.recovery_ms.min(short_ms);
        }
        let mut run = match is_observed {
            true => executor.observe(hurried, branch_times_us)?,
            false => executor.run(hurried, branch_times_us)?,
        };

        let activity = std::mem::take(&mut run.activity);
        let mut result = self.confirm(executor, number, plan, run)?;
        result.run.activity = activity;
        Ok(result)
    }

    /// Repeats the first `run` of a plan with more time, if that could change its verdict.
    fn confirm(
        &self,
        executor: &dyn Executor,
        number: u64,
        plan: &Plan,
        mut run: ServerRun,
    ) -> Result<SearchedRun, Failure> {
        // The check has already waited for longer than any recovery.
        if [NEVER_FINISHES, NEVER_RECOVERS, CHECK_UNSETTLED].iter().any(|it| run.has_finding(it)) {
            return Ok(SearchedRun::new(number, compare_without_faults(executor, run)?));
        }

        let is_doubtful = run.has_failed() || run.checked.is_undecided();
        // No amount of time excuses a crash or a failed assertion.
        let is_definite = !run.checked.exits.is_empty()
            || run.checked.findings.iter().any(|(it, _)| it.is_assertion());
        if is_definite && run.plan.phases != plan.phases {
            let patient = executor.run(plan.clone(), &[])?;
            return Ok(SearchedRun::new(number, if patient.has_failed() { patient } else { run }));
        } else if is_doubtful && run.plan.phases != plan.phases {
            run = executor.run(plan.clone(), &[plan.phases.main_ms * 1_000])?;
        }
        let Some(recovered) = self.wait_for_late_recovery(executor, &run)? else {
            return Ok(SearchedRun::new(number, compare_without_faults(executor, run)?));
        };
        let mut result = SearchedRun::new(number, recovered);
        result.summary.dismissal = Some(DismissalReason::SlowRecovery);
        Ok(result)
    }

    /// If a run's check has failed only because it came too early, returns the run that shows that.
    fn wait_for_late_recovery(
        &self,
        executor: &dyn Executor,
        run: &ServerRun,
    ) -> Result<Option<ServerRun>, Failure> {
        let may_be_early = run.has_finding(CHECK_FAILED) || run.has_finding(CHECK_CRASHED);
        // Without a fault, no work is redelivered, so only the file can allow a delay.
        let has_excuse = !run.plan.events.is_empty() || self.is_brief;
        if self.has_fixed_recovery || !executor.is_repeatable() || !may_be_early || !has_excuse {
            return Ok(None);
        }
        let mut plan = Plan::clone(&run.plan);
        plan.phases.recovery_ms = GENEROUS_RECOVERY_MS;
        Ok(Some(executor.run(plan, &[])?)
            .filter(|run| !run.has_failed() && !run.has_error_in_test()))
    }

    /// Returns the smallest run found that fails in the same way, and whether shrinking was cut
    /// short by `time_limit` or `stop`.
    pub fn shrink(
        &self,
        executor: &dyn Executor,
        found: ServerRun,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> (ServerRun, bool) {
        let same = &SameFinding { inner: executor, hunt: self, signature: self.signature(&found) };
        let shrink = |run: ServerRun| match run.has_finding(NEVER_FINISHES) {
            true => self.shrink_stuck_work(same, run, time_limit, stop),
            false => self.shrink_and_confirm(same, run, time_limit, stop),
        };

        // A race that is provoked needs fewer requests than one that has occurred by chance.
        let reproduce = |burst: &ServerRun| {
            let deadline = time_limit.map(|limit| now() + limit / REPRODUCTION_DIVISOR);
            let is_over =
                || stop.load(Ordering::Relaxed) || deadline.is_some_and(|end| now() > end);
            let provoked =
                (!is_over()).then(|| self.reproduce_burst(executor, burst, &is_over))??;
            Some(shrink(provoked)).filter(|(run, _)| run.count_requests() < burst.count_requests())
        };
        let has_faults = !found.plan.events.is_empty();
        let mut shrunk = reproduce(&found).unwrap_or_else(|| shrink(found));
        if has_faults && let Some(smaller) = reproduce(&shrunk.0) {
            shrunk = smaller;
        }
        self.find_under_ext4(same, &shrunk.0, time_limit, stop).map_or(shrunk, shrink)
    }

    /// Searches for a finding that has needed unordered metadata again, without that variation.
    fn find_under_ext4(
        &self,
        executor: &dyn Executor,
        found: &ServerRun,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> Option<ServerRun> {
        let loses_power =
            found.plan.events.iter().any(|it| it.parameters.get("power") == Some(&true.into()));
        if !loses_power || !found.plan.variations().contains(&Variation::UnorderedMetadata) {
            return None;
        }

        let mut ordered = Self { keeps_going: false, ..self.clone() };
        ordered.variations.retain(|variation| *variation != Variation::UnorderedMetadata);
        ordered.faults.retain(|name| restarts(name));
        let limits = Limits::new(0..ORDERED_RUNS_MAX, time_limit.map(|limit| now() + limit), 1);

        let mut same = None;
        let keep = &mut |result: SearchedRun| {
            if result.run.has_failed() && self.signature(&result.run) == self.signature(found) {
                same.get_or_insert(result.run);
            }
        };
        ordered.search(executor, &limits, stop, keep).ok().and(same)
    }

    /// The full wait is expensive, so only the result of shrinking gets it.
    fn shrink_stuck_work(
        &self,
        executor: &dyn Executor,
        found: ServerRun,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> (ServerRun, bool) {
        let rerun = |run: &ServerRun, seconds: u64| {
            let mut plan = Plan::clone(&run.plan);
            plan.knobs.checks.liveness_s = Some(seconds);
            executor.run(plan, &[]).ok().filter(|run| run.fails_like(&found))
        };
        let confirmed = rerun(&found, SHORT_LIVENESS_SECONDS).and_then(|hurried| {
            let (shrunk, is_cut_short) =
                self.shrink_and_confirm(executor, hurried, time_limit, stop);
            Some((rerun(&shrunk, found.plan.knobs.checks.liveness_s?)?, is_cut_short))
        });
        confirmed.unwrap_or_else(|| self.shrink_and_confirm(executor, found, time_limit, stop))
    }

    fn shrink_and_confirm(
        &self,
        executor: &dyn Executor,
        found: ServerRun,
        time_limit: Option<Duration>,
        stop: &AtomicBool,
    ) -> (ServerRun, bool) {
        let mut original = Plan::clone(&found.plan);
        let shrink =
            |run| shrink_on_servers(executor, run, &|it| self.trim_load(it), time_limit, stop);
        let (shrunk, is_cut_short) = shrink(found);
        let is_confirmed = *shrunk.plan == original
            || matches!(self.wait_for_late_recovery(executor, &shrunk), Ok(None))
            || stop.load(Ordering::Relaxed);
        // Otherwise the violation has turned into a slow recovery, so every try must wait for that.
        original.phases.recovery_ms = GENEROUS_RECOVERY_MS;
        match (!is_confirmed).then(|| executor.run(original, &[])) {
            Some(Ok(found)) if found.has_failed() => shrink(found),
            _ => (shrunk, is_cut_short),
        }
    }

    /// Returns the run of an earlier finding if it still fails, and needs only the faults and
    /// variations of this hunt.
    pub fn recheck(&self, executor: &dyn Executor, mut plan: Plan) -> Option<ServerRun> {
        self.exemptions.apply(&mut plan);
        plan.knobs.checks.accepted.clone_from(&self.accepted);
        plan.knobs.checks.fail_on_errors = self.fails_on_errors;
        let plain = |name: &str| name.trim_end_matches(LEADER_SUFFIX).to_owned();
        let is_hunted = |event| {
            let name = plain(&fault_name(&plan, event));
            // Shrinking may have turned a power loss into a kill.
            self.faults.iter().any(|fault| plain(fault) == name)
                || family(&name) == Family::Crash
                    && ![TORN_WRITE, REDEPLOY].contains(&&*name)
                    && self.has_fault(POWER)
        };
        let applies = plan.events.iter().all(is_hunted)
            && plan.variations().iter().all(|variation| self.variations.contains(variation));
        let run = applies.then(|| executor.run(plan, &[]))?.ok()?;
        let run = compare_without_faults(executor, run).ok().filter(ServerRun::has_failed)?;
        if self.find_acceptance(&run).is_some() {
            return None;
        }
        matches!(self.wait_for_late_recovery(executor, &run), Ok(None)).then_some(run)
    }
}
