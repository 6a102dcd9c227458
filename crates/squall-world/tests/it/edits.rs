//! Plan edits affect individual messages and nothing else.

use serde_json::json;

use crate::fixture::{Scenario, scripted_request};

fn forwarding_scenario(edits: Vec<serde_json::Value>) -> Scenario {
    let requests = (0..5).map(|n| scripted_request(10 * n, 0, "pass", n)).collect();
    Scenario { requests, edits, latency_us: 2_000, dist: "exponential", ..Scenario::default() }
}

#[test]
fn one_message_is_lost() {
    let edit = json!({ "drop": { "from": "n0", "to": "n1", "name": "ping", "k": 2 } });
    let (before, after) =
        (forwarding_scenario(Vec::new()).run(), forwarding_scenario(vec![edit]).run());
    let mut expected = before.message_outcomes("ping", "n1");
    assert_eq!(expected.len(), 5);
    expected.retain(|(n, ..)| *n != 2);
    assert_eq!(after.message_outcomes("ping", "n1"), expected, "the others are as they were");
    let sends = after.lines_for("send", "n0");
    let lost: Vec<_> = sends.iter().filter(|send| send["fate"] == "drop").collect();
    assert_eq!(lost.len(), 1);
    assert_eq!((&lost[0]["link"], &lost[0]["due"]), (&json!(2), &json!(null)));
    let net = (after.report.net.servers, before.report.net.servers);
    assert_eq!((net.0.send, net.0.recv + 1), (net.1.send, net.1.recv));
    assert_ne!(after.report.hash, before.report.hash);
}

#[test]
fn later_messages_wait_for_one_whose_delay_blocks() {
    let which = json!({ "from": "n0", "to": "n1", "name": "ping", "k": 1,
                        "by_us": 200_000, "blocks": true });
    let ran = forwarding_scenario(vec![json!({ "delay": which })]).run();
    let arrivals = ran.message_outcomes("ping", "n1");
    assert_eq!(arrivals.iter().map(|(n, ..)| *n).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);
    assert!(arrivals[1].1 >= 210_000 && arrivals[4].1 == arrivals[1].1, "{arrivals:?}");
}

#[test]
fn one_message_is_delayed() {
    let which = json!({ "from": "n0", "to": "n1", "name": "ping", "k": 1, "by_us": 200_000 });
    let (before, after) = (
        forwarding_scenario(Vec::new()).run(),
        forwarding_scenario(vec![json!({ "delay": which })]).run(),
    );
    let mut expected = before.message_outcomes("ping", "n1");
    expected[1].1 += 200_000;
    expected.sort_by_key(|(_, at_us, _)| *at_us);
    assert_eq!(after.message_outcomes("ping", "n1"), expected);
}

#[test]
fn client_messages_can_be_dropped() {
    let edit = json!({ "drop": { "from": "n0", "to": "c0", "name": "get_ok", "k": 1 } });
    let requests = (0..3).map(|n| scripted_request(10 * n, 0, "get", n)).collect();
    let ran = Scenario { requests, edits: vec![edit], ..Scenario::default() }.run();
    assert_eq!(ran.responses().into_keys().collect::<Vec<_>>(), [0, 2]);
}

#[test]
fn dropped_message_does_not_use_link_capacity() {
    // The link holds one message, and the dropped first message does not count toward that limit.
    let edit = json!({ "drop": { "from": "n0", "to": "n1", "name": "ping", "k": 0 } });
    let requests = vec![
        scripted_request(10, 0, "pass", 1),
        scripted_request(12, 0, "pass", 2),
        scripted_request(14, 0, "pass", 3),
    ];
    let bounds = squall_world::Bounds { link_queue_max: 1, ..squall_world::Bounds::SWARM };
    let stage =
        Scenario { requests, edits: vec![edit], bounds, latency_us: 50_000, ..Scenario::default() };
    let expected = [(3, 14_000, "queue"), (2, 62_000, "recv")];
    let expected = expected.map(|(n, at_us, why)| (n, at_us, why.to_owned()));
    assert_eq!(stage.run().message_outcomes("ping", "n1"), expected);
}
