//! A fault can wait for a trigger, and then starts at exactly that moment.

use serde_json::{Value, json};

use crate::fixture::{
    FinishedRun, Scenario, kill_fault, partition_fault, scripted_request, with_trigger,
};

/// Runs a node that votes, receives more vote requests, and loses power on `trigger`.
fn run_voting_node(trigger: Value, after_us: u64) -> FinishedRun {
    let requests = vec![
        scripted_request(10, 1, "vote", 7),
        scripted_request(12, 1, "vote", 8),
        scripted_request(60, 1, "vote", 9),
    ];
    let events = vec![with_trigger(kill_fault(0, 20, &["n1"], true), trigger, after_us)];
    Scenario { requests, events, ..Scenario::default() }.run()
}

/// Returns the trace line that starts the first fault, and the line of its cause.
fn first_fault_and_cause(ran: &FinishedRun) -> (Value, Value) {
    let lines = ran.trace_lines();
    let is_begin = |line: &&Value| line["k"] == "fault" && line["do"] == "begin";
    let begin = lines.iter().find(is_begin).expect("the fault begins").clone();
    let cause = usize::try_from(begin["c"].as_u64().expect("a cause")).unwrap();
    (begin, lines[cause].clone())
}

#[test]
fn each_kind_of_trigger_fires_at_the_right_time() {
    // The sync takes 4 ms from the first vote, and both responses wait for it.
    for (trigger, at_us, kind, answered) in [
        (json!({ "received": "vote", "to": "n1" }), 10_000, "recv", vec![2]),
        (json!({ "write": "vote" }), 10_000, "disk", vec![2]),
        (json!({ "write": "vote", "node": "n1" }), 10_000, "disk", vec![2]),
        (json!({ "sync_start": "n1" }), 10_000, "disk", vec![2]),
        (json!({ "received": "vote", "nth": 2 }), 12_000, "recv", vec![2]),
        (json!({ "sync_end": "n1" }), 14_000, "disk", vec![0, 1, 2]),
        (json!({ "sent": "vote_ok", "from": "n1" }), 14_000, "send", vec![0, 1, 2]),
        (json!({ "sent": "vote_ok", "to": "c0", "nth": 2 }), 14_000, "send", vec![0, 1, 2]),
    ] {
        let ran = run_voting_node(trigger.clone(), 0);
        let (begin, cause) = first_fault_and_cause(&ran);
        assert_eq!(begin["t"], at_us * 1_000, "{trigger}");
        assert_eq!((&cause["t"], &cause["k"]), (&begin["t"], &json!(kind)), "{trigger}");
        assert_eq!(ran.responses().into_keys().collect::<Vec<_>>(), answered, "{trigger}");
        // An acknowledged vote is durable, so a request after the power loss gets the same
        // response.
        let last = if answered.len() == 3 { 7 } else { 9 };
        assert_eq!(ran.responses()[&2].1, json!(last), "{trigger}");
    }
}

#[test]
fn events_before_a_trigger_is_armed_do_not_count() {
    for (from_us, begins_at) in [(9_000, 10_000_000), (11_000, 12_000_000)] {
        let requests = vec![
            scripted_request(10, 1, "vote", 7),
            scripted_request(12, 1, "vote", 8),
            scripted_request(60, 1, "vote", 9),
        ];
        let mut event =
            with_trigger(kill_fault(0, 20, &["n1"], true), json!({ "received": "vote" }), 0);
        event["at_us"] = json!(from_us);
        let ran = Scenario { requests, events: vec![event], ..Scenario::default() }.run();
        assert_eq!(first_fault_and_cause(&ran).0["t"], begins_at, "from {from_us} µs on");
    }
}

#[test]
fn timed_fault_waits_for_its_trigger_for_half_its_duration() {
    let requests = vec![scripted_request(10, 1, "vote", 7), scripted_request(60, 1, "vote", 9)];
    let mut event =
        with_trigger(kill_fault(0, 20, &["n1"], true), json!({ "received": "vote" }), 0);
    event["at_us"] = json!(13_000);
    let ran = Scenario { requests, events: vec![event], ..Scenario::default() }.run();
    let incarnations: Vec<_> =
        ran.lines_for("life", "n1").iter().map(|line| line["t"].clone()).collect();
    assert_eq!(incarnations[incarnations.len() - 2..], [json!(23_000_000), json!(33_000_000)]);
}

#[test]
fn note_can_trigger_a_fault() {
    let requests = vec![scripted_request(10, 1, "ring", 5), scripted_request(11, 1, "ring", 9)];
    let rang = |node: &str| json!({ "note": "rang", "node": node, "nth": 2 });
    let events = vec![
        with_trigger(kill_fault(0, 20, &["n1"], false), rang("n1"), 1_500),
        with_trigger(kill_fault(0, 20, &["n2"], false), rang("n2"), 0),
    ];
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    let (begin, cause) = first_fault_and_cause(&ran);
    assert_eq!((&cause["k"], &cause["t"]), (&json!("note"), &json!(20_000_000)));
    assert_eq!(begin["t"], 21_500_000, "so long after its trigger");
    assert!(ran.lines_for("life", "n2").iter().all(|line| line["do"] != "kill"), "it told nothing");
}

