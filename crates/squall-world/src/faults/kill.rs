//! `kill`: kills nodes instantly, with or without power loss, and restarts them when the event
//! ends.
//!
//! Only a node whose host has a disk can lose power. Otherwise its files are held by the operating
//! system, which keeps running, so a kill never loses its unsynced writes.
//!
//! A node that exited on its own stays down, unless the event has `"revives":true`. In that case it
//! is restarted with the others when the event ends.

use serde_json::{Value, json};
use squall_collections::sort;
use squall_node::Random;

use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers, draw_node_subset,
    resolve_actors,
};

pub(super) const KILL: Fault = Fault {
    kind: FaultKind::Kill,
    name: "kill",
    help: "kills nodes (built-in ones with or without power loss) and restarts them",
    family: Family::Crash,
    hunted_on: HuntedOn::DurableNodes,
    on_servers: OnServers::Nodes,
    properties: &[],
    ops: ("kill", "start"),
    ended: "started",
    begins_at_once: false,
    keys: &["kind", "nodes", "power", "revives"],
    draw: draw_params,
    load: parse_action,
    describe: |parameters| {
        let power = if parameters["power"] == Value::Bool(true) { "-power" } else { "" };
        format!("{}{power}", parameters["kind"].as_str().unwrap_or("kill"))
    },
};

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let (kind, targets) = draw_node_subset(random, nodes);
    json!({ "kind": kind, "nodes": targets, "power": random.below(2) == 0 })
}

fn parse_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let power = parameters["power"]
        .as_bool()
        .ok_or_else(|| "a kill needs \"power\": true or false".to_owned())?;
    let mut nodes = resolve_actors(&parameters["nodes"], of)?;
    sort::ascending(&mut nodes);
    Ok(FaultAction::Down { nodes, power })
}
