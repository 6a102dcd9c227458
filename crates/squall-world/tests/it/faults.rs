//! The random parameters that each kind of fault draws.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::Value;
use squall_node::{ActorId, Random};
use squall_world::faults::{FAULTS, FaultAction, all, find};

fn node_names(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("n{n}")).collect()
}

/// Draws a fault, and returns its parameters and the resulting action.
fn draw_fault(fault: &str, count: usize, key: u64) -> (Value, FaultAction) {
    let (fault, nodes) = (find(fault).unwrap(), node_names(count));
    let words = (fault.draw)(&mut Random::new(key), &nodes);
    let of = |name: &str| {
        let at = nodes.iter().position(|node| node == name)?;
        Some(ActorId(u32::try_from(at).unwrap()))
    };
    let act = (fault.load)(&words, &of).unwrap();
    (words, act)
}

/// Returns, for each node, the nodes that it can receive from, including itself.
fn reachable_senders(act: &FaultAction, count: usize) -> Vec<BTreeSet<usize>> {
    let FaultAction::Cut(cuts) = act else { panic!("a partition cuts, not {act:?}") };
    let mut hears: Vec<BTreeSet<usize>> = (0..count).map(|_| (0..count).collect()).collect();
    for (src, dest) in cuts {
        assert_ne!(src, dest, "nobody is cut from himself");
        hears[dest.index()].remove(&src.index());
    }
    hears
}

/// Returns the sizes of the two sides of a symmetric partition, smaller first.
fn partition_sizes(hears: &[BTreeSet<usize>]) -> (usize, usize) {
    let groups: BTreeSet<_> = hears.iter().collect();
    let sizes: Vec<usize> = groups.iter().map(|group| group.len()).collect();
    for (node, group) in hears.iter().enumerate() {
        assert!(group.iter().all(|&other| hears[other].contains(&node)), "both ways");
    }
    match sizes[..] {
        [all] => (0, all),
        [a, b] => (a.min(b), a.max(b)),
        _ => panic!("two groups, not {sizes:?}"),
    }
}

fn proptest_config() -> ProptestConfig {
    ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn a_link_partition_cuts_one_link_both_ways(count in 1_usize..=25, key in any::<u64>()) {
        let (_, FaultAction::Cut(cuts)) = draw_fault("partition-link", count, key) else {
            panic!("a partition cuts links")
        };
        match cuts[..] {
            [(a, b), back] => prop_assert!(a != b && back == (b, a)),
            _ => prop_assert!(count == 1 && cuts.is_empty()),
        }
    }

    #[test]
    fn partitions_have_the_shape_of_their_kind(count in 1_usize..=25, key in any::<u64>()) {
        let (words, act) = draw_fault("partition", count, key);
        let hears = reachable_senders(&act, count);
        let majority = count / 2 + 1;
        match words["kind"].as_str().unwrap() {
            "one" if count == 1 => prop_assert_eq!(partition_sizes(&hears), (0, 1)),
            "one" => prop_assert_eq!(partition_sizes(&hears).0, 1),
            "minority-third" => prop_assert_eq!(partition_sizes(&hears).0, (count - 1) / 3),
            "majority" => prop_assert_eq!(partition_sizes(&hears).0, count / 2),
            "majorities-ring" => {
                for (node, heard) in hears.iter().enumerate() {
                    prop_assert!(heard.contains(&node));
                    prop_assert!(heard.len() >= majority, "{:?} of {}", heard, count);
                    // With up to five nodes, each receives from exactly a majority.
                    prop_assert!(count > 5 || heard.len() == majority);
                }
                // With two nodes, the only majority is the whole cluster.
                let different: BTreeSet<_> = hears.iter().collect();
                prop_assert!(count == 2 || count > 5 || different.len() == count);
                // Each node must be cut off from at least one other, or this would not be a
                // partition.
                prop_assert!(count < 3 || hears.iter().all(|heard| heard.len() < count));
            }
            other => prop_assert!(false, "{}", other),
        }
    }

    #[test]
    fn bridge_is_connected_to_both_halves(count in 3_usize..=25, key in any::<u64>()) {
        let hears = reachable_senders(&draw_fault("partition-bridge", count, key).1, count);
        let bridges = hears.iter().filter(|heard| heard.len() == count).count();
        prop_assert_eq!(bridges, 1);
        let sizes: BTreeSet<usize> = hears.iter().map(BTreeSet::len).collect();
        let half = (count - 1) / 2;
        prop_assert_eq!(sizes, BTreeSet::from([half + 1, count - half, count]));
    }

    #[test]
    fn each_node_in_a_ring_sees_a_different_majority(count in 3_usize..=5, key in any::<u64>()) {
        let hears = reachable_senders(&draw_fault("partition-ring", count, key).1, count);
        prop_assert!(hears.iter().all(|heard| heard.len() == count / 2 + 1));
        prop_assert_eq!(hears.iter().collect::<BTreeSet<_>>().len(), count);
    }

    #[test]
    fn one_way_cuts_leave_the_other_way_open(count in 2_usize..=25, key in any::<u64>()) {
        let (words, act) = draw_fault("partition-one-way", count, key);
        let hears = reachable_senders(&act, count);
        let deaf: BTreeSet<usize> = (0..count).filter(|&n| hears[n].len() < count).collect();
        let kind = words["kind"].as_str().unwrap().to_owned();
        let few = match kind.rsplit_once('-').unwrap().0 {
            "one" => 1,
            "minority-third" => (count - 1) / 3,
            _ => count / 2,
        };
        let is_mute = kind.ends_with("mute");
        let expected = if is_mute && few > 0 { count - few } else { few };
        prop_assert_eq!(deaf.len(), expected);
        for node in 0..count {
            for other in 0..count {
                let both_cut = !hears[node].contains(&other) && !hears[other].contains(&node);
                prop_assert!(!both_cut, "{} and {} are cut both ways", node, other);
            }
        }
    }

    #[test]
    fn number_of_killed_nodes_matches_the_kind(count in 1_usize..=25, key in any::<u64>()) {
        let (words, act) = draw_fault("kill", count, key);
        let FaultAction::Down { nodes, power } = act else {
            return Err(TestCaseError::fail("no kill"));
        };
        prop_assert_eq!(words["power"].as_bool(), Some(power));
        prop_assert!(nodes.windows(2).all(|pair| pair[0] < pair[1]), "each once, in order");
        let majority = count / 2 + 1;
        let size = match words["kind"].as_str().unwrap() {
            "subset" => nodes.len().max(1),
            "one" => 1,
            "minority-third" => (count - 1) / 3,
            "minority" => majority - 1,
            "majority" => majority,
            _ => count,
        };
        prop_assert_eq!(nodes.len(), size);
    }
}

