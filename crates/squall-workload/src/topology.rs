//! Network topologies, which assign neighbors to each node as Maelstrom does.

use squall_node::to_json_string;

/// A network topology.
#[derive(Clone, Copy, Debug)]
pub struct Topology {
    /// The topology's name on the command line.
    pub name: &'static str,
    /// Returns the neighbors of `node` in a cluster of `count` nodes.
    pub neighbours: fn(node: usize, count: usize) -> Vec<usize>,
}

/// All topologies.
pub const TOPOLOGIES: &[Topology] = &[
    Topology { name: "grid", neighbours: grid },
    Topology { name: "line", neighbours: line_neighbors },
    Topology { name: "total", neighbours: full_mesh_neighbors },
    Topology { name: "tree", neighbours: tree_neighbors::<2> },
    Topology { name: "tree2", neighbours: tree_neighbors::<2> },
    Topology { name: "tree3", neighbours: tree_neighbors::<3> },
    Topology { name: "tree4", neighbours: tree_neighbors::<4> },
];

/// Returns the topology called `name`.
#[must_use]
pub fn find(name: &str) -> Option<&'static Topology> {
    TOPOLOGIES.iter().find(|topology| topology.name == name)
}

/// Arranges the nodes row by row in the smallest square that fits. Neighbors are listed as below,
/// above, right, left.
#[must_use]
pub fn grid(node: usize, count: usize) -> Vec<usize> {
    let side = (1..).find(|side| side * side >= count).unwrap_or(1);
    let (row, column) = (node / side, node % side);
    let below = Some(node + side);
    let above = row.checked_sub(1).map(|_| node - side);
    let right = (column + 1 < side).then_some(node + 1);
    let left = column.checked_sub(1).map(|_| node - 1);
    [below, above, right, left].into_iter().flatten().filter(|&other| other < count).collect()
}

fn line_neighbors(node: usize, count: usize) -> Vec<usize> {
    let next = Some(node + 1).filter(|&next| next < count);
    [node.checked_sub(1), next].into_iter().flatten().collect()
}

fn full_mesh_neighbors(node: usize, count: usize) -> Vec<usize> {
    (0..count).filter(|&other| other != node).collect()
}

/// Arranges the nodes as a heap rooted at the first node. The parent is listed before the children.
fn tree_neighbors<const BRANCHES: usize>(node: usize, count: usize) -> Vec<usize> {
    let parent = node.checked_sub(1).map(|above| above / BRANCHES);
    let first = node * BRANCHES + 1;
    let children = (first..first + BRANCHES).filter(|&child| child < count);
    parent.into_iter().chain(children).collect()
}

/// Formats the whole topology as JSON: `{"n0":["n1"],…}`.
#[must_use]
pub fn to_json(nodes: &[String], neighbours: fn(usize, usize) -> Vec<usize>) -> String {
    let row = |(at, node): (usize, &String)| {
        let names: Vec<_> = neighbours(at, nodes.len()).iter().map(|&n| &nodes[n]).collect();
        format!("{}:{}", to_json_string(node), serde_json::to_string(&names).unwrap_or_default())
    };
    let rows: Vec<_> = nodes.iter().enumerate().map(row).collect();
    format!("{{{}}}", rows.join(","))
}
