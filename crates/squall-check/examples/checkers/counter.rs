//! Checks a counter history whose final read is not a possible sum of the additions.
//!
//! `cargo run -p squall-check --example checkers counter`

use squall_check::counter;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = counter::check(&history, &counter::Options::default());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"add","value":3}
{"type":"ok","process":0,"f":"add","value":3}
{"type":"invoke","process":1,"f":"add","value":4}
{"type":"info","process":1,"f":"add","value":4}
{"type":"invoke","process":0,"f":"read","final":true}
{"type":"ok","process":0,"f":"read","value":4,"final":true}"#;
