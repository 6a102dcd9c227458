//! Faults that affect no node, and how they influence the verdict.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_workbench::Settings;
use squall_world::EventPlan;

use crate::fixture::{generate_plan, run_and_check, settings, with_faults, with_nodes};
use crate::scripted_node::run_scripted;

fn single_node_settings(node: &str) -> Settings {
    let settings = with_nodes(1, settings(node));
    let settings = Settings { fault_interval_ms: 60_000, rpc_timeout_ms: Some(500), ..settings };
    with_faults(&["partition"], settings)
}

#[test]
fn partitioning_a_single_node_cluster_excuses_no_failures() {
    for node in ["echo", "unique-ids", "broadcast", "lin-kv"] {
        let lied = run_scripted(&single_node_settings(node), |_, _, _, _| Vec::new());
        assert_eq!(lied.checked.verdict.as_str(), "broken", "{node}: nobody answered");
        assert!(
            lied.finding_codes().iter().any(|(code, _)| *code == "SQ07"),
            "{node}: {:?}",
            lied.finding_codes()
        );
        assert_eq!(lied.checked.faults, BTreeMap::new(), "{node}");
    }
}

#[test]
fn run_is_not_exercised_if_no_fault_took_effect() {
    let checked = run_and_check(&generate_plan(&single_node_settings("echo"), 1));
    assert_eq!(checked.verdict.as_str(), "not exercised");
    let (_, outcome) = checked.promises.last().unwrap();
    let reason = outcome.reason.as_ref().unwrap();
    assert_eq!(reason.text, "no fault took effect: partition");
    assert!(reason.how_to_decide.contains("--node-count"), "{}", reason.how_to_decide);
}

/// Returns a fault event that starts at `at_s` and lasts `for_s` seconds.
fn fault_event(id: u64, (at_s, for_s): (u64, u64), what: &str, parameters: Value) -> EventPlan {
    let Value::Object(parameters) = parameters else { unreachable!() };
    EventPlan {
        id,
        parameters,
        ..EventPlan::at(
            squall_world::faults::find(what).unwrap().kind,
            at_s * 1_000_000,
            for_s * 1_000_000,
        )
    }
}

/// Followers with stalled disks still receive messages from the leader, but persist nothing.
/// Clients of the leader get an error as quickly as clients of the followers.
#[test]
fn requests_fail_instead_of_hanging_when_disks_stall() {
    let settings = with_nodes(3, settings("raft"));
    let settings = Settings { time_limit_ms: 15_000, rpc_timeout_ms: Some(60_000), ..settings };
    let mut plan = (*generate_plan(&settings, 1)).clone();
    let stall = json!({ "kind": "stall", "nodes": ["n0", "n1", "n2"] });
    plan.events = vec![fault_event(1, (2, 60), "disk", stall)];
    let checked = run_and_check(&plan.into());
    let given_up = checked.goals.get("replica: a leader gives up on a command");
    assert!(given_up.is_some_and(|&count| count > 0), "{:?}", checked.goals);
    let ends = checked.history.events.iter().filter(|event| event.error.is_some());
    let told: Vec<String> = ends.map(|event| event.error.as_ref().unwrap().to_edn()).collect();
    assert!(told.iter().any(|why| why.contains("too few members")), "{told:#?}");
}

#[test]
fn only_faults_that_take_effect_are_counted() {
    let mut plan = (*generate_plan(&with_nodes(3, settings("echo")), 1)).clone();
    let third = json!({ "kind": "minority-third", "groups": [[], ["n0", "n1", "n2"]] });
    let one = json!({ "kind": "one", "groups": [["n0"], ["n1", "n2"]] });
    let kill = |nodes: &[&str]| json!({ "kind": "minority-third", "nodes": nodes, "power": true });
    plan.events = vec![
        fault_event(1, (1, 1), "partition", third),
        fault_event(2, (3, 1), "partition", one),
        fault_event(3, (5, 1), "kill", kill(&[])),
        fault_event(4, (7, 1), "kill", kill(&["n1"])),
    ];
    let checked = run_and_check(&plan.into());
    assert_eq!(checked.verdict.as_str(), "held");
    let counts = [("partition".to_owned(), 1), ("kill".to_owned(), 1)];
    assert_eq!(checked.faults, BTreeMap::from(counts));
}

#[test]
fn faults_take_effect_in_small_clusters() {
    for (fault, count) in
        [("partition", 2), ("partition", 3), ("partition-one-way", 2), ("kill", 1), ("kill", 3)]
    {
        let settings = with_nodes(count, with_faults(&[fault], settings("echo")));
        for seed in 0..20 {
            let plan = generate_plan(&settings, seed);
            let struck = run_and_check(&plan).faults[fault];
            assert_eq!(struck, plan.events.len() as u64, "{fault} of {count}, seed {seed}");
        }
    }
}

#[test]
fn effects_of_an_edit_are_not_blamed_on_the_node() {
    let mut plan = (*generate_plan(&with_nodes(3, settings("echo")), 1)).clone();
    // Any of the first clients may be the one that sends to n0.
    let edit = |client: u64| {
        let from = format!("c{client}");
        let which = json!({ "from": from, "to": "n0", "name": "echo", "k": 0 });
        serde_json::from_value(json!({ "drop": which })).unwrap()
    };
    plan.edits = (0..10).map(edit).collect();
    let checked = run_and_check(&plan.into());
    let lost = checked.faults["edit"];
    assert!(lost >= 1 && checked.unmet.len() as u64 == 10 - lost, "{:?}", checked.unmet);
    let timeouts = checked.history.events.iter().filter(|event| event.error.is_some()).count();
    assert_eq!(timeouts as u64, lost);
    assert!(checked.findings.is_empty(), "{:?}", checked.findings);
    assert_eq!(checked.verdict.as_str(), "held");
}
