//! The stories of saved runs on PostgreSQL and Redis, in `tests/activity`.

use std::fs;

use serde_json::{Value, json};
use squall_view::EventSequence;

fn tell(trace: &str, activity: &str, fault_free: &str, message: &str) -> String {
    let [mut trace, mut activity] = [trace, activity].map(str::as_bytes);
    let story = EventSequence::from_violation(
        &mut trace,
        &mut activity,
        fault_free.as_bytes(),
        &[],
        message,
    );
    Vec::from_iter(story.steps.iter().map(|it| format!("[{}] {}", it.context, it.text))).join("\n")
}

fn read(name: &str) -> String {
    fs::read_to_string(format!("{}/tests/activity/{name}.jsonl", env!("CARGO_MANIFEST_DIR")))
        .unwrap()
}

fn assert_tells(name: &str, message: &str, part: &str) {
    let story = tell(&read(&format!("{name}-trace")), &read(name), "", message);
    assert!(story.contains(part), "{story}");
}

#[test]
fn a_stale_cache_fill_is_a_conflict_across_two_stores() {
    let conflict = "conflict: client 5 read item (id = 6) at 0.007; client 2 changed that at \
                    0.023; then client 5 wrote to price:6";
    assert_tells("cache", "item 6 has a stale price", conflict);
    assert_tells("cache", "a price is stale", conflict);
}

#[test]
fn an_expired_lock_is_shown_with_the_update_that_it_has_lost() {
    assert_tells("lock", "the totals differ", "req-17 took lock:4 at 0.005 for only 8.000 s");
    assert_tells("lock", "the totals differ", "req-17 read item (id = 4)");
}

