//! Compares the decoder with the results that real clients received from MariaDB and MySQL.

use serde_json::Value;

use crate::recorded::{bursts, decode, items, parse};
use crate::{Call, Outcome, sql};

fn recordings() -> Vec<Value> {
    parse(include_str!("recordings.jsonl"))
}

fn text(call: &Call) -> &str {
    call.request.text.as_deref().unwrap()
}

fn literal(value: &Value) -> String {
    value.as_str().map_or(value.to_string().replace("null", "NULL"), str::to_owned)
}

/// Returns the calls of each step. A batch or a cursor may take several.
fn calls_by_step(recording: &Value, part_bytes: usize) -> Vec<Vec<Call>> {
    let first = recording["steps"][0][0].as_str().unwrap().split(' ').next().unwrap();
    let calls = decode(&bursts(recording), part_bytes);
    let calls = Vec::from_iter(calls.into_iter().skip_while(|it| !text(it).starts_with(first)));
    let is_batch = |call: &Call| text(call).contains("(id, owner)");
    let steps =
        calls.chunk_by(|a, b| text(b).ends_with("(more rows)") || is_batch(a) && is_batch(b));
    steps.map(<[Call]>::to_vec).collect()
}

fn check_request(step: &[Value], calls: &[Call], name: &Value) {
    let sql = step[0].as_str().unwrap().lines().last().unwrap();
    let shown = String::from_iter(calls.iter().map(text)).replace("(1 bytes)", "e");
    if shown.ends_with(&format!(", while preparing {sql}")) {
        return;
    }

    // Clients differ in their quotes, and in how they join the rows of a batch.
    let unquote = |text: &str| text.replace(['\'', '\\'], "");
    let sql = if step.len() > 2 { "(?, ?)" } else { sql };
    for values in &step[1..] {
        let values = items(values).iter().map(literal).chain([String::new()]);
        let filled = String::from_iter(sql.split('?').zip(values).map(|(a, b)| a.to_owned() + &b));
        assert!(unquote(&shown).contains(&unquote(&filled)), "{name}: {shown} is not {filled}");
    }
}

fn check_result(received: &Value, calls: &[Call], name: &Value) {
    let responses =
        Vec::from_iter(calls.iter().map(|it| it.response.as_ref().unwrap_or(&it.request)));
    let texts = Vec::from_iter(responses.iter().filter_map(|it| it.text.as_deref()));
    let outcome = responses.last().unwrap().outcome;
    let context = format!("{name}: {} => {texts:?}, not {received}", text(&calls[0]));
    assert_eq!(outcome == Outcome::Error, received.is_string(), "{context}");

    match received {
        Value::String(error) => assert!(texts.concat().contains(error), "{context}"),
        _ if received.to_string().contains("large") => {
            assert!(texts.len() < responses.len(), "{context}");
        }
        Value::Array(rows) => {
            let shown = Vec::from_iter(responses.iter().flat_map(|it| &it.rows));
            assert!(shown.len() == rows.len() || texts.concat().ends_with('…'), "{context}");
            for (fields, row) in shown.into_iter().zip(rows) {
                let expected = items(row).iter().map(|it| sql::Value::Literal(literal(it)));
                assert!(fields.iter().map(|it| it.value.clone()).eq(expected), "{context}");
            }
        }
        count => {
            let counts = texts.iter().filter_map(|it| it.split(' ').next()?.parse::<u64>().ok());
            assert_eq!(*count, counts.sum::<u64>(), "{context}");
            let is_update = text(&calls[0]).starts_with("UPDATE");
            assert_eq!(outcome == Outcome::NoRows, is_update && *count == 0, "{context}");
        }
    }
}

#[test]
fn every_statement_has_the_result_that_its_client_received() {
    let all = recordings();
    assert_eq!(all.len(), 14);
    for (recording, part_bytes) in all.iter().flat_map(|it| [(it, 16_384), (it, 13)]) {
        let name = &recording["name"];
        let steps = calls_by_step(recording, part_bytes);
        for (index, calls) in steps.iter().enumerate() {
            check_request(items(&recording["steps"][index]), calls, name);
            check_result(&recording["received"][index], calls, name);
        }
        assert_eq!(steps.len(), items(&recording["steps"]).len(), "{name}");
    }
}

#[test]
fn the_recordings_have_progress_reports_cursors_and_direct_and_bulk_executions() {
    let all = recordings();
    for (name, bytes) in [
        ("mariadbd/shell", &b"\0\x01\xff\xff\xff"[..]),
        ("mariadbd/libmariadb", b"\x09\0\0\0\x1c"),
        ("mysqld/libmysqlclient", b"\x09\0\0\0\x1c"),
        ("mariadbd/mariadb-node", b"\0\0\0\x17\xff\xff\xff\xff"),
        ("mariadbd/mariadb-node", b"\0\0\0\xfa"),
        ("mysqld/connector-python", b"\x05trace"),
    ] {
        let bursts = bursts(all.iter().find(|it| it["name"] == name).unwrap());
        let mut windows = bursts.iter().flat_map(|(_, burst)| burst.windows(bytes.len()));
        assert!(windows.any(|it| it == bytes), "{name} lacks {bytes:x?}");
    }
}

#[test]
fn a_transaction_continues_after_an_error_and_ends_at_its_commit() {
    let steps = calls_by_step(&recordings()[0], 16_384).concat();
    let begin = steps.iter().find(|it| text(it) == "BEGIN").unwrap();
    let last = steps.iter().rfind(|it| it.transaction == begin.transaction).unwrap();
    assert_eq!(text(last), "COMMIT");
}