#[test]
fn the_sender_of_a_message_is_killed_before_anything_else_happens() {
    // In a single instant, the response is sent, its sender is killed, and the next request to it
    // is lost.
    let requests = vec![
        scripted_request(10, 1, "get", 0),
        scripted_request(10, 1, "get", 1),
        scripted_request(10, 1, "get", 2),
    ];
    let sent = json!({ "sent": "get_ok", "from": "n1", "nth": 2 });
    let events = vec![with_trigger(kill_fault(0, 20, &["n1"], false), sent, 0)];
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    assert_eq!(ran.responses().into_keys().collect::<Vec<_>>(), [0, 1]);
    let fates: Vec<_> =
        ran.message_outcomes("get", "n1").into_iter().map(|(n, _, why)| (n, why)).collect();
    let expected = [(0, "recv"), (1, "recv"), (2, "down")];
    assert_eq!(fates, expected.map(|(n, why)| (n, why.to_owned())));
}

#[test]
fn lost_message_still_counts_as_sent() {
    let requests = vec![scripted_request(10, 0, "pass", 1)];
    let cut = partition_fault(0, 500, json!([["n0"], ["n1", "n2"]]));
    let trigger = |what: &str| json!({ what: "ping", "from": "n0", "to": "n1" });
    let events = vec![
        cut,
        with_trigger(kill_fault(0, 20, &["n2"], false), trigger("sent"), 0),
        with_trigger(kill_fault(0, 20, &["n1"], false), trigger("received"), 0),
    ];
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    let kills =
        |node: &str| ran.lines_for("life", node).iter().filter(|l| l["do"] == "kill").count();
    assert_eq!((kills("n2"), kills("n1")), (1, 0));
}

#[test]
fn no_fault_starts_once_the_cluster_heals() {
    // The last request coincides with the end of the run. The first trigger fires earlier, but its
    // delay postpones the fault until after the end.
    let requests = vec![scripted_request(90, 0, "pass", 1), scripted_request(100, 0, "pass", 2)];
    let events = vec![
        with_trigger(kill_fault(0, 20, &["n1"], false), json!({ "sent": "ping" }), 10_000),
        with_trigger(kill_fault(0, 20, &["n2"], false), json!({ "sent": "ping", "nth": 3 }), 0),
    ];
    let ran = Scenario { requests, events, end_us: 100_000, ..Scenario::default() }.run();
    assert!(ran.trace_lines().iter().all(|line| line["k"] != "fault"));
    // The second trigger has matched one of its three events, and the report shows this.
    let [unmet] = &ran.report.unmet[..] else { panic!("{:?}", ran.report.unmet) };
    assert!(unmet.starts_with("event 2 was never triggered"), "{unmet}");
    assert!(unmet.ends_with("saw 1 of 3 matches"), "{unmet}");
}

#[test]
fn triggered_fault_lasts_its_full_duration() {
    for (after_us, for_us) in [(0, 0), (10, 0), (0, 700), (10, 700)] {
        let sent = json!({ "sent": "get_ok" });
        let mut event = with_trigger(kill_fault(0, 0, &["n1"], false), sent, after_us);
        event["for_us"] = json!(for_us);
        let ran = Scenario {
            requests: vec![scripted_request(10, 1, "get", 0)],
            events: vec![event],
            ..Scenario::default()
        };
        let times: Vec<_> =
            ran.run().lines_for("fault", "nemesis").iter().map(|line| line["t"].clone()).collect();
        let begin = 10_000_000 + 1_000 * after_us;
        assert_eq!(times, [json!(begin), json!(begin + 1_000 * for_us)], "{after_us} {for_us}");
    }
}

#[test]
fn faults_triggered_by_one_step_start_in_trigger_order() {
    let kills = ["received", "write", "sync_start"].map(|what| {
        let name = match what {
            "received" => "put",
            "write" => "kept",
            _ => "n1",
        };
        with_trigger(kill_fault(0, 5, &["n2"], false), json!({ what: name, "nth": 2 }), 0)
    });
    let requests = vec![scripted_request(10, 1, "put", 1), scripted_request(20, 1, "put", 2)];
    let ran = Scenario { requests, events: kills.to_vec(), ..Scenario::default() }.run();
    let begun = ran.lines_for("fault", "nemesis").into_iter().filter(|line| line["do"] == "begin");
    let ids: Vec<_> = begun.map(|line| line["id"].clone()).collect();
    assert_eq!(ids, [1, 2, 3]);
}

#[test]
fn observing_or_forking_does_not_change_a_run_with_triggers() {
    let requests = (0..40).map(|n| scripted_request(n * 10, 1, "put", n)).collect();
    let events = vec![
        with_trigger(kill_fault(0, 25, &["n1"], true), json!({ "write": "kept", "nth": 3 }), 0),
        with_trigger(
            kill_fault(0, 25, &["n1"], true),
            json!({ "sync_start": "n1", "nth": 12 }),
            700,
        ),
        with_trigger(kill_fault(0, 25, &["n1"], true), json!({ "note": "woke", "nth": 2 }), 30_000),
    ];
    let stage = Scenario { requests, events, ..Scenario::default() };
    let observed = stage.run();
    assert_eq!(observed.lines_for("fault", "nemesis").len(), 6, "all begin and end");
    assert_eq!(stage.world().run().hash, observed.report.hash);
    // Fork before, between and after the faults.
    for at_ms in [5, 50, 100, 150, 300] {
        let mut world = stage.world();
        world.boot();
        world.run_until(at_ms * 1_000_000);
        let forked = world.fork().expect("keepers can be cloned").run_to_completion();
        assert_eq!(forked.hash, observed.report.hash, "forked at {at_ms} ms");
    }
}
