//! `squall hunt` with programs, assertions inside nodes, and `squall replay --node`.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use crate::languages::{Language, test_each_language};
use crate::process::{RunningCommand, python_bin_flag, run};
use crate::shell::{CommandOutput, Shell, repo_path};
use crate::starters::run_shell_command;

/// Writes a Python echo node with this code before its main loop.
fn install_echo_node(code: &str) -> Shell {
    let shell = Shell::new();
    let program = format!(
        "#!/usr/bin/env python3\nfrom squall import *\nnode = Node()\n@node.on('echo')\n\
         def echo(msg):\n    node.reply(msg, {{'type': 'echo_ok', 'echo': msg['echo']}})\n{code}\n\
         node.run()\n"
    );
    install_node(&shell, &program);
    shell
}

pub(crate) fn install_node(shell: &Shell, program: &str) {
    fs::write(shell.path("node.py"), program).unwrap();
    fs::set_permissions(shell.path("node.py"), fs::Permissions::from_mode(0o755)).unwrap();
    fs::copy(repo_path("nodes/python/squall.py"), shell.path("squall.py")).unwrap();
}

fn install_quorum_node() -> Shell {
    let shell = Shell::new();
    install_node(&shell, &fs::read_to_string(repo_path("tests/nodes/quorum.py")).unwrap());
    shell
}

const SHORT_TEST: &str = "test echo --bin ./node.py --node-count 3 --time-limit 2";

