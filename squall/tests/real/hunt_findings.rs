//! What a hunt finds in programs, and how it explains that.

use std::fs;

use serde_json::{Value, json};

use crate::hunts::{assert_no_failed_runs, install_node};
use crate::languages::{Language, test_each_language};
use crate::process::run;
use crate::shell::{CommandOutput, Shell};

pub(crate) fn install_python(body: &str) -> Shell {
    let shell = Shell::new();
    let head = "#!/usr/bin/env python3\nfrom squall import *\nnode = Node()";
    install_node(&shell, &format!("{head}\n{body}\nnode.run()\n"));
    shell
}

pub(crate) fn finding(ended: &CommandOutput) -> Value {
    let mut lines = ended.stdout.lines().flat_map(serde_json::from_str::<Value>);
    lines.find(|line| line["type"] == "counterexample").unwrap_or_else(|| panic!("{ended:?}"))
}

/// A counter that lives on n0. The other nodes forward each request once.
const FORWARDED_COUNTER: &str = "
total = 0
@node.on('add')
@node.on('read')
def forward(msg):
    body = {'type': 'serve', 'delta': msg.body.get('delta', 0)}
    def answer(it):
        if not it.error:
            value = {'value': it['value']} if msg.type == 'read' else {}
            node.reply(msg, {'type': msg.type + '_ok', **value})
    node.rpc('n0', body, answer)
@node.on('serve')
def serve(msg):
    global total
    total += msg['delta']
    node.reply(msg, {'type': 'serve_ok', 'value': total})";

#[test]
#[ignore = "slow: two hunts"]
fn a_solution_passes_its_challenge_and_a_finding_beyond_it_names_the_flag() {
    let shell = install_python(FORWARDED_COUNTER);
    let hunt = "hunt g-counter --bin ./node.py";
    let first = run(&shell, &format!("{hunt} --runs 16 --json"));
    assert_eq!(first.assert_code(0).verdict()["node_counts"], json!([3]));
    run(&shell, &format!("{hunt} --runs 100"))
        .assert_code(1)
        .assert_stdout_contains("Maelstrom has no dup fault")
        .assert_stdout_contains("--nemesis partition");
}

#[test]
#[ignore = "slow: shrinks a finding of a Python node"]
fn a_window_of_duplicates_shrinks_to_one_message() {
    let shell = install_python(FORWARDED_COUNTER);
    let flags = "--nemesis dup --rate 20 --time-limit 3 --runs 20 --json";
    let found = finding(&run(&shell, &format!("hunt g-counter --bin ./node.py {flags}")));
    assert!(found["operations"].as_u64() <= Some(2), "{found}");
    let plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    assert_eq!(plan["events"], json!([]));
    assert_eq!(plan["knobs"]["late"].as_array().map(Vec::len), Some(1), "{plan}");
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
}

#[test]
fn a_check_that_maelstrom_lacks_is_named_and_can_be_left_out() {
    let shell = install_python(
        "logs = {}
@node.on('send')
def send(msg):
    logs.setdefault(msg['key'], []).append(msg['msg'])
    node.reply(msg, {'type': 'send_ok', 'offset': len(logs[msg['key']]) - 1})
node.on('poll')(lambda msg: node.reply(msg, {'type': 'poll_ok', 'msgs': {
    key: list(enumerate(logs.get(key, [])))[at:] for key, at in msg['offsets'].items()}}))
node.on('commit_offsets')(lambda msg: node.reply(msg, {'type': 'commit_offsets_ok'}))
node.on('list_committed_offsets')(lambda msg: node.reply(msg, {
    'type': 'list_committed_offsets_ok', 'offsets': {key: -1 for key in msg['keys']}}))",
    );
    let hunt = "hunt kafka --bin ./node.py --node-count 1 --runs 4";
    run(&shell, hunt)
        .assert_code(1)
        .assert_stdout_contains(" to client 1")
        .assert_stdout_contains("list_committed_offsets_ok")
        .assert_stdout_contains("--maelstrom-checks");
    run(&shell, &format!("{hunt} --maelstrom-checks")).assert_code(0);
}

// Observations: no-read-data
#[test]
fn a_passing_hunt_warns_if_no_read_saw_a_write_and_lists_the_untried_faults() {
    let program = |read: &str| {
        install_python(&format!(
            "values = {{}}
@node.on('txn')
def txn(msg):
    for step in msg['txn']:
        if step[0] == 'w':
            values[step[1]] = step[2]
        else:
            step[2] = {read}
    node.reply(msg, {{'type': 'txn_ok', 'txn': msg['txn']}})"
        ))
    };
    let hunt =
        "hunt txn-rw-register --bin ./node.py --consistency-models read-uncommitted --runs 2";
    let warning = "no read ever returned a written value";
    let forgetful = program("None");
    run(&forgetful, hunt).assert_code(2).assert_stdout_contains(warning);
    run(&forgetful, &format!("{hunt} --accept no-read-data")).assert_code(0);
    let correct = run(&program("values.get(step[1])"), hunt);
    assert!(!correct.assert_code(0).stdout.contains(warning));
}

#[test]
fn operations_shrink_although_most_nodes_are_silent() {
    let shell = install_python(
        "values = {}
@node.on('read')
@node.on('write')
@node.on('cas')
def serve(msg):
    if node.id != 'n0':
        return
    if msg.type == 'cas':
        raise RPCError(NOT_SUPPORTED, 'no cas')
    if msg.type == 'write':
        values.setdefault(msg['key'], msg['value'])
    value = {'value': values.get(msg['key'])} if msg.type == 'read' else {}
    node.reply(msg, {'type': msg.type + '_ok', **value})",
    );
    let found = finding(&run(&shell, "hunt lin-kv --bin ./node.py --runs 1 --seed 1 --json"));
    assert!(found["operations"].as_u64() <= Some(4), "{found}");
}

