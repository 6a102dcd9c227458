//! A cluster file's own operations, their retries, and assertions in servers and adapters.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::Value;

use super::run_cluster_test;
use crate::shell::{CommandOutput, Shell};

pub(super) const ORDER: &str = r#"
[operations.order]
args = { request = "unique" }
[http.order]
ask = "POST /orders/{request}"
headers = { Id = "{request_id}" }
200 = { id = "/id" }
409 = "refused"
"#;

/// Returns a shell with a `test.toml` for `application.py`.
pub(super) fn application_shell(behavior: &str, settings: &str, tables: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("application.py")).unwrap();
    let file = format!(
        "time_limit = 1\nrecovery = 0\n{settings}\n[nodes.app]\nport = 8000\n\
         run = 'exec python3 server.py {behavior} {{ip}} {{port}}'\n{tables}"
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    shell
}

pub(super) fn run(shell: &Shell) -> CommandOutput {
    run_cluster_test(shell, "test.toml --network proxies")
}

fn read_lines(shell: &Shell, path: &str) -> Vec<Value> {
    shell.read(path).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: four runs of simulated servers"]
fn a_random_kill_can_wait_for_the_response_to_an_operation() {
    let shell = application_shell("plain", "check = 'true'", ORDER);
    let flags = "--clock virtual --nemesis kill --time-limit 5 --recovery 1 --seeds 0..4";
    crate::process::run(&shell, &format!("test --cluster test.toml {flags}")).assert_code(0);
}

#[test]
fn arguments_stay_text_and_can_come_from_earlier_results() {
    let tables = r#"
[operations]
create = { args = { name = ['a/b?c=d&"e" {client}', ".."], size = { min = -1, max = 1 } } }
rename = { args = { id = { from = "create.id" }, name = { from = "create.name" } } }
[http.create]
ask = "POST /new/{name}"
headers = { Content-Type = "application/x-www-form-urlencoded" }
text = "name={name}&size={size}"
200 = { id = "/id" }
[http.rename]
ask = "POST /old/{id}"
headers = { Content-Type = "application/json; charset=utf-8" }
text = '{"name": "{name}"}'
200 = {}
"#;
    let shell = application_shell("plain", "check = 'true'", tables);
    run_cluster_test(&shell, "test.toml --network proxies --time-limit 3").assert_code(0);
    let requests = read_lines(&shell, "requests.jsonl");
    let mut names = BTreeSet::new();
    for request in &requests {
        let [path, body] = ["path", "body"].map(|key| request[key].as_str().unwrap());
        if let Some(name) = path.strip_prefix("/new/") {
            let sizes = [-1, 0, 1].map(|size| format!("name={name}&size={size}"));
            assert!(sizes.iter().any(|it| it == body), "{body}");
            names.insert(name.to_owned());
        } else {
            let created =
                &requests[path.strip_prefix("/old/00").unwrap().parse::<usize>().unwrap() - 1];
            let name = serde_json::from_str::<Value>(body).unwrap()["name"].clone();
            assert_eq!(name == "..", created["path"] == "/new/%2E%2E", "{request} {created}");
            names.insert(name.as_str().unwrap().to_owned());
        }
    }
    let expected =
        ["%2E%2E", "..", "a%2Fb%3Fc%3Dd%26%22e%22%20%7Bclient%7D", "a/b?c=d&\"e\" {client}"];
    assert_eq!(Vec::from_iter(names), expected);
}

#[test]
fn a_retry_has_the_same_id_and_its_refusal_is_not_a_failure() {
    let settings = "check = 'true'\nfaults = [{ do = 'lose-response', at = '0s', for = '1s' }]";
    let tables = ORDER.replace("[http", "retry = true\n[http");
    let shell = application_shell("conflict", settings, &tables);
    run(&shell).assert_code(0).assert_stdout_contains("lose-response 1");
    let (requests, mut ids) = (read_lines(&shell, "requests.jsonl"), BTreeMap::new());
    for request in &requests {
        let first = ids.entry(request["id"].to_string()).or_insert(&request["path"]);
        assert_eq!(**first, request["path"]);
    }
    assert!(ids.len() < requests.len());
    let history = read_lines(&shell, "store/latest/node-logs/history.jsonl");
    let retried: Vec<_> = history.iter().filter(|it| it["retries"].is_u64()).collect();
    assert!(!retried.is_empty() && retried.iter().all(|it| it["type"] == "info"), "{retried:?}");
}

#[test]
fn operations_that_nothing_judges_or_that_never_succeed_are_not_exercised() {
    run(&application_shell("plain", "fail_on_errors = false", ORDER))
        .assert_code(2)
        .assert_stdout_contains("the file has no check");
    let refused = ORDER.replace("200 =", "201 =").replace("409 =", "200 =");
    run(&application_shell("plain", "check = 'true'", &refused))
        .assert_code(2)
        .assert_stdout_contains("no order succeeded");
}

#[test]
#[ignore = "slow: several seconds"]
fn servers_can_assert() {
    for (behavior, code, text) in [
        ("always", 1, "always few requests"),
        ("assert", 1, "AssertionError: the fifth"),
        ("sometimes", 0, "never true sometimes a busy day"),
    ] {
        let shell = application_shell(behavior, "", ORDER);
        run(&shell).assert_code(code).assert_stdout_contains(text);
        shell.run("analyze latest").assert_code(code).assert_stdout_contains(text);
    }
}

#[test]
fn an_adapter_gets_operations_and_can_assert() {
    const ADAPTER: &str = r#"
import json, sys
for line in sys.stdin:
    body = json.loads(line)["body"]
    if body["type"] == "pay":
        holds = body["amount"] != 3 or "request_id" not in body
        assertion = {"type": "always", "name": "not 3", "holds": holds}
        print(json.dumps({"dest": "timer", "body": assertion}))
    print(json.dumps({"body": {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}}))
"#;
    for (amount, code) in [(2, 0), (3, 1)] {
        let tables = format!("[operations.pay]\nargs = {{ amount = {amount} }}");
        let shell = application_shell("plain", "client = { run = 'python3 adapter.py' }", &tables);
        fs::write(shell.path("adapter.py"), ADAPTER).unwrap();
        run(&shell).assert_code(code).assert_stdout_contains("own assertions hold");
    }
}

#[test]
fn a_mistake_in_the_operations_gets_its_line_and_cause() {
    for (old, new, line, cause) in [
        ("\"unique\"", "\"uniqe\"", 9, "did you mean"),
        ("\"unique\"", "[]", 9, "lists no value"),
        ("\"unique\"", "{ min = 5, max = 1 }", 9, "min 5 exceeds max 1"),
        ("\"unique\"", "{ from = 'oder.id' }", 9, "unknown operation"),
        ("\"unique\"", "{ from = 'order.id' }", 8, "could never be sent"),
        ("request = ", "type = ", 9, "reserved"),
        ("args =", "weight = 0\nargs =", 9, "weight must be"),
        ("args =", "nodes = ['ap']\nargs =", 9, "node with a port"),
        ("args =", "wieght = 3\nargs =", 9, "unknown key"),
        ("409 =", "check = 'true'\n409 =", 14, "above the first table"),
        ("/{request}", "", 10, "must pass {request}"),
        ("/{request}", "/{reqest}", 11, "unknown placeholder"),
        ("[http.order]", "[http.orders]", 10, "unknown key"),
        ("[operations.order]", "[operations.'an order']", 8, "not a valid name"),
    ] {
        let ended = run(&application_shell("plain", "", &ORDER.replacen(old, new, 1)));
        let text = &ended.assert_code(65).stderr;
        assert!(text.contains(&format!("test.toml:{line}: ")) && text.contains(cause), "{text}");
    }
}
