//! The harmless observations of a single run, each beside a run that lacks it.

use std::fs;

use serde_json::{Value, json};

use crate::hunt_findings::install_python;
use crate::process::has_kind;
use crate::shell::Shell;

/// Runs a command that must pass, and returns whether it has observed a kind of thing.
#[track_caller]
pub(crate) fn observes(shell: &Shell, command: &str, kind: &str) -> bool {
    has_kind(shell.run(&format!("{command} --json")).assert_code(0), kind)
}

/// Returns an echo node that also sends itself the value of a Python expression.
fn echo_node(expression: &str) -> Shell {
    install_python(&format!(
        "import os
node.on('note')(lambda msg: None)
@node.on('echo')
def echo(msg):
    node.send(node.id, {{'type': 'note', 'value': {expression}}})
    node.reply(msg, {{'type': 'echo_ok', 'echo': msg['echo']}})"
    ))
}

// Observations: uncrossed-partition, unsupported-requests
#[test]
fn built_in_nodes_pass_with_a_note_on_what_they_did_not_use() {
    let shell = Shell::new();
    for (kind, noted, plain) in [
        ("uncrossed-partition", "echo --nemesis partition", "broadcast --nemesis partition"),
        ("unsupported-requests", "lin-kv --impl abd", "lin-kv --impl raft"),
    ] {
        assert!(observes(&shell, &format!("test {noted} --time-limit 10 --seed 1"), kind));
        assert!(!observes(&shell, &format!("test {plain} --time-limit 10 --seed 1"), kind));
    }
}

// Observations: mild-faults
#[test]
fn kills_that_only_come_between_steps_are_noted() {
    let shell = echo_node("0");
    let test = "test echo --bin ./node.py --node-count 1 --time-limit 10 --seed 1 --nemesis";
    assert!(observes(&shell, &format!("{test} kill"), "mild-faults"));
    assert!(!observes(&shell, &format!("{test} pause"), "mild-faults"));
}

// Observations: unmet-trigger
#[test]
fn an_edit_that_matches_no_message_is_noted() {
    let shell = Shell::new();
    shell.run("test echo --time-limit 2 --seed 1").assert_code(0);
    assert!(!observes(&shell, "replay latest", "unmet-trigger"));

    let mut plan: Value = serde_json::from_str(&shell.read("store/latest/plan.json")).unwrap();
    plan["edits"] = json!([{ "drop": { "from": "n1", "to": "n2", "name": "none", "k": 0 } }]);
    fs::write(shell.path("plan.json"), plan.to_string()).unwrap();
    assert!(observes(&shell, "replay plan.json", "unmet-trigger"));
}

// Observations: nondeterminism
#[test]
fn a_sweep_passes_although_two_runs_of_a_seed_differ() {
    let sweep = "test echo --bin ./node.py --node-count 1 --time-limit 1 --seeds 0..1 --json";
    for (text, differed) in [("os.getpid()", 1), ("0", 0)] {
        let verdict = echo_node(text).run(sweep).assert_code(0).verdict();
        assert_eq!(verdict["double_runs"]["differed"], differed, "{text}");
    }
}
