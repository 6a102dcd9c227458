//! The faults that only real servers have. The World stops and restarts the nodes; the
//! [`RealNetwork`](crate::real::RealNetwork) does the rest.

use serde_json::Value;

use super::torn_write::TORN_WRITE;
use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers, Property,
    load_external, resolve_actors,
};
use crate::real::STALL_POINTS;

pub(super) const BIT_FLIP: Fault = Fault {
    kind: FaultKind::BitFlip,
    name: "bit-flip",
    help: "restarts a node with one bit of its data inverted",
    family: Family::Corruption,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget],
    keys: &["kind", "nodes"],
    load: |parameters, of| {
        Ok(FaultAction::Down { nodes: resolve_actors(&parameters["nodes"], of)?, power: false })
    },
    describe: |_| "corrupt-file".to_owned(),
    ..TORN_WRITE
};

pub(super) const TRUNCATE: Fault = Fault {
    kind: FaultKind::Truncate,
    name: "truncate",
    help: "restarts a node with a data file cut short",
    family: Family::Corruption,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget],
    ..BIT_FLIP
};

pub(super) const COMMAND: Fault = Fault {
    kind: FaultKind::Command,
    name: "command",
    help: "runs a command from the cluster file",
    family: Family::Command,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[],
    ops: ("start-command", "stop-command"),
    ended: "command-ended",
    keys: &["kind", "nodes", "name", "restart", "remove"],
    load: parse_command_action,
    describe: |parameters| parameters["name"].as_str().unwrap_or("command").to_owned(),
    ..BIT_FLIP
};

pub(super) const LOSE_RESPONSE: Fault = Fault {
    kind: FaultKind::LoseResponse,
    name: "lose-response",
    help: "discards responses that servers have sent to their clients",
    family: Family::LostResponse,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[],
    ops: ("start-lose-response", "stop-lose-response"),
    ended: "network-healed",
    load: load_external,
    describe: |_| "lose-response".to_owned(),
    ..BIT_FLIP
};

pub(super) const RESET: Fault = Fault {
    kind: FaultKind::Reset,
    name: "reset",
    help: "resets the connections between a simulated server and the others",
    family: Family::Reset,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget, Property::NeedsVirtualTime],
    ops: ("start-reset", "stop-reset"),
    describe: |_| "reset".to_owned(),
    ..LOSE_RESPONSE
};

pub(super) const STALL: Fault = Fault {
    kind: FaultKind::Stall,
    name: "stall",
    help: "stalls one thread or process of a simulated server, while the others run",
    family: Family::Stall,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget, Property::NeedsVirtualTime],
    ops: ("start-stall", "stop-stall"),
    ended: "stall-ended",
    keys: &["kind", "nodes", "point", "site", "after", "process", "call", "request"],
    load: |parameters, of| match (&parameters["point"], &parameters["after"]) {
        (point, _) if !point.is_null() && STALL_POINTS.iter().all(|known| point != known) => {
            Err(format!("\"point\" must be one of {}, not {point}", STALL_POINTS.join(", ")))
        }
        (_, after) if !after.is_null() && !after.is_u64() => {
            Err(format!("\"after\" must be a number of points, not {after}"))
        }
        _ if !parameters["site"].is_null()
            && parameters["site"]
                .as_str()
                .is_none_or(|it| u32::from_str_radix(it, 16).is_err()) =>
        {
            Err(format!(
                "\"site\" must be a string of eight hex digits, not {}",
                parameters["site"]
            ))
        }
        _ if !parameters["call"].is_null() && !parameters["call"].is_string() => Err(format!(
            "\"call\" must be a string such as \"GET stock\", not {}",
            parameters["call"]
        )),
        _ => load_external(parameters, of),
    },
    describe: |_| "stall".to_owned(),
    ..LOSE_RESPONSE
};

pub(super) const STALL_SYNC: Fault = Fault {
    kind: FaultKind::StallSync,
    name: "stall-sync",
    help: "keeps the syncs of a simulated server from completing",
    family: Family::Stall,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget, Property::NeedsVirtualTime, Property::NeedsDataDirectory],
    keys: &["kind", "nodes"],
    describe: |_| "stall-sync".to_owned(),
    ..STALL
};

pub(super) const DISK_ERROR: Fault = Fault {
    kind: FaultKind::DiskError,
    name: "disk-error",
    help: "fails some writes and syncs of a simulated server with EIO, and then reboots it",
    family: Family::DiskFailure,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[
        Property::HasOneTarget,
        Property::NeedsVirtualTime,
        Property::NeedsPowerLoss,
        Property::NeedsDataDirectory,
    ],
    describe: |_| "disk-error".to_owned(),
    ..BIT_FLIP
};

pub(super) const DISK_FULL: Fault = Fault {
    kind: FaultKind::DiskFull,
    name: "disk-full",
    help: "fills the disk of a simulated server, and then restarts it with free space",
    family: Family::DiskFailure,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget, Property::NeedsVirtualTime, Property::NeedsDataDirectory],
    describe: |_| "disk-full".to_owned(),
    ..BIT_FLIP
};

pub(super) const REDEPLOY: Fault = Fault {
    kind: FaultKind::Redeploy,
    name: "redeploy",
    help: "stops a Compose service gracefully, and starts it in a new container",
    family: Family::Crash,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Nodes,
    properties: &[Property::HasOneTarget, Property::ReplacesContainer],
    describe: |_| "redeploy".to_owned(),
    ..BIT_FLIP
};

fn parse_command_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let nodes = resolve_actors(&parameters["nodes"], of)?;
    match (parameters["name"].is_string(), parameters["restart"] == true) {
        (false, _) => {
            Err("a command needs the \"name\" that it has in the cluster file".to_owned())
        }
        (true, true) => Ok(FaultAction::Down { nodes, power: false }),
        (true, false) => load_external(parameters, of),
    }
}
