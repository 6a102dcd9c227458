//! The tiny runs with which a hunt starts, and the shrinking of its findings.

use std::fs;

use serde_json::{Value, json};

use crate::hunt_findings::{finding, install_python};
use crate::process::run;
use crate::shell::{CommandOutput, Shell};

/// A register on n0. With `SAFE`, the other nodes forward every request. Without it, they answer
/// reads from a copy that n0 sends them.
const REGISTER: &str = "
SAFE = False
values = {}
@node.on('read')
@node.on('write')
@node.on('delete')
def serve(msg):
    if msg.type == 'read' and not SAFE:
        return node.reply(msg, {'type': 'read_ok', 'value': values.get(msg['key'])})
    def answer(it):
        if not it.error:
            value = {'value': it['value']} if msg.type == 'read' else {}
            node.reply(msg, {'type': msg.type + '_ok', **value})
    body = {'type': 'apply', 'f': msg.type, 'key': msg['key'], 'value': msg.body.get('value')}
    node.rpc('n0', body, answer)
@node.on('apply')
def apply(msg):
    if msg['f'] != 'read':
        values[msg['key']] = msg['value']
        for peer in node.peers:
            node.send(peer, {'type': 'copy', 'key': msg['key'], 'value': msg['value']})
    node.reply(msg, {'type': 'apply_ok', 'value': values.get(msg['key'])})
@node.on('copy')
def copy(msg):
    values[msg['key']] = msg['value']";

/// The same, but n0 holds back each write until the leases of all copies have expired.
const LEASED_REGISTER: &str = "
LEASE = 0.2
values, cache, leased_until, writers = {}, {}, {}, []
@node.on('read')
@node.on('write')
@node.on('delete')
def serve(msg):
    key, asked = msg['key'], node.now()
    value, expiry = cache.get(key, (None, -1))
    if msg.type == 'read' and asked < expiry:
        return node.reply(msg, {'type': 'read_ok', 'value': value})
    def answer(it):
        if not it.error:
            if it['lease']:
                cache[key] = (it['value'], asked + LEASE)
            value = {'value': it['value']} if msg.type == 'read' else {}
            node.reply(msg, {'type': msg.type + '_ok', **value})
    body = {'type': 'apply', 'f': msg.type, 'key': key, 'value': msg.body.get('value')}
    node.rpc('n0', body, answer)
@node.on('apply')
def apply(msg):
    key = msg['key']
    if msg['f'] == 'read':
        if not writers:
            leased_until[key] = node.now() + LEASE
        return node.reply(msg, {'type': 'apply_ok', 'value': values.get(key), 'lease': not writers})
    def write():
        values[key] = msg['value']
        writers.pop()
        node.reply(msg, {'type': 'apply_ok', 'value': None, 'lease': False})
    writers.append(key)
    node.after(max(0, leased_until.get(key, 0) - node.now()) + 0.001, write)";

const HUNT: &str = "hunt store --bin ./node.py --node-count 3 --json";

fn latest_plan(shell: &Shell) -> Value {
    serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap()
}

fn hunt_only_tiny_runs(shell: &Shell, flags: &str) -> CommandOutput {
    let line = format!("{HUNT} {flags}");
    let output = shell.command(&line).env("SQUALL_STRATEGIES", "tiny").output().unwrap();
    CommandOutput::from_output(&line, output)
}

#[test]
#[ignore = "slow: several seconds"]
fn a_stale_read_shrinks_to_one_lost_message_and_its_replay_passes_after_the_fix() {
    let shell = install_python(REGISTER);
    let found = finding(run(&shell, &format!("{HUNT} --runs 3 --nemesis drop")).assert_code(1));
    assert_eq!(
        (&found["strategy"], &found["operations"], &found["faults"]),
        (&json!("tiny"), &json!(2), &json!({ "drop": 1 }))
    );
    let plan = latest_plan(&shell);
    assert_eq!(plan["knobs"]["safety_only"], true);
    assert!(plan["phases"]["main_ms"].as_u64() < Some(20), "{plan}");
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");

    let fixed = shell.read("node.py").replace("SAFE = False", "SAFE = True");
    fs::write(shell.path("node.py"), fixed).unwrap();
    run(&shell, "replay latest").assert_code(0).assert_stdout_contains("was broken, now held");
    assert_eq!(latest_plan(&shell)["knobs"].get("safety_only"), None);
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_without_drop_delays_the_messages_that_never_arrive() {
    let shell = install_python(REGISTER);
    let found = finding(hunt_only_tiny_runs(&shell, "--runs 40 --nemesis delay").assert_code(1));
    let kinds = Vec::from_iter(found["faults"].as_object().unwrap().keys());
    assert_eq!(found["strategy"], "tiny");
    assert_eq!(kinds, ["delay"]);
    let original: Value = serde_json::from_str(&shell.read("store/latest/original.json")).unwrap();
    assert!(original["edits"].as_array().is_none_or(Vec::is_empty), "{original}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_correct_lease_is_not_accused_and_one_that_outlasts_its_grant_is() {
    let flags = "--runs 300 --nemesis drop,delay,pause";
    let verdict = hunt_only_tiny_runs(&install_python(LEASED_REGISTER), flags).verdict();
    assert_eq!((&verdict["exit"], &verdict["strategies"]["tiny"]), (&json!(0), &json!(297)));

    let too_long = LEASED_REGISTER.replace("asked + LEASE", "asked + 100 * LEASE");
    hunt_only_tiny_runs(&install_python(&too_long), flags).assert_code(1);
}

#[test]
#[ignore = "slow: several seconds"]
fn a_long_scheduled_run_shrinks_to_the_requests_of_its_violation() {
    let shell = install_python(REGISTER);
    let flags = "--runs 10 --rate 40 --time-limit 10 --nemesis partition";
    let found = finding(run(&shell, &format!("{HUNT} {flags}")).assert_code(1));
    assert!(found["original"]["operations"].as_u64() > Some(100), "{found}");
    assert!(found["operations"].as_u64() <= Some(3), "{found}");
    assert!(latest_plan(&shell)["phases"]["main_ms"].as_u64() < Some(3_000));
}

#[test]
fn a_single_run_has_the_hash_seed_that_its_seed_has_in_a_sweep() {
    let shell = install_python(
        "
@node.on('echo')
def echo(msg):
    node.send(node.ids[hash('peer') % len(node.ids)], {'type': 'note', 'hash': hash('note')})
    node.reply(msg, {'type': 'echo_ok', 'echo': msg['echo']})
node.on('note')(lambda msg: None)",
    );
    let test = "test echo --bin ./node.py --node-count 2 --time-limit 1 --json";
    let sweep = run(&shell, &format!("{test} --seeds 69..71")).assert_code(0).verdict();
    let rows = shell.read(sweep["paths"]["sweep"].as_str().unwrap());

    let single = run(&shell, &format!("{test} --seed 70")).verdict();
    assert!(rows.contains(single["hash"].as_str().unwrap()), "{rows}\n{single}");
    assert_eq!(latest_plan(&shell)["knobs"]["hash_seed"], 64);
}
