//! A run as a short sequence of events.

use serde_json::json;
use squall_view::EventSequence;

#[test]
fn log_lines_that_only_quote_a_message_are_left_out() {
    let logged = [
        r#"2026/01/01 00:00:03 Received {n1 n2 {"type":"gossip"}}"#,
        "Sending: {'body': {'type': 'read_ok'}}",
        r#"giving up on {"type":"gossip"}"#,
        "received {1, 2}",
    ];
    let line = |text| json!({ "e": 1, "t": 0, "k": "line", "a": "n1", "text": text }).to_string();
    let trace = format!("{{}}\n{}", logged.map(line).join("\n"));
    let steps = EventSequence::from_trace(trace.as_bytes(), None, &[]).steps;
    assert_eq!(steps.iter().map(|step| &step.text).collect::<Vec<_>>(), logged[2..]);
}
