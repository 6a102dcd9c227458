//! The outcome of a finished and saved run.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use squall_workbench::{
    CheckedRun, MinimizeOptions, RunVerdict, SavedRunDir, Store, StoreError, check_run,
};
use squall_world::{Plan, Report};

use crate::ending::RunNaming;
use crate::minimal_plan::MinimalPlan;
use crate::test::{ReportData, now, report, run_dir_name};
use squall_terminal::exit::Failure;

/// A finished run.
#[derive(Debug)]
pub(super) struct FinishedRun {
    pub(super) verdict_kind: RunVerdict,
    /// The verdict for the page.
    pub(super) verdict: Value,
    /// The report for the terminal.
    pub(super) report: String,
    /// The directory in which the run is saved.
    pub(super) dir: PathBuf,
}

impl FinishedRun {
    /// Runs the whole plan in virtual time and saves it in the run directory `store`.
    pub(super) fn run_and_save(plan: &Arc<Plan>, store: &Path) -> Result<Self, Failure> {
        let begun = now();
        let run_dir = Store::new(store).create_run(&plan.workload, &run_dir_name())?;
        let run = || -> Result<CheckedRun, Failure> {
            run_dir.write_plan(plan)?;
            let report = squall_workbench::run(plan, Some(run_dir.create_trace()?))?;
            let checked = check_run(plan, check_trace_written(report, &run_dir)?);
            run_dir.finish(&checked)?;
            Ok(checked)
        };
        let checked = run().inspect_err(|_| run_dir.abandon())?;
        // Keep the run even if its diagrams cannot be written.
        crate::platform::write_diagrams(&run_dir, &checked).ok();
        Self::new(plan, &checked, now().saturating_sub(begun), &run_dir.path)
    }

    pub(super) fn new(
        plan: &Arc<Plan>,
        checked: &CheckedRun,
        wall_time: Duration,
        dir: &Path,
    ) -> Result<Self, Failure> {
        let results: Value = serde_json::from_str(&checked.results.to_json())
            .map_err(|error| Failure::data(error.to_string()))?;
        let smallest = MinimalPlan::find(plan, checked, dir, MinimizeOptions::BRIEF)?;
        let data = ReportData {
            plan,
            checked,
            wall_time,
            dir: Some(dir),
            subcommand: "play",
            minimal_plan: smallest.shrink_result(),
            suggestion: None,
            real_time_reason: None,
        };
        let report =
            report::format_report(&data, &smallest.to_text(), RunNaming::Latest).into_string();
        let mut verdict = crate::saved::page_verdict(&results, plan);
        verdict["sequence"] = serde_json::json!(crate::story::load(dir));
        let dir = dir.to_owned();
        Ok(Self { verdict_kind: checked.verdict, verdict, report, dir })
    }
}

/// Returns the report, or an error if the trace could not be written completely (on a full disk,
/// for example).
pub(super) fn check_trace_written(
    mut report: Report,
    run_dir: &SavedRunDir,
) -> Result<Report, Failure> {
    match report.trace_error.take() {
        Some(error) => Err(StoreError::Write(run_dir.path.join("trace.jsonl"), error).into()),
        None => Ok(report),
    }
}
