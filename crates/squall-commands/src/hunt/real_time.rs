//! Saves and tallies the runs of a hunt in real time.

use std::sync::Arc;

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;
use squall_workbench::hunt::{Hunt, HuntRun, Limits};
use squall_workbench::{RunVerdict, SavedRunDir};

use super::finding::{self, FindingOrigin};
use super::report::{HuntOutcome, HuntScope};
use super::request::HuntRequest;
use crate::platform::container_hint;

/// Performs the hunt. Only the last run, and the first with an exception, stay saved.
pub(super) fn search(request: &HuntRequest, hunt: &mut Hunt) -> Result<HuntOutcome, Failure> {
    // A program that fails to start has no clock either way, and its first run shows why.
    if hunt.calibrate_in_real_time()? {
        let why = hunt.clock_choice().real_time_reason.as_deref().unwrap_or("--clock wall");
        request.check_real_time_allowed(why)?;
        let reason = hunt.clock_choice().real_time_reason.as_ref();
        let hint = reason.map(|_| container_hint()).unwrap_or_default();
        print_stderr(&format!(
            "squall: using real time: {}. A hunt then makes only a few runs per minute, with \
             faults at random times, and cannot shrink a finding or replay it exactly{hint}",
            escape_for_display(why)
        ));
    }
    let mut outcome = HuntOutcome::new(HuntScope::from_hunt(request, hunt));
    let mut previous: Option<SavedRunDir> = None;
    let limits = Limits::new(request.runs.clone(), request.deadline(), 1);
    hunt.search_in_real_time(&limits, stop::flag(), |number, plan| {
        let (saved, checked) = finding::run_and_save(request, Arc::clone(&plan))?;
        previous.take().iter().for_each(SavedRunDir::abandon);
        hunt.rule_out_overload(&checked).inspect_err(|_| saved.abandon())?;
        let run = HuntRun::from_checked(number, &plan, &checked);
        outcome.tally.add(&run);
        if matches!(checked.verdict, RunVerdict::Broken | RunVerdict::NodeError) {
            let run = (saved.path, plan, checked);
            outcome.finding =
                Some(finding::record_finding(request, run, FindingOrigin::Run(number))?);
        } else if !run.exceptions.is_empty() && outcome.exception_run.is_none() {
            outcome.exception_run = Some(saved.path);
        } else {
            previous = Some(saved);
        }
        Ok::<_, Failure>(run)
    })?;
    Ok(outcome)
}
