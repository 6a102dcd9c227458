//! A problem in a node is reported with its location, and the run continues.

use serde_json::json;
use squall_world::Bounds;

use crate::fixture::{Scenario, kill_fault, scripted_request};

#[test]
fn panic_is_blamed_on_the_node_and_the_run_continues() {
    let requests = vec![
        scripted_request(1, 1, "boom", 42),
        scripted_request(2, 1, "put", 1),
        scripted_request(2, 0, "put", 2),
        scripted_request(3, 0, "pass", 3),
    ];
    let ran = Scenario { requests, ..Scenario::default() }.run();
    let [(e, finding)] = &ran.report.findings[..] else { panic!("{:?}", ran.report.findings) };
    assert_eq!((finding.code, finding.node.as_str()), ("SQ06", "n1"));
    assert!(finding.what.contains("boom 42"), "{}", finding.what);
    // The finding points to a trace line, whose cause is the message that the node was handling.
    let requests = ran.trace_lines();
    let line = &requests[usize::try_from(*e).unwrap()];
    assert_eq!(
        (&line["k"], &line["a"], &line["code"]),
        (&json!("line"), &json!("n1"), &json!("SQ06"))
    );
    let cause = usize::try_from(line["c"].as_u64().expect("a cause")).unwrap();
    assert_eq!((&requests[cause]["k"], &requests[cause]["a"]), (&json!("recv"), &json!("n1")));
    assert_eq!(ran.report.exits, [("n1".to_owned(), "panicked".to_owned())]);
    // The other nodes continue, and messages to the crashed node are lost.
    assert_eq!(ran.responses().keys().copied().collect::<Vec<_>>(), [2]);
    assert_eq!(ran.message_outcomes("ping", "n1"), [(3, 6_000, "down".to_owned())]);
}

#[test]
fn kill_does_not_restart_a_panicked_node() {
    let stage = Scenario {
        requests: vec![scripted_request(1, 1, "boom", 42), scripted_request(50, 1, "put", 1)],
        events: vec![kill_fault(10, 10, &["n1"], true)],
        ..Scenario::default()
    };
    let ran = stage.run();
    let incarnations: Vec<_> =
        ran.lines_for("life", "n1").into_iter().map(|line| line["do"].clone()).collect();
    assert_eq!(incarnations, [json!("start"), json!("exit")]);
    assert!(ran.responses().is_empty());
}

#[test]
fn panicked_node_is_restarted_if_the_plan_requests_it() {
    let mut back = kill_fault(10, 10, &["n1"], false);
    back["revives"] = json!(true);
    let stage = Scenario {
        requests: vec![scripted_request(1, 1, "boom", 42), scripted_request(50, 1, "put", 1)],
        events: vec![back],
        ..Scenario::default()
    };
    let ran = stage.run();
    let incarnations: Vec<_> =
        ran.lines_for("life", "n1").into_iter().map(|line| line["do"].clone()).collect();
    assert_eq!(incarnations, [json!("start"), json!("exit"), json!("start")]);
    assert_eq!(ran.responses().len(), 1);
}

#[test]
fn undecodable_message_is_a_finding() {
    // Send a message type that n1 does not know, and a body that lacks its number.
    let requests = vec![
        scripted_request(1, 0, "odd", 1),
        scripted_request(2, 0, "put?", 0),
        scripted_request(3, 0, "put", 7),
    ];
    let ran = Scenario { requests, ..Scenario::default() }.run();
    let found: Vec<_> = ran
        .report
        .findings
        .iter()
        .map(|(_, f)| (f.code, f.node.as_str(), f.raw.as_str()))
        .collect();
    assert_eq!(found, [("SQ04", "n1", "gibberish"), ("SQ04", "n0", "put")]);
    assert!(ran.report.findings[0].1.what.starts_with("n0 sent"));
    assert!(ran.report.findings[1].1.what.contains("no n"));
    // A client that is waiting for a response gets a definite error.
    let failed: Vec<_> =
        ran.lines_for("op", "c0").into_iter().filter(|op| op["do"] == "fail").collect();
    assert_eq!(failed.len(), 1);
    let error =
        ran.lines_for("send", "n0").into_iter().find(|send| send["name"] == "error").unwrap();
    assert_eq!(error["body"]["code"], 12);
    assert_eq!(ran.responses()[&2].1, json!(7), "and the run goes on");
}

