//! The hunt on servers in virtual time. Its runs are parallel, and repeat exactly.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, print_stderr, print_stdout};
use squall_terminal::stop;
use squall_workbench::hunt::HuntRun;
use squall_workbench::{CheckedRun, RunVerdict, WorkerPool, write_results};
use squall_world::Plan;
use squall_world::real::CHECK_CRASHED;

use super::ProgressLine;
use super::finding::{self, FindingOrigin, RunSize, SavedFinding, Shrinking};
use super::report::{self, HuntOutcome, HuntScope};
use super::request::HuntRequest;
use super::servers::{fails_alike, plan_for_run};
use crate::servers::Cluster;
use crate::servers::simulation::{ENVIRONMENT_KNOB, Scratch, find_obstacle, run_and_check};

/// The number of runs with an unknown verdict that are saved. The rest are only counted.
const UNDECIDED_MAX: usize = 3;
/// A fault is not shortened below this length, in µs.
const FAULT_US_MIN: u64 = 100_000;

/// Holds the history and the results of a failure that its saved run does not repeat.
const UNREPEATED_DIR: &str = "first-run";
const DIVERGENCE_HINT: &str = "Does a server change a file outside {dir}?";

type Run = (Arc<Plan>, CheckedRun);

fn has_failed(checked: &CheckedRun) -> bool {
    matches!(checked.word, RunVerdict::Broken | RunVerdict::NodeError)
}

/// Searches in virtual time. Returns the reason instead if the servers turn out to need real time.
pub(super) fn search(
    request: &HuntRequest,
    cluster: &Cluster,
) -> Result<Result<HuntOutcome, String>, Failure> {
    let (first, _scratch) = (plan_for_run(request, cluster, 0), Scratch::shared()?);
    if let Some(why) = find_obstacle(cluster, first.clone()) {
        return Ok(Err(why));
    }
    let mut outcome = HuntOutcome::new(HuntScope::for_servers(request, &first, &cluster.faults));
    if request.test.is_json {
        print_stdout(&report::json_start_line(&outcome.scope))?;
    }
    let (mut found, mut undecided) = (recheck_saved_findings(request), Vec::new());
    let mut progress = request.shows_progress.then(|| ProgressLine::new(request));
    let runs = if found.is_some() { 0..0 } else { request.runs.clone() };
    let searched = WorkerPool::new(runs, request.test.jobs, stop::flag()).run(
        |job| {
            let run = run_and_check(plan_for_run(request, cluster, job.number))?;
            let is_late = request.deadline().is_some_and(|deadline| Instant::now() > deadline);
            let is_misused = run.1.findings.iter().any(|(it, _)| it.code == CHECK_CRASHED);
            if has_failed(&run.1) || is_late || is_misused {
                job.cancel_later_jobs();
            }
            Ok::<_, Failure>((job.number, run))
        },
        |(number, (plan, checked))| {
            outcome.tally.add(&HuntRun::from_checked(number, &plan, &checked));
            progress.iter_mut().for_each(|progress| progress.show(&outcome.tally));
            if has_failed(&checked) {
                found.get_or_insert(((plan, checked), FindingOrigin::Run(number)));
            } else if checked.word == RunVerdict::Unknown && !stop::is_requested() {
                undecided.push(plan);
            }
        },
    );
    drop(progress);
    if let Some(failure) = searched.err().filter(|_| !stop::is_requested()) {
        return Ok(Err(failure.into_text()));
    }
    if let Some((run, origin)) = found {
        match shrink_and_save(request, run, origin)? {
            Ok(finding) => outcome.finding = Some(finding),
            Err(unrepeated) => outcome.undecided.push(unrepeated),
        }
        return Ok(Ok(outcome));
    }
    // Such a run may hide lost data, so it is kept.
    for plan in undecided.into_iter().take(UNDECIDED_MAX) {
        let (saved, checked) = finding::run_and_save(request, plan)?;
        outcome.undecided.push((saved.path, checked.explain_verdict().unwrap_or_default()));
    }
    Ok(Ok(outcome))
}

/// Returns the most recent finding of an earlier hunt that still fails, if any.
fn recheck_saved_findings(request: &HuntRequest) -> Option<(Run, FindingOrigin)> {
    let saved = request.budget.map(|_| finding::list_saved_findings(request)).unwrap_or_default();
    saved.into_iter().take_while(|_| !stop::is_requested()).find_map(|(dir, mut plan)| {
        // A hunt tests the servers as they are configured now.
        plan.knobs.remove(ENVIRONMENT_KNOB);
        let run = run_and_check(plan).ok().filter(|(_, checked)| has_failed(checked))?;
        Some((run, FindingOrigin::Saved(dir)))
    })
}

