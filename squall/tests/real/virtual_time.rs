//! External programs in virtual time. Every language supports it, and the seed determines the whole
//! run. A program that uses its own timers falls back to real time, with a notice.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use squall_harness::quick_or_thorough;

use crate::languages::{GO, JAVASCRIPT, Language, PYTHON, test_each_language};
use crate::process::{for_each_parallel, latest_results, python_bin_flag, run};
use crate::shell::{CommandOutput, HELD, Shell};
use crate::starters::run_shell_command;

/// Generates and builds a starter in the given language.
fn build_starter(language: &Language, workload: &str) -> Shell {
    let Language { name, build, .. } = language;
    let shell = Shell::new();
    shell.run(&format!("new {name} {workload} --dir mine")).assert_code(0);
    assert!(build.is_empty() || run_shell_command(build, &shell.path("mine")), "{name} {workload}");
    shell
}

fn runs_are_deterministic_in_every_language(language: &Language) {
    let shell = build_starter(language, "broadcast");
    let length =
        quick_or_thorough("--time-limit 5 --nemesis-interval 1 --no-shrink", "--time-limit 20");
    let flags = format!("--node-count 3 --rate 20 {length} --nemesis partition,kill,pause");
    let line = format!("test -w broadcast --bin mine/{} {flags} --seed 5", language.program);
    // The starter nodes never communicate, so the run fails.
    run(&shell, &line).assert_code(1).assert_stdout_contains("virtual time");
    let ended = run(&shell, "replay latest");
    ended.assert_code(1).assert_stdout_contains("✓ identical run: hash ");
    let ended = run(&shell, &format!("{line} --seeds 0..4 --double").replace(" --seed 5", ""));
    ended.assert_code(0).assert_stdout_contains("0 of 4 seeds differed when run twice");
}
test_each_language!(runs_are_deterministic_in_every_language);

#[test]
#[ignore = "slow: two sweeps of Python nodes, and shrinking"]
fn sweep_finds_a_missing_retry_and_saves_the_minimal_plan() {
    let node = python_bin_flag("nodes/python/broadcast.py");
    let shell = Shell::new();
    let load = "--node-count 3 --rate 10 --time-limit 5 --recovery 5 --nemesis partition";
    let ended = run(&shell, &format!("test -w broadcast {node} {load} --seeds 0..6"));
    ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains("6 seeds: held 6");
    let file = node.trim_start_matches("--bin ");
    // Disable retries.
    let broken = fs::read_to_string(file)
        .unwrap()
        .replace("RESEND_SECONDS = 0.6", "RESEND_SECONDS = FOREVER");
    fs::write(shell.path("node.py"), broken).unwrap();
    fs::copy(file.replace("broadcast.py", "squall.py"), shell.path("squall.py")).unwrap();
    fs::set_permissions(shell.path("node.py"), fs::Permissions::from_mode(0o755)).unwrap();
    let ended = run(&shell, &format!("test -w broadcast --bin ./node.py {load} --seeds 0..6"));
    ended.assert_code(1).assert_stdout_contains("lacks").assert_stdout_contains("  needs ");
    let (_, smallest) = ended.stdout.split_once("  shrunk           squall ").expect("a command");
    let replay = smallest.lines().next().expect("its line");
    run(&shell, replay).assert_code(1).assert_stdout_contains("✓ the plan expects broken");
    fs::write(shell.path("node.py"), fs::read(file).unwrap()).unwrap();
    run(&shell, replay)
        .assert_code(0)
        .assert_stdout_contains("✓ this plan failed before and now passes");
}

/// Each case is an addition to a correct Python echo node, and the expected notice about its clock.
const NOTICE_CASES: &[(&str, &str)] = &[
    (
        "import threading, time\n\
         threading.Thread(target=time.sleep, args=(60,), daemon=True).start()\n",
        "using real time: n0 keeps its own time: it has a thread",
    ),
    (
        "import time\nnode.on(\"read\")(print)\nreply = node.reply\n\
         node.reply = lambda *a: (time.sleep(0.05), reply(*a))\n",
        "using real time: n0 keeps its own time: it waited for",
    ),
    (
        "import os\nnode._has_service = node._says_turns = False\n",
        "using real time: node.py does not use a squall library that supports virtual",
    ),
    (
        "import subprocess\nchild = subprocess.Popen([\"cat\"], stdin=subprocess.PIPE)\n",
        "using real time: n0 keeps its own time: it has a child process",
    ),
    // Other libraries put spaces in their JSON.
    ("import json, squall\nsquall.ENCODER = json.JSONEncoder()\n", "virtual time"),
    ("", "virtual time"),
];

