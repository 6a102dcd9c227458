//! The hunt on servers in virtual time. Its runs are parallel, and repeat exactly.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use squall_servers::ResultTally;
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, escape_for_display, print_stderr, print_stdout};
use squall_terminal::stop;
use squall_workbench::hunt::Limits;
use squall_workbench::manifest::Additions;
use squall_workbench::server_hunt::{ServerHunt, ServerRun};
use squall_workbench::write_results;
use squall_world::{Plan, ProcessPool};

use super::progress::Progress;
use super::trial;
use crate::hunt::ProgressLine;
use crate::hunt::distinct::FindingCounts;
use crate::hunt::evidence::ErrorRun;
use crate::hunt::finding::{self, Draft, FindingOrigin, RunSize, SavedFinding, Shrinking};
use crate::hunt::report::{self, HuntOutcome, HuntScope};
use crate::hunt::request::HuntRequest;
use crate::servers::simulation::{Obstacle, Simulator};

/// The number of runs with an unknown verdict that are saved. The rest are only counted.
const UNDECIDED_MAX: usize = 3;

/// Holds the history and the results of a failure that its saved run does not repeat.
const UNREPEATED_DIR: &str = "first-run";
const DIVERGENCE_HINT: &str = "Does another program change a file that the servers read?";

/// Searches in virtual time. Returns the reason instead if the servers turn out to need real time.
pub(crate) fn search(
    request: &HuntRequest,
    hunt: &ServerHunt,
) -> Result<Result<HuntOutcome, Obstacle>, Failure> {
    let mut simulator = Simulator::new(&request.test)?;
    simulator.compares_boots = !hunt.is_brief;
    simulator.spares_view = hunt.is_brief;
    simulator.reuses_processes = hunt.is_brief;
    simulator.results = (!hunt.is_brief).then(ResultTally::default);
    let first = hunt.empty_plan(&simulator, request.runs.start);
    let progress = Progress::start(request, "trial run without faults");
    let obstacle = simulator.run_trial(&first)?;
    let obstacle = obstacle.map(|why| why.save_if_not_ready(first.clone(), &request.test.store));
    if let Some(why) = obstacle {
        return Ok(Err(why));
    }
    let may_widen = !hunt.is_brief && !stop::is_requested();
    let wider = may_widen.then(|| add_view_faults(request, &simulator, &first)).flatten();
    drop(progress);
    if let Some(wider) = wider {
        // Machines that can lose power need other snapshots, which a new trial run tests.
        drop(simulator);
        ProcessPool::unpin_thread();
        return search(&wider, &wider.server_hunt());
    }

    let mut outcome = HuntOutcome::new(HuntScope::for_servers(request, &first, &hunt.faults));
    if request.test.is_json {
        print_stdout(&report::json_start_line(&outcome.scope))?;
    }
    outcome.counts = FindingCounts::new(hunt);

    // A lesson explains failed requests in its own terms.
    if !hunt.is_brief && !stop::is_requested() && may_be_futile(request, &simulator) {
        let _progress = Progress::start(request, "longer trial run");
        // The trial run may have found that the servers need a longer warm-up.
        let plan = hunt.empty_plan(&simulator, request.runs.start);
        outcome.failed_trial = trial::confirm(request, plan)?;
        if outcome.failed_trial.is_some() {
            return Ok(Ok(outcome));
        }
    }

    // The report says so if the engine has no snapshots at all.
    let has_warned = first.knobs.servers.engine.is_some() || warn_about_boots(hunt, &simulator);
    search_after_trial(request, hunt, &simulator, outcome, has_warned)
}

/// Returns the request with the faults of disks, if only files outside `{dir}` call for them.
fn add_view_faults(
    request: &HuntRequest,
    simulator: &Simulator<'_>,
    plan: &Plan,
) -> Option<HuntRequest> {
    let cluster = request.test.cluster.as_ref()?.with_view_faults()?;
    if !simulator.finds_view_files(plan.clone()) {
        return None;
    }

    let mut wider = request.clone();
    cluster.hunt.custom_faults.request(&cluster.hunt.faults, &mut wider.test.settings);
    wider.test.cluster = Some(cluster);
    Some(wider)
}

