//! The one run in real time of a hunt with shims. A shim runs one thread at a time, and switches
//! only at synchronization, so it cannot expose unsynchronized accesses to memory.

use std::sync::Arc;

use squall_terminal::exit::Failure;
use squall_terminal::stop;
use squall_workbench::hunt::Hunt;
use squall_workbench::{Programs, RunVerdict};
use squall_world::Plan;

use super::finding::{self, FindingOrigin};
use super::report::HuntOutcome;
use super::request::HuntRequest;

/// The recovery time of the first attempt. A violation must also occur with the usual time.
const SHORT_RECOVERY_MS: u64 = 2_000;

/// Builds Go source with the race detector where that is possible, and returns the run's plan.
pub(super) fn prepare_plan(hunt: &Hunt) -> Plan {
    let mut plan = hunt.stress_plan();
    if Programs::from_plan(&plan).build_with_race_detector() {
        plan.knobs.nodes.race_detector = true;
    }
    plan
}

/// Performs the run, and records it in `outcome`.
pub(super) fn run(
    (request, hunt): (&HuntRequest, &Hunt),
    mut plan: Plan,
    outcome: &mut HuntOutcome,
) -> Result<(), Failure> {
    let usual_ms = plan.phases.recovery_ms;
    for recovery_ms in [SHORT_RECOVERY_MS.min(usual_ms), usual_ms] {
        if stop::is_requested() {
            break;
        }
        plan.phases.recovery_ms = recovery_ms;
        let plan = Arc::new(plan.clone());
        let (saved, checked) = finding::run_and_save(request, Arc::clone(&plan))?;
        if hunt.rule_out_overload(&checked).is_err() {
            saved.abandon();
            break;
        }
        outcome.stress = Some(describe_stress_run(&plan));
        let may_be_slow =
            recovery_ms < usual_ms && checked.history.events.iter().any(|it| it.is_final);
        match checked.verdict {
            RunVerdict::Broken if may_be_slow => saved.abandon(),
            RunVerdict::Broken | RunVerdict::NodeError => {
                let run = (saved.path, plan, checked);
                outcome.finding =
                    Some(finding::record_finding(request, run, FindingOrigin::RealTime)?);
                break;
            }
            _ => {
                saved.abandon();
                break;
            }
        }
    }
    Ok(())
}

fn describe_stress_run(plan: &Plan) -> String {
    let is_go = Programs::from_plan(plan).has_go_source();
    let detector = match (plan.knobs.nodes.race_detector, is_go) {
        (true, _) => ", with Go's race detector",
        (false, true) => ", without Go's race detector, which needs a C compiler",
        (false, false) => "",
    };
    format!("1 run in real time{detector}")
}
