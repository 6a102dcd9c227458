//! The outcome of a finished and saved run.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use squall_workbench::{Effort, Judged, Kept, Store, StoreError, Word, judge};
use squall_world::{Plan, Report};

use crate::needed::MinimalPlan;
use crate::test::{Shown, now, report, stamp};
use squall_page::of_results;
use squall_terminal::exit::Failure;

/// A finished run.
#[derive(Debug)]
pub(super) struct Ended {
    pub(super) word: Word,
    /// The verdict for the page.
    pub(super) verdict: Value,
    /// The report for the terminal.
    pub(super) report: String,
    /// The directory in which the run is saved.
    pub(super) folder: PathBuf,
}

impl Ended {
    /// Runs the whole plan in virtual time and saves it in the run directory `store`.
    pub(super) fn keep(plan: &Arc<Plan>, store: &Path) -> Result<Self, Failure> {
        let begun = now();
        let kept = Store::new(store).begin(&plan.workload, &stamp())?;
        let run = || -> Result<Judged, Failure> {
            kept.plan(plan)?;
            let report = squall_workbench::run(plan, Some(kept.trace()?))?;
            let judged = judge(plan, written(report, &kept)?);
            kept.finish(&judged)?;
            Ok(judged)
        };
        let judged = run().inspect_err(|_| kept.abandon())?;
        // Keep the run even if its diagrams cannot be written.
        kept.draw(&judged).ok();
        Self::of(plan, &judged, now().saturating_sub(begun), &kept.path)
    }

    pub(super) fn of(
        plan: &Arc<Plan>,
        judged: &Judged,
        wall: Duration,
        folder: &Path,
    ) -> Result<Self, Failure> {
        let results: Value = serde_json::from_str(&judged.results.to_json())
            .map_err(|error| Failure::data(error.to_string()))?;
        let smallest = MinimalPlan::find(plan, judged, folder, Effort::BRIEF)?;
        let shown = Shown {
            plan,
            judged,
            wall,
            folder: Some(folder),
            verb: "play",
            asked: &[],
            needed: smallest.needed(),
            next: None,
            why_real: None,
        };
        let report = report::text_with(&shown, &smallest.text());
        let (verdict, folder) = (of_results(&results), folder.to_owned());
        Ok(Self { word: judged.word, verdict, report, folder })
    }
}

/// Returns the report, or an error if the trace could not be written completely (on a full disk,
/// for example).
pub(super) fn written(mut report: Report, kept: &Kept) -> Result<Report, Failure> {
    match report.trace_error.take() {
        Some(error) => Err(StoreError::Write(kept.path.join("trace.jsonl"), error).into()),
        None => Ok(report),
    }
}