/// Returns whether the trial run suggests that the hunt can test nothing.
fn may_be_futile(request: &HuntRequest, simulator: &Simulator<'_>) -> bool {
    // Reads and faults alone may have caused an earlier finding.
    simulator.has_failed_trial()
        || simulator.has_refused_write() && recheck_saved_findings(request, simulator).is_none()
}

/// `has_warned` says whether the user knows that the runs cannot use snapshots.
fn search_after_trial(
    request: &HuntRequest,
    hunt: &ServerHunt,
    simulator: &Simulator<'_>,
    mut outcome: HuntOutcome,
    has_warned: bool,
) -> Result<Result<HuntOutcome, Obstacle>, Failure> {
    let mut found = Vec::from_iter(recheck_saved_findings(request, simulator));
    found.retain(|(run, _)| outcome.counts.add(hunt, run));
    // A simulation pins its thread to one CPU, which the workers must not inherit.
    ProcessPool::unpin_thread();
    let mut undecided = Vec::new();
    let mut with_errors = None;
    let mut early_end = None;
    let progress = Progress::start(request, "first run");
    let runs = if found.is_empty() || hunt.keeps_going { request.runs.clone() } else { 0..0 };
    let limits = Limits::new(runs, request.deadline(), request.test.jobs);
    let searched = hunt.search(simulator, &limits, stop::flag(), &mut |result| {
        outcome.tally.add_server_run(&result);
        let (runs, details) = ProgressLine::describe(request, &outcome.tally);
        progress.set(runs, details);
        if result.run.has_error_in_test() && !found.is_empty() {
            early_end = result.run.checked.explain_verdict();
        }
        if !hunt.fails_on_errors && result.run.checked.application_errors().next().is_some() {
            with_errors.get_or_insert_with(|| Arc::clone(&result.run.plan));
        }
        if result.run.has_failed() {
            if outcome.counts.add(hunt, &result.run) {
                found.push((result.run, FindingOrigin::Run(result.summary.number)));
            }
        } else if result.run.checked.is_undecided() && undecided.len() < UNDECIDED_MAX {
            undecided.push(result.run.plan);
        }
    });
    drop(progress);
    simulator.check_mapping()?;
    if let Err(failure) = searched {
        if found.is_empty() {
            return Ok(Err(failure.into()));
        }
        early_end = Some(failure.summary().to_owned());
    }
    if let Some(why) = early_end {
        print_stderr(&format!("squall: the search ended early: {}", escape_for_display(&why)));
    } else if !has_warned {
        warn_about_boots(hunt, simulator);
    }
    let has_failures = !found.is_empty();
    let mut saved = Vec::new();
    for (run, origin) in found {
        match shrink_and_save(request, hunt, simulator, run, origin)? {
            Ok(finding) => saved.push(finding),
            Err(unrepeated) => {
                outcome.counts.remove(saved.len());
                outcome.undecided.push(unrepeated);
                outcome.has_unrepeated_failure = true;
            }
        }
    }
    if has_failures {
        outcome.set_findings(saved);
    } else {
        if let Some(plan) = with_errors.filter(|_| !hunt.is_brief) {
            let (saved, checked) =
                stop::with_stop_deferred(|| finding::run_and_save(request, plan))?;
            outcome.error_run = Some(ErrorRun { dir: saved.path, checked });
        }
        save_undecided(request, undecided, &mut outcome)?;
    }
    Ok(Ok(outcome))
}

fn save_undecided(
    request: &HuntRequest,
    undecided: Vec<Arc<Plan>>,
    outcome: &mut HuntOutcome,
) -> Result<(), Failure> {
    // Such a run may hide lost data, so it is kept. After Ctrl-C, there is time for only one.
    for plan in undecided {
        match stop::with_stop_deferred(|| finding::run_and_save(request, plan)) {
            Ok((saved, checked)) => {
                outcome.undecided.push((saved.path, checked.explain_verdict().unwrap_or_default()));
            }
            Err(failure) if !stop::is_requested() => return Err(failure),
            Err(_) => {}
        }
        if stop::is_requested() {
            break;
        }
    }
    Ok(())
}

