//! Programs without a squall library in virtual time. `tests/shims` has the programs.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use squall_harness::quick_or_thorough;

use crate::process::RunningCommand;
use crate::shell::{CommandOutput, Shell, repo_path};

/// Leaves time for several tests to compile Go's standard library at once.
fn run(shell: &Shell, line: &str) -> CommandOutput {
    RunningCommand::start(shell, line).finish(300).output
}

/// Runs `line` with a program from `tests/shims`, in one of its modes.
fn run_program_in_mode(shell: &Shell, line: &str, program: &str, mode: &str) -> CommandOutput {
    let path = repo_path("tests/shims").join(program);
    run(shell, &format!("{line} --bin {} -- {mode}", path.display()))
}

const HAS_LAYER: bool = cfg!(target_os = "linux");
const ECHO: &str = "test echo --node-count 3 --time-limit 2 --rate 2 --seed 1 --clock virtual";

fn assert_deterministic(program: &str) {
    let shell = Shell::new();
    let line = "test broadcast --node-count 3 --time-limit 4 --nemesis partition --clock virtual";
    let seeds = quick_or_thorough(2, 4);
    run_program_in_mode(&shell, &format!("{line} --seeds 0..{seeds} --double"), program, "correct")
        .assert_code(0)
        .assert_stdout_contains(&format!("0 of {seeds} seeds differed"));
    run_program_in_mode(&shell, &format!("{line} --seed 1"), program, "correct").assert_code(0);
    run(&shell, "replay latest").assert_code(0).assert_stdout_contains("✓ identical run");
    run(&shell, "replay latest --node n1").assert_code(0).assert_stdout_contains("n1 → n0");
}

fn assert_hunts_find_bugs(program: &str) {
    let shell = Shell::new();
    let bugs = [("unique-ids", "race"), ("broadcast", "no-retry")];
    for (workload, bug) in &bugs[..squall_harness::sample_or_all(1, 2)] {
        let hunt = format!("hunt {workload} --runs 40 --seed 1 --no-shrink");
        run_program_in_mode(&shell, &hunt, program, bug)
            .assert_code(1)
            .assert_stdout_contains("virtual time");
        run(&shell, "replay latest").assert_code(1).assert_stdout_contains("✓ identical run");
    }
    let hunt = format!("hunt unique-ids --runs {} --seed 1", quick_or_thorough(2, 6));
    run_program_in_mode(&shell, &hunt, program, "correct").assert_code(0);
}

fn assert_virtual_time_advances(program: &str) {
    let shell = Shell::new();
    run_program_in_mode(&shell, ECHO, program, "polling").assert_code(0);
    let length = quick_or_thorough(0.1, 1.0);
    let ping_pong = "test echo --node-count 2 --rate 20 --seed 1 --clock virtual --recovery 0";
    run_program_in_mode(
        &shell,
        &format!("{ping_pong} --time-limit {length}"),
        program,
        "ping-pong",
    )
    .assert_code(0);
    // The rate determines the cost, because each trial run lasts two seconds.
    let rate = quick_or_thorough(500, 5_000);
    let ids = "test unique-ids --node-count 1 --time-limit 0.2 --concurrency 20";
    run_program_in_mode(
        &shell,
        &format!("{ids} --rate {rate} --seed 1 --clock virtual"),
        program,
        "timestamps",
    )
    .assert_code(0);
}

fn assert_skew_affects_wall_clock(program: &str) {
    let readings = |faults: &str| -> Vec<i64> {
        let shell = Shell::new();
        let line = "test echo --node-count 1 --time-limit 20 --rate 5 --seed 2 --clock virtual";
        run_program_in_mode(&shell, &format!("{line} {faults}"), program, "clock").assert_code(0);
        let log = shell.read("store/latest/node-logs/n0.log");
        let times = log.lines().filter_map(|line| line.split_once("wall clock ")?.1.parse().ok());
        times.map(|time: i64| time - 1_767_225_600_000).collect()
    };
    let is_in_run = |time: &i64| (0..21_000).contains(time);
    let calm = readings("");
    assert!(calm.len() > 50 && calm.iter().all(is_in_run), "{calm:?}");
    let skewed = readings("--nemesis clock-skew --nemesis-interval 0.5");
    assert!(!skewed.iter().all(is_in_run), "{skewed:?}");
}

