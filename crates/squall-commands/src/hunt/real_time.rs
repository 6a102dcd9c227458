//! The hunt for programs that cannot run in virtual time: ordinary runs, one after the other.

use std::sync::Arc;
use std::time::{Duration, Instant};

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_terminal::stop;
use squall_workbench::hunt::{Hunt, HuntRun};
use squall_workbench::{RunVerdict, SavedRunDir};
use squall_world::RecordKind;

use super::finding::{self, FindingOrigin};
use super::report::{HuntOutcome, HuntScope};
use super::request::HuntRequest;
use crate::test::trial_run;

/// The number of runs that may exceed the budget as long as no fault has taken effect.
const FAULTLESS_RUNS_MAX: u64 = 3;

/// Runs varied plans until one fails or the next would exceed the budget. The last run is kept.
pub(super) fn search(
    request: &HuntRequest,
    mut hunt: Hunt,
    why: &str,
) -> Result<HuntOutcome, Failure> {
    let (trial, stores_data) = trial_run(&Arc::new(hunt.calibration_plan()))?;
    if stores_data {
        hunt.mark_stores_data();
    }
    // A program that fails to start has no clock either way, and its first run shows why.
    if trial.history.iter().any(|record| matches!(record.what, RecordKind::Op(_))) {
        request.check_real_time_allowed(why)?;
        print_stderr(&format!(
            "squall: using real time: {}. A hunt then makes only a few runs per minute, with \
             faults at random times, and cannot shrink a finding or replay it exactly",
            escape_for_display(why)
        ));
    }
    let mut outcome = HuntOutcome::new(HuntScope::from_hunt(request, &hunt));
    let mut previous: Option<SavedRunDir> = None;
    // There may be time for only one run, so skip the first, which has no faults.
    let numbers = request.runs.clone().skip(usize::from(!hunt.faults().is_empty()));
    for number in numbers.take_while(|_| !stop::is_requested()) {
        let plan = Arc::new(hunt.ordinary_plan(number));
        let end = Instant::now() + Duration::from_millis(plan.phases.main_ms);
        let needs_faults = outcome.tally.faults.is_empty() && !hunt.faults().is_empty();
        let runs_min = if needs_faults { FAULTLESS_RUNS_MAX } else { 1 };
        if outcome.tally.runs >= runs_min
            && request.deadline().is_some_and(|deadline| end > deadline)
        {
            break;
        }
        let (saved, checked) = finding::run_and_save(request, Arc::clone(&plan))?;
        previous.take().iter().for_each(SavedRunDir::abandon);
        let run = HuntRun::from_checked(number, &plan, &checked);
        outcome.tally.add(&run);
        if matches!(checked.word, RunVerdict::Broken | RunVerdict::NodeError) {
            let run = (saved.path, plan, checked);
            outcome.finding =
                Some(finding::record_finding(request, run, FindingOrigin::Run(number), None)?);
            break;
        } else if !run.exceptions.is_empty() && outcome.exception_run.is_none() {
            outcome.exception_run = Some(saved.path);
        } else {
            previous = Some(saved);
        }
    }
    Ok(outcome)
}
