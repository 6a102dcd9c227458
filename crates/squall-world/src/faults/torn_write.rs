//! `torn-write` and `kill-between-writes`: kills that wait until a node writes to its disk.
//!
//! A built-in node is killed at its next write. A program completes the step, and its host then
//! reverts its files and its messages to an earlier point (`host/process/step_watcher.rs`).

use serde_json::{Value, json};
use squall_node::Random;

use super::kill::KILL;
use super::{Family, Fault, FaultKind, HuntedOn, OnServers, Property, shuffled};
use crate::host::interruption::Sent;

/// The values of `after` and `sent` that a kill between writes is drawn from. Replacing a file
/// atomically takes three operations, and a step may do that twice. A harmless message, such as a
/// leader's broadcast, would hide the step's other crash points if every kill had `sent`.
const CRASH_POINTS: [(u64, Option<&str>); 10] = [
    (1, None),
    (1, Some("first")),
    (2, None),
    (2, Some("last")),
    (3, Some("first")),
    (3, Some("last")),
    (4, None),
    (4, Some("first")),
    (5, Some("last")),
    (6, Some("first")),
];

pub(super) const TORN_WRITE: Fault = Fault {
    kind: FaultKind::TornWrite,
    name: "torn-write",
    help: "kills a node in the middle of a write to its disk, and restarts it",
    family: Family::Crash,
    hunted_on: HuntedOn::DurablePrograms,
    on_servers: OnServers::Nodes,
    properties: &[
        Property::TearsWrites,
        Property::HasOneTarget,
        Property::NeedsPowerLoss,
        Property::NeedsDataDirectory,
    ],
    keys: &["kind", "nodes", "power", "revives", "waits", "after"],
    draw: |random, nodes| json!({ "kind": "one", "nodes": draw_one(random, nodes), "power": true }),
    load: KILL_BETWEEN_WRITES.load,
    ..KILL
};

pub(super) const KILL_BETWEEN_WRITES: Fault = Fault {
    kind: FaultKind::KillBetweenWrites,
    name: "kill-between-writes",
    help: "kills a program before one of its file operations, and restarts it",
    family: Family::Crash,
    hunted_on: HuntedOn::DurablePrograms,
    on_servers: OnServers::Nodes,
    properties: &[
        Property::NeedsFileHooks,
        Property::HasOneTarget,
        Property::NeedsVirtualTime,
        Property::NeedsDataDirectory,
    ],
    keys: &[
        "kind",
        "nodes",
        "power",
        "revives",
        "waits",
        "after",
        "sent",
        "on_restart",
        "operation",
        "point",
    ],
    draw: |random, nodes| {
        let (after, sent) = *random.pick(&CRASH_POINTS).expect("the table is not empty");
        let nodes = draw_one(random, nodes);
        let mut parameters =
            json!({ "kind": "one", "nodes": nodes, "power": false, "after": after });
        if let Some(sent) = sent {
            parameters["sent"] = sent.into();
        }
        parameters
    },
    load: |parameters, of| {
        let (after, sent) = (&parameters["after"], &parameters["sent"]);
        if !after.is_null() && after.as_u64().is_none_or(|count| count == 0) {
            return Err(format!("\"after\" must be a number of file operations, not {after}"));
        }
        if !sent.is_null() && sent.as_str().and_then(Sent::from_name).is_none() {
            return Err(format!("\"sent\" must be \"first\" or \"last\", not {sent}"));
        }
        (KILL.load)(parameters, of)
    },
    ..KILL
};

fn draw_one(random: &mut Random, nodes: &[String]) -> Value {
    shuffled(random, nodes).into_iter().take(1).collect()
}
