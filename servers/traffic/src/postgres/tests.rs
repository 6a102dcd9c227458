//! Compares the decoder with the server's own statement log, for the sessions of psycopg, asyncpg
//! and node-postgres that `tests/postgres/record.py` has recorded.

use serde_json::Value;
use squall_node::Random;

use crate::recorded::{bursts, decode, parse};
use crate::text::one_line;
use crate::{Call, Outcome};

fn recordings() -> Vec<Value> {
    parse(include_str!("recordings.jsonl"))
}

fn calls_of(name: &str) -> Vec<Call> {
    let recording = recordings().into_iter().find(|it| it["name"] == name).unwrap();
    decode(&bursts(&recording), usize::MAX)
}

fn result(call: &Call) -> &str {
    call.response.as_ref().unwrap().text.as_deref().unwrap()
}

/// The log quotes every value, and has a space after the colon in `jsonb`.
fn normalize(text: &str) -> String {
    one_line(text).replace('\'', "").replace("true", "t").replace("\": ", "\":")
}

/// Returns whether a statement is that of the log, apart from the values that are shown by size.
fn matches_log(text: &str, item: &Value) -> bool {
    let sql = item["sql"].as_str().unwrap();
    let Some(values) = item["parameters"].as_array().filter(|it| !it.is_empty()) else {
        return text.starts_with(one_line(sql).split('$').next().unwrap());
    };
    let mut parts = sql.split('$');
    let mut expected = parts.next().unwrap().to_owned();
    for part in parts {
        expected += values[usize::from(part.as_bytes()[0] - b'1')].as_str().unwrap();
        expected += &part[1..];
    }
    normalize(text) == normalize(&expected) || text.contains(" bytes)")
}

#[test]
fn every_session_has_the_statements_and_errors_of_the_servers_log() {
    let all = recordings();
    assert!(all.len() >= 48);
    for (recording, part_bytes) in all.iter().flat_map(|it| [(it, usize::MAX), (it, 3)]) {
        let name = &recording["name"];
        let mut calls = decode(&bursts(recording), part_bytes);
        calls.retain(|call| call.response.as_ref().is_none_or(|it| it.outcome != Outcome::NotRun));
        calls.retain(|call| call.request.text.as_deref() != Some(""));
        let mut log = recording["log"].as_array().unwrap().clone();
        log.retain(|item| item["sql"] != "");

        assert_eq!(calls.len(), log.len(), "{name}: {calls:#?}");
        for (call, item) in calls.iter().zip(&log) {
            let text = call.request.text.as_deref().unwrap();
            // An error in a statement that is only prepared has no call.
            let (text, ending) = match text.split_once(", while preparing ") {
                Some((_, sql)) => (sql, &call.request),
                None => (text, call.response.as_ref().unwrap()),
            };
            let text = text.trim_end_matches(" (more rows)");
            // The log has the server's spelling of a value, and not the client's.
            let is_respelled = name.as_str().unwrap().ends_with("/values-text");
            assert!(is_respelled || matches_log(text, item), "{name}: {text} is not {item}");
            assert_eq!(
                ending.outcome == Outcome::Error,
                item["error"].is_string(),
                "{name}: {text}"
            );
            let error = item["error"].as_str().unwrap_or_default();
            assert!(ending.text.as_deref().unwrap().contains(error), "{name}: {ending:?}");
        }
    }
}

#[test]
fn binary_values_look_as_they_do_in_text() {
    let [text, binary] = ["psycopg/values-text", "psycopg/values-binary"].map(calls_of);
    let mut compared = 0;
    for (text, binary) in text.iter().zip(&binary) {
        let request = binary.request.text.as_deref().unwrap();
        if !request.ends_with("bytea") {
            assert_eq!(result(binary), result(text), "{request}");
            assert!(!request.contains(" bytes)"), "{request}");
            compared += 1;
        }
    }
    assert_eq!(compared, 28);
    assert_eq!([result(&binary[0]), result(&binary[4])], ["('007')", "(12.50)"]);
}

#[test]
fn a_binary_value_of_unknown_type_is_shown_by_its_size() {
    let calls = calls_of("pg/values-binary");
    let request =
        calls.iter().filter_map(|it| it.request.text.as_deref()).find(|it| it.ends_with("bytea"));
    assert_eq!(request, Some("SELECT (3 bytes)::bytea"));
}

#[test]
fn transactions_end_when_the_server_says_so() {
    let transactions = |name| Vec::from_iter(calls_of(name).iter().map(|it| it.transaction));
    assert_eq!(transactions("asyncpg/savepoints"), [0; 7]);
    assert_eq!(transactions("psycopg/commit-error"), [0, 0, 0, 3]);
    assert_eq!(transactions("psycopg/pipeline-commit-error"), [0, 0, 0, 3]);
}

#[test]
fn a_damaged_request_never_gives_its_result_to_another_statement() {
    let describe = |call: &Call| {
        let result = call.response.as_ref()?.text.clone()?;
        Some((call.request.text.clone().filter(|it| !it.ends_with(" bytes)"))?, result))
    };
    for (seed, recording) in (0..).zip(recordings().iter().cycle().take(400)) {
        let mut bursts = bursts(recording);
        let whole = Vec::from_iter(decode(&bursts, usize::MAX).iter().filter_map(describe));

        let requests = Vec::from_iter((1..bursts.len()).filter(|at| bursts[*at].0));
        bursts[*Random::new(seed).pick(&requests).unwrap()].1[0] = b'?';
        for (request, result) in decode(&bursts, usize::MAX).iter().filter_map(describe) {
            // Without the description of a statement, its values are unknown too.
            let is_vague = request.contains(" bytes)") || result.contains("***");
            let pair = (request, result);
            assert!(is_vague || whole.contains(&pair), "{}: {pair:?}", recording["name"]);
        }
    }
}
