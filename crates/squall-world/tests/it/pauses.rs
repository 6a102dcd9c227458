//! A paused node makes no progress, and later resumes where it left off.

use serde_json::{Value, json};

use crate::fixture::{FinishedRun, Scenario, kill_fault, scripted_request};

/// Returns a fault that pauses `nodes` at `at_ms` for `for_ms`.
fn pause_fault(at_ms: u64, for_ms: u64, nodes: &[&str]) -> Value {
    json!({ "at_us": at_ms * 1_000, "do": "pause", "for_us": for_ms * 1_000,
            "kind": "one", "nodes": nodes })
}

fn timed_events(ran: &FinishedRun, kind: &str, node: &str) -> Vec<(u64, Value)> {
    let row = |line: Value| (line["t"].as_u64().unwrap() / 1_000_000, line["do"].clone());
    ran.lines_for(kind, node).into_iter().map(row).collect()
}

#[test]
fn messages_and_timers_are_queued_in_order() {
    let requests = vec![
        scripted_request(5, 1, "ring", 10),
        scripted_request(12, 1, "put", 1),
        scripted_request(20, 1, "put", 2),
        scripted_request(21, 0, "get", 0),
    ];
    let ran =
        Scenario { requests, events: vec![pause_fault(10, 40, &["n1"])], ..Scenario::default() }
            .run();
    let answers = ran.responses();
    // The 4 ms syncs start when the node resumes, and run one after the other.
    assert_eq!((answers[&1].0, answers[&2].0), (54_000, 58_000));
    assert_eq!(answers[&3].0, 21_000, "the others go on");
    let order: Vec<_> = ran
        .trace_lines()
        .into_iter()
        .filter(|line| line["a"] == "n1" && line["t"] == 50_000_000)
        .filter(|line| ["recv", "timer", "life"].contains(&line["k"].as_str().unwrap()))
        .map(|line| line["k"].clone())
        .collect();
    assert_eq!(order, ["life", "recv", "timer", "recv"], "the timer was due at 15");
}

#[test]
fn sync_completes_during_a_pause_and_the_response_is_sent_later() {
    let requests = vec![scripted_request(9, 1, "put", 1), scripted_request(60, 1, "get", 0)];
    // Power is lost during the pause, and the synced data survives.
    let events = vec![pause_fault(10, 30, &["n1"]), kill_fault(20, 10, &["n1"], true)];
    for seed in 0..20 {
        let stage = Scenario {
            seed,
            requests: requests.clone(),
            events: events.clone(),
            ..Scenario::default()
        };
        assert_eq!(stage.run().responses()[&1].1, json!(1));
    }
    let ran =
        Scenario { requests, events: vec![pause_fault(10, 30, &["n1"])], ..Scenario::default() }
            .run();
    assert_eq!(ran.responses()[&0].0, 40_000);
}

#[test]
fn pauses_overlap_and_end_with_a_kill() {
    let requests = vec![scripted_request(35, 1, "get", 0)];
    let both = vec![pause_fault(10, 20, &["n1"]), pause_fault(20, 20, &["n1"])];
    let ran = Scenario { requests: requests.clone(), events: both, ..Scenario::default() }.run();
    let (start, pause_at, resume) = (json!("start"), json!("pause"), json!("resume"));
    assert_eq!(
        timed_events(&ran, "life", "n1"),
        [(0, start.clone()), (10, pause_at.clone()), (40, resume)]
    );
    assert_eq!(ran.responses()[&0].0, 40_000);

    // A node that is killed and restarted is no longer paused.
    let events = vec![pause_fault(10, 90, &["n1"]), kill_fault(20, 10, &["n1"], false)];
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    let incarnations = timed_events(&ran, "life", "n1");
    assert_eq!(
        incarnations,
        [(0, start.clone()), (10, pause_at), (20, json!("kill")), (30, start)]
    );
    assert_eq!(ran.responses()[&0].0, 35_000);
}

#[test]
fn a_read_that_ends_during_a_pause_takes_effect_after_it() {
    let lines = vec![scripted_request(10, 1, "vote", 7), scripted_request(14, 1, "vote", 8)];
    let slow = Scenario { read_us: [5_000, 5_000], sync_us: [1_000, 1_000], ..Scenario::default() };
    for (from, length) in [(12, 10), (12, 1), (11, 100)] {
        let events = vec![pause_fault(from, length, &["n1"])];
        let ran = Scenario { requests: lines.clone(), events, ..slow.clone() }.run();
        let free = (from + length).max(15) * 1_000;
        // The second vote reads the value that the first one wrote. The sync of that write
        // completes during the read, and the node is notified afterwards.
        assert_eq!(ran.responses()[&0], (free + 5_000, json!(7)), "{from} {length}");
        assert_eq!(ran.responses()[&1], (free + 5_000, json!(7)), "{from} {length}");
    }
}
