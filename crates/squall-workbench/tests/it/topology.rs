//! The neighbors that each topology assigns to a node.

use squall_workbench::TOPOLOGIES;

fn neighbors(name: &str, node: usize, count: usize) -> Vec<usize> {
    let shape = TOPOLOGIES.iter().find(|shape| shape.name == name).unwrap();
    (shape.neighbours)(node, count)
}

#[test]
fn topologies_match_maelstrom() {
    assert_eq!(neighbors("grid", 12, 25), [17, 7, 13, 11]);
    assert_eq!(neighbors("grid", 0, 5), [3, 1]);
    assert_eq!(neighbors("grid", 4, 5), [1, 3]);
    assert_eq!(neighbors("line", 0, 3), [1]);
    assert_eq!(neighbors("line", 1, 3), [0, 2]);
    assert!(neighbors("line", 0, 1).is_empty());
    assert_eq!(neighbors("total", 1, 3), [0, 2]);
    assert_eq!(neighbors("tree", 1, 6), [0, 3, 4]);
    assert_eq!(neighbors("tree4", 0, 25), [1, 2, 3, 4]);
    assert_eq!(neighbors("tree4", 24, 25), [5]);
}

#[test]
fn every_link_is_symmetric() {
    for shape in TOPOLOGIES {
        for count in 1..40 {
            for node in 0..count {
                for other in (shape.neighbours)(node, count) {
                    let back = (shape.neighbours)(other, count);
                    assert!(back.contains(&node), "{} of {count}: {node} {other}", shape.name);
                }
            }
        }
    }
}
