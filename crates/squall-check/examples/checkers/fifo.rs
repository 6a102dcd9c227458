//! Checks a FIFO queue history in which the second element is dequeued first.
//!
//! `cargo run -p squall-check --example checkers fifo`

use squall_check::linear;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = linear::find_spec("fifo")
        .expect("the specification exists")
        .check(&history, &linear::Options::register());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"enqueue","value":1}
{"type":"ok","process":0,"f":"enqueue","value":1}
{"type":"invoke","process":0,"f":"enqueue","value":2}
{"type":"ok","process":0,"f":"enqueue","value":2}
{"type":"invoke","process":1,"f":"dequeue"}
{"type":"ok","process":1,"f":"dequeue","value":2}"#;