/// A node creates two files in each step, and asserts at its start that it has both or neither.
fn a_kill_lands_between_two_file_operations(language: &Language) {
    let (source, run_call, program, code) = match language.name {
        "python" => (
            "node.py",
            "node.run()",
            "mine/node.py",
            "import os\n\
             node.always(os.path.exists('a') == os.path.exists('b'), 'both files')\n\
             def toggle():\n    \
             for it in 'ab': os.remove(it) if os.path.exists(it) else open(it, 'w').close()\n\
             node.every(0.1, toggle)\n",
        ),
        "javascript" => (
            "node.js",
            "node.run()",
            "mine/node.js",
            "const fs = require('node:fs');\n\
             node.always(fs.existsSync('a') === fs.existsSync('b'), 'both files');\n\
             const toggle = (it) =>\n\
             fs.existsSync(it) ? fs.unlinkSync(it) : fs.writeFileSync(it, '');\n\
             node.every(0.1, () => ['a', 'b'].forEach(toggle));\n",
        ),
        _ => (
            "main.go",
            "node.Run()",
            "mine",
            "exists := func(name string) bool { _, err := os.Stat(name); return err == nil }\n\
             node.Always(exists(\"a\") == exists(\"b\"), \"both files\")\n\
             toggle := func(it string) {\n\
             if os.Remove(it) != nil { os.WriteFile(it, nil, 0o600) } }\n\
             node.Every(0.1, func() { toggle(\"a\"); toggle(\"b\") })\n",
        ),
    };
    let (shell, path) = (Shell::new(), format!("mine/{source}"));
    shell.run(&format!("new {} echo --dir mine", language.name)).assert_code(0);
    let text = shell.read(&path).replace(run_call, &format!("{code}{run_call}"));
    fs::write(shell.path(&path), text.replace("package main\n", "package main\nimport \"os\"\n"))
        .unwrap();
    let hunt = format!("hunt echo --bin {program} --node-count 2 --runs 30 --json --nemesis");
    assert_no_failed_runs(&run(&shell, &format!("{hunt} kill,torn-write --time-limit 1")));
    // Some seeds fail only after dozens of kills, which take long to shrink.
    let found = finding(&run(&shell, &format!("{hunt} kill-between-writes --seed 1")));
    assert_eq!(found["faults"], json!({ "kill-between-writes": 1 }), "{found}");
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
}
test_each_language!(a_kill_lands_between_two_file_operations);

#[test]
#[ignore = "needs Node.js"]
fn unmodified_javascript_shares_a_process_but_no_state() {
    let shell = Shell::new();
    let program = r#"#!/usr/bin/env node
const fs = require("node:fs");
if (process.execArgv.length) fs.appendFileSync(__dirname + "/launched", ".");
const isFresh = !globalThis.seen && ![].seen && performance.now() < 1;
globalThis.seen = Array.prototype.seen = true;
setInterval(() => {}, 100);
require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  const reply = { type: body.type + "_ok", in_reply_to: body.msg_id, echo: isFresh && body.echo };
  console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
});
"#;
    install_node(&shell, program);
    fs::rename(shell.path("node.py"), shell.path("node.js")).unwrap();
    let hunt = "hunt echo --bin ./node.js --runs 6 --nemesis kill --jobs 1 --json";
    assert_no_failed_runs(&run(&shell, hunt));
    assert!(shell.read("launched").len() > 20, "the runs did not use a launcher");
}

// Observations: message-storm
#[test]
#[ignore = "slow: several seconds"]
fn an_endless_exchange_is_reported_as_a_message_storm() {
    let hunt = |forwarded_type: &str| {
        let shell = install_python(&format!(
            "@node.on('echo')
def echo(msg):
    node.reply(msg, {{'type': 'echo_ok', 'echo': msg['echo']}})
    forward(msg)
@node.on('again')
def forward(msg):
    for peer in node.peers:
        node.send(peer, {{'type': '{forwarded_type}'}})
node.on('last')(lambda msg: None)"
        ));
        run(&shell, "hunt echo --bin ./node.py --node-count 2 --runs 2 --no-shrink")
    };
    assert_eq!(hunt("again").assert_code(76).assert_stdout_contains("message storm").stderr, "");
    hunt("last").assert_code(0);
}

#[test]
fn a_store_that_returns_null_for_every_read_fails_a_test_as_it_does_a_hunt() {
    let store = "
values = {}
@node.on('read')
def read(msg):
    node.reply(msg, {'type': 'read_ok', 'value': values.get(LOOKUP)})
@node.on('write')
def write(msg):
    values[msg['key']] = msg['value']
    node.reply(msg, {'type': 'write_ok'})
@node.on('cas')
def cas(msg):
    if values.get(msg['key']) != msg['from']:
        raise RPCError(22 if msg['key'] in values else 20, 'no match')
    values[msg['key']] = msg['to']
    node.reply(msg, {'type': 'cas_ok'})";
    let line = "test lin-kv --bin ./node.py --node-count 1 --seed 1 --time-limit 10 --rate 20 \
                --recovery 0 --no-shrink";

    let forgetful = install_python(&store.replace("LOOKUP", "str(msg['key'])"));
    run(&forgetful, line).assert_code(1);
    run(&forgetful, &format!("{line} --nil-read any")).assert_code(0);

    let correct = install_python(&store.replace("LOOKUP", "msg['key']"));
    run(&correct, line).assert_code(0);
}
