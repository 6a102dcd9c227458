//! Kills, restarts, and the state that survives them.

use serde_json::json;

use crate::fixture::{Scenario, kill_fault, scripted_request};

fn single_node_scenario(
    requests: Vec<crate::fixture::ScriptedRequest>,
    events: Vec<serde_json::Value>,
) -> Scenario {
    Scenario { nodes: 1, requests, events, ..Scenario::default() }
}

#[test]
fn kill_without_power_loss_preserves_writes() {
    // The kill occurs 1 ms into a 4 ms sync.
    let lines = || vec![scripted_request(0, 0, "claim", 5), scripted_request(100, 0, "get", 0)];
    let ran = single_node_scenario(lines(), vec![kill_fault(1, 10, &["n0"], false)]).run();
    assert_eq!(ran.responses()[&1].1, json!(5));
    let ran = single_node_scenario(lines(), vec![kill_fault(1, 10, &["n0"], true)]).run();
    let after_power_loss = ran.responses()[&1].1.clone();
    // A random part of the unsynced data survives, so both outcomes occur across seeds.
    let mut sums = std::collections::BTreeSet::from([after_power_loss.to_string()]);
    for seed in 2..30 {
        let ran = Scenario {
            seed,
            ..single_node_scenario(lines(), vec![kill_fault(1, 10, &["n0"], true)])
        }
        .run();
        sums.insert(ran.responses()[&1].1.to_string());
    }
    assert_eq!(sums.into_iter().collect::<Vec<_>>(), ["0", "5"]);
}

#[test]
fn synced_data_survives_power_loss() {
    for seed in 0..50 {
        let lines = (0..20)
            .map(|i| scripted_request(i * 3, 0, "put", 1 << i))
            .chain([scripted_request(500, 0, "get", 0)]);
        let stage = single_node_scenario(lines.collect(), vec![kill_fault(31, 60, &["n0"], true)]);
        let ran = Scenario { seed, ..stage }.run();
        let answers = ran.responses();
        let sum = answers[&20].1.as_u64().unwrap();
        for (line, (_, n)) in answers.iter().filter(|(line, _)| **line < 20) {
            let n = n.as_u64().unwrap();
            assert_eq!(sum & n, n, "seed {seed}: line {line} was acknowledged and is lost");
        }
        assert!(answers.len() > 2, "some were acknowledged before the kill");
    }
}

#[test]
fn incarnations_are_numbered() {
    let mut second = kill_fault(100, 50, &["n1"], true);
    second["id"] = json!(2);
    let events = vec![kill_fault(10, 20, &["n1"], false), second];
    let ran = Scenario { events, ..Scenario::default() }.run();
    let incarnation = |line: serde_json::Value| {
        (line["t"].as_u64().unwrap() / 1_000_000, line["do"].clone(), line["incarnation"].clone())
    };
    let incarnations: Vec<_> = ran.lines_for("life", "n1").into_iter().map(incarnation).collect();
    let row = |at: u64, what: &str, incarnation: u64| (at, json!(what), json!(incarnation));
    let expected = [
        row(0, "start", 0),
        row(10, "kill", 0),
        row(30, "start", 1),
        row(100, "kill", 1),
        row(150, "start", 2),
    ];
    assert_eq!(incarnations, expected);
    assert!(ran.report.exits.is_empty(), "a kill is no exit");
}

#[test]
fn overlapping_kills_cause_a_single_restart() {
    let mut second = kill_fault(20, 50, &["n0"], false);
    second["id"] = json!(2);
    let ran =
        single_node_scenario(Vec::new(), vec![kill_fault(10, 20, &["n0"], false), second]).run();
    let incarnations = ran.lines_for("life", "n0");
    let times: Vec<_> = incarnations.iter().map(|l| l["t"].as_u64().unwrap() / 1_000_000).collect();
    // The node stays down until both kills have ended.
    assert_eq!(times, [0, 10, 70]);
}

#[test]
fn power_loss_while_down_discards_unsynced_writes() {
    // The first kill preserves the page cache, and the second discards it. Both last until 30 ms.
    let mut dark = kill_fault(5, 25, &["n0"], true);
    dark["id"] = json!(2);
    let mut sums = std::collections::BTreeSet::new();
    for seed in 0..30 {
        let lines = vec![scripted_request(0, 0, "claim", 5), scripted_request(100, 0, "get", 0)];
        let stage =
            single_node_scenario(lines, vec![kill_fault(1, 29, &["n0"], false), dark.clone()]);
        let ran = Scenario { seed, ..stage }.run();
        sums.insert(ran.responses()[&1].1.to_string());
    }
    assert!(sums.contains("0"), "the unsynced write outlives every power loss: {sums:?}");
}

#[test]
fn timers_and_syncs_of_a_previous_incarnation_are_canceled() {
    let killed = |events| {
        let lines = vec![scripted_request(0, 0, "ring", 100), scripted_request(0, 0, "put", 3)];
        single_node_scenario(lines, events).run()
    };
    let undisturbed = killed(Vec::new());
    assert_eq!(undisturbed.lines_for("note", "n0").len(), 1);
    let ran = killed(vec![kill_fault(1, 10, &["n0"], false)]);
    assert_eq!(ran.lines_for("timer", "n0").len(), 0, "{}", ran.trace);
    assert!(!ran.responses().contains_key(&1), "the answer that was held died with its node");
    // The sync of the previous incarnation never completed, but that of the next one did.
    let disk = ran.lines_for("disk", "n0").into_iter();
    let disk: Vec<_> = disk.map(|line| (line["do"].clone(), line["t"].as_u64().unwrap())).collect();
    let expected = [
        (json!("write"), 0),
        (json!("sync"), 0),
        (json!("sync"), 11_000_000),
        (json!("synced"), 15_000_000),
    ];
    assert_eq!(disk, expected);
    // Events: two starts, the client's two request timers and its end timer, two messages, the
    // kill, the restart and a sync.
    assert_eq!(ran.report.events, 2 + 3 + 2 + 1 + 1 + 1);
}

#[test]
fn messages_go_to_the_incarnation_running_at_delivery_time() {
    let stage = Scenario {
        latency_us: 100_000,
        events: vec![kill_fault(60, 60, &["n1"], true)],
        requests: vec![
            scripted_request(0, 0, "pass", 1),
            scripted_request(40, 0, "pass", 2),
            scripted_request(90, 0, "pass", 3),
        ],
        ..Scenario::default()
    };
    let ran = stage.run();
    let row = |n: u64, at_us: u64, why: &str| (n, at_us, why.to_owned());
    let expected = [row(1, 100_000, "down"), row(2, 140_000, "recv"), row(3, 190_000, "recv")];
    assert_eq!(ran.message_outcomes("ping", "n1"), expected);
}

#[test]
fn all_nodes_restart_when_the_cluster_heals() {
    // The script ends at 100 ms; the kill would have lasted ten seconds.
    let stage = Scenario {
        end_us: 100_000,
        events: vec![kill_fault(10, 10_000, &["n0"], true)],
        ..Scenario::default()
    };
    let ran = stage.run();
    let incarnations = ran.lines_for("life", "n0");
    assert_eq!(incarnations.last().unwrap()["do"], "start");
    assert_eq!(incarnations.last().unwrap()["t"], 100_000_000);
}
