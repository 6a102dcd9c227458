//! Checks a register history with a stale read: the second client reads a value that was already
//! overwritten.
//!
//! `cargo run -p squall-check --example checkers register`

use squall_check::linear;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = linear::check(&history, &linear::Options::register());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"write","value":1}
{"type":"ok","process":0,"f":"write","value":1}
{"type":"invoke","process":0,"f":"write","value":2}
{"type":"ok","process":0,"f":"write","value":2}
{"type":"invoke","process":1,"f":"read"}
{"type":"ok","process":1,"f":"read","value":1}"#;
