//! Disk faults: how they affect a node, and when the node restarts.

use serde_json::{Value, json};

use crate::fixture::{FinishedRun, Scenario, kill_fault, scripted_request};

/// Returns a fault on the disk of n1 from 10 to 110 ms.
fn disk_fault(what: &str, words: Value) -> Value {
    let mut event = json!({ "at_us": 10_000, "do": what, "for_us": 100_000, "nodes": ["n1"] });
    let (Some(event_words), Value::Object(words)) = (event.as_object_mut(), words) else {
        panic!("both are objects");
    };
    event_words.extend(words);
    event
}

fn run(events: Vec<Value>, lines: &[crate::fixture::ScriptedRequest]) -> FinishedRun {
    Scenario { events, requests: lines.to_vec(), ..Scenario::default() }.run()
}

/// Returns the times, in ms, at which n1 started, exited or was killed.
fn lifecycle_events(ran: &FinishedRun) -> Vec<(u64, String)> {
    let row = |line: Value| {
        let what = line["do"].as_str().unwrap().to_owned();
        (line["t"].as_u64().unwrap() / 1_000_000, what)
    };
    ran.lines_for("life", "n1").into_iter().map(row).collect()
}

fn lifecycle_event(at: u64, what: &str) -> (u64, String) {
    (at, what.to_owned())
}

#[test]
fn slow_disk_delays_responses_and_stalled_disk_blocks_them() {
    let lines = [
        scripted_request(20, 1, "put", 1),
        scripted_request(21, 1, "claim", 2),
        scripted_request(120, 1, "put", 3),
    ];
    let slow = disk_fault("disk", json!({ "kind": "slow", "by_us": [30_000, 30_000] }));
    let ran = run(vec![slow], &lines);
    assert_eq!(ran.responses()[&0].0, 54_000, "a sync takes 4 ms and 30 more");
    let ran = run(vec![disk_fault("disk", json!({ "kind": "stall" }))], &lines);
    assert_eq!(ran.responses()[&0].0, 110_000);
    assert_eq!(ran.responses()[&1].0, 21_000, "what needs no disk goes on");
    assert_eq!(lifecycle_events(&ran), [lifecycle_event(0, "start")]);
}

#[test]
fn node_stops_on_disk_failure_and_restarts() {
    for kind in ["failing-sync", "failing-write"] {
        let lines = [
            scripted_request(5, 1, "put", 1),
            scripted_request(20, 1, "put", 2),
            scripted_request(200, 1, "get", 0),
        ];
        let ran = run(vec![disk_fault("disk", json!({ "kind": kind }))], &lines);
        let stops = if kind == "failing-sync" { 24 } else { 20 };
        let expected = [
            lifecycle_event(0, "start"),
            lifecycle_event(stops, "exit"),
            lifecycle_event(110, "start"),
        ];
        assert_eq!(lifecycle_events(&ran), expected, "{kind}");
        assert!(!ran.responses().contains_key(&1), "what was never durable is never acknowledged");
        assert_eq!(ran.responses()[&2].1, json!(1), "{kind}: what was is there");
        assert!(ran.report.exits.is_empty(), "that is the disk's doing");
    }
}

#[test]
fn panic_on_an_unreadable_log_at_startup_is_reported() {
    // The keeper panics if its log is unreadable, and a disk fault does not excuse a panic.
    let lines = [scripted_request(5, 1, "put", 1)];
    let events = vec![
        disk_fault("disk", json!({ "kind": "failing-read" })),
        kill_fault(20, 10, &["n1"], true),
    ];
    let ran = run(events, &lines);
    assert_eq!(ran.report.exits, [("n1".to_owned(), "panicked".to_owned())]);
}

#[test]
fn full_disk_rejects_growth_until_the_fault_ends() {
    let lines = [
        scripted_request(5, 1, "put", 1),
        scripted_request(200, 1, "put", 2),
        scripted_request(300, 1, "get", 0),
    ];
    let ran = run(vec![disk_fault("disk", json!({ "kind": "full", "bytes": 10 }))], &lines);
    assert_eq!(ran.responses()[&2].1, json!(3));
}

#[test]
fn corruption_ends_with_its_fault() {
    for what in ["disk-latent", "disk-rot", "disk-misdirect", "disk-meta"] {
        let lines: Vec<_> = (0..4)
            .map(|n| scripted_request(n + 1, 1, "put", 1 << n))
            .chain([scripted_request(300, 1, "get", 0)])
            .collect();
        let mut late = kill_fault(150, 10, &["n1"], true);
        late["id"] = json!(2);
        let ran = run(vec![disk_fault(what, json!({ "kind": "minority" })), late], &lines);
        assert_eq!(ran.responses()[&4].1, json!(15), "{what}");
    }
}

#[test]
fn disk_fault_parameters_are_validated() {
    for (words, known) in [
        (json!({ "kind": "tired" }), "slow, stall"),
        (json!({ "kind": "slow" }), "by_us"),
        (json!({ "kind": "slow", "by_us": [9, 3] }), "shortest first"),
        (json!({ "kind": "full" }), "bytes"),
    ] {
        let stage = Scenario { events: vec![disk_fault("disk", words)], ..Scenario::default() };
        let error = stage.plan().unwrap_err();
        assert!(error.to_string().contains(known), "{error}");
    }
}
