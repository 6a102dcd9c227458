//! Checks an echo history in which a client receives the response to a different request.
//!
//! `cargo run -p squall-check --example checkers echo`

use squall_check::echo;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = echo::check(&history, &echo::Options::default());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"echo","value":"hello"}
{"type":"ok","process":0,"f":"echo","value":{"type":"echo_ok","echo":"hello"}}
{"type":"invoke","process":1,"f":"echo","value":"there"}
{"type":"ok","process":1,"f":"echo","value":{"type":"echo_ok","echo":"hello"}}"#;
