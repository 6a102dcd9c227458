//! `drop`, `dup`, `delay` and `reorder`: network faults that affect individual messages.
//!
//! Each fault affects a fraction of the messages that its nodes exchange with other nodes. Messages
//! to and from clients are not affected. Services have their own faults, `service-delay` and
//! `service-drop`.

use serde_json::{Value, json};
use squall_node::Random;

use super::{
    ActorLookup, Fault, FaultAction, NetworkFault, NetworkFaultEffect, draw_node_subset,
    resolve_actors,
};

const MS: u64 = 1_000;

pub(super) const DROP: Fault = Fault {
    name: "drop",
    help: "drops some messages between nodes",
    ops: ("start-drop", "stop-drop"),
    words: &["kind", "nodes", "ppm"],
    draw: |random, nodes| draw_scope(random, nodes, None),
    load: |words, of| parse_action(words, of, NetworkFaultEffect::Loss),
    ..NETWORK_DEFAULTS
};

pub(super) const DUP: Fault = Fault {
    name: "dup",
    help: "duplicates some messages between nodes; the copy arrives later",
    ops: ("start-dup", "stop-dup"),
    draw: |random, nodes| {
        // Most copies arrive soon, but some arrive long after the original has been forgotten.
        let late = if random.below(8) == 0 { [1_000 * MS, 60_000 * MS] } else { [MS, 300 * MS] };
        draw_scope(random, nodes, Some(late))
    },
    load: |words, of| parse_action(words, of, NetworkFaultEffect::Copy),
    ..NETWORK_DEFAULTS
};

pub(super) const DELAY: Fault = Fault {
    name: "delay",
    help: "delays all messages between nodes",
    ops: ("start-delay", "stop-delay"),
    draw: |random, nodes| {
        let mean = random.pick(&[5, 20, 100, 400]).copied().unwrap_or(5) * MS;
        let by = if random.below(2) == 0 { [mean, mean] } else { [0, 2 * mean] };
        let mut words = draw_scope(random, nodes, Some(by));
        words["ppm"] = json!(ALL_PPM);
        words
    },
    load: |words, of| parse_action(words, of, NetworkFaultEffect::Delay),
    ..NETWORK_DEFAULTS
};

pub(super) const REORDER: Fault = Fault {
    name: "reorder",
    help: "delays some messages between nodes so that later ones overtake them",
    ops: ("start-reorder", "stop-reorder"),
    draw: |random, nodes| draw_scope(random, nodes, Some([20 * MS, 220 * MS])),
    load: |words, of| parse_action(words, of, NetworkFaultEffect::Delay),
    ..NETWORK_DEFAULTS
};

pub(super) const SERVICE_DELAY: Fault = Fault {
    name: "service-delay",
    help: "delays some responses of services, such as lin-kv, by up to 6 s",
    ops: ("start-service-delay", "stop-service-delay"),
    draw: |random, nodes| {
        // Programs usually wait for a service between 100 ms and 5 s.
        let longest = random.pick(&[300, 1_500, 3_000, 6_000]).copied().unwrap_or(300) * MS;
        draw_scope(random, nodes, Some([longest / 2, longest]))
    },
    ..DELAY
};

pub(super) const SERVICE_DROP: Fault = Fault {
    name: "service-drop",
    help: "drops some messages to and from services, such as lin-kv",
    ops: ("start-service-drop", "stop-service-drop"),
    ..DROP
};

const ALL_PPM: u64 = 1_000_000;

/// The defaults shared by all these faults.
const NETWORK_DEFAULTS: Fault = Fault {
    name: "",
    help: "",
    ops: ("", ""),
    ended: "network-healed",
    begins_at_once: true,
    words: &["kind", "nodes", "ppm", "by_us"],
    draw: |_, _| Value::Null,
    load: |_, _| Err("no fault".to_owned()),
    kind: |words| words["kind"].as_str().unwrap_or("all").to_owned(),
};

/// Draws the affected nodes (all of them, half of the time) and the affected fraction of messages
/// (5% to 45%).
fn draw_scope(random: &mut Random, nodes: &[String], by_us: Option<[u64; 2]>) -> Value {
    let ppm = random.pick(&[50_000, 100_000, 200_000, 300_000, 450_000]).copied();
    let (kind, targets) = if random.below(2) == 0 {
        ("all", nodes.to_vec())
    } else {
        draw_node_subset(random, nodes)
    };
    let mut words = json!({ "kind": kind, "nodes": targets, "ppm": ppm });
    if let Some(by_us) = by_us {
        words["by_us"] = json!(by_us);
    }
    words
}

fn parse_action(
    words: &Value,
    of: ActorLookup<'_>,
    trouble: NetworkFaultEffect,
) -> Result<FaultAction, String> {
    let ppm = words["ppm"].as_u64().filter(|&ppm| ppm <= ALL_PPM);
    let ppm = ppm.ok_or("\"ppm\" must be the number of affected messages per million")?;
    let by_ns = match (trouble, &words["by_us"]) {
        (NetworkFaultEffect::Loss, _) => [0, 0],
        (_, by_us) => super::parse_range_ns(by_us).map_err(|why| format!("\"by_us\" {why}"))?,
    };
    let nodes = resolve_actors(&words["nodes"], of)?;
    Ok(FaultAction::Disturb(NetworkFault { trouble, nodes, ppm, by_ns }))
}