#[test]
#[ignore = "slow: a hunt on a quorum store, and five replays"]
fn hunt_finds_a_lost_write_and_one_node_replays_under_pdb() {
    let shell = install_quorum_node();
    let hunt = "hunt store --bin ./node.py --nemesis partition,kill";
    let ended = run(&shell, &format!("{hunt} --runs 200 --seed 2 -- forgetful"));
    ended
        .assert_code(1)
        .assert_stdout_contains("restart n")
        .assert_stdout_contains("restarts (registers: ")
        .assert_stdout_contains("kill ");
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");

    // The node sends what it sent in the run, through its restarts.
    let trace = shell.read("store/latest/trace.jsonl");
    let mut replica = None;
    for node in ["n0", "n1", "n2"] {
        let alone = run(&shell, &format!("replay latest --node {node} --timers"));
        if alone.stdout.contains(&format!(r#" → {node}  {{"type":"put""#)) {
            replica = Some(node);
        }
        let sends = trace.lines().flat_map(serde_json::from_str::<serde_json::Value>);
        let count = sends.filter(|it| it["k"] == "send" && it["a"] == node).count();
        assert_eq!(alone.assert_code(0).stdout.matches(&format!("  {node} → ")).count(), count);
    }

    let stopping =
        shell.read("node.py").replace("def put(msg):", "def put(msg):\n    breakpoint()");
    install_node(&shell, &stopping);
    let mut command = shell.command(&format!("replay latest --node {}", replica.unwrap()));
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = child.unwrap();
    let commands = format!("p 'at ' + msg.type\n{}", "continue\n".repeat(2_000));
    child.stdin.as_mut().unwrap().write_all(commands.as_bytes()).unwrap();
    let _open = child.stdin.take();
    let ended = CommandOutput::from_output("replay", child.wait_with_output().unwrap());
    assert!(ended.assert_code(0).stderr.contains("'at put'"), "{ended:?}");
}

#[test]
#[ignore = "slow: two hunts on a quorum store"]
fn a_finding_names_the_faults_that_it_needs_and_the_correct_node_passes() {
    let shell = install_quorum_node();
    let hunt = "hunt store --bin ./node.py --nemesis partition,delay";
    let ended = run(&shell, &format!("{hunt} --runs 200 -- stale-acks"));
    assert!(!ended.assert_code(1).assert_stdout_contains("needs      ").stdout.contains("restart"));
    let ended = run(&shell, "hunt store --bin ./node.py --runs 20 --json");
    assert!(ended.assert_code(0).verdict()["faults"]["kill"].as_u64() > Some(0), "{ended:?}");
}

#[test]
fn a_node_that_stores_nothing_is_not_restarted() {
    let ended = run(&install_echo_node(""), "hunt echo --bin ./node.py --runs 20");
    assert!(
        !ended.assert_code(0).assert_stdout_contains("no restarts").stdout.contains("kill 1"),
        "{ended:?}"
    );
}

#[test]
fn no_state_leaks_between_runs() {
    let shell = install_echo_node(
        "import builtins, json, os, helper\nhelper.starts.append(1)\n\
         is_fresh = not hasattr(json, 'seen') and not hasattr(builtins, 'seen')\n\
         json.seen = builtins.seen = True\n\
         always(is_fresh and len(helper.starts) == 1 and not os.listdir(node.data), 'fresh')\n\
         open('file', 'w').close()",
    );
    fs::write(shell.path("helper.py"), "starts = []\n").unwrap();
    assert_no_failed_runs(&run(
        &shell,
        "hunt echo --bin ./node.py --runs 10 --nemesis pause --jobs 1 --json",
    ));
}

/// Asserts that no run failed, even one that a fresh process would not have reproduced.
pub(crate) fn assert_no_failed_runs(ended: &CommandOutput) {
    assert_eq!(ended.assert_code(0).verdict()["not_reproduced"], 0);
    // Whether a build takes long enough to be announced depends on the caches.
    let mut messages = ended.stderr.lines().filter(|line| !line.starts_with("squall: compiling"));
    assert_eq!(messages.next(), None);
}

#[test]
#[ignore = "needs Node.js"]
fn no_state_leaks_between_javascript_runs() {
    let shell = Shell::new();
    shell.run("new javascript echo --dir mine").assert_code(0);
    let leaky = "const util = require('node:util');\n\
        node.always(!globalThis.seen && ![].seen && !util.seen && !process.env.SEEN, 'fresh');\n\
        globalThis.seen = Array.prototype.seen = util.seen = process.env.SEEN = 1;\n\
        if (process.execArgv.length) require('fs').writeFileSync(__dirname + '/launched', '');\n\
        node.run();";
    fs::write(shell.path("mine/node.js"), shell.read("mine/node.js").replace("node.run();", leaky))
        .unwrap();
    assert_no_failed_runs(&run(&shell, "hunt echo --bin mine/node.js --runs 10 --jobs 1 --json"));
    assert!(shell.path("mine/launched").exists(), "the runs did not use a launcher");
}

#[test]
#[ignore = "slow: several sweeps and hunts of a Python node"]
fn a_failed_assert_is_a_verdict_and_other_exceptions_are_warnings() {
    let shell =
        install_echo_node("def audit():\n    assert False, 'two leaders'\nnode.after(1, audit)");
    run(&shell, &format!("{SHORT_TEST} --seeds 0..2"))
        .assert_code(1)
        .assert_stdout_contains("broken 2");
    run(&shell, "hunt echo --bin ./node.py --runs 3")
        .assert_code(1)
        .assert_stdout_contains("two leaders");

    let shell = install_echo_node("node.after(1, lambda: {}[7])");
    let warning = "a handler failed in 4 seeds: KeyError: 7";
    run(&shell, &format!("{SHORT_TEST} --seeds 0..4"))
        .assert_code(0)
        .assert_stdout_contains(warning);
    for index in 0..2 {
        run(&shell, &format!("{SHORT_TEST} --seeds 0..4 --shard {index}/2 --store shards/{index}"));
    }
    run(&shell, "merge shards").assert_code(0).assert_stdout_contains(warning);
    let ended = run(&shell, "hunt echo --bin ./node.py --runs 5");
    ended
        .assert_code(0)
        .assert_stdout_contains("KeyError: 7")
        .assert_stdout_contains("/node-logs/");
}

fn assertions_work_in_every_language(language: &Language) {
    let Language { name, build, program } = language;
    let (source, run_call, timer, [always, sometimes, agree]) = match *name {
        "python" => (
            "node.py",
            "node.run()",
            "node.after(1, lambda: CALL)",
            ["always", "sometimes", "agree"],
        ),
        "javascript" => {
            ("node.js", "node.run()", "node.after(1, () => CALL)", ["always", "sometimes", "agree"])
        }
        _ => (
            "main.go",
            "node.Run()",
            "node.After(1, func() { CALL })",
            ["Always", "Sometimes", "Agree"],
        ),
    };
    let id = if *name == "go" { "node.ID" } else { "node.id" };
    let ended = |call: String| {
        let shell = Shell::new();
        shell.run(&format!("new {name} echo --dir mine")).assert_code(0);
        let (path, timer) = (format!("mine/{source}"), timer.replace("CALL", &call));
        let text = shell.read(&path).replace(run_call, &format!("{timer}; {run_call}"));
        fs::write(shell.path(&path), text).unwrap();
        assert!(
            build.is_empty() || run_shell_command(build, &shell.path("mine")),
            "{name}: {call}"
        );
        run(
            &shell,
            &format!("test echo --bin mine/{program} --node-count 2 --time-limit 3 --seed 1"),
        )
    };
    ended(format!("node.{always}({id} == \"n0\", \"first\")"))
        .assert_code(1)
        .assert_stdout_contains("always first");
    let differing = ended(format!("node.{agree}(\"leader\", 4, {id})"));
    differing.assert_code(1).assert_stdout_contains("disagree on \"leader\" 4: n0 reported \"n0\"");
    let equal = ended(format!("node.{agree}(\"leader\", 4, \"n1\")"));
    let never = ended(format!("node.{sometimes}({id} == \"n9\", \"ninth\")"));
    never.assert_code(0).assert_stdout_contains("never true sometimes ninth");
    let once = ended(format!("node.{sometimes}({id} == \"n1\", \"second\")"));
    assert!(!once.assert_code(0).stdout.contains("never true"));
    // Assertions are not messages, so they do not change the run.
    let hash = |it: &CommandOutput| it.stdout.split_once(", hash ").unwrap().1[..16].to_owned();
    assert_eq!(hash(equal.assert_code(0)), hash(&never));
}
test_each_language!(assertions_work_in_every_language);

#[test]
fn random_ids_do_not_repeat_after_a_restart() {
    let shell = install_echo_node(
        "import random\nnode.on('generate')(lambda msg: node.reply(msg, \
         {'type': 'generate_ok', 'id': str(random.getrandbits(128))}))",
    );
    let ended = run(&shell, "hunt unique-ids --bin ./node.py --nemesis kill --runs 8 --json");
    assert!(ended.assert_code(0).verdict()["faults"]["kill"].as_u64() > Some(2), "{ended:?}");
}

#[test]
fn a_node_that_serves_no_writes_has_not_been_tested() {
    let shell = install_echo_node(
        "node.on('read')(lambda it: node.reply(it, {'type': 'read_ok', 'value': 0}))",
    );
    let ended = run(&shell, "hunt g-counter --bin ./node.py --runs 3");
    ended
        .assert_code(2)
        .assert_stdout_contains("every add request failed")
        .assert_stdout_contains("not-supported");
}

#[test]
fn a_syntax_error_is_shown_instead_of_a_remark_on_real_time() {
    let ended = run(&install_echo_node("def"), "hunt echo --bin ./node.py --runs 3");
    assert_eq!(ended.assert_code(76).assert_stdout_contains("SyntaxError").stderr, "");
}

#[test]
#[ignore = "slow: waits for a hung handler several times"]
fn an_endless_loop_is_a_node_error() {
    let shell =
        install_echo_node("def spin():\n    while node.id == 'n0': pass\nnode.after(1, spin)");
    // The trial runs, the search and the confirmation each wait 5 s for the handler, twice.
    let running = RunningCommand::start(&shell, "hunt echo --bin ./node.py --runs 3 --jobs 1");
    running
        .finish(180)
        .output
        .assert_code(76)
        .assert_stdout_contains("a handler that never returns");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_crash_is_a_shrunk_node_error() {
    let shell = install_echo_node("import os\nnode.after(0.5, lambda: os._exit(3))");
    let ended = run(&shell, "hunt unique-ids --bin ./node.py --runs 5");
    ended
        .assert_code(76)
        .assert_stdout_contains("exit status 3")
        .assert_stdout_contains("needs      no faults");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_program_with_its_own_clock_gets_real_time_runs() {
    let shell = Shell::new();
    let hunt =
        format!("hunt echo {} --time-limit 1 --rate 20", python_bin_flag("nodes/python/echo.py"));
    let ended = run(&shell, &format!("{hunt} --clock wall --budget 1 --nemesis pause"));
    assert!(
        ended.assert_stdout_contains("real time").stderr.contains("using real time"),
        "{ended:?}"
    );
    let shell = install_echo_node(
        "import ctypes, subprocess\nsubprocess.Popen(['sleep', '99'])\n\
         ctypes.CDLL(None).msgget(7, 0)",
    );
    let ended = run(&shell, "hunt echo --bin ./node.py --runs 3");
    assert!(ended.assert_code(64).stderr.contains("cannot be simulated"), "{ended:?}");
}

#[test]
fn a_hunt_leaves_nothing_behind_however_it_ends() {
    for signal in ["INT", "KILL"] {
        let shell =
            install_echo_node("node.after(0.1, lambda: open(__file__ + '.ran', 'a').write('.'))");
        let running =
            RunningCommand::start(&shell, "hunt echo --bin ./node.py --budget 10m --jobs 2");
        let has_searched = || fs::read(shell.path("node.py.ran")).is_ok_and(|it| it.len() > 30);
        squall_harness::wait_until("ten runs", has_searched);
        running.signal(signal);
        let ended = running.finish(60).output;
        assert_eq!(ended.code, (signal == "INT").then_some(130), "{ended:?}");
        let files = fs::read_dir(shell.path("")).unwrap().flatten();
        assert_eq!(
            files.filter(|it| it.file_name().to_string_lossy().starts_with("squall-")).count(),
            0
        );
    }
}
