//! Rejects a plan whose workload or knobs are invalid.

use squall_check::consistency::Model;
use squall_workload::servers;
use squall_workload::topology::TOPOLOGIES;
use squall_world::operations::check_name;
use squall_world::{EventPlan, Plan, Shape, Twins};

use super::asserts::Assertion;
use super::generate::OUTAGE_KINDS;
use super::manual::check_manual_requests;
use super::workloads::{self, Workload, descriptor, server_names};
use super::{RunError, nodes};
use squall_world::knobs::{Knobs, NameList};

/// Maximum number of clients. A larger value is almost certainly a mistake.
const CONCURRENCY_MAX: u64 = 1_000_000;
/// Maximum number of `lww-kv` replicas, each of which stores the whole map.
pub const LWW_REPLICAS_MAX: u64 = 1_000;

/// The name of a numeric workload option, the function that reads it, and its upper limit.
type OptionLimit = (&'static str, fn(&Knobs) -> Option<u64>, u64);

/// The limits of the numeric workload options.
pub const OPTION_LIMITS: &[OptionLimit] = &[
    ("key_count", |knobs| knobs.workload.key_count, 1_000_000),
    ("max_txn_length", |knobs| knobs.workload.max_txn_length, 100_000),
    ("pipeline", |knobs| knobs.clients.pipeline, 1_000),
    ("servers", |knobs| knobs.workload.servers, servers::COUNT_MAX),
    ("slow_servers", |knobs| knobs.workload.slow_servers, servers::COUNT_MAX),
    ("stall", |knobs| knobs.workload.stall, 3_600),
];

/// Validates a plan's workload and knobs, and returns the workload.
///
/// # Errors
/// If the workload is unknown or a knob is invalid.
pub fn check_plan(plan: &Plan) -> Result<&'static Workload, RunError> {
    let workload = workloads::find(&plan.workload).ok_or_else(|| {
        let hint = if plan.knobs.nodes.own_node { "; only its Rust test can run it" } else { "" };
        RunError::Plan(format!("unknown workload {:?} in the plan{hint}", plan.workload))
    })?;
    check_knobs(plan, workload)?;
    Ok(workload)
}

/// Fails on the first invalid knob, listing the accepted values.
fn check_knobs(plan: &Plan, workload: &Workload) -> Result<(), RunError> {
    let knobs = &plan.knobs;
    let wrong = |knob: &str, value: &str, known: &[&str]| {
        let known = known.join(", ");
        RunError::Plan(format!("the plan's knob {knob} is {value:?}, expected one of: {known}"))
    };
    if let Some(name) = &knobs.nodes.built_in
        && !nodes::for_workload(workload.name).any(|node| node.name == name)
    {
        let known: Vec<_> = nodes::for_workload(workload.name).map(|node| node.name).collect();
        return Err(wrong("impl", name, &known));
    }
    for name in knobs.clients.functions.iter().flat_map(NameList::names) {
        if !workload.functions.iter().any(|function| function.name == name) {
            let known: Vec<_> = workload.functions.iter().map(|f| f.name).collect();
            return Err(wrong("functions", name, &known));
        }
    }
    if let Some(name) = &knobs.workload.topology
        && !TOPOLOGIES.iter().any(|topology| topology.name == name)
    {
        let known: Vec<_> = TOPOLOGIES.iter().map(|topology| topology.name).collect();
        return Err(wrong("topology", name, &known));
    }
    if let Some(name) = knobs.nodes.bins.keys().find(|name| !plan.nodes.contains(name)) {
        let known: Vec<_> = plan.nodes.iter().map(String::as_str).collect();
        return Err(wrong("bins", name, &known));
    }
    if let Some(list) = &knobs.checks.consistency_models
        && let Some((name, known)) = find_unknown_model(workload, list)
    {
        return Err(wrong("consistency_models", name, &known));
    }
    if let Some(kind) = knobs.checks.outage.as_deref().filter(|kind| !OUTAGE_KINDS.contains(kind)) {
        return Err(wrong("outage", kind, OUTAGE_KINDS));
    }
    if knobs.servers.cluster.is_some() && !plan.nodes.iter().any(|node| plan.is_target(node)) {
        return Err(RunError::Plan("the plan's knob cluster has no node as a target".to_owned()));
    }
    if knobs.clients.pipeline.is_some() {
        check_pipelining(plan, knobs, workload).map_err(RunError::Node)?;
    }
    check_limits(plan, knobs)?;
    for operation in &knobs.workload.operations {
        check_name(&operation.name, &[])
            .map_err(|why| RunError::Plan(format!("invalid knob operations in the plan: {why}")))?;
    }
    for text in &knobs.checks.asserts {
        Assertion::parse(text)
            .and_then(|assertion| assertion.validate_for(workload))
            .map_err(|why| RunError::Plan(format!("invalid knob asserts in the plan: {why}")))?;
    }
    check_manual_requests(plan)
        .map_err(|why| RunError::Plan(format!("invalid knob asks in the plan: {why}")))?;
    plan.events.iter().try_for_each(|event| check_trigger(plan, knobs, event))
}

