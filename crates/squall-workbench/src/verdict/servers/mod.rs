//! The additional checks for real servers, without which a run could be `held` by mistake.

mod application_errors;
mod drivers;
mod fixed_requests;
mod own_check;

use std::collections::BTreeMap;

use squall_check::{Anomaly, Class, Outcome, Reason, ReasonCode, Verdict};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{Kind, Operation, Value};
use squall_world::faults::Family;
use squall_world::knobs::Knobs;
use squall_world::operations::OPERATIONS;
use squall_world::real::{
    BYPASS, FINAL_WRITES, FOLLOWER_DOWN, PROBE_LOST, PROBE_UNREAD, READ_BACKS, REFUSES_WRITES,
    STALL_MS, UNLISTED_STATUS,
};
use squall_world::{EventPlan, Plan};

pub(crate) use self::application_errors::SERVER_ERROR;
pub(crate) use self::fixed_requests::{LISTED_OPERATIONS_SUCCEED, without_omitted_operations};
use crate::plan::workloads::{Machine, Workload};
use crate::run::clients::is_read_only;
use crate::run::errors;
use crate::verdict::fault_spans::{POWER, fault_name};
use crate::verdict::run_record::RunRecord;

const ALL_NODES_SERVE: &str = "every node serves its clients after the last fault";
const INTACT_NODES_SERVE: &str = "every node that was not corrupted or removed serves its clients";
const ACCEPTS_WRITES: &str = "the cluster accepts writes after the last fault";
const KEEPS_PROBES: &str = "writes from before and after the faults can be read back";
const HISTORY_COMPLETE: &str = "the history contains every request";
const NO_BYPASS: &str = "all traffic between nodes is subject to faults";

/// The reason why a power loss does not count.
const NOTHING_WRITTEN: &str = "its nodes wrote nothing to {dir}";

static LOST_PROBE: Class = Class::new(
    "lost-probe",
    5,
    "squall writes extra keys outside the history, and no node returns these.",
    "look for a shard that has lost its data, or that discards writes",
);

/// The anomalies that may mean only that something did not happen in time.
const TIMEOUT_ANOMALIES: &[&str] = &[
    "no-answer",
    "no-progress",
    "mostly-refused",
    "not-answered",
    "unavailable",
    "no-leader",
    "not-shown",
    "ghost",
    "not-converged",
    "diverged",
    "unseen",
    // A server may respond with 5xx when a timeout of its own expires.
    "server-error",
];

/// Returns the only outcome of a run with `--keep-ports`, or `None` for any other run. The effects
/// of other programs' requests would look like violations.
pub(crate) fn unchecked_outcome(knobs: &Knobs) -> Option<(&'static str, Outcome)> {
    let text = "other programs can send requests, which are not recorded".to_owned();
    let is_open = knobs.servers.cluster.as_ref()?.keep_ports;
    is_open.then(|| (HISTORY_COMPLETE, outcome_from_reason(Some((text, "run squall test")))))
}

/// Returns whether drivers send all requests, so that the history has none.
pub(crate) fn has_only_drivers(plan: &Plan, knobs: &Knobs) -> bool {
    plan.has_servers() && plan.workload == OPERATIONS && knobs.workload.operations.is_empty()
}

/// Returns whether an error is a regular result of the function `f`, and so counts as served. A
/// real server may decline any request, as a shop does that has sold out.
#[must_use]
pub fn is_regular_result(plan: &Plan, machine: &dyn Machine, (f, error): (&str, &str)) -> bool {
    machine.is_result(f, error) || error == "precondition-failed" && plan.has_servers()
}

fn outcome_from_reason(reason: Option<(String, &str)>) -> Outcome {
    let verdict = if reason.is_some() { Verdict::Unknown } else { Verdict::Held };
    let reason = reason.map(|(text, how)| Reason {
        code: ReasonCode::Undecided,
        text,
        how_to_decide: how.to_owned(),
        numbers: Vec::new(),
    });
    Outcome { verdict, result: Value::Nil, anomalies: Vec::new(), reason, problems: Vec::new() }
}

