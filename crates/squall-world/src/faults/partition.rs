//! `partition`: one of Maelstrom's four kinds of partition, chosen uniformly.

use serde_json::{Value, json};
use squall_collections::{SortedMap, sort};
use squall_node::Random;

use super::{
    ActorLookup, Family, Fault, FaultAction, FaultKind, HuntedOn, OnServers, resolve_actors,
    shuffled,
};

pub(super) const PARTITION: Fault = Fault {
    kind: FaultKind::Partition,
    name: "partition",
    help: "splits the network in two, or so that each node sees a different majority",
    family: Family::Partition,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Sides,
    properties: &[],
    ops: ("start-partition", "stop-partition"),
    ended: "network-healed",
    begins_at_once: true,
    keys: &["kind", "groups", "blocked"],
    draw: draw_params,
    load: parse_action,
    describe: |parameters| parameters["kind"].as_str().unwrap_or("partition").to_owned(),
};

fn draw_params(random: &mut Random, nodes: &[String]) -> Value {
    let all = shuffled(random, nodes);
    let cut = |kind: &str, size: usize| {
        let (some, rest) = all.split_at(size.min(all.len()));
        json!({ "kind": kind, "groups": [some, rest] })
    };
    match random.below(4) {
        0 => cut("one", 1),
        1 => cut("minority-third", nodes.len().saturating_sub(1) / 3),
        2 => cut("majority", nodes.len() / 2),
        _ => json!({ "kind": RING, "blocked": ring_partition(&all) }),
    }
}

/// The name of a ring partition in plans and histories.
pub(super) const RING: &str = "majorities-ring";

/// Replaces a ring of three nodes with a partition that cuts one link in both directions and leaves
/// the others intact. Each node still sees a majority, and no two see the same one. Returns `None`
/// if `parameters` does not describe such a ring.
pub(super) fn ring_to_bridge_partition(random: &mut Random, parameters: &Value) -> Option<Value> {
    let blocked = parameters["blocked"].as_object().filter(|blocked| blocked.len() == 3)?;
    let links: Vec<_> = blocked.iter().filter(|_| parameters["kind"] == RING).collect();
    let (node, unheard) = random.pick(&links)?;
    let other = unheard.get(0)?.as_str()?;
    Some(json!({ "kind": RING, "blocked": { *node: [other], other: [node] } }))
}

/// Returns, for each node, the nodes from which it cannot receive. Every node sees a majority, and
/// with up to five nodes no two see the same one.
///
/// Up to five nodes are arranged in a ring, and each sees a majority-sized window around itself.
/// For larger clusters, the least connected nodes are linked until each sees a majority.
pub(super) fn ring_partition(order: &[String]) -> SortedMap<&String, Vec<&String>> {
    let n = order.len();
    let majority = n / 2 + 1;
    let sees: Vec<Vec<bool>> = if n <= 5 {
        let window = |node: usize| {
            let before = majority / 2;
            let mut seen = vec![false; n];
            for step in 0..majority {
                seen[(node + n + step - before) % n] = true;
            }
            seen
        };
        (0..n).map(window).collect()
    } else {
        majority_connectivity(n, majority)
    };
    let blocked = |node: usize| {
        let unseen = (0..n).filter(|&other| !sees[node][other]).map(|other| &order[other]);
        let mut unseen: Vec<_> = unseen.collect();
        sort::ascending(&mut unseen);
        (&order[node], unseen)
    };
    (0..n).map(blocked).collect()
}

fn majority_connectivity(n: usize, majority: usize) -> Vec<Vec<bool>> {
    let mut sees: Vec<Vec<bool>> = (0..n).map(|i| (0..n).map(|j| i == j).collect()).collect();
    let degree = |sees: &[Vec<bool>], node: usize| sees[node].iter().filter(|s| **s).count();
    loop {
        let by_degree = |a: &usize, b: &usize| (degree(&sees, *a), a).cmp(&(degree(&sees, *b), b));
        let Some(a) = (0..n).min_by(by_degree) else { return sees };
        if degree(&sees, a) >= majority {
            return sees;
        }
        let Some(b) = (0..n).filter(|&b| !sees[a][b]).min_by(by_degree) else { return sees };
        sees[a][b] = true;
        sees[b][a] = true;
    }
}

pub(super) fn parse_action(parameters: &Value, of: ActorLookup<'_>) -> Result<FaultAction, String> {
    let mut cuts = Vec::new();
    if let Some(groups) = parameters["groups"].as_array() {
        let groups: Vec<_> =
            groups.iter().map(|g| resolve_actors(g, of)).collect::<Result<_, _>>()?;
        for (i, from) in groups.iter().enumerate() {
            for to in groups.iter().enumerate().filter(|(j, _)| *j != i).map(|(_, to)| to) {
                cuts.extend(from.iter().flat_map(|&src| to.iter().map(move |&dest| (src, dest))));
            }
        }
    } else if let Some(blocked) = parameters["blocked"].as_object() {
        for (node, sources) in blocked {
            let dest = of(node).ok_or_else(|| format!("there is no node {node}"))?;
            cuts.extend(resolve_actors(sources, of)?.into_iter().map(|src| (src, dest)));
        }
    } else {
        return Err("a partition needs \"groups\" or \"blocked\"".to_owned());
    }
    sort::ascending(&mut cuts);
    Ok(FaultAction::Cut(cuts))
}
