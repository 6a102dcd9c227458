//! The rows that the page draws.

use serde_json::{Value, json};
use squall_view::Scene;

/// Returns the scene and rows for a trace with the given events.
fn build_scene(lines: &[Value]) -> (Scene, Vec<Vec<Value>>) {
    let mut trace = json!({
        "v": 1, "type": "trace", "squall": "0", "workload": "", "seed": "", "plan": "",
        "generator": 1, "clock": "virtual", "actors": [{"name": "n1", "role": "node"}],
    })
    .to_string();
    for (e, line) in lines.iter().enumerate() {
        let mut line = line.clone();
        line["e"] = e.into();
        trace = format!("{trace}\n{line}");
    }
    let (_, scene) = Scene::read(trace.as_bytes()).expect("a trace");
    let rows = serde_json::from_str(&scene.json_from(0)).expect("JSON");
    (scene, rows)
}

/// Returns the description of a request with the given outcome and response.
fn describe_request(f: &str, asked: &Value, done: &str, answer: &Value) -> String {
    let error = (done == "fail").then_some("no leader");
    describe_request_with_error(f, asked, (done, json!(error)), answer)
}

/// Like `describe_request`, but with an explicit error.
fn describe_request_with_error(
    f: &str,
    asked: &Value,
    (done, error): (&str, Value),
    answer: &Value,
) -> String {
    let op = |t: u64, done: &str, value: &Value| {
        json!({
            "t": t, "k": "op", "a": "c3", "to": "n1", "process": 3, "f": f, "do": done,
            "value": value, "error": error, "index": t / 1_000,
        })
    };
    let (_, rows) = build_scene(&[op(1_000, "invoke", asked), op(2_000, done, answer)]);
    let last = rows.last().expect("a sentence");
    assert_eq!(last[0], "h");
    last[3].as_str().expect("a text").to_owned()
}

#[test]
fn failed_and_unknown_outcomes_are_distinguished() {
    let write = json!([0, 3]);
    let refused = describe_request("write", &write, "fail", &write);
    assert_eq!(refused, "Client 3 was refused by n1: no leader.");
    let unknown = describe_request("write", &write, "info", &write);
    assert_eq!(
        unknown,
        "Client 3 does not know whether n1 executed this request: write key 0 = 3."
    );
    let message = json!({"room": "lobby", "text": "hi"});
    let unknown = describe_request("say", &message, "info", &message);
    assert_eq!(
        unknown,
        "Client 3 does not know whether n1 executed this request: say hi in lobby."
    );
    let read = |done: &str, error: Value| {
        let asked = json!([0, null]);
        describe_request_with_error("read", &asked, (done, error), &asked)
    };
    assert_eq!(read("fail", json!("net-timeout")), "n1 did not respond to client 3.");
    let invalid = read("info", json!(["malformed-reply", "the key \"value\" is missing"]));
    let why = "the key \"value\" is missing";
    assert_eq!(invalid, format!("The response from n1 to client 3 was invalid: {why}."));
}

#[test]
fn each_row_is_a_line() {
    let text = "two\nlines";
    let said = json!({"t": 5_000, "k": "line", "a": "n1", "text": text});
    let send = json!({
        "t": 6_000, "k": "send", "a": "n1", "to": "n2", "id": 1, "link": 0, "name": text,
        "due": 7_000, "body": {"type": text},
    });
    let (scene, rows) = build_scene(&[said, send]);
    let json = scene.json_from(0);
    let lines: Vec<_> = json[1..json.len() - 1].lines().collect();
    assert_eq!(lines.len(), rows.len());
    for (line, row) in lines.iter().zip(&rows) {
        let line: Vec<Value> = serde_json::from_str(line.trim_end_matches(',')).expect(line);
        assert_eq!(line, *row);
    }
}

#[test]
fn diverging_runs_share_a_prefix_of_rows() {
    let said = |t: u64, text: &str| json!({"t": t, "k": "line", "a": "n1", "text": text});
    let (first, _) = build_scene(&[said(1_000, "a"), said(2_000, "b"), said(3_000, "c")]);
    let (second, _) = build_scene(&[said(1_000, "a"), said(2_000, "B")]);
    // The shared rows are the node and its first log line.
    assert_eq!(first.common_prefix_len(&second), 2);
    assert_eq!(first.common_prefix_len(&first), first.len());
}
