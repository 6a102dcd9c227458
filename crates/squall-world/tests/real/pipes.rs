//! Pipes that are flooded, closed, or never read.

use std::time::Duration;

use squall_harness::is_within_limit;

use crate::fixture::{
    ECHO, INIT, Scenario, observer_script, shell_node_script, wait_for_observation,
};

#[test]
fn stderr_flood_is_truncated_at_the_log_limit() {
    let flood =
        format!("yes 'a line of a log that nobody will ever read' | head -c 200000000 >&2; {ECHO}");
    let outcome = Scenario::from_script(&shell_node_script("", INIT, &flood)).run();
    outcome.assert_clean_run();
    let log = &outcome.logs[0];
    assert!(log.ends_with("squall: log truncated at 64 MiB\n"));
    assert!(log.len() <= (64 << 20) + 100);
    assert!(outcome.trace.len() < 1 << 20, "{} bytes of trace", outcome.trace.len());
    assert!(outcome.trace.contains("only in its log"));
}

#[test]
fn closed_stdout_is_a_finding_and_the_node_keeps_running() {
    let node = shell_node_script("", &format!("{INIT}; exec >&-"), "echo still here >&2");
    let observer = observer_script(&["closed its stdout", "still here"]);
    let stage = Scenario::from_scripts(&[&node, &observer]);
    let outcome = Scenario { expected_responses: 1, ..stage }.run();
    let finding = outcome.single_finding();
    assert_eq!(finding.code, "SQ07");
    assert!(finding.what.contains("closed its stdout"), "{}", finding.what);
    assert!(outcome.report.exits.is_empty());
    assert!(outcome.logs[0].contains("still here"));
    outcome.assert_no_leftovers();
}

#[test]
fn a_closed_stderr_is_noted() {
    let respond = format!("{}; {ECHO}", wait_for_observation("closed its stderr"));
    let stage = Scenario::from_script(&shell_node_script("exec 2>&-", INIT, &respond));
    let outcome = stage.run();
    outcome.assert_clean_run();
    assert!(outcome.trace.contains("closed its stderr"));
}

#[test]
fn a_closed_stdin_is_a_finding() {
    let node = format!(
        "#!/bin/sh\nread -r line\n{}\nexec <&-\nsleep 600\n",
        r#"printf '{"src":"n0","dest":"c0","body":{"type":"init_ok"}}\n'"#
    );
    let stage = Scenario::from_scripts(&[&node, &observer_script(&["closed its stdin"])]);
    let requests = vec![r#"{"type":"echo"}"#.to_owned(); 3];
    let outcome = Scenario { expected_responses: 1, requests, ..stage }.run();
    assert!(
        outcome.single_finding().what.contains("closed its stdin"),
        "{}",
        outcome.single_finding().what
    );
    outcome.assert_no_leftovers();
}

#[test]
fn node_that_never_reads_is_reported_and_blocks_no_others() {
    // Send 90 MB to the first node, which reads nothing after `init`. The second node must still
    // respond.
    let deaf = format!(
        "#!/bin/sh\nread -r line\n{}\nsleep 600\n",
        r#"printf '{"src":"n0","dest":"c0","body":{"type":"init_ok"}}\n'"#
    );
    let big = format!(r#"{{"type":"echo","msg_id":2,"pad":"{}"}}"#, "x".repeat(1 << 20));
    let stage = Scenario::from_scripts(&[&deaf, &observer_script(&["is not reading its stdin"])]);
    let outcome = Scenario { extra_requests: vec![big; 90], expected_responses: 1, ..stage }.run();
    let finding = outcome.single_finding();
    assert_eq!((finding.code, &*finding.node), ("SQ07", "n0"));
    assert!(finding.what.contains("is not reading its stdin"), "{}", finding.what);
    assert_eq!(outcome.responses.len(), 1);
    assert!(outcome.responses.iter().all(|(from, _)| from == "n1"));
    outcome.assert_no_leftovers();
}

#[test]
fn flood_of_undeliverable_messages_keeps_findings_and_trace_bounded() {
    let flood = "yes '{\"src\":\"n0\",\"dest\":\"n7\",\"body\":{\"type\":\"x\"}}'";
    let stage = Scenario::from_scripts(&[
        &shell_node_script("", INIT, &format!("{flood} | head -n 100000; {ECHO}")),
        &shell_node_script("", INIT, ECHO),
    ]);
    let outcome = stage.run();
    assert!(outcome.responses.iter().any(|(from, _)| from == "n1"));
    assert_eq!(outcome.findings().len(), 10_000);
    assert!(outcome.trace.len() < 4 << 20, "{} bytes of trace", outcome.trace.len());
}

#[test]
fn message_flood_does_not_starve_other_nodes() {
    let flood = "yes '{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"type\":\"x\"}}'";
    let slow = shell_node_script("", INIT, "case \"$line\" in *echo*) say echo_ok 2;; esac");
    let stage = Scenario::from_scripts(&[
        &shell_node_script("", INIT, flood),
        &slow,
        &shell_node_script("", INIT, ECHO),
    ]);
    let outcome = Scenario { expected_responses: 1, ..stage }.run();
    assert!(!outcome.responses.is_empty(), "nobody was heard");
    let elapsed = Duration::from_nanos(outcome.report.end_ns);
    assert!(is_within_limit(elapsed, Duration::from_secs(3)), "{elapsed:?}");
    outcome.assert_no_leftovers();
}