// Observations: own-clock
#[test]
fn program_with_its_own_timers_falls_back_to_real_time() {
    for_each_parallel(NOTICE_CASES, |(change, says)| {
        let shell = Shell::new();
        shell.run("new python echo --dir .").assert_code(0);
        let node = shell.read("node.py").replace("node.run()", &format!("{change}node.run()"));
        fs::write(shell.path("node.py"), node).unwrap();
        let load = "--node-count 1 --rate 10 --time-limit 1 --recovery 0";
        let ended = run(&shell, &format!("test -w echo --bin ./node.py {load} --seed 1"));
        ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains(says);
        assert_eq!(latest_results(&shell)["findings"], json!([]), "{ended:#?}");
    });
}

const PYTHON_IDS: &str = r#"#!/usr/bin/env python3
from datetime import datetime
from itertools import count
from time import monotonic
from squall import Node
node, born, since, counter = Node(), datetime.now(), monotonic(), count()

@node.on("generate")
def generate(msg):
    age = (datetime.now() - born).total_seconds()
    assert 0 <= age < 60 and abs(age - (monotonic() - since)) < 0.002
    node.reply(msg, {"type": "generate_ok", "id": f"{node.id} {born} {next(counter)}"})

node.run()
"#;

const JAVASCRIPT_IDS: &str = r#"#!/usr/bin/env node
const { Node } = require("./squall");
const [node, born, since] = [new Node(), Date.now(), process.hrtime()];
let count = 0;
node.on("generate", (msg) => {
  const [seconds, nanoseconds] = process.hrtime(since);
  require("assert").equal(Date.now() - born, seconds * 1000 + nanoseconds / 1e6);
  node.reply(msg, { type: "generate_ok", id: `${node.id} ${born} ${count++}` });
});
node.run();
"#;

/// Runs a program that builds ids from its start time and a counter. The ids are unique only if
/// each incarnation starts at a different time.
fn assert_uses_virtual_time(language: &Language, program: &str) {
    let file = language.program;
    let shell = build_starter(language, "unique-ids");
    fs::write(shell.path(&format!("mine/{file}")), program).unwrap();
    let flags = "--node-count 2 --rate 20 --time-limit 10 --nemesis kill --seed 1";
    let ended = run(&shell, &format!("test -w unique-ids --bin mine/{file} {flags}"));
    ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains("virtual time");
    run(&shell, "replay latest").assert_code(0).assert_stdout_contains("✓ identical run: hash ");
}

#[test]
fn python_sees_virtual_time_from_its_first_line() {
    assert_uses_virtual_time(&PYTHON, PYTHON_IDS);
}

#[test]
#[ignore = "needs Node.js"]
fn javascript_sees_virtual_time_from_its_first_line() {
    assert_uses_virtual_time(&JAVASCRIPT, JAVASCRIPT_IDS);
}

/// Timers that are hard for a library to detect. Each case is a language, a file, a line of the
/// echo starter, the code to insert before it and the expected notice.
const HIDDEN_TIMERS: &[(Language, [&str; 4])] = &[
    (
        JAVASCRIPT,
        [
            "node.js",
            "node.run();",
            "setInterval(() => {}, 1000).unref();\n",
            "it has a timer of its own",
        ],
    ),
    (
        GO,
        [
            "main.go",
            "func main() {",
            "import \"time\"\n// Not time.Now.\nvar _ = time.AfterFunc(time.Hour, func() {})\n",
            "it calls time.AfterFunc (main.go, line ",
        ],
    ),
];

#[test]
#[ignore = "needs Node.js and Go"]
fn background_timer_is_detected() {
    for_each_parallel(HIDDEN_TIMERS, |(language, [file, line, change, says])| {
        let shell = Shell::new();
        shell.run(&format!("new {} echo --dir .", language.name)).assert_code(0);
        let node = shell.read(file).replace(line, &format!("{change}{line}"));
        fs::write(shell.path(file), node).unwrap();
        assert!(language.build.is_empty() || run_shell_command(language.build, &shell.path(".")));
        let load = "--node-count 1 --rate 10 --time-limit 1 --recovery 0";
        let ended = run(&shell, &format!("test -w echo --bin ./{} {load}", language.program));
        ended.assert_code(0).assert_last_line(HELD).assert_stdout_contains(says);
    });
}

