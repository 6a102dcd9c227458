//! Partitions in which every node still sees a majority, or one node still sees all others. No
//! node is isolated, yet the nodes disagree about which peers are reachable.

use serde_json::json;

use super::{Family, Fault, FaultKind, HuntedOn, OnServers, partition, shuffled};

/// Every node sees a majority, and no two nodes see the same one.
pub(super) const PARTITION_RING: Fault = Fault {
    kind: FaultKind::PartitionRing,
    name: "partition-ring",
    help: "cuts links so that each node sees a different majority",
    family: Family::Partition,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::RandomOnly,
    properties: &[],
    ops: ("start-partition-ring", "stop-partition-ring"),
    draw: |random, nodes| {
        let all = shuffled(random, nodes);
        json!({ "kind": partition::RING, "blocked": partition::ring_partition(&all) })
    },
    ..partition::PARTITION
};

/// Two halves that cannot reach each other, and one node that can reach both.
pub(super) const PARTITION_BRIDGE: Fault = Fault {
    kind: FaultKind::PartitionBridge,
    name: "partition-bridge",
    help: "splits the network into two halves, with one node that sees both",
    family: Family::Partition,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::RandomOnly,
    properties: &[],
    ops: ("start-partition-bridge", "stop-partition-bridge"),
    draw: |random, nodes| {
        let all = shuffled(random, nodes);
        let halves = all.get(1..).unwrap_or_default();
        let (one, other) = halves.split_at(halves.len() / 2);
        json!({ "kind": "bridge", "groups": [one, other] })
    },
    ..partition::PARTITION
};

/// Two nodes that cannot reach each other, but can reach all others.
pub(super) const PARTITION_LINK: Fault = Fault {
    kind: FaultKind::PartitionLink,
    name: "partition-link",
    help: "cuts the link between two nodes, and leaves all other links",
    family: Family::Partition,
    hunted_on: HuntedOn::AnyNode,
    on_servers: OnServers::Link,
    properties: &[],
    ops: ("start-partition-link", "stop-partition-link"),
    draw: |random, nodes| match &shuffled(random, nodes)[..] {
        [one, other, ..] => json!({ "kind": "link", "blocked": { one: [other], other: [one] } }),
        _ => json!({ "kind": "link", "blocked": {} }),
    },
    ..partition::PARTITION
};
