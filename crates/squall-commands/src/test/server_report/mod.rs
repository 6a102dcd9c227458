//! The parts of a report that concern real servers.

mod application_errors;
mod errors;

use std::collections::BTreeMap;

use squall_history::{Event, Kind};
use squall_terminal::out::{format_thousands, pluralize};
use squall_workbench::{CheckedRun, POWER, RunVerdict, explain_idle_fault, fault_name, workloads};
use squall_world::faults::FaultAction;
use squall_world::operations::OPERATIONS;
use squall_world::real::{
    AFFECTED, APPLICATION_ERROR, CHECK_FAILED, NEVER_FINISHES, NEVER_RECOVERS, PACKETS, PROBE_LOST,
    RESTARTS, SKIPPED_TESTS, STALL_MS,
};
use squall_world::{End, Finding, Plan, node_id};

pub(crate) use self::application_errors::{
    SETTING_ADVICE, compare_errors, errors_to_json, write_violation_details, write_warning_details,
};
pub(crate) use self::errors::{error_rows as errors, project_dir};

/// Many servers take this long to declare a peer dead by default, in µs.
const TYPICAL_TIMEOUT_US: u64 = 10_000_000;

/// Returns whether a report shows a finding as the anomaly of a guarantee instead.
pub(crate) fn is_shown_as_anomaly(finding: &Finding, checked: &CheckedRun) -> bool {
    is_from_check(finding)
        || finding.code == PROBE_LOST
        || finding.code == APPLICATION_ERROR && checked.has_error_violation()
}

fn is_from_check(finding: &Finding) -> bool {
    [CHECK_FAILED, NEVER_FINISHES, NEVER_RECOVERS].contains(&finding.code)
}

/// Returns the rows about the requests that were left out, and the traffic between the nodes.
pub(crate) fn report_rows(plan: &Plan, checked: &CheckedRun) -> Vec<(&'static str, String)> {
    let functions = workloads::find(&plan.workload).map_or(&[][..], |workload| workload.functions);
    let omitted =
        functions.iter().map(|it| it.name).filter(|it| !plan.knobs.clients.uses_function(it));
    let (omitted, mut rows) = (omitted.collect::<Vec<_>>().join(", "), Vec::new());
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
    if !omitted.is_empty() {
        rows.push(("not tested", format!("{omitted}, which the client does not support")));
    }
    let names = &plan.knobs.servers.followers;
    if !names.is_empty() {
        rows.push(("followers", format!("{} refused requests from the start", names.join(", "))));
    }
    if let Some(count) = checked.goals.get(SKIPPED_TESTS) {
        rows.push(("skipped", pluralize(*count, "test")));
    }
    if let Some(count) = checked.goals.get(RESTARTS) {
        rows.push(("restarts", format!("{} that a policy covers", pluralize(*count, "exit"))));
    }
    if let Some(ms) = checked.goals.get(STALL_MS) {
        rows.push((
            "stall",
            format!("this computer paused the test for up to {} ms", format_thousands(*ms)),
        ));
    }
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

/// Returns notes on what the faults did and did not test.
pub(crate) fn fault_coverage_notes(
    plan: &Plan,
    checked: &CheckedRun,
    requested: &[&str],
) -> Vec<String> {
    let mut doubts = Vec::new();
    let is_due = |at_us: Option<u64>| at_us < Some(plan.phases.main_ms * 1_000);
    let planned = plan.events.iter().filter(|event| is_due(event.at_us));
    let mut kinds: BTreeMap<String, (u64, &str)> = BTreeMap::new();
    for event in planned.clone().filter(|_| checked.end == End::Done) {
        kinds.entry(fault_name(plan, event)).or_insert((0, explain_idle_fault(plan, event))).0 += 1;
    }
    for (name, (count, why)) in &kinds {
        let idle = count.saturating_sub(checked.faults.get(name).copied().unwrap_or(0));
        doubts.extend((idle > 0).then(|| format!("{idle} of {count} {name} did not count: {why}")));
    }
    // `power` is drawn as `kill`, so that name appears twice if both were requested.
    let mut missing = requested.to_vec();
    if let Some(at) = missing.iter().position(|it| *it == "kill")
        && (kinds.contains_key(POWER) || missing[at + 1..].contains(&"kill"))
    {
        missing[at] = POWER;
    }
    missing.retain(|name| !kinds.contains_key(*name));
    if !missing.is_empty() && checked.end == End::Done {
        doubts.push(format!(
            "never injected: {}. The random schedule ended first; raise --time-limit, or lower \
             --nemesis-interval",
            missing.join(", ")
        ));
    }
    let has_own_verdict = checked.findings.iter().any(|(it, _)| is_from_check(it));
    if checked.verdict == RunVerdict::Broken
        && checked.faults.contains_key(POWER)
        && !has_own_verdict
    {
        let text = "if the test holds with --nemesis kill, the server acknowledges writes before \
                    it syncs them";
        doubts.push(text.to_owned());
    }
    let acts = planned.filter_map(|event| {
        Some((event.to_action(&|name| node_id(&plan.nodes, name)).ok()?, event))
    });
    let silences =
        acts.filter(|(act, _)| matches!(act, FaultAction::Cut(_) | FaultAction::Pause(_)));
    let longest =
        silences.map(|(_, event)| event.for_us).max().filter(|us| *us < TYPICAL_TIMEOUT_US);
    if let Some(us) =
        longest.filter(|_| checked.verdict == RunVerdict::Held && plan.nodes.len() > 1)
    {
        let (seconds, tenths) = (us / 1_000_000, us / 100_000 % 10);
        doubts.push(format!(
            "the longest partition or pause took {seconds}.{tenths} s, so a server with a longer \
             timeout would not have failed over"
        ));
    }
    doubts
}