#[test]
fn a_write_that_is_rolled_back_changes_nothing() {
    let activity = read("lock").replace(r#""commit""#, r#""rollback""#);
    let story = tell(&read("lock-trace"), &activity, "", "");
    assert!(!story.contains("read item"), "{story}");
}

#[test]
fn a_retry_conflicts_with_its_own_first_attempt() {
    assert_tells("retry", "req-17 was paid twice", "; retry of req-17 wrote such a row");
}

#[test]
fn no_sync_is_advised_if_it_was_the_next_step() {
    let write = r#"{"kind":"file","ms":1,"node":"n","action":"write","path":"log","text":"write"}"#;
    let crash = r#"{"kind":"crash","ms":1,"node":"n","text":"loses power"}"#;
    let loss = r#"{"kind":"loss","ms":1,"node":"n","text":"4 bytes of log; syncing would help"}"#;
    let activity = [write, crash, loss].join("\n");
    assert!(tell("", &activity, write, "").contains("syncing would help"));

    let fault_free = [write, &write.replace("write", "sync")].join("\n");
    assert!(tell("", &activity, &fault_free, "").contains("log, whose sync had not completed"));
}

/// The two overlapping requests in the trace `cache`, as clients with the times of their sends.
const FIRST: (&str, i64) = ("c6", 2);
const SECOND: (&str, i64) = ("c7", 18);

/// Returns a call that was observed for a request. `access` is `read`, `write` or empty, and then
/// a collection and its keys, as in `read users id=3`.
fn call(request: (&str, i64), ms: i64, text: &str, access: &str, result: &str) -> Value {
    let (client, sent_ms) = request;
    let outcome = match result {
        "no rows" => "no-rows",
        "nil" => "null",
        _ if result.starts_with("ERROR") => "error",
        _ => "done",
    };
    let mut line = json!({
        "kind": "call", "ms": ms, "arrived_ms": ms, "node": "app", "to": "db", "text": text,
        "connection": sent_ms, "transaction": ms, "sender": { "client": client, "ms": sent_ms },
        "handler": { "ms": sent_ms, "ns": 0, "thread": sent_ms },
        "response": { "ms": ms, "arrived_ms": ms, "text": result, "outcome": outcome },
    });
    if let [kind, collection, ref keys @ ..] = Vec::from_iter(access.split(' '))[..] {
        let keys = Vec::from_iter(keys.iter().map(|key| key.split_once('=')));
        line["site"] = format!("{} {collection}", text.split(' ').next().unwrap()).into();
        line["accesses"] = json!([{
            "collection": collection, "keys": keys,
            "reads": kind == "read", "writes": kind == "write",
        }]);
    }
    line
}

fn tell_calls(calls: &[Value], message: &str) -> String {
    let lines = Vec::from_iter(calls.iter().map(Value::to_string));
    tell(&read("cache-trace"), &lines.join("\n"), "", message)
}

fn forget_request(call: &mut Value) {
    call.as_object_mut().unwrap().retain(|name, _| name != "handler" && name != "sender");
}

fn held(mut call: Value) -> Value {
    call["held"] = true.into();
    call
}

/// Returns the calls of two requests that each load a session and a user, and add to an order.
fn lost_update(select: &str, access: &str) -> Vec<Value> {
    let update = "UPDATE orders SET total = 1 WHERE id = 3";
    vec![
        call(FIRST, 3, "SELECT data FROM django_session", "read django_session", "(***)"),
        call(FIRST, 4, "SELECT name FROM auth_user WHERE id = 1", "read auth_user id=1", "('a')"),
        held(call(FIRST, 5, select, access, "(0)")),
        call(SECOND, 20, select, access, "(0)"),
        call(SECOND, 22, update, "write orders id=3", "1 row"),
        call(FIRST, 38, update, "write orders id=3", "1 row"),
        call(FIRST, 40, "UPDATE django_session SET data = ***", "write django_session", "1 row"),
    ]
}

#[test]
fn both_sides_of_a_lost_update_are_shown_whole_and_without_a_frameworks_queries() {
    let columns = r#""orders"."id", "orders"."total", "orders"."user_id", "orders"."created""#;
    let rest = format!("FROM \"orders\" WHERE {}\"id\" = 3 FOR SHARE", "\"a\" > 0 AND ".repeat(30));
    let story =
        tell_calls(&lost_update(&format!("SELECT {columns} {rest}"), "read orders id=3"), "");

    for client in ["client 5", "client 2"] {
        let step = format!("[{client}] SELECT id, total, user_id, created {rest} ⇒ (0)");
        assert!(story.contains(&step), "{story}");
    }
    assert!(story.contains("read orders (id = 3) at 0.005; client 2 changed that"), "{story}");
    assert!(!story.contains("django_session") && !story.contains("auth_user"), "{story}");
}

#[test]
fn a_conflict_without_a_shared_key_does_not_claim_that_the_row_was_the_same() {
    let story = tell_calls(&lost_update("SELECT total FROM orders JOIN users", "read orders"), "");
    assert!(story.contains("read orders at 0.005; client 2 wrote to orders (id = 3)"), "{story}");
}

#[test]
fn a_replacement_of_another_row_is_not_a_conflict() {
    for (id, has_conflict) in [(3, true), (8, false)] {
        let mut calls = lost_update("SELECT total FROM orders WHERE id = 3", "read orders id=3");
        let replace = format!("INSERT OR REPLACE INTO orders (id, total) VALUES ({id}, 1)");
        calls[4] = call(SECOND, 22, &replace, "write orders", "1 row");
        let story = tell_calls(&calls, "");
        assert_eq!(story.contains("conflict:"), has_conflict, "{story}");
    }
}

#[test]
fn an_earlier_write_on_a_shared_connection_is_not_a_conflict() {
    let mut calls = lost_update("SELECT total FROM orders WHERE id = 3", "read orders id=3");
    calls[0] = call(SECOND, 19, "UPDATE orders SET total = 1", "write orders id=3", "1 row");
    calls[1] = held(call(FIRST, 20, "SELECT total FROM orders", "read orders id=3", "(1)"));
    calls[2] = call(SECOND, 22, "COMMIT", "", "");
    calls[2]["boundary"] = "commit".into();
    calls.drain(3..5);
    for call in &mut calls[..3] {
        call["transaction"] = 19.into();
    }
    let story = tell_calls(&calls, "");
    assert!(!story.contains("conflict:"), "{story}");
}

#[test]
fn a_conflict_between_guessed_requests_is_not_stated() {
    let mut calls = lost_update("SELECT total FROM orders WHERE id = 3", "read orders id=3");
    calls[3..].iter_mut().for_each(forget_request);
    let story = tell_calls(&calls, "");
    assert!(story.contains("UPDATE orders") && !story.contains("conflict:"), "{story}");
}

#[test]
fn an_insert_that_a_unique_index_refuses_is_a_conflict() {
    let select = "SELECT 1 FROM tags WHERE name = 'a'";
    let insert = "INSERT INTO tags (name) VALUES ('a')";
    let error =
        "ERROR: duplicate key value violates unique constraint \"board_tag_name_3f2a9c1d_key\"";
    let mut error_page = call(FIRST, 40, select, "read tags name=a", "(1)");
    error_page["purpose"] = "read".into();
    let mut calls = [
        held(call(FIRST, 5, select, "read tags name=a", "no rows")),
        call(SECOND, 20, select, "read tags name=a", "no rows"),
        call(SECOND, 22, insert, "write tags name=a", "1 row"),
        call(FIRST, 38, insert, "", error),
        json!({ "kind": "log", "ms": 39, "node": "db", "text": error }),
        error_page,
    ];
    // A pool may send its first query from a callback that belongs to no request.
    forget_request(&mut calls[1]);
    let story = tell_calls(&calls, "");
    let conflict = "conflict: client 5 found no row in tags (name = a) at 0.005; client 2 wrote \
                    such a row at 0.022; then the INSERT of client 5 failed";
    assert!(story.contains(&format!("{error}\n[] {conflict}")), "{story}");
    assert_eq!([select, error].map(|text| story.matches(text).count()), [2, 1], "{story}");
}

#[test]
fn masked_keys_conflict_unless_their_numbers_differ() {
    let tell_with = |other: &str| {
        let delete = "DELETE FROM resets WHERE token = ***";
        let calls = [
            held(call(FIRST, 5, "SELECT 1 FROM resets", "read resets token=***1", "(1)")),
            call(SECOND, 22, delete, &format!("write resets token={other}"), "1 row"),
            call(FIRST, 38, "UPDATE users SET password = ***", "write users", "1 row"),
        ];
        tell_calls(&calls, "")
    };
    assert!(tell_with("***1").contains("read resets (token = ***) at 0.005; client 2 changed"));
    assert!(tell_with("plain").contains("conflict:"));
    assert!(!tell_with("***2").contains("conflict:"));
}

#[test]
fn a_key_that_a_restart_has_lost_is_named() {
    let tell_after = |writes: &[(&str, &str)]| {
        let write = |(ms, (text, result)): (i64, &(&str, &str))| {
            call(FIRST, ms, text, "write jobs key=jobs", result)
        };
        let mut calls = Vec::from_iter((5..).zip(writes).map(write));
        calls.push(json!({ "kind": "crash", "ms": 10, "node": "db", "text": "is killed" }));
        calls.push(call(SECOND, 20, "RPOP jobs", "read jobs key=jobs", "nil"));
        tell_calls(&calls, "")
    };
    let remark = "its data is gone after the restart: it no longer has jobs, which was stored at";
    let story = tell_after(&[("LPUSH jobs a", "1"), ("LPUSH jobs b", "2"), ("RPOP jobs", "a")]);
    assert!(story.contains(&format!("{remark} 0.006")), "{story}");

    for removal in [("RPOP jobs", "a"), ("DEL jobs", "1")] {
        let story = tell_after(&[("LPUSH jobs a", "1"), removal]);
        assert!(!story.contains(remark), "{story}");
    }
}