fn assert_escapes_use_the_next_clock(program: &str) {
    let shell = Shell::new();
    if HAS_LAYER {
        let hunt = "hunt echo --runs 1 --node-count 1 --time-limit 1 --recovery 0";
        for (line, mode) in [(ECHO, "socket"), (hunt, "subprocess")] {
            let ended = run_program_in_mode(&shell, line, program, mode);
            ended.assert_code(0).assert_stdout_contains("virtual time");
        }
        run(&shell, "replay latest").assert_code(0).assert_stdout_contains("identical run");
        return;
    }
    for (mode, cause) in [("socket", "socket"), ("subprocess", "subprocess"), ("busy-loop", "busy")]
    {
        let ended = run_program_in_mode(&shell, ECHO, program, mode);
        assert_refused(&ended, cause);
    }
    let hunt = "hunt echo --budget 1 --time-limit 1 --recovery 0";
    let ended = run_program_in_mode(&shell, hunt, program, "subprocess");
    assert!(
        ended.assert_stdout_contains("real time").stderr.contains("it starts a subprocess"),
        "{ended:?}"
    );
}

#[track_caller]
fn assert_refused(ended: &CommandOutput, cause: &str) {
    let text = &ended.assert_code(64).stderr;
    assert!(text.contains("--clock virtual is not possible") && text.contains(cause), "{text}");
}

