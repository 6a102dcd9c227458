//! `disk` and related faults, which make the disks of built-in nodes slow, failing, full or
//! corrupt.
//!
//! `disk` draws only failures that a correct node survives even if they hit all machines at once.
//! The other faults corrupt durable data on a minority of nodes; an affected node must detect this,
//! and may only halt. The disk recovers when the fault ends, and a node that halted because of it
//! is then restarted. The effect of a power loss on a disk is part of `kill`.

use serde_json::{Value, json};
use squall_collections::sort;
use squall_disk::DiskFault;
use squall_node::Random;

use super::{
    ActorLookup, DiskFailureMode, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers,
    draw_node_subset, resolve_actors, shuffled,
};

pub(super) const DISK: Fault = Fault {
    kind: FaultKind::Disk,
    name: "disk",
    help: "makes disks slow, stalled, failing or full, or makes them return short reads",
    family: Family::Disk,
    hunted_on: HuntedOn::BuiltInNodes,
    on_servers: OnServers::Unsupported,
    properties: &[],
    keys: &["kind", "nodes", "by_us", "bytes"],
    draw: draw_params,
    load: parse_action,
    ..DISK_LATENT
};

pub(super) const DISK_LATENT: Fault = Fault {
    kind: FaultKind::DiskLatent,
    name: "disk-latent",
    help: "makes a disk sector unreadable on a minority of nodes",
    family: Family::Disk,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Unsupported,
    properties: &[],
    load: |parameters, of| parse_disk_fault(parameters, of, DiskFault::Unreadable),
    ops: ("start-disk", "stop-disk"),
    ended: "disks-healed",
    begins_at_once: false,
    keys: &["kind", "nodes"],
    draw: |random, nodes| {
        let mut some = shuffled(random, nodes);
        some.truncate((nodes.len().saturating_sub(1) / 2).max(1));
        sort::ascending(&mut some);
        json!({ "kind": "minority", "nodes": some })
    },
    describe: |parameters| parameters["kind"].as_str().unwrap_or("disk").to_owned(),
};

pub(super) const DISK_ROT: Fault = Fault {
    kind: FaultKind::DiskRot,
    name: "disk-rot",
    help: "flips a bit on the disks of a minority of nodes",
    family: Family::Disk,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Unsupported,
    properties: &[],
    load: |parameters, of| parse_disk_fault(parameters, of, DiskFault::Rotten),
    ..DISK_LATENT
};

pub(super) const DISK_MISDIRECT: Fault = Fault {
    kind: FaultKind::DiskMisdirect,
    name: "disk-misdirect",
    help: "sends a write to the wrong sector on a minority of nodes",
    family: Family::Disk,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Unsupported,
    properties: &[],
    load: |parameters, of| parse_disk_fault(parameters, of, DiskFault::Misdirected),
    ..DISK_LATENT
};

pub(super) const DISK_META: Fault = Fault {
    kind: FaultKind::DiskMeta,
    name: "disk-meta",
    help: "erases the first sector of a file on a minority of nodes",
    family: Family::Disk,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Unsupported,
    properties: &[],
    load: |parameters, of| parse_disk_fault(parameters, of, DiskFault::Headless),
    ..DISK_LATENT
};

/// Maximum free space left on a disk that is made full.
const FREE_BYTES_MAX: u64 = 20_000;

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let (_, targets) = draw_node_subset(random, nodes);
    let kinds = ["slow", "stall", "failing-sync", "failing-write", "failing-read", "full", "short"];
    let kind = random.pick(&kinds).copied().unwrap_or("slow");
    let mut parameters = json!({ "kind": kind, "nodes": targets });
    match kind {
        "slow" => parameters["by_us"] = json!([5_000, 205_000]),
        "full" => parameters["bytes"] = json!(random.below(FREE_BYTES_MAX)),
        _ => {}
    }
    parameters
}

fn parse_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let nodes = resolve_actors(&parameters["nodes"], of)?;
    let failure = match parameters["kind"].as_str() {
        Some("slow") => {
            let by = super::parse_range_ns(&parameters["by_us"])
                .map_err(|why| format!("\"by_us\" {why}"))?;
            DiskFailureMode::Slow(by)
        }
        Some("stall") => DiskFailureMode::Stall,
        Some("failing-sync") => DiskFailureMode::Harm(DiskFault::FailingSyncs),
        Some("failing-write") => DiskFailureMode::Harm(DiskFault::FailingWrites),
        Some("failing-read") => DiskFailureMode::Harm(DiskFault::FailingReads),
        Some("short") => DiskFailureMode::Harm(DiskFault::ShortReads),
        Some("full") => {
            let left = parameters["bytes"].as_u64();
            let left =
                left.ok_or("a \"full\" disk needs \"bytes\", the free space that remains")?;
            DiskFailureMode::Harm(DiskFault::Full(left))
        }
        _ => {
            let kind = &parameters["kind"];
            return Err(format!(
                "the kind of a disk fault must be slow, stall, failing-sync, failing-write, \
                 failing-read, short or full, not {kind}"
            ));
        }
    };
    Ok(FaultAction::Disk { nodes, failure })
}

fn parse_disk_fault(
    parameters: &Value,
    of: ActorLookup<'_>,
    fault: DiskFault,
) -> Result<FaultAction, String> {
    let nodes = resolve_actors(&parameters["nodes"], of)?;
    Ok(FaultAction::Disk { nodes, failure: DiskFailureMode::Harm(fault) })
}
