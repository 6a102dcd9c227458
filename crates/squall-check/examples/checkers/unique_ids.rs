//! Checks a history in which the same id is generated twice.
//!
//! `cargo run -p squall-check --example checkers unique_ids`

use squall_check::unique_ids;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = unique_ids::check(&history, &unique_ids::Options::default());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"generate"}
{"type":"ok","process":0,"f":"generate","value":"n0-1"}
{"type":"invoke","process":1,"f":"generate"}
{"type":"ok","process":1,"f":"generate","value":"n1-1"}
{"type":"invoke","process":0,"f":"generate"}
{"type":"ok","process":0,"f":"generate","value":"n1-1"}"#;
