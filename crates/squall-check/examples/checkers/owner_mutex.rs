//! Checks a lock that only its holder may release. Two clients hold it at once.
//!
//! `cargo run -p squall-check --example checkers owner_mutex`

use squall_check::{linear, lock};
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = lock::check(&history, lock::Kind::Owner, &linear::Options::register());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"acquire"}
{"type":"ok","process":0,"f":"acquire"}
{"type":"invoke","process":1,"f":"acquire"}
{"type":"ok","process":1,"f":"acquire"}
{"type":"invoke","process":0,"f":"release"}
{"type":"ok","process":0,"f":"release"}"#;
