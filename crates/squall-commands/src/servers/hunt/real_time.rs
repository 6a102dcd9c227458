//! The hunt on servers in real time. Their runs do not repeat exactly, so each one is saved, and a
//! finding is repeated to show how often it occurs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use squall_terminal::exit::Failure;
use squall_terminal::out::{is_interactive, print_stderr, print_stdout};
use squall_terminal::stop;
use squall_workbench::SavedRunDir;
use squall_workbench::hunt::{Limits, fault_counts};
use squall_workbench::server_hunt::{Executor, SearchedRun, ServerHunt, ServerRun};
use squall_world::Plan;

use super::progress::Progress;
use super::trial;
use crate::hunt::distinct::FindingCounts;
use crate::hunt::evidence::ErrorRun;
use crate::hunt::finding::{self, FindingOrigin, ReproductionStats, RunSize, SavedFinding};
use crate::hunt::report::{self, HuntOutcome, HuntScope};
use crate::hunt::request::HuntRequest;
use crate::test::LogOptions;

/// Removing faults may take a quarter of the budget, or at least this long.
const SHRINK_TIME_MIN: Duration = Duration::from_secs(90);
/// The number of times that the final schedule is repeated.
const REPEATS: u64 = 3;

/// Saves each run, and shows it on a line of its own, since there are only a few per minute.
struct RealTime<'r> {
    request: &'r HuntRequest,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The start of the next run's line.
    label: String,
    /// The runs that may still be removed.
    saved: Vec<(Arc<Plan>, SavedRunDir)>,
    has_run: bool,
}

impl Executor for RealTime<'_> {
    fn plan(&self, seed: u64) -> Plan {
        self.request.test.generate_plan(seed)
    }

    fn run(&self, plan: Plan, _: &[u64]) -> Result<ServerRun, Failure> {
        let mut plan = Arc::new(plan);
        // Without a terminal, the line after each run is enough.
        let progress = is_interactive(&std::io::stderr())
            .then(|| Progress::start(self.request, &self.state().label));
        // The first run takes the place of a trial run.
        let checks_mapping = !std::mem::replace(&mut self.state().has_run, true);
        let options = LogOptions { checks_mapping, ..self.request.test.log_options };
        let (saved, checked) = finding::run_and_update_plan(self.request, &mut plan, options)?;
        drop(progress);

        let faults = report::format_counts(&fault_counts(&plan)).replace('\u{a0}', " ");
        let mut state = self.state();
        let verdict = checked.verdict.as_str();
        print_stderr(&format!("squall: {}, faults: {faults}: {verdict}", state.label));
        state.saved.push((Arc::clone(&plan), saved));
        Ok(ServerRun::new(plan, checked))
    }

    fn is_repeatable(&self) -> bool {
        false
    }
}

impl RealTime<'_> {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the directories of all runs but this one.
    fn keep_only(&self, run: &ServerRun) {
        let saved = &mut self.state().saved;
        for (_, dir) in saved.extract_if(.., |(plan, _)| !Arc::ptr_eq(plan, &run.plan)) {
            dir.abandon();
        }
    }

    /// Keeps the last of the remaining runs for good, and returns its directory.
    fn keep_last(&self) -> SavedRunDir {
        self.state().saved.pop().expect("a run has been saved").1
    }

    /// Shrinks and repeats a failing run, and keeps its smallest version.
    fn shrink_and_reproduce(
        &self,
        hunt: &ServerHunt,
        found: SearchedRun,
    ) -> Result<SavedFinding, Failure> {
        let mut best = found.run;
        let mut shrinking = finding::Shrinking::default();
        if self.request.test.shrinks {
            shrinking.original = Some(RunSize::from_run(&best.plan, &best.checked));
            let limit = SHRINK_TIME_MIN.max(self.request.budget.unwrap_or_default() / 4);
            "shrinking".clone_into(&mut self.state().label);
            (best, shrinking.is_cut_short) = hunt.shrink(self, best, Some(limit), stop::flag());
        }
        let repeats = shrinking.repeats.insert(ReproductionStats { tried: 0, failed: 0 });
        while repeats.tried < REPEATS && !stop::is_requested() {
            self.state().label = format!("repeat {} of {REPEATS}", repeats.tried + 1);
            let Ok(run) = self.run(Plan::clone(&best.plan), &[]) else { break };
            if !stop::is_requested() {
                repeats.tried += 1;
                repeats.failed += u64::from(run.fails_like(&best));
            }
        }
        self.keep_only(&best);
        let saved = self.keep_last();
        saved.mark_latest()?;
        let run = (saved.path, best.plan, best.checked);
        let origin = FindingOrigin::Run(found.summary.number);
        finding::record_finding_with(self.request, run, origin, shrinking)
    }
}

/// Tries schedules until one fails or the next would exceed the budget.
pub(super) fn search(request: &HuntRequest, hunt: &ServerHunt) -> Result<HuntOutcome, Failure> {
    let executor = RealTime { request, state: Mutex::default() };
    let scope = HuntScope::for_servers(request, &executor.plan(0), &hunt.faults);
    let mut outcome = HuntOutcome::new(scope);
    if request.test.is_json {
        print_stdout(&report::json_start_line(&outcome.scope))?;
    }
    "run 1".clone_into(&mut executor.state().label);
    outcome.counts = FindingCounts::new(hunt);
    let mut found = Vec::new();
    let limits = Limits::new(request.runs.clone(), request.deadline(), 1);
    hunt.search(&executor, &limits, stop::flag(), &mut |result| {
        outcome.tally.add_server_run(&result);
        executor.state().label = format!("run {}", result.summary.number + 2);
        let checked = &result.run.checked;
        executor.keep_only(&result.run);
        let has_warnings = !hunt.fails_on_errors && checked.application_errors().next().is_some();
        if outcome.tally.runs == 1 && result.run.has_no_success() && !stop::is_requested() {
            outcome.failed_trial = Some(trial::describe(&result.run, executor.keep_last().path));
        } else if checked.is_undecided() && !stop::is_requested() {
            // Such a run may hide lost data, so it is kept.
            let why = checked.explain_verdict().unwrap_or_default();
            outcome.undecided.push((executor.keep_last().path, why));
        } else if result.run.has_failed() && outcome.counts.add(hunt, &result.run) {
            found.push((result, executor.keep_last()));
        } else if has_warnings && outcome.error_run.is_none() {
            let dir = executor.keep_last().path;
            outcome.error_run = Some(ErrorRun { dir, checked: result.run.checked });
        }
    })?;

    let mut findings = Vec::new();
    for (result, dir) in found {
        executor.state().saved.push((Arc::clone(&result.run.plan), dir));
        findings.push(executor.shrink_and_reproduce(hunt, result)?);
    }
    outcome.set_findings(findings);
    Ok(outcome)
}