/// Returns the outcomes of the checks. A node that never came back or a key that was never read may
/// hide lost data, and traffic that bypassed the faults was not tested.
pub(crate) fn check_guarantees(
    (plan, knobs): (&Plan, &Knobs),
    workload: &Workload,
    run: &RunRecord,
) -> Vec<(&'static str, Outcome)> {
    let found = |code| run.findings.iter().find(|it| it.0.code == code).map(|it| it.0.what.clone());
    let errors = application_errors::guarantee(plan, knobs, run);
    let mut promises = Vec::from_iter(own_check::guarantee(knobs, run, errors.is_some()));
    promises.extend(drivers::guarantee(run));
    promises.extend(errors);
    if run.history.is_complete() {
        let how = "find the cause in node-logs, or allow more time with --recovery";
        let reason =
            describe_failed_final_reads(plan, workload, run).or_else(|| found(FOLLOWER_DOWN));
        let is_complete = !plan.nodes.iter().any(|node| plan.may_lose_node(node));
        let name = if is_complete { ALL_NODES_SERVE } else { INTACT_NODES_SERVE };
        promises.push((name, outcome_from_reason(reason.map(|text| (text, how)))));
    }
    if run.goals.contains_key(FINAL_WRITES) {
        let how = "find the cause in node-logs, or allow more time with --init-timeout";
        promises.push((
            ACCEPTS_WRITES,
            outcome_from_reason(found(REFUSES_WRITES).map(|text| (text, how))),
        ));
    }
    if run.goals.contains_key(READ_BACKS) && run.history.is_complete() {
        let how = "find the cause in node-logs, or allow more time with --init-timeout";
        let lost = run.findings.iter().find(|(finding, _)| finding.code == PROBE_LOST);
        let lost = lost.map(|(it, _)| {
            format!("{}; {} finds nothing on {}", it.what, it.raw.trim_end(), it.node)
        });
        let outcome = match lost {
            Some(title) => Outcome::from_anomaly(
                Some(Anomaly::new(&LOST_PROBE, title, Vec::new()).about_end_state()),
                1,
            ),
            None => outcome_from_reason(found(PROBE_UNREAD).map(|text| (text, how))),
        };
        promises.push((KEEPS_PROBES, outcome));
    }
    if let Some(bypass) = found(BYPASS) {
        let how = "make the nodes use only the addresses from placeholders";
        promises.push((NO_BYPASS, outcome_from_reason(Some((bypass, how)))));
    }
    promises
}

/// Describes the nodes that served no final request, or else a final read that never succeeded.
fn describe_failed_final_reads(
    plan: &Plan,
    workload: &Workload,
    run: &RunRecord,
) -> Option<String> {
    let (machine, operations) = ((workload.machine)(plan), run.history.operations());
    let is_served = |op: &&Operation<'_>| {
        let is_result = |(_, name, _)| {
            is_regular_result(plan, &*machine, (op.f(), name))
                && !machine.is_read_only(op.f(), &op.invocation.value.to_json())
        };
        op.outcome() == Kind::Ok
            || op.error().and_then(errors::parse_history_error).is_some_and(is_result)
    };
    let is_real = |op: &&Operation<'_>| op.is_final() && machine.assumed_response(op.f()).is_none();
    let (served, failed): (Vec<&Operation<'_>>, Vec<_>) =
        operations.list.iter().filter(is_real).partition(is_served);
    let node = |op: &Operation<'_>| op.invocation.node.as_deref().unwrap_or_default().to_owned();
    let error = |op: &Operation<'_>| match op.error().and_then(errors::parse_history_error) {
        Some((.., text)) => format!("; the last error was: {text}"),
        None => String::new(),
    };
    let serving: SortedSet<_> = served.iter().map(|op| node(op)).collect();
    let is_silent = |name: &&String| {
        // A file's own operations need not include a read for every node.
        plan.is_target(name)
            && (plan.workload != OPERATIONS || failed.iter().any(|op| node(op) == **name))
            && !serving.contains(*name)
            && (serving.is_empty() || !plan.may_refuse_requests(name))
    };
    let silent: Vec<_> = plan.nodes.iter().filter(is_silent).cloned().collect();
    if !silent.is_empty() {
        let last = failed.iter().rfind(|op| silent.contains(&node(op))).map(|op| error(op));
        let (silent, last) = (silent.join(", "), last.unwrap_or_default());
        return Some(format!("no final request succeeded on {silent}{last}"));
    }
    // Another node may serve the requests of one that is allowed to refuse them.
    let mut readers: SortedMap<_, SortedSet<_>> = SortedMap::new();
    for op in served {
        readers.entry((op.f(), &op.invocation.value)).or_default().insert(node(op));
    }
    failed.iter().rev().find_map(|op| {
        let (f, value, node) = (op.f(), op.invocation.value.to_json(), node(op));
        let nodes = readers.get(&(f, &op.invocation.value));
        let is_read_later =
            nodes.is_some_and(|it| it.contains(&node) || plan.may_refuse_requests(&node));
        (!is_read_later && is_read_only(workload, &*machine, (f, &value))).then(|| {
            let request = squall_history::shorten(format!("{f} {value}"), 60);
            format!("{node} never served the final request {request}{}", error(op))
        })
    })
}

