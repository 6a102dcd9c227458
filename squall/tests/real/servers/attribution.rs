//! The request behind each call of overlapping handlers; `benches/attribution` has real libraries.
//!
//! The programs in `attribution/` pass each request's number on, which squall takes for no ID.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::shell::Shell;

const FLAGS: &str =
    "--clock virtual --seed 1 --nemesis none --time-limit 0.1 --rate 400 --recovery 0";

fn read_lines(shell: &Shell, name: &str) -> Vec<Value> {
    let text = shell.read(&format!("store/latest/{name}"));
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Asserts that each call of `command` has the client that caused it. Returns those calls.
fn assert_attributed(shell: &Shell, command: &str) -> Vec<Value> {
    let (calls, clients) = list_calls(shell, command);
    assert!(calls.len() > clients.len(), "{calls:#?}");
    for call in &calls {
        assert_eq!(call["sender"]["client"], clients[call["text"].as_str().unwrap()], "{call}");
    }
    calls
}

/// Runs `command` as the node `app`. Returns its calls, and the client behind each call's text.
fn list_calls(shell: &Shell, command: &str) -> (Vec<Value>, BTreeMap<String, Value>) {
    let file = format!(
        r#"check = "true"
nodes.db = {{ peer_port = 8000, run = "exec python3 -S app.py threads", healthcheck = "sleep 1" }}
nodes.app = {{ port = 8000, run = "exec {command} {{db.ip}}", depends_on = ["db"] }}
operations.run.args = {{ number = "unique-number" }}
http.run = {{ ask = "POST /{{number}}", 200 = {{}} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("app.py"), include_str!("attribution/app.py")).unwrap();
    shell.run(&format!("test --cluster test.toml {FLAGS}")).assert_code(0);
    shell.run("replay latest").assert_code(0).assert_stdout_contains("identical run");

    let mut clients = BTreeMap::from([("GET /background".to_owned(), Value::Null)]);
    for event in read_lines(shell, "trace.jsonl").iter().filter(|event| event["name"] == "run") {
        let number = &event["body"]["number"];
        clients.insert(format!("GET /{number}"), event["a"].clone());
        clients.insert(format!("POST /{number} note"), event["a"].clone());
    }

    // The requests that test a node's recovery are not in the trace.
    let mut calls = read_lines(shell, "node-logs/activity.jsonl");
    calls.retain(|line| line["text"].as_str().is_some_and(|text| clients.contains_key(text)));
    assert!(clients.len() > 20 && calls.len() > 20, "{calls:#?}");
    (calls, clients)
}

#[test]
#[ignore = "slow: several seconds"]
fn python_threads_keep_their_requests_across_sleeps_and_helpers() {
    assert_attributed(&Shell::new(), "python3 -S app.py threads");
}

#[test]
fn python_pools_serve_the_requests_that_a_dispatcher_has_read() {
    assert_attributed(&Shell::new(), "python3 -S app.py pool");
}

#[test]
#[ignore = "slow: several seconds"]
fn python_tasks_serve_the_request_of_the_task_that_awaits_them() {
    assert_attributed(&Shell::new(), "python3 -S app.py tasks");
}

#[test]
#[ignore = "needs Node.js"]
fn node_callbacks_serve_the_response_that_awaits_them() {
    let shell = Shell::new();
    fs::write(shell.path("app.js"), include_str!("attribution/app.js")).unwrap();
    assert_attributed(&shell, "node app.js");
}

#[test]
#[ignore = "needs Node.js"]
fn node_fetch_keeps_its_request_and_line_on_new_and_reused_connections() {
    let shell = Shell::new();
    fs::write(shell.path("fetch.js"), include_str!("attribution/fetch.js")).unwrap();
    let calls = assert_attributed(&shell, "node fetch.js");

    for method in ["GET", "POST"] {
        let has_method = |call: &&Value| call["text"].as_str().unwrap().starts_with(method);
        let own = Vec::from_iter(calls.iter().filter(has_method));
        let connections: BTreeSet<_> = own.iter().map(|call| call["connection"].as_u64()).collect();
        assert!((2..own.len()).contains(&connections.len()), "{own:#?}");
    }
    for call in &calls {
        assert!(call["code"][0]["code"].as_str().unwrap_or("").contains("await fetch("), "{call}");
    }
}

#[test]
#[ignore = "needs Node.js"]
fn a_node_job_never_gets_the_request_that_works_off_its_queue() {
    let shell = Shell::new();
    fs::write(shell.path("queue.js"), include_str!("attribution/queue.js")).unwrap();
    let (calls, clients) = list_calls(&shell, "node queue.js");

    // The first job is that of the request which has started the work.
    assert!(!calls[0]["sender"].is_null(), "{}", calls[0]);
    for call in calls.iter().filter(|call| !call["sender"].is_null()) {
        assert_eq!(call["sender"]["client"], clients[call["text"].as_str().unwrap()], "{call}");
    }
}

#[test]
#[ignore = "needs Go"]
fn go_handlers_keep_their_requests_on_any_thread() {
    let shell = Shell::new();
    fs::write(shell.path("main.go"), include_str!("attribution/main.go")).unwrap();
    let mut go = Command::new("go");
    go.args(["build", "-o", "app", "main.go"]).env("CGO_ENABLED", "0");
    assert!(go.current_dir(shell.path("")).status().unwrap().success());
    assert_attributed(&shell, "./app");
}
