//! Network faults that affect individual messages between nodes.

use serde_json::{Value, json};

use crate::fixture::{Scenario, scripted_request};

/// Returns a network fault that covers all messages of the first two nodes.
fn message_fault(what: &str, ppm: u64, by_us: Option<[u64; 2]>) -> Value {
    let mut event = json!({ "at_us": 0, "do": what, "for_us": 900_000,
                            "kind": "subset", "nodes": ["n0", "n1"], "ppm": ppm });
    if let Some(by_us) = by_us {
        event["by_us"] = json!(by_us);
    }
    event
}

/// Sends `count` pings from n0 to n1, and returns the arrival time in µs and the number of each one
/// received.
fn received_pings(count: u64, event: Value) -> Vec<(u64, u64)> {
    let stage = Scenario {
        requests: vec![scripted_request(10, 0, "flood", count)],
        events: vec![event],
        ..Scenario::default()
    };
    let fates = stage.run().message_outcomes("ping", "n1");
    fates.into_iter().filter(|(.., why)| why == "recv").map(|(n, at, _)| (at, n)).collect()
}

#[test]
fn fraction_of_messages_is_dropped() {
    assert_eq!(received_pings(5, message_fault("drop", 1_000_000, None)), []);
    assert_eq!(received_pings(5, message_fault("drop", 0, None)).len(), 5);
    let count = received_pings(2_000, message_fault("drop", 300_000, None)).len();
    assert!(count.abs_diff(1_400) < 70, "{count} of 2,000 come");
}

#[test]
fn duplicates_arrive_later_and_are_handled() {
    let twice = received_pings(3, message_fault("dup", 1_000_000, Some([5_000, 5_000])));
    let expected = [(10_000, 0), (10_000, 1), (10_000, 2), (15_000, 0), (15_000, 1), (15_000, 2)];
    assert_eq!(twice, expected);
    let count = received_pings(2_000, message_fault("dup", 300_000, Some([0, 9]))).len();
    assert!(count.abs_diff(2_600) < 70, "{count} come of 2,000");
}

#[test]
fn trace_distinguishes_duplicates_from_originals() {
    let event = message_fault("dup", 1_000_000, Some([5_000, 5_000]));
    let stage = Scenario {
        requests: vec![scripted_request(10, 0, "pass", 7)],
        events: vec![event],
        ..Scenario::default()
    };
    let ran = stage.run();
    let pings: Vec<_> =
        ran.lines_for("send", "n0").into_iter().filter(|line| line["name"] == "ping").collect();
    assert_eq!(pings.len(), 2);
    assert_eq!((&pings[0]["copy"], &pings[1]["copy"]), (&Value::Null, &json!(1)));
    assert_eq!(pings[0]["id"], pings[1]["id"], "it is the same message");
    assert_eq!((ran.report.net.servers.send, ran.report.net.servers.recv), (1, 2));
}

#[test]
fn messages_are_delayed_by_the_configured_amount() {
    let late = received_pings(3, message_fault("delay", 1_000_000, Some([7_000, 7_000])));
    assert_eq!(late, [(17_000, 0), (17_000, 1), (17_000, 2)]);
    let some = received_pings(200, message_fault("reorder", 400_000, Some([1_000, 50_000])));
    let on_time = some.iter().filter(|(at, _)| *at == 10_000).count();
    assert!(on_time.abs_diff(120) < 30, "{on_time} of 200 are on time");
    assert!(some.iter().all(|(at, _)| (10_000..=60_000).contains(at)));
    assert!(some.windows(2).any(|pair| pair[0].1 > pair[1].1), "later ones come first");
}

#[test]
fn clients_services_and_other_nodes_are_unaffected() {
    let requests = vec![
        scripted_request(10, 2, "mine", 1),
        scripted_request(10, 0, "mine", 2),
        scripted_request(11, 0, "serve", 3),
        scripted_request(12, 0, "get", 4),
        scripted_request(13, 1, "pass", 5),
    ];
    let events = vec![message_fault("drop", 1_000_000, None)];
    let ran = Scenario { requests, events, ..Scenario::default() }.run();
    let came = |node: &str| {
        ran.message_outcomes("ping", node).into_iter().map(|(n, ..)| n).collect::<Vec<_>>()
    };
    assert_eq!((came("n2"), came("n0"), came("store")), (vec![1], vec![2], vec![3]));
    assert!(ran.responses().contains_key(&3));
    // The messages of n1 are subject to loss even when they are addressed to an unaffected node.
}

#[test]
fn later_messages_do_not_overtake_a_late_request_to_a_service() {
    // The fault ends before the second request.
    let mut event = message_fault("service-delay", 1_000_000, Some([50_000, 50_000]));
    event["requests"] = json!(true);
    event["for_us"] = json!(15_000);
    let requests = vec![
        scripted_request(10, 0, "serve", 1),
        scripted_request(20, 0, "serve", 2),
        scripted_request(30, 0, "pass", 3),
        scripted_request(40, 1, "serve", 4),
        scripted_request(70, 0, "serve", 5),
    ];
    let ran = Scenario { requests, events: vec![event], ..Scenario::default() }.run();

    let arrivals = |actor: &str| {
        let outcomes = ran.message_outcomes("ping", actor).into_iter();
        outcomes.map(|(n, at_us, _)| (n, at_us)).collect::<Vec<_>>()
    };
    assert_eq!(arrivals("store"), [(4, 40_000), (1, 60_000), (2, 60_000), (5, 70_000)]);
    assert_eq!(arrivals("n1"), [(3, 60_000)]);
}

#[test]
fn two_faults_draw_independently() {
    let events = vec![message_fault("drop", 500_000, None), message_fault("drop", 500_000, None)];
    let stage = Scenario {
        requests: vec![scripted_request(10, 0, "flood", 2_000)],
        events,
        ..Scenario::default()
    };
    let count = stage.run().message_outcomes("ping", "n1").len();
    assert!(count.abs_diff(500) < 70, "{count} of 2,000 come through both");
}