/// Checks the numbers, and that no node has the name of one of the workload's servers.
fn check_limits(plan: &Plan, knobs: &Knobs) -> Result<(), RunError> {
    for (name, value, max) in OPTION_LIMITS {
        if value(knobs).is_some_and(|number| number > *max) {
            return Err(RunError::Plan(format!("the plan's knob {name} must be at most {max}")));
        }
    }
    if knobs.clients.concurrency.is_some_and(|n| n == 0 || n > CONCURRENCY_MAX) {
        let text = format!("the plan's knob concurrency must be between 1 and {CONCURRENCY_MAX}");
        return Err(RunError::Plan(text));
    }
    if knobs.nodes.lww_replicas.is_some_and(|n| n == 0 || n > LWW_REPLICAS_MAX) {
        let text = format!("the plan's knob lww_replicas must be between 1 and {LWW_REPLICAS_MAX}");
        return Err(RunError::Plan(text));
    }
    if knobs.checks.availability_ppm.is_some_and(|ppm| ppm > 1_000_000) {
        let text = "the plan's knob availability_ppm must be between 0 and 1000000".to_owned();
        return Err(RunError::Plan(text));
    }
    if knobs.nodes.byzantine.saturating_mul(2) >= plan.nodes.len().max(1) as u64 {
        let text = "the plan's knob byzantine leaves no honest node".to_owned();
        return Err(RunError::Plan(text));
    }
    let size = Twins::from_plan(plan).identity_count() as u64;
    if knobs.clients.matching_replies.is_some_and(|count| count == 0 || count > size) {
        let text = format!("the number of matching replies must be between 1 and {size}");
        return Err(RunError::Node(text));
    }
    match server_names(plan).iter().find(|name| plan.nodes.contains(name)) {
        Some(name) => Err(RunError::Node(format!(
            "a node cannot be called {name}: that is one of this workload's servers"
        ))),
        None => Ok(()),
    }
}

/// Returns the first name in `list` that is not a consistency model of the workload, with the valid
/// names.
fn find_unknown_model<'l>(
    workload: &Workload,
    list: &'l str,
) -> Option<(&'l str, Vec<&'static str>)> {
    if let Some(keys) = descriptor(workload.name).filter(|it| !it.levels.is_empty()) {
        let known = keys.levels.iter().map(|level| level.name);
        return keys.level(list).is_none().then(|| (list, known.collect()));
    }
    let name = list.split(',').find(|name| Model::from_name(name).is_none())?;
    Some((name, Model::all().map(Model::friendly).collect()))
}

/// Rejects triggers on the writes, syncs or notes of an external program, which squall cannot
/// observe.
fn check_trigger(plan: &Plan, knobs: &Knobs, event: &EventPlan) -> Result<(), RunError> {
    let Some(when) = &event.when else { return Ok(()) };
    if event.fault().waits_for_write() {
        return Ok(());
    }
    let is_inside = when.note.is_some() || when.write.is_some();
    let named = [&when.node, &when.sync_start, &when.sync_end].into_iter().flatten().next();
    let are_all_programs = || plan.nodes.iter().all(|node| knobs.is_program(node));
    let targets_program = match named {
        Some(node) => knobs.is_program(node),
        None => is_inside && are_all_programs(),
    };
    if !targets_program {
        return Ok(());
    }
    let (id, who) = (event.id, named.map_or("every node", String::as_str));
    Err(RunError::Plan(format!(
        "event {id} of the plan: {who} is an external program, so only the triggers \"sent\" and \
         \"received\" are supported"
    )))
}

/// Checks that a plan's network delivers in order, as pipelining requires.
fn check_pipelining(plan: &Plan, knobs: &Knobs, workload: &Workload) -> Result<(), String> {
    let reordering = plan.faults().find(|fault| fault.breaks_message_order());
    // Real servers have real TCP connections.
    let reordering = reordering.filter(|_| !plan.has_servers());
    let conflict = if !workload.options.contains(&"pipeline") {
        format!("the workload {}", workload.name)
    } else if let Some(fault) = reordering {
        format!("the fault {}", fault.name)
    } else if plan.network.dist != Shape::Constant {
        format!("--latency-dist {}", plan.network.dist.name())
    } else if knobs.clients.retries > 0 {
        "--retries".to_owned()
    } else {
        return Ok(());
    };
    Err(format!("--pipeline needs ordered connections, and cannot be used with {conflict}"))
}