/// Returns the directory and a description instead if the failure does not occur again.
fn shrink_and_save(
    request: &HuntRequest,
    mut best: Run,
    origin: FindingOrigin,
) -> Result<Result<SavedFinding, (PathBuf, String)>, Failure> {
    let is_shrunk = request.test.shrinks && matches!(origin, FindingOrigin::Run(_));
    let original = is_shrunk.then(|| RunSize::from_run(&best.0, &best.1));
    let mut status = StatusLine::new();
    status.set("found a violation; shrinking it");
    let is_cut_short = is_shrunk && !shrink(request, &mut best);
    status.clear();
    // An interruption must not lose the finding, or cut its run short.
    let (saved, checked) =
        stop::with_stop_deferred(|| finding::run_and_save(request, Arc::clone(&best.0)))?;
    if !has_failed(&checked) {
        let (dir, why) = (saved.path.join(UNREPEATED_DIR), best.1.explain_verdict());
        fs::create_dir(&dir)?;
        fs::write(dir.join("history.edn"), squall_history::formats::edn::write(&best.1.history))?;
        write_results(&dir, &best.1)?;
        let why = why.unwrap_or_default();
        return Ok(Err((
            dir,
            format!("a run failed, but not when repeated: {why}. {DIVERGENCE_HINT}"),
        )));
    }
    if checked.hash != best.1.hash {
        print_stderr("squall: two runs of this plan differed, so it may not replay exactly");
    }
    let shrinking = Shrinking { original, is_cut_short, repeats: None };
    finding::record_finding_with(request, (saved.path, best.0, checked), origin, shrinking).map(Ok)
}

/// Removes faults, then ends the load earlier, then shortens the faults. Returns `false` if time
/// ran out first.
fn shrink(request: &HuntRequest, best: &mut Run) -> bool {
    let deadline = request.shrink_time.and_then(|limit| Instant::now().checked_add(limit));
    let is_late = || stop::is_requested() || deadline.is_some_and(|it| Instant::now() > it);
    for candidates in [with_fewer_faults, with_shorter_load, with_shorter_faults] {
        loop {
            let (plans, mut smaller) = (candidates(&best.0), None);
            let pool = WorkerPool::new(0..plans.len() as u64, request.test.jobs, stop::flag());
            let attempt = |job: &squall_workbench::Job<'_>| {
                let run = (!is_late()).then(|| run_and_check(plans[job.index()].clone()).ok());
                let run =
                    run.flatten().filter(|it| fails_alike(&it.1, &best.1) && !stop::is_requested());
                Ok::<_, ()>(run.inspect(|_| job.cancel_later_jobs()))
            };
            pool.run(attempt, |run| smaller = smaller.take().or(run)).ok();
            let Some(smaller) = smaller else { break };
            *best = smaller;
        }
    }
    !is_late()
}

/// Returns the plans without all faults, without each half of them, and so on.
fn with_fewer_faults(plan: &Plan) -> Vec<Plan> {
    let count = plan.events.len();
    let sizes = std::iter::successors(Some(count), |size| (*size > 1).then(|| size.div_ceil(2)));
    let without = |start: usize, size| {
        let mut plan = plan.clone();
        plan.events.drain(start..count.min(start + size));
        plan
    };
    let starts = |size: usize| (0..count).step_by(size.max(1)).rev();
    sizes.flat_map(|size| starts(size).map(move |start| without(start, size))).collect()
}

/// A shorter load leaves the run unchanged until it ends.
fn with_shorter_load(plan: &Plan) -> Vec<Plan> {
    let last_fault_ms =
        plan.events.iter().filter_map(|event| event.at_us).max().unwrap_or(0) / 1_000;
    let spare_ms = plan.phases.main_ms.saturating_sub(last_fault_ms);
    let keeping = |eighths| {
        let mut plan = plan.clone();
        plan.phases.main_ms = last_fault_ms + spare_ms * eighths / 8;
        plan
    };
    [1, 4, 6].map(keeping).into_iter().filter(|_| spare_ms * 1_000 > 4 * FAULT_US_MIN).collect()
}

fn with_shorter_faults(plan: &Plan) -> Vec<Plan> {
    let long = plan.events.iter().enumerate().filter(|(_, event)| event.for_us >= 4 * FAULT_US_MIN);
    let halved = |(index, _): (usize, _)| {
        let mut plan = plan.clone();
        plan.events[index].for_us /= 2;
        plan
    };
    long.map(halved).collect()
}