#[test]
fn kinds_are_drawn_about_equally_often() {
    for (fault, kinds) in [("partition", 4), ("partition-one-way", 6), ("kill", 6)] {
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for key in 0..6_000 {
            let (words, _) = draw_fault(fault, 5, squall_node::mix(key));
            *counts.entry(words["kind"].as_str().unwrap().to_owned()).or_default() += 1;
        }
        let expected = 6_000 / kinds;
        assert_eq!(counts.len() as u64, kinds, "{fault}: {counts:?}");
        assert!(
            counts.values().all(|n| n.abs_diff(expected) < expected / 5),
            "{fault}: {counts:?}"
        );
    }
}

#[test]
fn every_fault_has_its_own_name_and_declares_the_keys_that_it_draws() {
    let names: BTreeSet<_> = all().map(|fault| fault.name).collect();
    assert_eq!(names.len(), all().count());

    for fault in FAULTS {
        for key in 0..50 {
            let (words, _) = draw_fault(fault.name, 5, key);
            for word in words.as_object().unwrap().keys() {
                assert!(fault.keys.contains(&word.as_str()), "{} draws {word}", fault.name);
            }
        }
    }
}

/// The checkers pair these names to learn when a fault was in force.
#[test]
fn every_fault_ends_with_an_operation_that_matches_its_start() {
    let irregular = [("kill", "start"), ("pause", "resume"), ("skew-clocks", "reset-clocks")];
    for fault in all().filter(|fault| !irregular.contains(&fault.ops)) {
        let (start, stop) = fault.ops;
        let expected = start.strip_prefix("start-").map(|name| format!("stop-{name}"));
        assert_eq!(Some(stop), expected.as_deref(), "{}: use start-NAME and stop-NAME", fault.name);
    }
}

#[test]
fn every_fault_for_nodes_is_in_the_manual() {
    for page in ["reference.md", "plan.md"] {
        let path = format!("{}/../../docs/{page}", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).unwrap();
        for fault in FAULTS {
            assert!(
                text.contains(&format!("`{}`", fault.name)),
                "docs/{page} lacks {}",
                fault.name
            );
        }
    }
}
