//! The parts of a report that concern real servers.

use squall_servers::{Backend, ClusterKnob};
use squall_terminal::out::format_thousands;
use squall_workbench::{CheckedRun, POWER, RunVerdict, workloads};
use squall_world::faults::FaultAction;
use squall_world::real::{AFFECTED, FOLLOWERS_KNOB, PACKETS, STALL_MS};
use squall_world::{End, Plan, node_id};

pub(crate) use super::errors::error_rows as errors;

/// Many servers take this long to declare a peer dead by default, in µs.
const TYPICAL_TIMEOUT_US: u64 = 10_000_000;

/// Describes the servers and their back end, for the first line of a report.
pub(crate) fn describe_servers(knob: &ClusterKnob) -> String {
    let file = knob.file.file_name().unwrap_or_default().to_string_lossy();
    let network = match knob.network {
        Backend::Namespaces => "in namespaces",
        Backend::Compose => "in Compose containers",
        Backend::Proxies => "behind proxies",
    };
    format!("{file} {network}")
}

/// Returns the rows about the requests that were left out, and the traffic between the nodes.
pub(crate) fn report_rows(plan: &Plan, checked: &CheckedRun) -> Vec<(&'static str, String)> {
    let functions = workloads::find(&plan.workload).map_or(&[][..], |workload| workload.functions);
    let omitted =
        functions.iter().map(|it| it.name).filter(|it| !plan.is_forwarded("functions", it));
    let (omitted, mut rows) = (omitted.collect::<Vec<_>>().join(", "), Vec::new());
    if !omitted.is_empty() {
        rows.push(("not tested", format!("{omitted}, which the client does not support")));
    }
    if let Some(followers) = plan.knobs.get(FOLLOWERS_KNOB).and_then(serde_json::Value::as_array) {
        let names: Vec<_> = followers.iter().filter_map(serde_json::Value::as_str).collect();
        rows.push(("followers", format!("{} refused requests from the start", names.join(", "))));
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
pub(crate) fn fault_coverage_notes(plan: &Plan, checked: &CheckedRun) -> Vec<String> {
    let mut doubts = Vec::new();
    let is_due = |at_us: Option<u64>| at_us < Some(plan.phases.main_ms * 1_000);
    let planned = plan.events.iter().filter(|event| is_due(event.at_us));
    let idle = (planned.clone().count() as u64).saturating_sub(checked.faults.values().sum());
    if idle > 0 && checked.end == End::Done {
        doubts.push(format!("{idle} more affected nothing, and did not count"));
    }
    if checked.word == RunVerdict::Broken && checked.faults.contains_key(POWER) {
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
    if let Some(us) = longest.filter(|_| checked.word == RunVerdict::Held && plan.nodes.len() > 1) {
        let (seconds, tenths) = (us / 1_000_000, us / 100_000 % 10);
        doubts.push(format!(
            "the longest partition or pause took {seconds}.{tenths} s, so a server with a longer \
             timeout would not have failed over"
        ));
    }
    doubts
}
