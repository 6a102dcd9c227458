//! The hunt on real servers. Their runs do not repeat exactly, so a finding is shrunk only by
//! removing faults, and is then repeated to show how often it occurs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_check::Verdict;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, print_stdout};
use squall_terminal::stop;
use squall_workbench::hunt::{HuntRun, fault_counts};
use squall_workbench::{CheckedRun, RunVerdict, SavedRunDir, mix};
use squall_world::Plan;
use squall_world::real::CHECK_CRASHED;

use super::finding::{self, FindingOrigin, ReproductionStats, RunSize, SavedFinding};
use super::report::{self, HuntOutcome, HuntScope};
use super::request::HuntRequest;
use crate::servers::Cluster;

/// Removing faults may take a quarter of the budget, or at least this long.
const SHRINK_TIME_MIN: Duration = Duration::from_secs(90);
/// The number of times that the final schedule is repeated.
const REPEATS: u64 = 3;

/// A saved run.
struct ServerRun {
    saved: SavedRunDir,
    plan: Arc<Plan>,
    checked: CheckedRun,
}

impl ServerRun {
    /// Runs a plan. Returns `None` if the user interrupts it while the servers are starting.
    fn execute(request: &HuntRequest, plan: Plan) -> Result<Option<Self>, Failure> {
        let mut plan = Arc::new(plan);
        match finding::run_and_update_plan(request, &mut plan) {
            Ok((saved, checked)) => Ok(Some(Self { saved, plan, checked })),
            Err(_) if stop::is_requested() => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Shows the run on a line of its own, since there are only a few per minute.
    fn print_progress(&self, purpose: &str) {
        let faults = report::format_counts(&fault_counts(&self.plan)).replace('\u{a0}', " ");
        print_stderr(&format!(
            "squall: {purpose}, faults: {faults}: {}",
            self.checked.word.as_str()
        ));
    }
}

/// Returns whether a run fails in the same way as the original one.
pub(super) fn fails_alike(run: &CheckedRun, original: &CheckedRun) -> bool {
    let first = original.promises.iter().find(|(_, outcome)| outcome.verdict == Verdict::Broken);
    let is_broken =
        |(name, _): &(&str, _)| run.outcome(name).is_some_and(|it| it.verdict == Verdict::Broken);
    run.word == original.word && first.is_none_or(is_broken)
}

/// Returns the plan of the run with this number.
pub(super) fn plan_for_run(request: &HuntRequest, cluster: &Cluster, run: u64) -> Plan {
    cluster
        .vary_schedule(request.test.generate_plan(mix(request.seed.wrapping_add(run)) >> 32), run)
}

/// Tries schedules until one fails or the next would exceed the budget.
pub(super) fn search(request: &HuntRequest, cluster: &Cluster) -> Result<HuntOutcome, Failure> {
    let plan = |run| plan_for_run(request, cluster, run);
    let mut outcome = HuntOutcome::new(HuntScope::for_servers(request, &plan(0), &cluster.faults));
    if request.test.is_json {
        print_stdout(&report::json_start_line(&outcome.scope))?;
    }
    let (mut previous, mut needs_faults) = (None::<SavedRunDir>, false);
    for number in request.runs.clone().take_while(|_| !stop::is_requested()) {
        let begun = Instant::now();
        let Some(run) = ServerRun::execute(request, plan(number))? else { break };
        run.print_progress(&format!("run {}", number + 1));
        outcome.tally.add(&HuntRun::from_checked(number, &run.plan, &run.checked));
        if matches!(run.checked.word, RunVerdict::Broken | RunVerdict::NodeError) {
            previous.iter().for_each(SavedRunDir::abandon);
            outcome.finding =
                Some(shrink_and_reproduce((request, cluster), run, number, needs_faults)?);
            break;
        } else if run.checked.word == RunVerdict::Unknown && !stop::is_requested() {
            // Such a run may hide lost data, so it is kept.
            outcome
                .undecided
                .push((run.saved.path, run.checked.explain_verdict().unwrap_or_default()));
            if run.checked.findings.iter().any(|(finding, _)| finding.code == CHECK_CRASHED) {
                break;
            }
        } else {
            needs_faults |= run.plan.events.is_empty() && run.checked.word == RunVerdict::Held;
            previous.replace(run.saved).iter().for_each(SavedRunDir::abandon);
        }
        if request.deadline().is_some_and(|deadline| Instant::now() + begun.elapsed() > deadline) {
            break;
        }
    }
    Ok(outcome)
}

/// Shrinks and repeats a failing run, and keeps its smallest version.
fn shrink_and_reproduce(
    (request, cluster): (&HuntRequest, &Cluster),
    mut best: ServerRun,
    number: u64,
    needs_faults: bool,
) -> Result<SavedFinding, Failure> {
    let original = RunSize::from_run(&best.plan, &best.checked);
    if request.test.shrinks {
        shrink((request, cluster), &mut best, needs_faults);
    }
    let mut repeats = ReproductionStats { tried: 0, failed: 0 };
    while repeats.tried < REPEATS && !stop::is_requested() {
        let Ok(Some(run)) = ServerRun::execute(request, Plan::clone(&best.plan)) else { break };
        run.saved.abandon();
        if !stop::is_requested() {
            repeats.tried += 1;
            repeats.failed += u64::from(fails_alike(&run.checked, &best.checked));
            run.print_progress(&format!("repeat {} of {REPEATS}", repeats.tried));
        }
    }
    best.saved.mark_latest()?;
    let original = request.test.shrinks.then_some(original);
    let shrinking = finding::Shrinking { original, is_cut_short: false, repeats: Some(repeats) };
    let run = (best.saved.path, best.plan, best.checked);
    finding::record_finding_with(request, run, FindingOrigin::Run(number), shrinking)
}

/// Removes all faults, then halves of them and so on, whenever the run still fails without them.
/// `needs_faults` says whether a run without any has already passed.
fn shrink(
    (request, cluster): (&HuntRequest, &Cluster),
    best: &mut ServerRun,
    mut needs_faults: bool,
) {
    let limit = SHRINK_TIME_MIN.max(request.budget.unwrap_or_default() / 4);
    let (begun, mut size) = (Instant::now(), best.plan.events.len());
    while size > 0 {
        let mut end = best.plan.events.len();
        while end > 0 && begun.elapsed() < limit && !stop::is_requested() {
            let (mut plan, start) = (Plan::clone(&best.plan), end.saturating_sub(size));
            plan.events.drain(start..end);
            end = start;
            if plan.events.is_empty() && std::mem::replace(&mut needs_faults, true) {
                continue;
            }
            cluster.trim_load(&mut plan);
            // A cluster that fails to start once must not lose the finding.
            let Ok(Some(mut run)) = ServerRun::execute(request, plan) else { continue };
            run.print_progress("shrinking");
            if fails_alike(&run.checked, &best.checked) && !stop::is_requested() {
                std::mem::swap(best, &mut run);
            }
            run.saved.abandon();
        }
        size = if size == 1 { 0 } else { size.div_ceil(2) };
    }
}