/// Says why snapshots cannot be used, and returns whether it has done so.
fn warn_about_boots(hunt: &ServerHunt, simulator: &Simulator<'_>) -> bool {
    // A learner has not asked for the hunt, and can do nothing about its speed.
    let Some(why) = simulator.snapshots.obstacle().filter(|_| !hunt.is_brief) else { return false };
    let why = escape_for_display(&why);
    print_stderr(&format!("squall: booting the servers for each run, which is slower: {why}"));
    true
}

/// Returns the most recent finding of an earlier hunt that still fails, if any.
fn recheck_saved_findings(
    request: &HuntRequest,
    simulator: &Simulator<'_>,
) -> Option<(ServerRun, FindingOrigin)> {
    let saved = request.budget.map(|_| finding::list_saved_findings(request)).unwrap_or_default();
    saved.into_iter().take_while(|_| !stop::is_requested()).find_map(|(dir, mut plan)| {
        let _progress = Progress::start(request, "trying a saved finding");
        // A hunt tests the servers as they are configured now.
        plan.knobs.servers.environment = None;
        plan.knobs.servers.engine = None;
        let cluster = request.test.cluster.as_ref()?;
        cluster.start_time.add_to(&mut plan);
        if let Some(shims) = &cluster.shims {
            shims.add_to(&mut plan);
        }
        let run = request.server_hunt().recheck(simulator, plan)?;
        Some((run, FindingOrigin::Saved(dir)))
    })
}

/// Returns the directory and a description instead if the failure does not occur again.
fn shrink_and_save(
    request: &HuntRequest,
    hunt: &ServerHunt,
    simulator: &Simulator<'_>,
    best: ServerRun,
    origin: FindingOrigin,
) -> Result<Result<SavedFinding, (PathBuf, String)>, Failure> {
    let is_shrunk = request.test.shrinks && origin.is_unshrunk();
    let original = is_shrunk.then(|| RunSize::from_run(&best.plan, &best.checked));
    let mut status = StatusLine::new();
    status.set("found a violation; shrinking it");
    // A lesson's check would repeat its short hunt anyway.
    let draft = (is_shrunk && !hunt.is_brief).then(|| Draft::save(request, &[&best.plan], &origin));
    let draft = draft.transpose()?.flatten();
    let (best, is_cut_short) = match is_shrunk {
        true => hunt.shrink(simulator, best, request.shrink_time, stop::flag()),
        false => (best, false),
    };
    status.clear();
    // This run uses no snapshot.
    let (saved, checked) = match (finding::run_and_save_whole(request, &best.plan), draft) {
        (Ok((saved, checked)), Some(draft)) if !finding::has_failed(&checked) => {
            saved.abandon();
            return draft.keep(request, origin).map(Ok);
        }
        (Err(failure), Some(draft)) => return draft.keep_after(&failure, request, origin).map(Ok),
        (result, draft) => {
            draft.iter().for_each(Draft::discard);
            result?
        }
    };
    if !finding::has_failed(&checked) {
        let (dir, why) = (saved.path.join(UNREPEATED_DIR), best.checked.explain_verdict());
        fs::create_dir(&dir)?;
        let history = squall_history::formats::edn::write(&best.checked.history);
        Additions::to(&dir).write("history.edn", history.as_bytes())?;
        write_results(&dir, &best.checked)?;
        let additions = Additions::to(&saved.path);
        for name in ["history.edn", "results.edn", "results.json"] {
            additions.add_file(&format!("{UNREPEATED_DIR}/{name}"));
        }

        let why = why.unwrap_or_default();
        return Ok(Err((
            dir,
            format!("a run failed, but not when repeated: {why}. {DIVERGENCE_HINT}"),
        )));
    }
    if checked.hash != best.checked.hash {
        print_stderr("squall: two runs of this plan differed, so it may not replay exactly");
    }
    let shrinking = Shrinking { original, is_cut_short, repeats: None };
    finding::record_finding_with(request, (saved.path, best.plan, checked), origin, shrinking)
        .map(Ok)
}
