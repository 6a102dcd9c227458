//! The verdicts and advice that faulty programs get.

use std::fs;

use crate::shell::Shell;

/// A node that responds to `init` in an endless loop.
const FLOODING_NODE: &str = r#"#!/usr/bin/env python3
import json
msg = json.loads(input())
body = {"type": "init_ok", "in_reply_to": msg["body"]["msg_id"]}
line = json.dumps({"src": msg["dest"], "dest": msg["src"], "body": body})
while True:
    print((line + "\n") * 1000, end="", flush=True)
"#;

fn python_starter(workload: &str) -> Shell {
    let shell = Shell::new();
    shell.run(&format!("new python {workload} --dir .")).assert_code(0);
    shell
}

#[test]
#[ignore = "slow: reads messages up to the limit"]
fn an_endless_flood_is_reported_as_a_message_storm() {
    let shell = python_starter("echo");
    fs::write(shell.path("node.py"), FLOODING_NODE).unwrap();
    fs::remove_file(shell.path("squall.py")).unwrap();
    let ended = shell.run("hunt echo --bin ./node.py --node-count 1 --runs 1 --no-shrink");
    ended.assert_code(76).assert_stdout_contains("SQ13 n0: message storm");
    assert!(!ended.stderr.contains("differed"), "{ended:#?}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_handler_that_always_crashes_is_broken_and_shows_its_exception() {
    for workload in ["broadcast", "g-counter"] {
        let shell = python_starter(workload);
        let node = shell.read("node.py").replace("def read(msg):", "def read(msg):\n    1 / 0");
        fs::write(shell.path("node.py"), node).unwrap();
        let flags = "--bin ./node.py --node-count 1 --rate 30 --time-limit 1 --seed 1";
        let ended = shell.run(&format!("test {workload} {flags}"));
        ended.assert_code(1).assert_stdout_contains("ZeroDivisionError");
    }
}

#[test]
fn a_requested_consistency_model_is_not_called_stricter() {
    let shell = python_starter("txn-rw-register");
    let hunt = "hunt txn-rw-register --bin ./node.py --runs 3 --no-shrink";
    shell.run(hunt).assert_code(1).assert_stdout_contains("stricter");
    let ended = shell.run(&format!("{hunt} --consistency-models strict-serializable"));
    assert!(!ended.assert_code(1).stdout.contains("stricter"), "{ended:#?}");
}

#[test]
fn the_crash_of_a_kafka_client_is_named_once() {
    let shell = python_starter("kafka");
    let node = shell.read("node.py").replace("def poll(msg):", "def poll(msg):\n    1 / 0");
    // Only a story of messages has the client's crash, so this node defeats its recording.
    let start = "__import__('sys').gettrace() or node.run()";
    let node = node.replace("node.run()", start);
    fs::write(shell.path("node.py"), node).unwrap();
    let flags = "--node-count 1 --rate 0.1 --time-limit 30 --runs 1 --no-shrink --seed 2 --json";
    let ended = shell.run(&format!("hunt kafka --bin ./node.py {flags}"));
    ended.assert_stdout_contains("\"crash (unknown outcome)\"");
}
