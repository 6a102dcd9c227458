//! Checks a grow-only counter history in which a client reads less than it has added itself.
//!
//! `cargo run -p squall-check --example checkers g_counter`

use squall_check::counter;
use squall_history::jsonl;

pub(crate) fn run() {
    let history = jsonl::read(HISTORY.as_bytes()).expect("the history is valid").history;
    let outcome =
        counter::check(&history, &counter::Options { is_grow_only: true, is_bounded: false });
    println!("{}", outcome.verdict.as_str());
    for anomaly in &outcome.anomalies {
        println!("{}: {}", anomaly.class.name, anomaly.title);
    }
}

const HISTORY: &str = r#"{"type":"invoke","process":0,"f":"add","value":3}
{"type":"ok","process":0,"f":"add","value":3}
{"type":"invoke","process":0,"f":"read"}
{"type":"ok","process":0,"f":"read","value":2}
{"type":"invoke","process":0,"f":"read","final":true}
{"type":"ok","process":0,"f":"read","value":3,"final":true}"#;
