//! Checks that squall refuses a runtime that is too old for its code, and only where it needs that.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::shell::{CommandOutput, PATH, Shell};

const SHORT_TEST: &str =
    "test echo --node-count 1 --time-limit 0.5 --rate 20 --recovery 0 --seed 1";
const NODE_REFUSAL: &str = "Node.js 26 or later is required, but node is Node.js 24.1.0; try:";

/// Imitates Node.js 24. Whatever its script is, it acts as an echo node without a library.
const OLD_NODE: &str = r#"#!/usr/bin/env python3
import json, sys
if sys.argv[1] == "--version":
    print("v24.1.0")
    sys.exit()
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=body)), flush=True)
"#;

fn install(shell: &Shell, name: &str, text: &str) {
    let path = shell.path(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Runs a command with the programs of `old/` in place of the installed ones.
fn run_with_old(shell: &Shell, line: &str) -> CommandOutput {
    let path = format!("{}:{}", shell.path("old").display(), *PATH);
    CommandOutput::from_output(line, shell.command(line).env("PATH", path).output().unwrap())
}

#[track_caller]
fn assert_refused(ended: &CommandOutput, reason: &str) {
    let text = format!("{} {}", ended.assert_code(69).stdout, ended.stderr);
    assert!(Vec::from_iter(text.split_whitespace()).join(" ").contains(reason), "{ended:#?}");
}

#[test]
fn an_old_node_runs_in_real_time_but_gets_no_shim() {
    let shell = Shell::new();
    install(&shell, "old/node", OLD_NODE);
    install(&shell, "node.js", "#!/usr/bin/env node\n// The imitation does not read this.\n");

    run_with_old(&shell, &format!("{SHORT_TEST} --bin ./node.js --clock wall")).assert_code(0);
    let virtual_test = format!("{SHORT_TEST} --bin ./node.js --clock virtual");
    for line in [virtual_test.as_str(), "hunt echo --bin ./node.js --runs 1"] {
        assert_refused(&run_with_old(&shell, line), NODE_REFUSAL);
    }
}

#[test]
fn an_old_node_gets_no_starter() {
    let shell = Shell::new();
    install(&shell, "old/node", OLD_NODE);

    for line in ["new javascript echo", "new typescript echo"] {
        assert_refused(&run_with_old(&shell, line), NODE_REFUSAL);
    }
    assert!(!shell.path("echo").exists());
    run_with_old(&shell, "new python echo").assert_code(0);
}

#[test]
fn a_lesson_is_not_checked_with_an_old_node() {
    let shell = Shell::new();
    install(&shell, "old/node", OLD_NODE);
    shell.run("learn start echo --lang typescript").assert_code(0);

    assert_refused(&run_with_old(&shell, "learn check echo"), NODE_REFUSAL);
}

#[test]
#[cfg(target_os = "linux")]
fn the_tests_of_an_old_go_get_no_overlay() {
    let shell = Shell::new();
    let go = r#"#!/bin/sh
echo '{"GOROOT": "/nonexistent", "GOVERSION": "go1.21.5"}'
"#;
    install(&shell, "old/go", go);
    fs::write(shell.path("go.mod"), "module app\n").unwrap();

    let path = format!("{}:{}", shell.path("old").display(), *PATH);
    let mut command = shell.command("hunt --command");
    let output = command.arg("go test").env("PATH", path).output().unwrap();
    let reason = "Go 1.22 or later is required for squall's thread switches, but go is Go 1.21.5";
    assert_refused(&CommandOutput::from_output("hunt --command 'go test'", output), reason);
}
