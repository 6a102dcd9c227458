//! Killing, pausing and restarting processes.

use std::time::Duration;

use crate::fixture::{
    ECHO, INIT, Scenario, kill_fault, kill_with_power_loss, process_spec, shell_node_script,
};

#[test]
fn killed_node_restarts_with_its_data_and_is_reinitialized() {
    let node = shell_node_script(
        "",
        &format!("echo life >> \"$SQUALL_DATA/lives\"; {INIT}"),
        "wc -l < \"$SQUALL_DATA/lives\" >&2; say echo_ok 2",
    );
    let stage = Scenario::from_script(&node);
    let data = process_spec(&stage.programs[0], &stage.dir, "n0").data;
    std::fs::create_dir_all(&data).unwrap();
    std::fs::write(data.join("lives"), "of a former run\n").unwrap();
    let outcome =
        Scenario { events: vec![kill_fault(0, 50)], expected_responses: 2, ..stage }.run();
    outcome.assert_clean_run();
    assert_eq!(outcome.responses.len(), 2);
    assert_eq!(outcome.logs, ["1\n2\n"]);
    assert_eq!(outcome.trace.matches(r#""do":"start""#).count(), 2);
    // Faults and timers also have due times, but do not count as deliveries.
    let deliveries = outcome.report.net.all.recv;
    assert_eq!(outcome.report.late_ns.len() as u64, deliveries, "one figure for each");
}

#[test]
fn sent_message_can_trigger_a_kill() {
    let stage = Scenario::from_script(&shell_node_script("", INIT, ECHO));
    let outcome =
        Scenario { events: vec![kill_fault(0, 50)], expected_responses: 2, ..stage }.run();
    outcome.assert_clean_run();
    assert_eq!(outcome.responses.len(), 2, "it is heard, and asked again when it is back");
    let lines: Vec<_> = outcome.trace.lines().collect();
    let begin = lines.iter().find(|line| line.contains(r#""do":"begin""#)).unwrap();
    let begin: serde_json::Value = serde_json::from_str(begin).unwrap();
    let cause = format!(r#"{{"e":{},"#, begin["c"]);
    let cause = lines.iter().find(|line| line.starts_with(&cause)).unwrap();
    assert!(cause.contains(r#""k":"send""#) && cause.contains("echo_ok"), "{cause}");
}

#[test]
fn process_never_loses_power_and_the_trace_agrees() {
    // The second kill occurs during the first, when the node is already down and has no power to
    // lose.
    let mut again = kill_with_power_loss(50, 30);
    again.id = 1;
    let events = vec![kill_with_power_loss(0, 100), again];
    let stage = Scenario::from_script(&shell_node_script("", INIT, ECHO));
    let outcome = Scenario { events, expected_responses: 2, ..stage }.run();
    outcome.assert_clean_run();
    let incarnations = outcome.trace.lines().filter(|line| line.contains(r#""k":"life""#));
    let kills: Vec<_> = incarnations.filter(|line| line.contains(r#""do":"kill""#)).collect();
    assert_eq!(kills.len(), 1, "{kills:?}");
    assert!(kills[0].contains(r#""power":false"#), "{kills:?}");
}

#[test]
fn slow_exit_completes_before_the_restart() {
    // Freeing this much memory takes longer than the node's scheduled downtime.
    let node = r#"#!/usr/bin/env python3
import sys
memory = bytearray(200 << 20)
for line in sys.stdin:
    kind, to = ("init_ok", 1) if '"type":"init"' in line else ("echo_ok", 2)
    body = '{"type":"%s","in_reply_to":%d}' % (kind, to)
    print('{"src":"n0","dest":"c0","body":%s}' % body, flush=True)
"#;
    let stage = Scenario {
        events: vec![kill_fault(0, 1)],
        expected_responses: 2,
        ..Scenario::from_script(node)
    };
    let outcome = stage.run();
    outcome.assert_clean_run();
    assert_eq!(outcome.trace.matches(r#""do":"start""#).count(), 2);
}

#[test]
fn complete_lines_printed_before_a_kill_are_delivered() {
    // Half of a message is in the pipe at the time of the kill. It is not reported as an error.
    let one_write = r#"printf '%s\n{"src":' "$(say echo_ok 2)"; sleep 600"#;
    let node = shell_node_script("", INIT, one_write);
    let outcome = Scenario {
        events: vec![kill_fault(0, 50)],
        expected_responses: 2,
        ..Scenario::from_script(&node)
    }
    .run();
    outcome.assert_clean_run();
    assert_eq!(outcome.responses.len(), 2);
}

#[test]
fn a_paused_node_is_silent_until_it_is_resumed() {
    let ask = |names: &[&str]| {
        names.iter().map(|name| format!(r#"{{"type":"{name}","msg_id":2}}"#)).collect()
    };
    let stage = Scenario::from_script(&shell_node_script("", INIT, ECHO));
    let time_limit = Duration::from_millis(400);
    let outcome = Scenario { requests: ask(&["pause", "echo"]), time_limit, ..stage }.run();
    assert!(outcome.responses.is_empty(), "{:?}", outcome.responses);
    assert!(outcome.findings().is_empty());
    outcome.assert_no_leftovers();
    let stage = Scenario::from_script(&shell_node_script("", INIT, ECHO));
    Scenario { requests: ask(&["pause", "echo", "resume"]), ..stage }.run().assert_clean_run();
}

#[test]
fn init_is_the_first_message() {
    // The first node sends a message to the second before any other message is sent.
    let early = "printf '{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"type\":\"early\"}}\\n'";
    let log_line = r#"echo "$line" >&2"#;
    let later = shell_node_script("", log_line, &format!("{log_line}; {ECHO}"));
    let outcome = Scenario::from_scripts(&[&shell_node_script(early, INIT, ECHO), &later]).run();
    let mut lines = outcome.logs[1].lines();
    assert!(lines.next().unwrap().contains("\"init\""), "{}", outcome.logs[1]);
    assert!(lines.next().unwrap().contains("\"early\""), "{}", outcome.logs[1]);
}
