//! The sentences in which the page describes each workload's responses.

use serde_json::{Value, json};
use squall_view::Scene;
use squall_workbench::workloads::DESCRIPTORS;

/// Returns the description of a request, in the wording of the first workload that has one for it.
fn describe_request(f: &str, asked: &Value, done: &str, answer: &Value) -> String {
    let header = json!({
        "v": 1, "type": "trace", "squall": "0", "workload": "", "seed": "", "plan": "",
        "generator": 1, "clock": "virtual", "actors": [{"name": "n1", "role": "node"}],
    });
    let op = |index: u64, done: &str, value: &Value| {
        json!({
            "e": index, "t": index * 1_000, "k": "op", "a": "c3", "to": "n1", "process": 3, "f": f,
            "do": done, "value": value, "index": index,
        })
    };
    let trace = format!("{header}\n{}\n{}", op(0, "invoke", asked), op(1, done, answer));
    let (_, scene) = Scene::read_with(&mut trace.as_bytes(), |_| {
        |f, value| DESCRIPTORS.iter().find_map(|workload| (workload.wording)(f, value))
    })
    .expect("a trace");
    scene.sentences_from(0).pop().expect("a sentence").1
}

#[test]
fn responses_are_described_in_plain_words() {
    let nil = Value::Null;
    for (f, asked, answer, text) in [
        ("read", json!(["x", nil]), json!(["x", 7]), "read x = 7"),
        ("read", json!([0, nil]), json!([0, nil]), "read key 0 = nothing"),
        ("read", nil.clone(), json!([4, 5]), "read 2 values: [4,5]"),
        ("read", nil.clone(), json!([]), "read no values"),
        ("write", json!([0, 3]), json!([0, 3]), "wrote key 0 = 3"),
        ("cas", json!([0, [3, 4]]), json!([0, [3, 4]]), "changed key 0 from 3 to 4"),
        ("echo", json!("hi"), json!({"type": "echo_ok", "echo": "hi"}), "received the echo hi"),
        (
            "txn",
            json!([["append", 6, 1], ["r", 7, nil]]),
            json!([["append", 6, 1], ["r", 7, [2]]]),
            "appended 1 to key 6, read key 7 = [2]",
        ),
        (
            "send",
            json!([["send", "8", 1]]),
            json!([["send", "8", [0, 1]]]),
            "sent 1 to log 8, offset 0",
        ),
        ("poll", json!([["poll"]]), json!([["poll", {}]]), "polled no messages"),
        (
            "poll",
            json!([["poll"]]),
            json!([["poll", {"8": [[0, 1], [1, 2]]}]]),
            "polled 2 messages",
        ),
        (
            "say",
            json!({"room": "lobby", "text": "hi"}),
            json!({"room": "lobby", "text": "hi", "sequence": 3}),
            "said hi in lobby, as message 3",
        ),
        (
            "history",
            json!({"room": "r"}),
            json!({"room": "r", "messages": []}),
            "found nothing in r",
        ),
        (
            "history",
            json!({"room": "r", "since": 0}),
            json!({"room": "r", "messages": [[1, "ada", "hi"], [2, "ben", 7]]}),
            "read \"hi\" by ada, \"7\" by ben in r",
        ),
    ] {
        assert_eq!(describe_request(f, &asked, "ok", &answer), format!("Client 3 {text} at n1."));
    }
}
