//! `partition-one-way`: partitions that block traffic in one direction only.

use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::Random;

use super::{Family, Fault, FaultKind, HuntedOn, OnServers, partition, shuffled};

pub(super) const PARTITION_ONE_WAY: Fault = Fault {
    kind: FaultKind::PartitionOneWay,
    name: "partition-one-way",
    help: "cuts one direction: some nodes cannot send to the others, or cannot receive",
    family: Family::Partition,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Sides,
    properties: &[],
    ops: ("start-partition-one-way", "stop-partition-one-way"),
    ended: "network-healed",
    begins_at_once: true,
    keys: &["kind", "groups", "blocked"],
    draw: draw_params,
    load: partition::parse_action,
    describe: |parameters| parameters["kind"].as_str().unwrap_or("one-way").to_owned(),
};

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let all = shuffled(random, nodes);
    let (kind, size) = match random.below(3) {
        0 => ("one", 1),
        1 => ("minority-third", nodes.len().saturating_sub(1) / 3),
        _ => ("majority", nodes.len() / 2),
    };
    let (some, rest) = all.split_at(size.min(all.len()));
    let is_mute = random.below(2) == 0;
    let (silent, deaf) = if is_mute { (some, rest) } else { (rest, some) };
    let blocked: SortedMap<&String, &[String]> = deaf.iter().map(|node| (node, silent)).collect();
    let kind = format!("{kind}-{}", if is_mute { "mute" } else { "deaf" });
    json!({ "kind": kind, "blocked": blocked })
}