#[test]
fn failed_node_assertion_is_a_finding() {
    let requests = vec![scripted_request(1, 2, "wrong", 0), scripted_request(2, 2, "wrong", 1)];
    let ran = Scenario { requests, ..Scenario::default() }.run();
    let [(_, finding)] = &ran.report.findings[..] else { panic!("{:?}", ran.report.findings) };
    assert_eq!((finding.code, finding.node.as_str()), ("always", "n2"));
    assert_eq!(finding.raw, "the number is zero");
}

#[test]
fn unmet_goals_are_recorded() {
    let goals = |numbers: &[u64]| {
        let at = |(ms, n): (usize, &u64)| scripted_request(ms as u64 + 1, 1, "goal", *n);
        let requests = numbers.iter().enumerate().map(at).collect();
        Scenario { requests, ..Scenario::default() }.run().report.marks
    };
    let name = "the number was zero once".to_owned();
    assert_eq!(goals(&[]).get(&name), None);
    assert_eq!(goals(&[1, 2, 3]).get(&name), Some(&0), "told once, and not met");
    assert_eq!(goals(&[1, 0, 2, 0]).get(&name), Some(&2));
}

#[test]
fn replicated_values_must_be_equal_at_the_end() {
    let shares = |numbers: [u64; 3]| {
        let at = |(node, n): (usize, u64)| scripted_request(1, node, "share", n);
        let requests = numbers.into_iter().enumerate().map(at).collect();
        Scenario { requests, recovery_ms: 10, ..Scenario::default() }
    };
    assert!(shares([4, 4, 4]).run().report.findings.is_empty());
    let ran = shares([4, 5, 4]).run();
    let [(e, finding)] = &ran.report.findings[..] else { panic!("{:?}", ran.report.findings) };
    assert_eq!((finding.code, finding.node.as_str()), ("replicated", "n1"));
    assert_eq!(finding.raw, "0000000000000004  n0, n2\n0000000000000005  n1");
    let line = &ran.trace_lines()[usize::try_from(*e).unwrap()];
    assert_eq!((&line["a"], &line["code"]), (&json!("n1"), &json!("replicated")));
    // Convergence is not required without a recovery period, and crashed nodes are not compared.
    assert!(Scenario { recovery_ms: 0, ..shares([4, 5, 4]) }.run().report.findings.is_empty());
    let mut stage = shares([4, 5, 4]);
    stage.requests.push(scripted_request(2, 1, "boom", 0));
    let codes: Vec<_> = stage.run().report.findings.iter().map(|(_, f)| f.code).collect();
    assert_eq!(codes, ["SQ06"]);
}

#[test]
fn unrecovered_nodes_are_not_compared() {
    let requests = vec![
        scripted_request(1, 0, "share", 4),
        scripted_request(1, 1, "share", 4),
        scripted_request(50, 2, "share", 5),
    ];
    let stage = Scenario { requests, recovery_ms: 10, ..Scenario::default() };
    let count = |stage: &Scenario| stage.run().report.findings.len();
    assert_eq!(count(&stage), 1);
    // Skip the comparison if the run hit its event limit, or if a node has not reported that it is
    // back up.
    let bounds = Bounds { events_max: 10, ..Bounds::SWARM };
    assert_eq!(count(&Scenario { bounds, ..stage.clone() }), 0);
    let events = vec![kill_fault(10, 10, &["n2"], false)];
    assert_eq!(count(&Scenario { events, ..stage }), 0);
}

#[test]
fn panic_in_view_stops_only_that_node() {
    let requests = vec![scripted_request(1, 1, "blind", 0)];
    let report = Scenario { requests, recovery_ms: 10, ..Scenario::default() }.world().run();
    let [(_, finding)] = &report.findings[..] else { panic!("{:?}", report.findings) };
    assert_eq!((finding.code, finding.node.as_str()), ("SQ06", "n1"));
    assert_eq!(report.exits, [("n1".to_owned(), "panicked".to_owned())]);
}
