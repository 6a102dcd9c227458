//! The faults that only real servers have. The World stops and restarts the nodes; the
//! [`RealNetwork`](crate::real::RealNetwork) does the rest.

use serde_json::Value;

use super::torn_write::TORN_WRITE;
use super::{ActorLookup, Fault, FaultAction, load_no_action, resolve_actors};
use crate::real::{
    BIT_FLIP_FAULT, COMMAND_FAULT, DISK_ERROR_FAULT, DISK_FULL_FAULT, LOSE_RESPONSE_FAULT,
    REDEPLOY_FAULT, RESET_FAULT, STALL_FAULT, STALL_POINTS, STALL_SYNC_FAULT, TRUNCATE_FAULT,
};

pub(super) const BIT_FLIP: Fault = Fault {
    name: BIT_FLIP_FAULT,
    help: "restarts a node with one bit of its data inverted",
    ..CORRUPTION_DEFAULTS
};

pub(super) const TRUNCATE: Fault = Fault {
    name: TRUNCATE_FAULT,
    help: "restarts a node with a data file cut short",
    ..CORRUPTION_DEFAULTS
};

pub(super) const COMMAND: Fault = Fault {
    name: COMMAND_FAULT,
    help: "runs a command from the cluster file",
    ops: ("start-command", "stop-command"),
    ended: "command-ended",
    words: &["kind", "nodes", "name", "restart", "remove"],
    load: parse_command_action,
    kind: |words| words["name"].as_str().unwrap_or(COMMAND_FAULT).to_owned(),
    ..CORRUPTION_DEFAULTS
};

pub(super) const LOSE_RESPONSE: Fault = Fault {
    name: LOSE_RESPONSE_FAULT,
    help: "discards responses that servers have sent to their clients",
    ops: ("start-lose-response", "stop-lose-response"),
    ended: "network-healed",
    load: load_no_action,
    kind: |_| LOSE_RESPONSE_FAULT.to_owned(),
    ..CORRUPTION_DEFAULTS
};

pub(super) const RESET: Fault = Fault {
    name: RESET_FAULT,
    help: "resets the connections between a simulated server and the others",
    ops: ("start-reset", "stop-reset"),
    kind: |_| RESET_FAULT.to_owned(),
    ..LOSE_RESPONSE
};

pub(super) const STALL: Fault = Fault {
    name: STALL_FAULT,
    help: "stalls one thread or process of a simulated server, while the others run",
    ops: ("start-stall", "stop-stall"),
    ended: "stall-ended",
    words: &["kind", "nodes", "point", "site", "after", "process", "call", "request"],
    load: |words, of| match (&words["point"], &words["after"]) {
        (point, _) if !point.is_null() && STALL_POINTS.iter().all(|known| point != known) => {
            Err(format!("\"point\" must be one of {}, not {point}", STALL_POINTS.join(", ")))
        }
        (_, after) if !after.is_null() && !after.is_u64() => {
            Err(format!("\"after\" must be a number of points, not {after}"))
        }
        _ if !words["site"].is_null()
            && words["site"].as_str().is_none_or(|it| u32::from_str_radix(it, 16).is_err()) =>
        {
            Err(format!("\"site\" must be a string of eight hex digits, not {}", words["site"]))
        }
        _ if !words["call"].is_null() && !words["call"].is_string() => {
            Err(format!("\"call\" must be a string such as \"GET stock\", not {}", words["call"]))
        }
        _ => load_no_action(words, of),
    },
    kind: |_| STALL_FAULT.to_owned(),
    ..LOSE_RESPONSE
};

pub(super) const STALL_SYNC: Fault = Fault {
    name: STALL_SYNC_FAULT,
    help: "keeps the syncs of a simulated server from completing",
    words: &["kind", "nodes"],
    kind: |_| STALL_SYNC_FAULT.to_owned(),
    ..STALL
};

pub(super) const DISK_ERROR: Fault = Fault {
    name: DISK_ERROR_FAULT,
    help: "fails some writes and syncs of a simulated server with EIO, and then reboots it",
    kind: |_| DISK_ERROR_FAULT.to_owned(),
    ..CORRUPTION_DEFAULTS
};

pub(super) const DISK_FULL: Fault = Fault {
    name: DISK_FULL_FAULT,
    help: "fills the disk of a simulated server, and then restarts it with free space",
    kind: |_| DISK_FULL_FAULT.to_owned(),
    ..CORRUPTION_DEFAULTS
};

pub(super) const REDEPLOY: Fault = Fault {
    name: REDEPLOY_FAULT,
    help: "stops a Compose service gracefully, and starts it in a new container",
    kind: |_| REDEPLOY_FAULT.to_owned(),
    ..CORRUPTION_DEFAULTS
};

const CORRUPTION_DEFAULTS: Fault = Fault {
    words: &["kind", "nodes"],
    load: |words, of| {
        Ok(FaultAction::Down { nodes: resolve_actors(&words["nodes"], of)?, power: false })
    },
    kind: |_| "corrupt-file".to_owned(),
    ..TORN_WRITE
};

fn parse_command_action(words: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let nodes = resolve_actors(&words["nodes"], of)?;
    match (words["name"].is_string(), words["restart"] == true) {
        (false, _) => {
            Err("a command needs the \"name\" that it has in the cluster file".to_owned())
        }
        (true, true) => Ok(FaultAction::Down { nodes, power: false }),
        (true, false) => load_no_action(words, of),
    }
}
