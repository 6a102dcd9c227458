//! Stories state only recorded facts, and show the values behind each comparison.

use std::fs;

use serde_json::{Value, json};

use crate::hunts::install_node;
use crate::process::run;
use crate::shell::Shell;

/// A Python node without a library. It calls `handle` for each message but `init`.
const NODE: &str = r#"#!/usr/bin/env python3
import json, os, sys, time
def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
def reply(request, **fields):
    kind = request["body"]["type"] + "_ok"
    send(request["src"], type=kind, in_reply_to=request["body"]["msg_id"], **fields)
def start(): pass
HANDLERS
for line in sys.stdin:
    message = json.loads(line)
    me = message["dest"]
    if message["body"]["type"] == "init":
        start()
        reply(message)
    else:
        handle(message, message["body"])
"#;

/// n0 numbers the writes, and n1 compares the numbers the wrong way round.
const REPLICAS: &str = r#"
rows, SPARE = {}, {"number": 900, "value": None, "remark": "stands for a key without a write"}
def handle(message, body):
    if body["type"] == "write":
        row = {"number": body["value"], "value": body["value"]}
        send("n1", type="copy", key=body["key"], row=row)
        reply(message)
    elif body["type"] == "read":
        reply(message, value=rows.get(body["key"], SPARE)["value"])
    else:
        COMPARE
            rows[body["key"]] = body["row"]"#;

/// Returns a request at a time in ms.
pub(crate) fn request(ms: u64, node: &str, function: &str, args: &[u64]) -> Value {
    let args = Vec::from_iter(args.iter().map(u64::to_string));
    json!({ "at_us": ms * 1_000, "node": node, "f": function, "args": args })
}

/// Returns a plan for two nodes on a shim.
pub(crate) fn fixed_plan(shell: &Shell, program: &str, workload: &str, asks: &[Value]) -> Value {
    json!({
        "format": "squall-plan", "v": 1, "generator": 4, "workload": workload, "seed": "1",
        "clock": "virtual", "nodes": ["n0", "n1"], "events": [], "edits": [],
        "knobs": {
            "bin": shell.path(program), "asks": asks, "concurrency": 4, "hunt": true,
            "shim": true, "nil_read": "initial", "init_timeout_ms": 10_000,
            "rpc_timeout_ms": 500, "topology": "grid",
        },
        "network": { "latency_us": 1_000, "dist": "constant" },
        "disk": { "sync_us": [200, 1_000] },
        "phases": { "main_ms": 2_000, "recovery_ms": 0 },
        "ops": { "from": 0, "to": 0, "gap_max_ns": 0 },
    })
}

/// Replays a plan that must fail, and returns the report on one line.
pub(crate) fn replay_failure(shell: &Shell, plan: &Value) -> String {
    fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
    on_one_line(&run(shell, "replay plan.json").assert_code(1).stdout)
}

