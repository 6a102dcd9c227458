//! A client's leases are released when it disconnects.

use serde_json::json;

use crate::blocking::{client_responses, three_node_scenario};
use crate::clients::SimClient;

#[test]
fn disconnecting_releases_leases() {
    for node in 0..3 {
        let lines: &[(u64, &str, &[u64])] =
            &[(2_000, "put", &[5]), (2_100, "take", &[0, 60_000]), (4_000, "bye", &[])];
        let second = SimClient::with_script((node + 1) % 3, &[(2_500, "take", &[10_000, 60_000])]);
        let (told, _) =
            three_node_scenario(Vec::new()).run(vec![SimClient::with_script(node, lines), second]);
        let (told_ms, got) = client_responses(&told, 1)[0];
        assert_eq!(got, Ok(5), "node {node}: {told:?}");
        assert!((4_000..4_020).contains(&told_ms), "node {node}: {told:?}");
    }
}

#[test]
fn member_serves_its_clients_again_after_a_partition() {
    for node in 0..3 {
        let cut = json!({ "at_us": 3_000_000, "do": "partition", "for_us": 13_000_000,
                          "kind": "groups", "groups": [[format!("n{node}")], []] });
        let mut cut = cut;
        let others = (0..3).filter(|other| *other != node).map(|other| format!("n{other}"));
        cut["groups"][1] = json!(others.collect::<Vec<_>>());
        let lines: &[(u64, &str, &[u64])] = &[
            (2_000, "put", &[5]),
            (2_100, "take", &[0, 60_000]),
            (18_000, "put", &[6]),
            (18_100, "take", &[0, 1_000]),
        ];
        let second = SimClient::with_script((node + 1) % 3, &[(2_500, "take", &[17_000, 60_000])]);
        let (told, _) =
            three_node_scenario(vec![cut]).run(vec![SimClient::with_script(node, lines), second]);
        let (told_ms, got) = client_responses(&told, 1)[0];
        assert_eq!(got, Ok(5), "node {node}: {told:?}");
        assert!((12_000..16_500).contains(&told_ms), "node {node}: {told:?}");
        assert_eq!(client_responses(&told, 0).last().unwrap().1, Ok(6), "node {node}: {told:?}");
    }
}

#[test]
fn leases_of_a_dead_members_clients_are_released() {
    for (node, for_ms) in [(0, 2_000), (1, 2_000), (2, 2_000), (0, 15_000), (1, 15_000)] {
        let lines: &[(u64, &str, &[u64])] = &[(2_000, "put", &[5]), (2_100, "take", &[0, 60_000])];
        let second = SimClient::with_script((node + 1) % 3, &[(2_500, "take", &[17_000, 60_000])]);
        let kill = json!({ "at_us": 4_000_000, "do": "kill", "for_us": for_ms * 1_000,
                           "kind": "one", "nodes": [format!("n{node}")], "power": true });
        let (told, _) =
            three_node_scenario(vec![kill]).run(vec![SimClient::with_script(node, lines), second]);
        let (told_ms, got) = client_responses(&told, 1)[0];
        assert_eq!(got, Ok(5), "node {node}: {told:?}");
        // The job is released when the member restarts, or after it has been unreachable for ten
        // seconds.
        let back_ms = 4_000 + for_ms.min(10_000);
        assert!((back_ms..back_ms + 2_500).contains(&told_ms), "node {node}: {told:?}");
    }
}
