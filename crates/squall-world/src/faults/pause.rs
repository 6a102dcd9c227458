//! `pause`: suspends nodes for a while, then resumes them where they left off.
//!
//! Messages and timers wait for a paused node, while disk operations in progress still complete. To
//! its peers the node appears dead, and it resumes without knowing that it was paused.

use serde_json::{Value, json};
use squall_node::Random;

use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers, draw_node_subset,
    resolve_actors,
};

pub(super) const PAUSE: Fault = Fault {
    kind: FaultKind::Pause,
    name: "pause",
    help: "pauses nodes and resumes them later",
    family: Family::Pause,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Nodes,
    properties: &[],
    ops: ("pause", "resume"),
    ended: "resumed",
    begins_at_once: false,
    keys: &["kind", "nodes"],
    draw: draw_params,
    load: parse_action,
    describe: |parameters| parameters["kind"].as_str().unwrap_or("pause").to_owned(),
};

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let (kind, targets) = draw_node_subset(random, nodes);
    json!({ "kind": kind, "nodes": targets })
}

fn parse_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    Ok(FaultAction::Pause(resolve_actors(&parameters["nodes"], of)?))
}