/// Returns `not exercised` if no fault of some kind had the effect that it exists to test.
pub(crate) fn check_faults_exercised(
    plan: &Plan,
    counts: &BTreeMap<String, u64>,
) -> Option<Outcome> {
    let is_due = |event: &&EventPlan| event.at_us < Some(plan.phases.main_ms.saturating_mul(1_000));
    let events = plan.events.iter().filter(|_| plan.has_servers()).filter(is_due);
    let named = events.map(|event| (fault_name(plan, event), event));
    let mut idle = named.filter(|(name, _)| !counts.contains_key(name));
    let (text, how) = idle.find_map(|(name, event)| {
        let (why, how) = diagnose_idle_fault(plan, event)?;
        Some((format!("{name} tested nothing: {why}"), how))
    })?;
    Some(Outcome { verdict: Verdict::NotExercised, ..outcome_from_reason(Some((text, how))) })
}

/// Returns why a fault on real servers did not count, given that it did not.
#[must_use]
pub fn explain_idle_fault(plan: &Plan, event: &EventPlan) -> &'static str {
    match (diagnose_idle_fault(plan, event), event.fault().family) {
        (Some((why, _)), _) => why,
        (None, Family::LostResponse) => "it discarded no response",
        (None, Family::Stall) => "no thread reached such a point",
        (None, Family::DiskFailure) => "no call on a file failed",
        (None, Family::Reset) => "it found no connection",
        _ if fault_name(plan, event) == POWER => NOTHING_WRITTEN,
        (None, Family::Crash | Family::Pause) => "it affected no node",
        (None, _) => "it affected no packet",
    }
}

/// Returns why a fault had no effect and how to change that, if its kind must have one.
fn diagnose_idle_fault(plan: &Plan, event: &EventPlan) -> Option<(&'static str, &'static str)> {
    let (fault, store) = (event.fault(), "make the servers keep their data in {dir}");
    Some(match fault.family {
        Family::Command if plan.targets_leader(event) => (
            "its command failed, or there was no leader",
            "read node-logs/commands.log, and check the leader setting",
        ),
        _ if plan.targets_leader(event) => {
            ("it did not affect a leader", "check the leader setting, or run longer")
        }
        _ if fault.needs_file_hooks() => return None,
        _ if fault_name(plan, event) == POWER => (NOTHING_WRITTEN, store),
        _ if fault.tears_writes() => ("the servers did not write to {dir} at the time", store),
        Family::Corruption => ("there was no data in {dir}", store),
        Family::Command => ("its command failed or timed out", "read node-logs/commands.log"),
        Family::ClockSkew => (
            "the servers did not read the wall clock through the C library",
            "leave out this fault; libfaketime cannot affect Go or static programs",
        ),
        _ => return None,
    })
}

/// Turns a lack of successes into `unknown` if it may be due to statuses that the mapping lacks.
pub(crate) fn downgrade_unlisted_refusals(
    run: &RunRecord,
    promises: &mut [(&'static str, Outcome)],
) {
    let Some((finding, _)) = run.findings.iter().find(|(it, _)| it.code == UNLISTED_STATUS) else {
        return;
    };
    for (_, outcome) in promises {
        if let [anomaly] = &outcome.anomalies[..]
            && anomaly.class.name == "mostly-refused"
        {
            *outcome = outcome_from_reason(Some((anomaly.title.clone(), &finding.help)));
        }
    }
}

/// Turns violations that consist only of timeouts into `unknown` if this computer stalled, or if a
/// server crashed, which is then the verdict.
pub(crate) fn downgrade_timeout_violations(
    plan: &Plan,
    run: &RunRecord,
    promises: &mut [(&'static str, Outcome)],
) {
    let (cause, how) = match (run.goals.get(STALL_MS), run.exits.first()) {
        _ if !plan.has_servers() => return,
        (_, Some((node, _))) => (format!("{node} had exited"), "fix the cause of that first"),
        (Some(ms), None) => (
            format!("this computer stalled for {ms} ms"),
            "repeat the test when the computer is less busy",
        ),
        (None, None) => return,
    };
    for (_, broken) in promises.iter_mut().filter(|(_, it)| it.verdict == Verdict::Broken) {
        let mut anomalies = broken.anomalies.iter().filter(|it| !it.is_allowed);
        if let Some(first) = anomalies.clone().next()
            && anomalies.all(|it| TIMEOUT_ANOMALIES.contains(&it.class.name))
        {
            *broken = outcome_from_reason(Some((format!("{}, but {cause}", first.title), how)));
        }
    }
}
