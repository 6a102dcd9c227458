//! Compares the accesses of `statements.txt` with those that are listed there, and with the rows
//! that PostgreSQL touches.

use std::process::Command;

use serde_json::Value;

use super::super::recorded::{bursts, decode, items, parse};
use super::super::sql::{Dialect, Query};
use super::{Access, Call, of, site};

const STATEMENTS: &str = include_str!("statements.txt");

fn call(sql: &str, dialect: Dialect) -> Call {
    let Query { text, statements, kind, .. } = Query::new(sql, dialect, &[]);
    let mut call = Call { kind, statements, ..Call::default() };
    call.request.text = Some(text);
    call
}

fn describe(call: &Call) -> String {
    let accesses = of(call).into_iter().map(|Access { collection, keys, writes, .. }| {
        let keys =
            String::from_iter(keys.iter().map(|(column, value)| format!(" {column}={value}")));
        format!("{} {collection}{keys}", if writes { "write" } else { "read" })
    });
    Vec::from_iter(accesses).join("; ")
}

/// Returns the calls of a session in which each query changes one row.
fn session(queries: &[&str]) -> Vec<Call> {
    let message = |tag: u8, body: &[u8]| {
        [&[tag][..], &u32::try_from(body.len() + 4).unwrap().to_be_bytes(), body].concat()
    };
    let ready = message(b'Z', b"I");
    let mut bursts = vec![(true, b"\0\0\0\x09\0\x03\0\0\0".to_vec()), (false, ready.clone())];
    for query in queries {
        bursts.push((true, message(b'Q', format!("{query}\0").as_bytes())));
        bursts.push((false, [message(b'C', b"UPDATE 1\0"), ready.clone()].concat()));
    }
    decode(&bursts, usize::MAX)
}

#[test]
fn each_table_has_only_its_own_keys() {
    let lines = STATEMENTS.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut mistakes = Vec::new();
    for pair in Vec::from_iter(lines).chunks(2) {
        let found = describe(&call(pair[0], Dialect::Postgres));
        if found != pair[1].trim() {
            mistakes.push(format!("{}\n  {found}", pair[0]));
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

#[test]
fn the_upserts_and_joins_of_mysql_and_sqlite_have_no_wrong_key() {
    for (sql, expected) in [
        ("INSERT INTO t (a, b) VALUES (1, 2) ON DUPLICATE KEY UPDATE b = 3", "write t"),
        ("REPLACE INTO t (a, b) VALUES (1, 2)", "write t"),
        ("INSERT OR REPLACE INTO t (a, b) VALUES (1, 2)", "write t"),
        ("UPDATE a JOIN b ON a.id = b.a SET b.n = 1 WHERE a.id = 2", "read a id=2; write b a=2"),
        ("DELETE y FROM `a` x JOIN b y USING (k) WHERE x.id = 2", "read a id=2; write b"),
        ("SELECT n FROM t WHERE a = 1 AND b = 2 || c = 3", "read t"),
        ("CALL shop.pay(1)", "write pay"),
    ] {
        assert_eq!(describe(&call(sql, Dialect::Mysql)), expected, "{sql}");
    }
}

#[test]
fn statements_that_had_no_site_do_not_rename_the_sites_in_saved_plans() {
    let calls = session(&[
        "TRUNCATE a; INSERT INTO b VALUES (1)",
        "CALL pay(1)",
        "MERGE INTO c USING d ON true WHEN MATCHED THEN DELETE",
        "COMMIT",
    ]);
    let sites = Vec::from_iter((0..calls.len()).filter_map(|index| site(&calls, index)));
    assert_eq!(sites, ["INSERT b", "CALL pay", "MERGE c", "COMMIT of INSERT b"]);
}

#[test]
fn a_secret_key_is_matched_without_being_kept() {
    let calls = session(&[
        "SELECT user_id FROM resets WHERE token = 'hunter2'",
        "DELETE FROM resets WHERE token = 'hunter3'",
        "DELETE FROM resets WHERE token = 'hunter2'",
    ]);
    assert_eq!(
        Vec::from_iter(calls.iter().map(describe)),
        ["read resets token=***1", "write resets token=***2", "write resets token=***1"]
    );
    assert!(!format!("{calls:?}").contains("hunter"));
}

/// Returns whether a row has one of the listed values in each column of the keys.
fn covers(access: &Access, row: &Value) -> bool {
    let matches = |(column, value): &(String, String)| {
        row["values"][column].to_string().trim_matches('"') == value
    };
    let has_column = |column| access.keys.iter().any(|key| key.0 == column && matches(key));
    row["table"] == *access.collection && access.keys.iter().all(|key| has_column(key.0.as_str()))
}

#[test]
#[ignore = "needs PostgreSQL 15 or later"]
fn the_keys_cover_every_row_that_postgres_touches() {
    let root = env!("CARGO_MANIFEST_DIR");
    let output = Command::new("python3")
        .arg(format!("{root}/../../tests/postgres/touched_rows.py"))
        .arg(format!("{root}/src/accesses/statements.txt"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let recording = &parse(str::from_utf8(&output.stdout).unwrap())[0];
    let mut calls = decode(&bursts(recording), usize::MAX);
    calls.retain(|call| !of(call).is_empty());
    let statements = items(&recording["statements"]);
    assert_eq!(calls.len(), statements.len());

    let mut mistakes = Vec::new();
    for (call, statement) in calls.iter().zip(statements) {
        let sql = &statement["sql"];
        assert!(!items(&statement["rows"]).is_empty(), "{sql} touches no row");
        for row in items(&statement["rows"]) {
            let fits = |access: &Access| access.writes || row["is_written"] == false;
            if !of(call).iter().any(|access| fits(access) && covers(access, row)) {
                mistakes.push(format!("{sql} touches {row}, but has: {}", describe(call)));
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}
