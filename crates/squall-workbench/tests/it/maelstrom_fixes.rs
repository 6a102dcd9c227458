//! Cases that Maelstrom is known to handle or check incorrectly.

use std::cell::RefCell;

use serde_json::{Value, json};
use squall_workbench::{RunVerdict, Settings, TOPOLOGIES};

use crate::fixture::{
    generate_plan, run_and_check, run_and_trace, settings, with_faults, with_nodes,
};
use crate::scripted_node::run_scripted;

#[test]
fn single_node_in_a_line_topology_has_no_neighbors() {
    let line = TOPOLOGIES.iter().find(|shape| shape.name == "line").unwrap();
    let settings = Settings { topology: line, ..with_nodes(1, settings("broadcast")) };
    let trace = run_and_trace(&generate_plan(&settings, 1));
    let told = trace.iter().find(|line| line["k"] == "send" && line["name"] == "topology");
    assert_eq!(told.unwrap()["body"]["topology"], json!({ "n0": [] }));
}

#[test]
fn an_element_whose_add_was_refused_must_not_be_read() {
    let elements = RefCell::new(Vec::new());
    let lied = run_scripted(&with_nodes(1, settings("g-set")), move |name, id, body, _| {
        let body: Value = serde_json::from_str(body).unwrap();
        vec![if name == "add" {
            elements.borrow_mut().push(body["element"].clone());
            format!(r#"{{"type":"error","in_reply_to":{id},"code":11}}"#)
        } else {
            let all = json!(*elements.borrow());
            format!(r#"{{"type":"read_ok","in_reply_to":{id},"value":{all}}}"#)
        }]
    });
    let outcome = &lied.checked.promises[0].1;
    let classes: Vec<_> = outcome.anomalies.iter().map(|it| it.class.name).collect();
    assert_eq!(
        (lied.checked.verdict, classes[0]),
        (RunVerdict::Broken, "aborted-read"),
        "{classes:?}"
    );
}

#[test]
fn consumers_start_at_the_committed_offset() {
    let settings = Settings { rate_millionths: 500_000_000, ..with_nodes(1, settings("kafka")) };
    let lied = run_scripted(&settings, |name, id, body, _| {
        let body: Value = serde_json::from_str(body).unwrap();
        let keys = body["keys"].as_array().into_iter().flatten();
        let sevens: serde_json::Map<_, _> =
            keys.map(|key| (key.as_str().unwrap().to_owned(), json!(7))).collect();
        vec![match name {
            "list_committed_offsets" => {
                let offsets = json!(sevens);
                format!(r#"{{"type":"{name}_ok","in_reply_to":{id},"offsets":{offsets}}}"#)
            }
            "poll" => format!(r#"{{"type":"poll_ok","in_reply_to":{id},"msgs":{{}}}}"#),
            _ => format!(r#"{{"type":"error","in_reply_to":{id},"code":11}}"#),
        }]
    });
    let polls = lied.trace.iter().filter(|line| line["k"] == "send" && line["name"] == "poll");
    let offsets = polls.flat_map(|poll| poll["body"]["offsets"].as_object().unwrap().values());
    let offsets: Vec<_> = offsets.collect();
    assert!(offsets.len() > 20 && offsets.iter().all(|offset| **offset == 7), "{offsets:?}");
}

/// In Maelstrom, a client that falls more than 32 changes behind can see an older state than it saw
/// before.
#[test]
fn seq_kv_is_monotonic_however_far_a_client_lags() {
    let settings = Settings { args: vec!["seq-kv".to_owned()], ..settings("lin-kv") };
    let settings = Settings { rate_millionths: 500_000_000, ..with_nodes(2, settings) };
    let trace = run_and_trace(&generate_plan(&with_faults(&["pause"], settings), 1));
    let notes = trace.iter().filter(|line| line["k"] == "note" && line["a"] == "seq-kv");
    let (mut seen, mut farthest) = (std::collections::BTreeMap::new(), 0);
    for note in notes {
        let field = |name: &str| note["fields"][name].as_u64().unwrap();
        let before = seen.insert(field("client"), field("state")).unwrap_or(0);
        assert!(before <= field("state"), "{note} after {before}");
        farthest = farthest.max(field("newest") - before);
    }
    assert!(farthest > 32, "{farthest}");
}

#[test]
fn replicas_that_never_converge_are_reported() {
    // With a latency longer than the run, no message ever arrives.
    let note = |latency_ms: u64| {
        let checked =
            run_and_check(&generate_plan(&Settings { latency_ms, ..settings("local-txn") }, 1));
        assert_eq!(checked.verdict, RunVerdict::Held);
        checked.results.get("workload").unwrap().to_json()
    };
    assert!(!note(0).contains("never converged"));
    assert!(note(1_000_000).contains("never converged"));
}
