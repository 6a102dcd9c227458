//! `--command`: hunts on an existing test command.

use std::fs;

use crate::shell::{CommandOutput, Shell};

/// Fails if the writer is delayed by 20 ms.
const RACE: &str = "(: > $TMPDIR/ready) & sleep 0.02\ntest -e $TMPDIR/ready || \
                    { echo '--- FAIL: TestReady (0.02s)'; echo '    a_test.go:7: early'; exit 1; }";

pub(crate) fn run(shell: &Shell, line: &str, command: &str) -> CommandOutput {
    let output = shell.command(line).args(["--command", command]).output().unwrap();
    CommandOutput::from_output(command, output)
}

/// Returns a command that reports an assertion as Antithesis's fallback SDK describes.
pub(crate) fn assertion(kind: &str, message: &str, hit: bool, condition: bool) -> String {
    let family = if kind.ends_with("eachable") { "reachability" } else { &kind.to_lowercase() };
    let record = serde_json::json!({ "antithesis_assert": {
        "assert_type": family, "display_type": kind, "message": message, "hit": hit,
        "condition": condition, "location": { "file": "/src/main.go", "begin_line": 7 },
    } });
    format!("echo '{record}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl\n")
}

#[test]
#[ignore = "slow: several seconds"]
fn a_race_is_found_with_its_delay_and_replays_even_with_a_print_statement() {
    let shell = Shell::new();
    fs::write(shell.path("test.sh"), RACE).unwrap();
    let plans = [1, 3].map(|jobs| {
        run(&shell, &format!("hunt --runs 500 --jobs {jobs} --junit out.xml"), "sh test.sh")
            .assert_code(1)
            .assert_stdout_contains("TestReady failed")
            .assert_stdout_contains("needs      thread-delays")
            .assert_stdout_contains(" ms at 0.0");
        shell.read("store/latest/plan.json")
    });
    assert_eq!(plans[0], plans[1]);
    assert!(shell.read("out.xml").contains("TestReady failed"));
    assert!(shell.read("out.xml").contains(r#"message="a_test.go:7: early""#));
    shell.run("replay").assert_code(1).assert_stdout_contains("identical run");
    fs::write(shell.path("test.sh"), format!("test $SKIP && exit\n{RACE}")).unwrap();
    let output = shell.command("replay").env("SKIP", "1").output().unwrap();
    CommandOutput::from_output("replay", output)
        .assert_code(1)
        .assert_stdout_contains("current SKIP");
    fs::write(shell.path("test.sh"), format!("echo hello\n{RACE}")).unwrap();
    shell.run("replay").assert_code(1).assert_stdout_contains("hello");
    fs::write(shell.path("test.sh"), RACE.replace("sleep 0.02", "wait")).unwrap();
    shell.run("replay").assert_code(0).assert_stdout_contains("did not recur");
    run(&shell, "hunt --runs 50", "sh test.sh").assert_code(0);
}

#[test]
fn a_date_that_changes_between_two_readings_is_found() {
    let ended = run(&Shell::new(), "hunt --runs 20", "[ $(date -u +%d) = $(date -u +%d) ]");
    ended.assert_code(1).assert_stdout_contains("needs      midnight");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_command_that_cannot_be_tested_never_passes() {
    let shell = Shell::new();
    fs::write(shell.path("plain"), "").unwrap();
    for (verb, command, code, text) in [
        ("hunt", " ", 64, "is empty"),
        ("hunt", "./missing", 69, "was not found"),
        ("hunt", "./plain", 69, "not executable"),
        ("hunt", "exit 3", 1, "fails every time"),
        ("hunt --runs 2", "echo '1 failed in 0.01s' | cat", 2, "but the command exited with 0"),
        ("hunt", "echo 's  [100%]'", 2, "skipped all its tests"),
        ("hunt", "echo '0 errors in 0.2s'; false", 1, "every time"),
        ("hunt", "bash -c ': < /dev/tcp/127.0.0.1/9'", 2, "no server at port 9"),
        ("hunt", "echo '3 skipped in 0.01s'", 2, "skipped all its tests"),
        ("hunt", "mkfifo $TMPDIR/f; cat $TMPDIR/f", 2, "No simulated run finished"),
        ("hunt", "echo 'Ran 0 tests in 0s'", 2, "ran no tests"),
        ("hunt --budget 0.2", "while :; do :; done", 2, "within the budget"),
        ("hunt", "cat ./docker.sock", 69, "access to Docker"),
        ("test --clock virtual", "getent hosts example.invalid", 69, "access to the internet"),
        ("test", "sleep 9999", 1, "--time-limit"),
        ("test", "mkfifo $TMPDIR/f; cat $TMPDIR/f", 1, "wait forever"),
        ("test", "echo '{broken' > $ANTITHESIS_SDK_LOCAL_OUTPUT", 65, "malformed"),
        ("test", "head -c 2000000 /dev/zero > $ANTITHESIS_SDK_LOCAL_OUTPUT", 65, "1 MiB"),
    ] {
        let ended = run(&shell, verb, command);
        let output = format!("{}{}", ended.assert_code(code).stdout, ended.stderr);
        assert!(output.replace('\n', " ").contains(text), "{command}: {output}");
    }
}

#[test]
fn a_thread_that_is_slow_to_read_a_file_of_the_project_is_found() {
    let shell = Shell::new();
    let script = "import _thread, time
done = []
_thread.start_new_thread(lambda: done.append(open(__file__)), ())
time.sleep(0.005)
assert done";
    fs::write(shell.path("test.py"), script).unwrap();
    run(&shell, "hunt --runs 200 --no-shrink", "python3 -S test.py").assert_code(1);
}

#[test]
fn a_run_in_real_time_that_hangs_is_not_a_pass() {
    let line = "test --clock wall --time-limit 0.2";
    run(&Shell::new(), line, "sleep 999").assert_code(1).assert_stdout_contains("--time-limit");
}

#[test]
fn the_end_of_the_budget_lets_a_run_in_real_time_finish() {
    let shell = Shell::new();
    let script = "mkdir lock || exit; sleep 0.3; rmdir lock";
    run(&shell, "hunt --clock wall --budget 0.05", script)
        .assert_code(0)
        .assert_stdout_contains("1 run in");
    assert!(!shell.path("lock").exists());
}

#[test]
fn a_pass_says_how_many_tests_were_skipped() {
    run(&Shell::new(), "hunt --runs 2", "echo '2 passed, 3 skipped in 0.01s'")
        .assert_code(0)
        .assert_stdout_contains("2 passed, 3 skipped");
}

#[test]
#[ignore = "slow: each replay that passes searches again"]
fn a_pass_on_another_runtime_is_not_a_fix() {
    let (shell, tools) = (Shell::new(), Shell::new());
    let runtime = tools.path("runtime");
    fs::write(&runtime, "exit 1").unwrap();
    fs::write(shell.path("test.sh"), format!("sh {}", runtime.display())).unwrap();
    run(&shell, "test", "sh test.sh").assert_code(1);

    fs::write(&runtime, "exit 0 # a later release").unwrap();
    shell.run("replay").assert_code(2).assert_stdout_contains("/runtime");
    fs::write(shell.path("test.sh"), "true").unwrap();
    shell.run("replay").assert_code(0).assert_stdout_contains("differs    test.sh");
}

#[test]
fn view_and_analyze_read_the_run_of_a_command() {
    let shell = Shell::new();
    run(&shell, "test", "echo '<b>bold</b>'; false").assert_code(1);
    shell.run("analyze").assert_code(1).assert_stdout_contains("the same verdict as before");
    shell.run("view").assert_code(0).assert_stdout_contains("<b>bold</b>");
    shell.run("view --out run.html").assert_code(0);
    assert!(
        shell.read("run.html").contains("&lt;b&gt;bold") && !shell.read("run.html").contains("<b>")
    );
    assert!(shell.run("play latest --no-page").assert_code(64).stderr.contains("squall view"));
}

#[test]
fn a_flag_without_effect_gets_a_warning() {
    let ended = run(&Shell::new(), "test --stall 3 --jobs 2", "true");
    assert_eq!(ended.assert_code(0).stderr.matches("has no effect").count(), 2);
}

#[test]
#[ignore = "needs Go"]
fn go_reports_its_skips_and_keeps_the_commands_flags() {
    let shell = Shell::new();
    fs::create_dir(shell.path("app")).unwrap();
    fs::write(shell.path("app/go.mod"), "module app\n\ngo 1.22\n").unwrap();
    let source = "//go:build slow\n\npackage app\n\nimport \"testing\"\n\n\
                  func TestDb(t *testing.T) { t.Skip() }\n";
    fs::write(shell.path("app/app_test.go"), source).unwrap();
    fs::write(shell.path("app/cover.out"), "earlier").unwrap();

    let ended = run(
        &shell,
        "hunt --runs 2",
        "cd app && GOFLAGS=-tags=slow go test -coverprofile=cover.out",
    );
    ended.assert_code(2).assert_stdout_contains("1 skipped");
    assert!(ended.stderr.contains("-coverprofile has no effect"));
    assert_eq!(shell.read("app/cover.out"), "earlier");
    run(&shell, "test --clock wall", "cd app && go test -tags slow").assert_code(2);
}

#[test]
fn assertions_decide_the_verdict_on_both_clocks() {
    let shell = Shell::new();
    let script = [
        "mkdir -p $ANTITHESIS_OUTPUT_DIR || exit\n".to_owned(),
        assertion("Always", "declared", false, false),
        assertion("Always", "sum", true, false),
        assertion("Unreachable", "default", true, true),
        assertion("Reachable", "retry", true, false),
        assertion("Sometimes", "full", true, false),
    ];
    fs::write(shell.path("test.sh"), script.concat()).unwrap();
    for clock in ["virtual", "wall"] {
        run(&shell, &format!("test --clock {clock}"), "sh test.sh")
            .assert_code(1)
            .assert_stdout_contains("Always \"sum\" at main.go:7")
            .assert_stdout_contains("Unreachable \"default\"");
        let flags = "--runs 2 --ignore-assertion sum --ignore-assertion default";
        let ended = run(&shell, &format!("hunt --clock {clock} {flags}"), "sh test.sh");
        assert_eq!(ended.assert_code(0).stdout.matches("never true").count(), 2);
        assert_eq!(ended.stdout.contains("cannot be replayed exactly"), clock == "wall");
    }
}

#[test]
#[ignore = "slow: several seconds"]
fn a_deadlock_on_free_locks_names_its_line() {
    let shell = Shell::new();
    fs::write(shell.path("bank.c"), include_str!("races/bank.c")).unwrap();
    let compile = |flags: &str| {
        run(&shell, "test --clock wall", &format!("cc -pthread bank.c {flags}")).assert_code(0);
    };

    compile("-g");
    run(&shell, "hunt --runs 300", "./a.out")
        .assert_code(1)
        .assert_stdout_contains("1 ms at 0.000 s: bank.c:9 in transfer")
        .assert_stdout_contains("waiting    1 thread at bank.c:9")
        .assert_stdout_contains("called from bank.c:18 in main")
        .assert_stdout_contains("cause      a race");
    run(&shell, "hunt --runs 50 --variations no-lock-switches", "./a.out")
        .assert_code(0)
        .assert_stdout_contains("switches   at system calls, clock readings;");

    compile("-s");
    run(&shell, "hunt --runs 300", "./a.out").assert_code(1).assert_stdout_contains("-g");
}

#[test]
#[ignore = "slow: two hunts of a Python program"]
fn a_race_in_python_names_its_line_and_survives_a_print() {
    let shell = Shell::new();
    let source = include_str!("races/stock.py");
    fs::write(shell.path("stock.py"), source).unwrap();
    run(&shell, "hunt --runs 300", "python3 stock.py")
        .assert_code(1)
        .assert_stdout_contains(" s: stock.py:1")
        .assert_stdout_contains("meanwhile");
    shell.run("replay").assert_stdout_contains("identical run");

    let printing = source.replace("nonlocal left", "nonlocal left\n        print('taking')");
    fs::write(shell.path("stock.py"), printing).unwrap();
    shell.run("replay").assert_code(1).assert_stdout_contains("taking");

    fs::write(shell.path("stock.py"), source.replace("0\n        with lock:", "0")).unwrap();
    run(&shell, "hunt --runs 60", "python3 stock.py")
        .assert_code(0)
        .assert_stdout_contains("lines of Python");
}

#[test]
fn a_test_that_always_fails_does_not_hide_a_flaky_one() {
    let script = format!("echo '--- FAIL: TestBroken (0.00s)'; {RACE}; false");
    run(&Shell::new(), "hunt --runs 500", &script)
        .assert_code(1)
        .assert_stdout_contains("failed     TestBroken, in every run")
        .assert_stdout_contains("failed     TestReady, in ")
        .assert_stdout_contains("tight timeout");
}

#[test]
fn only_a_longer_delay_outlasts_a_long_timeout() {
    let script = RACE.replace("sleep 0.02", "sleep 2");
    run(&Shell::new(), "hunt --runs 50", &script).assert_code(0);
    run(&Shell::new(), "hunt --runs 200 --max-delay 3s", &script)
        .assert_code(1)
        .assert_stdout_contains("delay      200")
        .assert_stdout_contains("expired    a wait of 2000 ms");
}

#[test]
fn a_race_that_needs_no_delay_names_its_line_too() {
    let shell = Shell::new();
    let source = "import threading, time\ndone = []\ndef work():\n    time.sleep(0.01)\n    \
                  done.append(1)\nthreading.Thread(target=work).start()\ntime.sleep(0.01)\n\
                  assert done\n";
    fs::write(shell.path("race.py"), source).unwrap();
    run(&shell, "hunt --runs 30 --variations none", "python3 race.py")
        .assert_code(1)
        .assert_stdout_contains("passes in another order")
        .assert_stdout_contains("race.py:4 in work");
}
