//! Checks a reentrant lock. Its holder acquires it twice, but another client gets it after only one
//! release.
//!
//! `cargo run -p squall-check --example checkers reentrant`

use squall_check::{linear, lock};
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome = lock::check(&history, lock::Kind::Reentrant, &linear::Options::register());
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"acquire"}
{"type":"ok","process":0,"f":"acquire"}
{"type":"invoke","process":0,"f":"acquire"}
{"type":"ok","process":0,"f":"acquire"}
{"type":"invoke","process":0,"f":"release"}
{"type":"ok","process":0,"f":"release"}
{"type":"invoke","process":1,"f":"acquire"}
{"type":"ok","process":1,"f":"acquire"}"#;