macro_rules! tests {
    ($module:ident, $program:literal $(, $ignore:meta)?) => {
        mod $module {
            tests!(@ $program $(, $ignore)?; assert_deterministic);
            tests!(@ $program $(, $ignore)?; assert_hunts_find_bugs);
            tests!(@ $program $(, $ignore)?; assert_virtual_time_advances);
            tests!(@ $program $(, $ignore)?; assert_skew_affects_wall_clock);
            tests!(@ $program $(, $ignore)?; assert_escapes_use_the_next_clock);
        }
    };
    (@ $program:literal $(, $ignore:meta)?; $name:ident) => {
        #[test]
        $(#[$ignore])?
        fn $name() {
            super::$name($program);
        }
    };
}

tests!(python, "threads.py");
tests!(node, "timers.mjs", ignore = "needs Node.js");
tests!(go, "go", ignore = "needs Go 1.22");

#[test]
#[ignore = "slow: repeats runs of a Python node"]
fn python_asyncio_is_deterministic() {
    assert_deterministic("tasks.py");
}

#[test]
#[ignore = "slow: three hunts"]
fn hunts_find_bugs_in_python_asyncio() {
    assert_hunts_find_bugs("tasks.py");
}

fn install_program(shell: &Shell, name: &str, text: &str) {
    fs::write(shell.path(name), text).unwrap();
    fs::set_permissions(shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

/// Writes a Python echo node without a library, which runs `statement` for each request.
fn install_plain_echo(statement: &str) -> Shell {
    let shell = Shell::new();
    let program = format!(
        "#!/usr/bin/env python3\nimport json, sys, time\nfor line in sys.stdin:\n    \
         m = json.loads(line)\n    b = m['body']\n    {statement}\n    \
         b.update(type=b['type'] + '_ok', in_reply_to=b.pop('msg_id'))\n    \
         print(json.dumps(dict(src=m['dest'], dest=m['src'], body=b)), flush=True)\n"
    );
    install_program(&shell, "node.py", &program);
    shell
}

const SHORT_TEST: &str =
    "test echo --node-count 1 --time-limit 0.5 --rate 20 --recovery 0 --seed 1";

#[test]
fn a_plain_test_stays_in_real_time_and_mentions_the_faster_way() {
    let shell = install_plain_echo("pass");
    let ended = run(&shell, &format!("{SHORT_TEST} --bin ./node.py"));
    ended
        .assert_code(0)
        .assert_stdout_contains("real time  seed")
        .assert_stdout_contains("add --clock virtual");
    install_program(&shell, "run.sh", &format!("#!/bin/sh\n{}\n", shell.path("node.py").display()));
    let ended = run(&shell, &format!("{SHORT_TEST} --bin ./run.sh --clock virtual"));
    ended.assert_code(0).assert_stdout_contains("virtual time  seed");
}

#[test]
fn a_plan_from_a_built_in_node_replays_on_a_plain_program() {
    let shell = install_plain_echo("time.sleep(0.01)");
    run(&shell, "test echo --node-count 1 --time-limit 600 --rate 1 --seed 1").assert_code(0);
    let ended = run(&shell, "replay store/latest/plan.json --bin ./node.py");
    ended.assert_code(0).assert_stdout_contains("node.py, virtual time");
}

#[test]
fn a_program_that_differs_between_runs_is_not_called_deterministic() {
    let shell = install_plain_echo(
        "with open(__file__ + '.count', 'a') as file: b['count'] = file.write('x') + file.tell()",
    );
    let ended = run(&shell, &format!("{SHORT_TEST} --bin ./node.py --clock virtual"));
    assert_refused(&ended, "two runs of one seed differed");
}

#[test]
fn a_program_that_needs_a_real_socket_is_refused_instead_of_failing() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let connect = format!("__import__('socket').create_connection(('127.0.0.1', {port}))");
    let shell = install_plain_echo(&format!("if 'echo' in b: {connect}"));
    assert_refused(
        &run(&shell, &format!("{SHORT_TEST} --bin ./node.py --clock virtual")),
        "socket",
    );
}

#[test]
fn a_hunt_gives_a_program_its_peers_and_names_the_files_that_it_ignores() {
    let shell = install_plain_echo("open('out.log', 'a').write(b.get('node_ids', 'xy')[1])");
    let ended = run(&shell, "hunt echo --bin ./node.py --node-count 2 --runs 1");
    ended
        .assert_code(0)
        .assert_stdout_contains("virtual time")
        .assert_stdout_contains("logs: out.log");
}

/// The launcher imports standard modules ahead of time, and one may start a process.
#[test]
fn a_hunt_does_not_stall_on_a_standard_module_that_escapes() {
    let shell = install_plain_echo("if not b: import colorsys");
    fs::create_dir(shell.path("colorsys")).unwrap();
    let module = "import subprocess\nsubprocess.run(['true'])\n";
    fs::write(shell.path("colorsys/__init__.py"), module).unwrap();

    // A stall costs each run 15 s.
    let hunt = "hunt echo --bin ./node.py --runs 10 --jobs 1 --node-count 1 --time-limit 1";
    RunningCommand::start(&shell, hunt).finish(60).output.assert_code(0);
}

#[test]
fn a_service_ignores_an_error() {
    let shell = install_plain_echo(
        "if 'echo' in b: print(json.dumps(dict(src='n0', dest='lin-kv', \
         body=dict(type='error', code=10, msg_id=1))))",
    );
    run(&shell, &format!("{SHORT_TEST} --bin ./node.py --clock virtual")).assert_code(0);
    assert!(!shell.read("store/latest/trace.jsonl").contains("understood here"));
}

/// JavaScript omits a field whose value is `undefined`.
#[test]
fn a_service_creates_a_key_for_a_cas_without_from() {
    let statements = [
        "if m['src'] == 'lin-kv': print('lin-kv sent', b['type'], file=sys.stderr); continue",
        "cas = dict(type='cas', msg_id=1, key=line, to=0, create_if_not_exists=True)",
        "if 'echo' in b: print(json.dumps(dict(src='n0', dest='lin-kv', body=cas)))",
    ];
    let shell = install_plain_echo(&statements.join("\n    "));

    run(&shell, &format!("{SHORT_TEST} --bin ./node.py --clock virtual")).assert_code(0);
    let log = shell.read("store/latest/node-logs/n0.log");
    assert!(log.contains("lin-kv sent cas_ok") && !log.contains("lin-kv sent error"), "{log}");
}

#[test]
fn a_hunt_reports_a_node_that_answers_nothing() {
    let shell = install_plain_echo(
        "if 'txn' in b and m['dest'] == 'n1': continue\n    \
         for op in b.get('txn', []): op[2] = vars()[op[1]] = op[2] or vars().get(op[1])",
    );
    let hunt = "hunt txn-rw-register --consistency-models read-committed --bin ./node.py --runs 1";
    let ended = run(&shell, &format!("{hunt} --no-shrink"));
    ended.assert_code(76).assert_stdout_contains("txn got no reply");
}

// Observations: no-peer-messages
#[test]
fn a_hunt_warns_about_replicas_that_never_talk() {
    let serve = "for op in b.get('txn', []): op[2] = vars()[op[1]] = op[2] or vars().get(op[1])";
    let hunt = "hunt txn-rw-register --consistency-models read-committed --bin ./node.py --runs 1";
    let warning = "never sent each other a message";
    run(&install_plain_echo(serve), hunt).assert_code(0).assert_stdout_contains(warning);

    let statements = [
        "if b['type'] == 'hello': continue",
        "hello = dict(src=m['dest'], body=dict(type='hello'))",
        "for peer in b.get('node_ids', []): print(json.dumps(dict(hello, dest=peer)))",
        serve,
    ];
    let ended = run(&install_plain_echo(&statements.join("\n    ")), hunt);
    assert!(!ended.assert_code(0).stdout.contains(warning), "{ended:#?}");
}

#[test]
fn a_library_program_with_a_thread_gets_a_shim_in_a_hunt() {
    let shell = Shell::new();
    fs::copy(repo_path("nodes/python/squall.py"), shell.path("squall.py")).unwrap();
    let program = "#!/usr/bin/env python3\nimport threading, time\nfrom squall import Node\n\
        node = Node()\nthreading.Thread(target=time.sleep, args=[999], daemon=True).start()\n\
        node.on('echo')(lambda m: node.reply(m, {'type': 'echo_ok', 'echo': m['echo']}))\n\
        node.run()\n";
    install_program(&shell, "node.py", program);
    run(&shell, "hunt echo --bin ./node.py --runs 5")
        .assert_code(0)
        .assert_stdout_contains("virtual time");
}

#[test]
fn ctrl_c_ends_a_turn_that_never_does() {
    let shell = install_plain_echo("open(sys.argv[1], 'w').close()\n    while 'echo' in b: pass");
    fs::create_dir(shell.path("marks")).unwrap();
    let mark = shell.path("marks/started");
    let line = format!("{SHORT_TEST} --clock virtual --bin ./node.py -- {}", mark.display());
    let running = RunningCommand::start(&shell, &line);
    squall_harness::wait_until("the program", || mark.exists());
    running.signal("INT");
    running.finish(60).output.assert_code(130);
}

// Observations: data-race
#[test]
#[ignore = "needs Go 1.22"]
fn go_data_races_are_found_in_real_time() {
    let hunt = |mode| run_program_in_mode(&Shell::new(), "hunt unique-ids --budget 3", "go", mode);
    let ended = hunt("data-race");
    ended.assert_stdout_contains("SQ20").assert_stdout_contains("at main.go:").assert_code(76);
    hunt("correct").assert_code(0);
}

#[test]
#[ignore = "needs Go 1.22"]
fn go_collects_garbage_without_changing_the_run() {
    let line = "test echo --node-count 2 --time-limit 10 --rate 20 --seeds 0..3 --double";
    run_program_in_mode(&Shell::new(), line, "go", "garbage")
        .assert_code(0)
        .assert_stdout_contains("0 of 3 seeds");
}

#[test]
#[ignore = "needs Go 1.22"]
fn go_source_is_rebuilt_after_a_change_and_its_problems_are_named() {
    let shell = Shell::new();
    fs::create_dir(shell.path("my-node")).unwrap();
    for file in ["main.go", "node.go"] {
        let target = shell.path("my-node").join(file);
        fs::copy(repo_path("tests/shims/go").join(file), target).unwrap();
    }
    // There is no go.mod, and the file needs the rest of its package.
    let test = || run(&shell, &format!("{ECHO} --bin my-node/main.go"));
    test().assert_code(0).assert_stdout_contains("virtual time");
    assert_eq!(fs::read_dir(shell.path("my-node")).unwrap().count(), 2);
    let source = shell.read("my-node/main.go");
    let edit = |old, new| fs::write(shell.path("my-node/main.go"), source.replace(old, new));
    edit(r#"msg.Body["echo"]}"#, "7}").unwrap();
    run(&shell, "replay latest").assert_code(1).assert_stdout_contains("the program has changed");
    edit("import (", "import \"C\"\nimport (").unwrap();
    // With cgo enabled, the system-call layer would run it.
    let line = format!("{ECHO} --bin my-node/main.go");
    let output = shell.command(&line).env("CGO_ENABLED", "0").output().unwrap();
    assert_refused(&CommandOutput::from_output(&line, output), "uses cgo");
    edit("misbehave()\n", "misspelled()\n").unwrap();
    let ended = test();
    assert!(ended.assert_code(69).stderr.contains("undefined: misspelled"), "{ended:?}");
}

#[test]
fn a_script_that_uv_starts_gets_the_shim() {
    let shell = install_plain_echo("print('shim:', 'squall_shim' in sys.modules, file=sys.stderr)");
    install_program(&shell, "uv", "#!/bin/sh\nshift 2\nexec python3 \"$@\"\n");
    let line = format!("env -S {} run --script", shell.path("uv").display());
    install_program(&shell, "node.py", &shell.read("node.py").replace("env python3", &line));

    run(&shell, &format!("{SHORT_TEST} --clock virtual --bin ./node.py")).assert_code(0);
    assert!(shell.read("store/latest/node-logs/n0.log").contains("shim: True"));
}

/// Before Python 3.14, a thread always starts with an empty context.
#[test]
fn a_python_thread_runs_in_the_context_that_it_was_given() {
    let statements = [
        "import contextvars, threading",
        "name, seen = contextvars.ContextVar('name', default='empty'), []",
        "name.set('given')",
        "given = dict(context=contextvars.copy_context()) if sys.version_info >= (3, 14) else {}",
        "thread = threading.Thread(target=lambda: seen.append(name.get()), **given)",
        "thread.start(); thread.join()",
        "assert seen == ['given' if given else 'empty']",
    ];
    let shell = install_plain_echo(&statements.join("; "));

    run(&shell, &format!("{SHORT_TEST} --clock virtual --bin ./node.py")).assert_code(0);
}

#[test]
#[ignore = "needs Node.js"]
fn temporal_and_intl_read_the_virtual_clock() {
    let shell = Shell::new();
    let program = r#"#!/usr/bin/env node
const assert = require("assert");
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  assert(Math.abs(Temporal.Now.instant().epochMilliseconds - Date.now()) < 5);
  assert.equal(Temporal.Now.plainDateISO("UTC").toString(), new Date().toISOString().slice(0, 10));
  assert.equal(Intl.DateTimeFormat().format(), Intl.DateTimeFormat().format(new Date()));
  const { src, dest, body } = JSON.parse(line);
  const reply = { type: body.type + "_ok", in_reply_to: body.msg_id, echo: body.echo };
  console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
});"#;
    install_program(&shell, "node.cjs", program);

    run(&shell, &format!("{SHORT_TEST} --clock virtual --bin ./node.cjs")).assert_code(0);
}

#[test]
fn a_thread_that_is_suspended_inside_a_hook_does_not_crash_its_node() {
    let mut python = std::process::Command::new("python3");
    let output =
        python.arg("-B").arg(repo_path("tests/shims/hooks/ended_step.py")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