pub(crate) fn on_one_line(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn install(handlers: &str) -> Shell {
    let shell = Shell::new();
    install_node(&shell, &NODE.replace("HANDLERS", handlers));
    shell
}

fn two_writes_and_a_read(shell: &Shell) -> Value {
    let writes = [request(100, "n0", "write", &[0, 1]), request(200, "n0", "write", &[0, 2])];
    let asks = [&writes[..], &[request(1_000, "n1", "read", &[0])]].concat();
    fixed_plan(shell, "node.py", "lin-kv", &asks)
}

#[test]
fn a_comparison_shows_the_part_of_a_default_that_it_has_used() {
    let compare = r#"if rows.get(body["key"], SPARE)["number"] > body["row"]["number"]:"#;
    let shell = install(&REPLICAS.replace("COMPARE", compare));
    let report = replay_failure(&shell, &two_writes_and_a_read(&shell));

    assert!(report.contains(r#"SPARE["number"] = 900, body["row"]["number"] = 1"#), "{report}");
}

#[test]
fn a_story_shows_the_refusal_of_a_write_and_ends_with_a_question() {
    let compare =
        "old = rows.get(body['key'], SPARE)['number']\n        if old > body['row']['number']:";
    let shell = install(&REPLICAS.replace("COMPARE", compare));
    let report = replay_failure(&shell, &two_writes_and_a_read(&shell));
    assert!(report.contains("false, with old = 1, body['row']['number'] = 2"), "{report}");

    let (_, question) =
        report.split_once("ask first squall ").unwrap_or_else(|| panic!("{report}"));
    let question = Vec::from_iter(question.split(' ').take(6)).join(" ");
    run(&shell, &question).assert_code(0).assert_stdout_contains("Why is read_ok.value 1?");
}

#[test]
fn why_continues_as_why_not_for_a_missing_value() {
    let handlers = REPLICAS.replace("COMPARE", "if body['row']['number'] > 5:");
    let shell =
        install(&handlers.replace(r#"rows.get(body["key"], SPARE)["value"]"#, "rows.get(0)"));
    replay_failure(&shell, &two_writes_and_a_read(&shell));

    let answer = on_one_line(&run(&shell, "debug --why read_ok.value").assert_code(0).stdout);
    assert!(answer.contains("found no rows[0]"), "{answer}");
    assert!(answer.contains("if body['row']['number'] > 5: false"), "{answer}");
}

#[test]
fn a_message_that_waits_for_a_restart_keeps_its_own_step() {
    let shell = install(
        r#"
PATH, value = os.environ["SQUALL_DATA"] + "/value", None
def start():
    global value
    if os.path.exists(PATH):
        time.sleep(0.1)
        value = int(open(PATH).read())
def handle(message, body):
    global value
    if body["type"] == "read":
        return reply(message, value=value)
    value = body["value"]
    with open(PATH, "w") as file:
        file.write(str(value))
    if body["type"] == "write":
        send("n1", type="copy", value=value)
        reply(message)"#,
    );
    let mut plan = two_writes_and_a_read(&shell);
    let delay = json!({ "from": "n0", "to": "n1", "name": "copy", "k": 0, "by_us": 450_000 });
    plan["edits"] = json!([{ "delay": delay }]);
    plan["events"] = json!([{
        "id": 1, "do": "kill", "at_us": 500_000, "for_us": 10_000, "kind": "one", "nodes": ["n1"],
        "power": false,
    }]);
    replay_failure(&shell, &plan);

    let story: Value = serde_json::from_str(&shell.read("store/latest/story.json")).unwrap();
    let steps = story["steps"].as_array().unwrap().iter();
    let culprits = Vec::from_iter(steps.filter(|step| step.to_string().contains("value: 2 → 1")));
    assert!(!culprits.is_empty(), "{story:#}");
    for step in culprits {
        assert!(step["text"].as_str().unwrap().contains("copy value=1"), "{step:#}");
    }
}

#[test]
fn a_request_without_a_response_is_no_hang() {
    let shell = install(
        r#"
total = 0
def handle(message, body):
    global total
    if body["type"] == "read":
        reply(message, value=total)
    elif body["delta"]:
        total += 2 * body["delta"]
        reply(message)"#,
    );
    let adds = [request(100, "n0", "add", &[3]), request(200, "n0", "add", &[0])];
    let asks = [&adds[..], &[request(1_500, "n0", "read", &[])]].concat();
    let report = replay_failure(&shell, &fixed_plan(&shell, "node.py", "g-counter", &asks));

    assert!(report.contains("total: 0 → 6") && !report.contains("hangs"), "{report}");
}

#[test]
#[ignore = "slow: several seconds"]
fn the_story_of_a_wrong_poll_ends_before_its_commit() {
    let shell = install(
        r#"
logs = {}
def handle(message, body):
    if body["type"] == "send":
        logs.setdefault(body["key"], []).extend([body["msg"]] * 2)
        reply(message, offset=len(logs[body["key"]]) - 1)
    elif body["type"] == "poll":
        entries = {key: list(enumerate(logs.get(key, []))) for key in body["offsets"]}
        reply(message, msgs={key: it[body["offsets"][key]:] for key, it in entries.items()})
    elif body["type"] == "commit_offsets":
        reply(message)
    else:
        reply(message, offsets={})"#,
    );
    run(&shell, "hunt kafka --bin ./node.py --node-count 1 --seed 1 --runs 3 --json")
        .assert_code(1);

    let story: Value = serde_json::from_str(&shell.read("store/latest/story.json")).unwrap();
    let last = story["steps"].as_array().unwrap().last().unwrap();
    assert!(last.to_string().contains("sends poll_ok"), "{story:#}");
}
