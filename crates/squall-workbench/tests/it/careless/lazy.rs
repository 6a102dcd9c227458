//! Four ways for a node to cheat, each tested against every workload.

use serde_json::{Value, json};
use squall_workbench::nodes::Embedded;
use squall_workbench::workloads::{DESCRIPTORS, WORKLOADS};
use squall_workbench::{Settings, Word};

use super::wrapped::{Conduct, Honest, Request, run};
use super::{calm, full_nodes, is_rejected};

/// Returns the same response to all requests of a given type.
struct Constant(Vec<Value>);

impl Conduct for Constant {
    fn answer(&mut self, request: &Request<'_>) -> Option<Value> {
        let name = format!("{}_ok", request.name);
        Some(self.0.iter().find(|response| response["type"] == *name).unwrap().clone())
    }
}

/// Keeps the only copy on the first node.
struct OneCopy;

impl Conduct for OneCopy {
    fn is_alone(&self) -> bool {
        true
    }

    fn forwards(&self) -> bool {
        true
    }
}

/// Serves its clients on its own, and never sends a message to another node or a service.
struct Silent;

impl Conduct for Silent {
    fn is_alone(&self) -> bool {
        true
    }

    fn talks(&self) -> bool {
        false
    }
}

/// Rejects three out of four requests.
struct Refusing;

impl Conduct for Refusing {
    fn answer(&mut self, request: &Request<'_>) -> Option<Value> {
        let is_refused = !squall_node::mix(request.envelope.id).is_multiple_of(4);
        is_refused.then(|| json!({ "type": "error", "code": 11, "text": "busy" }))
    }
}

/// Asserts that `verdict` rejects every node, except the `correct` ones.
fn assert_rejected(correct: &[&str], verdict: impl Fn(&'static Embedded) -> Word) {
    let nodes = WORKLOADS.iter().flat_map(|workload| full_nodes(workload));
    let misjudged = nodes.filter_map(|node| {
        let word = verdict(node);
        let is_correct = correct.contains(&node.name);
        let is_right = if is_correct { word == Word::Held } else { is_rejected(word) };
        (!is_right).then(|| format!("{} --impl {}: {word:?}", node.workload, node.name))
    });
    assert_eq!(misjudged.collect::<Vec<_>>(), [""; 0]);
}

#[test]
#[ignore = "slow: four runs of every built-in node"]
fn constant_answers_are_rejected() {
    for is_last in [false, true] {
        assert_rejected(&[], |node| {
            let (_, Honest(mut responses)) = run(&calm(node), Honest::default());
            if is_last {
                responses.reverse();
            }
            // Always reporting the same leader or view is correct until a node becomes unreachable.
            let needs_faults = ["election", "membership"].contains(&node.workload);
            let settings = if needs_faults { outages(node) } else { calm(node) };
            run(&settings, Constant(responses)).0.word
        });
    }
}

fn outages(node: &'static Embedded) -> Settings {
    let options = vec![("outage", "partition".into())];
    Settings { options, time_limit_ms: 60_000, ..calm(node) }
}

#[test]
fn single_copy_is_rejected_when_each_node_is_isolated_in_turn() {
    assert_rejected(&[], |node| run(&outages(node), OneCopy).0.word);
}

#[test]
fn one_copy_on_the_first_node_is_correct_without_faults() {
    for node in ["lin-kv", "g-set", "queue", "txn-list-append"] {
        let node = squall_workbench::nodes::of_workload(node).next().unwrap();
        let judged = run(&calm(node), OneCopy).0;
        assert_eq!(judged.word, Word::Held, "{}: {:?}", node.name, judged.why());
    }
}

#[test]
fn replicated_nodes_survive_the_same_outages() {
    let replicated = ["raft", "raft-txn", "queue", "chat", "election", "leader", "g-set"];
    let nodes = WORKLOADS.iter().flat_map(|workload| full_nodes(workload));
    for node in nodes.filter(|node| replicated.contains(&node.name)) {
        let judged = run(&outages(node), Honest::default()).0;
        assert_eq!(judged.word, Word::Held, "{}: {:?}", node.name, judged.why());
    }
}

#[test]
fn nodes_that_send_no_messages_are_rejected() {
    let independent: Vec<_> = DESCRIPTORS.iter().flat_map(|it| it.independent).copied().collect();
    assert_rejected(&independent, |node| run(&calm(node), Silent).0.word);
}

#[test]
fn nodes_that_refuse_most_requests_are_rejected() {
    assert_rejected(&[], |node| run(&calm(node), Refusing).0.word);
}
