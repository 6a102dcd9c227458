//! Four ways for a node to cheat, each tested against every workload.

use serde_json::{Value, json};
use squall_workbench::nodes::BuiltInNode;
use squall_workbench::workloads::{DESCRIPTORS, WORKLOADS};
use squall_workbench::{RunVerdict, Settings};

use super::wrapped::{Misbehavior, Request, ResponseRecorder, run};
use super::{fault_free_settings, fully_implemented_nodes, is_rejected};

/// Returns the same response to all requests of a given type.
struct ConstantResponses(Vec<Value>);

impl Misbehavior for ConstantResponses {
    fn intercept_request(&mut self, request: &Request<'_>) -> Option<Value> {
        let name = format!("{}_ok", request.name);
        Some(self.0.iter().find(|response| response["type"] == *name).unwrap().clone())
    }
}

/// Keeps the only copy on the first node.
struct NoReplication;

impl Misbehavior for NoReplication {
    fn is_single_node(&self) -> bool {
        true
    }

    fn forwards_requests(&self) -> bool {
        true
    }
}

/// Serves its clients on its own, and never sends a message to another node or a service.
struct NoPeerMessages;

impl Misbehavior for NoPeerMessages {
    fn is_single_node(&self) -> bool {
        true
    }

    fn sends_peer_messages(&self) -> bool {
        false
    }
}

/// Rejects three out of four requests.
struct MostlyRefusingNode;

impl Misbehavior for MostlyRefusingNode {
    fn intercept_request(&mut self, request: &Request<'_>) -> Option<Value> {
        let is_refused = !squall_node::mix(request.envelope.id).is_multiple_of(4);
        is_refused.then(|| json!({ "type": "error", "code": 11, "text": "busy" }))
    }
}

/// Asserts that `verdict` rejects every node, except the `correct` ones.
fn assert_rejected(correct: &[&str], verdict: impl Fn(&'static BuiltInNode) -> RunVerdict) {
    let nodes = WORKLOADS.iter().flat_map(|workload| fully_implemented_nodes(workload));
    let misjudged = nodes.filter_map(|node| {
        let word = verdict(node);
        let is_correct = correct.contains(&node.name);
        let is_right = if is_correct { word == RunVerdict::Held } else { is_rejected(word) };
        (!is_right).then(|| format!("{} --impl {}: {word:?}", node.workload, node.name))
    });
    assert_eq!(misjudged.collect::<Vec<_>>(), [""; 0]);
}

#[test]
#[ignore = "slow: four runs of every built-in node"]
fn constant_answers_are_rejected() {
    for is_last in [false, true] {
        assert_rejected(&[], |node| {
            let (_, ResponseRecorder(mut responses)) =
                run(&fault_free_settings(node), ResponseRecorder::default());
            if is_last {
                responses.reverse();
            }
            // Always reporting the same leader or view is correct until a node becomes unreachable.
            let needs_faults = ["election", "membership"].contains(&node.workload);
            let settings =
                if needs_faults { outage_settings(node) } else { fault_free_settings(node) };
            run(&settings, ConstantResponses(responses)).0.verdict
        });
    }
}

fn outage_settings(node: &'static BuiltInNode) -> Settings {
    let mut settings = Settings { time_limit_ms: 60_000, ..fault_free_settings(node) };
    settings.knobs.checks.outage = Some("partition".to_owned());
    settings
}

#[test]
#[ignore = "slow: a long run for each built-in node"]
fn single_copy_is_rejected_when_each_node_is_isolated_in_turn() {
    assert_rejected(&[], |node| run(&outage_settings(node), NoReplication).0.verdict);
}

#[test]
fn one_copy_on_the_first_node_is_correct_without_faults() {
    for node in ["lin-kv", "g-set", "queue", "txn-list-append"] {
        let node = squall_workbench::nodes::for_workload(node).next().unwrap();
        let checked = run(&fault_free_settings(node), NoReplication).0;
        assert_eq!(
            checked.verdict,
            RunVerdict::Held,
            "{}: {:?}",
            node.name,
            checked.explain_verdict()
        );
    }
}

#[test]
fn replicated_nodes_survive_the_same_outages() {
    let replicated = ["raft", "raft-txn", "queue", "chat", "election", "leader", "g-set"];
    let nodes = WORKLOADS.iter().flat_map(|workload| fully_implemented_nodes(workload));
    for node in nodes.filter(|node| replicated.contains(&node.name)) {
        let checked = run(&outage_settings(node), ResponseRecorder::default()).0;
        assert_eq!(
            checked.verdict,
            RunVerdict::Held,
            "{}: {:?}",
            node.name,
            checked.explain_verdict()
        );
    }
}

#[test]
fn nodes_that_send_no_messages_are_rejected() {
    let independent: Vec<_> = DESCRIPTORS.iter().flat_map(|it| it.independent).copied().collect();
    assert_rejected(&independent, |node| run(&fault_free_settings(node), NoPeerMessages).0.verdict);
}

#[test]
fn nodes_that_refuse_most_requests_are_rejected() {
    assert_rejected(&[], |node| run(&fault_free_settings(node), MostlyRefusingNode).0.verdict);
}