/// Bun reports no pending timers, so the library cannot tell there when a turn has ended.
#[test]
#[ignore = "needs Node.js"]
fn a_node_that_awaits_a_timer_on_bun_is_not_reported_as_silent() {
    const NODE: &str = r#"#!/usr/bin/env node
globalThis.Bun = {};
process.getActiveResourcesInfo = () => [];
const node = new (require("./squall").Node)();
node.on("echo", async (msg) => {
  await new Promise((resolve) => setTimeout(resolve, 20));
  node.reply(msg, { type: "echo_ok", echo: msg.get("echo") });
});
node.run();
"#;
    let shell = build_starter(&JAVASCRIPT, "echo");
    fs::write(shell.path("mine/node.js"), NODE).unwrap();
    let load = "--node-count 1 --rate 10 --time-limit 0.5 --recovery 0 --seed 1";
    let ended = run(&shell, &format!("test -w echo --bin mine/node.js {load}"));
    ended.assert_code(0).assert_last_line(HELD);
}

/// After a program is fixed, the suggested replay command gives a verdict on the new version.
#[test]
fn replay_of_a_fixed_program_is_checked_and_saved() {
    let shell = Shell::new();
    run(&shell, "new python echo").assert_code(0);
    let right = shell.read("echo/node.py");
    let wrong = right.replace("msg[\"echo\"]", "\"no\"");
    assert_ne!(right, wrong);
    fs::write(shell.path("echo/node.py"), wrong).unwrap();
    run(&shell, "test -w echo --bin echo/node.py --time-limit 2").assert_code(1);
    fs::write(shell.path("echo/node.py"), right).unwrap();
    let first = fs::canonicalize(shell.path("store/latest")).unwrap();
    run(&shell, "replay latest").assert_code(0).assert_stdout_contains("the program has changed");
    assert_eq!(latest_results(&shell)["verdict"], "held", "the new run is kept as well");
    assert_ne!(fs::canonicalize(shell.path("store/latest")).unwrap(), first);
}

#[test]
fn version_manager_shim_is_resolved_once() {
    let node = python_bin_flag("nodes/python/echo.py");
    let shell = Shell::new();
    let (shim, asked) = (shell.path("shims/python3"), shell.path("asked"));
    let path = std::env::var("PATH").unwrap();
    fs::create_dir(shell.path("shims")).unwrap();
    let script = format!("#!/bin/sh\necho >>{asked:?}\nPATH={path:?} exec python3 \"$@\"\n");
    fs::write(&shim, script).unwrap();
    fs::set_permissions(&shim, fs::Permissions::from_mode(0o755)).unwrap();
    let line = format!("test -w echo {node} --node-count 2 --time-limit 1 --seeds 0..3");
    let mut command = shell.command(&line);
    command.env("PATH", format!("{}:{path}", shell.path("shims").display()));
    CommandOutput::from_output(&line, command.output().unwrap())
        .assert_code(0)
        .assert_last_line(HELD);
    assert_eq!(shell.read("asked"), "\n");
}

/// Patches the echo node to start its own thread on the fourth request.
fn patch_node_to_spawn_thread(shell: &Shell) {
    let late = "import threading\nreply, seen = node.reply, []\n\
                def late(*a):\n    seen.append(a)\n    \
                if len(seen) == 4:\n        threading.Timer(0.5, list).start()\n    reply(*a)\n\
                node.reply = late\nnode.run()";
    fs::write(shell.path("node.py"), shell.read("node.py").replace("node.run()", late)).unwrap();
}

#[test]
#[ignore = "slow: several seconds"]
fn late_thread_does_not_change_the_verdict() {
    let shell = Shell::new();
    shell.run("new python echo --dir .").assert_code(0);
    let test = "test echo --bin ./node.py --node-count 1 --time-limit 1 --recovery 0";
    run(&shell, &format!("{test} --rate 20 --seed 1"))
        .assert_code(0)
        .assert_stdout_contains("virtual time");
    patch_node_to_spawn_thread(&shell);
    // A replay gives the thread a shim.
    run(&shell, "replay latest").assert_code(0).assert_stdout_contains("virtual time");

    // The first seed produces two requests, and the second produces five.
    run(&shell, &format!("{test} --rate 4 --seed 1")).assert_stdout_contains("virtual time");
    let ended = run(&shell, &format!("{test} --rate 4 --seeds 1..3"));
    ended.assert_code(0).assert_last_line(HELD);
    assert!(ended.stderr.contains("using real time: n0 keeps its own time"), "{ended:#?}");

    let ended = run(&shell, "play echo --bin ./node.py --node-count 1 --rate 0 --no-page");
    assert!(ended.stderr.contains("using real time"), "{ended:#?}");
}
