//! `drop`, `dup`, `delay` and `reorder`: network faults that affect individual messages.
//!
//! Each fault affects a fraction of the messages that its nodes exchange with other nodes. Messages
//! to and from clients are not affected. Services have their own faults, `service-delay` and
//! `service-drop`.

use serde_json::{Value, json};
use squall_node::Random;

use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, NetworkFault, NetworkFaultEffect,
    OnServers, Property, draw_node_subset, resolve_actors,
};

const MS: u64 = 1_000;

pub(super) const DROP: Fault = Fault {
    kind: FaultKind::Drop,
    name: "drop",
    help: "drops some messages between nodes",
    family: Family::Loss,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Percent,
    properties: &[],
    ops: ("start-drop", "stop-drop"),
    keys: &["kind", "nodes", "ppm"],
    draw: |random, nodes| draw_scope(random, nodes, None),
    load: |parameters, of| parse_action(parameters, of, NetworkFaultEffect::Loss),
    ..REORDER
};

pub(super) const DUP: Fault = Fault {
    kind: FaultKind::Dup,
    name: "dup",
    help: "duplicates some messages between nodes; the copy arrives later",
    family: Family::Duplication,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::RandomOnly,
    properties: &[],
    ops: ("start-dup", "stop-dup"),
    draw: |random, nodes| {
        // Most copies arrive soon, but some arrive long after the original has been forgotten.
        let late = if random.below(8) == 0 { [1_000 * MS, 60_000 * MS] } else { [MS, 300 * MS] };
        draw_scope(random, nodes, Some(late))
    },
    load: |parameters, of| parse_action(parameters, of, NetworkFaultEffect::Copy),
    ..REORDER
};

pub(super) const DELAY: Fault = Fault {
    kind: FaultKind::Delay,
    name: "delay",
    help: "delays all messages between nodes",
    family: Family::Delay,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Duration,
    properties: &[],
    ops: ("start-delay", "stop-delay"),
    draw: |random, nodes| {
        let mean = random.pick(&[5, 20, 100, 400]).copied().unwrap_or(5) * MS;
        let by = if random.below(2) == 0 { [mean, mean] } else { [0, 2 * mean] };
        let mut parameters = draw_scope(random, nodes, Some(by));
        parameters["ppm"] = json!(ALL_PPM);
        parameters
    },
    load: |parameters, of| parse_action(parameters, of, NetworkFaultEffect::Delay),
    ..REORDER
};

pub(super) const REORDER: Fault = Fault {
    kind: FaultKind::Reorder,
    name: "reorder",
    help: "delays some messages between nodes so that later ones overtake them",
    family: Family::Delay,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::RandomOnly,
    properties: &[],
    ops: ("start-reorder", "stop-reorder"),
    draw: |random, nodes| draw_scope(random, nodes, Some([20 * MS, 220 * MS])),
    load: |parameters, of| parse_action(parameters, of, NetworkFaultEffect::Delay),
    ended: "network-healed",
    begins_at_once: true,
    keys: &["kind", "nodes", "ppm", "by_us"],
    describe: |parameters| parameters["kind"].as_str().unwrap_or("all").to_owned(),
};

pub(super) const SERVICE_DELAY: Fault = Fault {
    kind: FaultKind::ServiceDelay,
    name: "service-delay",
    help: "delays some responses of services, such as lin-kv, by up to 6 s",
    family: Family::Delay,
    hunted_on: HuntedOn::ServiceClients,
    on_servers: OnServers::Unsupported,
    properties: &[Property::AffectsServices],
    ops: ("start-service-delay", "stop-service-delay"),
    keys: &["kind", "nodes", "ppm", "by_us", "requests"],
    draw: |random, nodes| {
        // Programs usually wait for a service between 100 ms and 5 s.
        let longest = random.pick(&[300, 1_500, 3_000, 6_000]).copied().unwrap_or(300) * MS;
        draw_scope(random, nodes, Some([longest / 2, longest]))
    },
    ..DELAY
};

pub(super) const SERVICE_DROP: Fault = Fault {
    kind: FaultKind::ServiceDrop,
    name: "service-drop",
    help: "drops some messages to and from services, such as lin-kv",
    family: Family::Loss,
    hunted_on: HuntedOn::Request,
    on_servers: OnServers::Unsupported,
    properties: &[Property::AffectsServices],
    ops: ("start-service-drop", "stop-service-drop"),
    ..DROP
};

const ALL_PPM: u64 = 1_000_000;

/// Draws the affected nodes (all of them, half of the time) and the affected fraction of messages
/// (5% to 45%).
fn draw_scope(random: &mut Random, nodes: &[String], by_us: Option<[u64; 2]>) -> Value {
    let ppm = random.pick(&[50_000, 100_000, 200_000, 300_000, 450_000]).copied();
    let (kind, targets) = if random.below(2) == 0 {
        ("all", nodes.to_vec())
    } else {
        draw_node_subset(random, nodes)
    };
    let mut parameters = json!({ "kind": kind, "nodes": targets, "ppm": ppm });
    if let Some(by_us) = by_us {
        parameters["by_us"] = json!(by_us);
    }
    parameters
}

fn parse_action(
    parameters: &Value,
    of: ActorLookup<'_>,
    effect: NetworkFaultEffect,
) -> Result<FaultAction, String> {
    let ppm = parameters["ppm"].as_u64().filter(|&ppm| ppm <= ALL_PPM);
    let ppm = ppm.ok_or("\"ppm\" must be the number of affected messages per million")?;
    let by_ns = match (effect, &parameters["by_us"]) {
        (NetworkFaultEffect::Loss, _) => [0, 0],
        (_, by_us) => super::parse_range_ns(by_us).map_err(|why| format!("\"by_us\" {why}"))?,
    };
    let nodes = resolve_actors(&parameters["nodes"], of)?;
    Ok(FaultAction::Disturb(NetworkFault { effect, nodes, ppm, by_ns }))
}
