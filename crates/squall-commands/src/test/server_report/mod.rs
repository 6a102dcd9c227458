//! The parts of a report that concern real servers.

mod application_errors;
mod errors;

use squall_history::{Event, Kind};
use squall_terminal::out::format_thousands;
use squall_workbench::{CheckedRun, POWER, RunVerdict};
use squall_world::operations::OPERATIONS;
use squall_world::real::{
    AFFECTED, APPLICATION_ERROR, CHECK_FAILED, NEVER_FINISHES, NEVER_RECOVERS, PACKETS, PROBE_LOST,
};
use squall_world::{Finding, Plan};

pub(crate) use self::application_errors::{
    SETTING_ADVICE, compare_errors, errors_to_json, write_violation_details, write_warning_details,
};
pub(crate) use self::errors::{error_rows as errors, project_dir};

/// Returns whether a report shows a finding as the anomaly of a guarantee instead.
pub(crate) fn is_shown_as_anomaly(finding: &Finding, checked: &CheckedRun) -> bool {
    is_from_check(finding)
        || finding.code == PROBE_LOST
        || finding.code == APPLICATION_ERROR && checked.has_error_violation()
}

fn is_from_check(finding: &Finding) -> bool {
    [CHECK_FAILED, NEVER_FINISHES, NEVER_RECOVERS].contains(&finding.code)
}

/// Returns the rows about refused and retried requests, and the traffic between the nodes.
pub(crate) fn report_rows(plan: &Plan, checked: &CheckedRun) -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    let events = || checked.history.events.iter();
    let is_refusal = |event: &&Event| {
        let name = event.error.as_ref().and_then(|error| error.as_pair()?.0.as_text());
        event.kind == Kind::Fail && name == Some("precondition-failed")
    };
    let refused = events().filter(|_| plan.workload == OPERATIONS).filter(is_refusal).count();
    let retried = events().filter(|it| it.other.iter().any(|(name, _)| name == "retries")).count();
    let [refused, retried] =
        [refused, retried].map(|it| (it > 0).then(|| format_thousands(it as u64)));
    rows.extend(refused.map(|it| ("", format!("{it} of the failed ones were regular refusals"))));
    rows.extend(retried.map(|it| ("retried", format!("{it}, after an unknown outcome"))));
    let [sent, affected] =
        [PACKETS, AFFECTED].map(|it| format_thousands(checked.goals.get(it).copied().unwrap_or(0)));
    if plan.nodes.len() > 1 {
        rows.push((
            "packets",
            format!("{sent} between nodes, {affected} of them affected by faults"),
        ));
    }
    rows
}

/// Returns the advice for a violation after a power loss.
pub(crate) fn power_loss_hint(checked: &CheckedRun) -> Option<&'static str> {
    let applies = checked.has_servers()
        && checked.verdict == RunVerdict::Broken
        && checked.faults.contains_key(POWER)
        && !checked.findings.iter().any(|(finding, _)| is_from_check(finding));
    applies
        .then_some("if the test holds with --nemesis kill, the server acknowledges unsynced writes")
}
