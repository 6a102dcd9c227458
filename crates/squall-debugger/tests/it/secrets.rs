//! Masking of secrets in saved recordings.

use std::cell::Cell;

use serde_json::json;
use squall_debugger::Capture;

use crate::counter::{record, start_events};

#[test]
fn a_secret_is_masked_in_every_copy_but_a_fencing_token_is_not() {
    let mut events = start_events();
    events[0][2]["text"] = "connect(password='in-source')\nstate, token = 'taken', 1\n".into();
    events.extend([
        json!(["set", 1, 1, "first", "hunter2é"]),
        json!(["set", 1, 1, "apiKey", "hunter2é"]),
        json!(["print", 1, "using hunter2é now"]),
        json!(["parse", 1, r#"{"src":"n2","body":{"key":"hunter2\u00e9"}}"#]),
        json!(["parse", 2, r#"{"src":"n2","body":{"key":"hunter2\u00e9","rest":"…"#]),
        json!(["set", 1, 1, "url", "postgres://app:in-a-url@db/shop"]),
        json!(["set", 1, 1, "dsn", "user=app password=in-a-dsn"]),
        json!(["new", 2, "map", "", ["alice", "in-a-map"]]),
        json!(["set", 1, 1, "passwords", [2]]),
        json!(["set", 1, 1, "secret", { "text": "b'in-bytes'" }]),
        json!(["set", 1, 1, "token", 31_337]),
        json!(["set", 1, 1, "file", "/data/n1/log"]),
    ]);

    for limit in [1, 1 << 20] {
        let saved = record(Capture::new(u64::MAX).with_limit(limit), &events, 2).to_json();
        for secret in
            ["in-a-dsn", "in-source", "hunter2", "in-a-url", "in-a-map", "in-bytes", "/data/n1"]
        {
            assert!(!saved.contains(secret), "{secret} is in {saved}");
        }
        for public in ["taken", "31337", "alice", "@db/shop", "$SQUALL_DATA/log"] {
            assert!(saved.contains(public), "{public} is not in {saved}");
        }
    }
}

#[test]
fn a_variable_named_session_or_token_is_shown_in_a_lesson() {
    thread_local! {
        static IS_IN_COURSE: Cell<bool> = const { Cell::new(false) };
    }
    squall_terminal::secrets::set_course_detector(|| IS_IN_COURSE.get());

    let mut events = start_events();
    events.extend([
        json!(["new", 2, "map", "", ["reply", "-ERR unknown command"]]),
        json!(["set", 1, 1, "session", [2]]),
        json!(["set", 1, 1, "token", "5f2b8c1e9d4a4b6f8e2a"]),
        json!(["set", 1, 1, "api_token", "of-a-provider"]),
    ]);
    for is_in_course in [false, true] {
        IS_IN_COURSE.set(is_in_course);
        let saved = record(Capture::new(u64::MAX), &events, 2).to_json();
        assert_eq!(saved.contains("-ERR unknown command"), is_in_course, "{saved}");
        assert_eq!(saved.contains("5f2b8c1e9d4a4b6f8e2a"), is_in_course, "{saved}");
        assert!(!saved.contains("of-a-provider"), "{saved}");
    }
    IS_IN_COURSE.set(false);
}
